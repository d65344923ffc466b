/** Builds the components that connect transactions (txn/) with the cluster. */
import type { GroupId, NodeId } from '../../../base/ids.ts';
import { tagOfSlot } from '../../../base/slots.ts';
import type { Announcement } from '../../../commands/framework/publication.ts';
import type { LockablePartition } from '../../../partition/records/open-transactions.ts';
import { TwoPhaseClient } from '../../../txn/commit/two-phase-client.ts';
import { Coordinator } from '../../../txn/coordinator.ts';
import type { Leaders, Partitions, TransactionHost } from '../../../txn/host.ts';
import { InteractiveTransaction, type TransactionOptions } from '../../../txn/interactive/interactive.ts';
import { FETCHED_ELEMENT_BYTES_MAX, READ_BYTES_MAX } from '../../../txn/limits.ts';
import { AsOfReads } from '../../../txn/past/as-of-reads.ts';
import { TransactionStats } from '../../../txn/transaction-stats.ts';
import type { LiveTopology } from '../../topology.ts';
import type { Feature } from '../../versions.ts';
import type { WriteMark } from '../../work.ts';
import { AbandonedTransactions, type AbandonedTransactionsHost } from './abandoned-transactions.ts';
import { BlockedClients } from './blocked-clients.ts';
import { LeaderSteps, type LeaderStepsHost } from './leader-steps.ts';
import { type Routing, SessionTransactions } from './session-transactions.ts';

type Shared = 'random' | 'log' | 'keyspaceStats' | 'eventDemand' | 'encodingLimits';

interface TransactionsOptions
  extends Pick<TransactionHost, Shared>,
    LeaderStepsHost,
    AbandonedTransactionsHost,
    Routing {
  readonly budget: { readonly heldBytesMax: number };
  readonly order?: TransactionHost['order'];
  readonly distances: TransactionHost['distances'];
  readonly keepsHistory: () => boolean;
  readonly topology: LiveTopology;
  readonly version: { has(feature: Feature): boolean };
  readonly leaderOf: (group: GroupId) => NodeId;
  readonly lastProgressMs: (group: GroupId) => number;
  readonly pubsub: { publishAll(publications: readonly Announcement[]): void };
}

export type Transactions = ReturnType<typeof createTransactions>;

export function createTransactions(options: TransactionsOptions) {
  const leaders = new LeaderSteps(options);
  const blocked = new BlockedClients();
  const host = createHost(options, leaders, blocked);
  const twoPhase = new TwoPhaseClient(host);
  const coordinator = new Coordinator(host, twoPhase);
  const asOfReads = new AsOfReads(host, options.topology);
  const abandoned = new AbandonedTransactions(options, host);
  return {
    host,
    leaders,
    coordinator,
    sessions: new SessionTransactions(host, options, { coordinator, asOfReads, blocked }),
    abandoned,
    /** Begins an interactive transaction of a session. */
    begin: (chosen: TransactionOptions, mark: WriteMark) =>
      new InteractiveTransaction({ host, twoPhase, asOfReads }, { options: chosen, mark }),
    close() {
      abandoned.close();
      coordinator.close();
      twoPhase.decisions.isClosed = true;
    },
  };
}

function createHost(options: TransactionsOptions, leaders: Leaders, blocked: BlockedClients): TransactionHost {
  const { node, bootEpoch, clock, timers, random, log, keyspaceStats, eventDemand, encodingLimits } = options;
  return {
    node,
    bootEpoch,
    clock,
    timers,
    random,
    log,
    keyspaceStats,
    eventDemand,
    encodingLimits,
    stats: new TransactionStats(),
    get commandTimeoutMs() {
      return options.commandTimeoutMs();
    },
    get readBytesMax() {
      return Math.min(READ_BYTES_MAX, options.budget.heldBytesMax);
    },
    get copiedBytesMax() {
      return Math.min(FETCHED_ELEMENT_BYTES_MAX, options.budget.heldBytesMax);
    },
    get keepsHistory() {
      return options.keepsHistory();
    },
    order: options.order,
    distances: options.distances,
    hasFeature: (feature) => options.version.has(feature),
    partitions: partitionsOf(options),
    leaders,
    clients: {
      waits: (request, end) => blocked.waits(request, end),
      waitsNoMore: (request) => blocked.waitsNoMore(request),
      publish(publications) {
        if (publications.length > 0) options.pubsub.publishAll(publications);
      },
    },
  };
}

function partitionsOf({ topology, leaderOf, lastProgressMs }: TransactionsOptions): Partitions {
  return {
    leaderOf,
    lastProgressMs,
    groupOf: (key) => topology.groupOf(key),
    groupOfSlot: (slot) => topology.groupOfSlot(slot),
    replicasOf: (group) => topology.replicasOf(group),
    get groups() {
      return topology.groups;
    },
    get lockablePartitions(): readonly LockablePartition[] {
      const { partitions, list } = topology;
      const { splits = [], merges = [] } = list;
      const repartitioned = new Set([...splits.flatMap(({ from, to }) => [from, to]), ...merges.map(({ to }) => to)]);
      return partitions.map(({ id, firstSlot, lastSlot }) => ({
        transactionTag: tagOfSlot(firstSlot),
        lastSlot: repartitioned.has(id) ? lastSlot : null,
      }));
    },
  };
}
