/**
 * Names with payloads, in memory: a hash table that grows by one bucket at a time (linear hashing, as
 * partition/evaluate/cache/key-table.ts), so that no request waits for a million elements to be rehashed. No element
 * has an object of its own. The elements are stored densely, so they can be accessed by index and sampled uniformly.
 * The last element takes over the index of a removed one.
 *
 * A bucket holds the hashes that end with the same bits. Read backwards, bit by bit, these are a range of numbers: the
 * *order* of an element. It does not depend on the size of the table, so a scan that remembers the order it has reached
 * can continue in any other table of the same elements.
 */
import { hashOfName } from '../../base/maps/name-hash.ts';

const SEGMENT_BITS = 10;
const SEGMENT_SIZE = 1 << SEGMENT_BITS;
const SEGMENT_MASK = SEGMENT_SIZE - 1;
const BUCKETS_MIN = 16;
/** Buckets are released when the load factor falls below this value. */
const SPARSE = 1 / 4;
/** The exclusive upper bound of orders. */
export const ORDER_END = 0x1_0000_0000;

export class ElementTable {
  size = 0;
  readonly #seed: number;
  readonly #names: string[][] = [];
  readonly #payloads: string[][] = [];
  #hashes = new Integers();
  /** The next element of the same bucket: its position + 1, 0 = none. The heads of the buckets are encoded likewise. */
  #nexts = new Integers();
  #heads = new Integers();
  #bucketCount = BUCKETS_MIN;
  /** All bits that a bucket's number can have. */
  #mask = BUCKETS_MIN - 1;
  /** A caller that finds an element often changes it next: its name need not be hashed twice. */
  #hashedName = '';
  #hash = 0;

  /** `seed`: any 32 bits, unknown to clients. */
  constructor(seed: number) {
    this.#seed = seed;
    this.#hash = hashOfName('', seed);
    for (let bucket = 0; bucket < BUCKETS_MIN; bucket++) this.#heads.push(0);
  }

  copy(): ElementTable {
    const copy = new ElementTable(this.#seed);
    copy.size = this.size;
    for (const names of this.#names) copy.#names.push(names.slice());
    for (const payloads of this.#payloads) copy.#payloads.push(payloads.slice());
    copy.#hashes = this.#hashes.copy();
    copy.#nexts = this.#nexts.copy();
    copy.#heads = this.#heads.copy();
    copy.#bucketCount = this.#bucketCount;
    copy.#mask = this.#mask;
    return copy;
  }

  get(name: string): string | undefined {
    const at = this.#find(name, this.#hashOf(name));
    return at === -1 ? undefined : this.payloadAt(at);
  }

  /** Adds the element, or replaces its payload. Returns the name as it is kept: an index shares that text. */
  set(name: string, payload: string): string {
    const hash = this.#hashOf(name);
    const present = this.#find(name, hash);
    if (present !== -1) {
      (this.#payloads[present >>> SEGMENT_BITS] as string[])[present & SEGMENT_MASK] = payload;
      return this.nameAt(present);
    }
    if (this.size >= this.#bucketCount) this.#split();
    const at = this.size++;
    if (at >>> SEGMENT_BITS === this.#names.length) {
      this.#names.push(newSegment(at));
      this.#payloads.push(newSegment(at));
    }
    (this.#names[at >>> SEGMENT_BITS] as string[])[at & SEGMENT_MASK] = name;
    (this.#payloads[at >>> SEGMENT_BITS] as string[])[at & SEGMENT_MASK] = payload;
    this.#hashes.push(hash);
    this.#nexts.push(0);
    this.#link(at);
    return name;
  }

  delete(name: string): void {
    const at = this.#find(name, this.#hashOf(name));
    if (at === -1) return;
    this.#replaceLink(at, this.#nexts.at(at));
    const last = --this.size;
    const lastName = takeFrom(this.#names, last);
    const lastPayload = takeFrom(this.#payloads, last);
    if (at !== last) {
      this.#replaceLink(last, at + 1);
      (this.#names[at >>> SEGMENT_BITS] as string[])[at & SEGMENT_MASK] = lastName;
      (this.#payloads[at >>> SEGMENT_BITS] as string[])[at & SEGMENT_MASK] = lastPayload;
      this.#hashes.set(at, this.#hashes.at(last));
      this.#nexts.set(at, this.#nexts.at(last));
    }
    this.#hashes.pop();
    this.#nexts.pop();
    if ((last & SEGMENT_MASK) === 0) {
      this.#names.pop();
      this.#payloads.pop();
    }
    while (this.#bucketCount > BUCKETS_MIN && this.size < this.#bucketCount * SPARSE) this.#merge();
  }

  /** `at`: 0 up to, not including, `size`; the index of an element may change when another one is removed. */
  nameAt(at: number): string {
    return (this.#names[at >>> SEGMENT_BITS] as string[])[at & SEGMENT_MASK] as string;
  }

  payloadAt(at: number): string {
    return (this.#payloads[at >>> SEGMENT_BITS] as string[])[at & SEGMENT_MASK] as string;
  }

  /** The order in which elements are scanned, both in memory and in the store: 0 up to, not including, ORDER_END. */
  orderOf(name: string): number {
    return reversed(this.#hashOf(name));
  }

  /**
   * Indexes of the elements from an order on, up to `end`: `count` or a few more. The page that follows begins at
   * `next`.
   */
  page(start: number, count: number, end = ORDER_END): { readonly indexes: readonly number[]; readonly next: number } {
    const indexes: number[] = [];
    let next = start;
    while (next < end && indexes.length < count) {
      const bucket = this.#bucketOf(reversed(next));
      for (let link = this.#heads.at(bucket); link !== 0; link = this.#nexts.at(link - 1)) {
        const order = reversed(this.#hashes.at(link - 1));
        if (order >= start && order < end) indexes.push(link - 1);
      }
      next = this.#orderBehind(bucket);
    }
    return { indexes, next: Math.min(next, end) };
  }

  /** The end of the range of orders that fall into a bucket. */
  #orderBehind(bucket: number): number {
    const half = (this.#mask >>> 1) + 1;
    // Until the other half of it is split off, a bucket holds what will be in both.
    const isUnsplit = bucket < half && bucket + half >= this.#bucketCount;
    return reversed(bucket) + ORDER_END / (isUnsplit ? half : 2 * half);
  }

  #hashOf(name: string): number {
    if (name !== this.#hashedName) {
      this.#hash = hashOfName(name, this.#seed);
      this.#hashedName = name;
    }
    return this.#hash;
  }

  #find(name: string, hash: number): number {
    let link = this.#heads.at(this.#bucketOf(hash));
    while (link !== 0 && (this.#hashes.at(link - 1) !== hash || this.nameAt(link - 1) !== name)) {
      link = this.#nexts.at(link - 1);
    }
    return link - 1;
  }

  /** Redirects the link that points to the element at this index. */
  #replaceLink(at: number, link: number): void {
    const bucket = this.#bucketOf(this.#hashes.at(at));
    let before = this.#heads.at(bucket);
    if (before === at + 1) {
      this.#heads.set(bucket, link);
      return;
    }
    while (this.#nexts.at(before - 1) !== at + 1) before = this.#nexts.at(before - 1);
    this.#nexts.set(before - 1, link);
  }

  #link(at: number): void {
    const bucket = this.#bucketOf(this.#hashes.at(at));
    this.#nexts.set(at, this.#heads.at(bucket));
    this.#heads.set(bucket, at + 1);
  }

  #bucketOf(hash: number): number {
    const bucket = hash & this.#mask;
    return bucket < this.#bucketCount ? bucket : bucket & (this.#mask >>> 1);
  }

  #split(): void {
    const added = this.#bucketCount;
    if (added > this.#mask) this.#mask = this.#mask * 2 + 1;
    const divided = added & (this.#mask >>> 1);
    const link = this.#heads.at(divided);
    this.#heads.set(divided, 0);
    this.#heads.push(0);
    this.#bucketCount++;
    this.#linkAgain(link);
  }

  #merge(): void {
    const last = --this.#bucketCount;
    const link = this.#heads.at(last);
    this.#heads.pop();
    if (last === (this.#mask >>> 1) + 1) this.#mask >>>= 1;
    this.#linkAgain(link);
  }

  #linkAgain(first: number): void {
    for (let link = first; link !== 0;) {
      const next = this.#nexts.at(link - 1);
      this.#link(link - 1);
      link = next;
    }
  }
}

/** The first segment grows as it is filled; others get their size at once, since growing leaves much garbage. */
function newSegment(at: number): string[] {
  return at === 0 ? [] : new Array<string>(SEGMENT_SIZE).fill('');
}

function takeFrom(segments: readonly string[][], at: number): string {
  const segment = segments[at >>> SEGMENT_BITS] as string[];
  const text = segment[at & SEGMENT_MASK] as string;
  segment[at & SEGMENT_MASK] = '';
  return text;
}

/** 32-bit numbers without objects: in segments that are never copied once they are full. */
class Integers {
  readonly #segments: Int32Array[] = [];
  #length = 0;

  copy(): Integers {
    const copy = new Integers();
    for (const segment of this.#segments) copy.#segments.push(segment.slice());
    copy.#length = this.#length;
    return copy;
  }

  at(index: number): number {
    return (this.#segments[index >>> SEGMENT_BITS] as Int32Array)[index & SEGMENT_MASK] as number;
  }

  set(index: number, value: number): void {
    (this.#segments[index >>> SEGMENT_BITS] as Int32Array)[index & SEGMENT_MASK] = value;
  }

  push(value: number): void {
    const index = this.#length++;
    const segment = this.#segments[index >>> SEGMENT_BITS];
    const within = index & SEGMENT_MASK;
    if (segment === undefined) this.#segments.push(new Int32Array(index === 0 ? BUCKETS_MIN : SEGMENT_SIZE));
    else if (within === segment.length) {
      const longer = new Int32Array(2 * within);
      longer.set(segment);
      this.#segments[index >>> SEGMENT_BITS] = longer;
    }
    this.set(index, value);
  }

  pop(): void {
    const index = --this.#length;
    if ((index & SEGMENT_MASK) === 0) this.#segments.pop();
  }
}

/** The bits of a 32-bit number backwards, as a number of 0 or more. */
function reversed(value: number): number {
  let bits = value;
  bits = ((bits >>> 1) & 0x5555_5555) | ((bits & 0x5555_5555) << 1);
  bits = ((bits >>> 2) & 0x3333_3333) | ((bits & 0x3333_3333) << 2);
  bits = ((bits >>> 4) & 0x0f0f_0f0f) | ((bits & 0x0f0f_0f0f) << 4);
  bits = ((bits >>> 8) & 0x00ff_00ff) | ((bits & 0x00ff_00ff) << 8);
  return ((bits >>> 16) | (bits << 16)) >>> 0;
}
