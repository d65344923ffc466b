/**
 * Decides whether a busy node forwards its requests without common keys to a coordinator that other nodes use too.
 *
 * A group costs a log entry in each of its partitions. If each node forms its own groups from a few requests, those
 * entries hold about one request each. Such nodes therefore forward their requests (forwarding.ts) to the leader of the
 * first partition that has the same replicas, where the requests of all nodes share one group.
 *
 * Forwarding costs a round trip and loads one node, so a node pauses it:
 * - while it has enough work to fill its own groups,
 * - if the coordinator answers that no other node is busy,
 * - and after a request was returned or was slow, so that few requests depend on a coordinator that is in trouble.
 */
import type { GroupId, NodeId } from '../../base/ids.ts';
import { callsOf } from '../../partition/evaluate/job.ts';
import type { Result } from '../attempt-result.ts';
import type { Participants } from '../host.ts';
import { forward, mayForward } from '../batch/forwarding.ts';
import {
  COMMON_KEY_BYTES,
  COMMON_KEYS_MAX,
  INDEPENDENT_PAUSE_MS,
  INDEPENDENT_PREPARE_MS,
  INDEPENDENT_RUNNING_MAX,
} from '../batch/limits.ts';
import type { ALONE, Candidate } from '../batch/member.ts';

/** A node stays busy for this long, in ms. The requests of a group end together, which leaves it idle for a moment. */
const BUSY_MS = 250;
/** Time for which a coordinator remembers a busy node, in ms. It outlasts a pause, so nodes find each other. */
const REMEMBERED_MS = 2 * INDEPENDENT_PAUSE_MS;

export class CommonCoordinator {
  readonly #participants: Participants;
  /** The requests of this node's clients that are under way, and the sum of their sizes. */
  #requestCount = 0;
  #size = 0;
  /** All times are monotonic ms. */
  #busyUntilMs = Number.NEGATIVE_INFINITY;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  /** The forwarded requests without an answer, and since when they have waited for the next one. */
  #forwardedCount = 0;
  #silentSinceMs = 0;
  /** At the coordinator: the last busy node, when it was seen, and when another one was. */
  #lastNode: NodeId = 0;
  #lastMs = Number.NEGATIVE_INFINITY;
  #otherMs = Number.NEGATIVE_INFINITY;

  constructor(participants: Participants) {
    this.#participants = participants;
  }

  /** Counts a request of this node's clients until the returned function is called. */
  count(candidate: Candidate): () => void {
    const size = sizeOf(candidate);
    this.#size += size;
    if (++this.#requestCount > INDEPENDENT_RUNNING_MAX) {
      this.#busyUntilMs = this.#nowMs() + BUSY_MS;
      this.noteBusy(this.#participants.node);
    }
    if (this.#size > COMMON_KEYS_MAX) this.#pause();
    return () => {
      this.#requestCount--;
      this.#size -= size;
    };
  }

  /** A request of a busy node has arrived. True if another node was busy recently. */
  noteBusy(node: NodeId): boolean {
    const nowMs = this.#nowMs();
    if (node !== this.#lastNode) this.#otherMs = this.#lastMs;
    this.#lastNode = node;
    this.#lastMs = nowMs;
    return nowMs - this.#otherMs < REMEMBERED_MS;
  }

  /** Null if the request stays at this node. */
  forward(candidate: Candidate): Promise<Result | typeof ALONE> | null {
    const nowMs = this.#nowMs();
    if (this.#forwardedCount > 0 && nowMs - this.#silentSinceMs > INDEPENDENT_PREPARE_MS) this.#pause();
    if (nowMs >= this.#busyUntilMs || nowMs < this.#pausedUntilMs) return null;
    const group = this.#anchorOf(candidate);
    return group !== undefined && mayForward(this.#participants, candidate, group)
      ? this.#send(candidate, group)
      : null;
  }

  async #send(candidate: Candidate, group: GroupId): Promise<Result | typeof ALONE> {
    if (this.#forwardedCount++ === 0) this.#silentSinceMs = this.#nowMs();
    const answer = { hasMetOthers: false };
    try {
      return await forward(this.#participants, candidate, { group, isIndependent: true }, () => {
        answer.hasMetOthers = true;
      });
    } finally {
      this.#forwardedCount--;
      this.#silentSinceMs = this.#nowMs();
      if (!answer.hasMetOthers) this.#pause();
    }
  }

  /** Undefined unless all partitions of the request have leaders, and their replicas on the same nodes. */
  #anchorOf({ keys }: Candidate): GroupId | undefined {
    const participants = this.#participants;
    const groups = keys.names.map(({ key }) => participants.groupOf(key));
    const nodes = participants.replicasOf(groups[0] ?? 0);
    const hasSameNodes = (group: GroupId): boolean => {
      const others = participants.replicasOf(group);
      return others.length === nodes.length && others.every((node) => nodes.includes(node));
    };
    const isSuitable = groups.every((group) => hasSameNodes(group) && participants.leaderOf(group) !== 0);
    return isSuitable ? participants.groups.find(hasSameNodes) : undefined;
  }

  #pause(): void {
    this.#pausedUntilMs = this.#nowMs() + INDEPENDENT_PAUSE_MS;
  }

  #nowMs(): number {
    return this.#participants.clock.monotonicMs();
  }
}

/** In keys; long arguments count as further keys. */
function sizeOf({ request, keys }: Candidate): number {
  let bytes = 0;
  for (const { argv } of callsOf(request)) for (const word of argv) bytes += word.length;
  return keys.names.length + Math.floor(bytes / COMMON_KEY_BYTES);
}
