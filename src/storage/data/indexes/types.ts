/**
 * Secondary indexes: record keys in another order than by slot. The table of indexes is in
 * partition/records/index-table.ts, and `DataStore.indexes` reads them.
 *
 * An index belongs to one node, and covers all its replicas. It is derived from the records, and is stored outside the
 * slots. So it is in no log entry, Raft snapshot, scrub or backup, and a split or a merge does not change it.
 *
 * - Once `isComplete` is true for some slots, the index has an entry for each of their records that yields one. This
 *   holds for every batch whose `done` has been called, and for installed snapshots.
 * - An index may have obsolete entries, so a reader checks each entry against its record. The store removes them by
 *   itself, on leaders and followers alike: those at the front of the index within about a second, and the others when
 *   they are about half of the index.
 */
import type { Slot, Timestamp } from '../../../base/ids.ts';

/** The position of a record that is not in an index. */
export const NO_ENTRY = -1;
/** No binary search has more steps. A reader that needs more prefetches waits for the disk instead. */
export const PREFETCHES_MAX = 32;

export interface IndexDefinition {
  /** From 0 to 255. On disk: an id is never used for anything else. */
  readonly id: number;
  /**
   * True: a record yields position 0 or no entry, and its key alone decides which. Then overwriting it costs nothing,
   * and deleting it always cancels its entry. Otherwise only recent entries are cancelled (recent-positions.ts).
   */
  readonly isByKey: boolean;
  /**
   * The position of a record's entry, which is a safe integer of 0 or more, or NO_ENTRY. It depends on nothing but the
   * arguments. The seal is not checked, and the payload begins at SEAL_BYTES. Hot path: called for each written record.
   */
  positionOf(key: Uint8Array, sealed: Uint8Array): number;
}

export interface IndexEntry {
  readonly position: number;
  /** The record key. The caller owns the bytes. */
  readonly key: Uint8Array;
  /** Commit timestamp of the latest change that has added the entry. */
  readonly timestamp: Timestamp;
}

/** Both slots are included. */
export interface IndexedSlots {
  readonly first: Slot;
  readonly last: Slot;
}

/** Entries are ordered by position, then by namespace and name, then by slot. bounds.ts makes `start` and `end`. */
export interface IndexQuery {
  readonly start: Uint8Array;
  /** Excluded. */
  readonly end: Uint8Array;
  /** From the last entry to the first. */
  readonly isReverse?: boolean;
  /** Default: all slots. */
  readonly slots?: IndexedSlots;
  /** Entries with this timestamp or an earlier one are omitted. */
  readonly deadUpTo?: Timestamp;
  /** The revision of an earlier page: only what the index has received since is read. */
  readonly since?: number;
  /** The page ends after this many entries were visited, whether or not they are returned. Long ones count more. */
  readonly visitsMax: number;
}

export interface IndexPage {
  readonly entries: readonly IndexEntry[];
  /** The sort key of the first entry that was not visited, with which the next page begins; null at the end. */
  readonly next: Uint8Array | null;
  /** Grows with each batch that changes the index. It is valid until the process ends. */
  readonly revision: number;
  /** With `since`: how many entries of earlier pages may have been cancelled. */
  readonly deletionCount: number;
}

export interface Indexes {
  /**
   * False before the store has the format with indexes, and while the records of the slots are being indexed in the
   * background. It becomes false again if the index turns out to be damaged.
   */
  isComplete(index: IndexDefinition, slots: IndexedSlots): boolean;
  /** Null if there is nothing to prefetch for `read`. Otherwise ask again afterwards, for the next step. */
  prefetch(index: IndexDefinition, query: IndexQuery): Promise<unknown> | null;
  /** Reads synchronously. Null if the index is not complete for the slots of the query, or if `since` is too old. */
  read(index: IndexDefinition, query: IndexQuery): IndexPage | null;
}
