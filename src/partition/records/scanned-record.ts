/** What scans and the sweeper need to know about a record: whose it is, and when it expires. */
import type { Slot, Timestamp } from '../../base/ids.ts';
import { decodeRecordKey, isElement } from '../../storage/data/keys.ts';
import type { Version } from '../../storage/data/mvcc-iterator.ts';
import { decodeKeyRecord, isCollection } from '../../values/codec.ts';
import { earlierOf, fieldExpiryOf } from '../../values/collections/field-ttl.ts';
import { type Namespace, VALUE_TYPES } from '../../values/value.ts';
import { elementPayload } from './subrecords.ts';

export interface ScannedKey {
  readonly key: string;
  /** Type number; 0 if it is not a key record. */
  readonly type: number;
  /** When the key expires, or the last element of a collection has expired; 0 = never. */
  readonly expiresAtMs: number;
  readonly timestamp: Timestamp;
}

export interface ScannedRecord extends ScannedKey {
  readonly recordKey: Uint8Array;
  readonly slot: Slot;
  readonly namespace: Namespace;
  /**
   * When something of the record expires: the key, the first element within it, or the element that it holds; 0 =
   * never.
   */
  readonly dueAtMs: number;
}

/**
 * The sweep calls this constantly. V8 puts such objects in dictionary mode if their literal begins with a spread: that
 * took six times as long, and filled the old generation.
 */
export function scannedRecord({
  key: recordKey,
  timestamp,
  payload,
}: Pick<Version, 'key' | 'timestamp' | 'payload'>): ScannedRecord {
  const { slot, namespace, key, kind } = decodeRecordKey(recordKey);
  if (kind !== 'key') {
    const dueAtMs = isElement(recordKey) && payload[0] === 1 ? fieldExpiryOf(elementPayload(payload)) : 0;
    return { recordKey, slot, namespace, key, type: 0, expiresAtMs: 0, dueAtMs, timestamp };
  }
  const { type, expiresAtMs, value } = decodeKeyRecord(payload);
  const collection = value !== undefined && isCollection(value) ? value : null;
  return {
    recordKey,
    slot,
    namespace,
    key,
    type: VALUE_TYPES[type],
    expiresAtMs: earlierOf(expiresAtMs, collection?.lastFieldExpiryMs ?? 0),
    dueAtMs: earlierOf(expiresAtMs, collection?.nextDueMs ?? 0),
    timestamp,
  };
}
