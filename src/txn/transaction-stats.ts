/**
 * Counts the outcomes of transactions across partitions that this node coordinates or settles, for INFO. CONFIG
 * RESETSTAT zeroes them.
 */
import type { GroupId } from '../base/ids.ts';
import { CoordinatedKeys } from '../partition/evaluate/relations/coordinated-keys.ts';

export class TransactionStats {
  committed = 0;
  /** Attempts that ended because another transaction interfered; most of them were repeated. */
  conflicts = 0;
  /** Requests that this node sent to another coordinator. */
  forwarded = 0;
  /** Transactions whose outcome the client does not know. */
  uncertain = 0;
  /** Transactions that a leader on this node settled because the coordinator was silent. */
  settled = 0;
  readonly relatedKeys = new CoordinatedKeys();
  #contended = new Map<GroupId, number>();

  /** A batch of `count` requests that contend for keys has used these partitions. */
  noteContended(groups: Iterable<GroupId>, count: number): void {
    for (const group of groups) this.#contended.set(group, (this.#contended.get(group) ?? 0) + count);
  }

  /** By partition, the contended requests since the last call. They decide where leaders should be. */
  takeContended(): ReadonlyMap<GroupId, number> {
    const counts = this.#contended;
    this.#contended = new Map();
    return counts;
  }

  reset(): void {
    this.committed = 0;
    this.conflicts = 0;
    this.forwarded = 0;
    this.uncertain = 0;
    this.settled = 0;
  }
}
