/**
 * The order of the requests that wait for a lock or a semaphore, and how it survives a change of leader.
 *
 * The queue is in the leader's memory (parked.ts), so waiting costs no round of replication. Shortly after a queue has
 * changed, the leader copies the ids of its first waiters into the lock's record. The nodes of the clients repeat their
 * requests at the next leader, but in any order, and a release may arrive before them. So that leader keeps a *place*
 * for each id in the record: it stands in the queue for its absent waiter, until a request of that owner takes it or
 * PLACE_KEPT_MS have passed. A place is also kept if the link to a waiter's node breaks, or if a waiter gets a
 * temporary error: errors are not logged, so its node repeats the request if a failover loses the reply.
 *
 * Invariants:
 * - A request gets a new grant only if no waiter or place is before it. Its position follows from the time at which it
 *   began. A coordinator applies the same rule to the queue that it has fetched (txn/lock-places.ts). A MACQUIRE
 *   that waits for another lock does not count while it gives way (giving-way.ts).
 * - A place counts only while its id is in the record. A grant removes the id in the same write.
 * - During the first PLACE_KEPT_MS of a term, the leader notes a key in `#places` before it writes the queue of that
 *   key. So the queue in the record of any other key is that of an earlier leader.
 */
import { Deadlines } from '../../../base/time/deadlines.ts';
import type { View } from '../../../commands/framework/view.ts';
import { KEEPS_PLACE } from '../../../commands/locks/grants.ts';
import { findLock, putLock } from '../../../commands/locks/lock-tokens.ts';
import { type Lock, QUEUE_MAX, waiterId } from '../../../values/locks/lock.ts';
import { LOCK_NAMESPACE } from '../../../values/value.ts';
import type { Job } from '../../evaluate/job.ts';
import { PLACE_KEPT_MS, QUEUE_COPY_DELAY_MS } from '../../limits.ts';
import type { LeaderHost } from '../leader-host.ts';
import type { LeaderTime } from '../leader-time.ts';
import { arrivalOf, isBefore, type KeyQueue, type Parked, type Position, type Waiter } from '../waiting/parked.ts';
import { givesWay, nextChangeMs } from './giving-way.ts';

interface Place extends Position {
  readonly waiterId: number;
  /** Partition time. */
  readonly untilMs: number;
}

interface KeptPlaces {
  /** In the order of the queue. */
  places: readonly Place[];
  /** The record's queue when `places` was last filtered by it, so that an unchanged queue is not searched again. */
  recorded: readonly number[] | null;
}

export interface LockOrderParts {
  readonly parked: Parked;
  readonly time: Pick<LeaderTime, 'now' | 'wakeAtTime'>;
  /** The record, if it is in memory. */
  readonly residentLock: (key: string) => Lock | undefined;
  /** See Evaluator.changeInBackground. */
  readonly change: (change: (view: View) => void) => boolean;
  /** Begins a pass over the queue. */
  readonly wake: (queue: KeyQueue) => void;
}

const NO_PLACES: readonly Place[] = [];

export class LockOrder {
  readonly #host: Pick<LeaderHost, 'time' | 'wake'>;
  readonly #parts: LockOrderParts;
  /** Partition time until which the places of earlier leaders are kept. */
  readonly #inheritedUntilMs: number;
  readonly #places = new Map<string, KeptPlaces>();
  /** For each key, the partition time at which its queue is next copied to the record, or one of its places expires. */
  readonly #copies = new Deadlines<string>();
  readonly #due = new Set<string>();
  /** Keys whose last copy has failed. */
  readonly #overdue = new Set<string>();

  constructor(host: Pick<LeaderHost, 'time' | 'wake'>, parts: LockOrderParts) {
    this.#host = host;
    this.#parts = parts;
    this.#inheritedUntilMs = host.time.now() + PLACE_KEPT_MS;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Whose turn it is

  /** See View.hasEarlierWaiter. Hot path: without waiters, it compares two numbers. */
  hasEarlier(job: Job | null, key: string, lock: Lock | undefined, requester: string): boolean {
    const queue = this.#queueOf(key);
    if (queue === undefined && (lock === undefined || lock.queue.length === 0)) return false;
    // The record lists waiters, but none waits here. The copy removes them from the record unless they return.
    if (queue === undefined) this.#copySoon(key);
    const places = this.#placesOf(key, lock);
    const id = places.length === 0 ? null : waiterId(requester);
    const first = queue && this.#firstAcquirer(queue);
    const own =
      places.find((place) => place.waiterId === id) ??
      (queue && this.#parts.parked.waiterOf(job, queue)) ??
      (first !== undefined && keepsPlaceFor(first, requester) ? first : arrivalOf(job));
    return [places[0], first].some((other) => other !== undefined && isBefore(other, own));
  }

  /**
   * Returns the lock with its current waiters, which the record may lack. The coordinator of a cross-partition
   * transaction needs them to keep their order, and may write them back with the lock.
   */
  withWaiters(key: string, lock: Lock): Lock {
    const queue = this.#queueOf(key);
    if (queue === undefined && lock.queue.length === 0) return lock;
    const places = this.#placesOf(key, lock);
    const all: (Place | Waiter)[] = [...places];
    for (const waiter of queue?.waiters ?? []) {
      if (all.length === places.length + QUEUE_MAX) break;
      if (waiter.waiterId !== null && !this.#givesWay(waiter)) all.push(waiter);
    }
    const ids = [...new Set(all.sort(byPosition).flatMap((one) => one.waiterId ?? []))].slice(0, QUEUE_MAX);
    if (ids.length === lock.queue.length && ids.every((id, i) => id === lock.queue[i])) return lock;
    this.#keep(key, places);
    return lock.with(lock.grants, ids);
  }

  /** The first waiter that wants to acquire the lock. Others, such as a RELEASE, only wait for a transaction to end. */
  #firstAcquirer(queue: KeyQueue): Waiter | undefined {
    return queue.waiters.find((waiter) => waiter.waiterId !== null && !this.#givesWay(waiter));
  }

  #givesWay({ condition, job }: Waiter): boolean {
    return condition?.name === KEEPS_PLACE && givesWay(job.firstRunMs, this.#parts.time.now());
  }

  #queueOf(key: string): KeyQueue | undefined {
    const { parked } = this.#parts;
    const queue = parked.count === 0 ? undefined : parked.queueOf({ namespace: LOCK_NAMESPACE, key });
    return queue?.waiters.length === 0 ? undefined : queue;
  }

  /** The only waiter that may get a new grant; undefined if it is the turn of an absent one. */
  nextOf(queue: KeyQueue): Waiter | undefined {
    const first = this.#firstAcquirer(queue);
    const [place] = this.#placesOf(queue.key, this.#parts.residentLock(queue.key));
    if (first === undefined || place === undefined) return first;
    return place.waiterId === first.waiterId || isBefore(first, place) ? first : undefined;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Places

  /**
   * Registers a blocked job as a waiter for the lock, and moves it to the place that was kept for its owner, if there
   * is one. Returns false if it is already registered, or is an observer.
   */
  joined(job: Job, queue: KeyQueue): boolean {
    const { parked, residentLock } = this.#parts;
    const waiter = parked.waiterOf(job, queue);
    if (waiter?.condition?.name === KEEPS_PLACE) {
      this.#copyAtNextChange(queue.key, waiter);
      if (this.#givesWay(waiter)) this.#parts.wake(queue);
    }
    if (waiter?.waiterId !== null || queue.isObserver(job)) return false;
    const id = waiterId(waiter.condition?.acquisition?.requester ?? '');
    waiter.waiterId = id;
    this.#copySoon(queue.key);
    const places = this.#placesOf(queue.key, residentLock(queue.key));
    const own = places.find((place) => place.waiterId === id);
    if (own !== undefined) {
      this.#keep(
        queue.key,
        places.filter((place) => place !== own),
      );
      parked.move(waiter, queue, own);
    } else if (waiter.condition?.name === KEEPS_PLACE && residentLock(queue.key)?.queue[0] === id) {
      // It follows a step that has just left the head of the queue. Its age would put it behind inherited waiters.
      const [head = waiter] = queue.waiters;
      if (!this.#givesWay(head)) parked.move(waiter, queue, { sinceMs: head.sinceMs, number: head.number - 1 });
    }
    return true;
  }

  left(queue: KeyQueue, waiter: Waiter): void {
    const { key } = queue;
    const { job, waiterId: id, condition, sinceMs, number } = waiter;
    if (id === null) return;
    this.#copySoon(key);
    if (!job.mayBeRepeated) return;
    const lock = this.#parts.residentLock(key);
    const places = this.#placesOf(key, lock);
    if (lock?.queue.includes(id) === false || places.length >= QUEUE_MAX) return;
    if (places.some((place) => place.waiterId === id)) return;
    // The client may have repeated its request already, as through another node before this leader noticed a broken
    // link. The repeated request then inherits the position, and no place needs to be kept.
    const [again] = (condition?.owner === undefined ? undefined : queue.byOwner.get(condition.owner)) ?? [];
    if (again !== undefined) {
      if (isBefore(waiter, again)) this.#parts.parked.move(again, queue, waiter);
      return;
    }
    const untilMs = this.#host.time.now() + PLACE_KEPT_MS;
    this.#keep(key, [...places, { waiterId: id, sinceMs, number, untilMs }].sort(byPosition));
  }

  #keep(key: string, places: readonly Place[]): void {
    this.#places.set(key, { places, recorded: null });
    this.#copySoon(key);
  }

  /**
   * Returns the places that have not expired. If `lock` is given, it also drops those that the record no longer lists,
   * because their owners have got the lock.
   */
  #placesOf(key: string, lock: Lock | undefined): readonly Place[] {
    if (this.#places.size === 0 && (lock === undefined || lock.queue.length === 0)) return NO_PLACES;
    const nowMs = this.#parts.time.now();
    const untilMs = this.#inheritedUntilMs;
    if (nowMs < untilMs && lock !== undefined && lock.queue.length > 0 && !this.#places.has(key)) {
      // Waiters that were inherited from an earlier leader come before all that begin to wait in this term.
      this.#keep(
        key,
        lock.queue.map((id, number) => ({ waiterId: id, sinceMs: -1, number, untilMs })),
      );
    }
    const kept = this.#places.get(key);
    if (kept === undefined) return NO_PLACES;
    if (lock !== undefined && lock.queue !== kept.recorded && kept.places.length > 0) {
      const recorded = new Set(lock.queue);
      kept.places = kept.places.filter((place) => recorded.has(place.waiterId));
      kept.recorded = lock.queue;
    }
    if (kept.places.some((place) => place.untilMs <= nowMs))
      kept.places = kept.places.filter((place) => place.untilMs > nowMs);
    return kept.places;
  }

  // -------------------------------------------------------------------------------------------------------------
  // The copy in the record

  /**
   * Called when a transaction has released the key. If a copy of the queue has failed meanwhile, it is retried before
   * any waiter runs. Otherwise consecutive transactions could keep the key locked and postpone the copy for ever.
   */
  released(key: string): void {
    if (this.#overdue.has(key)) {
      this.#due.add(key);
      this.#host.wake();
    } else if ((this.#parts.residentLock(key)?.queue.length ?? 0) > 0) {
      // The transaction may have stored waiters that have left since.
      this.#copySoon(key);
    }
  }

  #copySoon(key: string): void {
    this.#copyAt(key, this.#parts.time.now() + QUEUE_COPY_DELAY_MS);
  }

  /** The copy also wakes the requests that may then pass this waiter. */
  #copyAtNextChange(key: string, { job }: Waiter): void {
    this.#copyAt(key, nextChangeMs(job.firstRunMs, this.#parts.time.now()));
  }

  #copyAt(key: string, atMs: number): void {
    if (atMs >= this.#copies.get(key)) return;
    this.#copies.set(key, atMs);
    this.#parts.time.wakeAtTime(atMs);
  }

  runDue(): void {
    if (this.#copies.nextMs === Number.POSITIVE_INFINITY) return;
    for (const key of this.#copies.takeDue(this.#host.time.now())) this.#due.add(key);
    this.#parts.time.wakeAtTime(this.#copies.nextMs);
  }

  get hasDue(): boolean {
    return this.#due.size !== 0;
  }

  /** Copies one queue that is due. Call it between evaluations. */
  copyNext(): void {
    const [key] = this.#due;
    if (key === undefined) return;
    this.#due.delete(key);
    const { time, change, wake } = this.#parts;
    const queue = this.#queueOf(key);
    const isCopied = change((view) => {
      this.#copy(view, key);
    });
    const places = this.#placesOf(key, undefined);
    if (places.length > 0) this.#copyAt(key, Math.min(...places.map(({ untilMs }) => untilMs)));
    else if (time.now() >= this.#inheritedUntilMs) this.#places.delete(key);
    else if (this.#places.has(key)) this.#copyAt(key, this.#inheritedUntilMs);
    this.#overdue.delete(key);
    if (queue === undefined) return;
    for (const waiter of queue.byCondition.get(KEEPS_PLACE) ?? []) this.#copyAtNextChange(key, waiter);
    // The first waiter is checked again, because a place before it may have expired. If the copy has failed because the
    // record is not in memory, the evaluation of that waiter also loads it.
    wake(queue);
    if (isCopied) return;
    this.#overdue.add(key);
    this.#copySoon(key);
  }

  #copy(view: View, key: string): void {
    const lock = findLock(view, key);
    if (lock === undefined) return;
    const present = this.withWaiters(key, lock);
    if (present !== lock) putLock(view, key, present);
  }
}

function keepsPlaceFor({ condition }: Waiter, requester: string): boolean {
  return condition?.name === KEEPS_PLACE && condition.acquisition?.requester === requester;
}

function byPosition(a: Position, b: Position): number {
  return isBefore(a, b) ? -1 : 1;
}
