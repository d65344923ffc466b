/**
 * Byte arrays: comparing, building and reading them. All are plain `Uint8Array`, so that layers without Node's API may
 * use them.
 *
 * Numbers are little-endian, except in the methods that end in `be`, which Raft's formats use. Integers wider than 32
 * bits are exact JavaScript integers (at most 2^53 - 1): a writer asserts it, a reader refuses larger ones.
 * `ByteWriter` and `ByteReader` are on hot paths (log flushes, frames between nodes): they allocate nothing except when
 * the buffer grows.
 */
import { AssertionFailure, assert } from './assert.ts';
import { KahunaError } from './errors.ts';
import { VARINT_BYTES_MAX, varintSize } from './varint.ts';

/** The range of C's `int`, which bounds many arguments and settings of Redis, and the libraries of Lua. */
export const INT32_MIN = -(2 ** 31);
export const INT32_MAX = 2 ** 31 - 1;

const TWO_32 = 0x1_0000_0000;
const EMPTY = new Uint8Array(0);
/** Converts floating-point numbers: a DataView for each message would cost more than reading it. */
const SCRATCH = new DataView(new ArrayBuffer(8));

/** Compares as unsigned bytes; a proper prefix comes first. Negative, 0 or positive. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const shared = Math.min(a.length, b.length);
  for (let i = 0; i < shared; i++) {
    const difference = (a[i] ?? 0) - (b[i] ?? 0);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

/** A copy with memory of its own. */
export function copyBytes(bytes: Uint8Array): Uint8Array {
  const copy = new Uint8Array(bytes.length);
  copy.set(bytes);
  return copy;
}

/**
 * A reusable buffer that grows: `reset` keeps the memory. `finish` returns a view that is valid until the next write or
 * reset; `finishCopy` returns bytes that the caller owns.
 */
export class ByteWriter {
  #bytes: Uint8Array;
  #length = 0;

  constructor(capacity = 256) {
    this.#bytes = capacity === 0 ? EMPTY : new Uint8Array(capacity);
  }

  /** Bytes written since the last reset; also the position of the next write. */
  get length(): number {
    return this.#length;
  }

  /** Bytes that fit without growing. */
  get capacity(): number {
    return this.#bytes.length;
  }

  /**
   * Discards the content. Memory beyond `keepBytesMax` is freed, so that one large message does not occupy it for ever.
   */
  reset(keepBytesMax = Number.MAX_SAFE_INTEGER): void {
    this.#length = 0;
    if (this.#bytes.length > keepBytesMax) this.#bytes = new Uint8Array(keepBytesMax);
  }

  /** Discards the content from `length` on. */
  truncate(length: number): void {
    assert(length <= this.#length, 'what is to be kept was never written');
    this.#length = length;
  }

  u8(value: number): void {
    this.#ensure(1);
    this.#bytes[this.#length++] = value;
  }

  u16(value: number): void {
    this.#ensure(2);
    this.#bytes[this.#length++] = value;
    this.#bytes[this.#length++] = value >>> 8;
  }

  u32(value: number): void {
    this.#ensure(4);
    putU32(this.#bytes, this.#length, value);
    this.#length += 4;
  }

  /** Eight bytes; `value` is an exact non-negative integer. */
  u64(value: number): void {
    if (!isExact(value)) throw inexact(value);
    this.#ensure(8);
    putU64(this.#bytes, this.#length, value);
    this.#length += 8;
  }

  u16be(value: number): void {
    this.u8(value >>> 8);
    this.u8(value);
  }

  u32be(value: number): void {
    this.#ensure(4);
    const bytes = this.#bytes;
    const at = this.#length;
    bytes[at] = value >>> 24;
    bytes[at + 1] = value >>> 16;
    bytes[at + 2] = value >>> 8;
    bytes[at + 3] = value;
    this.#length = at + 4;
  }

  u64be(value: number): void {
    if (!(Number.isSafeInteger(value) && value >= 0)) throw inexact(value);
    this.u32be(Math.floor(value / TWO_32));
    this.u32be(value >>> 0);
  }

  f64be(value: number): void {
    SCRATCH.setFloat64(0, value);
    this.u32be(SCRATCH.getInt32(0));
    this.u32be(SCRATCH.getInt32(4));
  }

  varint(value: number): void {
    if (!isExact(value)) throw inexact(value);
    this.#ensure(VARINT_BYTES_MAX);
    let rest = value;
    while (rest >= 0x80) {
      this.#bytes[this.#length++] = (rest % 0x80) | 0x80;
      rest = Math.floor(rest / 0x80);
    }
    this.#bytes[this.#length++] = rest;
  }

  /** The bytes themselves, without a length. Copies. */
  bytes(value: Uint8Array): void {
    this.#ensure(value.length);
    this.#bytes.set(value, this.#length);
    this.#length += value.length;
  }

  /** Bytes that will never change: a subclass may refer to them instead of copying. This class copies. */
  constant(value: Uint8Array): void {
    this.bytes(value);
  }

  /** A varint length, then the bytes. Copies. */
  lengthPrefixed(value: Uint8Array): void {
    this.varint(value.length);
    this.bytes(value);
  }

  /**
   * Reserves `count` bytes and returns their position in `memory`. The caller must fill all of them before the next
   * write.
   */
  reserve(count: number): number {
    this.#ensure(count);
    const start = this.#length;
    this.#length += count;
    return start;
  }

  /** The memory that `reserve` has allocated; valid until the next write or reset. */
  get memory(): Uint8Array {
    return this.#bytes;
  }

  zeros(count: number): void {
    this.#ensure(count);
    this.#bytes.fill(0, this.#length, this.#length + count);
    this.#length += count;
  }

  /** Overwrites four bytes written earlier: for lengths and checksums that are known only at the end. */
  patchU32(position: number, value: number): void {
    assert(position + 4 <= this.#length, 'a patch lies beyond what was written');
    putU32(this.#bytes, position, value);
  }

  /** A view of the written bytes, without a copy: valid until the next write or reset. */
  finish(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** The written bytes; the caller owns them. */
  finishCopy(): Uint8Array {
    return this.#bytes.slice(0, this.#length);
  }

  #ensure(count: number): void {
    const needed = this.#length + count;
    if (needed <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(needed, this.#bytes.length * 2, 64));
    grown.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = grown;
  }
}

/**
 * Reads untrusted or stored bytes: a read past the end, or of an integer that is not exact, throws KahunaError
 * 'BYTES_MALFORMED'. The returned views share memory with the input.
 */
export class ByteReader {
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #position: number;

  constructor(bytes: Uint8Array, start = 0, end = bytes.length) {
    assert(start >= 0 && start <= end && end <= bytes.length, 'the range to read is not within the bytes');
    this.#bytes = bytes;
    this.#end = end;
    this.#position = start;
  }

  /** The input, of which `position` is an index. */
  get memory(): Uint8Array {
    return this.#bytes;
  }

  get position(): number {
    return this.#position;
  }

  get remaining(): number {
    return this.#end - this.#position;
  }

  u8(): number {
    const at = this.#take(1);
    return this.#bytes[at] ?? 0;
  }

  u16(): number {
    const at = this.#take(2);
    return (this.#bytes[at] ?? 0) | ((this.#bytes[at + 1] ?? 0) << 8);
  }

  u32(): number {
    return getU32(this.#bytes, this.#take(4));
  }

  u64(): number {
    const at = this.#take(8);
    const value = getU64(this.#bytes, at);
    if (value > Number.MAX_SAFE_INTEGER) throw malformed(`an integer at ${at} exceeds 2^53 - 1`);
    return value;
  }

  u16be(): number {
    return (this.u8() << 8) | this.u8();
  }

  u32be(): number {
    const at = this.#take(4);
    const bytes = this.#bytes;
    const word =
      ((bytes[at] ?? 0) << 24) | ((bytes[at + 1] ?? 0) << 16) | ((bytes[at + 2] ?? 0) << 8) | (bytes[at + 3] ?? 0);
    return word >>> 0;
  }

  u64be(): number {
    const high = this.u32be();
    const low = this.u32be();
    // See `getU64`.
    if (high === 0) return low;
    const value = high * TWO_32 + low;
    if (value > Number.MAX_SAFE_INTEGER) throw malformed(`an integer at ${this.#position - 8} exceeds 2^53 - 1`);
    return value;
  }

  f64be(): number {
    SCRATCH.setUint32(0, this.u32be());
    SCRATCH.setUint32(4, this.u32be());
    return SCRATCH.getFloat64(0);
  }

  /** Refuses encodings that are longer than needed, so that equal values have equal bytes. */
  varint(): number {
    const start = this.#position;
    let value = 0;
    let scale = 1;
    for (let count = 1; count <= VARINT_BYTES_MAX; count++) {
      const byte = this.u8();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) throw malformed(`a varint at ${start} exceeds 2^53 - 1`);
        if (count !== varintSize(value)) throw malformed(`a varint at ${start} is longer than needed`);
        return value;
      }
      scale *= 0x80;
    }
    throw malformed(`a varint at ${start} does not end`);
  }

  /** A view of the next `count` bytes. */
  bytes(count: number): Uint8Array {
    const at = this.#take(count);
    return this.#bytes.subarray(at, at + count);
  }

  /** A view of the next bytes; a varint before them gives their number. */
  lengthPrefixed(): Uint8Array {
    return this.bytes(this.varint());
  }

  skip(count: number): void {
    this.#take(count);
  }

  /** The remaining bytes, as a view. */
  rest(): Uint8Array {
    return this.bytes(this.remaining);
  }

  /** Checks that the input is fully read: trailing bytes are as malformed as missing ones. */
  expectEnd(): void {
    if (this.#position !== this.#end) throw malformed(`${this.remaining} bytes follow the end at ${this.#position}`);
  }

  #take(count: number): number {
    const at = this.#position;
    if (count < 0 || count > this.#end - at) {
      throw malformed(`${count} bytes wanted at ${at}, ${this.#end - at} left`);
    }
    this.#position = at + count;
    return at;
  }
}

export function putU32(target: Uint8Array, at: number, value: number): void {
  target[at] = value;
  target[at + 1] = value >>> 8;
  target[at + 2] = value >>> 16;
  target[at + 3] = value >>> 24;
}

export function putU16(target: Uint8Array, at: number, value: number): void {
  target[at] = value;
  target[at + 1] = value >>> 8;
}

export function getU32(source: Uint8Array, at: number): number {
  return (
    ((source[at] ?? 0) |
      ((source[at + 1] ?? 0) << 8) |
      ((source[at + 2] ?? 0) << 16) |
      ((source[at + 3] ?? 0) << 24)) >>>
    0
  );
}

export function putU64(target: Uint8Array, at: number, value: number): void {
  putU32(target, at, value >>> 0);
  putU32(target, at + 4, Math.floor(value / TWO_32));
}

/** Not exact beyond 2^53 - 1: for untrusted bytes, the caller must check that limit. */
export function getU64(source: Uint8Array, at: number): number {
  const high = getU32(source, at + 4);
  // A product with TWO_32 is a floating-point number to V8, which then boxes each field that gets one.
  return high === 0 ? getU32(source, at) : getU32(source, at) + high * TWO_32;
}

function isExact(value: number): boolean {
  return value >= 0 && value <= Number.MAX_SAFE_INTEGER;
}

function inexact(value: number): AssertionFailure {
  return new AssertionFailure(`${value} is not an exact unsigned integer`);
}

function malformed(what: string): KahunaError<'BYTES_MALFORMED'> {
  return new KahunaError('BYTES_MALFORMED', what);
}
