/**
 * The results of asynchronous reads, for evaluations, which cannot wait. An evaluation asks for a result by a name. If
 * it is missing, the evaluation is suspended, the result is read, and the evaluation starts again. A job keeps its
 * results until it is done.
 */
import type { LogIndex } from '../../base/ids.ts';
import { fail } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { ReadAbandoned } from '../../storage/data/timed-read.ts';
import { Suspend } from './evaluation-interrupts.ts';
import type { Job } from './job.ts';

/** By name. An ErrorReply stands for a refusal. */
type Results = Map<string, unknown>;

/** `isOver` returns true once no job needs the result any more. The read may then reject with ReadAbandoned. */
type Read<T> = (isOver: () => boolean) => Promise<T | ErrorReply>;

interface ReadOptions {
  /** The result is corrected by the log entries that follow it, so the leader must remember them (job-scans.ts). */
  readonly isCorrected?: boolean;
}

export class ReadResults {
  readonly #host: { readonly appliedIndex: LogIndex };
  /** With the applied index at the job's first corrected read; Infinity if it has none. */
  readonly #byJob = new Map<Job, { readonly results: Results; index: LogIndex }>();
  /** The results of the job that is being evaluated. */
  #active: Results | undefined;

  constructor(host: { readonly appliedIndex: LogIndex }) {
    this.#host = host;
  }

  /** Hot path: called for each evaluation. */
  begin(job: Job | null): void {
    this.#active = job === null || this.#byJob.size === 0 ? undefined : this.#byJob.get(job)?.results;
  }

  has(name: string): boolean {
    return this.#active?.has(name) === true;
  }

  /** The result of `read`. Throws Suspend if it is missing, and ReplyError if it is a refusal. */
  result<T>(name: string, read: Read<T>, options: ReadOptions = {}): T {
    if (!this.has(name)) throw new Suspend({ kind: 'read', read: (job) => this.#load(job, name, read, options) });
    const result = this.#active?.get(name);
    return result instanceof ErrorReply ? fail(result) : (result as T);
  }

  async #load(job: Job, name: string, read: Read<unknown>, { isCorrected = false }: ReadOptions): Promise<void> {
    const reads = this.#byJob.get(job) ?? { results: new Map<string, unknown>(), index: Number.POSITIVE_INFINITY };
    if (isCorrected) reads.index = Math.min(reads.index, this.#host.appliedIndex);
    this.#byJob.set(job, reads);
    try {
      reads.results.set(name, await read(() => this.#byJob.get(job) !== reads));
    } catch (error) {
      if (!(error instanceof ReadAbandoned)) throw error;
    }
  }

  /** No corrected result that is kept or being read is older than this applied index; Infinity if there is none. */
  get oldestIndex(): LogIndex {
    let oldest = Number.POSITIVE_INFINITY;
    for (const { index } of this.#byJob.values()) oldest = Math.min(oldest, index);
    return oldest;
  }

  finish(job: Job): void {
    this.#byJob.delete(job);
  }

  clear(): void {
    this.#byJob.clear();
    this.#active = undefined;
  }
}
