/** Bugs that leave old values in the caches of clients. */
import { RemoteClients } from '../../../src/server/clients/remote-clients.ts';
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
    // The checker waits until the links have been up for some seconds, during which the key must not be written again.
    options: aimed({
      workloads: ['cache'],
      clientCount: 3,
      thinkMs: 300,
      partitions: 4,
      faults: ['kill', 'isolate'],
      faultGapMs: 10_000,
      faultTimeMs: 30_000,
    }),
    caughtBy: 'cache',
  },
  {
    name: 'the target of a redirection outlives the link to its source',
    plant: () => method(RemoteClients.prototype, 'linkLost', () => () => undefined),
    options: aimed({
      workloads: ['cache'],
      clientCount: 3,
      thinkMs: 50,
      partitions: 1,
      isPinned: false,
      faults: ['reset', 'isolate'],
      faultGapMs: 1_000,
    }),
    caughtBy: 'cache',
  },
];
