/**
 * Writes the content of a large value to the log before the change that makes it the value of a key. A change that
 * holds all of it would be one long entry, and all other requests would wait behind it in the log. Staged content takes
 * many short entries, and those of other requests pass between them.
 *
 * The content lies in records under an id that no key has (storage/data/keys.ts, elementRange). The change itself is
 * then one short entry with the key's record, which names the id, and the id's owner record. So no reader sees a
 * partial value, and the value's commit timestamp is that of this entry. The records have earlier timestamps, so
 * point-in-time reads find them from that commit on. Replicas, snapshots and the scrub see records like any others.
 *
 * - Each id has a holder, such as a job, which calls `release` once it has given the id to a key or never will.
 * - Only the leader state that wrote an id may attach it, once. Once its records are written, they do not change.
 * - From `release` on the sweeper decides, once LevelDB holds the evaluation's entry: an id that belongs to no key is
 *   dead. So is one whose leader was lost: the walk of the next leader deletes it.
 * - The sweeper finds the key through the owner record: `SweptKeys` must know how the value names its id.
 * - Writers wait for commits and for LevelDB, so few records are buffered anywhere.
 */
import type { LogIndex } from '../../base/ids.ts';
import { bareId } from '../../base/subrecord-ids.ts';
import type { StagedContent } from '../evaluate/staged-content.ts';
import { STAGED_WRITES_UNAPPLIED_BYTES, STAGED_WRITES_UNCOMMITTED } from '../limits.ts';
import type { DiskReads } from './disk-reads.ts';
import type { Evaluator } from './evaluator.ts';
import { TaskQueue } from './job-tasks.ts';
import type { LeaderHost } from './leader-host.ts';
import { endingWith, type Scheduler, type Task } from './scheduler.ts';
import type { Sweeper } from './sweeper.ts';

/** Bytes that are written between two points at which the work may pause. */
const STEP_BYTES = 4 * 1024;

/** The components of a task that loads a large value and stages its records. */
export interface StagingParts {
  readonly evaluator: Evaluator;
  readonly scheduler: Scheduler;
  readonly diskReads: DiskReads;
  readonly staged: StagedWrites;
}

interface StagedWritesParts {
  readonly evaluator: Evaluator;
  readonly scheduler: Scheduler;
  readonly sweeper: () => Pick<Sweeper, 'reclaim'>;
}

export class StagedWrites {
  readonly #host: LeaderHost;
  readonly #parts: StagedWritesParts;
  readonly #queue: TaskQueue;
  readonly #held = new Map<object, readonly StagedContent[]>();
  /** Ids that the sweeper must leave alone until LevelDB holds the entry; Infinity: before `release`. */
  readonly #kept = new Map<string, LogIndex>();
  /** Uncommitted entries with staged bytes, and the monotonic ms when the first of those was written. */
  readonly #open: { readonly index: LogIndex; bytes: number; readonly sinceMs: number }[] = [];
  /** Bytes that may be uncommitted. */
  #bytesMax = STAGED_WRITES_UNCOMMITTED.bytesMin;
  #fastestMs = Number.POSITIVE_INFINITY;
  /** The entry that holds the last record. */
  #lastIndex: LogIndex = 0;
  /** Bytes written since the last wait for LevelDB. */
  #unappliedBytes = 0;

  constructor(host: LeaderHost, parts: StagedWritesParts) {
    this.#host = host;
    this.#parts = parts;
    this.#queue = new TaskQueue(parts.scheduler);
  }

  /**
   * The task ends when all records are in the log or in the open batch, so that later changes come after them, or when
   * the holder has released its ids.
   */
  write(holder: object, content: StagedContent): Task {
    const others = (this.#held.get(holder) ?? []).filter(({ id }) => id !== content.id);
    this.#held.set(holder, [...others, content]);
    this.#kept.set(bareId(content.id), Number.POSITIVE_INFINITY);
    return this.#steps(holder, content);
  }

  /** The same for a holder that has no task. Never calls `done` if leadership ends first. */
  writeInBackground(holder: object, content: StagedContent, done: () => void): void {
    this.#queue.add(endingWith(this.write(holder, content), done));
  }

  /** The holder's ids, if it has any, were attached by the present evaluation or an earlier one, or will never be. */
  release(holder: object): void {
    const index = this.#parts.evaluator.lastChangeIndex;
    for (const kept of this.#kept.keys()) this.keeps(kept);
    for (const { slot, id } of this.#held.get(holder) ?? []) {
      this.#kept.set(bareId(id), index);
      // If a key owns the id by then, the sweeper notices that.
      this.#parts.sweeper().reclaim({ slot, id, index }, this.#host.clock.monotonicMs());
    }
    this.#held.delete(holder);
  }

  /** True if the records of this bare id may belong to no key and must stay. */
  keeps(id: string): boolean {
    const index = this.#kept.get(id);
    if (index === undefined) return false;
    if (index > this.#host.appliedIndex) return true;
    this.#kept.delete(id);
    return false;
  }

  *#steps(holder: object, content: StagedContent): Task {
    while (this.#held.has(holder)) {
      if (!this.#hasHeadroom()) yield 'stalled';
      else if (this.#writeStep(content)) yield;
      else return;
    }
  }

  #hasHeadroom(): boolean {
    const { clock, commitIndex, appliedIndex, pressure, baseLatencyMs } = this.#host;
    const { bytesMin, bytesMax, fastMs, slowMs } = STAGED_WRITES_UNCOMMITTED;
    for (let first = this.#open[0]; first !== undefined && first.index <= commitIndex; first = this.#open[0]) {
      const tookMs = clock.monotonicMs() - first.sinceMs;
      this.#fastestMs = Math.min(this.#fastestMs, tookMs);
      // The distance to the majority is no sign of load.
      const queuedMs = tookMs - Math.min(this.#fastestMs, baseLatencyMs);
      if (queuedMs > slowMs) this.#bytesMax = Math.max(bytesMin, this.#bytesMax / 2);
      else if (queuedMs < fastMs) this.#bytesMax = Math.min(bytesMax, this.#bytesMax * 2);
      this.#open.shift();
    }
    if (this.#lastIndex <= appliedIndex) this.#unappliedBytes = 0;
    if (pressure.isBackedUp || this.#unappliedBytes >= STAGED_WRITES_UNAPPLIED_BYTES) {
      this.#host.pressure.noteWaitForHeadroom();
      this.#host.prioritizeUpTo(this.#lastIndex);
      return false;
    }
    return this.#open.reduce((sum, { bytes }) => sum + bytes, 0) < this.#bytesMax;
  }

  /** False if all is written. */
  #writeStep(content: StagedContent): boolean {
    const { evaluator } = this.#parts;
    const { batch, view } = evaluator;
    evaluator.beginInBackground();
    const { position, index } = batch;
    let isMore = true;
    while (isMore && batch.position - position < STEP_BYTES) isMore = content.writeNext(batch, view.timestamp);
    const bytes = batch.position - position;
    if (bytes === 0) return false;
    const last = this.#open.at(-1);
    if (last?.index === index) last.bytes += bytes;
    else this.#open.push({ index, bytes, sinceMs: this.#host.clock.monotonicMs() });
    this.#unappliedBytes += bytes;
    this.#lastIndex = index;
    evaluator.keepChanges();
    return isMore;
  }
}
