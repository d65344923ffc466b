/**
 * Complete clusters that merge and split partitions under faults: no seed breaks a rule, and together they merge some.
 */
import { strict as assert } from 'node:assert';
import { describeFailure } from './failure.ts';
import { MERGED } from './faults/merges.ts';
import { runSeed } from './run.ts';
import { withMerges } from './topology.ts';

/** In the last one a split is replayed after a power cut, over a snapshot of the group that it began. */
const SEEDS = [1, 2, 3, 60_126];

describe('a simulated cluster that merges partitions', function () {
  this.timeout(600_000);

  it(`breaks no rule under seeds ${SEEDS.join(', ')}`, async () => {
    let mergeCount = 0;
    for (const seed of SEEDS) {
      const report = await runSeed(seed, { adjust: withMerges });
      if (report.violations.length > 0) assert.fail(describeFailure(report));
      mergeCount += report.marks.get(`log: ${MERGED}`) ?? 0;
    }
    assert.ok(mergeCount >= SEEDS.length / 2, `only ${mergeCount} merges`);
  });
});
