/** Counts the keys in a range of slots, for a split. Requests continue meanwhile. */
import { recordKeyLength, slotOfRecord } from '../../storage/data/keys.ts';
import { openRecord } from '../../storage/data/records.ts';
import type { DataSnapshot, RawRecord } from '../../storage/data/types.ts';
import { decodeKeyRecord } from '../../values/codec.ts';
import { DATABASE_COUNT, NAMESPACE_COUNT } from '../../values/value.ts';
import type { PartitionState } from './partition-state.ts';
import { isElement, keyNameOf, slotEnd, slotStart } from './record-reader.ts';
import type { KeyCounts, SlotSpan } from './splits.ts';

const RECORDS_PER_READ = 1_000;
const BYTES_PER_READ = 1024 * 1024;

/** `state`: that of the partition when the snapshot was taken. */
export async function countKeys(
  snapshot: DataSnapshot,
  { flushedAt }: Pick<PartitionState, 'flushedAt'>,
  { first, last }: SlotSpan,
): Promise<KeyCounts> {
  const keys = new Array<number>(NAMESPACE_COUNT).fill(0);
  const expiring = new Array<number>(DATABASE_COUNT).fill(0);
  const count = (record: RawRecord): void => {
    if (keyNameOf(record) === undefined) return;
    const { timestamp, payload } = openRecord(record.key, record.sealed);
    const namespace = record.key[2] ?? 0;
    if (timestamp <= (flushedAt[namespace] ?? 0)) return;
    keys[namespace] = (keys[namespace] ?? 0) + 1;
    if (namespace < DATABASE_COUNT && decodeKeyRecord(payload).expiresAtMs !== 0)
      expiring[namespace] = (expiring[namespace] ?? 0) + 1;
  };
  const end = slotEnd(last);
  // Includes older versions: otherwise the scan would step over all versions of elements before it could skip them.
  const options = { withVersions: true };
  for (let slot = first; slot <= last; ) {
    const iterator = snapshot.iterate({ start: slotStart(slot), end }, options);
    let skippedTo: number | null = null;
    try {
      while (skippedTo === null) {
        const records = await iterator.next(RECORDS_PER_READ, BYTES_PER_READ);
        if (records.length === 0) return { keys, expiring };
        for (const record of records) {
          if (isElement(record.key)) {
            skippedTo = slotOfRecord(record.key) + 1;
            break;
          }
          if (recordKeyLength(record.key) === record.key.length) count(record);
        }
      }
    } finally {
      await iterator.close();
    }
    slot = skippedTo;
  }
  return { keys, expiring };
}
