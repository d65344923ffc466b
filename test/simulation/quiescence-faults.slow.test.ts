/**
 * Complete clusters whose groups quiesce between the faults: no seed breaks a rule, and many faults meet quiesced
 * groups.
 */
import { strict as assert } from 'node:assert';
import { describeFailure } from './failure.ts';
import type { FaultName } from './faults/index.ts';
import { runSeed } from './run.ts';
import { STRUCK_ASLEEP, withIdlePhases } from './quiescence.ts';

const SEEDS = 8;
const FAULTS: readonly FaultName[] = [
  'killLeader',
  'powerOff',
  'isolateLeader',
  'oneWay',
  'bridge',
  'reset',
  'pauseLeader',
  'freezeAlone',
  'suspend',
  'transfer',
  'split',
];

describe('a simulated cluster with idle phases', function () {
  this.timeout(600_000);

  it(`breaks no rule under seeds 1 to ${SEEDS}`, async () => {
    let struckCount = 0;
    for (let seed = 1; seed <= SEEDS; seed++) {
      const report = await runSeed(seed, {
        adjust: (profile) =>
          withIdlePhases({
            ...profile,
            nodeCount: Math.max(3, profile.nodeCount),
            readConsistency: seed % 2 === 0 ? 'lease' : 'quorum',
            faults: FAULTS,
            faultGapMs: 2_000,
            faultTimeMs: 30_000,
            workloads: ['register', 'lock', 'expiry'],
          }),
      });
      if (report.violations.length > 0) assert.fail(describeFailure(report));
      struckCount += report.marks.get(STRUCK_ASLEEP) ?? 0;
    }
    assert.ok(struckCount >= SEEDS, `only ${struckCount} strikes met a sleeping partition`);
  });
});
