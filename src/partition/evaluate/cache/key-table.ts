/**
 * The objects of resident keys by name: a hash table that grows one bucket at a time (bucket-range.ts). The chains run
 * through the objects, and the buckets lie in segments that are never copied.
 *
 * V8's own Map blocks for 150 ms whenever it rebuilds a table of a million keys, and holds two tables meanwhile (in a
 * full cache, after every million replacements). It also refuses more than 2^24 entries, and gives all strings of the
 * same length above 16,383 characters the same hash.
 */
import { assert } from '../../../base/assert.ts';
import { hashOfName } from '../../../base/maps/name-hash.ts';
import { BucketRange, BUCKETS_MIN, WHOLE } from './bucket-range.ts';
import type { ResidentKey } from './resident-key.ts';
import { hashPieces } from '../../../base/latin1.ts';
import { crc32 } from '../../../base/checksum.ts';

const SEGMENT_BITS = 10;
const SEGMENT_SIZE = 1 << SEGMENT_BITS;
const SEGMENT_MASK = SEGMENT_SIZE - 1;
/** The rest of a longer key gets a faster hash, without a seed. Few such keys fit into a cache, so few can collide. */
const SEEDED_LENGTH_MAX = 16 * 1024 * 1024;

type Segment = (ResidentKey | undefined)[];

export class KeyTable {
  size = 0;
  readonly #seed: number;
  readonly #segments: Segment[] = [new Array<ResidentKey | undefined>(BUCKETS_MIN).fill(undefined)];
  readonly #buckets = new BucketRange();
  /** Where `next` continues: a key, or the next bucket. */
  #hand: ResidentKey | undefined = undefined;
  #handBucket = 0;
  /** A command looks its key up several times. */
  #hashedKey = '';
  #hash: number;

  /** `seed`: any 32 bits, unknown to clients, who could otherwise choose keys that all fall into one bucket. */
  constructor(seed: number) {
    this.#seed = seed;
    this.#hash = hashOfName('', seed);
  }

  get(key: string): ResidentKey | undefined {
    return this.#find(key, this.hashOf(key));
  }

  /** The table must not contain a key of this name. */
  add(resident: ResidentKey): void {
    resident.hash = this.hashOf(resident.key);
    assert(this.#find(resident.key, resident.hash) === undefined, 'a key is in memory twice');
    if (this.#buckets.isDense(this.size)) this.#split();
    this.#link(resident);
    this.size++;
  }

  /** True if the table has this very object. */
  holds(resident: ResidentKey): boolean {
    let at = this.#head(this.#buckets.bucketOf(resident.hash));
    while (at !== undefined && at !== resident) at = at.next;
    return at !== undefined;
  }

  /** False if the table does not have this object. */
  remove(resident: ResidentKey): boolean {
    const bucket = this.#buckets.bucketOf(resident.hash);
    let before = this.#head(bucket);
    if (before === resident) {
      this.#setHead(bucket, resident.next);
    } else {
      while (before !== undefined && before.next !== resident) before = before.next;
      if (before === undefined) return false;
      before.next = resident.next;
    }
    if (this.#hand === resident) this.#hand = resident.next;
    // A removed key must not keep later ones alive.
    resident.next = undefined;
    this.size--;
    while (this.#buckets.isSparse(this.size)) this.#merge();
    return true;
  }

  /**
   * The next key of an endless walk; undefined once after the last one. Keys that are added or removed meanwhile may be
   * left out once, or returned twice.
   */
  next(): ResidentKey | undefined {
    while (this.#hand === undefined) {
      if (this.#handBucket >= this.#buckets.count) {
        this.#handBucket = 0;
        return undefined;
      }
      this.#hand = this.#head(this.#handBucket++);
    }
    const found = this.#hand;
    this.#hand = found.next;
    return found;
  }

  /** The keys of a part, in no particular order. The table must not change during the iteration. */
  *values(part = WHOLE): Generator<ResidentKey, void> {
    for (const bucket of this.#buckets.within(part)) {
      for (let at = this.#head(bucket); at !== undefined; at = at.next) yield at;
    }
  }

  hashOf(key: string): number {
    if (key !== this.#hashedKey) this.#hash = hashOfKey(key, this.#seed);
    // Also for an equal text, because the same string is recognized without comparing characters.
    this.#hashedKey = key;
    return this.#hash;
  }

  #find(key: string, hash: number): ResidentKey | undefined {
    let at = this.#head(this.#buckets.bucketOf(hash));
    while (at !== undefined && (at.hash !== hash || at.key !== key)) at = at.next;
    return at;
  }

  /** Adds a bucket, which takes its share from the one that has held its keys so far. */
  #split(): void {
    this.#setHead(this.#buckets.count, undefined);
    const divided = this.#buckets.grow();
    const first = this.#head(divided);
    this.#setHead(divided, undefined);
    this.#linkAll(first);
  }

  /** Removes a bucket: the reverse of `#split`. */
  #merge(): void {
    const last = this.#buckets.shrink();
    const segment = this.#segments[last >>> SEGMENT_BITS] as Segment;
    const first = segment.pop();
    if (segment.length === 0) this.#segments.pop();
    this.#linkAll(first);
  }

  #linkAll(first: ResidentKey | undefined): void {
    for (let at = first; at !== undefined;) {
      const next: ResidentKey | undefined = at.next;
      this.#link(at);
      at = next;
    }
  }

  #link(resident: ResidentKey): void {
    const bucket = this.#buckets.bucketOf(resident.hash);
    resident.next = this.#head(bucket);
    this.#setHead(bucket, resident);
  }

  #head(bucket: number): ResidentKey | undefined {
    return (this.#segments[bucket >>> SEGMENT_BITS] as Segment)[bucket & SEGMENT_MASK];
  }

  #setHead(bucket: number, resident: ResidentKey | undefined): void {
    const index = bucket >>> SEGMENT_BITS;
    if (index === this.#segments.length) this.#segments.push([]);
    (this.#segments[index] as Segment)[bucket & SEGMENT_MASK] = resident;
  }
}

function hashOfKey(key: string, seed: number): number {
  if (key.length <= SEEDED_LENGTH_MAX) return hashOfName(key, seed);
  return hashOfName(key.slice(0, SEEDED_LENGTH_MAX), seed ^ hashPieces(key, SEEDED_LENGTH_MAX, key.length, crc32));
}
