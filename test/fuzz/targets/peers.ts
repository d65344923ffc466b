/**
 * Payloads from other nodes: Raft's messages, requests and answers, snapshots, the handshake's parts.
 */
import { ByteWriter } from '../../../src/base/bytes.ts';
import { decode, encode } from '../../../src/base/schema.ts';
import {
  readQuiesced,
  readAwake,
  readCoalescedHeartbeat,
  writeQuiesced,
  writeAwake,
  writeCoalescedHeartbeat,
} from '../../../src/cluster/members/quiescence-codec.ts';
import { KahunaError } from '../../../src/base/errors.ts';
import {
  readNumbered,
  readQuery,
  readTaken,
  writeNumbered,
  writeQuery,
  writeTaken,
} from '../../../src/cluster/pubsub/pubsub-codec.ts';
import {
  readReadAnswers,
  readReads,
  REPEAT,
  writeReadAnswers,
  writeReads,
} from '../../../src/cluster/requests/group-reads-codec.ts';
import { readAnswer, readRequest, writeAnswer, writeRequest } from '../../../src/cluster/requests/request-codec.ts';
import {
  readFinding,
  readScrubRequest,
  readVerdict,
  writeFinding,
  writeScrubRequest,
  writeVerdict,
} from '../../../src/cluster/scrub/scrub-codec.ts';
import {
  decodeEnd,
  decodeHeader,
  decodeRecords,
  encodeEnd,
  encodeHeader,
  SNAPSHOT_PURPOSES,
  writeRecords,
} from '../../../src/cluster/snapshots/snapshot-format.ts';
import type { DataCommand } from '../../../src/commands/framework/spec.ts';
import { dataCommands } from '../../../src/commands/index.ts';
import { Job } from '../../../src/partition/evaluate/job.ts';
import { CARRIED_ANSWERS } from '../../../src/partition/records/carried-answers.ts';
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
import { EncodedReply, ErrorReply } from '../../../src/resp/reply.ts';
import {
  decodeChallenge,
  decodeHello,
  encodeChallenge,
  encodeHello,
  PURPOSES,
} from '../../../src/transport/handshake.ts';
import { codecTarget } from './round-trip.ts';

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
  const { isRetry, isUnblocked, isNoTouch, isSupported, waitedMs } = decoded;
  Object.assign(job, { isRetry, isUnblocked, isNoTouch, waitedMs });
  const writer = new ByteWriter(64);
  writeRequest(writer, job, { group, term, isSupported, nowMs: 0 });
  return writer.finishCopy();
}

function answerBytes(answer: Parameters<typeof writeAnswer>[1]): Uint8Array {
  const writer = new ByteWriter(64);
  writeAnswer(writer, answer);
  return writer.finishCopy();
}

function recordsBytes(records: Parameters<typeof writeRecords>[1]): Uint8Array {
  const writer = new ByteWriter(64);
  writeRecords(writer, records);
  return writer.finishCopy();
}

/** The bytes that one call writes. */
function written(write: (writer: ByteWriter) => void): Uint8Array {
  const writer = new ByteWriter(64);
  write(writer);
  return writer.finishCopy();
}

const scrubbed = { group: 1, comparison: 2, term: 3, index: 70, start: Buffer.from([0, 1]), end: Buffer.from([0, 9]) };
const scrubHash = {
  hash: '0123456789abcdef'.repeat(2),
  count: 6,
  stateFormat: 3,
  stateChecksum: 8,
  end: Buffer.from([0, 7]),
};

const hello = {
  clusterId: 'c0ffee',
  node: 2,
  bootEpoch: 2 ** 52,
  purpose: PURPOSES.link,
  nonce: new Uint8Array(32).fill(7),
};

export const peerTargets = [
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
      answerBytes({ counter: 9, isRepeat: false, group: 1, term: 3, index: 70, reply: Buffer.from('+OK\r\n') }),
      answerBytes({ counter: 2 ** 40, isRepeat: true, group: 1, term: 3, index: 0, reply: new Uint8Array(0) }),
    ],
    again: (input) => answerBytes(readAnswer(input)),
  }),
  codecTarget({
    name: 'reads',
    about: 'reads of several partitions that another node asks for',
    seeds: () =>
      [1, 2].map((count) => {
        const parts = [1, 2]
          .map((group) => ({ group, term: 3, isSupported: group === 1, payload: Buffer.from('keys') }))
          .slice(0, count);
        const led = parts.slice(1).map(({ group, term }) => ({ group: group + 1, term }));
        return written((writer) => writeReads(writer, { counter: 9, remainingMs: 5_000, name: '%TXGET', led, parts }));
      }),
    again: (input) => written((writer) => writeReads(writer, readReads(input))),
  }),
  codecTarget({
    name: 'read-answers',
    about: 'answers to reads of several partitions',
    seeds: () =>
      [[Buffer.from('objects'), REPEAT], [1, new ErrorReply('TRYAGAIN later')], []].map((replies) =>
        written((writer) => writeReadAnswers(writer, { counter: 9, isSupported: replies.length > 0, replies })),
      ),
    words: [':1\r\n', '-ERR x\r\n'],
    again: (input) => {
      const answers = readReadAnswers(input);
      // A reply that is not bytes may have been encoded in more than one way.
      const isCanonical = answers.replies.every((reply) => reply === REPEAT || reply instanceof Uint8Array);
      return isCanonical ? written((writer) => writeReadAnswers(writer, answers)) : null;
    },
  }),
  codecTarget({
    name: 'publication',
    about: 'messages that were published at another node',
    seeds: () =>
      [true, false].map((isSharded) => {
        const publication = { channel: Buffer.from('news'), payload: Buffer.from('hello'), isSharded };
        return written((writer) => writeNumbered(writer, { number: isSharded ? 0 : 9, publication }));
      }),
    again: (input) => written((writer) => writeNumbered(writer, readNumbered(input))),
  }),
  codecTarget({
    name: 'publication-taken',
    about: 'how many have received a message',
    seeds: () => [written((writer) => writeTaken(writer, { number: 9, receivers: 3, bytes: 140 }))],
    again: (input) => written((writer) => writeTaken(writer, readTaken(input))),
  }),
  codecTarget({
    name: 'subscription-query',
    about: 'another node asks who has subscribed',
    seeds: () =>
      [['news', ''], null].map((names) =>
        written((writer) => writeQuery(writer, { number: 9, of: 'patterns', names })),
      ),
    again: (input) => written((writer) => writeQuery(writer, readQuery(input))),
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
    name: 'scrub-request',
    about: 'a leader asks what a range holds',
    seeds: () => [written((writer) => writeScrubRequest(writer, { ...scrubbed, bytesMax: 1024 }))],
    again: (input) => written((writer) => writeScrubRequest(writer, readScrubRequest(input))),
  }),
  codecTarget({
    name: 'scrub-finding',
    about: 'what a replica found in a range',
    seeds: () =>
      ([scrubHash, 'missed', 'damaged'] as const).map((found) =>
        written((writer) => writeFinding(writer, { ...scrubbed, found })),
      ),
    again: (input) => written((writer) => writeFinding(writer, readFinding(input))),
  }),
  codecTarget({
    name: 'scrub-verdict',
    about: 'a leader says that a replica differs from most',
    seeds: () => [written((writer) => writeVerdict(writer, scrubbed))],
    again: (input) => written((writer) => writeVerdict(writer, readVerdict(input))),
  }),
  codecTarget({
    name: 'quiesced',
    about: 'a leader says that its group is quiesced',
    seeds: () => [
      written((writer) => writeQuiesced(writer, { group: 2, term: 3, index: 9, timeMs: 15, monotonicMs: 7 })),
    ],
    again: (input) => written((writer) => writeQuiesced(writer, readQuiesced(input))),
  }),
  codecTarget({
    name: 'awake',
    about: 'groups that are no longer quiesced',
    seeds: () => [written((writer) => writeAwake(writer, [2, 5]))],
    again: (input) => written((writer) => writeAwake(writer, readAwake(input))),
  }),
  codecTarget({
    name: 'coalescedHeartbeat',
    about: 'the coalesced heartbeat of a node, for its quiesced groups',
    seeds: () => [
      written((writer) =>
        writeCoalescedHeartbeat(writer, { wallMs: 16, monotonicMs: 8, times: [{ group: 2, timeMs: 15 }] }),
      ),
    ],
    again: (input) => written((writer) => writeCoalescedHeartbeat(writer, readCoalescedHeartbeat(input))),
  }),
  codecTarget({
    name: 'snapshot-header',
    about: 'what a snapshot begins with',
    seeds: () => [
      encodeHeader({
        purpose: SNAPSHOT_PURPOSES.catchUp,
        historyFloor: 5,
        group: 1,
        message: raftBytes(raftMessages().at(-1) ?? message(MESSAGE_TYPES.heartbeat)),
        state: encodePartitionState(emptyPartitionState(CONF)),
        answers: encode(CARRIED_ANSWERS, []),
      }),
    ],
    again: (input) => encodeHeader(decodeHeader(input)),
  }),
  codecTarget({
    name: 'snapshot-records',
    about: 'the records of a snapshot, as a list',
    seeds: () => [recordsBytes([]), recordsBytes([{ key: Buffer.from('key'), sealed: Buffer.from('sealed') }])],
    again: (input) => recordsBytes(decodeRecords(input)),
  }),
  codecTarget({
    name: 'snapshot-end',
    about: 'what a snapshot ends with',
    seeds: () => [encodeEnd({ recordCount: 3, chunkCount: 1 })],
    again: (input) => encodeEnd(decodeEnd(input)),
  }),
  codecTarget({
    name: 'carried-answers',
    about: 'answers that a snapshot brings along',
    seeds: () => [
      encode(CARRIED_ANSWERS, [{ node: 1, epoch: 2, counter: 3, reply: Buffer.from(':1\r\n') }]),
      encode(CARRIED_ANSWERS, []),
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
    seeds: () => [encodeHello(hello), encodeHello({ ...hello, purpose: PURPOSES.snapshot, clusterId: '' })],
    again: (input) => encodeHello(decodeHello(input)),
  }),
  codecTarget({
    name: 'challenge',
    about: 'the second message of a handshake',
    seeds: () => [encodeChallenge({ ...hello, proof: new Uint8Array(32).fill(9) })],
    again: (input) => encodeChallenge(decodeChallenge(input)),
  }),
];
