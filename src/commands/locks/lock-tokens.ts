/**
 * Fencing tokens: numbers that grow with each new holder of a name, so that the protected resource can refuse a holder
 * that was paused and comes late.
 *
 * - The tokens of a name are one rising sequence, whether KAHUNA.LOCK or a key grants them, in any of the sixteen
 *   databases. The record of the lock holds the highest.
 * - KAHUNA.LOCK adds one. The lock of a library is an ordinary key (library-locks.ts), whose token is the commit
 *   timestamp of its write, or one more than the last if that is greater.
 * - Names are often used once, so the record of a free lock may be deleted (partition/leader/locks/lock-collector.ts). The
 *   same evaluation raises the *floor* of its slot to its token, and a name without a record counts on from that floor.
 *   The floor is the record of a lock itself, so splits, backups and restores need not know about it.
 *
 * Ephemeral locks take no memory while they are free. So all of them draw from one counter, and keys get no tokens
 * there.
 */
import { slotOfKey, tagOfSlot } from '../../base/slots.ts';
import { Lock } from '../../values/locks/lock.ts';
import { DATABASE_COUNT, LOCK_NAMESPACE } from '../../values/value.ts';
import { leaseTimeOf, look } from '../framework/lookup.ts';
import type { View } from '../framework/view.ts';
import { isLockKey, lockKeysOf } from './lock-keys.ts';

/** The record of an ephemeral lock with waiters outlives its last lease by this time, for the sake of their order. */
const QUEUE_KEPT_MS = 60_000;

/** The record with the last token of the ephemeral class. No lock can have this name. */
const COUNTER = '';
/** Part of the stored format. A client that takes a lock of such a name only raises the floor. */
const FLOOR_PREFIX = '\0floor';

export function findLock(view: View, name: string): Lock | undefined {
  const value = view.find(LOCK_NAMESPACE, name)?.value;
  return value instanceof Lock ? value : undefined;
}

export function putLock(view: View, name: string, lock: Lock): void {
  if (view.ephemeral === undefined) view.put(LOCK_NAMESPACE, name, lock, 0);
  else if (lock.queue.length > 0) view.put(LOCK_NAMESPACE, name, lock, afterQueue(view, lock));
  else if (lock.grants.length === 0) view.remove(LOCK_NAMESPACE, name);
  else view.put(LOCK_NAMESPACE, name, lock, lock.endMs);
}

function afterQueue(view: View, { endMs }: Lock): number {
  return Math.min(Number.MAX_SAFE_INTEGER, Math.max(endMs, view.nowMs) + QUEUE_KEPT_MS);
}

export function isFloorName(name: string): boolean {
  return name.startsWith(FLOOR_PREFIX);
}

function floorNameOf(name: string): string {
  return `${FLOOR_PREFIX}{${tagOfSlot(slotOfKey(name))}}`;
}

/**
 * Announces that the floors of these names will be read, so that the coordinator of a cross-partition request fetches
 * them together. It would otherwise restart the evaluation for each one.
 */
export function expectFloors(view: View, names: readonly string[]): void {
  view.expect?.(() => [...new Set(names.map(floorNameOf))].map((key) => ({ namespace: LOCK_NAMESPACE, key })));
}

/** No token above this was ever granted for the durable name. `lock` is its present record. */
export function highestToken(view: View, name: string, lock: Lock | undefined): number {
  if (lock !== undefined || view.ephemeral !== undefined) return lock?.highestToken ?? 0;
  return peekLock(view, floorNameOf(name))?.highestToken ?? 0;
}

/** The token of a new grant; `lock` is the present record of the name. */
export function nextToken(view: View, name: string, lock: Lock | undefined): number {
  if (view.ephemeral === undefined) return highestToken(view, name, lock) + 1;
  const token = view.ephemeral.tokenAfter(findLock(view, COUNTER)?.highestToken ?? 0);
  view.put(LOCK_NAMESPACE, COUNTER, new Lock(token), 0);
  return token;
}

/**
 * Called when a command sets the expiry of a key with the lock hint. `beforeMs` is 0 if the key had no TTL or was
 * absent. Its first TTL makes it a lock, unless `lock-keys` decides that.
 */
export function leaseChanged(view: View, name: string, beforeMs: number, expiresAtMs: number): void {
  if (beforeMs === 0 && expiresAtMs !== 0 && lockKeysOf(view.encodingLimits) === null) grantByKey(view, name);
}

/** The key `name` has a new owner, who is granted a token. The timestamp is above every token that was collected. */
export function grantByKey(view: View, name: string): void {
  if (name === COUNTER || view.ephemeral !== undefined) return;
  const lock = peekLock(view, name);
  const token = Math.max((lock?.highestToken ?? 0) + 1, view.timestamp);
  view.put(LOCK_NAMESPACE, name, raised(view, name, lock, token).withKeyClient(view.client), 0);
}

function raised(view: View, name: string, lock: Lock | undefined, token: number): Lock {
  if (lock === undefined) return new Lock(token);
  return lock.with(lock.grantsAt(leaseTimeOf(view, LOCK_NAMESPACE, name))).passedBy(token);
}

/** True while KAHUNA.LOCK or KAHUNA.SEMAPHORE has a holder of this name. */
export function isGranted(view: View, name: string): boolean {
  return (peekLock(view, name)?.endMs ?? 0) > leaseTimeOf(view, LOCK_NAMESPACE, name);
}

/** True if a key has got the last token of this name, or if BREAK or a restore has erased who got it. */
export function mayHaveBeenKeyLock(view: View, name: string): boolean {
  const lock = peekLock(view, name);
  return lock !== undefined && (lock.keyClient !== '' || lock.isTokenSkipped);
}

/** Deletes the record of a durable lock unless it is in use. Returns false if the record stays. */
export function collectLock(view: View, name: string): boolean {
  const lock = peekLock(view, name);
  if (lock === undefined) return true;
  if (isFloorName(name) || isGranted(view, name) || view.hasEarlierWaiter(name, lock, '')) return false;
  // `grantByKey` ignores the floor, and relies on timestamps being above all collected tokens. After a restore, a token
  // may be ahead of the clock, so its record stays until the clock has passed it.
  if (lock.highestToken >= view.timestamp) return false;
  for (let namespace = 0; namespace < DATABASE_COUNT; namespace++) {
    const key = view.peek(namespace, name);
    if (key !== undefined && isLockKey(lockKeysOf(view.encodingLimits), name, key)) return false;
  }
  const floorName = floorNameOf(name);
  const floor = peekLock(view, floorName);
  if (lock.highestToken > (floor?.highestToken ?? 0))
    view.put(LOCK_NAMESPACE, floorName, raised(view, floorName, floor, lock.highestToken), 0);
  view.remove(LOCK_NAMESPACE, name);
  return true;
}

function peekLock(view: View, name: string): Lock | undefined {
  const value = look(view, { namespace: LOCK_NAMESPACE, key: name })?.value;
  return value instanceof Lock ? value : undefined;
}
