/**
 * Fencing tokens, and how the lock of a library gets one.
 *
 * Libraries keep a lock in an ordinary key. They lack a fencing token: a number that grows with each new holder, with
 * which the protected resource can refuse a holder that was paused and comes late. So taking such a lock, by SET NX with
 * an expiry or as library-locks.ts describes, grants a token. The record of a lock of the same name holds it.
 *
 * - Tokens of a name are one rising sequence, whether KAHUNA.LOCK or a key grants them, in any of the sixteen databases.
 * - The token of a key is the commit timestamp of its write (or one more than the last, if that is greater).
 *   Timestamps rise for ever, so such a record may be deleted without its tokens ever starting over. That matters
 *   because names are often used once (keys that make a request idempotent): the record is deleted TOKEN_KEPT_MS after
 *   the end of the last lease.
 * - A name that KAHUNA.LOCK has ever granted keeps its record for ever: its tokens count from 1.
 *
 * One limit remains: a name that a key uses first, that is then unused for TOKEN_KEPT_MS, and that KAHUNA.LOCK uses
 * next, starts again from 1.
 *
 * Ephemeral locks take no memory while they are free. So all of them draw from one counter, and keys get no tokens
 * there.
 */
import { Lock } from '../../values/locks/lock.ts';
import { LOCK_NAMESPACE } from '../../values/value.ts';
import type { View } from '../framework/view.ts';
import { lockKeysOf } from './lock-keys.ts';

const HOUR_MS = 3_600_000;
/** The record of a token that a key was granted is kept for this time after the end of its lease. */
const TOKEN_KEPT_MS = 24 * HOUR_MS;
/** A renewal rewrites that record only if it moves the end of the lease into another period of this length. */
const PERIOD_MS = TOKEN_KEPT_MS / 2;
/** The expiry of that record while its key has no TTL. An expiry of 0 would keep it for ever. */
const WHILE_HELD_MS = Number.MAX_SAFE_INTEGER;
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
  else if (lock.queue.length > 0) view.put(LOCK_NAMESPACE, name, lock, afterLease(view, lock.endMs, QUEUE_KEPT_MS));
  else if (lock.grants.length === 0) view.remove(LOCK_NAMESPACE, name);
  else view.put(LOCK_NAMESPACE, name, lock, lock.endMs);
}

/** The token of a new grant; `lock` is the present record of its name. */
export function nextToken(view: View, lock: Lock | undefined): number {
  if (view.ephemeral === undefined) return (lock?.highestToken ?? 0) + 1;
  const token = view.ephemeral.tokenAfter(findLock(view, COUNTER)?.highestToken ?? 0);
  view.put(LOCK_NAMESPACE, COUNTER, new Lock(token), 0);
  return token;
}

/**
 * A command has given the claimed key `name` this expiry, in partition time. `beforeMs` is 0 if it had none, or was
 * absent. Its first TTL makes it a lock, unless `lock-keys` decides that.
 */
export function leaseChanged(view: View, name: string, beforeMs: number, expiresAtMs: number): void {
  if (expiresAtMs === 0 || lockKeysOf(view.encodingLimits) !== null) return;
  if (beforeMs === 0) grantByKey(view, name, expiresAtMs);
  else keepToken(view, name, beforeMs, expiresAtMs);
}

/** The key `name` has a new owner until `expiresAtMs`, which may be Infinity: a new token is granted. */
export function grantByKey(view: View, name: string, expiresAtMs: number): void {
  // No lock can have this name.
  if (name === '' || view.ephemeral !== undefined) return;
  const { countsLookups } = view;
  view.countsLookups = false;
  const found = view.peek(LOCK_NAMESPACE, name);
  const lock = found?.value instanceof Lock ? found.value : undefined;
  const token = Math.max((lock?.highestToken ?? 0) + 1, view.timestamp);
  const granted =
    lock === undefined
      ? new Lock(token)
      : new Lock(lock.highestToken, lock.grantsAt(view.nowOf(LOCK_NAMESPACE, name)), lock.queue).passedBy(token);
  view.put(LOCK_NAMESPACE, name, granted, keptUntil(view, found?.expiresAtMs, expiresAtMs));
  view.countsLookups = countsLookups;
}

/** The end of the lease of the key `name` has moved. The record of its token must outlive it. */
export function keepToken(view: View, name: string, beforeMs: number, expiresAtMs: number): void {
  if (Math.floor(beforeMs / PERIOD_MS) === Math.floor(expiresAtMs / PERIOD_MS) || view.ephemeral !== undefined) return;
  const { countsLookups } = view;
  view.countsLookups = false;
  const found = view.peek(LOCK_NAMESPACE, name);
  view.countsLookups = countsLookups;
  if (found === undefined) return;
  const untilMs = keptUntil(view, found.expiresAtMs, expiresAtMs);
  if (untilMs !== found.expiresAtMs) view.put(LOCK_NAMESPACE, name, found.value, untilMs);
}

/** The expiry of a record that has the expiry `presentMs`, if it exists, and must outlive this lease. */
function keptUntil(view: View, presentMs: number | undefined, leaseEndMs: number): number {
  if (presentMs === 0) return 0;
  const untilMs = afterLease(view, leaseEndMs, TOKEN_KEPT_MS);
  return presentMs === undefined || presentMs === WHILE_HELD_MS ? untilMs : Math.max(presentMs, untilMs);
}

function afterLease(view: View, leaseEndMs: number, keptMs: number): number {
  return Math.min(WHILE_HELD_MS, Math.max(leaseEndMs, view.nowMs) + keptMs);
}
