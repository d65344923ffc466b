/**
 * The messages with which a backup is read. A cursor fully describes its position, so any leader can continue from it,
 * even after a split.
 *
 *   cursor u16 slot | unless it is the start of the slot: u8 namespace | varint bytes, key | varint bytes, subkey
 *   request u64 timestamp | cursor page varint bytes, next cursor (none at the end) | entries (entries.ts)
 *
 * On the wire: append-only.
 */
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import { KahunaError } from '../../../base/errors.ts';
import type { Slot, Timestamp } from '../../../base/ids.ts';
import { METADATA_SLOT } from '../../../storage/data/keys.ts';
import { asBuffer } from '../../../values/string.ts';
import { SEQUENCE_NAMESPACE } from '../../../values/value.ts';
import type { EntryName } from './entries.ts';

export interface BackupCursor {
  readonly slot: Slot;
  /**
   * The last subrecord that was read; without a subkey, the entire key was read. Null: nothing of the slot was read.
   */
  readonly after: Omit<EntryName, 'slot'> | null;
}

export interface BackupRequest {
  readonly at: Timestamp;
  readonly cursor: BackupCursor;
}

export interface BackupPage {
  /** The encoded cursor; null at the end. */
  readonly next: Uint8Array | null;
  readonly entries: Uint8Array;
}

export function encodeCursor({ slot, after }: BackupCursor): Buffer {
  const writer = new ByteWriter();
  writer.u16(slot);
  if (after !== null) {
    writer.u8(after.namespace);
    writer.latin1(after.key);
    writer.latin1(after.subkey);
  }
  return asBuffer(writer.finish());
}

/** Throws KahunaError, as the other decoders do. */
export function decodeCursor(bytes: Uint8Array): BackupCursor {
  const reader = new ByteReader(bytes);
  const slot = reader.u16();
  const after =
    reader.remaining === 0 ? null : { namespace: reader.u8(), key: reader.latin1(), subkey: reader.latin1() };
  reader.expectEnd();
  if (slot > METADATA_SLOT || (after?.namespace ?? 0) > SEQUENCE_NAMESPACE)
    throw new KahunaError('REQUEST_MALFORMED', 'a cursor points behind all keys');
  return { slot, after };
}

export function encodeBackupRequest({ at, cursor }: BackupRequest): Buffer {
  const writer = new ByteWriter();
  writer.u64(at);
  writer.bytes(encodeCursor(cursor));
  return asBuffer(writer.finish());
}

export function decodeBackupRequest(bytes: Uint8Array): BackupRequest {
  const reader = new ByteReader(bytes);
  return { at: reader.u64(), cursor: decodeCursor(reader.rest()) };
}

export function encodeBackupPage({ next, entries }: BackupPage): Buffer {
  const writer = new ByteWriter();
  writer.lengthPrefixed(next ?? new Uint8Array(0));
  return Buffer.concat([writer.finish(), entries]);
}

export function decodeBackupPage(bytes: Uint8Array): BackupPage {
  const reader = new ByteReader(bytes);
  const cursor = reader.lengthPrefixed();
  return { next: cursor.length === 0 ? null : cursor, entries: reader.rest() };
}
