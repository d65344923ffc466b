/**
 * The positions of the newest entries of an index, so that the deletion of a short-lived key can cancel its entry.
 *
 * A deletion names the timestamp of the record that it replaces, but not its position. Each released lock would
 * therefore leave an obsolete entry, which takes a point read to remove (bench: compat/bench/latency).
 *
 * Several records may share a timestamp. A wrong position is harmless, because a deleted key has no valid entry at any
 * position. A key that is created again has the same or a later timestamp, so its new entry wins (merge.ts). The
 * entries of overwritten records, and those whose position is not known any more, still need their point reads.
 */
import type { Timestamp } from '../../../base/ids.ts';
import { homeOf } from '../../../base/maps/number-map.ts';
import { NO_ENTRY } from './types.ts';

/** There are fewer buckets than entries in a full journal, so a deletion and its entry usually share a journal. */
const BUCKET_COUNT = 8192;

/** Timestamps are hashed, because their low bits are mostly zero. */
export class RecentPositions {
  readonly #timestamps = new Float64Array(BUCKET_COUNT).fill(Number.NaN);
  readonly #positions = new Float64Array(BUCKET_COUNT);

  /** It may displace another position. */
  remember(timestamp: Timestamp, position: number): void {
    const bucket = homeOf(timestamp, BUCKET_COUNT - 1);
    this.#timestamps[bucket] = timestamp;
    this.#positions[bucket] = position;
  }

  /** Returns a position only once, and NO_ENTRY if none is known. */
  take(timestamp: Timestamp): number {
    const bucket = homeOf(timestamp, BUCKET_COUNT - 1);
    if (this.#timestamps[bucket] !== timestamp) return NO_ENTRY;
    this.#timestamps[bucket] = Number.NaN;
    return this.#positions[bucket] ?? NO_ENTRY;
  }
}
