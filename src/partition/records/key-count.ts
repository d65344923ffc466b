/** Counts the keys in a range of slots, for a split. Requests continue meanwhile. */
import { allWhenSettled } from '../../base/when-settled.ts';
import { namespaceOfRecord, slotRange } from '../../storage/data/keys.ts';
import { MvccIterator } from '../../storage/data/mvcc-iterator.ts';
import { selectKeys } from '../../storage/data/selectors.ts';
import type { RecordRange, RecordSource } from '../../storage/data/types.ts';
import { decodeKeyRecord, hasIdSlots } from '../../values/codec.ts';
import { DATABASE_COUNT, NAMESPACE_COUNT } from '../../values/value.ts';
import type { KeyCounts } from './entry-format.ts';
import type { PartitionState } from './partition-state.ts';
import type { SlotSpan } from './slot-spans.ts';

/**
 * An iterator reads one chunk in each tick, and the ticks of a busy leader are long. With a single one, the partition
 * can grow faster than it is counted (bench: compat/bench/growth).
 */
export const COUNT_CONCURRENCY = 4;

interface CountedKeys extends KeyCounts {
  /** True if a key has its elements or pages in another slot. */
  readonly hasRenamed: boolean;
}

/** `state`: that of the partition when the snapshot was taken. */
export async function countKeys(
  snapshot: RecordSource,
  { flushedAt }: Pick<PartitionState, 'flushedAt'>,
  { first, last }: SlotSpan,
): Promise<CountedKeys> {
  const keys = new Array<number>(NAMESPACE_COUNT).fill(0);
  const expiring = new Array<number>(DATABASE_COUNT).fill(0);
  let hasRenamed = false;
  const count = async (range: RecordRange): Promise<void> => {
    for await (const page of new MvccIterator(snapshot, { range, select: selectKeys(0, NAMESPACE_COUNT - 1) })) {
      for (const { key, timestamp, payload } of page) {
        const namespace = namespaceOfRecord(key);
        hasRenamed ||= hasIdSlots(payload);
        if (timestamp <= (flushedAt[namespace] ?? 0)) continue;
        keys[namespace] = (keys[namespace] ?? 0) + 1;
        if (namespace < DATABASE_COUNT && decodeKeyRecord(payload).expiresAtMs !== 0)
          expiring[namespace] = (expiring[namespace] ?? 0) + 1;
      }
    }
  };
  const width = Math.ceil((last + 1 - first) / COUNT_CONCURRENCY);
  const parts: Promise<void>[] = [];
  for (let at = first; at <= last; at += width) parts.push(count(slotRange(at, Math.min(last, at + width - 1))));
  await allWhenSettled(parts);
  return { keys, expiring, hasRenamed };
}
