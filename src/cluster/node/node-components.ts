/**
 * Builds the components of a node, in stages. A stage gets the earlier components that it uses, and a callback for
 * each thing that it needs of a later one. Components learn of a new or lost link in the order of their creation.
 */
import { Alarm } from '../../base/time/alarm.ts';
import { type GroupId, METADATA_GROUP } from '../../base/ids.ts';
import { RedlockDetector } from '../../partition/leader/locks/redlock-detector.ts';
import { EphemeralClass, type EphemeralHost } from '../ephemeral/ephemeral-class.ts';
import { Holds } from '../holds.ts';
import { Members } from '../members/members.ts';
import { RaftMessages } from '../members/raft-messages.ts';
import { Serving } from '../members/serving.ts';
import { SharedSettings } from '../metadata/shared-settings.ts';
import { SnapshotHolds } from '../metadata/snapshot-holds.ts';
import { SessionRequests } from '../requests/session-requests.ts';
import type { LiveTopology } from '../topology.ts';
import type { ClusterNodeOptions } from './node-options.ts';
import { NodeReplicas } from './node-replicas.ts';
import { createRebalancingComponents, type RebalancingComponents } from './rebalancing-components.ts';
import { type CoreComponents, createCoreComponents, peersOf } from './core-components.ts';
import { createReplicaHost, type ReplicaServices } from './replica-services.ts';
import { createReplicationComponents, type ReplicationComponents } from './replication-components.ts';
import { createRequestComponents, type RequestComponents } from './request-components.ts';
import { createStatusComponents, type StatusComponents, tickStatus } from './status-components.ts';

/** Minimum time between two runs of due work, in ms. */
const WAKE_GAP_MS = 20;

export interface NodeComponents extends CoreComponents, StatusComponents, RequestComponents, ReplicationComponents {
  readonly sharedSettings: SharedSettings;
  readonly alarm: Alarm;
  readonly members: Members;
  readonly ephemeral: EphemeralClass;
  readonly rebalancing: RebalancingComponents;
  readonly replicas: NodeReplicas;
  readonly requests: SessionRequests;
  readonly holds: Holds;
  readonly snapshotHolds: SnapshotHolds;
  /** See Cluster.pauseExpiry. */
  readonly expiry: { isPaused: boolean };
}

export function createNodeComponents(options: ClusterNodeOptions, runDue: () => void): NodeComponents {
  const { platform, log, topology, dataDirectory } = options;
  const { clock, timers, random } = platform;
  // First, because it replaces the values that the other components read.
  const sharedSettings: SharedSettings = new SharedSettings(
    { ...options, hasData: options.raftLog.recovered.size > 0 },
    () => metadata.settings,
  );
  const alarm = new Alarm(platform, { gapMs: WAKE_GAP_MS, ring: runDue });

  const core: CoreComponents = createCoreComponents(options, {
    beforeTick: () => {
      tickStatus(status, engine, topology.self.id);
      replication.quiescer.tick();
      if (topology.self.state === 'leaving') metadata.poll();
    },
    askLeaders: () => routing.calls.highestTimestamp(),
    changeMembers: (next) => members.change(next),
    snapshotConnection: (from, channel) => replication.snapshotInstaller.receive(from, channel),
    joinConnection: (channel) => members.receive(channel),
    removed: () => members.removed(),
  });
  const { engine, routes, version, transport, messenger } = core;
  const status: StatusComponents = createStatusComponents(options, {
    ...core,
    sharedSettings,
    members: { tell: (node) => members.tell(node) },
    lags: () => replication.lags.all,
    takeContended: () => transactions.host.stats.takeContended(),
  });
  const { peers, disks, discovery } = status;
  const routing: RequestComponents = createRequestComponents(options, {
    ...core,
    alarm,
    peers,
    submit: (work) => requests.submit(work),
  });
  const { router, changes, metadata, transactions } = routing;
  metadata.settings.onChange = () => sharedSettings.textChanged();
  const replication = createReplicationComponents(options, {
    ...core,
    disks,
    flow: status.flow,
    quarantineWaiting: (group, slots) => replicas.quarantineWaiting(group, slots),
    clusterCreated: (wallMs) => {
      options.data.beginHistory(wallMs);
      void rebalancing.splitDefaults.clusterCreated();
      rebalancing.balancer.clusterCreated();
    },
  });

  const members = new Members({
    topology,
    messenger,
    text: metadata.members,
    version,
    disk: platform.disk,
    timers,
    process: platform.process,
    log,
    dataDirectory,
    hasLostData: () => engine.replicas.get(METADATA_GROUP)?.core.isAmnesiac === true,
    stored: () => replicas.listChanged(),
    changing: (repartitioned) => changes.subscriptions.partitionsRepartitioned(repartitioned),
    changed: (repartitioned) => listChanged(components, topology, repartitioned),
  });
  const serving = new Serving({ ...routing, topology, members, messenger, replicas: engine.replicas, discovery });
  // After the quiescer, which wakes the replicas before they learn that a link is lost.
  const raftMessages = new RaftMessages({ messenger, transport, engine });
  messenger.onLinkDown((id) => transactions.abandoned.nodeLost(id));

  const built = { ...core, ...status, ...routing, ...replication, sharedSettings, alarm, members };
  const ephemeral: EphemeralClass = createEphemeralClass(options, built, (storage, begun) =>
    replicas.openEphemeral(storage, begun, ephemeral),
  );
  const rebalancing = createRebalancingComponents(options, { ...built, ephemeral }, (merge) =>
    replicas.mergeIn.stageOf(merge),
  );
  const expiry = { isPaused: false };
  const services: ReplicaServices = {
    ...built,
    serving,
    raftMessages,
    replicas: () => replicas,
    expiry,
    splits: rebalancing.splits,
    redlockDetector: new RedlockDetector({ clock, log, stats: routing.keyspaceStats }),
  };
  const replicas: NodeReplicas = new NodeReplicas(options, {
    ...built,
    memberText: metadata.members,
    raftMessages,
    merges: rebalancing.merges,
    hostOf: (storage) => createReplicaHost(options, services, storage),
  });
  const requests = new SessionRequests({
    topology,
    random,
    log,
    routes,
    router,
    transactions: transactions.sessions,
    ephemeral,
  });
  const holds = createHolds(options, built);
  const components: NodeComponents = { ...built, ...holds, ephemeral, rebalancing, replicas, requests, expiry };
  return components;
}

function createEphemeralClass(
  { platform, log, topology, settings, identity }: ClusterNodeOptions,
  inputs: CoreComponents & Pick<NodeComponents, 'alarm' | 'metadata' | 'peers'>,
  openReplica: EphemeralHost['openReplica'],
): EphemeralClass {
  const { clock, timers } = platform;
  const { node, bootEpoch } = identity;
  const { engine, routes, transport, messenger, alarm, metadata, peers } = inputs;
  return new EphemeralClass({
    platform,
    node,
    clock,
    timers,
    log,
    topology,
    settings,
    messenger,
    engine,
    alarm,
    text: metadata.generation,
    route: routes.ephemeral,
    isUp: (id) => id === node || transport.isUp(id),
    bootEpochOf: (id) => (id === node ? bootEpoch : peers.bootEpochOf(id)),
    openReplica,
  });
}

function createHolds(
  { platform: { clock }, log, topology, settings }: ClusterNodeOptions,
  { engine: { replicas }, calls, metadata }: Pick<NodeComponents, 'engine' | 'calls' | 'metadata'>,
): Pick<NodeComponents, 'holds' | 'snapshotHolds'> {
  const retentionMs = (): number => settings.values['version-retention'];
  const holds = new Holds({ clock, log, topology, calls, replicas, reader: metadata.reader, retentionMs });
  const holder = `snapshots of ${topology.self.name}`;
  return { holds, snapshotHolds: new SnapshotHolds({ clock, holds, holder }) };
}

/** Tells the components that the member list has changed. */
function listChanged(components: NodeComponents, topology: LiveTopology, repartitioned: readonly GroupId[]): void {
  components.transport.setPeers(peersOf(topology));
  components.eventDemand.forget((node) => topology.isRemoved(node));
  components.replicas.listChanged();
  components.leaderships.preferenceChanged();
  components.discovery.onChange();
  components.rebalancing.splitDefaults.listChanged();
  if (repartitioned.length > 0) {
    components.router.partitionsRepartitioned(repartitioned);
    components.changes.subscriptions.groupsChanged(topology.groups);
    components.rebalancing.merges.listChanged();
  }
  for (const replica of components.engine.replicas.values()) replica.leadership.maybeServe();
  components.alarm.at(0);
}
