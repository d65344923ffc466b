/** The rules of a cache with `max-data-size`, once its clients and all faults have stopped. */

export interface CacheState {
  readonly limitBytes: number;
  /** The size of the keys that are left, as a client has counted it. */
  readonly heldBytes: number;
  /** `data_size` of INFO. */
  readonly reportedBytes: number;
  /** The size of all keys that were acknowledged. None of them is deleted, overwritten or expires. */
  readonly writtenBytes: number;
  /** Keys that were taken with NX and a TTL, and are gone. */
  readonly lostLocks: readonly string[];
}

/** Several nodes may evict for the same excess, each at least one key. */
const KEPT_SHARE_MIN = 0.6;

export function checkEviction(state: CacheState): readonly string[] {
  const { limitBytes, heldBytes, reportedBytes, writtenBytes, lostLocks } = state;
  const broken = lostLocks.map((key) => `the lock ${key} was evicted`);
  if (heldBytes > limitBytes) broken.push(`the keys take ${heldBytes} bytes, more than the bound of ${limitBytes}`);
  if (heldBytes < Math.min(writtenBytes, limitBytes * KEPT_SHARE_MIN))
    broken.push(`only ${heldBytes} of ${writtenBytes} bytes are left, with a bound of ${limitBytes}`);
  if (reportedBytes !== heldBytes) broken.push(`INFO reports ${reportedBytes} bytes, but the keys take ${heldBytes}`);
  return broken;
}
