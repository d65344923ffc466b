/**
 * Collects the scrub's checks of point reads (storage/data/point-reads.ts), and runs them together every few minutes.
 *
 * LevelDB compacts a table after about a hundred point reads have passed over it. Steady reads would therefore push
 * every flushed table through all levels at once, on all replicas. Collected reads do so rarely, and usually on one
 * node at a time.
 */
import type { Pacer } from '../../base/pacer.ts';
import type { Random, TimerHandle, Timers } from '../../base/platform.ts';
import { Queue } from '../../base/queue.ts';

/** The first check waits for a random time between this and twice as much. */
export const DEFERRED_MS = 120_000;
/** The shortest pause between two checks. */
const PAUSE_MS = 10;
/** The memory of all waiting checks. */
export const WAITING_BYTES_MAX = 4 * 1024 * 1024;
/** The memory of one check, without its keys. */
const CHECK_BYTES = 512;

interface Host {
  readonly timers: Timers;
  readonly random: Random;
  readonly pace: Pick<Pacer, 'beginStep'>;
}

interface Check {
  readonly keyBytes: number;
  /** It must not reject. */
  readonly run: () => Promise<void>;
}

export class DeferredReads {
  readonly #host: Host;
  readonly #waiting = new Queue<Check>();
  #waitingBytes = 0;
  /** Null while no check waits or runs. */
  #timer: TimerHandle | null = null;
  #running: Promise<void> = Promise.resolve();

  constructor(host: Host) {
    this.#host = host;
  }

  /** False if too many are waiting. The caller must then run the check itself. */
  add(check: Check): boolean {
    if (this.#waitingBytes >= WAITING_BYTES_MAX) return false;
    this.#waiting.push(check);
    this.#waitingBytes += CHECK_BYTES + check.keyBytes;
    if (this.#timer === null) this.#runAfter(Math.floor(DEFERRED_MS * (1 + this.#host.random.float())));
    return true;
  }

  /** Resolves when no check runs. The next round repeats those that were waiting. */
  close(): Promise<void> {
    this.#timer?.cancel();
    this.#waiting.clear();
    return this.#running;
  }

  #runAfter(delayMs: number): void {
    this.#timer = null;
    const check = this.#waiting.shift();
    if (check === undefined) return;
    this.#timer = this.#host.timers.after(delayMs, () => {
      this.#waitingBytes -= CHECK_BYTES + check.keyBytes;
      const endStep = this.#host.pace.beginStep();
      this.#running = check.run().then(() => this.#runAfter(Math.max(PAUSE_MS, endStep())));
    });
  }
}
