/**
 * Resident keys by name: a hash table with chaining that grows and shrinks by one bucket at a time (linear hashing: W.
 * Litwin, "Linear hashing: a new tool for file and table addressing", VLDB 1980), so that no request waits until a
 * table of millions of keys is rebuilt. The chains run through the key objects, and the buckets lie in segments that
 * are never copied.
 *
 * V8's own Map blocks for 150 ms whenever it rebuilds a table of a million keys, and holds two tables meanwhile (under
 * eviction, after every million replacements). It also refuses more than 2^24 entries, and gives all strings of the
 * same length above 16,383 characters the same hash.
 */
import { assert } from '../../base/assert.ts';
import { hashOfName } from '../../base/name-hash.ts';
import type { ResidentKey } from './resident-key.ts';

const SEGMENT_BITS = 10;
const SEGMENT_SIZE = 1 << SEGMENT_BITS;
const SEGMENT_MASK = SEGMENT_SIZE - 1;
/** Number of buckets of an empty table. */
const BUCKETS_MIN = 16;
/** The table grows at this number of keys per bucket, because a look-up spends most of its time waiting for memory. */
const DENSE = 1 / 2;
/** The table shrinks below this number of keys per bucket. */
const SPARSE = 1 / 8;

type Segment = (ResidentKey | undefined)[];

export class KeyTable {
  size = 0;
  readonly #seed: number;
  readonly #segments: Segment[] = [new Array<ResidentKey | undefined>(BUCKETS_MIN).fill(undefined)];
  #bucketCount = BUCKETS_MIN;
  /** The least 2^n - 1 that is not below the greatest bucket number. */
  #mask = BUCKETS_MIN - 1;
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
    return this.#find(key, this.#hashOf(key));
  }

  /** The table must not contain a key of this name. */
  add(resident: ResidentKey): void {
    resident.hash = this.#hashOf(resident.key);
    assert(this.#find(resident.key, resident.hash) === undefined, 'a key is in memory twice');
    if (this.size >= this.#bucketCount * DENSE) this.#split();
    this.#link(resident);
    this.size++;
  }

  /** The table must contain the key. */
  remove(resident: ResidentKey): void {
    if (this.#hand === resident) this.#hand = resident.next;
    const bucket = this.#bucketOf(resident.hash);
    let before = this.#head(bucket);
    if (before === resident) {
      this.#setHead(bucket, resident.next);
    } else {
      while (before !== undefined && before.next !== resident) before = before.next;
      assert(before !== undefined, 'a key leaves a table that it is not in');
      before.next = resident.next;
    }
    // A removed key must not keep later ones alive.
    resident.next = undefined;
    this.size--;
    while (this.#bucketCount > BUCKETS_MIN && this.size < this.#bucketCount * SPARSE) this.#merge();
  }

  /**
   * The next key of an endless walk; undefined once after the last one. Keys that are added or removed meanwhile may be
   * left out once, or returned twice.
   */
  next(): ResidentKey | undefined {
    while (this.#hand === undefined) {
      if (this.#handBucket >= this.#bucketCount) {
        this.#handBucket = 0;
        return undefined;
      }
      this.#hand = this.#head(this.#handBucket++);
    }
    const found = this.#hand;
    this.#hand = found.next;
    return found;
  }

  /** All keys, in no particular order. The table must not change during the iteration. */
  *values(): Generator<ResidentKey, void> {
    for (let bucket = 0; bucket < this.#bucketCount; bucket++) {
      for (let at = this.#head(bucket); at !== undefined; at = at.next) yield at;
    }
  }

  #hashOf(key: string): number {
    if (key !== this.#hashedKey) this.#hash = hashOfName(key, this.#seed);
    // Also for an equal text, because the same string is recognized without comparing characters.
    this.#hashedKey = key;
    return this.#hash;
  }

  #find(key: string, hash: number): ResidentKey | undefined {
    let at = this.#head(this.#bucketOf(hash));
    while (at !== undefined && (at.hash !== hash || at.key !== key)) at = at.next;
    return at;
  }

  /** Adds a bucket, which takes its share from the one that has held its keys so far. */
  #split(): void {
    const added = this.#bucketCount;
    if (added > this.#mask) this.#mask = this.#mask * 2 + 1;
    const divided = added & (this.#mask >>> 1);
    let at = this.#head(divided);
    this.#setHead(divided, undefined);
    this.#setHead(added, undefined);
    this.#bucketCount++;
    while (at !== undefined) {
      const next = at.next;
      this.#link(at);
      at = next;
    }
  }

  /** Removes a bucket: the reverse of `#split`. */
  #merge(): void {
    const last = --this.#bucketCount;
    let at = this.#head(last);
    const segment = this.#segments[last >>> SEGMENT_BITS] as Segment;
    segment.pop();
    if (segment.length === 0) this.#segments.pop();
    if (last === (this.#mask >>> 1) + 1) this.#mask >>>= 1;
    while (at !== undefined) {
      const next = at.next;
      this.#link(at);
      at = next;
    }
  }

  #link(resident: ResidentKey): void {
    const bucket = this.#bucketOf(resident.hash);
    resident.next = this.#head(bucket);
    this.#setHead(bucket, resident);
  }

  #bucketOf(hash: number): number {
    const bucket = hash & this.#mask;
    return bucket < this.#bucketCount ? bucket : bucket & (this.#mask >>> 1);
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
