/** Builds the components of a node. Each gets its collaborators, and a function for one that is built after it. */
import { Alarm } from '../../base/alarm.ts';
import { assert } from '../../base/assert.ts';
import { type GroupId, METADATA_GROUP, type Term } from '../../base/ids.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import { floorSpec, holdSpec } from '../../partition/evaluate/hold-specs.ts';
import { EventDemand } from '../../partition/evaluate/event-demand.ts';
import { KeyspaceStats } from '../../partition/evaluate/keyspace-stats.ts';
import { RedlockDetector } from '../../partition/leader/redlock-detector.ts';
import { asOfSpecs } from '../../partition/evaluate/as-of-specs.ts';
import { onceSpecs } from '../../commands/once/once.ts';
import { participantSpecs } from '../../partition/evaluate/steps/participant.ts';
import { ApplyPace } from '../../partition/replica/apply-pace.ts';
import { Engine } from '../../partition/replica/engine.ts';
import type { ReplicaHost } from '../../partition/replica/replica-host.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { StorageClass } from '../../partition/replica/storage-class.ts';
import { type Peer, Transport } from '../../transport/transport.ts';
import { ClusterChangeFeed } from '../changes/change-feed.ts';
import { ClusterChanges } from '../changes/changes.ts';
import { EphemeralClass } from '../ephemeral/ephemeral-class.ts';
import { DataBound } from '../eviction/data-bound.ts';
import { holdSpecs, Holds } from '../holds.ts';
import { AppliedBarrier } from '../members/applied-barrier.ts';
import { ClientQueries } from '../members/client-queries.ts';
import { ClockCheck } from '../members/clock-check.ts';
import { ClusterVersion } from '../members/cluster-version.ts';
import { Colocation } from '../members/colocation.ts';
import { NodeDiscovery } from '../members/discovery.ts';
import { LongStepWarnings } from '../members/long-steps.ts';
import { SlowScriptReports } from '../members/slow-scripts.ts';
import { DiskReports } from '../members/disk-reports.ts';
import { EarlyPreVote } from '../members/early-pre-vote.ts';
import { Bootstrap } from '../members/bootstrap.ts';
import { Leaderships } from '../members/leaderships.ts';
import { Members } from '../members/members.ts';
import { NodeHealth } from '../members/node-health.ts';
import { WorkProgress } from '../members/work-progress.ts';
import { Peers } from '../members/peers.ts';
import { Quarantine } from '../members/quarantine.ts';
import { RaftMessages } from '../members/raft-messages.ts';
import { ReplicaWait } from '../members/replica-wait.ts';
import { Quiescer } from '../members/quiescer.ts';
import { Serving } from '../members/serving.ts';
import { TimeLag } from '../members/time-lag.ts';
import { Messenger } from '../messenger.ts';
import { internalSpecs } from '../metadata/internal-specs.ts';
import { ClusterMetadata } from '../metadata/cluster-metadata.ts';
import { SharedSettings } from '../metadata/shared-settings.ts';
import { SnapshotHolds } from '../metadata/snapshot-holds.ts';
import { ReportQueries } from '../members/report-queries.ts';
import { ClusterPubSub } from '../pubsub/pubsub.ts';
import { DistributedTransactions } from '../requests/distributed-transactions.ts';
import { ForwardedReads } from '../requests/forwarded-reads.ts';
import { ForwardedTransactions } from '../requests/forwarded-transactions.ts';
import { Forwarder } from '../requests/forwarder.ts';
import { GroupCalls } from '../requests/group-calls.ts';
import { GroupReads } from '../requests/group-reads.ts';
import { RemoteLeaders } from '../requests/remote-leaders.ts';
import { RouteTable } from '../requests/route-table.ts';
import { Router } from '../requests/router.ts';
import { SessionRequests } from '../requests/session-requests.ts';
import { Scrub } from '../scrub/scrub.ts';
import { DiskRelief } from '../rebalancing/disk-relief.ts';
import { SnapshotInstaller } from '../snapshots/snapshot-installer.ts';
import { SnapshotSender } from '../snapshots/snapshot-sender.ts';
import type { LiveTopology, Topology } from '../topology.ts';
import type { ClusterNodeOptions } from './node-options.ts';
import { isFrozen } from './local-placements.ts';
import { NodeReplicas } from './node-replicas.ts';
import { electionTicksOf, idleHeartbeatTicksOf } from './raft-ticks.ts';
import { RebalancingComponents } from './rebalancing-components.ts';

/** Minimum time between two runs of due work, in ms. */
const WAKE_GAP_MS = 20;
/** The commands that nodes send each other. */
const INTERNAL_SPECS = [
  ...internalSpecs,
  ...holdSpecs,
  ...participantSpecs,
  ...asOfSpecs,
  ...onceSpecs,
  holdSpec,
  floorSpec,
];

export class NodeComponents {
  readonly keyspaceStats = new KeyspaceStats();
  readonly redlockDetector: RedlockDetector;
  /** See Cluster.pauseExpiry. */
  isExpiryPaused = false;
  readonly eventDemand = new EventDemand();
  readonly earlyPreVote = new EarlyPreVote();
  readonly sharedSettings: SharedSettings;
  readonly alarm: Alarm;
  readonly engine: Engine;
  readonly transport: Transport;
  readonly messenger: Messenger;
  readonly disks: DiskReports;
  readonly health: NodeHealth;
  readonly dataBound: DataBound;
  readonly diskRelief: DiskRelief;
  readonly colocation: Colocation;
  readonly leaderships: Leaderships;
  readonly peers: Peers;
  readonly discovery: NodeDiscovery;
  readonly longSteps: LongStepWarnings;
  readonly slowScripts: SlowScriptReports;
  readonly snapshotSender: SnapshotSender;
  readonly snapshotInstaller: SnapshotInstaller;
  readonly routes: RouteTable;
  readonly router: Router;
  readonly calls: GroupCalls;
  readonly transactions: DistributedTransactions;
  readonly requests: SessionRequests;
  readonly forwarder: Forwarder;
  readonly progress: WorkProgress;
  readonly pubsub: ClusterPubSub;
  readonly reports: ReportQueries;
  readonly peerClients: ClientQueries;
  readonly changes: ClusterChanges;
  readonly feed: ClusterChangeFeed;
  readonly groupReads: GroupReads;
  readonly forwardedReads: ForwardedReads;
  readonly replicaWait: ReplicaWait;
  readonly quarantine: Quarantine;
  readonly scrub: Scrub;
  readonly bootstrap: Bootstrap;
  readonly version: ClusterVersion;
  readonly quiescer: Quiescer;
  readonly clockCheck: ClockCheck;
  readonly timeLag: TimeLag;
  readonly metadata: ClusterMetadata;
  readonly members: Members;
  readonly serving: Serving;
  readonly raftMessages: RaftMessages;
  readonly ephemeral: EphemeralClass;
  readonly rebalancing: RebalancingComponents;
  readonly replicas: NodeReplicas;
  readonly holds: Holds;
  readonly snapshotHolds: SnapshotHolds;
  readonly dataCommands: readonly DataCommand[];
  readonly commands = new Map<string, DataCommand>();

  constructor(options: ClusterNodeOptions, runDue: () => void) {
    const { platform, data, log, topology } = options;
    const { clock, timers } = platform;
    const { node, bootEpoch } = options.identity;
    const { dataDirectory, settings } = options;
    // First, because it replaces the values that the other components read.
    this.sharedSettings = new SharedSettings({ ...options, hasData: options.raftLog.recovered.size > 0 }, () => ({
      text: this.metadata.settings,
      users: this.metadata.users,
      version: this.version,
    }));
    const { values } = settings;
    const commandTimeoutMs = (): number => settings.values['command-timeout'];
    this.redlockDetector = new RedlockDetector({ clock, log, stats: this.keyspaceStats });
    const alarm = new Alarm(platform, { gapMs: WAKE_GAP_MS, ring: runDue });
    this.alarm = alarm;
    const durable = new StorageClass({
      ...options,
      files: platform.disk,
      history: settings,
      awaitsSettings: true,
      checkpointIntervalMs: values['checkpoint-interval'],
      wakeAt: (atMs) => this.engine.wakeAt(atMs),
    });
    this.engine = new Engine({
      platform,
      durable,
      tickMs: values['heartbeat-interval'],
      events: {
        flushMessages: () => this.transport.flush(),
        progressed: (group) => this.progress.noteProgress(group),
        beforeTick: () => {
          this.health.tick();
          this.quiescer.tick();
          const { ticking, replicas } = this.engine;
          if (ticking.size > 0 || !options.logBudget.isUnused) options.logBudget.recount(replicas.values());
        },
      },
    });
    this.routes = new RouteTable(topology);
    const { engine, routes } = this;
    const { replicas } = engine;
    this.version = new ClusterVersion(options.version, {
      platform,
      log,
      dataDirectory,
      data,
      topology,
      transport: () => this.transport,
      mayDecide: () => replicas.get(METADATA_GROUP)?.isServing === true && routes.mayStoreList,
      changeMembers: (next) => this.members.change(next),
    });
    const { version } = this;
    this.transport = new Transport({
      platform,
      version,
      identity: options.identity,
      secret: values['cluster-secret'],
      listen: options.listen,
      peers: peersOf(topology),
      isOpen: options.mayGrow,
      isRemoved: (id) => topology.isRemoved(id),
      log,
      events: {
        message: (from, kind, payload, isOwned) => messenger.received(from, kind, payload, isOwned),
        progressed: (node) => this.progress.linkProgressed(node),
        linkUp: (from) => {
          messenger.linkUp(from);
          version.disconnectIfOutdated(from);
        },
        linkDown: (from) => messenger.linkDown(from),
        snapshotConnection: (from, channel) => this.snapshotInstaller.receive(from, channel),
        removed: () => this.members.removed(),
        joinConnection: (channel) => this.members.receive(channel),
      },
    });
    const { transport } = this;
    const messenger = new Messenger(platform, transport);
    this.messenger = messenger;
    this.disks = new DiskReports(options.space, messenger);
    this.health = new NodeHealth({
      node,
      clock,
      log,
      messenger,
      syncs: engine.syncs,
      tickMs: values['heartbeat-interval'],
      electionTimeoutMs: values['election-timeout'],
      probeDisk: () => {
        // A probe takes space in the log.
        if (options.space.level === 'ok') engine.probeDisk();
      },
      changed: (state) => {
        engine.isReluctant = state !== 'ok';
        this.leaderships.moveAwayIfUnfit();
        this.discovery.onChange();
      },
    });
    const { disks, health } = this;
    this.dataBound = new DataBound({
      node,
      platform,
      settings,
      topology,
      messenger,
      isAllowed: () => version.has('eviction'),
      isVersionRising: () => version.isRising,
      sharedSettings: this.sharedSettings,
    });
    this.colocation = new Colocation({
      node,
      clock,
      settings,
      topology,
      version,
      messenger,
      replicas: durable.replicas,
      takeContended: () => this.transactions.stats.takeContended(),
      leaderOf: (group) => routes.route(group).leader,
    });
    this.discovery = new NodeDiscovery(messenger, node, (other) => transport.silenceMs(other));
    const { colocation, discovery } = this;
    const preferences = { topology, colocation, discovery };
    this.leaderships = new Leaderships({ node, platform, log, messenger, replicas, disks, health, ...preferences });
    const supports = (group: GroupId, term: Term): boolean => replicas.get(group)?.core.supports(term) ?? false;
    this.peers = new Peers({ messenger, node, bootEpoch });
    this.longSteps = new LongStepWarnings({
      messenger,
      engine,
      topology,
      electionTimeoutMs: values['election-timeout'],
    });
    this.slowScripts = new SlowScriptReports(messenger);
    const { peers } = this;
    this.progress = new WorkProgress({ clock, topology, transport, messenger, engine, routes });
    this.snapshotSender = new SnapshotSender({
      pace: options.pace,
      platform,
      engine,
      dataDirectory,
      log,
      transport: () => transport,
      bytesPerSecond: () => settings.values['snapshot-rate'],
    });
    this.snapshotInstaller = new SnapshotInstaller({
      platform,
      engine,
      dataDirectory,
      log,
      firstSpan: (group) => topology.firstSpan(group),
      isFrozen: (replica) => isFrozen(replica, topology.list),
    });
    this.diskRelief = new DiskRelief({ disks, replicas: durable.replicas, snapshots: this.snapshotSender });
    this.reports = new ReportQueries(messenger);
    this.peerClients = new ClientQueries(messenger, version);
    this.pubsub = new ClusterPubSub({ log, messenger, node, eventDemand: this.eventDemand });
    const remoteLeaders = new RemoteLeaders(messenger, supports);
    this.router = new Router(routes, {
      clock,
      timers,
      node,
      bootEpoch,
      commandTimeoutMs,
      replicas,
      peers: remoteLeaders,
      namesClient: (job) => job.mayTakeLock(settings.values['lock-keys'] !== '') && version.has('libraryLocks'),
      alarm,
      pubsub: this.pubsub,
      progress: this.progress,
      leaderChanged: (group) => this.groupReads.leaderChanged(group),
      submitAcross: (work, count) => this.transactions.submit(work, count),
      submitAgain: (work) => this.requests.submit(work),
      sessionIsIdle: (mark) => this.transactions.mayBegin(mark),
    });
    const { router } = this;
    remoteLeaders.answerTo(router);
    this.changes = new ClusterChanges({ node, groups: topology.groups, timers, messenger, routes, replicas });
    this.calls = new GroupCalls({ clock, commandTimeoutMs, topology, routes, router });
    const { calls, commands } = this;
    const { subscriptions } = this.changes;
    this.feed = new ClusterChangeFeed({ clock, timers, commandTimeoutMs, topology, calls, subscriptions });
    this.transactions = new DistributedTransactions({
      node,
      bootEpoch,
      clock,
      timers,
      random: platform.random,
      log,
      keyspaceStats: this.keyspaceStats,
      eventDemand: this.eventDemand,
      encodingLimits: () => settings.values,
      commandTimeoutMs,
      keepsHistory: () => data.keepsHistory,
      topology,
      version,
      replicas: durable.replicas,
      transport,
      peers,
      router,
      leaderOf: (group) => routes.route(group).leader,
      pubsub: this.pubsub,
      submit: (work) => this.requests.submit(work),
      isAcross: (work) => routes.routeOf(work) === 'several',
      readEach: (...asked) => this.groupReads.read(...asked),
    });
    const appliedBarrier = new AppliedBarrier({ timers, messenger, replicas });
    this.metadata = new ClusterMetadata({ platform, durable, calls, appliedBarrier });
    const { metadata } = this;
    metadata.settings.onChange = () => this.sharedSettings.textChanged();
    version.onRise = () => this.sharedSettings.look();
    const forwarded = new ForwardedTransactions({ commands, metadata, coordinator: this.transactions });
    this.forwarder = new Forwarder({ clock, messenger, peers, replicas, commands, metadata, transactions: forwarded });
    this.groupReads = new GroupReads({
      node,
      bootEpoch,
      messenger,
      routes,
      router,
      replicas,
      supports,
      submitAlone: (...part) => this.transactions.readAlone(...part),
    });
    this.forwardedReads = new ForwardedReads({ messenger, peers, replicas, commands, supports });
    this.replicaWait = new ReplicaWait({ clock, timers, node, messenger, replicas, routes });
    this.quarantine = new Quarantine({
      clock,
      disk: platform.disk,
      process: platform.process,
      log,
      dataDirectory,
      messenger,
      engine,
      isReceiving: (group) => this.snapshotInstaller.isReceiving(group),
      sendCopy: (replica, to) => this.snapshotSender.sendCopy(replica, to),
    });
    this.scrub = new Scrub({
      pace: options.pace,
      node,
      platform,
      log,
      settings,
      messenger,
      replicas: () => durable.replicas,
    });
    this.clockCheck = new ClockCheck(log, durable.replicas);
    this.timeLag = new TimeLag({ disk: platform.disk, log, dataDirectory, topology, replicas: durable.replicas });
    this.bootstrap = new Bootstrap({
      node,
      clock,
      log,
      topology,
      messenger,
      replicas: durable.replicas,
      clusterCreated: () => void this.rebalancing.splitDefaults.clusterCreated(),
    });
    const electionTicks = electionTicksOf(values);
    this.quiescer = new Quiescer({
      platform,
      engine,
      messenger,
      version,
      electionTicks,
      idleHeartbeatTicks: idleHeartbeatTicksOf(electionTicks),
    });
    this.members = new Members({
      topology,
      messenger,
      text: metadata.members,
      version,
      disk: platform.disk,
      timers,
      process: platform.process,
      log,
      dataDirectory,
      stored: () => this.replicas.listChanged(),
      changing: (repartitioned) => subscriptions.partitionsRepartitioned(repartitioned),
      changed: (repartitioned) => this.#listChanged(topology, repartitioned),
    });
    const { members, forwarder, changes, earlyPreVote } = this;
    this.serving = new Serving({ topology, members, messenger, replicas, router, forwarder, changes, discovery });
    // After the quiescer, which wakes the replicas before they learn that a link is lost.
    this.raftMessages = new RaftMessages({ messenger, transport, engine, earlyPreVote });
    messenger.onLinkDown((id) => this.transactions.nodeLost(id));
    this.ephemeral = new EphemeralClass({
      platform,
      node,
      clock,
      timers,
      log,
      topology,
      settings,
      messenger,
      version,
      engine,
      alarm,
      text: metadata.generation,
      route: routes.ephemeral,
      isUp: (id) => id === node || transport.isUp(id),
      bootEpochOf: (id) => (id === node ? bootEpoch : peers.bootEpochOf(id)),
      openReplica: (storage, begun) => this.replicas.openEphemeral(storage, begun, this.ephemeral),
    });
    this.rebalancing = new RebalancingComponents(options, this, (merge) => this.replicas.mergeIn.stageOf(merge));
    this.replicas = new NodeReplicas(options, {
      engine,
      alarm,
      members,
      memberText: metadata.members,
      snapshotInstaller: this.snapshotInstaller,
      quarantine: this.quarantine,
      earlyPreVote,
      merges: this.rebalancing.merges,
      hostOf: (storage) => this.#hostOf(options, storage),
    });
    const { transactions, ephemeral } = this;
    const { random } = platform;
    this.requests = new SessionRequests({ topology, random, log, routes, router, transactions, ephemeral });
    const retentionMs = (): number => settings.values['version-retention'];
    this.holds = new Holds({ clock, log, topology, calls, replicas, reader: metadata.reader, retentionMs });
    const holder = `snapshots of ${topology.self.name}`;
    this.snapshotHolds = new SnapshotHolds({ clock, holds: this.holds, holder });
    this.dataCommands = options.dataCommands(metadata.scripts, metadata.functions);
    for (const spec of [...this.dataCommands, ...INTERNAL_SPECS])
      for (const one of [spec, ...spec.subcommands]) {
        assert(!commands.has(one.name), `only one command is named ${one.name}`);
        commands.set(one.name, one);
      }
  }

  /** Hot path. V8 would store an object literal with getters as a hash table, so this one has none. */
  #hostOf(
    { platform, topology, log, budget, logBudget, settings }: ClusterNodeOptions,
    storage: StorageClass,
  ): ReplicaHost<Replica> {
    const { clock, timers, random } = platform;
    const { isDurable, collector } = storage;
    const { engine, version, timeLag, progress, quarantine, raftMessages, serving } = this;
    // Unapplied entries keep memory and disk space in use. With history, each change of a batch is written anyway.
    const mayCollect = (): boolean =>
      isDurable && !budget.isExceeded && !this.disks.own.isTight && !storage.data.hasHistory;
    return {
      node: topology.self.id,
      clock,
      // Each replica must draw a different random number to identify its loss of state (raft/amnesia.ts).
      random: isDurable ? random : random.fork(`ephemeral ${random.u32()}`),
      log: isDurable ? log : log.child({ class: 'ephemeral' }),
      raftLog: storage.raftLog,
      data: storage.data,
      disks: isDurable ? this.disks : undefined,
      dataLimit: isDurable ? this.dataBound : undefined,
      budget,
      applyPace: new ApplyPace(clock, timers, mayCollect),
      keyspaceStats: this.keyspaceStats,
      redlockDetector: this.redlockDetector,
      eventDemand: this.eventDemand,
      encodingLimits: () => settings.values,
      onceRecordsMax: () => settings.values['once-max-records'],
      lockRecordsMax: () => settings.values['lock-max-records'],
      isExpiryPaused: () => this.isExpiryPaused,
      replicaMinimum: isDurable ? { settings, transport: this.transport } : undefined,
      inputDelay: engine.inputDelay,
      timeLagMs: () => (isDurable ? timeLag.ms : 0),
      hasFeature: (feature) => version.has(feature),
      publish: (announcements) => this.pubsub.publishAll(announcements),
      wake: (replica) => engine.wake(replica),
      wakeSoon: (replica) => engine.wakeSoon(replica),
      wakeAt: (atMs) => engine.wakeAt(atMs),
      flushed: (done) => (isDurable ? engine.flushed(done) : done()),
      send: (group, message) => raftMessages.send(group, message),
      lastProgressMs: (group) => progress.lastProgressMs(group),
      logBudget,
      noteProgress: (group) => progress.noteProgress(group),
      sendSnapshot: (replica, message) => this.snapshotSender.send(replica, message),
      installSnapshot: (replica) => this.snapshotInstaller.install(replica),
      servingChanged: (replica, isServing) => serving.changed(replica, isServing),
      quarantined: (replica, reason) => {
        if (isDurable) quarantine.begin(replica.group, reason);
        collector.quarantined(replica);
        this.alarm.at(0);
      },
      rebuilt: (replica) => {
        quarantine.end(replica.group);
        collector.rebuilt(replica);
      },
      appliedTo: (replica) => {
        storage.appliedTo(replica);
        if (replica.group === METADATA_GROUP) this.metadata.applied();
      },
      holdsChanged: ({ group }, { floor }) => storage.history.holds(group, floor),
      isListed: (replica) => this.replicas.isListed(replica),
      splitting: (replica, entry) => this.replicas.splitOff.begin(replica, entry),
      hasSplit: (_, { group }, hasLed) => {
        if (hasLed) this.rebalancing.splits.completed(group);
      },
      hasFrozen: () => this.replicas.mergeIn.look(),
      slotsChanged: () => this.replicas.openNew(),
      transactionOpened: () => this.transactions.mayBeOpen(),
    };
  }

  #listChanged(topology: LiveTopology, repartitioned: readonly GroupId[]): void {
    this.transport.setPeers(peersOf(topology));
    this.replicas.listChanged();
    this.leaderships.preferenceChanged();
    this.discovery.onChange();
    this.rebalancing.splitDefaults.listChanged();
    if (repartitioned.length > 0) {
      this.router.partitionsRepartitioned(repartitioned);
      this.changes.subscriptions.groupsChanged(topology.groups);
      this.rebalancing.merges.listChanged();
    }
    for (const replica of this.engine.replicas.values()) replica.leadership.maybeServe();
    this.alarm.at(0);
  }
}

function peersOf({ nodes }: Topology): readonly Peer[] {
  return nodes.map(({ id, name, host, port }) => ({ node: id, name, host, port }));
}
