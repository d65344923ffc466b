/**
 * WAIT and WAITAOF: the number of voters besides the leader that have fsynced an index of a partition's log. Only the
 * leader knows it, so an entry node asks the leader.
 */
import type { GroupId, LogIndex, NodeId } from '../../base/ids.ts';
import type { Clock, TimerHandle, Timers } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import { MERGED_AT_INDEX } from '../../partition/records/merges.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import { PeerCalls } from '../peer-calls.ts';

const WAIT_QUERY = defineMessage({
  name: 'waitQuery',
  kind: 21,
  since: 3,
  schema: s.struct({ id: s.u32, group: s.groupId, index: s.logIndex, count: s.u32, timeoutMs: s.u32 }),
});

const WAIT_ANSWER = defineMessage({
  name: 'waitAnswer',
  kind: 22,
  since: 3,
  schema: s.struct({ id: s.u32, count: s.u32 }),
});

/** Time between two checks of the followers' progress, in ms. */
const CHECK_GAP_MS = 5;
/** The first check comes sooner, because most waits are for a single sync. */
const FIRST_CHECK_MS = 1;
/** WAIT 0 waits indefinitely: the leader is asked again after this time, in ms. */
const QUERY_MS = 1_000;

interface Waiter {
  readonly group: GroupId;
  readonly index: LogIndex;
  readonly count: number;
  readonly deadlineMs: number;
  readonly done: (count: number) => void;
}

export interface ReplicaWaitHost {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly node: NodeId;
  readonly messenger: Messenger;
  readonly replicas: Pick<ReadonlyMap<GroupId, Replica>, 'get'>;
  /** The route of a partition that was merged leads to the group that has got its slots. */
  readonly routes: { route(group: GroupId): { readonly group: GroupId; readonly leader: NodeId } };
}

export class ReplicaWait {
  readonly #host: ReplicaWaitHost;
  /** Waits at this node, which leads or has led. */
  #waiters: Waiter[] = [];
  readonly #calls: PeerCalls<s.Infer<typeof WAIT_ANSWER.schema>>;
  #timer: TimerHandle | null = null;
  #isClosed = false;

  constructor(host: ReplicaWaitHost) {
    this.#host = host;
    const { messenger, clock } = host;
    this.#calls = new PeerCalls(messenger, WAIT_ANSWER);
    messenger.on(WAIT_QUERY, (from, { id, timeoutMs, ...wanted }) => {
      const deadlineMs = clock.monotonicMs() + Math.min(timeoutMs, QUERY_MS);
      this.#add({ ...wanted, deadlineMs, done: (count) => messenger.send(from, WAIT_ANSWER, { id, count }) });
    });
  }

  /**
   * Resolves with the number of voters, when `count` is reached or the time is over; `timeoutMs` 0 waits indefinitely.
   */
  async wait(
    group: GroupId,
    index: LogIndex,
    want: { readonly count: number; readonly timeoutMs: number },
  ): Promise<number> {
    const deadlineMs =
      want.timeoutMs === 0 ? Number.POSITIVE_INFINITY : this.#host.clock.monotonicMs() + want.timeoutMs;
    let best = 0;
    for (;;) {
      const remaining = deadlineMs - this.#host.clock.monotonicMs();
      const roundMs = Math.max(0, Math.min(remaining, QUERY_MS));
      // A replica that has the first state of a merged group has all entries of the two source partitions.
      const asked = this.#host.routes.route(group).group;
      const at = asked === group ? index : MERGED_AT_INDEX;
      best = Math.max(best, await this.#ask(asked, at, want.count, roundMs));
      if (best >= want.count || remaining <= QUERY_MS || this.#isClosed) return best;
    }
  }

  async #ask(group: GroupId, index: LogIndex, count: number, timeoutMs: number): Promise<number> {
    const deadlineMs = this.#host.clock.monotonicMs() + timeoutMs;
    const leader = this.#host.routes.route(group).leader;
    if (leader !== this.#host.node && leader !== 0) {
      const id = this.#calls.nextId();
      const query = { id, group, index, count: Math.min(count, 1_000), timeoutMs: Math.ceil(timeoutMs) };
      const answer = await this.#calls.call(leader, WAIT_QUERY, query, timeoutMs * 2 + QUERY_MS);
      if (answer !== null) return answer.count;
    }
    // Without an answer, the rest of the round passes here, so that an unreachable leader is not asked in a busy loop.
    return new Promise((done) => this.#add({ group, index, count, deadlineMs, done }));
  }

  #add(waiter: Waiter): void {
    const replica = this.#host.replicas.get(waiter.group);
    if (waiter.count > 1 && replica?.core.followers().some(({ match }) => match < waiter.index) === true) {
      // A follower that is not needed for a majority defers its sync until another kind of message arrives.
      replica.core.tellCommitNow();
      replica.wake();
    }
    this.#waiters.push(waiter);
    this.#completeReached(FIRST_CHECK_MS);
  }

  #completeReached(gapMs = CHECK_GAP_MS): void {
    const now = this.#host.clock.monotonicMs();
    this.#waiters = this.#waiters.filter((waiter) => {
      const reached = this.#reached(waiter);
      if (reached < waiter.count && waiter.deadlineMs > now && !this.#isClosed) return true;
      waiter.done(reached);
      return false;
    });
    if (this.#waiters.length === 0 || this.#timer !== null) return;
    this.#timer = this.#host.timers.after(gapMs, () => {
      this.#timer = null;
      this.#completeReached();
    });
  }

  #reached(waiter: Waiter): number {
    const core = this.#host.replicas.get(waiter.group)?.core;
    if (core === undefined) return 0;
    const { voters } = core.confState;
    const count = core.followers().filter(({ id, match }) => voters.includes(id) && match >= waiter.index).length;
    // Clients add the leader's copy to the result. Until that is synced, a follower's copy stands in for it.
    return core.durableIndex < waiter.index ? Math.max(0, count - 1) : count;
  }

  /** All waits end with the number that is reached by now. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#completeReached();
    this.#calls.abort();
  }
}
