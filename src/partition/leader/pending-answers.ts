/**
 * Evaluated requests whose answers must not leave yet.
 *
 * An answer leaves when all changes that its evaluation saw have committed. The answer to a read also needs a lease, or
 * a confirmation of leadership that began after the evaluation. Changes are collected in the open batch, which becomes
 * one log entry; its answers leave together.
 *
 * A request that is refused at its deadline stays in its batch or round, and is skipped there because of its state.
 *
 * Hot path (bench: compat/bench, GET and SET).
 */
import { AssertionFailure } from '../../base/assert.ts';
import type { LogIndex, NodeId, Term } from '../../base/ids.ts';
import { encodeReply } from '../../resp/encode.ts';
import { uncertain } from '../../resp/errors.ts';
import { EncodedReply, type ErrorReply, OK, type Reply } from '../../resp/reply.ts';
import type { Announced, Batch } from '../evaluate/batch.ts';
import type { Job } from '../evaluate/job.ts';
import { DEFERRED_BATCH_MS, UNCOMMITTED_BYTES_MAX, UNCOUNTED_ENTRY_BYTES } from '../limits.ts';
import type { RequestId } from '../records/entry-format.ts';
import { ReadRounds } from './read-rounds.ts';
import { Repetitions } from './repetitions.ts';
import type { LeaderHost } from './leader-host.ts';
import type { LeaderTime } from './leader-time.ts';

/** The answer to most writes. */
const ENCODED_OK: Uint8Array = encodeReply(OK, 2);
const NONE: readonly Announced[] = [];

/** A batch that was proposed and has not committed. */
interface InflightBatch {
  readonly index: LogIndex;
  readonly term: Term;
  readonly jobs: readonly Job[];
  readonly announced: readonly Announced[];
  readonly bytes: number;
  /** When it commits if it meets no queue, in monotonic ms. */
  readonly dueMs: number;
}

export class PendingAnswers {
  readonly reads = new ReadRounds();
  readonly #host: LeaderHost;
  readonly #time: LeaderTime;
  readonly #batch: Batch;
  readonly #inflight: InflightBatch[] = [];
  #inflightBytes = 0;
  readonly #repetitions: Repetitions;
  /** No request here has an earlier deadline (monotonic ms), so that they need not all be checked every few ms. */
  #firstDeadlineMs = Number.POSITIVE_INFINITY;
  /** The requests in the open batch that need no entry of their own, and the monotonic ms until which they may wait. */
  #deferredCount = 0;
  #deferredUntilMs = 0;

  constructor(host: LeaderHost, time: LeaderTime, batch: Batch) {
    this.#host = host;
    this.#time = time;
    this.#batch = batch;
    this.#repetitions = new Repetitions(host);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Answers to writes

  /** True if the log accepts no writes, because too many bytes are uncommitted. */
  get isLogFull(): boolean {
    return (
      this.#inflightBytes + this.#batch.sizeBytes >= this.#host.budget.waitingBytesMax(UNCOMMITTED_BYTES_MAX) ||
      this.#host.pressure.isBackedUp
    );
  }

  /**
   * The backlog of the log as a multiple of its limit. It omits long entries, so that they do not stop short writes.
   */
  get fullnessForShort(): number {
    const openBytes = Math.min(this.#batch.sizeBytes, UNCOUNTED_ENTRY_BYTES);
    const bytes = this.#inflightBytes - this.#host.pressure.longUncommittedBytes + openBytes;
    return Math.max(
      bytes / this.#host.budget.waitingBytesMax(UNCOMMITTED_BYTES_MAX),
      this.#host.pressure.fullnessForShort,
    );
  }

  /** The job has changed something: its answer leaves when the open batch has committed. */
  addWrite(job: Job, reply: Reply): void {
    job.enter('answered');
    job.reply = reply;
    this.#batch.jobs.push(job);
    if (mayLoseReply(this.#host, job)) {
      this.record(job, reply === OK ? ENCODED_OK : encodeReply(reply, job.protocol));
    }
    if (job.call?.command.mayBlock === true) job.loggedMs = this.#host.clock.monotonicMs();
    if (job.waits !== 0) job.deadlineMs = this.#host.clock.monotonicMs() + this.#host.commandTimeoutMs;
    this.#awaitDeadline(job);
  }

  /** Puts an answer into the open batch, where a repetition of the request finds it. */
  record(id: RequestId, reply: Uint8Array): void {
    this.#batch.answer(id, reply);
    this.#repetitions.add(id, reply, this.#batch.index);
  }

  /**
   * Lets the changes of the present request wait in the open batch, to save a log entry. The batch is proposed when
   * another write joins it, when a read depends on it, or after DEFERRED_BATCH_MS.
   */
  defer(): void {
    if (this.#deferredCount++ === 0) this.#deferredUntilMs = this.#host.clock.monotonicMs() + DEFERRED_BATCH_MS;
    this.#time.wakeAt(this.#deferredUntilMs);
  }

  /** A request depends on the open batch. */
  endDeferral(): void {
    this.#deferredCount = 0;
  }

  #awaitDeadline({ deadlineMs }: Job): void {
    if (deadlineMs < this.#firstDeadlineMs) this.#firstDeadlineMs = deadlineMs;
    this.#time.wakeAt(deadlineMs);
  }

  /**
   * False if the open batch should grow instead. It does not wait for the round trip of the last one. But if that takes
   * longer than the distance explains, the followers have a queue, and a smaller batch would only cost them a sync.
   */
  get mayCloseBatch(): boolean {
    const jobCount = this.#batch.jobs.length;
    // Entries without requests, such as changes of the members, need a closed batch before them.
    if (jobCount === 0) return true;
    if (jobCount === this.#deferredCount) return false;
    const last = this.#inflight.at(-1);
    return last === undefined || jobCount >= last.jobs.length || this.#host.clock.monotonicMs() < last.dueMs;
  }

  /** Proposes the open batch and begins the next. Returns the data of the new entry. */
  closeBatch(): Uint8Array {
    const { jobs, sizeBytes: bytes } = this.#batch;
    // The batch reuses its array if that is empty, so an empty one must not be kept here.
    const announced = this.#batch.announced.length === 0 ? NONE : this.#batch.announced;
    const data = this.#batch.encode();
    const index = this.#host.propose(data);
    if (index !== this.#batch.index)
      throw new AssertionFailure(`a batch meant for index ${this.#batch.index} became ${index}`);
    const dueMs = this.#host.clock.monotonicMs() + this.#host.baseLatencyMs;
    this.#inflight.push({ index, term: this.#host.term, jobs, announced, bytes, dueMs });
    this.#inflightBytes += bytes;
    this.#deferredCount = 0;
    this.#batch.reset();
    return data;
  }

  /** The entry has committed: answers its requests and those of earlier entries, in order of evaluation. */
  committed(index: LogIndex): void {
    for (let batch = this.#inflight[0]; batch !== undefined && batch.index <= index; batch = this.#inflight[0]) {
      this.#inflight.shift();
      this.#inflightBytes -= batch.bytes;
      let answered = 0;
      for (const { jobCount, announcements } of batch.announced) {
        completeWrites(batch, answered, jobCount);
        answered = jobCount;
        this.#host.publish(announcements);
      }
      completeWrites(batch, answered, batch.jobs.length);
    }
  }

  /**
   * The answer that the log holds for a repeated request; undefined if there is none. The open batch must be closed.
   */
  recorded(job: Job): EncodedReply | undefined {
    const known = this.#repetitions.find(job);
    this.#time.wakeAt(this.#repetitions.runDue(this.#host.clock.monotonicMs()));
    job.appliedAt = known?.index ?? 0;
    if (known === undefined) return undefined;
    job.observedIndex = known.index;
    return new EncodedReply(known.reply);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Answers to requests that changed nothing

  addRead(job: Job, reply: Reply): void {
    job.enter('answered');
    job.reply = reply;
    if (job.observedIndex >= this.#batch.index) this.endDeferral();
    if (this.isConfirmed(job.supporter)) {
      if (job.observedIndex <= this.#host.commitIndex) {
        completeRead(job);
        return;
      }
      this.reads.addConfirmed(job);
    } else {
      this.reads.add(job);
    }
    this.#awaitDeadline(job);
    this.#host.wake();
  }

  /** True if no other leader can have served a request before this one was made. `supporter`: as in Job. */
  isConfirmed(supporter: NodeId): boolean {
    const host = this.#host;
    return host.isSoleMember || host.isLeaseValid || (supporter !== 0 && host.isQuorumWith(supporter));
  }

  /** Answers reads that can leave, after a commit or a confirmation of leadership. */
  releaseReads(): void {
    this.reads.release(this.#host.commitIndex, completeRead);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Time

  /** Refuses requests past their deadline, and forgets recorded answers that no node will ask for again. */
  runDue(nowMs: number): void {
    if (this.#deferredCount > 0 && nowMs < this.#deferredUntilMs) this.#time.wakeAt(this.#deferredUntilMs);
    else if (this.#deferredCount > 0) {
      this.#deferredCount = 0;
      this.#host.wake();
    }
    if (this.#firstDeadlineMs <= nowMs && this.#host.graceUntilMs <= nowMs) this.#refuseLate(nowMs);
    this.#time.wakeAt(Math.max(this.#firstDeadlineMs, this.#host.graceUntilMs));
    this.#time.wakeAt(this.#repetitions.runDue(nowMs));
  }

  #refuseLate(nowMs: number): void {
    this.#firstDeadlineMs = Number.POSITIVE_INFINITY;
    const refuseIfLate = (job: Job, error: ErrorReply): void => {
      if (job.state !== 'answered') return;
      if (job.deadlineMs <= nowMs) job.complete(error, 0);
      else this.#awaitDeadline(job);
    };
    for (const job of this.#writes()) refuseIfLate(job, uncertain('no majority confirmed the write in time'));
    for (const job of this.reads.jobs()) refuseIfLate(job, job.refusal('no majority confirmed the read in time'));
  }

  #writes(): readonly Job[] {
    return [...this.#inflight.flatMap(({ jobs }) => jobs), ...this.#batch.jobs];
  }

  /** Removes all requests and returns them unanswered. */
  clear(): readonly Job[] {
    const jobs = [...this.#writes(), ...this.reads.jobs()];
    for (const { index, term, announced } of this.#inflight.splice(0)) {
      for (const { announcements } of announced) this.#host.announce(index, term, announcements);
    }
    this.reads.clear();
    this.#batch.reset();
    this.#firstDeadlineMs = Number.POSITIVE_INFINITY;
    return jobs.filter((job) => job.state === 'answered');
  }
}

/** The only member of a group cannot lose a reply to its own client. */
export function mayLoseReply(host: Pick<LeaderHost, 'isSoleMember' | 'node'>, job: Job): boolean {
  return !host.isSoleMember || job.node !== host.node;
}

function completeWrites({ jobs, index }: InflightBatch, from: number, to: number): void {
  for (let at = from; at < to; at++) {
    const job = jobs[at];
    if (job?.state === 'answered') job.complete(job.reply, index);
  }
}

function completeRead(job: Job): void {
  if (job.state === 'answered') job.complete(job.reply, job.appliedAt);
}
