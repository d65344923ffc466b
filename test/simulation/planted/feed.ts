/** Bugs in change feeds. */
import { CommittedEntries } from '../../../src/partition/replica/committed-entries.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

const watching = { workloads: ['feed'] as const, partitions: 2, clientCount: 3, thinkMs: 30, faultGapMs: 500 };

export const FEED_BUGS: readonly PlantedBug[] = [
  {
    name: 'a new leader does not tell what a feed has missed',
    plant: () => method(CommittedEntries.prototype, 'missedChanges', () => () => ({ next: () => [], isAtEnd: true })),
    options: aimed({ ...watching, faultTimeMs: 4_000, faults: ['transfer'] }),
    caughtBy: 'feed',
  },
];
