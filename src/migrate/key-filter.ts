/**
 * A Bloom filter of key names: it can show for certain that a key was not added, in 2 bytes per key and at most 64 MB.
 */
import { crc32 } from '../base/checksum.ts';

const BYTES_PER_KEY = 2;
const BYTES_MIN = 64 * 1024;
const BYTES_MAX = 64 * 1024 * 1024;
const BITS_SET = 6;

export class KeyFilter {
  readonly #bytes: Uint8Array;

  constructor(expectedCount: number) {
    this.#bytes = new Uint8Array(Math.min(BYTES_MAX, Math.max(BYTES_MIN, BYTES_PER_KEY * expectedCount)));
  }

  add(database: number, key: Buffer): void {
    for (const bit of this.#bitsOf(database, key)) {
      this.#bytes[bit >>> 3] = (this.#bytes[bit >>> 3] ?? 0) | (1 << (bit & 7));
    }
  }

  lacks(database: number, key: Buffer): boolean {
    return this.#bitsOf(database, key).some((bit) => ((this.#bytes[bit >>> 3] ?? 0) & (1 << (bit & 7))) === 0);
  }

  /** Double hashing, with CRC-32 and FNV-1a. */
  #bitsOf(database: number, key: Buffer): number[] {
    const first = crc32(key, database) >>> 0;
    let step = 0x811c9dc5 ^ database;
    for (const byte of key) step = Math.imul(step ^ byte, 0x01000193);
    const bits: number[] = [];
    for (let i = 0; i < BITS_SET; i++) bits.push((first + i * (step >>> 0)) % (8 * this.#bytes.length));
    return bits;
  }
}
