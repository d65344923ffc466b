/**
 * Keeps point reads from making the server's thread wait for the disk (bench: compat/bench/growth).
 *
 * Problem. Commands, scans and the applier read records synchronously, and a cold record takes milliseconds.
 *
 * Idea. Another thread reads the record first, which brings its block into the cache of LevelDB or the kernel. The
 * caller waits for that, and then reads as usual. No value is kept here, so none can be outdated: if a record is
 * wrongly believed to be cached, that costs only time.
 */
import { crc32 } from '../../base/checksum.ts';
import type { KeyValueStore } from './key-value-store.ts';

/** How many records a walk over many should prefetch at once. */
export const PREFETCH_COUNT = 256;
/** The reads of one call that are in flight. Another caller of one of these keys waits for all of them. */
const IN_FLIGHT_MAX = 128;
/** At least this many records, and at most twice as many, are believed to be cached. */
const GENERATION_COUNT = 8_192;

type Store = Pick<KeyValueStore, 'hasSlowReads' | 'mayHave' | 'prefetch'>;

export class Prefetcher {
  inFlightCount = 0;
  readonly #store: Store;
  /** These three identify a record by the checksum of its key. */
  readonly #reading = new Map<number, Promise<void>>();
  #recent = new Set<number>();
  #older = new Set<number>();

  constructor(store: Store) {
    this.#store = store;
  }

  /** False while no record is cold. */
  get isActive(): boolean {
    return this.#store.hasSlowReads;
  }

  /** True if reading the record might wait for the disk. */
  isCold(key: Uint8Array): boolean {
    if (!this.isActive || !this.#store.mayHave(key)) return false;
    const id = crc32(key);
    return !this.#recent.has(id) && !this.#older.has(id);
  }

  /**
   * Resolves when all these records have been read; null if none is cold. It never rejects, because the caller's own
   * read reports errors.
   */
  fetch(keys: readonly Uint8Array[]): Promise<unknown> | null {
    const cold = new Map(keys.filter((key) => this.isCold(key)).map((key) => [crc32(key), key]));
    if (cold.size === 0) return null;
    const unread = [...cold].filter(([id]) => !this.#reading.has(id));
    let last: Promise<void> | null = null;
    for (let at = 0; at < unread.length; at += IN_FLIGHT_MAX) {
      const chunk = unread.slice(at, at + IN_FLIGHT_MAX);
      last = this.#read(chunk, last);
      for (const [id] of chunk) this.#reading.set(id, last);
    }
    return Promise.all(new Set([...cold.keys()].flatMap((id) => this.#reading.get(id) ?? [])));
  }

  async #read(chunk: readonly (readonly [id: number, key: Uint8Array])[], before: Promise<void> | null): Promise<void> {
    if (before !== null) await before;
    this.inFlightCount += chunk.length;
    await this.#store.prefetch(chunk.map(([, key]) => key));
    this.inFlightCount -= chunk.length;
    if (this.#recent.size >= GENERATION_COUNT) [this.#older, this.#recent] = [this.#recent, new Set()];
    for (const [id] of chunk) {
      this.#reading.delete(id);
      this.#recent.add(id);
    }
  }
}
