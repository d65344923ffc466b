/** The steps of a cross-partition request and their durations, for the slow log. A step that is repeated adds up. */
import type { Clock } from '../base/platform.ts';

export class Trace {
  /** What the coordinator has reported of a request that was forwarded. */
  remoteSteps: string | null = null;
  readonly #clock: Clock;
  readonly #subject: string;
  readonly #stepMs = new Map<string, number>();
  #lastMs: number;
  #attemptCount = 0;
  /** The number of requests in its last attempt. */
  #batchSize = 0;

  constructor(clock: Clock, subject = 'transaction') {
    this.#subject = subject;
    this.#clock = clock;
    this.#lastMs = clock.monotonicMs();
  }

  /** The time since the end of the last step was spent in this one. */
  lap(step: string): void {
    this.#add(step, this.#clock.monotonicMs() - this.#lastMs);
  }

  addAttempt(attempt: Trace, batchSize: number): void {
    this.#attemptCount++;
    this.#batchSize = batchSize;
    for (const [step, ms] of attempt.#stepMs) this.#add(step, ms);
  }

  #add(step: string, ms: number): void {
    this.#stepMs.set(step, (this.#stepMs.get(step) ?? 0) + ms);
    this.#lastMs += ms;
  }

  /** Null if no transaction has run. */
  describe(): string | null {
    if (this.#stepMs.size === 0) return null;
    const way = this.#attemptCount === 0 ? '' : `, attempt ${this.#attemptCount}, batch of ${this.#batchSize}`;
    const steps = Array.from(this.#stepMs, ([step, ms]) => `${step} ${ms.toFixed(1)} ms`).join(', ');
    return `${this.#subject}${way}: ${steps}${this.remoteSteps === null ? '' : `; ${this.remoteSteps}`}`;
  }
}
