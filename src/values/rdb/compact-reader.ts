/**
 * Reads the compact forms in which Redis keeps and dumps small collections: a sequence of texts in one piece of memory.
 * Callers check every number that a form states twice, and throw 'BYTES_MALFORMED' for bytes that Redis cannot have
 * written.
 */
import { asBuffer } from '../string.ts';
import { malformed } from './malformed.ts';

/** After the last entry. */
export const END = 0xff;
const COUNT_UNKNOWN = 0xffff;

export class CompactReader {
  readonly #bytes: Buffer;
  at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = asBuffer(bytes);
  }

  take(count: number): number {
    const { at } = this;
    if (at + count > this.#bytes.length) throw malformed('a compact form is cut');
    this.at = at + count;
    return at;
  }

  u8(): number {
    return this.#bytes.readUInt8(this.take(1));
  }

  u16(): number {
    return this.#bytes.readUInt16LE(this.take(2));
  }

  u32(): number {
    return this.#bytes.readUInt32LE(this.take(4));
  }

  u32BigEndian(): number {
    return this.#bytes.readUInt32BE(this.take(4));
  }

  /** The digits of a number with this many bytes. */
  integer(size: number): string {
    const at = this.take(size);
    return String(size === 8 ? this.#bytes.readBigInt64LE(at) : this.#bytes.readIntLE(at, size));
  }

  text(length: number): string {
    const at = this.take(length);
    return this.#bytes.toString('latin1', at, at + length);
  }

  /** Expects 0xff and the end of the bytes. */
  end(): void {
    if (this.u8() !== END || this.at !== this.#bytes.length)
      throw malformed('a compact form does not end where it should');
  }
}

/** 65,535 stands for any number that 16 bits cannot hold. */
export function checkCount(count: number, announced: number): void {
  if (announced !== COUNT_UNKNOWN && announced !== count) {
    throw malformed(`${count} texts where ${announced} were announced`);
  }
}
