/** The keys whose main records some changes put or delete. The records of elements are skipped, not decoded. */
import { decodeRecordKey, ELEMENT_NAMESPACE, isKeyRecord } from '../../../storage/data/keys.ts';
import { EntryChanges } from './entry-changes.ts';
import { readChanges, readEntry } from '../entry-format.ts';
import type { KeyName } from '../transaction-parts.ts';

export function keysChangedBy(entry: Uint8Array): readonly KeyName[] {
  return keysOf(entry, readEntry);
}

/** `changes`: those of an open batch. */
export function keysChangedIn(changes: Uint8Array): readonly KeyName[] {
  return keysOf(changes, readChanges);
}

function keysOf(data: Uint8Array, read: typeof readChanges): readonly KeyName[] {
  const changes = new EntryChanges(data);
  const names: KeyName[] = [];
  read(data, (offset) => {
    if (changes.namespace(offset) === ELEMENT_NAMESPACE) return;
    const { key } = changes.change(offset);
    if (isKeyRecord(key)) names.push(decodeRecordKey(key));
  });
  return names;
}
