/**
 * Finds the keys that a split would separate from their elements or pages, because those have stayed in another slot
 * when the key was renamed (base/subrecord-ids.ts). Old versions count too, as long as they can be read.
 */
import type { Slot, Timestamp } from '../../base/ids.ts';
import { slotOfId } from '../../base/subrecord-ids.ts';
import { decodeRecordKey, namespaceOfRecord, slotOfRecord, slotRange } from '../../storage/data/keys.ts';
import { MvccIterator, type Version } from '../../storage/data/mvcc-iterator.ts';
import { selectKeys } from '../../storage/data/selectors.ts';
import type { RecordSource } from '../../storage/data/types.ts';
import { decodeKeyRecord, hasIdSlots } from '../../values/codec.ts';
import { DATABASE_COUNT } from '../../values/value.ts';
import { flushesOf, type PartitionState } from './partition-state.ts';
import type { SlotSpan } from './slot-spans.ts';
import { subrecordsIdOf } from './subrecords.ts';
import type { KeyName } from './transaction-parts.ts';

/** The most keys that are returned. The next search finds the others. */
const KEYS_MAX = 10_000;
const ALL_VERSIONS: Timestamp = Number.MAX_SAFE_INTEGER - 1;

export interface SeparatedKeys {
  /** The keys whose present value would be separated. */
  readonly live: readonly KeyName[];
  /** No old version would be separated once the history floor has reached this timestamp. */
  readonly pastUntil: Timestamp;
}

/** True if a split before the slot `at` leaves these slots in different partitions. */
export function isAcross(at: Slot, one: Slot, other: Slot): boolean {
  return one < at !== other < at;
}

/** `state`: that of the partition when the snapshot was taken. */
export async function findSeparatedKeys(
  snapshot: RecordSource,
  state: PartitionState,
  { first, last, at }: SlotSpan & { readonly at: Slot },
): Promise<SeparatedKeys> {
  const live: KeyName[] = [];
  let pastUntil = 0;
  // The versions of a key come newest first, so each was replaced by the one before it.
  let previous: Version | null = null;
  const query = { range: slotRange(first, last), select: selectKeys(0, DATABASE_COUNT - 1), allowsGaps: true };
  for await (const page of new MvccIterator(snapshot, { ...query, after: snapshot.historyFloor, at: ALL_VERSIONS })) {
    for (const version of page) {
      const newer: Version | null = previous?.replaced === version ? previous : null;
      previous = version;
      if (!isSeparated(version, at)) continue;
      const end = Math.min(newer?.timestamp ?? ALL_VERSIONS, flushAfter(state, version));
      if (end < ALL_VERSIONS) pastUntil = Math.max(pastUntil, end);
      else if (live.push(decodeRecordKey(version.key)) === KEYS_MAX) return { live, pastUntil };
    }
  }
  return { live, pastUntil };
}

function isSeparated({ key, isDeletion, payload }: Version, at: Slot): boolean {
  if (isDeletion || !hasIdSlots(payload)) return false;
  const slot = slotOfRecord(key);
  return isAcross(at, slot, slotOfId(subrecordsIdOf(decodeKeyRecord(payload)), slot));
}

/** The timestamp of the flush that has killed a version, or a later one; ALL_VERSIONS if there was none. */
function flushAfter(state: PartitionState, { key, timestamp }: Version): Timestamp {
  const { from, timestamps } = flushesOf(state, namespaceOfRecord(key));
  return [from, ...timestamps].find((flushedAt) => flushedAt >= timestamp) ?? ALL_VERSIONS;
}
