/**
 * The data store of a node: one ordered key-value store with the applied state of all its groups. It connects the
 * parts that apply entries (stored-groups.ts), replace ranges (install.ts), keep and collect older versions
 * (history.ts, garbage.ts), and maintain indexes (indexes/). On the hot path: `get` once per key that is not resident.
 *
 * Any failure here ends the process, because the outcome of a failed write is unknown.
 */
import { assert } from '../../base/assert.ts';
import { Pacer } from '../../base/pacer.ts';
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, Timestamp } from '../../base/ids.ts';
import { whenSettled } from '../../base/when-settled.ts';
import { BatchWriter } from './batch-writer.ts';
import { ChangeIndex } from './change-index.ts';
import { syncWriteAhead } from './checkpoint.ts';
import { Garbage } from './collector/garbage.ts';
import { History } from './history.ts';
import { saveCoverage } from './indexes/coverage.ts';
import { INDEXES_FORMAT } from './indexes/format.ts';
import { NodeIndexes } from './indexes/node-indexes.ts';
import { Replacements } from './install.ts';
import { JointBatch } from './joint-batch.ts';
import type { KeyValueStore } from './key-value-store.ts';
import { IDENTITY_KEY, INDEX_COVERAGE_KEY, sealMetadata, STORED_IDENTITY } from './metadata.ts';
import type { DataStoreOptions } from './options.ts';
import { checkPointReads } from './point-reads.ts';
import { Prefetcher } from './prefetcher.ts';
import { openRecord } from './records.ts';
import { type RecoveredStore, recoverStore, storedFormat } from './recovery.ts';
import { scrubRange } from './scrub.ts';
import { RangeIterator, StoreView } from './snapshot.ts';
import { StoredGroups } from './stored-groups.ts';
import type {
  AppliedState,
  BatchChanges,
  DataSnapshot,
  DataStore,
  HistoryPolicy,
  IterateOptions,
  LongChanges,
  OpenedRecord,
  RecordChange,
  RecordIterator,
  RecordRange,
  RecoveredState,
  ScrubbedRange,
  ScrubLimits,
  SnapshotInstall,
} from './types.ts';
import { timestampFromMs } from '../../base/hlc.ts';

/**
 * Checks the owner of the directory, cleans up after a crash, and stores the machine's boot id. Ends the process with
 * `wrongDirectory` if the directory belongs to another node, another cluster or a newer format, with `dataDamaged` if
 * the store's own records are damaged, and with `dataWrite` if a write or sync fails.
 */
export async function openDataStore(options: DataStoreOptions): Promise<DataStore> {
  try {
    const recovered = await recoverStore(options);
    const data = new KeyValueDataStore(options, recovered);
    if ((storedFormat(options.store) ?? 0) >= INDEXES_FORMAT) {
      await data.indexes.open();
      await data.indexes.completeIfEmpty();
    }
    return data;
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

class KeyValueDataStore implements DataStore {
  readonly recovered: Map<GroupId, RecoveredState>;
  readonly isSameBoot: boolean;
  readonly indexes: NodeIndexes;
  readonly changeIndex: ChangeIndex;
  readonly prefetcher: Prefetcher;
  readonly #options: DataStoreOptions;
  readonly #store: KeyValueStore;
  readonly #garbage: Garbage;
  readonly #history: History;
  readonly #writer: BatchWriter;
  readonly #joint: JointBatch;
  readonly #groups: StoredGroups;
  readonly #replacements: Replacements;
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
    this.prefetcher = new Prefetcher(options.store);
    this.recovered = new Map(recovered.groups);
    this.isSameBoot = recovered.isSameBoot;
    this.#garbage = new Garbage(options.store, options.garbageLimits);
    this.#history = new History(options.store, recovered.history, this.#garbage);
    this.#writer = new BatchWriter(this.#history, options.process);
    this.#joint = new JointBatch(options.store, this.#writer);
    const { store, log } = options;
    const indexes = new NodeIndexes(options.indexes, {
      store,
      log,
      writer: this.#writer,
      prefetcher: this.prefetcher,
      cpuPace: options.eventLoop && new Pacer(options.eventLoop, 'always'),
      sync: () => this.#syncUnlessClosed(),
      isExact: () => !this.#groups.isReplaying,
    });
    this.indexes = indexes;
    const changeIndex = new ChangeIndex(store, this.#history, this.#writer);
    changeIndex.marked(storedFormat(store) ?? 0);
    this.changeIndex = changeIndex;
    const parts = { store, indexes, changeIndex, history: this.#history, writer: this.#writer, joint: this.#joint };
    this.#groups = new StoredGroups({ ...parts, sync: () => this.#syncUnlessClosed() }, recovered, options);
    this.#replacements = new Replacements({
      ...parts,
      groups: this.#groups,
      garbage: this.#garbage,
      sync: () => this.sync(),
      collectingEnded: () => this.#collectingEnded(),
    });
    this.#garbage.reset(this.#history);
    if (options.history !== null) this.setHistory(options.history ?? { retentionMs: 0, heldFloor: 0 });
  }

  get(key: Uint8Array): OpenedRecord | undefined {
    this.#assertOpen();
    const sealed = this.#store.getSync(key);
    return sealed === undefined ? undefined : openRecord(key, sealed);
  }

  prefetchReplaced(changes: { all(): readonly RecordChange[] }): Promise<unknown> | null {
    const { prefetcher } = this;
    if (!prefetcher.isActive || !this.keepsHistory) return null;
    return prefetcher.fetch(changes.all().flatMap((change) => this.#history.keysReadFor(change)));
  }

  get writeRateMax(): number {
    return this.#store.writeRateMax;
  }

  apply(group: GroupId, changes: BatchChanges, applied: AppliedState, done: () => void): void {
    this.#groups.apply(group, changes, applied, done);
  }

  applyLong(group: GroupId, changes: LongChanges, applied: () => AppliedState, done: () => void): void {
    this.#groups.applyLong(group, changes, applied, done);
  }

  async reindex(changes: readonly RecordChange[]): Promise<void> {
    this.indexes.prepare(changes)?.();
    await this.#writer.settled();
  }

  iterate({ start, end }: RecordRange, { keysOnly = false, isReverse = false }: IterateOptions = {}): RecordIterator {
    this.#assertOpen();
    return new RangeIterator(this.#store.iterator({ start, end, keysOnly, isReverse }));
  }

  snapshot(concurrency = 1): DataSnapshot {
    this.#assertOpen();
    return new StoreView(this.#store, this.#history.floor, concurrency);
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

  beginInstall(group: GroupId, ranges: readonly RecordRange[], floor: Timestamp): Promise<SnapshotInstall> {
    return this.#replacements.beginInstall(group, ranges, floor);
  }

  async removeGroup(group: GroupId, ranges: readonly RecordRange[]): Promise<void> {
    await this.#replacements.remove(group, ranges);
    this.recovered.delete(group);
  }

  sizeOf(range: RecordRange): Promise<number> {
    return this.#isClosed ? Promise.resolve(0) : this.#store.approximateSize(range);
  }

  async countBytes(range: RecordRange, bytesMax: number): Promise<number> {
    return this.#isClosed ? 0 : ((await this.#store.countBytes?.(range, bytesMax)) ?? 0);
  }

  scrubRange(snapshot: DataSnapshot, range: RecordRange, limits: ScrubLimits): Promise<ScrubbedRange> {
    return scrubRange(snapshot, range, limits);
  }

  checkPointReads(range: RecordRange, limits: ScrubLimits): Promise<void> {
    return checkPointReads(this.#store, this.iterate(range), limits);
  }

  isExact(group: GroupId): boolean {
    return this.#groups.isExact(group);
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

  get hasRetention(): boolean {
    return this.#history.hasRetention;
  }

  get keepsHistory(): boolean {
    return this.#history.mode === 'on';
  }

  beginHistory(wallMs: number): void {
    this.#history.raiseFloor(timestampFromMs(wallMs) - 1);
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
    if (!this.#isClosed) this.changeIndex.marked(format);
    if (format >= INDEXES_FORMAT && !this.#isClosed) await this.indexes.open();
  }

  async historySettled(): Promise<void> {
    while (this.#pendingPolicy !== null) await this.#collectingEnded();
  }

  async collect(floor: Timestamp, stepsMax: number): Promise<boolean> {
    this.#assertOpen();
    assert(this.#collecting === null, 'versions are being collected already');
    if (this.#replacements.isInProgress || this.#groups.isReplaying) return true;
    if (this.#history.mode === 'on') this.#history.advanceFloor(floor);
    const collecting = this.#collect(stepsMax);
    this.#collecting = collecting;
    try {
      return await collecting;
    } finally {
      this.#collecting = null;
      this.#applyPendingPolicy();
      this.#saveSoon();
    }
  }

  /** The change index comes first, because nothing is collected once the last version is gone. */
  async #collect(stepsMax: number): Promise<boolean> {
    const stepsLeft = stepsMax - (await this.changeIndex.trim(stepsMax));
    if (stepsLeft <= 0 || this.#pendingPolicy !== null) return false;
    const sync = (): Promise<void> => this.#syncUnlessClosed();
    return this.#garbage.collect(this.#history, this.#writer, { stepsMax: stepsLeft, sync });
  }

  async close(): Promise<void> {
    this.#assertOpen();
    this.#isClosed = true;
    this.#groups.close();
    await this.indexes.close();
    await this.#collectingEnded();
    await this.#saving;
    this.#joint.send();
    await this.#writer.settled();
    // A queued sync also writes, and ends after the one in progress.
    await (this.#nextSync ?? this.#lastSync);
    await this.indexes.settled();
    await this.#store.close();
  }

  async #syncNow(): Promise<void> {
    this.#joint.send();
    // Before the wait: batches that are started during it may be written after the sync.
    this.#history.syncBegins();
    await this.#writer.settled();
    const deletionCount = this.#garbage.deletionCount;
    // An index receives the entries of a batch when that is written.
    const { coverage } = this.#groups;
    await this.indexes.save();
    await this.prefetcher.fetch([INDEX_COVERAGE_KEY]);
    if (this.indexes.isOpen) saveCoverage(this.#store, this.#writer, coverage);
    await this.#writer.settled();
    try {
      await syncWriteAhead(this.#options.disk, this.#options.directory);
    } catch (error) {
      this.#writer.fail('a sync of the data store failed', error);
    }
    this.#garbage.madeDurable(deletionCount);
    this.#history.syncEnded();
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
