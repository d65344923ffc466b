/**
 * Keeps the requests of a session in order, although several of them are under way at once.
 *
 * Invariant: of two requests of a session that share a key, the earlier one is never evaluated after the later one has
 * taken effect.
 *
 * At its entry node, a request is *waiting* in the session's queue (work.ts), *under way* to one leader, or running
 * alone as a cross-partition transaction. requests/session-jobs.ts makes the transitions. A leader evaluates in order
 * of arrival, which is enough except in three cases. In each, a request that is under way may be *returned* to the
 * queue. It starts again under its old id once none is under way.
 *
 * 1. A script or `SORT` uses an *undeclared* key of another partition, and must run as a transaction. Later requests
 *    for other partitions have waited for that answer (`admits`). Those for the same partition are returned by the
 *    leader, or by the router if the leader has changed.
 * 2. A request has changed nothing and its reply is lost, so it would be evaluated again. The leader logs that reply
 *    with the next write that concerns it (unanswered-reads.ts), or else returns that write
 *    (partition/leader/unlogged-replies.ts). The write does not wait here instead, because a renewal keeps its lock
 *    only once it has reached the leader.
 * 3. A split separates the keys of a request. The router returns all requests that are unanswered.
 */
import type { GroupId } from '../base/ids.ts';
import type { Call } from '../commands/framework/call.ts';
import { type PipelinedJob, UnansweredReads } from './unanswered-reads.ts';

const SEVERAL = -1;

/** The requests that a session has started since it last had none under way. */
export class PipelineOrder {
  /** True if a request of the session has ever been returned. */
  hasReturned = false;
  /** The replies to reads with a lower counter may be in the log. */
  readsLoggedBefore = 0;
  /** See Job.pipeline. */
  number = 0;
  /** The partition of all requests, or SEVERAL. */
  #commonGroup: GroupId = SEVERAL;
  /** The partition of the requests that may use undeclared keys; null if there are none. */
  #undeclaredIn: GroupId | null = null;
  /**
   * Limits the requests that were returned, or follow one with undeclared keys. Without it, a pipeline of n scripts that
   * all need a transaction would be sent n times.
   */
  #window = Number.POSITIVE_INFINITY;
  #answeredCount = 0;
  readonly #reads = new UnansweredReads();
  #first: PipelinedJob | null = null;
  #last: PipelinedJob | null = null;

  /** The session has no request under way, and starts one in this partition. */
  restart(number: number, group: GroupId): void {
    this.number = number;
    this.#commonGroup = group;
    this.#undeclaredIn = null;
    this.#answeredCount = 0;
  }

  admits(call: Call | null, group: GroupId, underWay: number, wasReturned: boolean): boolean {
    if (underWay >= this.#window && (wasReturned || this.#undeclaredIn !== null)) return false;
    if (this.#undeclaredIn !== null && group !== this.#undeclaredIn) return false;
    // If an earlier request were returned from another partition, it would wait for as long as this one blocks.
    return group === this.#commonGroup || (call?.command.waitMsOf?.(call.argv) ?? 0) === 0;
  }

  /** `answered` or `returned` must follow. */
  started(job: PipelinedJob, group: GroupId, mayNeedOthers: boolean): void {
    if (group !== this.#commonGroup) this.#commonGroup = SEVERAL;
    if (mayNeedOthers) this.#undeclaredIn = group;
    job.earlier = this.#last;
    if (this.#last !== null) this.#last.later = job;
    this.#last = job;
    this.#first ??= job;
    job.pipeline = this.number;
    job.unansweredFrom = this.#first.counter;
    if (job.mayWrite) job.followsRead = this.#reads.conflictsWith(job);
    if (job.followsRead) this.readsLoggedBefore = Math.max(this.readsLoggedBefore, job.counter);
  }

  answered(job: PipelinedJob, needsOthers: boolean): void {
    this.#remove(job);
    this.#answeredCount++;
    this.#window = needsOthers ? 1 : this.#window + 1;
  }

  returned(job: PipelinedJob): void {
    this.#remove(job);
    this.hasReturned = true;
    this.#window = Math.min(this.#window, this.#answeredCount + 1);
  }

  #remove(job: PipelinedJob): void {
    this.#reads.delete(job);
    const { earlier, later } = job;
    if (earlier === null) this.#first = later;
    else earlier.later = later;
    if (later === null) this.#last = earlier;
    else later.earlier = earlier;
    job.earlier = null;
    job.later = null;
  }
}
