/**
 * One request to a partition. The entry node creates it for local work, the link for forwarded work. The same object
 * passes through evaluation, the batch and the answer.
 */
import { AssertionFailure } from '../../base/assert.ts';
import type { LogIndex, NodeId } from '../../base/ids.ts';
import type { Call, TransactionCalls } from '../../commands/framework/call.ts';
import type { CommandOrigin } from '../../commands/framework/spec.ts';
import { TAKES } from '../../commands/framework/key-uses.ts';
import { tryAgain, uncertain } from '../../resp/errors.ts';
import type { ErrorReply, Protocol, Reply } from '../../resp/reply.ts';
import type { RequestId } from '../records/entry-format.ts';
import { type JobState, mayFollow } from './job-state.ts';

/** A client's read that may be answered without a job. */
export interface DirectCall extends Call {
  readonly protocol: Protocol;
  readonly isNoTouch: boolean;
}

/** The single command of a request, or the commands of its transaction. */
export function callsOf<Call>(request: {
  readonly call: Call | null;
  readonly transaction: { readonly calls: readonly Call[] } | null;
}): readonly Call[] {
  return request.call === null ? (request.transaction?.calls ?? []) : [request.call];
}

/** Receives the outcome of a job: exactly one of the two methods is called, once. */
export interface JobOwner {
  /** The job is done. Its changes are committed at `index` (0 if it changed nothing). */
  complete(job: Job, reply: Reply, index: LogIndex): void;
  /** This replica cannot finish the job: it must be repeated at the next leader, under the same id. */
  retry(job: Job): void;
}

/** CLIENT UNBLOCK ends the wait of another client: as if it had timed out, or with an error. */
export type Unblocking = 'timeout' | 'error';

type JobFields = RequestId & Pick<Job, 'owner' | 'call' | 'transaction' | 'protocol' | 'deadlineMs' | 'sessionOrder'>;

export class Job implements RequestId {
  readonly owner: JobOwner;
  /** The single command; null for a transaction. */
  readonly call: Call | null;
  readonly transaction: TransactionCalls | null;
  readonly protocol: Protocol;
  /** Monotonic ms of this node. */
  deadlineMs: number;
  /** Jobs with the same session order are evaluated in order of submission. If one waits, later ones wait behind it. */
  readonly sessionOrder: number;
  readonly node: NodeId;
  readonly epoch: number;
  readonly counter: number;
  /**
   * Shared by the requests of a session that overlap (cluster/pipeline-order.ts), and rising at each entry node. It is 0
   * for a node's own requests.
   */
  pipeline = 0;
  /** The entry node has the replies to all requests of the pipeline with a lower counter. */
  unansweredFrom = 0;
  /** True if it may change a key of an unanswered read of its pipeline (leader/unlogged-replies.ts). */
  followsRead = false;
  /** True if an earlier attempt may have been applied. */
  isRetry = false;
  /** True once the client is gone. */
  isCancelled = false;
  /** True if a broken link to its node or a temporary error has ended this attempt. */
  mayBeRepeated = false;
  /** True if the wait was ended: the command answers as if it had timed out. */
  isUnblocked = false;
  /** Reading a key does not count as an access to it (CLIENT NO-TOUCH). */
  isNoTouch = false;
  /** See View. */
  client = '';
  /**
   * While the job is submitted: the node that sent it, if that node supports this leader (raft/read-index.ts); else 0.
   */
  supporter: NodeId = 0;
  /**
   * Time that the request has waited for a key at earlier leaders, in ms. Its timeout keeps running, and it keeps its
   * position in the queue.
   */
  waitedMs = 0;

  // Set by the evaluation, used when the answer leaves.
  reply: Reply = null;
  /** Greatest log index of a change that the evaluation saw. */
  observedIndex: LogIndex = 0;
  /** Index of the entry in which an earlier attempt of this request was applied; 0 otherwise. */
  appliedAt: LogIndex = 0;
  /** Monotonic ms at which the reply went into the log, if the command may wait for a key. */
  loggedMs: number | null = null;
  /** True if it waited for a key when its leader gave it back. */
  wasBlocked = false;
  /** Evaluations that ended in waiting for a key. */
  waits = 0;
  /** Data that those evaluations have left for the next one: see View. */
  remembered = '';
  /** True if it waits until no transaction is prepared: see ReleaseNeed. */
  waitsForAll = false;
  /** Partition time of the first evaluation, at any leader; 0 before the first one here. */
  firstRunMs = 0;
  /** Orders the requests for locks that have the same `firstRunMs`; null until it has waited for one. */
  lockQueueNumber: number | null = null;
  /** Evaluations that ended because data had to be loaded. */
  loads = 0;
  #state: JobState = 'outside';

  constructor(fields: JobFields) {
    this.owner = fields.owner;
    this.call = fields.call;
    this.transaction = fields.transaction;
    this.protocol = fields.protocol;
    this.deadlineMs = fields.deadlineMs;
    this.sessionOrder = fields.sessionOrder;
    this.node = fields.node;
    this.epoch = fields.epoch;
    this.counter = fields.counter;
  }

  get state(): JobState {
    return this.#state;
  }

  enter(state: JobState): void {
    if (!mayFollow(state, this.#state)) throw new AssertionFailure(`a job that is ${this.#state} becomes ${state}`);
    this.#state = state;
  }

  /** The leader is done with the job: see JobOwner. */
  complete(reply: Reply, index: LogIndex): void {
    this.enter('outside');
    this.owner.complete(this, reply, index);
  }

  /** A repeated write may have been applied by an earlier attempt, so its refusal must not say that nothing was. */
  refusal(reason: string): ErrorReply {
    return this.isRetry && this.mayWrite ? uncertain(reason) : tryAgain(reason);
  }

  get origin(): CommandOrigin {
    return this.call?.command.origin ?? 'client';
  }

  get isStep(): boolean {
    return this.call?.command.isStep ?? false;
  }

  /** Size of the arguments of all its commands. */
  get argumentBytes(): number {
    if (this.call !== null) return bytesOf(this.call.argv);
    let bytes = 0;
    for (const { argv } of this.transaction?.calls ?? []) bytes += bytesOf(argv);
    return bytes;
  }

  /**
   * True if it takes elements or a lock that others may be waiting for. Steps of transactions have rules of their own
   * for that, and a transaction does not wait.
   */
  get isTaking(): boolean {
    if (this.call === null) return false;
    const { origin, flags, keyUses } = this.call.command;
    const mayTake = keyUses[0] === TAKES || (flags.includes('blocking') && flags.includes('write'));
    return mayTake && origin === 'client';
  }

  /** Unless `lock-keys` is set, a lock has a lease, so the frequent writes that set no time cannot take one. */
  mayTakeLock(hasLockKeys: boolean): boolean {
    const { call } = this;
    return (call === null || hasLockKeys || tellsTime(call)) && this.mayWrite;
  }

  /** False only if none of its commands can change anything; a script may write. */
  get mayWrite(): boolean {
    if (this.call !== null) return !this.call.command.isReadonly;
    return this.transaction?.calls.some(({ command }) => !command.isReadonly) ?? false;
  }
}

function bytesOf(argv: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const argument of argv) bytes += argument.length;
  return bytes;
}

/** True if the call may set or reveal a time. */
export function tellsTime({ command, argv }: Call): boolean {
  return argv.length >= command.tellsTimeFrom;
}
