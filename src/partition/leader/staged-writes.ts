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
 *     const id = await writes.write({ slot, next, isWanted });    null: it was cancelled
 *     … an evaluation gives a key a value that names the id, and writes the owner record …
 *     writes.release(slot, id);                                   always, after that evaluation or instead of it
 *
 * - Only the leader state that wrote an id may attach it, once. After `write` its records do not change.
 * - From `release` on the sweeper decides, once LevelDB holds the evaluation's entry: an id that belongs to no key is
 *   dead. So is one whose leader was lost: the walk of the next leader deletes it.
 * - The sweeper finds the key through the owner record: `SweptKeys` must know how the value names its id.
 * - One slice is written at a time, and the writer waits for LevelDB, so few records are buffered anywhere.
 */
import type { LogIndex, Slot, Timestamp } from '../../base/ids.ts';
import { isPauseDue } from '../../base/pause.ts';
import { newCollectionId } from '../../values/collections/large.ts';
import type { Batch } from '../evaluate/batch.ts';
import {
  BACKGROUND_SLICE_MS,
  STAGED_WRITES_UNAPPLIED_BYTES,
  STAGED_WRITES_UNCOMMITTED,
  HEADROOM_RETRY_MS,
} from '../limits.ts';
import type { LeaderHost } from './leader-host.ts';
import type { Evaluator } from './evaluator.ts';
import type { LeaderTime } from './leader-time.ts';
import type { Sweeper } from './sweeper.ts';

/** A slice that no request waits for is followed by a pause of this many times its length. */
const REST = 4;
/** Bytes that are written between two readings of the clock. */
const STEP_BYTES = 4 * 1024;

/** The slot, id and timestamp under which a record is written. */
export interface StagingTarget {
  readonly slot: Slot;
  readonly id: string;
  readonly timestamp: Timestamp;
}

export interface StagedContent {
  readonly slot: Slot;
  /** Writes the next record, of a few hundred KB at most; false: there are no more. Called once for each. */
  readonly next: (batch: Batch, target: StagingTarget) => boolean;
  /** Checked before each slice. */
  readonly isWanted: () => boolean;
  /** No request waits for it: all others come first. */
  readonly isLowPriority?: boolean;
}

interface StagedWrite extends StagedContent {
  readonly id: string;
  readonly done: (id: string | null) => void;
}

export class StagedWrites {
  readonly #host: LeaderHost;
  readonly #evaluator: Evaluator;
  readonly #time: LeaderTime;
  readonly #sweeper: () => Pick<Sweeper, 'reclaim'>;
  /** The first one is being written. */
  readonly #writes: StagedWrite[] = [];
  /** Ids that the sweeper must leave alone until LevelDB holds the entry; Infinity: before `release`. */
  readonly #kept = new Map<string, LogIndex>();
  /** Slices that are not committed yet, with the monotonic ms when they were written. */
  readonly #open: { readonly index: LogIndex; readonly bytes: number; readonly sinceMs: number }[] = [];
  /** Bytes that may be uncommitted. */
  #bytesMax = STAGED_WRITES_UNCOMMITTED.bytesMin;
  /** The entry that holds the last slice. */
  #lastIndex: LogIndex = 0;
  /** Until this monotonic ms, slices that no request waits for are not written. */
  #restsUntilMs = 0;
  /** Bytes written since the last wait for LevelDB. */
  #bytes = 0;

  constructor(
    host: LeaderHost,
    evaluator: Evaluator,
    { time, sweeper }: { readonly time: LeaderTime; readonly sweeper: () => Pick<Sweeper, 'reclaim'> },
  ) {
    this.#host = host;
    this.#evaluator = evaluator;
    this.#time = time;
    this.#sweeper = sweeper;
  }

  /**
   * Resolves with the id when all records are in the log or in the open batch, so that later changes come after them;
   * never resolves if leadership ends first.
   */
  write(content: StagedContent): Promise<string | null> {
    const id = newCollectionId(this.#host.random);
    this.#kept.set(id, Number.POSITIVE_INFINITY);
    this.#host.wake();
    return new Promise((done) => {
      const at =
        content.isLowPriority === true ? -1 : this.#writes.findIndex(({ isLowPriority }) => isLowPriority === true);
      this.#writes.splice(at === -1 ? this.#writes.length : at, 0, { ...content, id, done });
    });
  }

  /** The id was attached by the present evaluation or an earlier one, or will never be. */
  release(slot: Slot, id: string): void {
    const { batch } = this.#evaluator;
    const index = batch.isEmpty ? this.#host.lastIndex : batch.index;
    for (const kept of this.#kept.keys()) this.keeps(kept);
    this.#kept.set(id, index);
    // If a key owns the id by then, the sweeper notices that.
    this.#sweeper().reclaim({ slot, id, index }, this.#host.clock.monotonicMs());
  }

  /** True if the records of this id may belong to no key and must stay. */
  keeps(id: string): boolean {
    const index = this.#kept.get(id);
    if (index === undefined) return false;
    if (index > this.#host.appliedIndex) return true;
    this.#kept.delete(id);
    return false;
  }

  /** Writes the next slice; called once per tick, between evaluations. */
  step(): void {
    const write = this.#writes[0];
    if (write === undefined) return;
    if (!write.isWanted()) {
      this.release(write.slot, write.id);
      this.#end(write, null);
      return;
    }
    const { clock, appliedIndex, isBackedUp } = this.#host;
    this.#noteCommits();
    const headroom = this.#bytesMax - this.#open.reduce((sum, { bytes }) => sum + bytes, 0);
    // The next commit triggers the next tick.
    if (headroom <= 0) return;
    if (isBackedUp || (this.#bytes >= STAGED_WRITES_UNAPPLIED_BYTES && this.#lastIndex > appliedIndex)) {
      this.#time.wakeAt(clock.monotonicMs() + HEADROOM_RETRY_MS);
      return;
    }
    const startedMs = clock.monotonicMs();
    if (write.isLowPriority === true && startedMs < this.#restsUntilMs) {
      this.#time.wakeAt(this.#restsUntilMs);
      return;
    }
    if (this.#bytes >= STAGED_WRITES_UNAPPLIED_BYTES) this.#bytes = 0;
    const isWritten = this.#writeSlice(write, headroom);
    const endedMs = clock.monotonicMs();
    this.#restsUntilMs = endedMs + REST * (endedMs - startedMs);
    if (isWritten) this.#end(write, write.id);
    else if (write.isLowPriority === true && this.#restsUntilMs > endedMs) this.#time.wakeAt(this.#restsUntilMs);
    else this.#host.wake();
  }

  #noteCommits(): void {
    const { clock, commitIndex } = this.#host;
    const { bytesMin, bytesMax, fastMs, slowMs } = STAGED_WRITES_UNCOMMITTED;
    for (let first = this.#open[0]; first !== undefined && first.index <= commitIndex; first = this.#open[0]) {
      const tookMs = clock.monotonicMs() - first.sinceMs;
      if (tookMs > slowMs) this.#bytesMax = Math.max(bytesMin, this.#bytesMax / 2);
      else if (tookMs < fastMs) this.#bytesMax = Math.min(bytesMax, this.#bytesMax * 2);
      this.#open.shift();
    }
  }

  /** Writes `headroom` bytes or a little more. True if all is written. */
  #writeSlice({ slot, id, next, isLowPriority = false }: StagedWrite, headroom: number): boolean {
    const { batch, view } = this.#evaluator;
    const { clock } = this.#host;
    if (!isLowPriority) this.#host.noteProgress();
    this.#evaluator.beginInBackground();
    const target: StagingTarget = { slot, id, timestamp: view.timestamp };
    const sinceMs = clock.monotonicMs();
    const start = batch.position;
    let lookAt = start;
    let isMore = true;
    while (isMore && batch.position - start < headroom) {
      isMore = next(batch, target);
      if (batch.position < lookAt) continue;
      if (isPauseDue(clock, sinceMs, BACKGROUND_SLICE_MS)) break;
      lookAt = batch.position + STEP_BYTES;
    }
    const bytes = batch.position - start;
    if (bytes > 0) {
      this.#bytes += bytes;
      this.#lastIndex = batch.index;
      this.#open.push({ index: batch.index, bytes, sinceMs });
      this.#evaluator.keepChanges();
    }
    return !isMore;
  }

  #end({ done }: StagedWrite, id: string | null): void {
    this.#writes.shift();
    if (this.#writes.length > 0) this.#host.wake();
    done(id);
  }

  clear(): void {
    this.#writes.length = 0;
    this.#kept.clear();
  }
}
