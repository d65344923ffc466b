import type { Timestamp } from '../../base/ids.ts';
import { hashOfName } from '../../base/name-hash.ts';

/** Holders of one name. Each change rewrites the record with all of them. */
export const HOLDERS_MAX = 1_000;
/** Waiters whose order the record keeps. */
export const QUEUE_MAX = 1_000;
export const PERMITS_MAX = 2 ** 31 - 1;

/** The index is stored: append only. */
export const LOCK_MODES = ['exclusive', 'shared', 'semaphore'] as const;

/** What an owner asks for. Grants can coexist if they have one mode, and their permits exceed none of their limits. */
export interface Terms {
  readonly mode: (typeof LOCK_MODES)[number];
  readonly permits: number;
  readonly limit: number;
}

export const EXCLUSIVE: Terms = { mode: 'exclusive', permits: 1, limit: 1 };
export const SHARED: Terms = { mode: 'shared', permits: 1, limit: PERMITS_MAX };

export interface Grant {
  /** One character per byte. */
  readonly owner: string;
  readonly terms: Terms;
  /** Its fencing token, from 1. */
  readonly token: number;
  /** Partition time (ms) at which it lapses. */
  readonly expiresAtMs: number;
  /** Its commit timestamp. */
  readonly acquiredAt: Timestamp;
  /** A later token may have been granted regardless of this grant: by SET NX, or before a restore. */
  readonly isOutdated: boolean;
}

export const NO_GRANTS: readonly Grant[] = [];
const NO_QUEUE: readonly number[] = [];

/**
 * A fenced lock (KAHUNA.LOCK) or a semaphore. The record also counts successful calls of SET NX with an expiry for the
 * key of the same name (commands/locks/lock-tokens.ts). It outlives release and expiry, because the tokens of a name
 * must never fall.
 */
export class Lock {
  /** Highest fencing token ever granted; never falls. */
  readonly highestToken: number;
  /** In the order of their tokens, each of another owner. A lapsed grant stays until a holder changes the record. */
  readonly grants: readonly Grant[];
  /** The first waiters in their order, by `waiterId`: a copy for the next leader (partition/leader/lock-order.ts). */
  readonly queue: readonly number[];

  constructor(highestToken: number, grants: readonly Grant[] = NO_GRANTS, queue: readonly number[] = NO_QUEUE) {
    this.highestToken = highestToken;
    this.grants = grants.length === 0 ? NO_GRANTS : grants;
    this.queue = queue.length === 0 ? NO_QUEUE : queue;
  }

  get type(): 'lock' {
    return 'lock';
  }

  /** Partition time (ms) at which its last grant lapses; 0 if it has none. */
  get endMs(): number {
    let endMs = 0;
    for (const { expiresAtMs } of this.grants) endMs = Math.max(endMs, expiresAtMs);
    return endMs;
  }

  /** The grants that have not lapsed at this partition time. */
  grantsAt(nowMs: number): readonly Grant[] {
    const { grants } = this;
    for (const grant of grants) {
      if (grant.expiresAtMs <= nowMs) return grants.filter(({ expiresAtMs }) => expiresAtMs > nowMs);
    }
    return grants;
  }

  /** The lock after tokens up to this one went to others. Its owners keep their leases, but fences refuse them. */
  passedBy(token: number): Lock {
    if (token <= this.highestToken) return this;
    return new Lock(
      token,
      this.grants.map((grant) => ({ ...grant, isOutdated: true })),
      this.queue,
    );
  }
}

/**
 * 52 bits that stand for an owner in `Lock.queue`, whatever the length of its name. They are stored, so they must never
 * change. Two owners with the same id could only swap their places.
 */
export function waiterId(owner: string): number {
  return (hashOfName(owner, 1) >>> 12) * 2 ** 32 + (hashOfName(owner, 0x5bd1e995) >>> 0);
}
