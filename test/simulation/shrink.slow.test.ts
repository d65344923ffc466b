/** A failing run is reduced: a planted bug, and a plan in which most strikes are irrelevant. */
import { strict as assert } from 'node:assert';
import { planOf } from './draw-profile.ts';
import { describeFailure } from './failure.ts';
import { aimed, counting } from './planted/bug.ts';
import { method } from './planted/patch.ts';
import { SegmentedLog } from '../../src/storage/log/segmented-log.ts';
import { TEST_SEED } from '../support/seed.ts';
import { runSeed } from './run.ts';
import { kindOf, shrink } from './shrink.ts';

/** Only the restart reveals the bug, whatever the clients do. */
const PLAN = ['transfer', 'slow', 'killAll', 'transfer', 'slow'].map((fault, i) => ({ atMs: 300 * i, fault, seed: i }));

describe('shrinking', function () {
  this.timeout(600_000);

  it('keeps the broken rule and drops strikes, workloads and clients', async () => {
    const run = aimed({ ...counting, faults: ['killAll'], plan: PLAN, faultTimeMs: 2_000, isCoreFirst: false });
    const mend = method(SegmentedLog.prototype, 'stageHardState', () => () => undefined);
    try {
      const failed = await runSeed(TEST_SEED, run);
      assert.ok(failed.violations.length > 0);
      const shrunk = await shrink(failed, { goesOn: () => true, run });
      const { report, changes } = shrunk;
      assert.ok(report.violations.map(kindOf).includes(kindOf(failed.violations[0])));
      assert.ok(report.plan.length < planOf(failed.profile).length, `${report.plan.length} strikes are left`);
      assert.ok(report.profile.workloads.length === 1 && report.profile.clientCount < failed.profile.clientCount);
      const again = await runSeed(failed.seed, {
        adjust: (drawn) => ({ ...(run.adjust?.(drawn) ?? drawn), ...changes }),
      });
      assert.equal(again.traceHash, report.traceHash, 'what is printed replays it');
      const told = describeFailure(failed, shrunk);
      for (const part of ['what struck', 'the last of each node', '-- n1', 'replay: npm run simulate', '--with']) {
        assert.ok(told.includes(part), part);
      }
    } finally {
      mend();
    }
  });
});
