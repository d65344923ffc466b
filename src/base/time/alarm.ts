/**
 * One timer for many deadlines. It rings at the earliest requested time. The owner then checks everything that may be
 * due, and requests the next time.
 *
 * So there is no cost without deadlines, and thousands of deadlines cost one timer. Rings are at least `gapMs` apart,
 * so that deadlines close to each other are checked together. A ring may come although its deadline is already settled.
 *
 * Hot path: `at` runs for requests; while an earlier ring is due it costs one comparison.
 */
import type { Clock, TimerHandle, Timers } from '../platform.ts';

export class Alarm {
  readonly #platform: { readonly clock: Clock; readonly timers: Timers };
  readonly #gapMs: number;
  readonly #ring: () => void;
  #timer: TimerHandle | null = null;
  /** Monotonic ms of the next ring; Infinity if there is none. */
  #atMs = Number.POSITIVE_INFINITY;
  #lastRingMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  /** `ring` is called from a timer, never from within `at`. */
  constructor(
    platform: { readonly clock: Clock; readonly timers: Timers },
    options: { readonly gapMs: number; readonly ring: () => void },
  ) {
    this.#platform = platform;
    this.#gapMs = options.gapMs;
    this.#ring = options.ring;
  }

  /**
   * Requests a ring at this monotonic time or, if that has passed, as soon as the gap allows. Infinity requests
   * nothing.
   */
  at(atMs: number): void {
    if (atMs >= this.#atMs || this.#isClosed) return;
    const { clock, timers } = this.#platform;
    const earliestMs = this.#lastRingMs + this.#gapMs;
    // A ring that the gap delays also covers this request.
    if (this.#atMs <= earliestMs) return;
    this.#timer?.cancel();
    this.#atMs = Math.max(atMs, earliestMs);
    this.#timer = timers.after(Math.max(0, Math.ceil(this.#atMs - clock.monotonicMs())), this.#rings);
  }

  readonly #rings = (): void => {
    if (this.#isClosed) return;
    this.#timer = null;
    this.#atMs = Number.POSITIVE_INFINITY;
    this.#lastRingMs = this.#platform.clock.monotonicMs();
    this.#ring();
  };

  /** Withdraws all requests so far. */
  cancel(): void {
    this.#timer?.cancel();
    this.#atMs = Number.POSITIVE_INFINITY;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }
}
