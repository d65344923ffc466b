/**
 * Decides whether the JavaScript thread has time to wait for the disk. Leaving a write to another thread costs two
 * thread switches. That is too much while the thread is free anyway, or if waiting takes only a small share of its
 * time.
 */
import { type EventLoopUtilization, performance } from 'node:perf_hooks';

/** Shortest interval that is evaluated, in ms. */
const SPAN_MS = 20;
/** Share of its time that a busy thread may wait. */
const HELD_SHARE_MAX = 0.25;

export class ThreadLoad {
  #since: EventLoopUtilization = performance.eventLoopUtilization();
  #sinceMs = performance.now();
  /** Time for which the disk has blocked the thread since then, in ms. */
  #heldMs = 0;
  #hasTime = true;

  hasTimeToHold(nowMs: number): boolean {
    if (nowMs - this.#sinceMs < SPAN_MS) return this.#hasTime;
    const now = performance.eventLoopUtilization();
    const activeMs = now.active - this.#since.active;
    const idleMs = now.idle - this.#since.idle;
    this.#hasTime = hasTimeToHold({ workMs: activeMs - this.#heldMs, heldMs: this.#heldMs, idleMs });
    this.#since = now;
    this.#sinceMs = nowMs;
    this.#heldMs = 0;
    return this.#hasTime;
  }

  held(durationMs: number): void {
    this.#heldMs += durationMs;
  }
}

/** Decides from how the thread spent an interval. */
export function hasTimeToHold(span: {
  readonly workMs: number;
  readonly heldMs: number;
  readonly idleMs: number;
}): boolean {
  const { workMs, heldMs, idleMs } = span;
  return workMs <= heldMs + idleMs || heldMs <= HELD_SHARE_MAX * (workMs + heldMs + idleMs);
}
