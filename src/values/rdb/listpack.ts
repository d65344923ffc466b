/**
 * Listpacks (listpack.c, Redis 7.2): a sequence of short texts.
 *
 *   u32 bytes | u16 texts, 65,535 = more than 65,534 | entries, each followed by its length | 0xff
 *
 * An entry begins with
 *
 *   0vvvvvvv            a number               10llllll            a text          1110llll l   a text
 *   110vvvvv v          a number, signed       0xf0 u32 length     a text          0xf1 … 0xf4  numbers of 2, 3, 4, 8 bytes
 */
import { ByteWriter } from '../../base/bytes.ts';
import { type Int64, parseInt64Text } from '../integer.ts';
import { CompactReader, END, checkCount } from './compact-reader.ts';
import { fits, writeCharacters, writeInteger } from './elements.ts';
import { malformed } from './malformed.ts';

const HEADER_BYTES = 6;
const COUNT_MAX = 0xffff;
const LONG_TEXT = 0xf0;
const INTEGER_SIZES: Readonly<Record<number, number>> = { 0xf1: 2, 0xf2: 3, 0xf3: 4, 0xf4: 8 };

/** After an entry of these lengths, newer versions of Redis and Valkey omit the leading zero of the length. */
const DISPUTED_LENGTHS = [0x3fff, 0x1f_ffff, 0xfff_ffff];

/** False if the versions of Redis disagree on the entry for this text. */
export function isPortable(text: string): boolean {
  return !DISPUTED_LENGTHS.includes(5 + text.length);
}

export function* readListpack(bytes: Uint8Array): Generator<string, void, undefined> {
  const cursor = new CompactReader(bytes);
  if (cursor.u32() !== bytes.length) throw malformed('a listpack has another length than it says');
  const announced = cursor.u16();
  let count = 0;
  while (bytes[cursor.at] !== END) {
    const start = cursor.at;
    const text = readEntry(cursor);
    const length = cursor.at - start;
    const size = sizeBehind(length) - Number(DISPUTED_LENGTHS.includes(length) && bytes[cursor.at] !== 0);
    for (let i = size - 1; i >= 0; i--) {
      if (cursor.u8() !== lengthByte(length, size, i)) throw malformed('lengths in a listpack contradict');
    }
    count++;
    yield text;
  }
  cursor.end();
  checkCount(count, announced);
}

function readEntry(cursor: CompactReader): string {
  const first = cursor.u8();
  if (first < 0x80) return String(first);
  if (first < 0xc0) return cursor.text(first & 0x3f);
  if (first < 0xe0) {
    const value = ((first & 0x1f) << 8) | cursor.u8();
    return String(value < 0x1000 ? value : value - 0x2000);
  }
  if (first < 0xf0) return cursor.text(((first & 0x0f) << 8) | cursor.u8());
  if (first === LONG_TEXT) return cursor.text(cursor.u32());
  const size = INTEGER_SIZES[first];
  if (size === undefined) throw malformed(`unknown entry ${first} in a listpack`);
  return cursor.integer(size);
}

/** Writes the texts like Redis. */
export class ListpackWriter {
  readonly #writer = new ByteWriter();
  #count = 0;

  constructor() {
    this.#writer.reserve(HEADER_BYTES);
  }

  /** The present size of the whole listpack. */
  get byteLength(): number {
    return this.#writer.length + 1;
  }

  get count(): number {
    return this.#count;
  }

  add(text: string): void {
    const writer = this.#writer;
    const start = writer.length;
    const number = parseInt64Text(text);
    if (number === undefined) this.#text(text);
    else this.#integer(number);
    this.#lengthBehind(writer.length - start);
    this.#count++;
  }

  /** Valid until the next `reset`. */
  finish(): Uint8Array {
    const writer = this.#writer;
    writer.u8(END);
    writer.patchU32(0, writer.length);
    const count = Math.min(this.#count, COUNT_MAX);
    writer.memory[4] = count;
    writer.memory[5] = count >>> 8;
    return writer.finish();
  }

  /** Replaces the first element, a number below 128 like the new one. */
  setFirst(number: number): void {
    this.#writer.memory[HEADER_BYTES] = number;
  }

  reset(): void {
    this.#writer.truncate(HEADER_BYTES);
    this.#count = 0;
  }

  #text(text: string): void {
    const writer = this.#writer;
    const { length } = text;
    if (length < 0x40) writer.u8(0x80 | length);
    else if (length < 0x1000) {
      writer.u8(0xe0 | (length >>> 8));
      writer.u8(length);
    } else {
      writer.u8(LONG_TEXT);
      writer.u32(length);
    }
    writeCharacters(writer, text);
  }

  #integer(number: Int64): void {
    const writer = this.#writer;
    if (number >= 0 && number < 0x80) writer.u8(Number(number));
    else if (number >= -0x1000 && number < 0x1000) {
      writer.u8(0xc0 | ((Number(number) >>> 8) & 0x1f));
      writer.u8(Number(number));
    } else {
      const form = fits(number, 16) ? 0xf1 : fits(number, 24) ? 0xf2 : fits(number, 32) ? 0xf3 : 0xf4;
      writer.u8(form);
      writeInteger(writer, number, INTEGER_SIZES[form] ?? 0);
    }
  }

  #lengthBehind(length: number): void {
    const size = sizeBehind(length);
    for (let i = size - 1; i >= 0; i--) this.#writer.u8(lengthByte(length, size, i));
  }
}

/**
 * The size of the length that follows an entry. The limits are Redis's: for sizes of two bytes and more, the largest
 * value that would fit takes one more byte.
 */
function sizeBehind(length: number): number {
  if (length < 0x80) return 1;
  if (length < 0x3fff) return 2;
  if (length < 0x1f_ffff) return 3;
  return length < 0xfff_ffff ? 4 : 5;
}

/** Seven bits each, the high ones first. All but the first are marked, so that the length can be read backwards. */
function lengthByte(length: number, size: number, i: number): number {
  return (Math.floor(length / 2 ** (7 * i)) & 0x7f) | (i === size - 1 ? 0 : 0x80);
}

/** The size of the entry for this text, with the length behind it. On the hot paths of lists and streams. */
export function packedBytesOf(text: string): number {
  const number = parseInt64Text(text);
  if (number !== undefined) return integerBytes(number);
  const bytes = text.length + (text.length < 0x40 ? 1 : text.length < 0x1000 ? 2 : 5);
  return bytes + sizeBehind(bytes);
}

/** The same for a number. */
export function integerBytes(number: Int64): number {
  if (number >= 0 && number < 0x80) return 2;
  const magnitude = number < 0 ? -1 - Number(number) : Number(number);
  if (magnitude < 0x1000) return 3;
  if (magnitude < 0x8000) return 4;
  if (magnitude < 0x80_0000) return 5;
  return magnitude < 0x8000_0000 ? 6 : 10;
}
