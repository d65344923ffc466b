/**
 * Keeps a leader's background work from waiting for the disk. A lookup stops at its first cold record, and is
 * repeated after the records of all stopped lookups have been prefetched together.
 */
import type { Prefetcher } from '../../storage/data/prefetcher.ts';
import type { BeforeRead } from './record-reader.ts';

/**
 * A lookup needs at most four reads in sequence: a field, its owner record, its key and the key's pages. After four
 * stops it reads synchronously, because a busy prefetcher may forget its first record before the last one has arrived.
 */
export const STOPS_MAX = 4;

/** Thrown through a lookup. It is not an Error, because a stack trace would cost more than the read. */
class Stopped {}

export class BackgroundReads {
  readonly #prefetcher: Prefetcher;
  readonly #keys: Uint8Array[] = [];

  constructor(prefetcher: Prefetcher) {
    this.#prefetcher = prefetcher;
  }

  /** The reads that stopped lookups have asked for. Several of them may concern the same record. */
  get coldCount(): number {
    return this.#keys.length;
  }

  /** Returns the result of the lookup, or null if it was stopped. It must change nothing before its last read. */
  attempt<T>(lookup: (before: BeforeRead) => T): T | null {
    try {
      return lookup(this.#stopIfCold);
    } catch (thrown) {
      if (thrown instanceof Stopped) return null;
      throw thrown;
    }
  }

  /** Null if no lookup was stopped. */
  fetch(): Promise<unknown> | null {
    return this.#prefetcher.fetch(this.#keys);
  }

  readonly #stopIfCold: BeforeRead = (recordKeys) => {
    if (!recordKeys.some((key) => this.#prefetcher.isCold(key))) return;
    this.#keys.push(...recordKeys);
    throw new Stopped();
  };
}
