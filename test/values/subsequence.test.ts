/**
 * The longest common subsequence: the same result as Redis's table of lengths, byte for byte (a simple model under
 * fast-check).
 */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { CommonSubsequence } from '../../src/values/subsequence.ts';

type Match = readonly [number, number];

/** Like lcsCommand of t_string.c: positions of matched bytes, last first. */
function matchesByTable(a: Uint8Array, b: Uint8Array): Match[] {
  const lengths = Array.from({ length: a.length + 1 }, () => new Array<number>(b.length + 1).fill(0));
  const at = (i: number, j: number): number => lengths[i]?.[j] ?? 0;
  for (let i = 1; i <= a.length; i++) {
    const row = lengths[i] ?? [];
    for (let j = 1; j <= b.length; j++) {
      row[j] = a[i - 1] === b[j - 1] ? at(i - 1, j - 1) + 1 : Math.max(at(i - 1, j), at(i, j - 1));
    }
  }
  const found: Match[] = [];
  let [i, j] = [a.length, b.length];
  while (i > 0 && j > 0) {
    if (a[i - 1] === b[j - 1]) found.push([--i, --j]);
    else if (at(i - 1, j) > at(i, j - 1)) i--;
    else j--;
  }
  return found;
}

function matchesOf(common: CommonSubsequence): Match[] {
  const found: Match[] = [];
  common.forEachMatch((i, j) => found.push([i, j]));
  return found;
}

describe('common subsequences', () => {
  // Few different bytes make many subsequences of the same length; lengths around multiples of 32 meet the edges of words.
  const text = fc.integer({ min: 1, max: 5 }).chain((max) => fc.uint8Array({ max, maxLength: 140 }));

  it('are those that the table of lengths finds', async () => {
    await fc.assert(
      fc.property(text, text, (a, b) => {
        const common = new CommonSubsequence(a, b);
        const expected = matchesByTable(a, b);
        assert.deepEqual(matchesOf(common), expected);
        assert.equal(common.length, expected.length);
        assert.deepEqual([...common.toBytes()], expected.map(([i]) => a[i]).reverse());
      }),
      { numRuns: 500 },
    );
  });

  it('of equal strings are the strings', () => {
    const bytes = Uint8Array.from({ length: 1_000 }, (_, i) => (i * 37) % 256);
    assert.deepEqual([...new CommonSubsequence(bytes, bytes).toBytes()], [...bytes]);
  });
});
