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
});
