/**
 * Counters of a node's leaders for INFO, updated where requests are evaluated. There is one instance per node; CONFIG
 * RESETSTAT zeroes it.
 *
 * Hot path (bench: compat/bench, GET): plain fields, changed once per evaluation.
 */
import { createLockStats } from '../../commands/locks/lock-stats.ts';

export class KeyspaceStats {
  /** Look-ups of commands that read keys, as Redis counts them: found, and not found. */
  hits = 0;
  misses = 0;
  /** Keys that were deleted because they had expired. */
  expiredKeys = 0;
  /** The same for fields of hashes. */
  expiredFields = 0;
  /** Keys that were deleted because of `max-data-size`. */
  evictedKeys = 0;
  /** Values that were unloaded from memory; they stay in the database. */
  unloadedKeys = 0;
  /** Commit timestamps of other partitions that were refused because they were too far ahead of the local time. */
  refusedTimestamps = 0;
  /** Failed attempts of Redlock clients (redlock-detector.ts), and the time of the last one; 0 = never. */
  redlockFailures = 0;
  redlockFailedAtWallMs = 0;
  locks = createLockStats();

  /** Adds the look-ups of an evaluation. */
  count(view: { readonly hits: number; readonly misses: number }): void {
    this.hits += view.hits;
    this.misses += view.misses;
  }

  reset(): void {
    this.hits = 0;
    this.misses = 0;
    this.expiredKeys = 0;
    this.expiredFields = 0;
    this.evictedKeys = 0;
    this.unloadedKeys = 0;
    this.refusedTimestamps = 0;
    this.redlockFailures = 0;
    this.redlockFailedAtWallMs = 0;
    this.locks = createLockStats();
  }
}
