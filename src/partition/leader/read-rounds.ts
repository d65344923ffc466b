/**
 * Answers that wait for a confirmation of leadership, and for the commit of the changes that they saw.
 *
 * All reads that arrive during a round share the next one, so a busy leader sends few rounds for many reads (thesis
 * §6.4). A read needs no round if a lease is valid after its evaluation (thesis §6.4.1), or if another voter sent it
 * with its support (raft/read-index.ts).
 */
import type { LogIndex } from '../../base/ids.ts';
import type { Job } from '../evaluate/job.ts';

const ROUNDS_IN_FLIGHT_MAX = 1;

interface Round {
  readonly context: number;
  readonly startedMs: number;
  readonly jobs: Job[];
}

export class ReadRounds {
  #waiting: Job[] = [];
  #rounds: Round[] = [];
  /** Confirmed reads that saw a change which has not committed. */
  #observing: Job[] = [];
  #lastContext = 0;

  /** True if a read waits for a round that has not started. */
  get hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  add(job: Job): void {
    this.#waiting.push(job);
  }

  /** The job needs no round, only the commit of the changes that it saw. */
  addConfirmed(job: Job): void {
    this.#observing.push(job);
  }

  /** Context of a round to start now, or 0. `force` starts one even if no read waits (lease renewal). */
  startRound(nowMs: number, force: boolean): number {
    if (this.#waiting.length === 0 && !force) return 0;
    if (this.#rounds.length >= ROUNDS_IN_FLIGHT_MAX) return 0;
    this.#lastContext++;
    this.#rounds.push({ context: this.#lastContext, startedMs: nowMs, jobs: this.#waiting });
    this.#waiting = [];
    return this.#lastContext;
  }

  /** The round and all before it are confirmed. Returns when the latest of them started, or -1 if it is unknown. */
  confirm(context: number): number {
    let startedMs = -1;
    while (this.#rounds.length > 0 && (this.#rounds[0] as Round).context <= context) {
      const round = this.#rounds.shift() as Round;
      startedMs = round.startedMs;
      for (const job of round.jobs) this.#observing.push(job);
    }
    return startedMs;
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
