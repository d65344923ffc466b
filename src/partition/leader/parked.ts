/**
 * The queues of requests that wait for keys.
 *
 * Requests for a key are served first come, first served. A request that is woken and must wait again keeps its
 * position. One that has already waited at an earlier leader is inserted according to how long it has waited.
 */
import { mustExist } from '../../base/assert.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import type { Namespace } from '../../values/value.ts';
import type { Job } from '../evaluate/job.ts';
import { ALL_PARTICIPANTS } from '../records/key-locks.ts';
import type { KeyName } from '../records/transaction-parts.ts';

interface Waiter {
  readonly job: Job;
  /** The job is in the queue of each of these keys. */
  keys: readonly KeyName[];
  /** Only a value of this type ends the wait; null: any change does. */
  type: CollectionType | null;
}

interface Queue extends KeyName {
  readonly waiters: Waiter[];
}

export class Parked {
  readonly #byKey = new Map<string, Queue>();
  readonly #byJob = new Map<Job, Waiter>();

  /** Number of entries in all queues. */
  entryCount = 0;
  /** Jobs that any change of a key wakes. */
  #anyTypeCount = 0;

  get count(): number {
    return this.#byJob.size;
  }

  /** Number of jobs that wait for the key. If `job` is one of them, only those before it count. */
  waitersBefore(job: Job | null, namespace: Namespace, key: string): number {
    const queue = this.#waitersOf(namespace, key);
    const index = queue.findIndex((waiter) => waiter.job === job);
    return index === -1 ? queue.length : index;
  }

  hasWaiters(namespace: Namespace, key: string): boolean {
    return this.#byKey.has(nameOf(namespace, key));
  }

  isParked(job: Job): boolean {
    return this.#byJob.has(job);
  }

  #waitersOf(namespace: Namespace, key: string): readonly Waiter[] {
    return this.#byKey.get(nameOf(namespace, key))?.waiters ?? [];
  }

  /**
   * Adds the job to the queues of the keys. A job that waits there already keeps its positions, also if it waits for
   * more keys now; one that has waited at an earlier leader, or in several partitions, goes before those that began to
   * wait later.
   */
  park(job: Job, keys: readonly KeyName[], type: CollectionType | null = null): void {
    const present = this.#byJob.get(job);
    if (present !== undefined) {
      const more = without(keys, present.keys);
      if (more.length === 0 || without(present.keys, keys).length === 0) {
        this.#anyTypeCount += Number(type === null) - Number(present.type === null);
        present.type = type;
        if (more.length > 0) present.keys = [...present.keys, ...more];
        this.#enqueue(present, more);
        return;
      }
      this.unpark(job);
    }
    const waiter: Waiter = { job, keys, type };
    this.#byJob.set(job, waiter);
    if (type === null) this.#anyTypeCount++;
    this.#enqueue(waiter, keys);
  }

  #enqueue(waiter: Waiter, keys: readonly KeyName[]): void {
    this.entryCount += keys.length;
    for (const { namespace, key } of keys) {
      const name = nameOf(namespace, key);
      const queue = this.#byKey.get(name);
      if (queue === undefined) this.#byKey.set(name, { namespace, key, waiters: [waiter] });
      else queue.waiters.splice(placeOf(waiter.job, queue.waiters), 0, waiter);
    }
  }

  /** Removes the job from its queues; false if it waits for no key. */
  unpark(job: Job): boolean {
    const waiter = this.#byJob.get(job);
    if (waiter === undefined) return false;
    this.#byJob.delete(job);
    this.entryCount -= waiter.keys.length;
    if (waiter.type === null) this.#anyTypeCount--;
    for (const { namespace, key } of waiter.keys) {
      const name = nameOf(namespace, key);
      const { waiters } = mustExist(this.#byKey.get(name), 'a waiter stands in its queues');
      waiters.splice(waiters.indexOf(waiter), 1);
      if (waiters.length === 0) this.#byKey.delete(name);
    }
    return true;
  }

  /** Jobs that wait for the key, in order. */
  jobsOf(namespace: Namespace, key: string): readonly Job[] {
    return this.#waitersOf(namespace, key).map((waiter) => waiter.job);
  }

  /** False if no job at all waits for a key of this type; null: the key holds no collection. */
  isAnyAwaited(type: CollectionType | null): boolean {
    return type !== null || this.#anyTypeCount > 0;
  }

  /** False if the job waits for a value of another type. */
  isAwaited(job: Job, type: CollectionType | null): boolean {
    const waiter = this.#byJob.get(job);
    return waiter !== undefined && (waiter.type === null || waiter.type === type);
  }

  /** Keys with waiting jobs, in the order in which their queues began. */
  keyNames(): readonly KeyName[] {
    return [...this.#byKey.values()];
  }

  /** True if a job before `job` (any job, if `job` is not waiting) waits until no transaction is prepared. */
  isAllAwaitedBefore(job: Job | null): boolean {
    for (const waiter of this.#waitersOf(ALL_PARTICIPANTS.namespace, ALL_PARTICIPANTS.key)) {
      if (waiter.job === job) return false;
      if (waiter.job.waitsForAll) return true;
    }
    return false;
  }
}

function placeOf(job: Job, queue: readonly Waiter[]): number {
  let index = queue.length;
  if (job.waitedMs > 0) while (index > 0 && (queue[index - 1] as Waiter).job.firstRunMs > job.firstRunMs) index--;
  return index;
}

/** The keys that are not among the others. There may be thousands, but then they usually are in the same order. */
function without(keys: readonly KeyName[], others: readonly KeyName[]): readonly KeyName[] {
  return keys.filter((name, i) => !isSame(name, others[i]) && !others.some((other) => isSame(name, other)));
}

function isSame({ namespace, key }: KeyName, other: KeyName | undefined): boolean {
  return other?.key === key && other.namespace === namespace;
}

function nameOf(namespace: Namespace, key: string): string {
  return `${namespace}:${key}`;
}
