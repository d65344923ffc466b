/**
 * A long-lived map whose entries exist only briefly, such as the requests in flight.
 *
 * V8's Map allocates a new table whenever deletions have filled or emptied the present one. The abandoned table keeps
 * its entries, and once a table is in the old generation, so are all its successors. Nearly every entry then survives
 * until a full garbage collection, and each minor collection takes several times as long. This class therefore moves
 * its entries to a new Map from time to time, which begins in the young generation.
 *
 * Hot path (bench: compat/bench/latency, and the queues without hash tags).
 */

/** The map is copied after `size + DELETIONS_MIN` deletions, so the average cost of a deletion is constant. */
const DELETIONS_MIN = 16;
/** The entries of a larger map live long anyway, and copying them would delay requests. */
const COPIED_MAX = 1_024;

export class TransientMap<K, V> {
  #entries = new Map<K, V>();
  #deletionCount = 0;

  get size(): number {
    return this.#entries.size;
  }

  get(key: K): V | undefined {
    return this.#entries.get(key);
  }

  has(key: K): boolean {
    return this.#entries.has(key);
  }

  set(key: K, value: V): void {
    this.#entries.set(key, value);
  }

  /** True if there was an entry. */
  delete(key: K): boolean {
    if (!this.#entries.delete(key)) return false;
    if (++this.#deletionCount >= DELETIONS_MIN + this.size && this.size <= COPIED_MAX) {
      this.#entries = new Map(this.#entries);
      this.#deletionCount = 0;
    }
    return true;
  }

  clear(): void {
    this.#entries = new Map();
    this.#deletionCount = 0;
  }

  /**
   * In order of insertion. The iteration skips entries that are deleted meanwhile. It may miss those that are added, or
   * visit them at their former position.
   */
  *keys(): Generator<K, void, undefined> {
    for (const key of this.#entries.keys()) if (this.has(key)) yield key;
  }

  /** See `keys`. */
  *values(): Generator<V, void, undefined> {
    for (const key of this.keys()) {
      const value = this.get(key);
      if (value !== undefined) yield value;
    }
  }
}
