/** LevelDB as the package `level` offers it, with the parts that its declarations leave out. */
import { type ChainedBatch as ChainedBatchOf, Level } from 'level';
import { assert } from '../../base/assert.ts';
import { TABLE_BYTES } from '../../storage/space/sizes.ts';
import { storeFilesMax } from '../descriptors.ts';

const ENCODING = { keyEncoding: 'view', valueEncoding: 'view' } as const;
/** A compaction makes a system call for each block. At the default of 4 KiB, these take half of its CPU time. */
const BLOCK_BYTES = 16 * 1024;
/** LevelDB maps this many tables into memory. Each further one that it keeps open takes a descriptor. */
const MAPPED_TABLES = 1_000;
/**
 * The index and the filter of an open table take 8 KB of memory with records of 1 KB, and 32 KB with short ones.
 * A read takes three times as long if most tables must be opened first (bench: compat/bench/growth).
 */
const OPEN_TABLE_BYTES = 16 * 1024;

/**
 * `level` declares only functions that browsers have too; under Node.js its class is that of classic-level, which can
 * compact.
 */
export type Database = Level<Uint8Array, Uint8Array> & {
  compactRange(start: Uint8Array, end: Uint8Array): Promise<void>;
  approximateSize(start: Uint8Array, end: Uint8Array): Promise<number>;
  getProperty(name: string): string;
};

export type ChainedBatch = ChainedBatchOf<Database, Uint8Array, Uint8Array>;

export type DatabaseIterator = ReturnType<typeof openPinnedIterator>;

export interface PinnedOptions {
  readonly gte: Uint8Array;
  readonly lt?: Uint8Array;
  readonly lte?: Uint8Array;
  /** If false, the caller must ignore the values. */
  readonly values?: boolean;
  readonly reverse?: boolean;
  readonly highWaterMarkBytes: number;
}

interface DatabaseOptions {
  readonly cacheSize: number;
  readonly writeBufferSize: number;
  readonly multithreading?: boolean;
}

export function createDatabase(directory: string, options: DatabaseOptions): Database {
  const unmappedTables = Math.min(Math.floor(options.cacheSize / OPEN_TABLE_BYTES), storeFilesMax('openTables'));
  const database = new Level<Uint8Array, Uint8Array>(directory, {
    ...ENCODING,
    compression: true,
    blockSize: BLOCK_BYTES,
    maxFileSize: TABLE_BYTES,
    maxOpenFiles: MAPPED_TABLES + unmappedTables,
    ...options,
  });
  assert(canCompact(database), 'level is not classic-level');
  return database;
}

/**
 * An iterator over the present state that leaves no snapshot registered. It keeps its view anyway, because it
 * holds references to the memtables and tables of this instant, and has copied the sequence number. Call it only while
 * no write is in flight (platform-store.ts says why).
 */
export function openPinnedIterator(database: Database, options: PinnedOptions) {
  // Without an explicit snapshot, classic-level would register one of its own until the iterator is closed.
  const snapshot = database.snapshot();
  try {
    // classic-level converts even the values that it has not read, and an empty string costs less than a buffer.
    const valueEncoding = options.values === false ? 'utf8' : ENCODING.valueEncoding;
    return database.iterator<Uint8Array, Uint8Array>({ ...ENCODING, valueEncoding, ...options, snapshot });
  } finally {
    // The release is synchronous, so the promise cannot fail any more.
    void snapshot.close();
    // abstract-level counts the reads of a snapshot, and would refuse those of a closed one.
    Object.assign(snapshot, { ref: doNothing, unref: doNothing });
  }
}

function canCompact(database: Level<Uint8Array, Uint8Array>): database is Database {
  return 'compactRange' in database;
}

function doNothing(): void {
  // The iterator does not need its snapshot any more.
}
