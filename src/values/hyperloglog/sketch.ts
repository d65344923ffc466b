/**
 * A HyperLogLog: an estimate of how many different elements were seen, in at most 12 KiB. It is a string in Redis's
 * format (hyperloglog.c, Redis 7.2):
 *
 *    0  "HYLL" | u8 form: 0 dense, 1 sparse | 3 bytes, not used
 *    8  u64 the number of elements when it was last counted; the highest bit is set if it has changed since
 *   16  16,384 registers: dense, 6 bits each, or sparse (sparse.ts)
 */
import { int64, type Int64 } from '../integer.ts';
import { rankOf } from './element-rank.ts';
import { estimate } from './estimate.ts';
import { raiseInRuns, readRuns, zeroRuns } from './sparse.ts';

const MAGIC = 'HYLL';
const FORM_AT = 4;
const DENSE = 0;
const SPARSE = 1;
const COUNT_AT = 8;
/** Its highest bit says that the count is out of date. */
const COUNT_END_AT = 15;
const OUTDATED = 0x80;
const HEADER_BYTES = 16;
export const REGISTER_COUNT = 16_384;
const REGISTER_BITS = 6;
const REGISTER_MAX = 63;
const DENSE_BYTES = HEADER_BYTES + (REGISTER_COUNT * REGISTER_BITS) / 8;
/** Redis's default of hll-sparse-max-bytes. */
const SPARSE_BYTES_MAX = 3_000;
/** No run of a sparse one takes more than two bytes. */
export const SKETCH_BYTES_MAX = HEADER_BYTES + 2 * REGISTER_COUNT;

/** A method that returns undefined has found corrupt registers; the sketch is unusable then. */
export class Sketch {
  #bytes: Buffer;

  /** Takes ownership of the bytes. */
  private constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  static empty(): Sketch {
    const runs = zeroRuns(REGISTER_COUNT);
    const bytes = Buffer.alloc(HEADER_BYTES + runs.length);
    bytes.write(MAGIC, 'latin1');
    bytes[FORM_AT] = SPARSE;
    bytes.set(runs, HEADER_BYTES);
    return new Sketch(bytes);
  }

  /** Takes ownership of the bytes. Undefined if they are not a HyperLogLog. */
  static from(bytes: Buffer): Sketch | undefined {
    if (bytes.length < HEADER_BYTES || bytes.toString('latin1', 0, FORM_AT) !== MAGIC) return undefined;
    const form = bytes[FORM_AT];
    return form === SPARSE || (form === DENSE && bytes.length === DENSE_BYTES) ? new Sketch(bytes) : undefined;
  }

  /** Valid until the next change. */
  get bytes(): Buffer {
    return this.#bytes;
  }

  get isDense(): boolean {
    return this.#bytes[FORM_AT] === DENSE;
  }

  /** Adds an element; true if that changed anything. */
  add(element: Uint8Array): boolean | undefined {
    const { index, rank } = rankOf(element);
    return this.#raise(index, rank);
  }

  /** The estimated number of different elements. */
  count(): Int64 | undefined {
    if (((this.#bytes[COUNT_END_AT] ?? 0) & OUTDATED) === 0) return int64(this.#bytes.readBigUInt64LE(COUNT_AT));
    const registers = new Uint8Array(REGISTER_COUNT);
    return this.raiseAll(registers) ? countOf(registers) : undefined;
  }

  /** Invalidates the cached count. */
  forgetCount(): void {
    this.#bytes[COUNT_END_AT] = (this.#bytes[COUNT_END_AT] ?? 0) | OUTDATED;
  }

  /** Raises each of the given registers to the one here. */
  raiseAll(registers: Uint8Array): true | undefined {
    const raise = (index: number, value: number): void => {
      if (value > (registers[index] ?? 0)) registers[index] = value;
    };
    const bytes = this.#bytes;
    if (this.isDense) {
      for (let at = HEADER_BYTES, index = 0; at < DENSE_BYTES; at += 3, index += 4) {
        const four = (bytes[at] as number) | ((bytes[at + 1] as number) << 8) | ((bytes[at + 2] as number) << 16);
        raise(index, four & REGISTER_MAX);
        raise(index + 1, (four >>> 6) & REGISTER_MAX);
        raise(index + 2, (four >>> 12) & REGISTER_MAX);
        raise(index + 3, four >>> 18);
      }
      return true;
    }
    const isValid = readRuns(bytes.subarray(HEADER_BYTES), REGISTER_COUNT, (first, count, value) => {
      if (value > 0) for (let index = first; index < first + count; index++) raise(index, value);
    });
    return isValid ? true : undefined;
  }

  /** Raises the registers here to the given ones. */
  takeAll(registers: Uint8Array): true | undefined {
    for (const [index, value] of registers.entries()) {
      if (value > 0 && this.#raise(index, value) === undefined) return undefined;
    }
    return true;
  }

  /** Converts to the dense form, with 6 bits per register. */
  makeDense(): true | undefined {
    if (this.isDense) return true;
    const registers = new Uint8Array(REGISTER_COUNT);
    if (this.raiseAll(registers) === undefined) return undefined;
    const dense = Buffer.alloc(DENSE_BYTES);
    this.#bytes.copy(dense, 0, 0, HEADER_BYTES);
    dense[FORM_AT] = DENSE;
    this.#bytes = dense;
    return this.takeAll(registers);
  }

  #raise(index: number, rank: number): boolean | undefined {
    if (this.isDense) {
      if (this.#denseAt(index) >= rank) return false;
      this.#setDense(index, rank);
      return true;
    }
    const runs = this.#bytes.subarray(HEADER_BYTES);
    const changed = raiseInRuns(runs, { index, rank }, SPARSE_BYTES_MAX - HEADER_BYTES);
    if (changed === 'as before') return false;
    if (changed === 'corrupt') return undefined;
    if (changed === 'not sparse') return this.makeDense() && this.#raise(index, rank);
    this.#bytes = Buffer.concat([this.#bytes.subarray(0, HEADER_BYTES), changed]);
    this.forgetCount();
    return true;
  }

  #denseAt(index: number): number {
    const bit = index * REGISTER_BITS;
    const at = HEADER_BYTES + (bit >>> 3);
    return (((this.#bytes[at] ?? 0) | ((this.#bytes[at + 1] ?? 0) << 8)) >>> (bit & 7)) & REGISTER_MAX;
  }

  #setDense(index: number, value: number): void {
    const bit = index * REGISTER_BITS;
    const at = HEADER_BYTES + (bit >>> 3);
    const both = (this.#bytes[at] ?? 0) | ((this.#bytes[at + 1] ?? 0) << 8);
    const changed = (both & ~(REGISTER_MAX << (bit & 7))) | (value << (bit & 7));
    this.#bytes[at] = changed & 0xff;
    // The last register ends with its byte.
    if (at + 1 < DENSE_BYTES) this.#bytes[at + 1] = changed >>> 8;
  }
}

/** The estimated number of elements represented by these registers. */
export function countOf(registers: Uint8Array): number {
  const histogram = new Uint32Array(REGISTER_MAX + 1);
  for (let index = 0; index < registers.length; index++) (histogram[registers[index] as number] as number) += 1;
  return estimate(histogram, REGISTER_COUNT);
}
