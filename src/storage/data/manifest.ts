/**
 * Reads the key ranges of LevelDB's tables from its manifest.
 *
 * A manifest has the framing of a write-ahead file (wal-scanner.ts). Each record is an edit of the list of tables
 * (db/version_edit.cc): a series of fields, each with a varint tag. A table's smallest and largest key are internal
 * keys, which end with eight bytes for the sequence number and the kind of the entry.
 */
import { ByteReader, compareBytes, equalBytes } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import { batchesFrom } from './wal-records.ts';

const TAGS = {
  comparator: 1,
  logNumber: 2,
  nextFileNumber: 3,
  lastSequence: 4,
  compactPointer: 5,
  deletedTable: 6,
  newTable: 7,
  previousLogNumber: 9,
} as const;
const INTERNAL_SUFFIX_BYTES = 8;

export interface Table {
  readonly level: number;
  readonly smallest: Uint8Array;
  readonly largest: Uint8Array;
}

/** The tables that exist after the last edit. Throws KahunaError 'BYTES_MALFORMED'. */
export function tablesOf(manifest: Uint8Array): readonly Table[] {
  const tables = new Map<string, Table>();
  for (const edit of batchesFrom(manifest, 0)) {
    const reader = new ByteReader(edit);
    while (reader.remaining > 0) readField(reader, tables);
  }
  return [...tables.values()];
}

/** The keys whose entries are spread over two tables of one level. The tables of level 0 may overlap by design. */
export function splitKeysOf(tables: readonly Table[]): readonly Uint8Array[] {
  const sorted = tables
    .filter(({ level }) => level > 0)
    .sort((a, b) => a.level - b.level || compareBytes(a.smallest, b.smallest) || compareBytes(a.largest, b.largest));
  return sorted.flatMap(({ level, largest }, i) => {
    const next = sorted[i + 1];
    return next?.level === level && equalBytes(largest, next.smallest) ? [largest] : [];
  });
}

function readField(reader: ByteReader, tables: Map<string, Table>): void {
  const tag = reader.varint();
  switch (tag) {
    case TAGS.comparator:
      reader.lengthPrefixed();
      return;
    case TAGS.logNumber:
    case TAGS.nextFileNumber:
    case TAGS.lastSequence:
    case TAGS.previousLogNumber:
      reader.varint();
      return;
    case TAGS.compactPointer:
      reader.varint();
      reader.lengthPrefixed();
      return;
    case TAGS.deletedTable:
      tables.delete(`${reader.varint()} ${reader.varint()}`);
      return;
    case TAGS.newTable: {
      const [level, number] = [reader.varint(), reader.varint()];
      // The size of the file.
      reader.varint();
      tables.set(`${level} ${number}`, { level, smallest: readKey(reader), largest: readKey(reader) });
      return;
    }
    default:
      throw new KahunaError('BYTES_MALFORMED', `the manifest has a field with the unknown tag ${tag}`);
  }
}

function readKey(reader: ByteReader): Uint8Array {
  return reader.lengthPrefixed().subarray(0, -INTERNAL_SUFFIX_BYTES);
}
