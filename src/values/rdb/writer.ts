/**
 * Writes a dump (format.ts) as Redis 7.2 does without `rdbcompression`: any Redis reads it, and compression would take
 * time from other requests.
 */
import { ByteWriter } from '../../base/bytes.ts';
import type { InSteps } from '../../base/in-steps.ts';
import { type Int64, parseInt64Text } from '../integer.ts';
import { fits, writeCharacters, writeInteger } from './elements.ts';
import { FOOTER_BYTES, INT_16, INT_32, INT_8, LENGTH_32, LENGTH_64, VERSION } from './format.ts';
import { Crc64 } from '../../base/hashes.ts';

/** Longer texts are not checked for being numbers: `-2147483648`. */
const NUMBER_TEXT_MAX = 11;
const TWO_32 = 0x1_0000_0000;
const SUMMED_PER_STEP = 256 * 1024;

export class DumpWriter {
  readonly #writer: ByteWriter;
  readonly #version: number;

  /** `bytes`: the approximate size of the dump. Without a form, the caller writes the first byte. */
  constructor(form: number | null, bytes: number, version = VERSION) {
    this.#version = version;
    this.#writer = new ByteWriter(bytes + 1 + 9 + FOOTER_BYTES);
    if (form !== null) this.#writer.u8(form);
  }

  length(length: number): void {
    this.u64(length);
  }

  /** An unsigned 64-bit number, encoded like a length. */
  u64(length: Int64): void {
    const writer = this.#writer;
    if (typeof length === 'bigint') {
      writer.u8(LENGTH_64);
      writer.u32be(Number(BigInt.asUintN(32, length >> 32n)));
      writer.u32be(Number(BigInt.asUintN(32, length)));
    } else if (length < 0x40) writer.u8(length);
    else if (length < 0x4000) {
      writer.u8(0x40 | (length >>> 8));
      writer.u8(length);
    } else {
      writer.u8(length < TWO_32 ? LENGTH_32 : LENGTH_64);
      if (length >= TWO_32) writer.u32be(Math.floor(length / TWO_32));
      writer.u32be(length);
    }
  }

  text(text: string): void {
    const number = text.length <= NUMBER_TEXT_MAX ? parseInt64Text(text) : undefined;
    if (number === undefined || !fits(number, 32)) {
      this.length(text.length);
      writeCharacters(this.#writer, text);
      return;
    }
    const size = fits(number, 8) ? 1 : fits(number, 16) ? 2 : 4;
    this.#writer.u8(size === 1 ? INT_8 : size === 2 ? INT_16 : INT_32);
    writeInteger(this.#writer, number, size);
  }

  /** A text that is not a number. */
  blob(bytes: Uint8Array): void {
    this.length(bytes.length);
    this.bytes(bytes);
  }

  bytes(bytes: Uint8Array): void {
    this.#writer.bytes(bytes);
  }

  /** Milliseconds since 1970. */
  time(ms: number): void {
    writeInteger(this.#writer, ms, 8);
  }

  /** One byte each, without their number. */
  raw(characters: string): void {
    writeCharacters(this.#writer, characters);
  }

  double(value: number): void {
    const bytes = Buffer.allocUnsafe(8);
    bytes.writeDoubleLE(value);
    this.#writer.bytes(bytes);
  }

  /** The whole dump. Nothing may be written after it. */
  *finish(): InSteps<Uint8Array> {
    const writer = this.#writer;
    writer.u16(this.#version);
    const sum = new Crc64();
    const { length } = writer;
    for (let at = 0; at < length; at += SUMMED_PER_STEP) {
      if (at > 0) yield;
      sum.add(writer.memory.subarray(at, Math.min(length, at + SUMMED_PER_STEP)));
    }
    writer.bytes(sum.digest());
    return writer.finish();
  }
}
