/**
 * The rules of exclusive locks, shared locks and semaphores, which are one mechanism.
 *
 * A resource has one record, which holds the highest token ever granted and a grant for each holder. A grant is live
 * until its lease ends, although the record does not change then. A request is granted if its terms fit beside the live
 * grants (values/locks/lock.ts) and no request waits before it. Nobody passes a waiter even if there is room, so
 * neither a writer nor a request for many permits starves.
 *
 * Waiting: the view parks the request on the resource, and runs it again when it is first and fits, when its owner has
 * become a holder, or when its wait ends.
 *
 * Hot path (bench: locks in compat/bench).
 */
import { fail } from '../../resp/errors.ts';
import { OTHER_TERMS, tooManyHolders } from '../../resp/lock-errors.ts';
import { type Grant, HOLDERS_MAX, Lock, NO_GRANTS, type Terms, waiterId } from '../../values/locks/lock.ts';
import { LOCK_NAMESPACE } from '../../values/value.ts';
import type { Condition, View } from '../framework/view.ts';
import { findLock, nextToken, putLock } from './lock-tokens.ts';

/** A request for a grant. */
export interface Claim {
  readonly owner: string;
  readonly terms: Terms;
  readonly expiresAtMs: number;
  /** Time that the request may wait, from its first run; 0 = not at all. */
  readonly waitMs: number;
}

/** Leases are measured by the time of the lock's own partition. */
export function liveGrants(view: View, resource: string, lock: Lock | undefined): readonly Grant[] {
  if (lock === undefined || lock.grants.length === 0) return NO_GRANTS;
  return lock.grantsAt(view.nowOf(LOCK_NAMESPACE, resource));
}

export function grantOf(grants: readonly Grant[], owner: string): Grant | undefined {
  for (const grant of grants) if (grant.owner === owner) return grant;
  return undefined;
}

/** The first of the grants beside which, together with those before it, the terms do not fit. */
function firstInTheWay(grants: readonly Grant[], { mode, permits, limit }: Terms): Grant | undefined {
  let used = permits;
  let lowest = limit;
  for (const grant of grants) {
    used += grant.terms.permits;
    lowest = Math.min(lowest, grant.terms.limit);
    if (grant.terms.mode !== mode || used > lowest) return grant;
  }
  return undefined;
}

/** Partition time at which enough of these live grants will have lapsed for the terms; 0 if they fit now. */
function fitsAtMs(grants: readonly Grant[], terms: Terms): number {
  if (firstInTheWay(grants, terms) === undefined) return 0;
  const longestFirst = grants.length === 1 ? grants : [...grants].sort((a, b) => b.expiresAtMs - a.expiresAtMs);
  return firstInTheWay(longestFirst, terms)?.expiresAtMs ?? 0;
}

/** The condition for which a request waits. `claimant` tells it from other waiters, also at a later leader. */
export function hasRoomFor(terms: Terms, claimant: string): Condition {
  return {
    name: `${terms.mode} ${terms.permits} ${terms.limit}`,
    type: null,
    takes: true,
    claim: { claimant, terms },
    metAtMs: (view, { key }) => fitsAtMs(liveGrants(view, key, findLock(view, key)), terms),
  };
}

/**
 * Null if the claim can be granted now; else the time at which it will fit. Infinity if it fits but others wait before
 * it: the view checks the lock again when one of them leaves the queue.
 */
export function obstacle(view: View, resource: string, lock: Lock | undefined, claim: Claim): number | null {
  const { owner, terms } = claim;
  const grants = liveGrants(view, resource, lock);
  const own = grantOf(grants, owner)?.terms;
  if (own !== undefined) {
    // An upgrade would wait behind requests that wait for the owner's present grant.
    const isSame = own.mode === terms.mode && own.permits === terms.permits && own.limit === terms.limit;
    return isSame ? null : fail(OTHER_TERMS);
  }
  const atMs = fitsAtMs(grants, terms);
  if (atMs !== 0) return view.nowMs + atMs - view.nowOf(LOCK_NAMESPACE, resource);
  if (view.hasEarlierWaiter(resource, lock, owner)) return Number.POSITIVE_INFINITY;
  return grants.length < HOLDERS_MAX ? null : fail(tooManyHolders(HOLDERS_MAX));
}

/** Returns only if the request may not wait, or not any longer. */
export function maybeWait(view: View, key: string, { owner, terms, waitMs }: Claim, fitsMs: number): void {
  if (!view.mayWait || view.nowMs >= view.firstRunMs + waitMs) return;
  const awaited = { namespace: LOCK_NAMESPACE, key, condition: { ...hasRoomFor(terms, owner), owner } };
  view.waitFor([awaited], view.firstRunMs + waitMs, fitsMs);
}

/** Grants a claim that has no obstacle, or renews the owner's present grant. Returns the token. */
export function grant(view: View, resource: string, lock: Lock | undefined, claim: Claim): number {
  const { owner, terms, expiresAtMs } = claim;
  const grants = liveGrants(view, resource, lock);
  const own = grantOf(grants, owner);
  if (lock !== undefined && own !== undefined) {
    putLock(view, resource, withGrant(lock, grants, owner, renewed(own, expiresAtMs)));
    return own.token;
  }
  const token = nextToken(view, lock);
  const granted = { owner, terms, token, expiresAtMs, acquiredAt: view.timestamp, isOutdated: false };
  const all = grants.length === 0 ? [granted] : [...grants, granted];
  putLock(view, resource, new Lock(token, all, lock && without(lock.queue, owner)));
  return token;
}

/** The new lease may also be shorter. A spread would take several times as long. */
export function renewed({ owner, terms, token, acquiredAt, isOutdated }: Grant, expiresAtMs: number): Grant {
  return { owner, terms, token, expiresAtMs, acquiredAt, isOutdated };
}

function without(queue: readonly number[], owner: string): readonly number[] {
  if (queue.length === 0) return queue;
  const id = waiterId(owner);
  return queue.filter((other) => other !== id);
}

/** The record with the live grant of this owner replaced, or removed (null). */
export function withGrant(lock: Lock, live: readonly Grant[], owner: string, next: Grant | null): Lock {
  if (live.length === 1) return new Lock(lock.highestToken, next === null ? NO_GRANTS : [next], lock.queue);
  const grants: Grant[] = [];
  for (const present of live) {
    if (present.owner !== owner) grants.push(present);
    else if (next !== null) grants.push(next);
  }
  return new Lock(lock.highestToken, grants, lock.queue);
}
