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
import { SnapshotInstaller, type SnapshotInstallerOptions } from '../snapshots/snapshot-installer.ts';
import { SnapshotSender } from '../snapshots/snapshot-sender.ts';
import type { ClusterNodeOptions } from './node-options.ts';
import { isFrozen } from './local-placements.ts';
import { electionTicksOf, idleHeartbeatTicksOf } from './raft-ticks.ts';
import type { CoreComponents } from './core-components.ts';

export type ReplicationComponents = ReturnType<typeof createReplicationComponents>;

interface ReplicationInputs extends CoreComponents {
  readonly disks: DiskReports;
  readonly flow: FlowControl;
  readonly clusterCreated: (wallMs: number) => void;
  readonly quarantineWaiting: SnapshotInstallerOptions['quarantineWaiting'];
}

export function createReplicationComponents(options: ClusterNodeOptions, inputs: ReplicationInputs) {
  const { platform, log, topology, dataDirectory, settings, pace } = options;
  const { clock, disk, process } = platform;
  const { node } = options.identity;
  const { engine, messenger, clusterCreated } = inputs;
  const { replicas } = engine.durable;
  const catchUp = createCatchUpComponents(options, inputs);
  const electionTicks = electionTicksOf(settings.values);
  const idleHeartbeatTicks = idleHeartbeatTicksOf(electionTicks);
  return {
    ...catchUp,
    quarantine: new Quarantine({
      clock,
      disk,
      process,
      log,
      dataDirectory,
      messenger,
      engine,
      isReceiving: (group) => catchUp.snapshotInstaller.isReceiving(group),
      sendCopy: (replica, to) => catchUp.snapshotSender.sendCopy(replica, to),
    }),
    scrub: new Scrub({ pace, node, platform, log, settings, messenger, replicas: () => replicas }),
    clockCheck: new ClockCheck(log, replicas),
    timeLag: new TimeLag({ disk, log, dataDirectory, topology, replicas }),
    bootstrap: new Bootstrap({ node, clock, log, topology, messenger, replicas, clusterCreated }),
    quiescer: new Quiescer({ platform, engine, messenger, electionTicks, idleHeartbeatTicks }),
  };
}

function createCatchUpComponents(
  { platform, log, topology, dataDirectory, settings, pace }: ClusterNodeOptions,
  { engine, transport, messenger, disks, flow, quarantineWaiting }: ReplicationInputs,
) {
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
    quarantineWaiting,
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
    awaitsSnapshot: (follower) => snapshotSender.awaitsSnapshot(follower),
    leftToInstall: (group) => snapshotInstaller.chunksLeft.get(group),
  });
  return { snapshotSender, snapshotInstaller, diskRelief, lags };
}
