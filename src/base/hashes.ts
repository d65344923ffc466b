/**
 * The hash functions that the formats of Redis and LevelDB prescribe. Their library compiles WebAssembly
 * asynchronously, but commands are synchronous, so `loadHashes` runs before a node starts, a store opens or a migration
 * begins.
 */
import { createCRC32, createCRC64, createXXHash3, createXXHash128, type IHasher } from 'hash-wasm';
import { mustExist } from './assert.ts';

const CASTAGNOLI_POLYNOMIAL = 0x82f63b78;
const JONES_POLYNOMIAL = '95ac9329ac4bc9b5';

type Hashers = Readonly<Record<'crc32c' | 'crc64' | 'xxh3' | 'xxh128', IHasher>>;

let loaded: Hashers | undefined;

export async function loadHashes(): Promise<void> {
  if (loaded !== undefined) return;
  const all = await Promise.all([
    createCRC32(CASTAGNOLI_POLYNOMIAL),
    createCRC64(JONES_POLYNOMIAL),
    createXXHash3(),
    createXXHash128(),
  ]);
  loaded = { crc32c: all[0], crc64: all[1], xxh3: all[2], xxh128: all[3] };
}

function begin(name: keyof Hashers): IHasher {
  return mustExist(loaded, 'the hash functions are loaded before their use')[name].init();
}

/** The checksum of records in LevelDB's files. */
export function crc32c(bytes: Uint8Array): number {
  return Number.parseInt(begin('crc32c').update(bytes).digest(), 16);
}

/** Sixteen lower-case hexadecimal digits, as in the reply of DIGEST. */
export function xxh3Hex(bytes: Uint8Array): string {
  return begin('xxh3').update(bytes).digest();
}

export function xxh128(bytes: Uint8Array): { readonly low: bigint; readonly high: bigint } {
  const hash = BigInt(`0x${begin('xxh128').update(bytes).digest()}`);
  return { low: BigInt.asUintN(64, hash), high: hash >> 64n };
}

/**
 * The checksum of Redis's dumps. The library starts with all bits set and inverts its result, and Redis does neither.
 * Eight bytes of ones clear those bits. Several sums may be under way, so each keeps its own state.
 */
export class Crc64 {
  #state = begin('crc64').update(new Uint8Array(8).fill(0xff)).save();

  add(bytes: Uint8Array): void {
    this.#state = begin('crc64').load(this.#state).update(bytes).save();
  }

  /** The eight bytes as a dump stores them, the lowest first. */
  digest(): Uint8Array {
    return begin('crc64')
      .load(this.#state)
      .digest('binary')
      .toReversed()
      .map((byte) => ~byte);
  }
}
