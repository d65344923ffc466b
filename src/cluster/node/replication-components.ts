/** Creates the components that bootstrap, quiesce, check and repair the replicas of a node. */
import { ClockCheck } from '../members/health/clock-check.ts';
import type { DiskReports } from '../members/health/disk-reports.ts';
import { Bootstrap } from '../members/bootstrap.ts';
import type { FlowControl } from '../members/health/flow-control.ts';
import { ReplicaLags } from '../members/health/replica-lags.ts';
import { Quarantine } from '../members/quarantine.ts';
import { Quiescer } from '../members/quiescer.ts';
import { TimeLag } from '../members/time-lag.ts';
import { Scrub } from '../scrub/scrub.ts';
import { DiskRelief } from '../rebalancing/disk-relief.ts';
import { isNeededForMajority, type Peers } from '../snapshots/peers.ts';
import { SnapshotInstaller } from '../snapshots/snapshot-installer.ts';
import { SnapshotSender } from '../snapshots/snapshot-sender.ts';
import type { ClusterNodeOptions } from './node-options.ts';
import { isFrozen } from './local-placements.ts';
import { electionTicksOf, idleHeartbeatTicksOf } from './raft-ticks.ts';
import type { CoreComponents } from './core-components.ts';

export interface ReplicationComponents {
  readonly snapshotSender: SnapshotSender;
  readonly snapshotInstaller: SnapshotInstaller;
  readonly diskRelief: DiskRelief;
  readonly lags: ReplicaLags;
  readonly quarantine: Quarantine;
  readonly scrub: Scrub;
  readonly clockCheck: ClockCheck;
  readonly timeLag: TimeLag;
  readonly bootstrap: Bootstrap;
  readonly quiescer: Quiescer;
}

interface ReplicationInputs extends CoreComponents {
  readonly disks: DiskReports;
  readonly flow: FlowControl;
  readonly clusterCreated: (wallMs: number) => void;
}

export function createReplicationComponents(
  options: ClusterNodeOptions,
  inputs: ReplicationInputs,
): ReplicationComponents {
  const { platform, log, topology, dataDirectory, settings } = options;
  const { clock } = platform;
  const { node } = options.identity;
  const { engine, messenger, clusterCreated } = inputs;
  const { durable } = engine;
  const catchUp = createCatchUpComponents(options, inputs);
  const { snapshotSender, snapshotInstaller } = catchUp;
  const quarantine = new Quarantine({
    clock,
    disk: platform.disk,
    process: platform.process,
    log,
    dataDirectory,
    messenger,
    engine,
    isReceiving: (group) => snapshotInstaller.isReceiving(group),
    sendCopy: (replica, to) => snapshotSender.sendCopy(replica, to),
  });
  const scrub = new Scrub({
    pace: options.pace,
    node,
    platform,
    log,
    settings,
    messenger,
    replicas: () => durable.replicas,
  });
  const clockCheck = new ClockCheck(log, durable.replicas);
  const timeLag = new TimeLag({ disk: platform.disk, log, dataDirectory, topology, replicas: durable.replicas });
  const bootstrap = new Bootstrap({
    node,
    clock,
    log,
    topology,
    messenger,
    replicas: durable.replicas,
    clusterCreated,
  });
  const electionTicks = electionTicksOf(settings.values);
  const quiescer = new Quiescer({
    platform,
    engine,
    messenger,
    electionTicks,
    idleHeartbeatTicks: idleHeartbeatTicksOf(electionTicks),
  });
  return { ...catchUp, quarantine, scrub, clockCheck, timeLag, bootstrap, quiescer };
}

function createCatchUpComponents(
  { platform, log, topology, dataDirectory, settings, pace }: ClusterNodeOptions,
  { engine, transport, messenger, disks, flow }: ReplicationInputs,
): Pick<ReplicationComponents, 'snapshotSender' | 'snapshotInstaller' | 'diskRelief' | 'lags'> {
  const { replicas } = engine.durable;
  const peers: Peers = {
    isUp: (node) => messenger.isUp(node),
    lagOf: (group, node) => lags.phaseOf(group, node),
  };
  const snapshotSender = new SnapshotSender({
    pace,
    platform,
    engine,
    dataDirectory,
    log,
    transport: () => transport,
    bytesPerSecond: () => settings.values['snapshot-rate'],
    flow,
    disks,
    peers,
  });
  const snapshotInstaller = new SnapshotInstaller({
    platform,
    engine,
    dataDirectory,
    log,
    firstSpan: (group) => topology.firstSpan(group),
    isFrozen: (replica) => isFrozen(replica, topology.list),
    isUrgent: (group) => {
      const replica = replicas.get(group);
      return replica !== undefined && isNeededForMajority(replica, replica.node, peers);
    },
  });
  const diskRelief = new DiskRelief({ disks, replicas, snapshots: snapshotSender });
  const lags = new ReplicaLags({
    node: topology.self.id,
    messenger,
    replicas,
    flow,
    leftToSend: (group, to) => snapshotSender.slotsLeft(group, to),
    awaitsSnapshot: (follower) => snapshotSender.postponed.has(follower),
    leftToInstall: (group) => snapshotInstaller.chunksLeft.get(group),
  });
  return { snapshotSender, snapshotInstaller, diskRelief, lags };
}
