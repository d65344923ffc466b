/**
 * The one clock and the one queue of a simulation: events in a binary heap by (time, sequence), run one by one. Events
 * of the far future wait beside it, unsorted: most of them are time-outs, which are cancelled before their time.
 *
 * Between two events, every promise that the first one has settled runs to its end. That needs no round of the event
 * loop: an event runs as a process.nextTick callback and queues a microtask, behind all others, that queues the next
 * event; Node empties the microtask queue before the next tick. (The microtask is a promise's: queueMicrotask does
 * more.) Now and then the event loop continues, so that unhandled rejections are reported and a test's own time-out can
 * fire.
 */
import type { TimerHandle, Timers } from '../../src/base/platform.ts';

class Event implements TimerHandle {
  readonly atMs: number;
  readonly sequence: number;
  /** Null once it ran or was cancelled. */
  callback: (() => void) | null;

  constructor(atMs: number, sequence: number, callback: () => void) {
    this.atMs = atMs;
    this.sequence = sequence;
    this.callback = callback;
  }

  cancel(): void {
    this.callback = null;
  }
}

const EVENTS_PER_ROUND = 5_000;
const SETTLED = Promise.resolve();
/** Events within this time are in the heap, ms. */
const NEAR_MS = 500;
/** Maximum number of events without time passing between them: more mean that events trigger each other for ever. */
const MOMENT_EVENTS_MAX = 200_000;

export class SimScheduler implements Timers {
  #nowMs = 0;
  #sequence = 0;
  /** Events before `#farFromMs`. */
  readonly #heap: Event[] = [];
  #far: Event[] = [];
  #farFromMs = NEAR_MS;
  /** Events that ran at the present instant. */
  #momentCount = 0;
  /** Events that ran. */
  count = 0;
  /** A hash of the times and the order of all events that ran: equal for equal runs. */
  timeHash = 0x811c_9dc5;

  get nowMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, callback: () => void): TimerHandle {
    const event = new Event(this.#nowMs + Math.max(0, delayMs), this.#sequence++, callback);
    if (event.atMs < this.#farFromMs) this.#push(event);
    else this.#far.push(event);
    return event;
  }

  endOfTick(callback: () => void): void {
    this.after(0, callback);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve));
  }

  /** Runs until `isOver` holds or `limitMs` of simulated time have passed; true in the first case. */
  run(limitMs: number, isOver: () => boolean = () => false): Promise<boolean> {
    const untilMs = this.#nowMs + limitMs;
    return new Promise((resolve, reject) => {
      const step = (): void => {
        if (isOver()) {
          resolve(true);
          return;
        }
        const event = this.#next(untilMs);
        if (event === null) {
          this.#nowMs = untilMs;
          resolve(false);
          return;
        }
        if (event.atMs > this.#nowMs) this.#momentCount = 0;
        else if (++this.#momentCount > MOMENT_EVENTS_MAX) {
          reject(new Error(`time stands still at ${this.#nowMs.toFixed(3)} ms, after ${MOMENT_EVENTS_MAX} events`));
          return;
        }
        this.#nowMs = event.atMs;
        this.count++;
        this.timeHash = Math.imul(this.timeHash ^ (event.atMs * 1_024) ^ event.sequence, 0x0100_0193);
        const { callback } = event;
        event.callback = null;
        try {
          callback?.();
        } catch (error) {
          reject(error instanceof Error ? error : new Error(String(error)));
          return;
        }
        void SETTLED.then(again);
      };
      const again = (): void => {
        if (this.count % EVENTS_PER_ROUND === 0) setImmediate(step);
        else process.nextTick(step);
      };
      again();
    });
  }

  #next(untilMs: number): Event | null {
    for (;;) {
      if (this.#heap.length === 0) this.#approach();
      const top = this.#heap[0];
      if (top === undefined || top.atMs > untilMs) return null;
      this.#pop();
      if (top.callback !== null) return top;
    }
  }

  /** The heap is empty: moves the next events into it. */
  #approach(): void {
    const waiting = this.#far.filter(({ callback }) => callback !== null);
    const firstMs = waiting.reduce((first, { atMs }) => Math.min(first, atMs), Number.POSITIVE_INFINITY);
    this.#farFromMs = Math.max(this.#nowMs, Math.min(firstMs, Number.MAX_SAFE_INTEGER)) + NEAR_MS;
    this.#far = waiting.filter(({ atMs }) => atMs >= this.#farFromMs);
    for (const event of waiting) if (event.atMs < this.#farFromMs) this.#push(event);
  }

  #push(event: Event): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(event);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent] as Event;
      if (isBefore(above, event)) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = event;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop() as Event;
    const size = heap.length;
    if (size === 0) return;
    let at = 0;
    for (;;) {
      let child = at * 2 + 1;
      if (child >= size) break;
      if (child + 1 < size && isBefore(heap[child + 1] as Event, heap[child] as Event)) child++;
      if (!isBefore(heap[child] as Event, last)) break;
      heap[at] = heap[child] as Event;
      at = child;
    }
    heap[at] = last;
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.sequence < b.sequence);
}
