/**
 * Rules for every codec of messages and records: golden bytes; every message intact, truncated at every offset and
 * changed in each bit. A message is refused with a named error, or decoding and encoding it again gives the same
 * meaning.
 */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { KahunaError } from '../../src/base/errors.ts';
import * as s from '../../src/base/schema.ts';

export interface Case {
  readonly name: string;
  /** One message with each of its fields set, and its bytes. */
  readonly golden: Buffer;
  readonly hex: string;
  readonly any: fc.Arbitrary<Buffer>;
  /** Reads the message and writes it again. */
  readonly again: (bytes: Uint8Array) => Buffer;
}

export function codec<T>(one: {
  readonly name: string;
  readonly golden: NoInfer<T>;
  readonly hex: string;
  readonly any: fc.Arbitrary<NoInfer<T>>;
  readonly schema: s.Schema<T>;
}): Case {
  const encode = (message: T): Buffer => s.encode(one.schema, message);
  const decode = (bytes: Uint8Array): T => s.decode(one.schema, bytes);
  return {
    name: one.name,
    golden: encode(one.golden),
    hex: one.hex,
    any: one.any.map((message) => {
      const bytes = encode(message);
      const read = decode(bytes);
      bytes.fill(bytes.length % 256);
      assert.deepEqual(read, message, 'it is read as it was written, and keeps nothing of the bytes');
      return encode(message);
    }),
    again: (bytes) => encode(decode(bytes)),
  };
}

function refusedOrSame(again: Case['again'], bytes: Uint8Array): void {
  try {
    assert.ok(again(bytes).equals(bytes), `${Buffer.from(bytes).toString('hex')} means something else again`);
  } catch (error) {
    assert.ok(error instanceof KahunaError, String(error));
    assert.match(String(error.code), /^(VALUE|BYTES)_MALFORMED$/);
  }
}

/** The tests of each case; `what` names the kind of message. */
export function describeCodecs(what: string, cases: readonly Case[]): void {
  for (const { name: title, golden, hex, any, again } of cases) {
    describe(`${what}: ${title}`, () => {
      it('has these bytes', () => {
        assert.equal(golden.toString('hex'), hex);
      });

      it('comes out as it went in', async () => {
        await fc.assert(
          fc.property(any, (bytes) => {
            assert.ok(again(bytes).equals(bytes));
          }),
        );
      });

      it('is refused by name wherever it is cut, and if it goes on', () => {
        for (let length = 0; length < golden.length; length++) {
          assert.throws(() => again(golden.subarray(0, length)), KahunaError, `cut to ${length}`);
        }
        assert.throws(() => again(Buffer.concat([golden, Buffer.of(0)])), KahunaError);
      });

      it('that was changed is refused with a named error, or keeps its meaning when encoded again', async () => {
        for (let at = 0; at < golden.length; at++) {
          for (let byte = 0; byte < 256; byte++) {
            refusedOrSame(
              again,
              golden.map((old, i) => (i === at ? byte : old)),
            );
          }
        }
        await fc.assert(
          fc.property(any, fc.nat(), fc.integer({ min: 1, max: 255 }), (bytes, place, mask) => {
            if (bytes.length === 0) return;
            const at = place % bytes.length;
            bytes[at] = (bytes[at] ?? 0) ^ mask;
            refusedOrSame(again, bytes);
          }),
        );
      });

      it('of any bytes is read or refused by name', async () => {
        await fc.assert(fc.property(fc.uint8Array({ maxLength: 80 }), (bytes) => refusedOrSame(again, bytes)));
      });
    });
  }
}
