/**
 * Encodes a key's value and expiry as one byte sequence of any length. Transactions use it to send objects between
 * nodes, and to store them in their own records until the decision.
 *
 *   varint bytes, key record (codec.ts) | varint number of pages, then each: varint bytes, page record
 *
 * A collection that is in memory only is sent with all of its elements in the key record. One whose elements are stored
 * is sent without them.
 *
 * On disk and on the wire: append-only.
 */
import { assert } from '../base/assert.ts';
import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import { KahunaError } from '../base/errors.ts';
import type { Schema } from '../base/schema.ts';
import { assembleValue, changedPages, decodeKeyRecord, encodedSize, encodeKeyRecordInto } from './codec.ts';
import { type LockMark, NO_MARK } from './lock-marks.ts';
import { valueBytes } from './memory.ts';
import { descriptorOf, type Value } from './value.ts';

const NO_PAGE = new Uint8Array(0);

export interface ValueBlob {
  readonly value: Value;
  /** Partition time in ms; 0 = never. */
  readonly expiresAtMs: number;
  readonly lockMark?: LockMark | undefined;
}

export const BLOB: Schema<ValueBlob> = { write: writeBlob, read: readBlob };

export function writeBlob(writer: ByteWriter, { value: held, expiresAtMs, lockMark }: ValueBlob): void {
  const value = typeof held === 'string' ? held : (descriptorOf(held).detached?.(held) ?? held);
  const size = encodedSize(value, expiresAtMs, lockMark);
  writer.varint(size);
  const start = writer.reserve(size);
  const end = encodeKeyRecordInto(writer.memory, start, { value, expiresAtMs, lockMark });
  assert(end === start + size, `a record of ${end - start} bytes was sized as ${size}`);
  if (typeof value === 'string') {
    writer.varint(0);
    return;
  }
  const pages = changedPages(undefined, value);
  writer.varint(pages.length);
  for (const { payload } of pages) writer.lengthPrefixed(payload ?? NO_PAGE);
}

/**
 * Approximate size of the output of `writeBlob`, erring on the high side: a limit on transactions needs no exact
 * number.
 */
export function blobSize({ value }: ValueBlob): number {
  return 32 + valueBytes(value);
}

/** Copies the data that it keeps. Throws KahunaError 'VALUE_MALFORMED' or 'BYTES_MALFORMED'. */
export function readBlob(reader: ByteReader): ValueBlob {
  const decoded = decodeKeyRecord(reader.lengthPrefixed());
  const count = reader.varint();
  if (count !== decoded.pageCount) {
    throw new KahunaError('VALUE_MALFORMED', `an object has ${count} pages and says ${decoded.pageCount}`);
  }
  const pages: Uint8Array[] = [];
  for (let left = count; left > 0; left--) pages.push(Uint8Array.from(reader.lengthPrefixed()));
  const { expiresAtMs, lockMark, value = assembleValue(decoded, pages) } = decoded;
  return lockMark !== NO_MARK ? { value, expiresAtMs, lockMark } : { value, expiresAtMs };
}
