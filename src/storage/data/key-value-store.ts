/**
 * The ordered key-value store under the data store. The interface is as narrow as possible and follows abstract-level,
 * so that the real store (LevelDB through `level`, see node/) is a thin adapter and the double is short.
 *
 * Guarantees of LevelDB, and of its double: a batch is atomic, in memory and on disk. A batch that is started after the
 * completion of another takes effect after it. Written data survives the end of the process, but not a crash of the
 * machine (see checkpoint.ts). A snapshot or iterator shows all batches that were complete when it was created, perhaps
 * some that were in progress, and none that was started later. It returns nothing of a batch before that batch has
 * completed, so `getSync` is never behind what a view has returned.
 */
export interface KeyValueStore {
  /** The value, in bytes that belong to the caller; undefined if absent. Throws StoredDamage if it cannot be read. */
  getSync(key: Uint8Array): Uint8Array | undefined;
  /** Brings the keys into a cache without blocking the thread. It never rejects, even if the store is closed. */
  prefetch(keys: readonly Uint8Array[]): Promise<void>;
  /** False only if the key is absent. It never waits for the disk. */
  mayHave(key: Uint8Array): boolean;
  /** True if `getSync` is so likely to wait for the disk that `prefetch` is worth its cost. */
  readonly hasSlowReads: boolean;
  /** The bytes a second that may be written now without a risk of a long stall; usually Infinity. */
  readonly writeRateMax: number;
  /** Absent in a store that has no tables, or no space for it. */
  readonly tablePadding?: TablePadding | undefined;
  batch(): StoreBatch;
  /**
   * A view of a range for several reads. For a single walk over a range, `iterator` is cheaper. At least `concurrency`
   * reads (default: 1) can be in progress at once; further ones may wait for their turn.
   */
  snapshot(range: StoreRange, concurrency?: number): StoreSnapshot;
  iterator(options: StoreIteratorOptions): StoreIterator;
  /**
   * Deletes every key of the range. Not atomic: after a crash a part may remain. Rejects with KahunaError
   * 'DATA_DAMAGED' if the range cannot be read.
   */
  clear(range: StoreRange): Promise<void>;
  /** Rewrites the files under a range, to free the space of deleted keys. */
  compactRange(range: StoreRange): Promise<void>;
  /**
   * Bytes that a range takes in the files, without reading it. The latest writes may be missing, and deleted keys may
   * count.
   */
  approximateSize(range: StoreRange): Promise<number>;
  /**
   * Reads a range, and returns the bytes of its keys and values, up to `bytesMax`. Absent in a store whose
   * `approximateSize` includes the latest writes.
   */
  countBytes?(range: StoreRange, bytesMax: number): Promise<number>;
  /** Call this only after all writes have completed. Closes open iterators and snapshots. */
  close(): Promise<void>;
}

/** The store takes a long run of sorted records faster if this value follows each `intervalBytes` of them. */
export interface TablePadding {
  readonly intervalBytes: number;
  createValue(): Uint8Array;
}

/** Operations are copied when they are added, so the caller may reuse its buffers at once. */
export interface StoreBatch {
  put(key: Uint8Array, value: Uint8Array): void;
  /** `valueBytes`: a hint at the space that the deletion frees, if it is known; 0 if the store does not have the key. */
  delete(key: Uint8Array, valueBytes?: number): void;
  /**
   * Writes all operations atomically, then calls back, never within this call. After an error the outcome is unknown.
   * KahunaError 'DATA_DAMAGED': the store accepts no more writes, because it found damage while rewriting its files.
   */
  write(done: (error: Error | null) => void): void;
}

export interface StoreSnapshot {
  /** True if each of its reads begins with a seek on the calling thread. */
  readonly seeks?: boolean;
  /** As `getSync`. Until a write follows the snapshot, it is the same kind of read: a lookup, without an iterator. */
  get(key: Uint8Array): Promise<Uint8Array | undefined>;
  /** The iterator stays valid when the snapshot is closed. */
  iterator(options: SnapshotIteratorOptions): StoreIterator;
  close(): void;
}

/** Half open: [start, end). */
export interface StoreRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

export interface SnapshotIteratorOptions extends StoreRange {
  /** True: values are returned empty. */
  readonly keysOnly?: boolean;
}

export interface StoreIteratorOptions extends SnapshotIteratorOptions {
  /** From the end of the range to its start. */
  readonly isReverse?: boolean;
}

export interface StoreIterator {
  /**
   * Up to `countMax` further entries, in key order unless the options reverse it. Fewer only at the end, or if their
   * total size exceeds READ_BYTES_MAX. One call at a time. If the range cannot be read, rejects with KahunaError
   * 'DATA_DAMAGED', or with StoredDamage if the range lies within one slot.
   */
  nextv(countMax: number): Promise<readonly StoreEntry[]>;
  close(): Promise<void>;
}

export type StoreEntry = readonly [key: Uint8Array, value: Uint8Array];

/** Total size of entries at which a call of `nextv` stops early. */
export const READ_BYTES_MAX = 128 * 1024;
const ENTRIES_PER_READ = 256;

/** True if no more entries follow those that `nextv(countMax)` returned. False if only another call can tell. */
export function isEndOfRange(entries: readonly StoreEntry[], countMax: number): boolean {
  if (entries.length >= countMax) return false;
  return entries.reduce((bytes, [key, value]) => bytes + key.length + value.length, 0) <= READ_BYTES_MAX;
}

/** The first entries of a range, as `nextv` returns them. */
export async function readEntries(
  store: KeyValueStore,
  options: StoreIteratorOptions,
  countMax: number,
): Promise<readonly StoreEntry[]> {
  const iterator = store.iterator(options);
  return iterator.nextv(countMax).finally(() => iterator.close());
}

/** All entries of a range. */
export async function* entriesIn(store: KeyValueStore, range: StoreRange): AsyncGenerator<StoreEntry, void> {
  const iterator = store.iterator(range);
  try {
    for (;;) {
      const entries = await iterator.nextv(ENTRIES_PER_READ);
      if (entries.length === 0) return;
      yield* entries;
    }
  } finally {
    await iterator.close();
  }
}

/** Writes a batch as a promise, where the cost of a promise per batch does not matter. */
export function writeBatch(batch: StoreBatch): Promise<void> {
  return new Promise((resolve, reject) => {
    batch.write((error) => {
      if (error === null) resolve();
      else reject(error);
    });
  });
}
