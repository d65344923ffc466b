/**
 * The messages for reads of several partitions (group-reads.ts). Hot path (bench: compat/bench, MGET over several
 * partitions): the schemas are written by hand, because composed ones take twice as long.
 */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import type { GroupId, Term } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import { decodeReplies } from '../../resp/decode.ts';
import { encodeReply } from '../../resp/encode.ts';
import type { Reply } from '../../resp/reply.ts';
import { defineMessage } from '../message-table.ts';

const REMAINING_MS_MAX = 0xffff_ffff;
const OUTCOMES = { bytes: 0, reply: 1, repeat: 2 } as const;

/** Stands for a reply: this node does not lead the partition. */
export const REPEAT = Symbol('repeat at the next leader');
export type ReadOutcome = Reply | typeof REPEAT;

interface LedGroup {
  readonly group: GroupId;
  readonly term: Term;
}

interface ReadPart extends LedGroup {
  /** The sender supports the leader of this term (raft/read-index.ts). */
  readonly isSupported: boolean;
  readonly payload: Buffer;
}

export interface Reads {
  readonly id: number;
  readonly remainingMs: number;
  readonly name: string;
  /** Groups that the sender leads. It asks whether the receiver supports it in all of them. */
  readonly led: readonly LedGroup[];
  readonly parts: readonly ReadPart[];
}

export interface ReadAnswers {
  readonly id: number;
  /** True if the sender has supported all those leaderships after it was asked. */
  readonly isSupported: boolean;
  /** The reply to each sub-read, at its position. Bytes are views of the payload. */
  readonly replies: readonly ReadOutcome[];
}

export const READS = defineMessage({
  name: 'reads',
  kind: 30,
  since: 3,
  schema: s.refusing('REQUEST_MALFORMED', 'the reads of another node', { write: writeReads, read: readReads }),
});

export const READ_ANSWERS = defineMessage({
  name: 'readAnswers',
  kind: 31,
  since: 3,
  schema: s.refusing('REQUEST_MALFORMED', 'the answer of another node', { write: writeAnswers, read: readAnswers }),
});

function writeReads(writer: ByteWriter, { id, remainingMs, name, led, parts }: Reads): void {
  writer.u64(id);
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
    s.bool.write(writer, isSupported);
    writer.lengthPrefixed(payload);
  }
}

function readReads(reader: ByteReader): Reads {
  const id = reader.u64();
  const remainingMs = reader.u32();
  let name = '';
  for (let left = reader.u8(); left > 0; left--) name += String.fromCharCode(reader.u8());
  const led: LedGroup[] = [];
  for (let left = reader.varint(); left > 0; left--) led.push({ group: reader.u32(), term: reader.u64() });
  const parts: ReadPart[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    const group = reader.u32();
    const term = reader.u64();
    parts.push({ group, term, isSupported: s.bool.read(reader), payload: Buffer.from(reader.lengthPrefixed()) });
  }
  if (parts.length === 0) s.refuse('they ask for nothing');
  return { id, remainingMs, name, led, parts };
}

function writeAnswers(writer: ByteWriter, { id, isSupported, replies }: ReadAnswers): void {
  writer.u64(id);
  s.bool.write(writer, isSupported);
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

function readAnswers(reader: ByteReader): ReadAnswers {
  const id = reader.u64();
  const isSupported = s.bool.read(reader);
  const replies: ReadOutcome[] = [];
  while (reader.remaining > 0) replies.push(readOutcome(reader));
  return { id, isSupported, replies };
}

function readOutcome(reader: ByteReader): ReadOutcome {
  const outcome = reader.u8();
  if (outcome === OUTCOMES.repeat) return REPEAT;
  if (outcome === OUTCOMES.bytes) return reader.lengthPrefixed();
  if (outcome !== OUTCOMES.reply) s.refuse(`there is no outcome ${outcome}`);
  const [reply, ...others] = decodeReplies(reader.lengthPrefixed());
  return reply !== undefined && others.length === 0 ? reply : s.refuse('a sub-read is answered with one reply');
}
