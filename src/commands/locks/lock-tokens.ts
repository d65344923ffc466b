/**
 * Fencing tokens, and how plain `SET key value NX PX ttl` gets one.
 *
 * Most lock libraries take a lock by SET with NX and an expiry. They lack a fencing token: a number that grows with
 * each new holder, with which the protected resource can refuse a holder that was paused and comes late. So each
 * successful SET of this kind grants a token: the record of a lock of the same name holds it, and `KAHUNA.LOCK TOKEN
 * key` returns it.
 *
 * - Tokens of a name are one rising sequence, whether KAHUNA.LOCK or SET grants them, in any of the sixteen databases.
 * - A token that SET grants is the commit timestamp of that SET (or one more than the last, if that is greater).
 *   Timestamps rise for ever, so such a record may be deleted without its tokens ever starting over. That matters
 *   because names are often used once (keys that make a request idempotent): the record is deleted TOKEN_KEPT_MS after
 *   the end of the last lease.
 * - A name that KAHUNA.LOCK has ever granted keeps its record for ever: its tokens count from 1.
 *
 * Two limits remain: FENCE accepts a late holder if its successor's lease has been over for longer than TOKEN_KEPT_MS;
 * and a name that SET uses first, that is then unused for as long, and that KAHUNA.LOCK uses next, starts again from 1.
 *
 * Ephemeral locks take no memory while they are free. So all of them draw from one counter, and SET grants no tokens
 * there.
 */
import { Lock } from '../../values/locks/lock.ts';
import { LOCK_NAMESPACE } from '../../values/value.ts';
import type { View } from '../framework/view.ts';

const HOUR_MS = 3_600_000;
/** The record of a token that SET NX granted is kept for this time after the end of its lease. */
const TOKEN_KEPT_MS = 24 * HOUR_MS;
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

/** The key `name` was set by NX with an expiry at `expiresAtMs` (partition time): a new token is granted. */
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
  const keptUntilMs =
    found?.expiresAtMs === 0 ? 0 : Math.max(found?.expiresAtMs ?? 0, afterLease(view, expiresAtMs, TOKEN_KEPT_MS));
  view.put(LOCK_NAMESPACE, name, granted, keptUntilMs);
  view.countsLookups = countsLookups;
}

function afterLease(view: View, leaseEndMs: number, keptMs: number): number {
  return Math.min(Number.MAX_SAFE_INTEGER, Math.max(leaseEndMs, view.nowMs) + keptMs);
}
