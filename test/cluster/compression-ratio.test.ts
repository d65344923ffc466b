/** The estimate against real LevelDB, because the store in memory does not compress. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '../../src/base/log.ts';
import { compressionRatioOf } from '../../src/cluster/snapshots/compression-ratio.ts';
import { nodeDisk } from '../../src/node/platform/platform-disk.ts';
import { openPlatformStore } from '../../src/node/platform/platform-store.ts';
import { writeBatch } from '../../src/storage/data/key-value-store.ts';
import { RangeIterator } from '../../src/storage/data/snapshot.ts';
import { MemoryProcess } from '../doubles/memory-process.ts';

const RANGE = { start: Buffer.from('a'), end: Buffer.from('b') };

describe('the size of the tables times their compression ratio', () => {
  let directory: string;
  let store;

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'kahuna-size-'));
    ({ store } = await openPlatformStore({
      directory,
      disk: nodeDisk,
      process: new MemoryProcess(),
      log: silentLogger,
    }));
  });

  afterEach(async () => {
    await store.close();
    rmSync(directory, { recursive: true });
  });

  for (const [what, count, bytes, randomShare] of [
    ['random values', 1_000, 4_000, 1],
    ['values as long as a sample', 4, 2 ** 20, 1],
    ['values that compress to an eighth', 1_000, 4_000, 1 / 8],
    ['fewer values than a sample', 100, 4_000, 1 / 8],
  ]) {
    it(`is within a tenth of the size of ${what}`, async () => {
      const batch = store.batch();
      for (let i = 0; i < count; i++)
        batch.put(Buffer.from(`a${i}`), Buffer.concat([randomBytes(randomShare * bytes)], bytes));
      await writeBatch(batch);
      await store.compactRange(RANGE);
      const data = {
        iterate: (range) => new RangeIterator(store.iterator(range)),
        sizeOf: (range) => store.approximateSize(range),
      };
      const share = ((await data.sizeOf(RANGE)) * (await compressionRatioOf(data, RANGE))) / (count * bytes);
      assert.ok(Math.abs(share - 1) < 0.1, String(share));
    });
  }
});
