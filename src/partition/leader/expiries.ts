/**
 * Deletes expired keys and elements at a partition's leader. The deletion is logged when a request finds
 * the key expired, or shortly after its expiry.
 *
 * Invariant: only keys in memory are deleted here. So nothing is read outside of an evaluation, where a long value or a
 * damaged record could not be handled. Keys that have left memory are deleted by the sweeper (sweeper.ts). A key that a
 * flush has removed may still be in the heap; it is skipped.
 */
import type { LogIndex } from '../../base/ids.ts';
import { isCollection } from '../../values/codec.ts';
import type { Namespace } from '../../values/value.ts';
import type { EvaluationView } from '../evaluate/evaluation-view.ts';
import type { ResidentKey } from '../evaluate/resident-key.ts';
import { EXPIRED_PER_CYCLE_MAX } from '../limits.ts';
import type { Evaluator } from './evaluator.ts';
import { ExpiryHeap } from './expiry-heap.ts';
import type { LeaderHost } from './leader-host.ts';
import type { LeaderTime } from './leader-time.ts';

/** Pause before elements of a key are looked at again, in ms. */
const BACKED_UP_PAUSE_MS = 100;

export class Expiries {
  readonly #host: LeaderHost;
  readonly #evaluator: Evaluator;
  readonly #time: LeaderTime;
  readonly #heap: ExpiryHeap;

  constructor(host: LeaderHost, evaluator: Evaluator, time: LeaderTime) {
    this.#host = host;
    this.#evaluator = evaluator;
    this.#time = time;
    const { residents } = evaluator.view;
    this.#heap = new ExpiryHeap((resident) => residents.get(resident.namespace, resident.key) === resident);
  }

  /** The key was given an expiry earlier than its scheduled one. */
  schedule(resident: ResidentKey): void {
    const { nextMs } = this.#heap;
    this.#heap.add(resident);
    if (this.#heap.nextMs < nextMs) this.#time.wakeAtTime(this.#heap.nextMs);
  }

  /** A transaction has released keys: expired ones among them can be deleted. */
  takeUpHeld(): void {
    if (this.#heap.takeUpHeld()) this.#time.wakeAtTime(this.#heap.nextMs);
  }

  /**
   * A failed command within EXEC or a script was undone, and with it the deletion of keys that it found expired:
   * deletes them again.
   */
  deleteAgain(): void {
    const { view } = this.#evaluator;
    view.countsLookups = false;
    this.#deleteEach([...view.expired]);
  }

  /**
   * A failed evaluation was undone, but its error may reveal that keys have expired. Logs their deletion before the
   * error leaves, so that no later leader shows them again. Returns the index of that entry; 0 if the evaluation found
   * no expired key.
   */
  deleteSeen(): LogIndex {
    const { view } = this.#evaluator;
    const { expired } = view;
    const { own } = view.participants;
    if (expired.length === 0) return 0;
    view.expired = [];
    this.#evaluator.beginInBackground();
    view.participants.own = own;
    this.#deleteEach(expired);
    const index = view.reads.evaluatedIndex;
    if (view.hasChanged) this.#evaluator.keepChanges();
    return index;
  }

  #deleteEach(expired: EvaluationView['expired']): void {
    const { view } = this.#evaluator;
    for (const { namespace, key } of expired)
      if (view.residents.get(namespace, key) !== undefined) view.peek(namespace, key);
  }

  /** Deletes the keys and elements that have expired, and asks to be woken for the next. */
  runDue(): void {
    if (this.#heap.nextMs <= this.#host.time.now()) this.#deleteDue();
    this.#time.wakeAtTime(this.#heap.nextMs);
  }

  #deleteDue(): void {
    const { view } = this.#evaluator;
    const { locks } = view.participants;
    this.#evaluator.beginInBackground();
    for (let count = 0; count < EXPIRED_PER_CYCLE_MAX; ) {
      const resident = this.#heap.takeDue(view.nowMs);
      if (resident === undefined) break;
      const before = elementCount(resident);
      if (locks.exclusiveHolder !== null || resident.lock?.admits(null, true) === false) this.#heap.hold(resident);
      // Any number of elements may have expired at once: while the log is full, they wait.
      else if (this.#host.isBackedUp && before > 0) this.#heap.add(resident, view.nowMs + BACKED_UP_PAUSE_MS);
      else view.peek(resident.namespace, resident.key);
      count += resident.value === undefined ? 1 : Math.max(1, before - elementCount(resident));
    }
    if (view.hasChanged) this.#evaluator.keepChanges();
  }

  /** Average time to live of a namespace's keys, in ms, from an even sample of those in memory. */
  averageTtlMs(namespace: Namespace, nowMs: number): number {
    return this.#heap.averageTtlMs(namespace, nowMs);
  }

  /** Removes keys that have left memory from the heap, once they are the majority. */
  compact(residentCount: number): void {
    this.#heap.compact(residentCount);
  }

  clear(): void {
    this.#heap.clear();
  }
}

function elementCount({ value }: ResidentKey): number {
  return value !== undefined && isCollection(value) ? value.count : 0;
}
