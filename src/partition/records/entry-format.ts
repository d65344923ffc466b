/**
 * The bytes of a partition's log entry: the effects of one batch of commands, and the answers that go with them.
 *
 *   u8  format = 1
 *   u64 partition time of the batch, ms
 *   u64 greatest commit timestamp in the batch
 *   u8  number of count changes, then each: u8 counter | i32 change. Counters: keys of a namespace under its number;
 *       keys of a database that have an expiry under 128 + its number
 *   u32 bytes of changes, then the changes:
 *         1 put    u32 key bytes | u32 sealed bytes | u64 timestamp | u64 replaced timestamp | key | sealed record
 *         2 delete u32 key bytes | u64 timestamp | u64 replaced timestamp | key
 *         3 flush  u8 namespace, 255 for all databases | u64 timestamp
 *         4 put    as 1, of a record that a flush may have left something under: replaced is what was committed at that timestamp
 *                  or before, if anything
 *         5 holds  u64 oldest timestamp that is held, 0 if none | u64 oldest timestamp that need be kept | u64 revision
 *         6 swap   u8 database number | u8 database number | u64 timestamp
 *         7 split  u32 bytes | SPLIT
 *         8 freeze u32 the group that is to get the slots | u64 term (merges.ts)
 *   u32 number of answers, then each: u32 node | u64 boot epoch | u64 counter | u32 bytes | encoded reply
 *       Nothing may follow them, because the answers of several entries are joined without being parsed.
 *
 * Everything little-endian. Keys and records are in their final stored form, so that a follower hands slices of the
 * entry to LevelDB without looking into them. The numbers above are on disk and on the wire: append-only.
 */
import { ByteReader, getU32, getU64 } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, NodeId, Term, Timestamp } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import type { RecordChange } from '../../storage/data/types.ts';
import { DATABASE_COUNT, NAMESPACE_COUNT, ONCE_NAMESPACE } from '../../values/value.ts';
import type { SwapChange } from './databases.ts';
import { CHANGE_OPS, DELETE_HEADER_BYTES, EntryChanges, PUT_HEADER_BYTES } from './changes/entry-changes.ts';

export const ENTRY_FORMAT = 1;
/** Offset of the number of count changes. */
const COUNT_CHANGES_AT = 17;
export const ALL_DATABASES = 255;
/** Counters from here on count the keys of a database that have an expiry. */
export const EXPIRING_COUNTER = 128;

/** Identifies one request uniquely: the node that a client called, that node's boot, and a counter. */
export interface RequestId {
  readonly node: NodeId;
  readonly epoch: number;
  readonly counter: number;
}

export interface RecordedAnswer extends RequestId {
  readonly reply: Uint8Array;
}

export const RECORDED_ANSWERS: s.Schema<readonly RecordedAnswer[]> = s.list(
  s.struct({ node: s.nodeId, epoch: s.u64, counter: s.u64, reply: s.bytesAfter(s.u32) }),
  s.u32,
);

/** Consecutive answers, encoded as in an entry. A partition keeps up to a million: too many for an object each. */
export interface AnswerRun {
  readonly count: number;
  readonly bytes: Uint8Array;
}

export interface FlushChange {
  /** A namespace, or ALL_DATABASES. */
  readonly namespace: number;
  readonly timestamp: Timestamp;
}

export interface EntryHeader {
  readonly timeMs: number;
  readonly lastTimestamp: Timestamp;
}

/** The past timestamps that the partition must be able to read (cluster/holds.ts). */
export interface HoldState {
  /** No version that existed at this timestamp or later may be collected; 0 = there is no hold. */
  readonly floor: Timestamp;
  /** Versions that existed only before this timestamp may have been collected, because their hold has ended. */
  readonly passed: Timestamp;
  /** Revision of the list of holds in the metadata group from which this follows. It only rises. */
  readonly revision: Timestamp;
}

/**
 * How many entries of these tables by namespace are written. Those from ONCE_NAMESPACE on are omitted while they are 0,
 * as in data format 6.
 */
export function writtenNamespaces(...tables: readonly (readonly number[])[]): number {
  return tables.every((table) => (table[ONCE_NAMESPACE] ?? 0) === 0) ? ONCE_NAMESPACE : NAMESPACE_COUNT;
}

/** Adds a zero for each namespace that was not written. */
export function forAllNamespaces(written: readonly number[]): readonly number[] {
  return Array.from({ length: NAMESPACE_COUNT }, (_, namespace) => written[namespace] ?? 0);
}

/** Keys in some slots. */
const KEY_COUNTS = s.struct({
  /** By namespace. */
  keys: s.map(s.list(s.u64, s.range(s.u8, ONCE_NAMESPACE, NAMESPACE_COUNT)), forAllNamespaces, (counts) =>
    counts.slice(0, writtenNamespaces(counts)),
  ),
  /** By database: those that have an expiry. */
  expiring: s.list(s.u64, s.range(s.u8, DATABASE_COUNT, DATABASE_COUNT)),
});
export type KeyCounts = s.Infer<typeof KEY_COUNTS>;

/** The slots of the partition before a split; those from `at` on go to the new group, with their keys (splits.ts). */
export const SPLIT = s.refusing(
  'ENTRY_MALFORMED',
  'a log entry',
  s.refine(
    s.struct({ first: s.slot, at: s.slot, last: s.slot, group: s.groupId, counts: KEY_COUNTS }),
    ({ first, at, last }) => first < at && at <= last,
    'its split leaves a partition without slots',
  ),
);
export type Split = s.Infer<typeof SPLIT>;

/** See merges.ts. */
export interface Freeze {
  /** The group that is to get the slots. */
  readonly into: GroupId;
  /** The term of the leader that has written the entry: no later one has served. */
  readonly term: Term;
}

/** The effects of an entry. The views share memory with the entry. */
export interface DecodedEntry extends EntryHeader {
  readonly countChanges: readonly { readonly counter: number; readonly change: number }[];
  readonly records: readonly RecordChange[];
  readonly flushes: readonly FlushChange[];
  readonly swaps: readonly SwapChange[];
  /** The last holds in the entry; null if it has none. */
  readonly holds: HoldState | null;
  /** Null in nearly all entries. One with a split has nothing else. */
  readonly split: Split | null;
  /** As `split`. */
  readonly freeze: Freeze | null;
}

export function decodeEntry(data: Uint8Array): DecodedEntry {
  const records: RecordChange[] = [];
  return { ...readEntry(data, collectInto(records, data)), records };
}

/** Gets the offset of a put or a delete, for EntryChanges. */
type OnRecord = (offset: number) => void;

/** As `decodeEntry`, but only reports where the records are. */
export function readEntry(data: Uint8Array, onRecord: OnRecord | null): Omit<DecodedEntry, 'records'> {
  const { header, bounds } = readBounds(data);
  const { timeMs, lastTimestamp, countChanges } = header;
  const changes = new ChangeReader(data, bounds);
  changes.read(onRecord);
  const { flushes, swaps, holds, split, freeze } = changes;
  return { timeMs, lastTimestamp, countChanges, flushes, swaps, holds, split, freeze };
}

function collectInto(records: RecordChange[], data: Uint8Array): OnRecord {
  const changes = new EntryChanges(data);
  return (offset) => records.push(changes.change(offset));
}

/** Number of records in one piece of a long entry. */
const RECORDS_PER_PIECE = 64;

/** As `decodeEntry`, without the records: `pieces` reads them, a few at a time, in order. */
export function decodeLongEntry(data: Uint8Array): Omit<DecodedEntry, 'records'> & {
  readonly pieces: () => Generator<readonly RecordChange[], void, undefined>;
} {
  return { ...readEntry(data, null), pieces: () => piecesOf(data) };
}

/** The changes of an entry one by one, in order. */
export function* changesInOrder(data: Uint8Array): Generator<RecordChange | FlushChange | SwapChange, void, undefined> {
  const changes = new ChangeReader(data, readBounds(data).bounds);
  const records: RecordChange[] = [];
  const collect = collectInto(records, data);
  while (!changes.isAtEnd) {
    changes.read(collect, 1);
    // Flushes and swaps that the reader passed on its way to the record come before it.
    if (changes.flushes.length > 0) yield* changes.flushes.splice(0);
    if (changes.swaps.length > 0) yield* changes.swaps.splice(0);
    const record = records.pop();
    if (record !== undefined) yield record;
  }
}

/** The puts and deletes among the changes of an open batch. */
export function recordChangesIn(changes: Uint8Array): readonly RecordChange[] {
  const records: RecordChange[] = [];
  readChanges(changes, collectInto(records, changes));
  return records;
}

/** As `recordChangesIn`, but only reports where they are. */
export function readChanges(changes: Uint8Array, onRecord: OnRecord): void {
  new ChangeReader(changes, { start: 0, end: changes.length }).read(onRecord);
}

function* piecesOf(data: Uint8Array): Generator<readonly RecordChange[], void, undefined> {
  const changes = new ChangeReader(data, readBounds(data).bounds);
  while (!changes.isAtEnd) {
    const records: RecordChange[] = [];
    changes.read(collectInto(records, data), RECORDS_PER_PIECE);
    yield records;
  }
}

interface Bounds {
  readonly start: number;
  readonly end: number;
}

/** The fields before the changes, and the position of the changes. */
function readBounds(data: Uint8Array): {
  readonly header: Pick<DecodedEntry, 'timeMs' | 'lastTimestamp' | 'countChanges'>;
  readonly bounds: Bounds;
} {
  const reader = new ByteReader(data);
  const { timeMs, lastTimestamp } = readHeader(reader);
  const countChanges: { counter: number; change: number }[] = [];
  for (let left = reader.u8(); left > 0; left--) countChanges.push({ counter: reader.u8(), change: reader.u32() | 0 });
  const changeBytes = reader.u32();
  const start = reader.position;
  const end = start + changeBytes;
  if (end > data.length) throw malformed('its changes pass its end');
  return { header: { timeMs, lastTimestamp, countChanges }, bounds: { start, end } };
}

export function decodeHeader(data: Uint8Array): EntryHeader {
  return readHeader(new ByteReader(data));
}

/** True if the entry splits or freezes its partition. Hot path: asked for each committed entry. */
export function isLastOfTerm(data: Uint8Array): boolean {
  const lengthAt = COUNT_CHANGES_AT + 1 + (data[COUNT_CHANGES_AT] ?? 0) * 5;
  const op = data[lengthAt + 4];
  return (op === CHANGE_OPS.split || op === CHANGE_OPS.freeze) && getU32(data, lengthAt) > 0;
}

/** Size of an answer before its reply. */
export const ANSWER_HEADER_BYTES = 24;

/** The size of the encoded answer at `offset`, with its header, which ends with the length of the reply. */
export function answerSizeAt(bytes: Uint8Array, offset: number): number {
  return ANSWER_HEADER_BYTES + getU32(bytes, offset + ANSWER_HEADER_BYTES - 4);
}

/** The answers in an entry; their bytes share memory with it. */
export function answersOf(data: Uint8Array): AnswerRun {
  const reader = new ByteReader(data);
  readHeader(reader);
  reader.skip(reader.u8() * 5);
  reader.skip(reader.u32());
  return { count: reader.u32(), bytes: reader.rest() };
}

/** A copy of an entry's data that has its answers, but no changes. */
export function withAnswersOnly(data: Uint8Array): Uint8Array {
  const answers = data.subarray(-answersOf(data).bytes.length - 4);
  // No count changes, and no bytes of changes.
  const answersAt = COUNT_CHANGES_AT + 1 + 4;
  const copy = new Uint8Array(answersAt + answers.length);
  copy.set(data.subarray(0, COUNT_CHANGES_AT));
  copy.set(answers, answersAt);
  return copy;
}

function readHeader(reader: ByteReader): EntryHeader {
  const format = reader.u8();
  if (format !== ENTRY_FORMAT) throw malformed(`its format is ${format}, this version knows ${ENTRY_FORMAT}`);
  return { timeMs: reader.u64(), lastTimestamp: reader.u64() };
}

/**
 * Reads the changes of an entry in order. Hot path at every replica (bench: compat/bench, SET on three nodes): reads by
 * offset, and creates no object for a record.
 */
class ChangeReader {
  readonly flushes: FlushChange[] = [];
  readonly swaps: SwapChange[] = [];
  holds: HoldState | null = null;
  split: Split | null = null;
  freeze: Freeze | null = null;
  readonly #data: Uint8Array;
  readonly #end: number;
  #at: number;

  constructor(data: Uint8Array, bounds: Bounds) {
    this.#data = data;
    this.#at = bounds.start;
    this.#end = bounds.end;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#end;
  }

  /** Continues until it has passed `countMax` records, or there are no more changes. */
  read(onRecord: OnRecord | null, countMax = Number.POSITIVE_INFINITY): void {
    const data = this.#data;
    const end = this.#end;
    let at = this.#at;
    for (let count = 0; at < end && count < countMax;) {
      const op = data[at];
      if (op === CHANGE_OPS.put || op === CHANGE_OPS.putUnknown) {
        const next = at + PUT_HEADER_BYTES + getU32(data, at + 1) + getU32(data, at + 5);
        if (next > end) throw malformed('a put passes its end');
        onRecord?.(at);
        count++;
        at = next;
      } else if (op === CHANGE_OPS.delete) {
        const next = at + DELETE_HEADER_BYTES + getU32(data, at + 1);
        if (next > end) throw malformed('a delete passes its end');
        onRecord?.(at);
        count++;
        at = next;
      } else if (op === CHANGE_OPS.flush) {
        if (at + 10 > end) throw malformed('a flush passes its end');
        this.flushes.push({ namespace: data[at + 1] ?? 0, timestamp: getU64(data, at + 2) });
        at += 10;
      } else if (op === CHANGE_OPS.hold) {
        if (at + 25 > end) throw malformed('its holds pass its end');
        this.holds = { floor: getU64(data, at + 1), passed: getU64(data, at + 9), revision: getU64(data, at + 17) };
        at += 25;
      } else if (op === CHANGE_OPS.swap) {
        if (at + 11 > end) throw malformed('a swap passes its end');
        const swap = { first: data[at + 1] ?? 0, second: data[at + 2] ?? 0, timestamp: getU64(data, at + 3) };
        if (Math.max(swap.first, swap.second) >= DATABASE_COUNT) throw malformed('it swaps what is no database');
        this.swaps.push(swap);
        at += 11;
      } else if (op === CHANGE_OPS.split) {
        const splitEnd = at + 5 + getU32(data, at + 1);
        if (splitEnd > end) throw malformed('a split passes its end');
        this.split = s.decode(SPLIT, data.subarray(at + 5, splitEnd));
        at = splitEnd;
      } else if (op === CHANGE_OPS.freeze) {
        if (at + 13 > end) throw malformed('a freeze passes its end');
        this.freeze = { into: getU32(data, at + 1), term: getU64(data, at + 5) };
        at += 13;
      } else {
        throw malformed(`it holds a change of unknown kind ${op ?? 'none'}`);
      }
    }
    this.#at = at;
  }
}

function malformed(what: string): KahunaError<'ENTRY_MALFORMED'> {
  return new KahunaError('ENTRY_MALFORMED', `a log entry cannot be read: ${what}; was it written by a newer version?`);
}
