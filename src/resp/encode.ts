/**
 * Hot path: encodes every reply, as RESP2 or RESP3.
 *
 * The replies of one tick are written one after the other into a scratch buffer, which grows by doubling and is reused.
 * `take` copies the written bytes out. A bulk string of BY_REFERENCE_BYTES_MIN or more is not copied: the bytes before
 * it are closed as one chunk, and the string's own bytes become the next one.
 *
 * Invariants: a simple string and an error are one line, whatever the source of the text (CR and LF become spaces;
 * compare Redis's CVE of 2025 on injected replies); lengths are counted in bytes; characters are bytes (latin1).
 */
import { Buffer } from 'node:buffer';
import { AssertionFailure, unreachable } from '../base/assert.ts';
import { pooledPart } from '../base/buffer-piece.ts';
import { writeLatin1 } from '../base/latin1.ts';
import { formatDouble } from './double.ts';
import {
  BigNumberReply,
  DoubleReply,
  EncodedReply,
  ErrorReply,
  MapReply,
  NullArray,
  OK,
  type Protocol,
  PushReply,
  type Reply,
  SetReply,
  Status,
  VerbatimReply,
} from './reply.ts';

/** Bulk strings of this size or more are passed to the socket without a copy. */
export const BY_REFERENCE_BYTES_MIN = 16 * 1024;
/** Replies nested deeper than this (only scripts can produce them) are replaced by an error. */
export const REPLY_DEPTH_MAX = 512;

const SCRATCH_BYTES_MIN = 4 * 1024;
/** A scratch buffer above this size is freed after use. */
const SCRATCH_BYTES_KEPT_MAX = 1024 * 1024;
/** Below this length a loop over characters is faster than a call into the engine. */
const SHORT_TEXT_MAX = 16;
/** A marker, an integer and the end of the line. */
const HEADER_BYTES_MAX = 24;
/** From this number of items on, short strings of an aggregate are joined, and written in one call: 40 % less time. */
const JOINED_ITEMS_MIN = 8;
/** Joined strings are written when they have this length. */
const JOINED_TEXT_MAX = 16 * 1024;
/** For each length, the end of the previous line and the header of a string of that length. */
const JOINTS: readonly string[] = Array.from({ length: 256 }, (_, size) => `\r\n$${size}\r\n`);
const TOO_DEEP = new ErrorReply('ERR reply is nested too deeply');

const CR = 0x0d;
const LF = 0x0a;
const ZERO = 0x30;
const MINUS = 0x2d;
const PLUS = 0x2b;
const COLON = 0x3a;
const DOLLAR = 0x24;
const STAR = 0x2a;
const PERCENT = 0x25;
const TILDE = 0x7e;
const GREATER = 0x3e;
const EQUALS = 0x3d;
const COMMA = 0x2c;
const HASH = 0x23;
const UNDERSCORE = 0x5f;
const PARENTHESIS = 0x28;

const EMPTY = Buffer.alloc(0);

/** Output buffer for any number of sessions in turn; it is empty between `take` and the next `write`. */
export class ReplyBuffer {
  private scratch: Buffer = EMPTY;
  /** Bytes of `scratch` in use. */
  private length = 0;
  /** Bytes of `scratch` that are already in `chunks`. */
  private closed = 0;
  /** The finished parts before the open part of `scratch`, in order. Parts of the scratch are copies. */
  private chunks: Uint8Array[] = [];
  private chunkBytes = 0;

  /** Bytes written and not yet taken. */
  get byteLength(): number {
    return this.chunkBytes + this.length - this.closed;
  }

  /** Memory of the scratch buffer. */
  get capacity(): number {
    return this.scratch.length;
  }

  /**
   * Everything written since the last call, as chunks in order; empty if there is nothing. The chunks belong to the
   * caller. But chunks of large bulk strings are the reply's own bytes, which must not be changed.
   */
  take(): Uint8Array[] {
    this.closeChunk();
    const chunks = this.chunks;
    this.chunks = [];
    this.chunkBytes = 0;
    this.length = 0;
    this.closed = 0;
    if (this.scratch.length > SCRATCH_BYTES_KEPT_MAX) this.scratch = EMPTY;
    return chunks;
  }

  /** As `take`, but as one buffer that belongs to the caller. */
  takeBuffer(): Buffer {
    const chunks = this.take();
    const first = chunks[0] ?? EMPTY;
    if (chunks.length > 1) return Buffer.concat(chunks);
    return Buffer.isBuffer(first) ? first : Buffer.from(first.buffer, first.byteOffset, first.byteLength);
  }

  write(reply: Reply, protocol: Protocol): void {
    if (reply === OK) {
      this.reserve(5);
      const { scratch, length } = this;
      scratch[length] = PLUS;
      scratch[length + 1] = 0x4f;
      scratch[length + 2] = 0x4b;
      scratch[length + 3] = CR;
      scratch[length + 4] = LF;
      this.length = length + 5;
      return;
    }
    this.writeNested(reply, protocol, 0);
  }

  private writeNested(reply: Reply, protocol: Protocol, depth: number): void {
    switch (typeof reply) {
      case 'string':
        this.bulkText(reply);
        return;
      case 'number':
        this.integer(reply);
        return;
      case 'bigint':
        this.line(COLON, reply.toString());
        return;
      case 'boolean':
        if (protocol === 3) this.line(HASH, reply ? 't' : 'f');
        else this.integer(reply ? 1 : 0);
        return;
      case 'object':
        break;
      default:
        unreachable(reply);
    }
    if (reply === null) {
      if (protocol === 3) this.line(UNDERSCORE, '');
      else this.line(DOLLAR, '-1');
    } else if (reply instanceof Uint8Array) {
      this.bulkBytes(reply);
    } else if (reply instanceof Status) {
      this.line(PLUS, oneLine(reply.text));
    } else if (reply instanceof ErrorReply) {
      this.line(MINUS, oneLine(reply.text));
    } else if (reply instanceof EncodedReply) {
      this.bytes(reply.bytes);
    } else if (reply instanceof NullArray) {
      if (protocol === 3) this.line(UNDERSCORE, '');
      else this.line(STAR, '-1');
    } else if (reply instanceof DoubleReply) {
      if (protocol === 3) this.line(COMMA, reply.digits ?? formatDouble(reply.value));
      else this.bulkText(reply.digits ?? formatDouble(reply.value));
    } else if (reply instanceof VerbatimReply) {
      if (protocol === 3) this.verbatim(reply);
      else this.bulkText(reply.text);
    } else if (reply instanceof BigNumberReply) {
      if (protocol === 3) this.line(PARENTHESIS, oneLine(reply.digits));
      else this.bulkText(reply.digits);
    } else if (depth >= REPLY_DEPTH_MAX) {
      this.line(MINUS, TOO_DEEP.text);
    } else {
      this.aggregate(reply, protocol, depth + 1);
    }
  }

  private aggregate(
    reply: readonly Reply[] | MapReply | SetReply | PushReply,
    protocol: Protocol,
    depth: number,
  ): void {
    if (reply instanceof MapReply) {
      const { entries } = reply;
      if (protocol === 3) this.header(PERCENT, entries.length);
      else this.header(STAR, entries.length * 2);
      for (const [key, value] of entries) {
        this.writeNested(key, protocol, depth);
        this.writeNested(value, protocol, depth);
      }
    } else if (reply instanceof SetReply) {
      this.items(protocol === 3 ? TILDE : STAR, reply.items, protocol, depth);
    } else if (reply instanceof PushReply) {
      this.items(protocol === 3 ? GREATER : STAR, reply.items, protocol, depth);
    } else {
      this.items(STAR, reply, protocol, depth);
    }
  }

  private items(marker: number, items: readonly Reply[], protocol: Protocol, depth: number): void {
    this.header(marker, items.length);
    for (let i = items.length < JOINED_ITEMS_MIN ? 0 : this.joined(items, 0); i < items.length; i++) {
      const item = items[i] as Reply;
      if (typeof item === 'string') this.bulkText(item);
      else this.writeNested(item, protocol, depth);
    }
  }

  /**
   * Writes short strings from `start` on, after a line end. Returns the index of the first item that is not a short
   * string.
   */
  private joined(items: readonly Reply[], start: number): number {
    let at = start;
    while (at < items.length) {
      let text = '';
      for (; at < items.length && text.length < JOINED_TEXT_MAX; at++) {
        const item = items[at];
        const joint = typeof item === 'string' ? JOINTS[item.length] : undefined;
        if (joint === undefined) break;
        text += joint;
        text += item as string;
      }
      if (text === '') return at;
      this.reserve(text.length);
      // Overwrites the previous line end, which the text repeats.
      this.length = writeLatin1(this.scratch, this.length - 2, text);
      this.reserve(2);
      this.lineEnd();
    }
    return at;
  }

  private integer(value: number): void {
    if (!Number.isSafeInteger(value)) throw new AssertionFailure(`integer reply ${value} is not a safe integer`);
    this.header(COLON, value);
  }

  /** Marker, decimal integer, CR LF. */
  private header(marker: number, value: number): void {
    this.reserve(HEADER_BYTES_MAX);
    const { scratch } = this;
    let at = this.length;
    scratch[at++] = marker;
    if (value >= 0 && value < 10) {
      scratch[at++] = ZERO + value;
    } else if (value >= 0 && value < 1_000_000_000) {
      let end = at + (value < 100 ? 2 : value < 1000 ? 3 : digitCount(value));
      const next = end;
      for (let rest = value; end > at;) {
        const tenth = (rest / 10) | 0;
        scratch[--end] = ZERO + rest - tenth * 10;
        rest = tenth;
      }
      at = next;
    } else {
      at = writeLatin1(scratch, at, String(value));
    }
    scratch[at] = CR;
    scratch[at + 1] = LF;
    this.length = at + 2;
  }

  /** Marker, text without line ends, CR LF. */
  private line(marker: number, text: string): void {
    this.reserve(text.length + 3);
    const { scratch } = this;
    let at = this.length;
    scratch[at++] = marker;
    at = writeLatin1(scratch, at, text);
    scratch[at] = CR;
    scratch[at + 1] = LF;
    this.length = at + 2;
  }

  private bulkText(text: string): void {
    const size = text.length;
    if (size >= BY_REFERENCE_BYTES_MIN) {
      this.header(DOLLAR, size);
      this.reference(Buffer.from(text, 'latin1'));
      this.reserve(2);
    } else {
      this.reserve(size + HEADER_BYTES_MAX + 2);
      this.header(DOLLAR, size);
      this.length = writeLatin1(this.scratch, this.length, text);
    }
    this.lineEnd();
  }

  private bulkBytes(bytes: Uint8Array): void {
    this.header(DOLLAR, bytes.byteLength);
    this.bytes(bytes);
    this.reserve(2);
    this.lineEnd();
  }

  private bytes(bytes: Uint8Array): void {
    const size = bytes.byteLength;
    if (size >= BY_REFERENCE_BYTES_MIN) {
      this.reference(bytes);
      return;
    }
    this.reserve(size + 2);
    const { scratch, length } = this;
    if (size <= SHORT_TEXT_MAX) {
      for (let i = 0; i < size; i++) scratch[length + i] = bytes[i] ?? 0;
    } else {
      scratch.set(bytes, length);
    }
    this.length = length + size;
  }

  private verbatim(reply: VerbatimReply): void {
    const size = reply.text.length + 4;
    this.header(EQUALS, size);
    this.reserve(size + 2);
    this.length = writeLatin1(this.scratch, this.length, `${reply.format}:${reply.text}`);
    this.lineEnd();
  }

  /** The caller must have reserved two bytes. */
  private lineEnd(): void {
    this.scratch[this.length] = CR;
    this.scratch[this.length + 1] = LF;
    this.length += 2;
  }

  private reference(bytes: Uint8Array): void {
    this.closeChunk();
    this.chunks.push(bytes);
    this.chunkBytes += bytes.byteLength;
  }

  private closeChunk(): void {
    const size = this.length - this.closed;
    if (size === 0) return;
    const chunk = pooledPart(this.scratch, this.closed, this.length);
    // An empty array would grow by 16 places.
    if (this.chunks.length === 0) this.chunks = [chunk];
    else this.chunks.push(chunk);
    this.chunkBytes += size;
    this.closed = this.length;
  }

  private reserve(size: number): void {
    if (this.length + size <= this.scratch.length) return;
    this.grow(size);
  }

  private grow(size: number): void {
    // The closed part was copied, so its space can be reused.
    const open = this.length - this.closed;
    const capacity = Math.max(SCRATCH_BYTES_MIN, 2 * (open + size));
    const grown = capacity <= this.scratch.length ? this.scratch : Buffer.allocUnsafeSlow(capacity);
    this.scratch.copy(grown, 0, this.closed, this.length);
    this.scratch = grown;
    this.length = open;
    this.closed = 0;
  }
}

/** Encodes one reply; for tests, tools, and replies that are encoded once and sent many times. */
export function encodeReply(reply: Reply, protocol: Protocol): Buffer {
  try {
    shared.write(reply, protocol);
    return shared.takeBuffer();
  } catch (error) {
    shared.take();
    throw error;
  }
}

/** As `encodeReply`, without a copy of long strings: the chunks must not be changed. */
export function encodeChunks(reply: Reply, protocol: Protocol): readonly Uint8Array[] {
  try {
    shared.write(reply, protocol);
    return shared.take();
  } catch (error) {
    shared.take();
    throw error;
  }
}

/** Encodes a composite reply that has to wait, because its objects take several times as much memory as its bytes. */
export function compactReply(reply: Reply, protocol: Protocol): Reply {
  const isSimple =
    typeof reply !== 'object' ||
    reply === null ||
    reply instanceof Uint8Array ||
    reply instanceof Status ||
    reply instanceof ErrorReply ||
    reply instanceof EncodedReply;
  return isSimple ? reply : new EncodedReply(encodeReply(reply, protocol));
}

/** For single replies; empty between two calls. */
const shared = new ReplyBuffer();

function digitCount(value: number): number {
  let count = 3;
  for (let bound = 1000; value >= bound; bound *= 10) count++;
  return count;
}

function oneLine(text: string): string {
  return text.includes('\r') || text.includes('\n') ? text.replace(/[\r\n]/g, ' ') : text;
}
