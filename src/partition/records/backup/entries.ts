/**
 * The entries of which a backup consists; docs/internals/backup-format.md shows their bytes. A key is one entry, or a
 * head followed by its subrecords, so that no entry grows with the size of a collection or a string. Entries name no
 * partition, and all clusters list them in the same order. Expiry times are wall-clock times.
 *
 * In backups and on the wire: append-only.
 */
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import type { Slot } from '../../../base/ids.ts';
import * as s from '../../../base/schema.ts';
import { COLLECTION_TYPES } from '../../../values/collections/types.ts';
import { type Namespace, VALUE_TYPES } from '../../../values/value.ts';
import { BLOB } from '../../../values/blob.ts';

export interface EntryName {
  readonly slot: Slot;
  /** As stored: after SWAPDB it is not the number of the database. */
  readonly namespace: Namespace;
  readonly key: string;
  /** Empty for the head of a key. */
  readonly subkey: string;
}

export interface Entry extends EntryName {
  /** Encoded Content. Empty in an incremental backup: the entry of its base is gone. */
  readonly body: Uint8Array;
}

const ENTRY: s.Schema<Entry> = s.struct({
  slot: s.slot,
  namespace: s.u8,
  key: s.latin1,
  subkey: s.latin1,
  body: s.bytes,
});

const COLLECTION_TYPE = s.map(
  s.u8,
  (number) => COLLECTION_TYPES.find((name) => VALUE_TYPES[name] === number) ?? s.refuse(`there is no type ${number}`),
  (type) => VALUE_TYPES[type],
);

const CONTENT = s.refusing(
  'VALUE_MALFORMED',
  'an entry',
  s.union('kind', {
    whole: [1, s.merge(s.struct({ database: s.u8 }), BLOB)],
    string: [2, { database: s.u8, expiresAtMs: s.u64 }],
    collection: [3, { database: s.u8, expiresAtMs: s.u64, type: COLLECTION_TYPE, state: s.latin1 }],
    piece: [4, { bytes: s.rest }],
    element: [5, { name: s.latin1, value: s.latin1, fieldExpiresAtMs: s.varint }],
    stringWithLockHint: [6, { database: s.u8, expiresAtMs: s.u64 }],
  }),
);
export type Content = s.Infer<typeof CONTENT>;
export type Head = Extract<Content, { readonly database: number }>;
export type Subrecord = Exclude<Content, Head>;

export function compareNames(a: EntryName, b: EntryName): number {
  return a.slot - b.slot || a.namespace - b.namespace || compareTexts(a.key, b.key) || compareTexts(a.subkey, b.subkey);
}

function compareTexts(a: string, b: string): number {
  return a === b ? 0 : a < b ? -1 : 1;
}

export function writeEntry(writer: ByteWriter, entry: Entry): void {
  ENTRY.write(writer, entry);
}

/** The bodies refer to `bytes`. Throws KahunaError. */
export function* entriesIn(bytes: Uint8Array): Generator<Entry, void> {
  const reader = new ByteReader(bytes);
  while (reader.remaining > 0) yield ENTRY.read(reader);
}

/** The result is valid until `writer` is used again. */
export function encodeContent(content: Content, writer = new ByteWriter()): Uint8Array {
  writer.reset();
  CONTENT.write(writer, content);
  return writer.finish();
}

/** A copy of an encoded head, for another database. */
export function withDatabase(head: Uint8Array, database: number): Uint8Array {
  const copy = Buffer.from(head);
  copy[1] = database;
  return copy;
}

/** Throws KahunaError. */
export function decodeContent(body: Uint8Array): Content {
  return s.decode(CONTENT, body);
}
