/** Selectors tell the MVCC iterator which records a reader wants, and how far it can skip from any other record. */
import { compareBytes } from '../../base/bytes.ts';
import {
  isKeyRecord,
  keyPrefixRange,
  namespaceOfRecord,
  namespaceRange,
  rangeOfKeyRecord,
  slotEnd,
  slotOfRecord,
} from './keys.ts';

/** Null if the record is wanted. Otherwise a position after all its versions, before which no record is wanted. */
export type Selector = (recordKey: Uint8Array) => Uint8Array | null;

/** The main records of the keys that begin with `prefix`, in the namespaces `first` to `last` of each slot. */
export function selectKeys(first: number, last = first, prefix = ''): Selector {
  return (recordKey) => {
    const slot = slotOfRecord(recordKey);
    const namespace = namespaceOfRecord(recordKey);
    if (namespace < first) return namespaceRange(slot, first).start;
    if (namespace > last) return slotEnd(slot);
    if (prefix !== '') {
      const { start, end } = keyPrefixRange(slot, namespace, prefix);
      if (compareBytes(recordKey, start) < 0) return start;
      if (compareBytes(recordKey, end) >= 0) return namespaceRange(slot, namespace).end;
    }
    return isKeyRecord(recordKey) ? null : rangeOfKeyRecord(recordKey).end;
  };
}
