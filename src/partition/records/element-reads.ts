/**
 * Loads elements of a large collection from LevelDB into its object in memory.
 *
 * Each function reads the elements as they are in the tick of the call, or later if it has to seek past old versions.
 * That makes no difference, because memory has every later change, and elements in memory stay as they are. A function
 * ends early once `isOver` says that no request needs the elements any more.
 */
import { mustExist } from '../../base/assert.ts';
import type { Slot } from '../../base/ids.ts';
import { bareId } from '../../base/subrecord-ids.ts';
import type { ElementPage } from '../../commands/framework/view.ts';
import { afterRecord, elementNameOf, elementRange, encodeElementKey } from '../../storage/data/keys.ts';
import { MvccIterator, type Query, type Version } from '../../storage/data/mvcc-iterator.ts';
import type { RecordRange, RecordSource } from '../../storage/data/types.ts';
import { ORDER_END } from '../../values/collections/element-table.ts';
import { type LargeCollection, type OrderRange, orderOfStored, storedOrder } from '../../values/collections/large.ts';
import { NAMES_END, type NameRange, type WantedRange } from '../../values/collections/name-ranges.ts';
import type { ReadOrderKeys } from '../../values/collections/recount.ts';
import type { Sample } from '../../values/collections/samples.ts';
import { mayOrderPart, memberAt, ORDER_KEYS_START, partialOrderOf } from '../../values/collections/stored-order.ts';
import { elementPayload } from './subrecords.ts';

/** Bytes that end the name of an element in its record key. */
const NAME_END_BYTES = 2;
/** The first chunk of a range has at least this many entries: the next command on a queue needs the next element. */
const RANGE_CHUNK_MIN = 32;

export interface ElementSource {
  readonly data: RecordSource;
  /** The slot of the collection's key. */
  readonly slot: Slot;
  isOver(): boolean;
  /** Resolves when the read may load another page. Absent if the elements do not stay in memory. */
  pageLoaded?(read: object): Promise<void>;
  readEnded?(read: object): void;
}

/** Loads all elements, or those of a page. Returns the range of orders that the page covers. */
export async function readElements(
  source: ElementSource,
  collection: LargeCollection,
  page: ElementPage | null,
): Promise<OrderRange> {
  const { cursor, count } = page ?? { cursor: 0, count: Number.POSITIVE_INFINITY };
  const all = elementRange(source.slot, collection.id);
  const start = page === null ? all.start : encodeElementKey(source.slot, collection.id, storedOrder(cursor));
  let readCount = 0;
  let end = cursor;
  await read(source, { range: { start, end: all.end }, expectedCount: count + 1 }, (elements) => {
    // A page ends before the order of its last element, since others may have the same one.
    if (elements.length === 0) end = ORDER_END;
    for (const { key, payload } of elements) {
      const element = elementNameOf(key);
      if (element === '') continue;
      collection.admit(collection.nameOf(element), elementPayload(payload));
      if (page !== null) end = orderOfStored(element);
    }
    readCount += elements.length;
    return readCount >= count && end > cursor;
  });
  return { start: cursor, end };
}

/** Loads about `count` elements from `cursor` on, and continues at the first element if it reaches the last. */
export async function readSample(
  source: ElementSource,
  collection: LargeCollection,
  { cursor, count }: ElementPage,
): Promise<Sample> {
  const first = await readElements(source, collection, { cursor, count });
  const missing = count - collection.heldIndexesIn(first).length;
  if (first.end !== ORDER_END || missing <= 0) return [first];
  const { end } = await readElements(source, collection, { cursor: 0, count: missing });
  return [first, { start: 0, end: Math.min(end, cursor) }];
}

/** Loads a range of names, of a type that is sorted by name. */
export function readRange(source: ElementSource, collection: LargeCollection, wanted: WantedRange): Promise<void> {
  const query = queryOf(source.slot, collection.id, { ...wanted, count: Math.max(wanted.count, RANGE_CHUNK_MIN) });
  return read(source, query, (elements) => {
    for (const { key, payload } of elements) collection.admit(elementNameOf(key), elementPayload(payload));
    collection.completeNames(rangeRead(wanted, elements));
    return collection.holds(wanted);
  });
}

/** Loads the members of a collection in a range of its stored order. */
export function readMembers(source: ElementSource, zset: LargeCollection, wanted: WantedRange): Promise<void> {
  const { id } = mustExist(zset.storedOrder, 'the order is stored');
  return read(source, queryOf(source.slot, id, withoutCounts(wanted)), (elements) => {
    for (const { key, payload: stored } of elements) {
      const payload = elementPayload(stored);
      zset.admit(memberAt(zset.type, elementNameOf(key), payload), payload);
    }
    // All members are being loaded or have been, or this order was dropped, and its records are being deleted.
    if (!mayOrderPart(zset) || bareId(zset.storedOrder?.id ?? '') !== bareId(id)) return true;
    const order = partialOrderOf(zset);
    order.complete(rangeRead(wanted, elements));
    return order.holds(wanted);
  });
}

function withoutCounts<T extends NameRange>(range: T): T {
  return range.from < ORDER_KEYS_START ? { ...range, from: ORDER_KEYS_START } : range;
}

/** Reports the order keys in a range of a stored order, as they are in this tick, and finally an empty list. */
export function readOrderKeys(
  source: ElementSource,
  id: string,
  orderKeys: NameRange,
  take: (names: ReadOrderKeys) => void,
): Promise<void> {
  const range = elementsBetween(source.slot, id, withoutCounts(orderKeys));
  return read(source, { range, keysOnly: true, isOneView: true }, (elements) => {
    take({ length: elements.length, at: (index) => elementNameOf((elements[index] as Version).key) });
    return false;
  });
}

/** Passes each page to `take` until that returns true. An empty page is the end of the range. */
async function read(
  source: ElementSource,
  query: Query,
  take: (elements: readonly Version[]) => boolean,
): Promise<void> {
  const pages = new MvccIterator(source.data, query);
  try {
    for await (const page of pages) {
      if (source.isOver() || take(page)) return;
      if (source.pageLoaded !== undefined) await source.pageLoaded(pages);
    }
  } finally {
    source.readEnded?.(pages);
  }
  if (!source.isOver()) take([]);
}

function queryOf(slot: Slot, id: string, wanted: WantedRange): Query {
  return {
    range: elementsBetween(slot, id, wanted),
    isReverse: wanted.isReverse === true,
    isOneView: wanted.isReverse === true,
    expectedCount: wanted.count,
  };
}

/** The part of the wanted range that has been read after these elements. */
function rangeRead({ from, to, isReverse = false }: WantedRange, elements: readonly Version[]): NameRange {
  const last = elements.at(-1);
  if (last === undefined) return { from, to };
  return isReverse ? { from: elementNameOf(last.key), to } : { from, to: elementNameOf(last.key) };
}

/** The records of the elements in a range of names. */
function elementsBetween(slot: Slot, id: string, { from, to }: NameRange): RecordRange {
  const end = to.endsWith(NAMES_END) ? behind(slot, id, to) : afterRecord(encodeElementKey(slot, id, to));
  return { start: from.endsWith(NAMES_END) ? behind(slot, id, from) : encodeElementKey(slot, id, from), end };
}

/** The record key after all names that begin with the prefix before NAMES_END. */
function behind(slot: Slot, id: string, name: string): Uint8Array {
  const first = encodeElementKey(slot, id, name.slice(0, -NAMES_END.length));
  return afterRecord(first.subarray(0, first.length - NAME_END_BYTES));
}
