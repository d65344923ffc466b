/** The padding of snapshots on the real LevelDB. */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '../../src/base/log.ts';
import { TABLE_PADDING } from '../../src/node/leveldb/table-padding.ts';
import { nodeDisk } from '../../src/node/platform/platform-disk.ts';
import { openPlatformStore } from '../../src/node/platform/platform-store.ts';
import { entriesIn } from '../../src/storage/data/key-value-store.ts';
import { encodeRecordKey, isWithin, slotRange } from '../../src/storage/data/keys.ts';
import { tablesOf } from '../../src/storage/data/manifest.ts';
import { sealRecord } from '../../src/storage/data/records.ts';
import { openDataStore } from '../../src/storage/data/state.ts';
import { WHOLE_STORE } from '../../src/storage/space/compactor.ts';
import { MemoryProcess } from '../doubles/memory-process.ts';
import { applied } from '../storage/data/support.ts';

describe('the padding of a snapshot', () => {
  it('separates the installed records from the keys behind them, and is gone after the installation', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'kahuna-padding-'));
    const common = { directory, disk: nodeDisk, process: new MemoryProcess(), log: silentLogger };
    const { store } = await openPlatformStore(common);
    const data = await openDataStore({ ...common, store, identity: { clusterId: 'c', nodeId: 1 }, machineBootId: '' });
    try {
      const range = slotRange(1, 1);
      // The values compress so well that the last one does not end a table by itself.
      const value = Buffer.alloc(TABLE_PADDING.intervalBytes / 16);
      const keys = [...'abcdefghijklmnop'].map((name) => encodeRecordKey(1, 0, name));
      const install = await data.beginInstall(1, [range], 0);
      for (const key of keys) await install.write([{ key, sealed: sealRecord(key, 1, value) }]);
      await store.compactRange(WHOLE_STORE);
      const manifest = (await readFile(join(directory, 'CURRENT'), 'latin1')).trim();
      const tables = tablesOf(await readFile(join(directory, manifest)));
      const filled = tables.filter(({ smallest }) => isWithin(smallest, range));
      assert.ok(filled.length > 0 && filled.every(({ largest }) => isWithin(largest, range)));

      await install.finish(applied(1));
      const stored = [];
      for await (const [key] of entriesIn(store, range)) stored.push(key);
      assert.deepEqual(stored, keys);
    } finally {
      await data.close();
      await rm(directory, { recursive: true, force: true });
    }
  });
});
