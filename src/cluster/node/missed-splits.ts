/**
 * Lets a node vote in a group whose split it has missed.
 *
 * Problem. A replica that gets past a split by a snapshot does not create the new group (split-off.ts), so the node
 * opens that group without a log. Such a replica normally has no vote, because the node may have lost an earlier one
 * (raft/amnesia.ts). If another node then loses its disk, the group has no majority, although nothing was lost.
 *
 * Idea. A replica that has a vote has applied every split that was committed before the node opened it without
 * a log. So no newer group within its slots has ever had a replica here, unless that group's log is on the disk.
 *
 * Invariant. A group is reported only if this node has never taken part in it. Forgetting is safe, so the slots are
 * kept only in memory; the group's own log records its vote once it is open.
 */
import type { GroupId } from '../../base/ids.ts';
import type { SlotSpan } from '../../partition/records/slot-spans.ts';
import type { Replica } from '../../partition/replica/replica.ts';

export class MissedSplits {
  #given: { readonly parent: GroupId; readonly slots: SlotSpan }[] = [];

  /** The replica had the slots up to `formerLast`. */
  slotsGivenUp({ group, slots, core }: Pick<Replica, 'group' | 'slots' | 'core'>, formerLast: SlotSpan['last']): void {
    if (core.isAmnesiac || formerLast <= slots.last) return;
    this.#given.push({ parent: group, slots: { first: slots.last + 1, last: formerLast } });
  }

  /** For a group without a log on this node: true if it never had one. */
  includes(group: GroupId, { first, last }: SlotSpan): boolean {
    return this.#given.some(({ parent, slots }) => parent < group && slots.first <= first && last <= slots.last);
  }

  /** A log is about to be deleted, so the lack of one no longer proves anything. */
  forget(): void {
    this.#given = [];
  }
}
