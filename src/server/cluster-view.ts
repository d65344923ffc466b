/**
 * The cluster as Redis Cluster's commands describe one: every slot has a master, every node is a master or the replica
 * of one.
 *
 * In Kahuna a node may lead some partitions and follow in others, which Redis does not know. It is shown as the master
 * of the slots that it leads, and nowhere as a replica: clients keep one role for each node. A node that leads nothing
 * is shown as a replica of the leader of its first partition. Clients need no more: any node serves any key, the maps
 * only save them a hop.
 *
 * With `cluster-clients` clients also use the map to add up the keys of all masters, and are rarely made to reload it
 * (redirect.ts). Then the master of slots is the node that is intended to lead them, even while another one does: the
 * map changes only when nodes come and go, or partitions move.
 */
import type { NodeId, Slot } from '../base/ids.ts';
import type { Cluster } from '../cluster/api.ts';
import type { NodeDescription, PartitionDescription } from '../cluster/status.ts';
import { isHostName } from './addresses.ts';
import { nodeAddressFor } from './node-address.ts';
import type { SessionState } from './session/session-state.ts';

/** Consecutive slots that have one master. */
export interface SlotRange {
  readonly firstSlot: Slot;
  /** Inclusive. */
  readonly lastSlot: Slot;
  readonly master: NodeDescription;
}

/** The cluster as one client sees it. */
export class ClusterView {
  /** The nodes, with addresses that the client can reach: `clientPort` speaks TLS if the client does. */
  readonly nodes: readonly NodeDescription[];
  /** The partitions in order of their slots. */
  readonly #partitions: readonly PartitionDescription[];
  /** The master of each partition, in the same order. */
  readonly #masters: readonly NodeDescription[];
  readonly #isSteady: boolean;

  constructor(session: SessionState) {
    const { cluster, settings } = session.context;
    this.#isSteady = settings.values['cluster-clients'] !== 'no';
    this.nodes = cluster.nodes().map((node) => {
      const { ip, port } = nodeAddressFor(session, node);
      return { ...node, clientHost: ip, clientPort: port };
    });
    this.#partitions = [...cluster.partitions()].sort((a, b) => a.firstSlot - b.firstSlot);
    this.#masters = this.#partitions.map((partition) => this.#masterOfPartition(partition));
  }

  /** The leader. Without one, the first connected replica: it accepts requests and forwards them to the next leader. */
  #masterOfPartition({ leader, replicas }: PartitionDescription): NodeDescription {
    const leading = this.#isSteady ? undefined : this.nodes.find((node) => node.id === leader);
    if (leading !== undefined && leading.clientPort !== 0) return leading;
    const present = this.nodes.filter(isPresent);
    const first = replicas.find((id) => present.some((node) => node.id === id));
    const standIn = present.find((node) => node.id === first) ?? present[0];
    if (standIn === undefined) throw new Error('this node is one of the cluster');
    return standIn;
  }

  /** The master that the node replicates; the node itself if it is a master, or replicates nothing. */
  masterOf(node: NodeDescription): NodeDescription {
    if (this.#masters.includes(node)) return node;
    const ranks = this.#partitions.map(({ replicas }) => replicas.indexOf(node.id));
    const followed = ranks.filter((rank) => rank !== -1);
    // The partition that the node would lead next: a client that takes the node for its master gets the same slots.
    const chosen = this.#isSteady ? Math.min(...followed) : followed[0];
    return this.#masters[ranks.findIndex((rank) => rank === chosen)] ?? node;
  }

  /** The masters in order of their first slots. */
  get masters(): readonly NodeDescription[] {
    return [...new Set(this.#masters)];
  }

  replicasOf(master: NodeDescription): readonly NodeDescription[] {
    return this.nodes.filter((node) => node !== master && this.masterOf(node) === master);
  }

  partitionsOf(master: NodeDescription): readonly PartitionDescription[] {
    return this.#partitions.filter((_, i) => this.#masters[i] === master);
  }

  /** All slots, in order. */
  get ranges(): readonly SlotRange[] {
    return this.#rangesOf(() => true);
  }

  #rangesOf(isShown: (partition: PartitionDescription) => boolean): SlotRange[] {
    const ranges: SlotRange[] = [];
    this.#partitions.forEach((partition, i) => {
      const master = this.#masters[i];
      if (master === undefined || !isShown(partition)) return;
      const { firstSlot, lastSlot } = partition;
      const before = ranges.at(-1);
      if (before?.master === master && before.lastSlot + 1 === firstSlot) {
        ranges[ranges.length - 1] = { ...before, lastSlot };
      } else ranges.push({ firstSlot, lastSlot, master });
    });
    return ranges;
  }

  /** One line of CLUSTER NODES (cluster.c clusterGenNodeDescription), without the line end. */
  nodeLine(node: NodeDescription): string {
    const master = this.masterOf(node);
    const isMaster = master === node;
    const terms = this.#partitions.map(({ leader, term }) => (leader === node.id ? term : 0));
    const flags = `${node.isSelf ? 'myself,' : ''}${isMaster ? 'master' : 'slave'}${this.#failureOf(node)}`;
    const slots = this.#rangesOf((partition) => this.#isServedSoon(partition))
      .filter((range) => range.master === node)
      .map(({ firstSlot, lastSlot }) => (firstSlot === lastSlot ? `${firstSlot}` : `${firstSlot}-${lastSlot}`));
    const hostname = node.clientHostname === '' ? '' : `,${node.clientHostname}`;
    return [
      node.hexId,
      `${node.clientHost}:${node.clientPort}@${node.clusterPort}${hostname}`,
      flags,
      isMaster ? '-' : master.hexId,
      '0',
      '0',
      String(Math.max(...terms)),
      isPresent(node) ? 'connected' : 'disconnected',
      ...slots,
    ].join(' ');
  }

  /**
   * Redis marks a node as failed when a majority cannot reach it; a node that cannot reach a majority may be the one
   * that is cut off.
   */
  #failureOf(node: NodeDescription): string {
    if (isPresent(node)) return '';
    return this.nodes.filter(isPresent).length > this.nodes.length / 2 ? ',fail' : ',fail?';
  }

  /**
   * The partition has a leader, or enough replicas to elect one. Otherwise its slots are a gap, which `redis-cli
   * --cluster check` finds.
   */
  #isServedSoon({ leader, replicas }: PartitionDescription): boolean {
    const present = this.nodes.filter((node) => isPresent(node) && replicas.includes(node.id));
    return leader !== 0 || present.length > replicas.length / 2;
  }
}

/**
 * True if clients can connect to the node. Port 0: it has none for this kind of client, or has not announced it yet.
 */
export function isPresent(node: NodeDescription): boolean {
  return node.isSelf || (node.isConnected && node.clientPort !== 0);
}

/** The leader's description; undefined while none is known. */
export function leaderOf(cluster: Cluster, partition: PartitionDescription): NodeDescription | undefined {
  return cluster.nodes().find((node) => node.id === partition.leader);
}

export interface ClusterHealth {
  readonly slotsServed: number;
  readonly slotsUnserved: number;
  readonly leaders: number;
  readonly epoch: number;
}

export function clusterHealth(cluster: Cluster): ClusterHealth {
  let slotsServed = 0;
  let slotsUnserved = 0;
  let epoch = 0;
  const leaders = new Set<NodeId>();
  for (const { firstSlot, lastSlot, leader, term } of cluster.partitions()) {
    const slots = lastSlot - firstSlot + 1;
    if (leader === 0) slotsUnserved += slots;
    else slotsServed += slots;
    if (leader !== 0) leaders.add(leader);
    epoch = Math.max(epoch, term);
  }
  return { slotsServed, slotsUnserved, leaders: leaders.size, epoch };
}

/**
 * The endpoint at which clients reach a node, by `cluster-preferred-endpoint-type` (cluster.c getPreferredEndpoint).
 */
export function endpointOf(session: SessionState, node: NodeDescription): string | null {
  const preferred = session.context.settings.values['cluster-preferred-endpoint-type'];
  if (preferred === 'unknown-endpoint') return null;
  const { host } = nodeAddressFor(session, node);
  return preferred === 'hostname' && node.clientHostname === '' && !isHostName(host) ? '?' : host;
}
