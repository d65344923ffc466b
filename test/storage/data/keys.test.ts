/**
 * The layout of keys: order, delimiting, versions, and their fixed bytes.
 */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { KahunaError } from '../../../src/base/errors.ts';
import {
  afterRecord,
  allRecords,
  decodeRecordKey,
  elementRange,
  encodeElementKey,
  encodePageKey,
  encodeRecordKey,
  encodeHistoryStartKey,
  encodeVersionKey,
  isHistoryStart,
  rangeOfKeyRecord,
  isKeyRecord,
  isWithin,
  keyRange,
  METADATA_SLOT,
  prefixRange,
  recordKeyLength,
  slotRange,
  namespaceRange,
  versionOf,
} from '../../../src/storage/data/keys.ts';

/** Mostly bytes that the escape treats specially. */
const userKey = fc
  .array(fc.oneof(fc.constantFrom(0, 1, 2, 254, 255), fc.integer({ min: 0, max: 255 })), { maxLength: 8 })
  .map((bytes) => String.fromCharCode(...bytes));
const slot = fc.integer({ min: 0, max: METADATA_SLOT });
const namespace = fc.integer({ min: 0, max: 255 });
const page = fc.integer({ min: 0, max: 0xffff_ffff });
const timestamp = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER });
const address = fc.tuple(slot, namespace, userKey);

describe('data store: keys', () => {
  it('keep these bytes for ever', () => {
    const record = encodeRecordKey(0x1234, 3, 'a\0b');
    assert.equal(hex(record), '12340361' + '00ff' + '62' + '0001' + '00');
    assert.equal(hex(encodePageKey(record, 0x01020304)), '1234036100ff620001' + '01' + '01020304');
    assert.equal(hex(encodeVersionKey(record, 0x1122_3344_5566)), `${hex(record)}ffffeeddccbbaa99`);
    assert.equal(hex(encodeHistoryStartKey(record)), `${hex(record)}ffe0000000000000`);
    assert.ok(isHistoryStart(versionOf(encodeHistoryStartKey(record), record.length)));
    assert.deepEqual(rangeOfKeyRecord(record).start, record.subarray(0, -1));
    assert.equal(hex(encodeRecordKey(METADATA_SLOT, 0, '')), '4000000001' + '00');
    const id = '\x80\x81\x82\x83\x84\x85\x86\x87\x88\xff';
    assert.equal(
      hex(encodeElementKey(0x1234, id, 'a\0b')),
      '123420' + '808182838485868788ff0001' + '02' + '6100ff620001',
    );
    assert.equal(hex(encodeElementKey(0x1234, id, '')), '123420' + '808182838485868788ff0001' + '02' + '0001');
  });

  it('are decoded into the parts that were encoded', async () => {
    await fc.assert(
      fc.property(address, page, timestamp, ([s, n, k], p, t) => {
        const record = encodeRecordKey(s, n, k);
        const parts = { slot: s, namespace: n, key: k, page: 0, element: '', version: undefined };
        assert.deepEqual(decodeRecordKey(record), { ...parts, kind: 'key' });
        const pageKey = encodePageKey(record, p);
        assert.deepEqual(decodeRecordKey(pageKey), { ...parts, kind: 'page', page: p });
        assert.deepEqual(decodeRecordKey(encodeVersionKey(pageKey, t)), {
          ...parts,
          kind: 'page',
          page: p,
          version: t,
        });
        assert.equal(recordKeyLength(encodeVersionKey(record, t)), record.length);
        assert.equal(versionOf(encodeVersionKey(record, t), record.length), t);
        assert.deepEqual([isKeyRecord(record), isKeyRecord(pageKey)], [true, false]);
      }),
    );
  });

  it('of elements come apart too, sort as their names do, and lie behind all keys of their slot', async () => {
    const element = fc.tuple(slot, fc.constantFrom('\x80\xff', '\x81\x80'), userKey);
    await fc.assert(
      fc.property(element, element, address, timestamp, (a, b, [s, n, k], t) => {
        const [x, y] = [encodeElementKey(...a), encodeElementKey(...b)];
        const [slotOfA, id, name] = a;
        const parts = { slot: slotOfA, namespace: 0x20, key: id, kind: 'element', page: 0, element: name };
        assert.deepEqual(decodeRecordKey(x), { ...parts, version: undefined });
        assert.deepEqual(decodeRecordKey(encodeVersionKey(x, t)), { ...parts, version: t });
        assert.equal(recordKeyLength(encodeVersionKey(x, t)), x.length);
        assert.equal(isKeyRecord(x), false);
        assert.equal(isWithin(x, elementRange(slotOfA, id)), true);
        assert.equal(isWithin(y, elementRange(slotOfA, id)), b[0] === slotOfA && b[1] === id);
        if (b[0] === slotOfA && b[1] === id)
          assert.equal(Math.sign(Buffer.compare(x, y)), name < b[2] ? -1 : name > b[2] ? 1 : 0);
        if (s === slotOfA && n < 0x20) assert.equal(Buffer.compare(encodeRecordKey(s, n, k), x), -1);
      }),
    );
  });

  it('sort as slot, namespace and raw user key do, and pages behind the key record by number', async () => {
    await fc.assert(
      fc.property(address, address, page, page, (a, b, p, q) => {
        const [x, y] = [encodeRecordKey(...a), encodeRecordKey(...b)];
        assert.equal(Math.sign(Buffer.compare(x, y)), compareAddresses(a, b));
        assert.equal(Math.sign(Buffer.compare(encodePageKey(x, p), encodePageKey(x, q))), Math.sign(p - q));
        assert.ok(Buffer.compare(x, encodePageKey(x, p)) < 0);
        if (compareAddresses(a, b) !== 0) {
          assert.equal(Math.sign(Buffer.compare(encodePageKey(x, p), encodePageKey(y, q))), compareAddresses(a, b));
        }
      }),
    );
  });

  it('are never a prefix of one another, so versions lie directly under their record, youngest first', async () => {
    await fc.assert(
      fc.property(address, address, timestamp, timestamp, page, (a, b, t, u, p) => {
        const x = encodeRecordKey(...a);
        for (const y of [encodeRecordKey(...b), encodePageKey(x, p), encodePageKey(encodeRecordKey(...b), p)]) {
          if (Buffer.compare(x, y) === 0) continue;
          assert.notEqual(hex(y).startsWith(hex(x)), true);
          assert.equal(Buffer.compare(encodeVersionKey(x, t), y), Buffer.compare(x, y));
        }
        assert.ok(Buffer.compare(x, encodeVersionKey(x, t)) < 0);
        assert.equal(Math.sign(Buffer.compare(encodeVersionKey(x, t), encodeVersionKey(x, u))), Math.sign(u - t));
      }),
    );
  });

  it('ranges hold exactly the records that they name, with all their versions', async () => {
    await fc.assert(
      fc.property(address, address, timestamp, page, (a, b, t, p) => {
        const [s, n, k] = a;
        const record = encodeRecordKey(...b);
        const isSame = compareAddresses(a, b) === 0;
        for (const stored of [record, encodePageKey(record, p), encodeVersionKey(record, t)]) {
          assert.equal(isWithin(stored, slotRange(s, METADATA_SLOT)), b[0] >= s);
          assert.equal(isWithin(stored, slotRange(0, s)), b[0] <= s);
          assert.equal(isWithin(stored, namespaceRange(s, n)), b[0] === s && b[1] === n);
          assert.equal(isWithin(stored, keyRange(s, n, k)), isSame);
          assert.equal(isWithin(stored, allRecords()), true);
        }
        assert.ok(Buffer.compare(afterRecord(record), encodeVersionKey(record, t)) > 0);
        assert.ok(Buffer.compare(record, encodeVersionKey(record, t)) < 0);
      }),
    );
    assert.equal(isWithin(Buffer.of(0x80), allRecords()), false);
  });

  it('the key behind a record comes before the next record', async () => {
    await fc.assert(
      fc.property(address, address, (a, b) => {
        const [x, y] = [encodeRecordKey(...a), encodeRecordKey(...b)];
        if (Buffer.compare(x, y) < 0) assert.ok(Buffer.compare(afterRecord(x), y) <= 0);
      }),
    );
    const noBound = () => prefixRange(Buffer.of(255, 255));
    assert.throws(noBound);
  });

  it('other bytes are refused as damage, never misread', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 24 }), (bytes) => {
        try {
          const decoded = decodeRecordKey(bytes);
          const record = encodeRecordKey(decoded.slot, decoded.namespace, decoded.key);
          const key = decoded.kind === 'page' ? encodePageKey(record, decoded.page) : record;
          assert.equal(hex(decoded.version === undefined ? key : encodeVersionKey(key, decoded.version)), hex(bytes));
        } catch (error) {
          assert.ok(error instanceof KahunaError && error.code === 'DATA_DAMAGED', String(error));
        }
      }),
      { numRuns: 2_000 },
    );
    const record = encodeRecordKey(1, 0, 'k');
    for (let length = 0; length < record.length; length++) {
      assert.throws(() => recordKeyLength(record.subarray(0, length)), KahunaError);
    }
  });
});

function compareAddresses(a: readonly [number, number, string], b: readonly [number, number, string]): number {
  const [slotA, namespaceA, keyA] = a;
  const [slotB, namespaceB, keyB] = b;
  return (
    Math.sign(slotA - slotB) ||
    Math.sign(namespaceA - namespaceB) ||
    Math.sign(Buffer.compare(Buffer.from(keyA, 'latin1'), Buffer.from(keyB, 'latin1')))
  );
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}
