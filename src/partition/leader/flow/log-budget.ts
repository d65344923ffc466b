/**
 * Bounds the memory of the logs of all replicas on a node, by making its leaders wait. A follower refuses entries only
 * while too many are unapplied, and otherwise relies on a leader with the same budget.
 *
 * *Fullness* is a size divided by its limit, so writes begin to wait at 1 (write-queue.ts). A partition that
 * holds very little is not full even if the node is, so that a flood of one partition does not stop the others.
 *
 * The sums are counted once per Raft tick. In between, leaders add what they propose.
 */
import { type GroupId, METADATA_GROUP } from '../../../base/ids.ts';
import type { MemoryShares } from '../../../config/memory-shares.ts';

/** The part of each limit that is divided evenly among the partitions, for use while the node is full. */
const GUARANTEED_SHARE = 0.25;

type LogShares = Pick<MemoryShares, 'keptLogBytes' | 'recentLogBytes' | 'unappliedBytes'>;

interface CountedReplica {
  readonly group: GroupId;
  readonly window: { readonly excessWithShedBytes: number };
  readonly applier: { readonly pendingBytes: number };
}

export class LogBudget {
  readonly shares: LogShares;
  partitionCount = 1;
  #recentBytes = 0;
  #unappliedBytes = 0;

  constructor(shares: LogShares) {
    this.shares = shares;
  }

  /** The most that one replica may keep for returning followers. */
  get keptBytesMax(): number {
    return this.shares.keptLogBytes / this.partitionCount;
  }

  get isUnused(): boolean {
    return this.#recentBytes + this.#unappliedBytes === 0;
  }

  recount(replicas: Iterable<CountedReplica>): void {
    let partitionCount = 0;
    this.#recentBytes = 0;
    this.#unappliedBytes = 0;
    for (const { group, window, applier } of replicas) {
      if (group !== METADATA_GROUP) partitionCount++;
      this.#recentBytes += Math.max(0, window.excessWithShedBytes);
      this.#unappliedBytes += applier.pendingBytes;
    }
    this.partitionCount = Math.max(1, partitionCount);
  }

  proposed(bytes: number): void {
    this.#recentBytes += bytes;
  }

  /** For a replica that has `ownBytes` of the recent entries. */
  recentFullness(ownBytes: number): number {
    return this.#chargedBytes(ownBytes, this.#recentBytes) / this.shares.recentLogBytes;
  }

  /** For a replica that has `ownBytes` of the unapplied entries. */
  unappliedFullness(ownBytes: number): number {
    return this.#chargedBytes(ownBytes, this.#unappliedBytes) / this.shares.unappliedBytes;
  }

  #chargedBytes(ownBytes: number, allBytes: number): number {
    return Math.max(ownBytes, Math.min(allBytes, (ownBytes * this.partitionCount) / GUARANTEED_SHARE));
  }
}
