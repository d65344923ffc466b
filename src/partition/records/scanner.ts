/**
 * SCAN, KEYS and RANDOMKEY: pages of keys that are exact as of one instant although LevelDB is read asynchronously.
 *
 * Problem: evaluation is synchronous and must be atomic, but a range of LevelDB can only be read asynchronously, and
 * LevelDB lags behind what was evaluated.
 *
 * Idea: read the page from LevelDB when it has applied index `a` or a later one. Then evaluate the command again, and
 * correct the page by the present state of every key in its range that an entry after `a` has changed. All other keys
 * are the same in each of these states, so the reads of a page need no common snapshot. The leader keeps the lists of
 * changed keys for as long as a scan needs them.
 *
 * Cursors are numbers of 53 bits, because some clients read them as floating-point numbers: slot * 2^39 + a hash of 39
 * bits of the last key. The hash finds the position in the order of keys within the slot: usually in a small table of
 * recent cursors, otherwise by reading the slot from its beginning. If the key was deleted meanwhile, the slot is read
 * again from its beginning: SCAN may return a key twice, but never misses one that stayed.
 */
import { compareBytes } from '../../base/bytes.ts';
import { crc32 } from '../../base/checksum.ts';
import type { LogIndex, Slot, Timestamp } from '../../base/ids.ts';
import type { Random } from '../../base/platform.ts';
import type { ScanRequest } from '../../commands/framework/view.ts';
import { READ_BYTES_MAX } from '../../storage/data/key-value-store.ts';
import {
  decodeRecordKey,
  rangeOfKeyRecord,
  recordKeyLength,
  slotOfRecord,
  namespaceRange,
} from '../../storage/data/keys.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { Namespace } from '../../values/value.ts';
import { SCAN_CURSORS_MAX } from '../limits.ts';
import {
  isElement,
  keyRecordOf,
  keysEnd,
  type ScannedRecord,
  slotEnd,
  slotStart,
  startAfter,
} from './record-reader.ts';
import type { SlotSpan } from './splits.ts';

const HASH_BITS = 39n;
const HASH_MASK = (1n << HASH_BITS) - 1n;
/** The hash part of a cursor that means "from the beginning of the slot". */
export const FROM_SLOT_START = 1n;
const RECORDS_PER_READ = 1_000;
/** A read that has not filled the page is followed by one that is larger by this factor. */
const READ_GROWTH = 4;
/**
 * Maximum number of reads with which a page skips records that are not keys of its database (locks, other databases,
 * pages of long values, older versions, elements).
 */
const READS_PER_PAGE = 16;

export interface ScannedKey {
  readonly key: string;
  readonly type: number;
  readonly expiresAtMs: number;
  readonly timestamp: Timestamp;
}

/** The keys that were found in LevelDB, before they are corrected. */
export interface ScannedRange {
  readonly request: ScanRequest;
  readonly appliedIndex: LogIndex;
  /** Record keys: the range that was read is [start, end). */
  readonly start: Uint8Array;
  readonly end: Uint8Array;
  readonly keys: readonly ScannedKey[];
  readonly next: bigint;
}

export class Scanner {
  readonly #data: DataStore;
  readonly #slots: SlotSpan;
  /** Greatest slot of all partitions, where the scan of the whole keyspace ends. */
  readonly endSlot: Slot;
  /** Recent cursors, each with its record key, oldest first. */
  readonly #cursorKeys = new Map<bigint, Uint8Array>();

  /** The slots may change at any time. */
  constructor(data: DataStore, slots: SlotSpan, endSlot: Slot) {
    this.#data = data;
    this.#slots = slots;
    this.endSlot = endSlot;
  }

  get #firstSlot(): Slot {
    return this.#slots.first;
  }

  get #lastSlot(): Slot {
    return this.#slots.last;
  }

  /** LevelDB must hold all entries up to `appliedIndex`. */
  async scan(request: ScanRequest, appliedIndex: LogIndex): Promise<ScannedRange> {
    return this.#read(request, { appliedIndex, start: await this.#startOf(request) });
  }

  /** A cursor at the beginning of a random slot of the partition. */
  randomCursor(random: Random): bigint {
    const slots = this.#lastSlot - this.#firstSlot + 1;
    return cursorAtSlot(this.#firstSlot + (random.u32() % slots));
  }

  isHere(cursor: bigint): boolean {
    return cursor !== 0n && slotOfCursor(cursor) <= this.#lastSlot;
  }

  async #read(
    request: ScanRequest,
    from: { readonly appliedIndex: LogIndex; readonly start: Uint8Array },
  ): Promise<ScannedRange> {
    const rangeEnd = slotEnd(this.#lastSlot);
    const keys: ScannedKey[] = [];
    let keyCount = 0;
    let recordCount = 0;
    let wanted = Math.min(RECORDS_PER_READ, request.count);
    let last: ScannedRecord | null = null;
    /** All keys of the namespace in lower slots were read. */
    let reachedSlot = slotOfRecord(from.start);
    // Includes older versions: otherwise the scan would step over all of them before it could skip any.
    const options = { withVersions: true };
    let iterator = this.#data.iterate({ start: from.start, end: rangeEnd }, options);
    try {
      for (let reads = 0; reads < READS_PER_PAGE || recordCount < request.count; reads++) {
        const records = await iterator.next(wanted, READ_BYTES_MAX);
        const tail = records.at(-1);
        if (tail === undefined) return { ...from, request, end: rangeEnd, keys, next: this.#afterPartition() };
        for (const record of records) {
          if (isElement(record.key) || recordKeyLength(record.key) !== record.key.length) continue;
          last = keyRecordOf(record);
          recordCount++;
          if (!last.isKeyRecord || last.namespace !== request.namespace) continue;
          if (request.matches(last.key)) keys.push(last);
          if (++keyCount === request.count) break;
        }
        if (keyCount === request.count) break;
        wanted = Math.min(RECORDS_PER_READ, READ_GROWTH * wanted);
        const start = skipFrom(tail.key, request.namespace);
        if (start === null) continue;
        reachedSlot = slotOfRecord(start);
        if (reachedSlot > this.#lastSlot)
          return { ...from, request, end: rangeEnd, keys, next: this.#afterPartition() };
        await iterator.close();
        iterator = this.#data.iterate({ start, end: rangeEnd }, options);
      }
    } finally {
      await iterator.close();
    }
    if (last !== null && reachedSlot > last.slot) {
      return { ...from, request, end: slotStart(reachedSlot), keys, next: cursorAtSlot(reachedSlot) };
    }
    if (last === null) return { ...from, request, end: rangeEnd, keys, next: this.#afterPartition() };
    const end = startAfter(last.recordKey);
    const next = cursorAfter(last.slot, last.recordKey);
    this.#rememberCursor(next, end);
    return { ...from, request, end, keys, next };
  }

  async #startOf(request: ScanRequest): Promise<Uint8Array> {
    const cursor = BigInt.asUintN(64, request.cursor);
    const slot = Number(cursor >> HASH_BITS);
    if (cursor === 0n || slot < this.#firstSlot) return slotStart(this.#firstSlot);
    if (slot > this.#lastSlot) return slotEnd(this.#lastSlot);
    const hash = cursor & HASH_MASK;
    if (hash === FROM_SLOT_START) return slotStart(slot);
    const known = this.#cursorKeys.get(cursor);
    if (known !== undefined) return known;
    const iterator = this.#data.iterate({ start: slotStart(slot), end: keysEnd(slot) }, { keysOnly: true });
    try {
      for (;;) {
        const records = await iterator.next(RECORDS_PER_READ, READ_BYTES_MAX);
        if (records.length === 0) return slotStart(slot);
        const found = records.find((record) => cursorAfter(slot, record.key) === cursor);
        if (found !== undefined) return startAfter(found.key);
      }
    } finally {
      await iterator.close();
    }
  }

  #afterPartition(): bigint {
    return this.#lastSlot >= this.endSlot ? 0n : cursorAtSlot(this.#lastSlot + 1);
  }

  #rememberCursor(cursor: bigint, position: Uint8Array): void {
    this.#cursorKeys.delete(cursor);
    this.#cursorKeys.set(cursor, position);
    if (this.#cursorKeys.size <= SCAN_CURSORS_MAX) return;
    for (const oldest of this.#cursorKeys.keys()) {
      this.#cursorKeys.delete(oldest);
      return;
    }
  }
}

/**
 * Where the next key of the namespace can begin, if a read has ended among other records; null if it has ended with
 * such a key. So a page costs one read for each run of those records, however many bytes the run has.
 */
function skipFrom(stored: Uint8Array, namespace: Namespace): Uint8Array | null {
  const { slot, namespace: found, kind, version } = decodeRecordKey(stored);
  if (found < namespace) return namespaceRange(slot, namespace).start;
  if (found > namespace) return slotEnd(slot);
  return kind === 'key' && version === undefined ? null : rangeOfKeyRecord(stored).end;
}

/** Slot of a cursor; its partition must be asked. */
export function slotOfCursor(cursor: bigint): Slot {
  return Number(BigInt.asUintN(64, cursor) >> HASH_BITS);
}

export function positionOfCursor(cursor: bigint): { readonly slot: Slot; readonly hash: bigint } {
  return { slot: slotOfCursor(cursor), hash: BigInt.asUintN(64, cursor) & HASH_MASK };
}

/** The cursor that begins with a slot. */
export function cursorAtSlot(slot: Slot): bigint {
  return (BigInt(slot) << HASH_BITS) | FROM_SLOT_START;
}

export function isWithin(range: ScannedRange, recordKey: Uint8Array): boolean {
  return compareBytes(recordKey, range.start) >= 0 && compareBytes(recordKey, range.end) < 0;
}

/** True if both ask for the same page. */
export function isSameRequest(a: ScanRequest, b: ScanRequest): boolean {
  return (
    a.namespace === b.namespace &&
    a.cursor === b.cursor &&
    a.count === b.count &&
    a.type === b.type &&
    a.filter === b.filter
  );
}

/** The cursor that continues after a record. */
export function cursorAfter(slot: Slot, recordKey: Uint8Array): bigint {
  const low = crc32(recordKey);
  const high = crc32(recordKey, low) & 0x7f;
  const hash = (BigInt(high) << 32n) | BigInt(low);
  return (BigInt(slot) << HASH_BITS) | (hash <= FROM_SLOT_START ? FROM_SLOT_START + 1n : hash);
}
