/**
 * Issues fencing tokens to the owners of keys. Both views call `markOfWrite` for each value that a command stores.
 *
 * An owner gets a token when it enters a key that matches `lock-keys`. Without that setting, the key must have a TTL,
 * and must have been created on the condition that it was absent: by NX, or as absent-keys.ts describes. Other owners
 * and rate limits get none, which is safe, because only the key's own mark makes a token valid (values/lock-marks.ts).
 *
 * Before cluster version 6, keys cannot store tokens. The owners of a key then share the highest token of its name, and
 * a lock that is held during the upgrade keeps that token.
 *
 * Hot path (bench: compat/bench, SET): the write of an ordinary key allocates nothing.
 */
import { PackedCollection } from '../../values/collections/packed.ts';
import {
  hasMembers,
  hasTokens,
  type KeyToken,
  type LockMark,
  markAfter,
  type MarkedKey,
  markOf,
  mayHaveHint,
  NO_TOKENS,
  sharesOwner,
  WHOLE_VALUE,
} from '../../values/lock-marks.ts';
import { UNKNOWN_CLIENT } from '../../values/locks/client.ts';
import { Lock } from '../../values/locks/lock.ts';
import { isStringValue } from '../../values/string.ts';
import { DATABASE_COUNT, LOCK_NAMESPACE, type Value } from '../../values/value.ts';
import type { KeyRef } from '../collections/elements.ts';
import { look } from '../framework/lookup.ts';
import type { PutOptions, View } from '../framework/view.ts';
import { liveGrants } from './grants.ts';
import { isLockKey, isRateLimit, lockKeysOf } from './lock-keys.ts';
import { expectRecord, highestToken, peekLock } from './lock-tokens.ts';

export interface ValueWrite extends KeyRef, PutOptions {
  /** Undefined if the key was absent. */
  readonly before: MarkedKey | undefined;
  readonly value: Value;
  readonly expiresAtMs: number;
}

/** True if a write can make a lock of a key that has no mark. */
export function mayBecomeLock(view: View, namespace: number, key: string, options: PutOptions | undefined): boolean {
  if (options?.hasLockHint === true || options?.issuesTokens === true || options?.keptTokens !== undefined) return true;
  return namespace < DATABASE_COUNT && lockKeysOf(view.encodingLimits)?.(key) === true;
}

/** The mark with which the key is to be stored. If that has new tokens, this raises the highest token of the name. */
export function markOfWrite(view: View, write: ValueWrite): LockMark {
  const { key, before, value, expiresAtMs, issuesTokens, keptTokens } = write;
  const left = markAfter(before, value, expiresAtMs);
  if (keptTokens !== undefined) {
    const others = left.tokens?.filter(({ owner }) => !keptTokens.some((kept) => kept.owner === owner)) ?? NO_TOKENS;
    return markOf(left.hasHint, [...keptTokens, ...others]);
  }
  const getsHint = write.hasLockHint === true && !left.hasHint && mayHaveHint(value);
  const mark = getsHint ? statedMark(view, markOf(true, left.tokens)) : left;
  if (issuesTokens === false || key === '' || view.ephemeral !== undefined || isRateLimit(value, left)) return mark;
  const lockKeys = lockKeysOf(view.encodingLimits);
  const isClaimed = issuesTokens === true || write.hasLockHint === true || mark.hasHint || hasTokens(mark);
  if (!(lockKeys?.(key) ?? (isClaimed && expiresAtMs !== 0))) return mark;
  const wasLock = before !== undefined && isLockKey(lockKeys, key, before);
  const entering = tokenOwners(value).filter((owner) => !wasLock || !sharesOwner(value, before.value, owner));
  return wasLock && entering.length === 0 ? mark : markOf(mark.hasHint, issue(view, write, entering));
}

/** The same mark, but with an empty list if it has no tokens, so that none are inferred for the key. */
export function statedMark(view: View, mark: LockMark): LockMark {
  return mark.tokens === null && view.hasFeature('keyTokens') ? { ...mark, tokens: NO_TOKENS } : mark;
}

/** The owners that can get a token. Those who enter a large collection get none, which bounds the size of a mark. */
function tokenOwners(value: Value): readonly string[] {
  if (isStringValue(value)) return [WHOLE_VALUE];
  return value instanceof PackedCollection && hasMembers(value) ? Array.from(value.entries(), ([name]) => name) : [];
}

/** Returns all tokens of the key. */
function issue(
  view: View,
  { namespace, key, before, value }: ValueWrite,
  entering: readonly string[],
): LockMark['tokens'] {
  expectRecord(view, key);
  const lock = peekLock(view, key);
  const grants = liveGrants(view, key, lock);
  const storesTokens = view.hasFeature('keyTokens') || hasTokens(before?.lockMark);
  // In the earlier format, a new token would fence the holders of KAHUNA.LOCK.
  if (!storesTokens && grants.length > 0) return null;
  const kept =
    before === undefined
      ? NO_TOKENS
      : tokensOfKey(view, key, before, lock).filter(({ owner }) => sharesOwner(before.value, value, owner));
  // A holder of KAHUNA.LOCK may note its name in a key of the same name. That key must not outlast the lease as a proof.
  const owners = entering.filter((owner) => grants.of(typeof value === 'string' ? value : owner) === undefined);
  if (owners.length === 0 && grants.length > 0) return kept;
  // The timestamp lets INFO tell when the lock was acquired.
  const first = Math.max(highestToken(view, key, lock) + 1, view.timestamp);
  // A lock in this database must not turn the data in another one into a proof.
  const staysDistrustful =
    storesTokens && grants.length === 0 && lock?.distrustsKeys === true && isInOtherDatabase(view, { namespace, key });
  const client = staysDistrustful ? '' : view.client || UNKNOWN_CLIENT;
  const highest = first + Math.max(0, owners.length - 1);
  view.put(LOCK_NAMESPACE, key, new Lock(highest, grants, lock?.queue, client, storesTokens), 0);
  return storesTokens ? [...kept, ...owners.map((owner, i) => ({ owner, token: first + i }))] : null;
}

function isInOtherDatabase(view: View, { namespace, key }: KeyRef): boolean {
  const others = Array.from({ length: DATABASE_COUNT }, (_, i) => ({ namespace: i, key })).toSpliced(namespace, 1);
  view.expect?.(() => others);
  return others.some((name) => look(view, name) !== undefined);
}

/** The tokens of the key's owners. `lock` is the record of its name. */
export function tokensOfKey(view: View, key: string, found: MarkedKey, lock: Lock | undefined): readonly KeyToken[] {
  const stored = found.lockMark?.tokens ?? null;
  if (stored !== null) return stored;
  if (lock?.lastRecipient !== 'sharedByKeys' || !isLockKey(lockKeysOf(view.encodingLimits), key, found))
    return NO_TOKENS;
  return tokenOwners(found.value).map((owner) => ({ owner, token: lock.highestToken }));
}

/** The token of an owner that is in this value; null if it has none. */
export function tokenAmong(tokens: readonly KeyToken[], value: Value, owner: string | null): number | null {
  return tokens.find((one) => one.owner === (isStringValue(value) ? WHOLE_VALUE : owner))?.token ?? null;
}
