/**
 * Decides which blocked request is woken next. A request is blocked until a key changes (blocking commands, lock
 * queues), or until a cross-partition transaction releases it.
 *
 * Requests are woken one at a time, between evaluations, in the order of the key's queue: an earlier one may change the
 * key so that the next must go on waiting.
 */
import { Queue } from '../../base/queue.ts';
import { isCollection } from '../../values/codec.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import { DATABASE_COUNT, type Namespace } from '../../values/value.ts';
import type { ChangeNeed, ReleaseNeed } from '../evaluate/evaluation-interrupts.ts';
import type { Job } from '../evaluate/job.ts';
import type { ResidentTable } from '../evaluate/resident.ts';
import { LOCK_GRACE_TIMEOUTS, PARKED_REQUESTS_MAX } from '../limits.ts';
import { ALL_PARTICIPANTS, type KeyLocks } from '../records/key-locks.ts';
import type { KeyName } from '../records/transaction-parts.ts';
import type { LeaderHost } from './leader-host.ts';
import { Parked } from './parked.ts';
import { type JobHolder, TOO_MANY_WAITING, type WaitTable } from './wait-table.ts';

interface ChangedKey extends KeyName {
  /** The name may stand for another key now: its waiters must check again. */
  readonly isMoved?: true;
}

interface KeyWaitsParts {
  readonly waitTable: WaitTable;
  readonly residents: ResidentTable;
  readonly locks: KeyLocks;
  /** Called when a transaction has released a key. */
  readonly onRelease: () => void;
}

export class KeyWaits implements JobHolder {
  readonly parked = new Parked();
  readonly #host: LeaderHost;
  readonly #parts: KeyWaitsParts;
  /** The waiters of the first key are being woken. */
  readonly #changed = new Queue<ChangedKey>();
  /** Those of its waiters that are left; null before the first is woken. */
  #waking: Iterator<Job, undefined> | null = null;
  /** The job that is being evaluated, or was evaluated last. */
  #job: Job | null = null;

  constructor(host: LeaderHost, parts: KeyWaitsParts) {
    this.#host = host;
    this.#parts = parts;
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

  /** The requests that wait for the key will be woken. */
  touched(name: ChangedKey): void {
    if (this.parked.count === 0 || !this.parked.hasWaiters(name.namespace, name.key)) return;
    this.#changed.push(name);
    this.#host.wake();
  }

  /** All requests that wait for a key of a database will be woken, because the key may be another one now. */
  databasesSwapped(): void {
    for (const { namespace, key } of this.parked.keyNames()) {
      if (namespace < DATABASE_COUNT) this.touched({ namespace, key, isMoved: true });
    }
  }

  /** A transaction has released the key. */
  released(name: KeyName, isGrant = false): void {
    // Its type is not known if it has left memory since.
    const isUnknown = isGrant && this.#parts.residents.get(name.namespace, name.key) === undefined;
    this.touched(isUnknown ? { ...name, isMoved: true } : name);
    this.#parts.onRelease();
  }

  get hasWoken(): boolean {
    return this.#changed.length !== 0;
  }

  /** The next request to evaluate because its key has changed; undefined if there is none. */
  takeWoken(): Job | undefined {
    for (let name = this.#changed.first; name !== undefined; name = this.#changed.first) {
      this.#waking ??= this.parked.jobsOf(name.namespace, name.key).values();
      const job = this.#nextWaiter(name, this.#waking);
      if (job !== undefined) return job;
      this.#changed.shift();
      this.#waking = null;
    }
    return undefined;
  }

  #nextWaiter(name: ChangedKey, waiters: Iterator<Job, undefined>): Job | undefined {
    // An earlier request may have taken what the others wait for, and there may be very many of them.
    const type = this.#typeOf(name);
    if (name.isMoved !== true && !this.parked.isAnyAwaited(type)) return undefined;
    // Requests that only read a stream need not wait for those that take from it.
    if (type !== 'stream' && this.#isGranted(name)) return undefined;
    for (let job = waiters.next().value; job !== undefined; job = waiters.next().value) {
      // A suspended request keeps its position, but only the end of its suspension continues it.
      if (job.state !== 'blocked' && job.state !== 'ready') continue;
      if (name.isMoved === true || this.parked.isAwaited(job, type)) return job;
    }
    return undefined;
  }

  /**
   * True if a request holds the key's grant. The others are woken when it has taken its element or released the grant.
   */
  #isGranted({ namespace, key }: KeyName): boolean {
    const { locks } = this.#parts;
    return !locks.isEmpty && (locks.find(namespace, key)?.taker ?? null) !== null;
  }

  /** Type of the collection at a key that has just changed. */
  #typeOf({ namespace, key }: KeyName): CollectionType | null {
    const value = this.#parts.residents.get(namespace, key)?.value;
    return value !== undefined && isCollection(value) ? value.type : null;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Waiting

  /**
   * The job waits in the key's queue until its own deadline, and longer while long work makes progress. The grace
   * period is limited, because the work may be unrelated, and two transactions may wait for each other.
   */
  awaitRelease(job: Job, { name, isForAll }: ReleaseNeed): void {
    const { clock, graceUntilMs, commandTimeoutMs, time } = this.#host;
    const latestMs = job.deadlineMs + LOCK_GRACE_TIMEOUTS * commandTimeoutMs;
    const leftMs = Math.max(job.deadlineMs, Math.min(graceUntilMs, latestMs)) - clock.monotonicMs();
    if (leftMs <= 0) {
      this.#parts.waitTable.refuse(job, job.refusal('a transaction holds its keys'));
      return;
    }
    if (job.waitsForAll && !isForAll) this.finish(job);
    job.waitsForAll = isForAll;
    this.awaitChange(job, { keys: [name], deadlineMs: time.now() + Math.ceil(leftMs), type: null });
  }

  awaitChange(job: Job, { keys, deadlineMs, type }: Pick<ChangeNeed, 'keys' | 'deadlineMs' | 'type'>): void {
    const { waitTable } = this.#parts;
    if (!this.parked.isParked(job) && this.isFull) {
      waitTable.refuse(job, job.refusal(TOO_MANY_WAITING));
      return;
    }
    this.parked.park(job, keys, type);
    waitTable.block(job, deadlineMs);
    waitTable.addHolder(job, this);
  }

  /** True if no more requests may wait, for a key or behind others. */
  get isFull(): boolean {
    return this.parked.entryCount + this.#parts.waitTable.behindCount >= PARKED_REQUESTS_MAX;
  }

  /** Removes the job from its queues. */
  finish(job: Job): void {
    this.parked.unpark(job);
    if (!job.waitsForAll) return;
    // Requests behind it may continue.
    job.waitsForAll = false;
    this.released(ALL_PARTICIPANTS);
  }
}
