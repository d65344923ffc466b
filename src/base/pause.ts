/**
 * Long work runs in slices. Between them the event loop runs, so that heartbeats are sent, answers are read, and other
 * partitions are served.
 */
import type { Clock, Timers } from './platform.ts';

/**
 * Length of a slice in ms: roughly the longest delay that a piece of long work causes for others. Well below the
 * interval of heartbeats, which leave between slices.
 */
export const SLICE_MS = 10;

/** True if work whose slice began at the monotonic time `sinceMs` should continue in a later tick. */
export function isPauseDue(clock: Clock, sinceMs: number, sliceMs = SLICE_MS): boolean {
  return clock.isPauseDue === undefined ? clock.monotonicMs() - sinceMs >= sliceMs : clock.isPauseDue();
}

/** With 0 ms, it resolves in a later tick of the event loop. */
export function sleep({ timers }: { readonly timers: Pick<Timers, 'after'> }, ms: number): Promise<void> {
  return new Promise((resolve) => timers.after(ms, resolve));
}

/** Resolves once everything that is ready in this tick of the event loop has been handled. */
export function endOfTick(timers: Pick<Timers, 'endOfTick'>): Promise<void> {
  return new Promise((resolve) => timers.endOfTick(resolve));
}
