/**
 * Gives the secondary indexes the entries that the last process had only in memory (storage/data/indexes/). A
 * checkpoint syncs the store, which saves them, so the log still has the changes from which they are derived.
 */
import type { GroupId } from '../../base/ids.ts';
import { ENTRY_TYPES } from '../../raft/types.ts';
import { durableIndex } from '../../storage/data/recovery.ts';
import type { DataStore, RecordChange } from '../../storage/data/types.ts';
import type { RecoveredGroup } from '../../storage/log/types.ts';
import { decodeEntry } from '../records/entry-format.ts';

const RECORDS_PER_STEP = 4_096;

/** Call it before any replica is opened. */
export async function restoreIndexes(data: DataStore, logs: ReadonlyMap<GroupId, RecoveredGroup>): Promise<void> {
  // After a crash of the machine, these entries are applied again.
  if (!data.isSameBoot) return;
  const records: RecordChange[] = [];
  for (const [group, { checkpoint, entries }] of logs) {
    const stored = data.recovered.get(group);
    if (stored === undefined) continue;
    // Entries that a snapshot has replaced may never have been committed.
    const savedIndex = durableIndex(checkpoint, stored);
    for (const { index, type, data: bytes } of entries) {
      if (index <= savedIndex || index > stored.index || type !== ENTRY_TYPES.normal || bytes.length === 0) continue;
      for (const record of decodeEntry(bytes).records) records.push(record);
      if (records.length >= RECORDS_PER_STEP) await data.reindex(records.splice(0));
    }
  }
  await data.reindex(records);
}
