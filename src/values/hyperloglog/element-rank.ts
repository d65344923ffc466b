/**
 * An element's register in a HyperLogLog, and how rare the element is: MurmurHash64A of its bytes, as in
 * hyperloglog.c of Redis 7.2. All arithmetic is modulo 2^64, on pairs of 32-bit halves.
 */
const SEED = 0xadc83b19;
/** The factor 0xc6a4a7935bd1e995. */
const FACTOR_LOW = 0x5bd1e995;
const FACTOR_HIGH = 0xc6a4a793 | 0;
const FACTOR_LOW_0 = 0xe995;
const FACTOR_LOW_1 = 0x5bd1;
/** The hash is shifted by it: by 32 first, which exchanges the halves. */
const SHIFT_BEYOND_HALF = 47 - 32;
const WORD_BYTES = 8;
const INDEX_BITS = 14;

export interface ElementRank {
  /** The index of the register: 0 to 16,383. */
  readonly index: number;
  /** 1 for every second element, 2 for every fourth, and so on up to 51. */
  readonly rank: number;
}

export function rankOf(element: Uint8Array): ElementRank {
  const hash = new Hash(element.length);
  const wholeEnd = element.length - (element.length % WORD_BYTES);
  for (let at = 0; at < wholeEnd; at += WORD_BYTES) hash.add(halfAt(element, at), halfAt(element, at + 4));
  if (wholeEnd < element.length) hash.addLast(halfAt(element, wholeEnd), halfAt(element, wholeEnd + 4));
  hash.finish();
  const { low, high } = hash;
  // The bits above the index, with one more on top that ends the search.
  const restLow = (low >>> INDEX_BITS) | (high << (32 - INDEX_BITS));
  const restHigh = (high >>> INDEX_BITS) | (1 << (32 - INDEX_BITS));
  const zeros = restLow === 0 ? 32 + trailingZeros(restHigh) : trailingZeros(restLow);
  return { index: low & ((1 << INDEX_BITS) - 1), rank: zeros + 1 };
}

/** Four consecutive bytes; those past the end are 0. */
function halfAt(bytes: Uint8Array, at: number): number {
  return (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24);
}

function trailingZeros(value: number): number {
  return 31 - Math.clz32(value & -value);
}

class Hash {
  low: number;
  high = 0;

  constructor(length: number) {
    this.low = length | 0;
    this.#multiply();
    this.low ^= SEED;
  }

  add(low: number, high: number): void {
    const [hashLow, hashHigh] = [this.low, this.high];
    this.low = low;
    this.high = high;
    this.#multiply();
    this.#shift();
    this.#multiply();
    this.low ^= hashLow;
    this.high ^= hashHigh;
    this.#multiply();
  }

  addLast(low: number, high: number): void {
    this.low ^= low;
    this.high ^= high;
    this.#multiply();
  }

  finish(): void {
    this.#shift();
    this.#multiply();
    this.#shift();
  }

  #shift(): void {
    this.low ^= this.high >>> SHIFT_BEYOND_HALF;
  }

  #multiply(): void {
    const { low, high } = this;
    const [low0, low1] = [low & 0xffff, low >>> 16];
    // The upper half of the product of both lower halves, in pieces that stay below 2^32.
    const middle = low1 * FACTOR_LOW_0 + ((low0 * FACTOR_LOW_0) >>> 16);
    const other = (middle & 0xffff) + low0 * FACTOR_LOW_1;
    const carried = low1 * FACTOR_LOW_1 + (middle >>> 16) + (other >>> 16);
    this.low = Math.imul(low, FACTOR_LOW);
    this.high = (carried + Math.imul(low, FACTOR_HIGH) + Math.imul(high, FACTOR_LOW)) | 0;
  }
}
