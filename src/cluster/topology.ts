/**
 * The nodes of the cluster and the partitions with their slots: contiguous ranges, equal until partitions are split or
 * merged.
 *
 * A cluster starts with the members in its settings. They are numbered in the order of their names, and the replicas
 * and preferred leaders of the partitions are distributed round-robin. Every node computes the same list from the same
 * settings. The cluster id is derived from them, so nodes with other settings do not connect. Later changes of the list
 * come from the metadata group (metadata/member-list.ts).
 */
import { createHash } from 'node:crypto';
import { mustExist } from '../base/assert.ts';
import { KahunaError } from '../base/errors.ts';
import { type GroupId, METADATA_GROUP, type NodeId, SLOT_COUNT, type Slot } from '../base/ids.ts';
import { slotOfKey } from '../base/slots.ts';
import type { SlotSpan } from '../partition/records/slot-spans.ts';

export interface Member {
  readonly name: string;
  readonly host: string;
  readonly port: number;
}

/**
 * drained: it gives up its replicas, and gets none. leaving: the same, and it is taken off the list then. replacing:
 * the next node that joins under its name takes its place.
 */
export type NodeState = 'active' | 'drained' | 'leaving' | 'replacing';

export interface ListedNode extends Member {
  readonly id: NodeId;
  /** Absent: active. */
  readonly state?: Exclude<NodeState, 'active'> | undefined;
  readonly zone?: string | undefined;
}

/** The members of a cluster and the placement of its replicas. All nodes have the same list. */
export interface MemberList {
  readonly clusterId: string;
  /** The revision at which this node has read it from the metadata group; absent if it has not. */
  readonly epoch?: number;
  /** The version of the cluster (versions.ts); absent if it has never risen. */
  readonly version?: number;
  /** Maximum number of replicas per partition at the first start. */
  readonly replicationFactor: number;
  /** An operator's overrides of the replication factor: for all partitions, and for single ones. */
  readonly factor?: number;
  readonly factors?: Readonly<Record<GroupId, number>>;
  /** Number of the initial members. The name is part of the stored JSON. */
  readonly founderCount: number;
  /** Number of the next node that joins. Numbers are never used again. */
  readonly nextId: NodeId;
  /** In order of their numbers. */
  readonly nodes: readonly ListedNode[];
  /**
   * By partition, the nodes that should have a replica; the preferred leader first. Empty if the number does not belong
   * to a current partition.
   */
  readonly replicas: readonly (readonly NodeId[])[];
  /**
   * The partitions whose groups do not match `replicas` yet, each with the other nodes that may still be
   * members.
   */
  readonly moves?: Readonly<Record<GroupId, readonly NodeId[]>>;
  /** Partitions that an operator has placed: the balancer only repairs them. */
  readonly pinned?: readonly GroupId[];
  /** The balancer takes no step. */
  readonly isPaused?: boolean;
  /** See rebalancing/split-defaults.ts. */
  readonly splitsByDefault?: boolean;
  /** In order. Absent: no partition was ever split. */
  readonly splits?: readonly ListedSplit[];
  /**
   * The next split, until it has happened or is given up (rebalancing/splits.ts). `term`: the last term of the
   * partition whose leader may have logged it.
   */
  readonly splitting?: (ListedSplit & { readonly term?: number }) | undefined;
  /** In order. */
  readonly merges?: readonly ListedMerge[];
  /** The next merge, until it has happened (rebalancing/merges.ts). */
  readonly merging?: (ListedMerge & { readonly attempt: number }) | undefined;
  /** Numbers that attempts to merge have taken. */
  readonly reservedCount?: number;
}

/** Partition `to` has the slots of the other two, which are neighbours. */
export interface ListedMerge {
  readonly left: GroupId;
  readonly right: GroupId;
  readonly to: GroupId;
}

/** The slots of partition `from`, from `at` (inclusive) on, belong to partition `to`. */
export interface ListedSplit {
  readonly from: GroupId;
  readonly at: Slot;
  readonly to: GroupId;
}

export interface TopologyNode extends Member {
  readonly id: NodeId;
  /** 40 hex digits, stable for the name within the cluster. */
  readonly hexId: string;
  readonly state: NodeState;
  /** Empty if it has none. */
  readonly zone: string;
}

export interface TopologyPartition {
  readonly id: GroupId;
  readonly firstSlot: Slot;
  /** Inclusive. */
  readonly lastSlot: Slot;
  /** The preferred leader first. */
  readonly replicas: readonly NodeId[];
}

export interface Topology {
  readonly clusterId: string;
  readonly self: TopologyNode;
  readonly nodes: readonly TopologyNode[];
  readonly partitions: readonly TopologyPartition[];
  readonly metadata: TopologyPartition;
}

interface TopologyOptions {
  readonly members: readonly Member[];
  readonly partitions: number;
  /** Maximum number of replicas per partition; fewer if there are fewer nodes. */
  readonly replicationFactor: number;
}

/** The members with which a cluster starts. */
export function firstMembers(options: TopologyOptions): MemberList {
  const { replicationFactor } = options;
  const members = [...options.members].sort((a, b) => (a.name < b.name ? -1 : 1));
  const nodes = members.map(({ name, host, port }, i) => ({ id: i + 1, name, host, port }));
  const ids = nodes.map(({ id }) => id);
  return {
    clusterId: hexOf(JSON.stringify([members.map(({ name }) => name), options.partitions, replicationFactor])),
    replicationFactor,
    founderCount: nodes.length,
    nextId: nodes.length + 1,
    nodes,
    replicas: Array.from({ length: options.partitions }, (_, i) => replicasFrom(ids, i, replicationFactor)),
  };
}

/** Throws KahunaError 'TOPOLOGY' if the list does not name this node. */
export function topologyOf(list: MemberList, selfName: string): Topology {
  const { clusterId } = list;
  const nodes = list.nodes.map(
    ({ id, name, host, port, state, zone }): TopologyNode => ({
      id,
      name,
      host,
      port,
      hexId: hexOf(`${clusterId} ${name}`),
      state: state ?? 'active',
      zone: zone ?? '',
    }),
  );
  const self = nodes.find(({ name }) => name === selfName);
  if (self === undefined) throw new KahunaError('TOPOLOGY', `node-id ${selfName} is not one of initial-cluster`);
  const spans = spansOf(list);
  const partitions = list.replicas
    .flatMap((replicas, i) => {
      if (replicas.length === 0) return [];
      const { first, last } = mustExist(spans[i], 'a partition has slots');
      return { id: i + 1, firstSlot: first, lastSlot: last, replicas };
    })
    .sort((a, b) => a.firstSlot - b.firstSlot);
  const replicas = nodes.filter(({ state }) => state !== 'leaving').map(({ id }) => id);
  return {
    clusterId,
    self,
    nodes,
    partitions,
    metadata: { id: METADATA_GROUP, firstSlot: SLOT_COUNT, lastSlot: SLOT_COUNT, replicas },
  };
}

/** The slots of the partitions with which the cluster has begun, by number. */
function firstSpans({ replicas, splits = [], reservedCount = 0 }: MemberList): readonly SlotSpan[] {
  const count = replicas.length - splits.length - reservedCount;
  return Array.from({ length: count }, (_, i) => ({
    first: Math.floor((SLOT_COUNT * i) / count),
    last: Math.floor((SLOT_COUNT * (i + 1)) / count) - 1,
  }));
}

/** The slots of the partitions by number, from 1 on; those that were merged have their last ones. */
export function spansOf(list: MemberList): readonly (SlotSpan | undefined)[] {
  const spans = [...firstSpans(list)];
  const spanOf = (group: GroupId): SlotSpan => mustExist(spans[group - 1], 'what is split or merged has slots');
  for (const change of slotChanges(list).sort((a, b) => a.to - b.to)) {
    if ('at' in change) {
      const { first, last } = spanOf(change.from);
      spans[change.from - 1] = { first, last: change.at - 1 };
      spans[change.to - 1] = { first: change.at, last };
    } else spans[change.to - 1] = { first: spanOf(change.left).first, last: spanOf(change.right).last };
  }
  return spans;
}

function slotChanges({ splits = [], merges = [] }: MemberList): (ListedSplit | ListedMerge)[] {
  return [...splits, ...merges];
}

/** The partitions that have given up keys, some or all, between two lists. */
export function repartitionedBetween(
  earlier: MemberList,
  { splits = [], merges = [] }: MemberList,
): readonly GroupId[] {
  return [
    ...splits.slice(earlier.splits?.length ?? 0).map(({ from }) => from),
    ...merges.slice(earlier.merges?.length ?? 0).flatMap(({ left, right }) => [left, right]),
  ];
}

/** The topology as this node knows it now. */
export class LiveTopology implements Topology {
  /** The list is that of the settings, and the cluster may never have started. */
  readonly isFirst: boolean;
  readonly #initialMembers: readonly Member[];
  readonly #firstSpans: readonly SlotSpan[];
  #list: MemberList;
  /** The list before the addresses of the settings were put in. */
  #received: MemberList;
  #now: Topology;
  #groups: readonly GroupId[];

  /**
   * `initialMembers`: as the settings name them now. For the founders and for this node, their addresses win over those
   * in a list, so that an operator can change them. Any other node may have replaced the one that the settings mean.
   */
  constructor(list: MemberList, selfName: string, isFirst: boolean, initialMembers: readonly Member[] = []) {
    this.isFirst = isFirst;
    this.#initialMembers = initialMembers;
    this.#firstSpans = firstSpans(list);
    this.#received = list;
    this.#list = withAddresses(list, initialMembers, selfName);
    this.#now = topologyOf(this.#list, selfName);
    this.#groups = this.#now.partitions.map(({ id }) => id);
  }

  get list(): MemberList {
    return this.#list;
  }

  get clusterId(): string {
    return this.#now.clusterId;
  }

  get self(): TopologyNode {
    return this.#now.self;
  }

  get nodes(): readonly TopologyNode[] {
    return this.#now.nodes;
  }

  get partitions(): readonly TopologyPartition[] {
    return this.#now.partitions;
  }

  get metadata(): TopologyPartition {
    return this.#now.metadata;
  }

  /**
   * The numbers of the partitions, in order of their slots. A different array instance means that the partitions have
   * changed.
   */
  get groups(): readonly GroupId[] {
    return this.#groups;
  }

  /** A slot beyond the last one counts as the last. */
  groupOfSlot(slot: Slot): GroupId {
    return partitionOfSlot(this.#now.partitions, slot).id;
  }

  /** The key has one character per byte. */
  groupOf(key: string): GroupId {
    return this.groupOfSlot(slotOfKey(key));
  }

  /** The voters with which a group has started, if this node was one of them; otherwise none. */
  firstVoters(group: GroupId): readonly NodeId[] {
    const { founderCount, replicationFactor } = this.#list;
    const ids = Array.from({ length: founderCount }, (_, i) => i + 1);
    const isNewer = group > this.#firstSpans.length;
    const voters = group === METADATA_GROUP ? ids : isNewer ? [] : replicasFrom(ids, group - 1, replicationFactor);
    return voters.includes(this.self.id) ? voters : [];
  }

  /**
   * The slots with which a partition has begun, unless it comes from a split or a merge: then they are stored in its
   * own data.
   */
  firstSpan(group: GroupId): SlotSpan | undefined {
    return this.#firstSpans[group - 1];
  }

  /** The nodes that should have a replica of a group. Each leader asks several times a second. */
  replicasOf(group: GroupId): readonly NodeId[] {
    return (group === METADATA_GROUP ? this.metadata.replicas : this.#list.replicas[group - 1]) ?? [];
  }

  /** The address that the settings have for a node, if it is another one than in the list. */
  otherAddressOf(node: Member): Member | undefined {
    return this.#initialMembers.find(
      ({ name, host, port }) => name === node.name && (host !== node.host || port !== node.port),
    );
  }

  /** The list that this node must store if it has moved, for the members whose settings do not name it; else null. */
  withOwnAddress(): MemberList | null {
    const { nodes, founderCount } = this.#received;
    const own = nodes.find(({ id }) => id === this.self.id);
    const address = own && this.otherAddressOf(own);
    if (address === undefined || nodes.every(({ id }) => id <= founderCount)) return null;
    return { ...this.#received, nodes: nodes.map((node) => (node === own ? { ...node, ...address } : node)) };
  }

  nameOf(node: NodeId): string {
    return this.nodes.find(({ id }) => id === node)?.name ?? String(node);
  }

  /** The node was a member once. */
  isRemoved(node: NodeId): boolean {
    return node < this.#list.nextId && !this.nodes.some(({ id }) => id === node);
  }

  /** The numbers of the other nodes. */
  get others(): readonly NodeId[] {
    return this.nodes.map(({ id }) => id).filter((id) => id !== this.self.id);
  }

  adopt(list: MemberList): void {
    const haveSlotsChanged = slotChanges(list).length !== slotChanges(this.#list).length;
    this.#received = list;
    this.#list = withAddresses(list, this.#initialMembers, this.self.name);
    this.#now = topologyOf(this.#list, this.self.name);
    if (haveSlotsChanged) this.#groups = this.#now.partitions.map(({ id }) => id);
  }
}

function withAddresses(list: MemberList, initialMembers: readonly Member[], selfName: string): MemberList {
  const nodes = list.nodes.map((node) =>
    node.id > list.founderCount && node.name !== selfName
      ? node
      : { ...node, ...initialMembers.find(({ name }) => name === node.name) },
  );
  return { ...list, nodes };
}

/** The partition that holds a slot, by binary search. */
export function partitionOfSlot(partitions: readonly TopologyPartition[], slot: Slot): TopologyPartition {
  let low = 0;
  let high = partitions.length - 1;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((partitions[middle]?.lastSlot ?? 0) < slot) low = middle + 1;
    else high = middle;
  }
  return mustExist(partitions[low], 'the partitions cover all slots');
}

function replicasFrom(ids: readonly NodeId[], start: number, count: number): readonly NodeId[] {
  return Array.from({ length: Math.min(count, ids.length) }, (_, i) =>
    mustExist(ids[(start + i) % ids.length], 'a cluster has nodes'),
  );
}

function hexOf(text: string): string {
  return createHash('sha1').update(text).digest('hex');
}

/** True if both lists name the same nodes, in any order. */
export function areSameNodes(some: readonly NodeId[], others: readonly NodeId[]): boolean {
  return some.length === others.length && some.every((id) => others.includes(id));
}

export function isMajority(voters: readonly NodeId[], counts: (node: NodeId) => boolean): boolean {
  return voters.filter(counts).length * 2 > voters.length;
}

/** The ephemeral class is placed on the nodes of the first partition, so it follows moves, drains and repairs. */
export function ephemeralVoters({ partitions }: Pick<LiveTopology, 'partitions'>): readonly NodeId[] {
  return partitions[0]?.replicas ?? [];
}
