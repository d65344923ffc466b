/**
 * A scan over the keys of the store that finds superseded versions by comparing neighbouring keys. It covers either all
 * records, to find versions that the collector's queue has forgotten, or the records of one key whose history was cut
 * short (a trim). It reads keys without values, in chunks, each with a new iterator: a snapshot held during a slow scan
 * would keep LevelDB from freeing any space.
 *
 * Between two chunks the store changes, but only a newer version supersedes another one, and it sorts before it. So
 * conclusions about the versions of a record stay true when the scan continues.
 *
 * While history drains, all versions are garbage, but a tombstone must outlast those under it (garbage.ts). A record
 * may be deleted between two chunks, so only the value tells whether its first version is a tombstone.
 *
 * Otherwise, for a version committed at t, its neighbours decide whether it is needed:
 * - There is a newer version, committed at t': this one was superseded at t'.
 * - It is the first version, and the record has no newest version: it is a tombstone, and becomes a lone tombstone once
 *   all versions under it are deleted.
 * - It is the first version, and the record has a newest version: it is the copy of the newest version, and is kept.
 *   The exception is a version from an earlier period of history (t <= since) whose record was later written without a
 *   copy. Only in this case is the value read.
 *
 * A version that was superseded at or before the floor is garbage. If the key has a mark that its history begins later
 * (versions.ts), versions superseded at or before that timestamp are garbage too. Every batch that deletes versions
 * because of a mark contains the mark. If a key has more versions than the limit, its history begins with the oldest
 * version within the limit, or with the oldest held timestamp if that is earlier. The elements of a key sort after its
 * main record, so the scan knows all this when it reaches them.
 *
 * Damage belongs to one replica, but the scan covers all of them. If a read over many slots fails, it is repeated slot
 * by slot until the damaged slot is known. The scan then continues after that slot, so other replicas are not affected.
 * The skipped versions are found after the replica has been rebuilt, because a rebuild resets the collector
 * (garbage.ts, reset).
 */
import { copyBytes } from '../../../base/bytes.ts';
import type { Slot, Timestamp } from '../../../base/ids.ts';
import type { History } from '../history.ts';
import {
  allRecords,
  isHistoryStart,
  isKeyRecord,
  isVersioned,
  keyPrefixLength,
  recordKeyLength,
  slotEnd,
  slotOfRecord,
  versionOf,
  keyAbove,
} from '../keys.ts';
import { isDataDamage, StoredDamage } from '../damage.ts';
import { isEndOfRange, type KeyValueStore, readEntries, type StoreBatch, type StoreEntry } from '../key-value-store.ts';
import { isTombstone, sealedTimestamp } from '../records.ts';
import type { RecordRange } from '../types.ts';
import { historyStart, putHistoryStart } from '../versions.ts';

const CHUNK_COUNT_MAX = 256;
const NEVER = Number.MAX_SAFE_INTEGER;

/** The remaining steps of one call of `collect`. */
export interface StepBudget {
  left: number;
}

/** The beginning of a key's history. */
export interface KeyStart {
  /** The record key of the main record. */
  readonly key: Uint8Array;
  readonly start: Timestamp;
}

export interface SweepFindings {
  readonly deletedCount: number;
  /** Tombstones at or below the floor that are lone, or will be soon. The receiver may keep their keys. */
  readonly tombstones: readonly { readonly key: Uint8Array; readonly timestamp: Timestamp }[];
  /** Keys that got a mark or a later one in this chunk, with the timestamp in it. The receiver may keep them. */
  readonly marked: readonly KeyStart[];
  readonly isEnd: boolean;
  /** Smallest timestamp at which a version that this scan kept becomes garbage. */
  readonly nextGarbageAt: Timestamp;
  /** At the end of a scan while history drains: it has found only tombstones. */
  readonly isConclusive: boolean;
}

export interface SweepOptions {
  /** Default: all records. */
  readonly range?: RecordRange;
  /** The history of the one key in the range begins at this timestamp, even if its mark is not written yet. */
  readonly start?: Timestamp;
}

export class Sweep {
  readonly #store: KeyValueStore;
  readonly #end: Uint8Array;
  /** Every key before this has been scanned. */
  #start: Uint8Array;
  /** A read failed further on: each chunk stops at the end of its slot until the damage is found. */
  #isSlotwise = false;
  /** The record whose versions are being scanned; empty before the first. */
  #recordKey: Buffer = Buffer.alloc(0);
  #hasNewest = false;
  /** Timestamp of the previous, newer version; undefined at the first version of a record. */
  #newer: Timestamp | undefined;
  /** Number of versions superseded after the floor, if the record is a key's main record. */
  #olderCount = 0;
  /** The main record of the current key, and the beginning of its history; 0 if not later than the store's. */
  #keyRecord: Buffer = Buffer.alloc(0);
  #keyStart: Timestamp = 0;
  /**
   * The beginning of the key's history that the limit of versions would give, if no timestamp is held; 0 if the limit
   * is not exceeded.
   */
  #countedStart: Timestamp = 0;
  readonly #startAtLeast: Timestamp;
  /** The batch that contains the mark of `#keyRecord`. */
  #markedBatch: StoreBatch | null = null;
  #marked: KeyStart[] = [];
  #nextGarbageAt: Timestamp = NEVER;
  #hasVersions = false;

  constructor(store: KeyValueStore, options: SweepOptions = {}) {
    const range = options.range ?? allRecords();
    this.#store = store;
    this.#start = range.start;
    this.#end = range.end;
    this.#startAtLeast = options.start ?? 0;
  }

  /** The scan keeps a version that becomes garbage at `timestamp`. */
  #keeps(timestamp: Timestamp): void {
    this.#nextGarbageAt = Math.min(this.#nextGarbageAt, timestamp);
  }

  /**
   * Scans one chunk and adds deletions to `batch`. Costs one step per key and one per deletion. Rejects with
   * StoredDamage: then the batch must be dropped, and the next call continues after the slot.
   */
  async next(history: History, batch: StoreBatch, budget: StepBudget): Promise<SweepFindings> {
    try {
      return await this.#walk(history, batch, budget);
    } catch (error) {
      if (error instanceof StoredDamage) this.#leaveOut(error.slot);
      throw error;
    }
  }

  #leaveOut(slot: Slot): void {
    this.#start = slotEnd(slot);
    this.#recordKey = Buffer.alloc(0);
    this.#keyRecord = Buffer.alloc(0);
    this.#isSlotwise = false;
    this.#hasVersions = true;
  }

  /** Reads the next keys; `rest` is the key at which to continue, null at the end. */
  async #read(wanted: number): Promise<{ readonly entries: readonly StoreEntry[]; readonly rest: Uint8Array | null }> {
    const limit = this.#isSlotwise ? slotEnd(slotOfRecord(this.#start)) : this.#end;
    const isLast = Buffer.compare(limit, this.#end) >= 0;
    const end = isLast ? this.#end : limit;
    try {
      const entries = await readEntries(this.#store, { start: this.#start, end, keysOnly: true }, wanted);
      const last = entries.at(-1);
      const isAll = last === undefined || isEndOfRange(entries, wanted);
      if (isAll) return { entries, rest: isLast ? null : limit };
      return { entries, rest: keyAbove(last[0]) };
    } catch (error) {
      if (this.#isSlotwise || error instanceof StoredDamage || !isDataDamage(error)) throw error;
      this.#isSlotwise = true;
      return this.#read(wanted);
    }
  }

  async #walk(history: History, batch: StoreBatch, budget: StepBudget): Promise<SweepFindings> {
    const { entries, rest } = await this.#read(Math.min(CHUNK_COUNT_MAX, budget.left));
    const isDraining = history.mode === 'draining';
    let deletedCount = 0;
    this.#marked = [];
    const tombstones: { key: Uint8Array; timestamp: Timestamp }[] = [];
    for (const [stored] of entries) {
      const recordLength = recordKeyLength(stored);
      if (stored.length === recordLength) {
        this.#enter(stored, recordLength, true);
        continue;
      }
      // An upgraded directory or a snapshot from an older node can have these, and no reader wants them.
      if (!isVersioned(stored)) {
        batch.delete(stored);
        deletedCount++;
        continue;
      }
      if (this.#recordKey.compare(stored, 0, recordLength) !== 0) this.#enter(stored, recordLength, false);
      const timestamp = versionOf(stored, recordLength);
      if (isHistoryStart(timestamp)) {
        if (this.#isMarkGarbage(history)) {
          batch.delete(stored);
          deletedCount++;
        }
        continue;
      }
      const isFirst = this.#newer === undefined;
      const isDeletion = isDraining ? this.#isTombstone(stored) : isFirst && !this.#hasNewest;
      if (isFirst && isDeletion) {
        if (isDraining || timestamp <= history.floor) {
          tombstones.push({ key: copyBytes(this.#recordKey), timestamp });
        } else this.#keeps(timestamp);
      } else {
        // Deletions go on adding tombstones while history drains, so these must not keep it from ending.
        if (isDraining) this.#hasVersions ||= !isDeletion;
        if (this.#isGarbage(history, batch, timestamp)) {
          batch.delete(stored);
          deletedCount++;
        }
      }
      this.#newer = timestamp;
    }
    if (rest !== null) this.#start = rest;
    budget.left -= Math.max(entries.length, 1) + deletedCount;
    return {
      deletedCount,
      tombstones,
      marked: this.#marked,
      isEnd: rest === null,
      nextGarbageAt: this.#nextGarbageAt,
      isConclusive: !this.#hasVersions,
    };
  }

  /** The scan has just read the version's block, so this does not wait for the disk. */
  #isTombstone(stored: Uint8Array): boolean {
    const sealed = this.#store.getSync(stored);
    return sealed !== undefined && isTombstone(sealed);
  }

  #enter(stored: Uint8Array, recordLength: number, hasNewest: boolean): void {
    this.#recordKey = Buffer.from(stored.subarray(0, recordLength));
    this.#hasNewest = hasNewest;
    this.#newer = undefined;
    this.#olderCount = 0;
    if (isKeyRecord(this.#recordKey)) {
      this.#keyRecord = this.#recordKey;
      this.#keyStart = this.#startAtLeast;
      this.#countedStart = 0;
      this.#markedBatch = null;
    } else if (!this.#isOfKey()) {
      this.#keyRecord = Buffer.alloc(0);
      this.#keyStart = 0;
      this.#countedStart = 0;
    }
  }

  /** True if the record is an element of the key whose main record came last. */
  #isOfKey(): boolean {
    const length = this.#keyRecord.length - 1;
    return (
      length > 0 &&
      length === keyPrefixLength(this.#recordKey) &&
      this.#recordKey.compare(this.#keyRecord, 0, length, 0, length) === 0
    );
  }

  /** Reads the mark of a key. True if its timestamp is not later than the store's own floor. */
  #isMarkGarbage(history: History): boolean {
    if (history.mode === 'draining') {
      this.#hasVersions = true;
      return true;
    }
    const start = historyStart(this.#store, this.#recordKey);
    if (start <= history.floor) return true;
    this.#keyStart = Math.max(this.#keyStart, start);
    this.#keeps(start);
    return false;
  }

  #isGarbage(history: History, batch: StoreBatch, timestamp: Timestamp): boolean {
    if (history.mode === 'draining') return true;
    const supersededAt = this.#newer ?? this.#newestAbove(history, timestamp);
    if (supersededAt === undefined) return false;
    if (supersededAt <= history.floor) return true;
    if (this.#recordKey.equals(this.#keyRecord) && ++this.#olderCount > history.versionsMax) {
      this.#countedStart = Math.max(this.#countedStart, supersededAt);
    }
    // Held timestamps may change between two chunks; a mark stays valid.
    const start = Math.max(this.#keyStart, Math.min(this.#countedStart, history.heldFloor));
    if (supersededAt <= start) {
      this.#keyStart = start;
      this.#carryMark(batch);
      return true;
    }
    this.#keeps(supersededAt);
    return false;
  }

  #carryMark(batch: StoreBatch): void {
    if (this.#markedBatch === batch) return;
    this.#markedBatch = batch;
    const present = historyStart(this.#store, this.#keyRecord);
    const start = Math.max(this.#keyStart, present);
    putHistoryStart(batch, this.#keyRecord, start);
    this.#keeps(start);
    if (start > present) this.#marked.push({ key: copyBytes(this.#keyRecord), start });
  }

  /** The timestamp at which the newest version superseded this first older one; undefined if this one is its copy. */
  #newestAbove(history: History, timestamp: Timestamp): Timestamp | undefined {
    if (timestamp > history.since) return undefined;
    const newest = this.#store.getSync(this.#recordKey);
    if (newest === undefined) return undefined;
    const newestTimestamp = sealedTimestamp(newest);
    return newestTimestamp > timestamp ? newestTimestamp : undefined;
  }
}
