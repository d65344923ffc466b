/** Bugs of eviction. */
import { StoredKeys } from '../../../src/partition/evaluate/stored/stored-keys.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

export const EVICTION_BUGS: readonly PlantedBug[] = [
  {
    name: 'a key that is read from disk loses its mark of NX',
    plant: () =>
      method(
        StoredKeys.prototype,
        'admit',
        (admit) =>
          function (this: StoredKeys, namespace, key, value, fields) {
            return admit.call(this, namespace, key, value, {
              ...fields,
              lockMark: { ...fields.lockMark, hasHint: false },
            });
          },
      ),
    options: aimed({
      workloads: ['eviction'],
      partitions: 2,
      clientCount: 3,
      thinkMs: 20,
      residentBytes: 2_000,
      faultTimeMs: 3_000,
      faults: ['kill'],
    }),
    caughtBy: 'eviction',
  },
];
