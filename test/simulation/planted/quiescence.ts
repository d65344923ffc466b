/** Bugs in how idle groups quiesce. */
import { Quiescer } from '../../../src/cluster/members/quiescer.ts';
import { aimed, counting, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

export const SLEEP_BUGS: readonly PlantedBug[] = [
  {
    name: 'groups go on sleeping on a leader that is gone, as long as they are not told',
    plant: () =>
      method(Quiescer.prototype, 'tick', (tick) => {
        return function (this: Quiescer) {
          // A coalesced heartbeat without clocks and groups.
          for (const node of [1, 2, 3]) this.coalescedHeartbeatTold(node, { wallMs: 0, monotonicMs: 0, times: [] });
          tick.call(this);
        };
      }),
    options: aimed({
      ...counting,
      faults: ['isolateLeader'],
      faultGapMs: 2_000,
      electionTimeoutMs: 200,
      heartbeatMs: 20,
      idlePhaseMs: 3_000,
    }),
    caughtBy: 'quiescence',
  },
];
