/**
 * How indexes are stored (stored-index.ts explains the parts). Values are sealed like the store's other own records
 * (metadata.ts), and numbers in keys are big-endian.
 *
 *     0x90 0x00 index run (u48) number (u32)   a block of a run: sorted entries
 *     0x90 0x01 index run (u48)                the description of a run
 *     0x90 0x02 index piece (u48)              a piece of the journal: unsorted entries
 *     0x90 0x03 index                          the stored key before which all records are indexed
 *
 * An entry is
 *
 *     length     u32, little-endian, of the sort key
 *     timestamp  u56, little-endian
 *     kind       u8: 0 adds the sort key, and 1 is a deletion, which cancels earlier entries
 *     sort key   see bounds.ts
 */
import { getU32, putU32, putU64 } from '../../../base/bytes.ts';
import type { Timestamp } from '../../../base/ids.ts';
import * as s from '../../../base/schema.ts';
import { prefixRange } from '../keys.ts';
import type { RecordChange, RecordRange } from '../types.ts';
import { getPosition, POSITION_BYTES, putPosition, SLOT_BYTES } from './bounds.ts';
import type { IndexDefinition, IndexEntry } from './types.ts';

/** The first data format with indexes. An earlier build would change records without their entries. */
export const INDEXES_FORMAT = 7;

const INDEX_PREFIX = 0x90;
const PARTS = { block: 0, run: 1, piece: 2, progress: 3 } as const;
type Part = keyof typeof PARTS;
const ID_AT = 3;
const ID_BYTES = 6;

export const INDEX_RANGE: RecordRange = prefixRange(Buffer.of(INDEX_PREFIX));

export const STORED_RUN = s.struct({
  /** The blocks before this one held only obsolete entries, and are deleted. */
  firstBlock: s.varint,
  blockCount: s.varint,
  entryCount: s.varint,
  deletionCount: s.varint,
  timestampMax: s.varint,
});
export type StoredRun = s.Infer<typeof STORED_RUN>;

export function partRange(part: Part, index: number): RecordRange {
  return prefixRange(Buffer.of(INDEX_PREFIX, PARTS[part], index));
}

export function progressKey(index: number): Uint8Array {
  return partRange('progress', index).start;
}

/** For the part 'block', the start of all blocks of the run. */
export function partKey(part: Part, index: number, id: number): Buffer {
  const key = Buffer.allocUnsafe(ID_AT + ID_BYTES);
  key[0] = INDEX_PREFIX;
  key[1] = PARTS[part];
  key[2] = index;
  key.writeUIntBE(id, ID_AT, ID_BYTES);
  return key;
}

export function blockKey(index: number, run: number, block: number): Uint8Array {
  const key = Buffer.concat([partKey('block', index, run)], ID_AT + ID_BYTES + 4);
  key.writeUInt32BE(block, ID_AT + ID_BYTES);
  return key;
}

export function isBlockKey(key: Uint8Array): boolean {
  return key[0] === INDEX_PREFIX && key[1] === PARTS.block;
}

/** The number of the run or piece in a key. */
export function idOfKey(key: Uint8Array): number {
  return Buffer.concat([key], ID_AT + ID_BYTES).readUIntBE(ID_AT, ID_BYTES);
}

// ---------------------------------------------------------------------------------------------------------------
// Entries. An entry is given by a buffer and its offset there. Hot path: once for each new key, and in each merge.

/** Bytes before the sort key. */
export const HEAD_BYTES = 12;
const KIND_AT = 11;
const DELETION = 1;
const TWO_32 = 0x1_0000_0000;

export function entryEnd(bytes: Uint8Array, at: number): number {
  return at + HEAD_BYTES + getU32(bytes, at);
}

export function timestampAt(bytes: Uint8Array, at: number): Timestamp {
  return getU32(bytes, at + 4) + (getU32(bytes, at + 8) & 0x00ff_ffff) * TWO_32;
}

export function isDeletionAt(bytes: Uint8Array, at: number): boolean {
  return bytes[at + KIND_AT] === DELETION;
}

export function slotAt(bytes: Uint8Array, at: number): number {
  const end = entryEnd(bytes, at);
  return ((bytes[end - 2] ?? 0) << 8) | (bytes[end - 1] ?? 0);
}

/** A copy. */
export function sortKeyAt(bytes: Uint8Array, at: number): Uint8Array {
  return new Uint8Array(bytes.subarray(at + HEAD_BYTES, entryEnd(bytes, at)));
}

export function decodeEntry({ isByKey }: IndexDefinition, bytes: Buffer, at: number): IndexEntry {
  const start = at + HEAD_BYTES + (isByKey ? 0 : POSITION_BYTES);
  const slotStart = entryEnd(bytes, at) - SLOT_BYTES;
  const key = Buffer.allocUnsafe(SLOT_BYTES + slotStart - start);
  key[0] = bytes[slotStart] ?? 0;
  key[1] = bytes[slotStart + 1] ?? 0;
  for (let from = start, to = SLOT_BYTES; from < slotStart; ) key[to++] = bytes[from++] ?? 0;
  return { position: isByKey ? 0 : getPosition(bytes, at + HEAD_BYTES), key, timestamp: timestampAt(bytes, at) };
}

/** Compares the sort keys of two entries. */
export function compareEntries(a: Uint8Array, aAt: number, b: Uint8Array, bAt: number): number {
  const aLength = getU32(a, aAt);
  const bLength = getU32(b, bAt);
  const end = HEAD_BYTES + Math.min(aLength, bLength);
  for (let i = HEAD_BYTES; i < end; i++) {
    const difference = (a[aAt + i] ?? 0) - (b[bAt + i] ?? 0);
    if (difference !== 0) return difference;
  }
  return aLength - bLength;
}

/** An entry at offset 0 with this sort key, for comparisons. */
export function entryOfBound(bound: Uint8Array): Buffer {
  const entry = Buffer.concat([Buffer.alloc(HEAD_BYTES), bound]);
  putU32(entry, 0, bound.length);
  return entry;
}

const FIRST_BYTES = 1024;
/** A writer does not keep more memory than this when it is emptied. */
const KEPT_BYTES_MAX = 256 * 1024;

/** Collects entries. Keys are short, so a loop copies them faster than a native call. */
export class EntryWriter {
  #buffer: Buffer = Buffer.allocUnsafe(FIRST_BYTES);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** `position` is ignored for an index by key. */
  add({ isByKey }: IndexDefinition, { key, sealed, timestamp }: RecordChange, position: number): void {
    const keyBytes = key.length + (isByKey ? 0 : POSITION_BYTES);
    const start = this.#reserve(HEAD_BYTES + keyBytes);
    const buffer = this.#buffer;
    putU32(buffer, start, keyBytes);
    putU64(buffer, start + 4, timestamp);
    if (sealed === null) buffer[start + KIND_AT] = DELETION;
    let at = start + HEAD_BYTES;
    if (!isByKey) {
      putPosition(buffer, at, position);
      at += POSITION_BYTES;
    }
    for (let i = SLOT_BYTES; i < key.length; i++) buffer[at++] = key[i] ?? 0;
    buffer[at] = key[0] ?? 0;
    buffer[at + 1] = key[1] ?? 0;
  }

  copy(bytes: Uint8Array, at: number): void {
    const end = entryEnd(bytes, at);
    let to = this.#reserve(end - at);
    const buffer = this.#buffer;
    for (let from = at; from < end; ) buffer[to++] = bytes[from++] ?? 0;
  }

  /** Empties the writer. The result is valid until the next entry is added. */
  take(): Buffer {
    const entries = this.#buffer.subarray(0, this.#length);
    this.#length = 0;
    if (this.#buffer.length > KEPT_BYTES_MAX) this.#buffer = Buffer.allocUnsafe(FIRST_BYTES);
    return entries;
  }

  #reserve(bytes: number): number {
    const start = this.#length;
    this.#length += bytes;
    if (this.#length > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(Math.max(this.#length, 2 * this.#buffer.length));
      this.#buffer.copy(larger, 0, 0, start);
      this.#buffer = larger;
    }
    return start;
  }
}
