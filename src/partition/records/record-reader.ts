/**
 * Reads keys from LevelDB for a leader: short values synchronously, long ones asynchronously, and the records of scans.
 * A damaged value is never served: the replica leaves service, or a node without other replicas exits (damage.ts).
 */
import { mustExist } from '../../base/assert.ts';
import { KahunaError } from '../../base/errors.ts';
import { msOfTimestamp } from '../../base/hlc.ts';
import type { GroupId, Slot, Timestamp } from '../../base/ids.ts';
import type { ProcessControl, Timers } from '../../base/platform.ts';
import { u32Text } from '../../base/u32-text.ts';
import type { ElementPage, PastKey } from '../../commands/framework/view.ts';
import { collectionTooLargeThen, fail } from '../../resp/errors.ts';
import {
  afterRecord,
  decodeRecordKey,
  ELEMENT_NAMESPACE,
  elementNameOf,
  elementRange,
  encodeElementKey,
  encodePageKey,
  encodeRecordKey,
  prefixRange,
  rangeOfKeyRecord,
  slotOfRecord,
  slotRange,
  namespaceRange,
} from '../../storage/data/keys.ts';
import { openRecord } from '../../storage/data/records.ts';
import type { DataSnapshot, DataStore, OpenedRecord, RawRecord, RecordRange } from '../../storage/data/types.ts';
import { PastScan } from '../../storage/data/versions.ts';
import {
  assembleValue,
  type DecodedKey,
  decodeKeyRecord,
  isCollection,
  readPayload,
  typeOf,
  ValueAssembly,
} from '../../values/codec.ts';
import { ORDER_END } from '../../values/collections/element-table.ts';
import { earlierOf, fieldExpiryOf, hasFieldExpired } from '../../values/collections/field-ttl.ts';
import { LargeCollection, orderOfStored, storedOrder } from '../../values/collections/large.ts';
import { NAMES_END, type NameRange, type WantedRange } from '../../values/collections/name-ranges.ts';
import { FIRST_ORDER_KEY, type ReadOrderKeys } from '../../values/collections/order-counts.ts';
import { mayOrderPart, memberAt, partialOrderOf } from '../../values/collections/stored-order.ts';
import { PAGE_BYTES } from '../../values/string.ts';
import { type Namespace, VALUE_TYPES, type Value } from '../../values/value.ts';
import { isDamage, ReplicaDamaged } from '../damage.ts';
import { HISTORY_BYTES_MAX, SYNCHRONOUS_PAGES_MAX } from '../limits.ts';
import { readCarriedAnswers } from './carried-answers.ts';
import type { RecordedAnswer } from './entry-format.ts';

export interface LoadedKey {
  readonly timestamp: Timestamp;
  readonly expiresAtMs: number;
  /** Null: too long to be read within an evaluation. */
  readonly value: Value | null;
  /** The id under which its pages are stored, if it has one. */
  readonly pagesId?: string;
}

/** A record that a scan has found. */
export interface ScannedRecord {
  readonly recordKey: Uint8Array;
  /** False for the pages of long values. */
  readonly isKeyRecord: boolean;
  readonly slot: Slot;
  readonly namespace: Namespace;
  readonly key: string;
  /** Type number; 0 if it is not a key record. */
  readonly type: number;
  /** When the key expires, or the last element of a collection has expired; 0 = never. */
  readonly expiresAtMs: number;
  /**
   * When something of the record expires: the key, the first element within it, or the element that it holds; 0 =
   * never.
   */
  readonly dueAtMs: number;
  readonly timestamp: Timestamp;
}

/** Pages read between two ticks of the event loop. */
const PAGES_PER_STEP = 64;
/** Elements read between two ticks. */
const ELEMENTS_PER_STEP = 500;
const ELEMENT_BYTES_PER_STEP = 1024 * 1024;
const NAMES_PER_STEP = 1_000;
/** Bytes that end the name of an element in its record key. */
const NAME_END_BYTES = 2;

export class RecordReader {
  readonly #data: DataStore;
  readonly #process: ProcessControl;
  readonly #timers: Timers;
  readonly #slotOf: (key: string) => Slot;
  /** Takes the replica out of service; false if no other replica exists from which it could be rebuilt. */
  onDamage: (error: unknown) => boolean = () => false;
  #isClosed = false;

  constructor(
    data: DataStore,
    platform: { readonly process: ProcessControl; readonly timers: Timers },
    slotOf: (key: string) => Slot,
  ) {
    this.#data = data;
    this.#process = platform.process;
    this.#timers = platform.timers;
    this.#slotOf = slotOf;
  }

  readKey(namespace: Namespace, key: string): LoadedKey | undefined {
    const recordKey = encodeRecordKey(this.#slotOf(key), namespace, key);
    const record = this.#get(recordKey);
    if (record === undefined) return undefined;
    const decoded = decodeKeyRecord(record.payload);
    const { expiresAtMs } = decoded;
    const { timestamp } = record;
    if (decoded.value !== undefined) return { timestamp, expiresAtMs, value: decoded.value };
    if (decoded.pageCount > SYNCHRONOUS_PAGES_MAX)
      return { timestamp, expiresAtMs, value: null, pagesId: pagesIdOf(decoded) };
    const pages = this.#readPages(recordKey, decoded, decoded.firstPage, decoded.pageCount);
    return { timestamp, expiresAtMs, value: assembleValue(decoded, pages) };
  }

  /**
   * Like `readKey`, for any length. Undefined if the key changed during the read, or if `isOver` returns true: the data
   * may then be in the process of being replaced by another replica's copy.
   */
  async readLongKey(
    namespace: Namespace,
    key: string,
    isOver = () => false,
  ): Promise<(LoadedKey & { readonly value: Value }) | undefined> {
    const recordKey = encodeRecordKey(this.#slotOf(key), namespace, key);
    const record = this.#get(recordKey);
    if (record === undefined) return undefined;
    const decoded = decodeKeyRecord(record.payload);
    const { timestamp } = record;
    if (decoded.value !== undefined) return { timestamp, expiresAtMs: decoded.expiresAtMs, value: decoded.value };
    const assembly = new ValueAssembly(decoded);
    while (assembly.pageCount < decoded.pageCount) {
      // Lets other work of the node run between the steps; the key may change meanwhile.
      if (assembly.pageCount > 0) await new Promise<void>((resolve) => this.#timers.endOfTick(resolve));
      if (isOver() || this.#get(recordKey)?.timestamp !== timestamp) return undefined;
      const count = Math.min(PAGES_PER_STEP, decoded.pageCount - assembly.pageCount);
      const first = decoded.firstPage + assembly.pageCount;
      for (const page of this.#readPages(recordKey, decoded, first, count)) assembly.add(page);
    }
    return { timestamp, expiresAtMs: decoded.expiresAtMs, value: assembly.value() };
  }

  /** The key as of a timestamp; undefined if it was absent. Rejects with HistoryGone. */
  async readPastKey(
    snapshot: DataSnapshot,
    name: { readonly namespace: Namespace; readonly key: string },
    at: Timestamp,
  ): Promise<(LoadedKey & { readonly value: Value }) | undefined> {
    const recordKey = encodeRecordKey(this.#slotOf(name.key), name.namespace, name.key);
    const record = await this.#data.getAt(snapshot, recordKey, at);
    return record === undefined ? undefined : this.#assembledAt(snapshot, { recordKey, record }, at);
  }

  /**
   * Versions of a key committed at or before `upTo`, the newest first, as far as they are kept. `isCut`: there are
   * more, but they would exceed `bytesMax`; one version is always read.
   */
  async readVersions(
    snapshot: DataSnapshot,
    name: { readonly namespace: Namespace; readonly key: string },
    wanted: { readonly upTo: Timestamp; readonly countMax: number; readonly bytesMax: number },
  ): Promise<{ readonly versions: readonly PastKey[]; readonly isCut: boolean }> {
    const recordKey = encodeRecordKey(this.#slotOf(name.key), name.namespace, name.key);
    const records = await this.#data.versionsOf(snapshot, recordKey, wanted);
    const versions: PastKey[] = [];
    // Until just before the next version, all pages of this one existed.
    let currentUntil = wanted.upTo;
    let bytes = 0;
    for (const { timestamp, payload } of records) {
      if (payload !== null) bytes += payload.length + decodeKeyRecord(payload).pageCount * PAGE_BYTES;
      if (bytes > wanted.bytesMax && versions.length > 0) return { versions, isCut: true };
      if (payload === null) versions.push({ value: undefined, expiresAtMs: 0, version: timestamp });
      else {
        const record = { timestamp, payload };
        const { value, expiresAtMs } = await this.#assembledAt(snapshot, { recordKey, record }, currentUntil);
        versions.push({ value, expiresAtMs, version: timestamp });
      }
      currentUntil = timestamp - 1;
    }
    return { versions, isCut: false };
  }

  async #assembledAt(
    snapshot: DataSnapshot,
    { recordKey, record }: { readonly recordKey: Uint8Array; readonly record: OpenedRecord },
    at: Timestamp,
  ): Promise<LoadedKey & { readonly value: Value }> {
    const decoded = decodeKeyRecord(record.payload);
    const { timestamp } = record;
    const { expiresAtMs } = decoded;
    if (decoded.value !== undefined) return { timestamp, expiresAtMs, value: decoded.value };
    const assembly = new ValueAssembly(decoded);
    for (let page = decoded.firstPage; page < decoded.firstPage + decoded.pageCount; page++) {
      assembly.add(await this.readPageAt(snapshot, { recordKey, decoded, page }, at));
    }
    return { timestamp, expiresAtMs, value: assembly.value() };
  }

  /** One page of a value as of a timestamp. Rejects with HistoryGone. */
  async readPageAt(
    snapshot: DataSnapshot,
    {
      recordKey,
      decoded,
      page,
    }: { readonly recordKey: Uint8Array; readonly decoded: DecodedKey; readonly page: number },
    at: Timestamp,
  ): Promise<Uint8Array> {
    const found = await this.#data.getAt(snapshot, pageKeyOf(recordKey, decoded, page), at);
    if (found === undefined) throw missingPage(recordKey, page, decoded.type);
    return pageIn(found.payload, decoded);
  }

  /** The payload of an element; undefined if there is none. `storedName`: as LargeCollection reports it. */
  readElement(slot: Slot, id: string, storedName: string): string | undefined {
    const record = this.#get(encodeElementKey(slot, id, storedName));
    return record === undefined ? undefined : elementPayload(record.payload);
  }

  /**
   * Loads all elements of a stored collection into memory, or those of a page, as they are in this tick; those in
   * memory stay as they are. Ends early once `isOver` says that no request needs them any more.
   */
  async readElements(
    slot: Slot,
    { collection, page }: { readonly collection: LargeCollection; readonly page: ElementPage | null },
    isOver: () => boolean,
  ): Promise<void> {
    const cursor = page?.cursor ?? 0;
    const count = page?.count ?? Number.POSITIVE_INFINITY;
    const all = elementRange(slot, collection.id);
    const start = page === null ? all.start : encodeElementKey(slot, collection.id, storedOrder(cursor));
    const iterator = this.#data.iterate({ start, end: all.end });
    try {
      // A page ends before the order of its last element, since others may have the same one.
      for (let read = 0, end = cursor; read < count || end <= cursor; ) {
        const wanted = Math.min(ELEMENTS_PER_STEP, Math.max(count - read, 1) + 1);
        const records = await iterator.next(wanted, ELEMENT_BYTES_PER_STEP);
        if (isOver()) return;
        for (const { key, sealed } of records) {
          const element = elementNameOf(key);
          if (element === '') continue;
          collection.admit(collection.nameOf(element), elementPayload(openRecord(key, sealed).payload));
          if (page !== null) end = orderOfStored(element);
        }
        if (records.length === 0) end = ORDER_END;
        if (page !== null) collection.completeRange({ start: cursor, end });
        if (records.length === 0) return;
        read += records.length;
      }
    } finally {
      await iterator.close();
    }
  }

  /** The same for a range of names. Of a type that is sorted by name. */
  readRange(
    slot: Slot,
    { collection, wanted }: { readonly collection: LargeCollection; readonly wanted: WantedRange },
    isOver: () => boolean,
  ): Promise<void> {
    return this.#readNames(slot, {
      id: collection.id,
      wanted,
      isOver,
      admit: (name, payload) => {
        collection.admit(name, payload);
      },
      isKnown: (range) => {
        collection.completeNames(range);
        return collection.holds(wanted);
      },
    });
  }

  /** The same for members of a sorted set in a range of its stored order. */
  async readMembers(
    slot: Slot,
    { zset, wanted }: { readonly zset: LargeCollection; readonly wanted: WantedRange },
    isOver: () => boolean,
  ): Promise<void> {
    await this.#readNames(slot, {
      id: mustExist(zset.storedOrder, 'the order is stored').id,
      wanted,
      isOver,
      admit: (orderKey, payload) => {
        zset.admit(memberAt(orderKey), payload);
      },
      isKnown: (range) => {
        // All members are being loaded, or have been.
        if (!mayOrderPart(zset)) return true;
        const order = partialOrderOf(zset);
        order.complete(range);
        return order.holds(wanted);
      },
    });
  }

  /** Reports all names under an id in order, as they are in this tick, and finally an empty list. */
  async readNames(
    slot: Slot,
    { id, take }: { readonly id: string; readonly take: (names: ReadOrderKeys) => void },
    isOver: () => boolean,
  ): Promise<void> {
    const range = elementsBetween(slot, id, { from: FIRST_ORDER_KEY, to: NAMES_END });
    const iterator = this.#data.iterate(range, { keysOnly: true });
    try {
      for (;;) {
        const records = await iterator.next(NAMES_PER_STEP, ELEMENT_BYTES_PER_STEP);
        if (isOver()) return;
        take({ length: records.length, at: (index) => elementNameOf((records[index] as RawRecord).key) });
        if (records.length === 0) return;
      }
    } finally {
      await iterator.close();
    }
  }

  async #readNames(
    slot: Slot,
    {
      id,
      wanted,
      isOver,
      admit,
      isKnown,
    }: {
      readonly id: string;
      readonly wanted: WantedRange;
      readonly isOver: () => boolean;
      readonly admit: (name: string, payload: string) => void;
      /** All of this range was admitted. Returns whether that is enough. */
      readonly isKnown: (range: NameRange) => boolean;
    },
  ): Promise<void> {
    const { from, to, isReverse = false } = wanted;
    const iterator = this.#data.iterate(elementsBetween(slot, id, wanted), { isReverse });
    try {
      for (let count = Math.min(wanted.count, ELEMENTS_PER_STEP); ; count = ELEMENTS_PER_STEP) {
        const records = await iterator.next(count, ELEMENT_BYTES_PER_STEP);
        if (isOver()) return;
        // Without a further record all of the range is known.
        let reached = isReverse ? from : to;
        for (const { key, sealed } of records) {
          reached = elementNameOf(key);
          admit(reached, elementPayload(openRecord(key, sealed).payload));
        }
        if (isKnown(isReverse ? { from: reached, to } : { from, to: reached }) || records.length === 0) return;
      }
    } finally {
      await iterator.close();
    }
  }

  /**
   * The collection in memory only, with the elements that it had at a timestamp. Rejects with HistoryGone, or
   * ReplyError if they take too many bytes.
   */
  async readElementsAt(
    snapshot: DataSnapshot,
    { key, head }: { readonly key: string; readonly head: LargeCollection },
    at: Timestamp,
  ): Promise<LargeCollection> {
    const { type, seed, state } = head;
    if (head.bytes > HISTORY_BYTES_MAX) fail(collectionTooLargeThen(HISTORY_BYTES_MAX));
    const collection = new LargeCollection(type, { id: '', seed, count: 0, bytes: 0, state });
    const atMs = msOfTimestamp(at);
    const walk = new PastScan(snapshot, elementRange(this.#slotOf(key), head.id), at);
    try {
      for (let next = await walk.next(); next !== null; next = await walk.next()) {
        const element = elementNameOf(next.key);
        if (element === '' || next.record === null) continue;
        const payload = elementPayload(next.record.payload);
        if (!hasFieldExpired(fieldExpiryOf(payload), atMs)) collection.set(collection.nameOf(element), payload);
      }
    } finally {
      await walk.close();
    }
    return collection;
  }

  /** Commit timestamp of the record that is stored under this key now; undefined if there is none. */
  storedTimestamp(recordKey: Uint8Array): Timestamp | undefined {
    return this.#get(recordKey)?.timestamp;
  }

  typeOf(value: Value): number {
    return VALUE_TYPES[typeOf(value)];
  }

  /** Answers that came with a snapshot and may still be requested. */
  carriedAnswers(group: GroupId): readonly RecordedAnswer[] {
    try {
      return readCarriedAnswers(this.#data, group)?.answers ?? [];
    } catch (error) {
      this.fail(error);
      throw new ReplicaDamaged();
    }
  }

  /** The store is about to close: reads will fail, which does not mean that the data is damaged. */
  close(): void {
    this.#isClosed = true;
  }

  /** Damage was found, or a read has failed: the replica leaves service, or the process exits. */
  fail(error: unknown): void {
    if (error instanceof ReplicaDamaged || this.#isClosed) return;
    const message = error instanceof Error ? error.message : String(error);
    if (!isDamage(error) || !this.onDamage(error)) this.#process.fatal('dataDamaged', message, error);
  }

  #readPages(recordKey: Uint8Array, decoded: DecodedKey, first: number, count: number): Uint8Array[] {
    const pages: Uint8Array[] = [];
    for (let page = first; page < first + count; page++) {
      const record = this.#get(pageKeyOf(recordKey, decoded, page));
      if (record === undefined) {
        this.fail(missingPage(recordKey, page, decoded.type));
        throw new ReplicaDamaged();
      }
      pages.push(pageIn(record.payload, decoded));
    }
    return pages;
  }

  #get(key: Uint8Array): OpenedRecord | undefined {
    try {
      return this.#data.get(key);
    } catch (error) {
      this.fail(error);
      throw new ReplicaDamaged();
    }
  }
}

/** The records of the elements in a range of names. */
function elementsBetween(slot: Slot, id: string, { from, to }: NameRange): RecordRange {
  const end = to.endsWith(NAMES_END) ? behind(slot, id, to) : afterRecord(encodeElementKey(slot, id, to));
  return { start: from.endsWith(NAMES_END) ? behind(slot, id, from) : encodeElementKey(slot, id, from), end };
}

/** The record key after all names that begin with the prefix before NAMES_END. */
function behind(slot: Slot, id: string, name: string): Uint8Array {
  const first = encodeElementKey(slot, id, name.slice(0, -NAMES_END.length));
  return prefixRange(first.subarray(0, first.length - NAME_END_BYTES)).end;
}

/** Decodes an element's payload as record-writer.ts wrote it. */
export function elementPayload(payload: Uint8Array): string {
  const [flags = -1] = payload;
  if (flags !== 0 && flags !== 1) throw new KahunaError('VALUE_MALFORMED', `an element has the flags ${flags}`);
  return readPayload(payload.subarray(1), flags === 1);
}

/** The id under which the pages are stored; '' if that is the key's record. */
export function pagesIdOf({ header }: DecodedKey): string {
  return header !== undefined && 'id' in header ? header.id : '';
}

function pageKeyOf(recordKey: Uint8Array, decoded: DecodedKey, page: number): Uint8Array {
  const id = pagesIdOf(decoded);
  return id === '' ? encodePageKey(recordKey, page) : encodeElementKey(slotOfRecord(recordKey), id, u32Text(page));
}

/** The page in a record as record-writer.ts wrote it. */
export function pageIn(payload: Uint8Array, decoded: DecodedKey): Uint8Array {
  return pagesIdOf(decoded) === '' ? payload : payload.subarray(1);
}

function missingPage(recordKey: Uint8Array, page: number, type: string): KahunaError<'DATA_DAMAGED'> {
  const shown = Buffer.from(recordKey.subarray(0, 64)).toString('hex');
  return new KahunaError('DATA_DAMAGED', `page ${page} of the ${type} ${shown} is missing`);
}

// ---------------------------------------------------------------------------------------------------------------
// Record keys, for scans

export function recordKeyOf(slot: Slot, namespace: Namespace, key: string): Uint8Array {
  return encodeRecordKey(slot, namespace, key);
}

export function slotStart(slot: Slot): Uint8Array {
  return slotRange(slot, slot).start;
}

export function slotEnd(slot: Slot): Uint8Array {
  return slotRange(slot, slot).end;
}

/** The end of a slot's keys: the elements of its collections are stored after them. */
export function keysEnd(slot: Slot): Uint8Array {
  return namespaceRange(slot, ELEMENT_NAMESPACE).start;
}

/** True for an element of a collection, or what belongs to one. */
export function isElement(recordKey: Uint8Array): boolean {
  return recordKey[2] === ELEMENT_NAMESPACE;
}

/** The first possible record key after the elements of the collection to which this one belongs. */
export function startAfterCollection(recordKey: Uint8Array): Uint8Array {
  return rangeOfKeyRecord(recordKey).end;
}

/** The first possible record key after this one. */
export function startAfter(recordKey: Uint8Array): Uint8Array {
  return afterRecord(recordKey);
}

/** The name of the key if this is its key record; undefined for a page. */
export function keyNameOf(record: RawRecord): string | undefined {
  const { key, kind } = decodeRecordKey(record.key);
  return kind === 'key' ? key : undefined;
}

export function keyRecordOf(record: RawRecord): ScannedRecord {
  return keyRecordAt(record.key, openRecord(record.key, record.sealed));
}

/** An element or a page of which only the key was read: its time and its expiry are 0. */
export function elementAt(recordKey: Uint8Array): ScannedRecord {
  const { slot, namespace, key } = decodeRecordKey(recordKey);
  return { recordKey, isKeyRecord: false, slot, namespace, key, type: 0, expiresAtMs: 0, dueAtMs: 0, timestamp: 0 };
}

/**
 * The sweep calls this constantly. V8 puts such objects in dictionary mode if their literal begins with a spread: that
 * took six times as long, and filled the old generation.
 */
export function keyRecordAt(recordKey: Uint8Array, { timestamp, payload }: OpenedRecord): ScannedRecord {
  const { slot, namespace, key, kind } = decodeRecordKey(recordKey);
  if (kind !== 'key') {
    const dueAtMs = isElement(recordKey) && payload[0] === 1 ? fieldExpiryOf(elementPayload(payload)) : 0;
    return { recordKey, isKeyRecord: false, slot, namespace, key, type: 0, expiresAtMs: 0, dueAtMs, timestamp };
  }
  const { type, expiresAtMs, value } = decodeKeyRecord(payload);
  const collection = value !== undefined && isCollection(value) ? value : null;
  return {
    recordKey,
    isKeyRecord: true,
    slot,
    namespace,
    key,
    type: VALUE_TYPES[type],
    expiresAtMs: earlierOf(expiresAtMs, collection?.lastFieldExpiryMs ?? 0),
    dueAtMs: earlierOf(expiresAtMs, collection?.nextDueMs ?? 0),
    timestamp,
  };
}
