/**
 * Decides whether a request may start while earlier ones of its session are under way. Requests with a common key go to
 * one leader, which keeps their order. Two things could still break it.
 *
 * A script or `SORT` may use *undeclared* keys. If one is in another partition, the leader refuses the request, and the
 * entry node runs it as a transaction once the earlier ones are done. No later one may have run by then:
 *
 * - Later requests for other partitions wait at the entry node.
 * - Later requests for the same partition are sent, and that leader returns them (leader/stopped-pipelines.ts).
 * - If they must be repeated at another leader instead, the router returns them.
 *
 * A request that has changed nothing is evaluated again if its reply is lost, and must not see a later write. The leader
 * therefore logs such replies with that write (leader/unlogged-replies.ts), and each job tells it which are needed. No
 * request waits here for this reason, because a renewal keeps its lock only once it has reached the leader.
 *
 * A split may separate the keys of any request, so the router then returns all that are unanswered. Returned requests
 * wait in the session's mark until none is under way, and start again under their old ids.
 */
import type { GroupId } from '../base/ids.ts';
import type { JobCall } from '../partition/evaluate/job.ts';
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

  admits(call: JobCall | null, group: GroupId, underWay: number, wasReturned: boolean): boolean {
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
