/**
 * Sealed records: a checksum covers value, commit timestamp and key together. On the hot path: one seal per written
 * record at the leader, one check per record read.
 *
 * LevelDB does not notice a flipped bit in a table, and may even return the value of another key. So every record
 * carries
 *
 *     crc32      u32   over the record key, then everything that follows here
 *     timestamp  u56   commit timestamp
 *     flags      u8    0: a value; TOMBSTONE: the record was deleted at this timestamp (only as an older version);
 *                      STARTS_HISTORY: a value; historical reads cannot see earlier versions;
 *                      EXPIRY_ONLY: a value that equals the version before, apart from its expiry (format 9)
 *     payload    …
 *
 * All numbers are little-endian: timestamp and flags are one u64 whose top byte, which no timestamp uses, holds the
 * flags. A record that was moved to another key, truncated, or changed in any bit fails the check. An old value of the
 * same key passes it; only the comparison of replicas finds that (scrub.ts).
 *
 * The leader writes sealed records directly into the log entry, and followers apply slices of that entry. So each
 * record is encoded only once in the cluster.
 */
import { assert } from '../../base/assert.ts';
import { getU32, putU32, putU64 } from '../../base/bytes.ts';
import { crc32, crc32Between } from '../../base/checksum.ts';
import type { Timestamp } from '../../base/ids.ts';
import { StoredDamage } from './damage.ts';
import type { OpenedRecord } from './types.ts';

/** Bytes before the payload. */
export const SEAL_BYTES = 12;
const FLAGS_AT = 11;
const TOMBSTONE = 1;
const STARTS_HISTORY = 2;
const EXPIRY_ONLY = 4;
const TWO_32 = 0x1_0000_0000;
const EMPTY = new Uint8Array(0);

/** The sealed record, in bytes that the caller owns. `key` is the record key, without version. */
export function sealRecord(key: Uint8Array, timestamp: Timestamp, payload: Uint8Array): Uint8Array {
  const sealed = Buffer.allocUnsafe(SEAL_BYTES + payload.length);
  sealed.set(payload, SEAL_BYTES);
  putU64(sealed, 4, timestamp);
  putU32(sealed, 0, checksumOf(key, sealed));
  return sealed;
}

/** Marks a sealed record whose checksum is not computed yet: historical reads cannot see earlier versions. */
export function markHistoryStart(sealed: Uint8Array, sealAt: number): void {
  sealed[sealAt + FLAGS_AT] = STARTS_HISTORY;
}

/** True if earlier versions of a sealed record are not kept; the seal is not checked. */
export function startsHistory(sealed: Uint8Array): boolean {
  return sealed[FLAGS_AT] === STARTS_HISTORY;
}

/** Marks a sealed record whose checksum is not computed yet. */
export function markExpiryOnly(sealed: Uint8Array, sealAt: number): void {
  sealed[sealAt + FLAGS_AT] = EXPIRY_ONLY;
}

export function isExpiryOnly(sealed: Uint8Array): boolean {
  return sealed[FLAGS_AT] === EXPIRY_ONLY;
}

/** The version that marks a deletion. */
export function sealTombstone(key: Uint8Array, timestamp: Timestamp): Uint8Array {
  const sealed = sealRecord(key, timestamp, EMPTY);
  sealed[FLAGS_AT] = TOMBSTONE;
  putU32(sealed, 0, checksumOf(key, sealed));
  return sealed;
}

/** True if a sealed version marks a deletion; the seal is not checked. */
export function isTombstone(sealed: Uint8Array): boolean {
  return sealed[FLAGS_AT] === TOMBSTONE;
}

/**
 * Checks the seal and opens the record; the payload is a view into `sealed`. Throws KahunaError 'DATA_DAMAGED' if this
 * is not a value sealed for this key.
 */
export function openRecord(key: Uint8Array, sealed: Uint8Array): OpenedRecord {
  const opened = openVersion(key, sealed);
  if (opened === undefined) throw damagedRecord(key, 'a deletion stands in the place of a value');
  return opened;
}

/** As `openRecord`, for a stored version; undefined if the version is a deletion. */
export function openVersion(key: Uint8Array, sealed: Uint8Array): OpenedRecord | undefined {
  if (sealed.length < SEAL_BYTES) throw damagedRecord(key, `only ${sealed.length} bytes are left of it`);
  if (checksumOf(key, sealed) !== getU32(sealed, 0)) throw damagedRecord(key, 'its checksum does not fit');
  const flags = sealed[FLAGS_AT];
  if (flags === TOMBSTONE && sealed.length === SEAL_BYTES) return undefined;
  if (flags !== 0 && flags !== STARTS_HISTORY && flags !== EXPIRY_ONLY)
    throw damagedRecord(key, `its flags are ${String(flags)}`);
  return { timestamp: sealedTimestamp(sealed), payload: sealed.subarray(SEAL_BYTES) };
}

/** Commit timestamp of a sealed record or tombstone; the seal is not checked. */
export function sealedTimestamp(sealed: Uint8Array): Timestamp {
  assert(sealed.length >= SEAL_BYTES, 'too short for a sealed record');
  return getU32(sealed, 4) + (getU32(sealed, 8) & 0x00ff_ffff) * TWO_32;
}

function checksumOf(key: Uint8Array, sealed: Uint8Array): number {
  return crc32Between(sealed, 4, sealed.length, crc32(key));
}

function damagedRecord(key: Uint8Array, why: string): StoredDamage {
  const shown = Buffer.from(key.subarray(0, 64)).toString('hex');
  return new StoredDamage(key, `the stored record of key ${shown} is damaged: ${why}`);
}
