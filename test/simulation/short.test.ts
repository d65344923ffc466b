/** A short run of a complete cluster under faults, so that `npm test` notices what breaks nearly every seed. */
import { aimed } from './planted/bug.ts';
import { runUntilMarked } from './seeds.ts';

describe('a briefly simulated cluster', () => {
  it('breaks no rule', () =>
    runUntilMarked(
      { ok: 1, 'fault: killLeader': 1 },
      aimed({
        workloads: ['counter', 'lock', 'transaction'],
        partitions: 2,
        clientCount: 2,
        thinkMs: 60,
        faults: ['killLeader', 'isolateLeader', 'powerOff'],
        faultTimeMs: 2_000,
        faultGapMs: 400,
      }).adjust,
    ));
});
