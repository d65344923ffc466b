/**
 * Checks locks with leases: no two clients certainly hold a lock at the same time, tokens rise with every grant, and
 * the client that has waited longest is served first.
 *
 * A client certainly holds a lock from the time at which it learned of the grant until it began to release the lock,
 * or until the lease had passed since the request was *sent*, whichever comes first. A leader's clock measures the
 * lease, so it is shortened here by the possible difference between clocks.
 */
import { afterWhatEnded, when } from './history.ts';

export interface Grant {
  readonly owner: string;
  readonly token: number;
  readonly startMs: number;
  readonly endMs: number;
  /** The lease has certainly not ended before this, if clocks are right. */
  readonly leaseEndMs: number;
  /** The time at which the holder began to release the lock, or to renew it for a shorter time; Infinity if never. */
  readonly releaseMs: number;
}

export function checkLock(resource: string, grants: readonly Grant[]): readonly string[] {
  const broken: string[] = [];
  const byEnd = [...grants].sort((a, b) => a.endMs - b.endMs);
  // If the answer arrives after the end of the lease, its receiver never certainly held the lock.
  const held = byEnd.filter((grant) => surelyUntil(grant) > grant.endMs);
  for (const [i, one] of held.entries()) {
    for (let next = i + 1; next < held.length; next++) {
      const other = held[next] as Grant;
      if (other.endMs >= surelyUntil(one)) break;
      if (other.owner !== one.owner) broken.push(`lock ${resource}: ${told(other)} while ${told(one)}`);
    }
  }
  return [...broken, ...checkTokens(resource, byEnd)];
}

/** No token is given to two owners, and in real time tokens never fall. */
export function checkTokens(resource: string, grants: readonly Grant[]): readonly string[] {
  const broken: string[] = [];
  const byToken = new Map<number, Grant>();
  for (const grant of grants) {
    const known = byToken.get(grant.token);
    if (known !== undefined && known.owner !== grant.owner) {
      broken.push(`lock ${resource}: token ${grant.token} was given to ${known.owner} and to ${grant.owner}`);
    }
    byToken.set(grant.token, grant);
  }
  const isHigher = (one: Grant, other: Grant): boolean => one.token > other.token;
  afterWhatEnded(grants, isHigher, (later, highest) => {
    if (later.token < highest.token) broken.push(`lock ${resource}: ${told(later)} after ${told(highest)}`);
  });
  return broken;
}

export function surelyUntil(grant: Grant): number {
  return Math.min(grant.releaseMs, grant.leaseEndMs);
}

/** A request that would wait for the lock. */
export interface Attempt {
  readonly owner: string;
  readonly startMs: number;
  readonly endMs: number;
  readonly isGranted: boolean;
}

/**
 * A request that came later by more than `marginMs` (more than any delay to the leader) must not be served first. Only
 * for runs without faults; permits.ts checks the order under faults.
 */
export function checkFairness(resource: string, attempts: readonly Attempt[], marginMs: number): readonly string[] {
  const broken: string[] = [];
  const byStart = [...attempts].sort((a, b) => a.startMs - b.startMs);
  for (const [i, earlier] of byStart.entries()) {
    for (let next = i + 1; next < byStart.length; next++) {
      const later = byStart[next] as Attempt;
      if (later.startMs >= earlier.endMs) break;
      if (later.startMs < earlier.startMs + marginMs || !later.isGranted) continue;
      if (later.endMs + marginMs < earlier.endMs) {
        broken.push(
          `lock ${resource}: ${later.owner} asked at ${later.startMs.toFixed(1)} ms and had it at ${later.endMs.toFixed(1)} ms, ` +
            `${earlier.owner} asked at ${earlier.startMs.toFixed(1)} ms and waited until ${earlier.endMs.toFixed(1)} ms`,
        );
      }
    }
  }
  return broken;
}

export function told(grant: Grant): string {
  return `${grant.owner} got token ${grant.token} (${when(grant)})`;
}
