/**
 * XXH3, 64 and 128 bits, seed 0, default secret (Yann Collet; "xxHash fast digest algorithm", XXH3 specification in
 * doc/xxhash_spec.md of xxHash 0.8.2). DIGEST returns the shorter hash, and IFDEQ/IFDNE compare it. `XADD … IDMPAUTO`
 * uses the longer one.
 *
 * JavaScript has no fast 64-bit integers. Inputs up to 240 bytes take only a few steps, so their code follows the
 * specification, with bigints. For longer inputs nearly all the time goes into the stripe loop, which therefore works
 * on pairs of 32-bit halves: an accumulator is `low[i]`, `high[i]`. Its arithmetic is modulo 2^64 throughout.
 */
import { assert } from '../base/assert.ts';
import { asBuffer } from './string.ts';

const PRIME32_1 = 0x9e3779b1n;
const PRIME32_2 = 0x85ebca77n;
const PRIME32_3 = 0xc2b2ae3dn;
const PRIME64_1 = 0x9e3779b185ebca87n;
const PRIME64_2 = 0xc2b2ae3d27d4eb4fn;
const PRIME64_3 = 0x165667b19e3779f9n;
const PRIME64_4 = 0x85ebca77c2b2ae63n;
const PRIME64_5 = 0x27d4eb2f165667c5n;
const PRIME_MX1 = 0x165667919e3779f9n;
const PRIME_MX2 = 0x9fb21c651e98df25n;
/** Low half of PRIME32_1 for the scramble step, as a number. */
const SCRAMBLE_PRIME = 0x9e3779b1;

const SECRET = Buffer.from(
  'b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221' +
    'b8084674f743248ee03590e6813a264c3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8' +
    'a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364eac5ac8334d3ebc3c581a0fffa1363eb' +
    '170ddd51b7f0da49d316552629d4689e2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e',
  'hex',
);

const STRIPE_BYTES = 64;
const LANES = 8;
/** Bytes by which the secret advances from stripe to stripe. */
const SECRET_STEP = 8;
const STRIPES_PER_BLOCK = (SECRET.length - STRIPE_BYTES) / SECRET_STEP;
const BLOCK_BYTES = STRIPES_PER_BLOCK * STRIPE_BYTES;
const LAST_STRIPE_SECRET = SECRET.length - STRIPE_BYTES - 7;
const MERGE_SECRET = 11;

/** The hash of `bytes`. */
export function xxh3(bytes: Uint8Array): bigint {
  const input = asBuffer(bytes);
  const length = input.length;
  if (length <= 16) return length > 8 ? hash9To16(input) : length >= 4 ? hash4To8(input) : hashUpTo3(input);
  if (length <= 128) return hash17To128(input);
  return length <= 240 ? hash129To240(input) : hashLong(input);
}

/** Sixteen lower-case hexadecimal digits, as in the reply of DIGEST. */
export function xxh3Hex(bytes: Uint8Array): string {
  return xxh3(bytes).toString(16).padStart(16, '0');
}

// ---------------------------------------------------------------------------------------------------------------
// Short inputs

function hashUpTo3(input: Buffer): bigint {
  const length = input.length;
  if (length === 0) return avalanche64(secret64(56) ^ secret64(64));
  const first = BigInt(input[0] ?? 0);
  const middle = BigInt(input[length >> 1] ?? 0);
  const last = BigInt(input[length - 1] ?? 0);
  const combined = (first << 16n) | (middle << 24n) | last | (BigInt(length) << 8n);
  return avalanche64(combined ^ secret32(0) ^ secret32(4));
}

function hash4To8(input: Buffer): bigint {
  const length = input.length;
  const first = BigInt(input.readUInt32LE(0));
  const last = BigInt(input.readUInt32LE(length - 4));
  let h = (last | (first << 32n)) ^ secret64(8) ^ secret64(16);
  h ^= rotate(h, 49n) ^ rotate(h, 24n);
  h = u64(h * PRIME_MX2);
  h ^= (h >> 35n) + BigInt(length);
  h = u64(h * PRIME_MX2);
  return h ^ (h >> 28n);
}

function hash9To16(input: Buffer): bigint {
  const length = input.length;
  const low = input.readBigUInt64LE(0) ^ secret64(24) ^ secret64(32);
  const high = input.readBigUInt64LE(length - 8) ^ secret64(40) ^ secret64(48);
  return avalancheXxh3(u64(BigInt(length) + swapBytes(low) + high + mulFold(low, high)));
}

function hash17To128(input: Buffer): bigint {
  const length = input.length;
  let h = BigInt(length) * PRIME64_1;
  for (let i = Math.floor((length - 1) / 32); i >= 0; i--) {
    h += mix16(input, 16 * i, 32 * i);
    h += mix16(input, length - 16 * (i + 1), 32 * i + 16);
  }
  return avalancheXxh3(u64(h));
}

function hash129To240(input: Buffer): bigint {
  const length = input.length;
  let h = BigInt(length) * PRIME64_1;
  for (let i = 0; i < 8; i++) h += mix16(input, 16 * i, 16 * i);
  h = avalancheXxh3(u64(h));
  for (let i = 8; i < Math.floor(length / 16); i++) h += mix16(input, 16 * i, 16 * (i - 8) + 3);
  // 136: the smallest permitted secret, less the 17 bytes that the specification subtracts for the last step.
  h += mix16(input, length - 16, 136 - 17);
  return avalancheXxh3(u64(h));
}

function mix16(input: Buffer, at: number, secretAt: number): bigint {
  return mulFold(
    input.readBigUInt64LE(at) ^ secret64(secretAt),
    input.readBigUInt64LE(at + 8) ^ secret64(secretAt + 8),
  );
}

// ---------------------------------------------------------------------------------------------------------------
// Long inputs

class Accumulators {
  readonly low = new Uint32Array(LANES);
  readonly high = new Uint32Array(LANES);

  constructor() {
    const initial = [PRIME32_3, PRIME64_1, PRIME64_2, PRIME64_3, PRIME64_4, PRIME32_2, PRIME64_5, PRIME32_1];
    for (const [lane, prime] of initial.entries()) {
      this.low[lane] = Number(prime & 0xffff_ffffn);
      this.high[lane] = Number(prime >> 32n);
    }
  }

  at(lane: number): bigint {
    return (BigInt(this.high[lane] ?? 0) << 32n) | BigInt(this.low[lane] ?? 0);
  }
}

function hashLong(input: Buffer): bigint {
  return merge(accumulateAll(input), MERGE_SECRET, BigInt(input.length) * PRIME64_1);
}

function accumulateAll(input: Buffer): Accumulators {
  const acc = new Accumulators();
  const blocks = Math.floor((input.length - 1) / BLOCK_BYTES);
  for (let block = 0; block < blocks; block++) {
    for (let stripe = 0; stripe < STRIPES_PER_BLOCK; stripe++) {
      accumulate(acc, input, { at: block * BLOCK_BYTES + stripe * STRIPE_BYTES, secretAt: stripe * SECRET_STEP });
    }
    scramble(acc);
  }
  const rest = blocks * BLOCK_BYTES;
  const stripes = Math.floor((input.length - 1 - rest) / STRIPE_BYTES);
  for (let stripe = 0; stripe < stripes; stripe++) {
    accumulate(acc, input, { at: rest + stripe * STRIPE_BYTES, secretAt: stripe * SECRET_STEP });
  }
  accumulate(acc, input, { at: input.length - STRIPE_BYTES, secretAt: LAST_STRIPE_SECRET });
  return acc;
}

function merge(acc: Accumulators, secretFrom: number, start: bigint): bigint {
  let h = start;
  for (let pair = 0; pair < LANES / 2; pair++) {
    const secretAt = secretFrom + 16 * pair;
    h += mulFold(acc.at(2 * pair) ^ secret64(secretAt), acc.at(2 * pair + 1) ^ secret64(secretAt + 8));
  }
  return avalancheXxh3(u64(h));
}

/** One stripe: each lane adds the product of the keyed halves, and the plain word to its neighbour. */
function accumulate(acc: Accumulators, input: Buffer, from: { readonly at: number; readonly secretAt: number }): void {
  const { low, high } = acc;
  for (let lane = 0; lane < LANES; lane++) {
    const at = from.at + lane * 8;
    const wordLow = input.readUInt32LE(at);
    const wordHigh = input.readUInt32LE(at + 4);
    const keyLow = (wordLow ^ SECRET.readUInt32LE(from.secretAt + lane * 8)) >>> 0;
    const keyHigh = (wordHigh ^ SECRET.readUInt32LE(from.secretAt + lane * 8 + 4)) >>> 0;

    const neighbour = lane ^ 1;
    const neighbourLow = (low[neighbour] ?? 0) + wordLow;
    low[neighbour] = neighbourLow;
    high[neighbour] = (high[neighbour] ?? 0) + wordHigh + (neighbourLow > 0xffff_ffff ? 1 : 0);

    const productHigh = multiplyHigh(keyLow, keyHigh);
    const sumLow = (low[lane] ?? 0) + (Math.imul(keyLow, keyHigh) >>> 0);
    low[lane] = sumLow;
    high[lane] = (high[lane] ?? 0) + productHigh + (sumLow > 0xffff_ffff ? 1 : 0);
  }
}

function scramble(acc: Accumulators): void {
  const { low, high } = acc;
  const secretAt = SECRET.length - STRIPE_BYTES;
  for (let lane = 0; lane < LANES; lane++) {
    const oldHigh = high[lane] ?? 0;
    // acc ^ (acc >> 47): only the low half receives bits.
    const mixedLow = ((low[lane] ?? 0) ^ (oldHigh >>> 15) ^ SECRET.readUInt32LE(secretAt + lane * 8)) >>> 0;
    const mixedHigh = (oldHigh ^ SECRET.readUInt32LE(secretAt + lane * 8 + 4)) >>> 0;
    low[lane] = Math.imul(mixedLow, SCRAMBLE_PRIME);
    high[lane] = multiplyHigh(mixedLow, SCRAMBLE_PRIME) + (Math.imul(mixedHigh, SCRAMBLE_PRIME) >>> 0);
  }
}

/** Upper 32 bits of the product of two unsigned 32-bit numbers. */
function multiplyHigh(a: number, b: number): number {
  const aLow = a & 0xffff;
  const aHigh = a >>> 16;
  const bLow = b & 0xffff;
  const bHigh = b >>> 16;
  const cross = aHigh * bLow + ((aLow * bLow) >>> 16);
  const carried = aLow * bHigh + (cross % 0x1_0000);
  return aHigh * bHigh + Math.floor(cross / 0x1_0000) + Math.floor(carried / 0x1_0000);
}

// ---------------------------------------------------------------------------------------------------------------
// 128 bits

interface Hash128 {
  readonly low: bigint;
  readonly high: bigint;
}

/** The hash of at least 4 bytes. */
export function xxh128(input: Buffer): Hash128 {
  const { length } = input;
  assert(length >= 4, 'shorter inputs have a formula of their own');
  if (length <= 16) return length > 8 ? wide9To16(input) : wide4To8(input);
  if (length <= 240) return wide17To240(input);
  const acc = accumulateAll(input);
  return {
    low: merge(acc, MERGE_SECRET, BigInt(length) * PRIME64_1),
    high: merge(acc, SECRET.length - STRIPE_BYTES - MERGE_SECRET, ~(BigInt(length) * PRIME64_2)),
  };
}

function wide4To8(input: Buffer): Hash128 {
  const { length } = input;
  const word = BigInt(input.readUInt32LE(0)) | (BigInt(input.readUInt32LE(length - 4)) << 32n);
  const product = (word ^ secret64(16) ^ secret64(24)) * (PRIME64_1 + BigInt(4 * length));
  const high = u64((product >> 64n) + (product << 1n));
  let low = u64(product) ^ (high >> 3n);
  low = u64((low ^ (low >> 35n)) * PRIME_MX2);
  return { low: low ^ (low >> 28n), high: avalancheXxh3(high) };
}

function wide9To16(input: Buffer): Hash128 {
  const { length } = input;
  const last = input.readBigUInt64LE(length - 8);
  const product = (input.readBigUInt64LE(0) ^ last ^ secret64(32) ^ secret64(40)) * PRIME64_1;
  const keyed = last ^ secret64(48) ^ secret64(56);
  const high = u64((product >> 64n) + keyed + (keyed & 0xffff_ffffn) * (PRIME32_2 - 1n));
  const low = u64(product + (BigInt(length - 1) << 54n)) ^ swapBytes(high);
  const result = ((high << 64n) | low) * PRIME64_2;
  return { low: avalancheXxh3(u64(result)), high: avalancheXxh3(u64(result >> 64n)) };
}

function wide17To240(input: Buffer): Hash128 {
  const { length } = input;
  let low = BigInt(length) * PRIME64_1;
  let high = 0n;
  const sumAt = (at: number): bigint => input.readBigUInt64LE(at) + input.readBigUInt64LE(at + 8);
  const mix32 = (first: number, second: number, secretAt: number): void => {
    low = u64((low + mix16(input, first, secretAt)) ^ sumAt(second));
    high = u64((high + mix16(input, second, secretAt + 16)) ^ sumAt(first));
  };
  if (length <= 128) {
    for (let i = Math.floor((length - 1) / 32); i >= 0; i--) mix32(16 * i, length - 16 * (i + 1), 32 * i);
  } else {
    for (let at = 0; at < 128; at += 32) mix32(at, at + 16, at);
    low = avalancheXxh3(low);
    high = avalancheXxh3(high);
    for (let at = 128; at + 32 <= length; at += 32) mix32(at, at + 16, at - 128 + 3);
    mix32(length - 16, length - 32, 136 - 17 - 16);
  }
  return {
    low: avalancheXxh3(u64(low + high)),
    high: u64(-avalancheXxh3(u64(low * PRIME64_1 + high * PRIME64_4 + BigInt(length) * PRIME64_2))),
  };
}

// ---------------------------------------------------------------------------------------------------------------
// Steps of the specification

function avalanche64(value: bigint): bigint {
  let h = value ^ (value >> 33n);
  h = u64(h * PRIME64_2);
  h ^= h >> 29n;
  h = u64(h * PRIME64_3);
  return h ^ (h >> 32n);
}

function avalancheXxh3(value: bigint): bigint {
  let h = value ^ (value >> 37n);
  h = u64(h * PRIME_MX1);
  return h ^ (h >> 32n);
}

/** The two halves of the 128-bit product, XORed. */
function mulFold(a: bigint, b: bigint): bigint {
  const product = a * b;
  return u64(product) ^ (product >> 64n);
}

function rotate(value: bigint, by: bigint): bigint {
  return u64(value << by) | (value >> (64n - by));
}

function swapBytes(value: bigint): bigint {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64LE(value);
  return bytes.readBigUInt64BE();
}

function u64(value: bigint): bigint {
  return BigInt.asUintN(64, value);
}

function secret64(at: number): bigint {
  return SECRET.readBigUInt64LE(at);
}

function secret32(at: number): bigint {
  return BigInt(SECRET.readUInt32LE(at));
}
