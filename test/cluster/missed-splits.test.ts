import assert from 'node:assert/strict';
import { MissedSplits } from '../../src/cluster/node/missed-splits.ts';

/** Partition 3 had the slots up to 299, and keeps those up to 99. */
function afterSnapshot({ isAmnesiac = false, groupsWithLog = [3] } = {}): MissedSplits {
  const missed = new MissedSplits(() => groupsWithLog);
  missed.slotsGivenUp({ group: 3, slots: { first: 0, last: 99 }, core: { isAmnesiac } }, 299);
  return missed;
}

describe('missed splits', () => {
  it('include the new partition, and those that were split off from it', () => {
    assert.equal(afterSnapshot().includes(4, { first: 100, last: 299 }), true);
    assert.equal(afterSnapshot().includes(5, { first: 200, last: 299 }), true);
  });

  it('include nothing if the node may have lost its disk since the split', () => {
    assert.equal(afterSnapshot({ isAmnesiac: true }).includes(4, { first: 100, last: 299 }), false);
  });

  it('include nothing if a newer partition in these slots has a log', () => {
    assert.equal(afterSnapshot({ groupsWithLog: [3, 4] }).includes(5, { first: 200, last: 299 }), false);
  });

  it('exclude older partitions, and those that have other slots too', () => {
    assert.equal(afterSnapshot().includes(2, { first: 100, last: 299 }), false);
    assert.equal(afterSnapshot().includes(4, { first: 99, last: 299 }), false);
    assert.equal(afterSnapshot().includes(4, { first: 100, last: 300 }), false);
  });
});
