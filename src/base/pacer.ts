/**
 * Limits background work to a quarter of the time: its steps are followed by pauses in proportion to their duration.
 * Work that merely yielded to the event loop would still take a whole core, or the whole disk. A pause is bounded, so
 * the work never starves.
 */
import { SLICE_MS, sleep } from './pause.ts';
import type { Clock, Timers } from './platform.ts';

/** The length of a pause, as a multiple of the work before it. */
const PAUSE_FACTOR = 3;
/** Timers are too coarse for shorter pauses, so short steps share one. */
const PAUSE_MS_MIN = 2;
const PAUSE_MS_MAX = 250;
/** The cluster counts as busy for this time after each report. */
const BUSY_MS = 1_000;

interface EventLoop {
  readonly clock: Pick<Clock, 'monotonicMs' | 'isPauseDue'>;
  readonly timers: Pick<Timers, 'after'>;
}

export class Pacer {
  readonly #eventLoop: EventLoop;
  #pacedUntilMs: number;
  /** The pause that earlier steps owe. It is negative after a late timer, because work must keep up on a busy node. */
  #owedMs = 0;

  /** `always` is for work that delays requests even on a node with few of them. */
  constructor(eventLoop: EventLoop, when: 'always' | 'whileBusy') {
    this.#eventLoop = eventLoop;
    this.#pacedUntilMs = when === 'always' ? Number.POSITIVE_INFINITY : Number.NEGATIVE_INFINITY;
  }

  /** Clients wait for admission, at this node or another one. */
  noteBusy(): void {
    this.#pacedUntilMs = Math.max(this.#pacedUntilMs, this.#eventLoop.clock.monotonicMs() + BUSY_MS);
  }

  /** Begins a step. At its end, the returned function tells the length of the pause, in ms. */
  beginStep(): () => number {
    const { clock } = this.#eventLoop;
    const startedMs = clock.monotonicMs();
    return () => {
      const nowMs = clock.monotonicMs();
      if (nowMs >= this.#pacedUntilMs) return 0;
      this.#owedMs += PAUSE_FACTOR * (nowMs - startedMs);
      if (this.#owedMs < PAUSE_MS_MIN && clock.isPauseDue?.() !== true) return 0;
      const pauseMs = Math.min(PAUSE_MS_MAX, Math.max(PAUSE_MS_MIN, this.#owedMs));
      this.#owedMs = 0;
      return pauseMs;
    };
  }

  /** Starts the step within this call, and resolves with its result after the pause. */
  async run<T>(step: () => T | Promise<T>): Promise<T> {
    const { clock } = this.#eventLoop;
    const endStep = this.beginStep();
    const started = step();
    // An `await` would add the time of other microtasks to a synchronous step.
    const result = started instanceof Promise ? await started : started;
    const pauseMs = endStep();
    if (pauseMs === 0) return result;
    const dueMs = clock.monotonicMs() + pauseMs;
    await sleep(this.#eventLoop, pauseMs);
    this.#owedMs = Math.max(PAUSE_MS_MIN - PAUSE_FACTOR * SLICE_MS, this.#owedMs + dueMs - clock.monotonicMs());
    return result;
  }
}
