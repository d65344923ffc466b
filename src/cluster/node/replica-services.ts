/** Connects a replica to the components of its node. */
import type { Alarm } from '../../base/time/alarm.ts';
import { METADATA_GROUP } from '../../base/ids.ts';
import type { RedlockDetector } from '../../partition/leader/locks/redlock-detector.ts';
import { ApplyPace } from '../../partition/replica/apply-pace.ts';
import type { ReplicaHost } from '../../partition/replica/replica-host.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { StorageClass } from '../../partition/replica/storage-class.ts';
import type { RaftMessages } from '../members/raft-messages.ts';
import type { Serving } from '../members/serving.ts';
import type { CoreComponents } from './core-components.ts';
import type { ClusterNodeOptions } from './node-options.ts';
import type { NodeReplicas } from './node-replicas.ts';
import type { Splits } from '../rebalancing/splits.ts';
import type { ReplicationComponents } from './replication-components.ts';
import type { RequestComponents } from './request-components.ts';
import type { StatusComponents } from './status-components.ts';

export interface ReplicaServices extends CoreComponents, StatusComponents, RequestComponents, ReplicationComponents {
  readonly redlockDetector: RedlockDetector;
  readonly expiry: { readonly isPaused: boolean };
  /** A function, because `NodeReplicas` asks for a host while it is being created. */
  readonly replicas: () => NodeReplicas;
  readonly alarm: Pick<Alarm, 'at'>;
  readonly raftMessages: Pick<RaftMessages, 'send'>;
  readonly serving: Pick<Serving, 'changed'>;
  readonly splits: Pick<Splits, 'completed'>;
}

/** Hot path. V8 would store an object literal with getters as a hash table, so this one has none. */
export function createReplicaHost(
  { platform, topology, log, budget, logBudget, settings }: ClusterNodeOptions,
  services: ReplicaServices,
  storage: StorageClass,
): ReplicaHost<Replica> {
  const { clock, timers, random } = platform;
  const { isDurable, collector } = storage;
  const { engine, version, timeLag, progress, quarantine, raftMessages, serving, expiry, disks } = services;
  // Unapplied entries keep memory and disk space in use. With history, each change of a batch is written anyway.
  const mayCollect = (): boolean => isDurable && !budget.isExceeded && !disks.own.isTight && !storage.data.hasHistory;
  return {
    node: topology.self.id,
    clock,
    // Each replica must draw a different random number to identify its loss of state (raft/amnesia.ts).
    random: isDurable ? random : random.fork(`ephemeral ${random.u32()}`),
    log: isDurable ? log : log.child({ class: 'ephemeral' }),
    raftLog: storage.raftLog,
    data: storage.data,
    disks: isDurable ? disks : undefined,
    dataLimit: isDurable ? services.dataBound : undefined,
    flow: isDurable ? services.flow : undefined,
    order: isDurable ? services.order : undefined,
    budget,
    applyPace: new ApplyPace(clock, timers, mayCollect),
    keyspaceStats: services.keyspaceStats,
    redlockDetector: services.redlockDetector,
    eventDemand: services.eventDemand,
    encodingLimits: () => settings.values,
    onceRecordsMax: () => settings.values['once-max-records'],
    lockRecordsMax: () => settings.values['lock-max-records'],
    isExpiryPaused: () => expiry.isPaused,
    replicaMinimum: isDurable ? { settings, transport: services.transport } : undefined,
    inputDelay: engine.inputDelay,
    timeLagMs: () => (isDurable ? timeLag.ms : 0),
    hasFeature: (feature) => version.has(feature),
    publish: (announcements) => services.pubsub.publishAll(announcements),
    wake: (replica) => engine.wake(replica),
    wakeSoon: (replica) => engine.wakeSoon(replica),
    wakeAt: (atMs) => engine.wakeAt(atMs),
    flushed: (done) => (isDurable ? engine.flushed(done) : done()),
    send: (group, message) => raftMessages.send(group, message),
    lastProgressMs: (group) => progress.lastProgressMs(group),
    load: services.load,
    logBudget,
    noteProgress: (group) => progress.noteProgress(group),
    sendSnapshot: (replica, message) => services.snapshotSender.send(replica, message),
    installSnapshot: (replica) => services.snapshotInstaller.install(replica),
    servingChanged: (replica, isServing) => serving.changed(replica, isServing),
    quarantined: (replica, reason) => {
      if (isDurable) quarantine.begin(replica.group, reason);
      collector.quarantined(replica);
      services.alarm.at(0);
    },
    rebuilt: (replica) => {
      quarantine.end(replica.group);
      collector.rebuilt(replica);
    },
    appliedTo: (replica) => {
      storage.appliedTo(replica);
      if (replica.group === METADATA_GROUP) services.metadata.applied();
    },
    holdsChanged: ({ group }, { floor }) => storage.history.holds(group, floor),
    isListed: (replica) => services.replicas().isListed(replica),
    splitting: (replica, entry) => services.replicas().splitOff.begin(replica, entry),
    hasSplit: (_, { group }, hasLed) => {
      if (hasLed) services.splits.completed(group);
    },
    hasFrozen: () => services.replicas().mergeIn.look(),
    slotsChanged: (replica, formerLast) => services.replicas().slotsChanged(replica, formerLast),
    transactionOpened: () => services.transactions.abandoned.mayBeOpen(),
  };
}
