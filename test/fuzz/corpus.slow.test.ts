/**
 * Runs every kept input, and some new ones of each target, made from a seed: no rule is broken. The message
 * of a failure has the command that replays it. `npm run fuzz` searches for longer, guided by coverage.
 */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { readCorpus } from './corpus.ts';
import { fuzz } from './fuzzer.ts';
import { runCountOf } from './target.ts';
import { targets } from './targets.ts';
import { TEST_SEED } from '../support/seed.ts';

const NEW_INPUTS = 3_000;

describe(`foreign bytes (SEED=${TEST_SEED})`, () => {
  for (const target of targets) {
    it(`${target.name}: ${target.about}`, async () => {
      const corpus = readCorpus(target.name);
      const runCount = runCountOf(target, corpus, NEW_INPUTS);
      const { failure } = await fuzz(target, {
        random: new SeededRandom(TEST_SEED),
        corpus,
        coverage: null,
        batchCount: 10,
        isOver: (runs) => runs > runCount,
      });
      if (failure === null) return;
      const input = Buffer.from(failure.input).toString('hex');
      assert.fail(
        `${target.name} broke a rule with the input ${input}: ${failure.error.stack ?? failure.error.message}`,
      );
    });
  }

  it('each kept input belongs to a target', () => {
    const names = new Set(targets.map(({ name }) => name));
    assert.equal(names.size, targets.length, 'names are unique');
    for (const folder of readdirSync(new URL('./corpus', import.meta.url))) assert.ok(names.has(folder), folder);
  });
});
