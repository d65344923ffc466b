/**
 * Byte reader and writer for the codecs of this layer: big-endian, fixed widths, no Buffer. Numbers above 32 bits are
 * written as two halves; readers refuse a number that is not an exact JavaScript integer, so nothing is rounded
 * silently.
 */
import { KahunaError } from '../base/errors.ts';
import { violated } from './violation.ts';

/** `truncated`: the bytes end too early. `malformed`: they cannot have been written by an encoder of this layer. */
export type RaftCodecErrorCode = 'RAFT_BYTES_TRUNCATED' | 'RAFT_BYTES_MALFORMED';

/** The only error that the decoders of this layer throw. */
export class RaftCodecError extends KahunaError<RaftCodecErrorCode> {}

export function malformed(what: string): never {
  throw new RaftCodecError('RAFT_BYTES_MALFORMED', `malformed Raft bytes: ${what}`);
}

const TWO_32 = 2 ** 32;
const INITIAL_BYTES = 1024;

/** Grows as needed. Can be reused: `clear` keeps the memory. */
export class WireWriter {
  /** Bytes written since `clear`. */
  length = 0;
  private bytes: Uint8Array;
  private view: DataView;

  constructor(initialBytes: number = INITIAL_BYTES) {
    this.bytes = new Uint8Array(initialBytes);
    this.view = new DataView(this.bytes.buffer);
  }

  clear(): void {
    this.length = 0;
  }

  /** The written bytes, without a copy: valid until the next call of any method. */
  peek(): Uint8Array {
    return this.bytes.subarray(0, this.length);
  }

  /** A copy of the written bytes; it belongs to the caller. */
  take(): Uint8Array {
    return this.bytes.slice(0, this.length);
  }

  u8(value: number): void {
    this.reserve(1);
    this.bytes[this.length++] = value;
  }

  u16(value: number): void {
    this.reserve(2);
    this.view.setUint16(this.length, value);
    this.length += 2;
  }

  u32(value: number): void {
    this.reserve(4);
    this.view.setUint32(this.length, value);
    this.length += 4;
  }

  /** 0 … 2^53 - 1. */
  u53(value: number): void {
    if (!(Number.isSafeInteger(value) && value >= 0)) violated(`${value} is no unsigned exact integer`);
    this.reserve(8);
    this.view.setUint32(this.length, Math.floor(value / TWO_32));
    this.view.setUint32(this.length + 4, value >>> 0);
    this.length += 8;
  }

  f64(value: number): void {
    this.reserve(8);
    this.view.setFloat64(this.length, value);
    this.length += 8;
  }

  copy(chunk: Uint8Array): void {
    this.reserve(chunk.length);
    this.bytes.set(chunk, this.length);
    this.length += chunk.length;
  }

  private reserve(count: number): void {
    const needed = this.length + count;
    if (needed <= this.bytes.length) return;
    const grown = new Uint8Array(Math.max(needed, this.bytes.length * 2));
    grown.set(this.bytes.subarray(0, this.length));
    this.bytes = grown;
    this.view = new DataView(grown.buffer);
  }
}

/** Only one field is a floating-point number: a DataView for each message would cost more than reading it. */
const SCRATCH = new DataView(new ArrayBuffer(8));

/** Reads forward; every read past the end throws RAFT_BYTES_TRUNCATED. */
export class WireReader {
  private bytes: Uint8Array;
  private position: number;
  private readonly isOwned: boolean;

  /** `isOwned`: no other code uses the bytes, so parts of them may be kept. */
  constructor(bytes: Uint8Array, isOwned = false, start = 0) {
    this.bytes = bytes;
    this.position = start;
    this.isOwned = isOwned;
  }

  get remaining(): number {
    return this.bytes.length - this.position;
  }

  u8(): number {
    return this.bytes[this.advance(1)] ?? 0;
  }

  u16(): number {
    const at = this.advance(2);
    return ((this.bytes[at] ?? 0) << 8) | (this.bytes[at + 1] ?? 0);
  }

  u32(): number {
    return this.wordAt(this.advance(4));
  }

  u53(): number {
    const at = this.advance(8);
    const high = this.wordAt(at);
    const low = this.wordAt(at + 4);
    // A product with TWO_32 is a floating-point number to V8, which then boxes each field that gets one, in all groups.
    if (high === 0) return low;
    const value = high * TWO_32 + low;
    if (value > Number.MAX_SAFE_INTEGER) malformed('a number of more than 53 bits');
    return value;
  }

  f64(): number {
    const at = this.advance(8);
    SCRATCH.setUint32(0, this.wordAt(at));
    SCRATCH.setUint32(4, this.wordAt(at + 4));
    return SCRATCH.getFloat64(0);
  }

  /**
   * Copies all remaining bytes, so that the results of `take` outlive the bytes passed to the constructor. One
   * allocation for all: memory outside the heap costs more to allocate than to fill.
   */
  ownRest(): void {
    if (this.isOwned) return;
    const rest = memory(this.remaining);
    rest.set(this.bytes.subarray(this.position));
    this.bytes = rest;
    this.position = 0;
  }

  /** The next bytes, as a part of the copy made by `ownRest`. */
  take(count: number): Uint8Array {
    const at = this.advance(count);
    return this.bytes.subarray(at, at + count);
  }

  /** A copy of the next bytes. */
  copy(count: number): Uint8Array {
    const at = this.advance(count);
    const chunk = new Uint8Array(count);
    chunk.set(this.bytes.subarray(at, at + count));
    return chunk;
  }

  end(): void {
    if (this.remaining > 0) malformed(`${this.remaining} bytes too many`);
  }

  private wordAt(at: number): number {
    const { bytes } = this;
    const word =
      ((bytes[at] ?? 0) << 24) | ((bytes[at + 1] ?? 0) << 16) | ((bytes[at + 2] ?? 0) << 8) | (bytes[at + 3] ?? 0);
    return word >>> 0;
  }

  private advance(count: number): number {
    if (count > this.remaining) {
      throw new RaftCodecError('RAFT_BYTES_TRUNCATED', `Raft bytes end ${count - this.remaining} bytes too early`);
    }
    const at = this.position;
    this.position += count;
    return at;
  }
}

const SLAB_BYTES = 16 * 1024;
let slab = new Uint8Array(0);
let used = 0;

/**
 * Allocates memory. Small pieces share a slab, which is freed when none of them is in use; pieces allocated together
 * are usually freed together.
 */
function memory(count: number): Uint8Array {
  if (count > SLAB_BYTES / 8) return new Uint8Array(count);
  if (used + count > slab.length) {
    slab = new Uint8Array(SLAB_BYTES);
    used = 0;
  }
  const bytes = slab.subarray(used, used + count);
  used += count;
  return bytes;
}
