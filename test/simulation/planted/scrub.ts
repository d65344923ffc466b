/** Bugs in the comparison of replicas. */
import { ScrubParticipant } from '../../../src/cluster/scrub/scrub-participant.ts';
import { Applier } from '../../../src/partition/replica/applier.ts';
import { DataReplacement } from '../../../src/partition/replica/data-replacement.ts';
import { aimed, counting, type PlantedBug } from './bug.ts';
import { all, method } from './patch.ts';

const quick = { ...counting, scrubIntervalMs: 200 };

export const SCRUB_BUGS: readonly PlantedBug[] = [
  {
    name: 'replicas are compared at whatever each has applied',
    plant: () =>
      method(Applier.prototype, 'stopAt', () => {
        return (_, reached) => {
          reached(true);
        };
      }),
    options: aimed({ ...quick, faults: [] }),
    caughtBy: 'replicas',
  },
  {
    name: 'a replica that differs from most is not rebuilt',
    plant: () =>
      all(
        method(ScrubParticipant.prototype, 'condemned', () => () => undefined),
        method(DataReplacement.prototype, 'quarantine', (quarantine) => {
          return function (this: DataReplacement, reason) {
            if (!reason.startsWith('its data differs')) quarantine.call(this, reason);
          };
        }),
      ),
    options: aimed({ ...quick, faults: ['strayRecord'] }),
    caughtBy: 'progress',
  },
];
