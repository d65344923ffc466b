/**
 * Estimates the memory that a resident key counts for against `maxmemory`. A page shared by several keys counts for
 * each of them, so the estimate errs on the high side.
 */
import { LargeCollection } from './collections/large.ts';
import { stringBytes } from './descriptor.ts';
import { Lock } from './locks/lock.ts';
import { LOCK_HEADER_BYTES } from './locks/lock-text.ts';
import { PagedString } from './string.ts';
import { missingBytes } from './string-descriptor.ts';
import { descriptorOf, type Value } from './value.ts';

/** The object of a key, its boxed numbers and its bucket (about 190), and the free heap that the collector needs. */
const OBJECT_KEY_BYTES = 320;
/** The header of a packed key's record, its bucket, and its share of partly filled pages. */
export const PACKED_KEY_BYTES = 72;
/** The times in that record, and the node in the expiry heap without the name. */
const PACKED_EXPIRY_BYTES = 56;
/** Longest name and string together that a leader packs (partition/evaluate/cache/packed-keys.ts). */
export const PACKED_BYTES_MAX = 2_016;

/** `key` and short strings have one character per byte. */
export function isPackable(key: string, value: Value | undefined): value is string | Lock {
  return key.length + packedBytes(value) <= PACKED_BYTES_MAX;
}

/** True if the value has a packed form, which may be too long. */
export function hasPackedForm(value: Value | undefined): boolean {
  return packedBytes(value) !== Number.POSITIVE_INFINITY;
}

/** Infinity for a value that has no packed form. */
function packedBytes(value: Value | undefined): number {
  if (typeof value === 'string') return value.length;
  return value instanceof Lock && value.isFree ? LOCK_HEADER_BYTES + value.keyClient.length : Number.POSITIVE_INFINITY;
}

/** Estimated bytes of a resident key. Its value is undefined if it is known to be absent. */
export function residentBytes(key: string, value: Value | undefined, expiresAtMs: number): number {
  if (!isPackable(key, value)) return OBJECT_KEY_BYTES + stringBytes(key) + valueBytes(value ?? '');
  const expiryBytes = expiresAtMs === 0 ? 0 : PACKED_EXPIRY_BYTES + stringBytes(key);
  return PACKED_KEY_BYTES + key.length + packedBytes(value) + expiryBytes;
}

/** Estimated bytes of the value alone. */
export function valueBytes(value: Value): number {
  return typeof value === 'string' ? stringBytes(value) : descriptorOf(value).memoryBytes(value);
}

/** Estimated bytes that the value would take in addition if it were fully loaded. */
export function unloadedBytes(value: Value): number {
  if (value instanceof PagedString) return missingBytes(value);
  return value instanceof LargeCollection ? value.fullyLoadedBytes - value.memoryBytes : 0;
}
