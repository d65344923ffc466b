/**
 * Reads the versions of a list of scattered records, as the MVCC iterator reads those of a range. Each record has an
 * MVCC iterator of its own, and several of them read ahead.
 */
import { equalBytes } from '../../base/bytes.ts';
import { whenSettled } from '../../base/when-settled.ts';
import { afterRecord } from './keys.ts';
import { type Cursor, isSpent, MvccIterator, type Query, type Version, type VersionPages } from './mvcc-iterator.ts';
import type { RecordSource } from './types.ts';
import { HistoryGone } from './versions.ts';

/**
 * Records that a reader of many scattered ones reads at a time. Each read of a snapshot takes some iterations of the
 * event loop, which are long on a busy node.
 */
export const CONCURRENT_READS_MAX = 32;
/** Reading a record on its own costs as much as reading this many in a range. */
export const ENTRIES_PER_LISTED_RECORD = 16;
/** A record that has changed once has its newest version, the copy of that, and the version before. */
const EXPECTED_COUNT = 3;

export type IntervalQuery = Pick<Query, 'range' | 'select' | 'resumeAt'> &
  Required<Pick<Query, 'after' | 'at' | 'budget'>>;

interface Reading {
  readonly key: Uint8Array;
  readonly pages: AsyncGenerator<readonly Version[], void>;
  readonly first: Promise<IteratorResult<readonly Version[], void>>;
}

export class ListedIterator implements VersionPages {
  cursor: Cursor | null = null;
  readonly #source: RecordSource;
  readonly #query: IntervalQuery;
  readonly #keys: Iterator<Uint8Array, void>;
  /** In the order of their keys. */
  readonly #readings: Reading[] = [];

  /** `keys` are record keys within the range of the query, in ascending order. */
  constructor(source: RecordSource, query: IntervalQuery, keys: Iterator<Uint8Array, void>) {
    this.#source = source;
    this.#query = query;
    this.#keys = keys;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<readonly Version[], void> {
    const { after, budget } = this.#query;
    if (after < this.#source.historyFloor) throw new HistoryGone(after, this.#source.historyFloor);
    try {
      for (let reading = this.#readAhead(); reading !== undefined;) {
        for (let page = await reading.first; page.done !== true; page = await reading.pages.next()) {
          budget.entries -= page.value.length;
          for (const { key, payload } of page.value) budget.bytes -= key.length + payload.length;
          yield page.value;
        }
        budget.entries -= ENTRIES_PER_LISTED_RECORD;
        const last = reading.key;
        this.#readings.shift();
        reading = this.#readAhead();
        if (reading === undefined || !isSpent(budget)) continue;
        this.cursor = { last, next: reading.key };
        return;
      }
    } finally {
      // The failure of a read that nobody has waited for recurs on the next page.
      await Promise.all(this.#readings.map(({ pages }) => whenSettled(pages.return())));
    }
  }

  /** Starts as many reads as the budget is likely to allow, and returns the first; undefined at the end. */
  #readAhead(): Reading | undefined {
    const { budget, select } = this.#query;
    const affordable = Math.ceil(budget.entries / (ENTRIES_PER_LISTED_RECORD + EXPECTED_COUNT));
    while (this.#readings.length < Math.max(1, Math.min(affordable, CONCURRENT_READS_MAX))) {
      const next = this.#keys.next();
      if (next.done === true) break;
      if ((select?.(next.value) ?? null) === null) this.#readings.push(this.#start(next.value));
    }
    return this.#readings[0];
  }

  #start(key: Uint8Array): Reading {
    const { range, after, at, resumeAt = at } = this.#query;
    const pages = new MvccIterator(this.#source, {
      range: { start: key, end: afterRecord(key) },
      after,
      at,
      resumeAt: equalBytes(key, range.start) ? resumeAt : at,
      expectedCount: EXPECTED_COUNT,
    })[Symbol.asyncIterator]();
    const first = pages.next();
    void whenSettled(first);
    return { key, pages, first };
  }
}
