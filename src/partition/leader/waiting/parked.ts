/**
 * The queues of requests that wait for keys.
 *
 * Requests for a key are served first come, first served. A request that is woken and must wait again keeps its
 * position. One that has already waited at an earlier leader is inserted according to how long it has waited.
 *
 * Each queue is also indexed by the conditions of its waiters, so that those whom a change cannot serve are skipped
 * together (key-waits.ts).
 */
import { TransientMap } from '../../../base/maps/transient-map.ts';
import type { AwaitedKey, Condition } from '../../../commands/framework/view.ts';
import { LOCK_NAMESPACE, type Namespace } from '../../../values/value.ts';
import type { Job } from '../../evaluate/job.ts';
import { ALL_PARTICIPANTS } from '../../records/key-locks.ts';
import type { KeyName } from '../../records/transaction-parts.ts';

export interface Position {
  /** Queues are sorted by this partition time, and then by `number`. */
  readonly sinceMs: number;
  readonly number: number;
}

/** A job in the queue of one key. */
export interface Waiter extends Position {
  readonly job: Job;
  /**
   * Null unless the job waits to acquire this lock (lock-order.ts). It stays set while a transaction delays the job.
   */
  waiterId: number | null;
  /** Undefined: any change of the key may end the wait. */
  condition: Condition | undefined;
}

/** The name under which waiters without a condition are indexed. */
export const ANY_CHANGE = '';

/** All arrays are in the order of the queue, and the maps hold no empty ones. */
export class KeyQueue implements KeyName {
  readonly namespace: Namespace;
  readonly key: string;
  /** Without the observers of a lock, which are only in the indexes. So they neither count nor slow down a grant. */
  readonly waiters: Waiter[] = [];
  readonly byCondition = new Map<string, Waiter[]>();
  readonly byOwner = new Map<string, Waiter[]>();

  constructor({ namespace, key }: KeyName) {
    this.namespace = namespace;
    this.key = key;
  }

  get isEmpty(): boolean {
    return this.byCondition.size === 0;
  }

  /** True if the job waits for a change of this lock, and wants no turn at it. */
  isObserver({ call, isStep }: Job): boolean {
    return this.namespace === LOCK_NAMESPACE && !isStep && call?.command.isReadonly === true && call.command.mayBlock;
  }

  add(waiter: Waiter): void {
    if (!this.isObserver(waiter.job)) insert(this.waiters, waiter);
    this.#index(waiter, addTo);
  }

  remove(waiter: Waiter): void {
    if (!this.isObserver(waiter.job)) this.waiters.splice(countBefore(this.waiters, waiter), 1);
    this.#index(waiter, removeFrom);
  }

  setCondition(waiter: Waiter, condition: Condition | undefined): void {
    if (waiter.condition?.name === condition?.name && waiter.condition?.owner === condition?.owner) return;
    this.#index(waiter, removeFrom);
    waiter.condition = condition;
    this.#index(waiter, addTo);
  }

  #index(waiter: Waiter, change: typeof addTo): void {
    const { condition } = waiter;
    change(this.byCondition, condition?.name ?? ANY_CHANGE, waiter);
    if (condition?.owner !== undefined) change(this.byOwner, condition.owner, waiter);
  }
}

export class Parked {
  /** Number of entries in all queues. */
  entryCount = 0;
  readonly #byKey = new TransientMap<string, KeyQueue>();
  readonly #byJob = new TransientMap<Job, Map<KeyQueue, Waiter>>();
  readonly #onLeave: (queue: KeyQueue, waiter: Waiter) => void;
  #lastNumber = 0;

  /** `onLeave` is called when a job has left a queue. A queue that has become empty is never used again. */
  constructor(onLeave: (queue: KeyQueue, waiter: Waiter) => void) {
    this.#onLeave = onLeave;
  }

  get count(): number {
    return this.#byJob.size;
  }

  /** Undefined if no job waits for the key. */
  queueOf({ namespace, key }: KeyName): KeyQueue | undefined {
    return this.#byKey.get(nameOf(namespace, key));
  }

  /** In the order in which they began. */
  queues(): Iterable<KeyQueue> {
    return this.#byKey.values();
  }

  /** Number of jobs that wait for the key. If `job` is one of them, only those before it count. */
  waitersBefore(job: Job | null, namespace: Namespace, key: string): number {
    const queue = this.queueOf({ namespace, key });
    if (queue === undefined) return 0;
    const own = this.waiterOf(job, queue);
    return own === undefined || queue.isObserver(own.job) ? queue.waiters.length : countBefore(queue.waiters, own);
  }

  waiterOf(job: Job | null, queue: KeyQueue): Waiter | undefined {
    return job === null ? undefined : this.#byJob.get(job)?.get(queue);
  }

  /** Moves a waiter to a position that was kept for it. */
  move(waiter: Waiter, queue: KeyQueue, { sinceMs, number }: Position): void {
    const moved = { ...waiter, sinceMs, number };
    queue.remove(waiter);
    queue.add(moved);
    this.#byJob.get(waiter.job)?.set(queue, moved);
  }

  isParked(job: Job): boolean {
    return this.#byJob.has(job);
  }

  /**
   * Adds the job to the queues of the keys, and returns these queues. A job that waits there already keeps its
   * positions. One that has waited at an earlier leader, or in several partitions, goes before those that began to wait
   * later.
   */
  park(job: Job, keys: readonly AwaitedKey[]): readonly KeyQueue[] {
    const own = this.#byJob.get(job) ?? new Map<KeyQueue, Waiter>();
    for (const [queue, waiter] of this.#outdated(own, keys)) {
      own.delete(queue);
      this.#dequeue(queue, waiter);
    }
    this.#byJob.set(job, own);
    return keys.map((name) => {
      const queue = this.queueOf(name) ?? this.#beginQueue(name);
      const present = own.get(queue);
      if (present === undefined) own.set(queue, this.#enqueue(job, queue, name.condition));
      else queue.setCondition(present, name.condition);
      return queue;
    });
  }

  /**
   * The queues that a job leaves when it waits for these keys. An acquisition names all queues in which it may stay
   * (commands/locks/locks.ts). Any other wait, as for a transaction, costs no place in the queue of a lock, and other
   * positions only if it is for a new key.
   */
  #outdated(own: ReadonlyMap<KeyQueue, Waiter>, keys: readonly AwaitedKey[]): readonly [KeyQueue, Waiter][] {
    if (own.size === 0) return [];
    const named = new Set(keys.map((name) => this.queueOf(name)));
    const others = [...own].filter(([queue]) => !named.has(queue));
    if (keys[0]?.condition?.acquisition !== undefined) return others;
    const hasNewKey = own.size - others.length < named.size;
    return hasNewKey ? others.filter(([, { waiterId }]) => waiterId === null) : [];
  }

  #beginQueue(name: KeyName): KeyQueue {
    const queue = new KeyQueue(name);
    this.#byKey.set(nameOf(name.namespace, name.key), queue);
    return queue;
  }

  #enqueue(job: Job, queue: KeyQueue, condition: Condition | undefined): Waiter {
    const isAcquiring = condition?.acquisition !== undefined;
    const lastMs = job.waitedMs > 0 || isAcquiring ? undefined : queue.waiters.at(-1)?.sinceMs;
    const sinceMs = Math.max(job.firstRunMs, lastMs ?? job.firstRunMs);
    const number = isAcquiring ? (job.lockQueueNumber ??= ++this.#lastNumber) : ++this.#lastNumber;
    const waiter = { job, sinceMs, number, condition, waiterId: null };
    queue.add(waiter);
    this.entryCount++;
    return waiter;
  }

  /** Removes the job from its queues; false if it waits for no key. */
  unpark(job: Job): boolean {
    const own = this.#byJob.get(job);
    if (own === undefined) return false;
    this.#byJob.delete(job);
    for (const [queue, waiter] of own) this.#dequeue(queue, waiter);
    return true;
  }

  #dequeue(queue: KeyQueue, waiter: Waiter): void {
    this.entryCount--;
    queue.remove(waiter);
    if (queue.isEmpty) this.#byKey.delete(nameOf(queue.namespace, queue.key));
    this.#onLeave(queue, waiter);
  }

  /**
   * True if a job before `job` waits until no transaction is prepared. The step of an older transaction goes first even
   * if it has only just arrived, so that a series of scans cannot fail all attempts of a slow transaction. It does
   * not if the deadline of the first such job lies before `soonMs`.
   */
  isAllAwaitedBefore(job: Job | null, soonMs: number): boolean {
    for (const waiter of this.queueOf(ALL_PARTICIPANTS)?.waiters ?? []) {
      if (waiter.job === job) return false;
      if (waiter.job.waitsForAll)
        return job === null || waiter.sinceMs <= job.firstRunMs || waiter.job.deadlineMs < soonMs;
    }
    return false;
  }
}

/**
 * The position that a request would get if it joined the queue of a lock now. Among requests that began in the same
 * millisecond, a new one is last, and one that has already waited in another partition is first.
 */
export function arrivalOf(job: Job | null): Position {
  if (job === null) return { sinceMs: Number.POSITIVE_INFINITY, number: 0 };
  return { sinceMs: job.firstRunMs, number: job.lockQueueNumber ?? (job.waitedMs > 0 ? 0 : Number.POSITIVE_INFINITY) };
}

export function isBefore(a: Position, b: Position): boolean {
  return a.sinceMs === b.sinceMs ? a.number < b.number : a.sinceMs < b.sinceMs;
}

/** The first of the sorted waiters that comes after `last`, which may have left; the very first if `last` is null. */
export function waiterAfter(waiters: readonly Waiter[], last: Waiter | null): Waiter | undefined {
  const index = last === null ? 0 : countBefore(waiters, last);
  return waiters[waiters[index] === last ? index + 1 : index];
}

function countBefore(waiters: readonly Waiter[], waiter: Waiter): number {
  let low = 0;
  for (let high = waiters.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (isBefore(waiters[middle] as Waiter, waiter)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function insert(waiters: Waiter[], waiter: Waiter): void {
  waiters.splice(countBefore(waiters, waiter), 0, waiter);
}

function addTo(index: Map<string, Waiter[]>, name: string, waiter: Waiter): void {
  const waiters = index.get(name);
  if (waiters === undefined) index.set(name, [waiter]);
  else insert(waiters, waiter);
}

function removeFrom(index: Map<string, Waiter[]>, name: string, waiter: Waiter): void {
  const waiters = index.get(name) ?? [];
  waiters.splice(countBefore(waiters, waiter), 1);
  if (waiters.length === 0) index.delete(name);
}

function nameOf(namespace: Namespace, key: string): string {
  return `${namespace}:${key}`;
}
