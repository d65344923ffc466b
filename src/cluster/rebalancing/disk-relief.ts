/**
 * What a leader does about disks that are below their reserve (partition/replica/replica-disk.ts has the rules for
 * writes).
 *
 * If its own disk is below the reserve and a majority has free space, it hands leadership to one of those nodes.
 *
 * A follower that has stopped accepting entries misses the deletions too, so its disk would stay full even after
 * FLUSHALL. The entries that it lacks cannot help, because they add data before they delete it. So the leader sends it
 * a snapshot whenever the partition has shrunk to half and fits there. Installing it frees the space of the old data.
 */
import type { GroupId, NodeId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Clock } from '../../base/platform.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { draftMessage } from '../../raft/messages.ts';
import { MESSAGE_TYPES } from '../../raft/types.ts';
import type { DiskReports } from '../members/disk-reports.ts';
import type { SnapshotSender } from '../snapshots/snapshot-sender.ts';
import { SingleBackgroundTask } from '../single-background-task.ts';

/** Time between two attempts to hand a group over, in ms. Nobody serves the group during one that fails. */
const HAND_OVER_AGAIN_MS = 5_000;
/** Entries by which the next leader may lag. */
const LAG_MAX = 100;

export interface DiskReliefHost {
  readonly clock: Clock;
  readonly log: Logger;
  readonly disks: DiskReports;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly snapshots: Pick<SnapshotSender, 'send'>;
}

export class DiskRelief {
  readonly #host: DiskReliefHost;
  readonly #handedOverMs = new Map<GroupId, number>();
  /** By node below its reserve and group: the largest size of the partition since the last snapshot to that node. */
  readonly #largestBytes = new Map<NodeId, Map<GroupId, number>>();
  readonly #sizing = new SingleBackgroundTask();

  constructor(host: DiskReliefHost) {
    this.#host = host;
  }

  look(): void {
    const { disks, replicas } = this.#host;
    disks.tell();
    if (disks.own.level === 'ok') this.#handedOverMs.clear();
    else for (const replica of replicas.values()) this.#maybeHandOver(replica);
    for (const node of this.#largestBytes.keys()) if (disks.hasSpace(node)) this.#largestBytes.delete(node);
    // Not only critical nodes: one that has refused a snapshot deletes its files, and may then be merely low.
    const short = [...disks.reports.keys()].filter((node) => !disks.hasSpace(node));
    if (short.length > 0) this.#sizing.run(() => this.#sendShrunk(short));
  }

  #maybeHandOver(replica: Replica): void {
    const { disks, clock, log } = this.#host;
    const { group, core } = replica;
    const nowMs = clock.monotonicMs();
    if (!replica.isServing || nowMs - (this.#handedOverMs.get(group) ?? Number.NEGATIVE_INFINITY) < HAND_OVER_AGAIN_MS)
      return;
    const { voters } = core.confState;
    const withSpace = core
      .followers()
      .filter(({ id, hasMemory }) => hasMemory && voters.includes(id) && disks.isConnected(id) && disks.hasSpace(id));
    const [target] = withSpace.toSorted((a, b) => b.match - a.match);
    if (target === undefined || 2 * withSpace.length <= voters.length) return;
    if (replica.commitIndex - target.match > LAG_MAX) return;
    this.#handedOverMs.set(group, nowMs);
    log.info('hands leadership to a node with more free disk space', { group, to: target.id });
    replica.leadership.transfer(target.id);
  }

  async #sendShrunk(nodes: readonly NodeId[]): Promise<void> {
    const { disks, replicas, snapshots } = this.#host;
    for (const node of nodes) {
      const largest = this.#largestBytes.get(node) ?? new Map<GroupId, number>();
      this.#largestBytes.set(node, largest);
      for (const replica of [...replicas.values()]) {
        if (!isLeftBehind(replica, node)) continue;
        const { group } = replica;
        const bytes = await replica.data.sizeOf(replica.range);
        const before = largest.get(group) ?? Number.POSITIVE_INFINITY;
        const isDue = bytes < before / 2 && bytes <= (disks.reports.get(node)?.writeBytesMax ?? 0);
        largest.set(group, isDue ? bytes : Math.max(before, bytes));
        if (!isDue || !isLeftBehind(replica, node)) continue;
        snapshots.send(replica, draftMessage(MESSAGE_TYPES.snapshot, replica.node, node, replica.term));
      }
    }
  }
}

/** True if the replica leads, and the node refuses entries that are applied here. */
function isLeftBehind(replica: Replica, node: NodeId): boolean {
  if (!replica.leadership.isActive) return false;
  return replica.core
    .followers()
    .some(({ id, isFull, match }) => id === node && isFull && match < replica.appliedIndex);
}
