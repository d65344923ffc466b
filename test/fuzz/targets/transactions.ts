/**
 * Transactions across partitions: their messages and records as bytes, and a leader that receives any of them.
 */
import assert from 'node:assert/strict';
import { ByteReader, ByteWriter } from '../../../src/base/bytes.ts';
import { participantSpecs } from '../../../src/partition/evaluate/steps/participant.ts';
import {
  decodeFetch,
  decodeGlobalLock,
  decodeList,
  encodeFetch,
  encodeGlobalLock,
  encodeList,
} from '../../../src/partition/records/global-lock-codec.ts';
import {
  decodeAwait,
  decodeChecks,
  decodeCommit,
  decodeDecision,
  decodeFetched,
  decodeIds,
  decodeIntent,
  decodeKeys,
  decodeLock,
  decodeOutcome,
  decodeResolve,
  encodeAwait,
  encodeChecks,
  encodeCommit,
  encodeDecision,
  encodeFetched,
  encodeIds,
  encodeIntent,
  encodeKeys,
  encodeLock,
  encodeOutcome,
  encodeResolve,
} from '../../../src/partition/records/transaction-codec.ts';
import type { AwaitRequest } from '../../../src/partition/records/transaction-messages.ts';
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
  group: '',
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
    seeds: () => [encodeLock(lock), encodeLock({ ...lock, waits: true, isConfirmed: true, keys: [] })],
    again: (input) => encodeLock(decodeLock(input)),
  }),
  codecTarget({
    name: 'transaction-await',
    about: 'a coordinator stands in the queues of keys',
    seeds: () => [encodeAwait(waiting), encodeAwait({ ...waiting, takes: false, group: 'g', waitMs: 1, keys: [] })],
    again: (input) => encodeAwait(decodeAwait(input)),
  }),
  codecTarget({
    name: 'transaction-keys',
    about: 'a coordinator reads keys',
    seeds: () => [encodeKeys(lock.keys), encodeKeys([])],
    again: (input) => encodeKeys(decodeKeys(input)),
  }),
  codecTarget({
    name: 'transaction-objects',
    about: 'what a leader answers to both',
    seeds: () => [
      encodeFetched({ isGranted: false, term: 3, closed: 2, settled: 1, nowMs: 4, wallMs: 1, objects: [] }),
      encodeFetched({
        isGranted: true,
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
    again: (input) => encodeFetched(decodeFetched(input)),
  }),
  codecTarget({
    name: 'transaction-checks',
    about: 'a coordinator asks whether what it read is still so',
    seeds: () => [encodeChecks(1, intent.checks)],
    again: (input) => {
      const { term, checks } = decodeChecks(input);
      return encodeChecks(term, checks);
    },
  }),
  codecTarget({
    name: 'transaction-intent',
    about: 'what a participant is prepared with, and its record',
    seeds: () => [encodeIntent(intent), encodeIntent(blind)],
    again: (input) => encodeIntent(decodeIntent(input)),
  }),
  codecTarget({
    name: 'transaction-commit',
    about: 'what the anchor decides on',
    seeds: () => [encodeCommit(commit)],
    again: (input) => encodeCommit(decodeCommit(input)),
  }),
  codecTarget({
    name: 'transaction-resolve',
    about: 'what became of a transaction; also the request for it',
    seeds: () => [encodeResolve(id, 77), encodeResolve(id, 0)],
    again: (input) => {
      const { id: of, timestamp } = decodeResolve(input);
      return encodeResolve(of, timestamp);
    },
  }),
  codecTarget({
    name: 'transaction-ids',
    about: 'transactions to be let go or forgotten',
    seeds: () => [encodeIds([]), encodeIds([id, other])],
    again: (input) => encodeIds(decodeIds(input)),
  }),
  codecTarget({
    name: 'transaction-outcome',
    about: 'the answer of who prepares and decides',
    seeds: () => [encodeOutcome({ isDone: true, timestamp: 77 })],
    again: (input) => encodeOutcome(decodeOutcome(input)),
  }),
  codecTarget({
    name: 'transaction-decision',
    about: 'the record of a decision',
    seeds: () => [encodeDecision({ timestamp: 77, participants: [2, 3] })],
    again: (input) => encodeDecision(decodeDecision(input)),
  }),
  codecTarget({
    name: 'transaction-fetch',
    about: 'a coordinator reads keys of a globally locked partition',
    seeds: () => [encodeFetch(fetching)],
    again: (input) => encodeFetch(decodeFetch(input)),
  }),
  codecTarget({
    name: 'transaction-list',
    about: 'a coordinator lists keys of a globally locked partition',
    seeds: () => [encodeList(listing), encodeList({ ...listing, type: 1 })],
    again: (input) => encodeList(decodeList(input)),
  }),
  codecTarget({
    name: 'transaction-halted',
    about: 'what a globally locked partition answers',
    seeds: () => [
      encodeGlobalLock(null),
      encodeGlobalLock({
        lastSlot: 99,
        namespaces: Array.from({ length: 18 }, (_, storedAs) => ({ storedAs, keyCount: 1 })),
        fetched: { isGranted: true, term: 3, closed: 2, settled: 1, nowMs: 4, wallMs: 1, objects: [] },
        page: { keys: ['k'], next: 5n },
      }),
    ],
    again: (input) => encodeGlobalLock(decodeGlobalLock(input)),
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
  for (let at = 0; at + 3 <= input.length; ) {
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
      step('%TXLOCK', encodeLock(lock)),
      step('%TXPREPARE', encodeIntent(intent)),
      step('%TXRESOLVE', encodeResolve(id, 0)),
    ]),
    Buffer.concat([
      step('%TXGET', encodeKeys(lock.keys)),
      step('%TXGET', encodeKeys(lock.keys)),
      step('%TXCHECK', encodeChecks(1, intent.checks)),
      step('%TXCOMMIT', encodeCommit(commit)),
      step('%TXSTATUS', encodeResolve(other, 0)),
      step('%TXFORGET', encodeIds([other])),
    ]),
    Buffer.concat([
      step('%TXAWAIT', encodeAwait(waiting)),
      step('%TXAWAIT', encodeAwait({ ...waiting, id: other, type: null })),
      step('%TXRELEASE', encodeIds([other])),
    ]),
    Buffer.concat([
      step('%TXPREPARE', encodeIntent(blind)),
      step('%TXLOCK', encodeLock({ ...lock, waits: true })),
      step('%TXRESOLVE', encodeResolve(other, 6_963_200_000_000_000)),
      step('%TXRELEASE', encodeIds([id, other])),
    ]),
    Buffer.concat([
      step('%TXLOCK', encodeLock({ ...lock, keys: [everything] })),
      step('%TXHALT', encodeIds([id])),
      step('%TXFETCH', encodeFetch(fetching)),
      step('%TXLIST', encodeList(listing)),
      step('%TXSTILL', encodeIds([id])),
      step(
        '%TXPREPARE',
        encodeIntent({ ...intent, checks: [everything], writes: [...flush.writes, ...intent.writes] }),
      ),
      step('%TXRESOLVE', encodeResolve(id, 6_963_200_000_000_000)),
    ]),
    ...[flush, nonsense].map((written) =>
      Buffer.concat([
        step('%TXPREPARE', encodeIntent(written)),
        step('%TXRESOLVE', encodeResolve(other, 6_963_200_000_000_000)),
      ]),
    ),
    Buffer.concat([
      step('%TXSTATUS', encodeResolve(other, 1_700_000_060_000)),
      step('%TXCOMMIT', encodeCommit({ ...commit, participants: [] })),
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
      const waiting = world.leaderState.waits.parked.jobs.filter(
        ({ call }) => call?.command.name === '%TXAWAIT',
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
        await world.ask('%TXRESOLVE', encodeResolve({ node, epoch, counter }, 0).toString('latin1'));
      }
      assert.equal(world.leaderState.locks.participantCount, 0);
      assert.equal(await world.ask('SET', 'k', 'x'), '+OK');
    },
  }),
};

export const transactionTargets: readonly FuzzTarget[] = [...messages, leader];
