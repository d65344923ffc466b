/**
 * Changes of elements that are encoded in the background, before they have a commit timestamp. Adding them to the
 * open batch copies them and sets their timestamp: a tenth of the time that it takes to encode them.
 *
 * The checksum of a record depends on its timestamp. CRC-32 is linear: another timestamp changes it by the same bits in
 * all records whose content is of the same length.
 */
import { getU32, putU32, putU64 } from '../../base/bytes.ts';
import { crc32 } from '../../base/checksum.ts';
import type { Timestamp } from '../../base/ids.ts';
import { SEAL_BYTES } from '../../storage/data/records.ts';
import { CHANGE_OPS, DELETE_HEADER_BYTES, PUT_HEADER_BYTES } from '../records/changes/entry-changes.ts';
import { Batch } from './batch.ts';
import type { MovedMember } from './record-writer.ts';

/** Placeholder for the commit timestamp. The record that is replaced has the timestamp below it, or 0 = none. */
export const UNDATED: Timestamp = 2;
const TIMESTAMP_BYTES = 8;
const CHECKSUM_BYTES = 4;

export class PreparedChanges {
  /** Takes puts and deletes with the timestamp UNDATED. */
  readonly batch = new Batch();
  /** The changes that the counts of a stored order must follow. */
  readonly members: MovedMember[] = [];

  addTo(target: Batch, timestamp: Timestamp): void {
    const changes = this.batch.changes();
    const { buffer, offset } = target.append(changes);
    const differences = new Map<number, number>();
    for (let at = offset; at < offset + changes.length;) {
      const isPut = buffer[at] !== CHANGE_OPS.delete;
      const keyBytes = getU32(buffer, at + 1);
      const headAt = isPut ? at + 9 : at + 5;
      const isReplaced = buffer[headAt + TIMESTAMP_BYTES] !== 0;
      putU64(buffer, headAt, timestamp);
      putU64(buffer, headAt + TIMESTAMP_BYTES, isReplaced ? timestamp - 1 : 0);
      if (!isPut) {
        at += DELETE_HEADER_BYTES + keyBytes;
        continue;
      }
      const sealedBytes = getU32(buffer, at + 5);
      const sealAt = at + PUT_HEADER_BYTES + keyBytes;
      let difference = differences.get(sealedBytes);
      if (difference === undefined) {
        difference = differenceOf(timestamp, sealedBytes - SEAL_BYTES);
        differences.set(sealedBytes, difference);
      }
      putU32(buffer, sealAt, (getU32(buffer, sealAt) ^ difference) >>> 0);
      putU64(buffer, sealAt + CHECKSUM_BYTES, timestamp);
      at = sealAt + sealedBytes;
    }
  }
}

/** The bits that change in a record's checksum when the record gets this timestamp. */
function differenceOf(timestamp: Timestamp, contentBytes: number): number {
  const dated = Buffer.alloc(TIMESTAMP_BYTES + contentBytes);
  const undated = Buffer.alloc(TIMESTAMP_BYTES + contentBytes);
  putU64(dated, 0, timestamp);
  putU64(undated, 0, UNDATED);
  return crc32(dated) ^ crc32(undated);
}
