/**
 * Lets the requests of a busy node share two-phase commits although they have no key in common.
 *
 * A commit costs messages and log records in each of its partitions, and most of that cost does not depend on the
 * number of keys. So while several requests are under way, further ones wait for them, and then make their first
 * attempt as one group (group-attempt.ts). A node with few requests delays none. If several nodes are busy, they may
 * form their groups at one of them (common-coordinator.ts).
 *
 * Such requests must not depend on each other's partitions for long:
 * - They share a commit only if their partitions have their replicas on the same nodes. So none of them is left in
 *   doubt by an anchor that has lost its majority while its own partitions have theirs.
 * - A group that has a conflict, or is slow to prepare, is aborted. Each member then makes its attempt by itself, and
 *   so do all requests for a while.
 */
import type { GroupId } from '../../base/ids.ts';
import type { TimerHandle } from '../../base/platform.ts';
import { callsOf } from '../../partition/evaluate/job.ts';
import type { Result } from '../attempt-result.ts';
import { commitDelay } from '../batch/commit-delay.ts';
import type { CommonCoordinator } from './common-coordinator.ts';
import { GroupAttempt } from '../batch/transaction-batch.ts';
import type { GroupTools } from '../batch/batch-evaluation.ts';
import {
  INDEPENDENT_PAUSE_MS,
  INDEPENDENT_PREPARE_MS,
  INDEPENDENT_RUNNING_MAX,
  INDEPENDENT_WAIT_MS,
  MEMBERS_MAX,
  TIME_LEFT_TIMEOUTS_MIN,
} from '../batch/limits.ts';
import { ALONE, type Candidate, mayJoin, type Member, memberOf, withOneAnchor } from '../batch/member.ts';

export class IndependentRequests {
  readonly #tools: GroupTools;
  readonly #common: CommonCoordinator;
  /** The requests under way. It is replaced when they take too long, so that they count no more. */
  #running = { count: 0 };
  #waiting: Member[] = [];
  /** Is set while requests wait, and during a commit delay. */
  #timer: TimerHandle | null = null;
  /** During a commit delay: the number of waiting requests that ends it. */
  #startCount = Number.POSITIVE_INFINITY;
  /** Monotonic ms before which no group is formed. */
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(tools: GroupTools, common: CommonCoordinator) {
    this.#tools = tools;
    this.#common = common;
  }

  /** Makes the first attempt of a request that `mayJoin` admits, and whose keys no other request of this node uses. */
  async run(candidate: Candidate, byItself: () => Promise<Result>): Promise<Result> {
    if (!this.#admits(candidate)) return byItself();
    const uncount = this.#common.count(candidate);
    try {
      const forwarded = this.#common.forward(candidate);
      if (forwarded === null && this.#isIdle()) return await this.#counted(1, byItself);
      const shared = await (forwarded ?? this.#join(candidate));
      return shared === ALONE ? await byItself() : shared;
    } finally {
      uncount();
    }
  }

  /** The same for a request of another node. After ALONE, it returns to that node. */
  runForwarded(candidate: Candidate): Promise<Result | typeof ALONE> {
    return mayJoin(candidate) && this.#admits(candidate) ? this.#join(candidate) : Promise.resolve(ALONE);
  }

  #isIdle(): boolean {
    return this.#running.count < INDEPENDENT_RUNNING_MAX && this.#timer === null;
  }

  #join(candidate: Candidate): Promise<Result | typeof ALONE> {
    const { member, result } = memberOf(candidate);
    this.#waiting.push(member);
    if (this.#isIdle() || this.#waiting.length >= this.#startCount) this.#startWaiting();
    else if (this.#timer === null) this.#startAfter(INDEPENDENT_WAIT_MS);
    return result;
  }

  /** A script may need any key, and any time. */
  #admits({ request }: Candidate): boolean {
    const { clock, commandTimeoutMs } = this.#tools.participants;
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#pausedUntilMs || request.deadlineMs - nowMs < TIME_LEFT_TIMEOUTS_MIN * commandTimeoutMs)
      return false;
    return callsOf(request).every(({ command }) => command.script === null && !command.mayBlock);
  }

  async #counted<T>(count: number, run: () => Promise<T>): Promise<T> {
    const { clock } = this.#tools.participants;
    const [running, startMs] = [this.#running, clock.monotonicMs()];
    running.count += count;
    try {
      return await run();
    } finally {
      running.count -= count;
      if (this.#running.count < INDEPENDENT_RUNNING_MAX && this.#startCount === Number.POSITIVE_INFINITY) {
        const delay = commitDelay({ count, ms: clock.monotonicMs() - startMs }, this.#waiting.length);
        if (delay !== null) {
          this.#startCount = delay.untilCount;
          this.#startAfter(delay.ms);
        } else if (this.#waiting.length > 0) this.#startWaiting();
      }
    }
  }

  #startAfter(ms: number): void {
    this.#timer?.cancel();
    this.#timer = this.#tools.participants.after(ms, () => {
      this.#running = { count: 0 };
      this.#startWaiting();
    });
  }

  #startWaiting(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#startCount = Number.POSITIVE_INFINITY;
    const byNodes = new Map<string, Member[]>();
    const nodesByGroup = new Map<GroupId, string>();
    for (const member of this.#waiting.splice(0)) {
      const nodes = this.#nodesOf(member, nodesByGroup);
      const same = nodes === null ? undefined : byNodes.get(nodes);
      if (nodes === null || member.origin?.isCurrent() === false) member.resolve(ALONE);
      else if (same === undefined) byNodes.set(nodes, [member]);
      else same.push(member);
    }
    for (const candidates of byNodes.values()) {
      const hasSameAnchor = withOneAnchor([]);
      const members: Member[] = [];
      for (const member of candidates) {
        if (hasSameAnchor(member)) members.push(member);
        else member.resolve(ALONE);
      }
      for (let at = 0; at < members.length; at += MEMBERS_MAX) this.#start(members.slice(at, at + MEMBERS_MAX));
    }
  }

  /**
   * Names the sets of nodes that have the request's partitions; null if one of those has no leader. `nodesByGroup`
   * caches the name for each partition.
   */
  #nodesOf({ keys }: Member, nodesByGroup: Map<GroupId, string>): string | null {
    const { participants } = this.#tools;
    const sets: string[] = [];
    for (const { key } of keys.names) {
      const group = participants.groupOf(key);
      let nodes = nodesByGroup.get(group);
      if (nodes === undefined) {
        if (participants.leaderOf(group) === 0) return null;
        nodes = participants
          .replicasOf(group)
          .toSorted((a, b) => a - b)
          .join();
        nodesByGroup.set(group, nodes);
      }
      if (!sets.includes(nodes)) sets.push(nodes);
    }
    return sets.sort().join(' ');
  }

  #start(members: readonly Member[]): void {
    const { participants } = this.#tools;
    if (members.length === 1 && members[0]?.origin === null) {
      members[0].resolve(ALONE);
      return;
    }
    const dissolve = (left: readonly Member[]): void => {
      for (const { resolve } of left) resolve(ALONE);
    };
    const pause = (): void => {
      this.#pausedUntilMs = participants.clock.monotonicMs() + INDEPENDENT_PAUSE_MS;
    };
    const attempt = new GroupAttempt(this.#tools, members, null);
    const timer = participants.after(Math.min(INDEPENDENT_PREPARE_MS, participants.commandTimeoutMs / 4), () => {
      pause();
      if (attempt.abandon()) dissolve(members);
    });
    void this.#counted(members.length, async () => {
      const left = await attempt.runIndependent();
      timer.cancel();
      if (left.some(({ conflicts }) => conflicts > 0)) pause();
      dissolve(left);
    });
  }
}
