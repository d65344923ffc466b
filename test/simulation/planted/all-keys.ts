/** Bugs in transactions that read or change all keys. */
import { isPartitionLock, KeyLocks } from '../../../src/partition/records/key-locks.ts';
import { Committer } from '../../../src/txn/commit/committer.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { getter, method } from './patch.ts';

const counting = { workloads: ['census'] as const, partitions: 4, clientCount: 6, thinkMs: 10, faultTimeMs: 6_000 };

export const ALL_KEYS_BUGS: readonly PlantedBug[] = [
  {
    name: 'other requests go on in a partition under the global lock',
    plant: () =>
      getter(KeyLocks.prototype, 'exclusiveHolder', (exclusiveHolder) => {
        return function (this: object) {
          return (this as KeyLocks).globalLockHolder === null ? exclusiveHolder.call(this) : null;
        };
      }),
    options: aimed({ ...counting, faults: ['transfer'] }),
    caughtBy: 'census',
  },
  {
    name: 'a transaction about all keys commits without a check of its global lock',
    plant: () =>
      method(Committer.prototype, 'commit', (commit) => {
        return function (this: Committer, attempt, { reads, writes }) {
          return commit.call(this, attempt, { reads: reads.filter((read) => !isPartitionLock(read)), writes });
        };
      }),
    options: aimed({
      ...counting,
      faults: ['transfer'],
      partitions: 2,
      faultGapMs: 50,
      latencyMs: { min: 0.2, max: 1 },
    }),
    caughtBy: 'census',
  },
];
