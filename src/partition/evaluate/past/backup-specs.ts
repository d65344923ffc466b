/** Internal commands that read and load the entries of a backup. Clients cannot call them. */
import { assert } from '../../../base/assert.ts';
import { encode, rest } from '../../../base/schema.ts';
import { OK } from '../../../resp/reply.ts';
import { hasFieldExpired, withFieldExpiry } from '../../../values/collections/field-ttl.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import { PackedCollection } from '../../../values/collections/packed.ts';
import { markOf } from '../../../values/lock-marks.ts';
import { ALL_BYTES, append, isPartialString, isStringValue } from '../../../values/string.ts';
import { CHANGE_REQUEST } from '../../records/backup/change-cursor.ts';
import { BACKUP_PAGE, BACKUP_REQUEST } from '../../records/backup/cursor.ts';
import { decodeContent, entriesIn, type Head, type Subrecord } from '../../records/backup/entries.ts';
import { shiftedTime, shiftedValue } from '../../records/backup/times.ts';
import type { EvaluationView } from '../evaluation-view.ts';
import { pastOf } from './as-of-specs.ts';
import { mustBeReadable, spec } from '../steps/transaction-steps.ts';

export const backupPageSpec = spec('%BACKUP-PAGE', 'readonly', BACKUP_REQUEST, (view, request) =>
  encode(BACKUP_PAGE, pastOf(view).backupPage(request)),
);

export const backupChangesSpec = spec('%BACKUP-CHANGES', 'readonly', CHANGE_REQUEST, (view, request) =>
  encode(BACKUP_PAGE, pastOf(view).archivePage(request)),
);

/**
 * Adds entries to a new cluster. A key's subrecords follow its head entry. If a key takes several requests, each
 * repeats the head.
 */
export const backupLoadSpec = spec('%BACKUP-LOAD', ['write', 'denyoom'], rest, (view, entries) => {
  for (const key of mustBeReadable(decodeLoadedKeys, entries)) load(view, key);
  return OK;
});

interface LoadedKey {
  readonly key: string;
  readonly head: Head;
  readonly subrecords: Subrecord[];
}

function decodeLoadedKeys(bytes: Uint8Array): readonly LoadedKey[] {
  const keys: LoadedKey[] = [];
  for (const { key, body } of entriesIn(bytes)) {
    const content = decodeContent(body);
    if ('database' in content) keys.push({ key, head: content, subrecords: [] });
    else {
      const last = keys.at(-1);
      assert(last?.key === key, 'a subrecord follows its head');
      last.subrecords.push(content);
    }
  }
  return keys;
}

function load(view: EvaluationView, { key, head, subrecords }: LoadedKey): void {
  // A new cluster has swapped no databases.
  const namespace = head.database;
  const byMs = -view.wallAheadOf();
  const expiresAtMs = shiftedTime(head.expiresAtMs, byMs);
  if (hasFieldExpired(expiresAtMs, view.nowMs)) return;
  if (head.kind === 'whole') {
    const shifted = shiftedValue(head.value, byMs);
    const options = { lockMark: head.lockMark };
    if (!(shifted instanceof PackedCollection)) view.store(namespace, key, shifted, expiresAtMs, options);
    else if (!hasFieldExpired(shifted.lastFieldExpiryMs, view.nowMs))
      view.store(namespace, key, shifted.withoutEnded(view.nowMs), expiresAtMs, options);
    return;
  }
  let value = view.find(namespace, key, 'partial')?.value;
  if (head.kind !== 'collection') {
    value ??= '';
    assert(isStringValue(value), 'pieces are added to a string');
    if (isPartialString(value)) view.loadBytes(namespace, key, ALL_BYTES);
    const pieces = subrecords.map((subrecord) => {
      assert(subrecord.kind === 'piece', 'a string has pieces');
      return subrecord.bytes;
    });
    view.store(namespace, key, append(value, Buffer.concat(pieces)), expiresAtMs, {
      lockMark: markOf(head.kind === 'stringWithLockHint', null),
    });
    return;
  }
  for (const subrecord of subrecords) {
    assert(subrecord.kind === 'element', 'a collection has elements');
    const fieldExpiresAtMs = shiftedTime(subrecord.fieldExpiresAtMs, byMs);
    if (hasFieldExpired(fieldExpiresAtMs, view.nowMs)) continue;
    // No collection is empty, so the first element that has not expired creates it.
    if (value === undefined) {
      const empty = { id: '', seed: view.random.u32(), count: 0, bytes: 0, state: head.state };
      view.store(namespace, key, new LargeCollection(head.type, empty), expiresAtMs);
    }
    value = view.setElement(namespace, key, subrecord.name, withFieldExpiry(subrecord.value, fieldExpiresAtMs));
  }
}
