/** Bugs in change feeds. */
import { CommittedEntries } from '../../../src/partition/replica/committed-entries.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { getter, method } from './patch.ts';
import { ClusterOrder } from '../../../src/cluster/order/cluster-order.ts';

const watching = { workloads: ['feed'] as const, partitions: 2, clientCount: 3, thinkMs: 30, faultGapMs: 500 };

export const FEED_BUGS: readonly PlantedBug[] = [
  {
    name: 'a new leader does not tell what a feed has missed',
    plant: () => method(CommittedEntries.prototype, 'missedChanges', () => () => ({ next: () => [], isAtEnd: true })),
    options: aimed({ ...watching, faultTimeMs: 4_000, faults: ['transfer'] }),
    caughtBy: 'feed',
  },
  {
    name: 'each partition takes its revisions from its own clock',
    plant: () => getter(ClusterOrder.prototype, 'isActive', () => () => false),
    options: aimed({ ...watching, retentionMs: 3_000, wallOffsetMs: 3_000, faultTimeMs: 4_000, faults: ['transfer'] }),
    caughtBy: 'feed',
  },
];
