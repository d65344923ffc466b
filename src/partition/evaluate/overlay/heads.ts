/** The *head* of a large collection is the collection without its elements. */
import { COLLECTION_ID_BYTES, LargeCollection } from '../../../values/collections/large.ts';
import type { Value } from '../../../values/value.ts';

const NO_ID = '\x80'.repeat(COLLECTION_ID_BYTES);

export function isHead(value: Value | undefined): value is LargeCollection & { isFullyLoaded: false } {
  return value instanceof LargeCollection && !value.isFullyLoaded;
}

/** A collection that was stored as a blob gets an id that no partition has given. */
export function headOf(value: LargeCollection): LargeCollection {
  const { type, id, seed, count, bytes, state, ending } = value;
  return new LargeCollection(type, { id: id === '' ? NO_ID : id, seed, count, bytes, state, ending });
}
