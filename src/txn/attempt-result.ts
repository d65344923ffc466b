/** What an attempt leaves to the request that made it. */
import type { Reply } from '../resp/reply.ts';
import type { CONFLICT } from './two-phase-client.ts';
import type { Waiting } from './waiting.ts';

/**
 * The outcome of one attempt: an answer, a conflict with another transaction (the attempt is repeated), or a wait for a
 * key.
 */
export type Result = { readonly reply: Reply } | typeof CONFLICT | { readonly waitsFor: Waiting };

/** What later attempts of a blocking request know about the first attempt. */
export interface FirstAttempt {
  /** Monotonic ms at which the request began. */
  readonly sinceMs: number;
  /** Partition time at that instant. */
  ms: number;
  remembered: string;
}
