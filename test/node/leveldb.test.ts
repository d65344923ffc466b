/**
 * google/leveldb#320 on the real library: the fault itself, the adapter's protection, and the repair of databases that
 * have it. platform-store.ts explains the argument that these tests support.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import { silentLogger } from '../../src/base/log.ts';
import { createDatabase, openPinnedIterator } from '../../src/node/leveldb/database.ts';
import { LARGE_CHUNK_COUNT } from '../../src/node/leveldb/views.ts';
import { nodeDisk } from '../../src/node/platform/platform-disk.ts';
import { openPlatformStore } from '../../src/node/platform/platform-store.ts';
import { readEntries, writeBatch } from '../../src/storage/data/key-value-store.ts';
import { encodeRecordKey, slotRange } from '../../src/storage/data/keys.ts';
import { splitKeysOf, tablesOf } from '../../src/storage/data/manifest.ts';
import { sealRecord } from '../../src/storage/data/records.ts';
import { openDataStore } from '../../src/storage/data/state.ts';
import { MemoryProcess } from '../doubles/memory-process.ts';

const binding = createRequire(import.meta.url)('classic-level/binding.js');

/** LevelDB ends a table with the entry that takes it beyond this size. */
const TABLE_BYTES = 2 * 1024 * 1024;
const FIRST = encodeRecordKey(1, 0, 'first');
/** So long that even its deletion fills a block, and so can end a table. */
const KEY = encodeRecordKey(2, 0, randomBytes(3_000).toString('hex'));
const LAST = encodeRecordKey(3, 0, 'last');
const ALL = slotRange(0, 9);
const NOWHERE = slotRange(20, 20);
const [OLD, NEW] = ['old', 'new'].map((text, i) => Buffer.from(sealRecord(KEY, i + 1, Buffer.from(text))));
const FILLER = sealRecord(FIRST, 1, randomBytes(TABLE_BYTES - 1_000));

describe('LevelDB with google/leveldb#320', () => {
  let directory;
  let closers;

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'kahuna-leveldb-'));
    closers = [];
  });
  afterEach(async () => {
    for (const close of closers.reverse()) await close();
    await rm(directory, { recursive: true, force: true });
  });

  async function openAdapter(log = silentLogger) {
    const { store } = await openPlatformStore({ directory, disk: nodeDisk, process: new MemoryProcess(), log });
    closers.push(() => store.close());
    const write = (key, value) => {
      const batch = store.batch();
      if (value === undefined) batch.delete(key);
      else batch.put(key, value);
      return writeBatch(batch);
    };
    return { store, write, compact: (range) => store.compactRange(range) };
  }

  /** The library as earlier releases used it. */
  async function openLibrary() {
    const database = new Level(directory, { keyEncoding: 'view', valueEncoding: 'view' });
    await database.open();
    closers.push(() => database.close());
    return {
      database,
      write: (key, value) => (value === undefined ? database.del(key) : database.put(key, value)),
      compact: ({ start, end }) => database.compactRange(start, end),
    };
  }

  /**
   * Overwrites or deletes KEY while `hold` has something open, and lets a compaction write both entries, if it keeps
   * both, to two tables. With `isInverted`, the next compaction moves the first of them down alone.
   */
  async function provoke({ write, compact }, { hold, newest, isInverted }) {
    // A new table goes to level 2, or stays above the tables that it overlaps. A compaction of the first table takes
    // its neighbour along, unless that overlaps a further table of the next level.
    for (const keys of [[FIRST], isInverted ? [LAST] : [], [FIRST, LAST]]) {
      for (const key of keys) await write(key, sealRecord(key, 1, Buffer.of(1)));
      await compact(NOWHERE);
    }
    await write(FIRST, FILLER);
    await write(KEY, OLD);
    const held = hold();
    await write(KEY, newest);
    await compact(slotRange(1, 1));
    return held;
  }

  async function splitKeys() {
    const name = (await readFile(join(directory, 'CURRENT'), 'latin1')).trim();
    return splitKeysOf(tablesOf(await readFile(join(directory, name)))).map((key) => Buffer.from(key));
  }

  /** Leaves a closed database that the library has damaged. */
  async function damage(options) {
    const library = await openLibrary();
    await provoke(library, { ...options, hold: () => library.database.snapshot() });
    const read = library.database.getSync(KEY);
    await library.database.close();
    return read;
  }

  for (const [change, newest] of [
    ['overwritten', NEW],
    ['deleted', undefined],
  ]) {
    const holds = {
      iterator: (store) => store.iterator(ALL),
      snapshot: (store) => store.snapshot(ALL),
    };

    it(`the library alone returns the old value of a key that was ${change} under a snapshot`, async () => {
      // If this fails after an update of classic-level, the library has the fix, and the adapter can be simplified.
      assert.deepEqual(await damage({ newest, isInverted: true }), OLD);
    });

    for (const [kind, open] of Object.entries(holds)) {
      it(`the adapter returns the newest state of a key that was ${change} under an open ${kind}`, async () => {
        const adapter = await openAdapter();
        const held = await provoke(adapter, { hold: () => open(adapter.store), newest, isInverted: true });
        assert.deepEqual(adapter.store.getSync(KEY), newest);
        await adapter.compact(ALL);
        assert.deepEqual(adapter.store.getSync(KEY), newest);
        assert.deepEqual(await splitKeys(), []);
        // The view has outlived the compactions that dropped its entry.
        const iterator = kind === 'snapshot' ? held.iterator(ALL) : held;
        const seen = [...(await iterator.nextv(5)), ...(await iterator.nextv(5))];
        assert.deepEqual(seen[1]?.[1], OLD);
      });
    }

    it(`a key that was ${change} and split over two tables is repaired before a compaction can invert it`, async () => {
      assert.deepEqual(await damage({ newest, isInverted: false }), newest);
      assert.deepEqual(await splitKeys(), [Buffer.from(KEY)]);
      const { store } = await openAdapter();
      assert.deepEqual(await splitKeys(), []);
      assert.deepEqual(store.getSync(KEY), newest);
    });
  }

  it('an older entry above the newest one is gone after the first start', async () => {
    assert.deepEqual(await damage({ newest: NEW, isInverted: true }), OLD);
    const { store } = await openAdapter();
    assert.deepEqual(store.getSync(KEY), NEW);
  });

  it('repairs again only after another program has opened the database', async () => {
    await damage({ newest: NEW, isInverted: false });
    const lines = [];
    const log = { ...silentLogger, info: (line) => lines.push(line) };
    const repairs = async () => {
      await (await openAdapter(log)).store.close();
      return lines.splice(0).filter((line) => line.startsWith('compacted')).length;
    };
    assert.deepEqual([await repairs(), await repairs(), await repairs()], [1, 0, 0]);
    await (await openLibrary()).database.close();
    assert.deepEqual([await repairs(), await repairs()], [1, 0]);
    assert.equal((await readdir(directory)).filter((name) => name.startsWith('REPAIRED')).length, 1);
  });

  it('the scrub finds a record that only point reads get wrong', async () => {
    const open = async () => {
      const { store } = await openAdapter();
      const options = { identity: { clusterId: 'c', nodeId: 1 }, machineBootId: 'b', process: new MemoryProcess() };
      return openDataStore({ store, isTailTorn: false, disk: nodeDisk, directory, log: silentLogger, ...options });
    };
    await (await open()).close();
    assert.deepEqual(await damage({ newest: NEW, isInverted: true }), OLD);
    // The marker keeps the repair from hiding the fault.
    const marker = (await readdir(directory)).find((name) => name.startsWith('REPAIRED'));
    const manifest = (await readFile(join(directory, 'CURRENT'), 'latin1')).trim();
    await rename(join(directory, marker), join(directory, `REPAIRED-${manifest}`));
    const data = await open();
    await assert.rejects(
      data.checkPointReads(ALL, { bytesMax: 1e9, isStopped: () => false }),
      /point read of the record 0002.* does not return its newest version/,
    );
  });

  it('registers no snapshot while a write is under way, whatever the adapter is asked to do', async () => {
    const { store, write } = await openAdapter();
    const real = { ...binding };
    closers.push(() => Object.assign(binding, real));
    const overlaps = [];
    const count = { writes: 0, snapshots: 0, iterators: 0 };
    // Every other function that the adapter calls must be known to register nothing.
    const harmless =
      /^(db_(get_sync|get_property|compact_range|approximate_size|close)|batch_(init|put|del|clear)|iterator_(seek|nextv|close))$/;
    for (const name of Object.keys(real).filter((one) => !harmless.test(one)))
      binding[name] = () => overlaps.push(name);
    binding.snapshot_init = (...args) => {
      if (count.writes > 0) overlaps.push('a snapshot during a write');
      count.snapshots++;
      return real.snapshot_init(...args);
    };
    binding.snapshot_close = (...args) => {
      count.snapshots--;
      return real.snapshot_close(...args);
    };
    binding.iterator_init = (...args) => {
      if (args[3] === undefined) overlaps.push('an iterator with an implicit snapshot');
      count.iterators++;
      return real.iterator_init(...args);
    };
    binding.batch_write = (...args) => {
      if (count.snapshots > 0) overlaps.push('a write under a snapshot');
      count.writes++;
      return real.batch_write(...args).finally(() => count.writes--);
    };
    const work = async (id) => {
      for (let i = 0; i < 30; i++) {
        const key = encodeRecordKey(id, 0, `key ${i}`);
        const written = write(key, NEW);
        const snapshot = store.snapshot(ALL);
        const iterator = store.iterator({ ...ALL, isReverse: i % 2 === 0 });
        await Promise.all([written, snapshot.get(key), iterator.nextv(3), write(KEY, OLD)]);
        await Promise.all([iterator.close(), snapshot.get(key), i % 10 === 0 && store.clear(slotRange(id, id))]);
        snapshot.close();
      }
    };
    await Promise.all([work(4), work(5), work(6), store.compactRange(ALL)]);
    assert.deepEqual(overlaps, []);
    assert.ok(count.iterators > 90);
  });

  it('leaves half of the thread pool to the log, however many batches are written', async () => {
    const { store, write } = await openAdapter();
    const { batch_write: real } = binding;
    closers.push(() => Object.assign(binding, { batch_write: real }));
    let [running, most] = [0, 0];
    binding.batch_write = (...args) => {
      most = Math.max(most, ++running);
      return real(...args).finally(() => running--);
    };
    const keys = Array.from({ length: 20 }, (_, i) => encodeRecordKey(i, 0, 'key'));
    await Promise.all(keys.map((key) => write(key, NEW)));
    assert.equal(most, 2);
    assert.ok(keys.every((key) => store.getSync(key) !== undefined));
  });

  it('a batch that stays empty takes nothing from the library, which would keep it for good', async () => {
    const { store } = await openAdapter();
    const { batch_init: real } = binding;
    closers.push(() => Object.assign(binding, { batch_init: real }));
    let count = 0;
    binding.batch_init = (context) => real(context, count++);
    store.batch();
    assert.equal(count, 0);
    await writeBatch(store.batch());
    assert.equal(count, 1);
  });

  it('refuses a write after it is closed', async () => {
    const { store, write } = await openAdapter();
    await store.close();
    await assert.rejects(async () => await write(KEY, NEW), /not open/);
  });

  it('leaves no large chunk to the finalizer of an iterator that is closed within its range', async () => {
    const { store, write } = await openAdapter();
    for (let i = 0; i < 2 * LARGE_CHUNK_COUNT; i++) await write(encodeRecordKey(4, 0, `key ${i}`), NEW);
    const { iterator_nextv: real } = binding;
    closers.push(() => Object.assign(binding, { iterator_nextv: real }));
    const counts = [];
    binding.iterator_nextv = (context, count) => real(context, count, counts.push(count));
    for (const count of [LARGE_CHUNK_COUNT, 2]) await readEntries(store, ALL, count);
    assert.deepEqual(counts, [LARGE_CHUNK_COUNT, 1, 2]);
  });

  it('a pinned iterator has released its snapshot when it is returned', async () => {
    const database = createDatabase(directory, { cacheSize: 1 << 20, writeBufferSize: 1 << 20 });
    await database.open();
    const { snapshot_close: real } = binding;
    closers.push(
      () => database.close(),
      () => Object.assign(binding, { snapshot_close: real }),
    );
    let releases = 0;
    binding.snapshot_close = (context) => real(context, releases++);
    openPinnedIterator(database, { gte: ALL.start, highWaterMarkBytes: 1 });
    assert.equal(releases, 1);
  });

  it('a snapshot reports a table that cannot be read, also through its cursor', async () => {
    const first = await openAdapter();
    await first.write(KEY, NEW);
    await first.compact(NOWHERE);
    await first.store.close();
    const { store, write } = await openAdapter();
    for (const name of await readdir(directory)) if (name.endsWith('.ldb')) await writeFile(join(directory, name), '');
    await write(LAST, NEW);
    const snapshot = store.snapshot(ALL);
    await write(FIRST, NEW);
    await assert.rejects(snapshot.get(KEY), { code: 'DATA_DAMAGED' });
    await assert.rejects(snapshot.iterator(slotRange(2, 2)).nextv(5), { code: 'DATA_DAMAGED' });
  });
});
