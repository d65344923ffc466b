/**
 * Frees the memory of large collections that are written without a pause.
 *
 * Problem. A key leaves memory only when LevelDB has its last change. A busy stream or queue always has a newer one, so
 * it would grow until the process ends.
 *
 * Idea. When such a key is due to be unloaded, its collection begins to track the names of the elements that change. Once
 * LevelDB has all earlier changes, a partly loaded collection with only these elements replaces it. No writer waits.
 */
import type { LogIndex } from '../../../base/ids.ts';
import { ABSENT_MAX, LargeCollection, type StoredOrder } from '../../../values/collections/large.ts';
import { mayOrderPart, partialOrderOf } from '../../../values/collections/stored-order.ts';
import { APPLY_EARLY_BYTES } from '../../limits.ts';
import type { ResidentKey } from './resident-key.ts';

/** A collection as it was when the tracking began. */
interface Tracked {
  readonly collection: LargeCollection;
  readonly id: string;
  readonly storedOrder: StoredOrder | null;
  readonly changedIndex: LogIndex;
  readonly names: Set<string>;
}

interface Table {
  holds(resident: ResidentKey): boolean;
  charge(resident: ResidentKey): void;
  onUnloaded(resident: ResidentKey): void;
}

export class BusyCollections {
  readonly #table: Table;
  readonly #tracked = new Map<ResidentKey, Tracked>();

  constructor(table: Table) {
    this.#table = table;
  }

  /** The key would be unloaded if LevelDB had its last change, or it displaces the other keys. */
  add(resident: ResidentKey): void {
    const { value: collection, changedIndex } = resident;
    if (!(collection instanceof LargeCollection) || collection.changedNames !== null) return;
    // A smaller key is not worth it, because its waiting changes alone may take that much.
    if (resident.memoryBytes <= APPLY_EARLY_BYTES || this.#tracked.has(resident)) return;
    const { id, storedOrder } = collection;
    if (id === '' || storedOrder?.isComplete === false) return;
    collection.changedNames = new Set();
    this.#tracked.set(resident, { collection, id, storedOrder, changedIndex, names: collection.changedNames });
  }

  /** Call it between evaluations. A key that cannot shrink now is added again later. */
  shrink(appliedIndex: LogIndex): void {
    for (const [resident, { collection, id, storedOrder, changedIndex, names }] of this.#tracked) {
      // More elements would take too long to copy. Writers are slowed down before the memory runs out.
      const isQuick = names.size <= ABSENT_MAX;
      if (isQuick && changedIndex > appliedIndex) continue;
      this.#tracked.delete(resident);
      collection.changedNames = null;
      const isSame = resident.value === collection && collection.id === id && collection.storedOrder === storedOrder;
      if (!isQuick || !isSame || resident.pinCount > 0 || !this.#table.holds(resident)) continue;
      // Its other fields must still expire.
      this.#table.onUnloaded(resident);
      resident.value = partOf(collection, names);
      this.#table.charge(resident);
    }
  }
}

function partOf(collection: LargeCollection, names: Iterable<string>): LargeCollection {
  const part = new LargeCollection(collection.type, collection);
  part.counts = collection.counts;
  if (mayOrderPart(part)) partialOrderOf(part);
  for (const name of names) {
    const payload = collection.find(name);
    if (payload === undefined) part.admitAbsence(name);
    else if (payload !== null) part.admit(name, payload);
  }
  return part;
}
