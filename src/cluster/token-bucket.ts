/** Keeps bytes to a rate that may change at any time. It may go into debt, so a write of any size eventually passes. */
import type { Clock } from '../base/platform.ts';

/** Tokens are saved for this long, because waiting writes look for them only from time to time. */
const BURST_MS = 50;

export class TokenBucket {
  readonly #clock: Clock;
  readonly #bytesPerSecond: () => number;
  readonly #debtMsMax: number;
  #debtBytes = 0;
  #refilledMs = Number.NEGATIVE_INFINITY;

  /** The rate is positive, and may be Infinity. Debt beyond `debtMsMax` is forgiven. */
  constructor(clock: Clock, bytesPerSecond: () => number, debtMsMax = Number.POSITIVE_INFINITY) {
    this.#clock = clock;
    this.#bytesPerSecond = bytesPerSecond;
    this.#debtMsMax = debtMsMax;
  }

  /** The time until all bytes so far are paid for. */
  get debtMs(): number {
    return this.spend(0);
  }

  /** Returns the debt in ms, including the part that is forgiven. */
  spend(bytes: number): number {
    const [nowMs, bytesPerMs] = [this.#clock.monotonicMs(), this.#bytesPerSecond() / 1_000];
    if (!Number.isFinite(bytesPerMs)) return 0;
    const beforeMs = Math.min(this.#debtMsMax, this.#debtBytes / bytesPerMs) - (nowMs - this.#refilledMs);
    const debtMs = Math.max(-BURST_MS, beforeMs) + bytes / bytesPerMs;
    this.#debtBytes = debtMs * bytesPerMs;
    this.#refilledMs = nowMs;
    return Math.max(0, debtMs);
  }

  /** Spends the bytes unless there is a debt. False if the caller must ask again later. */
  trySpend(bytes: number): boolean {
    if (this.debtMs > 0) return false;
    this.spend(bytes);
    return true;
  }
}
