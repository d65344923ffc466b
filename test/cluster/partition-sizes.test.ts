import assert from 'node:assert/strict';
import { PartitionSizes } from '../../src/cluster/rebalancing/partition-sizes.ts';

const MIB = 1024 * 1024;

describe('the sizes of partitions', () => {
  function scene() {
    const state = { nowMs: 0, fileBytes: 0, storedBytes: 5 * MIB, readBytes: 0 };
    const perSecond = new Map<number, number>();
    const replica = { group: 1, appliedIndex: 1, slots: { first: 0, last: 99 } };
    const countBytes = async (_range: unknown, bytesMax: number): Promise<number> => {
      state.nowMs += 50;
      state.readBytes += Math.min(state.storedBytes, bytesMax);
      return Math.min(state.storedBytes, bytesMax);
    };
    const sizes = new PartitionSizes({
      clock: { monotonicMs: () => state.nowMs, wallMs: () => 0 },
      data: { sizeOf: async () => state.fileBytes, countBytes },
      rates: { perSecond },
    });
    const measure = async () => (await sizes.measureChanged([replica as never])).map(({ bytes }) => bytes);
    return { state, perSecond, replica, sizes, measure };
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
    state.nowMs += 4_999;
    assert.equal(sizes.isDue, false);
    state.nowMs += 1;
    assert.equal(sizes.isDue, true);
    assert.deepEqual(await measure(), []);
    replica.appliedIndex++;
    state.fileBytes = 100 * MIB;
    assert.deepEqual([await measure(), state.readBytes], [[100 * MIB], 5 * MIB]);
  });

  it('are counted in part while the partition is busy, and completely afterwards', async () => {
    const { perSecond, measure } = scene();
    perSecond.set(1, 50_000);
    assert.deepEqual(await measure(), [64 * 1024]);
    perSecond.set(1, 0);
    assert.deepEqual(await measure(), [5 * MIB]);
  });
});
