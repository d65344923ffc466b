/**
 * Limits the share of an event-loop tick that evaluations take. When a slice is used up, the node must first exchange
 * messages with other nodes. Requests that arrive meanwhile are deferred, in order, and nothing is evaluated before
 * them. The same holds while one evaluation spans ticks.
 */
import type { Clock } from '../../base/platform.ts';
import type { Job } from '../evaluate/job.ts';
import { PARKED_REQUESTS_MAX, SLICE_MS } from '../limits.ts';

export class Slices {
  readonly #clock: Clock;
  #deferred: Job[] = [];
  /** Measured time of evaluations in this slice, in ms. */
  #usedMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** True if a request must be deferred: others are already, or the time is used up. */
  get isUsedUp(): boolean {
    return this.#deferred.length !== 0 || this.#usedMs >= SLICE_MS;
  }

  get jobs(): readonly Job[] {
    return this.#deferred;
  }

  /** Everything is deferred until `next` is called. */
  block(): void {
    this.#usedMs = Number.POSITIVE_INFINITY;
  }

  get isBlocked(): boolean {
    return this.#usedMs === Number.POSITIVE_INFINITY;
  }

  /** Puts the jobs, in order, in front of the deferred ones, because they arrived earlier. */
  deferFirst(jobs: readonly Job[]): void {
    this.#deferred = [...jobs, ...this.#deferred];
  }

  /** Puts the job behind the deferred ones; false if there are too many. */
  defer(job: Job): boolean {
    if (this.#deferred.length >= PARKED_REQUESTS_MAX) return false;
    this.#deferred.push(job);
    return true;
  }

  /** An evaluation that began at this monotonic time has ended. */
  spend(startedMs: number): void {
    this.#usedMs += this.#clock.monotonicMs() - startedMs;
  }

  spendMs(ms: number): void {
    this.#usedMs += ms;
  }

  /**
   * Begins the next slice: starts deferred jobs while there is time. Jobs that are deferred meanwhile wait for a later
   * slice.
   */
  next(start: (job: Job) => void): void {
    this.#usedMs = 0;
    let left = this.#deferred.length;
    if (left === 0) return;
    const startedMs = this.#clock.monotonicMs();
    do {
      const job = this.#deferred.shift() as Job;
      if (!job.isCancelled) start(job);
      // The evaluation goes on in the next tick.
      if (this.isBlocked) return;
      left = Math.min(left - 1, this.#deferred.length);
    } while (left > 0 && this.#clock.monotonicMs() - startedMs < SLICE_MS);
    this.#usedMs = this.#clock.monotonicMs() - startedMs;
  }

  /** Removes and returns the jobs that have waited too long, in order. */
  remove(isLate: (job: Job) => boolean): readonly Job[] {
    if (!this.#deferred.some(isLate)) return [];
    const late = this.#deferred.filter(isLate);
    this.#deferred = this.#deferred.filter((job) => !isLate(job));
    return late;
  }

  clear(): readonly Job[] {
    return this.#deferred.splice(0);
  }
}
