import assert from 'node:assert/strict';
import { silentLogger } from '../../../src/base/log.ts';
import { writeBatch } from '../../../src/storage/data/key-value-store.ts';
import { isWithin } from '../../../src/storage/data/keys.ts';
import { StoreView } from '../../../src/storage/data/snapshot.ts';
import { ReclaimingStore } from '../../../src/storage/space/reclaiming-store.ts';
import { watchColdReads } from '../../doubles/cold-reads.ts';
import { VirtualTime } from '../../doubles/virtual-time.ts';
import { key, Node } from './support.ts';

const KEYS = Array.from({ length: 500 }, (_, i) => key(`k${i}`));
const VALUE = Buffer.alloc(10_000);

function writeAll(store, value) {
  const batch = store.batch();
  for (const one of KEYS) {
    if (value === null) batch.delete(one);
    else batch.put(one, value);
  }
  return writeBatch(batch);
}

describe('a store with cold records', () => {
  let store;
  let cold;

  beforeEach(async () => {
    const { device } = new Node(1);
    store = device.open();
    await writeAll(store, VALUE);
    cold = watchColdReads(device, store);
  });

  function openReclaiming() {
    const time = new VirtualTime();
    const space = { level: 'ok', storeBytes: 0, beforeWrite: () => undefined, mayCompact: () => true };
    const compacted = [];
    store.compactRange = async (range) => compacted.push(range);
    const platform = { clock: time, timers: time };
    const reclaiming = new ReclaimingStore({ store, space, platform, log: silentLogger });
    return { time, reclaiming, isCompacted: () => compacted.some((range) => isWithin(KEYS[0], range)) };
  }

  it('estimates the size of deleted records without blocking', async () => {
    const { time, reclaiming, isCompacted } = openReclaiming();
    await writeAll(reclaiming, null);
    await time.until(isCompacted);
    assert.equal(cold.blockingCount, 0);
  });

  it('frees a little space only after a bulk load has ended', async () => {
    const { time, reclaiming, isCompacted } = openReclaiming();
    await writeAll(reclaiming, null);
    for (let round = 0; round < 6; round++) {
      await writeAll(reclaiming, VALUE);
      await time.pass(5_000);
    }
    assert.equal(isCompacted(), false);
    await time.until(isCompacted);
  });

  it('seeks in a snapshot only where an iterator has read, even if the snapshot is released meanwhile', async () => {
    const view = new StoreView(store, 0, 1);
    await writeAll(store, null);
    const prefetches = [];
    store.iterator = () => ({ nextv: () => new Promise((end) => prefetches.push(end)), close: async () => undefined });
    const reads = [view.get(KEYS[0]), view.iterate({ start: KEYS[0], end: KEYS[1] }).next(1, 1)];
    view.release();
    assert.equal(await Promise.race([...reads, new Promise((resolve) => setImmediate(resolve, 'waiting'))]), 'waiting');
    for (const end of prefetches) end([]);
    const [value, [{ sealed }]] = await Promise.all(reads);
    assert.deepEqual([value.length, sealed.length], [VALUE.length, VALUE.length]);
  });
});
