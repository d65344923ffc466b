/**
 * The MVCC iterator: reads the records of a range as they are now, as they were at a timestamp, or with all their
 * versions in an interval. Scans, backups, searches for changes and the leader's reads of elements all use it.
 *
 * Problem. A record is stored as its newest version, then perhaps a mark (versions.ts), then a copy of each version,
 * newest first (keys.ts). Most of these entries are of no interest to a given reader, and their runs may be of any
 * length. A reader must also be able to stop after a bounded amount of work, and to continue on another node.
 *
 * Idea. The iterator keeps one position, before which no entry is wanted. The position moves past the versions that are
 * too new, past the rest of a record once its last wanted version is found, and to wherever the caller's selector
 * points. Entries before the position are dropped. If a whole chunk is dropped, the iterator seeks to the position. So
 * a short run costs no seek, and a long one costs at most two chunks.
 *
 * Invariants:
 * - The iterator stops only between two records, and only after it has visited one. So a cursor always makes progress.
 * - It returns nothing whose seal it has not checked, and never an incomplete history: it rejects with 'DATA_DAMAGED'
 *   or with HistoryGone.
 */
import { assert } from '../../base/assert.ts';
import { compareBytes, equalBytes } from '../../base/bytes.ts';
import type { Timestamp } from '../../base/ids.ts';
import { READ_BYTES_MAX } from './key-value-store.ts';
import { afterRecord, encodeVersionKey, isHistoryStart, recordKeyLength, versionOf } from './keys.ts';
import { isTombstone, openRecord, SEAL_BYTES, isExpiryOnly } from './records.ts';
import type { Selector } from './selectors.ts';
import type { RawRecord, RecordIterator, RecordRange, RecordSource } from './types.ts';
import { checkRawRecord, HistoryGone, openHistoryStart } from './versions.ts';

/** The first chunk after a seek is small, because another seek may follow. Each further one is twice as large. */
const FIRST_CHUNK_COUNT = 16;
const CHUNK_COUNT_MAX = 512;
/** A seek counts as this many entries in a budget. */
const ENTRIES_PER_SEEK = 32;

export interface Query {
  /** If it starts among the versions of a record, the caller must check the mark of that record. */
  readonly range: RecordRange;
  /** Default: all records. */
  readonly select?: Selector;
  /** Each record is read as of this timestamp, and omitted if it did not exist then. Default: the newest records. */
  readonly at?: Timestamp;
  /** With `at`: each record is read as of `after` instead, preceded by its later versions up to `at`, newest first. */
  readonly after?: Timestamp;
  /** With `after`: a record whose own history begins later is read as far as it is kept. */
  readonly allowsGaps?: boolean;
  /** Replaces `at` for the record at the start of the range, for a reader that has stopped among its versions. */
  readonly resumeAt?: Timestamp;
  /** Versions at or before this timestamp are omitted, and do not count towards `countMax`. Not with `keysOnly`. */
  readonly deadUpTo?: Timestamp;
  /** The iterator stops after the record with which it has returned this many versions. */
  readonly countMax?: number;
  /** The number of entries that the caller expects to need; it sizes the first chunk. Default: `countMax`, or a few. */
  readonly expectedCount?: number;
  readonly budget?: Budget;
  /** Only for the newest records: timestamps are 0 and payloads are empty. */
  readonly keysOnly?: boolean;
  /** Only for the newest records, and with `isOneView`. */
  readonly isReverse?: boolean;
  /** True: the iterator never seeks. After a seek in a source that is not a snapshot, it would see later writes. */
  readonly isOneView?: boolean;
}

/** The work that is left. Iterators subtract the stored entries that they read, so several may share a budget. */
export interface Budget {
  entries: number;
  bytes: number;
  /** True once the work has taken long enough. */
  readonly isLate?: () => boolean;
}

export function isSpent({ entries, bytes, isLate }: Budget): boolean {
  return entries <= 0 || bytes <= 0 || isLate?.() === true;
}

export interface Version {
  /** The record key. */
  readonly key: Uint8Array;
  readonly timestamp: Timestamp;
  /** Only within an interval. The payload is empty then. */
  readonly isDeletion: boolean;
  readonly payload: Uint8Array;
  readonly isExpiryOnly?: boolean;
  /** It is stored under the record key, so it is the present state of the record. */
  readonly isNewest: boolean;
  /** Only within an interval: the version before this one, if the record has any. */
  replaced: Version | null;
}

export interface Cursor {
  /** The key of the last record that was visited. It may not have been selected, and need not exist any more. */
  readonly last: Uint8Array;
  /** The start of the range that is left. */
  readonly next: Uint8Array;
}

/** It can be iterated over once. */
export interface VersionPages extends AsyncIterable<readonly Version[]> {
  /** Set when the budget or `countMax` has stopped the iterator; null if it has reached the end of the range. */
  readonly cursor: Cursor | null;
}

/** Yields one page of versions for each chunk that has any. */
export class MvccIterator implements VersionPages {
  cursor: Cursor | null = null;
  readonly #source: RecordSource;
  readonly #query: Query;
  readonly #budget: Budget;
  readonly #after: Timestamp | undefined;
  /** No entry before this key is wanted. */
  #position: Uint8Array;
  /** The current record, and the greatest timestamp that is still wanted of it. */
  #key: Uint8Array | null = null;
  #upTo: Timestamp = 0;
  /** A version within the interval, which waits for the one that it replaced. */
  #waiting: Version | null = null;
  #page: Version[] = [];
  #count = 0;

  constructor(source: RecordSource, query: Query) {
    assert(query.isReverse !== true || query.isOneView === true, 'a reverse iterator cannot seek');
    this.#source = source;
    this.#query = query;
    this.#budget = query.budget ?? { entries: Number.POSITIVE_INFINITY, bytes: Number.POSITIVE_INFINITY };
    this.#after = query.after ?? query.at;
    this.#position = query.range.start;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<readonly Version[], void> {
    const { historyFloor } = this.#source;
    if (this.#after !== undefined && this.#after < historyFloor) throw new HistoryGone(this.#after, historyFloor);
    const { countMax = FIRST_CHUNK_COUNT, expectedCount = countMax, isOneView = false } = this.#query;
    let count = Math.min(expectedCount, CHUNK_COUNT_MAX);
    let iterator: RecordIterator | null = null;
    try {
      for (let isDone = this.#isDone(); !isDone;) {
        iterator ??= this.#seek();
        const chunk = await iterator.next(count, READ_BYTES_MAX);
        const isUsed = this.#visitAll(chunk);
        isDone = chunk.length === 0 || this.#isDone();
        if (isDone) this.#release(null);
        if (this.#page.length > 0) yield this.#page.splice(0);
        count = Math.min(2 * count, CHUNK_COUNT_MAX);
        if (isUsed || isDone || isOneView) continue;
        await iterator.close();
        iterator = null;
        count = FIRST_CHUNK_COUNT;
      }
    } finally {
      await iterator?.close();
    }
  }

  #isDone(): boolean {
    return this.cursor !== null || compareBytes(this.#position, this.#query.range.end) >= 0;
  }

  #seek(): RecordIterator {
    const { range, keysOnly = false, isReverse = false } = this.#query;
    this.#budget.entries -= ENTRIES_PER_SEEK;
    return this.#source.iterate({ start: this.#position, end: range.end }, { keysOnly, isReverse });
  }

  /** False if the whole chunk lies before the position. */
  #visitAll(chunk: readonly RawRecord[]): boolean {
    let isUsed = false;
    for (const entry of chunk) {
      if (compareBytes(entry.key, this.#position) >= 0) {
        isUsed = true;
        this.#visit(entry);
        if (this.cursor !== null) break;
      }
      this.#budget.entries--;
      this.#budget.bytes -= entry.key.length + entry.sealed.length;
    }
    return isUsed;
  }

  #visit(entry: RawRecord): void {
    const length = recordKeyLength(entry.key);
    const isNewest = length === entry.key.length;
    const key = isNewest ? entry.key : entry.key.subarray(0, length);
    const isSameRecord = this.#key !== null && equalBytes(key, this.#key);
    if (!isSameRecord && !this.#enter(key)) return;
    if (this.#after !== undefined) {
      this.#visitVersion(entry, key, this.#after);
      return;
    }
    if (isNewest) {
      const { sealed } = entry;
      const { timestamp, payload } =
        this.#query.keysOnly === true ? { timestamp: 0, payload: sealed } : openRecord(key, sealed);
      this.#add({ key, timestamp, isNewest, isDeletion: false, payload, replaced: null });
    }
    if (this.#query.isReverse !== true) this.#leave(key);
  }

  /** Begins a record. False if it is not to be read. */
  #enter(key: Uint8Array): boolean {
    const { range, select, at = 0, resumeAt = at } = this.#query;
    this.#release(null);
    if (this.#key !== null && (this.#isFull() || isSpent(this.#budget))) {
      this.cursor = { last: this.#key, next: key };
      return false;
    }
    const isResumed = this.#key === null && equalBytes(key, range.start);
    // `resumeAt` may come from a client's cursor.
    this.#upTo = isResumed ? Math.max(this.#after ?? 0, Math.min(resumeAt, at)) : at;
    this.#key = key;
    const next = select?.(key) ?? null;
    if (next !== null) this.#position = next;
    return next === null;
  }

  #visitVersion(entry: RawRecord, key: Uint8Array, after: Timestamp): void {
    const { sealed } = entry;
    const isNewest = key.length === entry.key.length;
    const timestamp = checkRawRecord(entry, key.length);
    if (!isNewest && isHistoryStart(versionOf(entry.key, key.length))) {
      const start = openHistoryStart(key, sealed);
      if (after < start && this.#query.allowsGaps !== true) throw new HistoryGone(after, start);
      return;
    }
    if (timestamp > this.#upTo) {
      // The mark follows the newest version, and must not be skipped.
      if (!isNewest) this.#position = encodeVersionKey(key, this.#upTo);
      return;
    }
    // This also drops the copy of the newest version.
    this.#upTo = timestamp - 1;
    const isDeletion = isTombstone(sealed);
    const payload = sealed.subarray(SEAL_BYTES);
    const version = {
      key,
      timestamp,
      isNewest,
      isDeletion,
      payload,
      isExpiryOnly: isExpiryOnly(sealed),
      replaced: null,
    };
    this.#release(version);
    if (timestamp > after) {
      this.#waiting = version;
      return;
    }
    if (!isDeletion) this.#add(version);
    this.#leave(key);
  }

  /** Nothing more is wanted of the current record. */
  #leave(key: Uint8Array): void {
    this.#position = afterRecord(key);
    if (this.#isFull()) this.cursor = { last: key, next: this.#position };
  }

  #isFull(): boolean {
    return this.#count >= (this.#query.countMax ?? Number.POSITIVE_INFINITY);
  }

  #release(replaced: Version | null): void {
    if (this.#waiting === null) return;
    this.#waiting.replaced = replaced;
    this.#add(this.#waiting);
    this.#waiting = null;
  }

  #add(version: Version): void {
    if (version.timestamp <= (this.#query.deadUpTo ?? -1)) return;
    this.#page.push(version);
    this.#count++;
  }
}

/** Everything that an iterator yields, as one page. */
export async function readPage(
  source: RecordSource,
  query: Query,
): Promise<{ readonly versions: readonly Version[]; readonly cursor: Cursor | null }> {
  const iterator = new MvccIterator(source, query);
  const versions: Version[] = [];
  for await (const page of iterator) versions.push(...page);
  return { versions, cursor: iterator.cursor };
}
