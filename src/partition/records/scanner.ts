/**
 * SCAN, KEYS and RANDOMKEY: pages of keys that are exact as of one instant although LevelDB is read asynchronously.
 *
 * Problem: evaluation is synchronous and must be atomic, but a range of LevelDB can only be read asynchronously, and
 * LevelDB lags behind what was evaluated.
 *
 * Idea: read the page from LevelDB when it has applied index `a` or a later one. Then evaluate the command again, and
 * correct the page by the present state of every key in its range that an entry after `a` has changed. All other keys
 * are the same in each of these states, so the reads of a page need no common snapshot. The leader keeps the lists of
 * changed keys for as long as a scan needs them. A scan as of a timestamp needs no correction.
 *
 * Only keys that begin with the literal prefix of the pattern count towards the size of a page. If they are few, the
 * index names them (indexed-names.ts), and point reads fetch their records; a short page then needs no asynchronous
 * read. Otherwise the slots are walked, or only one slot if the prefix has a hash tag.
 *
 * Cursors are numbers of 53 bits, because some clients read them as floating-point numbers: slot * 2^39 + a hash of 39
 * bits of the last key. The hash finds the position in the order of keys within the slot: usually in a small table of
 * recent cursors, otherwise by reading the slot from its beginning. If the key was deleted meanwhile, the slot is read
 * again from its beginning: SCAN may return a key twice, but never misses one that stayed.
 */
import { mustExist } from '../../base/assert.ts';
import { crc32 } from '../../base/checksum.ts';
import { msOfTimestamp } from '../../base/hlc.ts';
import { SLOT_COUNT, type Slot, type Timestamp } from '../../base/ids.ts';
import { latin1Of } from '../../base/latin1.ts';
import { endOfTick } from '../../base/pause.ts';
import type { Random, Timers } from '../../base/platform.ts';
import { slotOfPrefix } from '../../base/slots.ts';
import type { ScanPage, ScanRequest } from '../../commands/framework/view.ts';
import { fail, loadTooLarge } from '../../resp/errors.ts';
import { prefixOfGlob } from '../../resp/glob.ts';
import { READ_BYTES_MAX } from '../../storage/data/key-value-store.ts';
import {
  afterRecord,
  encodeRecordKey,
  intersection,
  keyPrefixRange,
  keysEnd,
  recordKeyLength,
  slotEnd,
  slotOfRecord,
  slotStart,
} from '../../storage/data/keys.ts';
import { type Budget, type Cursor, MvccIterator, type Query } from '../../storage/data/mvcc-iterator.ts';
import { PREFETCH_COUNT } from '../../storage/data/prefetcher.ts';
import { selectKeys } from '../../storage/data/selectors.ts';
import { chunksOf } from '../../storage/data/snapshot.ts';
import type { RecordRange, RecordSource } from '../../storage/data/types.ts';
import type { TimedRead } from '../../storage/data/timed-read.ts';
import { hasFieldExpired } from '../../values/collections/field-ttl.ts';
import { countBelow } from '../../values/collections/name-ranges.ts';
import { SEQUENCE_NAMESPACE } from '../../values/value.ts';
import { type IndexedNames, LISTED_NAMES_MAX } from './indexed-names.ts';
import { flushedAsOf, type PastSource } from './past/past-source.ts';
import { RecentCursors } from './recent-cursors.ts';
import type { RecordReader } from './record-reader.ts';
import { type ScannedKey, scannedRecord } from './scanned-record.ts';
import type { SlotSpan } from './slot-spans.ts';

const HASH_BITS = 39n;
const HASH_MASK = (1n << HASH_BITS) - 1n;
/** The hash part of a cursor that means "from the beginning of the slot". */
export const FROM_SLOT_START = 1n;
/** The work for a page of up to KEYS_PER_BUDGET keys: a page that finds too few keys ends early. */
const BUDGET_ENTRIES = 20_000;
const BUDGET_BYTES = 16 * 1024 * 1024;
const KEYS_PER_BUDGET = 1_000;
const SHARE_MIN = 1 / 32;
/** Clients expect a small database in one page, so such a page gets this many budgets. */
const WHOLE_BUDGETS = 32;
/** Point reads between two ticks of the event loop. */
const READS_PER_STEP = 512;
/** Memory of a key that was found, besides its name. */
const FOUND_KEY_BYTES = 100;

/** The matching keys that are stored in a range of record keys, dead ones included. */
export interface ScannedRange extends RecordRange {
  readonly keys: readonly ScannedKey[];
  readonly next: bigint;
}

interface ScanOptions {
  /** Records up to this timestamp are dead, and do not count as keys of the page. */
  readonly flushedAt?: Timestamp;
  /** The number of keys that the namespace has in this partition. Default: unknown. */
  readonly keyCount?: number;
  /** The page ends when this read is late, unless the request is for all keys. */
  readonly read?: Pick<TimedRead, 'isLate' | 'source'>;
  /** The memory that a walk may use. It rejects with ReplyError if its keys take more. */
  readonly memory?: {
    readonly loadBytesMax: number;
    pageLoaded(read: object, bytes: number): Promise<void>;
    readEnded(read: object): void;
  };
}

/** What a scanner needs to use the index of names. */
interface IndexAccess {
  readonly names: IndexedNames;
  readonly reader: Pick<RecordReader, 'readRecord' | 'prefetcher'>;
  readonly timers: Pick<Timers, 'endOfTick'>;
}

export class Scanner {
  readonly #data: RecordSource;
  readonly #slots: SlotSpan;
  /** Greatest slot of all partitions, where the scan of the whole keyspace ends. */
  readonly #endSlot: Slot;
  readonly #index: IndexAccess | undefined;
  readonly #cursors = new RecentCursors();

  /** The slots may change at any time. */
  constructor(data: RecordSource, slots: SlotSpan, endSlot: Slot, index?: IndexAccess) {
    this.#data = data;
    this.#slots = slots;
    this.#endSlot = endSlot;
    this.#index = index;
  }

  /** A page of the newest keys. It has the size that was asked for, as KEYS requires, unless few records are keys. */
  async scan(request: ScanRequest, options: ScanOptions = {}): Promise<ScannedRange> {
    const { flushedAt = 0, read } = options;
    const data = read?.source(this.#data) ?? this.#data;
    const start = await this.#startOf(data, request.cursor);
    const steps = this.#indexedPage(request, start, options);
    let step = steps.next();
    for (; step.done !== true; step = steps.next())
      await (step.value ?? endOfTick(mustExist(this.#index, 'only an index takes steps').timers));
    if (step.value !== undefined) return step.value;
    const isWhole = fitsOnePage(request, options);
    const budget = budgetOf(Math.max(request.count / KEYS_PER_BUDGET, this.#share() * (isWhole ? WHOLE_BUDGETS : 1)));
    const isTimed = read !== undefined && Number.isFinite(request.count);
    const query = { start, deadUpTo: flushedAt, budget: isTimed ? { ...budget, isLate: read.isLate } : budget };
    return this.#walk(data, request, query, options.memory);
  }

  /** As `scan`; undefined unless a few point reads are enough. */
  scanAtOnce(request: ScanRequest, options: ScanOptions): ScannedRange | undefined {
    const start = this.#knownStartOf(request.cursor);
    if (start === undefined) return undefined;
    if (options.keyCount === 0) return { keys: [], ...this.#extentOf(request, start, null) };
    const step = this.#indexedPage(request, start, options).next();
    return step.done === true ? step.value : undefined;
  }

  /** A page of the keys that existed at a timestamp. Rejects with HistoryGone. */
  async scanAt({ snapshot, state }: PastSource, request: ScanRequest, at: Timestamp): Promise<ScanPage> {
    const flushedAt = flushedAsOf(state, request.namespace, at);
    const budget = budgetOf(this.#share());
    const start = await this.#startOf(snapshot, request.cursor);
    const range = await this.#walk(snapshot, request, { start, at, deadUpTo: flushedAt, budget });
    return { keys: liveKeys(range, request, { flushedAt, nowMs: msOfTimestamp(at) }), next: range.next };
  }

  /** A cursor at the beginning of a random slot of the partition. */
  randomCursor(random: Random): bigint {
    const { first, last } = this.#slots;
    return cursorAtSlot(first + (random.u32() % (last - first + 1)));
  }

  isHere(cursor: bigint): boolean {
    return cursor !== 0n && slotOfCursor(cursor) <= this.#slots.last;
  }

  async #startOf(source: RecordSource, cursor: bigint): Promise<Uint8Array> {
    return this.#knownStartOf(cursor) ?? this.#search(source, cursor);
  }

  /** Where the page of a cursor begins; undefined if that takes a search. */
  #knownStartOf(cursor: bigint): Uint8Array | undefined {
    const { first, last } = this.#slots;
    const { slot, hash } = positionOfCursor(cursor);
    if (cursor === 0n || slot < first) return slotStart(first);
    if (slot > last) return slotEnd(last);
    return hash === FROM_SLOT_START ? slotStart(slot) : this.#cursors.use(cursor);
  }

  /** The range of a page, and the cursor for the client. `stop` is null if the partition has no further key. */
  #extentOf({ filter }: ScanRequest, start: Uint8Array, stop: Cursor | null): Omit<ScannedRange, 'keys'> {
    if (stop !== null) return { start, ...this.#endAt(stop) };
    const { last } = this.#slots;
    const onlySlot = slotOfPrefix(prefixOfGlob(filter));
    const nextSlot = onlySlot ?? last + 1;
    return {
      start,
      end: slotEnd(last),
      next: nextSlot > last && nextSlot <= this.#endSlot ? cursorAtSlot(nextSlot) : 0n,
    };
  }

  /** The partition's share of a budget, because a client's page may span many partitions. */
  #share(): number {
    return Math.max(SHARE_MIN, (this.#slots.last - this.#slots.first + 1) / SLOT_COUNT);
  }

  /** Undefined if the index does not help. It yields a prefetch to wait for, or nothing to pause for a tick. */
  *#indexedPage(
    request: ScanRequest,
    start: Uint8Array,
    options: ScanOptions,
  ): Generator<Promise<unknown> | undefined, ScannedRange | undefined, undefined> {
    const { flushedAt = 0, keyCount = 0, read } = options;
    const prefix = prefixOfGlob(request.filter);
    // The index has no keys of the metadata group, and no records of KAHUNA.ONCE.
    const isIndexed = this.#slots.first < SLOT_COUNT && request.namespace <= SEQUENCE_NAMESPACE;
    const isUseless = !isIndexed || (prefix === '' && keyCount > LISTED_NAMES_MAX);
    if (this.#index === undefined || isUseless) return undefined;
    const { reader } = this.#index;
    const names = yield* this.#index.names.of({ namespace: request.namespace, prefix, flushedAt });
    if (names === null) return undefined;
    const isTimed = Number.isFinite(request.count);
    // LevelDB may still have keys that are deleted, and they must not fill the only page.
    const countMax = fitsOnePage(request, options) ? Number.POSITIVE_INFINITY : request.count;
    const first = countBelow(names, latin1Of(start));
    const end = countBelow(names, latin1Of(slotEnd(this.#slots.last)));
    // A long page pauses before its first read, so that `scanAtOnce` wastes none.
    if (Math.min(end - first, countMax) >= READS_PER_STEP) yield;
    const keys: ScannedKey[] = [];
    let last: Uint8Array | null = null;
    for (let at = first, count = 0; at < end; at++) {
      if (at > first && (at - first) % READS_PER_STEP === 0) yield;
      const key = Buffer.from(names[at] ?? '', 'latin1');
      if (reader.prefetcher.isCold(key)) {
        const next = names.slice(at, Math.min(end, at + PREFETCH_COUNT, at + 1 + countMax - count));
        yield reader.prefetcher.fetch(next.map((name) => Buffer.from(name, 'latin1'))) ?? undefined;
      }
      const record = reader.readRecord(key);
      if (record === undefined || record.timestamp <= flushedAt) continue;
      if (last !== null && (count >= countMax || (isTimed && read?.isLate() === true)))
        return { keys, ...this.#extentOf(request, start, { last, next: key }) };
      count++;
      last = key;
      const found = scannedRecord({ key, timestamp: record.timestamp, payload: record.payload });
      if (request.matches(found.key)) keys.push(found);
    }
    return { keys, ...this.#extentOf(request, start, null) };
  }

  async #walk(
    source: RecordSource,
    request: ScanRequest,
    { start, ...query }: Pick<Query, 'at' | 'deadUpTo' | 'budget'> & { readonly start: Uint8Array },
    memory?: ScanOptions['memory'],
  ): Promise<ScannedRange> {
    const { namespace, count, filter } = request;
    const prefix = prefixOfGlob(filter);
    const onlySlot = slotOfPrefix(prefix);
    const rest = { start, end: slotEnd(this.#slots.last) };
    const range = onlySlot === null ? rest : intersection(rest, keyPrefixRange(onlySlot, namespace, prefix));
    const select = selectKeys(namespace, namespace, prefix);
    const iterator = new MvccIterator(source, { ...query, range, select, countMax: count });
    const keys: ScannedKey[] = [];
    let bytes = 0;
    try {
      for await (const page of iterator) {
        const found = page.map(scannedRecord).filter(({ key }) => request.matches(key));
        keys.push(...found);
        if (memory === undefined) continue;
        const pageBytes = found.reduce((sum, { key }) => sum + FOUND_KEY_BYTES + key.length, 0);
        bytes += pageBytes;
        if (bytes > memory.loadBytesMax) fail(loadTooLarge(memory.loadBytesMax));
        await memory.pageLoaded(iterator, pageBytes);
      }
    } finally {
      memory?.readEnded(iterator);
    }
    return { keys, ...this.#extentOf(request, start, iterator.cursor) };
  }

  async #search(source: RecordSource, cursor: bigint): Promise<Uint8Array> {
    const slot = slotOfCursor(cursor);
    // The record of the cursor may have nothing but older versions.
    const iterator = source.iterate({ start: slotStart(slot), end: keysEnd(slot) }, { keysOnly: true });
    for await (const chunk of chunksOf(iterator, KEYS_PER_BUDGET, READ_BYTES_MAX)) {
      const recordKeys = chunk.map(({ key }) => key.subarray(0, recordKeyLength(key)));
      const found = recordKeys.find((recordKey) => cursorAfter(slot, recordKey) === cursor);
      if (found !== undefined) return afterRecord(found);
    }
    return slotStart(slot);
  }

  /** The end of a page at which the iterator has stopped, and the cursor for the client. */
  #endAt(stop: Cursor): Pick<ScannedRange, 'end' | 'next'> {
    const slot = slotOfRecord(stop.next);
    if (slot > slotOfRecord(stop.last)) return { end: slotStart(slot), next: cursorAtSlot(slot) };
    // Scans of all databases share the table, so a cursor must not stand for records that only this one has skipped.
    const end = afterRecord(stop.last);
    const next = cursorAfter(slot, stop.last);
    this.#cursors.add(next, end);
    return { end, next };
  }
}

function fitsOnePage({ count }: ScanRequest, { keyCount }: ScanOptions): boolean {
  return keyCount !== undefined && keyCount <= count;
}

function budgetOf(factor: number): Budget {
  return { entries: factor * BUDGET_ENTRIES, bytes: factor * BUDGET_BYTES };
}

/** The keys of the wanted type that were neither flushed nor have expired. */
export function liveKeys(
  { keys }: ScannedRange,
  { type }: ScanRequest,
  { flushedAt, nowMs }: { readonly flushedAt: Timestamp; readonly nowMs: number },
): string[] {
  return keys
    .filter(({ timestamp, expiresAtMs }) => timestamp > flushedAt && !hasFieldExpired(expiresAtMs, nowMs))
    .filter((found) => type === undefined || found.type === type)
    .map(({ key }) => key);
}

/** Slot of a cursor; its partition must be asked. */
export function slotOfCursor(cursor: bigint): Slot {
  return Number(BigInt.asUintN(64, cursor) >> HASH_BITS);
}

/** A slot of the partition that answers for a cursor. */
export function slotToAsk(cursor: bigint): Slot {
  return Math.min(SLOT_COUNT - 1, slotOfCursor(cursor));
}

export function positionOfCursor(cursor: bigint): { readonly slot: Slot; readonly hash: bigint } {
  return { slot: slotOfCursor(cursor), hash: BigInt.asUintN(64, cursor) & HASH_MASK };
}

/** The cursor that begins with a slot. */
export function cursorAtSlot(slot: Slot): bigint {
  return (BigInt(slot) << HASH_BITS) | FROM_SLOT_START;
}

/** The same text for all requests that ask for the same page. */
export function nameOfScan({ namespace, cursor, count, type = -1, filter }: ScanRequest): string {
  return `scan ${namespace} ${cursor} ${count} ${type} ${filter}`;
}

/** The cursor that continues after a key. */
export function cursorAfterKey(slot: Slot, namespace: number, key: string): bigint {
  return cursorAfter(slot, encodeRecordKey(slot, namespace, key));
}

function cursorAfter(slot: Slot, recordKey: Uint8Array): bigint {
  const low = crc32(recordKey);
  const high = crc32(recordKey, low) & 0x7f;
  const hash = (BigInt(high) << 32n) | BigInt(low);
  return (BigInt(slot) << HASH_BITS) | (hash <= FROM_SLOT_START ? FROM_SLOT_START + 1n : hash);
}
