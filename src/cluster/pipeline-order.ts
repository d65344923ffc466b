/**
 * Decides whether a request may start while earlier ones of its session are under way. Requests with a common key go to
 * one leader, which keeps their order. Two things could still break it.
 *
 * A script or `SORT` may use *undeclared* keys. If one is in another partition, the leader refuses the request, and the
 * entry node runs it as a transaction once the earlier ones are done. No later one may have run by then:
 *
 * - Later requests for other partitions wait at the entry node.
 * - Later requests for the same partition are sent, and that leader returns them (leader/stopped-pipelines.ts).
 * - If they must be repeated at another leader instead, the router takes them back.
 *
 * A request that has changed nothing is evaluated again if its reply is lost, and must not see a later write:
 *
 * - The leader keeps the reply to a write, and logs it with the next change (leader/unlogged-replies.ts).
 * - Doing so for all reads would fill the log. So a write waits if an earlier read may use one of its keys. The leader
 *   then keeps the replies to the session's next reads, so that `GET k; EXPIRE k` does not wait for every key.
 *
 * Before cluster version 5, leaders neither return requests nor keep replies, so requests wait in all these cases.
 *
 * A split may separate the keys of any request, so the router then takes back all that are unanswered. Returned
 * requests wait in the session's mark until none is under way, and start again under their old ids.
 */
import type { GroupId } from '../base/ids.ts';
import { type KeyedRequest, type RepeatableJob, RepeatableRequests } from './repeatable-requests.ts';

const SEVERAL = -1;
const READS_KEPT_AFTER_CONFLICT = 256;

/** The requests that a session has started since it last had none under way. */
export class PipelineOrder {
  /** True if a request of the session has ever been taken back. */
  hasTakenBack = false;
  /** See Job.pipeline. */
  #number = 0;
  /** The partition of all requests, or SEVERAL. */
  #commonGroup: GroupId = SEVERAL;
  /** The partition of the requests that may use undeclared keys; null if there are none. */
  #undeclaredIn: GroupId | null = null;
  /**
   * Limits the requests under way after some were returned. Without it, a pipeline of n scripts that all need a
   * transaction would be sent n times.
   */
  #window = Number.POSITIVE_INFINITY;
  #answeredCount = 0;
  readonly #repeatable = new RepeatableRequests();
  #readsToKeep = 0;
  #hasConflict = false;

  /** The session has no request under way, and starts one in this partition. */
  restart(number: number, group: GroupId): void {
    this.#number = number;
    this.#commonGroup = group;
    this.#undeclaredIn = null;
    this.#answeredCount = 0;
    this.#hasConflict = false;
  }

  /** True if the waiting requests wait only for a read, and can all start together afterwards. */
  get isAwaitingRead(): boolean {
    return this.#hasConflict && this.#number !== 0;
  }

  admits(request: KeyedRequest, group: GroupId, underWay: number): boolean {
    if (underWay >= this.#window) return false;
    if (this.#undeclaredIn !== null && (group !== this.#undeclaredIn || this.#number === 0)) return false;
    if (this.#repeatable.conflictsWith(request)) {
      this.#hasConflict = true;
      this.#readsToKeep = READS_KEPT_AFTER_CONFLICT;
      return false;
    }
    // If an earlier request were taken back from another partition, it would wait for as long as this one blocks.
    const { call } = request;
    return group === this.#commonGroup || (call?.command.waitMsOf?.(call.argv) ?? 0) === 0;
  }

  /** `answered` or `takenBack` must follow. */
  started(job: RepeatableJob, group: GroupId, mayNeedOthers: boolean): void {
    if (group !== this.#commonGroup) this.#commonGroup = SEVERAL;
    if (mayNeedOthers) this.#undeclaredIn = group;
    job.pipeline = this.#number;
    job.keepsReply ||= this.#number !== 0 && (job.mayWrite || this.#readsToKeep > 0);
    if (!job.keepsReply) this.#repeatable.add(job);
    else if (this.#readsToKeep > 0 && !job.mayWrite) this.#readsToKeep--;
  }

  answered(job: RepeatableJob, needsOthers: boolean): void {
    if (!job.keepsReply) this.#repeatable.delete(job);
    this.#answeredCount++;
    this.#window = needsOthers ? 1 : this.#window + 1;
  }

  takenBack(job: RepeatableJob): void {
    if (!job.keepsReply) this.#repeatable.delete(job);
    this.hasTakenBack = true;
    this.#window = Math.min(this.#window, this.#answeredCount + 1);
  }
}
