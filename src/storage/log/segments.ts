/**
 * The segment files of an open log: the current one, the one preallocated, and those that can be removed.
 *
 * A new segment is filled with zeros and synced, and so is its directory, before the flush that announces it. So a
 * flush waits for the allocation of space only if the preparation is late. Segments are removed oldest first, one by
 * one, with a sync of the directory after each. So a crash leaves no gap in their numbers.
 */
import { assert, rethrowIfBug } from '../../base/assert.ts';
import type { Logger } from '../../base/log.ts';
import type { Disk, WritableFile } from '../../base/platform.ts';
import { segmentName } from './damage.ts';

export interface SegmentFile {
  readonly number: number;
  readonly file: WritableFile;
  /** Size with which it was allocated; absent if that was before this start. */
  readonly bytes?: number;
}

export interface SegmentFilesState {
  /** Segments that hold flushes, oldest first. */
  readonly used: readonly { readonly number: number; readonly usedBytes: number }[];
  /** The last of them, open. Null if the next flush begins a new segment; then `next` must exist. */
  readonly current: SegmentFile | null;
  readonly next: SegmentFile | null;
}

export interface SegmentFilesOptions {
  readonly disk: Disk;
  readonly directory: string;
  readonly segmentBytes: number;
  /** The size for a segment that is allocated now, if it depends on the free space. */
  readonly nextSegmentBytes?: () => number;
  readonly log: Logger;
  /** True if a preparation that has come this far must go on at full speed. */
  readonly isBehind: (filledShare: number) => boolean;
  /** Ends the process, because a failed preparation is as bad as a failed write. Does not return. */
  readonly fail: (what: string, cause: unknown) => never;
}

export class SegmentFiles {
  /** Counts the steps of preparations for which a flush has waited. */
  awaitedSteps = 0;
  readonly #options: SegmentFilesOptions;
  /** Retained segments with the bytes used in them, oldest first. */
  readonly #used: { readonly number: number; usedBytes: number }[];
  #current: SegmentFile | null;
  #next: SegmentFile | null;
  #preparing = false;
  #whenPrepared: (() => void) | null = null;
  /** Segments with lower numbers may be removed. */
  #freeBelow = 0;
  #isRemoving = false;
  /** Work that no caller waits for. These promises never reject. */
  readonly #background = new Set<Promise<void>>();

  constructor(options: SegmentFilesOptions, state: SegmentFilesState) {
    this.#options = options;
    this.#used = state.used.map(({ number, usedBytes }) => ({ number, usedBytes }));
    this.#current = state.current;
    this.#next = state.next;
  }

  /** Number of the newest segment that holds a flush. */
  get newest(): number {
    return this.#used.at(-1)?.number ?? 0;
  }

  get oldest(): number {
    return this.#used[0]?.number ?? 0;
  }

  get isNextPrepared(): boolean {
    return this.#next !== null;
  }

  /** Allocated size of the prepared segment. */
  get nextBytes(): number {
    return this.#next?.bytes ?? this.#options.segmentBytes;
  }

  /** Bytes used in this segment and in later ones. */
  sizeFrom(segment: number): number {
    let size = 0;
    for (const { number, usedBytes } of this.#used) if (number >= segment) size += usedBytes;
    return size;
  }

  /** The file to append to. */
  current(): WritableFile {
    assert(this.#current !== null, 'no segment is current');
    return this.#current.file;
  }

  /** Makes the prepared segment the current one; the previous one is closed in the background. */
  advance(): void {
    const next = this.#next;
    assert(next !== null, 'no segment is prepared');
    const old = this.#current;
    this.#current = next;
    this.#next = null;
    this.#used.push({ number: next.number, usedBytes: 0 });
    if (old !== null)
      this.#own(old.file.close(), (error) => this.#warn('a file of the log could not be closed', old.number, error));
  }

  /** The current segment is used up to `position`. */
  setUsed(position: number): void {
    const last = this.#used.at(-1);
    assert(last !== undefined, 'no segment is current');
    last.usedBytes = position;
  }

  /** Prepares the next segment, unless it is prepared or being prepared. `then` is called once it exists. */
  prepare(then: (() => void) | null): void {
    assert(this.#next === null || then === null, 'the next segment is prepared already');
    if (then !== null) this.#whenPrepared = then;
    if (this.#preparing || this.#next !== null) return;
    this.#preparing = true;
    this.#own(this.#create(this.newest + 1), (error) => {
      this.#options.fail(`cannot prepare ${segmentName(this.newest + 1)}`, error);
    });
  }

  /** Removes the segments below `number` in the background. Their live content must be durable elsewhere. */
  free(number: number): void {
    assert(number <= this.newest, 'a segment is not there');
    this.#freeBelow = Math.max(this.#freeBelow, number);
    if (this.#isRemoving || this.oldest >= this.#freeBelow) return;
    this.#isRemoving = true;
    // A segment that could not be removed only costs space; the next call tries again.
    this.#own(this.#removeFreed(), (error) => this.#warn('a file of the log could not be removed', this.oldest, error));
  }

  /** Resolves when no work is in progress and no file is open. No flush may be in progress. */
  async close(): Promise<void> {
    while (this.#background.size > 0) await Promise.all(this.#background);
    const open = [this.#current, this.#next];
    this.#current = null;
    this.#next = null;
    for (const segment of open) await segment?.file.close();
  }

  async #create(number: number): Promise<void> {
    const { disk, directory, segmentBytes, nextSegmentBytes } = this.#options;
    const bytes = nextSegmentBytes?.() ?? segmentBytes;
    const file = await disk.openForWriting(`${directory}/${segmentName(number)}`, bytes, (filledShare) => {
      if (this.#whenPrepared === null) return this.#options.isBehind(filledShare);
      this.awaitedSteps++;
      return true;
    });
    await disk.syncDirectory(directory);
    this.#preparing = false;
    this.#next = { number, file, bytes };
    const then = this.#whenPrepared;
    this.#whenPrepared = null;
    then?.();
  }

  async #removeFreed(): Promise<void> {
    const { disk, directory } = this.#options;
    try {
      while (this.oldest < this.#freeBelow) {
        await disk.remove(`${directory}/${segmentName(this.oldest)}`, true);
        await disk.syncDirectory(directory);
        this.#used.shift();
      }
    } finally {
      this.#isRemoving = false;
    }
  }

  #warn(event: string, segment: number, error: unknown): void {
    this.#options.log.warn(event, { segment, error });
  }

  /** Keeps `work` until it has settled; a failure is passed to `onError`. */
  #own(work: Promise<void>, onError: (error: unknown) => void): void {
    const owned: Promise<void> = work
      .catch(onError)
      // Ending a simulated process throws; no other code of this node runs after that.
      .catch(rethrowIfBug)
      .finally(() => this.#background.delete(owned));
    this.#background.add(owned);
  }
}
