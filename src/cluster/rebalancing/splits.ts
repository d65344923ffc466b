/**
 * Splits partitions. The list of members names the next split (metadata/member-list.ts). The leader of the partition
 * carries it out (partition/replica/splitting.ts), and so does the next one if it fails. Once an entry has split the
 * partition, the list says so, too. Neither side serves before that, so a node that knows a side's new leader also
 * knows which keys it has.
 *
 * Only one split is under way at a time, so one that meets a lasting obstacle is given up. That must not happen if its
 * entry can still be committed. Therefore a leader *adopts* the split before it logs the entry, by writing its term
 * into the list, and gives it up only if no later term has adopted it. Both are changes by compare-and-swap. A serving
 * leader has applied all entries of earlier terms that will ever be committed, and a later leader finds nothing to
 * adopt.
 */
import { rethrowIfBug } from '../../base/assert.ts';
import type { GroupId, Slot, Term } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import { isDamage } from '../../partition/damage.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { splitPartition } from '../../partition/replica/splitting.ts';
import { PARTITIONS_MAX, withSplit } from '../metadata/member-list.ts';
import { areHoldersUp, type IsUp } from '../metadata/placement.ts';
import type { ListedSplit, LiveTopology, MemberList } from '../topology.ts';
import type { Members } from '../members/members.ts';
import { SingleBackgroundTask } from '../single-background-task.ts';
import { electFirstLeader } from './first-election.ts';
import { postpone, refuse } from './refusals.ts';

/** Time between two attempts to split a partition, in ms. */
const AGAIN_MS = 1_000;
/** A split is given up if it meets an obstacle this long after the first one, in ms. */
const OBSTRUCTED_MAX_MS = 60_000;
/** Time for which the balancer then leaves the partition alone, so that others get their turn, in ms. */
const GIVEN_UP_MS = 1_800_000;

/** A split that this node has tried to carry out. */
interface Tried {
  readonly split: ListedSplit;
  /** Monotonic ms of the first obstacle. */
  obstructedSinceMs: number | null;
  loggedReason?: string;
}

export interface SplitsHost {
  readonly topology: LiveTopology;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly log: Logger;
  readonly members: Pick<Members, 'change'>;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly isUp: IsUp;
}

export class Splits {
  readonly #host: SplitsHost;
  #isSplitting = false;
  readonly #telling = new SingleBackgroundTask();
  #againMs = 0;
  #tried: Tried | null = null;
  /** By partition, the monotonic ms at which this node last gave up a split. */
  readonly #givenUpMs = new Map<GroupId, number>();

  constructor(host: SplitsHost) {
    this.#host = host;
  }

  /** Resolves when the split is decided. `at`: null = in the middle. Rejects with ReplyError. */
  async begin(group: GroupId, at: Slot | null): Promise<void> {
    const { topology, members, isUp } = this.#host;
    if (!areHoldersUp(topology.list, [group], isUp)) postpone('a member is away');
    await members.change((list) => {
      const partition = topology.partitions.find(({ id }) => id === group);
      if (partition === undefined) refuse(`there is no partition ${group}`);
      const { firstSlot, lastSlot } = partition;
      const first = at ?? Math.ceil((firstSlot + lastSlot) / 2);
      if (first <= firstSlot || first > lastSlot)
        refuse(`partition ${group} has slots ${firstSlot} to ${lastSlot}, and cannot be split there`);
      if (topology.partitions.length >= PARTITIONS_MAX) refuse(`a cluster has at most ${PARTITIONS_MAX} partitions`);
      if (list.splitting !== undefined) postpone(`partition ${list.splitting.from} is being split`);
      if (list.merging !== undefined)
        postpone(`partitions ${list.merging.left} and ${list.merging.right} are being merged`);
      return { ...list, splitting: { from: group, at: first, to: list.replicas.length + 1 } };
    });
  }

  /** Does this node's due work. */
  look(): void {
    const { topology, replicas, clock } = this.#host;
    const { splitting } = topology.list;
    if (this.#tried !== null && !isListed(topology.list, this.#tried.split)) this.#forget(this.#tried);
    if (splitting === undefined) return;
    const partition = replicas.get(splitting.from);
    const next = replicas.get(splitting.to);
    if (next !== undefined || (partition !== undefined && partition.slots.last < splitting.at)) {
      if (partition?.core.role === 'leader' || next?.core.role === 'leader') this.#tell(splitting.to);
    } else if (partition?.isServing === true && clock.monotonicMs() >= this.#againMs) this.#split(partition, splitting);
  }

  /** True if this node has recently given up a split of the partition. */
  hasGivenUp(group: GroupId): boolean {
    const givenUpMs = this.#givenUpMs.get(group);
    return givenUpMs !== undefined && this.#host.clock.monotonicMs() - givenUpMs < GIVEN_UP_MS;
  }

  #forget({ split }: Tried): void {
    if (this.#isSplitting) return;
    this.#host.replicas.get(split.from)?.leadership.activeLeaderState()?.forgetSplit();
    this.#tried = null;
  }

  #split(partition: Replica, split: ListedSplit): void {
    if (this.#isSplitting) return;
    this.#isSplitting = true;
    this.#tried ??= { split, obstructedSinceMs: null };
    const { clock, log } = this.#host;
    this.#attempt(partition, this.#tried)
      .catch((error: unknown) => {
        if (isDamage(error)) partition.reader.fail(error);
        log.warn('a partition could not be split', { group: partition.group, error: String(error) });
      })
      .finally(() => {
        this.#isSplitting = false;
        this.#againMs = clock.monotonicMs() + AGAIN_MS;
      });
  }

  async #attempt(partition: Replica, tried: Tried): Promise<void> {
    const { timers, clock, log } = this.#host;
    const { split } = tried;
    const { from: group, at, to } = split;
    const { term } = partition.core;
    const adopt = (): Promise<boolean> =>
      this.#changeAsLeader(split, term, (list) => ({ ...list, splitting: { ...split, term } }));
    const outcome = await splitPartition(partition, { at, group: to }, { timers, adopt });
    if (outcome === 'split') {
      log.info('splits a partition', { group, at, to });
      return;
    }
    const fields = { group, at, to, reason: outcome.reason };
    const nowMs = clock.monotonicMs();
    const obstructedMs = outcome.isObstacle === true ? nowMs - (tried.obstructedSinceMs ??= nowMs) : 0;
    if (obstructedMs < OBSTRUCTED_MAX_MS) {
      if (outcome.reason !== tried.loggedReason) log.info('a partition cannot be split yet', fields);
      tried.loggedReason = outcome.reason;
    } else if (await this.#changeAsLeader(split, term, withoutSplitting)) {
      log.warn('gives up splitting a partition', fields);
      this.#givenUpMs.set(group, clock.monotonicMs());
      tried.obstructedSinceMs = null;
    }
  }

  /** Changes the list if it names the split, and no later term has adopted that. False unless it was surely changed. */
  async #changeAsLeader(split: ListedSplit, term: Term, next: (list: MemberList) => MemberList): Promise<boolean> {
    let isChanged = false;
    try {
      await this.#host.members.change((list) => {
        isChanged = isListed(list, split) && (list.splitting?.term ?? 0) <= term;
        return isChanged ? next(list) : null;
      });
    } catch (error) {
      rethrowIfBug(error);
      return false;
    }
    return isChanged;
  }

  /** This node has led the partition, and now has a replica of the new group, too: the first leader is elected here. */
  completed(group: GroupId): void {
    this.#tell(group);
    electFirstLeader(this.#host, group);
  }

  /** Records in the list that the split which created this group has happened. */
  #tell(group: GroupId): void {
    const { members } = this.#host;
    this.#telling.run(() => members.change((list) => (list.splitting?.to === group ? withSplit(list) : null)));
  }
}

function isListed({ splitting }: MemberList, { from, at, to }: ListedSplit): boolean {
  return splitting?.from === from && splitting.at === at && splitting.to === to;
}

function withoutSplitting(list: MemberList): MemberList {
  return { ...list, splitting: undefined };
}
