/**
 * Shares the event loop among the work of a partition's leader, so that the node exchanges messages with other nodes
 * between any two time slices. In order of priority:
 *
 * 1. Ready requests, whose wait has ended. They run as soon as the present evaluation ends.
 * 2. New requests. They run as they arrive until the slice of this tick is used up. Later ones are deferred, in order,
 *    except that renewals and releases of locks go first.
 * 3. Background tasks that a request waits for. They get one short slice in each tick, round-robin.
 * 4. Idle tasks, which nobody waits for. They get that slice if no other task wants it, and rest afterwards.
 *
 * The queues may hold jobs that were refused or cancelled since. A job's state tells whether it still belongs there.
 *
 * Hot path (bench: compat/bench, GET and SET): usually all queues are empty.
 */
import { isPauseDue, SLICE_MS } from '../../base/pause.ts';
import { Queue } from '../../base/queue.ts';
import type { Batch } from '../evaluate/batch.ts';
import type { Job } from '../evaluate/job.ts';
import { BACKGROUND_SLICE_MS, HEADROOM_RETRY_MS, PARKED_REQUESTS_MAX, WRITE_SLICE_MS } from '../limits.ts';
import type { LeaderHost } from './leader-host.ts';
import type { LeaderTime } from './leader-time.ts';

/** Maximum number of tasks that run round-robin. Later ones wait, since each may hold much memory. */
const ROUND_ROBIN_MAX = 4;
/** The slice of an idle task is followed by a pause of this many times its length. */
const IDLE_REST = 4;

/**
 * Work that may pause after each step. Steps are taken between evaluations, so a step may use the view. A task that
 * cannot proceed yields 'stalled': it is tried again in the next tick, or after HEADROOM_RETRY_MS if none comes.
 */
export type Task<T = void> = Generator<undefined | 'stalled', T, undefined>;

type TaskPriority = 'background' | 'idle';

type SchedulerHost = Pick<LeaderHost, 'clock' | 'wake' | 'noteProgress'>;

export class Scheduler {
  readonly #host: SchedulerHost;
  readonly #time: Pick<LeaderTime, 'wakeAt'>;
  readonly #batch: Pick<Batch, 'isEmpty'>;
  readonly #ready = new Queue<Job>();
  readonly #urgent = new Queue<Job>();
  readonly #deferred = new Queue<Job>();
  readonly #tasks: Record<TaskPriority, Task[]> = { background: [], idle: [] };
  /** Measured time of evaluations in this slice, in ms. */
  #usedMs = 0;
  /** An urgent job has taken the whole last slice. */
  #hasSkippedOthers = false;
  /** Monotonic ms until which idle tasks rest. */
  #restsUntilMs = 0;

  constructor(host: SchedulerHost, time: Pick<LeaderTime, 'wakeAt'>, batch: Pick<Batch, 'isEmpty'>) {
    this.#host = host;
    this.#time = time;
    this.#batch = batch;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Requests

  get hasReady(): boolean {
    return this.#ready.length !== 0;
  }

  addReady(job: Job): void {
    this.#ready.push(job);
    this.#host.wake();
  }

  takeReady(): Job | undefined {
    for (;;) {
      const job = this.#ready.shift();
      if (job === undefined || job.state === 'ready' || job.state === 'released') return job;
    }
  }

  /** True if a new request must be deferred: others are already, or the time is used up. */
  get isUsedUp(): boolean {
    return this.#deferred.length + this.#urgent.length !== 0 || this.isOutOfTime;
  }

  get isOutOfTime(): boolean {
    return this.#usedMs >= this.#sliceMs();
  }

  #sliceMs(): number {
    return this.#batch.isEmpty ? SLICE_MS : WRITE_SLICE_MS;
  }

  /** Counts the time of an evaluation towards this slice. */
  spend(ms: number): void {
    this.#usedMs += ms;
    if (this.isUsedUp) this.#host.wake();
  }

  /** False if too many requests are deferred. */
  defer(job: Job, isUrgent = false): boolean {
    const queue = isUrgent ? this.#urgent : this.#deferred;
    if (queue.length >= PARKED_REQUESTS_MAX) return false;
    queue.push(job);
    this.#host.wake();
    return true;
  }

  /**
   * Begins the next slice: starts deferred jobs while there is time, and while `start` returns true. Jobs that are
   * deferred meanwhile wait for a later slice.
   */
  nextSlice(start: (job: Job) => boolean): void {
    this.#usedMs = 0;
    if (this.#deferred.length + this.#urgent.length === 0) return;
    const { clock } = this.#host;
    const startedMs = clock.monotonicMs();
    // Each queue has its own time, so that urgent jobs cannot starve the others, even if all of them pause.
    const [first, second] = this.#hasSkippedOthers ? [this.#deferred, this.#urgent] : [this.#urgent, this.#deferred];
    const mayGoOn = this.#startFrom(first, start);
    if (mayGoOn) this.#startFrom(second, start);
    this.#hasSkippedOthers = !mayGoOn && first === this.#urgent;
    this.#usedMs = clock.monotonicMs() - startedMs;
    if (this.isUsedUp) this.#host.wake();
  }

  /** False if `start` has returned false. */
  #startFrom(queue: Queue<Job>, start: (job: Job) => boolean): boolean {
    const { clock } = this.#host;
    const startedMs = clock.monotonicMs();
    for (let left = queue.length; left > 0; left--) {
      const job = queue.shift();
      if (job?.state !== 'deferred') continue;
      if (!start(job)) return false;
      if (clock.monotonicMs() - startedMs >= this.#sliceMs()) break;
    }
    return true;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Tasks

  add(task: Task, priority: TaskPriority = 'background'): void {
    this.#tasks[priority].push(task);
    this.#host.wake();
  }

  /** Adds a background task that joins the round-robin at once, however many others wait. */
  addFirst(task: Task): void {
    this.#tasks.background.unshift(task);
    this.#host.wake();
  }

  /** Resolves when all steps are taken; never resolves if leadership ends first. */
  run<T>(task: Task<T>): Promise<T> {
    return new Promise((done) => {
      this.add(endingWith(task, done));
    });
  }

  /** Gives one slice to the first task that can proceed; called once per tick, between evaluations. */
  runTasks(): void {
    const { background, idle } = this.#tasks;
    if (background.length + idle.length === 0) return;
    const { clock } = this.#host;
    const startedMs = clock.monotonicMs();
    if (this.#runFirst(background, startedMs)) {
      if (background.length > 0) this.#host.noteProgress();
    } else if (startedMs < this.#restsUntilMs) {
      this.#time.wakeAt(this.#restsUntilMs);
      return;
    } else if (this.#runFirst(idle, startedMs)) {
      const endedMs = clock.monotonicMs();
      this.#restsUntilMs = endedMs + IDLE_REST * (endedMs - startedMs);
    } else {
      this.#time.wakeAt(startedMs + HEADROOM_RETRY_MS);
      return;
    }
    if (background.length + idle.length > 0) this.#host.wake();
  }

  /** Asks for the tick in which stalled and resting tasks are tried again. */
  runDue(): void {
    if (this.#tasks.background.length + this.#tasks.idle.length > 0) this.#host.wake();
  }

  /** False if all tasks are stalled. */
  #runFirst(tasks: Task[], startedMs: number): boolean {
    for (const task of tasks) {
      let step = task.next();
      if (step.value === 'stalled') continue;
      while (step.done !== true && step.value !== 'stalled') {
        if (isPauseDue(this.#host.clock, startedMs, BACKGROUND_SLICE_MS)) break;
        step = task.next();
      }
      // A step may have added tasks, or ended the leader state, which removes all.
      const at = tasks.indexOf(task);
      if (at === -1) return true;
      tasks.splice(at, 1);
      if (step.done !== true) tasks.splice(at + ROUND_ROBIN_MAX - 1, 0, task);
      return true;
    }
    return false;
  }

  clear(): void {
    this.#ready.clear();
    this.#urgent.clear();
    this.#deferred.clear();
    this.#tasks.background.length = 0;
    this.#tasks.idle.length = 0;
  }
}

export function* endingWith<T>(task: Task<T>, done: (result: T) => void): Task {
  done(yield* task);
}
