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
  /** A later token may have been granted regardless of this grant, before a restore. */
  readonly isOutdated: boolean;
  /** See client.ts. */
  readonly client: string;
}

/** What is held: a lock of KAHUNA.LOCK, permits of a semaphore, or the key of a lock library. */
export const LOCK_KINDS = ['lock', 'semaphore', 'key'] as const;
export type LockKind = (typeof LOCK_KINDS)[number];

export function kindOf({ terms }: Grant): LockKind {
  return terms.mode === 'semaphore' ? 'semaphore' : 'lock';
}
