/**
 * Tells whether a key may have changed since an earlier moment. The keys that a script reads are known only from its
 * answer, and the report of a change may come before that answer.
 *
 * Keys share a fixed number of buckets, so the memory is bounded and nothing has to be cleaned up. The price is a rare
 * needless invalidation. (Hot path: `changed`, once a tracking client has sent a script.)
 */
import { hashOfName } from '../../base/maps/name-hash.ts';

const BUCKETS = 16_384;

interface Buckets {
  /** The moment of the last change, and its author (KeyChange.by). */
  readonly lastAt: Float64Array;
  readonly lastBy: Float64Array;
  /** The moment of the last change by any other author. */
  readonly otherAt: Float64Array;
}

export class RecentChanges {
  /** Null until somebody has asked for a moment. */
  #buckets: Buckets | null = null;
  /** A moment is the number of changes so far. */
  #count = 0;
  #allChangedAt = 0;

  /** The present moment, for `hasChanged`. */
  now(): number {
    this.#buckets ??= {
      lastAt: new Float64Array(BUCKETS),
      lastBy: new Float64Array(BUCKETS),
      otherAt: new Float64Array(BUCKETS),
    };
    return this.#count;
  }

  changed(key: string, by: number): void {
    if (this.#buckets === null) return;
    const { lastAt, lastBy, otherAt } = this.#buckets;
    const at = bucketOf(key);
    if (lastBy[at] !== by) otherAt[at] = lastAt[at] ?? 0;
    lastAt[at] = ++this.#count;
    lastBy[at] = by;
  }

  /** Any key may have changed. */
  allChanged(): void {
    this.#allChangedAt = ++this.#count;
    this.#buckets = null;
  }

  /** Changes by an author for whom `isIgnored` is true need not count. */
  hasChanged(key: string, since: number, isIgnored: (by: number) => boolean): boolean {
    if (this.#buckets === null || this.#allChangedAt > since) return true;
    const { lastAt, lastBy, otherAt } = this.#buckets;
    const at = bucketOf(key);
    return ((isIgnored(lastBy[at] ?? 0) ? otherAt : lastAt)[at] ?? 0) > since;
  }
}

function bucketOf(key: string): number {
  return (hashOfName(key, 0) >>> 0) % BUCKETS;
}
