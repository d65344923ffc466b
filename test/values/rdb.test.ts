/** Redis's dump format: what is written is read again; what is damaged is refused, whatever the damage. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { atOnce } from '../../src/base/in-steps.ts';
import { isMalformed } from '../../src/values/rdb/malformed.ts';
import { FOOTER_BYTES, FORMS } from '../../src/values/rdb/format.ts';
import { intsetOf, readIntset } from '../../src/values/rdb/intset.ts';
import { ListpackWriter, readListpack } from '../../src/values/rdb/listpack.ts';
import { decompress } from '../../src/values/rdb/lzf.ts';
import { footerProblemOf, readDump } from '../../src/values/rdb/reader.ts';
import { DumpWriter } from '../../src/values/rdb/writer.ts';
import { streamId } from '../../src/values/streams/stream-id.ts';
import { HASH_OF_VALKEY_9, STREAM_OF_REDIS_8 } from '../migrate/newer-dumps.ts';
import { Crc64 } from '../../src/base/hashes.ts';

const EDGES = ['', '0', '127', '128', '-1', '4095', '4096', '-4096', '-4097', '32767', '32768', '-8388608', '8388608'];
const LONG_EDGES = ['2147483647', '2147483648', '-9223372036854775808', '9223372036854775807', '9223372036854775808'];
const text = fc.oneof(
  fc.constantFrom(...EDGES, ...LONG_EDGES, '012', '+1', '-0'),
  fc.constantFrom(63, 64, 4095, 4096, 16_379, 16_380, 70_000).map((length) => 'x'.repeat(length)),
  fc.string({ unit: 'binary-ascii' }),
);

function packed(texts: readonly string[]): Uint8Array {
  const writer = new ListpackWriter();
  for (const each of texts) writer.add(each);
  return writer.finish();
}

/** Everything in it, or 'malformed'. */
function contentOf(dump: Uint8Array): unknown {
  try {
    const value = atOnce(readDump(dump));
    if (value.type === 'string') return Buffer.from(value.bytes).toString('latin1');
    if (value.type === 'hash') return [...value.fields];
    if (value.type === 'stream') return [...value.stream.entries];
    return value.type === 'list' ? [...value.elements] : [...value.members];
  } catch (error) {
    assert.ok(isMalformed(error), String(error));
    return 'malformed';
  }
}

function dumpOf(hex: string, version?: number): Uint8Array {
  const writer = new DumpWriter(null, 0, version);
  writer.bytes(Buffer.from(hex, 'hex'));
  return atOnce(writer.finish());
}

describe('a dump', () => {
  it('of Redis 8.8 has released entries and idempotent producers', () => {
    assert.equal(atOnce(footerProblemOf(STREAM_OF_REDIS_8)), null);
    const value = atOnce(readDump(STREAM_OF_REDIS_8));
    assert.ok(value.type === 'stream');
    const [group] = value.stream.groups;
    assert.deepEqual(
      [...group!.pending, ...group!.released!].map(({ id, count }) => [id, count]),
      [
        [streamId(5, 1), 2],
        [streamId(1, 1), 1],
        [streamId(2, 1), 2n ** 63n - 1n],
      ],
    );
    assert.deepEqual(value.stream.idempotence, {
      durationSeconds: 100,
      recordsMax: 100,
      producers: [{ name: 'pp', records: [] }],
      addedCount: 1,
      duplicateCount: 0,
    });
  });

  it('of Valkey 9 has the times of its fields, in a form that means something else in Redis', () => {
    assert.equal(atOnce(footerProblemOf(HASH_OF_VALKEY_9)), null);
    assert.deepEqual((contentOf(HASH_OF_VALKEY_9) as unknown[]).slice(1, 3), [
      ['b', '2', 0],
      ['e3', '2', 1798362958555],
    ]);
    assert.equal(contentOf(dumpOf(HASH_OF_VALKEY_9.subarray(0, -FOOTER_BYTES).toString('hex'), 12)), 'malformed');
    for (const version of [15, 79, 81]) assert.equal(atOnce(footerProblemOf(dumpOf('000161', version))), 'newer');
  });

  it('loses the metadata of its key, unless the module forbids that', () => {
    assert.equal(contentOf(dumpOf('f30101000000010500000161', 13)), 'a');
    assert.equal(contentOf(dumpOf('f30100000001010500000161', 13)), 'malformed');
  });

  it('of a stream has the entries of its nodes, whatever length it states', () => {
    const body = STREAM_OF_REDIS_8.subarray(0, -FOOTER_BYTES).toString('hex');
    // The length, three ids, and the number of entries ever added.
    for (const numbers of ['0905010101040109', '0005010101040101']) {
      const value = atOnce(readDump(dumpOf(body.replace('ff0305010101040105', `ff${numbers}`))));
      assert.ok(value.type === 'stream' && value.stream.entriesAdded >= 3 && value.stream.entriesAdded !== 5);
      assert.equal([...value.stream.entries].length, 3);
    }
  });

  it('of a stream may not have two groups of one name', () => {
    // No entries, and groups without pending entries or consumers.
    const withGroups = (...names: string[]): Uint8Array =>
      dumpOf(`15${'00'.repeat(9)}02${names.map((name) => `01${name}${'00'.repeat(5)}`).join('')}`);
    assert.deepEqual(contentOf(withGroups('67', '68')), []);
    assert.equal(contentOf(withGroups('67', '67')), 'malformed');
  });

  it('has the checksum of Redis (crc64.c)', () => {
    const [whole, inParts] = [new Crc64(), new Crc64()];
    inParts.add(Buffer.from('1'));
    whole.add(Buffer.from('123456789'));
    inParts.add(Buffer.from('23456789'));
    for (const sum of [whole, inParts]) assert.equal(Buffer.from(sum.digest()).readBigUInt64LE(), 0xe9c6d914c4b8d9can);
  });

  it('reads both forms of the length behind an entry of 16,383 bytes', () => {
    const texts = ['x'.repeat(16_378), 'next'];
    const older = Buffer.from(packed(texts));
    const at = 6 + 16_383;
    assert.equal(older.toString('hex', at, at + 3), '00ffff');
    const newer = Buffer.concat([older.subarray(0, at), Buffer.from('7fff', 'hex'), older.subarray(at + 3)]);
    newer.writeUInt32LE(newer.length);
    for (const bytes of [older, newer]) assert.deepEqual([...readListpack(bytes)], texts);
  });

  it('holds the texts that were written, as texts, in a listpack or in an intset', async () => {
    await fc.assert(
      fc.property(fc.array(text, { minLength: 1 }), (texts) => {
        assert.deepEqual([...readListpack(packed(texts))], texts);
        const writer = new DumpWriter(FORMS.list, 0);
        writer.length(texts.length);
        for (const each of texts) writer.text(each);
        const dump = atOnce(writer.finish());
        assert.equal(atOnce(footerProblemOf(dump)), null);
        assert.deepEqual(contentOf(dump), texts);
      }),
    );
    await fc.assert(
      fc.property(
        fc.uniqueArray(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), { minLength: 1 }),
        (numbers) => {
          const sorted = [...numbers].sort((a, b) => (a < b ? -1 : 1));
          assert.deepEqual([...readIntset(intsetOf(numbers))], sorted.map(String));
        },
      ),
    );
  });

  it('of any bytes is read or refused', async () => {
    const form = fc.constantFrom(...Object.values(FORMS), 8, 255);
    const start = fc.oneof(
      fc.array(text, { maxLength: 6 }).map((texts) => packed(texts)),
      fc.array(fc.integer(), { maxLength: 6 }).map((numbers) => intsetOf(numbers)),
      fc.uint8Array({ maxLength: 40 }),
    );
    const damage = fc.array(fc.tuple(fc.nat(), fc.nat({ max: 255 })), { maxLength: 3 });
    await fc.assert(
      fc.property(form, start, damage, fc.boolean(), (number, content, damages, isText) => {
        const writer = new DumpWriter(number, 0);
        if (isText) writer.blob(content);
        else writer.bytes(content);
        const dump = atOnce(writer.finish());
        for (const [at, byte] of damages) dump[1 + (at % (dump.length - FOOTER_BYTES))] = byte;
        contentOf(dump);
      }),
      { numRuns: 2_000 },
    );
  });

  it('is compressed as Redis does it (lzf_d.c)', () => {
    const cases: readonly (readonly [string, number, string | null])[] = [
      ['02616263e01f00', 43, `ab${'c'.repeat(41)}`],
      ['02616263e01f00', 42, null],
      ['02616263e01f00', 44, null],
      ['02616263e01f03', 43, null],
      ['02616263e01f', 43, null],
      ['026162', 3, null],
      ['', 0, ''],
      ['0061', 1_000_000_000, null],
    ];
    for (const [hex, length, expected] of cases) {
      const run = (): string => Buffer.from(atOnce(decompress(Buffer.from(hex, 'hex'), length))).toString('latin1');
      if (expected === null) assert.throws(run, isMalformed, hex);
      else assert.equal(run(), expected);
    }
  });
});
