/**
 * A descriptor tells the rest of the server all that it needs to know about a value type. Storage, transactions,
 * backups and the memory limit reach a value only through its descriptor; value.ts lists them.
 */
import type { ByteReader } from '../base/bytes.ts';
import { KahunaError } from '../base/errors.ts';
import { SLOT_COUNT } from '../base/ids.ts';
import { ID_BYTES, ID_SLOT_BYTES, namesSlot, slotOfId } from '../base/subrecord-ids.ts';

/**
 * The flags of a key record that belong to its type. `subrecords`: its elements or pages have records under an id.
 * `idSlots`: its ids end in the slot of their records (base/subrecord-ids.ts).
 */
export const RECORD_FLAGS = { subrecords: 4, fieldTtls: 8, storedOrder: 16, idSlots: 128 } as const;

export interface TypeDescriptor<Name extends string, V> {
  /** The `type` of its values, and the reply of TYPE. */
  readonly name: Name;
  /** Stored in key records and backups. Never change or reuse a number. */
  readonly number: number;
  /** The RECORD_FLAGS that its records may have. */
  readonly allowedFlags: number;
  flags?(value: V): number;
  /** The number of bytes that `write` will write. */
  size(value: V): number;
  /** Writes the body of the key record, and returns the offset after it. */
  write(target: Uint8Array, offset: number, value: V): number;
  /** Reads the body of a record without pages. Copies what it keeps, and throws for bytes that `write` cannot write. */
  read(reader: ByteReader, flags: number): V;
  /** For a type whose values may outgrow the key record. */
  readonly paging?: Paging<V, object>;
  /** Estimated from the object layouts of V8 (64 bits, as in builds of Node.js). */
  memoryBytes(value: V): number;
  /** The value without what is specific to its key, as it is sent to another node. */
  detached?(value: V): V;
  /** The value with each partition time at which something in it expires converted, for a backup or from one. */
  withExpiries?(value: V, convert: (ms: number) => number): V;
  /**
   * The value after it has skipped `count` numbers, which may have been given out since a backup. Fencing tokens reach
   * at least `tokenFloor`.
   */
  advanced?(value: V, count: number, tokenFloor: number): V;
}

/** Pages are immutable and compared by reference, so a change writes only the page records that it affects. */
export interface Paging<V, Page> {
  /** The number of the first page; the others follow without a gap. */
  firstPage(value: V): number;
  pages(value: V): readonly Page[];
  encodePage(page: Page): Uint8Array;
  /** Like `read`, for a record with pages. */
  readHeader(reader: ByteReader, flags: number): PagedHeader<V>;
  /** As `withExpiries` of the descriptor, for the record of one page. An archive takes pages one by one. */
  pageWithExpiries?(index: number, payload: Uint8Array, convert: (ms: number) => number): Uint8Array;
}

/** The part of a paged value that is stored in the key record. */
export interface PagedHeader<V> {
  /** The id under which the pages are stored; empty if they are stored under the key. */
  readonly id: string;
  readonly firstPage: number;
  readonly pageCount: number;
  assemble(): Assembly<V>;
  /** The value without its pages, if the type can load them on demand. */
  unread?(): V;
}

/** Puts a value together. `add` gets each page record in order, and then `value` is called. */
export interface Assembly<V> {
  add(payload: Uint8Array): void;
  value(): V;
}

export const WORD_BYTES = 8;

/** The memory of a string with one byte per character: a header of two words, and the characters in whole words. */
export function stringBytes(text: string): number {
  return (2 + Math.ceil(text.length / WORD_BYTES)) * WORD_BYTES;
}

/** The flags of a record whose subrecords are stored under this id. */
export function idFlags(id: string): number {
  return RECORD_FLAGS.subrecords | (namesSlot(id) ? RECORD_FLAGS.idSlots : 0);
}

export function readId(reader: ByteReader, flags: number): string {
  const id = String.fromCharCode(
    ...reader.bytes(ID_BYTES + ((flags & RECORD_FLAGS.idSlots) === 0 ? 0 : ID_SLOT_BYTES)),
  );
  if (slotOfId(id, 0) >= SLOT_COUNT) throw malformed(`an id names the slot ${slotOfId(id, 0)}`);
  return id;
}

/** Reads to the end; turns errors of the reader into 'VALUE_MALFORMED'. */
export function readAll<T>(reader: ByteReader, read: (reader: ByteReader) => T): T {
  try {
    const result = read(reader);
    reader.expectEnd();
    return result;
  } catch (error) {
    if (error instanceof KahunaError && error.code === 'BYTES_MALFORMED') throw malformed(error.message, error);
    throw error;
  }
}

export function malformed(what: string, cause?: unknown): KahunaError<'VALUE_MALFORMED'> {
  return new KahunaError('VALUE_MALFORMED', what, cause);
}
