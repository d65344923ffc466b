/**
 * Indexes the records that were stored before an index existed, or whose entries were damaged. It goes through the
 * store in key order at a limited rate, and continues after a restart.
 *
 * All writes add their own entries meanwhile. So it does not matter if a record changes after it was read: its entry is
 * then obsolete or a duplicate. The progress is stored only after a sync, so it never outlasts the entries.
 */
import { compareBytes } from '../../../base/bytes.ts';
import { runAs } from '../../../base/stalls.ts';
import { isEndOfRange, readEntries } from '../key-value-store.ts';
import { allRecords, recordKeyLength, keyAbove } from '../keys.ts';
import { openRecord } from '../records.ts';
import type { RecordChange } from '../types.ts';
import type { Background } from './background.ts';
import type { StoredIndex } from './stored-index.ts';

const RECORDS_PER_STEP = 512;
const STEP_PAUSE_MS = 10;
/** The steps between two stored positions. */
const STEPS_PER_STAGE = 256;

export function isBuilt({ indexedUpTo }: StoredIndex): boolean {
  return compareBytes(indexedUpTo, allRecords().end) >= 0;
}

/**
 * Advances indexes by one stage. `add` adds the entries of records. Rejects with KahunaError 'DATA_DAMAGED' if a
 * record cannot be read.
 */
export async function buildStage(
  indexes: readonly StoredIndex[],
  background: Background,
  add: (records: readonly RecordChange[]) => void,
): Promise<void> {
  const { store, writer } = background;
  const { end } = allRecords();
  let start = indexes.map(({ indexedUpTo }) => indexedUpTo).reduce((a, b) => (compareBytes(a, b) < 0 ? a : b));
  if (start.length === 0) ({ start } = allRecords());
  // Batches without entries may still be in progress.
  await background.sync();
  for (let step = 0; step < STEPS_PER_STAGE && start !== end && background.hasSpace(); step++) {
    if (step > 0) await background.pause(STEP_PAUSE_MS);
    if (background.isClosed()) return;
    const found = await readEntries(store, { start, end }, RECORDS_PER_STEP);
    const newest = found.filter(([key]) => recordKeyLength(key) === key.length);
    runAs('indexing', () => {
      add(newest.map(([key, sealed]) => ({ key, sealed, timestamp: openRecord(key, sealed).timestamp, replaces: 0 })));
    });
    const last = found.at(-1)?.[0];
    start = last === undefined || isEndOfRange(found, RECORDS_PER_STEP) ? end : keyAbove(last);
  }
  await background.sync();
  if (background.isClosed()) return;
  const advanced = indexes.filter(({ indexedUpTo }) => compareBytes(indexedUpTo, start) < 0);
  const batch = store.batch();
  for (const index of advanced) index.saveProgress(batch, start);
  await writer.writeAsync(batch);
  for (const index of advanced) index.indexedUpTo = start;
}
