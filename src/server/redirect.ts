/**
 * Clients of Redis Cluster read the map again only after MOVED or a lost connection. So a node that is drained, or
 * leaves, redirects them while it still runs. All other nodes serve every key.
 */
import { slotOfKey } from '../base/slots.ts';
import { firstKeyOf } from '../commands/framework/key-indices.ts';
import { ErrorReply } from '../resp/reply.ts';
import { ClusterView, endpointOf } from './cluster-view.ts';
import type { CommandEntry } from './command-entry.ts';
import type { SessionState } from './session/session-state.ts';

function moved(slot: number, address: string): ErrorReply {
  return new ErrorReply(`MOVED ${slot} ${address}`);
}

/** For a node that gives up its replicas; null if it answers the command itself. */
export function redirection(session: SessionState, { data }: CommandEntry, argv: readonly Buffer[]): ErrorReply | null {
  // Watched keys belong to this connection.
  if (data === null || !session.isClusterClient || session.watched.length > 0) return null;
  const key = firstKeyOf(data, argv);
  if (key === undefined) return null;
  const slot = slotOfKey(key.toString('latin1'));
  const master = new ClusterView(session).ranges.find(({ lastSlot }) => slot <= lastSlot)?.master;
  if (master?.state !== 'active') return null;
  return moved(slot, `${endpointOf(session, master) ?? ''}:${master.clientPort}`);
}
