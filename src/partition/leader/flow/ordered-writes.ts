/**
 * Holds each write of a client until this node has learned all revisions that were committed before its arrival
 * (revision-order.ts). The steps of a transaction do not wait, because their coordinator has learned them.
 *
 * Hot path (bench: compat/bench/order.ts).
 */
import type { Job } from '../../evaluate/job.ts';
import type { LeaderHost } from '../leader-host.ts';
import type { WaitTable } from '../waiting/wait-table.ts';
import { NO_ORDER } from '../../revision-order.ts';

export class OrderedWrites {
  readonly #host: LeaderHost;
  readonly #waitTable: WaitTable;
  /** In order of arrival. A job that was refused or cancelled since is no longer deferred. */
  readonly #waiting: { readonly round: number; readonly jobs: Job[] }[] = [];
  readonly #wake = (): void => this.#host.wake();

  constructor(host: LeaderHost, waitTable: WaitTable) {
    this.#host = host;
    this.#waitTable = waitTable;
  }

  /** True if the new job must wait. It is then in the wait table. */
  hold(job: Job): boolean {
    const { order } = this.#host;
    if (order?.isActive !== true || !job.mayWrite || job.origin === 'node') return false;
    const round = order.nextRound();
    if (round <= order.learnedRound) return false;
    const last = this.#waiting.at(-1);
    if (last?.round === round) last.jobs.push(job);
    else this.#waiting.push({ round, jobs: [job] });
    this.#waitTable.hold(job, NO_ORDER);
    this.#host.wake();
    return true;
  }

  /** Hands out the jobs whose round is complete. */
  release(start: (job: Job) => void): void {
    const { order } = this.#host;
    for (let first = this.#waiting[0]; first !== undefined; first = this.#waiting[0]) {
      if (order?.isActive === true && first.round > order.learnedRound && first.jobs.some(isWaiting)) {
        order.onProgress(this.#wake);
        return;
      }
      this.#waiting.shift();
      for (const job of first.jobs) if (isWaiting(job)) start(job);
    }
  }
}

function isWaiting(job: Job): boolean {
  return job.state === 'deferred';
}
