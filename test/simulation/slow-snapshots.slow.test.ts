/**
 * Complete clusters whose snapshots take longer than the log keeps entries: no seed breaks a rule, and leaders send
 * entries from files.
 */
import { strict as assert } from 'node:assert';
import { describeFailure } from './failure.ts';
import { BACKLOG_SENT } from './faults/snapshots.ts';
import { runSeed } from './run.ts';
import { withSlowSnapshots } from './topology.ts';

const SEEDS = [2, 9, 11];

describe('a simulated cluster with slow snapshots', function () {
  this.timeout(600_000);

  it(`breaks no rule under seeds ${SEEDS.join(', ')}`, async () => {
    let sentCount = 0;
    for (const seed of SEEDS) {
      const report = await runSeed(seed, { adjust: withSlowSnapshots });
      if (report.violations.length > 0) assert.fail(describeFailure(report));
      sentCount += report.marks.get(BACKLOG_SENT) ?? 0;
    }
    assert.ok(sentCount > 0);
  });
});
