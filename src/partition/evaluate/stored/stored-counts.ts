/** Reads, changes and writes the counts of a stored order (values/collections/stored-order.ts) at a leader. */
import { mustExist } from '../../../base/assert.ts';
import type { Timestamp } from '../../../base/ids.ts';
import { LargeCollection, type StoredCounts } from '../../../values/collections/large.ts';
import { OrderCounts } from '../../../values/collections/order-counts.ts';
import { COUNTS_PREFIX, orderKeyIn } from '../../../values/collections/stored-order.ts';
import { PendingCounts } from '../../../values/streams/pending-order.ts';
import type { Batch } from '../batch.ts';
import type { EvaluationHost } from '../evaluation-context.ts';
import { type MovedMember, writeElementRecord } from '../record-writer.ts';
import type { ResidentKey } from '../cache/resident-key.ts';
import type { BeforeRead } from '../../records/record-reader.ts';

type CountsHost = Pick<EvaluationHost, 'reader' | 'slotOf'>;

/** The counts of the stored order of the key's collection. They must be opened before a change that they follow. */
export function openCounts(
  host: CountsHost,
  { key }: ResidentKey,
  collection: LargeCollection,
  before?: BeforeRead,
): StoredCounts {
  const { id, isComplete } = mustExist(collection.storedOrder, 'the order is stored');
  const read = (name: string): string | undefined =>
    host.reader.readElement(host.slotOf(key), id, COUNTS_PREFIX + name, before);
  collection.counts ??=
    collection.type === 'stream' ? new PendingCounts(read) : new OrderCounts(read, isComplete ? collection.count : 0);
  collection.counts.read = read;
  return collection.counts;
}

/** `direction` is -1 if the change is undone. */
export function countMove(counts: StoredCounts, { type, name, before, after }: MovedMember, direction: 1 | -1): void {
  const [removed, added] = direction === 1 ? [before, after] : [after, before];
  const from = orderKeyIn(type, name, removed);
  const to = orderKeyIn(type, name, added);
  if (from === to) return;
  if (from !== undefined) counts.changed(from, removed ?? '', -1);
  if (to !== undefined) counts.changed(to, added ?? '', 1);
}

/** Writes the counts that have changed, and returns them; null if the key has none to write. */
export function writeCounts(
  host: CountsHost,
  batch: Batch,
  resident: ResidentKey,
  timestamp: Timestamp,
): StoredCounts | null {
  const { value, key } = resident;
  if (!(value instanceof LargeCollection) || value.counts === null || value.storedOrder?.isComplete !== true)
    return null;
  const counts = openCounts(host, resident, value);
  const { id } = value.storedOrder;
  const slot = host.slotOf(key);
  for (const [name, payload] of counts.takeChanges()) {
    const target = { slot, id, storedName: COUNTS_PREFIX + name, timestamp, isReplaced: true };
    writeElementRecord(batch, target, payload);
  }
  return counts;
}
