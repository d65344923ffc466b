/** Bugs in the history of keys, and in reads of it. */
import { KeyReads } from '../../../src/partition/evaluate/key-reads.ts';
import { HistoryKeeper } from '../../../src/partition/replica/history-keeper.ts';
import { ChangeIndex } from '../../../src/storage/data/change-index.ts';
import { aimed, counting, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

/** Out of a lease of three seconds. */
const EARLY_MS = 2_000;
/** Changes and reads over four partitions whose clocks differ, with clients that hardly pause. */
const looking = {
  workloads: ['past'] as const,
  partitions: 4,
  clientCount: 4,
  thinkMs: 10,
  retentionMs: 500,
  retentionCount: 0,
  wallOffsetMs: 250,
};

export const HISTORY_BUGS: readonly PlantedBug[] = [
  {
    name: 'versions are collected although they are held',
    plant: () => method(HistoryKeeper.prototype, 'holds', () => () => Promise.resolve()),
    options: aimed({ ...looking, faults: ['transfer'] }),
    caughtBy: 'past',
  },
  {
    name: 'versions are collected before their time',
    plant: () =>
      method(HistoryKeeper.prototype, 'collectFloor', (collectFloor) => {
        return function (this: HistoryKeeper, timesMs) {
          return collectFloor.call(
            this,
            timesMs.map((timeMs) => timeMs + EARLY_MS),
          );
        };
      }),
    options: aimed({ ...looking, wallOffsetMs: 0, drift: 0, retentionMs: 3_000, faults: ['transfer'] }),
    caughtBy: 'past',
  },
  {
    name: 'a look at a moment lets changes at or before it happen',
    plant: () => method(KeyReads.prototype, 'promise', () => () => undefined),
    options: aimed({ ...looking, faults: ['transfer'] }),
    caughtBy: 'past',
  },
  {
    name: 'the change index lacks the versions of an installed snapshot',
    plant: () =>
      method(ChangeIndex.prototype, 'add', (add) => {
        return function (this: ChangeIndex, batch, changes) {
          const applied = changes.filter((change) => 'replaces' in change);
          add.call(this, batch, applied);
        };
      }),
    options: aimed({
      ...counting,
      retentionMs: 600_000,
      faults: ['absent'],
      faultGapMs: 4_000,
      commandTimeoutMs: 500,
      logMemoryBytes: 1_500,
      checkpointIntervalMs: 200,
    }),
    caughtBy: 'indexes',
  },
];
