/**
 * Decides whether a request may start while earlier ones of its session are under way, if there are several partitions.
 *
 * Requests that name all their keys can overlap freely: those with a common key go to one leader, which keeps their
 * order. But a script or `SORT` may use *undeclared* keys. If one is in another partition, the leader refuses the
 * request, and the entry node runs it as a transaction once the earlier ones are done. No later one may have run by then:
 *
 * - Later requests for other partitions wait at the entry node.
 * - Later requests for the same partition are sent, and that leader returns them (leader/stopped-pipelines.ts).
 * - If they must be repeated at another leader instead, the router takes them back.
 *
 * A split may separate the keys of any request, so the router then takes back all that are unanswered. Returned
 * requests wait in the session's mark until none is under way, and start again under their old ids.
 */
import type { GroupId } from '../base/ids.ts';
import type { JobCall } from '../partition/evaluate/job.ts';

const SEVERAL = -1;

/** The requests that a session has started since it last had none under way. */
export class PipelineOrder {
  /** See Job.pipeline. */
  number = 0;
  /** The partition of all requests, or SEVERAL. */
  #commonGroup: GroupId = SEVERAL;
  /** The partition of the requests that may use undeclared keys; null if there are none. */
  #undeclaredIn: GroupId | null = null;
  /**
   * Limits the requests under way while some may be returned. Without it, a pipeline of n scripts that all need a
   * transaction would be sent n times.
   */
  #window = Number.POSITIVE_INFINITY;

  /** The session has no request under way, and starts one in this partition. */
  restart(number: number, group: GroupId): void {
    this.number = number;
    this.#commonGroup = group;
    this.#undeclaredIn = null;
  }

  admits(call: JobCall | null, group: GroupId, underWay: number): boolean {
    if (this.#undeclaredIn !== null && (group !== this.#undeclaredIn || underWay >= this.#window)) return false;
    // If an earlier request were taken back from another partition, it would wait for as long as this one blocks.
    return group === this.#commonGroup || (call?.command.waitMsOf?.(call.argv) ?? 0) === 0;
  }

  started(group: GroupId, mayNeedOthers: boolean): void {
    if (group !== this.#commonGroup) this.#commonGroup = SEVERAL;
    if (mayNeedOthers) this.#undeclaredIn = group;
  }

  answered(needsOthers: boolean): void {
    this.#window = needsOthers ? 1 : this.#window + 1;
  }
}

export function mayUseUndeclaredKeys({ command, argv }: JobCall): boolean {
  if (command.scriptRequests !== null) return !command.scriptRequests.usesOnlyDeclaredKeys(argv);
  return command.allKeys !== null || (command.patternDenial?.(argv) ?? null) !== null;
}
