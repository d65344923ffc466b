/** Each schema against bytes that are spelled out, then round trips, cuts and damage of one that uses all of them. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { KahunaError } from '../../src/base/errors.ts';
import * as s from '../../src/base/schema.ts';

const MALFORMED = { code: 'BYTES_MALFORMED' };

function bytesOf(hex: string): Buffer {
  return Buffer.from(hex.replaceAll(' ', ''), 'hex');
}

function assertLayout<T>(schema: s.Schema<T>, value: NoInfer<T>, hex: string): void {
  assert.deepEqual(s.encode(schema, value), bytesOf(hex));
  assert.deepEqual(s.decode(schema, bytesOf(hex)), value);
}

function assertRefused<T>(schema: s.Schema<T>, hex: string): void {
  assert.throws(() => s.decode(schema, bytesOf(hex)), MALFORMED);
}

const SHAPE = s.union('kind', { point: [1, {}], line: [4, { length: s.varint }] });
const SAMPLE = s.struct({
  group: s.groupId,
  term: s.term,
  isSet: s.bool,
  mode: s.enumeration(['read', 'write'], 2),
  name: s.nullable(s.latin1),
  shapes: s.list(SHAPE, s.range(s.u8, 0, 3)),
  inner: s.nested(s.repeated(s.u16)),
  data: s.buffer,
});

const samples: fc.Arbitrary<s.Infer<typeof SAMPLE>> = fc.record({
  group: fc.nat(0xffff_ffff),
  term: fc.maxSafeNat(),
  isSet: fc.boolean(),
  mode: fc.constantFrom('read' as const, 'write' as const),
  name: fc.option(fc.uint8Array().map((bytes) => Buffer.from(bytes).toString('latin1'))),
  shapes: fc.array(
    fc.option(fc.maxSafeNat()).map((length) => (length === null ? { kind: 'point' } : { kind: 'line', length })),
    { maxLength: 3 },
  ) as fc.Arbitrary<s.Infer<typeof SHAPE>[]>,
  inner: fc.array(fc.nat(0xffff)),
  data: fc.uint8Array().map((bytes) => Buffer.from(bytes)),
});

describe('schemas', () => {
  it('numbers are little-endian', () => {
    assertLayout(s.u8, 254, 'fe');
    assertLayout(s.slot, 0x0102, '0201');
    assertLayout(s.nodeId, 0x01020304, '04030201');
    assertLayout(s.timestamp, 2 ** 32 + 2, '02000000 01000000');
    assertLayout(s.varint, 300, 'ac02');
  });

  it('bytes and texts follow their length', () => {
    assertLayout(s.latin1, 'é', '01 e9');
    for (const schema of [s.utf8, s.validUtf8]) assertLayout(schema, 'é', '02 c3a9');
    assertLayout(s.bytesAfter(s.u32), bytesOf('07'), '01000000 07');
    assertLayout(s.text(s.bytesAfter(s.constant(2)), 'hex'), 'abcd', 'abcd');
    assertLayout(s.rest, bytesOf('0708'), '0708');
  });

  it('bytes are views of the input unless they are copied', () => {
    const input = bytesOf('01 07 01 07');
    const { view, copy } = s.decode(s.struct({ view: s.bytes, copy: s.buffer }), input);
    input.fill(0);
    assert.deepEqual([view[0], copy[0]], [0, 7]);
  });

  it('objects, lists and unions add nothing but counts and tags', () => {
    assertLayout(s.struct({ b: s.u8, a: s.bool }), { a: true, b: 2 }, '02 01');
    assertLayout(s.merge(s.struct({ b: s.u8 }), s.struct({ a: s.u8 })), { a: 1, b: 2 }, '02 01');
    assertLayout(s.flags({ a: 1, b: 4 }), { a: false, b: true }, '04');
    assertLayout(s.versioned(3, s.u8), 1, '03 01');
    assertLayout(s.union('is', { a: [2, s.flags({ b: 1 })] }), { is: 'a', b: true }, '02 01');
    assertLayout(s.list(s.u8), [5, 6], '02 05 06');
    assertLayout(s.list(s.u8, s.constant(2)), [5, 6], '05 06');
    assertLayout(s.repeated(SHAPE), [{ kind: 'line', length: 9 }, { kind: 'point' }], '04 09 01');
    assertLayout(s.list(s.nullable(s.u8)), [null, 0], '02 00 01 00');
    assertLayout(s.enumeration(['a', 'b'], 2), 'b', '03');
    assertLayout(s.struct({ a: s.u8, b: s.nested(s.u16) }), { a: 9, b: 1 }, '09 02 0100');
  });

  it('a trailing field may be absent, but not incomplete', () => {
    const schema = s.struct({ old: s.u8, added: s.trailing(s.u16) });
    assertLayout(schema, { old: 1 }, '01');
    assertLayout(schema, { old: 1, added: 2 }, '01 0200');
    assertRefused(schema, '01 02');
  });

  it('a schema refuses bytes after its end', () => {
    assertRefused(s.u8, '01 02');
    assertRefused(s.nested(s.u8), '02 01 02');
  });

  it('values that a schema does not allow are refused', () => {
    assertRefused(s.bool, '02');
    assertRefused(s.nullable(s.u8), '02 00');
    for (const hex of ['01', '04']) assertRefused(s.enumeration(['a', 'b'], 2), hex);
    assertRefused(SHAPE, '02');
    assertRefused(s.versioned(3, s.u8), '04 01');
    assertRefused(s.validUtf8, '01 e9');
    assertRefused(s.flags({ a: 1, b: 4 }), '02');
    assertRefused(s.list(s.u8, s.range(s.u8, 0, 1)), '02 00 00');
    assertRefused(s.list(s.u8), 'ffffffffffffff0f 00');
    assertRefused(
      s.refine(s.u8, (value) => value % 2 === 0, 'it is odd'),
      '01',
    );
  });

  it('a refusal can have its own code, and truncation keeps the general one', () => {
    const schema = s.refusing('REQUEST_MALFORMED', 'a request', s.bool);
    const message = 'a request cannot be read: 2 is neither 0 nor 1';
    assert.throws(() => s.decode(schema, bytesOf('02')), { code: 'REQUEST_MALFORMED', message });
    assertRefused(schema, '');
  });

  it('an encoding that fails leaves nothing behind for the next one', () => {
    assert.throws(() => s.encode(s.list(s.u64), [1, -1]));
    assert.throws(() => s.encode(s.list(s.u8, s.constant(2)), [1]));
    assertLayout(s.u8, 1, '01');
  });

  it('a value is read as it was written, and every cut of its bytes is refused', async () => {
    await fc.assert(
      fc.property(samples, (sample) => {
        const bytes = s.encode(SAMPLE, sample);
        assert.deepEqual(s.decode(SAMPLE, bytes), { ...sample });
        for (let end = 0; end < bytes.length; end++) {
          assert.throws(() => s.decode(SAMPLE, bytes.subarray(0, end)), MALFORMED);
        }
      }),
    );
  });

  it('damaged bytes are refused, or are the encoding of what is read', async () => {
    await fc.assert(
      fc.property(samples, fc.nat(), fc.nat(255), (sample, at, byte) => {
        const bytes = s.encode(SAMPLE, sample);
        bytes[at % bytes.length] = byte;
        try {
          assert.deepEqual(s.encode(SAMPLE, s.decode(SAMPLE, bytes)), bytes);
        } catch (error) {
          if (!(error instanceof KahunaError && error.code === MALFORMED.code)) throw error;
        }
      }),
      { numRuns: 500 },
    );
  });
});
