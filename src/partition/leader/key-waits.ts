/**
 * Requests that wait for keys at a partition's leader: for a key to change (blocking commands, lock queues), or for a
 * distributed transaction to release it. They are evaluated again when that happens, or when they time out.
 *
 * Invariants:
 * - Waiting requests are woken between evaluations only, one after the other, in the order of the queue: an earlier one
 *   may change the key so that the next must go on waiting.
 * - Evaluating any of them may end the leader state, or the wait of later ones.
 */
import { isCollection } from '../../values/codec.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import { DATABASE_COUNT, type Namespace } from '../../values/value.ts';
import type { KeyLocked, WaitForKeys } from '../evaluate/evaluation-interrupts.ts';
import type { Job } from '../evaluate/job.ts';
import { LOCK_GRACE_TIMEOUTS, PARKED_REQUESTS_MAX } from '../limits.ts';
import { ALL_PARTICIPANTS, type KeyName } from '../records/key-locks.ts';
import type { Expiries } from './expiries.ts';
import { refusalOf } from './job-refusals.ts';
import { Parked } from './parked.ts';
import type { SessionOrders } from './session-orders.ts';
import type { LeaderTime } from './leader-time.ts';
import type { LeaderState } from './leader-state.ts';
import type { LeaderHost } from './leader-host.ts';

interface Woken extends KeyName {
  /** The name may stand for another key now: its waiters must check again. */
  readonly isMoved?: true;
}

export class KeyWaits {
  readonly parked = new Parked();
  readonly #host: LeaderHost;
  readonly #leaderState: LeaderState;
  readonly #time: LeaderTime;
  readonly #sessionOrders: SessionOrders;
  readonly #expiries: Expiries;
  readonly #toWake: Woken[] = [];
  #isWaking = false;
  /** The job that is being evaluated, or was evaluated last. */
  #job: Job | null = null;

  constructor(
    host: LeaderHost,
    leaderState: LeaderState,
    around: { readonly time: LeaderTime; readonly sessionOrders: SessionOrders; readonly expiries: Expiries },
  ) {
    this.#host = host;
    this.#leaderState = leaderState;
    this.#time = around.time;
    this.#sessionOrders = around.sessionOrders;
    this.#expiries = around.expiries;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Used by evaluations

  begin(job: Job | null): void {
    this.#job = job;
  }

  waiterCount(namespace: Namespace, key: string): number {
    return this.parked.waitersBefore(this.#job, namespace, key);
  }

  isAllAwaited(): boolean {
    return this.parked.isAllAwaitedBefore(this.#job);
  }

  get isTaking(): boolean {
    return this.#job?.isTaking ?? false;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Waking

  /** The next `wake` wakes the requests that wait for the key. */
  touched(name: Woken): void {
    if (this.parked.count !== 0 && this.parked.hasWaiters(name.namespace, name.key)) this.#toWake.push(name);
  }

  /** The next `wake` wakes all requests that wait for a key of a database, because the key may be another one now. */
  databasesSwapped(): void {
    for (const { namespace, key } of this.parked.keyNames()) {
      if (namespace < DATABASE_COUNT) this.#toWake.push({ namespace, key, isMoved: true });
    }
  }

  /** A transaction has released the key. The deletion of expired keys may have waited for that, too. */
  released(name: KeyName, isGrant = false): void {
    const { residents } = this.#leaderState.view;
    // Its type is not known if it has left memory since.
    if (isGrant && residents.get(name.namespace, name.key) === undefined) this.touched({ ...name, isMoved: true });
    else this.touched(name);
    this.#expiries.takeUpHeld();
  }

  wake(): void {
    if (this.#isWaking || this.#toWake.length === 0) return;
    this.#isWaking = true;
    for (let next = this.#toWake.shift(); next !== undefined; next = this.#toWake.shift()) {
      for (const job of this.parked.jobsOf(next.namespace, next.key)) {
        // An earlier request of the queue may have ended the leader state or, through its session order, this job.
        if (this.#leaderState.isOver) break;
        // An earlier request may have taken what this one waits for, and there may be very many waiters.
        const type = this.#typeOf(next);
        if (next.isMoved !== true && !this.parked.isAnyAwaited(type)) break;
        // Requests that only read a stream need not wait for those that take from it.
        if (type !== 'stream' && this.#isGrant(next)) break;
        const isAwaited = next.isMoved === true || this.parked.isAwaited(job, type);
        if (isAwaited && this.parked.isParked(job) && !job.isCancelled) this.#leaderState.evaluate(job);
      }
    }
    this.#isWaking = false;
  }

  /**
   * True if a request holds the key's grant. The others are woken when it has taken its element or released the grant.
   */
  #isGrant({ namespace, key }: KeyName): boolean {
    const { locks } = this.#leaderState;
    return !locks.isEmpty && (locks.find(namespace, key)?.taker ?? null) !== null;
  }

  /** Type of the collection at a key that has just changed. */
  #typeOf({ namespace, key }: KeyName): CollectionType | null {
    const value = this.#leaderState.view.residents.get(namespace, key)?.value;
    return value !== undefined && isCollection(value) ? value.type : null;
  }

  /** Evaluates the requests that have timed out. */
  endDue(): void {
    if (this.parked.count === 0) return;
    for (const job of this.parked.due(this.#host.time.now())) {
      if (this.#leaderState.isOver) return;
      // An earlier request may have woken this one.
      if (this.parked.isParked(job)) this.#leaderState.evaluate(job);
    }
  }

  // -------------------------------------------------------------------------------------------------------------
  // Waiting

  /**
   * A distributed transaction holds a key: the job waits in the key's queue until its own deadline, and longer while
   * long work makes progress. The grace period is limited, because the work may be unrelated, and two transactions may
   * wait for each other.
   */
  awaitRelease(job: Job, wait: KeyLocked): void {
    const { clock, graceUntilMs, commandTimeoutMs } = this.#host;
    const latestMs = job.deadlineMs + LOCK_GRACE_TIMEOUTS * commandTimeoutMs;
    const leftMs = Math.max(job.deadlineMs, Math.min(graceUntilMs, latestMs)) - clock.monotonicMs();
    if (leftMs <= 0) {
      this.#leaderState.refuse(job, refusalOf(job, 'a transaction holds its keys'));
      this.wake();
      return;
    }
    job.lockWaits++;
    if (job.waitsForAll && !wait.isForAll) this.leave(job);
    job.waitsForAll = wait.isForAll;
    this.park(job, { keys: [wait], deadlineMs: this.#host.time.now() + Math.ceil(leftMs), type: null });
  }

  /** `deadlineMs`: partition time at which it is evaluated again even if no key changes. */
  park(job: Job, { keys, deadlineMs, type }: Pick<WaitForKeys, 'keys' | 'deadlineMs' | 'type'>): void {
    if (job.isCancelled) {
      this.#leaderState.finish(job);
      return;
    }
    if (!this.parked.isParked(job) && this.isFull) {
      this.#leaderState.refuse(job, refusalOf(job, 'too many requests are waiting'));
      return;
    }
    this.parked.park(job, keys, deadlineMs, type);
    this.#time.wakeAtTime(deadlineMs);
    this.#sessionOrders.hold(job.sessionOrder);
  }

  /** True if no request waits, for a key or behind others. */
  get isEmpty(): boolean {
    return this.parked.count + this.#sessionOrders.jobCount === 0;
  }

  /** True if no more requests may wait. */
  get isFull(): boolean {
    return this.parked.entryCount + this.#sessionOrders.jobCount >= PARKED_REQUESTS_MAX;
  }

  /** Ends the job's wait for a key, or for all prepared participants. False if it did not wait. */
  leave(job: Job): boolean {
    if (job.waitsForAll) {
      // Requests behind it may continue.
      job.waitsForAll = false;
      this.released(ALL_PARTICIPANTS);
      this.#host.wake();
    }
    return this.parked.unpark(job);
  }

  /** Removes all waiting requests and returns them. */
  clear(): readonly Job[] {
    this.#toWake.length = 0;
    return this.parked.clear();
  }
}
