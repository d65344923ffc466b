/**
 * Payloads from other nodes: Raft's messages, requests and answers, all other messages, the handshake's parts.
 */
import { ByteWriter } from '../../../src/base/bytes.ts';
import { decode, encode } from '../../../src/base/schema.ts';
import { KahunaError } from '../../../src/base/errors.ts';
import { readAnswer, readRequest, writeAnswer, writeRequest } from '../../../src/cluster/requests/request-codec.ts';
import type { DataCommand } from '../../../src/commands/framework/spec.ts';
import { dataCommands } from '../../../src/commands/index.ts';
import { Job } from '../../../src/partition/evaluate/job.ts';
import { CARRIED_ANSWERS, NO_ANSWERS } from '../../../src/partition/records/carried-answers.ts';
import {
  decodePartitionState,
  emptyPartitionState,
  encodePartitionState,
} from '../../../src/partition/records/partition-state.ts';
import { hasPublications, splitPublications, withPublications } from '../../../src/partition/records/publications.ts';
import { decodeMessage, encodeMessage } from '../../../src/raft/codec.ts';
import { decodeConfChange, decodeConfState, encodeConfChange, encodeConfState } from '../../../src/raft/conf-codec.ts';
import { draftMessage, type MessageDraft } from '../../../src/raft/messages.ts';
import { ENTRY_TYPES, MESSAGE_TYPES, type Message } from '../../../src/raft/types.ts';
import { EncodedReply } from '../../../src/resp/reply.ts';
import { CHALLENGE, HELLO, PURPOSES } from '../../../src/transport/handshake.ts';
import { messageTargets } from './messages.ts';
import { codecTarget } from './round-trip.ts';
import { runOf } from '../../support/answers.ts';

const CONF = { voters: [1, 2, 3], votersOutgoing: [1, 2], learners: [4], learnersNext: [] };
const CHANGE = {
  changes: [
    { kind: 'addVoter', node: 4 },
    { kind: 'remove', node: 1 },
  ],
  joint: true,
  context: Buffer.from('why'),
} as const;

const rows = new Map<string, DataCommand>();
for (const row of dataCommands) for (const one of [row, ...row.subcommands]) rows.set(one.name, one);

/** To encode a request, only the name of a command is needed. */
function row(name: string): DataCommand {
  return rows.get(name) ?? ({ name } as DataCommand);
}

export function raftBytes(message: Message): Uint8Array {
  const writer = new ByteWriter();
  encodeMessage(message, writer);
  return writer.finishCopy();
}

function message(type: Message['type'], fields: Partial<MessageDraft> = {}): Message {
  return { ...draftMessage(type, 2, 1, 9), ...fields };
}

export function raftMessages(): readonly Message[] {
  const entry = { term: 8, index: 6, type: ENTRY_TYPES.normal, data: Buffer.from('entry') };
  const change = { term: 9, index: 7, type: ENTRY_TYPES.confChange, data: encodeConfChange(CHANGE) };
  return [
    ...Object.values(MESSAGE_TYPES)
      .filter((type) => type !== MESSAGE_TYPES.snapshot)
      .map((type) => message(type, { index: 5, logTerm: 8, commit: 4, context: 3, senderTimeMs: 1_700_000_000_000.5 })),
    message(MESSAGE_TYPES.append, { index: 5, logTerm: 8, commit: 5, entries: [entry, change] }),
    message(MESSAGE_TYPES.appendResponse, { index: 5, reject: true, rejectHint: 3 }),
    message(MESSAGE_TYPES.snapshot, { snapshot: { index: 50, term: 8, confState: { ...CONF, learners: [4] } } }),
  ];
}

const OWNER = { complete: () => undefined, retry: () => undefined };

/** The bytes of a request as its entry node writes them. */
export function requestBytes(fields: {
  readonly argvs: readonly (readonly string[])[];
  readonly isTransaction?: boolean;
  readonly group?: number;
  readonly term?: number;
}): Uint8Array {
  const { argvs, isTransaction = false, group = 1, term = 1 } = fields;
  const calls = argvs.map((argv) => ({
    command: row(argv[0] ?? ''),
    argv: argv.map((word) => Buffer.from(word)),
    database: 0,
  }));
  const job = new Job({
    owner: OWNER,
    call: isTransaction ? null : (calls[0] ?? null),
    transaction: isTransaction ? { calls, watched: [{ database: 1, key: Buffer.from('w'), version: 77 }] } : null,
    protocol: 3,
    deadlineMs: 1_000,
    sessionOrder: 5,
    node: 2,
    epoch: 1,
    counter: 9,
  });
  job.waitedMs = isTransaction ? 250 : 0;
  job.client = isTransaction ? 'host:1 name' : '';
  job.pipeline = isTransaction ? 4 : 0;
  const writer = new ByteWriter(64);
  writeRequest(writer, job, { group, term, isSupported: isTransaction, nowMs: 0 });
  return writer.finishCopy();
}

function requestAgain(input: Buffer): Uint8Array {
  const decoded = readRequest(input, (name) => rows.get(name));
  // The decoder read the arguments, but does not return them.
  if (decoded.unknownCommand !== null) throw new KahunaError('COMMAND_UNKNOWN', decoded.unknownCommand);
  const { call, transaction, protocol, sessionOrder, counter, remainingMs, group, term } = decoded;
  const job = new Job({
    owner: OWNER,
    call,
    transaction,
    protocol,
    deadlineMs: remainingMs,
    sessionOrder,
    node: 2,
    epoch: 1,
    counter,
  });
  const { isRetry, isUnblocked, isNoTouch, isSupported, waitedMs, client, pipeline, unansweredFrom, followsRead } =
    decoded;
  Object.assign(job, { isRetry, isUnblocked, isNoTouch, waitedMs, client, pipeline, unansweredFrom, followsRead });
  const writer = new ByteWriter(64);
  writeRequest(writer, job, { group, term, isSupported, nowMs: 0 });
  return writer.finishCopy();
}

function answerBytes(answer: Parameters<typeof writeAnswer>[1]): Uint8Array {
  const writer = new ByteWriter(64);
  writeAnswer(writer, answer);
  return writer.finishCopy();
}

const hello = {
  clusterId: 'c0ffee',
  node: 2,
  bootEpoch: 2 ** 52,
  purpose: PURPOSES.link,
  nonce: new Uint8Array(32).fill(7),
};

export const peerTargets = [
  ...messageTargets,
  codecTarget({
    name: 'raft-message',
    about: 'messages between members of a group: refused, or the same bytes again',
    seeds: () => raftMessages().map(raftBytes),
    again: (input) => raftBytes(decodeMessage(input)),
  }),
  codecTarget({
    name: 'conf-change',
    about: 'a change of membership in the log',
    seeds: () => [
      encodeConfChange(CHANGE),
      encodeConfChange({ changes: [], joint: false, context: new Uint8Array(0) }),
    ],
    again: (input) => encodeConfChange(decodeConfChange(input)),
  }),
  codecTarget({
    name: 'conf-state',
    about: 'a membership',
    seeds: () => [encodeConfState(CONF), encodeConfState({ ...CONF, votersOutgoing: [], learners: [] })],
    again: (input) => encodeConfState(decodeConfState(input)),
  }),
  codecTarget({
    name: 'request',
    about: 'requests that another node forwards',
    seeds: () => [
      requestBytes({ argvs: [['GET', 'k']] }),
      requestBytes({ argvs: [['SET', 'k', 'v', 'PX', '100']] }),
      requestBytes({
        argvs: [
          ['MGET', 'a', 'b'],
          ['INCR', 'c'],
        ],
        isTransaction: true,
      }),
    ],
    words: [...rows.keys()],
    again: requestAgain,
  }),
  codecTarget({
    name: 'answer',
    about: 'answers to forwarded requests',
    seeds: () => [
      answerBytes({ counter: 9, outcome: 'reply', group: 1, term: 3, index: 70, reply: Buffer.from('+OK\r\n') }),
      answerBytes({ counter: 2 ** 40, outcome: 'repeat', group: 1, term: 3, index: 0, reply: new Uint8Array(0) }),
    ],
    again: (input) => answerBytes(readAnswer(input)),
  }),
  codecTarget({
    name: 'published-with-answer',
    about: 'an answer that carries messages',
    seeds: () =>
      [0, 2].map((count) => {
        const publication = { channel: Buffer.from('news'), payload: Buffer.from('hello'), isSharded: false };
        return withPublications(
          Array.from({ length: count }, () => publication),
          Buffer.from('+OK\r\n'),
        ).bytes;
      }),
    again: (input) => {
      const answer = new EncodedReply(input);
      if (!hasPublications(answer)) return null;
      const { publications, reply } = splitPublications(answer);
      return withPublications(publications, reply.bytes).bytes;
    },
  }),
  codecTarget({
    name: 'carried-answers',
    about: 'answers that a snapshot brings along',
    seeds: () => [
      encode(CARRIED_ANSWERS, runOf([{ node: 1, epoch: 2, counter: 3, reply: Buffer.from(':1\r\n') }])),
      encode(CARRIED_ANSWERS, NO_ANSWERS),
    ],
    again: (input) => encode(CARRIED_ANSWERS, decode(CARRIED_ANSWERS, input)),
  }),
  codecTarget({
    name: 'partition-state',
    about: 'counters and membership of a partition',
    seeds: () => [encodePartitionState(emptyPartitionState(CONF))],
    again: (input) => encodePartitionState(decodePartitionState(input)),
  }),
  codecTarget({
    name: 'hello',
    about: 'the first message of a handshake',
    seeds: () => [encode(HELLO, hello), encode(HELLO, { ...hello, purpose: PURPOSES.snapshot, clusterId: '' })],
    again: (input) => encode(HELLO, decode(HELLO, input)),
  }),
  codecTarget({
    name: 'challenge',
    about: 'the second message of a handshake',
    seeds: () => [encode(CHALLENGE, { ...hello, proof: new Uint8Array(32).fill(9) })],
    again: (input) => encode(CHALLENGE, decode(CHALLENGE, input)),
  }),
];
