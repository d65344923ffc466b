/**
 * The rate of writes that keeps LevelDB from stalling (bench: compat/bench/growth).
 *
 * LevelDB stops all writes when level 0 has twelve files. It compacts the level that is furthest above its size first,
 * so such a stall lasts until the other levels are in shape, often for ten seconds and more. Meanwhile no entry is
 * applied and no iterator opens. So each further file lowers the rate, and the last ones take minutes to fill.
 *
 * A manual compaction empties level 0 again and again, until no new file has arrived meanwhile, and the other levels
 * hardly get a turn. Under steady writes it would never end: level 1 grows, so each pass takes longer than the last.
 * So the files that it has taken keep counting until it ends, and the rate falls until a pass finds no new file.
 */
import type { Database } from './database.ts';

/** LevelDB begins to compact at four files, so it is never idle while writes are slowed down. */
const SLOWED_FROM_FILES = 6;
const STOPPED_AT_FILES = 12;
const FIRST_BYTES_PER_SECOND = 32 * 1024 * 1024;
const SLOWDOWN_PER_FILE = 2.5;

export class LevelZero {
  readonly #database: Database;
  readonly #writeBufferBytes: number;
  #fileCount = 0;
  #manualCount = 0;
  /** The files that level 0 would have if the present manual compaction had taken none. Each write buffer adds one. */
  #uncompactedCount = 0;

  constructor(database: Database, writeBufferBytes: number) {
    this.#database = database;
    this.#writeBufferBytes = writeBufferBytes;
  }

  /** In bytes a second. */
  get writeRateMax(): number {
    // Only writes add files, but compactions also remove them while none come.
    if (Number.isFinite(this.#rate())) this.#countFiles();
    return this.#rate();
  }

  /** Call it after each batch. Returns true if the number of files has changed. */
  written(bytes: number): boolean {
    if (this.#manualCount > 0) this.#uncompactedCount += bytes / this.#writeBufferBytes;
    const before = this.#fileCount;
    this.#countFiles();
    return this.#fileCount !== before;
  }

  async compactRange(start: Uint8Array, end: Uint8Array): Promise<void> {
    if (this.#manualCount++ === 0) this.#uncompactedCount = this.#fileCount;
    try {
      await this.#database.compactRange(start, end);
    } finally {
      // Another one counts anew, so that a series of overlapping compactions cannot keep the rate at its lowest.
      this.#uncompactedCount = --this.#manualCount > 0 ? this.#fileCount : 0;
    }
  }

  #rate(): number {
    return writeRateFor(Math.max(this.#fileCount, Math.floor(this.#uncompactedCount)));
  }

  /** It takes LevelDB's mutex. */
  #countFiles(): void {
    this.#fileCount = Number(this.#database.getProperty('leveldb.num-files-at-level0'));
  }
}

/** In bytes a second. */
function writeRateFor(fileCount: number): number {
  if (fileCount < SLOWED_FROM_FILES) return Number.POSITIVE_INFINITY;
  return FIRST_BYTES_PER_SECOND / SLOWDOWN_PER_FILE ** (Math.min(fileCount, STOPPED_AT_FILES) - SLOWED_FROM_FILES);
}
