/**
 * Trims the history of single keys to less than the store's floor allows: because a key has more versions than the
 * limit (`versionsMax`), or because a write discarded its earlier versions. A mark then holds the timestamp from which
 * the key's history is complete (versions.ts), and versions superseded before that are deleted: those of the key and of
 * its elements.
 *
 * Finding the keys. Each change that supersedes a version is counted for its key. When there are half as many changes
 * as the limit of versions, and at least CHANGES_MIN, the versions of the key are counted on disk. So a key exceeds the
 * limit by at most half, or by a few versions, and counting costs about three steps per change. The table of counts is
 * bounded. When it is full it is emptied, and the sweep does the counting instead. That sweep starts once changes stop,
 * or once the number of changes reaches the number of steps that a sweep takes. The sweep also handles keys whose
 * counts were lost in a restart.
 *
 * Held versions are not deleted: the mark of a key with too many versions never passes the held floor.
 *
 * A mark is written before the deletions that it causes, or in the same batch. When the store's floor has passed a
 * mark, the mark is deleted. Every mark that is written is either remembered for that, or left to the sweep.
 */
import type { Timestamp } from '../../../base/ids.ts';
import { assert } from '../../../base/assert.ts';
import { copyBytes } from '../../../base/bytes.ts';
import { latin1Of } from '../../../base/latin1.ts';
import type { History } from '../history.ts';
import { encodeHistoryStartKey, isKeyRecord, rangeOfKeyRecord } from '../keys.ts';
import type { KeyValueStore, StoreBatch } from '../key-value-store.ts';
import { type KeyStart, type StepBudget, Sweep, type SweepFindings } from './sweep.ts';
import { historyStart } from '../versions.ts';

export interface TrimLimits {
  /** Limit of keys whose changes are counted: about 10 MiB. */
  readonly countedKeysMax: number;
  /** Limit of keys that wait to be trimmed, and of marks that wait to be deleted. */
  readonly queuedKeysMax: number;
}

export const TRIM_LIMITS: TrimLimits = { countedKeysMax: 65_536, queuedKeysMax: 16_384 };

/** Longer keys are left to the sweep, because the limits above count keys, not bytes. */
const REMEMBERED_KEY_BYTES_MAX = 512;
/** Minimum number of changes before the versions of a key are counted: a count costs more than a change. */
const CHANGES_MIN = 4;
/** Keys that are trimmed in one batch. */
const KEYS_PER_BATCH = 32;
/** Marks that are checked in one batch. */
const MARKS_PER_BATCH = 64;

interface Trim {
  /** The record key of the main record. */
  readonly key: Uint8Array;
  /** The earliest beginning of the history; 0: the limit of versions decides. */
  start: Timestamp;
}

/** Writes a batch that deletes versions. */
export type WriteDeletions = (batch: StoreBatch) => Promise<void>;

export class Trims {
  readonly #store: KeyValueStore;
  readonly #limits: TrimLimits;
  #versionsMax = Number.POSITIVE_INFINITY;
  /** Changes since the versions of a key were counted, by its record key, one character per byte. */
  readonly #changes = new Map<string, number>();
  /** Keys that wait to be trimmed, in order of arrival, each once. */
  readonly #queue = new Map<string, Trim>();
  /** The trim in progress. */
  #sweep: Sweep | null = null;
  /** Marks to be deleted once the floor has passed them, keyed like `#changes`, in the order of their last write. */
  readonly #marks = new Map<string, KeyStart>();
  readonly #leaveToSweep: (garbageAt: Timestamp) => void;
  /** There may be a key with too many versions that is neither counted nor queued. */
  #isForgetful = false;
  /** Changes since the last complete sweep began. */
  #changeCount = 0;
  #changesAtLastCall = 0;

  constructor(store: KeyValueStore, limits: TrimLimits, leaveToSweep: (garbageAt: Timestamp) => void) {
    this.#store = store;
    this.#limits = limits;
    this.#leaveToSweep = leaveToSweep;
  }

  setVersionsMax(versionsMax: number): void {
    if (versionsMax === this.#versionsMax) return;
    // With a lower limit, keys that never change again may have too many versions.
    if (versionsMax < this.#versionsMax) this.#isForgetful = true;
    this.#versionsMax = versionsMax;
    this.#changes.clear();
  }

  clear(): void {
    this.#changes.clear();
    this.#queue.clear();
    this.#sweep = null;
    this.#marks.clear();
    this.#isForgetful = this.#versionsMax !== Number.POSITIVE_INFINITY;
  }

  /** A version of the record was superseded. Does not keep `recordKey`. */
  superseded(recordKey: Uint8Array, byDeletion: boolean): void {
    if (this.#versionsMax === Number.POSITIVE_INFINITY || !isKeyRecord(recordKey)) return;
    this.#changeCount++;
    if (!mayBeRemembered(recordKey)) {
      this.#isForgetful = true;
      return;
    }
    const name = latin1Of(recordKey);
    // Setting a deleted key supersedes the tombstone, but that is not reported separately.
    const count = (this.#changes.get(name) ?? 0) + (byDeletion ? 2 : 1);
    if (count >= Math.max(CHANGES_MIN, this.#versionsMax / 2)) {
      this.#changes.delete(name);
      this.#add(copyBytes(recordKey), 0);
    } else if (this.#changes.size < this.#limits.countedKeysMax || this.#changes.has(name)) {
      this.#changes.set(name, count);
    } else {
      this.#changes.clear();
      this.#isForgetful = true;
    }
  }

  /** The history of a key begins at `start`. Keeps `key`. */
  begins(key: Uint8Array, start: Timestamp): void {
    this.#add(key, start);
    this.#rememberMark({ key, start });
  }

  /** These keys have a new or later mark. Keeps them. */
  areMarked(marked: readonly KeyStart[]): void {
    for (const mark of marked) this.#rememberMark(mark);
  }

  /** True if a complete sweep should look for keys with too many versions; called once per `collect`. */
  isSweepDue(lastSweepSteps: number): boolean {
    const isIdle = this.#changeCount === this.#changesAtLastCall;
    this.#changesAtLastCall = this.#changeCount;
    return this.#isForgetful && (isIdle || this.#changeCount >= lastSweepSteps);
  }

  sweepBegins(): void {
    this.#isForgetful = false;
    this.#changeCount = 0;
  }

  async collect(history: History, budget: StepBudget, write: WriteDeletions): Promise<void> {
    await this.#dropMarks(history, budget, write);
    while (budget.left > 0) {
      const batch = this.#store.batch();
      // Takes only keys that are already queued, so no key is in a batch twice, and a mark is never followed by an
      // older one.
      let left = this.#sweep === null ? Math.min(KEYS_PER_BATCH, this.#queue.size) : 1;
      if (left === 0) return;
      let deletedCount = 0;
      for (; left > 0 && budget.left > 0; left--) {
        this.#sweep ??= this.#next(budget);
        const found = await this.#continue(this.#sweep, history, { batch, budget });
        this.areMarked(found.marked);
        deletedCount += found.deletedCount;
        if (!found.isEnd) break;
        this.#sweep = null;
      }
      if (deletedCount > 0) await write(batch);
    }
  }

  /** Continues a trim; one that finds damage is dropped. */
  async #continue(
    sweep: Sweep,
    history: History,
    into: { readonly batch: StoreBatch; readonly budget: StepBudget },
  ): Promise<SweepFindings> {
    try {
      return await sweep.next(history, into.batch, into.budget);
    } catch (error) {
      this.#sweep = null;
      throw error;
    }
  }

  #add(key: Uint8Array, start: Timestamp): void {
    if (!mayBeRemembered(key)) {
      this.#isForgetful = true;
      return;
    }
    const name = latin1Of(key);
    const present = this.#queue.get(name);
    if (present !== undefined) present.start = Math.max(present.start, start);
    else if (this.#queue.size < this.#limits.queuedKeysMax) this.#queue.set(name, { key, start });
    else this.#isForgetful = true;
  }

  /** Starts the trim of the next key, even if the floor has passed it: no other list has the discarded versions. */
  #next(budget: StepBudget): Sweep {
    const [first] = this.#queue;
    assert(first !== undefined, 'a key waits to be trimmed');
    const [name, { key, start }] = first;
    this.#queue.delete(name);
    budget.left--;
    return new Sweep(this.#store, { range: rangeOfKeyRecord(key), start });
  }

  #rememberMark(mark: KeyStart): void {
    const name = latin1Of(mark.key);
    this.#marks.delete(name);
    if (this.#marks.size < this.#limits.queuedKeysMax && mayBeRemembered(mark.key)) this.#marks.set(name, mark);
    else this.#leaveToSweep(mark.start);
  }

  #dueMarks(floor: Timestamp): readonly KeyStart[] {
    const due: KeyStart[] = [];
    for (const mark of this.#marks.values()) {
      if (mark.start > floor || due.length === MARKS_PER_BATCH) break;
      due.push(mark);
    }
    return due;
  }

  /** Deletes marks that are not later than the store's own floor. */
  async #dropMarks(history: History, budget: StepBudget, write: WriteDeletions): Promise<void> {
    while (budget.left > 0) {
      const due = this.#dueMarks(history.floor);
      if (due.length === 0) return;
      for (const { key } of due) this.#marks.delete(latin1Of(key));
      if (this.#store.hasSlowReads) await this.#store.prefetch(due.map(({ key }) => encodeHistoryStartKey(key)));
      const batch = this.#store.batch();
      let count = 0;
      for (const mark of due) {
        budget.left--;
        const present = historyStart(this.#store, mark.key);
        if (present > history.floor) this.#rememberMark({ key: mark.key, start: present });
        else if (present > 0) {
          batch.delete(encodeHistoryStartKey(mark.key));
          count++;
        }
      }
      if (count > 0) await write(batch);
    }
  }
}

function mayBeRemembered(recordKey: Uint8Array): boolean {
  return recordKey.length <= REMEMBERED_KEY_BYTES_MAX;
}
