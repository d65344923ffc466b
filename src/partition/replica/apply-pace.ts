/**
 * Coordinates when the appliers of a node hand batches to LevelDB. All waiting appliers do so in the same tick, and the
 * store combines their batches into one write.
 *
 * A write costs the same for one entry as for a hundred (two thread switches, a record in the write-ahead file), and
 * with many partitions each has few entries. So after a write all appliers pause together, and entries collect.
 */
import type { Clock, TimerHandle, Timers } from '../../base/platform.ts';
import { APPLY_PAUSE_MS } from '../limits.ts';

export class ApplyPace {
  readonly #clock: Clock;
  readonly #timers: Timers;
  /** Monotonic ms at which the pause after the last batch ends. */
  #endMs = Number.NEGATIVE_INFINITY;
  /** At most one function per applier. */
  readonly #waiting = new Set<() => void>();
  /** Set while an applier waits. */
  #timer: TimerHandle | null = null;

  constructor(clock: Clock, timers: Timers) {
    this.#clock = clock;
    this.#timers = timers;
  }

  /** A batch was written: the next pause begins. Appliers that wait already need not wait for it. */
  pause(): void {
    this.#endMs = this.#clock.monotonicMs() + APPLY_PAUSE_MS;
  }

  /** Calls `pump` now if the pause is over, otherwise once when it is. */
  soon(pump: () => void): void {
    const leftMs = this.#endMs - this.#clock.monotonicMs();
    if (leftMs <= 0) {
      pump();
      return;
    }
    this.#waiting.add(pump);
    this.#timer ??= this.#timers.after(leftMs, () => {
      this.#timer = null;
      const waiting = [...this.#waiting];
      this.#waiting.clear();
      for (const one of waiting) one();
    });
  }

  /** Removes a waiting applier. */
  leave(pump: () => void): void {
    if (!this.#waiting.delete(pump) || this.#waiting.size > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
  }
}
