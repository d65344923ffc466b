/**
 * Decides which blocked request is woken next. A request is blocked until a key changes (blocking commands, lock
 * queues), or until a cross-partition transaction releases it.
 *
 * Requests are woken one at a time, between evaluations, in the order of the key's queue, and only while the key meets
 * their condition (wake-round.ts). The cost of a change therefore depends on the requests that it serves and on the
 * number of different conditions, but not on the number of requests that go on waiting.
 *
 * Invariant: whatever may let a waiter continue begins a pass over its queue. That is a change or a flush of the key, a
 * swap of databases, the end of a transaction's lock or reservation, the lapse of a lock, or a departure from a lock's
 * queue.
 */
import { Deadlines } from '../../../base/time/deadlines.ts';
import { Queue } from '../../../base/queue.ts';
import type { Condition, KeyWaiter } from '../../../commands/framework/view.ts';
import { isCollection } from '../../../values/codec.ts';
import { type Grants, NO_GRANTS } from '../../../values/locks/grants.ts';
import { type Grant, Lock } from '../../../values/locks/lock.ts';
import { DATABASE_COUNT, LOCK_NAMESPACE, type Namespace } from '../../../values/value.ts';
import type { ChangeNeed, ReleaseNeed } from '../../evaluate/evaluation-interrupts.ts';
import type { Job } from '../../evaluate/job.ts';
import type { ResidentTable } from '../../evaluate/cache/resident.ts';
import { LOCK_GRACE_TIMEOUTS, PARKED_REQUESTS_MAX } from '../../limits.ts';
import { ALL_PARTICIPANTS, type KeyLock, type KeyLocks } from '../../records/key-locks.ts';
import type { KeyName } from '../../records/transaction-parts.ts';
import type { LeaderHost } from '../leader-host.ts';
import type { LeaderTime } from '../leader-time.ts';
import { LockOrder, type LockOrderParts } from '../locks/lock-order.ts';
import { type KeyQueue, Parked, type Waiter } from './parked.ts';
import { type JobHolder, TOO_MANY_WAITING, type WaitTable } from './wait-table.ts';
import { type KeyChecks, WakeRound } from './wake-round.ts';

interface KeyWaitsParts {
  readonly waitTable: WaitTable;
  readonly time: Pick<LeaderTime, 'now' | 'wakeAtTime'>;
  readonly residents: ResidentTable;
  readonly locks: KeyLocks;
  /** See Evaluator.check. */
  readonly check: (condition: Condition, name: KeyName) => number;
  readonly change: LockOrderParts['change'];
}

export class KeyWaits implements JobHolder, KeyChecks {
  readonly parked = new Parked((queue, waiter) => {
    this.#left(queue, waiter);
  });
  readonly lockOrder: LockOrder;
  readonly #host: LeaderHost;
  readonly #parts: KeyWaitsParts;
  /** The queues that are due for a pass, in the order of their changes. */
  readonly #changed = new Queue<KeyQueue>();
  /** For each of them: true if all its waiters must be woken. */
  readonly #wakesAll = new Map<KeyQueue, boolean>();
  #round: WakeRound | null = null;
  /** By partition time: the queues whose key will meet a condition without a change. */
  readonly #lapses = new Deadlines<KeyQueue>();
  /** No key can be reserved while the partition is locked, so these queues get another pass when it is unlocked. */
  readonly #behindPartitionLock = new Set<KeyQueue>();
  /** The grants of each lock at the last call of `takeNewHolders`, which returns only those that have changed since. */
  readonly #seenGrants = new WeakMap<KeyQueue, Grants>();
  /** The job that is being evaluated, or was evaluated last. */
  #job: Job | null = null;

  constructor(host: LeaderHost, parts: KeyWaitsParts) {
    this.#host = host;
    this.#parts = parts;
    this.lockOrder = new LockOrder(host, {
      parked: this.parked,
      time: parts.time,
      change: parts.change,
      residentLock: (key) => this.#residentLock(key),
      wake: (queue) => {
        this.#schedule(queue);
      },
    });
  }

  // -------------------------------------------------------------------------------------------------------------
  // Used by evaluations

  begin(job: Job | null): void {
    this.#job = job;
  }

  waiterCount(namespace: Namespace, key: string): number {
    return this.parked.waitersBefore(this.#job, namespace, key);
  }

  hasEarlierWaiter(key: string, lock: Lock | undefined, requester: string): boolean {
    return this.lockOrder.hasEarlier(this.#job, key, lock, requester);
  }

  withWaiters(key: string, lock: Lock): Lock {
    return this.lockOrder.withWaiters(key, lock);
  }

  firstWaiters(namespace: Namespace, key: string, countMax: number): readonly KeyWaiter[] {
    const waiters = this.parked.queueOf({ namespace, key })?.waiters.slice(0, countMax) ?? [];
    return waiters.map(({ condition, job }) => ({ condition, sinceMs: job.firstRunMs }));
  }

  isAllAwaited(): boolean {
    const { clock, commandTimeoutMs } = this.#host;
    return this.parked.isAllAwaitedBefore(this.#job, clock.monotonicMs() + commandTimeoutMs / 2);
  }

  get isTaking(): boolean {
    return this.#job?.isTaking ?? false;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Waking

  /** The requests that wait for the key will be woken, as far as it can serve them. */
  touched(name: KeyName): void {
    const queue = this.parked.count === 0 ? undefined : this.parked.queueOf(name);
    if (queue === undefined) return;
    if (queue === this.#round?.queue) this.#round.keyChanged();
    this.#schedule(queue);
  }

  #schedule(queue: KeyQueue, wakesAll = false): void {
    const scheduled = this.#wakesAll.get(queue);
    if (scheduled === undefined) this.#changed.push(queue);
    this.#wakesAll.set(queue, wakesAll || scheduled === true);
    this.#host.wake();
  }

  /** Wakes all requests that wait for a key of a database, because after SWAPDB its name may refer to another value. */
  databasesSwapped(): void {
    for (const queue of this.parked.queues()) if (queue.namespace < DATABASE_COUNT) this.#schedule(queue, true);
  }

  /** Readers in a consumer group must learn that their stream is gone. `bits` has one bit for each namespace. */
  databasesFlushed(bits: number): void {
    for (const queue of this.parked.queues()) {
      if (queue.namespace < DATABASE_COUNT && (bits & (1 << queue.namespace)) !== 0) this.#schedule(queue);
    }
  }

  /** A transaction has released the key. */
  released(name: KeyName): void {
    this.touched(name);
    if (name.namespace === LOCK_NAMESPACE) this.lockOrder.released(name.key);
    if (this.#behindPartitionLock.size !== 0 && !this.#parts.locks.isPartitionLocked) {
      for (const queue of this.#behindPartitionLock) this.#schedule(queue);
      this.#behindPartitionLock.clear();
    }
  }

  #left(queue: KeyQueue, waiter: Waiter): void {
    this.lockOrder.left(queue, waiter);
    if (queue.isEmpty) {
      this.#lapses.delete(queue);
      this.#behindPartitionLock.delete(queue);
    } else if (queue.namespace === LOCK_NAMESPACE) {
      // A request may wait only because this one came before it.
      this.#schedule(queue);
    }
  }

  /** Schedules a pass over the queues whose lock has lapsed, and sets the timer for the others. */
  runDue(): void {
    this.lockOrder.runDue();
    if (this.#lapses.nextMs === Number.POSITIVE_INFINITY) return;
    for (const queue of this.#lapses.takeDue(this.#host.time.now())) this.#schedule(queue);
    this.#parts.time.wakeAtTime(this.#lapses.nextMs);
  }

  /** The queue gets a pass at this partition time, or earlier. */
  #scheduleAt(queue: KeyQueue, atMs: number): void {
    if (atMs >= this.#lapses.get(queue)) return;
    this.#lapses.set(queue, atMs);
    this.#parts.time.wakeAtTime(atMs);
  }

  get hasWoken(): boolean {
    return this.#round !== null || this.#changed.length !== 0 || this.lockOrder.hasDue;
  }

  /** The next request to evaluate because its key has changed; undefined if there is none. */
  takeWoken(): Job | undefined {
    for (;;) {
      const job = this.#round?.next();
      if (job !== undefined) return job;
      this.#round = null;
      const queue = this.#changed.shift();
      if (queue === undefined) return undefined;
      this.#round = new WakeRound(queue, this, this.#wakesAll.get(queue) === true);
      this.#wakesAll.delete(queue);
    }
  }

  mayContinue(queue: KeyQueue, job: Job): boolean {
    // While a key is reserved for a blocked client, only steps of transactions and requests that take elements wait. If
    // pushes waited too, they would alternate with reservations, and each reservation would find only one element.
    return (this.#lockOf(queue)?.taker ?? null) === null || !(job.isTaking || job.isStep) || this.#isStream(queue);
  }

  mayServe(queue: KeyQueue, condition: Condition): boolean {
    // Nobody passes the first waiter of a lock. Its departure begins the next pass.
    if (condition.acquisition !== undefined && this.lockOrder.nextOf(queue)?.condition?.name !== condition.name)
      return false;
    // If a transaction is in the way, its release of the key begins the next pass.
    const lock = this.#lockOf(queue);
    if (lock !== undefined && (condition.takes || !lock.admits(null, false))) {
      // Overlapping readers would never release it.
      if (lock.writer === null && lock.readers !== null)
        lock.isClosedToReaders ||= this.#parts.check(condition, queue) === 0;
      return false;
    }
    const metAtMs = this.#parts.check(condition, queue);
    if (metAtMs !== 0) this.#scheduleAt(queue, metAtMs);
    return metAtMs === 0;
  }

  takeNewHolders(queue: KeyQueue): readonly Grant[] {
    const grants = this.#lockOf(queue) === undefined ? this.#residentLock(queue.key)?.grants : undefined;
    if (grants === undefined) return [];
    const seen = this.#seenGrants.get(queue) ?? NO_GRANTS;
    this.#seenGrants.set(queue, grants);
    return grants.changedSince(seen);
  }

  #residentLock(key: string): Lock | undefined {
    const value = this.#parts.residents.get(LOCK_NAMESPACE, key)?.value;
    return value instanceof Lock ? value : undefined;
  }

  #lockOf({ namespace, key }: KeyName): KeyLock | undefined {
    const { locks } = this.#parts;
    return locks.isEmpty ? undefined : locks.find(namespace, key);
  }

  /** Reading a stream removes nothing, so its readers need not wait for the client that has reserved it. */
  #isStream({ namespace, key }: KeyName): boolean {
    const value = this.#parts.residents.get(namespace, key)?.value;
    return value !== undefined && isCollection(value) && value.type === 'stream';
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
    this.#block(job, [name], time.now() + Math.ceil(leftMs));
  }

  awaitChange(job: Job, { keys, deadlineMs, metAtMs }: ChangeNeed): void {
    for (const queue of this.#block(job, keys, deadlineMs)) {
      this.#scheduleAt(queue, metAtMs);
      // If the request has waited at an earlier leader, `joined` may have moved it to the front, so it is checked
      // again.
      if (queue.namespace === LOCK_NAMESPACE && this.lockOrder.joined(job, queue) && job.waitedMs > 0)
        this.#schedule(queue);
      if (this.#parts.locks.isPartitionLocked) this.#behindPartitionLock.add(queue);
    }
  }

  /** Returns the queues of the keys; none if the job was refused. */
  #block(job: Job, keys: ChangeNeed['keys'], deadlineMs: number): readonly KeyQueue[] {
    const { waitTable } = this.#parts;
    if (!this.parked.isParked(job) && this.isFull) {
      waitTable.refuse(job, job.refusal(TOO_MANY_WAITING));
      return [];
    }
    const queues = this.parked.park(job, keys);
    waitTable.block(job, deadlineMs);
    waitTable.addHolder(job, this);
    return queues;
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
