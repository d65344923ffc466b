/**
 * The bytes that a key counts for against `max-data-size`. They follow from the key's record alone, so they are the same
 * whether or not its elements or pages are in memory.
 */
import { LargeCollection } from './collections/large.ts';
import { PackedCollection } from './collections/packed.ts';
import { PagedString } from './string.ts';
import type { Value } from './value.ts';

/** About what the stored record of a key takes besides its name and value, and the same for an element. */
const KEY_BYTES = 48;
const ELEMENT_BYTES = 32;

export function storedSize(key: string, value: Value): number {
  return KEY_BYTES + key.length + contentBytes(value);
}

function contentBytes(value: Value): number {
  if (typeof value === 'string') return value.length;
  if (value instanceof PackedCollection) return value.body.length;
  if (value instanceof LargeCollection) return value.bytes + value.count * ELEMENT_BYTES;
  return value instanceof PagedString ? value.byteLength : 0;
}
