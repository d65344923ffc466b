/** Adds up the entries that a node's leaders have sent to another node, and that it has not acknowledged. */
import type { NodeId } from '../../base/ids.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { followerOf } from '../snapshots/peers.ts';

/** Visits all active groups. A group calls it only with at least `appendBytesMax` in flight (raft/replication.ts). */
export function inflightBytesTo(replicas: Iterable<Replica>, node: NodeId): number {
  let bytes = 0;
  for (const replica of replicas) bytes += followerOf(replica, node)?.inflights.bytes ?? 0;
  return bytes;
}
