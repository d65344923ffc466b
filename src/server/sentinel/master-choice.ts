/**
 * Chooses the node that Sentinel clients are told to use. Any node serves any request, so the choice never affects
 * consistency. But clients abort and repeat their requests when it changes, so a healthy master normally stays.
 *
 * The nodes pass on the newest *appointment* that they know (cluster/members/discovery.ts). Two nodes may make a new one:
 *
 * - The leader of the first partition that has a majority replaces a master that has failed, normally with itself. Raft
 *   has elected that node already, so Sentinel needs no election of its own.
 * - A master that shuts down, is drained or is in a less preferred zone appoints its successor (switchover.ts).
 *
 * Nothing is stored. Before the first appointment, the master is that leader.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Cluster } from '../../cluster/api.ts';
import { hasConnectedMajority, type NodeDescription, type PartitionDescription } from '../../cluster/status.ts';

export interface MasterChoice {
  readonly nodes: readonly NodeDescription[];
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

const CUT_OFF: Omit<MasterChoice, 'nodes'> = {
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
  const partition = firstWithMajority(nodes, cluster.partitions());
  if (partition === undefined) return { ...CUT_OFF, nodes };

  const accepting = nodes.filter(
    ({ id, isConnected }) => isConnected && !silent.has(id) && discovery.statusOf(id)?.isAccepting !== false,
  );
  const healthy = new Set(accepting.filter(({ state }) => state === 'active').map(({ id }) => id));
  const leader = accepting.find(({ id }) => id === partition.leader);
  // A node that is being drained may lead for as long as its data moves.
  const successor = leader?.state === 'active' ? undefined : partition.replicas.find((id) => healthy.has(id));
  const candidate = leader === undefined ? null : (nodes.find(({ id }) => id === successor) ?? leader);

  const appointed = discovery.appointment.node;
  const isAppointed = appointed !== 0;
  const master = isAppointed ? (accepting.find(({ id }) => id === appointed) ?? null) : candidate;
  if (master !== null) healthy.add(master.id);
  return { nodes, isCutOff: false, healthy, master, isAppointed, candidate, partition };
}

/** Undefined if this node is cut off. */
function firstWithMajority(
  nodes: readonly NodeDescription[],
  unsorted: readonly PartitionDescription[],
): PartitionDescription | undefined {
  const isReached = (partition: PartitionDescription): boolean => hasConnectedMajority(partition, nodes);
  const partitions = unsorted.toSorted((a, b) => a.firstSlot - b.firstSlot);
  const { usable, quorum } = quorumOf(nodes);
  // A minority must not name a master of its own, unless it holds all partitions, which leaves none to the others.
  return usable >= quorum || partitions.every(isReached) ? partitions.find(isReached) : undefined;
}

/** The node that should take over from this one; undefined if no other is healthy. */
export function successorOf(self: NodeId, { candidate, partition, healthy }: MasterChoice): NodeId | undefined {
  return [candidate?.id ?? 0, ...(partition?.replicas ?? []), ...healthy].find((id) => id !== self && healthy.has(id));
}

/** How many of the active members this node reaches, including itself, and how many are a majority. */
export function quorumOf(nodes: readonly NodeDescription[]): { readonly usable: number; readonly quorum: number } {
  const active = nodes.filter(({ state }) => state === 'active');
  return { usable: active.filter((node) => node.isConnected).length, quorum: Math.floor(active.length / 2) + 1 };
}
