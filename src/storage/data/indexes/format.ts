/**
 * How indexes are stored (stored-index.ts explains the parts). Values are sealed like the store's other own records
 * (metadata.ts), and numbers in keys are big-endian.
 *
 *     0x90 0x00 index run (u48) number (u32)   a block of a run: sorted entries
 *     0x90 0x01 index run (u48)                the description of a run
 *     0x90 0x02 index piece (u48)              a piece of the journal: unsorted entries
 *     0x90 0x03 index                          the stored key before which all records are indexed
 *
 * Blocks and pieces are packed (packing.ts). In memory, an entry is
 *
 *     length     u32, little-endian, of the sort key
 *     timestamp  u56, little-endian
 *     kind       u8: 0 adds the sort key, and 1 is a deletion, which cancels earlier entries
 *     sort key   see bounds.ts
 */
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
// Entries. An entry is given by a view and its offset there. Hot path: once for each new key, and in each merge. A
// DataView reads four bytes at once, which takes less than half the time of a loop over bytes.

/** Bytes before the sort key. */
export const HEAD_BYTES = 12;
export const WORD_BYTES = 4;
export const TIMESTAMP_AT = 4;
export const TIMESTAMP_BYTES = 7;
const KIND_AT = TIMESTAMP_AT + TIMESTAMP_BYTES;
const DELETION = 1;
const TWO_32 = 0x1_0000_0000;

export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Not a copy. */
export function bytesOf(view: DataView): Buffer {
  return Buffer.from(view.buffer, view.byteOffset, view.byteLength);
}

export function entryEnd(view: DataView, at: number): number {
  return at + HEAD_BYTES + view.getInt32(at, true);
}

export function timestampAt(view: DataView, at: number): Timestamp {
  return view.getUint32(at + 4, true) + (view.getInt32(at + 8, true) & 0x00ff_ffff) * TWO_32;
}

export function isDeletionAt(view: DataView, at: number): boolean {
  return view.getUint8(at + KIND_AT) === DELETION;
}

export function slotAt(view: DataView, at: number): number {
  return view.getUint16(entryEnd(view, at) - SLOT_BYTES);
}

/** A copy. */
export function sortKeyAt(view: DataView, at: number): Uint8Array {
  return new Uint8Array(bytesOf(view).subarray(at + HEAD_BYTES, entryEnd(view, at)));
}

export function decodeEntry({ isByKey }: IndexDefinition, view: DataView, at: number): IndexEntry {
  const start = at + HEAD_BYTES + (isByKey ? 0 : POSITION_BYTES);
  const slotStart = entryEnd(view, at) - SLOT_BYTES;
  const key = Buffer.allocUnsafe(SLOT_BYTES + slotStart - start);
  key[0] = view.getUint8(slotStart);
  key[1] = view.getUint8(slotStart + 1);
  for (let from = start, to = SLOT_BYTES; from < slotStart;) key[to++] = view.getUint8(from++);
  const position = isByKey ? 0 : getPosition(bytesOf(view), at + HEAD_BYTES);
  return { position, key, timestamp: timestampAt(view, at) };
}

/** Compares the sort keys of two entries. */
export function compareEntries(a: DataView, aAt: number, b: DataView, bAt: number): number {
  const aLength = a.getInt32(aAt, true);
  const bLength = b.getInt32(bAt, true);
  const end = HEAD_BYTES + (aLength < bLength ? aLength : bLength);
  let i = HEAD_BYTES;
  for (; i + WORD_BYTES <= end; i += WORD_BYTES) {
    const aWord = a.getUint32(aAt + i);
    const bWord = b.getUint32(bAt + i);
    if (aWord !== bWord) return aWord < bWord ? -1 : 1;
  }
  for (; i < end; i++) {
    const difference = a.getUint8(aAt + i) - b.getUint8(bAt + i);
    if (difference !== 0) return difference;
  }
  return aLength - bLength;
}

/** An entry at offset 0 with this sort key, for comparisons. It has memory of its own. */
export function entryOfBound(bound: Uint8Array): DataView {
  const bytes = new Uint8Array(HEAD_BYTES + bound.length);
  bytes.set(bound, HEAD_BYTES);
  const view = viewOf(bytes);
  view.setInt32(0, bound.length, true);
  return view;
}

const FIRST_BYTES = 1024;
const KEPT_BYTES_MAX = 256 * 1024;

/** Collects entries. They are short, so a loop copies them faster than a native call. */
export class EntryWriter {
  #buffer: Buffer = Buffer.allocUnsafe(FIRST_BYTES);
  #view = viewOf(this.#buffer);
  #length = 0;
  readonly #keptBytesMax: number;

  /** The writer does not keep more memory than `keptBytesMax` for entries that it has given up. */
  constructor(keptBytesMax = KEPT_BYTES_MAX) {
    this.#keptBytesMax = keptBytesMax;
  }

  get length(): number {
    return this.#length;
  }

  /** Valid until entries are taken or dropped. */
  entriesFrom(start: number): Buffer {
    return this.#buffer.subarray(start, this.#length);
  }

  /** `position` is ignored for an index by key. */
  add({ isByKey }: IndexDefinition, { key, sealed, timestamp }: RecordChange, position: number): void {
    const keyBytes = key.length + (isByKey ? 0 : POSITION_BYTES);
    const start = this.#reserve(HEAD_BYTES + keyBytes);
    const buffer = this.#buffer;
    const view = this.#view;
    view.setInt32(start, keyBytes, true);
    view.setUint32(start + 4, timestamp >>> 0, true);
    view.setUint32(start + 8, Math.floor(timestamp / TWO_32), true);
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

  copy(source: DataView, at: number): void {
    const length = entryEnd(source, at) - at;
    const to = this.#reserve(length);
    const view = this.#view;
    const last = length - WORD_BYTES;
    for (let i = 0; i < last; i += WORD_BYTES) view.setInt32(to + i, source.getInt32(at + i, true), true);
    // The last word may overlap the one before it.
    view.setInt32(to + last, source.getInt32(at + last, true), true);
  }

  append(entries: Uint8Array): void {
    const start = this.#reserve(entries.length);
    this.#buffer.set(entries, start);
  }

  /** Removes the entries before an offset. */
  dropUpTo(offset: number): void {
    this.append(this.take().subarray(offset));
  }

  /** Empties the writer. The result is valid until the next entry is added. */
  take(): Buffer {
    const entries = this.#buffer.subarray(0, this.#length);
    this.#length = 0;
    if (this.#buffer.length > this.#keptBytesMax) this.#use(Buffer.allocUnsafe(FIRST_BYTES));
    return entries;
  }

  #reserve(bytes: number): number {
    const start = this.#length;
    this.#length += bytes;
    if (this.#length > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(Math.max(this.#length, 2 * this.#buffer.length));
      this.#buffer.copy(larger, 0, 0, start);
      this.#use(larger);
    }
    return start;
  }

  #use(buffer: Buffer): void {
    this.#buffer = buffer;
    this.#view = viewOf(buffer);
  }
}
