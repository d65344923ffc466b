/**
 * Lets a node vote in a group whose split it has missed.
 *
 * Problem. A replica that gets past a split by a snapshot does not create the new group (split-off.ts), so the node
 * opens that group without a log. Such a replica normally has no vote, because the node may have lost an earlier one
 * (raft/amnesia.ts). If another node then loses its disk, the group has no majority, although no entry was lost.
 *
 * Idea. After a loss, a replica regains its vote only when it has passed every split that was committed before. It
 * restarts from a checkpoint before a split only if the log of the new group is on the disk. So if a replica with a
 * vote gives up slots in which no newer group has a log here, this node has never taken part in a group that got them.
 *
 * Invariant. `includes` is true only if this node has never taken part in the group. Forgetting is safe, so the slots
 * are kept only in memory; the group's own log records its vote once it is open.
 */
import type { GroupId } from '../../base/ids.ts';
import type { SlotSpan } from '../../partition/records/slot-spans.ts';
import type { Replica } from '../../partition/replica/replica.ts';

export class MissedSplits {
  readonly #groupsWithLog: (slots: SlotSpan) => readonly GroupId[];
  #missed: { readonly parent: GroupId; readonly slots: SlotSpan }[] = [];

  /** `groupsWithLog`: the groups in these slots that have a log here; at least those that are not open. */
  constructor(groupsWithLog: (slots: SlotSpan) => readonly GroupId[]) {
    this.#groupsWithLog = groupsWithLog;
  }

  /** `formerLast` was the replica's last slot before. */
  slotsGivenUp({ group, slots, core }: Pick<Replica, 'group' | 'slots' | 'core'>, formerLast: SlotSpan['last']): void {
    if (core.isAmnesiac || formerLast <= slots.last) return;
    const given = { first: slots.last + 1, last: formerLast };
    if (this.#groupsWithLog(given).every((other) => other <= group)) this.#missed.push({ parent: group, slots: given });
  }

  /** For a group without a log on this node: true if it never had one. */
  includes(group: GroupId, { first, last }: SlotSpan): boolean {
    return this.#missed.some(({ parent, slots }) => parent < group && slots.first <= first && last <= slots.last);
  }

  /**
   * Called before a replica is removed, because the lack of a log then proves nothing. A merge deletes logs too, but
   * their groups never return.
   */
  forget(): void {
    this.#missed = [];
  }
}
