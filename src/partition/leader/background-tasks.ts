/**
 * Background tasks: long-running work for requests, done in slices between evaluations, so that other requests of the
 * partition are evaluated meanwhile.
 */
import type { InSteps } from '../../base/in-steps.ts';
import { isPauseDue } from '../../base/pause.ts';
import type { LeaderHost } from './leader-host.ts';

/**
 * Length of a slice in ms. Another client's write takes several ticks until its reply, and is delayed by a slice in
 * each.
 */
const SLICE_MS = 3;
/** Maximum number of tasks that run round-robin. Later ones wait, since each may hold much memory. */
const OPEN_MAX = 4;

export class BackgroundTasks {
  readonly #host: Pick<LeaderHost, 'clock' | 'wake' | 'noteProgress'>;
  readonly #works: InSteps<void>[] = [];

  constructor(host: Pick<LeaderHost, 'clock' | 'wake' | 'noteProgress'>) {
    this.#host = host;
  }

  add(steps: InSteps<void>): void {
    this.#works.push(steps);
    this.#host.wake();
  }

  /** Resolves when all steps are taken; never resolves if leadership ends first. */
  run(steps: InSteps<void>): Promise<void> {
    return new Promise((done) => {
      this.add(endingWith(steps, done));
    });
  }

  /** Does one slice of the work; called once per tick, between evaluations. */
  step(): void {
    const steps = this.#works.shift();
    if (steps === undefined) return;
    const { clock } = this.#host;
    const sinceMs = clock.monotonicMs();
    let isDone = false;
    do isDone = steps.next().done === true;
    while (!isDone && !isPauseDue(clock, sinceMs, SLICE_MS));
    if (!isDone) this.#works.splice(OPEN_MAX - 1, 0, steps);
    if (this.#works.length === 0) return;
    this.#host.noteProgress();
    this.#host.wake();
  }

  clear(): void {
    this.#works.length = 0;
  }
}

function* endingWith(steps: InSteps<void>, done: () => void): InSteps<void> {
  yield* steps;
  done();
}
