/**
 * The stored form of a sequence of index entries. Hot path (bench: compat/bench, SET of new keys): each stored byte is
 * checksummed and compressed again in every compaction of LevelDB, and makes the next compaction come sooner. So an
 * entry omits what it shares with the entry before it, which is about two thirds of a sorted one.
 *
 *     size       u32, little-endian, of all entries in memory (format.ts)
 *
 * and then, for each entry,
 *
 *     flags      u8: bits 0 to 2 count the bytes of `timestamp`, and bit 3 marks a deletion. Bits 4 and 5 count the
 *                bytes before the slot that are those of the entry before, which covers the end of a name and its kind.
 *     length     u8, of the sort key; 255: it follows as u32, little-endian
 *     shared     u8, the number of bytes at the start of the sort key that are those of the entry before
 *     timestamp  its lowest bytes, little-endian; the others are those of the entry before, or 0
 *     rest       the other bytes of the sort key
 */
import { ELEMENTS_PER_STEP, type InSteps } from '../../../base/in-steps.ts';
import { SLOT_BYTES } from './bounds.ts';
import { entryEnd, HEAD_BYTES, isDeletionAt, TIMESTAMP_AT, TIMESTAMP_BYTES, viewOf, WORD_BYTES } from './format.ts';

const TIMESTAMP_BITS = 0b111;
const DELETION_SHIFT = 3;
const ENDING_SHIFT = 4;
const ENDING_BYTES_MAX = 3;
const LONG = 255;
const SHARED_BYTES_MAX = 255;
/** A packed entry is at most this much longer than one in memory. */
const GROWTH_BYTES_MAX = 2;
const FIRST_BYTES = 1024;
/** Precedes the first entry. */
const NO_ENTRY = new DataView(new ArrayBuffer(HEAD_BYTES));

export class Packer {
  /** The size of the entries in memory. */
  size = 0;
  #bytes = new Uint8Array(FIRST_BYTES);
  #view = viewOf(this.#bytes);
  #capacity = FIRST_BYTES;
  #length = WORD_BYTES;
  #lastView: DataView = NO_ENTRY;
  #lastAt = 0;

  /** The entry must stay valid until the next one is added. */
  add(source: DataView, at: number): void {
    const length = source.getInt32(at, true);
    this.#reserve(HEAD_BYTES + length + GROWTH_BYTES_MAX);
    const view = this.#view;
    const last = this.#lastView;
    const lastAt = this.#lastAt;
    const lastLength = last.getInt32(lastAt, true);
    const keyAt = at + HEAD_BYTES;
    const lastKeyAt = lastAt + HEAD_BYTES;
    const comparable = Math.min(length, lastLength) - SLOT_BYTES;
    const slotAt = keyAt + length - SLOT_BYTES;
    const lastSlotAt = lastKeyAt + lastLength - SLOT_BYTES;

    const sharedMax = Math.min(comparable, SHARED_BYTES_MAX);
    let shared = 0;
    while (shared + WORD_BYTES <= sharedMax && source.getInt32(keyAt + shared) === last.getInt32(lastKeyAt + shared))
      shared += WORD_BYTES;
    while (shared < sharedMax && source.getUint8(keyAt + shared) === last.getUint8(lastKeyAt + shared)) shared++;
    const endingMax = Math.min(comparable - shared, ENDING_BYTES_MAX);
    let ending = 0;
    while (ending < endingMax && source.getUint8(slotAt - ending - 1) === last.getUint8(lastSlotAt - ending - 1))
      ending++;
    const timestampBytes = differingBytes(source, at + TIMESTAMP_AT, last, lastAt + TIMESTAMP_AT);

    let to = this.#length;
    view.setUint8(
      to++,
      timestampBytes | (Number(isDeletionAt(source, at)) << DELETION_SHIFT) | (ending << ENDING_SHIFT),
    );
    view.setUint8(to++, Math.min(length, LONG));
    if (length >= LONG) {
      view.setInt32(to, length, true);
      to += WORD_BYTES;
    }
    view.setUint8(to++, shared);
    // The bytes that are not needed are overwritten next.
    view.setInt32(to, source.getInt32(at + TIMESTAMP_AT, true), true);
    view.setInt32(to + WORD_BYTES, source.getInt32(at + TIMESTAMP_AT + WORD_BYTES, true), true);
    to += timestampBytes;
    const restBytes = length - SLOT_BYTES - shared - ending;
    copyBytes(source, keyAt + shared, view, to, restBytes);
    view.setUint16(to + restBytes, source.getUint16(slotAt));
    this.#length = to + restBytes + SLOT_BYTES;
    this.size += HEAD_BYTES + length;
    this.#lastView = source;
    this.#lastAt = at;
  }

  /** Empties the packer. The result is valid until the next entry is added. */
  take(): Uint8Array {
    this.#view.setUint32(0, this.size, true);
    const packed = this.#bytes.subarray(0, this.#length);
    this.size = 0;
    this.#length = WORD_BYTES;
    this.#lastView = NO_ENTRY;
    this.#lastAt = 0;
    return packed;
  }

  #reserve(bytes: number): void {
    if (this.#length + bytes <= this.#capacity) return;
    this.#capacity = Math.max(this.#length + bytes, 2 * this.#capacity);
    const larger = new Uint8Array(this.#capacity);
    larger.set(this.#bytes);
    this.#bytes = larger;
    this.#view = viewOf(larger);
  }
}

export function* pack(entries: Uint8Array): InSteps<Uint8Array> {
  const packer = new Packer();
  const view = viewOf(entries);
  for (let at = 0, count = 1; at < entries.length; at = entryEnd(view, at), count++) {
    packer.add(view, at);
    if (count % ELEMENTS_PER_STEP === 0) yield;
  }
  return packer.take();
}

/** The size in memory of the first entry. */
export function firstSizeIn(packed: Uint8Array): number {
  const source = viewOf(packed);
  const length = source.getUint8(WORD_BYTES + 1);
  return HEAD_BYTES + (length === LONG ? source.getInt32(WORD_BYTES + 2, true) : length);
}

/** Stops at `size`, which must be the end of an entry. The caller has verified the checksum of `packed`. */
export function unpack(packed: Uint8Array, size = viewOf(packed).getUint32(0, true)): Uint8Array {
  const source = viewOf(packed);
  const entries = new Uint8Array(size);
  const view = viewOf(entries);
  // The first entry refers to itself while it has only zeros.
  for (let from = WORD_BYTES, at = 0, lastAt = 0; at < size; lastAt = at, at = entryEnd(view, at)) {
    const flags = source.getUint8(from++);
    let length = source.getUint8(from++);
    if (length === LONG) {
      length = source.getInt32(from, true);
      from += WORD_BYTES;
    }
    const shared = source.getUint8(from++);
    const timestampBytes = flags & TIMESTAMP_BITS;
    const ending = flags >>> ENDING_SHIFT;
    const restBytes = length - SLOT_BYTES - shared - ending;
    const endingAt = at + HEAD_BYTES + shared + restBytes;
    copyBytes(view, lastAt, view, at, HEAD_BYTES + shared);
    view.setInt32(at, length, true);
    copyBytes(source, from, view, at + TIMESTAMP_AT, timestampBytes);
    view.setUint8(at + TIMESTAMP_AT + TIMESTAMP_BYTES, (flags >>> DELETION_SHIFT) & 1);
    from += timestampBytes;
    copyBytes(source, from, view, at + HEAD_BYTES + shared, restBytes);
    copyBytes(view, at - SLOT_BYTES - ending, view, endingAt, ending);
    view.setUint16(endingAt + ending, source.getUint16(from + restBytes));
    from += restBytes + SLOT_BYTES;
  }
  return entries;
}

/** The number of the lowest bytes of two timestamps that include all in which they differ. */
function differingBytes(a: DataView, aAt: number, b: DataView, bAt: number): number {
  const high = (a.getInt32(aAt + WORD_BYTES, true) ^ b.getInt32(bAt + WORD_BYTES, true)) & 0x00ff_ffff;
  if (high !== 0) return 2 * WORD_BYTES - (Math.clz32(high) >>> 3);
  return WORD_BYTES - (Math.clz32(a.getInt32(aAt, true) ^ b.getInt32(bAt, true)) >>> 3);
}

/** For a few bytes, a loop is faster than a native call. */
function copyBytes(source: DataView, from: number, target: DataView, to: number, count: number): void {
  let i = 0;
  for (; i + WORD_BYTES <= count; i += WORD_BYTES) target.setInt32(to + i, source.getInt32(from + i, true), true);
  for (; i < count; i++) target.setUint8(to + i, source.getUint8(from + i));
}
