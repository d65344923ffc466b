/**
 * The ids of clients are unique in the cluster, because each node has a range of its own. The first node counts from 1,
 * and the second from 100,000,000,001.
 */
import type { NodeId } from '../../base/ids.ts';

const IDS_PER_NODE = 1e11;
/** With this many ranges, an id is still an exact number in JavaScript. */
const RANGE_COUNT = 90_000;

const rangeOf = (node: NodeId): number => (node - 1) % RANGE_COUNT;

/** The id after `last`, which is 0 at first. At the end of its range, a node begins again. */
export function nextClientId(node: NodeId, last: number): number {
  return rangeOf(node) * IDS_PER_NODE + (numberAtNode(last) % (IDS_PER_NODE - 1)) + 1;
}

/** The position of the id in its node's range. */
export function numberAtNode(id: number): number {
  return id % IDS_PER_NODE;
}

export function isClientOf(node: NodeId, id: number): boolean {
  return Math.floor(id / IDS_PER_NODE) === rangeOf(node);
}
