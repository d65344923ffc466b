/**
 * The entries of which a backup consists; docs/operations/backup.md shows their bytes. A key is one entry, or a head
 * followed by its subrecords, so that no entry grows with the size of a collection or a string. Entries name no
 * partition, and all clusters list them in the same order. Expiry times are wall-clock times.
 *
 * In backups and on the wire: append-only.
 */
import { unreachable } from '../../../base/assert.ts';
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import { KahunaError } from '../../../base/errors.ts';
import type { Slot } from '../../../base/ids.ts';
import { COLLECTION_TYPES, type CollectionType } from '../../../values/collections/types.ts';
import { type Namespace, VALUE_TYPES, type Value } from '../../../values/value.ts';
import { readBlob, writeBlob } from '../../../values/blob.ts';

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

export type Head = { readonly database: number; readonly expiresAtMs: number } & (
  | { readonly kind: 'whole'; readonly value: Value }
  | { readonly kind: 'string' }
  | { readonly kind: 'collection'; readonly type: CollectionType; readonly state: string }
);

export type Subrecord =
  | { readonly kind: 'piece'; readonly bytes: Uint8Array }
  | { readonly kind: 'element'; readonly name: string; readonly value: string; readonly fieldExpiresAtMs: number };

export type Content = Head | Subrecord;

const KINDS = { whole: 1, string: 2, collection: 3, piece: 4, element: 5 } as const;

export function compareNames(a: EntryName, b: EntryName): number {
  return a.slot - b.slot || a.namespace - b.namespace || compareTexts(a.key, b.key) || compareTexts(a.subkey, b.subkey);
}

function compareTexts(a: string, b: string): number {
  return a === b ? 0 : a < b ? -1 : 1;
}

export function writeEntry(writer: ByteWriter, { slot, namespace, key, subkey, body }: Entry): void {
  writer.u16(slot);
  writer.u8(namespace);
  writer.latin1(key);
  writer.latin1(subkey);
  writer.lengthPrefixed(body);
}

/** The bodies refer to `bytes`. Throws KahunaError. */
export function* entriesIn(bytes: Uint8Array): Generator<Entry, void> {
  const reader = new ByteReader(bytes);
  while (reader.remaining > 0) {
    yield {
      slot: reader.u16(),
      namespace: reader.u8(),
      key: reader.latin1(),
      subkey: reader.latin1(),
      body: reader.lengthPrefixed(),
    };
  }
}

/** The result is valid until `writer` is used again. */
export function encodeContent(content: Content, writer = new ByteWriter()): Uint8Array {
  writer.reset();
  writer.u8(KINDS[content.kind]);
  switch (content.kind) {
    case 'whole':
      writer.u8(content.database);
      writeBlob(writer, content);
      break;
    case 'string':
      writer.u8(content.database);
      writer.u64(content.expiresAtMs);
      break;
    case 'collection':
      writer.u8(content.database);
      writer.u64(content.expiresAtMs);
      writer.u8(VALUE_TYPES[content.type]);
      writer.latin1(content.state);
      break;
    case 'piece':
      writer.bytes(content.bytes);
      break;
    case 'element':
      writer.latin1(content.name);
      writer.latin1(content.value);
      writer.varint(content.fieldExpiresAtMs);
      break;
    default:
      unreachable(content);
  }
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
  const reader = new ByteReader(body);
  const content = readContent(reader);
  reader.expectEnd();
  return content;
}

function readContent(reader: ByteReader): Content {
  const kind = reader.u8();
  switch (kind) {
    case KINDS.whole:
      return { kind: 'whole', database: reader.u8(), ...readBlob(reader) };
    case KINDS.string:
      return { kind: 'string', database: reader.u8(), expiresAtMs: reader.u64() };
    case KINDS.collection:
      return {
        kind: 'collection',
        database: reader.u8(),
        expiresAtMs: reader.u64(),
        type: collectionType(reader.u8()),
        state: reader.latin1(),
      };
    case KINDS.piece:
      return { kind: 'piece', bytes: reader.rest() };
    case KINDS.element:
      return { kind: 'element', name: reader.latin1(), value: reader.latin1(), fieldExpiresAtMs: reader.varint() };
    default:
      throw new KahunaError('VALUE_MALFORMED', `an entry has the unknown kind ${kind}`);
  }
}

function collectionType(number: number): CollectionType {
  const type = COLLECTION_TYPES.find((name) => VALUE_TYPES[name] === number);
  if (type === undefined) throw new KahunaError('VALUE_MALFORMED', `a collection has the unknown type ${number}`);
  return type;
}
