/**
 * Checks semaphores and shared locks: the clients that certainly hold one at the same time (lock.ts) stay within its
 * limit, and a waiter whose place was replicated is not overtaken.
 */
import { type Grant, surelyUntil, told } from './lock.ts';

export interface WeightedGrant extends Grant {
  readonly permits: number;
  /** It was granted to a single request that waited in the queue if it had to, and that was not sent again. */
  readonly isQueued: boolean;
  /**
   * Its WAIT certainly lasted until this time. If the answer to a wait that has ended is lost, the node repeats the
   * request, which may then be granted as a new one.
   */
  readonly waitedUntilMs: number;
}

/** A reader of a shared lock counts as one permit, and a writer as `limit`. */
export function checkLimit(resource: string, grants: readonly WeightedGrant[], limit: number): readonly string[] {
  const broken: string[] = [];
  let holders: WeightedGrant[] = [];
  for (const grant of [...grants].sort((a, b) => a.endMs - b.endMs)) {
    holders = [...holders, grant].filter((holder) => surelyUntil(holder) > grant.endMs);
    if (holders.reduce((sum, { permits }) => sum + permits, 0) > limit)
      broken.push(`${resource}: the limit is exceeded: ${holders.map(told).join(', ')}`);
  }
  return broken;
}

/** A reply to WAITERS. */
export interface SeenQueue {
  readonly endMs: number;
  /** Whatever has happened to a waiter since, its place was certainly kept until this time. */
  readonly keptUntilMs: number;
  /** The owners whose place was replicated, in their order. */
  readonly owners: readonly string[];
}

/** Tokens show the order of grants. Those behind a waiter, and those that came later, must have higher ones. */
export function checkOrder(
  resource: string,
  grants: readonly WeightedGrant[],
  queues: readonly SeenQueue[],
): readonly string[] {
  const queued = grants.filter(({ isQueued }) => isQueued);
  const byOwner = new Map(queued.map((grant) => [grant.owner, grant]));
  const broken = new Set<string>();
  for (const { endMs, keptUntilMs, owners } of queues) {
    const waiters = owners.flatMap((owner) => byOwner.get(owner) ?? []);
    const later = queued.filter((grant) => grant.startMs > endMs && grant.endMs < keptUntilMs);
    for (const [i, waiter] of waiters.entries()) {
      const first = [...waiters.slice(i + 1), ...later].find(
        (other) => other.token < waiter.token && other.endMs < Math.min(keptUntilMs, waiter.waitedUntilMs),
      );
      if (first !== undefined) broken.add(`${resource}: a waiter was overtaken: ${told(first)} before ${told(waiter)}`);
    }
  }
  return [...broken];
}
