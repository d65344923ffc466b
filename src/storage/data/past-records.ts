/**
 * Reads the history of one record: its state at a timestamp, or its versions. The newest version and the mark are read
 * by point gets, which notice a damaged block of LevelDB, where an iterator might skip it.
 */
import type { Timestamp } from '../../base/ids.ts';
import { afterRecord, encodeHistoryStartKey, encodeVersionKey } from './keys.ts';
import { MvccIterator, readPage, type Version } from './mvcc-iterator.ts';
import { openRecord } from './records.ts';
import type { DataSnapshot, OpenedRecord } from './types.ts';
import { HistoryGone, openHistoryStart } from './versions.ts';

/**
 * The newest version with a timestamp ≤ `at`; undefined if the record did not exist then. Rejects with HistoryGone if
 * the timestamp is not kept, for this record or for all, and with 'DATA_DAMAGED'.
 */
export async function readAt(
  snapshot: DataSnapshot,
  key: Uint8Array,
  at: Timestamp,
): Promise<OpenedRecord | undefined> {
  if (at < snapshot.historyFloor) throw new HistoryGone(at, snapshot.historyFloor);
  // Most records have not changed since the timestamp.
  const sealed = await snapshot.get(key);
  const newest = sealed === undefined ? undefined : openRecord(key, sealed);
  if (newest !== undefined && newest.timestamp <= at) return newest;
  const start = await historyStartIn(snapshot, key);
  if (at < start) throw new HistoryGone(at, start);
  const range = { start: encodeVersionKey(key, at), end: afterRecord(key) };
  const { versions } = await readPage(snapshot, { range, at, countMax: 1 });
  return versions[0];
}

/**
 * The versions committed at or before `upTo`, newest first, deletions included. The last one is the version that was
 * valid at the oldest timestamp that is kept. At most `countMax`. Rejects with 'DATA_DAMAGED'.
 */
export async function readVersions(
  snapshot: DataSnapshot,
  key: Uint8Array,
  { upTo, countMax }: { readonly upTo: Timestamp; readonly countMax: number },
): Promise<readonly Version[]> {
  const after = Math.max(snapshot.historyFloor, await historyStartIn(snapshot, key));
  const versions: Version[] = [];
  if (upTo < after) return versions;
  const range = { start: key, end: afterRecord(key) };
  for await (const page of new MvccIterator(snapshot, { range, after, at: upTo })) {
    if (versions.push(...page) >= countMax) break;
  }
  return versions.slice(0, countMax);
}

async function historyStartIn(snapshot: DataSnapshot, key: Uint8Array): Promise<Timestamp> {
  const sealed = await snapshot.get(encodeHistoryStartKey(key));
  return sealed === undefined ? 0 : openHistoryStart(key, sealed);
}
