/**
 * This folder builds the cluster layer of a node. node/compose.ts runs its components through `NodeLifecycle`, and
 * gives the server `ClusterNode`, which presents them as cluster/api.ts describes.
 */
import type { Replica } from '../../partition/replica/replica.ts';
import type { LoadProbes } from '../members/health/load-probes.ts';
import type { GroupId, Slot, Timestamp } from '../../base/ids.ts';
import type { Unblocking } from '../../partition/evaluate/job.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import type { Reply } from '../../resp/reply.ts';
import type { TransactionOptions } from '../../txn/interactive/interactive.ts';
import type { Cluster, OpenTransaction } from '../api.ts';
import type {
  EphemeralStatus,
  HistoryReport,
  NodeDescription,
  PartitionDescription,
  ReplicaStatus,
} from '../status.ts';
import type { Feature } from '../versions.ts';
import type { QuickRead, Work, WriteMark } from '../work.ts';
import { statusOf } from '../members/health/replica-status.ts';
import { isMoving } from '../metadata/placement.ts';
import { BackupRequests } from '../requests/backup-requests.ts';
import { type LiveTopology, partitionOfSlot, type TopologyNode, type TopologyPartition } from '../topology.ts';
import type { ClusterNodeOptions } from './node-options.ts';
import type { NodeComponents } from './node-components.ts';

export class ClusterNode implements Cluster {
  readonly clusterId: string;
  readonly engine: Engine;
  readonly budget: ClusterNodeOptions['budget'];
  readonly disk: Cluster['disk'];
  readonly health: Cluster['health'];
  readonly reports: Cluster['reports'];
  readonly peerClients: Cluster['peerClients'];
  readonly scripts: Cluster['scripts'];
  readonly settings: Cluster['settings'];
  readonly users: Cluster['users'];
  readonly functions: Cluster['functions'];
  readonly calls: Cluster['calls'];
  readonly holds: Cluster['holds'];
  readonly ranges: Cluster['ranges'];
  readonly load: LoadProbes;
  readonly backups: BackupRequests;
  readonly keyspaceStats: Cluster['keyspaceStats'];
  readonly transactionStats: Cluster['transactionStats'];
  readonly scrub: NodeComponents['scrub'];
  readonly pubsub: Cluster['pubsub'];
  readonly discovery: Cluster['discovery'];
  readonly longSteps: Cluster['longSteps'];
  readonly slowScripts: Cluster['slowScripts'];
  readonly changes: Cluster['changes'];
  readonly feed: Cluster['feed'];
  readonly rebalancing: Cluster['rebalancing'];
  readonly #topology: LiveTopology;
  readonly #components: NodeComponents;
  /** Every request uses these, and V8 may store an object as large as `#components` as a hash table. */
  readonly #requests: NodeComponents['requests'];
  readonly #router: NodeComponents['router'];
  readonly #version: NodeComponents['version'];
  #hasCaughtUp = false;

  constructor(options: ClusterNodeOptions, components: NodeComponents) {
    this.clusterId = options.topology.clusterId;
    this.engine = components.engine;
    this.budget = options.budget;
    this.disk = options.space;
    this.health = components.health;
    this.reports = components.reports;
    this.peerClients = components.peerClients;
    this.scripts = components.metadata.scripts;
    this.settings = components.sharedSettings;
    this.users = components.metadata.users;
    this.functions = components.metadata.functions;
    this.calls = components.calls;
    this.holds = components.holds;
    this.backups = new BackupRequests(components.calls, options.topology, options.pace);
    this.load = components.load;
    this.keyspaceStats = components.keyspaceStats;
    this.transactionStats = components.transactions.host.stats;
    this.scrub = components.scrub;
    this.pubsub = components.pubsub;
    this.discovery = components.discovery;
    this.longSteps = components.longSteps;
    this.slowScripts = components.slowScripts;
    this.feed = components.feed;
    this.ranges = components.ranges;
    this.changes = components.changes.subscriptions;
    this.rebalancing = components.rebalancing.operations;
    this.#topology = options.topology;
    this.#components = components;
    this.#requests = components.requests;
    this.#router = components.router;
    this.#version = components.version;
  }

  get self(): NodeDescription {
    return this.#describe(this.#topology.self);
  }

  get version(): number {
    return this.#version.current;
  }

  get isVersionRising(): boolean {
    return this.#version.isRising;
  }

  hasFeature(feature: Feature): boolean {
    return this.#version.has(feature);
  }

  finalizeUpgrade(deadlineMs: number): Promise<void> {
    return this.#version.finalize(deadlineMs);
  }

  get isReady(): boolean {
    if (!this.#components.metadata.users.isCurrent || !this.#components.sharedSettings.isCurrent) return false;
    return [this.#topology.metadata, ...this.#topology.partitions].every(
      ({ id }) => this.#components.routes.route(id).leader !== 0,
    );
  }

  get isRestoring(): boolean {
    return this.#neededReplicas().some((replica) => replica?.core.isAmnesiac === true);
  }

  get hasCaughtUp(): boolean {
    // Replicas that a split or a move opens later must not make the node unready.
    return (this.#hasCaughtUp ||= this.isReady && this.#neededReplicas().every((one) => one?.catchUp.isDone === true));
  }

  get lags(): Cluster['lags'] {
    return this.#components.lags.all;
  }

  /** The replicas on this node that their groups count on. One that moves here counts once it votes. */
  #neededReplicas(): readonly (Replica | undefined)[] {
    const { metadata, partitions, list, self } = this.#topology;
    const votesIn = (id: GroupId): boolean =>
      this.engine.replicas.get(id)?.core.confState.voters.includes(self.id) === true;
    return [metadata, ...partitions]
      .filter(({ id, replicas }) => replicas.includes(self.id) && (!isMoving(list, id) || votesIn(id)))
      .map(({ id }) => this.engine.replicas.get(id));
  }

  get isDrained(): boolean {
    const { state } = this.#topology.self;
    return state === 'drained' || state === 'leaving';
  }

  nodes(): readonly NodeDescription[] {
    return this.#topology.nodes.map((node) => this.#describe(node));
  }

  #describe(node: TopologyNode): NodeDescription {
    const isSelf = node.id === this.#topology.self.id;
    const isDraining =
      node.state === 'drained' && this.#components.rebalancing.reconciler.isNeeded(node.id, this.#topology.list);
    const { host, port, hostname, tlsPort = 0 } = this.#components.peers.addressOf(node.id);
    return {
      id: node.id,
      name: node.name,
      hexId: node.hexId,
      clientHost: host || node.host,
      clientPort: port,
      clientTlsPort: tlsPort,
      clientHostname: hostname,
      isAnnounced: host !== '',
      clusterPort: isSelf ? this.#components.transport.port : node.port,
      isSelf,
      state: isDraining ? 'draining' : node.state,
      zone: node.zone,
      newestVersion: this.#version.newestAt(node.id),
      awaitsFinalize: this.#version.awaitsFinalize(node.id),
      isConnected: isSelf || this.#components.transport.isUp(node.id),
    };
  }

  partitions(): readonly PartitionDescription[] {
    return this.#topology.partitions.map((partition) => this.#describePartition(partition));
  }

  partitionOfSlot(slot: Slot): PartitionDescription {
    return this.#describePartition(partitionOfSlot(this.#topology.partitions, slot));
  }

  #describePartition(partition: TopologyPartition): PartitionDescription {
    const { leader, term } = this.#components.routes.route(partition.id);
    const { id, firstSlot, lastSlot, replicas } = partition;
    return { id, firstSlot, lastSlot, replicas, leader, term };
  }

  replicaStatus(): readonly ReplicaStatus[] {
    return [...this.engine.durable.replicas.values()].map(statusOf);
  }

  get residentBytes(): number {
    return this.budget.usedBytes;
  }

  get dataSize(): Cluster['dataSize'] {
    return this.#components.dataBound.status;
  }

  get ephemeral(): EphemeralStatus {
    return this.#components.ephemeral.status;
  }

  submit(work: Work): void {
    this.#requests.submit(work);
  }

  answerAtOnce(read: QuickRead): Reply | undefined {
    return this.#router.answerAtOnce(read);
  }

  beginTransaction(options: TransactionOptions, mark: WriteMark): OpenTransaction {
    return this.#components.transactions.begin(options, mark);
  }

  cancel(work: Work): void {
    this.#requests.cancel(work);
  }

  delayRetries(isDelaying: boolean): void {
    this.#router.isDelayingRetries = isDelaying;
  }

  pauseExpiry(isPaused: boolean): void {
    this.#components.expiry.isPaused = isPaused;
  }

  unblock(work: Work, how: Unblocking): Promise<boolean> {
    return this.#requests.unblock(work, how);
  }

  keptTimestamp(keepMs: number, onChosen: () => void): Promise<Timestamp> {
    return this.#components.snapshotHolds.keep(keepMs, () => this.calls.timestamp(onChosen));
  }

  get historyReport(): HistoryReport {
    const { data, history } = this.engine.durable;
    return { isKept: data.keepsHistory, floor: data.historyFloor, heldFloor: history.heldFloor };
  }

  waitForReplicas(mark: WriteMark, count: number, timeoutMs: number): Promise<number> {
    const group = mark.index === 0 ? (this.#topology.partitions[0]?.id ?? 1) : mark.group;
    return this.#components.replicaWait.wait(group, mark.index, { count, timeoutMs });
  }
}
