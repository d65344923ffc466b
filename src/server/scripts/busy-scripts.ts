/**
 * Decides whether PING reports a script that has run for longer than `lua-time-limit`.
 *
 * Clients and operators ask with PING whether the server is stuck. But load balancers ask the same way, and must not
 * drop every node while only one of many partitions is blocked. So a node reports a script of another node only if its
 * own client has sent it, or if there is no other partition.
 */
import { BUSY_FUNCTION, BUSY_SCRIPT } from '../../commands/scripts/errors.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import { ANY_SCRIPT, ENTRY } from '../command-entry.ts';
import type { ServerComponents } from '../server-components.ts';

/** Null if PING is answered as usual. */
export function busyRefusal(server: ServerComponents): ErrorReply | null {
  const { here, elsewhere } = server.cluster.slowScripts;
  const kind = here ?? (elsewhere !== null && isAffected(server) ? elsewhere : null);
  if (kind === null) return null;
  return kind === 'SCRIPT' ? BUSY_SCRIPT : BUSY_FUNCTION;
}

function isAffected({ cluster, clients, platform, settings }: ServerComponents): boolean {
  if (cluster.partitions().length === 1) return true;
  const sentByMs = platform.clock.monotonicMs() - settings.values['lua-time-limit'];
  for (const { lastEntry, hasUnanswered, lastActiveMs } of clients.all()) {
    const mayRunScript = ((lastEntry?.bits ?? 0) & (ANY_SCRIPT | ENTRY.exec)) !== 0;
    if (mayRunScript && hasUnanswered && lastActiveMs <= sentByMs) return true;
  }
  return false;
}
