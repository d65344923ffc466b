/**
 * The state of a partition besides its records: values that change with each entry and are stored in the same atomic
 * batch. This folder contains the stored and sent formats of a partition; evaluate/, leader/ and replica/ use them, and
 * so do txn/ and cluster/ for messages and snapshots.
 *
 *   u8  format = 8 if the partition is frozen; else 7; 6 if it was never split or merged; 5 if no databases were ever swapped either
 *   u64 time of the last entry, ms | u64 greatest commit timestamp | u32 rolling hash
 *   u32 bytes, configuration (raft/conf-codec.ts)
 *   u8  namespaces, then each: u64 live keys | u64 flushed at (records not newer than this are dead)
 *   u8  databases, then each: u64 keys that have an expiry
 *   u64 oldest timestamp that is held | u64 oldest timestamp that need be kept | u64 revision of the holds
 *   u8  stored flushes, then each: u8 namespace, 255 for all databases | u64 timestamp
 *   u8  databases with earlier flushes, then each: u8 namespace | u64 timestamp of the last of these
 *   format 8: u32 the group that is to get the slots | u64 term (merges.ts) | u8 format of the rest, 5 to 7
 *   format 7: u16 first slot | u16 last slot | u8 1 if databases were ever swapped, else 0
 *   if they were: which namespace each database number means (databases.ts)
 *
 * Readers of the past must know which flush had killed a record at their timestamp. The last FLUSHES_MAX flushes are
 * stored, more of them while an earlier timestamp is held. Of the others, only the last one of each database is stored:
 * an earlier timestamp cannot be read if it depends on them (`flushedBefore`).
 *
 * The rolling hash chains a CRC-32 over the bytes of all applied entries: replicas with different hashes at the same
 * applied index have not applied the same history.
 */
import { ByteReader, ByteWriter, putU32, putU64 } from '../../base/bytes.ts';
import { crc32 } from '../../base/checksum.ts';
import { KahunaError } from '../../base/errors.ts';
import type { Timestamp } from '../../base/ids.ts';
import { decodeConfState, encodeConfState } from '../../raft/conf-codec.ts';
import type { ConfState } from '../../raft/types.ts';
import { DATABASE_COUNT, NAMESPACE_COUNT, type Namespace, ONCE_NAMESPACE } from '../../values/value.ts';
import { afterSwap, type Databases, DATABASES, UNSWAPPED } from './databases.ts';
import {
  ALL_DATABASES,
  type DecodedEntry,
  EXPIRING_COUNTER,
  forAllNamespaces,
  writtenNamespaces,
  type FlushChange,
  type Freeze,
  type HoldState,
} from './entry-format.ts';
import type { SlotSpan } from './slot-spans.ts';

const FROZEN_FORMAT = 8;
const STATE_FORMAT = 7;
/** Without the slots. */
const UNSPLIT_FORMAT = 6;
/** Without the fields that follow from SWAPDB, too. */
const UNSWAPPED_FORMAT = 5;
const FLUSHES_MAX = 32;
/** The stored count is one byte. */
const FLUSHES_HELD_MAX = 255;

export const NO_HOLDS: HoldState = { floor: 0, passed: 0, revision: 0 };

export interface PartitionState {
  readonly timeMs: number;
  readonly lastTimestamp: Timestamp;
  readonly rollingHash: number;
  readonly confState: ConfState;
  /** By namespace. */
  readonly keyCounts: readonly number[];
  /** By database: keys that have an expiry. */
  readonly expiringCounts: readonly number[];
  /** By namespace: records whose commit timestamp is not greater are dead. 0 = never flushed. */
  readonly flushedAt: readonly Timestamp[];
  readonly holds: HoldState;
  /** The last flushes, oldest first. */
  readonly flushes: readonly FlushChange[];
  /** By database: the last flush that is not in `flushes`; 0 = all are. */
  readonly earlierFlushes: readonly Timestamp[];
  readonly databases: Databases;
  /**
   * The slots of the partition since a split or a merge; null if there was none: then the members of the cluster know
   * them.
   */
  readonly slots: SlotSpan | null;
  /**
   * Set if the last entry with data has frozen the partition. Only the list of members tells whether that still holds.
   */
  readonly frozen: Freeze | null;
}

export function emptyPartitionState(confState: ConfState): PartitionState {
  return {
    timeMs: 0,
    lastTimestamp: 0,
    rollingHash: 0,
    confState,
    keyCounts: new Array<number>(NAMESPACE_COUNT).fill(0),
    expiringCounts: new Array<number>(DATABASE_COUNT).fill(0),
    flushedAt: new Array<number>(NAMESPACE_COUNT).fill(0),
    holds: NO_HOLDS,
    flushes: [],
    earlierFlushes: new Array<number>(DATABASE_COUNT).fill(0),
    databases: UNSWAPPED,
    slots: null,
    frozen: null,
  };
}

/** The state after an entry with these bytes, before it is split (splits.ts). */
export function afterEntry(
  state: PartitionState,
  data: Uint8Array,
  entry: Omit<DecodedEntry, 'records'>,
): PartitionState {
  let { keyCounts, expiringCounts, flushedAt, flushes, earlierFlushes, databases } = state;
  const holds = entry.holds ?? state.holds;
  if (entry.countChanges.length > 0) {
    const keys = [...keyCounts];
    const expiring = [...expiringCounts];
    for (const { counter, change } of entry.countChanges) {
      if (counter < EXPIRING_COUNTER) count(keys, counter, change);
      else count(expiring, counter - EXPIRING_COUNTER, change);
    }
    keyCounts = keys;
    expiringCounts = expiring;
  }
  for (const flush of entry.flushes) {
    flushedAt = flushedAt.map((at, namespace) => (isFlushed(namespace, flush.namespace) ? flush.timestamp : at));
    flushes = [...flushes, flush];
    while (mayForgetOldest(flushes, holds)) {
      const [oldest, ...later] = flushes;
      earlierFlushes = earlierFlushes.map((at, namespace) =>
        isFlushed(namespace, oldest.namespace) ? oldest.timestamp : at,
      );
      flushes = later;
    }
  }
  for (const swap of entry.swaps) databases = afterSwap(databases, swap, holds.floor);
  return {
    timeMs: Math.max(state.timeMs, entry.timeMs),
    lastTimestamp: Math.max(state.lastTimestamp, entry.lastTimestamp),
    rollingHash: crc32(data, state.rollingHash),
    confState: state.confState,
    keyCounts,
    expiringCounts,
    flushedAt,
    holds,
    flushes,
    earlierFlushes,
    databases,
    slots: state.slots,
    frozen: entry.freeze,
  };
}

/** True if enough flushes are stored, and no timestamp before the oldest is held. */
function mayForgetOldest(
  flushes: readonly FlushChange[],
  { floor }: HoldState,
): flushes is readonly [FlushChange, ...FlushChange[]] {
  const [oldest] = flushes;
  const isHeld = oldest !== undefined && floor !== 0 && floor < oldest.timestamp;
  return flushes.length > (isHeld ? FLUSHES_HELD_MAX : FLUSHES_MAX);
}

/**
 * The last flush of a namespace at or before a timestamp: records committed up to then were dead at the timestamp. 0 if
 * there was none, null if that is unknown.
 */
export function flushedBefore(state: PartitionState, namespace: Namespace, at: Timestamp): Timestamp | null {
  if (namespace >= DATABASE_COUNT) return 0;
  const known = state.flushes.findLast((flush) => isFlushed(namespace, flush.namespace) && flush.timestamp <= at);
  if (known !== undefined) return known.timestamp;
  const earlier = state.earlierFlushes[namespace] ?? 0;
  return earlier <= at ? earlier : null;
}

/** Timestamps of the known flushes of a namespace, oldest first. All flushes after `from` are known. */
export function flushesOf(
  state: PartitionState,
  namespace: Namespace,
): { readonly from: Timestamp; readonly timestamps: readonly Timestamp[] } {
  const timestamps = state.flushes
    .filter((flush) => isFlushed(namespace, flush.namespace))
    .map(({ timestamp }) => timestamp);
  return { from: state.earlierFlushes[namespace] ?? 0, timestamps: namespace < DATABASE_COUNT ? timestamps : [] };
}

function count(counts: number[], at: number, change: number): void {
  const changed = (counts[at] ?? 0) + change;
  if (changed < 0) throw new KahunaError('STATE_DIVERGED', `a count of namespace ${at} would be ${changed}`);
  counts[at] = changed;
}

function isFlushed(namespace: number, flushed: number): boolean {
  return flushed === ALL_DATABASES ? namespace < DATABASE_COUNT : flushed === namespace;
}

/**
 * Encodes consecutive states of a partition. On the hot path: one call per applied batch. Most entries change only the
 * three numbers at the head, so the rest is encoded again only if it has changed.
 */
export class PartitionStateEncoder {
  readonly #writer = new ByteWriter(1024);
  #last: PartitionState | null = null;

  /** As `encodePartitionState`; a view, valid until the next call. */
  encode(state: PartitionState): Uint8Array {
    const last = this.#last;
    this.#last = state;
    if (last !== null && hasEqualRest(state, last)) {
      putHead(this.#writer.memory, state);
      return this.#writer.finish();
    }
    this.#writer.reset();
    return writeState(this.#writer, state);
  }
}

/**
 * True if everything after the head is identical, compared by reference: states share the objects that an entry does
 * not change.
 */
function hasEqualRest(a: PartitionState, b: PartitionState): boolean {
  return (
    a.confState === b.confState &&
    a.keyCounts === b.keyCounts &&
    a.expiringCounts === b.expiringCounts &&
    a.flushedAt === b.flushedAt &&
    a.holds === b.holds &&
    a.flushes === b.flushes &&
    a.earlierFlushes === b.earlierFlushes &&
    a.databases === b.databases &&
    a.slots === b.slots &&
    a.frozen === b.frozen
  );
}

function putHead(target: Uint8Array, state: PartitionState): void {
  putU64(target, 1, state.timeMs);
  putU64(target, 9, state.lastTimestamp);
  putU32(target, 17, state.rollingHash);
}

export function encodePartitionState(state: PartitionState): Uint8Array {
  return writeState(new ByteWriter(512), state);
}

function writeState(writer: ByteWriter, state: PartitionState): Uint8Array {
  writer.u8(state.frozen === null ? formatOf(state) : FROZEN_FORMAT);
  writer.u64(state.timeMs);
  writer.u64(state.lastTimestamp);
  writer.u32(state.rollingHash);
  const confState = encodeConfState(state.confState);
  writer.u32(confState.length);
  writer.bytes(confState);
  const namespaceCount = writtenNamespaces(state.keyCounts, state.flushedAt);
  writer.u8(namespaceCount);
  for (let namespace = 0; namespace < namespaceCount; namespace++) {
    writer.u64(state.keyCounts[namespace] ?? 0);
    writer.u64(state.flushedAt[namespace] ?? 0);
  }
  writer.u8(DATABASE_COUNT);
  for (let database = 0; database < DATABASE_COUNT; database++) writer.u64(state.expiringCounts[database] ?? 0);
  const { holds, flushes, earlierFlushes } = state;
  writer.u64(holds.floor);
  writer.u64(holds.passed);
  writer.u64(holds.revision);
  writer.u8(flushes.length);
  for (const { namespace, timestamp } of flushes) {
    writer.u8(namespace);
    writer.u64(timestamp);
  }
  writer.u8(earlierFlushes.filter((at) => at > 0).length);
  earlierFlushes.forEach((at, namespace) => {
    if (at === 0) return;
    writer.u8(namespace);
    writer.u64(at);
  });
  if (state.frozen !== null) {
    writer.u32(state.frozen.into);
    writer.u64(state.frozen.term);
    writer.u8(formatOf(state));
  }
  if (state.slots !== null) {
    writer.u16(state.slots.first);
    writer.u16(state.slots.last);
    writer.u8(state.databases === UNSWAPPED ? 0 : 1);
  }
  if (state.databases !== UNSWAPPED) DATABASES.write(writer, state.databases);
  return writer.finish();
}

function formatOf({ slots, databases }: PartitionState): number {
  if (slots !== null) return STATE_FORMAT;
  return databases === UNSWAPPED ? UNSWAPPED_FORMAT : UNSPLIT_FORMAT;
}

export function decodePartitionState(bytes: Uint8Array): PartitionState {
  const reader = new ByteReader(bytes);
  const outer = readFormat(reader, FROZEN_FORMAT);
  const timeMs = reader.u64();
  const lastTimestamp = reader.u64();
  const rollingHash = reader.u32();
  const confState = decodeConfState(reader.bytes(reader.u32()));
  const keyCounts: number[] = [];
  const flushedAt: number[] = [];
  for (let left = counted(reader, [ONCE_NAMESPACE, NAMESPACE_COUNT], 'spaces'); left > 0; left--) {
    keyCounts.push(reader.u64());
    flushedAt.push(reader.u64());
  }
  const expiringCounts: number[] = [];
  for (let left = counted(reader, [DATABASE_COUNT], 'databases'); left > 0; left--) expiringCounts.push(reader.u64());
  const holds = { floor: reader.u64(), passed: reader.u64(), revision: reader.u64() };
  const flushes: FlushChange[] = [];
  for (let left = reader.u8(); left > 0; left--) flushes.push({ namespace: reader.u8(), timestamp: reader.u64() });
  const earlierFlushes = new Array<number>(DATABASE_COUNT).fill(0);
  for (let left = reader.u8(); left > 0; left--) {
    const namespace = reader.u8();
    if (namespace >= DATABASE_COUNT) throw new KahunaError('STATE_FORMAT', `there is no database ${namespace}`);
    earlierFlushes[namespace] = reader.u64();
  }
  const frozen = outer === FROZEN_FORMAT ? { into: reader.u32(), term: reader.u64() } : null;
  const format = frozen === null ? outer : readFormat(reader, STATE_FORMAT);
  const slots = format === STATE_FORMAT ? { first: reader.u16(), last: reader.u16() } : null;
  const hasSwapped = format === STATE_FORMAT ? reader.u8() === 1 : format === UNSPLIT_FORMAT;
  const databases = hasSwapped ? DATABASES.read(reader) : UNSWAPPED;
  reader.expectEnd();
  return {
    timeMs,
    lastTimestamp,
    rollingHash,
    confState,
    keyCounts: forAllNamespaces(keyCounts),
    expiringCounts,
    flushedAt: forAllNamespaces(flushedAt),
    holds,
    flushes,
    earlierFlushes,
    databases,
    slots,
    frozen,
  };
}

function readFormat(reader: ByteReader, newest: number): number {
  const format = reader.u8();
  if (format < UNSWAPPED_FORMAT || format > newest)
    throw new KahunaError('STATE_FORMAT', `partition state has format ${format}, this version knows ${newest}`);
  return format;
}

/** A different number belongs to a format that this version does not know. */
function counted(reader: ByteReader, expected: readonly number[], what: string): number {
  const count = reader.u8();
  if (!expected.includes(count))
    throw new KahunaError('STATE_FORMAT', `partition state has ${count} ${what}, not ${expected.join(' or ')}`);
  return count;
}
