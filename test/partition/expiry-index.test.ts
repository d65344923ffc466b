/** The position of a record in the expiry index, against the decoded record. */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { carriedAnswersRecord } from '../../src/partition/records/carried-answers.ts';
import { EXPIRY_INDEX } from '../../src/partition/records/expiry-index.ts';
import { NO_ENTRY } from '../../src/storage/data/indexes/types.ts';
import { encodeElementKey, encodePageKey, encodeRecordKey } from '../../src/storage/data/keys.ts';
import { sealRecord } from '../../src/storage/data/records.ts';
import { storedPayload, withFieldExpiry } from '../../src/values/collections/field-ttl.ts';
import { pack } from '../../src/values/collections/packed.ts';
import { runOf } from '../support/answers.ts';
import { encodeKeyRecord } from '../support/key-records.ts';

const KEY = encodeRecordKey(1, 0, 'k');
const ELEMENT = encodeElementKey(1, 'id', 'field');
const time = fc.oneof(fc.constant(0), fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }));
const text = fc.uint8Array({ maxLength: 200, size: 'max' }).map((bytes) => Buffer.from(bytes).toString('latin1'));

function positionOf(key: Uint8Array, payload: Uint8Array): number {
  return EXPIRY_INDEX.positionOf(key, sealRecord(key, 1, payload));
}

function firstOf(...times: readonly number[]): number {
  return times.some((ms) => ms !== 0) ? Math.min(...times.filter((ms) => ms !== 0)) : NO_ENTRY;
}

describe('the expiry index', () => {
  it('has a string at its time of expiry', async () => {
    await fc.assert(
      fc.property(text, time, (value, ms) => positionOf(KEY, encodeKeyRecord(value, ms)) === firstOf(ms)),
    );
  });

  it('has a small hash at the first expiry of the key and its fields', async () => {
    const fields = fc.array(fc.tuple(text, text, time), { minLength: 1 });
    await fc.assert(
      fc.property(text, fields, time, (state, given, ms) => {
        const entries = given.map(([name, value, at], i) => [`${i} ${name}`, withFieldExpiry(value, at)] as const);
        const record = encodeKeyRecord(pack('hash', state, entries, 0), ms);
        assert.equal(positionOf(KEY, record), firstOf(ms, ...given.map(([, , at]) => at)));
      }),
    );
  });

  it('has each field of a large hash at its own time', async () => {
    await fc.assert(
      fc.property(text, time, (value, ms) => {
        const stored = ms === 0 ? `\x00${value}` : `\x01${storedPayload(withFieldExpiry(value, ms))}`;
        assert.equal(positionOf(ELEMENT, Buffer.from(stored, 'latin1')), firstOf(ms));
      }),
    );
  });

  it('has no page of a string, even if it begins like a key record', async () => {
    await fc.assert(
      fc.property(fc.constantFrom(0, 1, 5), fc.constantFrom(0, 1), fc.uint8Array(), (type, flags, rest) => {
        assert.equal(positionOf(encodePageKey(KEY, 0), Uint8Array.of(type, flags, ...rest)), NO_ENTRY);
      }),
    );
  });

  it('has no record of carried answers, even if it begins like a key record', () => {
    const { key, sealed } = carriedAnswersRecord(
      1,
      runOf([{ node: 1, epoch: 256, counter: 1, reply: Buffer.of() }]),
      1,
    );
    assert.equal(EXPIRY_INDEX.positionOf(key, sealed ?? assert.fail()), NO_ENTRY);
  });
});
