/**
 * Decides which nodes should have the replicas of a partition, as changes of the list of members.
 *
 * Invariant: each member of a partition's Raft group is one of its *holders*: the list wants it there, or names it
 * among the `moves`. Only the partition's leader takes a node out of `moves` (rebalancing/replica-reconciler.ts), and
 * only then does the node delete its replica (node/replica-removal.ts).
 */
import type { GroupId, NodeId } from '../../base/ids.ts';
import { areSameNodes, isMajority, type MemberList } from '../topology.ts';

/** As many as the setting `replication-factor` allows. */
export const FACTOR_MAX = 9;

export type IsUp = (node: NodeId) => boolean;

export function partitionsOf(list: MemberList): readonly GroupId[] {
  return list.replicas.flatMap((ids, i) => (ids.length === 0 ? [] : [i + 1]));
}

/** The nodes that should have a replica; the preferred leader first. */
export function wantedOf(list: MemberList, partition: GroupId): readonly NodeId[] {
  return list.replicas[partition - 1] ?? [];
}

/** The nodes that must keep a replica. */
export function holdersOf(list: MemberList, partition: GroupId): readonly NodeId[] {
  return [...wantedOf(list, partition), ...(list.moves?.[partition] ?? [])];
}

export function areHoldersUp(list: MemberList, partitions: readonly GroupId[], isUp: IsUp): boolean {
  return partitions.every((partition) => holdersOf(list, partition).every(isUp));
}

export function isMoving(list: MemberList, partition: GroupId): boolean {
  return list.moves?.[partition] !== undefined;
}

/** True while the node has a replica that it is to give up. */
export function isHandingOver({ moves = {} }: MemberList, node: NodeId): boolean {
  return Object.values(moves).some((outgoing) => outgoing.includes(node));
}

/** Number of the replicas that a partition should have, if there are enough nodes. */
export function factorOf(list: MemberList, partition: GroupId): number {
  return list.factors?.[partition] ?? list.factor ?? list.replicationFactor;
}

/** The nodes that may get replicas. */
export function activeNodes({ nodes }: MemberList): readonly NodeId[] {
  return nodes.flatMap(({ id, state }) => (state === undefined ? [id] : []));
}

export function nameOf({ nodes }: MemberList, node: NodeId): string {
  return nodes.find(({ id }) => id === node)?.name ?? String(node);
}

/** Number of the other nodes among `nodes` that are in this node's zone. A node without a zone shares none. */
export function neighboursOf(list: MemberList, node: NodeId, nodes: readonly NodeId[]): number {
  const zoneOf = (one: NodeId): string | undefined => list.nodes.find(({ id }) => id === one)?.zone;
  const zone = zoneOf(node);
  return zone === undefined ? 0 : nodes.filter((other) => other !== node && zoneOf(other) === zone).length;
}

/** The list that wants the replicas on these nodes. Every change of placement goes through here. */
export function withReplicas(list: MemberList, replicas: MemberList['replicas']): MemberList {
  const moves = { ...list.moves };
  replicas.forEach((wanted, i) => {
    if (areSameNodes(wantedOf(list, i + 1), wanted)) return;
    moves[i + 1] = holdersOf(list, i + 1).filter((id) => !wanted.includes(id));
  });
  return { ...list, replicas, moves };
}

export interface Move {
  readonly partition: GroupId;
  readonly from: NodeId;
  readonly to: NodeId;
}

export function withMove(list: MemberList, { partition, from, to }: Move): MemberList {
  const wanted = wantedOf(list, partition).map((id) => (id === from ? to : id));
  return withReplicas(list, list.replicas.with(partition - 1, wanted));
}

/** A group that has no members but the wanted ones. */
export interface Settled {
  readonly partition: GroupId;
  /** True if all wanted nodes are also voters. */
  readonly isComplete: boolean;
}

export function withSettled(list: MemberList, settled: readonly Settled[]): MemberList {
  const moves = new Map(Object.entries(list.moves ?? {}));
  for (const { partition, isComplete } of settled) {
    if (isComplete) moves.delete(String(partition));
    else moves.set(String(partition), []);
  }
  return { ...list, moves: Object.fromEntries(moves) };
}

/** The list in which the balancer leaves a partition where an operator has put it. */
export function withPinned(list: MemberList, partition: GroupId): MemberList {
  return { ...list, pinned: [...new Set([...(list.pinned ?? []), partition])] };
}

/**
 * The list in which each partition has as many replicas as it should, and none on a node that is drained or leaves. A
 * node is preferred if it is up, then if its zone has fewer replicas of the partition, then if it has fewer replicas.
 */
export function withEnoughReplicas(list: MemberList, isUp: IsUp): MemberList {
  const active = activeNodes(list);
  const emptied = list.nodes.flatMap(({ id, state }) => (state === 'drained' || state === 'leaving' ? [id] : []));
  const counts = new Map<NodeId, number>();
  const countOf = (id: NodeId): number => counts.get(id) ?? 0;
  const count = (ids: readonly NodeId[], change: number): void => {
    for (const id of ids) counts.set(id, countOf(id) + change);
  };
  const bestFirst = (nodes: readonly NodeId[], beside: readonly NodeId[]): readonly NodeId[] =>
    nodes.toSorted(
      (a, b) =>
        Number(isUp(b)) - Number(isUp(a)) ||
        neighboursOf(list, a, beside) - neighboursOf(list, b, beside) ||
        countOf(a) - countOf(b),
    );
  count(list.replicas.flat(), 1);
  const replicas = list.replicas.map((before, i) => {
    if (before.length === 0) return before;
    const factor = factorOf(list, i + 1);
    const wanted = before.filter((id) => !emptied.includes(id));
    while (wanted.length > factor) wanted.splice(wanted.indexOf(bestFirst(wanted, wanted).at(-1) ?? 0), 1);
    while (wanted.length < factor) {
      const free = active.filter((id) => !wanted.includes(id));
      const [best] = bestFirst(free, wanted);
      if (best === undefined) break;
      wanted.push(best);
    }
    count(before, -1);
    count(wanted, 1);
    return wanted;
  });
  return withReplicas(list, replicas);
}

/**
 * Describes a group that would have no live majority; null if there is none. A move that was already under way in
 * `before` does not count: if its target is down, the old replicas keep serving.
 */
export function missingMajority(before: MemberList, list: MemberList, isUp: IsUp): string | null {
  const staying = list.nodes.flatMap(({ id, state }) => (state === 'leaving' ? [] : [id]));
  const groups = list.replicas.filter(
    (ids, i) =>
      wantedOf(before, i + 1).length > 0 && (!isMoving(before, i + 1) || ids.join() !== wantedOf(before, i + 1).join()),
  );
  const weak = [staying, ...groups].find((nodes) => !isMajority(nodes, isUp));
  if (weak === undefined) return null;
  return `only ${weak.filter(isUp).length} of the ${weak.length} nodes that would be left are connected`;
}
