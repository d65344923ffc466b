/**
 * Keeps writers away from the keys of a detached write whose earlier attempts they have spoiled
 * (detached-evaluations.ts). Otherwise it would have to pause in place, and would block the whole partition.
 *
 * Only clients' requests that name such a key wait. Scripts with undeclared keys and steps of transactions pass, so the
 * write still checks at its commit that its keys are unchanged.
 */
import { keyNamesIfValid } from '../../commands/framework/key-indices.ts';
import { callsOf, type Job } from '../evaluate/job.ts';
import { KeyMap } from '../records/key-map.ts';
import type { KeyName } from '../records/transaction-parts.ts';
import type { Task } from './scheduler.ts';
import type { JobHolder, WaitTable } from './waiting/wait-table.ts';

export class WriteBarrier implements JobHolder {
  readonly #waitTable: WaitTable;
  #guarded: { readonly job: Job; readonly keys: KeyMap<true> } | null = null;
  /** In order of arrival. */
  readonly #waiting = new Set<Job>();

  constructor(waitTable: WaitTable) {
    this.#waitTable = waitTable;
  }

  /** Runs the task while other writers of the job's keys wait. Such tasks must run one at a time. */
  *during(job: Job, task: Task): Task {
    const keys = new KeyMap<true>();
    for (const { namespace, key } of keysOf(job)) keys.set(namespace, key, true);
    this.#guarded = { job, keys };
    yield* task;
    this.#guarded = null;
    for (const waiter of this.#waiting) {
      this.#waitTable.extendDeadline(waiter);
      this.#waitTable.resume(waiter);
    }
    this.#waiting.clear();
  }

  /** True if the write may be evaluated now. If not, it waits here. */
  admits(job: Job): boolean {
    const guarded = this.#guarded;
    if (guarded === null || guarded.job === job || job.origin === 'node') return true;
    // The write is done. The blocked clients that it wakes must be served before the writers that wait here.
    if (guarded.job.state === 'answered') return true;
    if (!keysOf(job).some(({ namespace, key }) => guarded.keys.get(namespace, key) === true)) return true;
    this.#waitTable.suspend(job);
    this.#waitTable.addHolder(job, this);
    this.#waiting.add(job);
    return false;
  }

  finish(job: Job): void {
    this.#waiting.delete(job);
  }
}

function keysOf(job: Job): readonly KeyName[] {
  return callsOf(job).flatMap(({ command, argv, database }) => keyNamesIfValid(command, argv, database));
}
