/**
 * The values of `maxmemory-policy`: which keys may be evicted, and in which order. A key's *coldness* is a positive
 * number, and the greatest goes first. It does not depend on the partition, so keys of all nodes can be compared.
 */
import { msOfTimestamp } from '../../../base/hlc.ts';
import type { Timestamp } from '../../../base/ids.ts';
import {
  type Accesses,
  decayedCount,
  FREQUENCY_FIRST,
  type FrequencySettings,
} from '../../../commands/framework/access-frequency.ts';
import type { EncodingLimits } from '../../../commands/framework/encoding-limits.ts';
import { isProtected, type LockKeys, lockKeysOf } from '../../../commands/locks/lock-keys.ts';
import type { ResidentKey } from '../../evaluate/cache/resident-key.ts';
import type { KeyName } from '../../records/transaction-parts.ts';

/** A key that was created with NX and has no TTL is protected for this long, in ms: an EXPIRE may follow. */
const LOCK_HINT_GRACE_MS = 60_000;

export interface EvictionPolicy {
  /** True if only keys with a TTL are evicted. */
  readonly isVolatile: boolean;
  readonly order: 'lru' | 'lfu' | 'lrm' | 'ttl' | 'random';
  readonly frequency: FrequencySettings;
  /** The patterns of `lock-keys`. Null if the setting is empty: the lock hint of each key decides then. */
  readonly lockKeys: LockKeys | null;
}

const ORDERS = ['lru', 'lfu', 'lrm', 'ttl', 'random'] as const;

/** Null for `noeviction`. */
export function policyOf(name: string, settings: EncodingLimits): EvictionPolicy | null {
  const order = ORDERS.find((one) => name.endsWith(`-${one}`));
  if (order === undefined) return null;
  return { isVolatile: name.startsWith('volatile-'), order, frequency: settings, lockKeys: lockKeysOf(settings) };
}

type KeyFacts = Pick<ResidentKey, 'key' | 'value' | 'expiresAtMs' | 'lockMark' | 'version'>;

/** A key that may be evicted, unless it has been used or changed since it was seen. */
export interface Candidate extends KeyName {
  readonly coldness: number;
  readonly version: Timestamp;
  /** Null if it was not in memory. */
  readonly accesses: Accesses | null;
}

export function mayEvict(policy: EvictionPolicy, facts: KeyFacts, nowMs: number): boolean {
  if (facts.expiresAtMs !== 0) return !isProtected(policy.lockKeys, facts.key, facts);
  if (policy.isVolatile) return false;
  const isGraceOver = policy.lockKeys === null && nowMs - msOfTimestamp(facts.version) > LOCK_HINT_GRACE_MS;
  return isGraceOver || !isProtected(policy.lockKeys, facts.key, facts);
}

/**
 * `nowMs`: partition time. `known` is null for a key that is not in memory, whose last write then counts as its only
 * access. It must not count as colder than that, because a new leader has no key in memory.
 */
export function coldnessOf(policy: EvictionPolicy, key: KeyFacts, known: Accesses | null, nowMs: number): number {
  if (policy.order === 'ttl') return 1 / (1 + Math.max(0, key.expiresAtMs - nowMs));
  const unchangedMs = 1 + Math.max(0, nowMs - msOfTimestamp(key.version));
  if (policy.order === 'lrm') return unchangedMs;
  const accesses = known ?? {
    accessedAtSeconds: Math.floor(msOfTimestamp(key.version) / 1_000),
    accessCount: FREQUENCY_FIRST,
  };
  const nowSeconds = Math.floor(nowMs / 1_000);
  const idleSeconds = Math.max(0, nowSeconds - accesses.accessedAtSeconds);
  // LFU breaks ties by idle time, and LRU by the number of accesses. The random policies use the LRU value, but only to
  // decide which node evicts.
  if (policy.order === 'lfu') return 1 / (decayedCount(accesses, nowSeconds, policy.frequency) + 1 / (2 + idleSeconds));
  return 1 + idleSeconds + 1 / (2 + accesses.accessCount);
}

/** The coldest of a sample, one in `ratio`, with the coldest last. */
export function coldestOf<T extends Pick<Candidate, 'coldness'>>(
  policy: EvictionPolicy,
  sample: T[],
  ratio: number,
): T[] {
  if (policy.order === 'random') return sample;
  return sample.sort((a, b) => a.coldness - b.coldness).slice(-Math.ceil(sample.length / ratio));
}
