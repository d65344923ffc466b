/** One target for each message of the table that has a schema. Its seeds are the examples in test/cluster/wire.txt. */
import assert from 'node:assert/strict';
import { decode, encode, rest } from '../../../src/base/schema.ts';
import type { MessageSpec } from '../../../src/cluster/message-table.ts';
import { type ReadAnswers, REPEAT } from '../../../src/cluster/requests/group-reads-codec.ts';
import { ALL_MESSAGES, encodeAs, recordedExamples } from '../../cluster/all-messages.ts';
import type { FuzzTarget } from '../target.ts';
import { codecTarget } from './round-trip.ts';

/** Their payloads are written by hand, and have targets in peers.ts. */
const HAND_WRITTEN = ['answer', 'raft', 'request'];

const hasValidText = (message: unknown): boolean => !JSON.stringify(message).includes('\ufffd');

/** For messages in which different bytes can mean the same: true if this value has one encoding only. */
const IS_CANONICAL: Readonly<Record<string, (message: never) => boolean>> = {
  address: hasValidText,
  joinRequest: hasValidText,
  // Unknown numbers count as these.
  joinAnswer: ({ outcome }: { outcome: string }) => outcome !== 'refused',
  diskSpace: ({ level }: { level: string }) => level !== 'critical',
  readAnswers: ({ replies }: ReadAnswers) => replies.every((reply) => reply === REPEAT || reply instanceof Uint8Array),
};

/** Variants that have no recorded example. */
const MORE_SEEDS: Readonly<Record<string, readonly unknown[]>> = {
  readAnswers: [{ id: 9, isSupported: true, replies: [Buffer.from('objects'), REPEAT] }],
  subscriptionQuery: [{ id: 9, of: 'patterns', names: null }],
  scrubFinding: [{ group: 1, id: 2, term: 3, found: 'missed' }],
  snapshotRecords: [[]],
};

function targetOf({ name, schema }: MessageSpec<unknown>): FuzzTarget {
  return codecTarget({
    name: name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`),
    about: `the message ${name} of another node`,
    seeds: () => [
      ...[...recordedExamples()]
        .filter(([title]) => title.split(' ')[0] === name && title !== 'members as text')
        .map(([, hex]) => Buffer.from(hex, 'hex')),
      ...(MORE_SEEDS[name] ?? []).map((message) => encodeAs(name, message)),
    ],
    words: [':1\r\n', '-ERR x\r\n'],
    again: (input) => {
      const message = decode(schema, input);
      return IS_CANONICAL[name]?.(message as never) === false ? null : encode(schema, message);
    },
  });
}

const withoutSchema = ALL_MESSAGES.filter(({ schema }) => schema === rest).map(({ name }) => name);
assert.deepEqual(withoutSchema.sort(), HAND_WRITTEN, 'a message without a schema needs a target of its own');

export const messageTargets: readonly FuzzTarget[] = ALL_MESSAGES.filter(({ schema }) => schema !== rest).map(targetOf);
