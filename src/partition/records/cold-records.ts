/**
 * Keeps a leader's background work from waiting for the disk. A step of the work stops at its first cold record, and is
 * repeated after the records of all stopped steps have been prefetched together.
 */
import type { Prefetcher } from '../../storage/data/prefetcher.ts';
import type { BeforeRead } from './record-reader.ts';

/** Thrown through a step. It is not an Error, because a stack trace would cost more than the read. */
class Stopped {}

export class ColdRecords {
  readonly #prefetcher: Prefetcher;
  readonly #keys: Uint8Array[] = [];

  constructor(prefetcher: Prefetcher) {
    this.#prefetcher = prefetcher;
  }

  /** The number of records that stopped steps need. */
  get count(): number {
    return this.#keys.length;
  }

  /** Returns the result of the step, or null if it was stopped. It must change nothing before its last read. */
  attempt<T>(step: (before: BeforeRead) => T): T | null {
    try {
      return step(this.#stopIfCold);
    } catch (thrown) {
      if (thrown instanceof Stopped) return null;
      throw thrown;
    }
  }

  /** Null if no step was stopped. */
  fetch(): Promise<unknown> | null {
    return this.#prefetcher.fetch(this.#keys);
  }

  readonly #stopIfCold: BeforeRead = (recordKeys) => {
    if (!recordKeys.some((key) => this.#prefetcher.isCold(key))) return;
    this.#keys.push(...recordKeys);
    throw new Stopped();
  };
}
