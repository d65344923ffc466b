/**
 * This folder builds a node's part of the cluster. `ClusterNode` is its entrance, used by node/compose.ts; the server
 * reaches it through cluster/api.ts. It connects replicas, links and requests, and contains no algorithm of its own.
 */
import { EPHEMERAL_GROUP, type GroupId, type NodeId, type Slot, type Timestamp } from '../../base/ids.ts';
import type { Clock, Random } from '../../base/platform.ts';
import type { DataCommand } from '../../commands/define.ts';
import type { ScriptKind } from '../../commands/view.ts';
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
import type { MergeStage } from '../shape/merge-stages.ts';
import type { ClusterShape } from '../shape-api.ts';
import {
  type ListedMerge,
  type LiveTopology,
  partitionOfSlot,
  type TopologyNode,
  type TopologyPartition,
} from '../topology.ts';
import { EphemeralReplica } from './ephemeral-replica.ts';
import type { ClusterNodeOptions } from './node-options.ts';
import { NodeParts, type WholeNode } from './node-parts.ts';
import { NodeReplicas } from './node-replicas.ts';

/** Longest time between two runs of the node's periodic work (preferred leaders, quarantine, first start), in ms. */
const PERIODIC_MS = 500;

export class ClusterNode implements Cluster, WholeNode {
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
  readonly shape: ClusterShape;
  readonly random: Random;
  readonly #clock: Clock;
  readonly #topology: LiveTopology;
  readonly #options: ClusterNodeOptions;
  readonly #parts: NodeParts;
  readonly #replicas: NodeReplicas;

  constructor(options: ClusterNodeOptions) {
    this.clusterId = options.topology.clusterId;
    this.node = options.topology.self.id;
    this.data = options.data;
    this.budget = options.budget;
    this.random = options.platform.random;
    this.#clock = options.platform.clock;
    this.#topology = options.topology;
    const parts = new NodeParts(options, this);
    this.engine = parts.engine;
    this.dataCommands = parts.dataCommands;
    this.scripts = parts.scripts;
    this.users = parts.users;
    this.functions = parts.functions;
    this.holds = parts.holds;
    this.backups = new BackupRequests(parts.calls, options.topology);
    this.keyspaceStats = parts.keyspaceStats;
    this.leaderships = parts.leaderships;
    this.scrub = parts.scrub;
    this.pubsub = parts.pubsub;
    this.feed = parts.feed;
    this.changes = parts.changes.subscriptions;
    this.shape = parts.shape.operations;
    this.#options = options;
    this.#parts = parts;
    this.#replicas = new NodeReplicas(options, parts);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Start and end

  async start(): Promise<void> {
    await this.#replicas.openAll();
    await this.#parts.transport.start();
    this.#parts.version.start();
    this.engine.start();
    this.#options.space.onChange = () => {
      this.engine.spaceChanged();
      this.#parts.diskRelief.look();
    };
    this.scrub.start();
    this.users.start();
    this.#parts.functionText.start();
    this.#parts.memberText.start();
    this.#parts.generationText.applied();
    this.runDue();
  }

  async close(): Promise<void> {
    this.#parts.alarm.close();
    this.users.close();
    this.#parts.functionText.close();
    this.#parts.memberText.close();
    this.#parts.replicaWait.close();
    this.#parts.pubsub.close();
    this.#parts.feed.close();
    this.#parts.changes.close();
    this.#parts.transactions.close();
    this.#parts.snapshotSender.close();
    await Promise.all([this.#parts.snapshotInstaller.close(), this.#replicas.close(), this.#parts.ephemeral.close()]);
    await Promise.all([this.scrub.close(), this.engine.close()]);
    await this.#parts.quarantine.close();
    await this.#parts.timeLag.close();
    await this.#parts.members.close();
    await this.#parts.version.close();
    await this.#parts.transport.close();
  }

  /** Does the node's own due work; the engine does that of the replicas. */
  runDue(): void {
    const nextMs = Math.min(this.#parts.router.runDue(), this.#parts.groupReads.runDue());
    this.#parts.founding.tick();
    this.#parts.version.tick();
    this.#parts.quarantine.tick();
    this.#parts.diskRelief.look();
    this.leaderships.moveToPreferred();
    this.#parts.clockCheck.compare();
    this.#parts.timeLag.update();
    this.holds.runDue();
    this.#replicas.look();
    this.#parts.shape.balancer.tick();
    this.#parts.shape.splits.look();
    const { shape, ephemeral } = this.#parts;
    const againMs = Math.min(PERIODIC_MS, shape.seats.look(), shape.merges.look(), ephemeral.look());
    this.#parts.alarm.at(Math.min(nextMs, this.#clock.monotonicMs() + againMs));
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
    return new EphemeralReplica({ options: this.#options, parts: this.#parts, send }, opening);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Cluster

  get self(): NodeDescription {
    return this.#describe(this.#topology.self);
  }

  get version(): number {
    return this.#parts.version.current;
  }

  get isReady(): boolean {
    if (!this.users.isCurrent) return false;
    return [this.#topology.metadata, ...this.#topology.partitions].every(
      ({ id }) => this.#parts.router.route(id).leader !== 0,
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
    const isDraining = node.state === 'drained' && this.#parts.shape.seats.isNeeded(node.id, this.#topology.list);
    const { host, port, hostname, tlsPort = 0 } = this.#parts.peers.addressOf(node.id);
    return {
      id: node.id,
      name: node.name,
      hexId: node.hexId,
      clientHost: host || node.host,
      clientPort: port,
      clientTlsPort: tlsPort,
      clientHostname: hostname,
      isAnnounced: host !== '',
      clusterPort: isSelf ? this.#parts.transport.port : node.port,
      isSelf,
      state: isDraining ? 'draining' : node.state,
      zone: node.zone,
      newestVersion: this.#parts.version.newestAt(node.id),
      isConnected: isSelf || this.#parts.transport.isUp(node.id),
    };
  }

  /** Tells other nodes how clients reach this one, once its port is bound and whenever that changes. */
  announceClientAddress(address: ClientAddress): void {
    this.#parts.peers.announce(address);
  }

  partitions(): readonly PartitionDescription[] {
    return this.#topology.partitions.map((partition) => this.#describePartition(partition));
  }

  partitionOfSlot(slot: Slot): PartitionDescription {
    return this.#describePartition(partitionOfSlot(this.#topology.partitions, slot));
  }

  #describePartition(partition: TopologyPartition): PartitionDescription {
    const { leader, term } = this.#parts.router.route(partition.id);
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
    return this.#parts.ephemeral.status;
  }

  submit(work: Work): void {
    const dataClass = classOf(work);
    if (dataClass !== 'durable') {
      if (dataClass === 'both') work.complete(CROSS_CLASS);
      else this.#submitEphemeral(work);
      return;
    }
    if (work.asOf !== undefined && work.asOf !== 0) {
      this.#parts.asOfRequests.submit(work, work.asOf);
      return;
    }
    if (work.mark.isHeld) {
      work.mark.waitBehind(work);
      return;
    }
    if (this.#topology.partitions.length > 1 && fanOut(work, this)) return;
    this.#parts.router.submit(work);
  }

  #submitEphemeral(work: Work): void {
    const { router } = this.#parts;
    const answer = this.#ephemeralRefusal(work) ?? this.#answerForOtherMaster(work);
    if (answer !== undefined) work.complete(answer);
    else if (work.mark.isHeld) work.mark.waitBehind(work);
    else router.submitTo(router.route(EPHEMERAL_GROUP), work);
  }

  #ephemeralRefusal({ asOf = 0 }: Work): Reply | undefined {
    const { router, version } = this.#parts;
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
    return this.#parts.router.answerAtOnce(read);
  }

  get transactionStats(): TransactionStats {
    return this.#parts.transactions.stats;
  }

  beginTransaction(options: TransactionOptions, mark: WriteMark): OpenTransaction {
    return this.#parts.transactions.begin(options, mark);
  }

  cancel(work: Work): void {
    if (!this.#parts.transactions.cancel(work)) this.#parts.router.cancel(work);
  }

  unblock(work: Work, how: Unblocking): Promise<boolean> {
    return this.#parts.transactions.unblock(work, how) ? Promise.resolve(true) : this.#parts.router.unblock(work, how);
  }

  get groups(): readonly GroupId[] {
    return this.#topology.groups;
  }

  get routes(): readonly Route[] {
    return this.#topology.partitions.map(({ id }) => this.#parts.router.route(id));
  }

  routeOfSlot(slot: Slot): Route {
    return this.#parts.router.route(partitionOfSlot(this.#topology.partitions, slot).id);
  }

  submitTo(route: Route, work: Work): void {
    this.#parts.router.submitTo(route, work);
  }

  changeWhole(work: Work): void {
    this.#parts.transactions.changeWhole(work);
  }

  submitOverAll(work: Work): void {
    this.#parts.transactions.submitOverAll(work);
  }

  keyspaceCounts(
    database: number,
    deadlineMs: number,
    partitions: readonly PartitionDescription[] | null,
  ): Promise<KeyspaceCounts> {
    const groups = partitions?.map(({ id }) => id);
    return this.#parts.calls.keyspaceCounts({ database, deadlineMs, ...(groups === undefined ? {} : { groups }) });
  }

  killScripts(kind: ScriptKind, deadlineMs: number): Promise<Reply> {
    return this.#parts.calls.killScripts(kind, deadlineMs);
  }

  timestamp(deadlineMs: number): Promise<Timestamp> {
    return this.#parts.calls.timestamp(deadlineMs);
  }

  async keptTimestamp(keepMs: number, deadlineMs: number): Promise<Timestamp> {
    const from = await this.#parts.snapshotHolds.keep(keepMs, deadlineMs);
    return Math.max(from, await this.timestamp(deadlineMs));
  }

  latestTimestamp(deadlineMs: number): Promise<Timestamp> {
    return this.#parts.calls.latestTimestamp(deadlineMs);
  }

  historyFloor(deadlineMs: number): Promise<Timestamp> {
    return this.#parts.calls.historyFloor(deadlineMs);
  }

  get historyReport(): HistoryReport {
    const { keepsHistory, historyFloor } = this.data;
    return { isKept: keepsHistory, floor: historyFloor, heldFloor: this.engine.history.heldFloor };
  }

  waitForReplicas(mark: WriteMark, count: number, timeoutMs: number): Promise<number> {
    const group = mark.index === 0 ? (this.#topology.partitions[0]?.id ?? 1) : mark.group;
    return this.#parts.replicaWait.wait(group, mark.index, { count, timeoutMs });
  }
}
