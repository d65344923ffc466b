/**
 * Estimates the memory that a resident key counts for against `maxmemory`. A page shared by several keys counts for
 * each of them, so the estimate errs on the high side.
 */
import { LargeCollection } from './collections/large.ts';
import { stringBytes } from './descriptor.ts';
import { PagedString } from './string.ts';
import { missingBytes } from './string-descriptor.ts';
import { descriptorOf, type Value } from './value.ts';

/**
 * The resident object, its boxed numbers and its bucket (about 170), and a share of the free heap that the collector
 * needs. (Measured: a node with `maxmemory 256mb` and 1,000,000 keys of 100 bytes uses about 520 MB in all.)
 */
export const KEY_BYTES = 320;

/** Estimated bytes of a resident key. `key` and short strings have one character per byte. */
export function residentBytes(key: string, value: Value): number {
  return KEY_BYTES + stringBytes(key) + valueBytes(value);
}

/** Estimated bytes of the value alone. */
export function valueBytes(value: Value): number {
  return typeof value === 'string' ? stringBytes(value) : descriptorOf(value).memoryBytes(value);
}

/** Estimated bytes that the value would take in addition if it were fully loaded. */
export function absentBytes(value: Value): number {
  if (value instanceof PagedString) return missingBytes(value);
  return value instanceof LargeCollection ? value.fullyLoadedBytes - value.memoryBytes : 0;
}
