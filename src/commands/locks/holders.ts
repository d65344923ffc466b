/**
 * Who holds a resource, whatever the kind of its lock. The lock of a library is an ordinary key that counts as a lock,
 * and whose name has a record with its token (lock-tokens.ts).
 */
import { msOfTimestamp } from '../../base/hlc.ts';
import type { Reply } from '../../resp/reply.ts';
import { isCollection } from '../../values/codec.ts';
import { partsOfClient } from '../../values/locks/client.ts';
import { type Grant, HOLDERS_MAX, type Lock } from '../../values/locks/lock.ts';
import { LOCK_NAMESPACE } from '../../values/value.ts';
import { type KeyRef, openElements } from '../collections/elements.ts';
import { toWall } from '../framework/expiry-time.ts';
import type { Features } from '../framework/features.ts';
import type { DataCommand } from '../framework/spec.ts';
import type { KeyObject, View } from '../framework/view.ts';
import { isLockKey, lockKeysOf } from './lock-keys.ts';

/** A longer string is data, and is not shown as an owner. */
const KEY_OWNER_BYTES_MAX = 256;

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

/** The key, if it is a lock that is held. */
export function findLockKey(view: View, name: KeyRef): KeyObject | undefined {
  if (view.ephemeral !== undefined || !view.hasFeature('libraryLocks')) return undefined;
  const found = view.peek(name.namespace, name.key);
  return found !== undefined && isLockKey(lockKeysOf(view.encodingLimits), name.key, found) ? found : undefined;
}

/**
 * The owners that a key names: its string, the fields of its hash or the members of its sorted set. It returns none for
 * other types, or if there are too many.
 */
export function ownersOfKey(view: View, name: KeyRef, { value }: KeyObject): readonly string[] {
  if (typeof value === 'string') return value.length <= KEY_OWNER_BYTES_MAX ? [value] : [];
  if (!isCollection(value) || (value.type !== 'hash' && value.type !== 'zset') || value.count > HOLDERS_MAX) return [];
  const elements = openElements(view, name, value.type).all();
  const names = Array.from({ length: elements.count }, (_, i) => elements.nameAt(i));
  return names.every(({ length }) => length <= KEY_OWNER_BYTES_MAX) ? names : [];
}

/**
 * The holders of a library's lock; none if the key is not a held lock. They all show the token of the newest holder, or
 * 0 if a restore has invalidated that token.
 */
export function holdersOfKey(
  view: View,
  name: KeyRef,
  lock: Lock | undefined,
  showsValues: boolean,
): readonly Holder[] {
  const found = lock && findLockKey(view, name);
  if (found === undefined || lock === undefined) return [];
  const nowMs = view.nowOf(name.namespace, name.key);
  const lease = {
    token: lock.isTokenSkipped ? 0 : lock.highestToken,
    permits: 1,
    ttlMs: found.expiresAtMs === 0 ? -1 : Math.max(0, found.expiresAtMs - nowMs),
    acquiredAtWallMs: toWall(view, keyAcquiredAtMs(lock, nowMs), name),
    client: lock.keyClient,
  };
  const owners = ownersOfKey(view, name, found);
  return (owners.length === 0 ? [null] : owners).map((owner) => ({ owner: showsValues ? owner : null, ...lease }));
}

/** The token of a key is the timestamp of its write, unless a restore has advanced it. */
export function keyAcquiredAtMs({ highestToken }: Lock, nowMs: number): number {
  return Math.min(nowMs, msOfTimestamp(highestToken));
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

/**
 * The owner of a key is its value. Returns the request with NOVALUES if it is a KAHUNA.LOCK INFO whose user may not read
 * that value; null for any other.
 */
export function withValuesHidden(
  features: Features,
  command: DataCommand | null,
  argv: readonly Buffer[],
  mayRun: (argv: Buffer[]) => boolean,
): Buffer[] | null {
  if (command?.showsLockValue !== true || argv.length !== 3 || !features.hasFeature('libraryLocks')) return null;
  const mayRead = ['GET', 'GETRANGE'].some((read) => mayRun([Buffer.from(read), ...argv.slice(2)]));
  return mayRead ? null : [...argv, Buffer.from('NOVALUES')];
}
