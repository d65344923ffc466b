/**
 * The earliest partition time at which a request may have arrived that the leader has not read yet. Requests wait in
 * the sockets while the thread is blocked, and this clock lags until they have been read. It never goes back, and it
 * stands still during an evaluation.
 */
export class ArrivalClock {
  /** The time that it showed to the last evaluation. */
  shownMs = 0;
  /** The partition time of that evaluation. */
  #evaluatedMs = 0;
  readonly #inputDelayMs: () => number;

  constructor(inputDelayMs: () => number) {
    this.#inputDelayMs = inputDelayMs;
  }

  read(nowMs: number): number {
    if (nowMs <= this.#evaluatedMs) return Math.min(nowMs, this.shownMs);
    // An earlier leader may have seen any lease end that was over at the first evaluation of this one.
    return this.#evaluatedMs === 0 ? nowMs : Math.max(this.shownMs, nowMs - this.#inputDelayMs());
  }

  /** An evaluation begins. A clock that lags stays where it is, unless it `mayCatchUp`. */
  advance(nowMs: number, mayCatchUp: boolean): void {
    if (nowMs <= this.#evaluatedMs) return;
    if (mayCatchUp || this.shownMs === this.#evaluatedMs) this.shownMs = this.read(nowMs);
    this.#evaluatedMs = nowMs;
  }
}
