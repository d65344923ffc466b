/**
 * Fencing tokens: numbers that grow with each new holder of a name, so that the protected resource can refuse a holder
 * that was paused and comes late.
 *
 * - The tokens of a name are one rising sequence, whether KAHUNA.LOCK or a key grants them, in any of the sixteen
 *   databases. The record of the lock holds the highest.
 * - KAHUNA.LOCK adds one. The lock of a library is an ordinary key (key-tokens.ts), whose token is the commit
 *   timestamp of its write, or one more than the last if that is greater.
 * - Names are often used once, so the record of a free lock may be deleted (partition/leader/locks/lock-collector.ts). The
 *   same evaluation raises the *floor* of its slot to its token, and a name without a record counts on from that floor.
 *   The floor is the record of a lock itself, so splits and backups need not know about it.
 *
 * Ephemeral locks take no memory while they are free. So all of them draw from one counter, and keys get no tokens
 * there.
 */
import { slotOfKey } from '../../base/slots.ts';
import { floorNameOfSlot, isFloorName } from '../../values/locks/floors.ts';
import { Lock } from '../../values/locks/lock.ts';
import { DATABASE_COUNT, LOCK_NAMESPACE } from '../../values/value.ts';
import { leaseTimeOf, look } from '../framework/lookup.ts';
import type { View } from '../framework/view.ts';
import { isLockKey, lockKeysOf } from './lock-keys.ts';

/** The record of an ephemeral lock with waiters outlives its last lease by this time, for the sake of their order. */
const QUEUE_KEPT_MS = 60_000;

/** The record with the last token of the ephemeral class. No lock can have this name. */
const COUNTER = '';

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

function floorNameOf(name: string): string {
  return floorNameOfSlot(slotOfKey(name));
}

/**
 * Announces that the floors of these names will be read, so that the coordinator of a cross-partition request fetches
 * them together. It would otherwise restart the evaluation for each one.
 */
export function expectFloors(view: View, names: readonly string[]): void {
  view.expect?.(() => [...new Set(names.map(floorNameOf))].map((key) => ({ namespace: LOCK_NAMESPACE, key })));
}

/** The same for the record of a name together with its floor. */
export function expectRecord(view: View, name: string): void {
  view.expect?.(() => [...new Set([name, floorNameOf(name)])].map((key) => ({ namespace: LOCK_NAMESPACE, key })));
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

/** Deletes the record of a durable lock unless it is in use. Returns false if the record stays. */
export function collectLock(view: View, name: string): boolean {
  const lock = peekLock(view, name);
  if (lock === undefined) return true;
  const isHeld = lock.endMs > leaseTimeOf(view, LOCK_NAMESPACE, name);
  if (isFloorName(name) || isHeld || view.hasEarlierWaiter(name, lock, '')) return false;
  // A leader of an earlier release gives a key its timestamp as the token, whatever the floor is.
  if (lock.highestToken >= view.timestamp && !view.hasFeature('keyTokens')) return false;
  for (let namespace = 0; namespace < DATABASE_COUNT; namespace++) {
    const key = view.peek(namespace, name);
    // LIST finds the lock of a library by this record. That of a KAHUNA.LOCK tells fences that the key is only data.
    if (key !== undefined && (lock.distrustsKeys || isLockKey(lockKeysOf(view.encodingLimits), name, key)))
      return false;
  }
  const floorName = floorNameOf(name);
  const floor = peekLock(view, floorName);
  if (lock.highestToken > (floor?.highestToken ?? 0))
    view.put(LOCK_NAMESPACE, floorName, floor?.passedBy(lock.highestToken) ?? new Lock(lock.highestToken), 0);
  view.remove(LOCK_NAMESPACE, name);
  return true;
}

export function peekLock(view: View, name: string): Lock | undefined {
  const value = look(view, { namespace: LOCK_NAMESPACE, key: name })?.value;
  return value instanceof Lock ? value : undefined;
}
