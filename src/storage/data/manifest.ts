/**
 * Reads the key ranges of LevelDB's tables from its manifest.
 *
 * A manifest has the framing of a write-ahead file (wal-scanner.ts). Each record is an edit of the list of tables
 * (db/version_edit.cc): a series of fields, each with a varint tag. A table's smallest and largest key are internal
 * keys, which end with eight bytes for the sequence number and the kind of the entry.
 */
import { compareBytes, equalBytes } from '../../base/bytes.ts';
import * as s from '../../base/schema.ts';
import { batchesFrom } from './wal/wal-records.ts';

const INTERNAL_SUFFIX_BYTES = 8;

/** All tags are below 128, so each has one byte. */
const EDIT = s.repeated(
  s.union('kind', {
    comparator: [1, { name: s.bytes }],
    logNumber: [2, { number: s.varint }],
    nextFileNumber: [3, { number: s.varint }],
    lastSequence: [4, { number: s.varint }],
    compactPointer: [5, { level: s.varint, key: s.bytes }],
    deletedTable: [6, { level: s.varint, number: s.varint }],
    newTable: [7, { level: s.varint, number: s.varint, size: s.varint, smallest: s.bytes, largest: s.bytes }],
    previousLogNumber: [9, { number: s.varint }],
  }),
);

export interface Table {
  readonly level: number;
  readonly smallest: Uint8Array;
  readonly largest: Uint8Array;
}

/** The tables that exist after the last edit. Throws KahunaError 'BYTES_MALFORMED'. */
export function tablesOf(manifest: Uint8Array): readonly Table[] {
  const tables = new Map<string, Table>();
  for (const edit of batchesFrom(manifest, 0)) {
    for (const field of s.decode(EDIT, edit)) {
      if (field.kind === 'deletedTable') tables.delete(`${field.level} ${field.number}`);
      if (field.kind !== 'newTable') continue;
      const { level, number, smallest, largest } = field;
      tables.set(`${level} ${number}`, { level, smallest: userKey(smallest), largest: userKey(largest) });
    }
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

function userKey(internal: Uint8Array): Uint8Array {
  return internal.subarray(0, -INTERNAL_SUFFIX_BYTES);
}
