/**
 * Requests between an entry node and a partition's leader.
 *
 *   request: u32 group | u64 term | u64 counter | u32 session order | u8 flags (1 = may have been applied before,
 *            2 = transaction, 4 = waits no more, 8 = touches no key, 16 = has waited,
 *            32 = the sender supports the leader, 64 = names its client,
 *            128 = names its pipeline) | u8 protocol (plus 128 if it follows a read) |
 *            u32 remaining ms (2^32 - 1 = no limit) | with 16: u32 ms that it has waited at earlier leaders |
 *            with 64: u8 length, client | with 128: u64 pipeline, u64 lowest unanswered counter | calls | watched keys
 *     calls: u32 number, each: u8 database | u8 length, command name | u32 number of arguments, each: u32 length, bytes
 *     watched keys (transactions only): u32 number, each: u8 database | u64 version | u32 length, key
 *   answer:  u64 counter | u8 outcome (0 = reply, 1 = repeat at the next leader, 2 = its pipeline is stopped) |
 *            u32 group | u64 term | u64 log index (with outcome 1: 1 if it waited for a key) | encoded reply to the end
 *
 * Little-endian. Hot path for commands that enter through a node that does not lead (bench: compat/bench, SET through a
 * follower): arguments are copied once on each side.
 */
import { pieceOf, pooledCopy } from '../../base/buffer-piece.ts';
import { ByteReader, type ByteWriter } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, LogIndex, Term } from '../../base/ids.ts';
import { sliceLatin1 } from '../../base/latin1.ts';
import * as s from '../../base/schema.ts';
import type { Call, TransactionCalls, WatchedKey } from '../../commands/framework/call.ts';
import { NO_DATABASE } from '../../commands/framework/ephemeral.ts';
import { acceptsArguments, type DataCommand } from '../../commands/framework/spec.ts';
import type { Job } from '../../partition/evaluate/job.ts';
import type { Protocol } from '../../resp/reply.ts';
import { DATABASE_COUNT, EPHEMERAL_DATABASE } from '../../values/value.ts';
import { answerStream, requestStream } from '../message-streams.ts';
import { defineMessage } from '../message-table.ts';

// The key of all these streams is the session order of the request.
export const REQUEST = defineMessage({ name: 'request', kind: 17, since: 3, stream: requestStream, schema: s.rest });
export const ANSWER = defineMessage({ name: 'answer', kind: 18, since: 3, stream: answerStream, schema: s.rest });

/** The counter of a request whose client is gone. */
export const CANCEL = defineMessage({ name: 'cancel', kind: 19, since: 3, stream: requestStream, schema: s.u64 });

/** CLIENT UNBLOCK for a request that waits at the receiver. The id is the counter of that request. */
export const UNBLOCK = defineMessage({
  name: 'unblock',
  kind: 26,
  since: 3,
  stream: requestStream,
  schema: s.struct({ id: s.u64, how: s.enumeration(['timeout', 'error']) }),
});

/** `wasWaiting`: the request waited for a key, and waits no more. */
export const UNBLOCK_ANSWER = defineMessage({
  name: 'unblockAnswer',
  kind: 27,
  since: 3,
  stream: answerStream,
  schema: s.struct({ id: s.u64, wasWaiting: s.bool }),
});

const FLAG_RETRY = 1;
const FLAG_TRANSACTION = 2;
const FLAG_UNBLOCKED = 4;
const FLAG_NO_TOUCH = 8;
const FLAG_WAITED = 16;
const FLAG_SUPPORTED = 32;
const FLAG_CLIENT = 64;
const FLAG_PIPELINE = 128;
/** In the byte of the protocol. */
const FLAG_FOLLOWS_READ = 128;
const WAITED_MS_MAX = 0xffff_ffff;
const NO_LIMIT = 0xffff_ffff;

export interface DecodedRequest {
  readonly group: GroupId;
  readonly term: Term;
  readonly counter: number;
  readonly sessionOrder: number;
  readonly isRetry: boolean;
  readonly isUnblocked: boolean;
  readonly isNoTouch: boolean;
  /** The sender supports the leader of this term (raft/read-index.ts). */
  readonly isSupported: boolean;
  /** Time that the request has waited for a key at earlier leaders, in whole ms. */
  readonly waitedMs: number;
  /** See Job. */
  readonly client: string;
  readonly pipeline: number;
  readonly unansweredFrom: number;
  readonly followsRead: boolean;
  readonly protocol: Protocol;
  /** Infinity = no limit. */
  readonly remainingMs: number;
  /**
   * Name of a command that this version does not know; there is neither a call nor a transaction then. Otherwise null.
   */
  readonly unknownCommand: string | null;
  readonly call: Call | null;
  readonly transaction: TransactionCalls | null;
}

export function writeRequest(
  writer: ByteWriter,
  job: Job,
  to: { readonly group: GroupId; readonly term: Term; readonly isSupported: boolean; readonly nowMs: number },
): void {
  const { call, transaction, client, pipeline } = job;
  const waitedMs = Math.min(WAITED_MS_MAX, Math.floor(job.waitedMs));
  writer.u32(to.group);
  writer.u64(to.term);
  writer.u64(job.counter);
  writer.u32(job.sessionOrder);
  writer.u8(
    (job.isRetry ? FLAG_RETRY : 0) |
      (transaction === null ? 0 : FLAG_TRANSACTION) |
      (job.isUnblocked ? FLAG_UNBLOCKED : 0) |
      (job.isNoTouch ? FLAG_NO_TOUCH : 0) |
      (waitedMs > 0 ? FLAG_WAITED : 0) |
      (to.isSupported ? FLAG_SUPPORTED : 0) |
      (client === '' ? 0 : FLAG_CLIENT) |
      (pipeline > 0 ? FLAG_PIPELINE : 0),
  );
  writer.u8(job.protocol | (job.followsRead ? FLAG_FOLLOWS_READ : 0));
  const remaining = Math.ceil(job.deadlineMs - to.nowMs);
  writer.u32(remaining >= NO_LIMIT ? NO_LIMIT : Math.max(0, remaining));
  if (waitedMs > 0) writer.u32(waitedMs);
  if (client !== '') writeShortText(writer, client);
  if (pipeline > 0) {
    writer.u64(pipeline);
    writer.u64(job.unansweredFrom);
  }
  if (call !== null) {
    writer.u32(1);
    writeCall(writer, call);
  } else if (transaction !== null) {
    writer.u32(transaction.calls.length);
    for (const one of transaction.calls) writeCall(writer, one);
    writer.u32(transaction.watched.length);
    for (const watched of transaction.watched) {
      writer.u8(watched.database);
      writer.u64(watched.version);
      writer.u32(watched.key.length);
      writer.bytes(watched.key);
    }
  }
}

function writeCall(writer: ByteWriter, call: Call): void {
  writer.u8(call.database);
  writeShortText(writer, call.command.name);
  writer.u32(call.argv.length);
  for (const arg of call.argv) {
    writer.u32(arg.length);
    writer.constant(arg);
  }
}

function writeShortText(writer: ByteWriter, text: string): void {
  writer.u8(text.length);
  for (let i = 0; i < text.length; i++) writer.u8(text.charCodeAt(i));
}

function readShortText(reader: ByteReader): string {
  const length = reader.u8();
  reader.skip(length);
  return sliceLatin1(reader.memory, reader.position - length, reader.position);
}

/** Copies what it keeps, unless the payload is its own. Throws KahunaError 'BYTES_MALFORMED' or 'REQUEST_MALFORMED'. */
export function readRequest(
  payload: Uint8Array,
  commandOf: (name: string) => DataCommand | undefined,
  isOwned = false,
): DecodedRequest {
  const own = isOwned ? payload : pooledCopy(payload);
  const reader = new ByteReader(own);
  const memory = own.buffer;
  const group = reader.u32();
  const term = reader.u64();
  const counter = reader.u64();
  const sessionOrder = reader.u32();
  const flags = reader.u8();
  const protocolByte = reader.u8();
  const protocol = protocolByte & ~FLAG_FOLLOWS_READ;
  if (protocol !== 2 && protocol !== 3) throw malformed(`there is no protocol ${protocol}`);
  const remaining = reader.u32();
  const waitedMs = (flags & FLAG_WAITED) === 0 ? 0 : reader.u32();
  if ((flags & FLAG_WAITED) !== 0 && waitedMs === 0) throw malformed('it says that it has waited, and for 0 ms');
  const client = (flags & FLAG_CLIENT) === 0 ? '' : readShortText(reader);
  if ((flags & FLAG_CLIENT) !== 0 && client === '') throw malformed('it names an empty client');
  const pipeline = (flags & FLAG_PIPELINE) === 0 ? 0 : reader.u64();
  if ((flags & FLAG_PIPELINE) !== 0 && pipeline === 0) throw malformed('it names pipeline 0');
  const unansweredFrom = pipeline === 0 ? 0 : reader.u64();
  const count = reader.u32();
  const calls: Call[] = [];
  let unknownCommand: string | null = null;
  for (let left = count; left > 0; left--) {
    const call = readCall(reader, memory, commandOf);
    if (typeof call === 'string') unknownCommand ??= call;
    else calls.push(call);
  }
  const isTransaction = (flags & FLAG_TRANSACTION) !== 0;
  const watched: WatchedKey[] = [];
  if (isTransaction) {
    for (let left = reader.u32(); left > 0; left--) {
      const database = checkedDatabase(reader.u8());
      const version = reader.u64();
      watched.push({ database, version, key: readBuffer(reader, memory) });
    }
  }
  reader.expectEnd();
  if (!isTransaction && count !== 1) throw malformed(`it holds ${count} commands and is no transaction`);
  return {
    group,
    term,
    counter,
    sessionOrder,
    isRetry: (flags & FLAG_RETRY) !== 0,
    isUnblocked: (flags & FLAG_UNBLOCKED) !== 0,
    isNoTouch: (flags & FLAG_NO_TOUCH) !== 0,
    isSupported: (flags & FLAG_SUPPORTED) !== 0,
    waitedMs,
    client,
    pipeline,
    unansweredFrom,
    followsRead: protocolByte !== protocol,
    protocol,
    remainingMs: remaining === NO_LIMIT ? Number.POSITIVE_INFINITY : remaining,
    unknownCommand,
    call: isTransaction ? null : (calls[0] ?? null),
    transaction: isTransaction && unknownCommand === null ? { calls, watched } : null,
  };
}

/** Returns only the name of an unknown command: a newer node may know more commands than this one. */
function readCall(
  reader: ByteReader,
  memory: ArrayBufferLike,
  commandOf: (name: string) => DataCommand | undefined,
): Call | string {
  const database = reader.u8();
  const name = readShortText(reader);
  const argv: Buffer[] = [];
  for (let left = reader.u32(); left > 0; left--) argv.push(readBuffer(reader, memory));
  const command = commandOf(name);
  if (command === undefined) return name;
  if (!acceptsArguments(command, argv)) throw malformed(`${name} has ${argv.length} arguments`);
  const hasNone = database === NO_DATABASE && command.asksEphemeral !== null;
  return { command, argv, database: hasNone ? database : checkedDatabase(database) };
}

function checkedDatabase(database: number): number {
  if (database >= DATABASE_COUNT && database !== EPHEMERAL_DATABASE)
    throw malformed(`there is no database ${database}`);
  return database;
}

/** The entry node checks requests before it sends them, so the leader treats violations as malformed. */
function malformed(what: string): KahunaError<'REQUEST_MALFORMED'> {
  return new KahunaError('REQUEST_MALFORMED', `a request from another node cannot be read: ${what}`);
}

/** `memory` is the buffer under the reader's bytes. It is passed in, because each look-up is a call into the engine. */
function readBuffer(reader: ByteReader, memory: ArrayBufferLike): Buffer {
  const length = reader.u32();
  const start = reader.position;
  reader.skip(length);
  return pieceOf(memory, reader.memory.byteOffset + start, length);
}

const OUTCOMES = ['reply', 'repeat', 'stopped'] as const;

export interface DecodedAnswer {
  readonly counter: number;
  readonly outcome: (typeof OUTCOMES)[number];
  readonly group: GroupId;
  readonly term: Term;
  readonly index: LogIndex;
  /** A view of the received bytes. */
  readonly reply: Uint8Array;
}

export function writeAnswer(
  writer: ByteWriter,
  answer: Omit<DecodedAnswer, 'reply'> & { readonly reply: Uint8Array },
): void {
  writer.u64(answer.counter);
  writer.u8(answer.outcome === 'reply' ? 0 : OUTCOMES.indexOf(answer.outcome));
  writer.u32(answer.group);
  writer.u64(answer.term);
  writer.u64(answer.index);
  writer.constant(answer.reply);
}

/** Throws KahunaError 'BYTES_MALFORMED' or 'REQUEST_MALFORMED'. */
export function readAnswer(payload: Uint8Array): DecodedAnswer {
  const reader = new ByteReader(payload);
  const counter = reader.u64();
  const code = reader.u8();
  const outcome = OUTCOMES[code];
  if (outcome === undefined) throw malformed(`there is no outcome ${code}`);
  const group = reader.u32();
  const term = reader.u64();
  const index = reader.u64();
  return { counter, outcome, group, term, index, reply: reader.rest() };
}
