/** Counts the refusals and waits of requests for locks and permits, at the node of their client. */
import type { LockStats } from '../../commands/locks/lock-stats.ts';
import { decodedReply } from '../../cluster/requests/decoded-reply.ts';
import { ErrorReply, NullArray, type Reply } from '../../resp/reply.ts';
import type { LockKind } from '../../values/locks/grant.ts';

const KINDS: ReadonlyMap<string, LockKind> = new Map([
  ['kahuna.lock|acquire', 'lock'],
  ['kahuna.lock|macquire', 'lock'],
  ['kahuna.semaphore|acquire', 'semaphore'],
]);

/** Does nothing for other commands. `waitedMs` is null for a request without WAIT. */
export function countLockRequest(stats: LockStats, fullName: string, answer: Reply, waitedMs: number | null): void {
  const kind = KINDS.get(fullName);
  if (kind === undefined) return;
  const reply = decodedReply(answer);
  if (reply instanceof ErrorReply) return;
  if (reply === null || reply instanceof NullArray) stats[kind].refusals++;
  if (waitedMs !== null) stats[kind].waited.add(waitedMs);
}
