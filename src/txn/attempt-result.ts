/** What an attempt leaves to the request that made it. */
import type { ChangeNeed } from '../partition/evaluate/evaluation-interrupts.ts';
import type { Reply } from '../resp/reply.ts';
import type { TransactionView } from './evaluation/transaction-view.ts';
import type { CONFLICT } from './commit/two-phase-client.ts';
import type { Awaited } from './waiting.ts';

/**
 * The outcome of one attempt: an answer, a conflict with another transaction (the attempt is repeated), or a wait for a
 * key.
 */
export type Result = { readonly reply: Reply } | typeof CONFLICT | { readonly waitsFor: Awaited };

/** What later attempts of a blocking request know about the first attempt. */
export interface FirstAttempt {
  /** Monotonic ms at which the request began. */
  readonly sinceMs: number;
  /** Partition time at that instant. */
  ms: number;
  remembered: string;
  /** See Overlay. They are those of the last wait, and outlast a conflict. */
  turns?: readonly string[];
}

/** Describes the wait of a request, right after the view has evaluated it. */
export function waitAfter(view: TransactionView, first: FirstAttempt, { keys, type, group }: ChangeNeed): Result {
  first.ms = view.firstRunMs;
  first.remembered = view.remembered;
  return { waitsFor: { keys: view.source.checksOf(keys), type, group } };
}
