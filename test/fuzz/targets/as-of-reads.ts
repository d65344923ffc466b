/**
 * Point-in-time reads: their messages and the record of holds as bytes, and a leader that receives requests for any
 * timestamp.
 */
import assert from 'node:assert/strict';
import { decode, encode } from '../../../src/base/schema.ts';
import { HOLDS } from '../../../src/cluster/holds.ts';
import { asOfSpecs } from '../../../src/partition/evaluate/past/as-of-specs.ts';
import { FOUND_KEYS, KEYS_AT, OBJECTS_AT, PAGE_AT } from '../../../src/partition/records/past/as-of-codec.ts';
import { PAGE_BYTES, stringFromBytes } from '../../../src/values/string.ts';
import { TestLeader } from '../../partition/leader.ts';
import type { FuzzTarget } from '../target.ts';
import { codecTarget } from './round-trip.ts';

const keys = [
  { namespace: 0, key: 'k' },
  { namespace: 16, key: 'other' },
];
const page = { at: 1, namespace: 0, type: 0, count: 10, cursor: 0n };
const object = { value: 'value', expiresAtMs: 0, version: 5 };

const codecs: readonly FuzzTarget[] = [
  codecTarget({
    name: 'moment-keys',
    about: 'a node asks what keys were at a timestamp',
    seeds: () => [encode(KEYS_AT, { at: 7, keys }), encode(KEYS_AT, { at: 0, keys: [] })],
    again: (input) => encode(KEYS_AT, decode(KEYS_AT, input)),
  }),
  codecTarget({
    name: 'moment-objects',
    about: 'what a leader answers to that',
    seeds: () => [
      encode(OBJECTS_AT, [null, object]),
      encode(OBJECTS_AT, [{ ...object, value: stringFromBytes(Buffer.alloc(9)) }]),
    ],
    again: (input) => encode(OBJECTS_AT, decode(OBJECTS_AT, input)),
  }),
  codecTarget({
    name: 'moment-page',
    about: 'a node asks which keys there were at a timestamp',
    seeds: () => [encode(PAGE_AT, page), encode(PAGE_AT, { ...page, type: 1, cursor: 2n ** 63n })],
    again: (input) => encode(PAGE_AT, decode(PAGE_AT, input)),
  }),
  codecTarget({
    name: 'moment-found',
    about: 'what a leader answers to that',
    seeds: () => [encode(FOUND_KEYS, { keys: [], next: 0n }), encode(FOUND_KEYS, { keys: ['k', ''], next: 77n })],
    again: (input) => encode(FOUND_KEYS, decode(FOUND_KEYS, input)),
  }),
  codecTarget({
    name: 'holds',
    about: 'the record of what is held',
    seeds: () => [encode(HOLDS, []), encode(HOLDS, [{ id: 1, holder: 'me', at: 2, expiresAtMs: 3 }])],
    again: (input) => encode(HOLDS, decode(HOLDS, input)),
  }),
];

// ---------------------------------------------------------------------------------------------------------------

/** Inputs: u8 spec index | payload. */
const leader: FuzzTarget = {
  name: 'moment-reads',
  cost: 40,
  about: 'any request for any timestamp is answered, nothing throws, and the leader goes on',
  seeds: () => [
    Buffer.concat([Buffer.of(0), encode(KEYS_AT, { at: 6_963_200_000_000_000, keys })]),
    Buffer.concat([Buffer.of(1), encode(PAGE_AT, { ...page, at: 6_963_200_000_000_000 })]),
  ],
  bytesMax: 512,
  msMax: 5_000,
  memoryBytesMax: 512 * 1024 * 1024,
  open: () => ({
    run: async (input) => {
      const world = await TestLeader.create();
      world.data.setHistory({ retentionMs: 1, heldFloor: 0 });
      await world.ask('SET', 'k', 'v');
      await world.ask('SETRANGE', 'other', String(PAGE_BYTES), 'v');
      await world.ask('DEL', 'k');
      const { name } = asOfSpecs[(input[0] ?? 0) % asOfSpecs.length] ?? { name: '' };
      assert.notEqual(await world.ask(name, input.subarray(1).toString('latin1')), '', 'it is answered');
      assert.equal(await world.ask('SET', 'k', 'w'), '+OK');
      assert.equal(await world.ask('GET', 'k'), '$1 w');
    },
  }),
};

export const momentTargets: readonly FuzzTarget[] = [...codecs, leader];
