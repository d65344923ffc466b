/**
 * Hot path: staging and flushing (compat/faults/powercut/flush-cost.ts measures them).
 *
 * All groups stage their records into one buffer, in the order of the calls. `flush` seals the buffer and writes it,
 * while a second one takes new records. The state of the groups in memory always includes everything staged. So when
 * the buffers are exchanged, it is exactly the state before the first record of the new one. If the next flush begins a
 * segment, this state is written at the head of the new buffer, without a separate copy.
 *
 * Segments. If a flush ends in the last eighth of its segment and the next segment is prepared, it has the flag "the
 * next flush begins the next segment". A segment is needed while it contains an entry that is neither compacted nor
 * overwritten. In all other respects the state of the groups at its head makes it independent of older segments.
 */
import { assert } from '../../base/assert.ts';
import { copyBytes } from '../../base/bytes.ts';
import type { GroupId, LogIndex, Term } from '../../base/ids.ts';
import type { ProcessControl } from '../../base/platform.ts';
import { segmentName } from './damage.ts';
import { CLUSTER_ID_BYTES_MAX, FLUSH_FLAGS, SECTOR_BYTES, type SegmentHeader } from './format.ts';
import { GroupState, type Refusal } from './group-state.ts';
import { LongFlushWriter } from './long-flush.ts';
import type { LogEnd } from './recover.ts';
import { SegmentFiles, type SegmentFilesOptions, type SegmentFilesState } from './segments.ts';
import { StagingBuffer } from './staging.ts';
import type { LogCheckpoint, LogEntry, LogHardState, LogIdentity, RaftLog, RecoveredGroup } from './types.ts';

export interface SegmentedLogOptions extends Omit<SegmentFilesOptions, 'isBehind' | 'fail'> {
  readonly identity: LogIdentity;
  readonly process: ProcessControl;
  /** Entries of this size or more are written in chunks of this size, a multiple of the sector size. */
  readonly chunkBytes: number;
}

/** The position at which a log continues, after creation or recovery. */
export interface LogPosition extends LogEnd {
  readonly files: SegmentFilesState;
  /** Position of the next flush in the current segment. */
  readonly position: number;
  /** Bytes that are allocated for the current segment. */
  readonly currentBytes: number;
}

export class SegmentedLog implements RaftLog {
  readonly #identity: LogIdentity;
  readonly #process: ProcessControl;
  readonly #segments: SegmentFiles;
  readonly #segmentBytes: number;
  readonly #salt: Uint8Array;
  readonly #recovered: Map<GroupId, RecoveredGroup>;
  /** State of each group, including everything staged. */
  readonly #groups: Map<GroupId, GroupState>;

  /** The buffer that takes new records; the other one may be being written. */
  #staging: StagingBuffer;
  #spare: StagingBuffer;
  readonly #long: LongFlushWriter;
  /** The segment to which the staged records will be written. */
  #stagingSegment: number;
  #hasStaged = false;
  /** True if the oldest segment may have lost its last needed entry. */
  #mayFree = false;

  /** Position of the next flush in the current segment. */
  #position: number;
  /** Bytes that are allocated for the current segment. */
  #currentBytes: number;
  #nextFlush: number;
  /** The hash of the last flush; null until it is computed, at a time when no request waits for that. */
  #hash: Uint8Array | null;
  /** A flush that ends at or after this position fills the segment. */
  #fullAt: number;
  /** True if the next flush begins a segment: its staging buffer then starts with the state of the groups. */
  #beginsSegment: boolean;

  #isFlushing = false;
  #done: (() => void) | null = null;
  #closed: Promise<void> | null = null;
  #isFailed = false;

  constructor(options: SegmentedLogOptions, at: LogPosition) {
    assert(Buffer.byteLength(options.identity.clusterId) <= CLUSTER_ID_BYTES_MAX, 'the cluster id is too long');
    this.#identity = options.identity;
    this.#process = options.process;
    const fail = (what: string, cause: unknown): never => this.#fail(what, cause);
    const isBehind = (filledShare: number): boolean => this.#isPreparationBehind(filledShare);
    this.#segments = new SegmentFiles({ ...options, fail, isBehind }, at.files);
    this.#segmentBytes = options.segmentBytes;
    this.#staging = new StagingBuffer(options.chunkBytes);
    this.#spare = new StagingBuffer(options.chunkBytes);
    this.#long = new LongFlushWriter(options.chunkBytes);
    this.#salt = at.salt;
    this.#recovered = at.recovered;
    this.#groups = at.states;
    this.#position = at.position;
    this.#currentBytes = at.currentBytes;
    this.#nextFlush = at.nextFlush;
    this.#hash = at.hash;
    this.#beginsSegment = at.segmentIsFull;
    this.#fullAt = at.currentBytes - (at.currentBytes >>> 3);
    this.#stagingSegment = this.#segments.newest + (at.segmentIsFull ? 1 : 0);
    if (at.segmentIsFull) this.#stageGroups();
    else this.#maybePrepare();
  }

  get recovered(): ReadonlyMap<GroupId, RecoveredGroup> {
    return this.#recovered;
  }

  releaseRecovered(): void {
    this.#recovered.clear();
  }

  get hasStaged(): boolean {
    return this.#hasStaged;
  }

  get stagedBytes(): number {
    return this.#staging.flushBytes;
  }

  get isFlushing(): boolean {
    return this.#isFlushing;
  }

  get writtenChunks(): number {
    return this.#long.writtenChunks;
  }

  get completedSteps(): number {
    return this.#long.writtenChunks + this.#segments.awaitedSteps;
  }

  get sizeBytes(): number {
    return this.#segments.sizeFrom(0);
  }

  heldBytes(group: GroupId): number {
    return this.#segments.sizeFrom(this.#groups.get(group)?.oldestSegment ?? Number.POSITIVE_INFINITY);
  }

  stageEntries(group: GroupId, entries: readonly LogEntry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    this.#mustTakeChanges();
    assert(entries.at(-1)?.index === first.index + entries.length - 1, 'entries are not consecutive');
    const state = this.#group(group);
    if (first.index <= state.lastIndex) this.#mayFree = true;
    mustAccept(group, state.append(first.index, entries.length, this.#stagingSegment));
    let expected = first.index;
    for (const entry of entries) {
      assert(entry.index === expected, 'entries are not consecutive');
      expected++;
      this.#staging.putEntry(group, entry);
    }
    this.#hasStaged = true;
  }

  stageHardState(group: GroupId, hardState: LogHardState): void {
    this.#mustTakeChanges();
    const { term, vote, commit } = hardState;
    mustAccept(group, this.#group(group).setHardState({ term, vote, commit }));
    this.#staging.putHardState(group, hardState);
    this.#hasStaged = true;
  }

  stageCompaction(group: GroupId, upTo: { readonly index: LogIndex; readonly term: Term }): void {
    this.#mustTakeChanges();
    const { index, term } = upTo;
    mustAccept(group, this.#group(group).compact({ index, term }));
    this.#staging.putCompaction(group, upTo);
    this.#mayFree = true;
    this.#hasStaged = true;
  }

  stageCheckpoint(group: GroupId, checkpoint: LogCheckpoint): void {
    this.#mustTakeChanges();
    const own = { ...checkpoint, state: copyBytes(checkpoint.state) };
    mustAccept(group, this.#group(group).setCheckpoint(own));
    this.#staging.putCheckpoint('checkpoint', group, checkpoint);
    this.#hasStaged = true;
  }

  stageReset(group: GroupId, checkpoint: LogCheckpoint): void {
    this.#mustTakeChanges();
    const own = { ...checkpoint, state: copyBytes(checkpoint.state) };
    mustAccept(group, this.#group(group).reset(own));
    this.#staging.putCheckpoint('reset', group, checkpoint);
    this.#mayFree = true;
    this.#hasStaged = true;
  }

  stageRemoval(group: GroupId): void {
    this.#mustTakeChanges();
    this.#recovered.delete(group);
    if (!this.#groups.delete(group)) return;
    this.#staging.putRemoval(group);
    this.#mayFree = true;
    this.#hasStaged = true;
  }

  stageProbe(): void {
    this.#mustTakeChanges();
    this.#hasStaged = true;
  }

  flush(done: () => void, mayBlock = false): void {
    this.#mustTakeChanges();
    assert(!this.#isFlushing, 'a flush is under way');
    assert(this.#hasStaged, 'nothing is staged');
    this.#begin(done, mayBlock);
  }

  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    if (!this.#isFailed) {
      if (this.#isFlushing) await this.#whenDone();
      await this.#sealEnd();
    }
    await this.#segments.close();
  }

  /**
   * Writes one more flush, so that the last acknowledged one is not the last in the file, and damage to it can be
   * recognised. It may contain records that were staged and never flushed, on which nothing relies.
   */
  async #sealEnd(): Promise<void> {
    await new Promise<void>((resolve) => this.#begin(resolve));
  }

  #whenDone(): Promise<void> {
    const done = this.#done;
    return new Promise((resolve) => {
      this.#done = () => {
        done?.();
        resolve();
      };
    });
  }

  #begin(done: () => void, mayBlock = false): void {
    this.#isFlushing = true;
    this.#hasStaged = false;
    this.#done = done;
    if (this.#mustWaitForSegment()) {
      // Records that were staged in the meantime are written too, but count as staged until their owner asks for a
      // flush.
      this.#segments.prepare(() => this.#write(false));
      return;
    }
    this.#write(mayBlock);
  }

  /** A segment exceeds its allocation by at most one flush, and only if the next segment is ready. */
  #mustWaitForSegment(): boolean {
    if (this.#segments.isNextPrepared) return false;
    return this.#beginsSegment || this.#position + this.#staging.flushBytes > this.#currentBytes;
  }

  #write(mayBlock: boolean): void {
    const { header, start } = this.#place();
    const flags = header === null ? 0 : FLUSH_FLAGS.startsWithGroups;
    const end = this.#position + this.#staging.flushBytes;
    const isFull = end >= this.#fullAt && this.#segments.isNextPrepared;
    const number = this.#nextFlush;
    const flush = {
      number,
      previousHash: this.#lastHash(),
      salt: this.#salt,
      flags: isFull ? flags | FLUSH_FLAGS.nextBeginsSegment : flags,
    };
    const staging = this.#staging;
    const sealed = staging.isLong ? null : staging.seal(flush, header);
    this.#nextFlush = number + 1;
    this.#swap(isFull);
    this.#hash = null;
    const freeBelow = this.#mayFree ? this.#oldestNeeded() : 0;
    this.#mayFree = false;
    const file = this.#segments.current();
    const done = (error: Error | null): void => {
      if (error !== null) this.#fail(`flush ${number} failed at ${segmentName(this.#segments.newest)}:${start}`, error);
      this.#finish(end, freeBelow);
      // The callback has sent the acknowledgements, and may have begun the next flush.
      if (!this.#isFlushing) this.#lastHash();
    };
    if (sealed === null) {
      this.#long.write({ staging, flush, segment: header, file, position: start }, done);
      return;
    }
    file.writeAndSync(sealed, start, done, mayBlock);
    // Another thread writes meanwhile.
    if (!mayBlock) this.#lastHash();
  }

  /** The spare buffer holds the last flush until the next one begins. */
  #lastHash(): Uint8Array {
    return (this.#hash ??= this.#spare.hash());
  }

  /**
   * Determines the position of the flush: after the last one, or with a header at the start of the prepared segment.
   */
  #place(): { readonly header: SegmentHeader | null; readonly start: number } {
    if (!this.#beginsSegment) return { header: null, start: this.#position };
    this.#currentBytes = this.#segments.nextBytes;
    this.#segments.advance();
    this.#position = SECTOR_BYTES;
    this.#mayFree = true;
    const header = {
      ...this.#identity,
      salt: this.#salt,
      segment: this.#segments.newest,
      firstFlush: this.#nextFlush,
      previousHash: this.#lastHash(),
    };
    return { header, start: 0 };
  }

  /** Exchanges the buffers: the sealed one is written, and the other takes new records. */
  #swap(nextBeginsSegment: boolean): void {
    const sealed = this.#staging;
    this.#staging = this.#spare;
    this.#spare = sealed;
    this.#staging.reset();
    this.#beginsSegment = nextBeginsSegment;
    this.#stagingSegment = this.#segments.newest + (nextBeginsSegment ? 1 : 0);
    if (nextBeginsSegment) this.#stageGroups();
  }

  /**
   * Writes the state of all groups at the head of the staging buffer. If the head alone would fill a segment, the
   * segment is enlarged: an eighth of its size always remains for later flushes, so that the head is not written again
   * with each of them.
   */
  #stageGroups(): void {
    for (const [group, state] of this.#groups) this.#staging.putGroup(group, state);
    const { nextBytes } = this.#segments;
    const eighth = nextBytes >>> 3;
    this.#fullAt = Math.max(nextBytes - eighth, SECTOR_BYTES + this.#staging.flushBytes + eighth);
  }

  #finish(end: number, freeBelow: number): void {
    assert(this.#isFlushing, 'the disk reports a write that was not under way');
    this.#position = end;
    this.#segments.setUsed(end);
    this.#maybePrepare();
    if (freeBelow > this.#segments.oldest) this.#segments.free(freeBelow);
    const done = this.#done;
    this.#done = null;
    this.#isFlushing = false;
    done?.();
  }

  #maybePrepare(): void {
    const isDue = this.#position >= this.#currentBytes >>> 2 || this.#currentBytes < this.#segmentBytes;
    if (isDue && this.#closed === null) this.#segments.prepare(null);
  }

  /** A preparation should advance while the middle third of the current segment fills. A short one leaves no time. */
  #isPreparationBehind(filledShare: number): boolean {
    if (this.#closed !== null || this.#currentBytes < this.#segmentBytes) return true;
    return this.#position / this.#currentBytes > (1 + filledShare) / 3;
  }

  /** The oldest segment that is needed after everything staged. Older ones may be freed after this flush. */
  #oldestNeeded(): number {
    let oldest = this.#segments.newest;
    for (const state of this.#groups.values()) oldest = Math.min(oldest, state.oldestSegment);
    return oldest;
  }

  #group(id: GroupId): GroupState {
    let state = this.#groups.get(id);
    if (state === undefined) {
      state = new GroupState();
      this.#groups.set(id, state);
    }
    return state;
  }

  #mustTakeChanges(): void {
    assert(!this.#isFailed, 'the log has failed');
    assert(this.#closed === null, 'the log is closed');
  }

  #fail(what: string, cause: unknown): never {
    this.#isFailed = true;
    return this.#process.fatal('logWrite', `${what}; its outcome is unknown, so this node stops`, cause);
  }
}

function mustAccept(group: GroupId, refused: Refusal): void {
  if (refused !== null) assert(false, `group ${group}: ${refused}`);
}
