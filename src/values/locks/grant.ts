/** What one holder of a lock or a semaphore has. */
import type { Timestamp } from '../../base/ids.ts';

/** The index is stored: append only. */
export const LOCK_MODES = ['exclusive', 'shared', 'semaphore'] as const;

/** What an owner asks for. Grants can coexist if they have one mode, and their permits exceed none of their limits. */
export interface Terms {
  readonly mode: (typeof LOCK_MODES)[number];
  readonly permits: number;
  readonly limit: number;
}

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
