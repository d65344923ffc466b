/**
 * Delays the start of a batch, so that it gets more members (as `commit_delay` does in PostgreSQL).
 *
 * Clients usually send their next request soon after a reply. If a batch began as soon as the last one ended, they
 * would just miss it: they would form two batches that take turns, and pay for two commits. So after a large batch, the
 * next one waits until as many requests have arrived as were answered, but at most twice as long as that batch took.
 */
import type { TimerHandle, Timers } from '../../base/platform.ts';
import { COMMIT_DELAY_MEMBERS_MIN, COMMIT_DELAY_MS_MAX, MEMBERS_MAX } from './limits.ts';

export interface LastCommit {
  /** The requests that it has answered. */
  readonly count: number;
  /** One of them stood for a pipeline, which makes the batch large. */
  readonly hasCombined?: boolean;
  readonly ms: number;
}

export class CommitDelay {
  #active: { readonly untilCount: number; readonly timer: TimerHandle; readonly start: () => void } | null = null;

  get isActive(): boolean {
    return this.#active !== null;
  }

  /** Calls `start` when the next batch should start, which may be at once. */
  begin(timers: Pick<Timers, 'after'>, last: LastCommit, waitingCount: number, start: () => void): void {
    const untilCount = Math.min(MEMBERS_MAX, waitingCount + last.count);
    const ms = Math.floor(Math.min(2 * last.ms, COMMIT_DELAY_MS_MAX));
    const isLarge = last.count >= COMMIT_DELAY_MEMBERS_MIN || last.hasCombined === true;
    if (!isLarge || untilCount <= waitingCount || ms === 0) start();
    else this.#active = { untilCount, start, timer: timers.after(ms, () => this.noteWaiting(untilCount)) };
  }

  /** Ends the delay if enough requests wait. */
  noteWaiting(count: number): void {
    const active = this.#active;
    if (active === null || count < active.untilCount) return;
    this.#active = null;
    active.timer.cancel();
    active.start();
  }
}
