/**
 * Maps hashes to the buckets of a table that grows and shrinks by one bucket at a time (linear hashing: W. Litwin,
 * "Linear hashing: a new tool for file and table addressing", VLDB 1980). No request therefore waits until a table of
 * millions of keys is rebuilt.
 */

/** Number of buckets of an empty table. */
export const BUCKETS_MIN = 16;
/** A table does not shrink below this, so that a few keys that come and go do not move all the time. */
const BUCKETS_KEPT = 256;
/** A table grows at this number of keys per bucket, because a look-up spends most of its time waiting for memory. */
const DENSE = 1 / 2;
/** A table shrinks below this number of keys per bucket. */
const SPARSE = 1 / 8;

/** A part of a table, in fractions from 0 to 1. Its keys are a random sample, because they lie in hash order. */
export interface Part {
  readonly from: number;
  readonly to: number;
}

export const WHOLE: Part = { from: 0, to: 1 };

export class BucketRange {
  count = BUCKETS_MIN;
  /** The least 2^n - 1 that is not below the greatest bucket number. */
  #mask = BUCKETS_MIN - 1;

  bucketOf(hash: number): number {
    const bucket = hash & this.#mask;
    return bucket < this.count ? bucket : bucket & (this.#mask >>> 1);
  }

  /** Adjacent parts have no bucket in common, and leave none out. */
  *within({ from, to }: Part): Generator<number, void> {
    const end = Math.floor(to * this.count);
    for (let bucket = Math.floor(from * this.count); bucket < end; bucket++) yield bucket;
  }

  isDense(keyCount: number): boolean {
    return keyCount >= this.count * DENSE;
  }

  isSparse(keyCount: number): boolean {
    return this.count > BUCKETS_KEPT && keyCount < this.count * SPARSE;
  }

  /** Adds a bucket at the end. Returns the bucket whose keys must be divided between itself and the new one. */
  grow(): number {
    const added = this.count++;
    if (added > this.#mask) this.#mask = this.#mask * 2 + 1;
    return added & (this.#mask >>> 1);
  }

  /** Removes the last bucket, whose keys must be linked again. Returns its number. */
  shrink(): number {
    const last = --this.count;
    if (last === (this.#mask >>> 1) + 1) this.#mask >>>= 1;
    return last;
  }
}
