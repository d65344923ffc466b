/** Which deletions are worth a compaction. */
import assert from 'node:assert/strict';
import { silentLogger } from '../../../src/base/log.ts';
import { blockKey } from '../../../src/storage/data/indexes/format.ts';
import { isWithin } from '../../../src/storage/data/keys.ts';
import { CHANGE_PIECE_RANGE } from '../../../src/storage/data/metadata.ts';
import { Compactor, regionOf } from '../../../src/storage/space/compactor.ts';
import { VirtualTime } from '../../doubles/virtual-time.ts';

const REGION_BYTES = 40 * 1024 * 1024;

async function isCompacted(key: Uint8Array, deletedShare: number): Promise<boolean> {
  const time = new VirtualTime();
  const compacted = [];
  const store = { approximateSize: async () => 0, compactRange: async (range) => compacted.push(range) };
  const space = { level: 'ok', isTight: false, storeBytes: 0, mayCompact: () => true };
  const compactor = new Compactor({ store, space, platform: { clock: time, timers: time }, log: silentLogger });
  // The first round samples the empty store.
  await time.pass(15_000);
  store.approximateSize = async (range) => (isWithin(key, range) ? REGION_BYTES : 0);
  compactor.deleted(regionOf(key), deletedShare * REGION_BYTES);
  await time.pass(15_000);
  await compactor.close();
  return compacted.some((range) => isWithin(key, range));
}

describe('the compactor', () => {
  it('leaves to LevelDB what the merges of a growing index delete', async () => {
    assert.equal(await isCompacted(blockKey(0, 1, 0), 0.5), false);
    assert.equal(await isCompacted(blockKey(0, 1, 0), 0.9), true);
  });

  it('frees the deleted half of the change index', async () => {
    assert.equal(await isCompacted(CHANGE_PIECE_RANGE.start, 0.5), true);
  });
});
