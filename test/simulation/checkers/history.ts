/**
 * The operations of clients, in the form that checkers read: from the simulator and from real sockets alike.
 *
 * Times are milliseconds of one monotonic clock. A client does one thing at a time. After an unknown outcome it
 * continues under a new name, because its request may still be under way.
 *
 * | outcome | meaning |
 * |---|---|
 * | ok | the reply is the command's result; it took effect atomically between start and end |
 * | failed | the server, or a missing connection, guarantees that nothing of it was or will be applied |
 * | unknown | it may have taken effect at any time after its start, may do so later, or never |
 *
 * Checkers are pure functions of histories. They return the broken rules as text, or nothing.
 */

export interface Span {
  readonly client: string;
  readonly startMs: number;
  /**
   * The time at which the client received the result. For an unknown outcome, the time at which it gave up, which
   * limits nothing.
   */
  readonly endMs: number;
}

export type OutcomeKind = 'ok' | 'failed' | 'unknown';

/** The last time at which the operation may have taken effect. */
export function latestMs({ outcome, endMs }: { readonly outcome: OutcomeKind; readonly endMs: number }): number {
  return outcome === 'ok' ? endMs : Number.POSITIVE_INFINITY;
}

/**
 * Visits operations in the order of their starts, each with the best one, by `isBetter`, that had ended before; the
 * operation must have seen its effect. O(n log n).
 */
export function afterWhatEnded<T extends { readonly startMs: number; readonly endMs: number }>(
  operations: readonly T[],
  isBetter: (one: T, other: T) => boolean,
  visit: (later: T, best: T) => void,
): void {
  const byStart = [...operations].sort((a, b) => a.startMs - b.startMs);
  const byEnd = [...operations].sort((a, b) => a.endMs - b.endMs);
  let ended = 0;
  let best: T | undefined;
  for (const later of byStart) {
    for (let next = byEnd[ended]; next !== undefined && next.endMs < later.startMs; next = byEnd[++ended]) {
      if (best === undefined || isBetter(next, best)) best = next;
    }
    if (best !== undefined) visit(later, best);
  }
}

/** A span as text. */
export function when({ startMs, endMs }: { readonly startMs: number; readonly endMs: number }): string {
  return `${startMs.toFixed(1)}-${endMs.toFixed(1)} ms`;
}
