/**
 * Walks over the records of a range, and over as many versions of each as the caller asks for. One iterator serves many
 * small records; a long run of versions or records that are not wanted is skipped by opening a new one.
 */
import type { Timestamp } from '../../base/ids.ts';
import { afterRecord, encodeVersionKey, isHistoryStart, recordKeyLength, versionOf } from './keys.ts';
import { isTombstone, SEAL_BYTES } from './records.ts';
import type { DataSnapshot, PastRecord, RawRecord, RecordIterator, RecordRange } from './types.ts';
import { checkRawRecord, HistoryGone, openHistoryStart, type Walked } from './versions.ts';

/** A new iterator reads few records, because it may soon be discarded, and then twice as many each time. */
const FIRST_RECORDS_PER_READ = 16;
const RECORDS_PER_READ_MAX = 512;
const BYTES_PER_READ = 128 * 1024;

export class VersionScan {
  readonly #snapshot: DataSnapshot;
  readonly #end: Uint8Array;
  readonly #walked: Walked;
  /** Nothing before this stored key is wanted. */
  #start: Uint8Array;
  #iterator: RecordIterator | null = null;
  #recordsPerRead = FIRST_RECORDS_PER_READ;
  /** Records that were read and not yet consumed, in reverse order. */
  #ready: RawRecord[] = [];
  /** The current record; null before the first. */
  #recordKey: Buffer | null = null;
  /** The timestamp in the mark of the current record; 0 if none was met. */
  #historyStart: Timestamp = 0;

  /** Adds what it reads to `walked`. All calls reject with 'DATA_DAMAGED'; await each before the next. */
  constructor(snapshot: DataSnapshot, { start, end }: RecordRange, walked: Walked) {
    this.#snapshot = snapshot;
    this.#start = start;
    this.#end = end;
    this.#walked = walked;
  }

  /** Advances to the next record that has any version, and returns its record key; null at the end. */
  async nextRecord(): Promise<Uint8Array | null> {
    if (this.#recordKey !== null) {
      while (this.#isOfRecord(this.#ready.at(-1))) this.#ready.pop();
      if (this.#ready.length === 0) this.skipTo(afterRecord(this.#recordKey));
    }
    const raw = this.#ready.at(-1) ?? (await this.#read());
    if (raw === undefined) return null;
    this.#recordKey = Buffer.from(raw.key.buffer, raw.key.byteOffset, recordKeyLength(raw.key));
    this.#historyStart = 0;
    return this.#recordKey;
  }

  /**
   * The version of the current record at a timestamp; null if none is that old. The timestamps requested for one record
   * must not increase, and must not be below the floor of the snapshot. Rejects with HistoryGone if the record's own
   * history begins later.
   */
  async versionAt(at: Timestamp): Promise<PastRecord | null> {
    for (const recordKey = this.#recordKey; recordKey !== null; ) {
      if (at < this.#historyStart) throw new HistoryGone(at, this.#historyStart);
      const raw = this.#ready.at(-1) ?? (await this.#read());
      if (raw === undefined || !this.#isOfRecord(raw)) break;
      const isNewest = raw.key.length === recordKey.length;
      const timestamp = checkRawRecord(raw, recordKey.length);
      if (!isNewest && isHistoryStart(versionOf(raw.key, recordKey.length)))
        this.#historyStart = openHistoryStart(recordKey, raw.sealed);
      else if (timestamp <= at) return { timestamp, payload: payloadOf(raw) };
      this.#ready.pop();
      // The mark follows the newest version, and must not be skipped.
      if (!isNewest && this.#ready.length === 0) this.skipTo(encodeVersionKey(recordKey, at));
    }
    return null;
  }

  /** Skips everything before a stored key, which must sort after all keys returned so far. */
  skipTo(key: Uint8Array): void {
    for (let raw = this.#ready.at(-1); raw !== undefined; raw = this.#ready.at(-1)) {
      if (Buffer.compare(raw.key, key) >= 0) return;
      this.#ready.pop();
    }
    if (Buffer.compare(this.#start, key) < 0) this.#start = key;
  }

  async close(): Promise<void> {
    const iterator = this.#iterator;
    this.#iterator = null;
    await iterator?.close();
  }

  /** No record key is a prefix of another (keys.ts). */
  #isOfRecord(raw: RawRecord | undefined): boolean {
    const recordKey = this.#recordKey;
    if (raw === undefined || recordKey === null || raw.key.length < recordKey.length) return false;
    return recordKey.compare(raw.key, 0, recordKey.length) === 0;
  }

  /** Undefined at the end. */
  async #read(): Promise<RawRecord | undefined> {
    const start = this.#start;
    while (Buffer.compare(start, this.#end) < 0) {
      this.#iterator ??= this.#snapshot.iterate({ start, end: this.#end }, { withVersions: true });
      const records = await this.#iterator.next(this.#recordsPerRead, BYTES_PER_READ);
      if (records.length === 0) break;
      this.#recordsPerRead = Math.min(2 * this.#recordsPerRead, RECORDS_PER_READ_MAX);
      this.#walked.records += records.length;
      for (const { key, sealed } of records) this.#walked.bytes += key.length + sealed.length;
      this.#ready = records.toReversed();
      this.skipTo(start);
      if (this.#ready.length > 0) return this.#ready.at(-1);
      await this.close();
      this.#recordsPerRead = FIRST_RECORDS_PER_READ;
    }
    this.#start = this.#end;
    return undefined;
  }
}

function payloadOf({ sealed }: RawRecord): Uint8Array | null {
  return isTombstone(sealed) ? null : sealed.subarray(SEAL_BYTES);
}
