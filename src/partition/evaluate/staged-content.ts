/** The content of a large value, as records that are written before a key gets the value (leader/staged-writes.ts). */
import type { Slot, Timestamp } from '../../base/ids.ts';
import type { LargeCollection } from '../../values/collections/large.ts';
import { PAGE_BYTES, type PagedString } from '../../values/string.ts';
import type { Batch } from './batch.ts';
import { putElementRecord, putPageRecord } from './record-writer.ts';

export interface StagedContent {
  readonly slot: Slot;
  /** A new id, under which the records are stored. */
  readonly id: string;
  /** Writes the next record, of a few hundred KB at most; false: there are no more. */
  writeNext(batch: Batch, timestamp: Timestamp): boolean;
}

/** The elements of a new collection, which must not change meanwhile. */
export function stagedElements(slot: Slot, id: string, collection: LargeCollection): StagedContent {
  let at = 0;
  const writeNext = (batch: Batch, timestamp: Timestamp): boolean => {
    if (at === collection.count) return false;
    const storedName = collection.storedName(collection.nameAt(at));
    putElementRecord(batch, { slot, id, storedName, timestamp, isReplaced: false }, collection.payloadAt(at++));
    return true;
  };
  return { slot, id, writeNext };
}

export interface StagedString extends StagedContent {
  /** True if the value is made of this argument. Its pages are slices of the same memory, so no byte is compared. */
  isPagesOf(value: PagedString): boolean;
}

/** The pages of a long argument. The value that is made of it needs no further records than that of its key. */
export function stagedString(slot: Slot, id: string, bytes: Uint8Array): StagedString {
  let index = 0;
  const writeNext = (batch: Batch, timestamp: Timestamp): boolean => {
    const payload = bytes.subarray(index * PAGE_BYTES, (index + 1) * PAGE_BYTES);
    if (payload.length === 0) return false;
    putPageRecord(batch, { slot, id, timestamp }, index++, payload);
    return true;
  };
  const isPagesOf = ({ pages, byteLength }: PagedString): boolean =>
    byteLength === bytes.length &&
    pages.every((page, i) => page.buffer === bytes.buffer && page.byteOffset === bytes.byteOffset + i * PAGE_BYTES);
  return { slot, id, writeNext, isPagesOf };
}
