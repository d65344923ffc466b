/** Counts the keys in a range of slots, for a split. Requests continue meanwhile. */
import { namespaceOfRecord, slotEnd, slotStart } from '../../storage/data/keys.ts';
import { MvccIterator } from '../../storage/data/mvcc-iterator.ts';
import { selectKeys } from '../../storage/data/selectors.ts';
import type { DataSnapshot } from '../../storage/data/types.ts';
import { decodeKeyRecord } from '../../values/codec.ts';
import { DATABASE_COUNT, NAMESPACE_COUNT } from '../../values/value.ts';
import type { KeyCounts } from './entry-format.ts';
import type { PartitionState } from './partition-state.ts';
import type { SlotSpan } from './slot-spans.ts';

/** `state`: that of the partition when the snapshot was taken. */
export async function countKeys(
  snapshot: DataSnapshot,
  { flushedAt }: Pick<PartitionState, 'flushedAt'>,
  { first, last }: SlotSpan,
): Promise<KeyCounts> {
  const keys = new Array<number>(NAMESPACE_COUNT).fill(0);
  const expiring = new Array<number>(DATABASE_COUNT).fill(0);
  const query = { range: { start: slotStart(first), end: slotEnd(last) }, select: selectKeys(0, NAMESPACE_COUNT - 1) };
  for await (const page of new MvccIterator(snapshot, query)) {
    for (const { key, timestamp, payload } of page) {
      const namespace = namespaceOfRecord(key);
      if (timestamp <= (flushedAt[namespace] ?? 0)) continue;
      keys[namespace] = (keys[namespace] ?? 0) + 1;
      if (namespace < DATABASE_COUNT && decodeKeyRecord(payload).expiresAtMs !== 0)
        expiring[namespace] = (expiring[namespace] ?? 0) + 1;
    }
  }
  return { keys, expiring };
}
