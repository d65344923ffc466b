/**
 * The messages with which the changes of an interval are read. As in a backup (cursor.ts), any leader can continue from
 * a cursor. It may point between two versions of a key, or of one of its subrecords.
 *
 *   cursor   u64 headAt | u64 runEnd | u64 subkeyAt | cursor of a backup
 *   request  u64 after | u64 upTo | cursor
 *
 * On the wire: append-only.
 */
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import type { Slot, Timestamp } from '../../../base/ids.ts';
import { asBuffer } from '../../../values/string.ts';
import { type BackupCursor, decodeCursor, encodeCursor } from './cursor.ts';

/** The timestamps above `after`, up to and including `upTo`. */
export interface Interval {
  readonly after: Timestamp;
  readonly upTo: Timestamp;
}

/** `after` names the key, and the subrecord of it, that are being read. */
export interface ChangeCursor extends BackupCursor {
  /** The versions of the key up to this timestamp are still to be read; 0 = none. */
  readonly headAt: Timestamp;
  /** The newest version that was read and shares its subrecords with the one at `headAt`; 0 if there is none. */
  readonly runEnd: Timestamp;
  /** As `headAt`, for the subrecord. */
  readonly subkeyAt: Timestamp;
}

export interface ChangeRequest extends Interval {
  readonly cursor: ChangeCursor;
}

export function changeCursorAt(slot: Slot): ChangeCursor {
  return { slot, after: null, headAt: 0, runEnd: 0, subkeyAt: 0 };
}

export function encodeChangeCursor(cursor: ChangeCursor): Buffer {
  const writer = new ByteWriter();
  writer.u64(cursor.headAt);
  writer.u64(cursor.runEnd);
  writer.u64(cursor.subkeyAt);
  writer.bytes(encodeCursor(cursor));
  return asBuffer(writer.finish());
}

/** Throws KahunaError, as the other decoder does. */
export function decodeChangeCursor(bytes: Uint8Array): ChangeCursor {
  const reader = new ByteReader(bytes);
  return { headAt: reader.u64(), runEnd: reader.u64(), subkeyAt: reader.u64(), ...decodeCursor(reader.rest()) };
}

export function encodeChangeRequest({ after, upTo, cursor }: ChangeRequest): Buffer {
  const writer = new ByteWriter();
  writer.u64(after);
  writer.u64(upTo);
  writer.bytes(encodeChangeCursor(cursor));
  return asBuffer(writer.finish());
}

export function decodeChangeRequest(bytes: Uint8Array): ChangeRequest {
  const reader = new ByteReader(bytes);
  return { after: reader.u64(), upTo: reader.u64(), cursor: decodeChangeCursor(reader.rest()) };
}
