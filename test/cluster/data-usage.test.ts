import { strict as assert } from 'node:assert';
import { DataUsage } from '../../src/cluster/eviction/data-usage.ts';

describe('the credit of writes above max-data-size', () => {
  function afterEviction(...totals: readonly number[]): DataUsage {
    const usage = new DataUsage(() => 1);
    for (const bytes of totals) usage.update(10_000, bytes);
    usage.add(-20);
    return usage;
  }

  it('begins when the count of a partition shows a large excess, as after a split', () => {
    assert.equal(afterEviction(9_900, 5_000, 15_000).hasCredit, true);
  });

  it('does not cover the excess of an ordinary write', () => {
    assert.equal(afterEviction(9_900, 10_050).hasCredit, false);
    assert.equal(afterEviction(15_000, 10_000, 10_050).hasCredit, false);
  });
});
