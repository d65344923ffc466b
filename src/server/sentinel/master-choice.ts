/**
 * Chooses the node that Sentinel clients are told to use. Any node serves any request, so the choice never affects
 * consistency. But clients abort and repeat their requests when it changes, so the master stays while it is healthy.
 *
 * The nodes pass on the newest *appointment* that they know (cluster/members/discovery.ts). Two nodes may make a new one:
 *
 * - The leader of the first partition that has a majority replaces a master that has failed, normally with itself. Raft
 *   has elected that node already, so Sentinel needs no election of its own.
 * - A master that shuts down or is drained appoints its successor (hand-over.ts).
 *
 * Nothing is stored. Before the first appointment, and beside nodes of release 0.3.0, the master is that leader.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Cluster } from '../../cluster/api.ts';
import type { NodeDescription, PartitionDescription } from '../../cluster/status.ts';

export interface MasterChoice {
  /** This node reaches too few others to serve clients, or to know where they should go. */
  readonly isCutOff: boolean;
  /** The nodes to which clients may be sent. Empty if this node is cut off. */
  readonly healthy: ReadonlySet<NodeId>;
  /** Null until a master that has failed is replaced, or if this node is cut off. */
  readonly master: NodeDescription | null;
  /** True if the master stays when the leader changes. */
  readonly isAppointed: boolean;
  /** The node that should be the master if a new one is needed. Null during an election. */
  readonly candidate: NodeDescription | null;
  /** The partition whose leader replaces a master. Null if this node is cut off. */
  readonly partition: PartitionDescription | null;
}

const CUT_OFF: MasterChoice = {
  isCutOff: true,
  healthy: new Set(),
  master: null,
  isAppointed: false,
  candidate: null,
  partition: null,
};

/** `silent` has the nodes that seem frozen, although their links are still open. */
export function chooseMaster(cluster: Cluster, silent: ReadonlySet<NodeId>): MasterChoice {
  const { discovery } = cluster;
  const nodes = cluster.nodes();
  const partition = firstWithMajority(cluster);
  if (partition === undefined) return CUT_OFF;

  const accepting = nodes.filter(
    ({ id, isConnected }) => isConnected && !silent.has(id) && discovery.statusOf(id)?.isAccepting !== false,
  );
  const healthy = new Set(accepting.filter(({ state }) => state === 'active').map(({ id }) => id));
  const leader = accepting.find(({ id }) => id === partition.leader);
  // A node that is being drained may lead for as long as its data moves.
  const successor = leader?.state === 'active' ? undefined : partition.replicas.find((id) => healthy.has(id));
  const candidate = leader === undefined ? null : (nodes.find(({ id }) => id === successor) ?? leader);

  // A node whose link has just opened has sent no status yet, and must not change the master for that moment.
  const namesLeader = ({ id, isConnected }: NodeDescription): boolean =>
    isConnected && !discovery.knowsAppointments(id) && (discovery.statusOf(id) !== undefined || id === leader?.id);
  const isAppointed = discovery.appointed !== 0 && !nodes.some(namesLeader);
  const master = isAppointed ? (accepting.find(({ id }) => id === discovery.appointed) ?? null) : candidate;
  if (master !== null) healthy.add(master.id);
  return { isCutOff: false, healthy, master, isAppointed, candidate, partition };
}

/** Undefined if this node is cut off. */
export function firstWithMajority(cluster: Cluster): PartitionDescription | undefined {
  const nodes = cluster.nodes();
  const connected = new Set(nodes.filter((node) => node.isConnected).map(({ id }) => id));
  const isReached = (partition: PartitionDescription): boolean => hasMajority(partition, (id) => connected.has(id));
  const partitions = [...cluster.partitions()].sort((a, b) => a.firstSlot - b.firstSlot);
  const { usable, quorum } = quorumOf(nodes);
  // A minority must not name a master of its own, unless it holds all partitions, which leaves none to the others.
  return usable >= quorum || partitions.every(isReached) ? partitions.find(isReached) : undefined;
}

export function hasMajority({ replicas }: PartitionDescription, counts: (node: NodeId) => boolean): boolean {
  return replicas.filter(counts).length >= majorityOf(replicas.length);
}

/** The node that should take over from this one; undefined if no other is healthy. */
export function successorOf(self: NodeId, { candidate, partition, healthy }: MasterChoice): NodeId | undefined {
  return [candidate?.id ?? 0, ...(partition?.replicas ?? []), ...healthy].find((id) => id !== self && healthy.has(id));
}

/** How many of the active members this node reaches, including itself, and how many are a majority. */
export function quorumOf(nodes: readonly NodeDescription[]): { readonly usable: number; readonly quorum: number } {
  const active = nodes.filter(({ state }) => state === 'active');
  return { usable: active.filter((node) => node.isConnected).length, quorum: majorityOf(active.length) };
}

function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}
