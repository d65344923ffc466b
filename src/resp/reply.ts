/**
 * A command's reply, before it is encoded in RESP2 or RESP3. Common replies are plain JavaScript values, which need no
 * further allocation:
 *
 *   string       bulk string; each character is one byte (latin1)
 *   Uint8Array   bulk string
 *   number       integer (must be a safe integer)
 *   bigint       integer (64 bits)
 *   null         null (RESP2: null bulk string)
 *   boolean      RESP3 boolean (RESP2: integer 1 or 0)
 *   array        array
 *
 * Everything else is one of the classes below. Replies are immutable once returned.
 */
import { latin1Of } from '../base/latin1.ts';

export type Reply =
  | string
  | Uint8Array
  | number
  | bigint
  | null
  | boolean
  | readonly Reply[]
  | Status
  | ErrorReply
  | NullArray
  | MapReply
  | SetReply
  | DoubleReply
  | VerbatimReply
  | BigNumberReply
  | PushReply
  | EncodedReply;

export type Protocol = 2 | 3;

/** `+text`. CR and LF in it are replaced by spaces when it is written. */
export class Status {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
}

/** `-text`; the first word is the prefix that clients act on. CR and LF are replaced by spaces when it is written. */
export class ErrorReply {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
}

/** `*-1` in RESP2, null in RESP3. Use `NULL_ARRAY`. */
export class NullArray {}

/** RESP3 map; RESP2 flattens it to an array of key, value, key, value. */
export class MapReply {
  readonly entries: readonly (readonly [Reply, Reply])[];
  constructor(entries: readonly (readonly [Reply, Reply])[]) {
    this.entries = entries;
  }
}

/** RESP3 set; RESP2 array. */
export class SetReply {
  readonly items: readonly Reply[];
  constructor(items: readonly Reply[]) {
    this.items = items;
  }
}

/** RESP3 double; RESP2 bulk string with the same digits. */
export class DoubleReply {
  readonly value: number;
  /** Null: the shortest that name the value. */
  readonly digits: string | null;
  constructor(value: number, digits: string | null = null) {
    this.value = value;
    this.digits = digits;
  }
}

/** RESP3 verbatim string; RESP2 bulk string of the text alone. */
export class VerbatimReply {
  /** Three characters: txt, mkd, or any others from a script. */
  readonly format: string;
  readonly text: string;
  constructor(format: string, text: string) {
    this.format = format;
    this.text = text;
  }
}

/** RESP3 big number; RESP2 bulk string. */
export class BigNumberReply {
  readonly digits: string;
  constructor(digits: string) {
    this.digits = digits;
  }
}

/** RESP3 push; RESP2 array. Out-of-band: never the answer to a command in RESP3. */
export class PushReply {
  readonly items: readonly Reply[];
  constructor(items: readonly Reply[]) {
    this.items = items;
  }
}

/** A whole reply (or several in a row), already encoded in the session's protocol. */
export class EncodedReply {
  readonly bytes: Uint8Array;
  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }
}

export const OK = new Status('OK');
export const QUEUED = new Status('QUEUED');
export const PONG = new Status('PONG');
export const NULL_ARRAY = new NullArray();

/** Thrown by command code to reply with an error; the evaluation undoes its changes. Has no stack trace. */
export class ReplyError {
  readonly reply: ErrorReply;
  constructor(reply: ErrorReply | string) {
    this.reply = typeof reply === 'string' ? new ErrorReply(reply) : reply;
  }
}

/** Total size of the texts in a reply, at any depth, plus `itemBytes` for each item of an array, map or set. */
export function bulkBytes(reply: Reply, itemBytes = 0): number {
  if (typeof reply !== 'object' || reply === null) return typeof reply === 'string' ? reply.length : 0;
  if (reply instanceof Uint8Array) return reply.byteLength;
  if (reply instanceof EncodedReply) return reply.bytes.byteLength;
  if (Array.isArray(reply)) {
    let bytes = reply.length * itemBytes;
    for (const item of reply as readonly Reply[]) bytes += bulkBytes(item, itemBytes);
    return bytes;
  }
  if (reply instanceof Status || reply instanceof ErrorReply || reply instanceof VerbatimReply)
    return reply.text.length;
  if (reply instanceof MapReply) return bulkBytes(reply.entries, itemBytes);
  if (reply instanceof SetReply || reply instanceof PushReply) return bulkBytes(reply.items, itemBytes);
  return reply instanceof BigNumberReply ? reply.digits.length : 0;
}

const MINUS = 0x2d;

/** The reply as an error, even if a remote leader has already encoded it; null if it is none. */
export function errorOf(reply: Reply): ErrorReply | null {
  if (reply instanceof ErrorReply) return reply;
  if (!(reply instanceof EncodedReply) || reply.bytes[0] !== MINUS) return null;
  const { bytes } = reply;
  return new ErrorReply(Buffer.from(bytes.buffer, bytes.byteOffset + 1, bytes.byteLength - 3).toString('latin1'));
}

/** The elements of an array or a set. Any other reply has none. */
export function itemsOf(reply: Reply | undefined): readonly Reply[] {
  const items: readonly Reply[] = Array.isArray(reply) ? reply : [];
  return reply instanceof SetReply ? reply.items : items;
}

/** One character per byte; empty for a reply that is neither text nor number. */
export function textOf(reply: Reply | undefined): string {
  if (typeof reply === 'string' || typeof reply === 'number' || typeof reply === 'bigint') return String(reply);
  if (reply instanceof Uint8Array) return latin1Of(reply);
  if (reply instanceof DoubleReply) return String(reply.value);
  return reply instanceof Status || reply instanceof VerbatimReply ? reply.text : '';
}

/** RESP2 sends a map as a flat list. */
export function fieldsOf(reply: Reply | undefined): ReadonlyMap<string, Reply> {
  if (reply instanceof MapReply) return new Map(reply.entries.map(([name, value]) => [textOf(name), value]));
  return new Map(itemsOf(reply).flatMap((value, i, flat) => (i % 2 === 1 ? [[textOf(flat[i - 1]), value]] : [])));
}
