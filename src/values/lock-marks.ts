/**
 * What the record of a key says about the key as a lock.
 *
 * Problem. A lock library keeps its lock in an ordinary key, which any command may overwrite, delete or move. A fencing
 * token must end with its owner, whichever of them does that.
 *
 * Idea. The tokens are stored in the key, as its expiry is, so they vanish with it. Every write passes `markAfter` or
 * `withoutOwner`, which keep only the tokens of owners that are still there. No command can prevent that.
 *
 * Invariant: an owner that has a token has been in the key without interruption since the token was issued
 * (commands/locks/key-tokens.ts).
 */
import { LargeCollection } from './collections/large.ts';
import { PackedCollection } from './collections/packed.ts';
import { isStringValue } from './string.ts';
import type { Value } from './value.ts';

/** Stands for the owner of a string, which is its whole value. */
export const WHOLE_VALUE = '';

export interface KeyToken {
  /** A field of a hash, a member of a set or a sorted set, or WHOLE_VALUE. */
  readonly owner: string;
  readonly token: number;
}

export interface LockMark {
  /** The *lock hint*: the key is probably a lock, or is a rate limit, so it is not evicted. It validates no token. */
  readonly hasHint: boolean;
  /**
   * Null if the record states none. A lock from before cluster version 6 has its token in the record of its name
   * instead. In the write of a transaction, null leaves the decision to the key's leader.
   */
  readonly tokens: readonly KeyToken[] | null;
}

export const NO_TOKENS: readonly KeyToken[] = [];
export const NO_MARK: LockMark = { hasHint: false, tokens: null };
const ONLY_HINT: LockMark = { hasHint: true, tokens: null };

export interface MarkedKey {
  readonly value: Value;
  readonly expiresAtMs: number;
  readonly lockMark?: LockMark | undefined;
}

/** Ordinary keys share NO_MARK, so hot paths can compare references. */
export function markOf(hasHint: boolean, tokens: LockMark['tokens']): LockMark {
  if (tokens === null) return hasHint ? ONLY_HINT : NO_MARK;
  return hasHint || tokens.length > 0 ? { hasHint, tokens } : NO_MARK;
}

export function hasTokens(mark: LockMark | undefined): boolean {
  return (mark?.tokens?.length ?? 0) > 0;
}

/** The mark that is left when a live key gets this value and expiry. */
export function markAfter(before: MarkedKey | undefined, value: Value, expiresAtMs: number): LockMark {
  const mark = before?.lockMark ?? NO_MARK;
  if (before === undefined || mark === NO_MARK || before.value === value) return mark;
  // A string with another value is a counter or a filled cache entry. A hash counts the holds of its owner.
  const isSameHash = isSmallHash(before.value) && isSmallHash(value) && before.expiresAtMs === expiresAtMs;
  const tokens = mark.tokens?.filter(({ owner }) => sharesOwner(before.value, value, owner)) ?? null;
  return markOf(mark.hasHint && isSameHash, tokens);
}

/** The mark that is left when an element leaves a large collection. */
export function withoutOwner(mark: LockMark, name: string): LockMark {
  if (mark.tokens?.some(({ owner }) => owner === name) !== true) return mark;
  const tokens = mark.tokens.filter(({ owner }) => owner !== name);
  return markOf(mark.hasHint, tokens);
}

/** True if the elements of this value are owners. */
export function hasMembers(value: Value): value is PackedCollection | LargeCollection {
  return typeof value !== 'string' && (value.type === 'hash' || value.type === 'set' || value.type === 'zset');
}

/** True if `other` has this owner of `value` too. Of a large collection, only the elements in memory count. */
export function sharesOwner(value: Value, other: Value, owner: string): boolean {
  if (value === other) return true;
  if (!hasMembers(value) || !hasMembers(other)) return false;
  return typeof (other instanceof LargeCollection ? other.find(owner) : other.get(owner)) === 'string';
}

export function mayHaveHint(value: Value): boolean {
  return isSmallHash(value) || isStringValue(value);
}

function isSmallHash(value: Value): boolean {
  return value instanceof PackedCollection && value.type === 'hash';
}
