/**
 * The MVCC history of records: when older versions are written, and which timestamps can be read.
 *
 * The newest version of a record is stored under its record key. A reader of an earlier timestamp needs the previous
 * versions. Keeping them costs a second put per change, so history can be switched on and off while the node runs:
 *
 * - `off`: only the newest version is written. Only timestamps at or after the last commit can be read. The disk has no
 *   older versions, except tombstones, which hide nothing (harmless).
 * - `on`: each change also writes its own copy under its timestamp; a deletion writes a tombstone. So every version is
 *   written by the log entry that created it, and replaying the log restores it. That is why the *new* version is
 *   copied and not the replaced one, which may be lost completely after a power cut. The price is that the newest
 *   version is stored twice. The records of transactions get no versions (`isVersioned`).
 * - `draining`: history was switched off, but versions still exist. As `off`, but a deletion still writes its
 *   tombstone: otherwise an older version would reappear if history is switched on again. The collector ends this mode
 *   when a pass has found nothing but tombstones, and all deletions are durable.
 *
 * `since` is at least as great as every commit timestamp that was applied before history was switched on: records up to
 * it may have no copy. A change that replaces such a record first copies it from its record key, in the same batch, and
 * later changes repeat the copy until it is durable (replaced-copies.ts). So at all times, after any power cut, the
 * record is either still under its key or among the versions. Changes of elements (pages) do not say exactly which
 * version they replace, so for them the store is always read.
 *
 * `floor` is the oldest timestamp that can be read. It never decreases, every batch that deletes a version carries it,
 * and reads below it are refused.
 *
 * The history of a single record may begin later: because a write discarded its earlier versions (`startsHistory`), or
 * because it has more versions than the limit (trims.ts). versions.ts describes how that is stored.
 *
 * Rejected: copying the replaced version (see above); writing copies of all records when history is switched on (it
 * reads and writes the whole store).
 */
import { assert } from '../../base/assert.ts';
import type { Timestamp } from '../../base/ids.ts';
import { encodeHistoryStartKey, encodeVersionKey, isKeyRecord, isVersioned } from './keys.ts';
import type { KeyValueStore, StoreBatch } from './key-value-store.ts';
import { HISTORY_KEY, type HistoryMode, sealMetadata, STORED_HISTORY, type StoredHistory } from './metadata.ts';
import { sealedTimestamp, sealTombstone, startsHistory } from './records.ts';
import { ReplacedCopies } from './replaced-copies.ts';
import type { HistoryPolicy, RecordChange } from './types.ts';
import { historyStart, putHistoryStart } from './versions.ts';

/** Receives each change that has replaced a version. */
export interface SupersededVersions {
  /** `isExact`: the replaced version has the timestamp `change.replaces`; otherwise that or an earlier one. */
  add(change: RecordChange, isExact: boolean): void;
  /** The history of the record begins with this change. */
  begins(change: RecordChange): void;
}

export class History {
  readonly #store: KeyValueStore;
  readonly #superseded: SupersededVersions;
  readonly #copies = new ReplacedCopies();
  #mode: HistoryMode;
  #since: Timestamp;
  #floor: Timestamp;
  /** Largest commit timestamp that any batch has contained. */
  #timestampMax: Timestamp;
  #policy: HistoryPolicy = { retentionMs: 0, heldFloor: 0 };
  /**
   * `#revision` counts changes of the stored history metadata, `#savedRevision` is the latest one in a
   * completed batch, and `#durableRevision` the latest one that survives a power cut. Until they are equal, every batch
   * carries the record, because a batch that relies on it might survive an earlier batch that contains it.
   */
  #revision = 0;
  #savedRevision = 0;
  #syncingRevision = 0;
  #durableRevision = 0;

  constructor(
    store: KeyValueStore,
    stored: StoredHistory & { timestampMax: Timestamp },
    superseded: SupersededVersions,
  ) {
    this.#store = store;
    this.#superseded = superseded;
    this.#mode = stored.mode;
    this.#since = stored.since;
    this.#floor = stored.floor;
    this.#timestampMax = Math.max(stored.timestampMax, stored.floor);
  }

  get mode(): HistoryMode {
    return this.#mode;
  }

  get since(): Timestamp {
    return this.#since;
  }

  get timestampMax(): Timestamp {
    return this.#timestampMax;
  }

  /** Oldest timestamp that can be read. */
  get floor(): Timestamp {
    return this.#mode === 'on' ? this.#floor : Math.max(this.#floor, this.#timestampMax);
  }

  get hasRetention(): boolean {
    return this.#policy.retentionMs > 0;
  }

  /** Limit of older versions per key; Infinity if there is none. */
  get versionsMax(): number {
    return this.#policy.versionsMax === undefined || this.#policy.versionsMax === 0
      ? Number.POSITIVE_INFINITY
      : this.#policy.versionsMax;
  }

  /** Oldest held timestamp; versions visible at or after it must not be deleted. Infinity if none is held. */
  get heldFloor(): Timestamp {
    return this.#policy.heldFloor === 0 ? Number.POSITIVE_INFINITY : this.#policy.heldFloor;
  }

  /** Returns whether the mode changed. Must not be called while versions are being collected. */
  setPolicy(policy: HistoryPolicy): boolean {
    this.#policy = policy;
    const isOn = policy.retentionMs > 0 || policy.heldFloor > 0;
    if (isOn === (this.#mode === 'on') || (!isOn && this.#mode === 'off')) return false;
    this.#floor = this.floor;
    if (isOn) this.#since = this.#timestampMax;
    this.#mode = isOn ? 'on' : 'draining';
    this.#copies.clear();
    this.#revision++;
    return true;
  }

  /** The collector found no versions left to delete. */
  endDraining(): void {
    assert(this.#mode === 'draining', 'only what is being drained can end draining');
    this.#mode = 'off';
    this.#revision++;
  }

  /** Timestamps below `floor` cannot be read from now on; the next batch stores that. */
  raiseFloor(floor: Timestamp): void {
    if (floor <= this.#floor) return;
    this.#floor = floor;
    this.#revision++;
  }

  /** Readers below `floor` have ended. Only the batches that delete versions because of that store the new floor. */
  advanceFloor(floor: Timestamp): void {
    const allowed = Math.min(floor, this.heldFloor);
    if (allowed > this.#floor) this.#floor = allowed;
  }

  /** Records up to `timestamp` were installed without copies. */
  raiseSince(timestamp: Timestamp): void {
    if (timestamp <= this.#since) return;
    this.#since = timestamp;
    this.#revision++;
  }

  /** A change or an installed record with this timestamp is being written. */
  observe(timestamp: Timestamp): void {
    if (timestamp > this.#timestampMax) this.#timestampMax = timestamp;
  }

  /** Adds to `batch` the older versions that the changes of one call of `apply` leave for historical reads. */
  addVersions(batch: StoreBatch, changes: readonly RecordChange[]): void {
    if (this.#mode === 'off') return;
    let oldest = Number.POSITIVE_INFINITY;
    for (const change of changes) {
      if (!isVersioned(change.key)) continue;
      oldest = Math.min(oldest, change.timestamp);
      if (change.sealed === null) this.#putTombstone(batch, change);
      else if (this.#mode === 'on') batch.put(encodeVersionKey(change.key, change.timestamp), change.sealed);
      if (this.#mode === 'draining') continue;
      if (change.sealed !== null && startsHistory(change.sealed)) {
        this.#begin(batch, change);
        continue;
      }
      if (change.replaces === 0) continue;
      assert(change.replaces <= change.timestamp, 'a change replaces what was committed after it');
      this.#copies.addTo(batch, change.key, this.#floor);
      if (change.isReplacedUnknown === true && isKeyRecord(change.key)) {
        this.#replaceUnknown(batch, change);
        // The flush may have left a version of this batch, which the store does not have yet.
        if (oldest <= change.replaces) this.#superseded.add(change, false);
        continue;
      }
      const isKey = isKeyRecord(change.key);
      const isSecond = isKey && change.replaces === change.timestamp;
      if (this.#mayCopy(change)) this.#keepReplaced(batch, change);
      // The second change of a key in one transaction has overwritten the version of the first one.
      if (!isSecond || change.sealed === null) this.#superseded.add(change, isKey && !isSecond);
    }
  }

  /** The stored keys that `addVersions` may read for a change. */
  keysReadFor(change: RecordChange): readonly Uint8Array[] {
    if (change.sealed !== null && startsHistory(change.sealed)) return [encodeHistoryStartKey(change.key)];
    return this.#mayCopy(change) ? [change.key] : [];
  }

  /** True if the version that the change replaces may have no copy yet, so that it must be read. */
  #mayCopy({ key, replaces, timestamp, isReplacedUnknown = false }: RecordChange): boolean {
    if (replaces === 0 || !isVersioned(key)) return false;
    return replaces <= this.#since || replaces === timestamp || isReplacedUnknown || !isKeyRecord(key);
  }

  /** True if the group that was applied last must wait for a sync. */
  get needsSync(): boolean {
    return this.#copies.isFull;
  }

  /** A sync begins that covers every batch started so far. */
  syncBegins(): void {
    this.#copies.syncBegins();
    this.#syncingRevision = this.#savedRevision;
  }

  syncEnded(): void {
    this.#copies.syncEnded();
    this.#durableRevision = this.#syncingRevision;
  }

  /** True while a power cut could still undo a change of the history metadata. */
  get isUnsaved(): boolean {
    return this.#revision !== this.#durableRevision;
  }

  /** Adds the history metadata; returns the revision to pass to `saved`. Only `BatchWriter` calls this. */
  addTo(batch: StoreBatch): number {
    batch.put(
      HISTORY_KEY,
      sealMetadata(HISTORY_KEY, STORED_HISTORY, { mode: this.#mode, since: this.#since, floor: this.#floor }),
    );
    return this.#revision;
  }

  /** The batch that carried `revision` is complete. */
  saved(revision: number): void {
    this.#savedRevision = revision;
  }

  #putTombstone(batch: StoreBatch, change: RecordChange): void {
    batch.put(encodeVersionKey(change.key, change.timestamp), sealTombstone(change.key, change.timestamp));
  }

  /** During a replay, the store may already have this mark or a later one. */
  #begin(batch: StoreBatch, change: RecordChange): void {
    if (historyStart(this.#store, change.key) >= change.timestamp) return;
    putHistoryStart(batch, change.key, change.timestamp);
    this.#superseded.begins(change);
  }

  /** Handles a version that FLUSHDB or FLUSHALL left under the key, if there is one. */
  #replaceUnknown(batch: StoreBatch, change: RecordChange): void {
    const sealed = this.#store.getSync(change.key);
    if (sealed === undefined) return;
    const replaces = sealedTimestamp(sealed);
    if (replaces >= change.timestamp) return;
    this.#keepReplaced(batch, change);
    this.#superseded.add({ ...change, replaces }, true);
  }

  /**
   * Copies the replaced record. There is none if the record is new. In a replay the record may be newer than the
   * change: then its copy exists already.
   */
  #keepReplaced(batch: StoreBatch, change: RecordChange): void {
    const sealed = this.#store.getSync(change.key);
    if (sealed === undefined) return;
    const timestamp = sealedTimestamp(sealed);
    if (timestamp > this.#since || timestamp >= change.timestamp) return;
    const versionKey = encodeVersionKey(change.key, timestamp);
    batch.put(versionKey, sealed);
    this.#copies.remember(change.key, { versionKey, sealed, supersededAt: change.timestamp });
  }
}
