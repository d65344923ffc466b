/** What a group takes from the partitions before it, when a split (split-off.ts) or a merge (merge-in.ts) begins it. */
import type { LogIndex } from '../../base/ids.ts';
import { ReplicaDamaged } from '../../partition/damage.ts';
import type { PartitionTime } from '../../partition/partition-time.ts';
import type { RecordedAnswer } from '../../partition/records/entry-format.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { RecoveredGroup } from '../../storage/log/types.ts';

/** A group that is on the disk, and not open yet. */
export interface Beginning {
  readonly log: RecoveredGroup;
  /** The times of the partitions that it comes from, by which its leases count. */
  readonly timesBefore: readonly PartitionTime[];
}

/** The answers up to an entry that may still be asked for; null if the replica has found them damaged, and has left service. */
export function answersToHandOn({ window }: Replica, index: LogIndex): readonly RecordedAnswer[] | null {
  try {
    return window.answersUpTo(index);
  } catch (error) {
    if (error instanceof ReplicaDamaged) return null;
    throw error;
  }
}
