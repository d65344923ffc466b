/**
 * Requests whose evaluation needs data that is not in memory. It is read asynchronously; then the request is evaluated
 * again, from the start.
 *
 * Invariants:
 * - The data stays in memory until the request is evaluated again, unless it was changed (pins.ts, job-scans.ts,
 *   history-reads.ts). So the request makes progress in each round, and LOAD_ROUNDS_MAX rounds are enough.
 * - Anything may have changed when a read ends, including the key, and leadership may have been lost.
 */
import { mustExist } from '../../base/assert.ts';
import { KahunaError } from '../../base/errors.ts';
import type { Slot } from '../../base/ids.ts';
import { tryAgain } from '../../resp/errors.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import { OrderCounts, type ReadOrderKeys } from '../../values/collections/order-counts.ts';
import { scoreIndexOf } from '../../values/collections/score-index.ts';
import { mayOrderPart, NO_ORDER, partialOrderOf } from '../../values/collections/stored-order.ts';
import { ElementsNotResident, KeyNotResident, RangeNotResident } from '../evaluate/evaluation-interrupts.ts';
import type { HistoryReads, PastNotRead } from '../evaluate/history-reads.ts';
import type { Job } from '../evaluate/job.ts';
import { Pins } from '../evaluate/pins.ts';
import type { ResidentKey } from '../evaluate/resident.ts';
import { LOAD_ROUNDS_MAX } from '../limits.ts';
import { refusalOf } from './job-refusals.ts';
import type { BackgroundTasks } from './background-tasks.ts';
import type { JobScans } from './job-scans.ts';
import type { SessionOrders } from './session-orders.ts';
import type { LeaderHost } from './leader-host.ts';
import type { LeaderState } from './leader-state.ts';
import type { LeaderTime } from './leader-time.ts';

type Missing = KeyNotResident | ElementsNotResident | RangeNotResident | PastNotRead;

export interface LoadsSurroundings {
  readonly backgroundTasks: BackgroundTasks;
  readonly scans: JobScans;
  readonly past: HistoryReads;
  readonly time: LeaderTime;
  readonly sessionOrders: SessionOrders;
}

export class DiskReads {
  readonly #host: LeaderHost;
  readonly #leaderState: LeaderState;
  readonly #around: LoadsSurroundings;
  readonly #jobs = new Set<Job>();
  /** Jobs whose data is loaded, but that cannot be evaluated now. */
  readonly #ready: Job[] = [];
  readonly #pins = new Pins();
  readonly #shared = new Map<LargeCollection, Promise<void>>();

  constructor(host: LeaderHost, leaderState: LeaderState, around: LoadsSurroundings) {
    this.#host = host;
    this.#leaderState = leaderState;
    this.#around = around;
  }

  get isEmpty(): boolean {
    return this.#jobs.size === 0;
  }

  isLoading(job: Job): boolean {
    return this.#jobs.has(job);
  }

  load(job: Job, missing: Missing): void {
    job.loads++;
    if (job.loads > LOAD_ROUNDS_MAX) {
      this.#leaderState.refuse(job, tryAgain('its keys did not stay in memory; raise maxmemory'));
      return;
    }
    if (job.deadlineMs <= this.#host.clock.monotonicMs()) {
      this.#leaderState.refuse(job, refusalOf(job, 'its keys could not be loaded in time'));
      return;
    }
    this.#jobs.add(job);
    this.#around.sessionOrders.hold(job.sessionOrder);
    this.#read(job, missing).then(
      () => {
        this.#loaded(job);
      },
      (error: unknown) => {
        this.#leaderState.storeFailed(error, this.#jobs.has(job) ? job : null);
      },
    );
  }

  /** The job waits until `resume` is called, or until its client is gone. */
  hold(job: Job): void {
    job.loads++;
    this.#jobs.add(job);
    this.#around.sessionOrders.hold(job.sessionOrder);
  }

  resume(job: Job): void {
    this.#loaded(job);
  }

  #loaded(job: Job): void {
    if (this.#leaderState.isOver || !this.#jobs.has(job)) return;
    if (!this.#host.isActive) {
      this.#ready.push(job);
      return;
    }
    this.#jobs.delete(job);
    if (job.isCancelled) {
      this.#leaderState.finish(job);
      return;
    }
    this.#around.time.pass();
    this.#leaderState.evaluate(job);
  }

  /** Evaluates the jobs in `#ready`. */
  goOn(): void {
    for (const job of this.#ready.splice(0)) this.#loaded(job);
  }

  #read(job: Job, missing: Missing): Promise<void> {
    if (missing instanceof KeyNotResident) return this.#loadKey(missing, job);
    if (missing instanceof ElementsNotResident) return this.#loadElements(missing, job);
    if (missing instanceof RangeNotResident) return this.#around.scans.load(job, missing.request);
    // The data that it waits for may still be in the open batch.
    this.#host.wake();
    return this.#around.past.load(job, missing);
  }

  /** Loads a long value that no request waits for. */
  loadInBackground(missing: KeyNotResident): void {
    this.#loadKey(missing, null).catch((error: unknown) => {
      this.#leaderState.storeFailed(error);
    });
  }

  /** Loads a long value. If there is a `job`, the value stays in memory until the job is done. */
  async #loadKey({ namespace, key }: KeyNotResident, job: Job | null): Promise<void> {
    const loaded = await this.#host.reader.readLongKey(namespace, key, () => this.#leaderState.isOver);
    if (this.#leaderState.isOver) return;
    const { residents, namespaces, stored } = this.#leaderState.view;
    // The key may have been changed during the read.
    if (residents.get(namespace, key) === undefined) {
      if (loaded === undefined || loaded.timestamp <= namespaces.flushedAt(namespace)) return;
      stored.admit(namespace, key, loaded.value, loaded);
    }
    const resident = residents.get(namespace, key);
    // The job may have been woken and completed during the read.
    if (job !== null && this.#jobs.has(job) && resident !== undefined)
      this.#pins.pin(job, resident, this.#host.budget.limitBytes);
  }

  /** Brings all elements of a collection into memory, or the subset that is wanted. */
  async #loadElements({ namespace, key, wanted }: ElementsNotResident, job: Job): Promise<void> {
    const { residents } = this.#leaderState.view;
    const resident = residents.get(namespace, key);
    const collection = resident?.value;
    if (resident === undefined || !(collection instanceof LargeCollection)) return;
    const isOver = (): boolean =>
      this.#leaderState.isOver || residents.get(namespace, key) !== resident || resident.value !== collection;
    resident.pinCount++;
    try {
      if (!collection.isFullyLoaded) {
        const { reader } = this.#host;
        const slot = this.#host.slotOf(key);
        if (wanted === 'counts') await this.#once(collection, () => this.#count(resident, collection, isOver));
        else if (wanted !== null && wanted !== 'index' && 'from' in wanted) {
          await reader.readRange(slot, { collection, wanted }, isOver);
        } else if (wanted !== null && wanted !== 'index' && 'members' in wanted) {
          await reader.readMembers(slot, { zset: collection, wanted: wanted.members }, isOver);
        } else if (wanted !== null && wanted !== 'index') {
          await reader.readElements(slot, { collection, page: wanted }, isOver);
        } else await this.#once(collection, () => this.#complete(slot, collection, isOver));
      }
      if (!isOver() && wanted === 'index') await this.#around.backgroundTasks.run(scoreIndexOf(collection).build());
    } finally {
      resident.pinCount--;
    }
    // Meanwhile the key may have been deleted, or set anew.
    if (isOver()) return;
    residents.charge(resident);
    this.#leaderState.view.changes.schedule(resident);
    if (!this.#jobs.has(job)) return;
    this.#pins.pin(job, resident, this.#host.budget.limitBytes);
    // Large collections take long to load, so a read gets a new deadline for whatever else it needs. A write must not
    // outlive its deadline.
    const { clock, commandTimeoutMs } = this.#host;
    if (!job.mayWrite) job.deadlineMs = Math.max(job.deadlineMs, clock.monotonicMs() + commandTimeoutMs);
  }

  /** Several requests that need the same long work share it. */
  #once(collection: LargeCollection, work: () => Promise<void>): Promise<void> {
    const present = this.#shared.get(collection);
    if (present !== undefined) return present;
    const begun = work().finally(() => this.#shared.delete(collection));
    this.#shared.set(collection, begun);
    return begun;
  }

  /** Counts the members of a sorted set in their stored order. */
  async #count(resident: ResidentKey, zset: LargeCollection, isOver: () => boolean): Promise<void> {
    if (!mayOrderPart(zset)) return;
    const order = partialOrderOf(zset);
    const counts = new OrderCounts();
    order.counts = counts;
    this.#host.wake();
    await this.#around.past.reached(resident.changedIndex);
    const { id } = mustExist(zset.storedOrder, 'the members are stored in order');
    const take = (orderKeys: ReadOrderKeys): void => {
      counts.read(orderKeys);
      this.#host.noteProgress();
    };
    await this.#host.reader.readNames(this.#host.slotOf(resident.key), { id, take }, isOver);
    if (isOver() || zset.index !== order || counts.size === zset.count) return;
    throw new KahunaError('DATA_DAMAGED', `${counts.size} members of a sorted set that has ${zset.count} are in order`);
  }

  async #complete(slot: Slot, collection: LargeCollection, isOver: () => boolean): Promise<void> {
    collection.index = NO_ORDER;
    await this.#host.reader.readElements(slot, { collection, page: null }, isOver);
    if (isOver() || collection.complete()) return;
    const { type, count } = collection;
    throw new KahunaError('DATA_DAMAGED', `the elements of a ${type} that has ${count} are incomplete`);
  }

  /** Stops loading for the job, which may return later. */
  leave(job: Job): void {
    this.#jobs.delete(job);
  }

  /** The job is done: releases its data. */
  finish(job: Job): void {
    this.#jobs.delete(job);
    this.#pins.release(job);
    this.#around.scans.finish(job);
    this.#around.past.finish(job);
  }

  /** Removes all jobs and returns them. */
  clear(): readonly Job[] {
    const jobs = [...this.#jobs];
    this.#jobs.clear();
    return jobs;
  }
}
