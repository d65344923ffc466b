/**
 * Creates the components of a node and connects them: each component is given exactly the functions and objects of
 * others that it needs.
 */
import { Alarm } from '../../base/alarm.ts';
import { mustExist } from '../../base/assert.ts';
import { EPHEMERAL_GROUP, type GroupId, METADATA_GROUP, SLOT_COUNT, type Term } from '../../base/ids.ts';
import { slotOfKey, slotOfPrefix, tagOfSlot } from '../../base/slots.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import type { Job } from '../../partition/evaluate/job.ts';
import { floorSpec, holdSpec } from '../../partition/evaluate/hold-specs.ts';
import { EventDemand } from '../../partition/evaluate/event-demand.ts';
import { KeyspaceStats } from '../../partition/evaluate/keyspace-stats.ts';
import { asOfSpecs } from '../../partition/evaluate/as-of-specs.ts';
import { participantSpecs } from '../../partition/evaluate/steps/participant.ts';
import type { LockablePartition } from '../../partition/records/open-transactions.ts';
import { RecordReader } from '../../partition/records/record-reader.ts';
import { slotOfCursor } from '../../partition/records/scanner.ts';
import { Engine } from '../../partition/replica/engine.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { METADATA_SLOT } from '../../storage/data/keys.ts';
import { PURPOSES } from '../../transport/handshake.ts';
import { type Peer, Transport } from '../../transport/transport.ts';
import { type Work, WriteMark } from '../api.ts';
import { ClusterChangeFeed } from '../changes/change-feed.ts';
import { ClusterChanges } from '../changes/changes.ts';
import { EphemeralClass, type OpenedReplica, type Opening } from '../ephemeral/ephemeral-class.ts';
import { holdSpecs, Holds, readHolds } from '../holds.ts';
import { AppliedBarrier } from '../members/applied-barrier.ts';
import { ClockCheck } from '../members/clock-check.ts';
import { ClusterVersion } from '../members/cluster-version.ts';
import { DiskReports } from '../members/disk-reports.ts';
import { EarlyPreVote } from '../members/early-pre-vote.ts';
import { Bootstrap } from '../members/bootstrap.ts';
import { Leaderships } from '../members/leaderships.ts';
import { Members } from '../members/members.ts';
import { WorkProgress } from '../members/work-progress.ts';
import { PeerMessages } from '../members/peer-messages.ts';
import { Peers } from '../members/peers.ts';
import { Quarantine } from '../members/quarantine.ts';
import { ReplicaWait } from '../members/replica-wait.ts';
import { Quiescer } from '../members/quiescer.ts';
import { TimeLag } from '../members/time-lag.ts';
import { internalSpecs } from '../metadata/internal-specs.ts';
import { ReplicatedFunctions } from '../metadata/function-catalog.ts';
import { successorOf } from '../metadata/merge-list.ts';
import { type MetadataGroup, ReplicatedScripts } from '../metadata/script-catalog.ts';
import { functionSpecs, generationSpecs, memberSpecs, SharedText, userSpecs } from '../metadata/shared-text.ts';
import { SnapshotHolds } from '../metadata/snapshot-holds.ts';
import { ClusterPubSub } from '../pubsub/pubsub.ts';
import { DistributedTransactions } from '../requests/distributed-transactions.ts';
import { Forwarder } from '../requests/forwarder.ts';
import { GroupCalls } from '../requests/group-calls.ts';
import { GroupReads } from '../requests/group-reads.ts';
import { AsOfRequests } from '../requests/as-of-requests.ts';
import { Router } from '../requests/router.ts';
import { Scrub } from '../scrub/scrub.ts';
import { DiskRelief } from '../rebalancing/disk-relief.ts';
import type { MergeStage } from '../rebalancing/merge-stages.ts';
import { SnapshotInstaller } from '../snapshots/snapshot-installer.ts';
import { SnapshotSender } from '../snapshots/snapshot-sender.ts';
import { type ListedMerge, type LiveTopology, partitionOfSlot, type Topology } from '../topology.ts';
import type { ClusterNodeOptions } from './node-options.ts';
import { isFrozen } from './local-placements.ts';
import { electionTicksOf, idleHeartbeatTicksOf } from './raft-ticks.ts';
import { RebalancingComponents } from './rebalancing-components.ts';

/** Minimum time between two runs of due work, in ms. */
const WAKE_GAP_MS = 20;

/** The functions of the node that its components call. */
export interface NodeCallbacks {
  submit(work: Work): void;
  /** Does the work that is due by now. */
  runDue(): void;
  /** The list of members has changed. */
  membersChanged(): void;
  /** This node's progress in a merge. */
  mergeStageOf(merge: ListedMerge): MergeStage;
  openEphemeral(opening: Opening): OpenedReplica;
}

export class NodeComponents {
  readonly keyspaceStats = new KeyspaceStats();
  readonly eventDemand = new EventDemand();
  readonly earlyPreVote = new EarlyPreVote();
  readonly alarm: Alarm;
  readonly engine: Engine;
  readonly transport: Transport;
  readonly disks: DiskReports;
  readonly diskRelief: DiskRelief;
  readonly leaderships: Leaderships;
  readonly peers: Peers;
  readonly snapshotSender: SnapshotSender;
  readonly snapshotInstaller: SnapshotInstaller;
  readonly router: Router;
  readonly calls: GroupCalls;
  readonly transactions: DistributedTransactions;
  readonly asOfRequests: AsOfRequests;
  readonly forwarder: Forwarder;
  readonly progress: WorkProgress;
  readonly pubsub: ClusterPubSub;
  readonly changes: ClusterChanges;
  readonly feed: ClusterChangeFeed;
  readonly groupReads: GroupReads;
  readonly replicaWait: ReplicaWait;
  readonly appliedBarrier: AppliedBarrier;
  readonly quarantine: Quarantine;
  readonly scrub: Scrub;
  readonly bootstrap: Bootstrap;
  readonly version: ClusterVersion;
  readonly quiescer: Quiescer;
  readonly clockCheck: ClockCheck;
  readonly timeLag: TimeLag;
  readonly scripts: ReplicatedScripts;
  readonly users: SharedText;
  readonly functionText: SharedText;
  readonly functions: ReplicatedFunctions;
  readonly memberText: SharedText;
  readonly members: Members;
  readonly generationText: SharedText;
  readonly ephemeral: EphemeralClass;
  readonly rebalancing: RebalancingComponents;
  readonly holds: Holds;
  readonly snapshotHolds: SnapshotHolds;
  readonly dataCommands: readonly DataCommand[];
  readonly commands = new Map<string, DataCommand>();
  readonly #topology: LiveTopology;

  constructor(options: ClusterNodeOptions, node: NodeCallbacks) {
    const { platform, raftLog, data, log, topology } = options;
    this.#topology = topology;
    const messages = new PeerMessages(this);
    this.alarm = new Alarm(platform, {
      gapMs: WAKE_GAP_MS,
      ring: () => {
        node.runDue();
      },
    });
    this.engine = new Engine({
      platform,
      raftLog,
      data,
      log,
      space: options.space,
      tickMs: options.heartbeatMs,
      checkpointIntervalMs: options.checkpointIntervalMs,
      history: options.history,
      events: {
        flushMessages: () => {
          this.transport.flush();
        },
        progressed: (group) => {
          this.progress.noteProgress(group);
        },
        beforeTick: () => {
          this.quiescer.tick();
        },
      },
    });
    this.version = new ClusterVersion(options.version, {
      platform,
      log,
      dataDirectory: options.dataDirectory,
      data,
      topology,
      transport: () => this.transport,
      // The first list waits until all groups have begun: a node that starts with a list bootstraps none.
      mayDecide: () =>
        this.#replicaOf(METADATA_GROUP)?.isServing === true &&
        (topology.list.epoch !== undefined || topology.groups.every((id) => this.router.route(id).leader !== 0)),
      changeMembers: (next) => this.members.change(next),
    });
    this.transport = new Transport({
      platform,
      version: this.version,
      identity: options.identity,
      secret: options.secret,
      listen: options.listen,
      peers: peersOf(topology),
      isOpen: options.mayGrow,
      isRemoved: (id) => id < topology.list.nextId && !topology.nodes.some((member) => member.id === id),
      log,
      events: {
        message: (from, kind, payload, isOwned) => {
          messages.received(from, kind, payload, isOwned);
        },
        progressed: (node) => {
          this.progress.linkProgressed(node);
        },
        linkUp: (from) => {
          messages.linkUp(from);
        },
        linkDown: (from) => {
          messages.linkDown(from);
        },
        snapshotConnection: (from, channel) => {
          if (channel.purpose === PURPOSES.ephemeralSnapshot) this.ephemeral.receiveSnapshot(from, channel);
          else this.snapshotInstaller.receive(from, channel);
        },
        removed: () => {
          this.members.removed();
        },
        joinConnection: (channel) => {
          this.members.receive(channel);
        },
      },
    });
    this.disks = new DiskReports(options.space, this.transport);
    this.leaderships = new Leaderships({
      hasSpace: (id) => this.disks.hasSpace(id),
      node: topology.self.id,
      platform,
      get partitions() {
        return topology.partitions;
      },
      transport: this.transport,
      replicas: this.engine.replicas,
      otherReplicas: () => (this.ephemeral.replica === undefined ? [] : [this.ephemeral.replica]),
    });
    const supports = (group: GroupId, term: Term): boolean => this.#replicaOf(group)?.core.supports(term) ?? false;
    this.peers = new Peers({
      platform,
      transport: this.transport,
      node: topology.self.id,
      get nodes() {
        return topology.nodes;
      },
      bootEpoch: options.identity.bootEpoch,
      supports,
    });
    this.snapshotSender = new SnapshotSender({
      platform,
      data,
      dataDirectory: options.dataDirectory,
      log,
      transport: () => this.transport,
      bytesPerSecond: options.snapshotBytesPerSecond,
    });
    this.diskRelief = new DiskRelief({
      clock: platform.clock,
      log,
      disks: this.disks,
      replicas: this.engine.replicas,
      snapshots: this.snapshotSender,
    });
    options.space.pendingBytes = () => this.engine.unappliedBytes;
    this.snapshotInstaller = new SnapshotInstaller({
      platform,
      data,
      raftLog,
      dataDirectory: options.dataDirectory,
      log,
      engine: () => this.engine,
      firstSpan: (group) => topology.firstSpan(group),
      isFrozen: (replica) => isFrozen(replica, topology.list),
      hold: (group, floor) => this.engine.history.holds(group, floor),
    });
    this.pubsub = new ClusterPubSub({
      platform,
      log,
      transport: this.transport,
      node: topology.self.id,
      get nodes() {
        return topology.others;
      },
      eventDemand: this.eventDemand,
      wake: () => {
        this.peers.wake();
      },
    });
    this.router = new Router(topology, {
      clock: platform.clock,
      node: topology.self.id,
      bootEpoch: options.identity.bootEpoch,
      commandTimeoutMs: options.commandTimeoutMs,
      graceUntilMs: (group, leader) =>
        Math.max(this.progress.lastProgressMs(group), this.transport.lastProgressMs(leader)) + options.commandTimeoutMs,
      submitHere: (group, job) => {
        mustExist(this.#replicaOf(group), 'a group that is served here has a replica here').submit(job);
      },
      readHere: (group, read) => this.#replicaOf(group)?.readAtOnce(read),
      cancelHere: (group, job) => {
        this.#replicaOf(group)?.cancel(job);
      },
      giveBack: (group, term) => {
        const replica = this.#replicaOf(group);
        // The replica would notice the new leader by itself, but perhaps not in this tick.
        if (replica === undefined || replica.term > term) return;
        replica.core.resign();
        replica.runDue();
      },
      sendRequest: (to, route, job) => this.peers.sendRequest(to, route, job),
      sendCancel: (to, counter, sessionOrder) => {
        this.peers.sendCancel(to, counter, sessionOrder);
      },
      unblockHere: (group, job, how) => this.#replicaOf(group)?.unblock(job, how) ?? false,
      sendUnblock: (to, what, sessionOrder) => {
        this.peers.sendUnblock(to, what, sessionOrder);
      },
      released: (reply) => this.pubsub.released(reply),
      isServingHere: (group) => this.#replicaOf(group)?.isServing ?? false,
      endOfTick: (callback) => {
        platform.timers.endOfTick(callback);
      },
      leaderChanged: (group) => {
        this.groupReads.leaderChanged(group);
      },
      wakeAt: (atMs) => {
        this.alarm.at(atMs);
      },
      submitAcross: (work, count) => {
        this.transactions.submit(work, count);
      },
      submitAgain: (work) => {
        node.submit(work);
      },
      successorOf: (group) => successorOf(topology.list, group),
      sessionIsIdle: (mark) => {
        this.transactions.mayBegin(mark);
      },
    });
    this.changes = new ClusterChanges({
      node: topology.self.id,
      groups: topology.groups,
      timers: platform.timers,
      transport: this.transport,
      routeOf: (group) => this.router.route(group),
      replicaOf: (group) => this.engine.replicas.get(group),
      wake: () => {
        this.peers.wake();
      },
    });
    this.calls = new GroupCalls({
      clock: platform.clock,
      commandTimeoutMs: options.commandTimeoutMs,
      get groups() {
        return topology.groups;
      },
      isEphemeralServed: () => this.router.route(EPHEMERAL_GROUP).leader !== 0,
      submitTo: (group, work) => {
        this.router.submitTo(this.router.route(group), work);
      },
    });
    this.feed = new ClusterChangeFeed({
      clock: platform.clock,
      timers: platform.timers,
      get groups() {
        return topology.groups;
      },
      subscriptions: this.changes.subscriptions,
      latestTimestamp: () => this.calls.latestTimestamp(platform.clock.monotonicMs() + options.commandTimeoutMs),
      close: (group, at) => this.calls.close(group, at),
      page: (group, since) => this.calls.changes(group, since),
      revisions: (group, wanted) => this.calls.revisions(group, wanted),
      groupOf: (key) => partitionOfSlot(topology.partitions, slotOfKey(key)).id,
      groupsOf: ({ isPrefix, text }) => {
        const slot = isPrefix ? slotOfPrefix(text) : slotOfKey(text);
        if (slot !== null) return [partitionOfSlot(topology.partitions, slot).id];
        return topology.groups;
      },
    });
    this.transactions = new DistributedTransactions({
      node: topology.self.id,
      bootEpoch: options.identity.bootEpoch,
      clock: platform.clock,
      timers: platform.timers,
      random: platform.random,
      log,
      keyspaceStats: this.keyspaceStats,
      eventDemand: this.eventDemand,
      encodingLimits: options.encodingLimits,
      publish: (publications) => {
        this.pubsub.publishAll(publications);
      },
      commandTimeoutMs: options.commandTimeoutMs,
      groupOfCursor: (cursor) =>
        partitionOfSlot(topology.partitions, Math.min(SLOT_COUNT - 1, slotOfCursor(cursor))).id,
      get groups() {
        return topology.groups;
      },
      get lockablePartitions() {
        return lockablePartitionsOf(topology);
      },
      mayLockGlobally: () => this.version.has('globalLocks'),
      groupOf: (key) => partitionOfSlot(topology.partitions, slotOfKey(key)).id,
      replicas: () => this.engine.replicas.values(),
      isConnected: (node, bootEpoch) => this.transport.isUp(node) && this.peers.bootEpochOf(node) === bootEpoch,
      silenceMs: (node) => this.transport.silenceMs(node),
      submit: (work) => {
        node.submit(work);
      },
      submitTo: (group, work) => {
        this.router.submitTo(this.router.route(group), work);
      },
      withdraw: (work) => {
        this.router.cancel(work);
      },
      readEach: (...asked) => this.groupReads.read(...asked),
    });
    this.asOfRequests = new AsOfRequests(this.transactions.asOfReads, log);
    const wake = (): void => {
      this.peers.wake();
    };
    this.progress = new WorkProgress({
      clock: platform.clock,
      node: topology.self.id,
      get nodes() {
        return topology.others;
      },
      transport: this.transport,
      engine: this.engine,
      router: this.router,
      peers: this.peers,
    });
    this.forwarder = new Forwarder({
      transport: this.transport,
      bootEpochOf: (node) => this.peers.bootEpochOf(node),
      replicaOf: (group) => this.#replicaOf(group),
      commandOf: (name) => this.commands.get(name),
      nowMs: () => platform.clock.monotonicMs(),
      wake,
      mustFetchScript: (job, then) => {
        if (!hasScript(job)) return false;
        const scripts = (): void => {
          if (!this.scripts.mustFetch(job, then)) then();
        };
        return this.functions.mustFetch(job, scripts) || this.scripts.mustFetch(job, then);
      },
    });
    this.groupReads = new GroupReads({
      node: topology.self.id,
      bootEpoch: options.identity.bootEpoch,
      transport: this.transport,
      nowMs: () => platform.clock.monotonicMs(),
      routeOf: (group) => this.router.route(group),
      nextCounter: () => this.router.nextCounter(),
      bootEpochOf: (node) => this.peers.bootEpochOf(node),
      replicaOf: (group) => this.engine.replicas.get(group),
      commandOf: (name) => this.commands.get(name),
      supports,
      submitAlone: (...part) => {
        this.transactions.readAlone(...part);
      },
      wake,
      wakeAt: (atMs) => {
        this.alarm.at(atMs);
      },
    });
    this.replicaWait = new ReplicaWait({
      clock: platform.clock,
      timers: platform.timers,
      node: topology.self.id,
      transport: this.transport,
      replicaOf: (group) => this.engine.replicas.get(group),
      leaderOf: (group) => this.router.route(group).leader,
      successorOf: (group) => successorOf(topology.list, group),
      wake,
    });
    const reader = new RecordReader(data, platform, () => METADATA_SLOT);
    reader.onDamage = (error) => {
      const replica = this.engine.replicas.get(METADATA_GROUP);
      replica?.reader.fail(error);
      return replica !== undefined;
    };
    this.appliedBarrier = new AppliedBarrier({
      timers: platform.timers,
      transport: this.transport,
      get nodes() {
        return topology.others;
      },
      appliedIndexOf: (group) => this.engine.replicas.get(group)?.appliedIndex ?? Number.POSITIVE_INFINITY,
      wake,
    });
    this.quarantine = new Quarantine({
      node: topology.self.id,
      clock: platform.clock,
      disk: platform.disk,
      process: platform.process,
      log,
      dataDirectory: options.dataDirectory,
      transport: this.transport,
      engine: this.engine,
      peers: this.peers,
      isReceiving: (group) => this.snapshotInstaller.isReceiving(group),
      sendCopy: (replica, to) => {
        this.snapshotSender.sendCopy(replica, to);
      },
    });
    this.scrub = new Scrub({
      node: topology.self.id,
      platform,
      log,
      settings: options.scrub,
      transport: this.transport,
      replicas: () => this.engine.replicas,
      wake,
    });
    this.clockCheck = new ClockCheck(log, () => this.engine.replicas.values());
    this.timeLag = new TimeLag({
      disk: platform.disk,
      log,
      dataDirectory: options.dataDirectory,
      get isAlone() {
        return topology.nodes.length === 1;
      },
      replicas: () => this.engine.replicas.values(),
    });
    this.bootstrap = new Bootstrap({
      node: topology.self.id,
      clock: platform.clock,
      log,
      transport: this.transport,
      replicas: () => this.engine.replicas.values(),
      nameOf: (node) => topology.nodes.find(({ id }) => id === node)?.name ?? String(node),
    });
    const electionTicks = electionTicksOf(options);
    this.quiescer = new Quiescer({
      platform,
      engine: this.engine,
      transport: this.transport,
      version: this.version,
      electionTicks,
      idleHeartbeatTicks: idleHeartbeatTicksOf(electionTicks),
    });
    const metadata: Pick<MetadataGroup, 'call' | 'appliedEverywhere'> = {
      call: async (command, args) => {
        const mark = new WriteMark();
        const reply = await this.calls.call(METADATA_GROUP, command, args, { mark });
        return { reply, index: mark.index };
      },
      appliedEverywhere: (index) => this.appliedBarrier.wait(METADATA_GROUP, index),
    };
    this.scripts = new ReplicatedScripts(reader, {
      ...metadata,
      state: () => this.engine.replicas.get(METADATA_GROUP)?.applier.state,
    });
    this.users = new SharedText(userSpecs, reader, { ...metadata, timers: platform.timers });
    this.functionText = new SharedText(functionSpecs, reader, { ...metadata, timers: platform.timers });
    this.functions = new ReplicatedFunctions(this.functionText);
    this.memberText = new SharedText(memberSpecs, reader, { ...metadata, timers: platform.timers });
    let repartitioned: readonly GroupId[] = [];
    this.members = new Members({
      topology,
      transport: this.transport,
      text: this.memberText,
      version: this.version,
      disk: platform.disk,
      timers: platform.timers,
      process: platform.process,
      log,
      dataDirectory: options.dataDirectory,
      isConnected: (id) => this.transport.isUp(id),
      stored: () => {
        node.membersChanged();
      },
      changing: ({ splits = [], merges = [] }) => {
        repartitioned = [
          ...splits.slice(topology.list.splits?.length ?? 0).map(({ from }) => from),
          ...merges.slice(topology.list.merges?.length ?? 0).flatMap(({ left, right }) => [left, right]),
        ];
        this.changes.subscriptions.partitionsRepartitioned(repartitioned);
      },
      changed: () => {
        this.transport.setPeers(peersOf(topology));
        node.membersChanged();
        this.pubsub.nodesChanged();
        this.leaderships.preferenceChanged();
        if (repartitioned.length > 0) this.#partitionsRepartitioned(topology, repartitioned);
        for (const replica of this.engine.replicas.values()) replica.membersChanged();
        this.alarm.at(0);
      },
    });
    this.generationText = new SharedText(generationSpecs, reader, { ...metadata, timers: platform.timers });
    this.ephemeral = this.#createEphemeral(options, node);
    this.rebalancing = new RebalancingComponents(options, this, (merge) => node.mergeStageOf(merge));
    this.holds = new Holds({
      clock: platform.clock,
      log,
      get groups() {
        return topology.groups;
      },
      retentionMs: options.history.retentionMs,
      call: (...call) => this.calls.call(...call),
      latest: (deadlineMs) => this.calls.latestTimestamp(deadlineMs),
      pass: (at, deadlineMs) => this.calls.pass(at, deadlineMs),
      metadata: () => this.engine.replicas.get(METADATA_GROUP),
      stored: () => readHolds(reader),
    });
    const holder = `snapshots of ${topology.self.name}`;
    this.snapshotHolds = new SnapshotHolds({ clock: platform.clock, holds: this.holds, holder });
    this.dataCommands = options.dataCommands(this.scripts, this.functions);
    for (const spec of [
      ...this.dataCommands,
      ...internalSpecs,
      ...holdSpecs,
      ...participantSpecs,
      ...asOfSpecs,
      holdSpec,
      floorSpec,
    ]) {
      this.commands.set(spec.name, spec);
      for (const sub of spec.subcommands) this.commands.set(sub.name, sub);
    }
  }

  /** A replica here has begun to serve, or has stopped: requests of all nodes go to it, or wait. */
  servingChanged(replica: Replica, isServing: boolean): void {
    const { group, node, term } = replica;
    this.forwarder.servingChanged(group);
    if (!isServing) {
      this.router.ceasedHere(group);
      return;
    }
    for (const id of this.#topology.others) {
      // A node must learn of a split before it learns of the new leader.
      this.members.tell(id);
      this.peers.sendServing(id, replica);
    }
    this.peers.wake();
    this.router.leaderServes(group, node, term);
  }

  #replicaOf(group: GroupId): Replica | undefined {
    return group === EPHEMERAL_GROUP ? this.ephemeral.replica : this.engine.replicas.get(group);
  }

  #createEphemeral(options: ClusterNodeOptions, node: NodeCallbacks): EphemeralClass {
    const { platform, log, topology, identity, electionTimeoutMs } = options;
    const route = this.router.route(EPHEMERAL_GROUP);
    return new EphemeralClass({
      node: identity.node,
      clock: platform.clock,
      timers: platform.timers,
      log,
      topology,
      electionTimeoutMs,
      usesLeases: options.readConsistency === 'lease',
      transport: this.transport,
      text: this.generationText,
      bytesMax: options.ephemeralBytesMax,
      isUp: (id) => id === identity.node || this.transport.isUp(id),
      bootEpochOf: (id) => (id === identity.node ? identity.bootEpoch : this.peers.bootEpochOf(id)),
      isAwaited: () => route.held.length > 0,
      leader: () => route.leader,
      open: (opening) => node.openEphemeral(opening),
      wake: () => {
        this.peers.wake();
      },
      lookSoon: () => {
        this.alarm.at(0);
      },
    });
  }

  /** These partitions have given up keys, some or all. */
  #partitionsRepartitioned(topology: LiveTopology, groups: readonly GroupId[]): void {
    for (const group of groups) {
      const replica = this.engine.replicas.get(group);
      // The replica has not noticed yet that there is a later leader: its requests are retried there.
      if (replica === undefined || replica.isListed || replica.core.role !== 'leader') continue;
      replica.core.resign();
      replica.runDue();
    }
    this.router.partitionsRepartitioned(groups);
    this.changes.subscriptions.groupsChanged(topology.groups);
    this.rebalancing.merges.listChanged();
  }
}

function lockablePartitionsOf({
  partitions,
  list: { splits = [], merges = [] },
}: LiveTopology): readonly LockablePartition[] {
  const repartitioned = new Set([...splits.flatMap(({ from, to }) => [from, to]), ...merges.map(({ to }) => to)]);
  return partitions.map(({ id, firstSlot, lastSlot }) => ({
    transactionTag: tagOfSlot(firstSlot),
    lastSlot: repartitioned.has(id) ? lastSlot : null,
  }));
}

function peersOf({ nodes }: Topology): readonly Peer[] {
  return nodes.map(({ id, name, host, port }) => ({ node: id, name, host, port }));
}

/** Hot path: asked for each request of another node. */
function hasScript({ call, transaction }: Pick<Job, 'call' | 'transaction'>): boolean {
  if (call !== null) return call.command.group === 'scripting';
  return transaction?.calls.some(({ command }) => command.group === 'scripting') ?? false;
}
