/**
 * Computes a 32-bit sum of one sector. Hot path: it runs over every byte of every flush (compat/faults/powercut/flush-cost.ts
 * measures it).
 *
 * With the sums, recovery can distinguish three kinds of sectors in an unfinished flush: written, not yet written, and
 * damaged. Four independent lanes of multiply and xor-shift; each step is a bijection of its lane, so a change of one
 * word, and therefore every single flipped bit, always changes the sum; other changes escape with a probability of
 * 2^-32.
 *
 * Rejected: zlib's crc32 for each sector. It is as good, but the calls take three times as long (40 µs against 14 µs
 * for 64 KiB); one crc32 over the whole flush costs the same 14 µs but cannot distinguish a torn flush from a damaged
 * one.
 */
import { SECTOR_BYTES } from './format.ts';

const SECTOR_WORDS = SECTOR_BYTES / 4;

/** The seed binds a sum to its position: the sum of a sector is valid only for this sector and flush. */
export function sectorSeed(flush: number, sector: number): number {
  return (Math.imul(sector, 0x9e37_79b1) ^ flush) >>> 0;
}

/**
 * Sum of the sector whose first 32-bit word is `words[firstWord]`. Unsigned. Words are little-endian, like the machine
 * (asserted when a log is opened).
 */
export function sectorSum(words: Uint32Array, firstWord: number, seed: number): number {
  let a = seed | 0;
  let b = ~seed;
  let c = 0x5bd1_e995;
  let d = 0x27d4_eb2f;
  const end = firstWord + SECTOR_WORDS;
  for (let i = firstWord; i < end; i += 4) {
    a = Math.imul(a ^ (words[i] ?? 0), 0x9e37_79b1);
    a ^= a >>> 15;
    b = Math.imul(b ^ (words[i + 1] ?? 0), 0x85eb_ca6b);
    b ^= b >>> 15;
    c = Math.imul(c ^ (words[i + 2] ?? 0), 0xc2b2_ae35);
    c ^= c >>> 15;
    d = Math.imul(d ^ (words[i + 3] ?? 0), 0x27d4_eb2f);
    d ^= d >>> 15;
  }
  return (a ^ Math.imul(b, 31) ^ Math.imul(c, 37) ^ Math.imul(d, 41)) >>> 0;
}
