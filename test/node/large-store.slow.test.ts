/** Real LevelDB with more data than its cache holds: reader threads, the key filter and held files. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdtempSync, readdirSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { Level } from 'level';
import { waitFor } from '../../compat/harness/wait.ts';
import { silentLogger } from '../../src/base/log.ts';
import { createDatabase } from '../../src/node/leveldb/database.ts';
import { TABLE_BYTES } from '../../src/storage/space/sizes.ts';
import { FileListing } from '../../src/node/leveldb/file-listing.ts';
import { HeldFiles } from '../../src/node/leveldb/held-files.ts';
import { KeyFilter } from '../../src/node/leveldb/key-filter.ts';
import { ReaderThreads } from '../../src/node/leveldb/reader-threads.ts';
import { BYTES_PER_SYNC } from '../../src/node/leveldb/write-behind.ts';
import { nodeDisk } from '../../src/node/platform/platform-disk.ts';
import { openPlatformStore } from '../../src/node/platform/platform-store.ts';
import { writeBatch } from '../../src/storage/data/key-value-store.ts';
import { MemoryProcess } from '../doubles/memory-process.ts';

const READER = new URL('../../dist/bin/reader-thread.js', import.meta.url);
const CACHE_BYTES = 16 * 1024;
const keyOf = (i: number) => Buffer.of(i % 256, i >> 8, i >> 16);
/** The scan of a filter reaches these keys last. */
const ABSENT = Array.from({ length: 100 }, (_, i) => Buffer.from(`\xfe absent ${i}`, 'latin1'));

const descriptorCount = (path: string) =>
  readdirSync('/proc/self/fd')
    .map((fd) => `/proc/self/fd/${fd}`)
    .filter((link) => existsSync(link) && readlinkSync(link).startsWith(path)).length;

describe('a store that exceeds its cache', () => {
  let directory: string;
  let store;
  let values: Buffer[];
  let spareBytes: number;

  async function open(writeBufferBytes = 64 * 1024): Promise<void> {
    const sizes = { cacheBytes: CACHE_BYTES, writeBufferBytes, readerScript: READER, spareBytes: () => spareBytes };
    const platform = { disk: nodeDisk, process: new MemoryProcess(), log: silentLogger };
    ({ store } = await openPlatformStore({ directory, ...platform, ...sizes }));
  }

  async function add(count: number, bytes = 1_000): Promise<void> {
    const batch = store.batch();
    for (let i = 0; i < count; i++) batch.put(keyOf(values.push(randomBytes(bytes)) - 1), values.at(-1));
    await writeBatch(batch);
  }

  const isFiltered = () => ABSENT.filter((key) => store.mayHave(key)).length < 20;
  const lostCount = () => values.filter((value, i) => store.getSync(keyOf(i))?.equals(value) !== true).length;

  async function untilAdapted(): Promise<void> {
    // The store looks at its size after a write.
    while (!store.hasSlowReads || !isFiltered()) await add(0).then(() => setImmediate());
  }

  async function grow(): Promise<void> {
    for (let i = 0; i < 10; i++) await add(100);
    await untilAdapted();
  }

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'kahuna-large-'));
    values = [];
    spareBytes = Number.POSITIVE_INFINITY;
    await open();
  });

  afterEach(async () => {
    await store.close();
    rmSync(directory, { recursive: true, force: true });
  });

  it('keeps more tables open than LevelDB maps into memory, in proportion to its cache', async () => {
    const [path, value] = [join(directory, 'tables'), Buffer.alloc(64 * 1024)];
    const database = createDatabase(path, { cacheSize: 1024 * 1024, writeBufferSize: value.length });
    // Each of these ascending records becomes a table.
    for (let i = 0; i < 1_150; i++) await database.put(Buffer.of(i >> 8, i), value);
    // This waits for the last table.
    await database.compactRange(Buffer.of(0xff), Buffer.of(0xff));
    const count = descriptorCount(path);
    await database.close();
    assert.ok(count > 32 && count < 96, `${count} files are open`);
  });

  it('prefetches on other threads, and ends the prefetches when it is closed', async () => {
    await grow();
    store.getSync = () => assert.fail('a read blocks');
    let endedCount = 0;
    const reads = values.map((_, i) => store.prefetch([keyOf(i)]).then(() => endedCount++));
    await Promise.race(reads);
    assert.ok(endedCount < values.length);
    await store.close();
    await Promise.all([...reads, store.prefetch(ABSENT)]);
  });

  it('reads a single key before the earlier bulk reads have ended', async () => {
    await grow();
    const ended = [];
    const calls = [ABSENT, ABSENT, ABSENT, ABSENT].map((keys) => [...keys, ...keys, ...keys]);
    await Promise.all([...calls, [keyOf(0)]].map((keys) => store.prefetch(keys).then(() => ended.push(keys.length))));
    assert.deepEqual(ended, [1, 300, 300, 300, 300]);
  });

  it('starts further reader threads one at a time, and only while reads wait', async () => {
    const workers = [];
    const noteWorker = (worker) => workers.push(worker);
    process.on('worker', noteWorker);
    const readers = new ReaderThreads({ script: READER, directory, threadCountMax: 3, log: silentLogger });
    try {
      while (!readers.isReady) await setImmediate();
      await readers.prefetch([keyOf(0)]);
      const counts = [workers.length];
      const burst = () => Promise.all(Array.from({ length: 200 }, (_, i) => readers.prefetch([keyOf(i)])));
      const first = burst();
      await setImmediate();
      counts.push(workers.length);
      await first;
      while (workers.length < 3) await burst();
      assert.deepEqual(counts, [1, 2]);
    } finally {
      process.off('worker', noteWorker);
      await readers.close();
    }
  });

  it('finds each key that was written before, during or after the scan of its filter', async () => {
    await grow();
    await store.close();
    await open();
    assert.equal(lostCount(), 0);
    await add(100);
    await untilAdapted();
    await add(100);
    assert.equal(lostCount(), 0);
  });

  it('finds the keys of a batch that is older than its filter', async () => {
    const early = store.batch();
    early.put(Buffer.from('early'), Buffer.from('v'));
    await grow();
    await writeBatch(early);
    assert.equal(String(store.getSync(Buffer.from('early'))), 'v');
    await untilAdapted();
    assert.equal(String(store.getSync(Buffer.from('early'))), 'v');
  });

  it('replaces a filter that is full of deleted keys', async () => {
    await grow();
    const batch = store.batch();
    for (let i = 0; i < 4 * CACHE_BYTES; i++) {
      batch.put(Buffer.from(`gone ${i}`), Buffer.of());
      batch.delete(Buffer.from(`gone ${i}`));
    }
    assert.ok(!isFiltered());
    await writeBatch(batch);
    await grow();
    assert.equal(lostCount(), 0);
  });

  it('uses the part of a filter that is scanned, and keeps a filter that is full of live keys', async () => {
    await add(512, 1);
    const answers = new Set();
    const iterator = (range) => {
      answers.add([0, 200].map((byte) => filter.mayHave(Buffer.of(byte, 9, 9, 9))).join());
      assert.ok(values.every((_, i) => filter.mayHave(keyOf(i))));
      return store.iterator(range);
    };
    const filter = new KeyFilter({ iterator }, 4_096);
    while (filter.mayHave(Buffer.of(254, 9, 9, 9))) await setImmediate();
    assert.deepEqual([...answers], ['true,true', 'false,true', 'false,false']);
    for (let i = 0; i < 8_000; i++) filter.add(keyOf(i));
    assert.equal(filter.needsRebuild, false);
    for (let i = 0; i < 4_000; i++) filter.noteDeletion();
    assert.equal(filter.needsRebuild, true);
  });

  it('replaces a saturated filter, although it cannot count twice as many keys as it has scanned', async () => {
    await add(4_000, 1);
    const filter = new KeyFilter(store, 1_024);
    while (ABSENT.every((key) => filter.mayHave(key))) await setImmediate();
    for (let i = 4_000; i < 100_000; i++) filter.add(keyOf(i));
    for (let i = 0; i < 3_000; i++) filter.noteDeletion();
    assert.equal(filter.needsRebuild, false);
    for (let i = 0; i < 2_000; i++) filter.noteDeletion();
    assert.equal(filter.needsRebuild, true);
  });

  it('leaves the database to others when it is closed', async () => {
    await grow();
    await store.close();
    const other = new Level(directory);
    await other.open();
    await other.close();
  });

  it('holds its first write-ahead file before LevelDB removes it', async function () {
    if (!existsSync('/proc/self/fd')) this.skip();
    await store.close();
    await open(2 * BYTES_PER_SYNC);
    const name = readdirSync(directory).find((one) => one.endsWith('.log'));
    await add(1, BYTES_PER_SYNC);
    const isHeld = () => descriptorCount(join(directory, name)) === 2;
    await waitFor({ what: 'a second descriptor', timeoutMs: 10_000, everyMs: 20 }, isHeld);
  });

  it('holds no more tables than fit into the spare disk space', async function () {
    if (!existsSync('/proc/self/fd')) this.skip();
    await grow();
    for (const digit of [1, 2, 3]) writeFileSync(join(directory, `99999${digit}.ldb`), 'table');
    for (const count of [3, 1, 0]) {
      spareBytes = (count + 0.5) * TABLE_BYTES;
      const isHeld = () => descriptorCount(join(directory, '99999')) === count;
      await waitFor({ what: `${count} held tables`, timeoutMs: 10_000, everyMs: 20 }, isHeld);
    }
  });

  it('frees a removed table only after its removal has returned', async function () {
    if (!existsSync('/proc/self/fd')) this.skip();
    const path = join(directory, '999999.ldb');
    const isOpen = () => descriptorCount(path) > 0;
    const files = new HeldFiles(directory, 1, () => spareBytes);
    writeFileSync(path, 'table');
    await files.update(['1.ldb', '999999.ldb']);
    rmSync(path);
    const wasOpen = isOpen();
    await files.update([]);
    const states = [wasOpen, isOpen()];
    await files.close();
    assert.deepEqual(states, [true, false]);
  });

  it('finds a new write-ahead file while the files of an earlier listing are still being freed', async () => {
    const listing = new FileListing(directory, () => new Promise(() => undefined));
    try {
      for (const name of ['999998.log', '999999.log']) {
        writeFileSync(join(directory, name), '');
        await waitFor({ what: name, timeoutMs: 10_000, everyMs: 20 }, () => listing.writeAheadNames.includes(name));
      }
    } finally {
      await listing.close();
    }
  });
});
