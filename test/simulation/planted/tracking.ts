/** Bugs that leave old values in the caches of clients. */
import { Tracking } from '../../../src/server/tracking/tracking.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { all, method } from './patch.ts';

export const TRACKING_BUGS: readonly PlantedBug[] = [
  {
    name: 'clients are not told that changes may have been missed',
    plant: () =>
      all(
        method(Tracking.prototype, 'lost', () => () => undefined),
        method(Tracking.prototype, 'began', () => () => undefined),
      ),
    options: aimed({ workloads: ['cache'], clientCount: 4, thinkMs: 20, partitions: 4, faults: ['isolate'] }),
    firstSeed: 61,
  },
];
