/**
 * Makes writes wait while the log is full, so that a pipeline slows down and gets no errors.
 *
 * Writes may overfill the log a little, and shorter ones further. So a bulk load stops before the writes that are
 * shorter than its own. Renewals and releases of locks may go furthest. A write that has had to wait continues only when
 * there is headroom for all kinds. Otherwise a flood of short writes would keep the longer ones out. Acquisitions of
 * locks do not wait for the rest of the queue.
 *
 * Hot path (bench: compat/bench, SET): `admits` runs once per write.
 */
import { tryAgain } from '../../resp/errors.ts';
import type { Job } from '../evaluate/job.ts';
import { FULLNESS_MAX, LONG_WRITE_BYTES } from '../limits.ts';
import type { LeaderHost } from './leader-host.ts';
import type { PendingAnswers } from './pending-answers.ts';
import type { Renewals } from './locks/renewals.ts';
import type { Scheduler, Task } from './scheduler.ts';
import type { JobHolder, WaitTable } from './waiting/wait-table.ts';

export const LOG_FULL = tryAgain('the log is full of writes that wait; nothing was applied');
/** Resumed requests are evaluated without yielding to the event loop, so their number in each tick is limited. */
const RESUMED_PER_TICK = 64;

interface HeadroomParts {
  readonly waitTable: WaitTable;
  readonly scheduler: Scheduler;
  readonly answers: PendingAnswers;
  readonly renewals: Renewals;
}

export class LogHeadroom implements JobHolder {
  readonly #host: LeaderHost;
  readonly #parts: HeadroomParts;
  /** In order of arrival. */
  readonly #waiting = new Set<Job>();
  /** Those of them that acquire a lock. */
  readonly #acquiring = new Set<Job>();
  #hasTask = false;

  constructor(host: LeaderHost, parts: HeadroomParts) {
    this.#host = host;
    this.#parts = parts;
  }

  /** True if a write that is not long (long-writes.ts) may be evaluated now. If not, it waits here. */
  admits(job: Job): boolean {
    const { answers, waitTable, scheduler } = this.#parts;
    if (!answers.isLogFull || this.#mayPass(job, answers.fullnessForShort)) return true;
    // A blocking command may have spent its time waiting for a key, so it gets a new deadline for this wait.
    if (job.waits !== 0) waitTable.extendDeadline(job);
    waitTable.suspend(job, LOG_FULL);
    waitTable.addHolder(job, this);
    this.#waiting.add(job);
    if (isAcquiring(job)) this.#acquiring.add(job);
    if (!this.#hasTask) scheduler.addFirst(this.#resumeAll());
    this.#hasTask = true;
    return false;
  }

  finish(job: Job): void {
    this.#waiting.delete(job);
    this.#acquiring.delete(job);
  }

  #mayPass(job: Job, fullness: number): boolean {
    if (fullness < 1 + (FULLNESS_MAX.shortest - 1) * shortnessOf(job)) return true;
    return fullness < FULLNESS_MAX.lease && this.#parts.renewals.isUrgent(job);
  }

  *#resumeAll(): Task {
    while (this.#waiting.size > 0) {
      if (this.#parts.answers.fullnessForShort < 1) {
        this.#resumeFirst(this.#waiting);
        this.#resumeFirst(this.#acquiring);
      } else this.#host.noteWaitForHeadroom();
      yield 'stalled';
    }
    this.#hasTask = false;
  }

  #resumeFirst(jobs: ReadonlySet<Job>): void {
    const { waitTable } = this.#parts;
    this.#host.noteProgress();
    let left = RESUMED_PER_TICK;
    for (const job of jobs) {
      if (left-- === 0) return;
      this.finish(job);
      if (!waitTable.isSuspended(job)) continue;
      waitTable.extendDeadline(job);
      waitTable.resume(job);
    }
  }
}

/** From 0 for a write that is almost long, to 1 for an empty one and for the acquisition of a lock. */
function shortnessOf(job: Job): number {
  return isAcquiring(job) ? 1 : 1 - Math.log1p(job.argumentBytes) / Math.log1p(LONG_WRITE_BYTES);
}

function isAcquiring({ call }: Job): boolean {
  return call?.command.lease?.verb === 'ACQUIRE';
}
