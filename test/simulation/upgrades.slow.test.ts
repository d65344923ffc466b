/**
 * Complete clusters whose nodes change their builds under faults: no seed breaks a rule, and together they meet each
 * case.
 */
import { strict as assert } from 'node:assert';
import { describeFailure } from './failure.ts';
import type { Profile } from './profile.ts';
import { runSeed } from './run.ts';
import { REFUSED, RISEN, withUpgrades } from './upgrades.ts';

const LIGHT: Partial<Profile> = {
  nodeCount: 3,
  partitions: 1,
  workloads: ['counter'],
  clientCount: 2,
  thinkMs: 150,
  faultTimeMs: 8_000,
};
const SEEDS = [1, 2, 3, 4, 5, 6];

describe('a simulated cluster that is upgraded', function () {
  this.timeout(600_000);

  it(`breaks no rule under seeds ${SEEDS.join(', ')}`, async () => {
    const missing = new Set([RISEN, REFUSED, 'fault: upgrade: back', 'fault: upgrade: a crash during the rise']);
    for (const seed of SEEDS) {
      const report = await runSeed(seed, { adjust: (profile) => withUpgrades({ ...profile, ...LIGHT }) });
      if (report.violations.length > 0) assert.fail(describeFailure(report));
      for (const mark of report.marks.keys()) missing.delete(mark);
    }
    assert.deepEqual([...missing], []);
  });
});
