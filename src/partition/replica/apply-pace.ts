/**
 * Coordinates when the appliers of a node hand batches to LevelDB. All waiting appliers do so in the same tick, and the
 * store combines their batches into one write.
 *
 * A write costs the same for one entry as for a hundred (two thread switches, a record in the write-ahead file), and
 * with many partitions each has few entries. So after a write all appliers pause together, and entries collect.
 *
 * Under heavy load the pause is extended, because each record of a large batch costs less
 * (records/changes/net-changes.ts). It is also extended once for each further applier that waits, because each has a
 * fixed cost for a batch. In all other cases the pause stays short, because a large batch delays requests.
 * Work that grows with the unapplied entries, such as a scan, prevents extensions by calling `hurry`.
 */
import type { Clock, TimerHandle, Timers } from '../../base/platform.ts';
import { APPLY_BATCH_BYTES_MAX, APPLY_EARLY_BYTES, APPLY_EXTENSION, APPLY_PAUSE_MS } from '../limits.ts';

export class ApplyPace {
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #mayCollect: () => boolean;
  /** Monotonic ms at which the pause after the last batch ends. */
  #endMs = Number.NEGATIVE_INFINITY;
  /** Monotonic ms until which no pause is extended. */
  #hurriedUntilMs = Number.NEGATIVE_INFINITY;
  /** At most one function per applier. */
  readonly #waiting = new Set<() => void>();
  /** Set while an applier waits. */
  #timer: TimerHandle | null = null;
  /** Bytes of the entries that have arrived during this pause, and their number when it was last extended. */
  #bytes = 0;
  #bytesAtExtension = 0;
  #extensions = 0;
  /** In the last batch. Entries are not decoded before they are applied, so their changes are estimated with it. */
  #changesPerByte = 0;

  /** `mayCollect`: false while pauses must not be extended. */
  constructor(clock: Clock, timers: Timers, mayCollect = (): boolean => true) {
    this.#clock = clock;
    this.#timers = timers;
    this.#mayCollect = mayCollect;
  }

  /** An entry has arrived at an applier. */
  added(bytes: number): void {
    this.#bytes += bytes;
  }

  /** A batch was written: the next pause begins. Appliers that wait already need not wait for it. */
  pause(changesPerByte = 0): void {
    if (changesPerByte > 0) this.#changesPerByte = changesPerByte;
    this.#endMs = this.#clock.monotonicMs() + APPLY_PAUSE_MS;
  }

  /** Keeps pauses short for a while. */
  hurry(): void {
    this.#hurriedUntilMs = this.#clock.monotonicMs() + APPLY_EXTENSION.hurriedMs;
  }

  /** Calls `pump` now if the pause is over or `queuedBytes` are too many, otherwise once when the pause ends. */
  soon(pump: () => void, queuedBytes = 0): void {
    if (queuedBytes >= APPLY_EARLY_BYTES && (queuedBytes >= APPLY_BATCH_BYTES_MAX || !this.#mayExtend())) {
      pump();
    } else if (this.#timer !== null) {
      this.#waiting.add(pump);
    } else {
      this.#begin(pump);
    }
  }

  #begin(pump: () => void): void {
    const leftMs = this.#endMs - this.#clock.monotonicMs();
    if (leftMs <= 0) {
      this.#bytes = 0;
      pump();
      return;
    }
    this.#waiting.add(pump);
    this.#bytesAtExtension = 0;
    this.#extensions = 0;
    this.#timer = this.#timers.after(leftMs, this.#ring);
  }

  readonly #ring = (): void => {
    const isBusy = (this.#bytes - this.#bytesAtExtension) * this.#changesPerByte >= APPLY_EXTENSION.changesMin;
    const hasManyWaiters = this.#waiting.size > 1 + this.#extensions;
    const isFull = this.#bytes >= APPLY_BATCH_BYTES_MAX || this.#extensions === APPLY_EXTENSION.countMax;
    if ((isBusy || hasManyWaiters) && !isFull && this.#mayExtend()) {
      this.#extensions++;
      this.#bytesAtExtension = this.#bytes;
      this.#timer = this.#timers.after(APPLY_PAUSE_MS, this.#ring);
      return;
    }
    this.#timer = null;
    this.#bytes = 0;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const one of waiting) one();
  };

  #mayExtend(): boolean {
    return this.#mayCollect() && this.#clock.monotonicMs() >= this.#hurriedUntilMs;
  }

  /** Removes a waiting applier. */
  leave(pump: () => void): void {
    if (!this.#waiting.delete(pump) || this.#waiting.size > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
    this.#bytes = 0;
  }
}
