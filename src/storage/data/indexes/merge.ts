/**
 * Merges sorted sequences of index entries, and reduces the entries of each sort key to those that matter. Hot path
 * (bench: compat/bench, SET of new keys): each entry passes here once for each run that it is written to.
 *
 * The entries of a sort key are ordered by their timestamps, so the order of the sequences does not matter. The newest
 * one decides whether the key is in the index. A deletion is still needed if it is the oldest one, because it then
 * cancels an entry of another sequence. Omitting a deletion can leave an obsolete entry, but never loses one.
 *
 * One transaction may delete a key and create it, in either order. Only the journal knows the order. Between
 * sequences, the deletion counts as the older one.
 */
import { compareEntries, entryEnd, isDeletionAt, timestampAt } from './format.ts';

/** An entry counts as one visit for this many bytes, so that a limit of visits also limits the bytes. */
const VISIT_BYTES = 512;
/** The visits in one step of background work. */
export const VISITS_PER_STEP = 256;
const NO_ENTRIES = new DataView(new ArrayBuffer(0));

/** A position in a sorted sequence of entries. The entries that it has shown stay valid. */
export interface EntryCursor {
  readonly view: DataView;
  readonly at: number;
  /** Moves to the next entry, or to the first one. False at the end. */
  advance(): boolean;
}

/** Goes through unsorted entries in order. */
export class SortingCursor implements EntryCursor {
  readonly view: DataView;
  at = 0;
  readonly #offsets: Int32Array;
  #next = 0;

  /** `offsets`: see sort.ts. */
  constructor(view: DataView, offsets: Int32Array) {
    this.view = view;
    this.#offsets = offsets;
  }

  advance(): boolean {
    if (this.#next === this.#offsets.length) return false;
    this.at = this.#offsets[this.#next++] ?? 0;
    return true;
  }
}

export type EntryPlace = Pick<EntryCursor, 'view' | 'at'>;

/** Goes through the entries that an iterator yields. */
export class ListedCursor implements EntryCursor {
  view: DataView = NO_ENTRIES;
  at = 0;
  readonly #places: Iterator<EntryPlace, unknown>;

  constructor(places: Iterator<EntryPlace, unknown>) {
    this.#places = places;
  }

  advance(): boolean {
    const next = this.#places.next();
    if (next.done !== true) ({ view: this.view, at: this.at } = next.value);
    return next.done !== true;
  }
}

/** The remaining entries of a cursor, from the last to the first. */
export function reversed(cursor: EntryCursor): EntryCursor {
  const places: EntryPlace[] = [];
  while (cursor.advance()) places.push({ view: cursor.view, at: cursor.at });
  return new ListedCursor(places.reverse().values());
}

/** Shows for each sort key a deletion, or an entry, or a deletion and then an entry, or nothing. */
export class MergingCursor implements EntryCursor {
  view: DataView = NO_ENTRIES;
  at = 0;
  /** Entries that were taken from the sequences. */
  visitCount = 0;
  /** `advance` reports the end once this many entries were visited, after it has finished their sort key. */
  visitsMax = Number.POSITIVE_INFINITY;
  /** If set, `advance` reports the end at the sort key of this entry. */
  end: DataView | null = null;
  /** The sequences that have not ended, as a binary heap. */
  readonly #heap: EntryCursor[];
  readonly #isJournal: boolean;
  /** -1 if the sequences descend, and otherwise 1. */
  readonly #sign: number;
  /** The entry that follows the deletion which is shown now. */
  #followingView: DataView | null = null;
  #followingAt = 0;

  /** `isJournal`: there is one sequence, and its equal keys are in the order of their changes. */
  constructor(sequences: readonly EntryCursor[], { isJournal = false, isReverse = false } = {}) {
    this.#sign = isReverse ? -1 : 1;
    // A sorted array is a heap.
    this.#heap = sequences
      .filter((one) => one.advance())
      .sort((a, b) => this.#sign * compareEntries(a.view, a.at, b.view, b.at));
    this.#isJournal = isJournal;
  }

  /** The first entry that was not visited; undefined if there is none before `end`. */
  get unvisited(): EntryCursor | undefined {
    const top = this.#heap[0];
    return top === undefined || (this.end !== null && compareEntries(top.view, top.at, this.end, 0) >= 0)
      ? undefined
      : top;
  }

  advance(): boolean {
    if (this.#followingView !== null) {
      this.view = this.#followingView;
      this.at = this.#followingAt;
      this.#followingView = null;
      return true;
    }
    for (let top = this.unvisited; top !== undefined && this.visitCount < this.visitsMax; top = this.unvisited) {
      this.view = top.view;
      this.at = top.at;
      this.#pop(top);
      if (this.#nextOfSameKey() === undefined || this.#reduce()) return true;
    }
    return false;
  }

  #nextOfSameKey(): EntryCursor | undefined {
    const top = this.#heap[0];
    return top !== undefined && compareEntries(top.view, top.at, this.view, this.at) === 0 ? top : undefined;
  }

  /** Takes the further entries of the present sort key. False if none of them is needed. */
  #reduce(): boolean {
    let { view: newestView, at: newestAt } = this;
    for (let next = this.#nextOfSameKey(); next !== undefined; next = this.#nextOfSameKey()) {
      const { view, at } = next;
      const timestamp = timestampAt(view, at);
      const isDeletion = isDeletionAt(view, at);
      const sinceNewest = timestamp - timestampAt(newestView, newestAt);
      if (sinceNewest > 0 || (sinceNewest === 0 && (this.#isJournal || !isDeletion))) {
        newestView = view;
        newestAt = at;
      }
      const sinceOldest = timestamp - timestampAt(this.view, this.at);
      if (sinceOldest < 0 || (sinceOldest === 0 && !this.#isJournal && isDeletion)) {
        this.view = view;
        this.at = at;
      }
      this.#pop(next);
    }
    const beginsWithDeletion = isDeletionAt(this.view, this.at);
    const endsWithDeletion = isDeletionAt(newestView, newestAt);
    if (beginsWithDeletion && !endsWithDeletion) {
      this.#followingView = newestView;
      this.#followingAt = newestAt;
      return true;
    }
    this.view = newestView;
    this.at = newestAt;
    return beginsWithDeletion || !endsWithDeletion;
  }

  /** Advances the first sequence of the heap. */
  #pop(top: EntryCursor): void {
    const heap = this.#heap;
    this.visitCount += 1 + Math.floor((entryEnd(top.view, top.at) - top.at) / VISIT_BYTES);
    const sinking = top.advance() ? top : heap.pop();
    if (sinking === undefined || heap.length === 0) return;
    let hole = 0;
    for (let child = 1; child < heap.length; child = 2 * hole + 1) {
      let least = heap[child] ?? sinking;
      const right = child + 1 < heap.length ? heap[child + 1] : undefined;
      if (right !== undefined && this.#sign * compareEntries(right.view, right.at, least.view, least.at) < 0) {
        least = right;
        child++;
      }
      if (this.#sign * compareEntries(least.view, least.at, sinking.view, sinking.at) >= 0) break;
      heap[hole] = least;
      hole = child;
    }
    heap[hole] = sinking;
  }
}
