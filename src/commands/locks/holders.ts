/**
 * Who holds a resource, whatever the kind of its lock. The lock of a library is an ordinary key (key-tokens.ts).
 */
import { msOfTimestamp } from '../../base/hlc.ts';
import type { Reply } from '../../resp/reply.ts';
import { hasMembers } from '../../values/lock-marks.ts';
import { partsOfClient } from '../../values/locks/client.ts';
import { type Grant, HOLDERS_MAX, type Lock } from '../../values/locks/lock.ts';
import { DATABASE_COUNT, LOCK_NAMESPACE } from '../../values/value.ts';
import { type KeyRef, openElements } from '../collections/elements.ts';
import { toWall } from '../framework/expiry-time.ts';
import type { KeyObject, View } from '../framework/view.ts';
import { tokenAmong, tokensOfKey } from './key-tokens.ts';
import { isLockKey, lockKeysOf } from './lock-keys.ts';

/** A longer string is data, and is not shown as an owner. */
export const KEY_OWNER_BYTES_MAX = 256;

/** A holder as INFO shows it. */
export interface Holder {
  /** Null if the key of a library names none, or must not be shown. */
  readonly owner: string | null;
  readonly token: number;
  readonly permits: number;
  /** -1 for a key without a TTL. */
  readonly ttlMs: number;
  readonly acquiredAtWallMs: number;
  readonly client: string;
}

export type Fields = readonly (readonly [string, Reply])[];

/** The key that has the name of a resource. A request that has selected the ephemeral database has no durable keys. */
export function findKey(view: View, { namespace, key }: KeyRef): KeyObject | undefined {
  const found = namespace < DATABASE_COUNT ? view.peek(namespace, key) : undefined;
  return found && (view.withInheritedMark?.({ namespace, key }, found) ?? found);
}

/** The key, if it is a lock that is held. */
export function findLockKey(view: View, name: KeyRef, isLock = isLockKey): KeyObject | undefined {
  if (view.ephemeral !== undefined) return undefined;
  const found = findKey(view, name);
  return found !== undefined && isLock(lockKeysOf(view.encodingLimits), name.key, found) ? found : undefined;
}

/** The owners that a key names: its string, or its fields or members. It returns none if there are too many. */
export function ownersOfKey(view: View, name: KeyRef, { value }: KeyObject): readonly string[] {
  if (typeof value === 'string') return value.length <= KEY_OWNER_BYTES_MAX ? [value] : [];
  if (!hasMembers(value) || value.count > HOLDERS_MAX) return [];
  const elements = openElements(view, name, value.type).all();
  const names = Array.from({ length: elements.count }, (_, i) => elements.nameAt(i));
  return names.every(({ length }) => length <= KEY_OWNER_BYTES_MAX) ? names : [];
}

/** The holders of a library's lock; none if the key is not a held lock. One that has no token shows 0. */
export function holdersOfKey(
  view: View,
  name: KeyRef,
  lock: Lock | undefined,
  showsValues: boolean,
): readonly Holder[] {
  const found = lock && findLockKey(view, name);
  if (found === undefined || lock === undefined) return [];
  const nowMs = view.nowOf(name.namespace, name.key);
  const tokens = tokensOfKey(view, name.key, found, lock);
  const owners = ownersOfKey(view, name, found);
  return (owners.length === 0 ? [null] : owners).map((owner) => {
    const token = tokenAmong(tokens, found.value, owner);
    return {
      owner: showsValues ? owner : null,
      token: token ?? 0,
      permits: 1,
      ttlMs: found.expiresAtMs === 0 ? -1 : Math.max(0, found.expiresAtMs - nowMs),
      acquiredAtWallMs: toWall(view, keyAcquiredAtMs(token ?? lock.highestToken, nowMs), name),
      client: token === lock.highestToken ? lock.keyClient : '',
    };
  });
}

/** The token of a key is the timestamp of its write, unless a restore has advanced it. */
export function keyAcquiredAtMs(token: number, nowMs: number): number {
  return Math.min(nowMs, msOfTimestamp(token));
}

export function holderOfGrant(view: View, key: string, grant: Grant): Holder {
  return {
    owner: grant.owner,
    token: grant.token,
    permits: grant.terms.permits,
    ttlMs: Math.max(0, grant.expiresAtMs - view.nowOf(LOCK_NAMESPACE, key)),
    acquiredAtWallMs: toWall(view, msOfTimestamp(grant.acquiredAt), { namespace: LOCK_NAMESPACE, key }),
    client: grant.client,
  };
}

export function leaseFields({ ttlMs, acquiredAtWallMs }: Holder): Fields {
  return [
    ['ttl', ttlMs],
    ['acquired-at', acquiredAtWallMs],
  ];
}

export function clientFields({ client }: Holder): Fields {
  const { address, name } = partsOfClient(client);
  return [
    ['address', address],
    ['client-name', name],
  ];
}
