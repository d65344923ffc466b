/**
 * The resident keys of one namespace, in their two forms. Evaluations work on objects (key-table.ts). Between
 * evaluations, short strings and free locks are only records (packed-keys.ts).
 *
 * Invariant: a key that is an object may also have a record, which is out of date and is never read. `packedValue` of
 * the object says so.
 *
 * Hot path (bench: compat/bench, GET and SET).
 */
import { textOfLock } from '../../../values/locks/lock-text.ts';
import { isPackable, residentBytes } from '../../../values/memory.ts';
import type { Namespace } from '../../../values/value.ts';
import type { Part } from './bucket-range.ts';
import { KeyTable } from './key-table.ts';
import { NO_RECORD, PackedKeys } from './packed-keys.ts';
import type { ResidentKey } from './resident-key.ts';

export class NamespaceKeys {
  readonly objects: KeyTable;
  size = 0;
  usedBytes = 0;
  /** True if the namespace has no key besides these. */
  isFullyLoaded = false;
  readonly #packed: PackedKeys;
  #isHandAtRecords = false;

  /** `hashSeed`: as KeyTable takes it. */
  constructor(namespace: Namespace, hashSeed: number) {
    this.objects = new KeyTable(hashSeed);
    this.#packed = new PackedKeys(namespace);
  }

  /** A new object with the content of the key's record. The key must not be among the objects. */
  copyOfRecord(key: string): ResidentKey | undefined {
    const address = this.#packed.find(key, this.objects.hashOf(key));
    return address === NO_RECORD ? undefined : this.#read(address, key);
  }

  #read(address: number, key?: string): ResidentKey {
    const resident = this.#packed.read(address, key);
    resident.memoryBytes = residentBytes(resident.key, resident.value, resident.expiresAtMs);
    return resident;
  }

  /** The namespace must not have a key of this name. */
  add(resident: ResidentKey): void {
    this.objects.add(resident);
    this.size++;
  }

  /** Takes an object of the table, or the copy of a record. */
  remove(resident: ResidentKey): void {
    this.objects.remove(resident);
    this.#removeRecord(resident);
    this.size--;
  }

  /**
   * Replaces an object of the table with a record, if its value allows that and nothing has pinned it. The object is of
   * no use afterwards. Does nothing for other objects.
   */
  pack(resident: ResidentKey): void {
    const { key, value } = resident;
    if (!isPackable(key, value) || resident.pinCount > 0 || this.#packed.isFull) {
      if (resident.packedValue !== undefined && this.objects.holds(resident)) this.#removeRecord(resident);
    } else if (this.objects.remove(resident)) {
      this.#packed.write(resident, typeof value === 'string' ? value : textOfLock(value));
      resident.isDropped = true;
      resident.memoryBytes = 0;
    }
  }

  #removeRecord(resident: ResidentKey): void {
    if (resident.packedValue === undefined) return;
    this.#packed.remove(this.#packed.find(resident.key, resident.hash));
    resident.packedValue = undefined;
  }

  /** Stores the changes of a copy in its record. Does nothing for an object of the table. */
  writeBack(resident: ResidentKey): void {
    if (resident.packedValue !== undefined && !this.objects.holds(resident))
      this.#packed.write(resident, resident.packedValue);
  }

  /** The next key of an endless walk, or a copy of it; undefined once after the last one. See KeyTable.next. */
  next(): ResidentKey | undefined {
    const object = this.#isHandAtRecords ? undefined : this.objects.next();
    if (object !== undefined) return object;
    this.#isHandAtRecords = true;
    for (let address = this.#packed.next(); address !== NO_RECORD; address = this.#packed.next()) {
      const copy = this.#read(address);
      if (this.objects.get(copy.key) === undefined) return copy;
    }
    this.#isHandAtRecords = false;
    return undefined;
  }

  /** All keys or a part, or copies of them, in no particular order. The table must not change during the iteration. */
  *values(part?: Part): Generator<ResidentKey, void> {
    yield* this.objects.values(part);
    for (const address of part === undefined ? this.#packed.addresses() : this.#packed.addressesIn(part)) {
      const copy = this.#read(address);
      if (this.objects.get(copy.key) === undefined) yield copy;
    }
  }
}
