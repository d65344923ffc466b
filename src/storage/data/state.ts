/**
 * The data store of a node: one ordered key-value store with the applied state of all its groups. On the hot path:
 * `apply` once per committed batch of entries, `get` once per key that is not resident.
 *
 * Problem. The underlying store is not synced with each batch, and a power cut may remove an earlier batch while a
 * later one survives (checkpoint.ts). The Raft log can replay entries. So the store must know exactly which of its data
 * is complete, and replaying must be harmless.
 *
 * - One batch contains all changes of an entry: records, older versions, applied index, the partition's own state.
 *   Replaying entries over a state that already has some of their effects leads to the same state, because each change
 *   puts or deletes a whole record.
 * - After a crash of the process alone, the store has everything that was written, and replay starts after the applied
 *   index. The store recognises this case by the machine's boot id, which is the same as at the last open. After a
 *   crash of the machine, replay starts after the log's checkpoint, and every group is *suspect* up to the stored
 *   index: its effects up to there may be incomplete. The batch that stores the new boot id also stores which groups
 *   are suspect. Otherwise, after a second crash of the process only, a half-replayed state would look complete. A
 *   group stops being suspect with the batch that reaches the suspect index.
 * - A long entry is the exception: it is written in several batches, because a single one would block the thread and
 *   need a second copy in memory. The first of them notes the index of the entry, the last one removes the note and has
 *   the new applied state. After a crash in between, the group is suspect up to that index, as after a crash of the
 *   machine.
 * - Ranges that are being replaced are marked (install.ts).
 *
 * Any failure here ends the process, because the outcome of a failed write is unknown.
 */
import { assert, mustExist } from '../../base/assert.ts';
import { ByteWriter } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, LogIndex, Timestamp } from '../../base/ids.ts';
import { isPauseDue } from '../../base/pause.ts';
import { whenSettled } from '../../base/when-settled.ts';
import { BatchWriter } from './batch-writer.ts';
import { syncWriteAhead } from './checkpoint.ts';
import { Garbage } from './garbage.ts';
import { History } from './history.ts';
import { overlaps, RangeInstall } from './install.ts';
import { JointBatch } from './joint-batch.ts';
import type { KeyValueStore, StoreBatch } from './key-value-store.ts';
import {
  chunkKey,
  EMPTY_GROUP,
  encodeGroup,
  groupKey,
  IDENTITY_KEY,
  NODE_PREFIX,
  replacementKey,
  sealMetadata,
  STORED_CHUNK,
  STORED_IDENTITY,
  STORED_REPLACEMENT,
  type StoredGroup,
  type StoredReplacement,
} from './metadata.ts';
import type { DataStoreOptions } from './options.ts';
import { findMisread } from './point-reads.ts';
import { openRecord } from './records.ts';
import { type RecoveredStore, recoverStore, storedFormat } from './recovery.ts';
import { hashRange, scrubRange } from './scrub.ts';
import { inSlotOrder } from './slot-order.ts';
import { RangeIterator, StoreView } from './snapshot.ts';
import type {
  AppliedState,
  DataSnapshot,
  DataStore,
  HistoryPolicy,
  InstallSource,
  IterateOptions,
  LongChanges,
  OpenedRecord,
  PastRecord,
  RecordChange,
  RecordIterator,
  RecordRange,
  RecoveredState,
  ScrubbedRange,
  ScrubLimits,
  SnapshotInstall,
} from './types.ts';
import { type PastView, readVersion, readVersions } from './versions.ts';

/**
 * Checks the owner of the directory, cleans up after a crash, and stores the machine's boot id. Ends the process with
 * `wrongDirectory` if the directory belongs to another node, another cluster or a newer format, with `dataDamaged` if
 * the store's own records are damaged, and with `dataWrite` if a write or sync fails.
 */
export async function openDataStore(options: DataStoreOptions): Promise<DataStore> {
  try {
    return new KeyValueDataStore(options, await recoverStore(options));
  } catch (error) {
    if (!(error instanceof KahunaError)) throw error;
    if (error.code === 'WRONG_DIRECTORY') return options.process.fatal('wrongDirectory', error.message, error);
    if (error.code === 'DATA_WRITE_FAILED') return options.process.fatal('dataWrite', error.message, error);
    if (error.code === 'DATA_DAMAGED' || error.code === 'BYTES_MALFORMED') {
      return options.process.fatal('dataDamaged', error.message, error);
    }
    throw error;
  }
}

/** Size of the batches in which a long entry is written, in bytes. */
const CHUNK_BYTES = 1024 * 1024;

/** The state of a group in the store. Fields change only when a batch or an install of the group begins or ends. */
interface GroupState {
  readonly key: Uint8Array;
  index: LogIndex;
  timestampMax: Timestamp;
  suspectUpTo: LogIndex;
  installedIndex: LogIndex;
  /** A batch, an install or a removal is in progress; no other may begin. */
  isBusy: boolean;
}

class KeyValueDataStore implements DataStore {
  readonly recovered: Map<GroupId, RecoveredState>;
  readonly isSameBoot: boolean;
  readonly #options: DataStoreOptions;
  readonly #store: KeyValueStore;
  readonly #garbage: Garbage;
  readonly #history: History;
  readonly #writer: BatchWriter;
  readonly #joint: JointBatch;
  readonly #groups = new Map<GroupId, GroupState>();
  /** Encodes the group state in `apply`; can be reused at once, because batches copy their operations. */
  readonly #groupWriter = new ByteWriter(1024);
  /** Marked groups (install.ts), including those whose install was ended by a crash or an abort. */
  readonly #marks: Map<GroupId, StoredReplacement>;
  /** Installs and removals in progress. */
  #replacementCount = 0;
  #collecting: Promise<unknown> | null = null;
  #pendingPolicy: HistoryPolicy | null = null;
  /** Resolves when the last change of the history's mode is durable. */
  #saving: Promise<void> = Promise.resolve();
  #lastSync: Promise<void> = Promise.resolve();
  #nextSync: Promise<void> | null = null;
  #isClosed = false;

  constructor(options: DataStoreOptions, recovered: RecoveredStore) {
    this.#options = options;
    this.#store = options.store;
    this.recovered = new Map(recovered.groups);
    this.isSameBoot = recovered.isSameBoot;
    this.#marks = recovered.marks;
    for (const [group, stored] of recovered.groups) this.#groups.set(group, newGroupState(group, stored));
    this.#garbage = new Garbage(options.store, options.garbageLimits);
    this.#history = new History(options.store, recovered.history, this.#garbage);
    this.#writer = new BatchWriter(this.#history, options.process);
    this.#joint = new JointBatch(options.store, this.#writer);
    this.#garbage.reset(this.#history);
    if (options.history !== null) this.setHistory(options.history ?? { retentionMs: 0, heldFloor: 0 });
  }

  get(key: Uint8Array): OpenedRecord | undefined {
    this.#assertOpen();
    const sealed = this.#store.getSync(key);
    return sealed === undefined ? undefined : openRecord(key, sealed);
  }

  apply(group: GroupId, changes: readonly RecordChange[], applied: AppliedState, done: () => void): void {
    const state = this.#begin(group);
    assert(applied.index > 0, 'entries begin at index 1');
    this.#noteReplay(state, applied.index);
    const { batch } = this.#joint;
    try {
      // This comes first: if a replaced record is unreadable, the batch contains only copies and no change.
      this.#history.addVersions(batch, changes);
    } catch (error) {
      state.isBusy = false;
      throw error;
    }
    for (const { timestamp } of changes) if (timestamp > state.timestampMax) state.timestampMax = timestamp;
    let bytes = applied.state.length;
    for (const change of inSlotOrder(changes)) {
      addChange(batch, change);
      bytes += change.sealed?.length ?? 0;
    }
    this.#history.observe(state.timestampMax);
    this.#addState(batch, { group, state, applied });
    const written = (): void => {
      state.isBusy = false;
      done();
    };
    if (!this.#history.needsSync) {
      this.#joint.added(bytes, written);
      return;
    }
    // The group waits for a sync, which limits the copies that the history must remember until they are durable.
    this.#joint.added(bytes, () => {
      this.#syncUnlessClosed().then(written, (error: unknown) => this.#writer.fail('a sync failed', error));
    });
  }

  applyLong(group: GroupId, changes: LongChanges, applied: () => AppliedState, done: () => void): void {
    const { eventLoop, chunkBytes = CHUNK_BYTES } = this.#options;
    const { pieces, timestampMax, index } = changes;
    // Versions need coordination with syncs and with the collector, which could run between the ticks.
    if (eventLoop === undefined || this.#history.mode !== 'off') {
      const all: RecordChange[] = [];
      for (let piece = pieces.next(); piece.done !== true; piece = pieces.next())
        for (const one of piece.value) all.push(one);
      this.apply(group, all, applied(), done);
      return;
    }
    const state = this.#begin(group);
    this.#noteReplay(state, index);
    // If history is switched on meanwhile, it begins after these changes, which have no copies.
    if (timestampMax > state.timestampMax) state.timestampMax = timestampMax;
    this.#history.observe(timestampMax);
    let batch = this.#store.batch();
    let bytes = 0;
    let chunkCount = 0;
    const goOn = (): void => {
      if (this.#isClosed) return;
      const sinceMs = eventLoop.clock.monotonicMs();
      for (let piece = pieces.next(); piece.done !== true; piece = pieces.next()) {
        for (const change of piece.value) {
          addChange(batch, change);
          bytes += change.key.length + (change.sealed?.length ?? 0);
        }
        if (bytes >= chunkBytes) {
          if (chunkCount++ === 0) batch.put(chunkKey(group), sealMetadata(chunkKey(group), STORED_CHUNK, index));
          state.suspectUpTo = Math.max(state.suspectUpTo, index);
          this.#writer.write(batch, goOn);
          batch = this.#store.batch();
          bytes = 0;
          return;
        }
        if (isPauseDue(eventLoop.clock, sinceMs)) {
          eventLoop.timers.endOfTick(goOn);
          return;
        }
      }
      if (chunkCount > 0) batch.delete(chunkKey(group));
      this.#addState(batch, { group, state, applied: applied() });
      this.#writer.write(batch, () => {
        state.isBusy = false;
        done();
      });
    };
    goOn();
  }

  /** Completes a batch with the new applied state of the group. */
  #addState(
    batch: StoreBatch,
    { group, state, applied }: { readonly group: GroupId; readonly state: GroupState; readonly applied: AppliedState },
  ): void {
    if (this.#marks.has(group)) this.#dropMark(batch, group);
    state.index = applied.index;
    if (state.index >= state.suspectUpTo) state.suspectUpTo = 0;
    batch.put(state.key, encodeGroup(state.key, storedGroup(state, applied), this.#groupWriter));
  }

  iterate(
    { start, end }: RecordRange,
    options: IterateOptions & { readonly isReverse?: boolean } = {},
  ): RecordIterator {
    this.#assertOpen();
    const { keysOnly = false, isReverse = false, withVersions = false } = options;
    return new RangeIterator(this.#store.iterator({ start, end, keysOnly, isReverse }), withVersions);
  }

  snapshot(): DataSnapshot {
    this.#assertOpen();
    return new StoreView(this.#store, this.#history.floor);
  }

  sync(): Promise<void> {
    this.#assertOpen();
    // A sync in progress may already have listed the files, so later callers wait for the next one and share it.
    this.#nextSync ??= this.#lastSync.then(() => {
      this.#nextSync = null;
      this.#lastSync = this.#syncNow();
      return this.#lastSync;
    });
    return this.#nextSync;
  }

  async beginInstall(group: GroupId, ranges: readonly RecordRange[], source?: InstallSource): Promise<SnapshotInstall> {
    const state = this.#begin(group);
    await this.#beginReplacement(group, { isInstall: true, ranges });
    state.index = 0;
    state.suspectUpTo = 0;
    const keepsVersions = this.#history.mode === 'on';
    return new RangeInstall(
      {
        store: this.#store,
        keepsVersions,
        write: (batch) => this.#writer.writeAsync(batch),
        finish: (applied, timestampMax) => this.#finishInstall(group, { applied, timestampMax, source, keepsVersions }),
        abandon: () => this.#abandonInstall(state, ranges),
      },
      ranges,
    );
  }

  async removeGroup(group: GroupId, ranges: readonly RecordRange[]): Promise<void> {
    const state = this.#begin(group);
    await this.#beginReplacement(group, { isInstall: false, ranges });
    await this.sync();
    const batch = this.#store.batch();
    this.#dropMark(batch, group);
    await this.#writer.writeAsync(batch);
    await this.sync();
    this.#groups.delete(group);
    this.recovered.delete(group);
    this.#endReplacement(state);
  }

  sizeOf(range: RecordRange): Promise<number> {
    return this.#isClosed ? Promise.resolve(0) : this.#store.approximateSize(range);
  }

  hashRange(snapshot: DataSnapshot, range: RecordRange): Promise<{ readonly hash: string; readonly count: number }> {
    return hashRange(asView(snapshot), range);
  }

  scrubRange(snapshot: DataSnapshot, range: RecordRange, limits: ScrubLimits): Promise<ScrubbedRange> {
    return scrubRange(asView(snapshot), range, limits, (records) => findMisread(this.#store, records));
  }

  isExact(group: GroupId): boolean {
    return (this.#groups.get(group)?.suspectUpTo ?? 0) === 0;
  }

  getAt(snapshot: DataSnapshot, key: Uint8Array, at: Timestamp): Promise<OpenedRecord | undefined> {
    return readVersion(this.#pastView(snapshot), { key, at });
  }

  versionsOf(
    snapshot: DataSnapshot,
    key: Uint8Array,
    wanted: { readonly upTo: Timestamp; readonly countMax: number },
  ): Promise<readonly PastRecord[]> {
    return readVersions(this.#pastView(snapshot), { key, ...wanted });
  }

  #pastView(snapshot: DataSnapshot): PastView {
    return { snapshot: asView(snapshot).inner, floor: snapshot.historyFloor };
  }

  get historyFloor(): Timestamp {
    return this.#history.floor;
  }

  get hasHistory(): boolean {
    return this.#history.mode !== 'off';
  }

  get trimsVersions(): boolean {
    return this.hasHistory && this.#history.versionsMax !== Number.POSITIVE_INFINITY;
  }

  get keepsHistory(): boolean {
    return this.#history.mode === 'on';
  }

  setHistory(policy: HistoryPolicy): void {
    if (this.#collecting !== null) {
      // Do not wait for the end of the collection, because appliers may wait for this call.
      this.#pendingPolicy = policy;
      this.#garbage.prioritize();
      return;
    }
    // Changes added so far follow the earlier policy.
    this.#joint.send();
    const hasChanged = this.#history.setPolicy(policy);
    this.#garbage.setVersionsMax(this.#history.versionsMax);
    if (!hasChanged) return;
    this.#garbage.reset(this.#history);
    this.#saveSoon();
  }

  /** Makes a change of mode durable soon: until then each batch carries it, and batches run one at a time. */
  #saveSoon(): void {
    if (this.#history.isUnsaved) this.#saving = this.#saving.then(() => this.#saveHistory());
  }

  async #saveHistory(): Promise<void> {
    if (this.#isClosed || !this.#history.isUnsaved) return;
    await this.#writer.writeWithHistory(this.#store.batch());
    await this.#syncUnlessClosed();
  }

  async #syncUnlessClosed(): Promise<void> {
    if (!this.#isClosed) await this.sync();
  }

  async markFormat(format: number): Promise<void> {
    this.#assertOpen();
    if (format <= (storedFormat(this.#store) ?? 0)) return;
    const batch = this.#store.batch();
    batch.put(IDENTITY_KEY, sealMetadata(IDENTITY_KEY, STORED_IDENTITY, { ...this.#options.identity, format }));
    await this.#writer.writeAsync(batch);
    await this.sync();
  }

  async historySettled(): Promise<void> {
    while (this.#pendingPolicy !== null) await this.#collectingEnded();
  }

  async collect(floor: Timestamp, stepsMax: number): Promise<boolean> {
    this.#assertOpen();
    assert(this.#collecting === null, 'versions are being collected already');
    if (this.#replacementCount > 0 || this.#isReplaying()) return true;
    if (this.#history.mode === 'on') this.#history.advanceFloor(floor);
    const sync = (): Promise<void> => this.#syncUnlessClosed();
    const collecting = this.#garbage.collect(this.#history, this.#writer, { stepsMax, sync });
    this.#collecting = collecting;
    try {
      return await collecting;
    } finally {
      this.#collecting = null;
      this.#applyPendingPolicy();
      this.#saveSoon();
    }
  }

  async close(): Promise<void> {
    this.#assertOpen();
    this.#isClosed = true;
    await this.#collectingEnded();
    await this.#saving;
    this.#joint.send();
    await this.#writer.settled();
    await this.#lastSync;
    await this.#store.close();
  }

  /** Reserves the group for one operation. */
  #begin(group: GroupId): GroupState {
    this.#assertOpen();
    let state = this.#groups.get(group);
    if (state === undefined) {
      state = newGroupState(group, null);
      this.#groups.set(group, state);
    }
    assert(!state.isBusy, `group ${group} has an operation under way`);
    state.isBusy = true;
    return state;
  }

  /**
   * An entry before the stored index means that the log is being replayed: the state is suspect until it reaches that
   * index again.
   */
  #noteReplay(state: GroupState, index: LogIndex): void {
    if (index >= state.index) return;
    assert(!this.isSameBoot, `entry ${index} was applied before: the store holds ${state.index}`);
    if (state.index > state.suspectUpTo) state.suspectUpTo = state.index;
  }

  #isReplaying(): boolean {
    for (const state of this.#groups.values()) if (state.suspectUpTo > 0) return true;
    return false;
  }

  async #syncNow(): Promise<void> {
    this.#joint.send();
    // Before the wait: batches that are started during it may be written after the sync.
    this.#history.syncBegins();
    await this.#writer.settled();
    const deletionCount = this.#garbage.deletionCount;
    try {
      await syncWriteAhead(this.#options.disk, this.#options.directory);
    } catch (error) {
      this.#writer.fail('a sync of the data store failed', error);
    }
    this.#garbage.madeDurable(deletionCount);
    this.#history.syncEnded();
  }

  /** Marks the ranges durably and empties them. */
  async #beginReplacement(group: GroupId, replacement: StoredReplacement): Promise<void> {
    for (const [other, mark] of this.#marks) {
      const isClash = mark.ranges.some((a) => replacement.ranges.some((b) => overlaps(a, b)));
      assert(other === group || !isClash, `the ranges of group ${group} overlap those that group ${other} left marked`);
    }
    this.#replacementCount++;
    await this.#collectingEnded();
    // An earlier mark of the group may name other ranges: they stay marked until they are empty too.
    const earlier = this.#marks.get(group)?.ranges ?? [];
    const mark = { ...replacement, ranges: [...replacement.ranges, ...earlier] };
    this.#marks.set(group, mark);
    const state = mustExist(this.#groups.get(group), 'the group was taken before');
    const batch = this.#store.batch();
    batch.put(replacementKey(group), sealMetadata(replacementKey(group), STORED_REPLACEMENT, mark));
    if (replacement.isInstall) batch.put(state.key, encodeGroup(state.key, EMPTY_GROUP));
    else batch.delete(state.key);
    await this.#writer.writeAsync(batch);
    await this.sync();
    await this.#clear(mark.ranges);
  }

  async #clear(ranges: readonly RecordRange[]): Promise<void> {
    try {
      for (const range of ranges) await this.#store.clear(range);
    } catch (error) {
      this.#writer.fail('a range of the data store cannot be emptied', error);
    }
  }

  async #finishInstall(
    group: GroupId,
    installed: {
      applied: AppliedState;
      timestampMax: Timestamp;
      source: InstallSource | undefined;
      keepsVersions: boolean;
    },
  ): Promise<void> {
    const { applied, timestampMax, source } = installed;
    const state = mustExist(this.#groups.get(group), 'the group was taken before');
    await this.sync();
    state.index = applied.index;
    state.installedIndex = applied.index;
    state.timestampMax = timestampMax;
    this.#history.observe(Math.max(timestampMax, source?.historyFloor ?? 0));
    this.#history.raiseFloor(source?.historyFloor ?? this.#history.timestampMax);
    if (!installed.keepsVersions) {
      // History may have been switched on meanwhile: the installed records have no copies.
      this.#history.raiseSince(timestampMax);
      this.#history.raiseFloor(timestampMax);
    }
    const batch = this.#store.batch();
    batch.put(state.key, encodeGroup(state.key, storedGroup(state, applied)));
    this.#dropMark(batch, group);
    await this.#writer.writeAsync(batch);
    await this.sync();
    this.#endReplacement(state);
  }

  /** The mark stays and the ranges are durably empty: replay from the first entry on may remove it. */
  async #abandonInstall(state: GroupState, ranges: readonly RecordRange[]): Promise<void> {
    await this.#clear(ranges);
    await this.sync();
    this.#endReplacement(state);
  }

  #endReplacement(state: GroupState): void {
    state.isBusy = false;
    this.#replacementCount--;
    this.#garbage.reset(this.#history);
  }

  #dropMark(batch: StoreBatch, group: GroupId): void {
    batch.delete(replacementKey(group));
    this.#marks.delete(group);
  }

  #applyPendingPolicy(): void {
    const policy = this.#pendingPolicy;
    if (policy === null) return;
    this.#pendingPolicy = null;
    this.setHistory(policy);
  }

  /** Resolves when no call of `collect` is in progress. Ignores its failure, which its caller handles. */
  async #collectingEnded(): Promise<void> {
    await whenSettled(this.#collecting);
  }

  #assertOpen(): void {
    assert(!this.#isClosed, 'the data store is closed');
  }
}

function addChange(batch: StoreBatch, { key, sealed }: RecordChange): void {
  assert((key[0] ?? 0xff) < NODE_PREFIX, "a change of one of the store's own keys");
  if (sealed === null) batch.delete(key);
  else batch.put(key, sealed);
}

function newGroupState(group: GroupId, stored: StoredGroup | null): GroupState {
  const { index, timestampMax, suspectUpTo, installedIndex } = stored ?? EMPTY_GROUP;
  return { key: groupKey(group), index, timestampMax, suspectUpTo, installedIndex, isBusy: false };
}

/** Copies field by field, because object spread would cost more than the encoding. */
function storedGroup(group: GroupState, { index, term, state }: AppliedState): StoredGroup {
  const { timestampMax, suspectUpTo, installedIndex } = group;
  return { index, term, timestampMax, suspectUpTo, installedIndex, state };
}

function asView(snapshot: DataSnapshot): StoreView {
  assert(snapshot instanceof StoreView, 'a snapshot of another store');
  return snapshot;
}
