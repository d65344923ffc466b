/**
 * The index of keys and hash fields by their time of expiry, in partition time. A small hash has one entry, for
 * whatever expires first. Each field of a large hash has its own, so `RENAME` and `MOVE` need not change them.
 *
 * Hot path (bench: compat/bench, SET): every node calls `positionOf` for each record that it writes.
 */
import { type IndexDefinition, NO_ENTRY } from '../../storage/data/indexes/types.ts';
import { isElement, isKeyRecord, namespaceOfRecord } from '../../storage/data/keys.ts';
import { SEAL_BYTES } from '../../storage/data/records.ts';
import { firstExpiryIn } from '../../values/codec.ts';
import { NAMESPACE_COUNT } from '../../values/value.ts';
import { elementExpiryIn } from './subrecords.ts';

export const EXPIRY_INDEX: IndexDefinition = {
  id: 1,
  isByKey: false,
  positionOf: (key, sealed) => {
    if (isElement(key)) return positionOf(elementExpiryIn(sealed, SEAL_BYTES));
    // Most records do not expire, and that is found sooner than the kind of a record.
    const dueMs = firstExpiryIn(sealed, SEAL_BYTES);
    return dueMs !== 0 && namespaceOfRecord(key) < NAMESPACE_COUNT && isKeyRecord(key) ? positionOf(dueMs) : NO_ENTRY;
  },
};

function positionOf(dueMs: number): number {
  return dueMs > 0 && dueMs <= Number.MAX_SAFE_INTEGER ? dueMs : NO_ENTRY;
}
