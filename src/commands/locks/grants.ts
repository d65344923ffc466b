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
import { type Grants, NO_GRANTS } from '../../values/locks/grants.ts';
import { type Grant, HOLDERS_MAX, Lock, type Terms, waiterId } from '../../values/locks/lock.ts';
import { LOCK_NAMESPACE } from '../../values/value.ts';
import { leaseTimeOf } from '../framework/lookup.ts';
import type { Condition, View } from '../framework/view.ts';
import { OTHER_TERMS, tooManyHolders } from './errors.ts';
import { findLock, nextToken, putLock } from './lock-tokens.ts';
import { timestampFromMs } from '../../base/hlc.ts';

/** Lapses that one check of a waiter looks ahead, so that its cost does not grow with the number of holders. */
const LAPSES_AHEAD_MAX = 4;

/** A request for a grant. */
export interface Acquisition {
  readonly owner: string;
  readonly terms: Terms;
  readonly expiresAtMs: number;
  /** Time that the request may wait, from its first run; 0 = not at all. */
  readonly waitMs: number;
}

/** Leases are measured by the time of the lock's own partition. */
export function liveGrants(view: View, resource: string, lock: Lock | undefined): Grants {
  if (lock === undefined || lock.grants.length === 0) return NO_GRANTS;
  return lock.grantsAt(leaseTimeOf(view, LOCK_NAMESPACE, resource));
}

/** The permits by which the terms would exceed the lowest limit, beside grants of their mode. */
function excessOf(grants: Grants, { permits, limit }: Terms): number {
  return grants.permits + permits - Math.min(limit, grants.lowestLimit);
}

/**
 * Partition time at which enough of these live grants will have lapsed for the terms; 0 if they fit now. If many permits
 * must lapse first, it is an earlier time, at which the caller asks again.
 */
function fitsAtMs(grants: Grants, terms: Terms): number {
  if (grants.any?.terms.mode !== terms.mode) return grants.lastEndMs;
  let atMs = 0;
  for (let left = grants, lapses = 0; lapses < LAPSES_AHEAD_MAX && excessOf(left, terms) > 0; lapses++) {
    atMs = left.firstEndMs;
    // Each grant has at least one permit.
    if (excessOf(left, terms) === 1) break;
    left = left.liveAt(atMs);
  }
  return atMs;
}

/** The condition for which a request waits. `requester` tells it from other waiters, also at a later leader. */
export function hasRoomFor(terms: Terms, requester: string): Condition {
  return {
    name: `${terms.mode} ${terms.permits} ${terms.limit}`,
    type: null,
    takes: true,
    acquisition: { requester, terms },
    metAtMs: (view, { key }) => fitsAtMs(liveGrants(view, key, findLock(view, key)), terms),
  };
}

/**
 * Null if the acquisition can be granted now; else the time at which it may fit. Infinity if it fits but others wait
 * before it: the view checks the lock again when one of them leaves the queue.
 */
export function obstacle(
  view: View,
  resource: string,
  lock: Lock | undefined,
  { owner, terms }: Pick<Acquisition, 'owner' | 'terms'>,
): number | null {
  const grants = liveGrants(view, resource, lock);
  const own = grants.of(owner)?.terms;
  if (own !== undefined) {
    // A holder cannot change its terms, as from shared to exclusive. It would queue behind requests that wait for its
    // present grant, which is a deadlock.
    const isSame = own.mode === terms.mode && own.permits === terms.permits && own.limit === terms.limit;
    return isSame ? null : fail(OTHER_TERMS);
  }
  const atMs = fitsAtMs(grants, terms);
  // The lock's clock may be stopped for a waiting renewal, so the time that is left is added to the present time.
  if (atMs !== 0) return view.nowMs + Math.max(1, atMs - view.nowOf(LOCK_NAMESPACE, resource));
  if (view.hasEarlierWaiter(resource, lock, owner)) return Number.POSITIVE_INFINITY;
  return grants.length < HOLDERS_MAX ? null : fail(tooManyHolders(HOLDERS_MAX));
}

/** The name of the condition of `keepsPlace`. */
export const KEEPS_PLACE = 'place';

/** For a request that stays in the queue of this lock while it waits for another one. It is never met. */
export function keepsPlace(condition: Condition): Condition {
  return { ...condition, name: KEEPS_PLACE, metAtMs: () => Number.POSITIVE_INFINITY };
}

/**
 * Blocks the request by throwing. It waits for the last of the resources, and keeps a place in the queues of the others.
 * Returns only if the request may not wait, or if its time is up.
 */
export function maybeWait(view: View, resources: readonly string[], acquisition: Acquisition, fitsMs: number): void {
  const { owner, terms, waitMs } = acquisition;
  if (!view.mayWait || view.nowMs >= view.firstRunMs + waitMs) return;
  const hasRoom = { ...hasRoomFor(terms, owner), owner };
  const awaited = resources.map((key, i) => ({
    namespace: LOCK_NAMESPACE,
    key,
    condition: i === resources.length - 1 ? hasRoom : keepsPlace(hasRoom),
  }));
  view.waitFor(awaited, view.firstRunMs + waitMs, fitsMs);
}

/** Grants an acquisition that has no obstacle, or renews the owner's present grant. Returns the token. */
export function grant(view: View, resource: string, lock: Lock | undefined, acquisition: Acquisition): number {
  const { owner, terms, expiresAtMs } = acquisition;
  const grants = liveGrants(view, resource, lock);
  const own = grants.of(owner);
  if (lock !== undefined && own !== undefined) {
    putGrants(view, resource, lock, grants.with(renewed(own, expiresAtMs, view.client || own.client)));
    return own.token;
  }
  const token = nextToken(view, resource, lock);
  const granted = {
    owner,
    terms,
    token,
    expiresAtMs,
    // Timestamps may follow the faster clock of another partition.
    acquiredAt: Math.min(view.timestamp, timestampFromMs(view.nowMs + 1) - 1),
    isOutdated: false,
    client: view.client,
  };
  putLock(view, resource, new Lock(token, toStore(grants.with(granted)), lock && without(lock.queue, owner)));
  return token;
}

/** The grant with a new expiry, which may be earlier. The fields are listed, because object spread is much slower. */
export function renewed(own: Grant, expiresAtMs: number, client = own.client): Grant {
  const { owner, terms, token, acquiredAt, isOutdated } = own;
  return { owner, terms, token, expiresAtMs, acquiredAt, isOutdated, client };
}

function without(queue: readonly number[], owner: string): readonly number[] {
  if (queue.length === 0) return queue;
  const id = waiterId(owner);
  return queue.includes(id) ? queue.filter((other) => other !== id) : queue;
}

/** Replaces the grants in the record. */
export function putGrants(view: View, resource: string, lock: Lock, grants: Grants): void {
  putLock(view, resource, lock.with(toStore(grants)));
}

function toStore(grants: Grants): Grants {
  return grants.isBalanced ? grants : grants.balanced();
}
