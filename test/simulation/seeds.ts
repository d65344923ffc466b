/** Tests that aim at a situation. No seed is known to reach it, because any change of the code changes every run. */
import { strict as assert } from 'node:assert';
import { TEST_SEED } from '../support/seed.ts';
import { describeFailure } from './failure.ts';
import type { Profile } from './profile.ts';
import { runSeed } from './run.ts';

/** Far more than any test needs, so that only a situation that cannot occur any more exhausts it. */
const SEEDS_MAX = 100;

/**
 * Runs consecutive seeds, none of which may break a rule, until together they have made each mark as often as wanted.
 * `adjust` also gets the marks that are still missing, and `isEnough` is a further condition for the end.
 */
export async function runUntilMarked(
  wanted: Readonly<Record<string, number>>,
  adjust: (drawn: Profile, missing: readonly string[]) => Profile,
  isEnough = (): boolean => true,
): Promise<void> {
  const left = new Map(Object.entries(wanted));
  for (let seed = TEST_SEED; left.size > 0 || !isEnough(); seed++) {
    const missing = [...left.keys()];
    assert.ok(
      seed < TEST_SEED + SEEDS_MAX,
      `too rare in ${SEEDS_MAX} seeds: ${missing.join('; ') || 'the further condition'}`,
    );
    const report = await runSeed(seed, { adjust: (drawn) => adjust(drawn, missing) });
    if (report.violations.length > 0) assert.fail(describeFailure(report));
    for (const [mark, count] of left) {
      const countLeft = count - (report.marks.get(mark) ?? 0);
      if (countLeft > 0) left.set(mark, countLeft);
      else left.delete(mark);
    }
  }
}
