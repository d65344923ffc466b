/**
 * Finds planted bugs, and prints the seed and the broken rule for each. The bugs are divided between two test files,
 * because Mocha runs only whole files in parallel.
 */
import { strict as assert } from 'node:assert';
import { SEEDS_MAX } from './planted/bug.ts';
import { hunt, plantedBugs } from './planted-bugs.ts';
import { BROKEN_OFF } from './run.ts';

const BUGS_MIN = 25;
const RULE_SHOWN = 90;

export function plantedBugsSuite(half: 'even' | 'odd'): void {
  describe('the simulation finds planted bugs', function () {
    this.timeout(600_000);
    const table: string[] = [];

    after(() => {
      console.log(`\n${table.join('\n')}`);
    });

    if (half === 'even') {
      it(`at least ${BUGS_MIN} of them`, () => {
        assert.ok(plantedBugs.length >= BUGS_MIN);
        assert.equal(new Set(plantedBugs.map(({ name }) => name)).size, plantedBugs.length);
      });
    }

    for (const bug of plantedBugs.filter((_, index) => (index % 2 === 0) === (half === 'even'))) {
      it(bug.name, async () => {
        const found = await hunt(bug, SEEDS_MAX);
        assert.ok(found, `not found by seeds ${bug.firstSeed} to ${bug.firstSeed + SEEDS_MAX - 1}`);
        const rule = (found.violations[0] ?? '').split('\n')[0]?.slice(0, RULE_SHOWN) ?? '';
        assert.ok(!rule.includes(BROKEN_OFF), rule);
        table.push(`      ${bug.name}\n        seed ${found.seed} (${found.seed - bug.firstSeed + 1}.): ${rule}`);
      });
    }
  });
}
