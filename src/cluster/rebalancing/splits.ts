/**
 * Splits partitions. The list of members names the next split (metadata/member-list.ts). The leader of the partition
 * carries it out (partition/replica/splitting.ts), and so does the next one if it fails. Once an entry has split the
 * partition, the list says so, too. Neither side serves before that, so a node that knows a side's new leader also
 * knows which keys it has.
 */
import type { GroupId, Slot } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import { isDamage } from '../../partition/damage.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { splitPartition } from '../../partition/replica/splitting.ts';
import { genericError, tryAgain } from '../../resp/errors.ts';
import { ReplyError } from '../../resp/reply.ts';
import { PARTITIONS_MAX, withSplit } from '../metadata/member-list.ts';
import type { LiveTopology } from '../topology.ts';
import type { Members } from '../members/members.ts';
import { SingleBackgroundTask } from './single-background-task.ts';
import { electFirstLeader } from './first-election.ts';

/** Time between two attempts to split a partition, in ms. */
const AGAIN_MS = 1_000;

export interface SplitsHost {
  readonly topology: LiveTopology;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly log: Logger;
  readonly members: Pick<Members, 'change'>;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  /**
   * Every node is connected, and can read a partition that was split. A replica that is down during the split may have
   * to be restored before it votes in the new group.
   */
  readonly areAllReady: () => boolean;
}

export class Splits {
  readonly #host: SplitsHost;
  #isSplitting = false;
  readonly #telling = new SingleBackgroundTask();
  #againMs = 0;

  constructor(host: SplitsHost) {
    this.#host = host;
  }

  /** Resolves when the split is decided. `at`: null = in the middle. Rejects with ReplyError. */
  async begin(group: GroupId, at: Slot | null): Promise<void> {
    const { topology, members, areAllReady } = this.#host;
    if (!areAllReady()) throw new ReplyError(tryAgain('a member is away, or runs an earlier build'));
    await members.change((list) => {
      const partition = topology.partitions.find(({ id }) => id === group);
      if (partition === undefined) throw new ReplyError(genericError(`there is no partition ${group}`));
      const { firstSlot, lastSlot } = partition;
      const first = at ?? Math.ceil((firstSlot + lastSlot) / 2);
      if (first <= firstSlot || first > lastSlot)
        throw new ReplyError(
          genericError(`partition ${group} has slots ${firstSlot} to ${lastSlot}, and cannot be split there`),
        );
      if (topology.partitions.length >= PARTITIONS_MAX)
        throw new ReplyError(genericError(`a cluster has at most ${PARTITIONS_MAX} partitions`));
      if (list.splitting !== undefined)
        throw new ReplyError(tryAgain(`partition ${list.splitting.from} is being split`));
      if (list.merging !== undefined)
        throw new ReplyError(tryAgain(`partitions ${list.merging.left} and ${list.merging.right} are being merged`));
      return { ...list, splitting: { from: group, at: first, to: list.replicas.length + 1 } };
    });
  }

  /** Does this node's due work. */
  look(): void {
    const { topology, replicas, clock } = this.#host;
    const { splitting } = topology.list;
    if (splitting === undefined) return;
    const partition = replicas.get(splitting.from);
    const next = replicas.get(splitting.to);
    if (next !== undefined || (partition !== undefined && partition.slots.last < splitting.at)) {
      if (partition?.core.role === 'leader' || next?.core.role === 'leader') this.#tell(splitting.to);
    } else if (partition?.isServing === true && clock.monotonicMs() >= this.#againMs) this.#split(partition, splitting);
  }

  #split(partition: Replica, { at, to }: { readonly at: Slot; readonly to: GroupId }): void {
    if (this.#isSplitting) return;
    this.#isSplitting = true;
    const { timers, clock, log } = this.#host;
    splitPartition(partition, { at, group: to }, timers)
      .then(
        (isDone) => {
          log.info(isDone ? 'splits a partition' : 'a partition cannot be split yet', {
            group: partition.group,
            at,
            to,
          });
        },
        (error: unknown) => {
          if (isDamage(error)) partition.reader.fail(error);
          log.warn('a partition could not be split', { group: partition.group, error: String(error) });
        },
      )
      .finally(() => {
        this.#isSplitting = false;
        this.#againMs = clock.monotonicMs() + AGAIN_MS;
      });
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
