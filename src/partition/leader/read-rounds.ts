/**
 * Answers that wait for a confirmation of leadership, and for the commit of the changes that they saw.
 *
 * All reads of a tick share one round (thesis §6.4), which does not wait for earlier rounds. A read needs no round if a
 * lease is valid after its evaluation (thesis §6.4.1), or if another voter sent it with its support
 * (raft/read-index.ts).
 */
import type { LogIndex } from '../../base/ids.ts';
import type { Job } from '../evaluate/job.ts';
import type { Clock } from '../../base/platform.ts';

interface Round {
  readonly context: number;
  readonly startedMs: number;
  readonly startedWallMs: number;
  readonly jobs: Job[];
}

export class ReadRounds {
  #waiting: Job[] = [];
  #rounds: Round[] = [];
  /** Confirmed reads that saw a change which has not committed. */
  #observing: Job[] = [];
  #lastContext = 0;

  add(job: Job): void {
    this.#waiting.push(job);
  }

  /** The job needs no round, only the commit of the changes that it saw. */
  addConfirmed(job: Job): void {
    this.#observing.push(job);
  }

  /** Context of a round to start now, or 0. A lease needs one only if none is under way. */
  startRound(clock: Pick<Clock, 'monotonicMs' | 'wallMs'>, isLeaseDue: boolean): number {
    if (this.#waiting.length === 0 && (!isLeaseDue || this.#rounds.length > 0)) return 0;
    const context = ++this.#lastContext;
    this.#rounds.push({ context, startedMs: clock.monotonicMs(), startedWallMs: clock.wallMs(), jobs: this.#waiting });
    this.#waiting = [];
    return context;
  }

  /** The round and all before it are confirmed. Returns the latest of them, unless it is unknown. */
  confirm(context: number): Round | undefined {
    let latest: Round | undefined;
    for (let round = this.#rounds[0]; round !== undefined && round.context <= context; round = this.#rounds[0]) {
      latest = this.#rounds.shift();
      for (const job of round.jobs) this.#observing.push(job);
    }
    return latest;
  }

  /** Completes the jobs whose observed changes have committed, in the order of their confirmation. */
  release(commitIndex: LogIndex, complete: (job: Job) => void): void {
    if (this.#observing.length === 0) return;
    const jobs = this.#observing;
    this.#observing = [];
    for (const job of jobs) {
      if (job.observedIndex <= commitIndex) complete(job);
      else if (job.state === 'answered') this.#observing.push(job);
    }
  }

  /** In order of evaluation, as far as they have waited for rounds. */
  jobs(): readonly Job[] {
    return [...this.#observing, ...this.#rounds.flatMap((round) => round.jobs), ...this.#waiting];
  }

  clear(): void {
    this.#waiting = [];
    this.#rounds = [];
    this.#observing = [];
  }
}
