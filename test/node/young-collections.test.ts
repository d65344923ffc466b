import assert from 'node:assert/strict';
import { MB } from '../../src/config/units.ts';
import { triggerPercent } from '../../src/node/memory/young-collections.ts';

describe('the collections of the young generation', () => {
  it('come early under a moderate load, and as late as by default under a heavy one', () => {
    const percents = [0, 25, 50, 100, 1_000].map((mbPerSecond) => triggerPercent((mbPerSecond * MB) / 1_000, 16 * MB));
    assert.deepEqual(percents, [20, 20, 40, 80, 80]);
  });

  it('do not come early while the generation is small', () => {
    for (const capacityBytes of [0, MB, 4 * MB]) assert.equal(triggerPercent(0, capacityBytes), 80);
  });
});
