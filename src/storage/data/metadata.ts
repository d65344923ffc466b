/**
 * The data store's records about itself: the owner of the directory, the boot of the machine that wrote it last, the
 * extent of its history, the applied index of each group, and the ranges that are being replaced.
 *
 *     0x80 0x01                    identity
 *     0x80 0x02                    boot id of the machine that opened it last
 *     0x80 0x03                    history
 *     0x80 0x04                    timestamp above which the change index lists all versions
 *     0x80 0x05                    log entries that the saved indexes cover (indexes/coverage.ts)
 *     0x81 group (u64, big-endian) applied state of a group
 *     0x82 group (u64, big-endian) ranges of a group that are being replaced or removed
 *     0x83 group (u64, big-endian) index of a long entry of which only some chunks are in the store
 *     0x84 …                       pieces of the change index (change-pieces.ts)
 *     0x90 …                       secondary indexes (indexes/format.ts)
 *
 * Each value begins with a CRC-32 (u32) over its key and the rest, so that damage is noticed at start.
 */
import { ByteReader, ByteWriter, getU32 } from '../../base/bytes.ts';
import { crc32 } from '../../base/checksum.ts';
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, LogIndex, Term, Timestamp } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import type { RecordRange } from './types.ts';

/**
 * The newest format that this build reads. It is raised when an earlier build could misread new data, together with the
 * version of the cluster that brings it (cluster/versions.ts). docs/operations/upgrades.md lists the numbers.
 */
export const DATA_FORMAT = 9;

/** Keys with this first byte or a greater one are not records. */
export const NODE_PREFIX = 0x80;
const GROUP_PREFIX = 0x81;
const REPLACEMENT_PREFIX = 0x82;
const CHUNK_PREFIX = 0x83;
export const CHANGE_PIECE_PREFIX = 0x84;
/** More than any value needs, apart from those with a partition's state. */
const SMALL_BYTES = 64;

export const IDENTITY_KEY = Buffer.from([NODE_PREFIX, 1]);
export const BOOT_KEY = Buffer.from([NODE_PREFIX, 2]);
export const HISTORY_KEY = Buffer.from([NODE_PREFIX, 3]);
export const CHANGES_FROM_KEY = Buffer.from([NODE_PREFIX, 4]);
export const INDEX_COVERAGE_KEY = Buffer.from([NODE_PREFIX, 5]);
export const GROUP_RANGE: RecordRange = { start: Buffer.from([GROUP_PREFIX]), end: Buffer.from([GROUP_PREFIX + 1]) };
export const REPLACEMENT_RANGE: RecordRange = {
  start: Buffer.from([REPLACEMENT_PREFIX]),
  end: Buffer.from([REPLACEMENT_PREFIX + 1]),
};
export const CHUNK_RANGE: RecordRange = { start: Buffer.from([CHUNK_PREFIX]), end: Buffer.from([CHUNK_PREFIX + 1]) };
export const CHANGE_PIECE_RANGE: RecordRange = {
  start: Buffer.from([CHANGE_PIECE_PREFIX]),
  end: Buffer.from([CHANGE_PIECE_PREFIX + 1]),
};

const IDENTITY_FIELDS = s.struct({ format: s.varint, nodeId: s.varint, clusterId: s.validUtf8 });
export type StoredIdentity = s.Infer<typeof IDENTITY_FIELDS>;

export const STORED_IDENTITY: s.Schema<StoredIdentity> = {
  write: (writer, identity) => IDENTITY_FIELDS.write(writer, identity),
  read(reader) {
    const identity = IDENTITY_FIELDS.read(reader);
    // A newer format may have more fields: it is refused because of its number, not as damage.
    if (identity.format > DATA_FORMAT) reader.skip(reader.remaining);
    return identity;
  },
};

export const STORED_BOOT = s.validUtf8;

/** See history.ts. */
export const STORED_HISTORY = s.struct({
  mode: s.enumeration(['off', 'on', 'draining']),
  since: s.varint,
  floor: s.varint,
});
export type StoredHistory = s.Infer<typeof STORED_HISTORY>;
export type HistoryMode = StoredHistory['mode'];

/** See change-index.ts. */
export const STORED_CHANGES_FROM: s.Schema<Timestamp> = s.varint;

export interface StoredGroup {
  readonly index: LogIndex;
  readonly term: Term;
  /** Largest commit timestamp that the group has applied. */
  readonly timestampMax: Timestamp;
  /**
   * Effects of entries up to this index may be incomplete after a crash of the machine. 0 if they are certainly
   * complete.
   */
  readonly suspectUpTo: LogIndex;
  /** Index of the last installed snapshot; 0 if there was none. */
  readonly installedIndex: LogIndex;
  readonly state: Uint8Array;
}

/** A group that has applied nothing. */
export const EMPTY_GROUP: StoredGroup = {
  index: 0,
  term: 0,
  timestampMax: 0,
  suspectUpTo: 0,
  installedIndex: 0,
  state: new Uint8Array(0),
};

export const STORED_REPLACEMENT = s.struct({
  /** False: the ranges are only to be emptied, and the group removed. */
  isInstall: s.bool,
  ranges: s.list(s.struct({ start: s.bytes, end: s.bytes })),
});
export type StoredReplacement = s.Infer<typeof STORED_REPLACEMENT>;

export const STORED_CHUNK: s.Schema<LogIndex> = s.varint;

export function groupKey(group: GroupId): Uint8Array {
  return prefixedKey(GROUP_PREFIX, group);
}

export function replacementKey(group: GroupId): Uint8Array {
  return prefixedKey(REPLACEMENT_PREFIX, group);
}

export function chunkKey(group: GroupId): Uint8Array {
  return prefixedKey(CHUNK_PREFIX, group);
}

/** The group in a key made by `groupKey`, `replacementKey` or `chunkKey`. */
export function groupOfKey(key: Uint8Array): GroupId {
  if (key.length !== 9) throw damagedMetadata(key, 'its key has the wrong length');
  return Number(Buffer.from(key).readBigUInt64BE(1));
}

/** The value to store under `key`; the caller owns it. */
export function sealMetadata<T>(key: Uint8Array, schema: s.Schema<T>, content: NoInfer<T>): Uint8Array {
  const writer = new ByteWriter(SMALL_BYTES);
  beginSeal(writer);
  schema.write(writer, content);
  return endSeal(key, writer);
}

/** Throws KahunaError 'DATA_DAMAGED'. */
export function openMetadata<T>(key: Uint8Array, schema: s.Schema<T>, value: Uint8Array): T {
  const body = open(key, value).rest();
  try {
    return s.decode(schema, body);
  } catch (error) {
    throw error instanceof KahunaError ? damagedMetadata(key, error.message) : error;
  }
}

/**
 * Written with every batch of entries, so the caller keeps `key` and passes it. If the caller passes a `writer`, the
 * result is a view that is valid until the writer is used again.
 */
export function encodeGroup(key: Uint8Array, group: StoredGroup, writer = new ByteWriter(0)): Uint8Array {
  beginSeal(writer);
  writer.varint(group.index);
  writer.varint(group.term);
  writer.varint(group.timestampMax);
  writer.varint(group.suspectUpTo);
  writer.varint(group.installedIndex);
  writer.bytes(group.state);
  return endSeal(key, writer);
}

/** The state is a view into `value`. */
export function decodeGroup(key: Uint8Array, value: Uint8Array): StoredGroup {
  const body = open(key, value);
  const index = body.varint();
  const term = body.varint();
  const timestampMax = body.varint();
  const suspectUpTo = body.varint();
  const installedIndex = body.varint();
  return { index, term, timestampMax, suspectUpTo, installedIndex, state: body.rest() };
}

function prefixedKey(prefix: number, group: GroupId): Uint8Array {
  const key = Buffer.allocUnsafe(9);
  key[0] = prefix;
  key.writeBigUInt64BE(BigInt(group), 1);
  return key;
}

function beginSeal(writer: ByteWriter): void {
  writer.reset();
  writer.u32(0);
}

function endSeal(key: Uint8Array, writer: ByteWriter): Uint8Array {
  writer.patchU32(0, crc32(writer.finish().subarray(4), crc32(key)));
  return writer.finish();
}

function open(key: Uint8Array, value: Uint8Array): ByteReader {
  if (value.length < 4) throw damagedMetadata(key, `only ${value.length} bytes are left of it`);
  if (crc32(value.subarray(4), crc32(key)) !== getU32(value, 0))
    throw damagedMetadata(key, 'its checksum does not fit');
  return new ByteReader(value, 4);
}

function damagedMetadata(key: Uint8Array, why: string): KahunaError<'DATA_DAMAGED'> {
  const shown = Buffer.from(key).toString('hex');
  return new KahunaError(
    'DATA_DAMAGED',
    `the data store's own record ${shown} is damaged: ${why}; rebuild this replica from its peers`,
  );
}
