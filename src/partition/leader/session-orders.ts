/**
 * Keeps the requests of each session in order. While one request waits, later ones with the same session order are
 * queued behind it, in order, until it is done. PARKED_REQUESTS_MAX bounds them, together with the requests that wait
 * for keys.
 */
import { mustExist } from '../../base/assert.ts';
import type { Job } from '../evaluate/job.ts';

export class SessionOrders {
  /** Has an entry for a session order exactly while one of its requests waits. */
  readonly #behind = new Map<number, Job[]>();
  #jobCount = 0;

  /** Number of requests that are queued behind others. */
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
    mustExist(this.#behind.get(job.sessionOrder), 'only a held session order has a queue').push(job);
    this.#jobCount++;
  }

  /** Removes the session order and returns the requests behind the first, in order. */
  release(sessionOrder: number): readonly Job[] {
    const held = this.#behind.get(sessionOrder) ?? [];
    this.#behind.delete(sessionOrder);
    this.#jobCount -= held.length;
    return held;
  }

  /**
   * Removes all session orders and returns the requests that were queued behind others. Sessions come in no particular
   * order.
   */
  clear(): readonly Job[] {
    const jobs = [...this.#behind.values()].flat();
    this.#behind.clear();
    this.#jobCount = 0;
    return jobs;
  }
}
