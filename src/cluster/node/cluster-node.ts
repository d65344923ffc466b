/**
 * This folder builds the cluster layer of a node. `ClusterNode` is its entry point, used by node/compose.ts; the server
 * reaches it through cluster/api.ts. It connects replicas, links and requests, and contains no algorithm of its own.
 */
import { EPHEMERAL_GROUP, type GroupId, type NodeId, type Slot, type Timestamp } from '../../base/ids.ts';
import type { Clock, Random } from '../../base/platform.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import type { ScriptKind } from '../../commands/framework/view.ts';
import type { Unblocking } from '../../partition/evaluate/job.ts';
import type { KeyspaceCounts, KeyspaceStats } from '../../partition/evaluate/keyspace-stats.ts';
import type { MemoryBudget } from '../../partition/evaluate/resident.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import { CROSS_CLASS, EPHEMERAL_OFF, EPHEMERAL_TOO_EARLY, notEphemeral } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { TransactionOptions } from '../../txn/interactive.ts';
import type { TransactionStats } from '../../txn/transaction-stats.ts';
import type {
  ChangeFeed,
  Cluster,
  EphemeralStatus,
  HistoryReport,
  KeyChanges,
  NodeDescription,
  OpenTransaction,
  PartitionDescription,
  PubSub,
  QuickRead,
  ReplicaStatus,
  Work,
  WriteMark,
} from '../api.ts';
import type { OpenedReplica, Opening } from '../ephemeral/ephemeral-class.ts';
import type { Holds } from '../holds.ts';
import type { Leaderships } from '../members/leaderships.ts';
import type { ClientAddress } from '../members/peers.ts';
import { statusOf } from '../members/replica-status.ts';
import type { ReplicatedFunctions } from '../metadata/function-catalog.ts';
import type { ReplicatedScripts } from '../metadata/script-catalog.ts';
import type { SharedText } from '../metadata/shared-text.ts';
import { BackupRequests } from '../requests/backup-requests.ts';
import { classOf } from '../requests/ephemeral-requests.ts';
import { answerOfNoKeys, fanOut } from '../requests/fan-out.ts';
import type { Route } from '../route.ts';
import type { Scrub } from '../scrub/scrub.ts';
import type { MergeStage } from '../rebalancing/merge-stages.ts';
import type { RebalancingApi } from '../rebalancing-api.ts';
import {
  type ListedMerge,
  type LiveTopology,
  partitionOfSlot,
  type TopologyNode,
  type TopologyPartition,
} from '../topology.ts';
import { EphemeralReplica } from './ephemeral-replica.ts';
import type { ClusterNodeOptions } from './node-options.ts';
import { NodeComponents, type NodeCallbacks } from './node-components.ts';
import { NodeReplicas } from './node-replicas.ts';

/** Longest time between two runs of the node's periodic work (preferred leaders, quarantine, first start), in ms. */
const PERIODIC_MS = 500;

export class ClusterNode implements Cluster, NodeCallbacks {
  readonly clusterId: string;
  readonly node: NodeId;
  readonly data: DataStore;
  readonly budget: MemoryBudget;
  readonly engine: Engine;
  readonly dataCommands: readonly DataCommand[];
  readonly scripts: ReplicatedScripts;
  readonly users: SharedText;
  readonly functions: ReplicatedFunctions;
  readonly holds: Holds;
  readonly backups: BackupRequests;
  readonly keyspaceStats: KeyspaceStats;
  readonly leaderships: Leaderships;
  readonly scrub: Scrub;
  readonly pubsub: PubSub;
  readonly changes: KeyChanges;
  readonly feed: ChangeFeed;
  readonly rebalancing: RebalancingApi;
  readonly random: Random;
  readonly #clock: Clock;
  readonly #topology: LiveTopology;
  readonly #options: ClusterNodeOptions;
  readonly #components: NodeComponents;
  readonly #replicas: NodeReplicas;

  constructor(options: ClusterNodeOptions) {
    this.clusterId = options.topology.clusterId;
    this.node = options.topology.self.id;
    this.data = options.data;
    this.budget = options.budget;
    this.random = options.platform.random;
    this.#clock = options.platform.clock;
    this.#topology = options.topology;
    const components = new NodeComponents(options, this);
    this.engine = components.engine;
    this.dataCommands = components.dataCommands;
    this.scripts = components.scripts;
    this.users = components.users;
    this.functions = components.functions;
    this.holds = components.holds;
    this.backups = new BackupRequests(components.calls, options.topology);
    this.keyspaceStats = components.keyspaceStats;
    this.leaderships = components.leaderships;
    this.scrub = components.scrub;
    this.pubsub = components.pubsub;
    this.feed = components.feed;
    this.changes = components.changes.subscriptions;
    this.rebalancing = components.rebalancing.operations;
    this.#options = options;
    this.#components = components;
    this.#replicas = new NodeReplicas(options, components);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Start and end

  async start(): Promise<void> {
    await this.#replicas.openAll();
    await this.#components.transport.start();
    this.#components.version.start();
    this.engine.start();
    this.#options.space.onChange = () => {
      this.engine.spaceChanged();
      this.#components.diskRelief.look();
    };
    this.scrub.start();
    this.users.start();
    this.#components.functionText.start();
    this.#components.memberText.start();
    this.#components.generationText.applied();
    this.runDue();
  }

  async close(): Promise<void> {
    this.#components.alarm.close();
    this.users.close();
    this.#components.functionText.close();
    this.#components.memberText.close();
    this.#components.replicaWait.close();
    this.#components.pubsub.close();
    this.#components.feed.close();
    this.#components.changes.close();
    this.#components.transactions.close();
    this.#components.snapshotSender.close();
    await Promise.all([
      this.#components.snapshotInstaller.close(),
      this.#replicas.close(),
      this.#components.ephemeral.close(),
    ]);
    await Promise.all([this.scrub.close(), this.engine.close()]);
    await this.#components.quarantine.close();
    await this.#components.timeLag.close();
    await this.#components.members.close();
    await this.#components.version.close();
    await this.#components.transport.close();
  }

  /** Does the node's own due work; the engine does that of the replicas. */
  runDue(): void {
    const nextMs = Math.min(this.#components.router.runDue(), this.#components.groupReads.runDue());
    this.#components.bootstrap.tick();
    this.#components.version.tick();
    this.#components.quarantine.tick();
    this.#components.diskRelief.look();
    this.leaderships.moveToPreferred();
    this.#components.clockCheck.compare();
    this.#components.timeLag.update();
    this.holds.runDue();
    this.#replicas.look();
    this.#components.rebalancing.balancer.tick();
    this.#components.rebalancing.splits.look();
    const { rebalancing, ephemeral } = this.#components;
    const againMs = Math.min(PERIODIC_MS, rebalancing.reconciler.look(), rebalancing.merges.look(), ephemeral.look());
    this.#components.alarm.at(Math.min(nextMs, this.#clock.monotonicMs() + againMs));
  }

  membersChanged(): void {
    this.#replicas.openNew();
    this.#replicas.mergeIn.look();
  }

  mergeStageOf(merge: ListedMerge): MergeStage {
    return this.#replicas.mergeIn.stageOf(merge);
  }

  openEphemeral(opening: Opening): OpenedReplica {
    const send = this.#replicas.send.bind(this.#replicas);
    return new EphemeralReplica({ options: this.#options, components: this.#components, send }, opening);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Cluster

  get self(): NodeDescription {
    return this.#describe(this.#topology.self);
  }

  get version(): number {
    return this.#components.version.current;
  }

  get isReady(): boolean {
    if (!this.users.isCurrent) return false;
    return [this.#topology.metadata, ...this.#topology.partitions].every(
      ({ id }) => this.#components.router.route(id).leader !== 0,
    );
  }

  get isDrained(): boolean {
    const { state } = this.#topology.self;
    return state === 'drained' || state === 'leaving';
  }

  nodes(): readonly NodeDescription[] {
    return this.#topology.nodes.map((node) => this.#describe(node));
  }

  #describe(node: TopologyNode): NodeDescription {
    const isSelf = node.id === this.node;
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
      newestVersion: this.#components.version.newestAt(node.id),
      isConnected: isSelf || this.#components.transport.isUp(node.id),
    };
  }

  /** Tells other nodes how clients reach this one, once its port is bound and whenever that changes. */
  announceClientAddress(address: ClientAddress): void {
    this.#components.peers.announce(address);
  }

  partitions(): readonly PartitionDescription[] {
    return this.#topology.partitions.map((partition) => this.#describePartition(partition));
  }

  partitionOfSlot(slot: Slot): PartitionDescription {
    return this.#describePartition(partitionOfSlot(this.#topology.partitions, slot));
  }

  #describePartition(partition: TopologyPartition): PartitionDescription {
    const { leader, term } = this.#components.router.route(partition.id);
    const { id, firstSlot, lastSlot, replicas } = partition;
    return { id, firstSlot, lastSlot, replicas, leader, term };
  }

  replicaStatus(): readonly ReplicaStatus[] {
    return [...this.engine.replicas.values()].map(statusOf);
  }

  get residentBytes(): number {
    return this.budget.usedBytes;
  }

  get disk(): Cluster['disk'] {
    return this.#options.space;
  }

  get ephemeral(): EphemeralStatus {
    return this.#components.ephemeral.status;
  }

  submit(work: Work): void {
    const dataClass = classOf(work);
    if (dataClass !== 'durable') {
      if (dataClass === 'both') work.complete(CROSS_CLASS);
      else this.#submitEphemeral(work);
      return;
    }
    if (work.asOf !== undefined && work.asOf !== 0) {
      this.#components.asOfRequests.submit(work, work.asOf);
      return;
    }
    if (work.mark.isHeld) {
      work.mark.waitBehind(work);
      return;
    }
    if (this.#topology.partitions.length > 1 && fanOut(work, this)) return;
    this.#components.router.submit(work);
  }

  #submitEphemeral(work: Work): void {
    const { router } = this.#components;
    const answer = this.#ephemeralRefusal(work) ?? this.#answerForOtherMaster(work);
    if (answer !== undefined) work.complete(answer);
    else if (work.mark.isHeld) work.mark.waitBehind(work);
    else router.submitTo(router.route(EPHEMERAL_GROUP), work);
  }

  #ephemeralRefusal({ asOf = 0 }: Work): Reply | undefined {
    const { router, version } = this.#components;
    if (asOf !== 0) return notEphemeral('KAHUNA.ASOF');
    if (router.route(EPHEMERAL_GROUP).leader !== 0 || this.ephemeral.voters.length > 0) return undefined;
    if (this.#options.ephemeralBytesMax() === 0) return EPHEMERAL_OFF;
    return version.has('ephemeral') ? undefined : EPHEMERAL_TOO_EARLY;
  }

  /** Cluster clients add up the keys of all masters. The ephemeral ones count at the master of the first partition. */
  #answerForOtherMaster(work: Work): Reply | undefined {
    const answer = work.call === null ? undefined : answerOfNoKeys(work.call, this.random);
    if (answer === undefined || this.#topology.partitions.length === 1) return undefined;
    return work.partitions?.some(({ firstSlot }) => firstSlot === 0) === false ? answer : undefined;
  }

  answerAtOnce(read: QuickRead): Reply | undefined {
    return this.#components.router.answerAtOnce(read);
  }

  get transactionStats(): TransactionStats {
    return this.#components.transactions.stats;
  }

  beginTransaction(options: TransactionOptions, mark: WriteMark): OpenTransaction {
    return this.#components.transactions.begin(options, mark);
  }

  cancel(work: Work): void {
    if (!this.#components.transactions.cancel(work)) this.#components.router.cancel(work);
  }

  unblock(work: Work, how: Unblocking): Promise<boolean> {
    return this.#components.transactions.unblock(work, how)
      ? Promise.resolve(true)
      : this.#components.router.unblock(work, how);
  }

  get groups(): readonly GroupId[] {
    return this.#topology.groups;
  }

  get routes(): readonly Route[] {
    return this.#topology.partitions.map(({ id }) => this.#components.router.route(id));
  }

  routeOfSlot(slot: Slot): Route {
    return this.#components.router.route(partitionOfSlot(this.#topology.partitions, slot).id);
  }

  submitTo(route: Route, work: Work): void {
    this.#components.router.submitTo(route, work);
  }

  changeAllPartitions(work: Work): void {
    this.#components.transactions.changeAllPartitions(work);
  }

  submitOverAll(work: Work): void {
    this.#components.transactions.submitOverAll(work);
  }

  keyspaceCounts(
    database: number,
    deadlineMs: number,
    partitions: readonly PartitionDescription[] | null,
  ): Promise<KeyspaceCounts> {
    const groups = partitions?.map(({ id }) => id);
    return this.#components.calls.keyspaceCounts({ database, deadlineMs, ...(groups === undefined ? {} : { groups }) });
  }

  killScripts(kind: ScriptKind, deadlineMs: number): Promise<Reply> {
    return this.#components.calls.killScripts(kind, deadlineMs);
  }

  timestamp(deadlineMs: number): Promise<Timestamp> {
    return this.#components.calls.timestamp(deadlineMs);
  }

  async keptTimestamp(keepMs: number, deadlineMs: number): Promise<Timestamp> {
    const from = await this.#components.snapshotHolds.keep(keepMs, deadlineMs);
    return Math.max(from, await this.timestamp(deadlineMs));
  }

  latestTimestamp(deadlineMs: number): Promise<Timestamp> {
    return this.#components.calls.latestTimestamp(deadlineMs);
  }

  historyFloor(deadlineMs: number): Promise<Timestamp> {
    return this.#components.calls.historyFloor(deadlineMs);
  }

  get historyReport(): HistoryReport {
    const { keepsHistory, historyFloor } = this.data;
    return { isKept: keepsHistory, floor: historyFloor, heldFloor: this.engine.history.heldFloor };
  }

  waitForReplicas(mark: WriteMark, count: number, timeoutMs: number): Promise<number> {
    const group = mark.index === 0 ? (this.#topology.partitions[0]?.id ?? 1) : mark.group;
    return this.#components.replicaWait.wait(group, mark.index, { count, timeoutMs });
  }
}
