/**
 * Iterators and snapshots that register no snapshot in LevelDB; platform-store.ts says why they must not.
 *
 * An iterator is a pinned iterator of LevelDB (database.ts). A snapshot costs nothing until the next write: until then,
 * the database itself is the snapshot. Before that write starts, the snapshot opens pinned iterators over its whole
 * range, its cursors, and from then on all its reads share them. A cursor serves one read at a time, and a read takes
 * some iterations of the event loop. No cursor can be opened later, so the caller says how many it needs.
 *
 * A cursor is positioned by `seek`, which classic-level runs on the calling thread, and which skips deleted keys
 * that have not been compacted yet. So a reader that needs only one range should use an iterator of its own.
 */
import { assert } from '../../base/assert.ts';
import { compareBytes, equalBytes } from '../../base/bytes.ts';
import { unreadableKey, unreadableRange } from '../../storage/data/damage.ts';
import {
  READ_BYTES_MAX,
  type SnapshotIteratorOptions,
  type StoreEntry,
  type StoreIterator,
  type StoreIteratorOptions,
  type StoreRange,
  type StoreSnapshot,
} from '../../storage/data/key-value-store.ts';
import { type Database, type DatabaseIterator, openPinnedIterator } from './database.ts';
import { readQueue } from './read-queue.ts';
import type { WriteGate } from './write-gate.ts';

const EMPTY = new Uint8Array(0);
/**
 * The library keeps an iterator's last chunk until its finalizer runs, so a full garbage collection would have to free
 * the chunks of all closed iterators at once. A chunk of this many entries is worth a further read, which frees it on
 * another thread (bench: compat/bench/latency). At the end of the range, the library ignores that read.
 */
export const LARGE_CHUNK_COUNT = 128;

export class LevelIterator implements StoreIterator {
  readonly #iterator: Promise<DatabaseIterator>;
  readonly #options: StoreIteratorOptions;
  #lastRead: Promise<readonly StoreEntry[]> | null = null;

  constructor(database: Database, gate: WriteGate, options: StoreIteratorOptions) {
    const { start, end, keysOnly = false, isReverse = false } = options;
    // The caller may reuse its buffers before the gate opens.
    const range = { gte: Buffer.from(start), lt: Buffer.from(end) };
    const pinned = { ...range, values: !keysOnly, reverse: isReverse, highWaterMarkBytes: READ_BYTES_MAX };
    this.#iterator = gate.whenIdle(() => openPinnedIterator(database, pinned));
    this.#options = options;
  }

  async nextv(countMax: number): Promise<readonly StoreEntry[]> {
    try {
      const reading = this.#iterator.then((iterator) => readQueue.run(countMax, () => iterator.nextv(countMax)));
      this.#lastRead = reading;
      const entries = await reading;
      return this.#options.keysOnly === true ? entries.map(withoutValue) : entries;
    } catch (error) {
      throw unreadableRange(this.#options, error);
    }
  }

  async close(): Promise<void> {
    // A read that still waits in the queue would fail.
    const [last] = await Promise.allSettled([this.#lastRead]);
    const chunk = last.status === 'fulfilled' ? last.value : null;
    const iterator = await this.#iterator;
    if ((chunk?.length ?? 0) >= LARGE_CHUNK_COUNT) await Promise.allSettled([this.nextv(1)]);
    await iterator.close();
  }
}

export class LevelSnapshot implements StoreSnapshot {
  readonly #database: Database;
  readonly #gate: WriteGate;
  readonly #range: StoreRange;
  readonly #cancelCursors: () => void;
  /** Empty until a write follows the snapshot. */
  #cursors: readonly Cursor[] = [];
  #isClosed = false;

  constructor(database: Database, gate: WriteGate, range: StoreRange, concurrency: number) {
    assert(concurrency > 0, 'a snapshot serves at least one read at a time');
    this.#database = database;
    this.#gate = gate;
    this.#range = range;
    this.#cancelCursors = gate.beforeNextWrite(() => {
      this.#cursors = Array.from({ length: concurrency }, () => new Cursor(database, range));
    });
  }

  get seeks(): boolean {
    return this.#cursors.length > 0;
  }

  async get(wanted: Uint8Array): Promise<Uint8Array | undefined> {
    this.#assertCovers({ start: wanted, end: wanted });
    const key = Buffer.from(wanted);
    try {
      return await (this.#leastUsedCursor()?.get(key) ?? this.#gate.whenIdle(() => this.#database.getSync(key)));
    } catch (error) {
      throw unreadableKey(key, error);
    }
  }

  iterator(options: SnapshotIteratorOptions): StoreIterator {
    this.#assertCovers(options);
    return this.#leastUsedCursor()?.iterator(options) ?? new LevelIterator(this.#database, this.#gate, options);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cancelCursors();
    for (const cursor of this.#cursors) cursor.release();
  }

  #leastUsedCursor(): Cursor | undefined {
    let least = this.#cursors[0];
    for (const cursor of this.#cursors) if (least !== undefined && cursor.userCount < least.userCount) least = cursor;
    return least;
  }

  #assertCovers({ start, end }: StoreRange): void {
    assert(!this.#isClosed, 'a closed snapshot cannot be read');
    const isCovered = compareBytes(start, this.#range.start) >= 0 && compareBytes(end, this.#range.end) <= 0;
    assert(isCovered, 'a read outside the range of its snapshot');
  }
}

/** The progress of one iterator that reads through a cursor. */
interface Reader {
  readonly options: SnapshotIteratorOptions;
  /** The key that was returned last; null before the first. */
  lastKey: Uint8Array | null;
  isAtEnd: boolean;
}

/** One pinned iterator that serves the reads of a snapshot, one after the other. */
class Cursor {
  readonly #iterator: DatabaseIterator;
  readonly #end: Uint8Array;
  /** The snapshot, its open iterators, and its point reads in progress. */
  #userCount = 1;
  /** The reader for which the iterator is positioned, just after that reader's last key. */
  #positionedFor: Reader | null = null;
  #lastRead: Promise<unknown> = Promise.resolve();

  constructor(database: Database, { start, end }: StoreRange) {
    // The end is included, so that `#checkStatus` can seek to it.
    this.#iterator = openPinnedIterator(database, { gte: start, lte: end, highWaterMarkBytes: READ_BYTES_MAX });
    this.#end = end;
  }

  get userCount(): number {
    return this.#userCount;
  }

  get(key: Uint8Array): Promise<Uint8Array | undefined> {
    this.#userCount++;
    const reading = this.#enqueue(async () => {
      this.#seek(key);
      const [entry] = await this.#iterator.nextv(1);
      await this.#checkStatus();
      return entry !== undefined && equalBytes(entry[0], key) ? entry[1] : undefined;
    });
    return reading.finally(() => this.release());
  }

  iterator({ start, end, keysOnly }: SnapshotIteratorOptions): StoreIterator {
    const options = { start: Buffer.from(start), end: Buffer.from(end), keysOnly: keysOnly === true };
    const reader: Reader = { options, lastKey: null, isAtEnd: false };
    let isClosed = false;
    this.#userCount++;
    return {
      nextv: (countMax) =>
        this.#enqueue(() => readQueue.run(countMax, () => this.#read(reader, countMax))).catch((error: unknown) => {
          throw unreadableRange(options, error);
        }),
      close: () => {
        if (!isClosed) this.release();
        isClosed = true;
        return Promise.resolve();
      },
    };
  }

  release(): void {
    if (--this.#userCount === 0) void this.#enqueue(() => this.#iterator.close());
  }

  async #read(reader: Reader, countMax: number): Promise<readonly StoreEntry[]> {
    const { end, keysOnly } = reader.options;
    if (reader.isAtEnd) return [];
    if (this.#positionedFor !== reader) await this.#resume(reader);
    const entries: StoreEntry[] = [];
    // The cursor always reads values, so a chunk of keys may take several reads.
    for (let bytes = 0; entries.length < countMax && bytes <= READ_BYTES_MAX;) {
      const read = await this.#iterator.nextv(countMax - entries.length);
      const inRange = read.filter(([key]) => compareBytes(key, end) < 0);
      for (const entry of keysOnly === true ? inRange.map(withoutValue) : inRange) {
        entries.push(entry);
        bytes += entry[0].length + entry[1].length;
      }
      if (read.length > 0 && inRange.length === read.length) continue;
      await this.#checkStatus();
      reader.isAtEnd = true;
      break;
    }
    reader.lastKey = entries.at(-1)?.[0] ?? null;
    return entries;
  }

  async #resume(reader: Reader): Promise<void> {
    // The last key exists, so this seek skips no deleted keys.
    this.#seek(reader.lastKey ?? reader.options.start);
    if (reader.lastKey !== null) await this.#iterator.nextv(1);
    this.#positionedFor = reader;
  }

  /**
   * LevelDB skips a block or table that it cannot read, and classic-level reports that only at the end of the range.
   */
  async #checkStatus(): Promise<void> {
    this.#seek(this.#end);
    while ((await this.#iterator.nextv(2)).length > 0);
  }

  #seek(key: Uint8Array): void {
    this.#positionedFor = null;
    this.#iterator.seek(key);
  }

  #enqueue<T>(read: () => Promise<T>): Promise<T> {
    const result = this.#lastRead.then(read, read);
    this.#lastRead = result;
    return result;
  }
}

function withoutValue([key]: StoreEntry): StoreEntry {
  return [key, EMPTY];
}
