/**
 * Notices that the node's thread was blocked, for example by a long step, a sync or SIGSTOP. Requests wait in the
 * sockets meanwhile, and nothing tells when they arrived. So they count as having arrived when the thread last ran,
 * until a Raft tick is on time again (evaluate/leases/lease-clocks.ts).
 */
import type { Clock } from '../../base/platform.ts';

/** A tick that is less late shows only that the node is busy. */
const LATE_MS = 200;

export class InputDelay {
  readonly #clock: Clock;
  readonly #gapMsMax: number;
  /** Monotonic ms of the last two ticks. */
  #lastMs = Number.POSITIVE_INFINITY;
  #previousMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, tickMs: number) {
    this.#clock = clock;
    this.#gapMsMax = tickMs + LATE_MS;
  }

  tick(): void {
    this.#previousMs = this.#lastMs;
    this.#lastMs = this.#clock.monotonicMs();
  }

  /** For how long a request that is read now may have waited in its socket, in whole ms. */
  get ms(): number {
    const wasLate = this.#lastMs - this.#previousMs > this.#gapMsMax;
    const ms = this.#clock.monotonicMs() - (wasLate ? this.#previousMs : this.#lastMs);
    return ms > this.#gapMsMax ? Math.ceil(ms) : 0;
  }
}
