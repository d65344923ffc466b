/**
 * A key that is probably a lock has the *lock hint*: a string that was created by a write with NX, or a key that
 * commands/locks/library-locks.ts has recognized. With a TTL it is never evicted (partition/leader/eviction/eviction-policies.ts).
 * The mark is a flag of the key's record, and goes wherever the record does.
 */
import { PackedCollection } from './collections/packed.ts';
import { PagedString } from './string.ts';
import type { Value } from './value.ts';

interface Expiring {
  readonly value: Value | undefined;
  readonly expiresAtMs: number;
}

type LockHintFeature = 'eviction' | 'libraryLocks';

/** The feature of the cluster that allows the mark on such a value; null if it cannot have one. */
function featureOf(value: Value | undefined): LockHintFeature | null {
  if (typeof value === 'string' || value instanceof PagedString) return 'eviction';
  return value instanceof PackedCollection && value.type === 'hash' ? 'libraryLocks' : null;
}

export function maySetLockHint(cluster: { hasFeature(feature: LockHintFeature): boolean }, value: Value): boolean {
  const feature = featureOf(value);
  return feature !== null && cluster.hasFeature(feature);
}

/**
 * True if a key keeps its lock hint when it changes. Lock libraries renew with PEXPIRE, or by setting the same value
 * again, and counters keep their expiry. A write that replaces both value and expiry, as when a cache fills a
 * placeholder, makes it an ordinary key.
 */
export function keepsLockHint(before: Expiring, value: Value, expiresAtMs: number): boolean {
  if (featureOf(value) !== featureOf(before.value)) return false;
  return before.value === value || before.expiresAtMs === expiresAtMs;
}
