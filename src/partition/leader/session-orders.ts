/**
 * Strands in which a request waits. Later requests of the same strand stand behind it, in order, until it is done.
 * PARKED_REQUESTS_MAX bounds them, together with the requests that wait for keys.
 */
import { mustExist } from '../../base/assert.ts';
import type { Job } from '../evaluate/job.ts';

export class SessionOrders {
  /** Holds a strand exactly while a request of it waits. */
  readonly #behind = new Map<number, Job[]>();
  #jobCount = 0;

  /** Number of requests that stand behind others. */
  get jobCount(): number {
    return this.#jobCount;
  }

  isHeld(sessionOrder: number): boolean {
    return this.#behind.has(sessionOrder);
  }

  hold(sessionOrder: number): void {
    if (!this.#behind.has(sessionOrder)) this.#behind.set(sessionOrder, []);
  }

  enqueue(job: Job): void {
    mustExist(this.#behind.get(job.sessionOrder), 'only a held strand has a queue').push(job);
    this.#jobCount++;
  }

  /** Removes the strand and returns the requests behind the first, in order. */
  release(sessionOrder: number): readonly Job[] {
    const held = this.#behind.get(sessionOrder) ?? [];
    this.#behind.delete(sessionOrder);
    this.#jobCount -= held.length;
    return held;
  }

  /** Removes all strands and returns the requests that stood behind others, in no particular order of strands. */
  clear(): readonly Job[] {
    const jobs = [...this.#behind.values()].flat();
    this.#behind.clear();
    this.#jobCount = 0;
    return jobs;
  }
}
