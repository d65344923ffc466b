/**
 * Seeds that have failed. Any change of the code changes the run of a seed, so each cause also has a test of its own;
 * what stays the same here is the profile that provoked it.
 */
import { strict as assert } from 'node:assert';
import { describeFailure } from './failure.ts';
import { runSeed } from './run.ts';
import { adjustmentOf, type Variant } from './variant.ts';

const FAILURES: readonly { readonly seed: number; readonly cause: string; readonly variant: Variant }[] = [
  {
    seed: 672108741,
    cause: 'a scan read the pages and versions of other keys until it timed out',
    variant: { with: { workloads: ['append', 'flush', 'census', 'long', 'large', 'functions'] } },
  },
  { seed: 100022, cause: 'a failed sync during the start was taken for a bug', variant: {} },
  { seed: 100094, cause: 'an iterator of the simulated store was ahead of its point reads', variant: {} },
];

describe('a seed that has failed before', function () {
  this.timeout(600_000);

  for (const { seed, cause, variant } of FAILURES) {
    it(`breaks no rule: ${seed}, where ${cause}`, async () => {
      const report = await runSeed(seed, { adjust: adjustmentOf(variant) });
      if (report.violations.length > 0) assert.fail(describeFailure(report));
    });
  }
});
