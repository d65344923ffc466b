import assert from 'node:assert/strict';
import { Pacer } from '../../../src/base/pacer.ts';
import { EntryWriter } from '../../../src/storage/data/indexes/format.ts';
import { VISITS_PER_STEP } from '../../../src/storage/data/indexes/merge.ts';
import { StoredIndex } from '../../../src/storage/data/indexes/stored-index.ts';
import { SKIPPED_MAX, Upkeep } from '../../../src/storage/data/indexes/upkeep.ts';
import { writeBatch } from '../../../src/storage/data/key-value-store.ts';
import { Prefetcher } from '../../../src/storage/data/prefetcher.ts';
import { MemoryDevice } from '../../doubles/memory-store.ts';
import { SeededRandom } from '../../doubles/seeded-random.ts';
import { key } from './support.ts';

const NAMES = { id: 0, isByKey: true, positionOf: () => 0 };
const JOURNAL_BYTES = 64 * 1024;
const RUN_ENTRIES = VISITS_PER_STEP / 4;

/** A pacer that rests after each step, until `rest` has ended. */
function restingFor(rest: () => unknown): Pacer {
  return new Pacer(
    {
      clock: { monotonicMs: () => 0, isPauseDue: () => true },
      timers: { after: (_ms, end) => Promise.resolve().then(rest).then(end) },
    },
    'always',
  );
}

function createIndex(cpuPace?: Pacer) {
  const store = new MemoryDevice({ random: new SeededRandom(1), schedule: queueMicrotask }).open();
  const storage = { store, prefetcher: new Prefetcher(store), writer: { writeAsync: writeBatch } };
  const index = new StoredIndex(NAMES, {
    ...storage,
    cpuPace,
    journalBytesMax: JOURNAL_BYTES,
    flushed: () => undefined,
  });
  let timestamp = 0;
  const add = (count: number): void => {
    const entries = new EntryWriter();
    for (let i = 0; i < count; i++)
      entries.add(NAMES, { key: key(`k${++timestamp}`), sealed: Buffer.of(), timestamp, replaces: 0 }, 0);
    index.add(entries.take());
  };
  const createUpkeep = (background) =>
    new Upkeep(index, {
      ...storage,
      cpuPace,
      sync: () => Promise.resolve(),
      isClosed: () => false,
      isExact: () => false,
      hasSpace: () => true,
      ...background,
    });
  return { index, add, createUpkeep };
}

describe('an index that receives more entries in a rest than a step handles', () => {
  it('rests until its journal has twice the size of a full one', async () => {
    let peakBytes = 0;
    const { index, add } = createIndex(
      restingFor(() => {
        add(4 * VISITS_PER_STEP);
        peakBytes = Math.max(peakBytes, index.journalBytes);
      }),
    );
    while (index.journalBytes < JOURNAL_BYTES) add(100);
    await index.settled();
    assert.equal(Math.floor(peakBytes / JOURNAL_BYTES), 2);
    assert.equal(index.runs.length, 1);
  });

  it('rests until it has 64 runs', async () => {
    const { index, add, createUpkeep } = createIndex();
    let [leftCount, peakCount] = [100, 0];
    const addRuns = async (count: number): Promise<void> => {
      for (let i = 0; i < count && leftCount > 0; i++, leftCount--) {
        add(RUN_ENTRIES);
        index.flush();
        await index.settled();
      }
      peakCount = Math.max(peakCount, index.runs.length);
    };
    const upkeep = createUpkeep({ cpuPace: restingFor(() => addRuns(16)) });
    await addRuns(16);
    await upkeep.round();
    assert.ok(peakCount >= 64 && peakCount < 64 + 16, `${peakCount} runs`);
    assert.equal(
      index.runs.reduce((sum, run) => sum + run.entryCount, 0),
      100 * RUN_ENTRIES,
    );
  });
});

describe('an index whose entries become obsolete as fast as it is merged', () => {
  it('ends its round after one merge, so that the other indexes get their turns', async () => {
    const { index, add, createUpkeep } = createIndex();
    add(100);
    index.flush();
    await index.settled();
    let syncCount = 0;
    // Each merge syncs, and all entries are obsolete again by then.
    const upkeep = createUpkeep({
      isExact: () => true,
      isClosed: () => syncCount > 20,
      sync: async () => {
        syncCount++;
        add(100);
        index.flush();
        await index.settled();
        upkeep.changed(1_000);
      },
    });
    assert.equal(await upkeep.round(), true);
    assert.ok(syncCount > 0 && syncCount <= 3, `${syncCount} syncs; the search for orphans takes one, and a merge two`);
  });
});

describe('a merge that becomes due while an index is written', () => {
  /** The number of rounds until the merge, with this random number and these further events. */
  async function roundsUntilMerge(random, { changeCount = 1, addedRuns = 1, isRead = false, hasSpace = true } = {}) {
    const { index, add, createUpkeep } = createIndex();
    const addRuns = async (count) => {
      for (let i = 0; i < count; i++) {
        add(1);
        index.flush();
        await index.settled();
      }
    };
    const upkeep = createUpkeep({ random: { float: () => random }, hasSpace: () => hasSpace });
    await addRuns(15);
    await upkeep.round();
    await addRuns(addedRuns);
    if (isRead) index.read({ start: Buffer.of(0), end: Buffer.of(255), visitsMax: 1 });
    for (let count = 1; ; count++) {
      upkeep.changed(changeCount);
      const isAnotherDue = await upkeep.round();
      if (index.runs.length === 1) return count;
      assert.ok(isAnotherDue && count <= SKIPPED_MAX.rounds);
    }
  }

  it('runs at a different time on each node', async () => {
    assert.equal(await roundsUntilMerge(0), 1);
    assert.equal(await roundsUntilMerge(0.5, { addedRuns: SKIPPED_MAX.runs }), 1 + SKIPPED_MAX.rounds / 2);
  });

  it('runs at once if the writes end, runs pile up, the index is read, or the disk is full', async () => {
    for (const events of [
      { changeCount: 0 },
      { addedRuns: SKIPPED_MAX.runs + 1 },
      { isRead: true },
      { hasSpace: false },
    ])
      assert.equal(await roundsUntilMerge(0.5, events), 1, JSON.stringify(events));
  });
});
