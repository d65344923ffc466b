/** Spaces large writes by a rate that keeps changing. Unlike snapshots/throttle.ts, it reserves no time in advance. */
export class Turns {
  #lastMs = Number.NEGATIVE_INFINITY;
  #lastBytes = 0;

  /** True until the last write is paid for at this rate. */
  isTaken(nowMs: number, bytesPerSecond: number): boolean {
    return nowMs < this.#lastMs + (1_000 * this.#lastBytes) / bytesPerSecond;
  }

  /** False if the caller must ask again later. */
  take(nowMs: number, bytesPerSecond: number, bytes: number): boolean {
    if (this.isTaken(nowMs, bytesPerSecond)) return false;
    this.#lastMs = nowMs;
    this.#lastBytes = bytes;
    return true;
  }
}
