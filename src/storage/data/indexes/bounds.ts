/**
 * The sort key of an index entry, and the bounds of queries.
 *
 *     position   u56, big-endian; absent in an index by key
 *     record key without its slot (keys.ts)
 *     slot       u16, big-endian
 */
import type { KeyRange } from '../../../base/key-range.ts';
import { decodeRecordKey, encodeKeyPrefix, prefixRange } from '../keys.ts';
import type { RecordRange } from '../types.ts';

export const POSITION_BYTES = 7;
export const SLOT_BYTES = 2;
const TWO_32 = 0x1_0000_0000;

/** In an index with positions: the bound before all entries at `position`. */
export function boundAt(position: number): Uint8Array {
  const bound = Buffer.allocUnsafe(POSITION_BYTES);
  putPosition(bound, 0, position);
  return bound;
}

/** In an index by key: the entries of the keys that begin with `prefix`. */
export function boundsOfPrefix(namespace: number, prefix: string): RecordRange {
  return prefixRange(encodeKeyPrefix(0, namespace, prefix).subarray(SLOT_BYTES));
}

/** In an index by key: the entries of a range of keys. */
export function boundsOfKeys(namespace: number, { start, end }: KeyRange): RecordRange {
  const before = (name: string): Uint8Array => encodeKeyPrefix(0, namespace, name).subarray(SLOT_BYTES);
  return { start: before(start), end: end === null ? boundsOfPrefix(namespace, '').end : before(end) };
}

/** In an index by key: the user's key in a sort key. */
export function nameInSortKey(sortKey: Uint8Array): string {
  return decodeRecordKey(Buffer.concat([sortKey.subarray(-SLOT_BYTES), sortKey.subarray(0, -SLOT_BYTES)])).key;
}

export function putPosition(target: Buffer, at: number, position: number): void {
  target.writeUIntBE(Math.floor(position / TWO_32), at, 3);
  target.writeUInt32BE(position % TWO_32, at + 3);
}

export function getPosition(source: Buffer, at: number): number {
  return source.readUIntBE(at, 3) * TWO_32 + source.readUInt32BE(at + 3);
}
