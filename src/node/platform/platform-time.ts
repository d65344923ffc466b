/** The real clock and timers. */
import { performance } from 'node:perf_hooks';
import type { Clock, TimerHandle, Timers } from '../../base/platform.ts';

/** A network disk takes about 1 ms to read a page, which the system counts as eight blocks. */
const BLOCK_READ_MS = 1 / 8;

export const nodeClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  workMs: () => {
    const { userCPUTime, systemCPUTime, fsRead } = process.resourceUsage();
    return (userCPUTime + systemCPUTime) / 1_000 + fsRead * BLOCK_READ_MS;
  },
};

export class NodeTimers implements Timers {
  #due: (() => void)[] = [];
  /** The callbacks of the tick whose end has begun. */
  #running: (() => void)[] | null = null;

  after(delayMs: number, callback: () => void): TimerHandle {
    // Node.js changes delays above 31 bits to 1 ms; no timer here needs weeks.
    const timeout = setTimeout(callback, Math.min(delayMs, 2 ** 31 - 1));
    return {
      cancel: () => {
        clearTimeout(timeout);
      },
    };
  }

  endOfTick(callback: () => void, mayJoin = false): void {
    if (mayJoin && this.#running !== null) {
      this.#running.push(callback);
      return;
    }
    this.#due.push(callback);
    if (this.#due.length === 1) setImmediate(this.#run);
  }

  readonly #run = (): void => {
    const due = this.#due;
    this.#due = [];
    this.#running = due;
    try {
      for (const callback of due) callback();
    } finally {
      this.#running = null;
    }
  };
}
