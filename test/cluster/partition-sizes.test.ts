import assert from 'node:assert/strict';
import { PartitionSizes } from '../../src/cluster/rebalancing/partition-sizes.ts';

const MIB = 1024 * 1024;

describe('the sizes of partitions', () => {
  function scene() {
    const state = { nowMs: 0, fileBytes: 0, storedBytes: 5 * MIB, readBytes: 0 };
    const replica = {
      group: 1,
      isServing: true,
      appliedIndex: 1,
      slots: { first: 0, last: 99 },
      requests: { sample: { totalCount: 0 } },
    };
    const countBytes = async (_range: unknown, bytesMax: number): Promise<number> => {
      state.readBytes += Math.min(state.storedBytes, bytesMax);
      return Math.min(state.storedBytes, bytesMax);
    };
    const sizes = new PartitionSizes({
      clock: { monotonicMs: () => state.nowMs, wallMs: () => 0 },
      data: { sizeOf: async () => state.fileBytes, countBytes },
    });
    const measure = async () => (await sizes.measureChanged([replica as never])).map(({ bytes }) => bytes);
    return { state, replica, sizes, measure };
  }

  it('include the writes that are in no file yet, until the partition is split', async () => {
    const { sizes, measure } = scene();
    assert.deepEqual(await measure(), [5 * MIB]);
    assert.equal(await sizes.estimate(1, { first: 0, last: 99 }), 5 * MIB);
    assert.equal(await sizes.estimate(1, { first: 0, last: 49 }), 0);
  });

  it('are counted only in a small partition that has changed, and after a rest', async () => {
    const { state, replica, sizes, measure } = scene();
    await measure();
    state.nowMs += 19_999;
    assert.equal(sizes.isDue, false);
    state.nowMs += 1;
    assert.equal(sizes.isDue, true);
    assert.deepEqual(await measure(), []);
    replica.appliedIndex++;
    state.fileBytes = 100 * MIB;
    assert.deepEqual([await measure(), state.readBytes], [[100 * MIB], 5 * MIB]);
  });

  it('are not reported if the partition is split or loses its leader during the count', async () => {
    for (const change of [{ slots: { first: 0, last: 49 } }, { isServing: false }]) {
      const { replica, measure } = scene();
      const measured = measure();
      Object.assign(replica, change);
      assert.deepEqual(await measured, []);
    }
  });

  it('are counted in turn if they are too large for one pass', async () => {
    const { state, replica, sizes } = scene();
    state.storedBytes = 16 * MIB;
    const counted: number[][] = [];
    for (let appliedIndex = 1; appliedIndex <= 4; appliedIndex++) {
      state.nowMs += 100_000;
      const led = [1, 2, 3].map((group) => ({ ...replica, group, appliedIndex }));
      counted.push((await sizes.measureChanged(led as never)).map(({ group }) => group));
    }
    assert.deepEqual(counted, [[1], [2], [3], [1]]);
  });

  it('are counted in part while the partition is busy, and completely afterwards', async () => {
    const { state, replica, measure } = scene();
    replica.requests.sample.totalCount = 50_000;
    state.nowMs += 1_000;
    assert.deepEqual(await measure(), [64 * 1024]);
    replica.requests.sample.totalCount += 50_000;
    state.nowMs += 1_000;
    assert.deepEqual([await measure(), state.readBytes], [[64 * 1024], 64 * 1024]);
    state.nowMs += 1_000;
    assert.deepEqual(await measure(), [5 * MIB]);
  });
});
