/**
 * Reads a partition once for a split, while requests continue. It counts the keys that leave, and finds the keys that
 * would be separated from their elements or pages, because those have stayed in another slot when the key was renamed
 * (base/subrecord-ids.ts). Old versions can be separated too, as long as they can be read.
 */
import type { Slot, Timestamp } from '../../base/ids.ts';
import { slotOfId } from '../../base/subrecord-ids.ts';
import { allWhenSettled } from '../../base/when-settled.ts';
import { decodeRecordKey, namespaceOfRecord, slotOfRecord, slotRange } from '../../storage/data/keys.ts';
import { MvccIterator, type Version } from '../../storage/data/mvcc-iterator.ts';
import { selectKeys } from '../../storage/data/selectors.ts';
import type { RecordRange, RecordSource } from '../../storage/data/types.ts';
import { decodeKeyRecord, hasIdSlots } from '../../values/codec.ts';
import { DATABASE_COUNT, NAMESPACE_COUNT } from '../../values/value.ts';
import type { KeyCounts } from './entry-format.ts';
import { flushesOf, type PartitionState } from './partition-state.ts';
import type { SlotSpan } from './slot-spans.ts';
import { subrecordsIdOf } from './subrecords.ts';
import type { KeyName } from './transaction-parts.ts';

/**
 * An iterator reads one chunk in each tick, and the ticks of a busy leader are long. With a single one, the partition
 * can grow faster than it is read (bench: compat/bench/growth).
 */
export const SCAN_CONCURRENCY = 4;
/** The most separated keys that are returned. The next scan finds the others. */
const SEPARATED_MAX = 10_000;
/** The simulator recognizes the error by this text. */
export const MISCOUNT_ADVICE = 'the scrub must repair it first';
const ALL_VERSIONS: Timestamp = Number.MAX_SAFE_INTEGER - 1;

export interface SplitScan {
  /** The keys that leave. */
  readonly leaving: KeyCounts;
  /** The keys whose present value would be separated. */
  readonly separated: readonly KeyName[];
  /** No old version would be separated once the history floor has reached this timestamp. */
  readonly separatedUntil: Timestamp;
}

/** True if a split before the slot `at` leaves these slots in different partitions. */
export function isAcross(at: Slot, one: Slot, other: Slot): boolean {
  return one < at !== other < at;
}

/** `state`: that of the partition when the snapshot was taken. Rejects if the snapshot has other numbers of keys. */
export async function scanForSplit(
  snapshot: RecordSource,
  state: PartitionState,
  { first, last, at }: SlotSpan & { readonly at: Slot },
): Promise<SplitScan> {
  const scan = new Scan(state, at);
  const width = Math.ceil((last + 1 - first) / SCAN_CONCURRENCY);
  const parts: Promise<void>[] = [];
  for (let from = first; from <= last; from += width)
    parts.push(scan.read(snapshot, slotRange(from, Math.min(last, from + width - 1))));
  await allWhenSettled(parts);
  scan.checkCounts();
  return scan;
}

class Scan implements SplitScan {
  readonly leaving = {
    keys: new Array<number>(NAMESPACE_COUNT).fill(0),
    expiring: new Array<number>(DATABASE_COUNT).fill(0),
  };
  readonly separated: KeyName[] = [];
  separatedUntil: Timestamp = 0;
  /** The keys of both halves, by namespace. */
  readonly #keyCounts = new Array<number>(NAMESPACE_COUNT).fill(0);
  readonly #state: PartitionState;
  readonly #at: Slot;

  constructor(state: PartitionState, at: Slot) {
    this.#state = state;
    this.#at = at;
  }

  async read(snapshot: RecordSource, range: RecordRange): Promise<void> {
    const versions = { after: snapshot.historyFloor, at: ALL_VERSIONS, allowsGaps: true };
    const pages = new MvccIterator(snapshot, { range, select: selectKeys(0, NAMESPACE_COUNT - 1), ...versions });
    // The versions of a key come newest first, so each was replaced by the one before it.
    let previous: Version | null = null;
    for await (const page of pages) {
      for (const version of page) {
        if (!version.isDeletion) this.#add(version, previous?.replaced === version ? previous.timestamp : ALL_VERSIONS);
        previous = version;
      }
    }
  }

  /**
   * With a record too many or too few at this leader, all replicas would get wrong counts, and would stop at the entry
   * that takes one below zero.
   */
  checkCounts(): void {
    for (const [namespace, count] of this.#state.keyCounts.entries()) {
      const found = this.#keyCounts[namespace] ?? 0;
      if (found !== count)
        throw new Error(`this leader stores ${found} keys in namespace ${namespace}, not ${count}; ${MISCOUNT_ADVICE}`);
    }
  }

  /** `replacedAt` is ALL_VERSIONS if no later version has replaced it. */
  #add(version: Version, replacedAt: Timestamp): void {
    const { key, timestamp, isNewest } = version;
    const isLive = isNewest && timestamp > (this.#state.flushedAt[namespaceOfRecord(key)] ?? 0);
    if (isLive) this.#count(version);
    if (!isSeparated(version, this.#at)) return;
    if (isLive && this.separated.length < SEPARATED_MAX) this.separated.push(decodeRecordKey(key));
    const endedAt = Math.min(replacedAt, flushAfter(this.#state, version));
    if (endedAt < ALL_VERSIONS) this.separatedUntil = Math.max(this.separatedUntil, endedAt);
  }

  #count({ key, payload }: Version): void {
    const namespace = namespaceOfRecord(key);
    increment(this.#keyCounts, namespace);
    if (slotOfRecord(key) < this.#at) return;
    increment(this.leaving.keys, namespace);
    if (namespace < DATABASE_COUNT && decodeKeyRecord(payload).expiresAtMs !== 0)
      increment(this.leaving.expiring, namespace);
  }
}

function increment(counts: number[], namespace: number): void {
  counts[namespace] = (counts[namespace] ?? 0) + 1;
}

function isSeparated({ key, payload }: Version, at: Slot): boolean {
  if (namespaceOfRecord(key) >= DATABASE_COUNT || !hasIdSlots(payload)) return false;
  const slot = slotOfRecord(key);
  return isAcross(at, slot, slotOfId(subrecordsIdOf(decodeKeyRecord(payload)), slot));
}

/** The timestamp of the flush that has killed a version, or a later one; ALL_VERSIONS if there was none. */
function flushAfter(state: PartitionState, { key, timestamp }: Version): Timestamp {
  const { from, timestamps } = flushesOf(state, namespaceOfRecord(key));
  return [from, ...timestamps].find((flushedAt) => flushedAt >= timestamp) ?? ALL_VERSIONS;
}
