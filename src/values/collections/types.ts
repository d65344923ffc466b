/** The types whose values are collections of named elements, each with a payload. */
export type CollectionType = 'list' | 'set' | 'zset' | 'hash' | 'stream';

/**
 * Elements of sorted types are stored in the order of their names, which stand for positions or ids. All others are
 * stored in the order of a hash: so a scan meets each element once, whatever its name, and on every replica at the same
 * position.
 */
export function isSorted(type: CollectionType): boolean {
  return type === 'list' || type === 'stream';
}
