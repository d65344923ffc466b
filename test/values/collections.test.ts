/** Collections in memory against plain maps, through random changes; and the order in which they are scanned. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { decodeKeyRecord } from '../../src/values/codec.ts';
import { ElementTable, ORDER_END } from '../../src/values/collections/element-table.ts';
import {
  fieldExpiryOf,
  fromStored,
  storedPayload,
  valueOf,
  withFieldExpiry,
} from '../../src/values/collections/field-ttl.ts';
import { fitted, LargeCollection, packAll, unpack } from '../../src/values/collections/large.ts';
import { emptyCollection, pack, SMALL_BYTES_MAX, SMALL_COUNT_MAX } from '../../src/values/collections/packed.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { encodeKeyRecord } from '../support/key-records.ts';

const name = fc.oneof(
  fc.integer({ min: 0, max: 30 }).map(String),
  fc.constantFrom('', '\0', 'x'.repeat(63), 'x'.repeat(64), 'x'.repeat(200), '\xff\x80'),
);
const value = fc.oneof(fc.constant(''), fc.constant('y'.repeat(130)), fc.string({ unit: 'binary-ascii' }));
const time = fc.oneof(fc.integer({ min: 1, max: 20 }), fc.constantFrom(2 ** 32, 2 ** 48 - 1, 2 ** 48, 2 ** 53 - 1));
const payload = fc.oneof(
  { weight: 3, arbitrary: value },
  fc.tuple(value, time).map(([text, ms]) => withFieldExpiry(text, ms)),
);
const changes = fc.array(fc.tuple(name, fc.option(payload, { nil: undefined })), { maxLength: 60 });

const byName = ([a]: readonly [string, string], [b]: readonly [string, string]): number => (a < b ? -1 : a > b ? 1 : 0);

describe('a small collection', () => {
  it('holds what a map holds, in the order in which it was added, and leaves the one before alone', async () => {
    await fc.assert(
      fc.property(changes, (all) => {
        const twin = new Map<string, string>();
        let packed = emptyCollection('hash');
        for (const [key, value] of all) {
          const before = packed;
          const entries = [...before.entries()];
          packed = value === undefined ? packed.without(key) : packed.with(key, value);
          if (value === undefined) twin.delete(key);
          else twin.set(key, value);
          assert.deepEqual([...before.entries()], entries);
          assert.equal(packed.get(key), value);
        }
        assert.deepEqual([...packed.entries()], [...twin]);
        assert.equal(packed.count, twin.size);
        assert.deepEqual(pack('hash', '', twin), packed);
        const decoded = decodeKeyRecord(encodeKeyRecord(packed.count === 0 ? packed.with('', '') : packed, 0)).value;
        assert.deepEqual(decoded, packed.count === 0 ? packed.with('', '') : packed);
      }),
    );
  });

  it('of a sorted type stands in the order of its names', async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(name, value)), (all) => {
        let packed = emptyCollection('list');
        for (const [key, value] of all) packed = packed.with(key, value);
        assert.deepEqual([...packed.entries()], [...new Map(all)].sort(byName));
      }),
    );
  });

  it('becomes a large one beyond its bounds', () => {
    const random = new SeededRandom(1);
    const isLarge = (count: number, length: number): boolean =>
      fitted(
        pack(
          'set',
          '',
          Array.from({ length: count }, (_, i) => [String(i).padStart(length, '0'), ''] as const),
        ),
        random,
      ) instanceof LargeCollection;
    assert.deepEqual([isLarge(SMALL_COUNT_MAX, 4), isLarge(SMALL_COUNT_MAX + 1, 4)], [false, true]);
    assert.deepEqual([isLarge(1, SMALL_BYTES_MAX - 3), isLarge(1, SMALL_BYTES_MAX - 2)], [false, true]);
  });
});

describe('elements that end', () => {
  it('have their value and their time, whatever both are', async () => {
    await fc.assert(
      fc.property(value, time, (text, fieldExpiresAtMs) => {
        const ending = withFieldExpiry(text, fieldExpiresAtMs);
        assert.deepEqual([valueOf(ending), fieldExpiryOf(ending)], [text, fieldExpiresAtMs]);
        assert.deepEqual([valueOf(text), fieldExpiryOf(text)], [text, 0]);
        assert.equal(fromStored(storedPayload(ending)), ending);
      }),
    );
  });

  it('are counted in small and large hashes alike, also after changes were taken back', async () => {
    await fc.assert(
      fc.property(changes, changes, (all, undone) => {
        const twin = new Map<string, string>();
        let packed = emptyCollection('hash');
        const large = unpack(packed, 7);
        for (const [key, after] of all) {
          large.set(key, after);
          packed = after === undefined ? packed.without(key) : packed.with(key, after);
          if (after === undefined) twin.delete(key);
          else twin.set(key, after);
        }
        const before = undone.map(([key, after]) => [key, large.set(key, after)] as const);
        for (const [key, after] of before.reverse()) large.set(key, after);
        const ends = [...twin.values()].map(fieldExpiryOf).sort((a, b) => a - b);
        const ending = ends.filter((fieldExpiresAtMs) => fieldExpiresAtMs !== 0);
        const next = ending[0] ?? 0;
        const last = ends[0] === 0 ? 0 : (ends.at(-1) ?? 0);
        assert.deepEqual([packed.nextFieldExpiryMs, packed.lastFieldExpiryMs], [next, last]);
        assert.deepEqual(
          [large.nextFieldExpiryMs, large.lastFieldExpiryMs, large.ending?.count ?? 0],
          [next, last, ending.length],
        );
        for (const nowMs of [1, 10, 2 ** 40]) {
          const left = [...twin]
            .filter(([, text]) => fieldExpiryOf(text) === 0 || fieldExpiryOf(text) > nowMs)
            .sort(byName);
          assert.equal(large.endedCount(nowMs), twin.size - left.length);
          assert.deepEqual([...packed.withoutEnded(nowMs).entries()].sort(byName), left);
          assert.deepEqual([...packAll(large, nowMs).entries()].sort(byName), left);
        }
      }),
    );
  });
});

describe('the table of elements', () => {
  it('holds what a map holds while it grows and shrinks', () => {
    const random = new SeededRandom(7);
    const table = new ElementTable(random.u32());
    const twin = new Map<string, string>();
    for (let step = 0; step < 60_000; step++) {
      const key = `f${random.u32() % 6_000}`;
      // It grows, then shrinks, and so on.
      if (random.u32() % 10 < (Math.floor(step / 15_000) % 2 === 0 ? 8 : 1)) {
        table.set(key, String(step));
        twin.set(key, String(step));
      } else {
        table.delete(key);
        twin.delete(key);
      }
      assert.equal(table.get(key), twin.get(key));
      if (step % 5_000 !== 0) continue;
      const all = Array.from({ length: table.size }, (_, at) => [table.nameAt(at), table.payloadAt(at)] as const);
      assert.deepEqual([...all].sort(byName), [...twin].sort(byName));
    }
  });

  it('shows each element that stays once to a scan, whatever comes, goes, and changes its table meanwhile', () => {
    for (let seed = 1; seed <= 40; seed++) {
      const random = new SeededRandom(seed);
      const hashSeed = random.u32();
      const staying = Array.from({ length: random.u32() % 400 }, (_, i) => `s${i}`);
      const tables = [new ElementTable(hashSeed), new ElementTable(hashSeed)] as const;
      for (const table of tables) for (const key of staying) table.set(key, '');
      const met = new Map<string, number>();
      for (let next = 0; next < ORDER_END;) {
        // Two replicas, one of which once held more elements.
        const table = tables[random.u32() % 2] ?? tables[0];
        const page = table.page(next, 1 + (random.u32() % 20));
        for (const at of page.indexes) met.set(table.nameAt(at), (met.get(table.nameAt(at)) ?? 0) + 1);
        assert.ok(page.next > next);
        ({ next } = page);
        const count = random.u32() % 300;
        for (let i = 0; i < count; i++) tables[0].set(`t${random.u32() % 2_000}`, '');
        for (let i = 0; i < count; i++) tables[random.u32() % 2]?.delete(`t${random.u32() % 2_000}`);
      }
      for (const key of staying) assert.equal(met.get(key), 1, `seed ${seed}, ${key}`);
      for (const [key, count] of met) assert.equal(count, 1, `seed ${seed}, ${key}`);
    }
  });

  it('gives these orders for ever: elements are stored by them', () => {
    const table = new ElementTable(0x01020304);
    assert.deepEqual(
      ['', 'a', 'field', '\0\xff'].map((key) => table.orderOf(key)),
      [3869074341, 1741008421, 272404376, 1022642630],
    );
  });
});

describe('a large collection', () => {
  const head = { id: 'x'.repeat(10), seed: 5, count: 3, bytes: 6, state: '' };

  it('knows what was changed better than the store does', () => {
    const collection = new LargeCollection('hash', head);
    assert.equal(collection.find('a'), null);
    collection.admit('a', '1');
    assert.equal(collection.set('a', '2'), '1');
    collection.admit('b', '1');
    assert.equal(collection.set('b', undefined), '1');
    collection.admitAbsence('d');
    assert.equal(collection.set('d', '4'), undefined);
    for (const key of ['a', 'b', 'c']) collection.admit(key, '1');
    assert.equal(collection.complete(), true);
    assert.deepEqual([...collection.entries()].sort(byName), [
      ['a', '2'],
      ['c', '1'],
      ['d', '4'],
    ]);
    assert.deepEqual([collection.count, collection.bytes], [3, 6]);
  });

  it('notices that elements are missing', () => {
    const collection = new LargeCollection('hash', head);
    collection.admit('a', '1');
    assert.equal(collection.complete(), false);
  });

  it('tells its index of every change, also of those taken back', () => {
    const collection = unpack(emptyCollection('zset').with('a', '1'), 5);
    const told: unknown[] = [];
    collection.index = { changed: (...change) => told.push(change) };
    collection.set('a', '2');
    collection.set('b', '1');
    collection.set('b', undefined);
    collection.set('a', '1');
    assert.deepEqual(told, [
      ['a', '1', '2'],
      ['b', undefined, '1'],
      ['b', '1', undefined],
      ['a', '2', '1'],
    ]);
    assert.deepEqual(packAll(collection), emptyCollection('zset').with('a', '1'));
  });
});
