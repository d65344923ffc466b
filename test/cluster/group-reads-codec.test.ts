/**
 * Reads of several partitions between nodes, and their answers: decoding returns the encoded values, and invalid bytes
 * are refused with a named error.
 */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { KahunaError } from '../../src/base/errors.ts';
import { decode, encode } from '../../src/base/schema.ts';
import {
  READ_ANSWERS,
  READS,
  type ReadAnswers,
  type Reads,
  REPEAT,
} from '../../src/cluster/requests/group-reads-codec.ts';
import { ErrorReply } from '../../src/resp/reply.ts';

const plain = { noNullPrototype: true } as const;
const bytes = fc.uint8Array({ maxLength: 200 }).map((some) => Buffer.from(some));
const u32 = fc.integer({ min: 0, max: 2 ** 32 - 1 });
const reads: fc.Arbitrary<Reads> = fc.record(
  {
    id: fc.maxSafeNat(),
    remainingMs: u32,
    name: fc.constantFrom('%TXGET', '%TXCHECK'),
    led: fc.array(fc.record({ group: u32, term: fc.maxSafeNat() }, plain), { maxLength: 3 }),
    parts: fc.array(
      fc.record({ group: u32, term: fc.maxSafeNat(), isSupported: fc.boolean(), payload: bytes }, plain),
      {
        minLength: 1,
        maxLength: 5,
      },
    ),
  },
  plain,
);
const reply = fc.oneof(bytes, fc.constantFrom(REPEAT, 0, 1, new ErrorReply('TRYAGAIN a transaction holds its keys')));
const answers: fc.Arbitrary<ReadAnswers> = fc.record(
  { id: fc.maxSafeNat(), isSupported: fc.boolean(), replies: fc.array(reply, { maxLength: 5 }) },
  plain,
);

const encodeReads = (fields: Reads): Buffer => encode(READS.schema, fields);
const readReads = (payload: Uint8Array): Reads => decode(READS.schema, payload);
const encodeAnswers = (fields: ReadAnswers): Buffer => encode(READ_ANSWERS.schema, fields);
const readReadAnswers = (payload: Uint8Array): ReadAnswers => decode(READ_ANSWERS.schema, payload);

/** Spaces between the fields of the format do not count. */
function hex(fields: string): string {
  return fields.replaceAll(' ', '');
}

/** Decodes the bytes with one of them changed; a refusal must be the named error. */
function readChanged(read: (payload: Uint8Array) => unknown, given: Buffer, at: number, mask: number): void {
  const changed = Buffer.from(given);
  const where = at % given.length;
  changed[where] = (changed[where] ?? 0) ^ mask;
  try {
    read(changed);
  } catch (error) {
    assert.ok(error instanceof KahunaError, String(error));
  }
}

const at = fc.nat();
const mask = fc.integer({ min: 1, max: 255 });

describe('reads between nodes', () => {
  const two = {
    id: 258,
    remainingMs: 5_000,
    name: '%TXGET',
    led: [{ group: 3, term: 5 }],
    parts: [
      { group: 1, term: 3, isSupported: true, payload: Buffer.from('ab') },
      { group: 2, term: 4, isSupported: false, payload: Buffer.from('') },
    ],
  };

  it('have these bytes', () => {
    assert.equal(
      encodeReads(two).toString('hex'),
      hex(
        '0201000000000000 88130000 06 255458474554 01 03000000 0500000000000000' +
          '02 01000000 0300000000000000 01 02 6162 02000000 0400000000000000 00 00',
      ),
    );
  });

  it('come out as they went in, and are refused by name wherever they are cut', async () => {
    await fc.assert(
      fc.property(reads, (given) => {
        const encoded = encodeReads(given);
        assert.deepEqual(readReads(encoded), given);
        for (let length = 0; length < encoded.length; length++) {
          assert.throws(() => readReads(encoded.subarray(0, length)), KahunaError);
        }
        assert.throws(() => readReads(Buffer.concat([encoded, Buffer.of(0)])), KahunaError);
      }),
    );
  });

  it('that were changed are refused by name, if they are refused', async () => {
    await fc.assert(
      fc.property(reads, at, mask, (given, where, change) => {
        readChanged(readReads, encodeReads(given), where, change);
      }),
      { numRuns: 1_000 },
    );
  });

  it('keep nothing of the memory that they are read from', () => {
    const encoded = encodeReads(two);
    const decoded = readReads(encoded);
    encoded.fill(0xdd);
    assert.deepEqual(decoded, two);
  });

  it('have whole milliseconds left, at least none, and at most 32 bits of them', () => {
    for (const [remainingMs, told] of [
      [-1, 0],
      [0.1, 1],
      [Number.POSITIVE_INFINITY, 2 ** 32 - 1],
    ] as const) {
      assert.equal(readReads(encodeReads({ ...two, remainingMs })).remainingMs, told);
    }
  });

  it('of nothing are refused', () => {
    assert.throws(() => readReads(encodeReads({ ...two, parts: [] })), { code: 'REQUEST_MALFORMED' });
  });
});

describe('answers to reads between nodes', () => {
  it('have these bytes', () => {
    const replies = [Buffer.from('ab'), REPEAT, 1, new ErrorReply('ERR x')];
    assert.equal(
      encodeAnswers({ id: 258, isSupported: true, replies }).toString('hex'),
      hex('0201000000000000 01 00 02 6162 02 01 04 3a310d0a 01 08 2d45525220780d0a'),
    );
  });

  it('come out as they went in; cut, they are refused by name, or have fewer sub-reads', async () => {
    await fc.assert(
      fc.property(answers, (given) => {
        const encoded = encodeAnswers(given);
        assert.deepEqual(readReadAnswers(encoded), given);
        for (let length = 0; length < encoded.length; length++) {
          try {
            const { replies } = readReadAnswers(encoded.subarray(0, length));
            assert.ok(replies.length < given.replies.length);
            assert.deepEqual(replies, given.replies.slice(0, replies.length));
          } catch (error) {
            assert.ok(error instanceof KahunaError, String(error));
          }
        }
      }),
    );
  });

  it('that were changed are refused by name, if they are refused', async () => {
    await fc.assert(
      fc.property(answers, at, mask, (given, where, change) => {
        readChanged(readReadAnswers, encodeAnswers(given), where, change);
      }),
      { numRuns: 1_000 },
    );
  });

  it('are refused if they have an unknown support or outcome, or not one reply to a sub-read', () => {
    assert.throws(() => readReadAnswers(Buffer.from(hex('0100000000000000 02'), 'hex')), { code: 'REQUEST_MALFORMED' });
    const counter = '0100000000000000 00';
    for (const outcome of ['03', '01 00', '01 08 3a310d0a 3a310d0a']) {
      const payload = Buffer.from(hex(`${counter} ${outcome}`), 'hex');
      assert.throws(() => readReadAnswers(payload), { code: 'REQUEST_MALFORMED' }, outcome);
    }
  });
});
