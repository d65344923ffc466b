/**
 * The real store under the data store: LevelDB through `level`. Code that depends on LevelDB's file formats is in
 * storage/data (checkpoint.ts, wal-scanner.ts, manifest.ts).
 *
 * Problem. classic-level bundles LevelDB 1.20, which lacks the fix for google/leveldb#320. A compaction that starts
 * while an older snapshot is registered keeps several entries of one key, and may write them to two tables. A later
 * compaction can move only the table with the newer entry down. Then point reads return the older value, and a deleted
 * key comes back. classic-level registers a snapshot for each iterator, asynchronous read and `clear`, too.
 *
 * Invariant. No write is in flight while a snapshot is registered.
 *
 * - A snapshot is registered only within `openPinnedIterator` (leveldb/database.ts), which is synchronous and releases
 *   it before it returns. The iterator keeps its view, because it pins the memtables and tables that it reads.
 * - That function is called only while no write is in flight (leveldb/write-gate.ts). Only this thread starts writes.
 * - Apart from it, the adapter uses only calls that register nothing: `getSync`, on this thread and others,
 *   batches, `compactRange`, `getProperty` and `approximateSize`.
 *
 * Safety. A compaction keeps an overwritten entry only if the oldest registered snapshot is older than the entry that
 * overwrote it. By the invariant, a registered snapshot always has the newest sequence number. So each compaction
 * writes at most one entry of a key, however the threads are scheduled, and no key is split over two tables.
 *
 * Databases that earlier releases wrote may have such keys already; leveldb/repair.ts removes them at the first start.
 * test/node/leveldb.test.ts provokes the fault in the library, and pins the behaviour that this argument relies on.
 */
import { setTimeout } from 'node:timers/promises';
import { assert } from '../../base/assert.ts';
import { codeOf, KahunaError, messageOf } from '../../base/errors.ts';
import { loadHashes } from '../../base/hashes.ts';
import type { Logger } from '../../base/log.ts';
import type { Disk, Platform, ProcessControl } from '../../base/platform.ts';
import type { SettingValues } from '../../config/settings.ts';
import { isDataDamage, unreadableKey, unreadableStore } from '../../storage/data/damage.ts';
import {
  type KeyValueStore,
  type StoreBatch,
  type StoreIterator,
  type StoreIteratorOptions,
  type StoreRange,
  type StoreSnapshot,
  writeBatch,
} from '../../storage/data/key-value-store.ts';
import type { Checkpoints } from '../../storage/data/wal/wal-holes.ts';
import { checkWriteAhead } from '../../storage/data/wal/wal-scanner.ts';
import { WHOLE_STORE } from '../../storage/space/compactor.ts';
import { storeFilesMax } from '../descriptors.ts';
import { lowerCompactionPriority, threadsBeforeFirstDatabase } from '../leveldb/compaction-priority.ts';
import { type ChainedBatch, createDatabase, type Database } from '../leveldb/database.ts';
import { FileListing } from '../leveldb/file-listing.ts';
import { HeldFiles } from '../leveldb/held-files.ts';
import { KeyFilter } from '../leveldb/key-filter.ts';
import { LevelZero } from '../leveldb/level-zero.ts';
import { readQueue } from '../leveldb/read-queue.ts';
import { ReaderThreads } from '../leveldb/reader-threads.ts';
import { inspect, repairOnce } from '../leveldb/repair.ts';
import { TABLE_PADDING } from '../leveldb/table-padding.ts';
import { LevelIterator, LevelSnapshot } from '../leveldb/views.ts';
import { WriteBehind } from '../leveldb/write-behind.ts';
import { WriteGate } from '../leveldb/write-gate.ts';
import type { StoreRequest } from '../open-stores.ts';

export interface PlatformStoreOptions {
  readonly directory: string;
  readonly disk: Disk;
  readonly process: ProcessControl;
  readonly log: Logger;
  /**
   * By group, the index up to which the data is durable according to the log; later entries can be replayed. Default:
   * nothing.
   */
  readonly checkpoints?: Checkpoints;
  /** Size of the cache for uncompressed blocks of tables. */
  readonly cacheBytes?: number;
  /** Size at which a write-ahead file and its memtable are replaced; memory use is up to twice that. */
  readonly writeBufferBytes?: number;
  /** Returns the disk space that removed files may keep for a moment. Default: 0. */
  readonly spareBytes?: () => number;
  /** The program of the reader threads. Without it, all point reads block. */
  readonly readerScript?: URL | undefined;
}

const CACHE_BYTES = 64 * 1024 * 1024;
const WRITE_BUFFER_BYTES = 16 * 1024 * 1024;
/** A reader thread takes about this much memory, so a node with a small cache gets fewer. */
const READER_BYTES = 8 * 1024 * 1024;
const READERS_MAX = 4;
/** The size of the key filter, as a share of the cache. */
const FILTER_SHARE = 1 / 2;
const KEYS_PER_DELETION = 2_000;
/** Each record costs the server's thread two buffers, so long pages would delay locks (bench: compat/bench/latency). */
const COUNT_PACE = { keys: 50, pauseMs: 2 };

/** The `openStore` of a node on the real disk, with the sizes of its settings. */
export function storeOpener(
  { disk, process }: Pick<Platform, 'disk' | 'process'>,
  values: Pick<SettingValues, 'data-cache-size'>,
  log: Logger,
  readerScript?: URL,
): (request: StoreRequest) => ReturnType<typeof openPlatformStore> {
  const cacheBytes = values['data-cache-size'];
  return (request) => openPlatformStore({ ...request, disk, process, log, cacheBytes, readerScript });
}

/**
 * Checks the write-ahead files, opens the database, creating it if absent, and repairs it if an earlier release has
 * written it. Ends the process with `dataDamaged` if a step finds damage; rejects with KahunaError 'DATA_OPEN_FAILED'
 * otherwise (in use by another process, no space, no permission). Both results go to `openDataStore`.
 */
export async function openPlatformStore(
  options: PlatformStoreOptions,
): Promise<{ readonly store: KeyValueStore; readonly isTailTorn: boolean }> {
  const { directory, disk, process, log, cacheBytes = CACHE_BYTES, writeBufferBytes = WRITE_BUFFER_BYTES } = options;
  await disk.makeDirectory(directory);
  await loadHashes();
  const { isTailTorn } = await checkWriteAhead(options);
  const inspection = await inspect(directory);
  const database = createDatabase(directory, {
    cacheSize: cacheBytes,
    writeBufferSize: writeBufferBytes,
    multithreading: options.readerScript !== undefined,
  });
  const store = new LevelStore(database, { ...options, cacheBytes, writeBufferBytes });
  try {
    const threads = threadsBeforeFirstDatabase();
    await database.open();
    await repairOnce(inspection, { database, store, log });
    if (threads !== null) await lowerCompactionPriority(database, threads, log);
    await store.adaptToSize();
  } catch (error) {
    await store.close();
    const cause = (error instanceof Error ? error.cause : undefined) ?? error;
    const said = `the data store in ${directory} cannot be opened: ${messageOf(cause)}`;
    if (codeOf(cause) === 'LEVEL_CORRUPTION' || isDataDamage(error)) {
      process.fatal('dataDamaged', `${said}; rebuild this replica from its peers`, error);
    }
    throw new KahunaError('DATA_OPEN_FAILED', said, error);
  }
  return { store, isTailTorn };
}

/** A batch has completed, and has added its keys to this filter. */
type Written = (bytes: number, filter: KeyFilter | null) => void;

type SizedOptions = PlatformStoreOptions & { readonly cacheBytes: number; readonly writeBufferBytes: number };

class LevelStore implements KeyValueStore {
  readonly tablePadding = TABLE_PADDING;
  readonly #database: Database;
  readonly #gate = new WriteGate();
  readonly #writeBehind = new WriteBehind(() => this.#syncWriteAhead());
  readonly #options: SizedOptions;
  readonly #levelZero: LevelZero;
  readonly #heldFiles: HeldFiles;
  #readers: ReaderThreads | null = null;
  #listing: FileListing | null = null;
  #filter: KeyFilter | null = null;
  #isClosing = false;

  constructor(database: Database, options: SizedOptions) {
    this.#options = options;
    this.#database = database;
    this.#levelZero = new LevelZero(database, options.writeBufferBytes);
    this.#heldFiles = new HeldFiles(options.directory, storeFilesMax('heldFiles'), options.spareBytes ?? (() => 0));
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    if (!this.mayHave(key)) return undefined;
    try {
      return this.#database.getSync(key);
    } catch (error) {
      throw unreadableKey(key, error);
    }
  }

  prefetch(keys: readonly Uint8Array[]): Promise<void> {
    return this.#readers?.prefetch(keys) ?? Promise.resolve();
  }

  mayHave(key: Uint8Array): boolean {
    return this.#filter?.mayHave(key) ?? true;
  }

  get hasSlowReads(): boolean {
    return this.#readers?.isReady === true;
  }

  /** While all tables fit into the cache, reads are short and cause few compactions. */
  async adaptToSize(): Promise<void> {
    const { readerScript: script, directory, log, cacheBytes } = this.#options;
    if (script === undefined || (await this.approximateSize(WHOLE_STORE)) <= cacheBytes || this.#isClosing) return;
    const threadCountMax = Math.min(READERS_MAX, Math.ceil(cacheBytes / READER_BYTES));
    this.#readers ??= new ReaderThreads({ script, directory, log, threadCountMax });
    void this.#files().look();
    if (this.#filter?.needsRebuild !== false) this.#filter = new KeyFilter(this, cacheBytes * FILTER_SHARE);
  }

  /** A small store that is hardly written needs no listing. */
  #files(): FileListing {
    return (this.#listing ??= new FileListing(this.#options.directory, (names) => this.#heldFiles.update(names)));
  }

  async #syncWriteAhead(): Promise<void> {
    const { disk, directory, process } = this.#options;
    const files = this.#files();
    if (files.writeAheadNames.length === 0) await files.look();
    try {
      for (const name of files.writeAheadNames) await disk.syncFile(`${directory}/${name}`);
    } catch (error) {
      // The kernel reports a failed write only once, so the next checkpoint would not learn of it.
      process.fatal('dataWrite', `a sync of the data store failed: ${messageOf(error)}`, error);
    }
  }

  get writeRateMax(): number {
    return this.#isClosing ? Number.POSITIVE_INFINITY : this.#levelZero.writeRateMax;
  }

  batch(): StoreBatch {
    return new LevelBatch(this.#database, this.#gate, this.#filter, this.#written);
  }

  readonly #written: Written = (bytes, filter) => {
    if (filter !== this.#filter) this.#filter?.scan();
    this.#writeBehind.written(bytes);
    if (!this.#isClosing && this.#levelZero.written(bytes)) void this.adaptToSize();
  };

  snapshot(range: StoreRange, concurrency = 1): StoreSnapshot {
    return new LevelSnapshot(this.#database, this.#gate, range, concurrency);
  }

  iterator(options: StoreIteratorOptions): StoreIterator {
    return new LevelIterator(this.#database, this.#gate, options);
  }

  /** The library's own `clear` would write while its snapshot is registered. */
  async clear(range: StoreRange): Promise<void> {
    const iterator = this.iterator({ ...range, keysOnly: true });
    try {
      for (;;) {
        const entries = await iterator.nextv(KEYS_PER_DELETION);
        if (entries.length === 0) return;
        const batch = this.batch();
        for (const [key] of entries) batch.delete(key);
        await writeBatch(batch);
      }
    } finally {
      await iterator.close();
    }
  }

  async compactRange(range: StoreRange): Promise<void> {
    await this.#levelZero.compactRange(range.start, range.end);
    if (!this.#isClosing) await this.#listing?.look();
  }

  approximateSize(range: StoreRange): Promise<number> {
    return this.#database.approximateSize(range.start, range.end);
  }

  /** LevelDB's own estimate omits the memtables, which hold all the data of a young database. */
  async countBytes(range: StoreRange, bytesMax: number): Promise<number> {
    const iterator = this.iterator(range);
    let bytes = 0;
    try {
      while (bytes < bytesMax && !this.#isClosing) {
        const entries = await iterator.nextv(COUNT_PACE.keys);
        if (entries.length === 0) break;
        for (const [key, value] of entries) bytes += key.length + value.length;
        await setTimeout(COUNT_PACE.pauseMs);
      }
    } catch (error) {
      // A size is only an estimate. Damage is reported by the scrub, or by the request that needs the record.
      if (!isDataDamage(error) && !this.#isClosing) throw error;
    } finally {
      if (!this.#isClosing) await iterator.close();
    }
    return Math.min(bytes, bytesMax);
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    await this.#filter?.close();
    await readQueue.started();
    await this.#gate.drained();
    await this.#writeBehind.settled();
    await this.#readers?.close();
    await this.#listing?.close();
    await this.#heldFiles.close();
    await this.#database.close();
  }
}

/** Hot path (bench: compat/bench, pipelined SET). */
class LevelBatch implements StoreBatch {
  readonly #database: Database;
  readonly #gate: WriteGate;
  readonly #filter: KeyFilter | null;
  readonly #written: Written;
  #opened: ChainedBatch | null = null;
  #bytes = 0;
  #isWritten = false;

  constructor(database: Database, gate: WriteGate, filter: KeyFilter | null, written: Written) {
    this.#filter = filter;
    this.#written = written;
    this.#database = database;
    this.#gate = gate;
  }

  /** The library keeps each batch until it is closed, and callers may drop one that has stayed empty. */
  #batch(): ChainedBatch {
    assert(!this.#isWritten, 'a batch is used after its write');
    return (this.#opened ??= this.#database.batch());
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#bytes += key.length + value.length;
    this.#filter?.add(key);
    this.#batch().put(key, value);
  }

  delete(key: Uint8Array): void {
    this.#filter?.noteDeletion();
    this.#bytes += key.length;
    this.#batch().del(key);
  }

  write(done: (error: Error | null) => void): void {
    const end = (error: Error | null): void => {
      this.#written(this.#bytes, this.#filter);
      this.#gate.written();
      done(error);
    };
    const batch = this.#batch();
    this.#isWritten = true;
    this.#gate.write(() => {
      batch.write().then(
        () => end(null),
        (error: unknown) => end(writeError(error)),
      );
    });
  }
}

function writeError(error: unknown): Error {
  if (codeOf(error) === 'LEVEL_CORRUPTION') return unreadableStore(error);
  return error instanceof Error ? error : new Error(String(error));
}
