/**
 * The fields of a stored record that a backup or an archive takes. `wallAheadMs` converts partition time to wall-clock
 * time.
 */
import { METADATA_SLOT } from '../../../storage/data/keys.ts';
import type { DecodedKey } from '../../../values/codec.ts';
import { fieldExpiryOf, valueOf } from '../../../values/collections/field-ttl.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import { ZERO_PAGE } from '../../../values/string.ts';
import { TRANSACTION_NAMESPACE } from '../../../values/value.ts';
import type { EntryName, Head, Subrecord } from './entries.ts';
import { shiftedTime, shiftedValue } from './times.ts';
import { elementPayload } from '../subrecords.ts';

/** The metadata besides scripts that a backup takes. Members and holds belong to one cluster. */
export const SHARED_TEXTS: readonly string[] = ['users', 'functions', 'settings'];

export function isInBackup({ slot, namespace, key }: EntryName): boolean {
  if (namespace === TRANSACTION_NAMESPACE) return false;
  return slot !== METADATA_SLOT || namespace === 0 || SHARED_TEXTS.some((name) => `${key}/`.startsWith(`${name}/`));
}

/** A record without its value stands for a long string. */
export function headOf(
  record: Pick<DecodedKey, 'value' | 'expiresAtMs' | 'lockMark'>,
  database: number,
  wallAheadMs: number,
): Head {
  const { value, lockMark } = record;
  const expiresAtMs = shiftedTime(record.expiresAtMs, wallAheadMs);
  if (value === undefined) return { kind: lockMark.hasHint ? 'stringWithLockHint' : 'string', database, expiresAtMs };
  if (value instanceof LargeCollection)
    return { kind: 'collection', database, expiresAtMs, type: value.type, state: value.state };
  return { kind: 'whole', database, expiresAtMs, lockMark, value: shiftedValue(value, wallAheadMs) };
}

export function pieceOf(page: Uint8Array): Subrecord {
  return { kind: 'piece', bytes: page.length === 0 ? ZERO_PAGE : page };
}

export function elementOf(name: string, stored: Uint8Array, wallAheadMs: number): Subrecord {
  const payload = elementPayload(stored);
  return {
    kind: 'element',
    name,
    value: valueOf(payload),
    fieldExpiresAtMs: shiftedTime(fieldExpiryOf(payload), wallAheadMs),
  };
}
