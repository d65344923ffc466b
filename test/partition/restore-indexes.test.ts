/** Which entries of the log a restart passes to the indexes. */
import { strict as assert } from 'node:assert';
import { Batch } from '../../src/partition/evaluate/batch.ts';
import { restoreIndexes } from '../../src/partition/replica/restore-indexes.ts';
import { ENTRY_TYPES } from '../../src/raft/types.ts';
import type { DataStore, RecordChange } from '../../src/storage/data/types.ts';
import { type LogEntry, logBeginningAt } from '../../src/storage/log/types.ts';

/** The timestamp of its only change is its index. */
function entry(index: number): LogEntry {
  const batch = new Batch();
  batch.put(1, 1, index, 0);
  return { term: 1, index, type: ENTRY_TYPES.normal, data: batch.encode() };
}

/** The log has a checkpoint at entry 2, and the store has applied entry 7. */
async function reindexed({ isSameBoot = true, installedIndex = 0 }): Promise<number[]> {
  const entries = [1, 2, 3, 4, 5, 6, 7, 8].map(entry);
  entries[4] = { ...entry(5), type: ENTRY_TYPES.confChange };
  entries[5] = { ...entry(6), data: Buffer.of() };
  const log = { ...logBeginningAt({ index: 2, term: 1, state: Buffer.of() }), entries };
  const changes: RecordChange[] = [];
  const data = {
    isSameBoot,
    recovered: new Map([[1, { index: 7, installedIndex }]]),
    reindex: (some: readonly RecordChange[]) => Promise.resolve(void changes.push(...some)),
  };
  await restoreIndexes(data as unknown as DataStore, new Map([[1, log]]));
  return changes.map(({ timestamp }) => timestamp);
}

describe('the restoration of indexes', () => {
  it('takes the changes that were applied after the checkpoint', async () => {
    assert.deepEqual(await reindexed({}), [3, 4, 7]);
  });

  it('omits entries that a snapshot has replaced', async () => {
    assert.deepEqual(await reindexed({ installedIndex: 3 }), [4, 7]);
  });

  it('leaves all to the replay after a crash of the machine', async () => {
    assert.deepEqual(await reindexed({ isSameBoot: false }), []);
  });
});
