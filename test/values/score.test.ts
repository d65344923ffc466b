/** Scores as bytes and as texts. Replies of a real Redis to odd texts: commands/golden/sorted-sets.txt. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { formatG } from '../../src/resp/double.ts';
import { parseScore, parseScoreBound, scoreOf, scorePayload, sortedScore } from '../../src/values/score.ts';

describe('a score', () => {
  it('has these bytes for ever', () => {
    const hex = (score: number): string => Buffer.from(scorePayload(score), 'latin1').toString('hex');
    assert.deepEqual([0, -0, 1, -2.5, 0.1, Infinity, 2 ** 53].map(hex), [
      '0000000000000000',
      '8000000000000000',
      '3ff0000000000000',
      'c004000000000000',
      '3fb999999999999a',
      '7ff0000000000000',
      '4340000000000000',
    ]);
  });

  it('has a text that sorts as it does', async () => {
    const hex = (score: number): string => Buffer.from(sortedScore(scorePayload(score)), 'latin1').toString('hex');
    assert.deepEqual([0, -0, 1, -2.5].map(hex), [
      '8000000000000000',
      '8000000000000000',
      'bff0000000000000',
      '3ffbffffffffffff',
    ]);
    const score = fc.oneof(fc.double({ noNaN: true }), fc.constantFrom(0, -0, 1, -1, Infinity, -Infinity));
    await fc.assert(
      fc.property(score, score, (a, b) => {
        const [first, second] = [sortedScore(scorePayload(a)), sortedScore(scorePayload(b))];
        assert.equal(first < second, a < b);
        assert.equal(first === second, a === b);
      }),
    );
  });

  it('comes back from its bytes and from its digits', async () => {
    await fc.assert(
      fc.property(fc.double({ noNaN: true }), (score) => {
        assert.ok(Object.is(scoreOf(scorePayload(score)), score));
        const text = Math.abs(score) === Infinity ? (score > 0 ? 'inf' : '-inf') : String(score);
        assert.equal(parseScore(text), Object.is(score, -0) ? 0 : score);
        assert.equal(parseScoreBound(formatG(score, 17)), score);
      }),
    );
  });

  it('is refused quickly however long the text', () => {
    const digits = '1'.repeat(1_000_000);
    for (const text of [`${digits}x`, `0x${digits}x`, `.${digits}x`, `${digits}.${digits}x`, digits]) {
      assert.equal(parseScore(text), undefined);
    }
  });
});
