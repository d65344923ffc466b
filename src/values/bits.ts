/**
 * Strings as arrays of bits: bit 0 is the highest bit of byte 0, as in Redis (bitops.c). All functions are pure and
 * accept both forms of a string. A bit past the end reads as 0. Offsets are below 2^32 (512 MiB), and therefore exact.
 *
 * Counting, searching and combining process 32 bits at a time; their cost is proportional to the bytes read. Changing
 * bits copies one or two pages.
 */
import { assert } from '../base/assert.ts';
import type { InSteps } from '../base/in-steps.ts';
import { PAGE_BYTES, byteAt, byteLength, heldPage, heldPagesOf, pagesOf, setRange, stringFromPages } from './string.ts';
import type { StringValue } from './value.ts';

/** These compare the first source with the union of the others. */
export const COMPARING_OPERATIONS = ['DIFF', 'DIFF1', 'ANDOR'] as const;
export const BIT_OPERATIONS = ['AND', 'OR', 'XOR', 'NOT', ...COMPARING_OPERATIONS, 'ONE'] as const;
export type BitOperation = (typeof BIT_OPERATIONS)[number];

const SOURCES_PER_STEP = 32;
const NO_BYTES = new Uint8Array(0);
const NO_WORDS = new Int32Array(0);

export function getBit(value: StringValue, offset: number): 0 | 1 {
  return (byteAt(value, Math.floor(offset / 8)) >> (7 - (offset % 8))) & 1 ? 1 : 0;
}

/** Sets a bit; extends the string with zeros if necessary. Returns the same reference if nothing changes. */
export function setBit(value: StringValue, offset: number, bit: 0 | 1): StringValue {
  const index = Math.floor(offset / 8);
  const old = byteAt(value, index);
  const mask = 1 << (7 - (offset % 8));
  const byte = bit === 1 ? old | mask : old & ~mask;
  if (byte === old && index < byteLength(value)) return value;
  return setRange(value, index, Buffer.of(byte));
}

/** Number of ones from bit `start` up to, not including, bit `end`; 0 ≤ start ≤ end ≤ 8 × length. */
export function bitCount(value: StringValue, start: number, end: number): number {
  assert(start >= 0 && start <= end && end <= byteLength(value) * 8, `bits ${start}…${end} lie outside the string`);
  if (start === end) return 0;
  const firstByte = Math.floor(start / 8);
  const lastByte = Math.floor((end - 1) / 8);
  // Counts whole bytes first, then subtracts the surplus bits at both ends.
  let count = 0;
  const pages = heldPagesOf(value);
  for (let index = Math.floor(firstByte / PAGE_BYTES); index <= Math.floor(lastByte / PAGE_BYTES); index++) {
    const page = heldPage(pages, index);
    const base = index * PAGE_BYTES;
    count += onesIn(page, Math.max(0, firstByte - base), Math.min(page.length, lastByte + 1 - base));
  }
  count -= popCount32(byteAt(value, firstByte) & ~(0xff >> (start % 8)) & 0xff);
  count -= popCount32(byteAt(value, lastByte) & (0xff >> (((end - 1) % 8) + 1)));
  return count;
}

/**
 * Position of the first bit that equals `bit`, from bit `start` up to, not including, bit `end` (both within the
 * string), or -1.
 */
export function bitPosition(
  value: StringValue,
  bit: 0 | 1,
  range: { readonly start: number; readonly end: number },
): number {
  const { start, end } = range;
  assert(start >= 0 && start <= end && end <= byteLength(value) * 8, `bits ${start}…${end} lie outside the string`);
  const skipped = bit === 1 ? 0 : 0xff;
  const pages = heldPagesOf(value);
  let at = start;
  while (at < end) {
    const index = Math.floor(at / 8);
    const page = heldPage(pages, Math.floor(index / PAGE_BYTES));
    const within = index % PAGE_BYTES;
    const byte = page[within] ?? 0;
    if (byte !== skipped) {
      const found = firstBitInByte(byte, bit, at % 8);
      if (found !== -1) return index * 8 + found < end ? index * 8 + found : -1;
      at = (index + 1) * 8;
    } else {
      at = (index - within + endOfRun(page, within, skipped)) * 8;
    }
  }
  return -1;
}

/** Combines the sources bit by bit; shorter ones are padded with zeros. NOT takes exactly one source. */
export function* bitOperation(operation: BitOperation, sources: readonly StringValue[]): InSteps<StringValue> {
  assert(operation !== 'NOT' || sources.length === 1, 'NOT takes one source');
  const length = sources.reduce((longest, source) => Math.max(longest, byteLength(source)), 0);
  const pages: Uint8Array[] = [];
  for (let at = 0, index = 0; at < length; at += PAGE_BYTES, index++) {
    const result = Buffer.alloc(Math.min(PAGE_BYTES, length - at));
    if (index > 0) yield;
    yield* combinePage(operation, sources, index, result);
    pages.push(result);
  }
  return stringFromPages(pages, length);
}

/** The unsigned number in `width` bits (1 to 64) from `offset`. */
export function getBits(value: StringValue, offset: number, width: number): bigint {
  const first = Math.floor(offset / 8);
  const last = Math.floor((offset + width - 1) / 8);
  let number = 0n;
  for (let index = first; index <= last; index++) number = (number << 8n) | BigInt(byteAt(value, index));
  return BigInt.asUintN(width, number >> BigInt((last + 1) * 8 - (offset + width)));
}

/** The string with the low `width` bits of `number` at `offset`, extended with zeros if necessary. */
export function setBits(
  value: StringValue,
  at: { readonly offset: number; readonly width: number },
  number: bigint,
): StringValue {
  const { offset, width } = at;
  const first = Math.floor(offset / 8);
  const count = Math.floor((offset + width - 1) / 8) - first + 1;
  const shift = BigInt((first + count) * 8 - (offset + width));
  let bytes = 0n;
  for (let i = 0; i < count; i++) bytes = (bytes << 8n) | BigInt(byteAt(value, first + i));
  const mask = ((1n << BigInt(width)) - 1n) << shift;
  bytes = (bytes & ~mask) | (BigInt.asUintN(width, number) << shift);
  const patch = Buffer.alloc(count);
  for (let i = count - 1; i >= 0; i--) {
    patch[i] = Number(bytes & 0xffn);
    bytes >>= 8n;
  }
  return setRange(value, first, patch);
}

/** `result` starts as zeros. */
function* combinePage(
  operation: BitOperation,
  sources: readonly StringValue[],
  index: number,
  result: Uint8Array,
): InSteps<void> {
  const pageOf = (source: StringValue = ''): Uint8Array =>
    byteLength(source) > index * PAGE_BYTES ? (pagesOf(source)[index] ?? NO_BYTES) : NO_BYTES;
  function* forOthers(take: (page: Uint8Array) => void): InSteps<void> {
    for (let i = 1; i < sources.length; i++) {
      if (i % SOURCES_PER_STEP === 0) yield;
      take(pageOf(sources[i]));
    }
  }
  result.set(pageOf(sources[0]));
  switch (operation) {
    case 'AND':
    case 'OR':
    case 'XOR':
      yield* forOthers((source) => combineSource(operation, source, result));
      return;
    case 'NOT':
      invert(result);
      return;
    case 'ONE':
      yield* keepSingleBits(forOthers, result);
      return;
    case 'DIFF':
    case 'DIFF1':
    case 'ANDOR': {
      const union = new Uint8Array(result.length);
      yield* forOthers((source) => combineSource('OR', source, union));
      if (operation !== 'ANDOR') invert(operation === 'DIFF' ? union : result);
      combineSource('AND', union, result);
    }
  }
}

function invert(bytes: Uint8Array): void {
  const words = wordsIn(bytes);
  for (let i = 0; i < words.length; i++) words[i] = ~(words[i] ?? 0);
  for (let i = words.length * 4; i < bytes.length; i++) bytes[i] = ~(bytes[i] ?? 0);
}

/** Leaves the bits that are set in exactly one of `result` and the other sources. */
function* keepSingleBits(
  forOthers: (take: (page: Uint8Array) => void) => InSteps<void>,
  result: Uint8Array,
): InSteps<void> {
  const [repeated, overlap] = [new Uint8Array(result.length), new Uint8Array(result.length)];
  yield* forOthers((source) => {
    overlap.set(result);
    combineSource('AND', source, overlap);
    combineSource('OR', overlap, repeated);
    combineSource('OR', source, result);
  });
  combineSource('XOR', repeated, result);
}

/** Bits beyond the end of the source are zeros. */
function combineSource(operation: 'AND' | 'OR' | 'XOR', source: Uint8Array, result: Uint8Array): void {
  const shared = Math.min(source.length, result.length);
  const [from, to] = [wordsIn(source), wordsIn(result)];
  const count = Math.min(from.length, to.length);
  if (operation === 'AND') {
    for (let i = 0; i < count; i++) to[i] = (to[i] ?? 0) & (from[i] ?? 0);
    for (let i = count * 4; i < shared; i++) result[i] = (result[i] ?? 0) & (source[i] ?? 0);
    result.fill(0, shared);
  } else if (operation === 'OR') {
    for (let i = 0; i < count; i++) to[i] = (to[i] ?? 0) | (from[i] ?? 0);
    for (let i = count * 4; i < shared; i++) result[i] = (result[i] ?? 0) | (source[i] ?? 0);
  } else {
    for (let i = 0; i < count; i++) to[i] = (to[i] ?? 0) ^ (from[i] ?? 0);
    for (let i = count * 4; i < shared; i++) result[i] = (result[i] ?? 0) ^ (source[i] ?? 0);
  }
}

/** The bytes as native 32-bit words, without an incomplete word at the end; empty if they are not aligned. */
function wordsIn(bytes: Uint8Array): Int32Array {
  if (bytes.byteOffset % 4 !== 0) return NO_WORDS;
  return new Int32Array(bytes.buffer, bytes.byteOffset, Math.floor(bytes.length / 4));
}

/** Index of the first byte from `start` on that is not `byte`; the page's length if there is none. */
function endOfRun(page: Uint8Array, start: number, byte: 0 | 0xff): number {
  let next = start;
  while (next % 4 !== 0 && page[next] === byte) next++;
  if (next % 4 === 0) {
    const words = wordsIn(page);
    const word = byte === 0 ? 0 : -1;
    let index = next / 4;
    while (index < words.length && words[index] === word) index++;
    next = index * 4;
  }
  while (page[next] === byte) next++;
  return next;
}

function firstBitInByte(byte: number, bit: 0 | 1, from: number): number {
  for (let i = from; i < 8; i++) if (((byte >> (7 - i)) & 1) === bit) return i;
  return -1;
}

function onesIn(page: Uint8Array, start: number, end: number): number {
  let count = 0;
  let at = start;
  while (at < end && (page.byteOffset + at) % 4 !== 0) count += popCount32(page[at++] ?? 0);
  const words = Math.floor((end - at) / 4);
  if (words > 0) {
    const aligned = new Int32Array(page.buffer, page.byteOffset + at, words);
    for (let i = 0; i < words; i++) count += popCount32(aligned[i] ?? 0);
    at += words * 4;
  }
  while (at < end) count += popCount32(page[at++] ?? 0);
  return count;
}

/** Adds neighbouring bits, pairs, nibbles, then all bytes at once (Warren, "Hacker's Delight", §5-1). */
function popCount32(word: number): number {
  let n = word - ((word >>> 1) & 0x5555_5555);
  n = (n & 0x3333_3333) + ((n >>> 2) & 0x3333_3333);
  return Math.imul((n + (n >>> 4)) & 0x0f0f_0f0f, 0x0101_0101) >>> 24;
}
