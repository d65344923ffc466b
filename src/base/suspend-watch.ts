/**
 * Notices that the machine was suspended, or stopped by its host. The monotonic clock (Linux: CLOCK_MONOTONIC) stands
 * still during that time, while the wall clock afterwards shows the present time. A wall clock that was set forward
 * looks the same. Code that relies on time measured by the monotonic clock asks here whether more time may have passed.
 */
import type { Clock } from './platform.ts';

/** A shorter suspension between two checks is not noticed, ms. */
const SUSPEND_MIN_MS = 250;

export class SuspendWatch {
  readonly #clock: Clock;
  /** Difference between wall clock and monotonic clock at the last check, ms. */
  #aheadMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#aheadMs = clock.wallMs() - clock.monotonicMs();
  }

  /** True if the machine may have been suspended since the last check. */
  wasSuspended(): boolean {
    const aheadMs = this.#clock.wallMs() - this.#clock.monotonicMs();
    const sleptMs = aheadMs - this.#aheadMs;
    this.#aheadMs = aheadMs;
    return sleptMs >= SUSPEND_MIN_MS;
  }
}
