/** The keys of a database, as INFO shows them. */
export interface KeyspaceCounts {
  /** Live keys, and expired ones that were not deleted yet. */
  readonly keys: number;
  /** The keys among them that have an expiry. */
  readonly expiring: number;
  /** Average time to live in ms, from a sample of the keys in memory; 0 if there is none. */
  readonly averageTtlMs: number;
  /** The hashes in memory that have a field with an expiry; from a sample if many keys expire. */
  readonly expiringHashes: number;
}

export const NO_KEYS: KeyspaceCounts = { keys: 0, expiring: 0, averageTtlMs: 0, expiringHashes: 0 };
