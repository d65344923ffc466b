/**
 * Lets long work name itself, so that a stall can be explained (node/stalls/stall-detector.ts).
 *
 * The event loop belongs to the thread, and so does its observer. Nothing flows back from the observer, so the code
 * behaves the same without one, as in the simulator.
 */

/** Work that may occupy the thread for long. `disk` is a sync for which the thread itself waits. */
export type Work = 'apply' | 'snapshot' | 'script' | 'indexing' | 'disk';

/** A pause of the event loop or a slow sync of the log, with its cause. These are names of events in LATENCY. */
export type StallEvent =
  `pause-${Work | 'gc' | 'cpu' | 'blocked' | 'other'}` | `sync-${'compaction' | 'snapshot' | 'disk'}`;

export interface StallSink {
  /** Shorter stalls are not reported. */
  readonly thresholdMs: number;
  record(event: StallEvent, durationMs: number): void;
}

export interface ThreadObserver {
  runAs<T>(work: Work, step: () => T): T;
  /** For work that has measured its own time. */
  worked(work: Work, durationMs: number): void;
  /** A sync of the log has just ended, and was slow for another reason than a busy thread. */
  syncedSlowly(durationMs: number): void;
  /** The timer of the next Raft tick was set, so the thread should wake after this time. */
  expectTick(delayMs: number): void;
}

export const thread: { observer: ThreadObserver | null } = { observer: null };

/** Counts the synchronous part of the step as this work. It reads the clock twice, so it is not for each request. */
export function runAs<T>(work: Work, step: () => T): T {
  return thread.observer === null ? step() : thread.observer.runAs(work, step);
}
