/**
 * How one partition becomes two. An entry in its log records the split: from then on the slots from `at` on belong to a
 * new group. Each replica of the partition makes a replica of the new group when it applies the entry
 * (replica/splitting.ts). No record moves, because LevelDB holds the records of both in the order of their slots.
 */
import { KahunaError } from '../../base/errors.ts';
import type { LogIndex } from '../../base/ids.ts';
import type { Split } from './entry-format.ts';
import type { PartitionState } from './partition-state.ts';

/** The entry that splits a partition, as it is about to be applied. */
export interface SplitEntry {
  /** Earlier entries may be applied in the same batch, so the applied index does not determine this. */
  readonly index: LogIndex;
  readonly split: Split;
  /** The first state of the new group. */
  readonly first: PartitionState;
}

/** The log of the new group continues from here. */
export const SPLIT_OFF_AT = { index: 1, term: 1 } as const;

/** The partition after it has given up slots. */
export function afterSplit(state: PartitionState, { first, at, counts }: Split): PartitionState {
  return {
    ...state,
    slots: { first, last: at - 1 },
    keyCounts: less(state.keyCounts, counts.keys),
    expiringCounts: less(state.expiringCounts, counts.expiring),
  };
}

/** The first state of the new group. `state`: that of the partition that it comes from. */
export function splitOff(state: PartitionState, { at, last, counts }: Split): PartitionState {
  return {
    ...state,
    rollingHash: 0,
    slots: { first: at, last },
    keyCounts: counts.keys,
    expiringCounts: counts.expiring,
  };
}

function less(counts: readonly number[], gone: readonly number[]): readonly number[] {
  return counts.map((count, i) => {
    const left = count - (gone[i] ?? 0);
    if (left < 0) throw new KahunaError('STATE_DIVERGED', `a split would leave ${left} keys in namespace ${i}`);
    return left;
  });
}
