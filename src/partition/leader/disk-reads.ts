/**
 * Requests whose evaluation needs data that is not in memory. It is read asynchronously; then the request is evaluated
 * again, from the start.
 *
 * Invariants:
 * - The data stays in memory until the request is evaluated again, unless it was changed (pins.ts, read-results.ts).
 *   So the request makes progress in each round, and LOAD_ROUNDS_MAX rounds are enough.
 * - Loading does not exhaust the memory. Long reads take turns (running-reads.ts), and a request is refused if its own
 *   values do not fit.
 * - Anything may have changed when a read ends, including the key, and leadership may have been lost.
 */
import { unreachable } from '../../base/assert.ts';
import { bareId } from '../../base/subrecord-ids.ts';
import type { ElementPage, WantedElements } from '../../commands/framework/view.ts';
import { KahunaError } from '../../base/errors.ts';
import { loadTooLarge, tryAgain, WRONG_PARTITION } from '../../resp/errors.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import { type PartialTable, RANGES_MAX, type WantedRange } from '../../values/collections/name-ranges.ts';
import { isWorthSampling, type Sample, sampleSize, type WantedSample } from '../../values/collections/samples.ts';
import { scoreIndexOf } from '../../values/collections/score-index.ts';
import { mayOrderPart, NO_ORDER, partialOrderOf } from '../../values/collections/stored-order.ts';
import { unloadedBytes } from '../../values/memory.ts';
import { ALL_PENDING } from '../../values/streams/pending-order.ts';
import { ALL_BYTES, type ByteRange, isPartialString, pagesIdOf } from '../../values/string.ts';
import { PageDecoder } from '../../values/string-descriptor.ts';
import { type DataNeed, type ElementsNeed, WrongPartition } from '../evaluate/evaluation-interrupts.ts';
import type { Job } from '../evaluate/job.ts';
import type { ReadResults } from '../evaluate/read-results.ts';
import { Pins } from '../evaluate/cache/pins.ts';
import { SHORT_SHARE } from '../evaluate/cache/running-reads.ts';
import type { ResidentKey } from '../evaluate/cache/resident-key.ts';
import { APPLY_EARLY_BYTES, LOAD_ROUNDS_MAX } from '../limits.ts';
import { type ElementSource, readElements, readMembers, readRange, readSample } from '../records/element-reads.ts';
import { PAGES_PER_STEP } from '../records/record-reader.ts';
import { TimedRead } from '../../storage/data/timed-read.ts';
import type { KeyName } from '../records/transaction-parts.ts';
import type { BlockSplits } from './block-splits.ts';
import { ElementLoad } from './element-load.ts';
import type { Evaluator } from './evaluator.ts';
import type { LeaderHost } from './leader-host.ts';
import type { PendingAnswers } from './pending-answers.ts';
import type { Scheduler, Task } from './scheduler.ts';
import type { JobHolder, WaitTable } from './waiting/wait-table.ts';

/** Elements that a job reads ahead when it continues a range for the second time. */
const READ_AHEAD_MIN = 64;
/** The most elements of the first read of a range, for which other jobs may wait. */
const FIRST_READ_MAX = 512;
/** After this many rounds, a job gets more pages of its strings than it asks for. */
const RANGE_ROUNDS_MAX = 4;

type AnyRange = WantedRange | { readonly members: WantedRange };

interface DiskReadsParts {
  readonly evaluator: Evaluator;
  readonly waitTable: WaitTable;
  readonly scheduler: Scheduler;
  readonly results: ReadResults;
  readonly blockSplits: BlockSplits;
  readonly answers: Pick<PendingAnswers, 'endDeferral'>;
}

export class DiskReads implements JobHolder {
  readonly #host: LeaderHost;
  readonly #parts: DiskReadsParts;
  readonly #pins = new Pins();
  /** Work under way, by the collection if it concerns all elements, and otherwise by a description of the range. */
  readonly #shared = new Map<LargeCollection | string, Promise<void>>();
  /** The number of elements that the next read of a job reads ahead in a collection. */
  readonly #readAhead = new WeakMap<Job, Map<LargeCollection | ResidentKey, number>>();
  /** How often each job has waited for elements, by the id of their collection. */
  readonly #rounds = new WeakMap<Job, Map<string, number>>();

  constructor(host: LeaderHost, parts: DiskReadsParts) {
    this.#host = host;
    this.#parts = parts;
  }

  /** Suspends the job, which is running, until the data is in memory. */
  load(job: Job, need: DataNeed): void {
    const { waitTable, scheduler } = this.#parts;
    // Cold reads have a bound of their own.
    if (need.kind !== 'cold') job.loads++;
    if (job.loads > LOAD_ROUNDS_MAX) {
      waitTable.refuse(job, tryAgain('its keys did not stay in memory; raise maxmemory'));
      return;
    }
    if (Math.max(job.deadlineMs, this.#host.graceUntilMs) <= this.#host.clock.monotonicMs()) {
      waitTable.refuse(job, job.refusal('its keys could not be loaded in time'));
      return;
    }
    if (need.kind === 'pages' && this.#bytesLeftFor(job) < 0) return this.#refuseAsTooLarge(job);
    const mustWait = (): boolean => need.kind === 'elements' && this.#mustLetUnload(this.#valueAt(need.name), job);
    const waitsForRoom = mustWait();
    waitTable.suspend(job, waitsForRoom ? job.refusal('the node had no memory to load its keys') : null);
    waitTable.addHolder(job, this);
    // After the wait, the job is evaluated again, and then asks for its data.
    const done = waitsForRoom
      ? scheduler.run(stalledWhile(() => waitTable.isSuspended(job) && mustWait()))
      : this.#read(job, need);
    done.then(
      () => {
        if (waitTable.isSuspended(job)) waitTable.resume(job);
      },
      (error: unknown) => {
        if (error instanceof WrongPartition && waitTable.isSuspended(job)) waitTable.refuse(job, WRONG_PARTITION);
        else this.#parts.evaluator.readFailed(error);
      },
    );
  }

  #read(job: Job, need: DataNeed): Promise<unknown> {
    switch (need.kind) {
      case 'cold':
        return need.read(job);
      case 'key':
        return this.#loadKey(need.name, job);
      case 'pages':
        return this.#loadPages(need.name, need.bytes, job);
      case 'elements':
        return this.#loadCollections(need, job);
      case 'read':
        // The data that it waits for may still be in the open batch.
        this.#parts.answers.endDeferral();
        this.#host.wake();
        return need.read(job);
      default:
        return unreachable(need);
    }
  }

  /** Loads elements for a task: a range, or all of them (null). */
  loadForTask(name: KeyName, wanted: WantedRange | null): Task {
    return this.inTask(this.#loadElements(name, wanted, null));
  }

  /** Lets a task wait for a read. If the read fails, the replica leaves service, and the task does not continue. */
  *inTask<T>(reading: Promise<T>): Task<T> {
    const results: T[] = [];
    const { evaluator } = this.#parts;
    reading.then((result) => {
      results.push(result);
      if (!evaluator.isOver) this.#host.wake();
    }, evaluator.readFailed);
    for (;;) {
      for (const result of results) return result;
      yield 'stalled';
    }
  }

  /** Loads a long value. It stays in memory until the job is done. */
  async #loadKey({ namespace, key }: KeyName, job: Job): Promise<void> {
    const { evaluator, waitTable } = this.#parts;
    await this.#once(`key ${namespace} ${key}`, () => this.#readKey({ namespace, key }));
    const resident = evaluator.view.residents.get(namespace, key);
    if (waitTable.isSuspended(job) && resident !== undefined)
      this.#pins.pin(job, resident, this.#host.budget.limitBytes);
  }

  async #readKey({ namespace, key }: KeyName): Promise<void> {
    const { evaluator } = this.#parts;
    const loaded = await this.#host.reader.readLongKey(namespace, key, () => evaluator.isOver);
    const { residents, namespaces, stored } = evaluator.view;
    // The key may have been changed during the read.
    if (evaluator.isOver || loaded === undefined || residents.get(namespace, key) !== undefined) return;
    if (loaded.timestamp > namespaces.flushedAt(namespace)) stored.admit(namespace, key, loaded.value, loaded);
  }

  /** Loads pages of a long string, which stay in memory until the job is done. */
  async #loadPages({ namespace, key }: KeyName, wanted: ByteRange, job: Job): Promise<void> {
    const { evaluator, waitTable } = this.#parts;
    const resident = evaluator.view.residents.get(namespace, key);
    if (resident === undefined) return;
    const bytes = job.loads > RANGE_ROUNDS_MAX ? this.#widened(wanted, resident, job) : wanted;
    resident.pinCount++;
    try {
      await this.#once(`${bytes.start} ${bytes.end} ${namespace} ${key}`, () => this.#readPages(resident, bytes));
    } finally {
      resident.pinCount--;
    }
    if (waitTable.isSuspended(job) && evaluator.view.residents.holds(resident))
      this.#pins.pin(job, resident, this.#host.budget.limitBytes);
  }

  /** The string may change between two steps. Each step adds to the value that the key holds then. */
  async #readPages(resident: ResidentKey, { start, end }: ByteRange): Promise<void> {
    const { evaluator } = this.#parts;
    const { reader } = this.#host;
    const id = pagesIdOf(resident.value);
    let decoder: PageDecoder | undefined;
    for (let fetching: Promise<unknown> | null = null; ;) {
      await reader.nextTick();
      const { value } = resident;
      if (evaluator.isOver || !evaluator.view.residents.holds(resident)) return;
      if (!isPartialString(value) || value.id !== id) return;
      const missing = value.missingIn({ start, end }, PAGES_PER_STEP);
      if (missing.length === 0) return;
      const keys = reader.prefetcher.isActive ? reader.pageKeysOf(resident, value, missing) : [];
      fetching = fetching === null ? reader.prefetcher.fetch(keys) : null;
      if (fetching !== null) {
        await fetching;
        continue;
      }
      if (decoder?.byteLength !== value.byteLength)
        decoder = new PageDecoder(value.byteLength, start === 0 && end >= value.byteLength);
      reader.readPages(resident, value, missing, decoder);
      evaluator.view.residents.charge(resident);
    }
  }

  /** The loads follow each other, so that each knows how much memory the job has left. */
  async #loadCollections(need: ElementsNeed, job: Job): Promise<void> {
    const { evaluator, waitTable } = this.#parts;
    // A range of a stored order is left out, because the collection may give that order up meanwhile.
    const later = (need.later ?? [])
      .map((one) => ({ ...one, collection: this.#valueAt(one.name) }))
      .filter(({ collection }) => collection instanceof LargeCollection && collection.storedOrder === null);
    await this.#loadElements(need.name, need.wanted, job);
    for (const one of later) {
      if (evaluator.isOver || !waitTable.isSuspended(job)) return;
      if (this.#valueAt(one.name) === one.collection) await this.#loadElements(one.name, one.wanted, job);
    }
  }

  #valueAt({ namespace, key }: KeyName): unknown {
    return this.#parts.evaluator.view.residents.peek(namespace, key)?.value;
  }

  /**
   * Loads that overlap keep a collection pinned, so it would grow until the process ends. Jobs that others may wait for
   * go on: the steps of transactions, and those that have pins.
   */
  #mustLetUnload(value: unknown, job: Job): boolean {
    const { budget } = this.#host;
    if (!budget.isOverfull || !(value instanceof LargeCollection) || job.isStep || this.#pins.has(job)) return false;
    return !value.isFullyLoaded && value.memoryBytes > Math.max(APPLY_EARLY_BYTES, SHORT_SHARE * budget.limitBytes);
  }

  /** Brings all elements of a collection into memory, or the subset that is wanted. */
  async #loadElements({ namespace, key }: KeyName, wanted: WantedElements | null, job: Job | null): Promise<void> {
    const { evaluator, waitTable, scheduler } = this.#parts;
    const { residents } = evaluator.view;
    const resident = residents.get(namespace, key);
    const collection = resident?.value;
    if (resident === undefined || !(collection instanceof LargeCollection)) return;
    // A read that has ended early is incomplete, even if the collection then returns to the key.
    let wasOver = false;
    const id = bareId(collection.id);
    const isHeld = (): boolean => resident.value === collection && bareId(collection.id) === id;
    const isOver = (): boolean =>
      (wasOver ||= evaluator.isOver || residents.get(namespace, key) !== resident || !isHeld());
    const source = new ElementLoad(collection, {
      data: new TimedRead(this.#host).source(this.#host.data),
      slot: this.#host.slotOf(key),
      isOver,
      budget: this.#host.budget,
      bytesMax: this.#bytesLeftFor(job, resident),
    });
    const { appliedIndex } = this.#host;
    collection.readIndexes.push(appliedIndex);
    resident.pinCount++;
    try {
      if (!collection.isFullyLoaded) {
        const round = job === null ? 0 : this.#nextRound(job, collection);
        if (wanted === 'counts') await this.#parts.blockSplits.split(resident);
        else if (wanted === null || wanted === 'index') await this.#loadAll(source, collection);
        // Only the pending entries are loaded, because the whole stream may be far larger.
        else if ('members' in wanted && round >= RANGES_MAX && collection.type === 'stream')
          await readMembers(source, collection, { ...ALL_PENDING, count: Number.POSITIVE_INFINITY });
        else if ('drawCount' in wanted) await this.#loadSamples(source, collection, wanted, round);
        // A collection remembers at most RANGES_MAX loaded ranges. A job that needs more would lose one in each round.
        else if (round >= RANGES_MAX) await this.#loadAll(source, collection);
        else if ('cursor' in wanted) await this.#loadPage(source, collection, wanted, job);
        else await this.#loadRange(source, collection, wanted, job);
      }
      // A shared load ends early if the collection has moved here from another key.
      if (!isOver() && wanted === 'index' && collection.isFullyLoaded)
        await scheduler.run(scoreIndexOf(collection).build());
    } finally {
      resident.pinCount--;
      collection.readIndexes.splice(collection.readIndexes.indexOf(appliedIndex), 1);
    }
    // Meanwhile the key may have been deleted, or set anew.
    if (isOver()) return;
    residents.charge(resident);
    evaluator.view.changes.schedule(resident);
    if (job === null || !waitTable.isSuspended(job)) return;
    if (source.isTooLarge) return this.#refuseAsTooLarge(job);
    this.#pins.pin(job, resident, this.#host.budget.limitBytes);
    // Large collections take long to load, so a read gets a new deadline for whatever else it needs. A write must not
    // outlive its deadline.
    if (!job.mayWrite) waitTable.extendDeadline(job);
  }

  /**
   * The memory that a job may use beside its other pinned values. A task has no client to refuse, and a step that
   * writes may belong to a transaction that is decided.
   */
  #bytesLeftFor(job: Job | null, except?: ResidentKey): number {
    if (job === null || (job.isStep && job.mayWrite)) return Number.POSITIVE_INFINITY;
    return this.#host.budget.loadBytesMax - this.#pins.bytesOf(job, except);
  }

  #refuseAsTooLarge(job: Job): void {
    this.#parts.waitTable.refuse(job, loadTooLarge(this.#host.budget.loadBytesMax));
  }

  /** Counts a round of the job for this collection, and returns the number of earlier ones. */
  #nextRound(job: Job, { id }: LargeCollection): number {
    const rounds = this.#rounds.get(job) ?? new Map<string, number>();
    const round = rounds.get(id) ?? 0;
    this.#rounds.set(job, rounds.set(id, round + 1));
    return round;
  }

  /**
   * An evaluation that is undone has used up its samples, and other requests may take them too. So the number of
   * samples doubles with each round, and a request that draws many times needs few rounds.
   */
  async #loadSamples(
    source: ElementLoad,
    collection: LargeCollection,
    wanted: WantedSample,
    round: number,
  ): Promise<void> {
    const sampleCount = 2 ** round;
    const isLoadable = this.#host.budget.mayLoad(collection);
    if (!isWorthSampling(collection, wanted, isLoadable, sampleCount)) return this.#loadAll(source, collection);
    const samples: Sample[] = [];
    while (samples.length < sampleCount && !source.isOver())
      samples.push(
        await readSample(source, collection, { cursor: this.#host.random.u32(), count: sampleSize(wanted) }),
      );
    collection.samples.push(...samples);
  }

  async #loadAll(source: ElementLoad, collection: LargeCollection): Promise<void> {
    // The load sets NO_ORDER. If it ended early, a sorted set would serve no range.
    source.expect(collection.completeBytes);
    if (!source.isTooLarge) await this.#once(collection, () => this.#complete(source, collection));
  }

  async #loadPage(
    source: ElementSource,
    collection: LargeCollection,
    page: ElementPage,
    job: Job | null,
  ): Promise<void> {
    const count = page.count + (job === null ? 0 : this.#nextReadAhead(job, collection, READ_AHEAD_MIN));
    collection.completeRange(await readElements(source, collection, { cursor: page.cursor, count }));
  }

  /**
   * Loads a range of names, or of the stored order. A long run of retained deletions may follow its start. So all loads
   * with the same start share a short first read, and then read what they still lack.
   */
  async #loadRange(
    source: ElementSource,
    collection: LargeCollection,
    asked: AnyRange,
    job: Job | null,
  ): Promise<void> {
    const isOrder = 'members' in asked;
    const read = isOrder ? readMembers : readRange;
    let wanted = isOrder ? asked.members : asked;
    if (job !== null && loadedPartOf(collection, asked)?.holds({ ...wanted, count: 0 }) === true)
      wanted = { ...wanted, count: wanted.count + this.#nextReadAhead(job, collection, READ_AHEAD_MIN) };
    const start = wanted.isReverse === true ? `<${wanted.to}` : `>${wanted.from}`;
    const first = wanted.count <= FIRST_READ_MAX ? wanted : { ...wanted, count: FIRST_READ_MAX, isAll: false };
    await this.#once(`${collection.id} ${isOrder} ${start}`, () => read(source, collection, first));
    const loaded = source.isOver() ? null : loadedPartOf(collection, asked);
    if (loaded === null || loaded.holds(wanted)) return;
    const rest = loaded.missing(wanted);
    await this.#once(`${collection.id} ${isOrder} ${JSON.stringify(rest)}`, () => read(source, collection, rest));
  }

  /**
   * A job that walks through a value is evaluated again after each read. So it reads twice as far ahead each time
   * that it continues a range in memory, and all its evaluations together take linear time.
   */
  #nextReadAhead(job: Job, walked: LargeCollection | ResidentKey, aheadMin: number): number {
    const counts = this.#readAhead.getOrInsertComputed(job, () => new Map());
    const ahead = counts.get(walked) ?? 0;
    counts.set(walked, Math.max(aheadMin, 2 * ahead));
    return ahead;
  }

  /** A job that keeps asking for pages gets the whole string if it has the memory, or else reads ahead. */
  #widened(wanted: ByteRange, resident: ResidentKey, job: Job): ByteRange {
    const [{ value }, { start, end }] = [resident, wanted];
    const spareBytes = Math.max(0, Math.floor(this.#bytesLeftFor(job) / 2));
    if (!isPartialString(value) || unloadedBytes(value) <= spareBytes) return ALL_BYTES;
    if (start === 0 || value.missingIn({ start: start - 1, end: start }, 1).length > 0) return wanted;
    return { start, end: end + Math.min(spareBytes, this.#nextReadAhead(job, resident, 2 * (end - start))) };
  }

  /** Several requests that need the same work share it. */
  #once(subject: LargeCollection | string, work: () => Promise<void>): Promise<void> {
    const present = this.#shared.get(subject);
    if (present !== undefined) return present;
    const begun = work().finally(() => this.#shared.delete(subject));
    this.#shared.set(subject, begun);
    return begun;
  }

  async #complete(source: ElementSource, collection: LargeCollection): Promise<void> {
    collection.index = NO_ORDER;
    await readElements(source, collection, null);
    if (source.isOver() || collection.complete()) return;
    const { type, count } = collection;
    throw new KahunaError('DATA_DAMAGED', `the elements of a ${type} that has ${count} are incomplete`);
  }

  /** The job is blocked, perhaps for ever, and must not keep its values in memory. So it may have to load them again. */
  unpin(job: Job): void {
    this.#pins.release(job);
    this.#readAhead.delete(job);
    this.#rounds.delete(job);
    job.loads = 0;
  }

  /** The job is done: releases its data. */
  finish(job: Job): void {
    this.unpin(job);
    this.#parts.results.finish(job);
  }
}

function* stalledWhile(isStalled: () => boolean): Task {
  while (isStalled()) yield 'stalled';
}

/** What knows the loaded ranges of that kind; null if they no longer matter. */
function loadedPartOf(collection: LargeCollection, range: AnyRange): Pick<PartialTable, 'holds' | 'missing'> | null {
  if ('from' in range) return collection;
  return mayOrderPart(collection) ? partialOrderOf(collection) : null;
}
