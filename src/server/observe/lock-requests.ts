/** Counts the refusals and waits of requests for locks and permits, at the node of their client. */
import type { CommandSpec } from '../../commands/framework/spec.ts';
import type { LockStats } from '../../commands/locks/lock-stats.ts';
import { decodedReply } from '../../cluster/requests/decoded-reply.ts';
import { ErrorReply, NullArray, type Reply } from '../../resp/reply.ts';

/** Ignores a blocking command that takes no lease. `waitedMs` is null for a request without WAIT. */
export function countLockRequest(
  stats: LockStats,
  { lease }: CommandSpec,
  answer: Reply,
  waitedMs: number | null,
): void {
  if (lease === null) return;
  const reply = decodedReply(answer);
  if (reply instanceof ErrorReply) return;
  if (reply === null || reply instanceof NullArray) stats[lease.kind].refusals++;
  if (waitedMs !== null) stats[lease.kind].waited.add(waitedMs);
}
