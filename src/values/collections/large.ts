/**
 * A collection that is too large for the record of its key. That record holds only the *head*, and each element has a
 * record of its own (partition/evaluate/record-writer.ts). Unlike all other values it changes in place; the code that
 * changes it remembers how to undo the change.
 *
 * It may be only partly in memory: then elements are read from the store one by one as they are needed, or all
 * together. Elements in memory, and the names of deleted elements, are newer than the store.
 *
 * Invariant: `count` and `bytes` are those of all elements, in memory or not.
 */
import { assert } from '../../base/assert.ts';
import type { LogIndex } from '../../base/ids.ts';
import type { Random } from '../../base/platform.ts';
import { ID_BYTES } from '../../base/subrecord-ids.ts';
import { u32At, u32Text } from '../../base/u32-text.ts';
import { ElementTable, ORDER_END } from './element-table.ts';
import { type EndingElements, FieldExpiries } from './field-expiries.ts';
import { fieldExpiryOf, payloadBytes } from './field-ttl.ts';
import { type NameRange, PartialTable, type IndexRange, type WantedRange } from './name-ranges.ts';
import { PackedCollection, pack } from './packed.ts';
import { SortedTable } from './sorted-table.ts';
import { COLLECTIONS, type CollectionType, isSorted } from './types.ts';

/**
 * An index that a type derives from the elements, for example by score. It is notified of each change, including those
 * that undo others.
 */
export interface ElementIndex {
  /** Undefined: the element was absent, or is from now on. */
  changed(name: string, before: string | undefined, after: string | undefined): void;
  /** The element was not in memory. */
  admitted(name: string, payload: string): void;
  /** Estimated memory besides that for each element; left out: none. */
  readonly memoryBytes?: number;
  /** For a copy of the collection; null if it is not complete. */
  copyFor(copy: LargeCollection): ElementIndex | null;
}

/** A second record for elements, in another order (stored-order.ts). */
export interface StoredOrder {
  readonly id: string;
  /** All elements with lower orders, or with lower names if their type is sorted by name, have their record. */
  readonly reached: number | string;
  /** All members have a record, and the record of the key names the id. */
  readonly isComplete: boolean;
}

/** A record of counts; the payload is undefined if it is deleted. */
export type CountRecord = readonly [name: string, payload: string | undefined];

/** Counts of the records in a stored order, which are stored with it (order-counts.ts, streams/pending-order.ts). */
export interface StoredCounts {
  /** Reads a record of counts. The leader sets it before each use, because the key or the id may have changed. */
  read: (name: string) => string | undefined;
  /** True if the leader should split blocks (partition/leader/block-splits.ts). */
  readonly hasLargeBlock: boolean;
  /** An order key was added or removed. `payload` is that of its element. */
  changed(orderKey: string, payload: string, change: 1 | -1): void;
  /** Reads the records that such a change needs. */
  load(orderKey: string, payload: string): void;
  /** The records that have changed since the last call. */
  takeChanges(): readonly CountRecord[];
}

/** The collection as the record of its key describes it. */
export interface CollectionHead {
  /**
   * Names the records of the elements (base/subrecord-ids.ts). Empty: there are none, all elements are in memory
   * only.
   */
  readonly id: string;
  readonly seed: number;
  readonly count: number;
  readonly bytes: number;
  readonly state: string;
  /** Null or left out: none of the elements expires. */
  readonly ending?: EndingElements | null;
  readonly storedOrder?: StoredOrder | null;
}

/** Length of a bare id. */
export const COLLECTION_ID_BYTES = ID_BYTES;

export function newCollectionId(random: Pick<Random, 'bytes'>): string {
  return String.fromCharCode(...random.bytes(COLLECTION_ID_BYTES).map((byte) => byte | 0x80));
}

/** The number of absent elements beyond which a collection forgets earlier ones. */
export const ABSENT_MAX = 10_000;
const ORDER_BYTES = 4;
/** Memory for an element besides its name and payload: two strings and its entry in the table. */
const ELEMENT_BYTES = 72;
/** The same in a SortedTable, which has no buckets. Measured: 51 to 56. */
const SORTED_ELEMENT_BYTES = 56;
/** Memory for an element in an index. */
const INDEXED_BYTES = 24;
/** Memory for a remembered absent element besides its name. */
const ABSENT_BYTES = 48;

/** From `start` up to, not including, `end`. */
export interface OrderRange {
  readonly start: number;
  readonly end: number;
}

const ALL: OrderRange = { start: 0, end: ORDER_END };

export class LargeCollection implements CollectionHead {
  readonly type: CollectionType;
  readonly seed: number;
  id: string;
  count: number;
  bytes: number;
  /** The type's own data besides the elements; one character per byte. */
  state: string;
  /** All elements are in memory. */
  isFullyLoaded: boolean;
  /** Null: the type needs none, or has not built it. */
  index: ElementIndex | null = null;
  /** Null: there is none. */
  storedOrder: StoredOrder | null;
  /** Those of `storedOrder`; null until a leader first needs them. */
  counts: StoredCounts | null = null;
  /** Samples that were read and not used yet (samples.ts). */
  readonly samples: (readonly OrderRange[])[] = [];
  /** For each read of elements that is under way, the log index that the store had applied when it began. */
  readonly readIndexes: LogIndex[] = [];
  /** Receives the name of each element that is set or removed. */
  changedNames: Set<string> | null = null;
  readonly #table: ElementTable | SortedTable;
  /** Elements that are absent, whatever the store says; null if there is none, and while all are in memory. */
  #absent: Set<string> | null = null;
  /**
   * Absent elements that were remembered earlier. The store reflects their absence once it has applied the log up to
   * `#earlierIndex`.
   */
  #earlierAbsent: Set<string> | null = null;
  #earlierIndex: LogIndex = 0;
  #absentBytes = 0;
  #earlierAbsentBytes = 0;
  /** The sum of both at the last change. A command may note an absence and then be suspended, which charges nothing. */
  #countedAbsentBytes = 0;
  #heldBytes = 0;
  /** Null until an element has a TTL. */
  #expiries: FieldExpiries | null;
  /** All elements with orders in this range are in memory, and others may happen to be. */
  #scanned: OrderRange = { start: 0, end: 0 };
  /** The same by name, for a sorted type; null until it is first needed. */
  #partial: PartialTable | null = null;

  constructor(type: CollectionType, head: CollectionHead, table?: ElementTable | SortedTable) {
    this.type = type;
    this.id = head.id;
    this.seed = head.seed;
    this.count = head.count;
    this.bytes = head.bytes;
    this.state = head.state;
    this.#expiries = head.ending ? new FieldExpiries(head.ending) : null;
    this.storedOrder = head.storedOrder?.isComplete === true ? head.storedOrder : null;
    this.isFullyLoaded = head.id === '' || head.count === 0;
    this.#table = table ?? (isSorted(type) ? new SortedTable() : new ElementTable(head.seed));
  }

  // -------------------------------------------------------------------------------------------------------------
  // Reading

  /** The payload; undefined if there is no such element, null if the store must be asked. */
  find(name: string): string | undefined | null {
    const found = this.#table.get(name);
    if (found !== undefined || this.isFullyLoaded || this.#absent?.has(name) === true) return found;
    return this.#earlierAbsent?.has(name) === true ? undefined : null;
  }

  /**
   * Requires a fully loaded collection; `at` counts from 0. Elements of a sorted type are in the order of their names;
   * the order of others changes when elements are removed.
   */
  nameAt(at: number): string {
    return this.#table.nameAt(at);
  }

  payloadAt(at: number): string {
    return this.#table.payloadAt(at);
  }

  /** True if all that is wanted is in memory. Only for sorted types. */
  holds(wanted: WantedRange): boolean {
    return this.isFullyLoaded || this.#partialTable().holds(wanted);
  }

  /** See PartialTable. */
  missing(wanted: WantedRange): WantedRange {
    return this.#partialTable().missing(wanted);
  }

  /** The indexes of the wanted elements, which must be in memory. */
  indexRangeOf(wanted: WantedRange): IndexRange {
    return this.#partialTable().indexRangeOf(wanted);
  }

  #partialTable(): PartialTable {
    this.#partial ??= new PartialTable(this.#nameTable());
    return this.#partial;
  }

  /** The payloads from one index up to, not including, another. Requires a fully loaded collection of a sorted type. */
  payloads(from: number, to: number): string[] {
    return this.#sortedTable().payloads(from, to);
  }

  #sortedTable(): SortedTable {
    assert(this.isFullyLoaded, 'the indexes of the elements are known');
    return this.#nameTable();
  }

  #nameTable(): SortedTable {
    const table = this.#table;
    assert(table instanceof SortedTable, 'the elements are in the order of their names');
    return table;
  }

  /** Requires a fully loaded collection, which must not change meanwhile. */
  *entries(): Generator<readonly [name: string, payload: string], void> {
    assert(this.isFullyLoaded, 'elements are missing');
    yield* this.held();
  }

  /** The elements in memory, which must not change meanwhile. */
  *held(): Generator<readonly [name: string, payload: string], void> {
    for (let at = 0; at < this.#table.size; at++) yield [this.#table.nameAt(at), this.#table.payloadAt(at)];
  }

  get heldCount(): number {
    return this.#table.size;
  }

  /**
   * A copy of a fully loaded collection, which may replace the original. Texts are shared, so it costs a few ns per
   * element.
   */
  copy(): LargeCollection {
    assert(this.isFullyLoaded, 'elements are missing');
    const copy = new LargeCollection(this.type, this, this.#table.copy());
    copy.isFullyLoaded = true;
    copy.#heldBytes = this.#heldBytes;
    copy.index = this.index?.copyFor(copy) ?? null;
    copy.#expiries = this.#expiries && new FieldExpiries(this.ending, this.#expiries.held.copy());
    return copy;
  }

  /**
   * A page of a scan: indexes of `count` elements or a few more, from a cursor on, and the cursor of the next page; 0 =
   * beginning, and end. An element that exists throughout the scan is returned once, whatever is added or removed
   * meanwhile, even if the cursor came from another replica. Undefined: the elements there must be read first.
   */
  page(cursor: number, count: number): { readonly indexes: readonly number[]; readonly next: number } | undefined {
    const { start, end } = this.isFullyLoaded ? ALL : this.#scanned;
    if (cursor >= ORDER_END) return { indexes: [], next: 0 };
    if (cursor < start || cursor >= end) return undefined;
    const { indexes, next } = this.#scannedTable().page(cursor, count, end);
    return { indexes, next: next === ORDER_END ? 0 : next };
  }

  /** The indexes of the elements in memory whose orders are in a range. */
  heldIndexesIn({ start, end }: OrderRange): readonly number[] {
    return this.#scannedTable().page(start, Number.POSITIVE_INFINITY, end).indexes;
  }

  /**
   * The sort key of an element's record: its name, prefixed with four bytes of its order if the type is not sorted by
   * name.
   */
  storedName(name: string): string {
    return this.#table instanceof SortedTable ? name : storedOrder(this.orderOf(name)) + name;
  }

  /** True if a member has a record in the stored order, or gets one when it is added. */
  isOrdered(name: string): boolean {
    const { storedOrder } = this;
    if (storedOrder === null) return false;
    const { isComplete, reached } = storedOrder;
    return isComplete || (typeof reached === 'string' ? name < reached : this.orderOf(name) < reached);
  }

  /** The order in which elements are scanned, if their type is not sorted by name. */
  orderOf(name: string): number {
    return this.#scannedTable().orderOf(name);
  }

  #scannedTable(): ElementTable {
    const table = this.#table;
    assert(table instanceof ElementTable, 'elements of a sorted type have no other order');
    return table;
  }

  /** The reverse. */
  nameOf(storedName: string): string {
    return isSorted(this.type) ? storedName : storedName.slice(ORDER_BYTES);
  }

  /** Estimated memory of the loaded elements, and of the names of absent ones. */
  get memoryBytes(): number {
    const indexBytes = (this.#expiries?.held.size ?? 0) * INDEXED_BYTES + (this.index?.memoryBytes ?? 0);
    return this.#heldBytes + this.#table.size * this.#elementBytes() + indexBytes + this.absentBytes;
  }

  /** Estimated memory of the names of absent elements. */
  get absentBytes(): number {
    return this.isFullyLoaded ? 0 : this.#countedAbsentBytes;
  }

  /** Estimated memory of the collection if it were fully loaded. */
  get fullyLoadedBytes(): number {
    return this.bytes + this.count * this.#elementBytes() + (this.#expiries?.bounds?.count ?? 0) * INDEXED_BYTES;
  }

  /** The same after a load of all elements, which also makes room for an index except in lists and streams. */
  get completeBytes(): number {
    return this.fullyLoadedBytes + (this.index === null && !isSorted(this.type) ? this.count * INDEXED_BYTES : 0);
  }

  #elementBytes(): number {
    if (this.#table instanceof SortedTable) return SORTED_ELEMENT_BYTES;
    return this.index === null ? ELEMENT_BYTES : ELEMENT_BYTES + INDEXED_BYTES;
  }

  /** True if it remembers so many absent elements that it should forget some. */
  get isForgetful(): boolean {
    return this.#absent !== null && this.#absent.size > ABSENT_MAX;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Elements that expire

  get ending(): EndingElements | null {
    return (this.isFullyLoaded ? this.#expiries?.exact : this.#expiries?.bounds) ?? null;
  }

  /** When the first element may expire; 0 = never. */
  get nextFieldExpiryMs(): number {
    if (this.isFullyLoaded) return this.nextDueMs;
    return this.#expiries?.bounds?.nextMs ?? 0;
  }

  /** When the next element in memory expires, or the last of all; 0 = never. */
  get nextDueMs(): number {
    const held = this.#expiries?.held;
    return held !== undefined && held.size > 0 ? held.numberAt(0) : this.lastFieldExpiryMs;
  }

  /** Elements in memory that have expired and were not deleted yet. */
  endedCount(nowMs: number): number {
    return this.#expiries?.held.countWhile((fieldExpiresAtMs) => fieldExpiresAtMs <= nowMs) ?? 0;
  }

  /** The first of them, at most `countMax`. */
  ended(nowMs: number, countMax: number): readonly string[] {
    const count = Math.min(countMax, this.endedCount(nowMs));
    return Array.from({ length: count }, (_, index) => this.#expiries?.held.textAt(index) ?? '');
  }

  /**
   * When the last element expires; 0 = never, if one of them has no TTL. The result may be too late while some elements
   * are not in memory.
   */
  get lastFieldExpiryMs(): number {
    return this.#expiries?.bounds?.count === this.count ? (this.ending?.lastMs ?? 0) : 0;
  }

  /** The payloads are undefined if there is no element. */
  #changeExpiry(name: string, before: string | undefined, after: string | undefined): void {
    const beforeMs = before === undefined ? 0 : fieldExpiryOf(before);
    const afterMs = after === undefined ? 0 : fieldExpiryOf(after);
    if (beforeMs !== afterMs) (this.#expiries ??= new FieldExpiries(null)).change(name, beforeMs, afterMs);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Changing

  /**
   * Sets an element, or removes it (undefined). Returns what it was, which must be known: `find` must not return null
   * for it.
   */
  set(name: string, payload: string | undefined): string | undefined {
    const before = this.find(name);
    assert(before !== null, 'an element is changed unseen');
    this.changedNames?.add(name);
    const change = sizeOf(name, payload) - sizeOf(name, before);
    this.bytes += change;
    this.#heldBytes += change;
    this.#countedAbsentBytes = this.#absentBytes + this.#earlierAbsentBytes;
    let kept = name;
    if (payload === undefined) {
      if (before === undefined) return undefined;
      this.count--;
      this.#table.delete(name);
      this.admitAbsence(name);
    } else {
      if (before === undefined) this.count++;
      kept = this.#table.set(name, payload) ?? name;
      if (this.#absent?.delete(name) === true) this.#absentBytes -= ABSENT_BYTES + name.length;
      this.#earlierAbsent?.delete(name);
    }
    if (COLLECTIONS[this.type].hasFieldTtls) this.#changeExpiry(name, before, payload);
    this.index?.changed(kept, before, payload);
    return before;
  }

  /** Takes an element from the store into memory, unless memory knows something newer about it. */
  admit(name: string, payload: string): void {
    if (this.find(name) !== null) return;
    this.#table.set(name, payload);
    this.#heldBytes += sizeOf(name, payload);
    const fieldExpiresAtMs = fieldExpiryOf(payload);
    if (fieldExpiresAtMs !== 0) (this.#expiries ??= new FieldExpiries(null)).held.add(fieldExpiresAtMs, name);
    this.index?.admitted(name, payload);
  }

  /** Records that all stored elements in this range have been admitted. It extends or replaces the last such range. */
  completeRange(range: OrderRange): void {
    const { start, end } = this.#scanned;
    this.#scanned = start <= range.start && range.start <= end ? { start, end: Math.max(end, range.end) } : range;
  }

  /** The same for a range of names. */
  completeNames(range: NameRange): void {
    this.#partialTable().complete(range);
    if (this.#table.size === this.count) this.complete();
  }

  /** The store does not hold the element, or will not. */
  admitAbsence(name: string): void {
    if (this.isFullyLoaded) return;
    this.#absent ??= new Set();
    if (!this.#absent.has(name)) this.#absentBytes += ABSENT_BYTES + name.length;
    this.#absent.add(name);
  }

  /**
   * Forgets some absent elements that the store no longer holds either; false if there are none. A read that is under
   * way may still return elements that were removed after it began, so their absence must be remembered.
   * `changedIndex`: the log index of the last change.
   */
  forgetAbsent(changedIndex: LogIndex, appliedIndex: LogIndex): boolean {
    if (this.#earlierIndex > (this.readIndexes[0] ?? appliedIndex)) return false;
    this.#earlierAbsent = this.#absent;
    this.#earlierAbsentBytes = this.#absentBytes;
    this.#earlierIndex = changedIndex;
    this.#absent = null;
    this.#absentBytes = 0;
    return true;
  }

  /** Records that all stored elements have been admitted. False if some are missing, or if there are too many. */
  complete(): boolean {
    if (this.isFullyLoaded) return true;
    this.isFullyLoaded = this.#table.size === this.count;
    if (this.isFullyLoaded) {
      this.#absent = null;
      this.#earlierAbsent = null;
      this.samples.length = 0;
      // The index was built for a partly loaded collection.
      this.index = null;
    }
    return this.isFullyLoaded;
  }
}

/** The bytes that stand before the name of an element if its type is not sorted by name. */
export function storedOrder(order: number): string {
  return u32Text(order);
}

/** The reverse. */
export function orderOfStored(storedName: string): number {
  return u32At(storedName, 0);
}

/** A collection in memory only, with the same elements. */
export function unpack(packed: PackedCollection, seed: number): LargeCollection {
  const { type, state } = packed;
  const collection = new LargeCollection(type, { id: '', seed, count: 0, bytes: 0, state });
  for (const [name, payload] of packed.entries()) collection.set(name, payload);
  return collection;
}

/** The value as a key may hold it: a packed collection that is not small becomes a large one, in memory only. */
export function fitted<T>(
  value: T | PackedCollection,
  random: Pick<Random, 'u32'>,
): T | PackedCollection | LargeCollection {
  return value instanceof PackedCollection && !value.isSmall ? unpack(value, random.u32()) : value;
}

/** The whole collection in the form that is sent between nodes, without elements that have expired by `nowMs`. */
export function packAll(collection: LargeCollection, nowMs = 0): PackedCollection {
  return pack(collection.type, collection.state, collection.entries(), nowMs);
}

function sizeOf(name: string, payload: string | undefined): number {
  return payload === undefined ? 0 : name.length + payloadBytes(payload);
}
