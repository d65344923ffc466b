import assert from 'node:assert/strict';
import fc from 'fast-check';
import { hashOfName } from '../../src/base/name-hash.ts';
import { RecentTexts } from '../../src/base/recent-texts.ts';

describe('the results for recent texts', () => {
  it('are those that the function computes for each text and seed', () => {
    // Texts of one length with the same end compete for one entry.
    const text = fc.constantFrom('', 'a', 'b', 'a:x', 'b:x', 'a:y', 'a'.repeat(600), 'b'.repeat(600));
    fc.assert(
      fc.property(fc.array(fc.tuple(text, fc.constantFrom(0, 1, -5)), { maxLength: 50 }), (calls) => {
        const recent = new RecentTexts(hashOfName);
        for (const [name, seed] of calls) assert.equal(recent.resultOf(name, seed), hashOfName(name, seed));
      }),
    );
  });

  it('are computed once while a script alternates between related keys', () => {
    let count = 0;
    const recent = new RecentTexts(() => count++);
    const keys = ['wait', 'active', 'events', 'meta'].map((name) => `queue:${name}`);
    count = 0;
    for (let round = 0; round < 10; round++) for (const key of keys) recent.resultOf(key, 0);
    assert.equal(count, keys.length);
  });
});
