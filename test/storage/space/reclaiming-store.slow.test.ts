/** The space of deleted records comes back from the real LevelDB. Only the timers are virtual. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SLOT_COUNT } from '../../../src/base/ids.ts';
import { TABLE_PADDING } from '../../../src/node/leveldb/table-padding.ts';
import { nodeDisk } from '../../../src/node/platform/platform-disk.ts';
import { openPlatformStore } from '../../../src/node/platform/platform-store.ts';
import { type KeyValueStore, type StoreRange, writeBatch } from '../../../src/storage/data/key-value-store.ts';
import { allRecords, encodeRecordKey, namespaceOfRecord } from '../../../src/storage/data/keys.ts';
import { sealRecord } from '../../../src/storage/data/records.ts';
import { ReclaimingStore } from '../../../src/storage/space/reclaiming-store.ts';
import { tellingLogger } from '../../doubles/telling-logger.ts';
import { VirtualTime } from '../../doubles/virtual-time.ts';
import { applied, Node } from '../data/support.ts';

const MB = 1024 * 1024;
const VALUE_BYTES = 4_000;
const COUNT = 6_000;
const TIMEOUT_MS = 60_000;

const spread = (i: number): Uint8Array => encodeRecordKey((i * 7919) % SLOT_COUNT, 0, `key:${i}`);
const short = (i: number): Uint8Array => encodeRecordKey(i, 1, 'key');
const isShort = (key: Uint8Array): boolean => namespaceOfRecord(key) === 1;

describe('a reclaiming store', () => {
  let directory: string;
  let time: VirtualTime;
  let store: KeyValueStore;
  /** Sizes of the ranges that were compacted. */
  let compacted: number[];
  let readCount: number;
  let iteratorCount = 0;
  let deadBytes: number;
  let space;

  /** Each range appears to hold `deadBytes` of deleted records, so that a test need not write that much. */
  async function open(deadAtStartBytes = 0): Promise<void> {
    deadBytes = deadAtStartBytes;
    const log = tellingLogger((level, event) => {
      assert.notEqual(level, 'warn', event);
    });
    const process = { machineBootId: '', fatal: (_: string, message: string): never => assert.fail(message) };
    const { store: inner } = await openPlatformStore({
      directory,
      disk: nodeDisk,
      process,
      log,
      writeBufferBytes: 4 * MB,
    });
    const approximateSize = inner.approximateSize.bind(inner);
    inner.approximateSize = async (range: StoreRange) => deadBytes + (await approximateSize(range));
    const getSync = inner.getSync.bind(inner);
    inner.getSync = (key) => {
      readCount++;
      return getSync(key);
    };
    const iterator = inner.iterator.bind(inner);
    inner.iterator = (options) => {
      iteratorCount++;
      return iterator(options);
    };
    const compactRange = inner.compactRange.bind(inner);
    inner.compactRange = async (range: StoreRange) => {
      // The range behind all records is compacted only to delete obsolete files.
      if (Buffer.compare(range.start, allRecords().end) < 0) compacted.push(await inner.approximateSize(range));
      await compactRange(range);
    };
    space = {
      level: 'ok',
      isTight: false,
      storeBytes: 0,
      beforeWrite: () => undefined,
      beforeCompaction: () => undefined,
      mayCompact: () => true,
    };
    store = new ReclaimingStore({ store: inner, space, platform: { clock: time, timers: time }, log, isShort });
  }

  async function write(count: number, keyOf: (i: number) => Uint8Array, how: 'put' | 'delete'): Promise<void> {
    for (let from = 0; from < count; from += 500) {
      const batch = store.batch();
      for (let i = from; i < Math.min(count, from + 500); i++) {
        if (how === 'put') batch.put(keyOf(i), randomBytes(VALUE_BYTES));
        else batch.delete(keyOf(i));
      }
      await writeBatch(batch);
    }
  }

  function fileBytes(): number {
    const sizes = readdirSync(directory).map(
      (name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0,
    );
    return sizes.reduce((sum, size) => sum + size, 0);
  }

  /** LevelDB works in real time. */
  async function until(condition: () => boolean): Promise<void> {
    const deadlineMs = Date.now() + TIMEOUT_MS;
    while (!condition()) {
      assert.ok(Date.now() < deadlineMs, `${fileBytes()} bytes stay`);
      await time.pass(1_000);
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }

  /** Lets the compactor run so many rounds: each one ends by setting the only timer. */
  async function passRounds(count: number): Promise<void> {
    const endMs = time.monotonicMs() + count * 10_000;
    while (time.monotonicMs() < endMs) {
      await time.pass(500);
      while (time.size === 0) await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'kahuna-reclaim-'));
    time = new VirtualTime();
    compacted = [];
    readCount = 0;
    await open();
    // The sample after the start must not do the work of the counters.
    await passRounds(2);
  });
  afterEach(async () => {
    await store.close();
    rmSync(directory, { recursive: true, force: true });
  });

  it('frees the space of deleted records, and keeps the others', async () => {
    await write(COUNT, spread, 'put');
    await write(COUNT - 100, spread, 'delete');
    assert.ok(fileBytes() > 20 * MB);
    await until(() => fileBytes() < 2 * MB);
    for (let i = COUNT - 100; i < COUNT; i++) assert.equal(store.getSync(spread(i))?.length, VALUE_BYTES);
  });

  it('frees the space of keys that are deleted one by one, and reads few of them', async () => {
    await write(COUNT, spread, 'put');
    // These absent keys have no size, which must be forgotten.
    await write(20 * COUNT, () => spread(COUNT), 'delete');
    await passRounds(3);
    readCount = 0;
    for (let i = 0; i < COUNT; i++) await write(1, () => spread(i), 'delete');
    assert.ok(readCount < COUNT / 100, `${readCount} reads`);
    await until(() => fileBytes() < 2 * MB);
  });

  for (const [reader, openReader] of [
    ['an iterator', () => store.iterator(allRecords())],
    ['a snapshot', () => store.snapshot(allRecords())],
    [
      'an iterator of a snapshot',
      () => {
        const snapshot = store.snapshot(allRecords());
        const iterator = snapshot.iterator(allRecords());
        snapshot.close();
        return iterator;
      },
    ],
  ]) {
    it(`frees the tables that ${reader} has kept, although a full disk gets no more writes`, async () => {
      await write(COUNT, spread, 'put');
      await store.compactRange(allRecords());
      await passRounds(3);
      const opened = openReader();
      await write(COUNT, spread, 'put');
      await store.compactRange(allRecords());
      Object.assign(space, { level: 'critical', isTight: true });
      await opened.close();
      assert.ok(fileBytes() > 2 * COUNT * VALUE_BYTES);
      await until(() => fileBytes() < 1.1 * COUNT * VALUE_BYTES);
    });
  }

  it('asks for no space while a snapshot still keeps the tables of its closed iterator', async () => {
    const snapshot = store.snapshot(allRecords());
    await write(COUNT, spread, 'put');
    await passRounds(3);
    let askedCount = 0;
    Object.assign(space, { level: 'critical', isTight: true, mayCompact: () => ++askedCount > 0 });
    await snapshot.iterator(allRecords()).close();
    await passRounds(3);
    snapshot.close();
    assert.equal(askedCount, 0);
  });

  it('asks for no space, which could cost the ballast, while a full disk is only read', async () => {
    await write(COUNT, spread, 'put');
    await passRounds(3);
    let askedCount = 0;
    Object.assign(space, { level: 'critical', isTight: true, mayCompact: () => ++askedCount > 0 });
    const iterator = store.iterator(allRecords());
    await passRounds(1);
    await iterator.close();
    await passRounds(2);
    assert.equal(askedCount, 0);
  });

  it('compacts only if the live records fit, although the deleted ones were larger than all tables', async () => {
    const batch = store.batch();
    for (let i = 0; i < COUNT; i++)
      batch.put(spread(i), i % 4 === 0 ? randomBytes(VALUE_BYTES) : Buffer.alloc(VALUE_BYTES));
    await writeBatch(batch);
    await store.compactRange(allRecords());
    compacted = [];
    const room = { freeBytes: 2 * MB, ballastBytes: MB, mayCompact: (liveBytes: number) => liveBytes < 3 * MB };
    Object.assign(space, { level: 'critical', isTight: true, ...room });
    await write(COUNT, (i) => spread(i % 4 === 0 ? COUNT : i), 'delete');
    await passRounds(1);
    iteratorCount = 0;
    for (let i = 0; i < 20; i++) {
      await write(1, () => spread(COUNT), 'delete');
      space.freeBytes++;
      await passRounds(0.1);
    }
    assert.ok(iteratorCount <= 2, `the records were counted ${iteratorCount} times in 20 s of deletions`);
    await passRounds(3);
    iteratorCount = 0;
    await passRounds(2);
    assert.equal(iteratorCount, 0, 'the records are not counted again without deletions');
    assert.deepEqual(compacted, []);
    await write(COUNT - 400, spread, 'delete');
    await until(() => fileBytes() < 2 * MB);
  });

  it('frees the padding of an installation, and asks for none on a tight disk', async () => {
    const data = await new Node(1).open({ store, disk: nodeDisk, directory });
    const install = await data.beginInstall(1, [allRecords()], 0);
    const value = Buffer.alloc(TABLE_PADDING.intervalBytes / 4);
    for (let i = 0; i < 12; i++) await install.write([{ key: spread(i), sealed: sealRecord(spread(i), 1, value) }]);
    await store.compactRange(allRecords());
    const paddedBytes = fileBytes();
    await install.finish(applied(1));
    await until(() => fileBytes() < paddedBytes - 5 * MB);
    space.isTight = true;
    assert.equal(store.tablePadding, undefined);
  });

  it('waits while deletions go on', async () => {
    await write(COUNT, spread, 'put');
    await write(COUNT, spread, 'delete');
    for (let i = 0; i < 50; i++) {
      await write(1, spread, 'delete');
      await passRounds(1 / 20);
    }
    assert.deepEqual(compacted, []);
    await until(() => fileBytes() < 2 * MB);
  });

  it('frees the space of a cleared range', async () => {
    await write(COUNT, spread, 'put');
    await store.clear(allRecords());
    await until(() => fileBytes() < 5 * MB);
  });

  it('finds what was deleted before a restart', async () => {
    await write(COUNT, spread, 'put');
    await write(COUNT, spread, 'delete');
    await store.close();
    await open();
    await until(() => fileBytes() < 5 * MB);
  });

  it('frees a large amount while deletions go on, also after a restart', async () => {
    await store.close();
    await open(2 * MB);
    for (let i = 0; i < 50; i++) {
      await write(1, spread, 'delete');
      await passRounds(1 / 20);
    }
    assert.notDeepEqual(compacted, []);
  });

  it('leaves the records that are declared short to LevelDB', async () => {
    await write(COUNT, short, 'put');
    await write(COUNT, short, 'delete');
    await passRounds(3);
    assert.deepEqual(compacted, []);
  });

  it('compacts for a small share of a large store only if the disk is low', async () => {
    deadBytes = 60 * MB;
    const batch = store.batch();
    for (let slot = 0; slot < SLOT_COUNT; slot += 64) batch.delete(encodeRecordKey(slot, 0, 'k'), 1.5 * MB);
    await writeBatch(batch);
    await passRounds(3);
    assert.deepEqual(compacted, []);
    Object.assign(space, { level: 'low', isTight: true });
    await until(() => compacted.length > 0);
  });

  it('does not count the deletions of records that are said to be absent', async () => {
    await write(COUNT, spread, 'put');
    const batch = store.batch();
    for (let i = 0; i < COUNT; i++) batch.delete(spread(i), 0);
    await writeBatch(batch);
    await passRounds(3);
    assert.deepEqual(compacted, []);
  });

  it('compacts nothing for a few deletions', async () => {
    await write(COUNT, spread, 'put');
    await write(COUNT / 20, spread, 'delete');
    await store.close();
    await open();
    await write(COUNT / 10, spread, 'delete');
    await passRounds(3);
    assert.deepEqual(compacted, []);
  });

  it('divides a large range, also within one slot', async () => {
    const inOneSlot = (i: number): Uint8Array => encodeRecordKey(7, 0, `{tag}:${i}`);
    await write(4 * COUNT, inOneSlot, 'put');
    await write(4 * COUNT, inOneSlot, 'delete');
    await until(() => fileBytes() < 5 * MB);
    assert.ok(Math.max(...compacted) <= 64 * MB && Math.max(...compacted) > 16 * MB, compacted.join());
  });
});
