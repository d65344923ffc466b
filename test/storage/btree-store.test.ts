import { strict as assert } from 'node:assert';
import { writeBatch } from '../../src/storage/data/key-value-store.ts';
import { BTreeStore } from '../../src/storage/memory/btree-store.ts';
import { describeKeyValueStore } from '../contracts/key-value-store.ts';

const timers = { endOfTick: (callback: () => void) => void setImmediate(callback) };

describeKeyValueStore(
  'a B-tree in memory',
  () => ({
    open: () => Promise.resolve(new BTreeStore(timers)),
    dispose: () => Promise.resolve(),
  }),
  false,
);

describe('the memory of a B-tree store', () => {
  it('follows overwrites, deletions and cleared ranges', async () => {
    const store = new BTreeStore(timers);
    const change = async (key: number, value: number | null): Promise<number> => {
      const batch = store.batch();
      if (value === null) batch.delete(Buffer.of(key));
      else batch.put(Buffer.of(key), Buffer.alloc(value));
      await writeBatch(batch);
      return store.usedBytes;
    };
    const one = await change(1, 1_000);
    assert.ok(one > 1_000 && one < 1_100);
    assert.equal(await change(1, 3_000), one + 2_000);
    await change(2, 1_000);
    assert.equal(await change(1, null), one);
    await store.clear({ start: Buffer.of(0), end: Buffer.of(9) });
    assert.equal(store.usedBytes, 0);
  });

  it('is measured and cleared in several ticks if the range is long', async () => {
    let tickCount = 0;
    const store = new BTreeStore({ endOfTick: (callback) => (tickCount++, timers.endOfTick(callback)) });
    const batch = store.batch();
    for (let i = 0; i < 30_000; i++) batch.put(Buffer.from(String(100_000 + i)), Buffer.of(1));
    await writeBatch(batch);
    const all = store.usedBytes;
    const range = { start: Buffer.from('100000'), end: Buffer.from('127000') };
    tickCount = 0;
    assert.equal(await store.approximateSize(range), 0.9 * all);
    await store.clear(range);
    assert.deepEqual([store.usedBytes, await store.approximateSize(range), tickCount], [all / 10, 0, 4]);
  });
});
