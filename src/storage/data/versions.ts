/**
 * Reads the history of a record: its state at a timestamp, or its versions one by one.
 *
 * Most records have not changed since the timestamp, so the newest version is read first, by a point get. If it is too
 * new, the wanted version is the first stored key at or after the record key with the inverted timestamp, as long as it
 * still belongs to the record. A tombstone there means that the record did not exist.
 *
 * The history of a single record may begin later than that of the store: a write discarded its earlier versions, or it
 * has more versions than the limit. Then a mark beside its versions holds the timestamp from which its history is
 * complete. The mark has a key of its own and is not part of a version, because replaying the log writes the original
 * versions again. A batch that deletes versions because of a mark contains the mark too.
 */
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import type { Timestamp } from '../../base/ids.ts';
import { StoredDamage } from './damage.ts';
import {
  afterRecord,
  encodeHistoryStartKey,
  encodeVersionKey,
  isHistoryStart,
  recordKeyLength,
  versionOf,
} from './keys.ts';
import type { KeyValueStore, StoreBatch, StoreSnapshot } from './key-value-store.ts';
import { openRecord, openVersion, sealedTimestamp, sealRecord } from './records.ts';
import type { DataSnapshot, OpenedRecord, PastRecord, RawRecord, RecordIterator, RecordRange } from './types.ts';

/** Versions read at a time. */
const VERSIONS_PER_READ = 64;
const SCAN_RECORDS_PER_READ = 256;
const SCAN_BYTES_PER_READ = 1024 * 1024;

/** A snapshot of a store, and the oldest timestamp at which its history is complete. */
export interface PastView {
  readonly snapshot: StoreSnapshot;
  readonly floor: Timestamp;
}

/** Rejects with 'HISTORY_GONE' if the timestamp is not kept, and with 'DATA_DAMAGED'. */
export async function readVersion(
  view: PastView,
  wanted: { readonly key: Uint8Array; readonly at: Timestamp },
): Promise<OpenedRecord | undefined> {
  const { snapshot } = view;
  const { key, at } = wanted;
  if (at < view.floor) throw new HistoryGone(at, view.floor);
  const newestSealed = await snapshot.get(key);
  if (newestSealed !== undefined) {
    const newest = openRecord(key, newestSealed);
    if (newest.timestamp <= at) return newest;
  }
  const start = await historyStartIn(snapshot, key);
  if (at < start) throw new HistoryGone(at, start);
  const iterator = snapshot.iterator({ start: encodeVersionKey(key, at), end: afterRecord(key) });
  try {
    const [found] = await iterator.nextv(1);
    if (found === undefined) return undefined;
    checkVersion(found[0], key.length, found[1]);
    return openVersion(key, found[1]);
  } finally {
    await iterator.close();
  }
}

/**
 * The versions of a record that historical reads may see, newest first: those committed at or before `upTo`, down
 * to the one that was the newest at the oldest timestamp that is kept. Deletions are included. At most `countMax`.
 */
export async function readVersions(
  view: PastView,
  wanted: { readonly key: Uint8Array; readonly upTo: Timestamp; readonly countMax: number },
): Promise<readonly PastRecord[]> {
  const { snapshot } = view;
  const { key, upTo, countMax } = wanted;
  const oldest = Math.max(view.floor, await historyStartIn(snapshot, key));
  const versions: PastRecord[] = [];
  if (upTo < oldest) return versions;
  /** Adds a version; false if no older ones are to be returned. */
  const take = (timestamp: Timestamp, payload: Uint8Array | null): boolean => {
    // The newest record and its own copy are one version.
    if (versions.at(-1)?.timestamp === timestamp) return timestamp > oldest;
    if (payload !== null || timestamp > oldest) versions.push({ timestamp, payload });
    return timestamp > oldest && versions.length < countMax;
  };
  const newestSealed = await snapshot.get(key);
  if (newestSealed !== undefined) {
    const { timestamp, payload } = openRecord(key, newestSealed);
    if (timestamp <= upTo && !take(timestamp, payload)) return versions;
  }
  const iterator = snapshot.iterator({ start: encodeVersionKey(key, upTo), end: afterRecord(key) });
  try {
    for (;;) {
      const entries = await iterator.nextv(Math.min(VERSIONS_PER_READ, countMax + 1));
      for (const [stored, sealed] of entries) {
        checkVersion(stored, key.length, sealed);
        if (!take(sealedTimestamp(sealed), openVersion(key, sealed)?.payload ?? null)) return versions;
      }
      if (entries.length === 0) return versions;
    }
  } finally {
    await iterator.close();
  }
}

/** Counts the records and versions that scans have read, and their bytes. */
export interface Walked {
  records: number;
  bytes: number;
}

/** All records of a range as they were at one timestamp, in the order of their keys. */
export class PastScan {
  readonly #walked: Walked;
  readonly #iterator: RecordIterator;
  readonly #at: Timestamp;
  #ready: RawRecord[] = [];
  /** The record whose versions are being scanned; empty before the first. */
  #recordKey: Buffer = Buffer.alloc(0);
  /** The state of the record at the timestamp is known. */
  #isSettled = true;

  /** `at` must not be below the floor of the snapshot. */
  constructor(snapshot: DataSnapshot, range: RecordRange, at: Timestamp, walked: Walked = { records: 0, bytes: 0 }) {
    this.#walked = walked;
    this.#iterator = snapshot.iterate(range, { withVersions: true });
    this.#at = at;
  }

  /**
   * The next record that existed at the timestamp, or null at the end. A result without a record means that `isEnough`
   * stopped the call, and the scan continues after the record with this key. Rejects with 'HISTORY_GONE' at a record
   * whose history begins after the timestamp.
   */
  async next(
    isEnough: () => boolean = () => false,
  ): Promise<{ readonly key: Uint8Array; readonly record: OpenedRecord | null } | null> {
    for (;;) {
      if (this.#ready.length === 0) {
        this.#ready = [...(await this.#iterator.next(SCAN_RECORDS_PER_READ, SCAN_BYTES_PER_READ))].reverse();
      }
      const raw = this.#ready.pop();
      if (raw === undefined) return null;
      if (this.#recordKey.length > 0 && isEnough() && !this.#isWithin(raw)) {
        this.#ready.push(raw);
        return { key: this.#recordKey, record: null };
      }
      this.#walked.records++;
      this.#walked.bytes += raw.key.length + raw.sealed.length;
      const record = this.#take(raw);
      if (record !== undefined) return { key: this.#recordKey, record };
    }
  }

  close(): Promise<void> {
    return this.#iterator.close();
  }

  /** True if this is a version of the record that is being scanned. */
  #isWithin({ key }: RawRecord): boolean {
    return this.#recordKey.compare(key, 0, recordKeyLength(key)) === 0;
  }

  #take({ key, sealed }: RawRecord): OpenedRecord | undefined {
    const length = recordKeyLength(key);
    if (length === key.length) {
      this.#enter(key, length);
      const newest = openRecord(key, sealed);
      if (newest.timestamp > this.#at) return undefined;
      this.#isSettled = true;
      return newest;
    }
    if (this.#recordKey.compare(key, 0, length) !== 0) this.#enter(key, length);
    if (this.#isSettled) return undefined;
    const timestamp = versionOf(key, length);
    checkVersion(key, length, sealed);
    if (isHistoryStart(timestamp)) {
      const start = openHistoryStart(this.#recordKey, sealed);
      if (this.#at < start) throw new HistoryGone(this.#at, start);
    } else if (timestamp <= this.#at) {
      this.#isSettled = true;
      return openVersion(this.#recordKey, sealed);
    }
    return undefined;
  }

  #enter(key: Uint8Array, length: number): void {
    this.#recordKey = Buffer.from(key.subarray(0, length));
    this.#isSettled = false;
  }
}

/** The timestamp in a record's mark, from which its history is complete; 0 without a mark. Throws 'DATA_DAMAGED'. */
export function historyStart(store: KeyValueStore, key: Uint8Array): Timestamp {
  const sealed = store.getSync(encodeHistoryStartKey(key));
  return sealed === undefined ? 0 : openHistoryStart(key, sealed);
}

async function historyStartIn(snapshot: StoreSnapshot, key: Uint8Array): Promise<Timestamp> {
  const sealed = await snapshot.get(encodeHistoryStartKey(key));
  return sealed === undefined ? 0 : openHistoryStart(key, sealed);
}

/** Adds a mark; its timestamp must not be earlier than that of the current mark. */
export function putHistoryStart(batch: StoreBatch, key: Uint8Array, start: Timestamp): void {
  const stored = encodeHistoryStartKey(key);
  const writer = new ByteWriter(8);
  writer.u64(start);
  batch.put(stored, sealRecord(key, versionOf(stored, key.length), writer.finish()));
}

/** The timestamp in a mark, from which the history of its record is complete. Throws KahunaError 'DATA_DAMAGED'. */
export function openHistoryStart(key: Uint8Array, sealed: Uint8Array): Timestamp {
  const { payload } = openRecord(key, sealed);
  const reader = new ByteReader(payload);
  const start = reader.u64();
  reader.expectEnd();
  return start;
}

/** Checks the seal of a version, and that its key has the same timestamp. Throws KahunaError 'DATA_DAMAGED'. */
function checkVersion(stored: Uint8Array, recordLength: number, sealed: Uint8Array): void {
  openVersion(stored.subarray(0, recordLength), sealed);
  if (sealedTimestamp(sealed) === versionOf(stored, recordLength)) return;
  const shown = Buffer.from(stored.subarray(0, 64)).toString('hex');
  throw new StoredDamage(stored, `the stored version ${shown} is damaged: it holds the version of another timestamp`);
}

/**
 * Checks the key and the seal of a streamed record. Throws KahunaError 'DATA_DAMAGED'. Returns its timestamp, 0 for a
 * mark.
 */
export function checkRawRecord(record: RawRecord, recordLength: number): Timestamp {
  if (record.key.length === recordLength) return openRecord(record.key, record.sealed).timestamp;
  checkVersion(record.key, recordLength, record.sealed);
  const timestamp = sealedTimestamp(record.sealed);
  return isHistoryStart(timestamp) ? 0 : timestamp;
}

/** The timestamp is not kept any more, for one record or for all. */
export class HistoryGone extends KahunaError<'HISTORY_GONE'> {
  readonly at: Timestamp;
  /** The oldest timestamp that is kept. */
  readonly oldest: Timestamp;

  constructor(at: Timestamp, oldest: Timestamp) {
    super('HISTORY_GONE', `timestamp ${at} is before the oldest that is kept, ${oldest}`);
    this.at = at;
    this.oldest = oldest;
  }
}
