/**
 * Group commit for cross-partition transactions that contend for keys.
 *
 * A transaction holds its locks through a whole two-phase commit, so a key passes only one commit at a time. Requests
 * that name a key of an attempt which is running at this node therefore wait for it here. They then form a *group*,
 * which is evaluated in order of arrival on one overlay and committed as one transaction (group-attempt.ts). The
 * participants cannot tell a group from a single request. Once a node knows that keys are contended, it forwards their
 * requests to one coordinator (forwarding.ts). Until then, groups of different nodes take turns at the leaders' locks.
 *
 * Why this is strictly serializable: no member is answered before the decision, and each had arrived before the
 * preparation compared the versions that the group has read. So all members take effect at the decision, in the order
 * of their evaluation. A session has one cross-partition request under way at most, so any order is permitted.
 *
 * A request starts a group beside a slow attempt only if that attempt does not block it. Otherwise slow commits would
 * make groups smaller, and the queue at the leader would grow with each request, until all of them time out.
 *
 * A request that meets no other makes its first attempt by itself, unless the node is busy (independent-requests.ts).
 */
import type { TimerHandle } from '../../base/platform.ts';
import { KeyMap } from '../../partition/records/key-map.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import type { Reply } from '../../resp/reply.ts';
import type { Attempt } from '../commit/attempt.ts';
import type { Result } from '../attempt-result.ts';
import { CONFLICT } from '../commit/two-phase-client.ts';
import { BlockedMoves } from '../group-commit/blocked-moves.ts';
import { commitDelay } from './commit-delay.ts';
import { CommonCoordinator } from '../group-commit/common-coordinator.ts';
import { ContendedKeys } from './contended-keys.ts';
import { answerAfter, forward, mayForward } from './forwarding.ts';
import { GroupAttempt, keysOf } from './transaction-batch.ts';
import type { GroupTools } from './batch-evaluation.ts';
import { IndependentRequests } from '../group-commit/independent-requests.ts';
import { MEMBER_CONFLICTS_MAX, MEMBERS_MAX, QUEUE_WAIT_MS } from './limits.ts';
import { ALONE, type Arrival, byAge, type Candidate, mayJoin, type Member, memberOf, withOneAnchor } from './member.ts';

/** The requests that wait for a running attempt. */
class Queue {
  /** The keys under which requests find this queue. */
  names: readonly KeyName[] = [];
  waiting: Member[] = [];
  /** The attempts of its groups that have not ended. */
  readonly running = new Set<GroupAttempt>();
  /** Counts the attempts that have started. Only the end of the latest starts the next. */
  turn = 0;
  /** Is set while requests wait, and during a commit delay. */
  timer: TimerHandle | null = null;
  /** During a commit delay: the number of waiting requests that ends it. */
  startCount = Number.POSITIVE_INFINITY;
}

export class GroupCommit {
  readonly #tools: GroupTools;
  readonly #queues = new KeyMap<Queue>();
  readonly #blocked = new BlockedMoves();
  readonly #contended: ContendedKeys;
  readonly #common: CommonCoordinator;
  readonly #independent: IndependentRequests;

  constructor(tools: GroupTools) {
    this.#tools = tools;
    this.#contended = new ContendedKeys(tools.participants);
    this.#common = new CommonCoordinator(tools.participants);
    this.#independent = new IndependentRequests(tools, this.#common);
  }

  /**
   * Makes attempts for a request that writes, in groups if it contends with others. `byItself` makes its first attempt
   * without a group, with the grant if it has one. After ALONE, the grant is released.
   */
  async run(
    candidate: Candidate,
    grant: Attempt | null,
    byItself: () => Promise<Result>,
  ): Promise<Result | typeof ALONE> {
    const found = this.#queueOf(candidate.keys.names);
    if (grant !== null && (found !== undefined || this.#blocked.hasSameAs(candidate))) {
      // The running attempt may be waiting for this grant, so the request cannot wait for that attempt.
      return this.#join(candidate, (member) => {
        const queue = found ?? this.#open(candidate.keys.names);
        this.#runGroup(queue, new GroupAttempt(this.#tools, [member], grant), found === undefined);
      });
    }
    if (found !== undefined) this.#contended.note(candidate.keys.names);
    const forwarded = grant === null ? this.#forward(candidate) : null;
    if (forwarded !== null) return forwarded;
    if (found !== undefined) {
      return this.#join(candidate, (member) => {
        this.#wait(found, [member]);
      });
    }
    const queue = this.#open(candidate.keys.names);
    const { turn } = queue;
    let retried: Promise<Result | typeof ALONE>;
    try {
      const result = await (grant === null ? this.#independent.run(candidate, byItself) : byItself());
      if (result !== CONFLICT) return result;
      this.#contended.note(candidate.keys.names);
      retried =
        this.#forward(candidate) ??
        this.#join(candidate, (member) => {
          member.mustQueue = true;
          this.#retry([member], queue.turn === turn ? queue : undefined);
        });
    } finally {
      if (queue.turn === turn) this.#next(queue);
    }
    return retried;
  }

  /** Sends the request to the coordinator of its keys; null if they are not contended, or if that is this node. */
  #forward(candidate: Candidate): Promise<Result | typeof ALONE> | null {
    const { participants } = this.#tools;
    const { names } = candidate.keys;
    const group = this.#contended.anchorOf(names);
    if (group === null || !mayForward(participants, candidate, group)) return null;
    return forward(participants, candidate, { group, isIndependent: false }, () => {
      this.#contended.note(names, group);
    });
  }

  /** See Coordinator.runForwarded. */
  async runForwarded(
    { request, keys, first }: Omit<Candidate, 'origin'>,
    { id, group, term, isCurrent, isIndependent }: Arrival,
  ): Promise<Reply> {
    const isContended = this.#queueOf(keys.names) !== undefined;
    if (isContended) this.#contended.note(keys.names, isIndependent ? undefined : group);
    const hasMetOthers = isIndependent ? this.#common.noteBusy(id.node) : isContended;
    const candidate = { request, keys, first, origin: { id, group, term, isCurrent, hasMetOthers } };
    if (isIndependent && !isContended) return answerAfter(candidate, this.#runIndependent(candidate));
    const result = this.#join(candidate, (member) => {
      this.#retry([member], undefined);
    });
    return answerAfter(candidate, result);
  }

  /** Makes the attempt of a forwarded request, while others that name its keys wait. */
  async #runIndependent(candidate: Candidate): Promise<Result | typeof ALONE> {
    const queue = this.#open(candidate.keys.names);
    const { turn } = queue;
    try {
      return await this.#independent.runForwarded(candidate);
    } finally {
      if (queue.turn === turn) this.#next(queue);
    }
  }

  /**
   * Registers a blocked request that a group may serve, and returns the function that removes it. `recall` must end the
   * wait and call that function; it gets the result of the request.
   */
  blocks(candidate: Candidate, recall: (result: Promise<Result | typeof ALONE>) => void): () => void {
    return this.#blocked.add({
      candidate,
      recall: () => {
        const { member, result } = memberOf(candidate);
        recall(result);
        return member;
      },
    });
  }

  #join(candidate: Candidate, add: (member: Member) => void): Promise<Result | typeof ALONE> {
    const { member, result } = memberOf(candidate);
    add(member);
    return result;
  }

  #queueOf(names: readonly KeyName[]): Queue | undefined {
    for (const { namespace, key } of names) {
      const queue = this.#queues.get(namespace, key);
      if (queue !== undefined) return queue;
    }
    return undefined;
  }

  #open(names: readonly KeyName[]): Queue {
    const queue = new Queue();
    this.#claim(queue, names);
    return queue;
  }

  /** A key that another queue has stays there; the leader's lock decides between the two attempts. */
  #claim(queue: Queue, names: readonly KeyName[]): void {
    for (const { namespace, key } of queue.names) this.#queues.delete(namespace, key);
    queue.names = names.filter(({ namespace, key }) => this.#queues.get(namespace, key) === undefined);
    for (const { namespace, key } of queue.names) this.#queues.set(namespace, key, queue);
  }

  #wait(queue: Queue, members: readonly Member[]): void {
    queue.waiting.push(...members);
    if (queue.waiting.length >= queue.startCount) this.#next(queue);
    else if (queue.waiting.length > 0 && queue.timer === null) {
      queue.timer = this.#tools.participants.after(QUEUE_WAIT_MS, () => {
        this.#startBeside(queue);
      });
    }
  }

  /** Starts a group of the waiting requests that no running attempt blocks. */
  #startBeside(queue: Queue): void {
    const running = [...queue.running];
    const hasSameAnchor = withOneAnchor([]);
    const accepts = (member: Member): boolean => !running.some((one) => one.blocks(member)) && hasSameAnchor(member);
    const members = this.#take(queue, accepts, MEMBERS_MAX);
    if (members.length === 0) return;
    queue.turn++;
    this.#claim(queue, [...keysOf(queue.waiting), ...keysOf(members)]);
    this.#runGroup(queue, new GroupAttempt(this.#tools, members, null), true);
  }

  #nextAfter(queue: Queue, ms: number): void {
    queue.timer?.cancel();
    queue.timer = this.#tools.participants.after(ms, () => {
      this.#next(queue);
    });
  }

  /** Queues members for another attempt. `ending` is their queue if it is about to start its next attempt. */
  #retry(members: readonly Member[], ending: Queue | undefined): void {
    if (members.length === 0) return;
    const running = ending ?? this.#queueOf(keysOf(members));
    const queue = running ?? new Queue();
    this.#wait(queue, members);
    if (running === undefined) this.#next(queue);
  }

  /** Starts a group of the requests that wait. If there are none, the queue ends. */
  #next(queue: Queue): void {
    queue.turn++;
    queue.startCount = Number.POSITIVE_INFINITY;
    const members = this.#take(queue, withOneAnchor([]), MEMBERS_MAX);
    this.#claim(queue, members.length === 0 ? [] : keysOf(members));
    if (members.length > 0) this.#runGroup(queue, new GroupAttempt(this.#tools, members, null), true);
  }

  /** Removes the oldest requests that are accepted. Those that no longer qualify for a group continue alone. */
  #take(queue: Queue, accepts: (member: Member) => boolean, countMax: number): readonly Member[] {
    const nowMs = this.#tools.participants.clock.monotonicMs();
    const taken: Member[] = [];
    const left: Member[] = [];
    for (const member of queue.waiting.sort(byAge)) {
      if (member.request.deadlineMs <= nowMs || member.conflicts >= MEMBER_CONFLICTS_MAX) member.resolve(ALONE);
      else if (member.origin?.isCurrent() === false) member.resolve(CONFLICT);
      else if (taken.length === countMax || !accepts(member)) left.push(member);
      else if (mayJoin(member)) taken.push(member);
      else member.resolve(ALONE);
    }
    queue.waiting = left;
    // A group with a grant may take requests during a commit delay, which goes on.
    if (queue.startCount === Number.POSITIVE_INFINITY) {
      queue.timer?.cancel();
      queue.timer = null;
      this.#wait(queue, []);
    }
    return taken;
  }

  /** `isAwaited`: the queue starts its next attempt when this one ends. */
  #runGroup(queue: Queue, attempt: GroupAttempt, isAwaited: boolean): void {
    const { clock } = this.#tools.participants;
    const { turn } = queue;
    const startMs = clock.monotonicMs();
    queue.running.add(attempt);
    attempt
      .run({
        blocked: (members, fetched, countMax) => this.#blocked.recall(members, fetched, countMax),
        queued: (accepts, countMax) => this.#take(queue, accepts, countMax),
      })
      .then((left) => {
        queue.running.delete(attempt);
        const isLatest = isAwaited && queue.turn === turn;
        this.#retry(left, isLatest ? queue : undefined);
        if (!isLatest) return;
        const last = {
          count: left.length === 0 ? attempt.memberCount : 0,
          hasCombined: attempt.hasCombined,
          hasBlocking: attempt.hasBlocking,
          ms: clock.monotonicMs() - startMs,
        };
        const delay = commitDelay(last, queue.waiting.length);
        if (delay === null) this.#next(queue);
        else {
          queue.startCount = delay.untilCount;
          this.#nextAfter(queue, delay.ms);
        }
      })
      .catch((error: unknown) => {
        this.#tools.participants.log.error('starting a group of transactions failed', { error });
      });
  }
}
