/**
 * Makes background work yield to clients. While the cluster is busy, each step of such work is followed by a pause in
 * proportion to its duration. The pause is bounded, so the work never starves.
 */
import { sleep } from './pause.ts';
import type { Platform } from './platform.ts';

/** The length of a pause, as a multiple of the step before it. */
const PAUSE_FACTOR = 3;
const PAUSE_MS_MAX = 250;
/** The cluster counts as busy for this time after each report. */
const BUSY_MS = 1_000;

export class BackgroundPace {
  readonly #platform: Pick<Platform, 'clock' | 'timers'>;
  #busyUntilMs = Number.NEGATIVE_INFINITY;

  constructor(platform: Pick<Platform, 'clock' | 'timers'>) {
    this.#platform = platform;
  }

  /** Clients wait for admission, at this node or another one. */
  noteBusy(): void {
    this.#busyUntilMs = this.#platform.clock.monotonicMs() + BUSY_MS;
  }

  /** Begins a step. At its end, the returned function tells the length of the pause, in ms. */
  beginStep(): () => number {
    const { clock } = this.#platform;
    const startedMs = clock.monotonicMs();
    return () => {
      const nowMs = clock.monotonicMs();
      return nowMs < this.#busyUntilMs ? Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * (nowMs - startedMs)) : 0;
    };
  }

  /** Resolves with the result of the step after the pause. */
  async run<T>(step: () => Promise<T>): Promise<T> {
    const endStep = this.beginStep();
    const result = await step();
    const pauseMs = endStep();
    if (pauseMs > 0) await sleep(this.#platform, pauseMs);
    return result;
  }
}
