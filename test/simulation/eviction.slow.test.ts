/** Complete clusters that evict keys under faults, splits and merges: no seed breaks a rule. */
import { strict as assert } from 'node:assert';
import { withEviction } from './eviction.ts';
import { describeFailure } from './failure.ts';
import type { Profile } from './profile.ts';
import { runSeed } from './run.ts';
import { withMerges } from './topology.ts';
import { EVICTED } from './workloads/eviction.ts';

const SEEDS = [1, 2];

describe('a simulated cluster with max-data-size', function () {
  this.timeout(600_000);

  it(`breaks no rule under seeds ${SEEDS.join(', ')}`, async () => {
    let evictedCount = 0;
    for (const seed of SEEDS) {
      const adjust = (profile: Profile): Profile => ({
        ...withEviction(seed === 1 ? withMerges(profile) : profile),
        faultTimeMs: 6_000,
      });
      const report = await runSeed(seed, { adjust });
      if (report.violations.length > 0) assert.fail(describeFailure(report));
      evictedCount += report.marks.get(EVICTED) ?? 0;
    }
    assert.ok(evictedCount > 100, `only ${evictedCount} keys were evicted`);
  });
});
