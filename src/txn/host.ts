/** What transactions need of their node. cluster/requests/transactions/ implements these interfaces. */
import type { GroupId, LogIndex, NodeId, Slot } from '../base/ids.ts';
import type { Logger } from '../base/log.ts';
import type { Clock, Random, Timers } from '../base/platform.ts';
import type { Call, TransactionCalls } from '../commands/framework/call.ts';
import type { EncodingLimits } from '../commands/framework/encoding-limits.ts';
import type { CommandFeature } from '../commands/framework/features.ts';
import type { Announcement } from '../commands/framework/publication.ts';
import type { DataCommand } from '../commands/framework/spec.ts';
import type { EventDemand } from '../partition/evaluate/event-demand.ts';
import type { Unblocking } from '../partition/evaluate/job.ts';
import type { KeyspaceStats } from '../partition/evaluate/keyspace-stats.ts';
import type { Step } from '../partition/evaluate/steps/transaction-steps.ts';
import type { LockablePartition } from '../partition/records/open-transactions.ts';
import type { Protocol, Reply } from '../resp/reply.ts';
import type { TransactionStats } from './transaction-stats.ts';
import type { RevisionOrder } from '../partition/revision-order.ts';

/** Delivery of one step to a partition. */
export interface StepOptions {
  /** Monotonic ms. */
  readonly deadlineMs: number;
  /** Steps to one partition with the same mark are evaluated in the order in which they were given. */
  readonly mark: Mark;
  /** Monotonic time that determines its position in wait queues, if that is earlier than now. */
  readonly sinceMs?: number;
}

/** One partition's step of a read. */
export interface PartitionStep {
  readonly group: GroupId;
  readonly payload: Buffer;
}

/**
 * Identifies a session or a transaction: the router keeps its requests in order. Also holds the position of its last
 * acknowledged write.
 */
export interface Mark {
  readonly group: GroupId;
  readonly index: LogIndex;
  /** See WriteMark. */
  client: string;
  wrote(group: GroupId, index: LogIndex): void;
}

export interface TransactionHost {
  readonly node: NodeId;
  readonly bootEpoch: number;
  readonly clock: Clock;
  readonly timers: Pick<Timers, 'after'>;
  readonly random: Random;
  readonly log: Logger;
  readonly keyspaceStats: KeyspaceStats;
  readonly eventDemand: EventDemand;
  readonly encodingLimits: () => EncodingLimits;
  readonly stats: TransactionStats;
  readonly commandTimeoutMs: number;
  /** READ_BYTES_MAX and FETCHED_ELEMENT_BYTES_MAX, or less on a node with little memory. */
  readonly readBytesMax: number;
  readonly copiedBytesMax: number;
  /** True while this node keeps old versions, for `version-retention` or for a hold. */
  readonly keepsHistory: boolean;
  readonly order?: RevisionOrder | undefined;
  /** The round trip to the nearest node, and that to the farthest one with a sync. Neither includes queues. */
  readonly distances: { readonly nearestMs: number; readonly baseLatencyMs: number };
  readonly partitions: Partitions;
  readonly leaders: Leaders;
  readonly clients: Clients;
  hasFeature(feature: CommandFeature): boolean;
}

export interface Partitions {
  /** The array is replaced when a partition is split or merged. */
  readonly groups: readonly GroupId[];
  /** The same, for flushes and swaps of databases. */
  readonly lockablePartitions: readonly LockablePartition[];
  groupOf(key: string): GroupId;
  groupOfSlot(slot: Slot): GroupId;
  /** 0 if no leader is known. */
  leaderOf(group: GroupId): NodeId;
  replicasOf(group: GroupId): readonly NodeId[];
  /** Monotonic ms at which slow work in the partition last made progress (cluster/members/work-progress.ts). */
  lastProgressMs(group: GroupId): number;
}

export interface Clients {
  /** Calls `end`, possibly at once, if the client of a blocked request disconnects or CLIENT UNBLOCK ends its wait. */
  waits(request: Request, end: (how: EndOfWait) => void): void;
  waitsNoMore(request: Request): void;
  /** Sends the messages of a committed transaction to the subscribers. */
  publish(publications: readonly Announcement[]): void;
}

/** Sends requests to the leaders of partitions. All answers are decoded. */
export interface Leaders {
  newMark(): Mark;
  /**
   * Sends a read-only step that may wait for long, and calls `complete` with the answer, perhaps at once. Returns a
   * function that withdraws it: there is no answer then.
   */
  await<T>(
    group: GroupId,
    step: Step<T>,
    request: NoInfer<T>,
    options: StepOptions,
    complete: (reply: Reply) => void,
  ): () => void;
  /**
   * Runs calls in one partition, all or nothing, on behalf of the request's client, whose mark receives the position of
   * the write. A single call does not block, but is answered after earlier ones.
   */
  runIn(group: GroupId, calls: readonly Call[], request: Request): Promise<Reply>;
  /**
   * Has the group's leader carry out a step. A write is applied exactly once, even if leaders change meanwhile. Never
   * rejects. The answer may be an error: after TRYAGAIN and CLUSTERDOWN the step was not and will not be carried out,
   * after UNCERTAIN that is not known.
   */
  step<T>(group: GroupId, step: Step<T>, request: NoInfer<T>, options: StepOptions): Promise<Reply>;
  /**
   * Sends a read-only step to several partitions, in no particular order. `take` gets the answer of each partition as
   * it arrives, and must not throw; its bytes are valid during the call only. Resolves when all answers have arrived.
   * Hot path: one promise for all.
   */
  readEach(
    command: DataCommand,
    parts: readonly PartitionStep[],
    deadlineMs: number,
    take: (position: number, reply: Reply) => void,
  ): Promise<void>;
}

/** Sends a step that is ordered with no other, with the command timeout as its deadline. */
export function stepAlone<T>(
  host: TransactionHost,
  group: GroupId,
  step: Step<T>,
  request: NoInfer<T>,
): Promise<Reply> {
  const deadlineMs = host.clock.monotonicMs() + host.commandTimeoutMs;
  return host.leaders.step(group, step, request, { deadlineMs, mark: host.leaders.newMark() });
}

/** 'gone': the client has disconnected. */
export type EndOfWait = Unblocking | 'gone';

/** A request whose keys lie in several partitions. */
export interface Request {
  readonly call: Call | null;
  readonly transaction: TransactionCalls | null;
  /** The transaction consists of pipelined requests (cluster/requests/transactions/pipelines.ts). */
  readonly isCombined?: boolean;
  readonly protocol: Protocol;
  readonly isNoTouch: boolean;
  /** Monotonic ms. Progress may extend it (batch/member.ts, batch/batch-evaluation.ts). */
  deadlineMs: number;
  /** Monotonic ms at which it began to wait in a single partition. */
  readonly sinceMs?: number;
  /** The mark of the session, which has no other request under way; it receives the position of the last write. */
  readonly mark: Mark;
}
