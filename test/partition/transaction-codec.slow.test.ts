/**
 * The messages between coordinators and partitions, and the records of transactions.
 */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { KahunaError } from '../../src/base/errors.ts';
import { decode, encode } from '../../src/base/schema.ts';
import { PARTS_ANSWER, PARTS_REQUEST } from '../../src/partition/records/collection-parts.ts';
import { NAMES_END } from '../../src/values/collections/name-ranges.ts';
import {
  AWAIT_REQUEST,
  CALL_ANSWER,
  CALL_REQUEST,
  CHECK_REQUEST,
  COMMIT_REQUEST,
  COPY_ANSWER,
  COPY_REQUEST,
  DECISION,
  FETCHED,
  FORWARD_ANSWER,
  FORWARD_REQUEST,
  INTENT,
  KEY_NAMES,
  LOCK_REQUEST,
  LOCK_WAITS,
  OUTCOME,
  RESOLVE_REQUEST,
  STAGE_REQUEST,
  STATUS_REQUEST,
  TRANSACTION_IDS,
} from '../../src/partition/records/transaction-messages.ts';
import { withFieldExpiry } from '../../src/values/collections/field-ttl.ts';
import { pack } from '../../src/values/collections/packed.ts';
import { stringFromBytes } from '../../src/values/string.ts';
import { NAMESPACE_COUNT } from '../../src/values/value.ts';
import { type Case, codec, describeCodecs } from './codec-suite.ts';

const plain = { noNullPrototype: true } as const;
const u32 = fc.integer({ min: 0, max: 2 ** 32 - 1 });
const u64 = fc.maxSafeNat();
const id = fc.record({ node: u32, epoch: u64, counter: u64 }, plain);
const latin1 = fc.uint8Array({ maxLength: 12 }).map((bytes) => Buffer.from(bytes).toString('latin1'));
const name = { namespace: fc.nat(NAMESPACE_COUNT - 1), key: latin1 };
const value = fc.oneof(
  latin1,
  fc.integer({ min: 16_380, max: 16_400 }).map((length) => stringFromBytes(Buffer.alloc(length, 1))),
);
const object = fc.option(fc.record({ value, expiresAtMs: fc.oneof(fc.constant(0), u64) }, plain));
const check = fc.record({ ...name, version: u64 }, plain);
const payload = fc.oneof(
  latin1,
  fc.tuple(latin1, fc.integer({ min: 1 })).map(([text, ms]) => withFieldExpiry(text, ms)),
);
const elements = fc
  .array(fc.tuple(latin1, fc.option(payload, { nil: undefined })), { maxLength: 3 })
  .map((entries) => new Map(entries));
const writes = fc.array(
  fc.oneof(
    fc.record({ ...name, object }, plain),
    fc.record({ ...name, object, forgetsPast: fc.constant(true as const) }, plain),
    fc.record({ ...name, object: fc.record({ value, expiresAtMs: u64 }, plain), elements }, plain),
  ),
  { maxLength: 3 },
);
const checks = fc.array(check, { maxLength: 3 });
const intent = fc.record({ id, anchor: u32, term: u64, decideByMs: u64, checks, writes }, plain);
const buffer = fc.uint8Array({ maxLength: 12 }).map((bytes) => Buffer.from(bytes));
const protocol = fc.constantFrom(2 as const, 3 as const);
const call = fc.record({ database: name.namespace, name: latin1, argv: fc.array(buffer, { maxLength: 3 }) }, plain);
const mode = fc.constantFrom('read' as const, 'write' as const);

const ID = { node: 3, epoch: 0x0405, counter: 0x06 };
const ID_HEX = '0300000005040000000000000600000000000000';
const KEY = { namespace: 2, key: 'k\xff' };
const KEY_HEX = '02026bff';
const SAMPLE = {
  id: ID,
  anchor: 7,
  term: 8,
  decideByMs: 9,
  checks: [{ ...KEY, version: 0x0a0b }],
  writes: [
    { ...KEY, object: { value: 'v', expiresAtMs: 0 } },
    { namespace: 18, key: '', object: null },
    { ...KEY, object: null, forgetsPast: true as const },
  ],
};
const INTENT_HEX =
  `${ID_HEX}0700000008000000000000000900000000000000` +
  `01${KEY_HEX}0b0a000000000000` +
  `03${KEY_HEX}010301007600120000${KEY_HEX}02`;

const CHANGE = {
  ...KEY,
  object: { value: 'v', expiresAtMs: 0 },
  elements: new Map([
    ['f', 'p'],
    ['g', undefined],
    ['h', withFieldExpiry('x', 5)],
  ]),
};
const CHANGE_HEX = `${KEY_HEX}0903010076000301660101700167` + '00' + '0168' + '0209' + '000000000000000578';

const cases: readonly Case[] = [
  codec({
    name: 'lock',
    golden: {
      id: ID,
      waits: true,
      isConfirmed: true,
      leaseMs: 0x1122,
      keys: [
        { ...KEY, mode: 'write' },
        { ...KEY, mode: 'read' },
      ],
    },
    hex: `${ID_HEX}032211000002${KEY_HEX}01${KEY_HEX}00`,
    any: fc.record(
      {
        id,
        waits: fc.boolean(),
        isConfirmed: fc.boolean(),
        leaseMs: u32,
        keys: fc.array(fc.record({ ...name, mode }, plain)),
      },
      plain,
    ),
    schema: LOCK_REQUEST,
  }),
  codec({
    name: 'await',
    golden: {
      id: ID,
      takes: true,
      type: 'zset',
      consumerGroup: 'g',
      waitMs: 0x2233,
      keys: [{ ...KEY, version: 0x0a0b }],
    },
    hex: `${ID_HEX}01033322000000000000016701${KEY_HEX}0b0a000000000000`,
    any: fc.record(
      {
        id,
        takes: fc.boolean(),
        type: fc.constantFrom(null, 'list', 'set', 'zset', 'hash', 'stream'),
        consumerGroup: latin1,
        waitMs: fc.oneof(fc.nat(), fc.constant(Number.POSITIVE_INFINITY)),
        keys: fc.array(check),
      },
      plain,
    ),
    schema: AWAIT_REQUEST,
  }),
  codec({
    name: 'keys',
    golden: [KEY],
    hex: `01${KEY_HEX}`,
    any: fc.array(fc.record(name, plain)),
    schema: KEY_NAMES,
  }),
  codec({
    name: 'objects',
    golden: {
      hasObjects: true,
      term: 1,
      closed: 6,
      settled: 7,
      nowMs: 2,
      wallMs: 8,
      objects: [
        { version: 3, object: null },
        { version: 4, object: { value: 'v', expiresAtMs: 5 } },
      ],
    },
    hex:
      '010100000000000000070000000000000002000000000000000800000000000000' +
      '02030000000000000000' +
      '0400000000000000' +
      '010b010105000000000000007600' +
      '0600000000000000',
    any: fc.record(
      {
        hasObjects: fc.boolean(),
        term: u64,
        closed: u64,
        settled: u64,
        nowMs: u64,
        wallMs: u64,
        objects: fc.array(fc.record({ version: u64, object }, plain), { maxLength: 3 }),
      },
      plain,
    ),
    schema: FETCHED,
  }),
  codec({
    name: 'check',
    golden: { term: 4, checks: [{ ...KEY, version: 5 }] },
    hex: `040000000000000001${KEY_HEX}0500000000000000`,
    any: fc.record({ term: u64, checks: fc.array(check) }, plain),
    schema: CHECK_REQUEST,
  }),
  codec({
    name: 'intent',
    golden: SAMPLE,
    hex: INTENT_HEX,
    any: intent,
    schema: INTENT,
  }),
  codec({
    name: 'commit',
    golden: { timestampMin: 0x21, participants: [2, 5], settled: [ID], intent: SAMPLE },
    hex: `210000000000000002020000000500000001${ID_HEX}${INTENT_HEX}`,
    any: fc.record({ timestampMin: u64, participants: fc.array(u32), settled: fc.array(id), intent }, plain),
    schema: COMMIT_REQUEST,
  }),
  codec({
    name: 'calls',
    golden: {
      id: ID,
      isConfirmed: true,
      term: 4,
      protocol: 3 as const,
      checks: [{ ...KEY, version: 5 }],
      writes: [CHANGE],
      calls: [{ database: 1, name: 'HLEN', argv: [Buffer.from('hlen'), Buffer.from('k\xff', 'latin1')] }],
    },
    hex: `${ID_HEX}0104000000000000000301${KEY_HEX}050000000000000001${CHANGE_HEX}010104484c454e0204686c656e026bff`,
    any: fc.record(
      {
        id,
        isConfirmed: fc.boolean(),
        term: u64,
        protocol,
        checks,
        writes,
        calls: fc.array(call, { maxLength: 3 }),
      },
      plain,
    ),
    schema: CALL_REQUEST,
  }),
  codec({
    name: 'called',
    golden: { isCurrent: true, replies: [Buffer.from(':1\r\n')], writes: [CHANGE] },
    hex: `0101043a310d0a01${CHANGE_HEX}`,
    any: fc.record({ isCurrent: fc.boolean(), replies: fc.array(buffer, { maxLength: 3 }), writes }, plain),
    schema: CALL_ANSWER,
  }),
  codec({
    name: 'copying',
    golden: { id: ID, isConfirmed: true, term: 0x61, check: { ...KEY, version: 0x62 }, position: 0x63 },
    hex: `${ID_HEX}016100000000000000${KEY_HEX}62000000000000006300000000000000`,
    any: fc.record(
      { id, isConfirmed: fc.boolean(), term: u64, check: fc.record({ ...name, version: u64 }, plain), position: u64 },
      plain,
    ),
    schema: COPY_REQUEST,
  }),
  codec({
    name: 'copied',
    golden: { next: 0x71, elements: pack('set', '', [['m', '']]) },
    hex: '0171000000000000000703000001026d0000',
    any: fc.option(
      fc.record(
        {
          next: u64,
          elements: fc.option(latin1.map((member) => pack('set', '', [[member, '']]))),
        },
        plain,
      ),
    ),
    schema: COPY_ANSWER,
  }),
  codec({
    name: 'fetching',
    golden: {
      id: ID,
      isConfirmed: true,
      keys: [KEY],
      parts: [
        {
          check: { ...KEY, version: 0x62 },
          names: ['n'],
          ranges: [{ from: 'a', to: `b${NAMES_END}`, count: 5, isReverse: true }],
        },
      ],
    },
    hex: `${ID_HEX}0101${KEY_HEX}01${KEY_HEX}620000000000000001016e010161000162010501`,
    any: fc.record(
      {
        id,
        isConfirmed: fc.boolean(),
        keys: fc.array(fc.record(name, plain)),
        parts: fc.array(
          fc.record(
            { check: fc.record({ ...name, version: u64 }, plain), names: fc.array(latin1), ranges: fc.constant([]) },
            plain,
          ),
        ),
      },
      plain,
    ),
    schema: PARTS_REQUEST,
  }),
  codec({
    name: 'fetched parts',
    golden: {
      fetched: Buffer.from('f'),
      parts: [
        {
          elements: [
            { name: 'n', payload: 'p' },
            { name: 'o', payload: null },
          ],
          ranges: [{ from: '', to: NAMES_END }],
        },
      ],
    },
    hex: '01660102016e010170016f000100000001',
    any: fc.record(
      {
        fetched: fc.constant(Buffer.from('f')),
        parts: fc.array(
          fc.record(
            {
              elements: fc.array(fc.record({ name: latin1, payload: fc.option(latin1) }, plain)),
              ranges: fc.array(fc.record({ from: latin1, to: latin1.map((text) => text + NAMES_END) }, plain)),
            },
            plain,
          ),
        ),
      },
      plain,
    ),
    schema: PARTS_ANSWER,
  }),
  codec({
    name: 'draft',
    golden: { id: ID, name: KEY, position: 0x81, elements: pack('set', '', [['m', '']]), isLast: true },
    hex: `${ID_HEX}${KEY_HEX}8100000000000000030703000001026d0000`,
    any: fc.record(
      {
        id,
        name: fc.record(name, plain),
        position: u64,
        elements: fc.option(latin1.map((member) => pack('set', '', [[member, '']]))),
        isLast: fc.boolean(),
      },
      plain,
    ),
    schema: STAGE_REQUEST,
  }),
  codec({
    name: 'lock waits',
    golden: [{ waiter: ID, isInteractive: true, holder: ID }],
    hex: `01${ID_HEX}01${ID_HEX}`,
    any: fc.array(fc.record({ waiter: id, isInteractive: fc.boolean(), holder: id }, plain)),
    schema: LOCK_WAITS,
  }),
  codec({
    name: 'outcome',
    golden: { isDone: true, timestamp: 0x31 },
    hex: '013100000000000000',
    any: fc.record({ isDone: fc.boolean(), timestamp: u64 }, plain),
    schema: OUTCOME,
  }),
  codec({
    name: 'resolve',
    golden: { id: ID, timestamp: 0x41 },
    hex: `${ID_HEX}4100000000000000`,
    any: fc.record({ id, timestamp: u64 }, plain),
    schema: RESOLVE_REQUEST,
  }),
  codec({
    name: 'forwarded request',
    golden: {
      ...{ isExec: true, isNoTouch: false, isCombined: true, isIndependent: true, protocol: 3 as const },
      calls: [{ database: 1, name: 'DEL', argv: [Buffer.from('k')] }],
      watched: [{ ...KEY, version: 5 }],
      keys: [KEY],
      first: { ms: 6, remembered: 'r' },
    },
    hex: `0d0301010344454c01016b01${KEY_HEX}050000000000000001${KEY_HEX}06000000000000000172`,
    any: fc.record(
      {
        ...{
          isExec: fc.boolean(),
          isNoTouch: fc.boolean(),
          isCombined: fc.boolean(),
          isIndependent: fc.boolean(),
          protocol,
        },
        calls: fc.array(call, { maxLength: 3 }),
        watched: checks,
        keys: fc.array(fc.record(name, plain), { maxLength: 3 }),
        first: fc.record({ ms: u64, remembered: latin1 }, plain),
      },
      plain,
    ),
    schema: FORWARD_REQUEST,
  }),
  codec({
    name: 'answer to a forwarded request',
    golden: {
      outcome: 'waits',
      keys: [{ ...KEY, version: 5 }],
      type: null,
      consumerGroup: 'g',
      first: { ms: 6, remembered: '' },
    },
    hex: `0101${KEY_HEX}0500000000000000000167060000000000000000`,
    any: fc.oneof(
      fc.record({ outcome: fc.constant('reply' as const), hasMetOthers: fc.boolean(), reply: buffer }, plain),
      fc.record({ outcome: fc.constantFrom('alone' as const, 'lost' as const) }, plain),
    ),
    schema: FORWARD_ANSWER,
  }),
  codec({
    name: 'status',
    golden: { id: ID, decideByMs: 0x51 },
    hex: `${ID_HEX}5100000000000000`,
    any: fc.record({ id, decideByMs: u64 }, plain),
    schema: STATUS_REQUEST,
  }),
  codec({
    name: 'ids',
    golden: [ID, ID],
    hex: `02${ID_HEX}${ID_HEX}`,
    any: fc.array(id),
    schema: TRANSACTION_IDS,
  }),
  codec({
    name: 'decision',
    golden: { timestamp: 0x61, participants: [1, 2] },
    hex: '6100000000000000020100000002000000',
    any: fc.record({ timestamp: u64, participants: fc.array(u32) }, plain),
    schema: DECISION,
  }),
];

describeCodecs('transaction message', cases);

describe('transaction messages', () => {
  it('have these bytes in the fields and variants of forwarding', () => {
    const answers = [{ ...ID, reply: Buffer.from('ok') }];
    const encoded = [
      encode(COMMIT_REQUEST, { timestampMin: 0x21, participants: [], settled: [], intent: SAMPLE, answers }),
      encode(RESOLVE_REQUEST, { id: ID, timestamp: 0x41, isDeferrable: true }),
      encode(FORWARD_ANSWER, { outcome: 'reply', hasMetOthers: true, reply: Buffer.from('ok') }),
      encode(FORWARD_ANSWER, { outcome: 'alone' }),
      encode(FORWARD_ANSWER, { outcome: 'lost' }),
    ];
    assert.deepEqual(
      encoded.map((bytes) => bytes.toString('hex')),
      [
        `21000000000000000000${INTENT_HEX}01000000${ID_HEX}020000006f6b`,
        `${ID_HEX}410000000000000001`,
        '0001026f6b',
        '02',
        '03',
      ],
    );
  });

  it('that claim to hold more than follows are refused before much is built', () => {
    const countOfMany = Buffer.from('ffffffffffff07', 'hex');
    assert.throws(() => decode(KEY_NAMES, countOfMany), KahunaError);
    assert.throws(() => decode(TRANSACTION_IDS, countOfMany), KahunaError);
    assert.throws(() => decode(DECISION, Buffer.concat([Buffer.alloc(8), countOfMany])), KahunaError);
  });
});
