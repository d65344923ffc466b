/** Secondary indexes lack no entry, whatever happens to the store, and their size follows that of the records. */
import { strict as assert } from 'node:assert';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { atOnce } from '../../../src/base/in-steps.ts';
import * as fc from 'fast-check';
import { nodeDisk } from '../../../src/node/platform/platform-disk.ts';
import { silentLogger } from '../../../src/base/log.ts';
import { openPlatformStore } from '../../../src/node/platform/platform-store.ts';
import { Batch } from '../../../src/partition/evaluate/batch.ts';
import { CHANGE_OPS } from '../../../src/partition/records/changes/entry-changes.ts';
import { NetChanges } from '../../../src/partition/records/changes/net-changes.ts';
import { boundAt, boundsOfPrefix } from '../../../src/storage/data/indexes/bounds.ts';
import { EntryWriter, INDEX_RANGE, partRange, sortKeyAt, viewOf } from '../../../src/storage/data/indexes/format.ts';
import { DATA_FORMAT } from '../../../src/storage/data/metadata.ts';
import { pack, unpack } from '../../../src/storage/data/indexes/packing.ts';
import { sortedOffsets } from '../../../src/storage/data/indexes/sort.ts';
import { type IndexDefinition, type IndexEntry, NO_ENTRY } from '../../../src/storage/data/indexes/types.ts';
import { decodeRecordKey, isWithin, slotRange } from '../../../src/storage/data/keys.ts';
import type { DataStoreOptions } from '../../../src/storage/data/options.ts';
import { SEAL_BYTES } from '../../../src/storage/data/records.ts';
import type { DataStore, RecordChange } from '../../../src/storage/data/types.ts';
import { watchColdReads } from '../../doubles/cold-reads.ts';
import { MemoryProcess } from '../../doubles/memory-process.ts';
import { VirtualTime } from '../../doubles/virtual-time.ts';
import { applied, apply, del, Node, put, SLOT, withSeeds } from './support.ts';

const NAMES: IndexDefinition = { id: 0, isByKey: true, positionOf: () => 0 };
/** The value of a record is its position, or empty. */
const VALUES: IndexDefinition = {
  id: 1,
  isByKey: false,
  positionOf: (_key, sealed) =>
    sealed.length === SEAL_BYTES ? NO_ENTRY : Number(Buffer.from(sealed.subarray(SEAL_BYTES)).toString()),
};
const GROUP = 1;
const SLOTS = { first: SLOT, last: SLOT };
const OLD_FORMAT = { formats: { current: 6, newest: DATA_FORMAT } };

function range(count: number, prefix = 'k'): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`);
}

function nameOf({ key }: IndexEntry): string {
  return decodeRecordKey(key).key;
}

/** The changes in the form in which the applier passes them to the store. */
function asFromLog(changes: readonly RecordChange[]): NetChanges {
  const batch = new Batch();
  for (const { key, sealed, timestamp, replaces } of changes) {
    const { buffer, offset } =
      sealed === null
        ? batch.delete(key.length, timestamp, replaces)
        : batch.put(key.length, sealed.length, timestamp, replaces, CHANGE_OPS.put);
    buffer.set([...key, ...(sealed ?? [])], offset);
  }
  const net = new NetChanges();
  net.add(batch.encode());
  return net;
}

/** One group, its log, and the records that it should have. */
class Bench {
  readonly node: Node;
  readonly model = new Map<string, { readonly value: string; readonly timestamp: number }>();
  readonly log: (readonly RecordChange[])[] = [];
  time = new VirtualTime();
  data!: DataStore;
  checkpoint = 0;
  hasSpace = true;
  readCount = 0;
  recordReadCount = 0;
  #timestamp = 0;

  constructor(seed = 1) {
    this.node = new Node(seed, { rotationBytes: 3_000 });
  }

  async open(options: Partial<DataStoreOptions> = {}): Promise<this> {
    // The timers of an earlier process never fire.
    this.time = new VirtualTime();
    const store = options.store ?? this.node.device.open();
    const getSync = store.getSync.bind(store);
    store.getSync = (key) => {
      this.readCount++;
      if (!isWithin(key, INDEX_RANGE)) this.recordReadCount++;
      return getSync(key);
    };
    const definitions = [NAMES, VALUES];
    this.data = await this.node.open({
      store,
      indexes: { definitions, timers: this.time, journalBytesMax: 8_192, hasSpace: () => this.hasSpace },
      eventLoop: { clock: this.time, timers: this.time },
      chunkBytes: 60,
      checkpoints: new Map([[GROUP, { index: this.checkpoint }]]),
      ...options,
    });
    return this;
  }

  /** One transaction. Null deletes a key. */
  changes(writes: readonly (readonly [name: string, value: string | null])[]): RecordChange[] {
    const timestamp = ++this.#timestamp;
    return writes.flatMap(([name, value]) => {
      const replaces = this.model.get(name)?.timestamp ?? 0;
      if (value === null) return this.model.delete(name) ? [del(name, timestamp, replaces)] : [];
      this.model.set(name, { value, timestamp });
      return [put(name, value, timestamp, replaces)];
    });
  }

  async write(names: readonly string[], value: string | null = ''): Promise<void> {
    for (let at = 0; at < names.length; at += 50) {
      this.log.push(this.changes(names.slice(at, at + 50).map((name) => [name, value])));
      await this.applyEntry(this.log.length);
    }
  }

  applyEntry(index: number, isLong = false): Promise<void> {
    const changes = this.log[index - 1] ?? [];
    if (!isLong) return apply(this.data, GROUP, asFromLog(changes), index);
    const long = { index, pieces: changes.map((one) => [one]).values(), timestampMax: this.#timestamp };
    return new Promise((resolve) => this.data.applyLong(GROUP, long, () => applied(index), resolve));
  }

  async takeCheckpoint(): Promise<void> {
    await this.data.sync();
    this.checkpoint = this.log.length;
  }

  async crash(kind: 'process' | 'machine' | 'machine-rotation'): Promise<void> {
    if (kind === 'process') this.node.device.crash(kind);
    else this.node.crashMachine(kind);
    await this.open(OLD_FORMAT);
    const from = this.data.isSameBoot ? (this.data.recovered.get(GROUP)?.index ?? 0) : this.checkpoint;
    await this.data.reindex(this.log.slice(this.checkpoint, from).flat());
    for (let index = from + 1; index <= this.log.length; index++) await this.applyEntry(index);
  }

  get isComplete(): boolean {
    return [NAMES, VALUES].every((index) => this.data.indexes.isComplete(index, SLOTS));
  }

  entries(index: IndexDefinition, visitsMax = 1e9, prefix = ''): IndexEntry[] {
    const { start, end } = index.isByKey ? boundsOfPrefix(0, prefix) : { start: boundAt(0), end: boundAt(2 ** 53) };
    const entries: IndexEntry[] = [];
    for (let next: Uint8Array | null = start; next !== null;) {
      const page = this.data.indexes.read(index, { start: next, end, visitsMax });
      assert(page !== null, 'the index is complete');
      entries.push(...page.entries);
      ({ next } = page);
    }
    return entries;
  }

  names(prefix = ''): string[] {
    return this.entries(NAMES, 1e9, prefix).map(nameOf);
  }

  assertComplete(visitsMax = 1e9): void {
    const names = this.entries(NAMES, visitsMax).map(nameOf);
    assert.deepEqual(names, [...new Set(names)].sort());
    const descending: string[] = [];
    const bounds = boundsOfPrefix(0, 'k1');
    for (let { end } = bounds; end !== null;) {
      const { entries, next } = this.data.indexes.read(NAMES, { ...bounds, end, visitsMax, isReverse: true });
      descending.push(...entries.map(nameOf));
      end = next && Buffer.concat([next, Buffer.of(0)]);
    }
    assert.deepEqual(descending.reverse(), this.names('k1'));
    const positions = this.entries(VALUES, visitsMax).map((entry) => `${entry.position} ${nameOf(entry)}`);
    const found = new Set([...names, ...positions]);
    for (const [name, { value }] of this.model) {
      assert(found.has(name), `${name} is in the index of names`);
      assert(value === '' || found.has(`${value} ${name}`), `${name} is at position ${value}`);
    }
  }

  get indexBytes(): number {
    return this.node.device.volume(INDEX_RANGE).bytes;
  }
}

describe('secondary indexes', () => {
  it('lack no entry through writes, merges, an upgrade, crashes and replays', async () => {
    await withSeeds(1, 15, async (seed) => {
      const bench = await new Bench(seed).open(OLD_FORMAT);
      const { random } = bench.node;
      const names = range(random.pick([4, 40, 400]));
      const upgradeAt = random.u32() % 40;
      for (let step = 0; step < 150; step++) {
        if (step === upgradeAt) await bench.data.markFormat(7);
        const valueOf = (): string | null => random.pick([null, '', String(random.u32() % 50)]);
        bench.log.push(bench.changes(range(random.u32() % 30).map(() => [random.pick(names), valueOf()])));
        const applying = bench.applyEntry(bench.log.length, random.chance(0.2));
        // Background work runs beside the batch, and a crash may interrupt both.
        if (random.chance(0.3)) void bench.time.pass(1_000);
        if (random.chance(0.06)) {
          for (let turns = random.u32() % 200; turns > 0; turns--) await Promise.resolve();
          await bench.crash(random.pick(['process', 'machine', 'machine-rotation'] as const));
        } else await applying;
        if (random.chance(0.2)) await bench.time.pass(1_000);
        if (random.chance(0.1)) await bench.takeCheckpoint();
        if (bench.isComplete && random.chance(0.3)) bench.assertComplete(random.pick([40, 1e9]));
      }
      await bench.time.until(() => bench.isComplete);
      bench.assertComplete();
    });
  });

  it('read no cold block or record without a prefetch, for queries or for their upkeep', async () => {
    const bench = await new Bench().open();
    await bench.write(range(3_000), '5');
    await bench.takeCheckpoint();
    bench.node.device.crash('process');
    const store = bench.node.device.open();
    await bench.open({ store });
    const cold = watchColdReads(bench.node.device, store);
    for (const [prefix, visitsMax, count] of [
      ['k29', 1e9, 111],
      ['k1', 50, 50],
    ] as const) {
      const query = { ...boundsOfPrefix(0, prefix), visitsMax };
      for (let fetching; fetching !== null; await fetching) fetching = bench.data.indexes.prefetch(NAMES, query);
      assert.equal(bench.data.indexes.read(NAMES, query).entries.length, count);
    }
    await bench.time.pass(10_000);
    assert.deepEqual([cold.blockingCount, bench.recordReadCount > 32], [0, true]);
  });

  it('are not written before their data format, and are then built in stages that survive a restart', async () => {
    const bench = await new Bench().open(OLD_FORMAT);
    await bench.write(range(3_000), '5');
    await bench.time.pass(5_000);
    assert.deepEqual([bench.indexBytes, bench.isComplete], [0, false]);
    await bench.data.markFormat(7);
    await bench.time.pass(1_025);
    // A full disk ends the stage after three steps.
    bench.hasSpace = false;
    await bench.time.pass(5_000);
    assert.equal(bench.isComplete, false);
    bench.hasSpace = true;
    await bench.crash('process');
    await bench.time.pass(1_025);
    bench.assertComplete();
  });

  it('by key write nothing for an overwritten record, and one value at a sync for all new ones', async () => {
    const bench = await new Bench().open();
    const { records } = bench.node.device.volume(INDEX_RANGE);
    await bench.write(range(30));
    await bench.write(range(60));
    assert.equal(bench.node.device.volume(INDEX_RANGE).records, records);
    await bench.takeCheckpoint();
    await bench.write(range(60));
    await bench.takeCheckpoint();
    assert.equal(bench.node.device.volume(INDEX_RANGE).records, records + 1);
  });

  it('write less than half as many bytes as the new records that they list', async () => {
    const store = new Node(1).device.open();
    const begin = store.batch.bind(store);
    const written = { index: 0, records: 0 };
    store.batch = () => {
      const batch = begin();
      const put = batch.put.bind(batch);
      batch.put = (key, value) => {
        written[isWithin(key, INDEX_RANGE) ? 'index' : 'records'] += key.length + value.length;
        put(key, value);
      };
      return batch;
    };
    const indexes = { definitions: [NAMES], timers: new VirtualTime(), journalBytesMax: 256 * 1024 };
    const bench = await new Bench().open({ store, indexes });
    await bench.write(range(12_000).map(() => `key:${String(bench.node.random.u32()).padStart(12, '0')}`));
    await bench.takeCheckpoint();
    assert(written.index > 0 && written.index < written.records / 2, JSON.stringify(written));
  });

  for (const [what, count] of [
    ['piece', 1_200],
    ['run', 5_000],
  ] as const) {
    it(`write a ${what} in slices, and lose no entry that arrives between them`, async () => {
      const timers = new VirtualTime();
      const eventLoop = { clock: { monotonicMs: () => 0, wallMs: () => 0, isPauseDue: () => true }, timers };
      const indexes = { definitions: [NAMES], timers, journalBytesMax: 256 * 1024 };
      const bench = await new Bench().open({ eventLoop, indexes });
      await bench.write(range(count));
      for (const prefix of ['first', 'second']) {
        const { length } = bench.log;
        void bench.data.sync().then(() => (bench.checkpoint = length));
        while (bench.checkpoint < length) {
          await bench.write([`${prefix}${bench.log.length}`]);
          await timers.pass(1);
        }
      }
      assert(bench.names('first').length > 2, 'the sync has rested');
      await bench.crash('machine');
      assert.deepEqual(bench.names(''), [...bench.model.keys()].sort());
    });
  }

  it('find a prefix with a few reads, after a restart too', async () => {
    const bench = await new Bench().open();
    await bench.write(range(20_000));
    await bench.time.pass(5_000);
    await bench.takeCheckpoint();
    await bench.crash('process');
    bench.readCount = 0;
    assert.deepEqual(bench.names('k1234'), ['k1234', ...range(10, 'k1234')]);
    assert(bench.readCount < 150, `${bench.readCount} reads`);
  });

  it('omit other slots, and entries up to a timestamp', async () => {
    const bench = await new Bench().open();
    await bench.write(range(1_000));
    await bench.write(['new']);
    const query = { ...boundsOfPrefix(0, ''), visitsMax: 500 };
    assert.deepEqual(bench.data.indexes.read(NAMES, { ...query, deadUpTo: 20 })?.entries.map(nameOf), ['new']);
    assert.deepEqual(bench.data.indexes.read(NAMES, { ...query, slots: { first: 0, last: SLOT - 1 } })?.entries, []);
  });

  it('have the records of an installed snapshot', async () => {
    const bench = await new Bench().open();
    await bench.write(['old']);
    bench.model.clear();
    const install = await bench.data.beginInstall(GROUP, [slotRange(SLOT, SLOT)], 0);
    const changes = bench.changes(range(500).map((name) => [name, '9']));
    await install.write(changes.map(({ key, sealed }) => ({ key, sealed: sealed ?? Buffer.of() })));
    await install.finish(applied(5));
    bench.assertComplete();
  });

  const emptyings: Record<string, (bench: Bench) => Promise<void>> = {
    'deleted records': (bench) => bench.write(range(3_000), null),
    'a removed group': (bench) => bench.data.removeGroup(GROUP, [slotRange(SLOT, SLOT)]),
  };
  for (const [what, empty] of Object.entries(emptyings)) {
    it(`give back the space of ${what}, and then come to rest`, async () => {
      const bench = await new Bench().open();
      await bench.write(range(3_000), '1');
      await bench.time.pass(5_000);
      await empty(bench);
      await bench.time.pass(10_000);
      assert(bench.indexBytes < 500, `${bench.indexBytes} bytes`);
      assert.equal(bench.time.size, 0);
    });
  }

  it('by key drop deleted records without reading the others', async () => {
    const bench = await new Bench().open();
    await bench.write(range(3_000));
    // The deletions are just too few to cause a merge by themselves.
    await bench.write(range(980), null);
    await bench.time.pass(5_000);
    assert.ok(bench.recordReadCount < 200, `${bench.recordReadCount} reads`);
    bench.assertComplete();
  });

  it('with positions drop short-lived records without reading them, and keep one that comes back', async () => {
    const bench = await new Bench().open();
    for (const [i, name] of range(1_000).entries()) {
      await bench.write([name], String(i));
      await bench.write([name], null);
    }
    await bench.write(['k999'], '999');
    await bench.time.pass(5_000);
    assert.deepEqual(bench.entries(VALUES).map(nameOf), ['k999']);
    assert.ok(bench.recordReadCount < 100, `${bench.recordReadCount} reads`);
  });

  it('read the blocks of a merge as ranges', async () => {
    const timers = new VirtualTime();
    const bench = await new Bench().open({ indexes: { definitions: [NAMES], timers, journalBytesMax: 1024 * 1024 } });
    for (const value of ['', null]) {
      await bench.write(range(40_000), value);
      [bench.readCount, bench.recordReadCount] = [0, 0];
      await timers.pass(5_000);
    }
    assert.ok(bench.indexBytes < 500, `${bench.indexBytes} bytes`);
    const blockReadCount = bench.readCount - bench.recordReadCount;
    assert.ok(blockReadCount < 100, `${blockReadCount} reads`);
  });

  it('get no entry for a record that one batch creates and deletes', async () => {
    const bench = await new Bench().open();
    const revision = () => bench.data.indexes.read(NAMES, { ...boundsOfPrefix(0, ''), visitsMax: 1 })?.revision;
    const before = revision();
    bench.log.push(range(20).flatMap((name) => [...bench.changes([[name, '']]), ...bench.changes([[name, null]])]));
    await bench.applyEntry(1);
    assert.equal(revision(), before);
  });

  it('stay small while positions change behind an entry that stays', async () => {
    const bench = await new Bench().open();
    for (let round = 1; round <= 30; round++) {
      await bench.write([`first${round}`], '0');
      await bench.write(range(300), String(round));
      await bench.time.pass(3_000);
    }
    assert(bench.entries(VALUES).length < 3 * 300, `${bench.entries(VALUES).length} entries`);
  });

  it('list only the last position that a record has in a batch', async () => {
    const bench = await new Bench().open();
    bench.log.push(range(40, '').flatMap((position) => bench.changes([['hot', position]])));
    await bench.applyEntry(1);
    assert.equal(bench.entries(VALUES).length, 1);
    bench.assertComplete();
  });

  it('drop the obsolete front of an index with positions', async () => {
    const bench = await new Bench().open();
    await bench.write(range(2_000, 'late'), '2');
    await bench.write(range(200, 'early'), '1');
    await bench.time.pass(5_000);
    await bench.write(range(200, 'early'), null);
    await bench.time.pass(1_000);
    assert.equal(bench.entries(VALUES).length, 2_000);
  });

  it('read a record once to drop the entries of all its earlier positions', async () => {
    const bench = await new Bench().open();
    await bench.write(['first'], '0');
    for (let position = 1; position <= 100; position++) await bench.write(range(50), String(position));
    await bench.time.pass(5_000);
    assert.ok(bench.recordReadCount < 500, `${bench.recordReadCount} reads for 5,000 entries`);
    assert.ok(bench.entries(VALUES).length < 500);
    bench.assertComplete();
  });

  it('delete the blocks of an interrupted merge after a restart', async () => {
    const bench = await new Bench().open();
    await bench.write(range(1_000));
    await bench.time.pass(5_000);
    const orphan = Buffer.concat([partRange('block', NAMES.id).start, Buffer.alloc(10, 1)]);
    bench.node.device.add(orphan, Buffer.of(1));
    await bench.crash('process');
    await bench.time.pass(1_000);
    assert.equal(bench.node.device.has(orphan), false);
    bench.assertComplete();
  });

  for (const part of ['block', 'run', 'piece', 'progress'] as const) {
    it(`are built again if a ${part} is damaged`, async () => {
      const bench = await new Bench().open();
      await bench.write(range(1_000));
      await bench.time.pass(5_000);
      await bench.write(['last']);
      await bench.takeCheckpoint();
      const { device } = bench.node;
      device.flipBit(device.keys().find((key) => isWithin(key, partRange(part, NAMES.id))) ?? Buffer.of(), 40);
      await bench.crash('process');
      assert.equal(bench.data.indexes.read(NAMES, { ...boundsOfPrefix(0, ''), visitsMax: 1e9 }), null);
      await bench.time.until(() => bench.isComplete);
      bench.assertComplete();
    });
  }

  it('are built again if the store has lost synced data, also for groups that have all their records', async () => {
    const bench = await new Bench().open();
    await bench.write(range(10));
    await bench.takeCheckpoint();
    const { device } = bench.node;
    bench.node.crashMachine('machine');
    for (const key of device.keys().filter((key) => isWithin(key, partRange('piece', NAMES.id)))) device.loseKey(key);
    const lostGroup = [GROUP + 1, { index: 1 }] as const;
    await bench.open({ checkpoints: new Map([[GROUP, { index: bench.checkpoint }], lostGroup]) });
    await bench.time.until(() => bench.isComplete);
    bench.assertComplete();
  });

  for (const isKilled of [false, true]) {
    const also = isKilled ? ', and the next start is cut short' : '';
    it(`are built again if the store has lost nothing but what the last sync wrote${also}`, async () => {
      const bench = await new Bench().open();
      await bench.write(['early']);
      await bench.takeCheckpoint();
      const { device } = bench.node;
      await bench.write(range(10));
      const before = new Map(device.keys().map((key) => [key.toString('hex'), device.read(key)]));
      await bench.takeCheckpoint();
      bench.node.crashMachine('machine');
      for (const key of device.keys()) {
        const value = before.get(key.toString('hex'));
        if (value === undefined) device.loseKey(key);
        else device.overwrite(key, value);
      }
      if (isKilled) {
        const store = Object.assign(device.open(), { clear: () => Promise.reject(new Error('killed')) });
        await assert.rejects(bench.open({ store }), /killed/);
        device.crash('process');
      }
      await bench.open();
      await bench.time.until(() => bench.isComplete);
      bench.assertComplete();
    });
  }

  it('are complete at once after a power cut during the install of a snapshot', async () => {
    const bench = await new Bench().open();
    const other = GROUP + 1;
    await bench.write(range(10));
    await apply(bench.data, other, [], 1);
    await bench.takeCheckpoint();
    await bench.data.beginInstall(other, [slotRange(SLOT + 1, SLOT + 1)], 0);
    bench.node.crashMachine('machine');
    await bench.open({ checkpoints: new Map([GROUP, other].map((group) => [group, { index: 1 }])) });
    assert.equal(bench.isComplete, true);
    bench.assertComplete();
  });

  it('are complete at once after a power cut of a sound disk', async () => {
    const bench = await new Bench().open();
    await bench.write(range(10));
    await bench.takeCheckpoint();
    await bench.crash('machine');
    assert.equal(bench.isComplete, true);
    // These entries reach the indexes from the log, and no further entry is applied before the checkpoint.
    await bench.write(['late']);
    await bench.crash('process');
    await bench.takeCheckpoint();
    await bench.crash('machine');
    assert.equal(bench.isComplete, true);
    bench.assertComplete();
  });

  it('keep their stored bytes', async () => {
    const bench = await new Bench().open();
    await bench.write(['a\0'], '258');
    await bench.write(['b'], '');
    await bench.write(['b'], null);
    await bench.takeCheckpoint();
    const { device } = bench.node;
    const stored = (): string[] =>
      device
        .keys()
        .filter((key) => isWithin(key, INDEX_RANGE))
        .map((key) => `${key.toString('hex')} ${Buffer.from(device.read(key) ?? []).toString('hex')}`);
    assert.deepEqual(stored(), [
      '900200000000000000 5f9ed8703b00000001090001006100ff000100000731070102620007090705030007',
      '900201000000000000 2f3ebdc31c0000000110000100000000000102006100ff0001000007',
      '900300 7000ef824001',
      '900301 476a2d834001',
    ]);
    await bench.write(range(20));
    await bench.time.pass(5_000);
    assert.deepEqual(
      stored().filter((line) => /^9001|^900000\w{12}0{8} /.test(line)),
      [
        '90000000000000000100000000 916ef86a5200000001090001006100ff0001000007310801046b300007300802310007300903300007',
        '900100000000000001 375a5b1a0006150004',
      ],
    );
  });

  it('sort entries as a comparison of their bytes does, and keep the order of equal ones', async () => {
    const name = fc.string({ unit: fc.constantFrom('a', 'b', '\0', '\xff'), maxLength: 6 });
    await fc.assert(
      fc.property(fc.array(name, { maxLength: 300, size: 'max' }), (names) => {
        const writer = new EntryWriter();
        for (const one of names) writer.add(NAMES, put(`shared:${one}`, '', 1), 0);
        const bytes = viewOf(writer.take());
        const sorted = [...atOnce(sortedOffsets(bytes))];
        const expected = sorted.toSorted((a, b) => Buffer.compare(sortKeyAt(bytes, a), sortKeyAt(bytes, b)) || a - b);
        assert.deepEqual([sorted, new Set(sorted).size], [expected, names.length]);
      }),
    );
  });

  it('unpack the entries that they have packed', async () => {
    const part = fc.string({ unit: fc.constantFrom('a', 'b', '\0', 'c'.repeat(120)), maxLength: 6 });
    const timestamp = fc.oneof(fc.nat(70_000), fc.maxSafeNat());
    const change = fc.tuple(part, timestamp, fc.boolean(), fc.constantFrom(NAMES, VALUES), fc.maxSafeNat());
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 30 }), (changes) => {
        const writer = new EntryWriter();
        for (const [name, at, isDeleted, index, position] of changes)
          writer.add(index, isDeleted ? del(name, at, 0) : put(name, '', at), position);
        const entries = writer.take();
        assert.deepEqual(Buffer.from(unpack(atOnce(pack(entries)))), entries);
      }),
    );
  });

  it('are built, merged and opened again in LevelDB', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'kahuna-indexes-'));
    const bench = new Bench();
    const open = async (): Promise<void> => {
      const place = { directory, disk: nodeDisk };
      const { store } = await openPlatformStore({ ...place, process: new MemoryProcess(), log: silentLogger });
      await bench.open({ ...place, ...OLD_FORMAT, store });
    };
    try {
      await open();
      await bench.write(range(2_000), '3');
      await bench.data.markFormat(7);
      await bench.write(range(4_000, 'later'), '4');
      await bench.write(range(1_000), null);
      while (!bench.isComplete) await bench.time.pass(10);
      await bench.takeCheckpoint();
      await bench.data.close();
      await open();
      bench.assertComplete();
      assert.deepEqual(bench.names('k199'), range(10, 'k199'));
    } finally {
      await bench.data.close();
      await rm(directory, { recursive: true });
    }
  });
});
