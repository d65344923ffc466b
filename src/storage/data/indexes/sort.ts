/**
 * Sorts index entries by their sort keys, with a radix sort that begins at the first byte. Hot path (bench:
 * compat/bench, SET of new keys): names have long common prefixes, which a sort by comparisons would read again and
 * again.
 */
import { compareEntries, entryEnd, HEAD_BYTES } from './format.ts';

/** Fewer entries than this are sorted by insertion. */
const RADIX_COUNT_MIN = 12;
/** One bucket for each byte, after one for the keys that have ended. */
const BUCKET_COUNT = 257;

/** The offsets of the entries in `bytes`, in order. Entries with equal keys keep their order. */
export function sortedOffsets(bytes: Uint8Array): Uint32Array {
  let count = 0;
  for (let at = 0; at < bytes.length; at = entryEnd(bytes, at)) count++;
  const offsets = new Uint32Array(count);
  for (let at = 0, i = 0; at < bytes.length; at = entryEnd(bytes, at)) offsets[i++] = at;
  if (count > 1) new RadixSort(bytes, offsets).run();
  return offsets;
}

class RadixSort {
  readonly #bytes: Uint8Array;
  readonly #offsets: Uint32Array;
  readonly #moved: Uint32Array;
  readonly #buckets: Uint16Array;
  readonly #counts = new Uint32Array(BUCKET_COUNT);
  /** The unsorted parts: start, end, and the number of bytes that their keys share. Long keys forbid recursion. */
  readonly #parts: number[];

  constructor(bytes: Uint8Array, offsets: Uint32Array) {
    this.#bytes = bytes;
    this.#offsets = offsets;
    this.#moved = new Uint32Array(offsets.length);
    this.#buckets = new Uint16Array(offsets.length);
    this.#parts = [0, offsets.length, 0];
  }

  run(): void {
    const parts = this.#parts;
    while (parts.length > 0) {
      const depth = parts.pop() ?? 0;
      const end = parts.pop() ?? 0;
      const start = parts.pop() ?? 0;
      if (end - start < RADIX_COUNT_MIN) this.#insert(start, end);
      else this.#distribute(start, end, this.#sharedBytes(start, end, depth));
    }
  }

  #insert(start: number, end: number): void {
    const bytes = this.#bytes;
    const offsets = this.#offsets;
    for (let i = start + 1; i < end; i++) {
      const at = offsets[i] ?? 0;
      let to = i;
      for (; to > start && compareEntries(bytes, offsets[to - 1] ?? 0, bytes, at) > 0; to--)
        offsets[to] = offsets[to - 1] ?? 0;
      offsets[to] = at;
    }
  }

  /** The length of the prefix that all keys of a part share; it is at least `depth`. */
  #sharedBytes(start: number, end: number, depth: number): number {
    const bytes = this.#bytes;
    const first = this.#offsets[start] ?? 0;
    let shared = entryEnd(bytes, first) - first;
    for (let i = start + 1; i < end && shared > HEAD_BYTES + depth; i++) {
      const at = this.#offsets[i] ?? 0;
      const limit = Math.min(shared, entryEnd(bytes, at) - at);
      for (shared = HEAD_BYTES + depth; shared < limit && bytes[at + shared] === bytes[first + shared]; ) shared++;
    }
    return shared - HEAD_BYTES;
  }

  /** Orders a part by the byte at `depth`. */
  #distribute(start: number, end: number, depth: number): void {
    const bytes = this.#bytes;
    const offsets = this.#offsets;
    const buckets = this.#buckets;
    const counts = this.#counts;
    let lowest = BUCKET_COUNT;
    let highest = 0;
    for (let i = start; i < end; i++) {
      const at = offsets[i] ?? 0;
      const byteAt = at + HEAD_BYTES + depth;
      const bucket = byteAt < entryEnd(bytes, at) ? (bytes[byteAt] ?? 0) + 1 : 0;
      buckets[i] = bucket;
      counts[bucket] = (counts[bucket] ?? 0) + 1;
      if (bucket < lowest) lowest = bucket;
      if (bucket > highest) highest = bucket;
    }
    for (let bucket = lowest, next = start; bucket <= highest; bucket++) {
      const count = counts[bucket] ?? 0;
      counts[bucket] = next;
      if (count > 1 && bucket > 0) this.#parts.push(next, next + count, depth + 1);
      next += count;
    }
    const moved = this.#moved;
    for (let i = start; i < end; i++) {
      const bucket = buckets[i] ?? 0;
      const to = counts[bucket] ?? 0;
      moved[to] = offsets[i] ?? 0;
      counts[bucket] = to + 1;
    }
    for (let i = start; i < end; i++) offsets[i] = moved[i] ?? 0;
    for (let bucket = lowest; bucket <= highest; bucket++) counts[bucket] = 0;
  }
}
