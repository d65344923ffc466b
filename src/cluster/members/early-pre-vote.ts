/**
 * The first candidate of a group that a split or a merge begins often sends its pre-vote request before the others have
 * opened their replicas. Requests wait for that election, so the last such pre-vote request is kept, and answered as
 * soon as the replica is open. To Raft this is a late message.
 */
import type { GroupId } from '../../base/ids.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { Message } from '../../raft/types.ts';

export class EarlyPreVote {
  #kept: { readonly group: GroupId; readonly message: Message } | null = null;

  /** The group has no replica here. */
  keep(group: GroupId, message: Message): void {
    this.#kept = { group, message };
  }

  opened(replica: Replica): void {
    if (this.#kept?.group !== replica.group) return;
    replica.step(this.#kept.message);
    this.#kept = null;
  }
}
