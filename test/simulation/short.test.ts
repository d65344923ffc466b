/** Two short runs of complete clusters under faults, so that `npm test` notices what breaks nearly every seed. */
import { strict as assert } from 'node:assert';
import { describeFailure } from './failure.ts';
import { runSeed } from './run.ts';
import { adjustmentOf } from './variant.ts';

const SEEDS = [8, 9];
const VARIANT = {
  with: { nodeCount: 3, faults: ['killLeader', 'isolateLeader', 'powerOff'], faultTimeMs: 2_000, faultGapMs: 400 },
};

describe('a briefly simulated cluster', () => {
  it(`breaks no rule under seeds ${SEEDS.join(', ')}`, async () => {
    const marks = new Set<string>();
    for (const seed of SEEDS) {
      const report = await runSeed(seed, { adjust: adjustmentOf(VARIANT) });
      if (report.violations.length > 0) assert.fail(describeFailure(report, undefined, VARIANT));
      for (const mark of report.marks.keys()) marks.add(mark);
    }
    assert.ok(marks.has('ok'), 'no request succeeded');
    assert.ok(
      [...marks].some((mark) => mark.startsWith('fault: ')),
      'no fault had an effect',
    );
  });
});
