/**
 * A hash over the records of a range, for comparing replicas at the same applied index. It is the only way to notice
 * that a record vanished, or that an old value with a valid seal came back.
 *
 * Only newest versions are hashed, because only they follow from the log: each replica deletes older versions and
 * tombstones at its own pace, and a deleted record has no newest version. Each record (key and sealed bytes) is hashed
 * to 64 bits, and the hashes are added up and XORed. So the result does not depend on the order, and hashes of adjacent
 * ranges can be combined. The hash is not cryptographic: it finds damage, not manipulation.
 *
 * Two lanes of MurmurHash3 (x86, 32 bits, Appleby) with different seeds and multipliers, mixed at the end.
 *
 * The scan also checks every seal, those of older versions included. Its length may be limited in bytes. `bytesMax`
 * counts only newest records, so replicas with equal records stop at the same key.
 */
import type { KahunaError } from '../../base/errors.ts';
import { isDataDamage } from './damage.ts';
import { isElement, keyAbove, rangeOfKeyRecord, recordKeyLength } from './keys.ts';
import { chunksOf } from './snapshot.ts';
import type { DataSnapshot, RawRecord, RecordRange, RecordSource, ScrubbedRange, ScrubLimits } from './types.ts';
import { checkRawRecord } from './versions.ts';

export const CHUNK_COUNT_MAX = 256;
export const CHUNK_BYTES_MAX = 24 * 1024;
const SEED_A = 0x9747b28c;
const SEED_B = 0x3c6ef372;

/** See DataStore.scrubRange. */
export async function scrubRange(view: DataSnapshot, range: RecordRange, limits: ScrubLimits): Promise<ScrubbedRange> {
  const hash = new RangeHash(limits);
  if (limits.isStopped()) return hash.found(range.start);
  for await (const records of chunksOf(view.iterate(range), CHUNK_COUNT_MAX, CHUNK_BYTES_MAX)) {
    const beyond = records.find((record) => !hash.take(record));
    if (beyond !== undefined) return hash.found(beyond.key);
    if (limits.isStopped()) return hash.found(range.start);
  }
  return hash.found(range.end);
}

/** The part of a collection's range that lies after its last entry; null unless `key` is in a collection. */
export async function emptyTailAfter(source: RecordSource, key: Uint8Array): Promise<RecordRange | null> {
  if (!isElement(key)) return null;
  const { end } = rangeOfKeyRecord(key);
  const iterator = source.iterate({ start: key, end }, { keysOnly: true, isReverse: true });
  const [last] = await iterator.next(1, CHUNK_BYTES_MAX).finally(() => iterator.close());
  return { start: last === undefined ? key : keyAbove(last.key), end };
}

class RangeHash {
  damage: KahunaError<'DATA_DAMAGED'> | null = null;
  readonly #sums = new RecordHashes();
  readonly #bytesMax: number;
  readonly #olderBytesMax: number;
  #isCut = false;
  #bytes = 0;
  #readBytes = 0;
  #readCount = 0;

  constructor({ bytesMax, olderBytesMax = Number.POSITIVE_INFINITY }: ScrubLimits) {
    this.#bytesMax = bytesMax;
    this.#olderBytesMax = olderBytesMax;
  }

  /** False for the first record beyond a limit, which is not included. */
  take(record: RawRecord): boolean {
    const { key, sealed } = record;
    this.#isCut = this.#readBytes - this.#bytes >= this.#olderBytesMax;
    if (this.#isCut) return false;
    const size = key.length + sealed.length;
    let isNewest = true;
    try {
      const recordLength = recordKeyLength(key);
      isNewest = recordLength === key.length;
      if (isNewest && this.#bytes >= this.#bytesMax) return false;
      checkRawRecord(record, recordLength);
    } catch (error) {
      if (!isDataDamage(error)) throw error;
      this.damage ??= error;
    }
    this.#readBytes += size;
    this.#readCount++;
    if (!isNewest) return true;
    this.#bytes += size;
    this.#sums.add(key, sealed);
    return true;
  }

  found(end: Uint8Array): ScrubbedRange {
    return {
      hash: this.#sums.toString(),
      count: this.#sums.count,
      end,
      isCut: this.#isCut,
      readBytes: this.#readBytes,
      readCount: this.#readCount,
      damage: this.damage,
    };
  }
}
/** Sums over the hashes of records, which may be added in any order. */
export class RecordHashes {
  count = 0;
  readonly #sums = new Uint32Array(4);

  add(key: Uint8Array, sealed: Uint8Array): void {
    const a = finish(lane(lane(SEED_A, key, 0xcc9e2d51), sealed, 0xcc9e2d51), key.length + sealed.length);
    const b = finish(lane(lane(SEED_B ^ a, key, 0x85ebca6b), sealed, 0x85ebca6b), key.length ^ a);
    this.#sums[0] = (this.#sums[0] ?? 0) + a;
    this.#sums[1] = (this.#sums[1] ?? 0) + b;
    this.#sums[2] = (this.#sums[2] ?? 0) ^ a;
    this.#sums[3] = (this.#sums[3] ?? 0) ^ b;
    this.count++;
  }

  toString(): string {
    return Array.from(this.#sums, (sum) => sum.toString(16).padStart(8, '0')).join('');
  }
}

function lane(seed: number, bytes: Uint8Array, multiplier: number): number {
  let hash = seed ^ Math.imul(bytes.length, 0x27d4eb2f);
  let at = 0;
  for (const whole = bytes.length - 3; at < whole; at += 4) {
    const word =
      (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24);
    hash = mix(hash, word, multiplier);
  }
  let rest = 0;
  for (let i = bytes.length - 1; i >= at; i--) rest = (rest << 8) | (bytes[i] ?? 0);
  return mix(hash, rest, multiplier);
}

function mix(hash: number, word: number, multiplier: number): number {
  let mixed = Math.imul(word, multiplier);
  mixed = (mixed << 15) | (mixed >>> 17);
  let result = hash ^ Math.imul(mixed, 0x1b873593);
  result = (result << 13) | (result >>> 19);
  return (Math.imul(result, 5) + 0xe6546b64) | 0;
}

function finish(hash: number, length: number): number {
  let result = hash ^ length;
  result = Math.imul(result ^ (result >>> 16), 0x85ebca6b);
  result = Math.imul(result ^ (result >>> 13), 0xc2b2ae35);
  return (result ^ (result >>> 16)) >>> 0;
}
