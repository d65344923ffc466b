/** Creates the components with which nodes tell each other their state, and those that move leaders because of it. */
import type { NodeId } from '../../base/ids.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import type { TransactionStats } from '../../txn/transaction-stats.ts';
import { DataBound } from '../eviction/data-bound.ts';
import { ClientQueries } from '../members/client-queries.ts';
import { Colocation } from '../members/colocation.ts';
import { NodeDiscovery } from '../members/discovery.ts';
import { DiskReports } from '../members/health/disk-reports.ts';
import { FlowControl } from '../members/health/flow-control.ts';
import { Leaderships, type LeadershipsHost } from '../members/leaderships.ts';
import { LongStepWarnings } from '../members/long-steps.ts';
import { NodeHealth } from '../members/health/node-health.ts';
import { Peers } from '../members/peers.ts';
import { ReportQueries } from '../members/health/report-queries.ts';
import { SlowScriptReports } from '../members/slow-scripts.ts';
import type { SharedSettings } from '../metadata/shared-settings.ts';
import type { CoreComponents } from './core-components.ts';
import type { ClusterNodeOptions } from './node-options.ts';

export type StatusComponents = ReturnType<typeof createStatusComponents>;

interface StatusInputs extends CoreComponents {
  readonly sharedSettings: SharedSettings;
  readonly members: LeadershipsHost['members'];
  readonly lags: LeadershipsHost['lags'];
  readonly takeContended: TransactionStats['takeContended'];
}

export function createStatusComponents(options: ClusterNodeOptions, inputs: StatusInputs) {
  const { platform, log, topology, settings } = options;
  const { node, bootEpoch } = options.identity;
  const { values } = settings;
  const { engine, routes, transport, messenger, progress, sharedSettings, takeContended } = inputs;
  const { replicas, durable } = engine;
  const host = { node, platform, clock: platform.clock, log, settings, topology, messenger };
  const disks = new DiskReports(options.space, messenger);
  const health = new NodeHealth({
    ...host,
    syncs: engine.syncs,
    tickMs: values['heartbeat-interval'],
    electionTimeoutMs: values['election-timeout'],
    probeDisk: () => {
      // A probe takes space in the log.
      if (options.space.level === 'ok') engine.probeDisk();
    },
    changed: () => {
      leaderships.moveAwayIfUnfit();
      discovery.onChange();
    },
  });
  const isSick = health.isSick.bind(health);
  const flow = new FlowControl({ node, messenger, data: durable.data, tickMs: values['heartbeat-interval'], isSick });
  const dataBound = new DataBound({ ...host, sharedSettings });
  const colocation = new Colocation({
    ...host,
    replicas: durable.replicas,
    takeContended,
    leaderOf: (group) => routes.route(group).leader,
  });
  const discovery = new NodeDiscovery(messenger, node, (other) => transport.silenceMs(other));
  const leaderZones = (): string => (inputs.version.has('leaderZones') ? settings.values['leader-zones'] : '');
  const preferences = { leaderZones, colocation, discovery, flow, members: inputs.members, lags: inputs.lags };
  const leaderships = new Leaderships({ ...host, replicas, disks, health, progress, ...preferences });
  settings.onChange('leader-zones', () => leaderships.preferenceChanged());
  return {
    disks,
    health,
    flow,
    dataBound,
    colocation,
    discovery,
    leaderships,
    peers: new Peers({ messenger, node, bootEpoch }),
    longSteps: new LongStepWarnings({ messenger, engine, topology, electionTimeoutMs: values['election-timeout'] }),
    slowScripts: new SlowScriptReports(messenger),
    reports: new ReportQueries(messenger),
    peerClients: new ClientQueries(messenger),
  };
}

/** Called for each Raft tick. */
export function tickStatus({ health, flow, leaderships }: StatusComponents, engine: Engine, node: NodeId): void {
  health.tick();
  flow.tick(engine.ticking);
  engine.isReluctant = health.state !== 'ok' || flow.isBehind(node);
  if (flow.isBehind(node)) leaderships.transferIfNotServing();
}
