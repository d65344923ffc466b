/**
 * What one replica may do, given the free disk space (storage/space/disk-space.ts has the levels).
 *
 * A leader accepts more data while a majority of the voters is above its reserve. That majority need not include the
 * leader, which then transfers leadership (cluster/members/leaderships.ts). Without such a majority it accepts only
 * writes that add nothing, and the followers spend their reserves on those.
 *
 * A follower whose disk is critical takes no entries if the group can do without it. It drops them as the network may,
 * and tells its leader that it is full. It continues voting, confirming reads and forwarding requests.
 */
import { METADATA_GROUP, type GroupId, type NodeId } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import type { RaftCore } from '../../raft/core.ts';
import { ENTRY_TYPES, type Entry } from '../../raft/types.ts';
import { DISK_LOW } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import type { DiskReport, DiskSpace } from '../../storage/space/disk-space.ts';
import type { PartitionDisks } from '../evaluate/evaluation-context.ts';
import { RequestAborted } from '../evaluate/evaluation-interrupts.ts';
import { LONG_WRITE_BYTES } from '../limits.ts';

const DISK_TOO_SMALL = new ErrorReply('OOM the write does not fit into the free disk space; nothing was applied.');
const DISK_EXHAUSTED = new ErrorReply('OOM the disk has no space left even to delete keys; nothing was applied.');

/** Time for which a follower takes nothing after an entry or a snapshot did not fit, in ms. */
const PAUSE_MS = 10_000;

export interface ClusterDisks {
  readonly own: DiskSpace;
  /** By other node. One that is absent has plenty of space, or runs a build that does not report it. */
  readonly reports: ReadonlyMap<NodeId, DiskReport>;
  isConnected(node: NodeId): boolean;
}

interface DiskOwner {
  readonly node: NodeId;
  readonly group: GroupId;
  readonly core: Pick<RaftCore, 'confState'>;
  readonly clock: Clock;
}

export class ReplicaDisk implements PartitionDisks {
  readonly space: DiskSpace;
  readonly #disks: ClusterDisks;
  readonly #replica: DiskOwner;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  /** The time of the last evaluation that has refreshed the free space. */
  #refreshedAtMs = Number.NaN;

  constructor(disks: ClusterDisks, replica: DiskOwner) {
    this.space = disks.own;
    this.#disks = disks;
    this.#replica = replica;
  }

  get isLow(): boolean {
    this.space.refresh();
    return this.#wasLow();
  }

  #wasLow(): boolean {
    const { space } = this;
    if (space.level === 'ok' && this.#disks.reports.size === 0) return false;
    return space.isExhausted || !this.#hasMajority(({ level }) => level === 'ok');
  }

  /** Hot path: asked for each command. Evaluations with the same `nowMs` share one look at the clock. */
  refusalOf({ flags, origin }: DataCommand, nowMs = Number.NaN): ErrorReply | null {
    if (!flags.includes('write')) return null;
    if (nowMs !== this.#refreshedAtMs) this.space.refresh();
    this.#refreshedAtMs = nowMs;
    if (flags.includes('denyoom')) return this.#wasLow() ? DISK_LOW : null;
    // Internal commands finish work in progress, such as a decided transaction.
    return this.space.isExhausted && origin === 'client' ? DISK_EXHAUSTED : null;
  }

  refusalOfSize(bytes: number): ErrorReply | null {
    if (bytes < LONG_WRITE_BYTES) return null;
    this.space.refresh();
    const fits = ({ writeBytesMax }: DiskReport): boolean => bytes <= writeBytesMax;
    return fits(this.space) && this.#hasMajority(fits) ? null : DISK_TOO_SMALL;
  }

  abort(refusal: ErrorReply): never {
    throw new RequestAborted(refusal);
  }

  /** True if this replica, as a follower, takes no entries with data now. */
  get isPaused(): boolean {
    const { space } = this;
    if (!space.isKnown) return false;
    space.refresh();
    if (space.isExhausted || this.#replica.clock.monotonicMs() < this.#pausedUntilMs) return true;
    // The metadata is small, and the node needs it to serve its clients.
    if (space.level !== 'critical' || this.#replica.group === METADATA_GROUP) return false;
    return this.#hasMajority(({ level }) => level !== 'critical');
  }

  /** What the leader has sent did not fit. */
  pause(): void {
    this.#pausedUntilMs = this.#replica.clock.monotonicMs() + PAUSE_MS;
  }

  /** False if the follower must drop the message with these entries. */
  takes(entries: readonly Entry[]): boolean {
    let bytes = 0;
    for (const { type, data } of entries) if (type === ENTRY_TYPES.normal) bytes += data.length;
    if (bytes === 0) return true;
    // This comes first, so that a measurement includes all earlier messages before this one is judged.
    this.space.spend(bytes);
    if (this.isPaused) return false;
    if (bytes >= LONG_WRITE_BYTES && bytes > this.space.writeBytesMax) {
      this.pause();
      return false;
    }
    return true;
  }

  /** True if all voters meet the condition, or a majority that is connected does. */
  #hasMajority(meets: (report: DiskReport) => boolean): boolean {
    const { node, core } = this.#replica;
    const { voters } = core.confState;
    let meetingCount = 0;
    let connectedCount = 0;
    for (const voter of voters) {
      const report = voter === node ? this.space : this.#disks.reports.get(voter);
      if (report !== undefined && !meets(report)) continue;
      meetingCount++;
      if (voter === node || this.#disks.isConnected(voter)) connectedCount++;
    }
    return meetingCount === voters.length || 2 * connectedCount > voters.length;
  }
}
