/** The types whose values are collections of named elements, each with a payload. They share one descriptor.ts. */

interface CollectionTraits {
  /** Stored in key records and backups. Never change or reuse a number. */
  readonly number: number;
  /**
   * Its elements are stored in the order of their names, which stand for positions or ids. Those of other types are
   * stored in the order of a hash: so a scan meets each element once, whatever its name, and on every replica at the
   * same position.
   */
  readonly isSorted: boolean;
  /** Its elements may expire (field-ttl.ts). */
  readonly hasFieldTtls: boolean;
  /** A large one may also store its elements in a second order (stored-order.ts). */
  readonly hasStoredOrder: boolean;
}

/** Append-only, because transactions send the position of a type in this table. */
export const COLLECTIONS = {
  list: { number: 2, isSorted: true, hasFieldTtls: false, hasStoredOrder: false },
  set: { number: 3, isSorted: false, hasFieldTtls: false, hasStoredOrder: false },
  zset: { number: 4, isSorted: false, hasFieldTtls: false, hasStoredOrder: true },
  hash: { number: 5, isSorted: false, hasFieldTtls: true, hasStoredOrder: false },
  stream: { number: 6, isSorted: true, hasFieldTtls: false, hasStoredOrder: true },
} as const satisfies Record<string, CollectionTraits>;

export type CollectionType = keyof typeof COLLECTIONS;

export const COLLECTION_TYPES = Object.keys(COLLECTIONS) as readonly CollectionType[];

export function isSorted(type: CollectionType): boolean {
  return COLLECTIONS[type].isSorted;
}
