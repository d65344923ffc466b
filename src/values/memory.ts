/**
 * Estimates the memory that a resident key counts for against `maxmemory`, from the object layouts of V8 (64 bits, as
 * in builds of Node). A page shared by several keys counts for each of them, so the estimate errs on the high side.
 */
import { unreachable } from '../base/assert.ts';
import { LargeCollection } from './collections/large.ts';
import { PackedCollection } from './collections/packed.ts';
import { ANSWERS_PER_PAGE } from './idempotency.ts';
import { Lock } from './lock.ts';
import { Sequence } from './sequence.ts';
import { PagedString } from './string.ts';
import type { Value } from './value.ts';

/**
 * The resident object, its boxed numbers and its bucket (about 170), and a share of the free heap that the collector
 * needs. (Measured: a node with `maxmemory 256mb` and 1,000,000 keys of 100 bytes uses about 520 MB in all.)
 */
export const KEY_BYTES = 320;
/** Header of a string; its characters follow, rounded up to words. */
const STRING_BYTES = 16;
const WORD = 8;
/** A Buffer, its ArrayBuffer and the underlying allocation, without the bytes themselves. */
const PAGE_OVERHEAD_BYTES = 216;
const PAGED_STRING_BYTES = 64;
const LOCK_BYTES = 72;
const PACKED_COLLECTION_BYTES = 48;
/** With the first segments of its table. */
const LARGE_COLLECTION_BYTES = 1024;
const SEQUENCE_BYTES = 256;
/** An answer with its two bigints, without its id. */
const ANSWER_BYTES = 136;
/** An entry in the maps from ids to pages. */
const ANSWER_INDEX_BYTES = 40;

/** Estimated bytes of a resident key. `key` and short strings have one character per byte. */
export function residentBytes(key: string, value: Value): number {
  return KEY_BYTES + stringBytes(key) + valueBytes(value);
}

/** Estimated bytes of the value alone. */
export function valueBytes(value: Value): number {
  if (typeof value === 'string') return stringBytes(value);
  if (value instanceof PagedString) {
    return PAGED_STRING_BYTES + value.byteLength + value.pages.length * (PAGE_OVERHEAD_BYTES + WORD);
  }
  if (value instanceof Lock) return LOCK_BYTES + (value.owner === null ? 0 : stringBytes(value.owner));
  if (value instanceof Sequence) return SEQUENCE_BYTES + windowBytes(value);
  if (value instanceof PackedCollection) return PACKED_COLLECTION_BYTES + stringBytes(value.body);
  if (value instanceof LargeCollection) return LARGE_COLLECTION_BYTES + value.memoryBytes;
  return unreachable(value);
}

/** Estimated bytes that the value would take in addition if it were fully loaded. */
export function absentBytes(value: Value): number {
  return value instanceof LargeCollection ? value.fullyLoadedBytes - value.memoryBytes : 0;
}

function windowBytes(sequence: Sequence): number {
  let bytes = 0;
  for (const answer of sequence.window.open) bytes += ANSWER_BYTES + stringBytes(answer.id);
  const first = sequence.window.closed[0]?.answers[0];
  if (first !== undefined) {
    // Ids of one client have about the same length, so the first one is used for all.
    const each = ANSWER_BYTES + ANSWER_INDEX_BYTES + stringBytes(first.id);
    bytes += sequence.window.closed.length * ANSWERS_PER_PAGE * each;
  }
  return bytes;
}

function stringBytes(text: string): number {
  return STRING_BYTES + Math.ceil(text.length / WORD) * WORD;
}
