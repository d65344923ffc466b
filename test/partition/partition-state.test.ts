/**
 * The state of a partition besides its records: the effects of an entry on it, and its encoding.
 */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { KahunaError } from '../../src/base/errors.ts';
import { decode, encode } from '../../src/base/schema.ts';
import { CARRIED_ANSWERS, cutRun, joinRuns } from '../../src/partition/records/carried-answers.ts';
import { afterSwap, UNSWAPPED } from '../../src/partition/records/databases.ts';
import type { DecodedEntry } from '../../src/partition/records/entry-format.ts';
import {
  afterEntry,
  decodePartitionState,
  emptyPartitionState,
  encodePartitionState,
  flushedBefore,
  flushesOf,
  type PartitionState,
  PartitionStateEncoder,
} from '../../src/partition/records/partition-state.ts';
import { encodeConfState } from '../../src/raft/conf-codec.ts';
import { DATABASE_COUNT, LOCK_NAMESPACE, NAMESPACE_COUNT, ONCE_NAMESPACE } from '../../src/values/value.ts';
import { confState } from '../raft/arbitrary.ts';
import { answersIn, runOf } from '../support/answers.ts';

const MEMBERS = { voters: [1, 2, 3], votersOutgoing: [4], learners: [5], learnersNext: [] };
const NOTHING: DecodedEntry = {
  timeMs: 0,
  lastTimestamp: 0,
  countChanges: [],
  records: [],
  flushes: [],
  swaps: [],
  holds: null,
  split: null,
  freeze: null,
};
const databasesAfter = fc
  .array(fc.record({ first: fc.nat(15), second: fc.nat(15), timestamp: fc.maxSafeNat() }, { noNullPrototype: true }), {
    maxLength: 40,
  })
  .map((swaps) => swaps.reduce((databases, swap) => afterSwap(databases, swap, 0), UNSWAPPED));
const BYTES = new Uint8Array(3);

function at<T>(count: number, values: Readonly<Record<number, T>>, rest: T): T[] {
  return Array.from({ length: count }, (_, i) => values[i] ?? rest);
}

describe('partition state', () => {
  it('has these bytes', () => {
    const state: PartitionState = {
      ...emptyPartitionState(MEMBERS),
      timeMs: 0x0102_0304_05,
      lastTimestamp: 0x0607_0809,
      rollingHash: 0x0a0b_0c0d,
      keyCounts: at(NAMESPACE_COUNT, { 0: 7, 17: 9 }, 0),
      expiringCounts: at(DATABASE_COUNT, { 15: 3 }, 0),
      flushedAt: at(NAMESPACE_COUNT, { 1: 0x99 }, 0),
      holds: { floor: 0x11, passed: 0x12, revision: 0x13 },
      flushes: [
        { namespace: 1, timestamp: 0x98 },
        { namespace: 255, timestamp: 0x99 },
      ],
      earlierFlushes: at(DATABASE_COUNT, { 2: 0x97 }, 0),
    };
    const hex = Buffer.from(encodePartitionState(state)).toString('hex');
    const zeros = (count: number): string => '00'.repeat(count);
    assert.equal(
      hex,
      [
        `05050403020100000009080706000000000d0c0b0a`,
        '1d000000',
        Buffer.from(encodeConfState(MEMBERS)).toString('hex'),
        '13',
        `0700000000000000${zeros(8)}`,
        `${zeros(8)}9900000000000000`,
        zeros(15 * 16),
        `0900000000000000${zeros(8)}`,
        zeros(16),
        '10',
        zeros(15 * 8),
        '0300000000000000',
        '110000000000000012000000000000001300000000000000',
        '02019800000000000000ff9900000000000000',
        '01029700000000000000',
      ].join(''),
    );
    assert.deepEqual(decodePartitionState(Buffer.from(hex, 'hex')), state);
    const withRecords = { ...state, keyCounts: state.keyCounts.with(ONCE_NAMESPACE, 4) };
    assert.equal(
      Buffer.from(encodePartitionState(withRecords)).toString('hex'),
      hex.replace('130700', '140700').replace(`09${zeros(31)}10`, `09${zeros(31)}04${zeros(15)}10`),
    );
  });

  it('comes out of its bytes, and damaged ones are refused by name', async () => {
    const number = fc.maxSafeNat();
    const numbers = fc.array(number, { minLength: NAMESPACE_COUNT, maxLength: NAMESPACE_COUNT });
    const state = fc.record(
      {
        timeMs: number,
        lastTimestamp: number,
        rollingHash: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
        confState: confState(true),
        keyCounts: numbers,
        expiringCounts: fc.array(number, { minLength: DATABASE_COUNT, maxLength: DATABASE_COUNT }),
        flushedAt: numbers,
        holds: fc.record({ floor: number, passed: number, revision: number }, { noNullPrototype: true }),
        flushes: fc.array(fc.record({ namespace: fc.nat(255), timestamp: number }, { noNullPrototype: true }), {
          maxLength: 32,
        }),
        earlierFlushes: fc.array(number, { minLength: DATABASE_COUNT, maxLength: DATABASE_COUNT }),
        databases: databasesAfter,
        slots: fc.constantFrom(null, { first: 5, last: 16_383 }),
        frozen: fc.constantFrom(null, { into: 9, term: 4 }),
      },
      { noNullPrototype: true },
    );
    await fc.assert(
      fc.property(state, fc.nat(), fc.integer({ min: 1, max: 255 }), fc.boolean(), (given, place, mask, isCut) => {
        const bytes = encodePartitionState(given);
        assert.deepEqual(decodePartitionState(bytes), given);
        const where = place % bytes.length;
        const damaged = isCut
          ? bytes.slice(0, where)
          : Uint8Array.from(bytes, (byte, i) => (i === where ? byte ^ mask : byte));
        try {
          decodePartitionState(damaged);
          assert.ok(!isCut, 'a cut state was read');
        } catch (error) {
          assert.ok(error instanceof KahunaError, String(error));
        }
      }),
    );
  });

  it('has the same bytes when it is encoded behind another one, whatever has changed', async () => {
    const change = fc.constantFrom<Partial<DecodedEntry>>(
      {},
      { countChanges: [{ counter: 2, change: 3 }] },
      { countChanges: [{ counter: 130, change: 1 }] },
      { flushes: [{ namespace: 3, timestamp: 5 }] },
      { swaps: [{ first: 3, second: 0, timestamp: 5 }] },
      { holds: { floor: 7, passed: 3, revision: 9 } },
    );
    const entries = fc.array(fc.record({ change, timeMs: fc.nat(), lastTimestamp: fc.maxSafeNat() }));
    await fc.assert(
      fc.property(entries, (given) => {
        const encoder = new PartitionStateEncoder();
        let state = emptyPartitionState(MEMBERS);
        for (const { change: changed, ...times } of given) {
          state = afterEntry(state, BYTES, { ...NOTHING, ...times, ...changed });
          assert.deepEqual(encoder.encode(state), encodePartitionState(state));
        }
      }),
    );
  });

  it('counts keys, and refuses a history in which there would be fewer than none', () => {
    const one = afterEntry(emptyPartitionState(MEMBERS), BYTES, {
      ...NOTHING,
      countChanges: [{ counter: 2, change: 3 }],
    });
    assert.equal(one.keyCounts[2], 3);
    assert.throws(() => afterEntry(one, BYTES, { ...NOTHING, countChanges: [{ counter: 2, change: -4 }] }), {
      code: 'STATE_DIVERGED',
    });
  });

  it('counts the keys of a database that expire apart from all of them', () => {
    const one = afterEntry(emptyPartitionState(MEMBERS), BYTES, {
      ...NOTHING,
      countChanges: [
        { counter: 2, change: 3 },
        { counter: 128 + 2, change: 2 },
      ],
    });
    assert.deepEqual([one.keyCounts[2], one.expiringCounts[2]], [3, 2]);
    assert.throws(() => afterEntry(one, BYTES, { ...NOTHING, countChanges: [{ counter: 130, change: -3 }] }), {
      code: 'STATE_DIVERGED',
    });
  });

  it('notes a flush of one database, or of all sixteen; locks and sequences stay', () => {
    const one = afterEntry(emptyPartitionState(MEMBERS), BYTES, {
      ...NOTHING,
      flushes: [{ namespace: 3, timestamp: 5 }],
    });
    assert.deepEqual(one.flushedAt, at(NAMESPACE_COUNT, { 3: 5 }, 0));
    const all = afterEntry(one, BYTES, { ...NOTHING, flushes: [{ namespace: 255, timestamp: 6 }] });
    assert.deepEqual(
      all.flushedAt,
      Array.from({ length: NAMESPACE_COUNT }, (_, namespace) => (namespace < LOCK_NAMESPACE ? 6 : 0)),
    );
  });

  it('remembers flushes, and of those that it forgets the last of each database', () => {
    let state = afterEntry(emptyPartitionState(MEMBERS), BYTES, {
      ...NOTHING,
      flushes: [{ namespace: 2, timestamp: 5 }],
    });
    assert.deepEqual(
      [4, 5, 9].map((moment) => flushedBefore(state, 2, moment)),
      [0, 5, 5],
    );
    assert.equal(flushedBefore(state, 3, 9), 0);
    for (let i = 0; i < 32; i++) {
      state = afterEntry(state, BYTES, { ...NOTHING, flushes: [{ namespace: i === 7 ? 255 : 3, timestamp: 10 + i }] });
    }
    assert.equal(state.flushes.length, 32);
    assert.deepEqual(
      [4, 5, 9].map((moment) => flushedBefore(state, 2, moment)),
      [null, 5, 5],
    );
    assert.deepEqual(
      [16, 17, 90].map((moment) => flushedBefore(state, 2, moment)),
      [5, 17, 17],
    );
    assert.deepEqual(flushesOf(state, 2), { from: 5, timestamps: [17] });
    assert.deepEqual(
      [9, 10, 41].map((moment) => flushedBefore(state, 3, moment)),
      [0, 10, 41],
    );
    assert.equal(flushedBefore(state, LOCK_NAMESPACE, 90), 0);
  });

  it('remembers the flushes that came after a timestamp that is held, for as long as it is', () => {
    const flush = (state: PartitionState, timestamp: number): PartitionState =>
      afterEntry(state, BYTES, { ...NOTHING, flushes: [{ namespace: timestamp % 2, timestamp }] });
    const hold = (state: PartitionState, floor: number): PartitionState =>
      afterEntry(state, BYTES, { ...NOTHING, holds: { floor, passed: 0, revision: floor } });
    let state = hold(flush(emptyPartitionState(MEMBERS), 2), 5);
    for (let timestamp = 10; timestamp < 265; timestamp++) state = flush(state, timestamp);
    assert.deepEqual([flushedBefore(state, 0, 5), flushedBefore(state, 1, 5)], [2, 0]);
    assert.deepEqual(decodePartitionState(encodePartitionState(state)), state);
    state = flush(state, 265);
    assert.equal(flushedBefore(state, 0, 5), null, 'there is a bound');
    state = flush(hold(state, 0), 266);
    assert.equal(state.flushes.length, 32);
  });

  it('says which timestamps are held, as of the last entry that sets them', () => {
    const holds = { floor: 7, passed: 3, revision: 9 };
    const one = afterEntry(emptyPartitionState(MEMBERS), BYTES, { ...NOTHING, holds });
    assert.deepEqual(afterEntry(one, BYTES, NOTHING).holds, holds);
  });

  it('never falls in time, and differs after different histories', () => {
    const first = afterEntry(emptyPartitionState(MEMBERS), BYTES, { ...NOTHING, timeMs: 9, lastTimestamp: 8 });
    const second = afterEntry(first, Uint8Array.of(1), { ...NOTHING, timeMs: 5, lastTimestamp: 4 });
    assert.deepEqual([second.timeMs, second.lastTimestamp], [9, 8]);
    const other = afterEntry(first, Uint8Array.of(2), NOTHING);
    assert.notEqual(second.rollingHash, other.rollingHash);
    const swapped = afterEntry(afterEntry(emptyPartitionState(MEMBERS), Uint8Array.of(1), NOTHING), BYTES, NOTHING);
    assert.notEqual(swapped.rollingHash, second.rollingHash);
  });
});

describe('carried answers', () => {
  it('have these bytes', () => {
    const answers = [{ node: 3, epoch: 0x66, counter: 0x77, reply: Buffer.from('+OK') }];
    const bytes = encode(CARRIED_ANSWERS, runOf(answers));
    assert.equal(
      Buffer.from(bytes).toString('hex'),
      '01010000000300000066000000000000007700000000000000030000002b4f4b',
    );
    assert.deepEqual(
      answersIn(decode(CARRIED_ANSWERS, bytes)).map(({ reply, ...id }) => ({ ...id, reply: Buffer.from(reply) })),
      answers,
    );
  });

  it('can be divided after any answer, and joined again', () => {
    const answers = ['', '+OK', ':12345'].map((text, i) => ({
      node: 3,
      epoch: 1,
      counter: i,
      reply: Buffer.from(text),
    }));
    for (let count = 0; count <= answers.length + 1; count++) {
      const runs = cutRun(runOf(answers), count);
      assert.deepEqual(runs, [runOf(answers.slice(0, count)), runOf(answers.slice(count))]);
      assert.deepEqual(joinRuns(runs), runOf(answers));
    }
  });

  it('are refused by name wherever they are cut', () => {
    const bytes = encode(CARRIED_ANSWERS, runOf([{ node: 3, epoch: 1, counter: 2, reply: Buffer.from('+OK') }]));
    for (let length = 0; length < bytes.length; length++) {
      assert.throws(() => decode(CARRIED_ANSWERS, bytes.slice(0, length)), KahunaError);
    }
  });
});
