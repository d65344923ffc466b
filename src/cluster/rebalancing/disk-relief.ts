/**
 * What a leader does about followers whose disks are below their reserve (partition/replica/replica-disk.ts has the
 * rules for writes).
 *
 * A follower that has stopped accepting entries misses the deletions too, so its disk would stay full even after
 * FLUSHALL. The entries that it lacks cannot help, because they add data before they delete it. So the leader sends it
 * a snapshot whenever the partition has shrunk to half and fits there. Installing it frees the space of the old data.
 */
import type { GroupId, NodeId } from '../../base/ids.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { DiskReports } from '../members/health/disk-reports.ts';
import type { SnapshotSender } from '../snapshots/snapshot-sender.ts';
import { SingleBackgroundTask } from '../single-background-task.ts';

export interface DiskReliefHost {
  readonly disks: DiskReports;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly snapshots: Pick<SnapshotSender, 'sendRelief'>;
}

export class DiskRelief {
  readonly #host: DiskReliefHost;
  /** By node below its reserve and group: the largest size of the partition since the last snapshot to that node. */
  readonly #largestBytes = new Map<NodeId, Map<GroupId, number>>();
  readonly #sizing = new SingleBackgroundTask();

  constructor(host: DiskReliefHost) {
    this.#host = host;
  }

  look(): void {
    const { disks } = this.#host;
    disks.tell();
    for (const node of this.#largestBytes.keys()) if (disks.hasSpace(node)) this.#largestBytes.delete(node);
    // Not only critical nodes: one that has refused a snapshot deletes its files, and may then be merely low.
    const short = [...disks.reports.keys()].filter((node) => !disks.hasSpace(node));
    if (short.length > 0) this.#sizing.run(() => this.#sendShrunk(short));
  }

  async #sendShrunk(nodes: readonly NodeId[]): Promise<void> {
    const { disks, replicas, snapshots } = this.#host;
    for (const node of nodes) {
      const largest = this.#largestBytes.getOrInsert(node, new Map());
      for (const replica of [...replicas.values()]) {
        if (!isLeftBehind(replica, node)) continue;
        const { group } = replica;
        const bytes = await replica.data.sizeOf(replica.range);
        const before = largest.get(group) ?? Number.POSITIVE_INFINITY;
        const isDue = bytes < before / 2 && bytes <= (disks.reports.get(node)?.writeBytesMax ?? 0);
        if (!isDue) largest.set(group, Math.max(before, bytes));
        else if (isLeftBehind(replica, node)) snapshots.sendRelief(replica, node, () => largest.set(group, bytes));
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
