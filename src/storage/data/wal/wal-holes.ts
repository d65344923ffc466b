/**
 * Tells holes from damage in LevelDB's write-ahead files. A hole is a range that was never written, although later
 * ranges were.
 *
 * Problem. The kernel writes cached pages in any order, and a file may have grown before all its pages are written. So
 * a power cut can leave zeros in the middle of data that was not synced. LevelDB continues after them, and the Raft log
 * replays everything since its checkpoint: no harm is done. But zeros in synced data are damage, because entries up to
 * the checkpoint are not replayed.
 *
 * Idea. The file itself shows which of the two cases applies. Every batch that applies entries contains the applied
 * index of its group, and when the log has a checkpoint, everything up to its index has been synced. So a hole lies
 * after all synced data unless
 * - a batch after the hole is not beyond its group's checkpoint, or
 * - the last batch before the hole is older than the checkpoint: then the batch in between is lost.
 *
 * Two kinds of batches store the state of a group without applying an entry, so their indexes prove nothing: the one
 * that notes a new boot (recovery.ts), and the one that begins the install of a snapshot, with index 0. A file with a
 * hole can precede the first kind: LevelDB deletes it when it opens, and a second power cut may bring it back.
 *
 * One loss is not detected: everything from the beginning of the oldest file up to the checkpoint. If no later batch of
 * the group exists either, the database lags behind the log, which is noticed when it is opened.
 */
import { ByteReader, equalBytes, getU32 } from '../../../base/bytes.ts';
import type { GroupId, LogIndex } from '../../../base/ids.ts';
import { BOOT_KEY, decodeGroup, GROUP_RANGE, groupOfKey } from '../metadata.ts';
import {
  BATCH_HEADER_BYTES,
  batchesFrom,
  BLOCK_BYTES,
  declaredLength,
  FRAGMENTS,
  HEADER_BYTES,
  payloadLength,
} from './wal-records.ts';

/** A disk writes whole sectors, so missing data ends at the end of a sector. */
const SECTOR_BYTES = 512;
/** This many zeros at the end of a sector are not a coincidence. */
const ZEROS = 16;
const PUT = 1;

export type Checkpoints = ReadonlyMap<GroupId, { readonly index: LogIndex }>;

interface Hole {
  /** Contents of the write-ahead files, oldest first. */
  readonly files: readonly Uint8Array[];
  /** Position of the file with the hole. */
  readonly file: number;
  /** Offset of the first invalid record. */
  readonly at: number;
}

/** True if a part of the invalid record at `at` was never written. */
export function isUnwritten(bytes: Uint8Array, at: number): boolean {
  const blockEnd = at - (at % BLOCK_BYTES) + BLOCK_BYTES;
  // If the record begins in the hole, its length reads as zero too.
  const end = Math.min(at + HEADER_BYTES + declaredLength(bytes, at), blockEnd);
  for (let sector = at - (at % SECTOR_BYTES); sector < end; sector += SECTOR_BYTES) {
    const sectorEnd = sector + SECTOR_BYTES;
    if (sectorEnd > bytes.length) return false;
    if (bytes.subarray(Math.max(at, sectorEnd - ZEROS), sectorEnd).every((byte) => byte === 0)) return true;
  }
  return false;
}

/** True if the log can replay everything that the hole contained. */
export function isHarmless({ files, file, at }: Hole, checkpoints: Checkpoints): boolean {
  const last = new Map<GroupId, LogIndex>();
  const next = new Map<GroupId, LogIndex>();
  files.forEach((bytes, i) => {
    if (i > file) noteFirst(next, bytes, 0);
    else for (const [group, index] of appliedFrom(i < file ? bytes : bytes.subarray(0, at), 0)) last.set(group, index);
    if (i === file) noteFirst(next, bytes, behind(bytes, at));
  });
  for (const [group, { index }] of checkpoints) {
    if ((last.get(group) ?? index) < index || (next.get(group) ?? index + 1) <= index) return false;
  }
  return true;
}

/** Offset of the next batch, or of the next block if there is none. */
function behind(bytes: Uint8Array, at: number): number {
  const blockEnd = at - (at % BLOCK_BYTES) + BLOCK_BYTES;
  for (let next = at + 1; next < blockEnd; next++) {
    const type = bytes[next + HEADER_BYTES - 1];
    const mayBegin = type === FRAGMENTS.whole || type === FRAGMENTS.first;
    if (mayBegin && (payloadLength(bytes, next) ?? 0) >= BATCH_HEADER_BYTES) return next;
  }
  return blockEnd;
}

function noteFirst(next: Map<GroupId, LogIndex>, bytes: Uint8Array, from: number): void {
  for (const [group, index] of appliedFrom(bytes, from)) if (!next.has(group)) next.set(group, index);
}

/** The group and applied index in each batch that applies entries. */
function* appliedFrom(bytes: Uint8Array, from: number): Generator<readonly [GroupId, LogIndex]> {
  for (const batch of batchesFrom(bytes, from)) {
    const reader = new ByteReader(batch, BATCH_HEADER_BYTES);
    for (let left = getU32(batch, BATCH_HEADER_BYTES - 4); left > 0; left--) {
      const isPut = reader.u8() === PUT;
      const key = reader.lengthPrefixed();
      if (!isPut) continue;
      const value = reader.lengthPrefixed();
      // The boot id record is the first operation of its batch.
      if (equalBytes(key, BOOT_KEY)) break;
      if (key[0] !== GROUP_RANGE.start[0]) continue;
      const { index } = decodeGroup(key, value);
      if (index > 0) yield [groupOfKey(key), index];
    }
  }
}
