/**
 * Messages for reads of several partitions, between the node that asks and one that leads some of them.
 *
 *   reads:   u64 counter | u32 remaining ms | u8 length, command name |
 *            varint number of groups that the sender leads, each: u32 group | u64 term |
 *            varint number of sub-reads, each: u32 group | u64 term | u8 (1 = the sender supports the leader) |
 *            varint length, payload
 *   answers: u64 counter | u8 (1 = the sender supports all of those leaderships) |
 *            for each sub-read, at its position: u8 outcome (0 = bytes, 1 = another reply, encoded,
 *            2 = repeat at the next leader) | except with 2: varint length, bytes
 *
 * Little-endian. Hot path (bench: compat/bench, MGET over several partitions).
 */
import { ByteReader, type ByteWriter } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, Term } from '../../base/ids.ts';
import { decodeReplies } from '../../resp/decode.ts';
import { encodeReply } from '../../resp/encode.ts';
import type { Reply } from '../../resp/reply.ts';

const REMAINING_MS_MAX = 0xffff_ffff;
const OUTCOMES = { bytes: 0, reply: 1, repeat: 2 } as const;

/** Stands for a reply: this node does not lead the partition. */
export const REPEAT = Symbol('repeat at the next leader');

export interface LedGroup {
  readonly group: GroupId;
  readonly term: Term;
}

export interface ReadPart extends LedGroup {
  /** The sender supports the leader of this term (raft/read-index.ts). */
  readonly isSupported: boolean;
  readonly payload: Buffer;
}

export interface DecodedReads {
  readonly counter: number;
  readonly remainingMs: number;
  readonly name: string;
  /** Groups that the sender leads. It asks whether the receiver supports it in all of them (raft/read-index.ts). */
  readonly led: readonly LedGroup[];
  readonly parts: readonly ReadPart[];
}

export function writeReads(writer: ByteWriter, { counter, remainingMs, name, led, parts }: DecodedReads): void {
  writer.u64(counter);
  writer.u32(Math.min(REMAINING_MS_MAX, Math.max(0, Math.ceil(remainingMs))));
  writer.u8(name.length);
  for (let i = 0; i < name.length; i++) writer.u8(name.charCodeAt(i));
  writer.varint(led.length);
  for (const { group, term } of led) {
    writer.u32(group);
    writer.u64(term);
  }
  writer.varint(parts.length);
  for (const { group, term, isSupported, payload } of parts) {
    writer.u32(group);
    writer.u64(term);
    writer.u8(isSupported ? 1 : 0);
    writer.lengthPrefixed(payload);
  }
}

/** Copies what it keeps. Throws KahunaError 'BYTES_MALFORMED' or 'REQUEST_MALFORMED'. */
export function readReads(payload: Uint8Array): DecodedReads {
  const own = Buffer.from(payload);
  const reader = new ByteReader(own);
  const counter = reader.u64();
  const remainingMs = reader.u32();
  const length = reader.u8();
  reader.skip(length);
  const name = own.toString('latin1', reader.position - length, reader.position);
  const led: LedGroup[] = [];
  for (let left = reader.varint(); left > 0; left--) led.push({ group: reader.u32(), term: reader.u64() });
  const parts: ReadPart[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    const group = reader.u32();
    const term = reader.u64();
    const isSupported = readSupport(reader);
    const bytes = reader.varint();
    const start = reader.position;
    reader.skip(bytes);
    parts.push({ group, term, isSupported, payload: own.subarray(start, start + bytes) });
  }
  reader.expectEnd();
  if (parts.length === 0) throw new KahunaError('REQUEST_MALFORMED', 'reads from another node ask for nothing');
  return { counter, remainingMs, name, led, parts };
}

function readSupport(reader: ByteReader): boolean {
  const support = reader.u8();
  if (support > 1) throw new KahunaError('REQUEST_MALFORMED', `another node tells of a support of ${support}`);
  return support === 1;
}

export interface ReadAnswers {
  readonly counter: number;
  /** True if the sender has supported all those leaderships after it was asked. */
  readonly isSupported: boolean;
  /** The reply to each sub-read, at its position. */
  readonly replies: readonly (Reply | typeof REPEAT)[];
}

export function writeReadAnswers(writer: ByteWriter, { counter, isSupported, replies }: ReadAnswers): void {
  writer.u64(counter);
  writer.u8(isSupported ? 1 : 0);
  for (const reply of replies) {
    if (reply === REPEAT) {
      writer.u8(OUTCOMES.repeat);
    } else if (reply instanceof Uint8Array) {
      writer.u8(OUTCOMES.bytes);
      writer.lengthPrefixed(reply);
    } else {
      writer.u8(OUTCOMES.reply);
      writer.lengthPrefixed(encodeReply(reply, 3));
    }
  }
}

/** Replies that are bytes are views of `payload`. Throws a KahunaError if it is malformed. */
export function readReadAnswers(payload: Uint8Array): ReadAnswers {
  const reader = new ByteReader(payload);
  const counter = reader.u64();
  const isSupported = readSupport(reader);
  const replies: (Reply | typeof REPEAT)[] = [];
  while (reader.remaining > 0) replies.push(readOutcome(reader));
  return { counter, isSupported, replies };
}

function readOutcome(reader: ByteReader): Reply | typeof REPEAT {
  const outcome = reader.u8();
  if (outcome === OUTCOMES.repeat) return REPEAT;
  if (outcome === OUTCOMES.bytes) return reader.lengthPrefixed();
  if (outcome !== OUTCOMES.reply) throw malformed(`there is no outcome ${outcome}`);
  const [reply, ...others] = decodeReplies(reader.lengthPrefixed());
  if (reply === undefined || others.length > 0) throw malformed('a sub-read is answered with one reply');
  return reply;
}

function malformed(what: string): KahunaError<'REQUEST_MALFORMED'> {
  return new KahunaError('REQUEST_MALFORMED', `the answer of another node cannot be read: ${what}`);
}
