/** Creates the components that take requests to the leaders of their keys, and messages and changes to subscribers. */
import type { Alarm } from '../../base/time/alarm.ts';
import { assert } from '../../base/assert.ts';
import type { GroupId, Term } from '../../base/ids.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import { floorSpec, holdSpec } from '../../partition/evaluate/past/hold-specs.ts';
import { EventDemand } from '../../partition/evaluate/event-demand.ts';
import { KeyspaceStats } from '../../partition/evaluate/keyspace-stats.ts';
import { rangeSpecs } from '../../partition/evaluate/partition-wide/range-specs.ts';
import { asOfSpecs } from '../../partition/evaluate/past/as-of-specs.ts';
import { renewKeySpec } from '../../commands/keys/renewal.ts';
import { onceSpecs } from '../../commands/once/once.ts';
import { participantSpecs } from '../../partition/evaluate/steps/participant.ts';
import { ClusterChangeFeed } from '../changes/change-feed.ts';
import { ClusterChanges } from '../changes/changes.ts';
import { holdSpecs } from '../holds.ts';
import { AppliedBarrier } from '../members/applied-barrier.ts';
import type { Peers } from '../members/peers.ts';
import { ReplicaWait } from '../members/replica-wait.ts';
import { internalSpecs } from '../metadata/internal-specs.ts';
import { ClusterMetadata } from '../metadata/cluster-metadata.ts';
import { MessageBus } from '../pubsub/message-bus.ts';
import { createTransactions, type Transactions } from '../requests/transactions/transactions.ts';
import { ForwardedReads } from '../requests/forwarded-reads.ts';
import { ForwardedTransactions } from '../requests/transactions/forwarded-transactions.ts';
import { Forwarder } from '../requests/forwarder.ts';
import { GroupCalls } from '../requests/group-calls.ts';
import { GroupReads } from '../requests/group-reads.ts';
import { KeyRanges } from '../requests/key-ranges.ts';
import { RemoteLeaders } from '../requests/remote-leaders.ts';
import { Router } from '../requests/router.ts';
import { classOf, type SessionRequests } from '../requests/session-requests.ts';
import type { ClusterNodeOptions } from './node-options.ts';
import type { CoreComponents } from './core-components.ts';
import { RetryWindow } from '../requests/retry-window.ts';

export type RequestComponents = ReturnType<typeof createRequestComponents>;

interface RequestInputs extends CoreComponents {
  readonly alarm: Alarm;
  readonly peers: Peers;
  /** Routes a request from the start, as if a session had just sent it. */
  readonly submit: SessionRequests['submit'];
}

/** The commands that nodes send each other. */
const INTERNAL_SPECS = [
  ...internalSpecs,
  ...holdSpecs,
  ...participantSpecs,
  ...asOfSpecs,
  ...rangeSpecs,
  ...onceSpecs,
  renewKeySpec,
  holdSpec,
  floorSpec,
];

export function createRequestComponents(options: ClusterNodeOptions, inputs: RequestInputs) {
  const { platform, data, log, topology, settings } = options;
  const { clock, timers } = platform;
  const { node, bootEpoch } = options.identity;
  const { engine, routes, version, transport, messenger, progress, alarm, peers, submit } = inputs;
  const { replicas, durable } = engine;
  const keyspaceStats = new KeyspaceStats();
  const eventDemand = new EventDemand();
  const commandTimeoutMs = (): number => settings.values['command-timeout'];
  const supports = (group: GroupId, term: Term): boolean => replicas.get(group)?.core.supports(term) ?? false;
  const pubsub = new MessageBus({ log, messenger, node, eventDemand });
  const remoteLeaders = new RemoteLeaders(messenger, supports);
  const router: Router = new Router(routes, {
    clock,
    timers,
    node,
    bootEpoch,
    commandTimeoutMs,
    replicas,
    peers: remoteLeaders,
    silenceMs: (other) => transport.silenceMs(other),
    retryWindow: new RetryWindow(messenger, clock, topology, commandTimeoutMs()),
    namesClient: (job) => job.mayTakeLock(settings.values['lock-keys'] !== ''),
    alarm,
    pubsub,
    progress,
    leaderChanged: (group) => groupReads.leaderChanged(group),
    submitAcross: (work, count) => transactions.sessions.submit(work, count),
    sessionIsIdle: (mark) => transactions.sessions.mayBegin(mark),
  });
  remoteLeaders.answerTo(router);
  const changes = new ClusterChanges({ node, groups: topology.groups, timers, messenger, routes, replicas });
  const calls = new GroupCalls({ clock, commandTimeoutMs, topology, routes, router });
  const { subscriptions } = changes;
  const feed = new ClusterChangeFeed({ clock, timers, topology, calls, subscriptions });
  const transactions: Transactions = createTransactions({
    node,
    bootEpoch,
    clock,
    timers,
    random: platform.random,
    log,
    keyspaceStats,
    eventDemand,
    encodingLimits: () => settings.values,
    commandTimeoutMs,
    budget: options.budget,
    order: inputs.order,
    distances: inputs.load,
    keepsHistory: () => data.keepsHistory,
    topology,
    version,
    replicas: durable.replicas,
    transport,
    peers,
    router,
    leaderOf: (group) => routes.route(group).leader,
    lastProgressMs: (group) => progress.lastProgressMs(group),
    pubsub,
    submit,
    isAcross: (work) =>
      classOf(work) === 'durable' && routes.routeOf(work) === 'several' && !router.mayHaveApplied(work),
    readEach: (...asked) => groupReads.read(...asked),
  });
  const appliedBarrier = new AppliedBarrier({ timers, messenger, replicas });
  const metadata = new ClusterMetadata({ platform, durable, calls, appliedBarrier });
  const dataCommands = options.dataCommands(metadata.scripts, metadata.functions);
  const commands = commandsByName([...dataCommands, ...INTERNAL_SPECS]);
  const forwarded = new ForwardedTransactions({ commands, metadata, transactions });
  const forwarder = new Forwarder({
    routes: routes.byGroup,
    clock,
    messenger,
    peers,
    replicas,
    commands,
    metadata,
    transactions: forwarded,
  });
  const groupReads = new GroupReads({
    node,
    bootEpoch,
    messenger,
    routes,
    router,
    replicas,
    supports,
    submitAlone: (...part) => transactions.leaders.readAlone(...part),
  });
  // It registers its handlers with the messenger, and nothing else calls it.
  new ForwardedReads({ messenger, peers, replicas, commands, supports });
  return {
    keyspaceStats,
    eventDemand,
    pubsub,
    router,
    changes,
    calls,
    feed,
    ranges: new KeyRanges({ clock, timers, commandTimeoutMs, topology, calls, processName: `${node}.${bootEpoch}` }),
    transactions,
    metadata,
    forwarder,
    replicaWait: new ReplicaWait({ clock, timers, node, messenger, replicas, routes }),
    dataCommands,
  };
}

function commandsByName(specs: readonly DataCommand[]): ReadonlyMap<string, DataCommand> {
  const commands = new Map<string, DataCommand>();
  for (const spec of specs.flatMap((parent) => [parent, ...parent.subcommands])) {
    assert(!commands.has(spec.name), `only one command is named ${spec.name}`);
    commands.set(spec.name, spec);
  }
  return commands;
}
