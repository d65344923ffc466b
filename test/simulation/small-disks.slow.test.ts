/** Complete clusters whose disks fill up: no node ends, no seed breaks a rule, and all replicas catch up. */
import { strict as assert } from 'node:assert';
import { describeFailure } from './failure.ts';
import { DISK_LOW, withSmallDisks } from './faults/space.ts';
import { runSeed } from './run.ts';

const SEEDS = [1, 2];

describe('a simulated cluster with small disks', function () {
  this.timeout(600_000);

  it(`breaks no rule under seeds ${SEEDS.join(', ')}`, async () => {
    let lowCount = 0;
    for (const seed of SEEDS) {
      const report = await runSeed(seed, { adjust: withSmallDisks });
      if (report.violations.length > 0) assert.fail(describeFailure(report));
      lowCount += report.marks.get(DISK_LOW) ?? 0;
    }
    assert.ok(lowCount > 0);
  });
});
