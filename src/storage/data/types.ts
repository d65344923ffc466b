/**
 * The data of a node: the applied state of all its partitions in one ordered key-value store. Reads of the newest
 * version are synchronous point gets; reads of ranges are asynchronous.
 */
import type { KahunaError } from '../../base/errors.ts';
import type { GroupId, LogIndex, Slot, Term, Timestamp } from '../../base/ids.ts';
import type { Indexes } from './indexes/types.ts';
import type { Prefetcher } from './prefetcher.ts';

/** One change of one record. `key` is a record key without version suffix (see keys.ts). */
export interface RecordChange {
  readonly key: Uint8Array;
  /** Sealed record (see records.ts), or null to delete. */
  readonly sealed: Uint8Array | null;
  /** Commit timestamp of this change. */
  readonly timestamp: Timestamp;
  /**
   * Commit timestamp of the replaced record, 0 if there was none; the collector of older versions needs it. Exact for a
   * key's main record. For pages it may be the timestamp of the main record, which is the same or later; for elements
   * of collections, any that is later and below `timestamp`.
   *
   * It describes the order of the log, not the content of the store. In a replay, the store may already have the
   * effects of this change or of later ones, so 0 does not prove that it has no record. That happens after a crash of
   * the machine, and after a Raft snapshot, whose records may be ahead of its index although `isExact` is true.
   */
  readonly replaces: Timestamp;
  /**
   * True: the replaced record was flushed, so its timestamp is not known exactly. It is `replaces` or an earlier one,
   * or there is no such record.
   */
  readonly isReplacedUnknown?: boolean;
  /**
   * True: the put that creates the record was omitted from this batch, so the store probably does not have the record.
   * It is only a hint, for the same reason as a `replaces` of 0.
   */
  readonly wasAbsent?: boolean;
}

/** The changes of one batch, which are decoded only as far as the store needs them. */
export interface ChangeSet {
  readonly count: number;
  /** The greatest commit timestamp among them, or a greater one. */
  readonly timestampMax: Timestamp;
  /** In the order of the log. */
  all(): readonly RecordChange[];
  /**
   * Changes with the same result, a few at a time, in the order that is best for LevelDB. Some of those that a later
   * one overwrites are omitted. `replaces` is 0 if the change or an omitted one may create the record.
   */
  net(): Generator<readonly RecordChange[], void, undefined>;
}

export type BatchChanges = readonly RecordChange[] | ChangeSet;

/** Many changes, delivered a few at a time. */
export interface LongChanges {
  /** Index of the entry that they belong to. */
  readonly index: LogIndex;
  /** True if they must reach the store in one write. */
  readonly isAtomic?: boolean;
  readonly pieces: Iterator<readonly RecordChange[], void, undefined>;
  /** The greatest commit timestamp among them, or a greater one. */
  readonly timestampMax: Timestamp;
}

/** State of a partition that changes with each entry and is written in the same batch as its records. */
export interface AppliedState {
  readonly index: LogIndex;
  readonly term: Term;
  /** Counters, membership, rolling hash and so on: the partition's own encoding, not read here. */
  readonly state: Uint8Array;
}

/** The state of one group when the store was opened, and not removed since. */
export interface RecoveredState extends AppliedState {
  /**
   * Index of the last installed snapshot, 0 if there was none; everything up to it is durable. If it is above the log's
   * checkpoint, the crash came between the end of the install and the log's reset: reset the log to this state (nothing
   * can have been applied since). If `index` itself is 0, an install was interrupted: the ranges are empty, and entries
   * of the group's log may be applied to them only from index 1 on.
   */
  readonly installedIndex: LogIndex;
}

/** Decides whether older versions are kept. History is on if one of the first two fields is above 0. */
export interface HistoryPolicy {
  /**
   * Time for which the user's setting keeps versions. The store only checks whether it is 0; the floor is passed to
   * `collect`.
   */
  readonly retentionMs: number;
  /**
   * Oldest timestamp that a hold or a reader has registered, 0 for none. Versions visible from that timestamp on are
   * not deleted.
   */
  readonly heldFloor: Timestamp;
  /** Limit of older versions per key, not counting the newest and those that are held; 0 or absent: no limit. */
  readonly versionsMax?: number;
}

export interface OpenedRecord {
  readonly timestamp: Timestamp;
  /** A view into the bytes that were read: copy data that must outlive them. */
  readonly payload: Uint8Array;
}

/** Half-open range of record keys: [start, end). */
export interface RecordRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

export interface DataStore extends RecordSource {
  /** Applied state of every group found when the store was opened. */
  readonly recovered: ReadonlyMap<GroupId, RecoveredState>;
  /**
   * True if the store was last written under the same machine boot id. Then it has all written data, and replay of a
   * group may start after its recovered index. False: replay starts after the log's checkpoint. The value stays false
   * over further restarts until every group has been replayed to its index before the crash of the machine.
   */
  readonly isSameBoot: boolean;
  readonly indexes: Indexes;

  /** Newest version of a record. Throws KahunaError 'DATA_DAMAGED' if the checksum does not match key and value. */
  get(key: Uint8Array): OpenedRecord | undefined;
  readonly prefetcher: Prefetcher;
  /** Prefetches the records that `apply` must read for the history. Null if none of them is cold. */
  prefetchReplaced(changes: { all(): readonly RecordChange[] }): Promise<unknown> | null;
  /** See KeyValueStore. */
  readonly writeRateMax: number;
  /**
   * Applies the changes of consecutive entries of one group in one atomic batch, together with its new applied state.
   * The batch is not synced.
   *
   * One batch per group at a time; `done` is called later, never within the call. The bytes are copied before the call
   * returns. Timestamps of the changes of one record must not decrease; those of different records may be in any order.
   *
   * A failure ends the process (FatalReason `dataWrite`), with one exception: where history is kept, the call throws
   * KahunaError 'DATA_DAMAGED' if a replaced record cannot be read. Then nothing was applied.
   */
  apply(group: GroupId, changes: BatchChanges, applied: AppliedState, done: () => void): void;

  /**
   * The indexes lose the changes since the last sync when the process ends. If `isSameBoot`, these are not applied
   * again, so the caller passes them here, before it applies others. Earlier changes may be among them.
   */
  reindex(changes: readonly RecordChange[]): Promise<void>;

  /**
   * As `apply`, for one entry with so many changes that they would block the thread for too long. They are read over
   * several ticks of the event loop and written in several batches, in order. `applied` is called when all have been
   * read. Until `done` is called, other readers may see a part of the changes; if the process ends before, the entry is
   * replayed. The bytes of the changes must not change before `done`.
   */
  applyLong(group: GroupId, changes: LongChanges, applied: () => AppliedState, done: () => void): void;

  /**
   * Shows all calls of `apply` whose `done` has been called, perhaps those that are in progress, and no later one.
   */
  iterate(range: RecordRange, options?: IterateOptions): RecordIterator;
  /**
   * The same view, for several reads that must agree with each other. It costs more than `iterate`, and more with a
   * greater `concurrency` (see KeyValueStore.snapshot).
   */
  snapshot(concurrency?: number): DataSnapshot;

  /** Makes everything applied so far durable, even if LevelDB has started new files meanwhile. */
  sync(): Promise<void>;

  /**
   * Marks the store durably with a data format, unless it has this one or a later one. Earlier builds refuse it then.
   */
  markFormat(format: number): Promise<void>;

  /**
   * Starts to replace ranges by the stream of a snapshot. Until `finish` of the result sets the applied state, the
   * group is marked as incomplete: after a crash, `recovered` reports index 0 and the ranges are empty. `floor` is the
   * `historyFloor` of the sender's snapshot or, if versions were not streamed, at least its largest commit timestamp.
   */
  beginInstall(group: GroupId, ranges: readonly RecordRange[], floor: Timestamp): Promise<SnapshotInstall>;

  /** Empties the ranges and removes the group. Durable when it resolves; after a crash, the next open completes it. */
  removeGroup(group: GroupId, ranges: readonly RecordRange[]): Promise<void>;

  /** See KeyValueStore.approximateSize; 0 once the store is closed. */
  sizeOf(range: RecordRange): Promise<number>;
  /** See KeyValueStore.countBytes; 0 if the store does not need it, or is closed. */
  countBytes(range: RecordRange, bytesMax: number): Promise<number>;

  /**
   * Order-independent hash and count of the newest records in as much of a range as the limits allow, for comparing
   * replicas. Also reports damaged records. Rejects with KahunaError 'DATA_DAMAGED' if the range cannot be read.
   */
  scrubRange(snapshot: DataSnapshot, range: RecordRange, limits: ScrubLimits): Promise<ScrubbedRange>;
  /** Rejects with KahunaError 'DATA_DAMAGED' if a point read of a record in the range disagrees with a scan. */
  checkPointReads(range: RecordRange, limits: ScrubLimits): Promise<void>;
  /**
   * False while a group is replayed after a crash of the machine: the store may already have effects of later entries,
   * so its records at an applied index can differ from those of other replicas.
   */
  isExact(group: GroupId): boolean;

  /** Oldest timestamp at which history is complete; while history is off, the newest applied one. Never decreases. */
  readonly historyFloor: Timestamp;
  /** True while older versions are kept. */
  readonly keepsHistory: boolean;
  /** True while older versions are kept for a fixed time, and not only for holds. */
  readonly hasRetention: boolean;
  /** True while older versions are kept, or some remain from an earlier time: `collect` has work to do. */
  readonly hasHistory: boolean;
  /**
   * True if a key's oldest versions are deleted once it has more than the limit. Elements and pages under an id are not
   * counted.
   */
  readonly trimsVersions: boolean;
  readonly changeIndex: ChangeReader;
  /** The cluster was created at this time, so earlier timestamps belong to the history of another one. */
  beginHistory(wallMs: number): void;
  /** Switches history on or off, at once or when a running `collect` has ended. */
  setHistory(policy: HistoryPolicy): void;
  /** Resolves when the last policy is in effect for all changes that are applied from then on. */
  historySettled(): Promise<void>;
  /**
   * Deletes versions that no reader at or above `floor` can see. Each call checks or deletes at most `stepsMax` keys;
   * true when there is nothing more to do for now. Tombstones are deleted only after a `sync`, which it calls itself if
   * many wait. Nothing is deleted while a group is being replayed or installed. One call at a time.
   */
  collect(floor: Timestamp, stepsMax: number): Promise<boolean>;

  close(): Promise<void>;
}

/** The index of changed records by commit timestamp (change-index.ts). */
export interface ChangeReader {
  /**
   * Visits every record that has a version in the interval, at least once and in any order, and perhaps others. It
   * covers all calls of `apply` whose `done` has been called. False if it was stopped, or if the index lacks a part of
   * the interval or is damaged: then records may be missing.
   */
  read(query: ChangeQuery): Promise<boolean>;
  /**
   * A recovered group has records up to this timestamp. Call it before anything is applied or read: the store itself
   * does not know the timestamps of the records that a split or a merge has given to a group.
   */
  noteRecovered(timestamp: Timestamp): void;
}

export interface ChangeQuery {
  /** The timestamps above `after`, up to and including `upTo`. */
  readonly after: Timestamp;
  readonly upTo: Timestamp;
  /** Both are included. */
  readonly slots: { readonly first: Slot; readonly last: Slot };
  /** Gets a record key, which is valid only during the call. */
  readonly visit: (key: Uint8Array) => void;
  /** Called between two reads of the store: true cancels the query. */
  readonly isStopped: () => boolean;
}

export interface ScrubLimits {
  /** The scan ends at the first record boundary after this many bytes of newest versions. */
  readonly bytesMax: number;
  /** `scrubRange` also ends after this many bytes of older versions. Replicas do not agree on where that is. */
  readonly olderBytesMax?: number;
  /** Called between two reads of the store: true cancels the scan. Its result is meaningless then. */
  readonly isStopped: () => boolean;
}

export interface ScrubbedRange {
  /** Over the newest records; 32 hex digits. */
  readonly hash: string;
  /** Number of newest records. */
  readonly count: number;
  /** The first key that was not scanned, or the end of the range. */
  readonly end: Uint8Array;
  /** True if the scan has ended because of `olderBytesMax`. */
  readonly isCut: boolean;
  /** Bytes read, older versions included: the cost of the scan. */
  readonly readBytes: number;
  readonly readCount: number;
  /** The first newest or older version whose seal is not valid, or that a point read does not return. */
  readonly damage: KahunaError<'DATA_DAMAGED'> | null;
}

/** The store or a snapshot of it, as the MVCC iterator reads them. */
export interface RecordSource {
  readonly historyFloor: Timestamp;
  /** Iterates over everything that is stored in a range, in key order: newest records, older versions and marks. */
  iterate(range: RecordRange, options?: IterateOptions): RecordIterator;
}

export interface DataSnapshot extends RecordSource {
  /** The store's `historyFloor` when the snapshot was taken. A stream to a peer must include it. */
  readonly historyFloor: Timestamp;
  /** The sealed bytes under a stored key, unchecked. */
  get(stored: Uint8Array): Promise<Uint8Array | undefined>;
  release(): void;
}

export interface IterateOptions {
  readonly keysOnly?: boolean;
  /** From the last entry to the first. A snapshot cannot do that. */
  readonly isReverse?: boolean;
}

export interface RecordIterator {
  /** Up to `countMax` further records, stopping early beyond `bytesMax` bytes; empty at the end. */
  next(countMax: number, bytesMax: number): Promise<readonly RawRecord[]>;
  /** May be called repeatedly. */
  close(): Promise<void>;
}

/** A record as stored on disk: the value is sealed, and the key of an older version has a suffix. */
export interface RawRecord {
  readonly key: Uint8Array;
  /** Empty when `keysOnly`. */
  readonly sealed: Uint8Array;
}

/** One call at a time; await each before the next. */
export interface SnapshotInstall {
  /** Takes chunks in any order. Checks each record's seal; rejects with 'DATA_DAMAGED'. */
  write(records: readonly RawRecord[]): Promise<void>;
  /** Makes the records durable, then marks the group as valid, durably too. Reset the log after that. */
  finish(applied: AppliedState): Promise<void>;
}
