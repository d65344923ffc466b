/**
 * A string that was created by a write with NX is *claimed*. With a TTL it is probably a lock, so it is never evicted
 * (partition/leader/eviction-policies.ts). The mark is a flag of the key's record, and goes wherever the record does.
 */
import { PagedString } from './string.ts';
import type { Value } from './value.ts';

interface Expiring {
  readonly value: Value | undefined;
  readonly expiresAtMs: number;
}

/**
 * True if a claimed key stays claimed when it changes. Lock libraries renew with PEXPIRE, or by setting the same value
 * again, and counters keep their expiry. A write that replaces both value and expiry, as when a cache fills a
 * placeholder, makes it an ordinary key.
 */
export function keepsClaim(before: Expiring, value: Value, expiresAtMs: number): boolean {
  if (typeof value !== 'string' && !(value instanceof PagedString)) return false;
  return before.value === value || before.expiresAtMs === expiresAtMs;
}
