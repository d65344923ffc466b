/**
 * CRC-32 (IEEE 802.3, the one of zlib and gzip): finds every error burst of up to 32 bits and all but one in 2^32 of
 * the others. It protects against damage and mix-ups, not against manipulation.
 *
 * Hot path (bench: compat/bench, pipelined SET): several calls per written record. zlib is fast for long input, but one
 * call takes as long as this code needs for about 200 bytes.
 */
import { crc32 as zlibCrc32 } from 'node:zlib';

const SHORT_BYTES = 200;
const POLYNOMIAL = 0xedb8_8320;
/** Eight tables of 256 entries: the effect of a byte on the sum, if 0 to 7 others follow it. */
const TABLES = createTables();
const POWERS = createPowers();

/** Unsigned 32 bits. To compute it in pieces, pass the checksum of the previous bytes as `seed`. */
export function crc32(bytes: Uint8Array, seed = 0): number {
  return crc32Between(bytes, 0, bytes.length, seed);
}

/** As `crc32`, of the bytes from `start` to `end`. */
export function crc32Between(bytes: Uint8Array, start: number, end: number, seed = 0): number {
  if (end - start <= SHORT_BYTES) return shortCrc32(bytes, start, end, seed);
  return zlibCrc32(bytes.subarray(start, end), seed);
}

/**
 * The checksum of two concatenated byte strings, from the checksums of both: no byte is read again. Also the other
 * way round: given the checksum of the first and that of both, it returns that of the second.
 *
 * A checksum is a polynomial over GF(2), and `secondBytes` more bytes multiply it by a power of x (as in crc32_combine
 * of zlib).
 */
export function joinedCrc32(first: number, second: number, secondBytes: number): number {
  let factor = 1 << 31;
  for (let rest = secondBytes, at = 3; rest > 0; rest = Math.floor(rest / 2), at++) {
    if (rest % 2 === 1) factor = product(POWERS[at & 31] ?? 0, factor);
  }
  return (product(factor, first) ^ second) >>> 0;
}

/** The product of two polynomials, modulo that of the checksum; the highest bit is the coefficient of x^0. */
function product(a: number, b: number): number {
  let sum = 0;
  let shifted = b;
  for (let left = a; left !== 0; left <<= 1) {
    if (left < 0) sum ^= shifted;
    shifted = (shifted & 1) === 0 ? shifted >>> 1 : (shifted >>> 1) ^ POLYNOMIAL;
  }
  return sum;
}

/** x to the powers 1, 2, 4, 8 …; after 2^31 they repeat. */
function createPowers(): Int32Array {
  const powers = new Int32Array(32);
  powers[0] = 1 << 30;
  for (let at = 1; at < powers.length; at++) powers[at] = product(powers[at - 1] ?? 0, powers[at - 1] ?? 0);
  return powers;
}

function shortCrc32(bytes: Uint8Array, start: number, end: number, seed: number): number {
  let sum = ~seed;
  let at = start;
  for (; at + 8 <= end; at += 8) {
    sum ^= (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24);
    sum =
      (TABLES[1792 + (sum & 0xff)] ?? 0) ^
      (TABLES[1536 + ((sum >>> 8) & 0xff)] ?? 0) ^
      (TABLES[1280 + ((sum >>> 16) & 0xff)] ?? 0) ^
      (TABLES[1024 + (sum >>> 24)] ?? 0) ^
      (TABLES[768 + (bytes[at + 4] ?? 0)] ?? 0) ^
      (TABLES[512 + (bytes[at + 5] ?? 0)] ?? 0) ^
      (TABLES[256 + (bytes[at + 6] ?? 0)] ?? 0) ^
      (TABLES[bytes[at + 7] ?? 0] ?? 0);
  }
  for (; at < end; at++) sum = (TABLES[(sum ^ (bytes[at] ?? 0)) & 0xff] ?? 0) ^ (sum >>> 8);
  return ~sum >>> 0;
}

function createTables(): Int32Array {
  const tables = new Int32Array(8 * 256);
  for (let byte = 0; byte < 256; byte++) {
    let sum = byte;
    for (let bit = 0; bit < 8; bit++) sum = (sum & 1) === 0 ? sum >>> 1 : (sum >>> 1) ^ POLYNOMIAL;
    tables[byte] = sum;
  }
  for (let at = 256; at < tables.length; at++) {
    const before = tables[at - 256] ?? 0;
    tables[at] = (before >>> 8) ^ (tables[before & 0xff] ?? 0);
  }
  return tables;
}
