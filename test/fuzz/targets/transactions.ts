/**
 * Transactions across partitions: their messages and records as bytes, and a leader that receives any of them.
 */
import assert from 'node:assert/strict';
import { ByteReader, ByteWriter } from '../../../src/base/bytes.ts';
import { decode, encode } from '../../../src/base/schema.ts';
import { participantSpecs } from '../../../src/partition/evaluate/steps/participant.ts';
import { PARTS_ANSWER, PARTS_REQUEST } from '../../../src/partition/records/collection-parts.ts';
import { NAMES_END } from '../../../src/values/collections/name-ranges.ts';
import { FETCH_REQUEST, GLOBAL_LOCK_ANSWER, LIST_REQUEST } from '../../../src/partition/records/global-lock-codec.ts';
import {
  AWAIT_REQUEST,
  type AwaitRequest,
  CHECK_REQUEST,
  COMMIT_REQUEST,
  DECISION,
  FETCHED,
  FORWARD_ANSWER,
  FORWARD_REQUEST,
  type ForwardRequest,
  INTENT,
  KEY_NAMES,
  LOCK_REQUEST,
  OUTCOME,
  RENEWAL_NOTICE,
  RESOLVE_REQUEST,
  TRANSACTION_IDS,
} from '../../../src/partition/records/transaction-messages.ts';
import { PAGE_BYTES, stringFromBytes } from '../../../src/values/string.ts';
import { readBlob, type ValueBlob, writeBlob } from '../../../src/values/blob.ts';
import { TestLeader } from '../../partition/leader.ts';
import type { FuzzTarget } from '../target.ts';
import { codecTarget } from './round-trip.ts';

const id = { node: 2, epoch: 9, counter: 4 };
const other = { ...id, counter: 5 };
const key = { namespace: 0, key: 'k' };
const object: ValueBlob = { value: 'value', expiresAtMs: 0 };
const lock = {
  id,
  waits: false,
  isConfirmed: false,
  leaseMs: 1_000,
  keys: [
    { ...key, mode: 'write' as const },
    { namespace: 16, key: 'other', mode: 'read' as const },
  ],
};
/** An intent as a leader of the first term would find it, before any write. */
const intent = {
  id,
  anchor: 1,
  term: 1,
  decideByMs: 1_700_000_060_000,
  checks: [{ ...key, version: 1 }],
  writes: [
    { ...key, object },
    { namespace: 0, key: 'j', object: null },
  ],
};
const blind = { ...intent, id: other, term: 0, checks: [] };
/** Empties a database; and a similar, invalid write. */
const flush = { ...blind, writes: [{ namespace: 18, key: '{1}*3', object: null }] };
const nonsense = { ...blind, writes: [{ namespace: 18, key: '{1}*16', object }] };
const waiting: AwaitRequest = {
  id,
  takes: true,
  type: 'list',
  consumerGroup: '',
  waitMs: Number.POSITIVE_INFINITY,
  keys: intent.checks,
};
const commit = { timestampMin: 0, participants: [2, 3], settled: [other], intent: blind };

const everything = { namespace: 18, key: '{1}*h2.9.4', mode: 'write' as const, version: 0 };
const fetching = { id, keys: lock.keys, neededCount: 1, bytes: 100 };
const listing = { id, namespace: 0, cursor: 0n, count: 10, filter: 'k*' };

function wholeBytes(one: ValueBlob): Uint8Array {
  const writer = new ByteWriter(64);
  writeBlob(writer, one);
  return writer.finishCopy();
}

const forwarded: ForwardRequest = {
  isExec: true,
  isNoTouch: false,
  isCombined: false,
  isIndependent: false,
  protocol: 2,
  calls: [{ database: 0, name: 'INCR', argv: [Buffer.from('incr'), Buffer.from('k')] }],
  watched: intent.checks,
  keys: [key],
  first: { ms: 5, remembered: '' },
};

const wantedParts = {
  id,
  isConfirmed: false,
  keys: lock.keys,
  parts: intent.checks.map((check) => ({
    check,
    names: ['n'],
    ranges: [{ from: '', to: NAMES_END, count: 3, isReverse: true }],
  })),
};

const messages: readonly FuzzTarget[] = [
  codecTarget({
    name: 'whole-object',
    about: 'an object that travels with a transaction',
    seeds: () => [
      wholeBytes(object),
      wholeBytes({ value: stringFromBytes(Buffer.alloc(PAGE_BYTES + 1)), expiresAtMs: 5 }),
    ],
    again: (input) => {
      const reader = new ByteReader(input);
      const read = readBlob(reader);
      reader.expectEnd();
      return wholeBytes(read);
    },
  }),
  codecTarget({
    name: 'transaction-lock',
    about: 'a coordinator takes keys',
    seeds: () => [
      encode(LOCK_REQUEST, lock),
      encode(LOCK_REQUEST, { ...lock, waits: true, isConfirmed: true, keys: [] }),
    ],
    again: (input) => encode(LOCK_REQUEST, decode(LOCK_REQUEST, input)),
  }),
  codecTarget({
    name: 'transaction-await',
    about: 'a coordinator stands in the queues of keys',
    seeds: () => [
      encode(AWAIT_REQUEST, waiting),
      encode(AWAIT_REQUEST, { ...waiting, takes: false, consumerGroup: 'g', waitMs: 1, keys: [] }),
    ],
    again: (input) => encode(AWAIT_REQUEST, decode(AWAIT_REQUEST, input)),
  }),
  codecTarget({
    name: 'transaction-keys',
    about: 'a coordinator reads keys',
    seeds: () => [encode(KEY_NAMES, lock.keys), encode(KEY_NAMES, [])],
    again: (input) => encode(KEY_NAMES, decode(KEY_NAMES, input)),
  }),
  codecTarget({
    name: 'transaction-objects',
    about: 'what a leader answers to both',
    seeds: () => [
      encode(FETCHED, { hasObjects: false, term: 3, closed: 2, settled: 1, nowMs: 4, wallMs: 1, objects: [] }),
      encode(FETCHED, {
        hasObjects: true,
        term: 3,
        closed: 2,
        settled: 1,
        nowMs: 4,
        wallMs: 1,
        objects: [
          { version: 5, object },
          { version: 6, object: null },
        ],
      }),
    ],
    again: (input) => encode(FETCHED, decode(FETCHED, input)),
  }),
  codecTarget({
    name: 'transaction-checks',
    about: 'a coordinator asks whether what it read is still so',
    seeds: () => [encode(CHECK_REQUEST, { term: 1, checks: intent.checks })],
    again: (input) => {
      const { term, checks } = decode(CHECK_REQUEST, input);
      return encode(CHECK_REQUEST, { term, checks });
    },
  }),
  codecTarget({
    name: 'transaction-intent',
    about: 'what a participant is prepared with, and its record',
    seeds: () => [encode(INTENT, intent), encode(INTENT, blind)],
    again: (input) => encode(INTENT, decode(INTENT, input)),
  }),
  codecTarget({
    name: 'transaction-commit',
    about: 'what the anchor decides on',
    seeds: () => [encode(COMMIT_REQUEST, commit)],
    again: (input) => encode(COMMIT_REQUEST, decode(COMMIT_REQUEST, input)),
  }),
  codecTarget({
    name: 'transaction-resolve',
    about: 'what became of a transaction; also the request for it',
    seeds: () => [
      encode(RESOLVE_REQUEST, { id, timestamp: 77 }),
      encode(RESOLVE_REQUEST, { id, timestamp: 77, isDeferrable: true }),
      encode(RESOLVE_REQUEST, { id, timestamp: 0 }),
    ],
    again: (input) => encode(RESOLVE_REQUEST, decode(RESOLVE_REQUEST, input)),
  }),
  codecTarget({
    name: 'transaction-forward',
    about: 'a request that is forwarded to the coordinator of its keys',
    seeds: () => [encode(FORWARD_REQUEST, forwarded)],
    again: (input) => encode(FORWARD_REQUEST, decode(FORWARD_REQUEST, input)),
  }),
  codecTarget({
    name: 'transaction-forward-answer',
    about: 'what that coordinator answers',
    seeds: () => [
      encode(FORWARD_ANSWER, { outcome: 'reply', hasMetOthers: true, reply: Buffer.from(':1\r\n') }),
      encode(FORWARD_ANSWER, {
        outcome: 'waits',
        keys: intent.checks,
        type: 'list',
        consumerGroup: '',
        first: forwarded.first,
      }),
      encode(FORWARD_ANSWER, { outcome: 'lost' }),
    ],
    again: (input) => encode(FORWARD_ANSWER, decode(FORWARD_ANSWER, input)),
  }),
  codecTarget({
    name: 'transaction-ids',
    about: 'transactions to be let go or forgotten',
    seeds: () => [encode(TRANSACTION_IDS, []), encode(TRANSACTION_IDS, [id, other])],
    again: (input) => encode(TRANSACTION_IDS, decode(TRANSACTION_IDS, input)),
  }),
  codecTarget({
    name: 'transaction-outcome',
    about: 'the answer of who prepares and decides',
    seeds: () => [encode(OUTCOME, { isDone: true, timestamp: 77 })],
    again: (input) => encode(OUTCOME, decode(OUTCOME, input)),
  }),
  codecTarget({
    name: 'transaction-decision',
    about: 'the record of a decision',
    seeds: () => [encode(DECISION, { timestamp: 77, participants: [2, 3] })],
    again: (input) => encode(DECISION, decode(DECISION, input)),
  }),
  codecTarget({
    name: 'transaction-fetch',
    about: 'a coordinator reads keys of a globally locked partition',
    seeds: () => [encode(FETCH_REQUEST, fetching)],
    again: (input) => encode(FETCH_REQUEST, decode(FETCH_REQUEST, input)),
  }),
  codecTarget({
    name: 'transaction-parts',
    about: 'a coordinator reads keys and parts of large collections',
    seeds: () => [encode(PARTS_REQUEST, wantedParts)],
    again: (input) => encode(PARTS_REQUEST, decode(PARTS_REQUEST, input)),
  }),
  codecTarget({
    name: 'transaction-parts-answer',
    about: 'the parts of large collections',
    seeds: () => {
      const elements = [
        { name: 'n', payload: 'p' },
        { name: 'o', payload: null },
      ];
      return [
        encode(PARTS_ANSWER, {
          fetched: Buffer.from('f'),
          parts: [{ elements, ranges: [{ from: '', to: NAMES_END }] }],
        }),
      ];
    },
    again: (input) => encode(PARTS_ANSWER, decode(PARTS_ANSWER, input)),
  }),
  codecTarget({
    name: 'transaction-list',
    about: 'a coordinator lists keys of a globally locked partition',
    seeds: () => [encode(LIST_REQUEST, listing), encode(LIST_REQUEST, { ...listing, type: 1 })],
    again: (input) => encode(LIST_REQUEST, decode(LIST_REQUEST, input)),
  }),
  codecTarget({
    name: 'transaction-halted',
    about: 'what a globally locked partition answers',
    seeds: () => [
      encode(GLOBAL_LOCK_ANSWER, null),
      encode(GLOBAL_LOCK_ANSWER, {
        lastSlot: 99,
        namespaces: Array.from({ length: 18 }, (_, storedAs) => ({ storedAs, keyCount: 1 })),
        fetched: { hasObjects: true, term: 3, closed: 2, settled: 1, nowMs: 4, wallMs: 1, objects: [] },
        page: { keys: ['k'], next: 5n },
      }),
    ],
    again: (input) => encode(GLOBAL_LOCK_ANSWER, decode(GLOBAL_LOCK_ANSWER, input)),
  }),
];

// ---------------------------------------------------------------------------------------------------------------

interface Step {
  readonly name: string;
  readonly payload: Buffer;
}

/** Steps of an input: u8 spec index | u16 length | payload, until the input ends. */
function stepsOf(input: Buffer): readonly Step[] {
  const steps: Step[] = [];
  for (let at = 0; at + 3 <= input.length;) {
    const end = Math.min(input.length, at + 3 + input.readUInt16LE(at + 1));
    const { name } = participantSpecs[(input[at] ?? 0) % participantSpecs.length] ?? { name: '' };
    steps.push({ name, payload: input.subarray(at + 3, end) });
    at = end;
  }
  return steps;
}

function step(name: string, payload: Buffer): Buffer {
  const head = Buffer.alloc(3);
  head[0] = participantSpecs.findIndex((row) => row.name === name);
  head.writeUInt16LE(payload.length, 1);
  return Buffer.concat([head, payload]);
}

/** Longer than any lease, and than any wait for a lock. */
const LONG_MS = 700_000;

const leader: FuzzTarget = {
  name: 'transaction-steps',
  cost: 40,
  about: 'any steps at all: each is answered, nothing throws, and a new leader takes up what they left',
  seeds: () => [
    Buffer.concat([
      step('%TXLOCK', encode(LOCK_REQUEST, lock)),
      step('%TXPREPARE', encode(INTENT, intent)),
      step('%TXRESOLVE', encode(RESOLVE_REQUEST, { id, timestamp: 0 })),
    ]),
    Buffer.concat([
      step('%TXGET', encode(KEY_NAMES, lock.keys)),
      step('%TXGET', encode(KEY_NAMES, lock.keys)),
      step('%TXPARTS', encode(PARTS_REQUEST, wantedParts)),
      step('%TXCHECK', encode(CHECK_REQUEST, { term: 1, checks: intent.checks })),
      step('%TXCOMMIT', encode(COMMIT_REQUEST, commit)),
      step('%TXSTATUS', encode(RESOLVE_REQUEST, { id: other, timestamp: 0 })),
      step('%TXFORGET', encode(TRANSACTION_IDS, [other])),
    ]),
    Buffer.concat([
      step('%TXCOMMIT', encode(COMMIT_REQUEST, { ...commit, answers: [{ ...other, reply: Buffer.from(':1\r\n') }] })),
      step('%TXFORWARD', encode(FORWARD_REQUEST, forwarded)),
    ]),
    Buffer.concat([
      step('%TXNOTICE', encode(RENEWAL_NOTICE, { id, keys: [{ ...key, request: 1, ageMs: 100 }] })),
      step('%TXAWAIT', encode(AWAIT_REQUEST, waiting)),
      step('%TXAWAIT', encode(AWAIT_REQUEST, { ...waiting, id: other, type: null })),
      step('%TXRELEASE', encode(TRANSACTION_IDS, [other])),
    ]),
    Buffer.concat([
      step('%TXPREPARE', encode(INTENT, blind)),
      step('%TXLOCK', encode(LOCK_REQUEST, { ...lock, waits: true })),
      step('%TXRESOLVE', encode(RESOLVE_REQUEST, { id: other, timestamp: 6_963_200_000_000_000 })),
      step('%TXRELEASE', encode(TRANSACTION_IDS, [id, other])),
    ]),
    Buffer.concat([
      step('%TXLOCK', encode(LOCK_REQUEST, { ...lock, keys: [everything] })),
      step('%TXHALT', encode(TRANSACTION_IDS, [id])),
      step('%TXFETCH', encode(FETCH_REQUEST, fetching)),
      step('%TXLIST', encode(LIST_REQUEST, listing)),
      step('%TXSTILL', encode(TRANSACTION_IDS, [id])),
      step(
        '%TXPREPARE',
        encode(INTENT, { ...intent, checks: [everything], writes: [...flush.writes, ...intent.writes] }),
      ),
      step('%TXRESOLVE', encode(RESOLVE_REQUEST, { id, timestamp: 6_963_200_000_000_000 })),
    ]),
    ...[flush, nonsense].map((written) =>
      Buffer.concat([
        step('%TXPREPARE', encode(INTENT, written)),
        step('%TXRESOLVE', encode(RESOLVE_REQUEST, { id: other, timestamp: 6_963_200_000_000_000 })),
      ]),
    ),
    Buffer.concat([
      step('%TXSTATUS', encode(RESOLVE_REQUEST, { id: other, timestamp: 1_700_000_060_000 })),
      step('%TXCOMMIT', encode(COMMIT_REQUEST, { ...commit, participants: [] })),
    ]),
  ],
  bytesMax: 1_024,
  msMax: 5_000,
  memoryBytesMax: 512 * 1024 * 1024,
  open: () => ({
    run: async (input) => {
      const world = await TestLeader.create();
      const steps = stepsOf(input);
      steps.forEach(({ name, payload }, i) => {
        world.submit(`${i}`, [name, payload.toString('latin1')], { deadlineMs: world.nowMs + 1_000 });
      });
      world.submit('set', ['SET', 'k', 'w'], { deadlineMs: world.nowMs + 1_000 });
      await world.settle();
      world.pass(LONG_MS);
      await world.settle();
      // Some may wait without end.
      const waiting = [...world.leaderState.waitTable.jobs()].filter(
        ({ call, state }) => state === 'blocked' && call?.command.name === '%TXAWAIT',
      ).length;
      assert.equal(
        world.answers.length + waiting,
        steps.length + 1,
        'steps are answered, and so is who waited for keys',
      );
      await world.takeOver();
      const prepared = [...world.leaderState.locks.participants];
      assert.ok(prepared.every(({ isPrepared }) => isPrepared));
      for (const participant of prepared) {
        const { node, epoch, counter } = participant.id;
        await world.ask(
          '%TXRESOLVE',
          encode(RESOLVE_REQUEST, { id: { node, epoch, counter }, timestamp: 0 }).toString('latin1'),
        );
      }
      assert.equal(world.leaderState.locks.participantCount, 0);
      assert.equal(await world.ask('SET', 'k', 'x'), '+OK');
    },
  }),
};

export const transactionTargets: readonly FuzzTarget[] = [...messages, leader];
