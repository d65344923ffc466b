/**
 * Stores the second order of large sorted sets, and of streams with many pending entries
 * (values/collections/stored-order.ts). The records are staged like the content of large values (staged-writes.ts), by
 * an idle task. The collection may change meanwhile.
 */
import { mustExist } from '../../base/assert.ts';
import type { Timestamp } from '../../base/ids.ts';
import { besideId } from '../../base/subrecord-ids.ts';
import { DEFAULT_ENCODING_LIMITS } from '../../commands/framework/encoding-limits.ts';
import { ORDER_END } from '../../values/collections/element-table.ts';
import { LargeCollection, newCollectionId, type StoredOrder } from '../../values/collections/large.ts';
import { COLLECTIONS } from '../../values/collections/types.ts';
import { ALL_PENDING, groupElementCount } from '../../values/streams/pending-order.ts';
import type { Batch } from '../evaluate/batch.ts';
import { moveMember } from '../evaluate/record-writer.ts';
import type { ResidentKey } from '../evaluate/cache/resident-key.ts';
import { countMove, openCounts } from '../evaluate/stored/stored-counts.ts';
import type { LeaderHost } from './leader-host.ts';
import type { Task } from './scheduler.ts';
import type { StagingParts } from './staged-writes.ts';

/**
 * Minimum size for a stored order, as a multiple of `zset-max-listpack-entries` or `stream-node-max-entries`: 16,384
 * members or 4,000 pending entries by default. Fewer load quickly, and a stored order makes each change write more.
 */
const LISTPACKS_MIN = 128;
const STREAM_NODES_MIN = 40;
/** A stream gives up its order below the minimum size divided by this, because its backlog is usually temporary. */
const SHRUNK_BY = 8;
/** Up to this multiple of the minimum size, a collection is loaded only in order to store its order. */
const LOADED_UP_TO = 4;
const MEMBERS_PER_STEP = 16;
const EVERY_PENDING = { ...ALL_PENDING, count: Number.POSITIVE_INFINITY };

export class StoredOrders {
  readonly #host: LeaderHost;
  readonly #parts: StagingParts;
  /** Only one order is stored at a time, since its collection stays in memory. That is the first of these keys. */
  readonly #waiting = new Set<ResidentKey>();

  constructor(host: LeaderHost, parts: StagingParts) {
    this.#host = host;
    this.#parts = parts;
  }

  review(resident: ResidentKey): void {
    if (this.#actionFor(resident) === null) return;
    if (this.#waiting.size === 0) this.#parts.scheduler.add(this.#work(), 'idle');
    this.#waiting.add(resident);
  }

  #actionFor(resident: ResidentKey): 'store' | 'drop' | null {
    const { value } = resident;
    if (!(value instanceof LargeCollection) || !COLLECTIONS[value.type].hasStoredOrder) return null;
    if (!this.#parts.evaluator.view.residents.holds(resident)) return null;
    const { encodingLimits, disks, budget } = this.#host;
    const isStream = value.type === 'stream';
    const size = isStream ? groupElementCount(value) : value.count;
    const limits = encodingLimits();
    const sizeMin = isStream
      ? STREAM_NODES_MIN * (limits['stream-node-max-entries'] || DEFAULT_ENCODING_LIMITS['stream-node-max-entries'])
      : LISTPACKS_MIN * limits['zset-max-listpack-entries'];
    if (value.storedOrder !== null) return isStream && size < sizeMin / SHRUNK_BY ? 'drop' : null;
    if (size < sizeMin) return null;
    const bytes = (value.bytes * size) / value.count;
    if (value.heldCount < size / 2 && (size > LOADED_UP_TO * sizeMin || bytes > budget.loadBytesMax)) return null;
    return disks !== undefined && (disks.isLow || disks.refusalOfSize(bytes) !== null) ? null : 'store';
  }

  *#work(): Task {
    const { evaluator } = this.#parts;
    for (const resident of this.#waiting) {
      const action = this.#actionFor(resident);
      const { value } = resident;
      if (action !== null && value instanceof LargeCollection) {
        resident.pinCount++;
        if (value.storedOrder === null) yield* this.#store(resident, value);
        else {
          evaluator.beginInBackground();
          evaluator.view.changes.dropOrder(resident, value, value.storedOrder);
          evaluator.keepChanges();
        }
        resident.pinCount--;
      }
      yield;
      this.#waiting.delete(resident);
    }
  }

  *#store(resident: ResidentKey, collection: LargeCollection): Task {
    const { evaluator, staged, diskReads } = this.#parts;
    const { type } = collection;
    const isHeld = (): boolean => resident.value === collection && evaluator.view.residents.holds(resident);
    const isLoaded = (): boolean => (type === 'stream' ? collection.holds(EVERY_PENDING) : collection.isFullyLoaded);
    if (!isLoaded()) yield* diskReads.loadForTask(resident, type === 'stream' ? EVERY_PENDING : null);
    if (!isHeld() || !isLoaded()) return;
    const slot = this.#host.slotOf(resident.key);
    const id = besideId(newCollectionId(this.#host.random), collection.id);
    collection.storedOrder = { id, reached: type === 'stream' ? ALL_PENDING.from : 0, isComplete: false };
    collection.counts = null;
    const counts = openCounts(this.#host, resident, collection);
    // A collection that is renamed gives up its incomplete order.
    const begun = (): StoredOrder | null => (isHeld() ? collection.storedOrder : null);
    const writeNext = (batch: Batch, timestamp: Timestamp): boolean => {
      const order = begun();
      if (order === null) return false;
      const { indexes, reached } = nextMembers(collection, order);
      for (const at of indexes) {
        const member = { type, name: collection.nameAt(at), before: undefined, after: collection.payloadAt(at) };
        moveMember(batch, { slot, id, timestamp }, member);
        countMove(counts, member, 1);
      }
      collection.storedOrder = { id, reached, isComplete: false };
      return !isEnd(reached);
    };
    yield* staged.write(this, { slot, id, writeNext });
    const order = begun();
    collection.storedOrder = null;
    if (order !== null && isEnd(order.reached)) {
      evaluator.beginInBackground();
      evaluator.view.changes.keepOrder(resident, collection, order);
      evaluator.keepChanges();
    }
    staged.release(this);
  }
}

function isEnd(reached: StoredOrder['reached']): boolean {
  return reached === ORDER_END || reached === ALL_PENDING.to;
}

/** The indexes of the next elements that need a record in the order, and how far the order reaches with them. */
function nextMembers(
  collection: LargeCollection,
  { reached }: StoredOrder,
): { readonly indexes: readonly number[]; readonly reached: StoredOrder['reached'] } {
  if (typeof reached === 'number') {
    const { indexes, next } = mustExist(collection.page(reached, MEMBERS_PER_STEP), 'all members are in memory');
    return { indexes, reached: next === 0 ? ORDER_END : next };
  }
  const { first, end } = collection.indexRangeOf({ ...ALL_PENDING, from: reached, count: MEMBERS_PER_STEP + 1 });
  const count = Math.min(end - first, MEMBERS_PER_STEP);
  return {
    indexes: Array.from({ length: count }, (_, i) => first + i),
    reached: first + count < end ? collection.nameAt(first + count) : ALL_PENDING.to,
  };
}
