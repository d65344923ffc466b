/** The contract that the descriptor of every value type meets. A new type needs examples here. */
import assert from 'node:assert/strict';
import { ByteReader, ByteWriter } from '../../src/base/bytes.ts';
import { readBlob, writeBlob } from '../../src/values/blob.ts';
import { assembleValue, changedPages, decodeKeyRecord, encodedSize, typeOf } from '../../src/values/codec.ts';
import { ORDER_END } from '../../src/values/collections/element-table.ts';
import { withFieldExpiry } from '../../src/values/collections/field-ttl.ts';
import { type CollectionHead, LargeCollection, unpack } from '../../src/values/collections/large.ts';
import { emptyCollection } from '../../src/values/collections/packed.ts';
import { COLLECTION_TYPES, type CollectionType } from '../../src/values/collections/types.ts';
import { NO_GRANTS } from '../../src/values/locks/grants.ts';
import { Lock } from '../../src/values/locks/lock.ts';
import { exclusiveLock, pagedSemaphore, semaphore } from './locks.ts';
import { valueBytes } from '../../src/values/memory.ts';
import { ANSWERS_PER_PAGE } from '../../src/values/sequences/idempotency.ts';
import { allocate, createSequence, type Sequence } from '../../src/values/sequences/sequence.ts';
import { PAGE_BYTES, PagedString, ZERO_PAGE } from '../../src/values/string.ts';
import { descriptorByNumber, descriptorOf, VALUE_TYPES, type Value, type ValueType } from '../../src/values/value.ts';
import { encodeKeyRecord } from '../support/key-records.ts';

const ID = '0123456789';
const AT_MS = 1_700_000_000_000;
const MALFORMED = { code: 'VALUE_MALFORMED' };

function large(type: CollectionType, head: Partial<CollectionHead> = {}): LargeCollection {
  return new LargeCollection(type, { id: ID, seed: 7, count: 300, bytes: 9000, state: 's', ...head });
}

function collections(type: CollectionType): Value[] {
  return [emptyCollection(type).with('a', '1').with('b', 'x'.repeat(200)).withState('s'), large(type)];
}

function sequenceWithIds(count: number): Sequence {
  let sequence = createSequence({ start: -5n, increment: 3n, max: 1n << 40n }, AT_MS);
  for (let i = 0; i < count; i++) {
    const allocation = allocate(sequence, { count: null, id: `id-${i}`, nowMs: AT_MS });
    assert.ok(typeof allocation !== 'string');
    sequence = allocation.sequence;
  }
  return sequence;
}

const paged = new PagedString([Buffer.alloc(PAGE_BYTES, 1), ZERO_PAGE, Buffer.from('end')], 2 * PAGE_BYTES + 3);

const EXAMPLES: Readonly<Record<ValueType, readonly Value[]>> = {
  string: ['', 'short', paged, paged.under(ID)],
  list: collections('list'),
  set: collections('set'),
  zset: [...collections('zset'), large('zset', { storedOrder: { id: ID, reached: ORDER_END, isComplete: true } })],
  hash: [
    ...collections('hash'),
    emptyCollection('hash').with('a', withFieldExpiry('1', AT_MS)).with('b', '2'),
    large('hash', { ending: { count: 2, nextMs: AT_MS, lastMs: AT_MS + 1 } }),
  ],
  stream: collections('stream'),
  lock: [
    new Lock(3),
    new Lock(3).withTokenSkipped(),
    new Lock(3, NO_GRANTS, [5]),
    pagedSemaphore(30, AT_MS),
    semaphore(AT_MS),
    exclusiveLock({ token: 3, highestToken: 5, owner: 'me', expiresAtMs: AT_MS, acquiredAt: 9 }),
  ],
  sequence: [sequenceWithIds(0), sequenceWithIds(2 * ANSWERS_PER_PAGE + 1)],
};

/** The key record and the page records. */
function recordsOf(value: Value, expiresAtMs = 0): Buffer[] {
  const pages = changedPages(undefined, value).map(({ payload }) => payload ?? assert.fail('a page is deleted'));
  return [encodeKeyRecord(value, expiresAtMs), ...pages].map((record) => Buffer.from(record));
}

function load([record, ...pages]: readonly Buffer[]): Value {
  const decoded = decodeKeyRecord(record!);
  assert.equal(decoded.pageCount, pages.length);
  return decoded.value ?? assembleValue(decoded, pages);
}

function sent(value: Value): Value {
  const writer = new ByteWriter();
  writeBlob(writer, { value, expiresAtMs: 0 });
  return readBlob(new ByteReader(writer.finish())).value;
}

describe('the table of value types', () => {
  it('keeps the stored numbers', () => {
    const numbers = { string: 1, list: 2, set: 3, zset: 4, hash: 5, stream: 6, lock: 16, sequence: 17 };
    assert.deepEqual(VALUE_TYPES, numbers);
    assert.deepEqual(COLLECTION_TYPES, ['list', 'set', 'zset', 'hash', 'stream']);
  });

  it('sends a collection that is in memory only with its elements', () => {
    const packed = emptyCollection('list').with('a', '1');
    assert.deepEqual(sent(unpack(packed, 7)), packed);
  });
});

for (const [name, number] of Object.entries(VALUE_TYPES)) {
  describe(`the value type ${name}`, () => {
    const examples = EXAMPLES[name as ValueType];
    const objects = examples.filter((value) => typeof value !== 'string');

    it('is found by its values and by its number', () => {
      assert.ok(objects.length > 0, 'it has examples');
      for (const value of examples) assert.equal(typeOf(value), name);
      for (const value of objects) assert.equal(descriptorOf(value), descriptorByNumber(number));
      for (const value of examples) assert.equal(decodeKeyRecord(encodeKeyRecord(value, 0)).type, name);
    });

    it('reads what it has stored', () => {
      for (const value of examples) {
        const records = recordsOf(value, AT_MS);
        assert.equal(records[0]!.length, encodedSize(value, AT_MS));
        assert.deepEqual(load(records), value);
        assert.deepEqual(recordsOf(load(records), AT_MS), records);
      }
    });

    it('sends a value to another node without the id of its pages', () => {
      for (const value of examples) assert.deepEqual(sent(value), value instanceof PagedString ? paged : value);
    });

    it('writes no page that is unchanged, and deletes all pages with the key', () => {
      for (const value of examples) {
        assert.deepEqual(changedPages(value, value), []);
        const deletions = changedPages(undefined, value).map(({ index }) => ({ index, payload: null }));
        assert.deepEqual(changedPages(value, undefined), deletions);
      }
    });

    it('refuses too few and too many pages', () => {
      for (const [record, ...pages] of examples.map((value) => recordsOf(value))) {
        const decoded = decodeKeyRecord(record!);
        assert.throws(() => assembleValue(decoded, pages.slice(0, -1)), MALFORMED);
        assert.throws(() => assembleValue(decoded, [...pages, pages[0] ?? ZERO_PAGE]), MALFORMED);
      }
    });

    it('refuses a record with other flags, unless it is the one encoding of another value', () => {
      for (const [record, ...pages] of objects.map((value) => recordsOf(value))) {
        for (let flags = 0; flags < 256; flags++) {
          record![1] = flags;
          let value: Value;
          try {
            const decoded = decodeKeyRecord(record!);
            value = decoded.value ?? assembleValue(decoded, pages);
          } catch (error) {
            assert.equal((error as { code?: string }).code, MALFORMED.code);
            continue;
          }
          const { expiresAtMs, lockMark } = decodeKeyRecord(record!);
          assert.deepEqual(Buffer.from(encodeKeyRecord(value, expiresAtMs, lockMark)), record);
        }
      }
    });

    it('counts at least the bytes of its records as memory, also after it was read again', () => {
      for (const value of examples) {
        const records = recordsOf(value);
        assert.ok(valueBytes(value) >= Buffer.concat(records).length);
        assert.equal(valueBytes(load(records)), valueBytes(value));
      }
    });

    it('converts every time of expiry for a backup, and back', () => {
      const hasExpiry = (value: Value): boolean =>
        value instanceof Lock ? value.grants.length > 0 : value === EXAMPLES.hash[2];
      for (const value of objects) {
        const descriptor = descriptorOf(value);
        const later = descriptor.withExpiries?.(value, (ms) => ms && ms + 1000) ?? value;
        assert.equal(Buffer.concat(recordsOf(later)).equals(Buffer.concat(recordsOf(value))), !hasExpiry(value));
        assert.deepEqual(descriptor.withExpiries?.(later, (ms) => ms && ms - 1000) ?? later, value);
      }
    });

    it('stays the same if it skips no numbers', () => {
      for (const value of objects) assert.deepEqual(descriptorOf(value).advanced?.(value, 0, 0) ?? value, value);
    });
  });
}
