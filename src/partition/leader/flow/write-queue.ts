/**
 * Decides when a write may be evaluated. Writes wait here while the log is full (log-pressure.ts), so that a pipeline
 * slows down and gets no errors.
 *
 * Writes may overfill the log a little, and shorter ones further. So a bulk load stops before the writes that are
 * shorter than its own. Renewals and releases of locks may go furthest. A write that has waited continues only when
 * there is headroom for all kinds. Otherwise a flood of short writes would keep the longer ones out.
 * Acquisitions of locks continue as soon as a new one would pass, but only once until there is such headroom.
 *
 * Long writes go on one at a time, and only while few of their bytes are uncommitted, so that short writes pass.
 *
 * Hot path (bench: compat/bench, SET): `admits` runs once per write.
 */
import type { LogIndex } from '../../../base/ids.ts';
import { tryAgain } from '../../../resp/errors.ts';
import type { Job } from '../../evaluate/job.ts';
import { FULLNESS_MAX, LONG_UNCOMMITTED_BYTES, LONG_WRITE_BYTES, UNCOUNTED_ENTRY_BYTES } from '../../limits.ts';
import type { Evaluator } from '../evaluator.ts';
import { TaskQueue, whileSuspended } from '../job-tasks.ts';
import type { LeaderHost } from '../leader-host.ts';
import type { LongValues } from '../long-values.ts';
import type { PendingAnswers } from '../pending-answers.ts';
import type { Renewals } from '../locks/renewals.ts';
import type { Scheduler, Task } from '../scheduler.ts';
import type { JobHolder, WaitTable } from '../waiting/wait-table.ts';

const LOG_FULL = tryAgain('the log is full of writes that wait; nothing was applied');
/** Resumed requests are evaluated without yielding to the event loop, so their number in each tick is limited. */
const RESUMED_PER_TICK = 64;

interface WriteQueueParts {
  readonly waitTable: WaitTable;
  readonly scheduler: Scheduler;
  readonly answers: PendingAnswers;
  readonly renewals: Renewals;
  readonly evaluator: Pick<Evaluator, 'batch' | 'lastChangeIndex'>;
  readonly longValues: LongValues;
}

export class WriteQueue implements JobHolder {
  readonly #host: LeaderHost;
  readonly #parts: WriteQueueParts;
  /** Short writes, in order of arrival. */
  readonly #waiting = new Set<Job>();
  /** Those of them that acquire a lock. */
  readonly #acquiring = new Set<Job>();
  #hasTask = false;
  /** The long writes that have queued and are not finished, and the size of their arguments. */
  readonly #long = new Set<Job>();
  #longBytes = 0;
  readonly #longTurns: TaskQueue;
  /** The one long write that may be evaluated. If it has to wait again and another is admitted, it must queue again. */
  #admitted: Job | null = null;
  /** Evaluated long writes whose entries are not committed yet. */
  readonly #uncommitted: { readonly index: LogIndex; readonly bytes: number }[] = [];

  constructor(host: LeaderHost, parts: WriteQueueParts) {
    this.#host = host;
    this.#parts = parts;
    this.#longTurns = new TaskQueue(parts.scheduler);
  }

  /** True if the write may be evaluated now. If not, it waits or was refused. */
  admits(job: Job): boolean {
    const { waitTable, longValues } = this.#parts;
    const isLong = job.argumentBytes >= LONG_WRITE_BYTES;
    longValues.offerTo(job === this.#admitted ? job : null);
    if (isLong ? job === this.#admitted : this.#mayPass(job)) return true;
    if (isLong && !this.#tryHold(job)) {
      waitTable.refuse(job, LOG_FULL);
      return false;
    }
    // A blocking command may have spent its time waiting for a key, so it gets a new deadline for this wait.
    if (job.waits !== 0) waitTable.extendDeadline(job);
    waitTable.suspend(job, LOG_FULL);
    waitTable.addHolder(job, this);
    if (isLong) this.#longTurns.add(whileSuspended(waitTable, job, this.#admitLong(job)));
    else this.#addShort(job);
    return false;
  }

  /** The job was evaluated, or will not be. */
  finish(job: Job): void {
    this.#waiting.delete(job);
    this.#acquiring.delete(job);
    if (!this.#long.delete(job)) return;
    const { evaluator, longValues } = this.#parts;
    this.#longBytes -= job.argumentBytes;
    longValues.release(job);
    if (job !== this.#admitted) return;
    this.#admitted = null;
    longValues.offerTo(null);
    this.#uncommitted.push({ index: evaluator.lastChangeIndex, bytes: job.argumentBytes });
  }

  #mayPass(job: Job): boolean {
    const { answers, renewals } = this.#parts;
    if (!answers.isLogFull) return true;
    const fullness = answers.fullnessForShort;
    if (fullness < 1 + (FULLNESS_MAX.shortest - 1) * shortnessOf(job)) return true;
    return fullness < FULLNESS_MAX.lease && renewals.isUrgent(job);
  }

  #addShort(job: Job): void {
    this.#waiting.add(job);
    if (isAcquiring(job)) this.#acquiring.add(job);
    if (!this.#hasTask) this.#parts.scheduler.addFirst(this.#resumeAll());
    this.#hasTask = true;
  }

  *#resumeAll(): Task {
    let mayAcquire = true;
    while (this.#waiting.size > 0) {
      const fullness = this.#parts.answers.fullnessForShort;
      mayAcquire ||= fullness < 1;
      if (mayAcquire && fullness < FULLNESS_MAX.shortest && this.#acquiring.size > 0) {
        mayAcquire = fullness < 1;
        this.#resumeFirst(this.#acquiring);
      }
      if (fullness < 1) this.#resumeFirst(this.#waiting);
      else this.#host.pressure.noteWaitForHeadroom();
      yield 'stalled';
    }
    this.#hasTask = false;
  }

  #resumeFirst(jobs: ReadonlySet<Job>): void {
    let left = RESUMED_PER_TICK;
    for (const job of jobs) {
      if (left-- === 0) return;
      this.finish(job);
      if (this.#parts.waitTable.isSuspended(job)) this.#resume(job);
    }
  }

  /** The time spent waiting does not count. */
  #resume(job: Job): void {
    this.#host.noteProgress();
    this.#parts.waitTable.extendDeadline(job);
    this.#parts.waitTable.resume(job);
  }

  /**
   * Counts the job's arguments against the memory for waiting writes, and returns false if they do not fit. The limit
   * on the memory of clients is not enough, because it omits forwarded requests and those of disconnected clients.
   */
  #tryHold(job: Job): boolean {
    if (this.#long.has(job)) return true;
    const bytes = job.argumentBytes;
    const isTooMuch = this.#long.size > 0 && this.#longBytes + bytes > this.#host.budget.heldBytesMax;
    if (isTooMuch && bytes >= UNCOUNTED_ENTRY_BYTES) return false;
    this.#long.add(job);
    this.#longBytes += bytes;
    return true;
  }

  *#admitLong(job: Job): Task {
    const { answers, waitTable, longValues } = this.#parts;
    let refusal = longValues.diskRefusalOf(job);
    while (refusal === null && (answers.isLogFull || this.#uncommittedBytes() >= LONG_UNCOMMITTED_BYTES)) {
      yield this.#stall();
      refusal = longValues.diskRefusalOf(job);
    }
    if (refusal !== null) return waitTable.refuse(job, refusal);
    const memory = yield* longValues.prepare(job);
    while (answers.isLogFull) yield this.#stall();
    if (memory !== null) this.#parts.evaluator.batch.adopt(memory);
    this.#admitted = job;
    this.#resume(job);
  }

  #stall(): 'stalled' {
    this.#host.pressure.noteWaitForHeadroom();
    return 'stalled';
  }

  #uncommittedBytes(): number {
    const { commitIndex } = this.#host;
    while ((this.#uncommitted[0]?.index ?? Number.POSITIVE_INFINITY) <= commitIndex) this.#uncommitted.shift();
    return this.#uncommitted.reduce((sum, { bytes }) => sum + bytes, 0);
  }
}

/** From 0 for a write that is almost long, to 1 for an empty one and for the acquisition of a lock. */
function shortnessOf(job: Job): number {
  return isAcquiring(job) ? 1 : 1 - Math.log1p(job.argumentBytes) / Math.log1p(LONG_WRITE_BYTES);
}

function isAcquiring({ call }: Job): boolean {
  const verb = call?.command.lease?.verb;
  return verb === 'ACQUIRE' || verb === 'MACQUIRE';
}
