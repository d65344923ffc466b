/**
 * The layout of the pieces of the change index (change-index.ts). A piece lists changes of one span of PIECE_SPAN
 * timestamps, so a reader of an interval can stop at the end of a span.
 *
 *     key    0x84 | greatest timestamp, u64 | first slot, u16 | last slot, u16 | digest, 16 bytes     (big-endian)
 *     value  for each change: timestamp within the span, varint | length, varint | record key
 *
 * The digest is the beginning of a SHA-256 over the rest of the key and the value. It reveals damage, and it keeps one
 * piece from overwriting a different one, although a replay may divide the same changes in another way.
 *
 * These pieces are not those of the secondary indexes (indexes/), which order the newest records by name or by expiry,
 * and so need sorting, merging and checks against the records. Changes arrive in nearly the order in which they are
 * read, and become obsolete in that order too. So a piece is written once, never merged, and deleted whole.
 */
import { createHash } from 'node:crypto';
import { ByteReader, ByteWriter, equalBytes } from '../../base/bytes.ts';
import type { Slot, Timestamp } from '../../base/ids.ts';
import type { StoreBatch, StoreEntry, StoreRange } from './key-value-store.ts';
import { slotOfRecord } from './keys.ts';
import { CHANGE_PIECE_PREFIX } from './metadata.ts';
import type { ChangeQuery, RecordChange } from './types.ts';

/** About a second. */
export const PIECE_SPAN = 2 ** 22;
/** A piece ends with the change that takes it beyond this size. */
const PIECE_BYTES = 32 * 1024;
const HEADER_BYTES = 13;
const DIGEST_BYTES = 16;

export type ListedChange = Pick<RecordChange, 'key' | 'timestamp'>;

interface OpenPiece {
  readonly value: ByteWriter;
  timestampMax: Timestamp;
  first: Slot;
  last: Slot;
}

/** Returns the least timestamp under which it has stored a piece. */
export function putPieces(batch: StoreBatch, changes: readonly ListedChange[]): Timestamp {
  const bySpan = new Map<number, OpenPiece>();
  let oldest = Number.POSITIVE_INFINITY;
  const put = (piece: OpenPiece): void => {
    batch.put(keyOf(piece), piece.value.finish());
    oldest = Math.min(oldest, piece.timestampMax);
  };
  for (const { key, timestamp } of changes) {
    const span = Math.floor(timestamp / PIECE_SPAN);
    const slot = slotOfRecord(key);
    let piece = bySpan.get(span);
    if (piece === undefined) {
      piece = { value: new ByteWriter(), timestampMax: timestamp, first: slot, last: slot };
      bySpan.set(span, piece);
    }
    piece.value.varint(timestamp - span * PIECE_SPAN);
    piece.value.lengthPrefixed(key);
    if (timestamp > piece.timestampMax) piece.timestampMax = timestamp;
    if (slot < piece.first) piece.first = slot;
    if (slot > piece.last) piece.last = slot;
    if (piece.value.length < PIECE_BYTES) continue;
    put(piece);
    bySpan.delete(span);
  }
  for (const piece of bySpan.values()) put(piece);
  return oldest;
}

/** The pieces whose greatest timestamp is at least `start` and below `end`. */
export function pieceRange(start: Timestamp, end: Timestamp): StoreRange {
  return { start: beginKey(start).finish(), end: beginKey(Math.min(end, Number.MAX_SAFE_INTEGER)).finish() };
}

/** The greatest timestamp in a piece; 0 if its key is damaged. */
export function timestampOfPiece(key: Uint8Array): Timestamp {
  return key.length === HEADER_BYTES + DIGEST_BYTES ? new ByteReader(key, 1).u64be() : 0;
}

/** Passes the changes that the query asks for to its `visit`. False if the piece is damaged. */
export function visitPiece([key, value]: StoreEntry, { after, upTo, slots, visit }: ChangeQuery): boolean {
  // This comes first, because the damage may be in the slots.
  if (!equalBytes(key.subarray(HEADER_BYTES), digestOf(key.subarray(0, HEADER_BYTES), value))) return false;
  const header = new ByteReader(key, 1);
  const [timestampMax, first, last] = [header.u64be(), header.u16be(), header.u16be()];
  if (first > slots.last || last < slots.first) return true;
  const spanStart = timestampMax - (timestampMax % PIECE_SPAN);
  for (const reader = new ByteReader(value); reader.remaining > 0;) {
    const timestamp = spanStart + reader.varint();
    const recordKey = reader.lengthPrefixed();
    const slot = slotOfRecord(recordKey);
    if (timestamp > after && timestamp <= upTo && slot >= slots.first && slot <= slots.last) visit(recordKey);
  }
  return true;
}

function keyOf({ value, timestampMax, first, last }: OpenPiece): Uint8Array {
  const key = beginKey(timestampMax);
  key.u16be(first);
  key.u16be(last);
  key.bytes(digestOf(key.finish(), value.finish()));
  return key.finish();
}

function beginKey(timestamp: Timestamp): ByteWriter {
  const key = new ByteWriter(HEADER_BYTES + DIGEST_BYTES);
  key.u8(CHANGE_PIECE_PREFIX);
  key.u64be(timestamp);
  return key;
}

function digestOf(header: Uint8Array, value: Uint8Array): Uint8Array {
  return createHash('sha256').update(header).update(value).digest().subarray(0, DIGEST_BYTES);
}
