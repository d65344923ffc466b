/**
 * Measures how long the log waits for the disk.
 *
 * The time until a callback runs includes the other work of the thread, so it is only an upper bound: a busy node would
 * seem to have a slow disk. The lower bound comes from a timer that repeats during a flush. The event loop polls for
 * finished writes between two runs of a timer, so a write that is pending at one run was not done at the previous one.
 *
 * Hot path (bench: compat/bench, SET): `began` and `ended` run for each flush.
 */
import type { Platform, TimerHandle } from '../../base/platform.ts';
import { thread } from '../../base/stalls.ts';
import type { RaftLog } from '../../storage/log/types.ts';

const CHECK_MS = 10;
/** One iteration of the event loop counts for at most this time, in ms, because some writes need several. */
const ITERATION_MS_MAX = 40;

/** Bounds of the duration of a sync. */
export interface SyncTime {
  readonly atLeastMs: number;
  readonly atMostMs: number;
}

export class SyncTimer {
  readonly #platform: Pick<Platform, 'clock' | 'timers'>;
  readonly #log: Pick<RaftLog, 'completedSteps'>;
  readonly #onLate: () => void;
  /** Null between flushes. */
  #timer: TimerHandle | null = null;
  #completedSteps = 0;
  /** When the pending write began, and when it was last found pending, in monotonic ms. */
  #beganMs = 0;
  #checkedMs = 0;
  /** The time up to the last check, which counts if the next one finds the write pending too. */
  #unconfirmedMs = 0;
  #pendingMs = 0;
  readonly #last = { atLeastMs: 0, atMostMs: 0 };
  #longest = { atLeastMs: 0, atMostMs: 0 };

  /** `onLate` is called when `isLate` becomes true. */
  constructor(platform: Pick<Platform, 'clock' | 'timers'>, log: Pick<RaftLog, 'completedSteps'>, onLate: () => void) {
    this.#platform = platform;
    this.#log = log;
    this.#onLate = onLate;
  }

  /** The disk has had the pending write for at least this time; 0 if there is none. */
  get pendingMs(): number {
    return this.#pendingMs;
  }

  get last(): SyncTime {
    return { ...this.#last };
  }

  /** True if the pending write, or the last one, has taken so long that nothing should wait for it without need. */
  get isLate(): boolean {
    return this.#pendingMs >= CHECK_MS || this.#last.atLeastMs >= CHECK_MS;
  }

  began(nowMs: number): void {
    this.#completedSteps = this.#log.completedSteps;
    this.#beganMs = nowMs;
    this.#checkedMs = nowMs;
    this.#unconfirmedMs = 0;
    this.#timer = this.#platform.timers.after(CHECK_MS, this.#check);
  }

  ended(): void {
    const last = this.#last;
    const longest = this.#longest;
    last.atLeastMs = this.#pendingMs;
    last.atMostMs = this.#platform.clock.monotonicMs() - this.#beganMs;
    // The lower bound omits the last interval between two checks, and the time after it.
    if (last.atLeastMs > 0) thread.observer?.syncedSlowly(Math.min(last.atMostMs, last.atLeastMs + 2 * CHECK_MS));
    longest.atLeastMs = Math.max(longest.atLeastMs, last.atLeastMs);
    longest.atMostMs = Math.max(longest.atMostMs, last.atMostMs);
    this.#timer?.cancel();
    this.#timer = null;
    this.#pendingMs = 0;
  }

  /** The longest sync since the previous call, including a pending one. The last completed sync always counts. */
  takeLongest(): SyncTime {
    const longest = this.#longest;
    const ageMs = this.#timer === null ? 0 : this.#platform.clock.monotonicMs() - this.#beganMs;
    this.#longest = { atLeastMs: 0, atMostMs: 0 };
    return {
      atLeastMs: Math.max(longest.atLeastMs, this.#last.atLeastMs, this.#pendingMs),
      atMostMs: Math.max(longest.atMostMs, this.#last.atMostMs, ageMs),
    };
  }

  readonly #check = (): void => {
    const { clock, timers } = this.#platform;
    const nowMs = clock.monotonicMs();
    // Each step of a long flush counts as a sync of its own.
    if (this.#log.completedSteps !== this.#completedSteps) {
      this.ended();
      this.began(nowMs);
      return;
    }
    this.#timer = timers.after(CHECK_MS, this.#check);
    const wasLate = this.isLate;
    this.#pendingMs += this.#unconfirmedMs;
    this.#unconfirmedMs = Math.min(nowMs - this.#checkedMs, ITERATION_MS_MAX);
    this.#checkedMs = nowMs;
    if (this.isLate !== wasLate) this.#onLate();
  };

  close(): void {
    this.#timer?.cancel();
  }
}
