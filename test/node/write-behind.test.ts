import assert from 'node:assert/strict';
import { silentLogger } from '../../src/base/log.ts';
import { BYTES_PER_SYNC } from '../../src/node/leveldb/write-behind.ts';
import { nodeDisk } from '../../src/node/platform/platform-disk.ts';
import { openPlatformStore } from '../../src/node/platform/platform-store.ts';
import { writeBatch } from '../../src/storage/data/key-value-store.ts';
import { useFolder } from '../embed/host.ts';

describe("syncs of LevelDB's write-ahead files between checkpoints", () => {
  const folder = useFolder();

  /** The reasons for which a node with a failing disk stops after two writes of this size. */
  async function failuresAfter(bytes: number): Promise<string[]> {
    const reasons = [];
    const disk = { ...nodeDisk };
    const process = { fatal: (reason) => reasons.push(reason) };
    const { store } = await openPlatformStore({ directory: folder(), disk, process, log: silentLogger });
    disk.syncFile = () => Promise.reject(new Error('EIO'));
    for (const key of [1, 2]) {
      const batch = store.batch();
      batch.put(Buffer.of(key), Buffer.alloc(bytes));
      await writeBatch(batch);
    }
    await store.close();
    return reasons;
  }

  it('happen after enough bytes, and stop the node if they fail', async () => {
    assert.deepEqual(await failuresAfter(BYTES_PER_SYNC / 4), []);
    assert.deepEqual(await failuresAfter(BYTES_PER_SYNC / 2), ['dataWrite']);
  });
});
