/**
 * Checks stored versions, and reads and writes the marks among them.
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
import { encodeHistoryStartKey, isHistoryStart, versionOf } from './keys.ts';
import type { KeyValueStore, StoreBatch } from './key-value-store.ts';
import { openRecord, openVersion, sealedTimestamp, sealRecord } from './records.ts';
import type { RawRecord } from './types.ts';

/** The timestamp in a record's mark, from which its history is complete; 0 without a mark. Throws 'DATA_DAMAGED'. */
export function historyStart(store: KeyValueStore, key: Uint8Array): Timestamp {
  const sealed = store.getSync(encodeHistoryStartKey(key));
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
