/**
 * Watches the free space of a node's disk. (Hot path: `refresh` for each write; it reads the clock.)
 *
 * Problem. A write that fails for lack of space has an unknown outcome and ends the process. Deleting keys needs space
 * too: for log entries, for LevelDB's tombstones, and for the compaction that finally removes the data.
 *
 * Idea. The node stops growing while there is still space for all that. As the free space falls, the disk is
 *
 *   tight      below twice the reserve: the log is truncated and deleted data is compacted without delay;
 *   low        below the reserve: no data is added, unless a majority of other replicas has space;
 *   critical   below three quarters of it: a follower that its group can do without takes no more entries;
 *   exhausted  nearly at zero, with the ballast (ballast.ts) gone: nothing is written that can be refused.
 *
 * Entries that the log has accepted and LevelDB still lacks count as written. The space is measured before it is relied
 * on, and again after each small share of the reserve was spent, so no rate of writes can outrun the check. A
 * measurement is one system call of a few microseconds. If the file system reports no size, the disk always counts as
 * ok, and nothing in this folder does any work.
 *
 * LevelDB also compacts without notice, and writes faster than any timer can measure. So the space for its largest
 * possible compaction must be free beforehand. The first ballast file is released when that space is lacking, and
 * neither entries nor snapshots may take it: on a small disk, the default reserve grows with the store. An explicit
 * reserve does not grow. If it is smaller than that space, the file is kept until the disk is nearly full.
 */
import { messageOf } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { Platform, TimerHandle } from '../../base/platform.ts';
import { Ballast } from './ballast.ts';
import { ballastFor, compactionBytesMax, type FileSizes, fileSizesFor, inUnits, reserveFor } from './sizes.ts';

/** On the wire, by position: append-only. */
export const DISK_LEVELS = ['ok', 'low', 'critical'] as const;
export type DiskLevel = (typeof DISK_LEVELS)[number];

/** What other nodes know about a disk. */
export interface DiskReport {
  readonly level: DiskLevel;
  /** Size of the longest write that fits. */
  readonly writeBytesMax: number;
}

export interface SnapshotSize {
  readonly chunkBytes: number;
  /** Size of the earlier chunks. */
  readonly stagedBytes: number;
}

export interface DiskSpaceOptions {
  readonly platform: Pick<Platform, 'clock' | 'timers' | 'disk'>;
  /** Must exist. It need not be locked yet, because taking the lock needs space. */
  readonly directory: string;
  readonly log: Logger;
  /** The file sizes that the settings request. */
  readonly sizes: FileSizes;
  /** Read again at each use; 0 = it follows from the size of the disk. */
  readonly reserveBytes: () => number;
}

const FRESH_MS = 10;
/**
 * Time between two measurements when no write triggers one, in ms: a compaction or another program may fill the disk.
 */
const WATCH_MS = { ok: 500, low: 25, critical: 25 } as const;
/** Shares of the reserve. */
const TIGHT = 2;
const CRITICAL = 0.75;
const SPENT_UNMEASURED = 1 / 64;
/**
 * A level ends only with a margin of free space, and not before `ms`, so that it does not flap. On a small disk the
 * margin is a larger share of the reserve, because a single compaction takes that much.
 */
const HYSTERESIS = { share: 0.125, smallShare: 0.5, smallBytes: 16 * 1024 * 1024, ms: 1_000 } as const;
/**
 * Shares of the ballast: the free space at which its first file is released, the output of a compaction, and the space
 * that the node leaves alone. The second file is released a little below the size of the first, so that the few bytes
 * of a checkpoint do not cost it.
 */
const RELEASE = 0.25;
const RELEASE_LAST = 0.98;
const COMPACTION = 1.125;
const FLOOR = 0.1;
/** A write is in the log, and in LevelDB's write-ahead file or in a table; a compaction may copy it once more. */
const COPIES_AT_ONCE = 2;
const COPIES_MAX = 3;
/**
 * A write up to this size may take the space of a compaction, so that a follower still gets small batches of deletions.
 * A full batch (BATCH_BYTES_MAX) is larger, and must leave that space free.
 */
const ORDINARY_WRITE_BYTES = 1024 * 1024;
/** Disk space that an installation takes for each staged byte: compactions keep some records twice for a while. */
export const INSTALLED_PER_STAGED = 1.25;
/** The share of the free space that a new segment of the log may take. */
const SEGMENT_SHARE_OF_FREE = 1 / 8;
/**
 * A disk with this many times the reserve free does not fill up at once, so its ballast can wait until well after
 * startup, and is written slowly.
 */
const AMPLE = 8;
const BALLAST_DELAY_MS = 60_000;

export class DiskSpace implements DiskReport {
  /** The file sizes, reduced to what the size of the disk allows. */
  readonly sizes: FileSizes;
  /** False if the file system reports no size. */
  readonly isKnown: boolean;
  level: DiskLevel = 'ok';
  totalBytes = 0;
  freeBytes = 0;
  /** An estimate: the size of LevelDB's tables when last measured, without its memtables, plus all writes since. */
  storeBytes = 0;
  /** Returns the size of the entries that LevelDB has not taken yet. */
  pendingBytes: () => number = () => 0;
  /** Called after the level has changed, never within a call of this object. */
  onChange: () => void = () => undefined;
  readonly #options: DiskSpaceOptions;
  readonly #ballast: Ballast;
  readonly #ballastBytes: number;
  /** The free space that is left when the pending entries are written. */
  #availableBytes = Number.POSITIVE_INFINITY;
  #pendingBytes = 0;
  #measuredMs = Number.NEGATIVE_INFINITY;
  #spentBytes = 0;
  #lowSinceMs = 0;
  #ballastDueMs = 0;
  #restoring: Promise<void> | null = null;
  #timer: TimerHandle | null = null;

  /** Releases the ballast if the node could not start without its space. */
  constructor(options: DiskSpaceOptions) {
    const { platform, directory, log } = options;
    const space = platform.disk.space(directory);
    this.#options = options;
    this.isKnown = space !== null;
    this.sizes = space === null ? options.sizes : fileSizesFor(space.totalBytes, options.sizes);
    this.#ballastBytes = space === null ? 0 : ballastFor(space.totalBytes, this.sizes);
    this.#ballast = new Ballast(platform.disk, log, { directory, bytes: this.#ballastBytes });
    if (space !== null && space.freeBytes < this.#ballastBytes / 2) this.#ballast.release('all');
    this.#measure('first');
    if (this.#isAmple()) this.#ballastDueMs = this.#measuredMs + BALLAST_DELAY_MS;
  }

  /** Begins to watch the disk, and to keep the ballast. The directory must be locked. */
  start(): void {
    if (!this.isKnown) return;
    this.#keepBallast();
    this.#timer = this.#options.platform.timers.after(WATCH_MS[this.level], () => {
      this.refresh();
      this.start();
    });
  }

  async close(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = null;
    this.onChange = () => undefined;
    await this.#restoring;
  }

  get reserveBytes(): number {
    if (!this.isKnown) return 0;
    // The margin is for the last entries that a follower takes before its disk is critical.
    const neededBytes = Math.ceil((this.#uncoveredBytes() + RELEASE * this.#ballastBytes) / CRITICAL);
    return this.#options.reserveBytes() || Math.max(reserveFor(this.totalBytes, this.sizes), neededBytes);
  }

  get ballastBytes(): number {
    return this.#ballast.bytes;
  }

  /** The space that can be used before the disk is tight. */
  get spareBytes(): number {
    return this.level === 'ok' ? Math.max(0, this.#availableBytes - TIGHT * this.reserveBytes) : 0;
  }

  get isTight(): boolean {
    return this.spareBytes === 0;
  }

  get isExhausted(): boolean {
    return this.level !== 'ok' && this.freeBytes + this.#ballast.bytes < FLOOR * this.#ballastBytes;
  }

  /** For how long the level has not been ok, in ms. */
  get lowForMs(): number {
    return this.level === 'ok' ? 0 : this.#measuredMs - this.#lowSinceMs;
  }

  /** The space that the node may use up, the reserve included. */
  #usableBytes(): number {
    return Math.max(0, this.#availableBytes - RELEASE * this.#ballastBytes);
  }

  get writeBytesMax(): number {
    const roomBytes = Math.max(this.#availableBytes - this.#uncoveredBytes(), COPIES_MAX * ORDINARY_WRITE_BYTES);
    return Math.floor(Math.min(this.#usableBytes(), roomBytes) / COPIES_MAX);
  }

  /**
   * True if a snapshot can stage another chunk, and then be installed in place of `replacedBytes` of the store, whose
   * space is freed first. A compaction must fit all the while. A very small snapshot need not leave room for one,
   * because it is how a full follower learns that its data was deleted.
   */
  fitsSnapshot({ chunkBytes, stagedBytes }: SnapshotSize, replacedBytes: number): boolean {
    const bytes = stagedBytes + chunkBytes;
    const grownBytes = Math.max(0, INSTALLED_PER_STAGED * bytes - replacedBytes);
    if (2 * chunkBytes + grownBytes > this.#usableBytes()) return false;
    if (bytes <= FLOOR * this.#ballastBytes) return true;
    const addedBytes = Math.max(0, bytes - replacedBytes);
    return chunkBytes + addedBytes + this.#headroomBytes(addedBytes) <= this.#availableBytes + this.#ballast.firstBytes;
  }

  /** The free space for the largest compaction that LevelDB may begin by itself, once the store has grown by so much. */
  #headroomBytes(addedBytes = 0): number {
    const storeBytes = Math.min(this.storeBytes, this.totalBytes - this.freeBytes - this.#ballast.bytes);
    const laterBytes = storeBytes + this.#pendingBytes + addedBytes;
    return Math.min(laterBytes, compactionBytesMax(this.sizes)) + FLOOR * this.#ballastBytes;
  }

  /** The part of the headroom that the first ballast file does not provide. */
  #uncoveredBytes(): number {
    return this.#headroomBytes() - this.#ballast.firstBytes;
  }

  /** The free space from which a low disk is ok again. */
  #resumeBytes(): number {
    const reserve = this.reserveBytes;
    const { share, smallShare, smallBytes } = HYSTERESIS;
    return reserve + Math.max(share * reserve, Math.min(smallShare * reserve, smallBytes));
  }

  /** The size for a segment of the log that is allocated now. */
  nextSegmentBytes(): number {
    if (!this.isKnown) return this.sizes.segmentBytes;
    this.beforeWrite();
    return Math.min(this.sizes.segmentBytes, inUnits(this.freeBytes * SEGMENT_SHARE_OF_FREE));
  }

  /** Measures unless the last measurement is recent. */
  refresh(): void {
    if (this.isKnown && this.#options.platform.clock.monotonicMs() - this.#measuredMs >= FRESH_MS)
      this.#measure('first');
  }

  /** The log has accepted entries of this size, or is about to. */
  spend(bytes: number): void {
    this.#spentBytes += bytes;
    if (this.isKnown && this.#spentBytes > SPENT_UNMEASURED * this.reserveBytes) this.#measure('first');
  }

  /** A write that cannot be refused any more is about to begin. It adds at most `storedBytes` to the store. */
  beforeWrite(storedBytes = 0): void {
    this.storeBytes += storedBytes;
    if (this.isKnown) this.#measure('all');
  }

  /**
   * True if a compaction that keeps at most this many bytes can be completed, perhaps with the space of the ballast.
   * One that fails would make LevelDB refuse all further writes.
   */
  mayCompact(liveBytes: number): boolean {
    this.beforeWrite();
    if (this.freeBytes + this.#ballast.bytes < this.#compactionBytes(liveBytes)) return false;
    this.#releaseBallastFor(liveBytes);
    return true;
  }

  /**
   * A compaction that keeps at most this many bytes is about to begin. It can fill the disk between two measurements,
   * so the ballast is released in advance if the free space may not be enough.
   */
  beforeCompaction(liveBytes: number): void {
    this.beforeWrite();
    this.#releaseBallastFor(liveBytes);
  }

  #releaseBallastFor(liveBytes: number): void {
    if (this.freeBytes < this.#compactionBytes(liveBytes)) this.#ballast.release('all');
  }

  #compactionBytes(liveBytes: number): number {
    return Math.min(liveBytes, COMPACTION * this.#ballastBytes) + FLOOR * this.#ballastBytes;
  }

  #measure(releases: 'first' | 'all'): void {
    const { platform, directory } = this.#options;
    this.#measuredMs = platform.clock.monotonicMs();
    this.#spentBytes = 0;
    let space = platform.disk.space(directory);
    const isLast = releases === 'all' && this.#ballast.firstBytes === 0 && this.level !== 'ok';
    const releaseBytes = (isLast ? RELEASE_LAST : RELEASE) * this.#ballastBytes;
    if (space !== null && space.freeBytes < releaseBytes && this.#ballast.release(releases)) {
      space = platform.disk.space(directory);
    }
    if (space === null) return;
    this.totalBytes = space.totalBytes;
    this.freeBytes = space.freeBytes;
    this.#pendingBytes = this.pendingBytes();
    if (this.#mustReleaseEarly() && this.#ballast.release('first'))
      this.freeBytes = platform.disk.space(directory)?.freeBytes ?? this.freeBytes;
    this.#availableBytes = this.freeBytes - COPIES_AT_ONCE * this.#pendingBytes;
    this.#setLevel(this.#presentLevel());
  }

  /** A compaction lacks space, and the reserve would keep clients from taking what the first ballast file frees. */
  #mustReleaseEarly(): boolean {
    const headroomBytes = this.#headroomBytes();
    const explicitBytes = this.#options.reserveBytes();
    return this.freeBytes < headroomBytes && (explicitBytes === 0 || explicitBytes >= headroomBytes);
  }

  #presentLevel(): DiskLevel {
    const reserve = this.reserveBytes;
    const bytes = this.#availableBytes;
    // However small `disk-reserve` is, clients do not get the space that the node needs to start.
    const criticalBytes = Math.max(CRITICAL * reserve, this.#ballastBytes / 2);
    if (bytes < criticalBytes + (this.level === 'critical' ? HYSTERESIS.share * reserve : 0)) return 'critical';
    if (this.level === 'ok') return bytes < reserve ? 'low' : 'ok';
    return bytes < this.#resumeBytes() || this.lowForMs < HYSTERESIS.ms ? 'low' : 'ok';
  }

  #setLevel(level: DiskLevel): void {
    if (level === this.level) return;
    const { log, platform, directory } = this.#options;
    const fields = { directory, freeBytes: this.freeBytes, reserveBytes: this.reserveBytes };
    if (level === 'ok') log.info('the disk has enough free space again', fields);
    else if (this.level === 'ok') {
      this.#lowSinceMs = this.#measuredMs;
      log.warn('free disk space is below disk-reserve: delete keys or add space', fields);
    }
    this.level = level;
    platform.timers.endOfTick(() => {
      this.onChange();
    });
  }

  #isAmple(): boolean {
    return this.freeBytes > AMPLE * this.reserveBytes;
  }

  #keepBallast(): void {
    if (this.#restoring !== null || this.level !== 'ok' || this.#measuredMs < this.#ballastDueMs) return;
    this.#ballast.look();
    const { missingBytes } = this.#ballast;
    const neededBytes = missingBytes + Math.max(this.#resumeBytes(), this.#ballastBytes, this.#headroomBytes());
    if (missingBytes === 0 || this.#availableBytes < neededBytes) return;
    this.#restoring = this.#ballast
      .restore(() => {
        this.refresh();
        if (this.level !== 'ok') throw new Error('the disk has filled up meanwhile');
        return this.#timer === null || !this.#isAmple();
      })
      .catch((error: unknown) => {
        this.#ballastDueMs = this.#measuredMs + BALLAST_DELAY_MS;
        this.#options.log.warn('the ballast files cannot be written', { error: messageOf(error) });
      })
      .finally(() => {
        this.#restoring = null;
      });
  }
}

/**
 * True if the error, or one of its causes, says that the disk or a quota is full. LevelDB's errors have only a text.
 */
export function isOutOfSpace(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  return (
    /\bENOSPC\b|\bEDQUOT\b|no space left on device|quota exceeded/i.test(error.message) || isOutOfSpace(error.cause)
  );
}
