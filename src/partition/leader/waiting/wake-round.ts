/**
 * One pass over the queue of a key that has changed. It returns the waiters that the key can serve, in the order of the
 * queue, and does not visit the others.
 *
 * The pass has a cursor for each condition in the queue. A condition is checked before each of its waiters is returned,
 * because an earlier waiter may have taken what was there. Once the check fails, the cursor is dropped with all waiters
 * behind it. A later change of the key begins another pass.
 */
import type { Condition } from '../../../commands/framework/view.ts';
import type { Job } from '../../evaluate/job.ts';
import { ANY_CHANGE, isBefore, type KeyQueue, type Waiter, waiterAfter } from './parked.ts';

/** The present state of the keys. */
export interface KeyChecks {
  /** False if the waiters with this condition would only have to wait again. */
  mayServe(queue: KeyQueue, condition: Condition): boolean;
  /** The same for one waiter without a condition. */
  mayContinue(queue: KeyQueue, job: Job): boolean;
  /**
   * Returns the lock's grants that are new since the last call, and possibly older ones. It returns none while a
   * transaction holds the key.
   */
  takeNewHolders(queue: KeyQueue): readonly { readonly owner: string }[];
}

interface Cursor {
  readonly waiters: readonly Waiter[];
  /** False if all of them are returned, whatever their condition. */
  readonly isChecked: boolean;
  last: Waiter | null;
}

export class WakeRound {
  readonly queue: KeyQueue;
  readonly #checks: KeyChecks;
  /** The cursor over the waiters without a condition, or over all. */
  readonly #unconditional: Cursor;
  /** Null if they must be built, from the start of the queue. */
  #cursors: Cursor[] | null;
  /** Owners that hold the lock and also wait for it. */
  readonly #holders = new Set<string>();
  #lastReturned: Waiter | null = null;

  /** With `wakesAll`, as after SWAPDB, every waiter is returned without a check of its condition. */
  constructor(queue: KeyQueue, checks: KeyChecks, wakesAll: boolean) {
    this.queue = queue;
    this.#checks = checks;
    const waiters = wakesAll ? queue.waiters : (queue.byCondition.get(ANY_CHANGE) ?? []);
    this.#unconditional = { waiters, isChecked: !wakesAll, last: null };
    this.#cursors = wakesAll ? [this.#unconditional] : null;
  }

  /**
   * The key has changed during the pass. A waiter without a condition, such as a push that waited for a transaction,
   * may have added something, and the waiters that were skipped come before the remaining ones.
   */
  keyChanged(): void {
    if (this.#unconditional.isChecked && this.#lastReturned?.condition === undefined) this.#cursors = null;
  }

  /** Undefined at the end of the pass. */
  next(): Job | undefined {
    this.#cursors ??= this.#openCursors();
    for (;;) {
      const first = firstOf(this.#cursors);
      if (first === null) return undefined;
      const { cursor, waiter } = first;
      const { condition, job } = waiter;
      if (cursor.isChecked && condition !== undefined && !this.#checks.mayServe(this.queue, condition)) {
        this.#cursors = this.#cursors.filter((other) => other !== cursor);
        continue;
      }
      cursor.last = waiter;
      // A suspended request keeps its position, but only the end of its suspension continues it.
      if (job.state !== 'blocked' && job.state !== 'ready') continue;
      if (cursor.isChecked && condition === undefined && !this.#checks.mayContinue(this.queue, job)) continue;
      this.#lastReturned = waiter;
      return job;
    }
  }

  #openCursors(): Cursor[] {
    const { queue } = this;
    const cursors = [this.#unconditional];
    for (const waiters of queue.byCondition.values()) {
      const condition = waiters[0]?.condition;
      if (condition !== undefined && this.#checks.mayServe(queue, condition))
        cursors.push({ waiters, isChecked: true, last: null });
    }
    for (const { owner } of queue.byOwner.size === 0 ? [] : this.#checks.takeNewHolders(queue)) {
      if (queue.byOwner.has(owner)) this.#holders.add(owner);
    }
    for (const owner of this.#holders) {
      const waiters = queue.byOwner.get(owner);
      if (waiters !== undefined) cursors.push({ waiters, isChecked: false, last: null });
    }
    return cursors;
  }
}

/** The cursor whose next waiter comes first in the queue; null if all are at their end. */
function firstOf(cursors: readonly Cursor[]): { readonly cursor: Cursor; readonly waiter: Waiter } | null {
  let first: ReturnType<typeof firstOf> = null;
  for (const cursor of cursors) {
    const waiter = waiterAfter(cursor.waiters, cursor.last);
    if (waiter !== undefined && (first === null || isBefore(waiter, first.waiter))) first = { cursor, waiter };
  }
  return first;
}
