/** A node's counters about locks. Its leaders count what they change, and its sessions what they answer. */
import type { LockKind } from '../../values/locks/grant.ts';

/** The upper bounds of the buckets, from a round trip to a long job. */
export const DURATION_BOUNDS_MS = [
  1, 3, 10, 30, 100, 300, 1e3, 3e3, 10e3, 30e3, 100e3, 300e3, 1_000e3, 3_600e3,
] as const;

export class Durations {
  count = 0;
  sumMs = 0;
  /** Not cumulative. A duration above all bounds is in none. */
  readonly buckets: number[] = DURATION_BOUNDS_MS.map(() => 0);

  add(ms: number): void {
    this.count++;
    this.sumMs += ms;
    const at = DURATION_BOUNDS_MS.findIndex((boundMs) => ms <= boundMs);
    if (at !== -1) this.buckets[at] = (this.buckets[at] ?? 0) + 1;
  }
}

export class LockCounts {
  acquisitions = 0;
  refusals = 0;
  /** Leases that have ended without a release. */
  expirations = 0;
  readonly waited = new Durations();
  readonly held = new Durations();
}

export type LockStats = Readonly<Record<LockKind, LockCounts>>;

export function createLockStats(): LockStats {
  return { lock: new LockCounts(), semaphore: new LockCounts(), key: new LockCounts() };
}
