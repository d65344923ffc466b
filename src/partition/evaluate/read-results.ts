/**
 * The results of asynchronous reads, for evaluations, which cannot wait. An evaluation asks for a result by a name. If
 * it is missing, the evaluation is suspended, the result is read, and the evaluation starts again. A job keeps its
 * results until it is done.
 */
import { fail } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { ReadAbandoned } from '../../storage/data/timed-read.ts';
import { Suspend } from './evaluation-interrupts.ts';
import type { Job } from './job.ts';

/** By name. An ErrorReply stands for a refusal. */
type Results = Map<string, unknown>;

/** `isOver` returns true once no job needs the result any more. The read may then reject with ReadAbandoned. */
type Read<T> = (isOver: () => boolean) => Promise<T | ErrorReply>;

export class ReadResults {
  readonly #byJob = new Map<Job, Results>();
  /** The results of the job that is being evaluated. */
  #active: Results | undefined;

  /** Hot path: called for each evaluation. */
  begin(job: Job | null): void {
    this.#active = job === null || this.#byJob.size === 0 ? undefined : this.#byJob.get(job);
  }

  has(name: string): boolean {
    return this.#active?.has(name) === true;
  }

  /** The result of `read`. Throws Suspend if it is missing, and ReplyError if it is a refusal. */
  result<T>(name: string, read: Read<T>): T {
    if (!this.has(name)) throw new Suspend({ kind: 'read', read: (job) => this.#load(job, name, read) });
    const result = this.#active?.get(name);
    return result instanceof ErrorReply ? fail(result) : (result as T);
  }

  async #load(job: Job, name: string, read: Read<unknown>): Promise<void> {
    const results = this.#byJob.getOrInsert(job, new Map());
    try {
      results.set(name, await read(() => this.#byJob.get(job) !== results));
    } catch (error) {
      if (!(error instanceof ReadAbandoned)) throw error;
    }
  }

  finish(job: Job): void {
    // A reader may still refer to the map, through `isOver`.
    this.#byJob.get(job)?.clear();
    this.#byJob.delete(job);
  }

  clear(): void {
    this.#byJob.clear();
    this.#active = undefined;
  }
}
