/**
 * The data of a replica as of one index of the log, for comparing replicas (cluster/scrub/scrub.ts).
 *
 * Each replica applies entries in its own batches, so at any given time no two of them need hold the same. But the
 * newest records and the partition's state at a given applied index follow from the log alone. So the applier ends a
 * batch at the index, and LevelDB's snapshot is taken in the call that completes that batch, before the next one
 * begins.
 *
 * There is no such snapshot if the replica is past the index, if its data is damaged or being replaced, or if it is
 * replaying entries after a crash of the machine and therefore holds effects of later ones.
 */
import type { GroupId, LogIndex } from '../../base/ids.ts';
import type { DataSnapshot, DataStore } from '../../storage/data/types.ts';
import { encodePartitionState } from '../records/partition-state.ts';
import type { Applier } from './applier.ts';

export interface DataAtIndex {
  /** The receiver must release it. */
  readonly snapshot: DataSnapshot;
  /** The partition's state, as it is stored. */
  readonly state: Uint8Array;
}

/**
 * Calls back once, possibly within this call: with the data as of `index`, or with null if there will be none. A later
 * call for the same replica cancels an earlier one; so does `applier.endStop`.
 */
export function whenAppliedExactly(
  replica: {
    readonly group: GroupId;
    readonly applier: Applier;
    readonly data: DataStore;
    readonly isQuarantined: boolean;
  },
  index: LogIndex,
  taken: (data: DataAtIndex | null) => void,
  concurrency = 1,
): void {
  if (replica.isQuarantined) {
    taken(null);
    return;
  }
  const { group, applier, data } = replica;
  applier.stopAt(index, (isReached) => {
    if (isReached && data.isExact(group)) {
      taken({ snapshot: data.snapshot(concurrency), state: encodePartitionState(applier.state) });
    } else taken(null);
  });
}
