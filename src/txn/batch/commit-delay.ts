/**
 * Delays the start of a batch, so that it gets more members (as `commit_delay` does in PostgreSQL).
 *
 * Clients usually send their next request soon after a reply. If a batch began as soon as the last one ended, they
 * would just miss it: they would form two batches that take turns, and pay for two commits. So after a shared commit,
 * the next batch waits until as many requests have arrived as were answered, but at most twice as long as that took.
 */
import type { TimerHandle, Timers } from '../../base/platform.ts';
import type { Evaluated } from '../evaluation/evaluate.ts';
import { MEMBERS_MAX, QUEUE_WAIT_MS } from './limits.ts';

export interface LastCommit {
  readonly answered: readonly Evaluated[];
  readonly ms: number;
}

/** True for several requests or a combined pipeline. Their commit is usually followed by another commit soon. */
export function expectsMore(requests: readonly Evaluated[]): boolean {
  return requests.length > 1 || requests[0]?.isCombined === true;
}

export class CommitDelay {
  #active: { readonly untilCount: number; readonly timer: TimerHandle; readonly start: () => void } | null = null;

  get isActive(): boolean {
    return this.#active !== null;
  }

  /** Calls `start` when the next batch should start, which may be at once. */
  begin(timers: Pick<Timers, 'after'>, last: LastCommit, waitingCount: number, start: () => void): void {
    const { answered } = last;
    const untilCount = Math.min(MEMBERS_MAX, waitingCount + answered.length);
    const ms = Math.floor(Math.min(2 * last.ms, QUEUE_WAIT_MS));
    if (!expectsMore(answered) || untilCount <= waitingCount || ms === 0) start();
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
