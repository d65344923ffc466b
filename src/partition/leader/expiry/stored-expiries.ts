/**
 * A leader's cursor in the node's expiry index: it names the keys and fields outside of memory that expire next.
 *
 * The index lags behind the leader's changes, but a changed key stays in memory until LevelDB has the change, and the
 * expiry heap knows it meanwhile. When a key or its clean fields leave memory, the cursor moves back to their time of
 * expiry. So a leader that has all its keys in memory never reads the index.
 *
 * Invariant: each key or field that expires and is not in memory has an entry in the queue, or at the cursor or after
 * it, unless its hash was skipped (expired-records.ts). Entries may be obsolete.
 */
import { boundAt, getPosition } from '../../../storage/data/indexes/bounds.ts';
import { type IndexEntry, type IndexQuery, PREFETCHES_MAX } from '../../../storage/data/indexes/types.ts';
import { EXPIRED_PER_CYCLE_MAX } from '../../limits.ts';
import { BackgroundReads, STOPS_MAX } from '../../records/background-reads.ts';
import { EXPIRY_INDEX } from '../../records/expiry-index.ts';
import type { BeforeRead } from '../../records/record-reader.ts';
import type { LeaderHost } from '../leader-host.ts';

/** Entries that one page visits, and pages of one call. They include the entries of the node's other partitions. */
const PAGE_VISITS = 2_000;
const PAGES_MAX = 8;
/** A page reaches this far beyond the present, in ms. A narrow range is cheaper to read. */
const AHEAD_MS = 200;
/** No page is read while this many entries are queued. */
const QUEUED_MAX = 4_000;
/** Later than any expiry. */
const END_MS = Number.MAX_SAFE_INTEGER + 1;

export class StoredExpiries {
  readonly #host: Pick<LeaderHost, 'data' | 'slots'>;
  /** Entries before the cursor that were not taken yet. Their positions are times of expiry, in ascending order. */
  #queue: IndexEntry[] = [];
  /** The partition time at the cursor. */
  #cursorMs = Number.POSITIVE_INFINITY;
  /** Null: before all entries of that time. */
  #cursor: Uint8Array | null = null;
  /** The prefetch in flight, and how many the next page has had. */
  #pagePrefetch: Promise<unknown> | null = null;
  #prefetchCount = 0;
  /** The prefetch in flight for entries that were offered. */
  #recordPrefetch: Promise<unknown> | null = null;
  /** How often a cold record has stopped the lookup of an entry. */
  readonly #stopCounts = new WeakMap<IndexEntry, number>();

  constructor(host: Pick<LeaderHost, 'data' | 'slots'>) {
    this.#host = host;
  }

  /** False while the index is being built. */
  get isIndexed(): boolean {
    return this.#host.data.indexes.isComplete(EXPIRY_INDEX, this.#host.slots);
  }

  /** Nothing outside of memory expires before this partition time. */
  get nextMs(): number {
    return this.#queue[0]?.position ?? this.#cursorMs;
  }

  /** Something that is not in memory may expire at this time or later. */
  rewind(dueMs: number): void {
    if (dueMs > this.#cursorMs) return;
    this.#cursorMs = dueMs;
    this.#cursor = null;
    while ((this.#queue.at(-1)?.position ?? -1) >= dueMs) this.#queue.pop();
  }

  /** All entries that are due; null if there are too many, or if the index cannot be read yet. */
  allDue(nowMs: number, { mayBlock = false } = {}): readonly IndexEntry[] | null {
    this.#readUpTo(nowMs, mayBlock);
    if (this.#cursorMs <= nowMs) return null;
    const end = this.#queue.findIndex(({ position }) => position > nowMs);
    return end === -1 ? this.#queue : this.#queue.slice(0, end);
  }

  /** Reads on towards the entries that are due. Returns the prefetch that it must wait for, if any. */
  prefetchDue(nowMs: number): Promise<unknown> | null {
    return this.allDue(nowMs) === null ? this.#pagePrefetch : null;
  }

  /**
   * Offers the entries that are due, in order, while `hasTime` holds. An entry stays queued unless it is taken. One
   * that needs a cold record is offered again when that has been prefetched.
   */
  take(nowMs: number, isTaken: (entry: IndexEntry, before?: BeforeRead) => boolean, hasTime: () => boolean): void {
    this.#readUpTo(nowMs, false);
    if (this.#recordPrefetch !== null) return;
    const reads = new BackgroundReads(this.#host.data.prefetcher);
    const kept: IndexEntry[] = [];
    let offered = 0;
    for (const entry of this.#queue) {
      if (entry.position > nowMs || reads.coldCount >= EXPIRED_PER_CYCLE_MAX || !hasTime()) break;
      offered++;
      const stopCount = this.#stopCounts.get(entry) ?? 0;
      const result = stopCount < STOPS_MAX ? reads.attempt((before) => isTaken(entry, before)) : isTaken(entry);
      if (result === null) this.#stopCounts.set(entry, stopCount + 1);
      if (result !== true) kept.push(entry);
    }
    this.#queue = kept.concat(this.#queue.slice(offered));
    this.#recordPrefetch = reads.fetch();
    void this.#recordPrefetch?.then(() => (this.#recordPrefetch = null));
  }

  #readUpTo(nowMs: number, mayBlock: boolean): void {
    if (this.#cursorMs > nowMs) return;
    for (let pages = 0; pages < PAGES_MAX && this.#cursorMs <= nowMs && this.#queue.length < QUEUED_MAX; pages++)
      if (!this.#readPage(nowMs + AHEAD_MS, mayBlock)) return;
    // If nothing is due soon, the leader finds out how long it may sleep.
    if (this.#queue.length === 0) this.#readPage(END_MS, false);
  }

  /** False if the page cannot be read yet. */
  #readPage(endMs: number, mayBlock: boolean): boolean {
    const { data, slots } = this.#host;
    const start = this.#cursor ?? boundAt(this.#cursorMs);
    const query = { start, end: boundAt(endMs), slots, visitsMax: PAGE_VISITS };
    if (!mayBlock && this.#awaitsPrefetch(query)) return false;
    this.#prefetchCount = 0;
    const page = data.indexes.read(EXPIRY_INDEX, query);
    if (page === null) return false;
    this.#queue = this.#queue.concat(page.entries);
    this.#cursor = page.next;
    if (page.next !== null) this.#cursorMs = getPosition(Buffer.from(page.next), 0);
    else this.#cursorMs = endMs === END_MS ? Number.POSITIVE_INFINITY : endMs;
    return true;
  }

  #awaitsPrefetch(query: IndexQuery): boolean {
    if (this.#pagePrefetch === null && this.#prefetchCount++ < PREFETCHES_MAX) {
      this.#pagePrefetch = this.#host.data.indexes.prefetch(EXPIRY_INDEX, query);
      void this.#pagePrefetch?.then(() => (this.#pagePrefetch = null));
    }
    return this.#pagePrefetch !== null;
  }
}
