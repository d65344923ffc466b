/**
 * Keeps LevelDB from rewriting the records of a snapshot at every level (bench: compat/bench/growth).
 *
 * Problem. LevelDB moves a table down without rewriting it if it overlaps no table of the next level. A snapshot fills
 * an empty range in ascending order, so its tables would qualify. But LevelDB ends a table only when it is full. Sooner
 * or later one holds the last installed records together with keys behind the empty range, such as the indexes. All
 * later tables overlap that one, and each compaction with it leaves another such table.
 *
 * Idea. A value that fills a table ends it. A compaction whose last installed record is such a value starts a new table
 * for the keys behind the range, and the following tables move freely again.
 */
import { createHash } from 'node:crypto';
import type { TablePadding } from '../../storage/data/key-value-store.ts';
import { TABLE_BYTES } from '../../storage/space/sizes.ts';

export const TABLE_PADDING: TablePadding = {
  // That adds 3 % to the uncompressed records. Twice as much padding gains nothing more.
  intervalBytes: 32 * TABLE_BYTES,
  // The output of a hash function cannot be compressed.
  createValue: () => createHash('shake128', { outputLength: TABLE_BYTES }).digest(),
};
