/** Reads lengths, texts and numbers of a dump (format.ts). Errors are 'BYTES_MALFORMED'. */
import { ByteReader } from '../../base/bytes.ts';
import { atOnce, type InSteps } from '../../base/in-steps.ts';
import { latin1Of } from '../../base/latin1.ts';
import type { Int64 } from '../integer.ts';
import { parseScore } from '../score.ts';
import { asBuffer } from '../string.ts';
import { COMPRESSED, INT_16, INT_32, INT_8, LENGTH_32, LENGTH_64 } from './format.ts';
import { decompress } from './lzf.ts';
import { malformed } from './malformed.ts';

export function readScore(text: string): number {
  const score = parseScore(text);
  if (score === undefined) throw malformed('a score is not a number');
  return score;
}

export function checkScore(score: number): number {
  if (Number.isNaN(score)) throw malformed('a score is not a number');
  return score;
}

/** A score in text form begins with its length, or is one of these markers. */
const NOT_A_NUMBER = 253;
const INFINITE = 254;
const MINUS_INFINITE = 255;

export class DumpReader {
  readonly #reader: ByteReader;

  constructor(bytes: Uint8Array) {
    this.#reader = new ByteReader(bytes);
  }

  /** Bytes that are not read yet. */
  get remaining(): number {
    return this.#reader.remaining;
  }

  u8(): number {
    return this.#reader.u8();
  }

  length(first = this.#reader.u8()): number {
    if (first < 0x40) return first;
    if (first < 0x80) return ((first & 0x3f) << 8) | this.#reader.u8();
    if (first === LENGTH_32) return asBuffer(this.#reader.bytes(4)).readUInt32BE();
    const length = this.#long(first);
    return mustBeSafe(length);
  }

  /** An unsigned 64-bit number, encoded like a length. */
  u64(): Int64 {
    const first = this.#reader.u8();
    return first === LENGTH_64 ? this.#long(first) : this.length(first);
  }

  #long(first: number): Int64 {
    if (first !== LENGTH_64) throw malformed(`${first} begins no length`);
    const value = asBuffer(this.#reader.bytes(8)).readBigUInt64BE();
    return value > Number.MAX_SAFE_INTEGER ? value : Number(value);
  }

  /** Milliseconds since 1970. */
  time(): number {
    return Number(asBuffer(this.#reader.bytes(8)).readBigInt64LE());
  }

  raw(count: number): string {
    return latin1Of(this.#reader.bytes(count));
  }

  /** The number of elements: at least one. */
  count(): number {
    const count = this.length();
    if (count === 0) throw malformed('an empty collection');
    return count;
  }

  /** The bytes of a text; they may be part of the dump. */
  text(): Uint8Array {
    const text = this.textOrSteps();
    return text instanceof Uint8Array ? text : atOnce(text);
  }

  /** The same, or the steps that make them. */
  textOrSteps(): Uint8Array | InSteps<Uint8Array> {
    const reader = this.#reader;
    const first = reader.u8();
    switch (first) {
      case INT_8:
        return digits(reader.bytes(1));
      case INT_16:
        return digits(reader.bytes(2));
      case INT_32:
        return digits(reader.bytes(4));
      case COMPRESSED: {
        const compressed = this.length();
        const length = this.length();
        return decompress(reader.bytes(compressed), length);
      }
      default:
        return reader.bytes(this.length(first));
    }
  }

  *texts(count: number): Generator<string, void, undefined> {
    for (let i = 0; i < count; i++) yield latin1Of(this.text());
  }

  double(): number {
    return asBuffer(this.#reader.bytes(8)).readDoubleLE();
  }

  doubleText(): number {
    const length = this.#reader.u8();
    if (length === NOT_A_NUMBER) return Number.NaN;
    if (length === INFINITE) return Infinity;
    if (length === MINUS_INFINITE) return -Infinity;
    return readScore(latin1Of(this.#reader.bytes(length)));
  }
}

function digits(bytes: Uint8Array): Uint8Array {
  return Buffer.from(String(asBuffer(bytes).readIntLE(0, bytes.length)), 'latin1');
}

function mustBeSafe(length: Int64): number {
  if (typeof length !== 'number') throw malformed(`a length of ${length}`);
  return length;
}
