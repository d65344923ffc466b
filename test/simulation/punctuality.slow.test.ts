/** Runs that aim at the rule of punctuality.ts. */
import { strict as assert } from 'node:assert';
import { aimed } from './planted/bug.ts';
import { EXPIRING_UNLOADED } from './punctuality.ts';
import { runSeed } from './run.ts';

describe('keys and fields expire within 100 ms', () => {
  for (const [name, residentBytes] of [
    ['after failovers and restarts', 0],
    ['after failovers and restarts, while they are evicted', 3_000],
  ] as const) {
    it(name, async () => {
      const report = await runSeed(
        1,
        aimed({
          workloads: ['expiry', 'fieldExpiry'],
          faults: ['killLeader', 'powerOff', 'transfer'],
          ...{ partitions: 3, clientCount: 3, thinkMs: 40, faultGapMs: 1_000, faultTimeMs: 6_000, residentBytes },
        }),
      );
      assert.deepEqual(report.violations, []);
      assert.ok((report.marks.get(EXPIRING_UNLOADED) ?? 0) > 20);
    });
  }
});
