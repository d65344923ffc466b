/**
 * Deletes records that no request reaches: those that a FLUSH has killed, and elements of deleted collections. Until the
 * node has an expiry index, it also finds keys and elements that have expired outside of memory.
 *
 * A flush is O(1): it moves the time at or before which the records of a namespace are dead. They are invisible to
 * clients at once; the sweep frees their disk space. The leader walks through the partition slowly, a few hundred
 * records a step, and deletes through the log like any other change, so replicas stay equal.
 *
 * The elements of a collection that was deleted under this leader come first. Several such collections are worked on at
 * once, so the sweep speeds up when clients replace collections faster than sequential steps would delete them. The
 * walk of the next leader finds the rest.
 *
 * A walk reads the whole partition, so steady traffic must not cause one. After a walk that has left nothing to delete,
 * the next one waits for a flush, or for a deleted collection that did not fit into the list or was being renamed.
 * Without an expiry index, walks also go on while something expires, and after any change.
 */
import type { LogIndex, Slot } from '../../base/ids.ts';
import { allWhenSettled } from '../../base/when-settled.ts';
import { elementRange, isElement, rangeOfKeyRecord } from '../../storage/data/keys.ts';
import { readPage } from '../../storage/data/mvcc-iterator.ts';
import type { DataStore, RecordRange } from '../../storage/data/types.ts';
import { type ScannedRecord, scannedRecord } from '../records/scanned-record.ts';
import type { LeaderHost } from './leader-host.ts';
import type { SweptKeys } from './swept-keys.ts';

/** Records read in one step, and the limits for reading them among older versions. */
const RECORDS_PER_STEP = 500;
const ENTRIES_PER_STEP = 20_000;
const BYTES_PER_STEP = 2 * 1024 * 1024;
/** Pause between two steps of a walk, in ms. After a step that found many dead records there is none. */
const STEP_PAUSE_MS = 250;
/**
 * A new leader walks only in case its predecessor has left dead records. After this many steps in a row without any, it
 * takes longer pauses (bench: compat/bench/growth).
 */
const FRUITLESS = { steps: 40, pauseMs: 2_000 };
/** Pause between two walks, in ms. */
const WALK_PAUSE_MS = 60_000;
/**
 * First steps are staggered, because startup has more urgent work: this many groups begin together, and all begin
 * within FIRST_STEP_PAUSES_MAX pauses.
 */
const FIRST_STEPS_TOGETHER = 32;
const FIRST_STEP_PAUSES_MAX = 32;
/** Share of a step's records that must be dead for the next step to follow at once. */
const DENSE = 0.25;
/** Deleted collections that are remembered; the walk finds the others. */
export const DEAD_MAX = 10_000;
/** Deleted collections that one step works on if they are small, and how many of them it reads at once. */
const DEAD_PER_STEP = 256;
const DEAD_AT_ONCE = 16;

interface DeadCollection {
  readonly id: string;
  readonly slot: Slot;
  /** Where its next read begins; null before the first. */
  next: Uint8Array | null;
  readonly index: LogIndex;
}

export class Sweeper {
  readonly #data: DataStore;
  readonly #range: RecordRange;
  readonly #keys: SweptKeys;
  #position: Uint8Array;
  /** Monotonic ms of the next step of a walk, and of the next step on deleted collections. */
  #walkAtMs: number;
  #reclaimAtMs = Number.POSITIVE_INFINITY;
  #isRunning = false;
  #hasMissedFlush = false;
  #fruitlessSteps = 0;
  /** By id, in the order in which they were deleted. */
  readonly #dead = new Map<string, DeadCollection>();

  /**
   * The applied index at the beginning of the present or last walk; null once that has found a record that must be
   * visited again.
   */
  #lastingAt: LogIndex | null = null;
  /** The entry of the last change that has left dead records to a walk, which may miss them until LevelDB holds it. */
  #killedAt: LogIndex = 0;
  /** False during a walk, and before the first. */
  #hasWalked = false;
  /** The present or last walk has passed over what expires, and left it to the index. */
  #hasSkippedExpiry = false;

  constructor({ data, range, group, clock }: Pick<LeaderHost, 'data' | 'range' | 'group' | 'clock'>, keys: SweptKeys) {
    this.#data = data;
    this.#range = range;
    this.#keys = keys;
    this.#position = range.start;
    const pauses = 1 + (Math.floor(group / FIRST_STEPS_TOGETHER) % FIRST_STEP_PAUSES_MAX);
    this.#walkAtMs = clock.monotonicMs() + pauses * STEP_PAUSE_MS;
  }

  /** Monotonic ms of the next step; Infinity during a step, whose end asks for the next. */
  get nextMs(): number {
    return this.#isRunning ? Number.POSITIVE_INFINITY : Math.min(this.#walkAtMs, this.#reclaimAtMs);
  }

  /** A namespace was flushed: a walk begins soon, and another one if the present walk has passed some records. */
  prioritize(nowMs: number): void {
    this.#hasMissedFlush = this.#isRunning || this.#position !== this.#range.start;
    this.#walkSoon(nowMs);
  }

  #walkSoon(nowMs: number): void {
    this.#lastingAt = null;
    this.#killedAt = this.#keys.lastChangeIndex;
    this.#walkAtMs = Math.min(this.#walkAtMs, nowMs + STEP_PAUSE_MS);
    this.#keys.wakeAt(this.nextMs);
  }

  /** A collection was deleted, by the entry at `index`. */
  reclaim(
    { slot, id, index }: { readonly slot: Slot; readonly id: string; readonly index: LogIndex },
    nowMs: number,
  ): void {
    this.#dead.delete(id);
    if (this.#dead.size < DEAD_MAX) this.#dead.set(id, { id, slot, next: null, index });
    else this.#walkSoon(nowMs);
    this.#reclaimAtMs = Math.min(this.#reclaimAtMs, nowMs + STEP_PAUSE_MS);
    this.#keys.wakeAt(this.nextMs);
  }

  /** Starts a step if it is time. */
  tick(nowMs: number): void {
    if (nowMs < this.nextMs || this.#keys.isBusy) return;
    // The two kinds of step take turns, because only the walk finds the collections that are not remembered.
    const walk = this.#walkAtMs < this.#reclaimAtMs ? this.#walkDue(nowMs) : null;
    const step = walk ?? this.#reclaimDue(nowMs) ?? this.#walkDue(nowMs);
    if (step === null) return;
    this.#isRunning = true;
    step.then(() => {
      this.#isRunning = false;
      this.#keys.wakeAt(this.nextMs);
    }, this.#keys.readFailed);
  }

  #reclaimDue(nowMs: number): Promise<void> | null {
    if (nowMs < this.#reclaimAtMs) return null;
    const { appliedIndex, lastChangeIndex } = this.#keys;
    const due: DeadCollection[] = [];
    for (const dead of this.#dead.values()) {
      // If the deletion was undone, its entry may never be written.
      if (due.length === DEAD_PER_STEP || Math.min(dead.index, lastChangeIndex) > appliedIndex) break;
      due.push(dead);
    }
    if (due.length > 0) return this.#reclaim(due, nowMs);
    this.#reclaimAtMs = this.#dead.size === 0 ? Number.POSITIVE_INFINITY : nowMs + STEP_PAUSE_MS;
    return null;
  }

  /** Deletes a page of each collection, and stops once it has read the records of DEAD_AT_ONCE full pages. */
  async #reclaim(due: DeadCollection[], nowMs: number): Promise<void> {
    this.#reclaimAtMs = nowMs;
    let leftCount = DEAD_AT_ONCE * RECORDS_PER_STEP;
    while (due.length > 0 && leftCount > 0 && !this.#keys.isOver && !this.#keys.isBusy) {
      const counts = await allWhenSettled(due.splice(0, DEAD_AT_ONCE).map((dead) => this.#deleteSome(dead, nowMs)));
      for (const count of counts) leftCount -= count;
    }
  }

  #walkDue(nowMs: number): Promise<void> | null {
    if (nowMs < this.#walkAtMs) return null;
    if (!this.#isClean()) return this.#walk(nowMs);
    this.#walkAtMs = nowMs + WALK_PAUSE_MS;
    return null;
  }

  /** True if another walk would find nothing. */
  #isClean(): boolean {
    if (!this.#hasWalked || this.#lastingAt === null || this.#lastingAt < this.#killedAt) return false;
    const { findsExpired, appliedIndex } = this.#keys;
    return !findsExpired || (!this.#hasSkippedExpiry && this.#lastingAt === appliedIndex);
  }

  /** Returns the number of records that it has read. */
  async #deleteSome(dead: DeadCollection, nowMs: number): Promise<number> {
    const { start, end } = elementRange(dead.slot, dead.id);
    const { records, next } = await this.#read({ start: dead.next ?? start, end }, true);
    // A newer entry for the collection waits until LevelDB has all of its elements.
    if (this.#keys.isOver || this.#keys.isBusy || this.#dead.get(dead.id) !== dead) return records.length;
    const swept = records.length === 0 ? null : this.#keys.sweep(records);
    if (swept?.areLasting === false) this.#walkSoon(nowMs);
    // If the sweep deletes nothing, the collection still exists, because its deletion was undone.
    if (swept?.count !== 0 && next !== undefined) dead.next = next;
    else this.#dead.delete(dead.id);
    return records.length;
  }

  async #walk(nowMs: number): Promise<void> {
    if (this.#position === this.#range.start) {
      this.#lastingAt = this.#keys.appliedIndex;
      this.#hasWalked = false;
      this.#hasSkippedExpiry = false;
    }
    const { records, next } = await this.#read({ start: this.#position, end: this.#range.end }, false);
    if (this.#keys.isOver || this.#keys.isBusy) return;
    const last = records.at(-1);
    if (last === undefined && next === undefined) {
      this.#position = this.#range.start;
      this.#hasWalked = true;
      this.#walkAtMs = nowMs + (this.#hasMissedFlush ? STEP_PAUSE_MS : WALK_PAUSE_MS);
      this.#hasMissedFlush = false;
      return;
    }
    this.#position = next ?? this.#range.end;
    this.#hasSkippedExpiry ||= !this.#keys.findsExpired;
    const swept = this.#keys.sweep(records);
    if (!swept.areLasting) this.#lastingAt = null;
    const hasReason = swept.count > 0 || this.#killedAt > 0 || this.#keys.findsExpired;
    this.#fruitlessSteps = hasReason ? 0 : this.#fruitlessSteps + 1;
    const pauseMs = this.#fruitlessSteps > FRUITLESS.steps ? FRUITLESS.pauseMs : STEP_PAUSE_MS;
    this.#walkAtMs = swept.count > records.length * DENSE ? nowMs : nowMs + pauseMs;
    // The collection is alive and has no expired elements, so the walk skips the rest of its records.
    if (swept.count === 0 && !swept.mayHoldExpired && last !== undefined && isElement(last.recordKey))
      this.#position = rangeOfKeyRecord(last.recordKey).end;
  }

  /** Reads a page, and prefetches what its sweep needs. Deleting needs only keys, and payloads may be large. */
  async #read(
    range: RecordRange,
    keysOnly: boolean,
  ): Promise<{ readonly records: readonly ScannedRecord[]; readonly next: Uint8Array | undefined }> {
    const budget = { entries: ENTRIES_PER_STEP, bytes: BYTES_PER_STEP };
    const { versions, cursor } = await readPage(this.#data, { range, keysOnly, countMax: RECORDS_PER_STEP, budget });
    const records = versions.map(scannedRecord);
    await this.#keys.prefetchOwners(records);
    return { records, next: cursor?.next };
  }
}
