/** Waits that end after a time limit. */
import { rethrowIfBug } from '../assert.ts';
import type { Timers } from '../platform.ts';

/** The outcome of `work`, or `late` after `ms`. The work then goes on, but only its bugs are reported. */
export function within<T, const Late>(
  timers: Pick<Timers, 'after'>,
  ms: number,
  work: Promise<T>,
  late: Late,
): Promise<T | Late> {
  return new Promise((resolve, reject) => {
    const timer = timers.after(ms, () => {
      resolve(late);
      void work.catch(rethrowIfBug);
    });
    void work.finally(() => timer.cancel()).then(resolve, reject);
  });
}

/** Callers that wait for the same event, each with its own time limit. */
export class Waiters {
  readonly #waiting = new Set<() => void>();

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  /** Resolves with true at the next `wakeAll`, or with false after `ms`. */
  wait(timers: Pick<Timers, 'after'>, ms: number): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const wake = (): void => resolve(true);
    this.#waiting.add(wake);
    return within(timers, ms, promise, false).finally(() => this.#waiting.delete(wake));
  }

  wakeAll(): void {
    for (const wake of this.#waiting) wake();
  }
}
