/** Tasks that work on behalf of suspended jobs. */
import { Queue } from '../../base/queue.ts';
import type { Job } from '../evaluate/job.ts';
import type { Scheduler, Task } from './scheduler.ts';
import type { WaitTable } from './waiting/wait-table.ts';

/**
 * Takes the steps of `task` while the job is suspended, so no step needs to check that. The task ends by resuming,
 * answering or refusing the job.
 */
export function* whileSuspended(waitTable: WaitTable, job: Job, task: Task): Task {
  while (waitTable.isSuspended(job)) {
    const step = task.next();
    if (step.done === true) break;
    yield step.value;
  }
  // A job that was resumed is evaluated after this slice, and the next task of a queue must see its changes.
  if (job.state === 'ready') yield 'stalled';
}

/** Runs tasks one after the other, in order of arrival. That bounds their memory, so they wait for no other tasks. */
export class TaskQueue {
  readonly #scheduler: Scheduler;
  readonly #tasks = new Queue<Task>();
  #isRunning = false;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  add(task: Task): void {
    this.#tasks.push(task);
    if (!this.#isRunning) this.#scheduler.addFirst(this.#run());
    this.#isRunning = true;
  }

  *#run(): Task {
    for (let task = this.#tasks.shift(); task !== undefined; task = this.#tasks.shift()) yield* task;
    this.#isRunning = false;
  }
}
