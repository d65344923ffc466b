/** A consistent view of the store, whose ranges are read in chunks because each read of the store is asynchronous. */
import { assert } from '../../base/assert.ts';
import type { Timestamp } from '../../base/ids.ts';
import {
  type KeyValueStore,
  readEntries,
  type StoreEntry,
  type StoreIterator,
  type StoreSnapshot,
} from './key-value-store.ts';
import { NODE_PREFIX } from './metadata.ts';
import type { DataSnapshot, IterateOptions, RawRecord, RecordIterator, RecordRange } from './types.ts';

const ALL_RECORDS: RecordRange = { start: Buffer.of(0), end: Buffer.of(NODE_PREFIX) };

export class StoreView implements DataSnapshot {
  readonly historyFloor: Timestamp;
  readonly #store: KeyValueStore;
  readonly #inner: StoreSnapshot;
  /** The owner, and the point reads that wait for a prefetch. */
  #userCount = 1;
  #isReleased = false;

  constructor(store: KeyValueStore, historyFloor: Timestamp, concurrency: number) {
    this.#store = store;
    this.#inner = store.snapshot(ALL_RECORDS, concurrency);
    this.historyFloor = historyFloor;
  }

  get(stored: Uint8Array): Promise<Uint8Array | undefined> {
    assert(!this.#isReleased, 'a released snapshot cannot be read');
    if (!this.#store.hasSlowReads) return this.#inner.get(stored);
    this.#userCount++;
    const prefetching = this.#inner.seeks === true ? this.#prefetchAt(stored) : this.#store.prefetch([stored]);
    return prefetching.then(() => this.#inner.get(stored)).finally(() => this.#leave());
  }

  iterate({ start, end }: RecordRange, { keysOnly = false, isReverse = false }: IterateOptions = {}): RecordIterator {
    assert(!this.#isReleased && !isReverse, 'a snapshot is read forwards, and only until it is released');
    const iterator = this.#inner.iterator({ start, end, keysOnly });
    const mayBlock = this.#store.hasSlowReads && this.#inner.seeks === true;
    return new RangeIterator(mayBlock ? delayed(iterator, this.#prefetchAt(start)) : iterator);
  }

  /** An iterator of the store reads mostly the same blocks as the snapshot's seek, but on another thread. */
  #prefetchAt(start: Uint8Array): Promise<unknown> {
    return Promise.allSettled([readEntries(this.#store, { ...ALL_RECORDS, start, keysOnly: true }, 1)]);
  }

  release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.#leave();
  }

  #leave(): void {
    if (--this.#userCount === 0) this.#inner.close();
  }
}

function delayed(iterator: StoreIterator, until: Promise<unknown>): StoreIterator {
  return {
    nextv: (countMax) => until.then(() => iterator.nextv(countMax)),
    close: () => until.then(() => iterator.close()),
  };
}

export class RangeIterator implements RecordIterator {
  readonly #inner: StoreIterator;
  /** Entries that were read from the store and not returned yet, in reverse order; null at the end. */
  #ready: StoreEntry[] | null = [];

  constructor(inner: StoreIterator) {
    this.#inner = inner;
  }

  async next(countMax: number, bytesMax: number): Promise<readonly RawRecord[]> {
    assert(countMax > 0, 'an empty chunk means the end, so at least one record must be asked for');
    const chunk: RawRecord[] = [];
    for (let bytes = 0; this.#ready !== null && chunk.length < countMax && bytes < bytesMax;) {
      if (this.#ready.length === 0) this.#ready = (await this.#inner.nextv(countMax - chunk.length)).toReversed();
      const entry = this.#ready.pop();
      if (entry === undefined) this.#ready = null;
      else {
        const [key, sealed] = entry;
        chunk.push({ key, sealed });
        bytes += key.length + sealed.length;
      }
    }
    return chunk;
  }

  close(): Promise<void> {
    return this.#inner.close();
  }
}

/** The chunks of an iterator, which is closed however the loop ends. */
export async function* chunksOf(
  iterator: RecordIterator,
  countMax: number,
  bytesMax: number,
): AsyncGenerator<readonly RawRecord[], void> {
  try {
    for (;;) {
      const chunk = await iterator.next(countMax, bytesMax);
      if (chunk.length === 0) return;
      yield chunk;
    }
  } finally {
    await iterator.close();
  }
}
