/**
 * The rate of writes that keeps LevelDB from stalling (bench: compat/bench/growth).
 *
 * LevelDB stops all writes when level 0 has twelve files. It compacts the level that is furthest above its size first,
 * so such a stall lasts until the other levels are in shape, often for ten seconds and more. Meanwhile no entry is
 * applied and no iterator opens. So each further file lowers the rate, and the last ones take minutes to fill.
 */
import type { Database } from './database.ts';

/** LevelDB begins to compact at four files, so it is never idle while writes are slowed down. */
const SLOWED_FROM_FILES = 6;
const FIRST_BYTES_PER_SECOND = 32 * 1024 * 1024;
const SLOWDOWN_PER_FILE = 2.5;

/** It takes LevelDB's mutex. */
export function levelZeroFiles(database: Database): number {
  return Number(database.getProperty('leveldb.num-files-at-level0'));
}

/** In bytes a second. */
export function writeRateFor(fileCount: number): number {
  if (fileCount < SLOWED_FROM_FILES) return Number.POSITIVE_INFINITY;
  return FIRST_BYTES_PER_SECOND / SLOWDOWN_PER_FILE ** (fileCount - SLOWED_FROM_FILES);
}
