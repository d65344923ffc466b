/**
 * The clock of the leader state. Evaluations that neither set nor show a time share one timestamp, for a tick or for
 * TIME_HELD_MS. The others read the clock, so that no expiry counts from before its command arrived. Waiting requests
 * ask to be woken at their time.
 *
 * Hot path (bench: compat/bench, GET and SET): the clock is read once a tick, and `wakeAt` is one comparison, since an
 * earlier wake-up has nearly always been requested.
 */
import { TIME_HELD_MS } from '../limits.ts';
import type { LeaderHost } from './leader-host.ts';

export class LeaderTime {
  readonly #host: LeaderHost;
  /** Partition time of the present evaluations; 0 = not read yet. */
  #nowMs = 0;
  /** By how much the wall clock is ahead of `#nowMs`, ms; null = not measured yet. */
  #wallAheadMs: number | null = null;
  /** Monotonic ms of the earliest call of `runDue` that was asked for. */
  #wakeAtMs = Number.POSITIVE_INFINITY;
  #isRunningDue = false;

  constructor(host: LeaderHost) {
    this.#host = host;
  }

  /** Partition time at which the present evaluation happens, in ms. */
  now(): number {
    if (this.#nowMs === 0) {
      this.#wallAheadMs = null;
      this.#nowMs = this.#host.time.now();
      // The time is valid for this tick. Where answers leave at once, without a tick, it is valid for TIME_HELD_MS, so
      // that the clock is read less often.
      if (!this.#host.isSoleMember && !this.#host.isLeaseValid) this.#host.wake();
      else this.wakeAt(this.#host.clock.monotonicMs() + TIME_HELD_MS);
    }
    return this.#nowMs;
  }

  /** By how much wall clocks are ahead of partition time, in ms: for times that clients name or see. */
  get wallAheadMs(): number {
    this.#wallAheadMs ??= this.#host.wallTime.aheadMs();
    return this.#wallAheadMs;
  }

  get inputDelayMs(): number {
    return this.#host.time.inputDelay.ms;
  }

  /** Partition time, read from the clock now. */
  renewed(): number {
    this.#nowMs = 0;
    return this.now();
  }

  /** The next evaluation reads the clock again. */
  pass(): void {
    this.#nowMs = 0;
  }

  /** Asks for `runDue` at this monotonic time (ms). */
  wakeAt(atMs: number): void {
    if (atMs >= this.#wakeAtMs) return;
    this.#wakeAtMs = atMs;
    if (!this.#isRunningDue) this.#host.wakeAt(atMs);
  }

  /** Asks for `runDue` when the partition's clock is expected to reach this partition time (ms). */
  wakeAtTime(timeMs: number): void {
    const { clock, time } = this.#host;
    this.wakeAt(clock.monotonicMs() + Math.max(0, timeMs - time.now()));
  }

  /** Begins a run of due work. All remaining work must request its wake-up again before `endDue`. */
  beginDue(): void {
    this.#nowMs = 0;
    this.#wakeAtMs = Number.POSITIVE_INFINITY;
    this.#isRunningDue = true;
  }

  /** Returns when it must run next (monotonic ms), Infinity if nothing is scheduled. */
  endDue(): number {
    this.#isRunningDue = false;
    return this.#wakeAtMs;
  }
}
