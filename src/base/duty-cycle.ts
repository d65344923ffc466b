/**
 * Spreads background work over time. Work that merely yields to the event loop still takes a whole core, and delays a
 * request in each of the ticks that it needs. So a short slice is followed by a rest of several times its length.
 * This is for computation on the thread. Work that mostly waits for the disk uses background-pace.ts.
 */
import { isPauseDue, SLICE_MS, sleep } from './pause.ts';
import type { Platform } from './platform.ts';

const REST_MS = 2;
/** A slice is this share of the rest before it. A busy node rests for longer, and the work must keep up there too. */
const SLICE_PER_REST = 1 / 4;

export class DutyCycle {
  readonly #eventLoop: Pick<Platform, 'clock' | 'timers'> | undefined;
  #usedMs = 0;
  #sliceMs = SLICE_PER_REST * REST_MS;

  /** Without an event loop, the work never rests. */
  constructor(eventLoop?: Pick<Platform, 'clock' | 'timers'>) {
    this.#eventLoop = eventLoop;
  }

  /** Takes a short step within this call. Resolves after a rest if the step has used up the slice. */
  async run<T>(step: () => T): Promise<T> {
    if (this.#eventLoop === undefined) return step();
    const { clock, timers } = this.#eventLoop;
    const sinceMs = clock.monotonicMs() - this.#usedMs;
    const result = step();
    const endedMs = clock.monotonicMs();
    this.#usedMs = endedMs - sinceMs;
    if (!isPauseDue(clock, sinceMs, this.#sliceMs)) return result;
    await sleep({ timers }, REST_MS);
    this.#usedMs = 0;
    this.#sliceMs = Math.min(SLICE_MS, SLICE_PER_REST * (clock.monotonicMs() - endedMs));
    return result;
  }
}
