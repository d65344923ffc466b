/**
 * The changes of keys between two timestamps, from the versions that the history keeps. They come in key order: a
 * caller that wants them in time order has to read all pages and sort.
 *
 * Keys with a common prefix lie in all slots. The walk reads on as long as records match, and otherwise continues at
 * the next position where one can match.
 */
import type { Slot, Timestamp } from '../../base/ids.ts';
import {
  afterRecord,
  decodeRecordKey,
  encodeRecordKey,
  isHistoryStart,
  isKeyRecord,
  isWithin,
  prefixRange,
  rangeOfKeyRecord,
  recordKeyLength,
  slotOfRecord,
  versionOf,
} from '../../storage/data/keys.ts';
import { SEAL_BYTES } from '../../storage/data/records.ts';
import type { DataSnapshot, RawRecord, RecordIterator, RecordRange } from '../../storage/data/types.ts';
import { checkRawRecord, HistoryGone, openHistoryStart } from '../../storage/data/versions.ts';
import type { Namespace } from '../../values/value.ts';
import { flushesOf, type PartitionState } from './partition-state.ts';
import { slotEnd } from './record-reader.ts';

/**
 * A page ends after this many records and versions, or this many bytes of them. Writing and reading the message takes
 * some milliseconds at most.
 */
const RECORDS_PER_PAGE_MAX = 2_000;
const BYTES_PER_PAGE_MAX = 16 * 1024 * 1024;
const RECORDS_PER_READ = 256;
const BYTES_PER_READ = 1024 * 1024;

/** Names one key, or all that begin with a text. One character per byte. */
export interface KeyFilter {
  readonly isPrefix: boolean;
  readonly text: string;
}

export interface ChangesWanted {
  readonly namespace: Namespace;
  readonly filter: KeyFilter;
  /** Changes committed after this timestamp … */
  readonly after: Timestamp;
  /** … and up to this one. Nothing else may be committed up to it. */
  readonly upTo: Timestamp;
  /** Where the page begins: `next` of the page before; empty: at the beginning. */
  readonly start: Uint8Array;
}

export interface PastChange {
  readonly key: string;
  readonly timestamp: Timestamp;
  /** A number of VALUE_TYPES; 0: the key was deleted. */
  readonly type: number;
}

export interface ChangesPage {
  readonly changes: readonly PastChange[];
  /** Flushes of the database; the first page has them all. */
  readonly flushes: readonly Timestamp[];
  /** Empty after the last page. */
  readonly next: Uint8Array;
}

const NOWHERE = new Uint8Array(0);

export interface ChangedSlots {
  readonly first: Slot;
  readonly last: Slot;
  /** The only slot that can have such keys; null = all. */
  readonly only: Slot | null;
  /** A page ends after this many records and versions; absent: the usual number. */
  readonly recordsMax?: number;
  /** The page has taken long enough, and ends after the present key. */
  readonly isLate?: () => boolean;
}

/** Rejects with HistoryGone, or with 'DATA_DAMAGED'. */
export async function readPastChanges(
  snapshot: DataSnapshot,
  state: PartitionState,
  wanted: ChangesWanted,
  slots: ChangedSlots,
): Promise<ChangesPage> {
  const { after, upTo, namespace } = wanted;
  if (after < snapshot.historyFloor) throw new HistoryGone(after, snapshot.historyFloor);
  const { from, timestamps } = flushesOf(state, namespace);
  if (after < from) throw new HistoryGone(after, from);
  const flushes =
    wanted.start.length > 0 ? [] : timestamps.filter((timestamp) => timestamp > after && timestamp <= upTo);
  const changes: PastChange[] = [];
  const walk = new Walk(snapshot, wanted, slots);
  try {
    for (;;) {
      const found = await walk.next();
      if (found === null) return { changes, flushes, next: walk.position };
      for (const change of found.changes(wanted, timestamps)) changes.push(change);
    }
  } finally {
    await walk.close();
  }
}

/** The versions of one key, the newest first, down to the one that was there before the wanted changes. */
class Versions {
  readonly recordKey: Uint8Array;
  readonly #after: Timestamp;
  readonly #versions: { readonly timestamp: Timestamp; readonly type: number }[] = [];
  /** Older versions are of no interest. */
  isSettled = false;

  constructor(recordKey: Uint8Array, after: Timestamp) {
    this.recordKey = recordKey;
    this.#after = after;
  }

  add(record: RawRecord): void {
    const { key, sealed } = record;
    const { length } = this.recordKey;
    if (key.length > length && isHistoryStart(versionOf(key, length))) {
      const start = openHistoryStart(this.recordKey, sealed);
      if (start > this.#after) throw new HistoryGone(this.#after, start);
      return;
    }
    const timestamp = checkRawRecord(record, length);
    // The newest record and its own copy are one version.
    if (this.#versions.at(-1)?.timestamp === timestamp) return;
    this.#versions.push({ timestamp, type: sealed[SEAL_BYTES] ?? 0 });
    if (timestamp <= this.#after) this.isSettled = true;
  }

  /** Omits the deletions of records that an earlier flush had already made obsolete. */
  changes({ after, upTo }: ChangesWanted, flushes: readonly Timestamp[]): readonly PastChange[] {
    const { key } = decodeRecordKey(this.recordKey);
    const changes: PastChange[] = [];
    this.#versions.forEach(({ timestamp, type }, i) => {
      if (timestamp <= after || timestamp > upTo) return;
      const replaced = this.#versions[i + 1];
      const isSwept =
        type === 0 &&
        replaced !== undefined &&
        flushes.some((readAt) => readAt >= replaced.timestamp && readAt < timestamp);
      if (!isSwept) changes.push({ key, timestamp, type });
    });
    return changes;
  }
}

class Walk {
  readonly #snapshot: DataSnapshot;
  readonly #wanted: ChangesWanted;
  readonly #slots: ChangedSlots;
  #iterator: RecordIterator | null = null;
  #ready: RawRecord[] = [];
  /** Everything before this position was read; null at the end. */
  #position: Uint8Array | null;
  #records = 0;
  #bytes = 0;

  constructor(snapshot: DataSnapshot, wanted: ChangesWanted, slots: ChangedSlots) {
    this.#snapshot = snapshot;
    this.#wanted = wanted;
    this.#slots = slots;
    this.#position = this.#positionFrom(wanted.start);
  }

  /** Where the next page begins; empty after the last. */
  get position(): Uint8Array {
    return this.#position ?? NOWHERE;
  }

  /** The next key that matches; null at the end of the page. */
  async next(): Promise<Versions | null> {
    let found: Versions | null = null;
    while (found !== null || !this.#isEnough) {
      const record: RawRecord | null = this.#ready.pop() ?? (await this.#read(found));
      if (record === null) return found;
      const recordKey = record.key.subarray(0, recordKeyLength(record.key));
      if (found !== null && Buffer.compare(found.recordKey, recordKey) !== 0) {
        this.#ready.push(record);
        return found;
      }
      this.#records++;
      this.#bytes += record.key.length + record.sealed.length;
      if (found === null) {
        this.#position = afterRecord(recordKey);
        if (!this.#matches(recordKey)) continue;
        found = new Versions(Buffer.from(recordKey), this.#wanted.after);
      }
      if (!found.isSettled) found.add(record);
    }
    return null;
  }

  get #isEnough(): boolean {
    if (this.#records > 0 && this.#slots.isLate?.() === true) return true;
    return this.#records >= (this.#slots.recordsMax ?? RECORDS_PER_PAGE_MAX) || this.#bytes >= BYTES_PER_PAGE_MAX;
  }

  /**
   * Reads on; if nothing more is needed of the key `at`, from the next position that is of interest. Null at the end.
   */
  async #read(at: Versions | null): Promise<RawRecord | null> {
    if (at?.isSettled !== false && this.#position !== null) {
      await this.close();
      this.#position = this.#positionFrom(this.#position);
      if (this.#position === null) return null;
      const range = { start: this.#position, end: slotEnd(this.#slots.only ?? this.#slots.last) };
      this.#iterator = this.#snapshot.iterate(range, { withVersions: true });
    }
    const records = (await this.#iterator?.next(RECORDS_PER_READ, BYTES_PER_READ)) ?? [];
    if (records.length === 0) {
      await this.close();
      this.#position = null;
    }
    this.#ready = [...records].reverse();
    return this.#ready.pop() ?? null;
  }

  #matches(recordKey: Uint8Array): boolean {
    return isKeyRecord(recordKey) && isWithin(recordKey, this.#rangeIn(slotOfRecord(recordKey)));
  }

  /** The first position from `key` on where a record can match; null if there is none. */
  #positionFrom(key: Uint8Array): Uint8Array | null {
    const { first, last, only } = this.#slots;
    if (key.length === 0) return this.#rangeIn(only ?? first).start;
    const slot = slotOfRecord(key);
    const { start, end } = this.#rangeIn(slot);
    if (Buffer.compare(key, start) < 0) return start;
    if (Buffer.compare(key, end) < 0) return key;
    return slot >= (only ?? last) ? null : this.#rangeIn(slot + 1).start;
  }

  #rangeIn(slot: Slot): RecordRange {
    const { namespace, filter } = this.#wanted;
    const recordKey = encodeRecordKey(slot, namespace, filter.text);
    // Without the end of the key and the kind.
    return filter.isPrefix ? prefixRange(recordKey.subarray(0, -3)) : rangeOfKeyRecord(recordKey);
  }

  async close(): Promise<void> {
    const iterator = this.#iterator;
    this.#iterator = null;
    await iterator?.close();
  }
}
