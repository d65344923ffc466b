/** Reads the keys of the databases from their stored records, without their elements or pages. */
import { mustExist } from '../../base/assert.ts';
import type { Timestamp } from '../../base/ids.ts';
import { decodeRecordKey } from '../../storage/data/keys.ts';
import type { Version } from '../../storage/data/mvcc-iterator.ts';
import { selectKeys } from '../../storage/data/selectors.ts';
import { decodeKeyRecord } from '../../values/codec.ts';
import type { LockMark } from '../../values/lock-marks.ts';
import { DATABASE_COUNT, ONCE_NAMESPACE, type Value } from '../../values/value.ts';
import type { KeyName } from './transaction-parts.ts';

export const DATABASE_KEYS = selectKeys(0, DATABASE_COUNT - 1);
export const ONCE_RECORDS = selectKeys(ONCE_NAMESPACE);

export interface DatabaseKey extends KeyName {
  readonly value: Value;
  readonly expiresAtMs: number;
  readonly lockMark: LockMark;
  readonly version: Timestamp;
}

/** Takes a record that one of these selectors has selected. A flush may have killed it. */
export function databaseKeyOf({ key: recordKey, timestamp, payload }: Version): DatabaseKey {
  const { namespace, key } = decodeRecordKey(recordKey);
  const { value: whole, header, expiresAtMs, lockMark } = decodeKeyRecord(payload);
  const value = mustExist(whole ?? header?.unread?.(), 'only strings have pages in a database');
  return { namespace, key, value, expiresAtMs, lockMark, version: timestamp };
}
