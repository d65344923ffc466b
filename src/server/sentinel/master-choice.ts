/**
 * Chooses the node that Sentinel clients are told to use. Any node serves any request, so the choice affects only speed
 * and availability, never consistency. It is derived from the leaders and the member list, on which the nodes already
 * agree, and needs no election of its own.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Cluster } from '../../cluster/api.ts';
import type { NodeDescription, PartitionDescription } from '../../cluster/status.ts';

export interface MasterChoice {
  /** This node reaches too few others to serve clients, or to know where they should go. */
  readonly isCutOff: boolean;
  /** The nodes to which clients may be sent. Empty if this node is cut off. */
  readonly healthy: ReadonlySet<NodeId>;
  /** Null during an election, or if this node is cut off. */
  readonly master: NodeDescription | null;
  /** The term of the partition that the master leads. */
  readonly term: number;
}

/** The master is the leader of the first partition that has a majority. */
export function chooseMaster(cluster: Cluster): MasterChoice {
  const nodes = cluster.nodes();
  const connected = new Set(nodes.filter((node) => node.isConnected).map(({ id }) => id));
  const hasMajority = ({ replicas }: PartitionDescription): boolean =>
    replicas.filter((id) => connected.has(id)).length >= majorityOf(replicas.length);
  const partitions = [...cluster.partitions()].sort((a, b) => a.firstSlot - b.firstSlot);
  const { usable, quorum } = quorumOf(nodes);
  // A minority must not name a master of its own, unless it holds all partitions, which leaves none to the others.
  const partition = usable >= quorum || partitions.every(hasMajority) ? partitions.find(hasMajority) : undefined;
  if (partition === undefined) return { isCutOff: true, healthy: new Set(), master: null, term: 0 };

  const accepting = nodes.filter(
    (node) => node.isConnected && cluster.discovery.statusOf(node.id)?.isAccepting !== false,
  );
  const healthy = new Set(accepting.filter(({ state }) => state === 'active').map(({ id }) => id));
  const leader = accepting.find(({ id }) => id === partition.leader);
  // A node that is being drained may lead for as long as its data moves. Clients go to its successor at once.
  const successor = leader?.state === 'active' ? undefined : partition.replicas.find((id) => healthy.has(id));
  const master = leader === undefined ? null : (nodes.find(({ id }) => id === successor) ?? leader);
  if (master !== null) healthy.add(master.id);
  return { isCutOff: false, healthy, master, term: partition.term };
}

/** How many of the active members this node reaches, including itself, and how many are a majority. */
export function quorumOf(nodes: readonly NodeDescription[]): { readonly usable: number; readonly quorum: number } {
  const active = nodes.filter(({ state }) => state === 'active');
  return { usable: active.filter((node) => node.isConnected).length, quorum: majorityOf(active.length) };
}

function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}
