/**
 * Sorts index entries by their sort keys, with a radix sort that begins at the first byte. Hot path (bench:
 * compat/bench, SET of new keys). Names have long common prefixes, which a sort by comparisons would read again and
 * again. And the entries do not fit into the fastest caches of a CPU, so four bytes of each key are fetched at a time,
 * and move with its offset.
 *
 * Each long loop has a function of its own. V8 optimizes a loop while it runs, and code after it that has not run yet
 * would then end the optimized code in every later call.
 *
 * No sort key is a prefix of another (keys.ts). So entries are equal if they agree up to the end of one of them.
 */
import type { InSteps } from '../../../base/in-steps.ts';
import { compareEntries, entryEnd, HEAD_BYTES, WORD_BYTES } from './format.ts';

/** Fewer entries than this are sorted by insertion. */
const RADIX_COUNT_MIN = 16;
const SORTED_PER_STEP = 1_024;
const BYTE_VALUES = 256;

/** The offsets of the entries in `view`, in order. Entries with equal keys keep their order. */
export function* sortedOffsets(view: DataView): InSteps<Int32Array> {
  const room = new Int32Array(Math.floor(view.byteLength / HEAD_BYTES));
  const offsets = room.subarray(0, findEntries(view, view.byteLength, room));
  if (offsets.length > 1) for (const sort = new RadixSort(view, offsets); sort.step();) yield;
  return offsets;
}

/** Returns their number. */
function findEntries(view: DataView, length: number, offsets: Int32Array): number {
  let count = 0;
  for (let at = 0; at < length; at = entryEnd(view, at)) offsets[count++] = at;
  return count;
}

class RadixSort {
  readonly #view: DataView;
  readonly #offsets: Int32Array;
  /** Beside each offset, the word of its key that is being sorted by. */
  readonly #words: Uint32Array;
  readonly #movedOffsets: Int32Array;
  readonly #movedWords: Uint32Array;
  readonly #counts = new Int32Array(BYTE_VALUES);
  /** The unsorted parts: start, end, and the number of bytes that their keys share. Long keys forbid recursion. */
  readonly #parts: number[];

  constructor(view: DataView, offsets: Int32Array) {
    this.#view = view;
    this.#offsets = offsets;
    this.#words = new Uint32Array(offsets.length);
    this.#movedOffsets = new Int32Array(offsets.length);
    this.#movedWords = new Uint32Array(offsets.length);
    this.#parts = [0, offsets.length, 0];
  }

  /** True if more steps must follow. */
  step(): boolean {
    const parts = this.#parts;
    for (let count = 0; parts.length > 0;) {
      if (count >= SORTED_PER_STEP) return true;
      const depth = parts.pop() ?? 0;
      const end = parts.pop() ?? 0;
      const start = parts.pop() ?? 0;
      count += end - start;
      if (depth % WORD_BYTES === 0 && !this.#fetch(start, end, depth)) continue;
      if (end - start < RADIX_COUNT_MIN) this.#insert(start, end);
      else this.#distribute(start, end, depth - (depth % WORD_BYTES));
    }
    return false;
  }

  /** Fetches the words at `depth`, with zeros after the end of a key. False if the keys have ended. */
  #fetch(start: number, end: number, depth: number): boolean {
    const view = this.#view;
    const offsets = this.#offsets;
    const words = this.#words;
    for (let i = start; i < end; i++) {
      const at = offsets[i] ?? 0;
      const wordAt = at + HEAD_BYTES + depth;
      const excess = wordAt + WORD_BYTES - entryEnd(view, at);
      if (excess >= WORD_BYTES) return false;
      words[i] = excess <= 0 ? view.getInt32(wordAt) : view.getInt32(wordAt - excess) << (8 * excess);
    }
    return true;
  }

  #insert(start: number, end: number): void {
    const view = this.#view;
    const offsets = this.#offsets;
    const words = this.#words;
    for (let i = start + 1; i < end; i++) {
      const at = offsets[i] ?? 0;
      const word = words[i] ?? 0;
      let to = i;
      for (; to > start; to--) {
        const other = words[to - 1] ?? 0;
        if (other < word || (other === word && compareEntries(view, offsets[to - 1] ?? 0, view, at) <= 0)) break;
        offsets[to] = offsets[to - 1] ?? 0;
        words[to] = other;
      }
      offsets[to] = at;
      words[to] = word;
    }
  }

  /** Orders a part by the first byte in which its words differ. They were fetched at `depth`. */
  #distribute(start: number, end: number, depth: number): void {
    const counts = this.#counts;
    const differences = this.#differences(start, end);
    if (differences === 0) {
      this.#parts.push(start, end, depth + WORD_BYTES);
      return;
    }
    const sharedBytes = Math.clz32(differences) >>> 3;
    const shift = 8 * (WORD_BYTES - 1 - sharedBytes);
    // The bits that do not differ limit the values of the byte.
    const first = this.#words[start] ?? 0;
    const lowest = ((first & ~differences) >>> shift) & 0xff;
    const highest = ((first | differences) >>> shift) & 0xff;
    this.#count(start, end, shift);
    for (let byte = lowest, next = start; byte <= highest; byte++) {
      const count = counts[byte] ?? 0;
      counts[byte] = next;
      if (count > 1) this.#parts.push(next, next + count, depth + sharedBytes + 1);
      next += count;
    }
    this.#move(start, end, shift);
    this.#moveBack(start, end);
    for (let byte = lowest; byte <= highest; byte++) counts[byte] = 0;
  }

  /** The bits in which the words of a part differ. */
  #differences(start: number, end: number): number {
    const words = this.#words;
    const first = words[start] ?? 0;
    let differences = 0;
    for (let i = start + 1; i < end; i++) differences |= (words[i] ?? 0) ^ first;
    return differences;
  }

  #count(start: number, end: number, shift: number): void {
    const words = this.#words;
    const counts = this.#counts;
    for (let i = start; i < end; i++) {
      const byte = ((words[i] ?? 0) >>> shift) & 0xff;
      counts[byte] = (counts[byte] ?? 0) + 1;
    }
  }

  /** `#counts` has the first position for each value of the byte. */
  #move(start: number, end: number, shift: number): void {
    const counts = this.#counts;
    for (let i = start; i < end; i++) {
      const word = this.#words[i] ?? 0;
      const byte = (word >>> shift) & 0xff;
      const to = counts[byte] ?? 0;
      this.#movedOffsets[to] = this.#offsets[i] ?? 0;
      this.#movedWords[to] = word;
      counts[byte] = to + 1;
    }
  }

  #moveBack(start: number, end: number): void {
    for (let i = start; i < end; i++) {
      this.#offsets[i] = this.#movedOffsets[i] ?? 0;
      this.#words[i] = this.#movedWords[i] ?? 0;
    }
  }
}
