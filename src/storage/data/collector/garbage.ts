/**
 * MVCC garbage collection: deletes versions that no reader can see any more.
 *
 * A reader at or above the floor can see a version unless its successor is itself at or below the floor. The collector
 * works through these sources in order, each limited by the caller's number of steps:
 *
 * 1. Tombstones that are due (below).
 * 2. The queue: a change that replaces a version adds that version to the queue; it is deleted once the floor has
 *    passed the change. The queue is bounded. Versions that do not fit, and those forgotten in a restart, are left to
 *    the sweeps.
 * 3. Trims (trims.ts): keys that have more versions than the limit, and keys with a write that discarded their earlier
 *    versions.
 * 4. Sweeps over single collections and long strings whose versions did not fit into the queue (range-sweeps.ts).
 * 5. The sweep over the whole store (sweep.ts), which runs only while the lists in memory may be incomplete, and
 *    only as often as the changes pay for.
 *
 * A tombstone hides the versions under it. If it were deleted while the deletion of one of those is not durable, a
 * power cut could restore that version, and a reader would see a deleted record. So a tombstone is collected in a
 * second stage: it must be at or below the floor, every earlier deletion of a version must be durable, and the same
 * batch deletes all versions that are still under it. If these are too many for one batch, the tombstone waits for
 * another sync. Every other order of deletions is harmless, because a restored version lies under a newer one. Under
 * steady writes there is always a recent deletion, so the collector needs a sync of its own when many tombstones wait.
 *
 * The versions under a tombstone, or under a changed element or page, are found by a read. The reads of a chunk run
 * concurrently: each takes at least one iteration of the event loop, in which clients replace many versions.
 *
 * Each batch that deletes versions carries the floor, so no power cut can keep the deletions and lose the floor.
 *
 * Invariant (tested against a naive model): a read at or above the floor gives the same answer before and after any
 * step, and after any crash and replay.
 */
import { copyBytes } from '../../../base/bytes.ts';
import type { Timestamp } from '../../../base/ids.ts';
import { allWhenSettled } from '../../../base/when-settled.ts';
import type { BatchWriter } from '../batch-writer.ts';
import type { History, SupersededVersions } from '../history.ts';
import { afterRecord, encodeVersionKey, keyAbove } from '../keys.ts';
import { isEndOfRange, type KeyValueStore, readEntries, type StoreBatch } from '../key-value-store.ts';
import { RangeSweeps } from './range-sweeps.ts';
import { openVersion } from '../records.ts';
import { type StepBudget, Sweep, type SweepFindings } from './sweep.ts';
import { type TrimLimits, TRIM_LIMITS, Trims } from './trims.ts';
import type { RecordChange } from '../types.ts';

/** Limit of replaced versions in memory: about 10 MiB with keys of 50 bytes. */
const SUPERSEDED_COUNT_MAX = 65_536;
/** Limit of tombstones in memory until the next sync. */
const TOMBSTONE_COUNT_MAX = 16_384;
/** Limit for the bytes of keys in either list. */
const KEY_BYTES_MAX = 8 * 1024 * 1024;
/** Each superseded version pays for this many steps of a sweep. */
const SWEEP_STEPS_PER_CHANGE = 16;
/** A sweep of this many steps is too short to be worth delaying. */
const FREE_SWEEP_STEPS = 1_000;
/** Limit of deletions in one batch. */
const CHUNK_COUNT_MAX = 256;
/** Concurrent reads of a chunk. Each costs about 0.1 ms of CPU time, during which requests and the log's writes wait. */
const CHUNK_READS_MAX = 48;
/** Versions under one tombstone that are read and deleted at a time. */
const UNDER_COUNT_MAX = 32;

export interface GarbageLimits extends Partial<TrimLimits> {
  readonly supersededCountMax: number;
  readonly tombstoneCountMax: number;
}

export interface CollectOptions {
  readonly stepsMax: number;
  /** Makes all completed batches durable, and calls `madeDurable`. */
  readonly sync: () => Promise<void>;
}

interface Superseded {
  readonly key: Uint8Array;
  readonly version: Timestamp;
  readonly supersededAt: Timestamp;
  readonly isDeletion: boolean;
  /** False: the version has the timestamp `version` or an older one, and must be searched for. */
  readonly isExact: boolean;
}

interface Tombstone {
  readonly key: Uint8Array;
  readonly timestamp: Timestamp;
}

/** Stored keys of the versions of a record that are older than some timestamp. */
interface OlderVersions {
  readonly keys: readonly Uint8Array[];
  /** False: there may be more versions than a single read returns. */
  readonly isAll: boolean;
}

export class Garbage implements SupersededVersions {
  readonly #store: KeyValueStore;
  readonly #limits: GarbageLimits;
  /** In the order of application; `#supersededHead` is the position of the first one that is still to be collected. */
  #superseded: Superseded[] = [];
  #supersededHead = 0;
  /** Bytes of the keys that are still to be collected. */
  #supersededBytes = 0;
  #tombstones: Tombstone[] = [];
  #tombstoneBytes = 0;
  /** Garbage with timestamps between these bounds may be missing from the lists in memory; 0 and 0: none is missing. */
  #forgottenFrom: Timestamp = 0;
  #forgottenUpTo: Timestamp = 0;
  /** The sweep in progress, and the upper bound of the missing garbage that it looks for. */
  #sweep: Sweep | null = null;
  /** The steps left in the last call of `collect`. */
  #budget: StepBudget = { left: 0 };
  #sweepUpTo: Timestamp = 0;
  #isFirstDrainingPassDue = true;
  /** The steps of the last sweep, and the versions that were superseded since it began. */
  #lastSweep = { steps: 0, changes: 0 };
  readonly #trims: Trims;
  readonly #ranges: RangeSweeps;
  /**
   * Number of batches that deleted versions, and the number of those that are durable. They start unequal, because
   * batches from before the start may not be durable.
   */
  #deletionCount = 1;
  #durableDeletionCount = 0;

  constructor(
    store: KeyValueStore,
    limits: GarbageLimits = { supersededCountMax: SUPERSEDED_COUNT_MAX, tombstoneCountMax: TOMBSTONE_COUNT_MAX },
  ) {
    this.#store = store;
    this.#limits = limits;
    this.#trims = new Trims(store, { ...TRIM_LIMITS, ...limits }, (start) => this.#forget(start, start));
    this.#ranges = new RangeSweeps(store);
  }

  /** Limit of older versions per key; Infinity if there is none. */
  setVersionsMax(versionsMax: number): void {
    this.#trims.setVersionsMax(versionsMax);
  }

  /** Called by the history when a change replaces a version; copies the data that it keeps. */
  add(change: RecordChange, isExact: boolean): void {
    this.#trims.superseded(change.key, change.sealed === null);
    this.#lastSweep.changes++;
    const count = this.#superseded.length - this.#supersededHead;
    if (count >= this.#limits.supersededCountMax || this.#supersededBytes > KEY_BYTES_MAX) {
      this.#leaveToSweep(change.key, change.timestamp);
      return;
    }
    this.#supersededBytes += change.key.length;
    this.#superseded.push({
      // A copy with memory of its own: Node.js would keep a whole shared block alive as long as a short key in it.
      key: copyBytes(change.key),
      version: change.replaces,
      supersededAt: change.timestamp,
      isDeletion: change.sealed === null,
      isExact,
    });
  }

  begins(change: RecordChange): void {
    this.#trims.begins(copyBytes(change.key), change.timestamp);
  }

  /**
   * The store was opened, ranges were replaced, or the mode of the history changed: the lists in memory may be wrong.
   */
  reset(history: History): void {
    this.#superseded = [];
    this.#supersededHead = 0;
    this.#supersededBytes = 0;
    this.#tombstones = [];
    this.#tombstoneBytes = 0;
    this.#trims.clear();
    this.#ranges.clear();
    this.#sweep = null;
    this.#forgottenFrom = 0;
    this.#forgottenUpTo = history.mode === 'off' ? 0 : Math.max(history.timestampMax, 1);
    this.#isFirstDrainingPassDue = true;
  }

  /**
   * Number of completed batches with deletions. Read it before a sync begins, and pass it to `madeDurable` afterwards.
   */
  get deletionCount(): number {
    return this.#deletionCount;
  }

  madeDurable(deletionCount: number): void {
    this.#durableDeletionCount = Math.max(this.#durableDeletionCount, deletionCount);
  }

  /** True if the list of tombstones is filling up, and they cannot be collected before a sync. */
  #needsSync(): boolean {
    const isHalfFull =
      2 * this.#tombstones.length >= this.#limits.tombstoneCountMax || 2 * this.#tombstoneBytes >= KEY_BYTES_MAX;
    return isHalfFull && !this.#isClean();
  }

  /** One call at a time; see DataStore.collect. */
  async collect(history: History, writer: BatchWriter, { stepsMax, sync }: CollectOptions): Promise<boolean> {
    const budget: StepBudget = { left: stepsMax };
    this.#budget = budget;
    if (this.#needsSync()) await sync();
    await this.#collectTombstones(writer, budget);
    if (history.mode === 'on') {
      await this.#collectSuperseded(history.floor, writer, budget);
      await this.#trims.collect(history, budget, (batch) => this.#writeDeletions(writer, batch));
      await this.#ranges.collect(history, budget, {
        found: (findings) => this.#take(findings),
        writeDeletions: (batch) => this.#writeDeletions(writer, batch),
        forget: (from, upTo) => this.#forget(from, upTo),
      });
    }
    const last = history.mode === 'off' ? null : await this.#continueSweep(history, writer, budget);
    if (history.mode === 'draining' && last?.isConclusive === true) {
      // The pass cannot see versions whose deletion is not yet durable.
      if (!this.#isClean()) await sync();
      if (this.#isClean()) history.endDraining();
    }
    return budget.left > 0;
  }

  /**
   * Ends the call of `collect` that is in progress after its current step, as if it had used up its steps. Called when
   * another operation waits for it.
   */
  prioritize(): void {
    this.#budget.left = 0;
  }

  #isClean(): boolean {
    return this.#durableDeletionCount === this.#deletionCount;
  }

  #leaveToSweep(key: Uint8Array, garbageAt: Timestamp): void {
    if (!this.#ranges.add(key, garbageAt)) this.#forget(garbageAt, garbageAt);
  }

  #forget(from: Timestamp, upTo: Timestamp): void {
    this.#forgottenFrom = this.#forgottenUpTo === 0 ? from : Math.min(this.#forgottenFrom, from);
    this.#forgottenUpTo = Math.max(this.#forgottenUpTo, upTo);
  }

  async #collectTombstones(writer: BatchWriter, budget: StepBudget): Promise<void> {
    if (!this.#isClean()) return;
    while (this.#tombstones.length > 0 && budget.left > 0) {
      const chunk = this.#tombstones.splice(0, Math.min(CHUNK_READS_MAX, budget.left));
      this.#tombstoneBytes -= keyBytes(chunk);
      const found = await allWhenSettled(chunk.map((tombstone) => this.#readUnderTombstone(tombstone)));
      const batch = this.#store.batch();
      let versionCount = 0;
      for (const [i, tombstone] of chunk.entries()) {
        if (budget.left <= 0) {
          const rest = chunk.slice(i);
          this.#tombstones.unshift(...rest);
          this.#tombstoneBytes += keyBytes(rest);
          break;
        }
        budget.left--;
        const older = found[i];
        if (older === undefined) continue;
        versionCount += deleteOlder(batch, older, budget);
        // If no version is left, the tombstone is deleted in the same batch: both deletions are lost, or neither.
        if (older.isAll) batch.delete(encodeVersionKey(tombstone.key, tombstone.timestamp));
        else this.#addToTombstones(tombstone);
      }
      await writer.writeWithHistory(batch);
      if (versionCount > 0) this.#deletionCount++;
      // A later chunk may have a tombstone of the same record, which must wait for the next sync too.
      if (found.some((older) => older?.isAll === false)) return;
    }
  }

  /** Undefined if the tombstone is gone. */
  async #readUnderTombstone({ key, timestamp }: Tombstone): Promise<OlderVersions | undefined> {
    const versionKey = encodeVersionKey(key, timestamp);
    if (this.#store.hasSlowReads) await this.#store.prefetch([versionKey]);
    const sealed = this.#store.getSync(versionKey);
    if (sealed === undefined || openVersion(key, sealed) !== undefined) return undefined;
    return this.#readOlder(key, timestamp);
  }

  /** The versions older than `timestamp`, as many as fit in one step. */
  async #readOlder(key: Uint8Array, timestamp: Timestamp): Promise<OlderVersions> {
    const start = keyAbove(encodeVersionKey(key, timestamp));
    const entries = await readEntries(this.#store, { start, end: afterRecord(key), keysOnly: true }, UNDER_COUNT_MAX);
    return { keys: entries.map(([stored]) => stored), isAll: isEndOfRange(entries, UNDER_COUNT_MAX) };
  }

  async #collectSuperseded(floor: Timestamp, writer: BatchWriter, budget: StepBudget): Promise<void> {
    while (budget.left > 0) {
      const chunk = this.#dueSuperseded(floor, budget);
      if (chunk.length === 0) return;
      const found = await allWhenSettled(chunk.map((one) => this.#readSuperseded(one))).catch((error: unknown) => {
        // A damaged record must not stay at the head of the queue, which all replicas share.
        this.#supersededHead += chunk.length;
        this.#supersededBytes -= keyBytes(chunk);
        for (const { supersededAt } of chunk) this.#forget(supersededAt, supersededAt);
        throw error;
      });
      const batch = this.#store.batch();
      for (const [i, next] of chunk.entries()) {
        if (i > 0 && budget.left <= 0) break;
        this.#supersededHead++;
        this.#supersededBytes -= next.key.length;
        budget.left--;
        const older = found[i];
        if (older === undefined) batch.delete(encodeVersionKey(next.key, next.version));
        else {
          deleteOlder(batch, older, budget);
          if (!older.isAll) this.#leaveToSweep(next.key, next.supersededAt);
        }
        if (next.isDeletion) this.#addToTombstones({ key: next.key, timestamp: next.supersededAt });
      }
      this.#trimSuperseded();
      await this.#writeDeletions(writer, batch);
    }
  }

  /** The versions at the head of the queue that the floor has passed. They stay in the queue. */
  #dueSuperseded(floor: Timestamp, budget: StepBudget): readonly Superseded[] {
    const chunk: Superseded[] = [];
    for (let steps = 0, reads = 0; chunk.length < CHUNK_COUNT_MAX && reads < CHUNK_READS_MAX && steps < budget.left;) {
      const next = this.#superseded[this.#supersededHead + chunk.length];
      if (next === undefined || next.supersededAt > floor) break;
      chunk.push(next);
      // A read usually finds one version, which costs a step of its own.
      steps += next.isExact ? 1 : 2;
      if (!next.isExact) reads++;
    }
    return chunk;
  }

  /** Undefined if the version is known without a read. */
  async #readSuperseded({ key, supersededAt, isExact }: Superseded): Promise<OlderVersions | undefined> {
    return isExact ? undefined : this.#readOlder(key, supersededAt);
  }

  #trimSuperseded(): void {
    if (this.#supersededHead < CHUNK_COUNT_MAX || this.#supersededHead * 2 < this.#superseded.length) return;
    this.#superseded = this.#superseded.slice(this.#supersededHead);
    this.#supersededHead = 0;
  }

  #addToTombstones(tombstone: Tombstone): void {
    if (this.#tombstones.length >= this.#limits.tombstoneCountMax || this.#tombstoneBytes > KEY_BYTES_MAX) {
      this.#leaveToSweep(tombstone.key, tombstone.timestamp);
      return;
    }
    this.#tombstones.push(tombstone);
    this.#tombstoneBytes += tombstone.key.length;
  }

  /** Resolves with the findings of the last chunk if the pass has ended. */
  async #continueSweep(history: History, writer: BatchWriter, budget: StepBudget): Promise<SweepFindings | null> {
    if (budget.left <= 0) return null;
    if (this.#sweep === null) {
      if (!this.#isPassDue(history)) return null;
      // While draining, a batch from before the switch may still be adding a version.
      if (history.mode === 'draining') await writer.settled();
      this.#sweep = new Sweep(this.#store);
      this.#trims.sweepBegins();
      this.#lastSweep = { steps: 0, changes: 0 };
      this.#sweepUpTo = this.#forgottenUpTo;
      this.#forgottenFrom = 0;
      this.#forgottenUpTo = 0;
    }
    const sweep = this.#sweep;
    while (budget.left > 0) {
      const batch = this.#store.batch();
      const before = budget.left;
      const found = await sweep.next(history, batch, budget);
      this.#lastSweep.steps += before - budget.left;
      this.#take(found);
      if (found.deletedCount > 0) await this.#writeDeletions(writer, batch);
      if (found.isEnd) {
        this.#endPass(history, found);
        return found;
      }
    }
    return null;
  }

  #take(found: SweepFindings): void {
    for (const tombstone of found.tombstones) this.#addToTombstones(tombstone);
    this.#trims.areMarked(found.marked);
  }

  /**
   * The floor advances all the time, so one sweep would follow the other. The next waits until enough changes have paid
   * for the last, or until all forgotten versions are garbage, which makes it the final one.
   */
  #isPassDue(history: History): boolean {
    if (history.mode === 'draining') return this.#isFirstDrainingPassDue || this.#isClean();
    const { steps, changes } = this.#lastSweep;
    if (this.#trims.isSweepDue(steps)) return true;
    if (this.#forgottenUpTo === 0 || history.floor < this.#forgottenFrom) return false;
    return history.floor >= this.#forgottenUpTo || steps <= FREE_SWEEP_STEPS + SWEEP_STEPS_PER_CHANGE * changes;
  }

  #endPass(history: History, found: SweepFindings): void {
    this.#sweep = null;
    if (history.mode === 'draining') this.#isFirstDrainingPassDue = false;
    else if (found.nextGarbageAt <= this.#sweepUpTo) this.#forget(found.nextGarbageAt, this.#sweepUpTo);
  }

  async #writeDeletions(writer: BatchWriter, batch: StoreBatch): Promise<void> {
    await writer.writeWithHistory(batch);
    this.#deletionCount++;
  }
}

/** Returns the number of versions. */
function deleteOlder(batch: StoreBatch, { keys }: OlderVersions, budget: StepBudget): number {
  for (const key of keys) batch.delete(key);
  budget.left -= keys.length;
  return keys.length;
}

function keyBytes(records: readonly { readonly key: Uint8Array }[]): number {
  return records.reduce((bytes, { key }) => bytes + key.length, 0);
}
