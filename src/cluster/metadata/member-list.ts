/**
 * How the list of members changes, and its text. The metadata group holds the current list (shared-text.ts); its
 * revision is the list's epoch. Without one, the members of the settings are in force.
 *
 * The list says where replicas should be (placement.ts). The leader of each partition then moves them
 * (rebalancing/replica-reconciler.ts).
 */
import { mustExist } from '../../base/assert.ts';
import type { GroupId, NodeId } from '../../base/ids.ts';
import type { ListedNode, Member, MemberList, NodeState } from '../topology.ts';
import { type IsUp, withEnoughReplicas, withReplicas } from './placement.ts';

/** Bounds the size of the list, and the votes that the metadata group needs. */
export const NODES_MAX = 100;
/** The same as the limit for a new cluster. */
export const PARTITIONS_MAX = 1_024;

/** The list with one more node, which gets a replica of each partition that has fewer than it may have. */
export function withNode(list: MemberList, member: Member): MemberList {
  const { name, host, port } = member;
  const node: ListedNode = { id: list.nextId, name, host, port };
  const grown = withEnoughReplicas({ ...list, nextId: node.id + 1, nodes: [...list.nodes, node] }, () => true);
  return { ...grown, replicas: withFairLeaders(grown, node.id) };
}

/**
 * The list in which a new node has the replicas of a lost one. It has a new number, so no group mistakes it for the old
 * voter.
 */
export function withReplacement(list: MemberList, lost: NodeId, { name, host, port }: Member): MemberList {
  const id = list.nextId;
  const nodes = [...list.nodes.filter((node) => node.id !== lost), { id, name, host, port }];
  const replicas = list.replicas.map((ids) => ids.map((one) => (one === lost ? id : one)));
  return withEnoughReplicas(withReplicas({ ...list, nodes, nextId: id + 1 }, replicas), () => true);
}

/**
 * The list in which a node has another state. Others take the replicas that it gives up, where there are enough nodes.
 */
export function withState(
  list: MemberList,
  { id, state }: { readonly id: NodeId; readonly state: NodeState },
  isUp: IsUp,
): MemberList {
  return withEnoughReplicas(withChanged(list, id, { state: state === 'active' ? undefined : state }), isUp);
}

/** Null if the node has this zone already. */
export function withZone(list: MemberList, id: NodeId, zone: string): MemberList | null {
  if ((list.nodes.find((node) => node.id === id)?.zone ?? '') === zone) return null;
  return withChanged(list, id, { zone: zone === '' ? undefined : zone });
}

function withChanged(list: MemberList, id: NodeId, change: Pick<ListedNode, 'state' | 'zone'>): MemberList {
  return { ...list, nodes: list.nodes.map((node) => (node.id === id ? { ...node, ...change } : node)) };
}

/** The list without the nodes that were about to leave. */
export function withoutLeaving(list: MemberList): MemberList {
  return { ...list, nodes: list.nodes.filter(({ state }) => state !== 'leaving') };
}

/** The list in which the requested split has happened. Both resulting partitions have the same replicas. */
export function withSplit(list: MemberList): MemberList {
  const { splitting, ...rest } = list;
  if (splitting === undefined) return list;
  const held = mustExist(list.replicas[splitting.from - 1], 'a partition has replicas');
  const ledBy = leaderCounts(list.replicas);
  const [leader] = list.pinned?.includes(splitting.from) === true ? held : held.toSorted((a, b) => ledBy(a) - ledBy(b));
  const replicas = [...held].sort((a, b) => Number(b === leader) - Number(a === leader));
  const inherited = <T>(byPartition: Readonly<Record<GroupId, T>> = {}): Readonly<Record<GroupId, T>> => {
    const value = byPartition[splitting.from];
    return value === undefined ? byPartition : { ...byPartition, [splitting.to]: value };
  };
  return {
    ...rest,
    replicas: [...list.replicas, replicas],
    splits: [...(list.splits ?? []), { from: splitting.from, at: splitting.at, to: splitting.to }],
    moves: inherited(list.moves),
    factors: inherited(list.factors),
    pinned: (list.pinned ?? []).flatMap((id) => (id === splitting.from ? [id, splitting.to] : [id])),
  };
}

/** The result gives the number of partitions that prefer a node as their leader. */
function leaderCounts(replicas: MemberList['replicas']): (id: NodeId | undefined) => number {
  const byLeader = Map.groupBy(replicas, ([first]) => first);
  return (id) => byLeader.get(id)?.length ?? 0;
}

/** The new node becomes the preferred leader of its share of the partitions, taken from the nodes that lead most. */
function withFairLeaders({ replicas, pinned = [] }: MemberList, node: NodeId): MemberList['replicas'] {
  const changed = [...replicas];
  const pinnedIds = new Set(pinned);
  for (;;) {
    const ledBy = leaderCounts(changed);
    let busiest = -1;
    changed.forEach((ids, i) => {
      if (pinnedIds.has(i + 1)) return;
      if (ids[0] !== node && ids.includes(node) && ledBy(ids[0]) > ledBy(changed[busiest]?.[0])) busiest = i;
    });
    const ids = changed[busiest];
    if (ids === undefined || ledBy(ids[0]) - ledBy(node) < 2) return changed;
    changed[busiest] = [node, ...ids.filter((id) => id !== node)];
  }
}

/** The list in which a node that has a replica of the partition is its preferred leader. */
export function withLeader(list: MemberList, partition: GroupId, leader: NodeId): MemberList {
  const replicas = list.replicas.map((ids, i) =>
    i + 1 === partition ? [leader, ...ids.filter((id) => id !== leader)] : ids,
  );
  return { ...list, replicas };
}

export function encodeMembers(list: MemberList): string {
  return Buffer.from(JSON.stringify(list), 'utf8').toString('latin1');
}

/** Reads what `encodeMembers` has made. */
export function decodeMembers(text: string): MemberList {
  return JSON.parse(Buffer.from(text, 'latin1').toString('utf8')) as MemberList;
}
