import { strict as assert } from 'node:assert';
import { splitPointsOf } from '../../src/cluster/rebalancing/split-points.ts';

/** Each of 100 slots has the same amount. */
function pointsWith(first: number, last: number) {
  return splitPointsOf({ first: 0, last: 99 }, async (span) => span.last - span.first + 1, [{ first, last }]);
}

describe('the slot at which a partition is split', () => {
  it('is the middle if that separates no related keys', async () => {
    assert.deepEqual(await pointsWith(0, 49), { middle: 50, unrelated: 50 });
  });

  it('is otherwise the nearer end of the related keys', async () => {
    assert.deepEqual(await pointsWith(30, 59), { middle: 50, unrelated: 60 });
    assert.deepEqual(await pointsWith(45, 59), { middle: 50, unrelated: 45 });
  });

  it('leaves no side less than a fifth', async () => {
    assert.deepEqual(await pointsWith(10, 89), { middle: 50, unrelated: 0 });
  });
});
