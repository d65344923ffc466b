/** Limits the bytes per second that several streams send together. */
import type { Platform } from '../../base/platform.ts';

/** After a pause, a burst of this many ms' worth of bytes may be sent at once. */
const BURST_MS = 100;

export class Throttle {
  readonly #platform: Pick<Platform, 'clock' | 'timers'>;
  readonly #bytesPerSecond: () => number;
  /** Monotonic ms at which the bytes so far are paid for. */
  #paidMs = Number.NEGATIVE_INFINITY;

  /** `bytesPerSecond`: 0 = no limit. */
  constructor(platform: Pick<Platform, 'clock' | 'timers'>, bytesPerSecond: () => number) {
    this.#platform = platform;
    this.#bytesPerSecond = bytesPerSecond;
  }

  /** Resolves when this many bytes may be sent. */
  async pass(bytes: number): Promise<void> {
    const rate = this.#bytesPerSecond();
    if (rate === 0) return;
    const { clock, timers } = this.#platform;
    const nowMs = clock.monotonicMs();
    this.#paidMs = Math.max(this.#paidMs, nowMs - BURST_MS) + (1_000 * bytes) / rate;
    const waitMs = this.#paidMs - nowMs;
    if (waitMs > 0) await new Promise<void>((resolve) => timers.after(waitMs, resolve));
  }
}
