/** Adds up the entries that a node's leaders have sent to another node, and that it has not acknowledged. */
import type { NodeId } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { followerOf } from '../snapshots/peers.ts';

/** A sum visits all groups, so it is cached. In this time, a group can send only about one long append. */
const CACHED_MS = 1;

export function createInflightSum(replicas: () => Iterable<Replica>, clock: Clock): (node: NodeId) => number {
  const sums = new Map<NodeId, { readonly bytes: number; readonly atMs: number }>();
  return (node) => {
    const atMs = clock.monotonicMs();
    const known = sums.get(node);
    if (known !== undefined && atMs - known.atMs < CACHED_MS) return known.bytes;
    let bytes = 0;
    for (const replica of replicas()) bytes += followerOf(replica, node)?.inflights.bytes ?? 0;
    sums.set(node, { bytes, atMs });
    return bytes;
  };
}
