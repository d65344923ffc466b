/**
 * Bounds the range reads in the thread pool. The pool also syncs the log, in order of arrival, and the results of all
 * finished reads are processed in one tick. So hundreds of concurrent scans would delay both commits and heartbeats.
 */
import { Queue } from '../../base/queue.ts';

/** The entries that all running reads may ask for together. */
export const ENTRIES_MAX = 2_048;
/** A read counts as at least this many entries. */
const ENTRIES_MIN = 32;

export class ReadQueue {
  readonly #waiting = new Queue<() => void>();
  #entryCount = 0;

  /** Starts the read, in order of arrival, when there is room for it. */
  async run<T>(countMax: number, read: () => Promise<T>): Promise<T> {
    const count = Math.min(Math.max(countMax, ENTRIES_MIN), ENTRIES_MAX / 2);
    if (this.#entryCount < ENTRIES_MAX) this.#entryCount += count;
    else await this.#turn(count);
    try {
      return await read();
    } finally {
      this.#entryCount -= count;
      while (this.#entryCount < ENTRIES_MAX && this.#waiting.length > 0) this.#waiting.shift()?.();
    }
  }

  /** Resolves when the reads that wait now have started. */
  started(): Promise<void> {
    return this.run(0, () => Promise.resolve());
  }

  #turn(count: number): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(() => {
        this.#entryCount += count;
        resolve();
      });
    });
  }
}

/** All stores of a process share its thread pool. */
export const readQueue = new ReadQueue();
