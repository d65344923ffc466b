/**
 * Brings a large collection's elements from the store into the leader's memory: one by one within an evaluation, or all
 * of them in the background (leader/disk-reads.ts).
 *
 * Invariant: the store is asked only for elements that are not in memory. Those have not changed since they were
 * stored.
 */
import { assert } from '../../../base/assert.ts';
import type { WantedElements } from '../../../commands/framework/view.ts';
import { LargeCollection, type StoredCounts } from '../../../values/collections/large.ts';
import type { WantedRange } from '../../../values/collections/name-ranges.ts';
import { BLOCK_MEMBERS_MAX } from '../../../values/collections/order-counts.ts';
import { hasSample } from '../../../values/collections/samples.ts';
import { scoreIndexOf } from '../../../values/collections/score-index.ts';
import { mayOrderPart, orderKeyIn, partialOrderOf } from '../../../values/collections/stored-order.ts';
import type { EvaluationContext, EvaluationHost } from '../evaluation-context.ts';
import { Suspend } from '../evaluation-interrupts.ts';
import type { ResidentTable } from '../cache/resident.ts';
import type { ResidentKey } from '../cache/resident-key.ts';
import type { ColdReads } from './cold-reads.ts';
import { openCounts } from './stored-counts.ts';
import type { UndoLog } from '../undo-log.ts';

/** Maximum number of elements whose index is built within the evaluation: about 5 ms. */
const INDEXED_AT_ONCE_MAX = 4_000;

export class StoredElements {
  readonly #host: Pick<EvaluationHost, 'reader' | 'slotOf' | 'appliedIndex' | 'hurryApplier' | 'prioritizeUpTo'>;
  readonly #context: Pick<EvaluationContext, 'orders'>;
  readonly #residents: ResidentTable;
  readonly #undoLog: UndoLog;
  readonly #cold: ColdReads;

  constructor(
    context: Pick<EvaluationContext, 'host' | 'orders'>,
    residents: ResidentTable,
    undoLog: UndoLog,
    cold: ColdReads,
  ) {
    this.#context = context;
    this.#host = context.host;
    this.#residents = residents;
    this.#undoLog = undoLog;
    this.#cold = cold;
  }

  /** The payload of an element; undefined if there is none. Throws Suspend if it is cold. */
  get(resident: ResidentKey, name: string): string | undefined {
    const collection = largeOf(resident);
    const known = collection.find(name);
    if (known !== null) return known;
    keepInOrder(collection);
    const slot = this.#host.slotOf(resident.key);
    const guard = this.#cold.guard({ slot, collection });
    const payload = this.#host.reader.readElement(slot, collection.id, collection.storedName(name), guard);
    if (payload !== undefined) collection.admit(name, payload);
    this.#residents.charge(resident);
    return payload;
  }

  /** The collection, ready for a change of this element to `payload`. */
  toChange(resident: ResidentKey, name: string, payload: string | undefined): LargeCollection {
    const collection = largeOf(resident);
    keepInOrder(collection);
    if (collection.isForgetful && !collection.forgetAbsent(resident.changedIndex, this.#host.appliedIndex)) {
      // It may forget the names of deleted elements only when LevelDB has the deletions.
      this.#host.hurryApplier();
      this.#host.prioritizeUpTo(resident.changedIndex);
    }
    const before = this.get(resident, name);
    // The change itself cannot be suspended half-way.
    if (collection.isOrdered(name) && this.#host.reader.prefetcher.isActive) {
      const counts = this.#openCounts(resident, collection);
      for (const counted of [before, payload]) {
        const orderKey = orderKeyIn(collection.type, name, counted);
        if (orderKey !== undefined) counts.load(orderKey, counted ?? '');
      }
    }
    if (before === undefined) collection.admitAbsence(name);
    return collection;
  }

  /** Their reads throw Suspend if they are cold. The counts outlive the request, so each read asks for its guard. */
  #openCounts(resident: ResidentKey, collection: LargeCollection): StoredCounts {
    return openCounts(this.#host, resident, collection, (recordKeys) => this.#cold.guard()?.(recordKeys));
  }

  /**
   * The collection with all of its elements, or with the subset that is wanted. Throws Suspend if that
   * takes long: some must be read, or the index of many must be built.
   */
  all(resident: ResidentKey, wanted?: WantedElements): LargeCollection {
    const collection = largeOf(resident);
    let isReady = collection.isFullyLoaded;
    if (!isReady && typeof wanted === 'object') keepInOrder(collection);
    if (wanted === 'index') {
      // A suspension would undo a new collection, so the command builds its index, in steps.
      isReady &&=
        scoreIndexOf(collection).isComplete ||
        collection.count <= INDEXED_AT_ONCE_MAX ||
        this.#undoLog.isNew(resident, collection);
      if (isReady && collection.storedOrder === null) this.#context.orders.review(resident);
    } else if (wanted === 'counts') {
      if (!isReady) this.#openCounts(resident, collection);
      isReady = true;
    } else if (wanted !== undefined && 'members' in wanted) {
      if (!isReady) this.#mustHoldMembers(resident, wanted.members);
      isReady = true;
    } else if (wanted !== undefined && 'drawCount' in wanted) {
      isReady ||= hasSample(collection, wanted);
    } else if (wanted !== undefined && 'from' in wanted) {
      // What is missing is determined now: once the evaluation is undone, the elements that it has removed are back.
      if (!collection.holds(wanted)) throw this.#untilLoaded(resident, collection.missing(wanted));
      if (wanted.count === Number.POSITIVE_INFINITY) this.#context.orders.review(resident);
      isReady = true;
    } else if (wanted !== undefined) isReady = collection.page(wanted.cursor, wanted.count) !== undefined;
    // An index may be new, or may have grown. That of a sorted set is charged in full before the command builds it.
    if (collection.index !== null) this.#residents.charge(resident);
    if (!isReady) throw this.#untilLoaded(resident, wanted ?? null);
    return collection;
  }

  /** Throws Suspend if members are missing, or if a block is wanted that must be split first. */
  #mustHoldMembers(resident: ResidentKey, wanted: WantedRange): void {
    const order = partialOrderOf(largeOf(resident));
    if (order.holds(wanted)) return;
    // The members that this evaluation has added are in memory, so the block is still too large once it is undone.
    if (wanted.isAll === true && wanted.count - order.countIn(wanted) > 2 * BLOCK_MEMBERS_MAX)
      throw this.#untilLoaded(resident, 'counts');
    throw this.#untilLoaded(resident, { members: order.missing(wanted) });
  }

  /** The elements are loaded after the evaluation is undone, when a collection that it has moved is at its old key. */
  #untilLoaded(resident: ResidentKey, wanted: WantedElements | null): Suspend {
    return new Suspend({ kind: 'elements', name: this.#undoLog.firstHolderOf(largeOf(resident)) ?? resident, wanted });
  }
}

/** Later the collection might have too many elements in memory to be put in order at once. */
function keepInOrder(collection: LargeCollection): void {
  if (collection.index === null && mayOrderPart(collection)) partialOrderOf(collection);
}

function largeOf({ value }: ResidentKey): LargeCollection {
  assert(value instanceof LargeCollection, 'only large collections have elements of their own');
  return value;
}
