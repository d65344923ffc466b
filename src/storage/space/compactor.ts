/**
 * Gives the space of deleted records back to the file system.
 *
 * Problem. LevelDB removes a deleted record only when a compaction meets it together with its tombstone, and it
 * compacts only when a level has grown. Tombstones are small, so after a mass deletion the data stays on disk
 * indefinitely.
 *
 * Idea. The key space is divided into regions of 64 slots, each with an estimate of its deleted bytes
 * (reclaiming-store.ts). A region is compacted when these are a large share of its size. So the work is proportional to
 * what was deleted, and a few deletions in a large store cause none. The estimates are lost with the process; after a
 * start, a sample of each region shows whether its files are much larger than its live records.
 *
 * One compaction runs at a time, over a bounded range, and is followed by a pause unless the disk is tight.
 */
import { messageOf } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { Platform, TimerHandle } from '../../base/platform.ts';
import { INDEX_RANGE, isBlockKey } from '../data/indexes/format.ts';
import { entriesIn, isEndOfRange, readEntries, type KeyValueStore, type StoreRange } from '../data/key-value-store.ts';
import { allRecords, intersection, isWithin, METADATA_SLOT, slotRange } from '../data/keys.ts';
import { CHANGE_PIECE_RANGE } from '../data/metadata.ts';
import type { DiskSpace } from './disk-space.ts';
import { TABLE_BYTES } from './sizes.ts';

const KB = 1024;
const MB = 1024 * KB;
const REGION_SLOTS = 64;
const SLOT_REGIONS: readonly StoreRange[] = Array.from({ length: METADATA_SLOT / REGION_SLOTS + 1 }, (_, region) =>
  slotRange(region * REGION_SLOTS, Math.min(METADATA_SLOT, (region + 1) * REGION_SLOTS - 1)),
);
const REGIONS: readonly StoreRange[] = [...SLOT_REGIONS, CHANGE_PIECE_RANGE, INDEX_RANGE];
const CHANGES_REGION = REGIONS.indexOf(CHANGE_PIECE_RANGE);
const INDEX_REGION = REGIONS.indexOf(INDEX_RANGE);
/**
 * The merges of a growing index delete up to half of its region, while the writes that cause them keep LevelDB
 * compacting anyway. So its deleted bytes count only with this factor.
 */
const INDEX_WEIGHT = 0.4;
/**
 * `roundMs`: time between two rounds. `share`: deleted share of a region from which it is compacted. `bytesMin`:
 * deleted bytes that are worth a round, since each compaction also rewrites the newest files. `rest`: pause after a
 * compaction, as a multiple of its duration.
 */
const PACES = {
  ample: { roundMs: 10_000, share: 1 / 4, bytesMin: 4 * MB, rest: 3 },
  tight: { roundMs: 1_000, share: 1 / 8, bytesMin: 256 * KB, rest: 1 },
  low: { roundMs: 500, share: 1 / 32, bytesMin: 16 * KB, rest: 0 },
} as const;
/**
 * On an ample disk, compactions wait while the store is busy, until they would free this much. Locks and queues delete
 * constantly, and LevelDB's own compactions remove most of that. A bulk load or a snapshot would have to slow down for
 * each compaction (bench: compat/bench/growth).
 */
const POSTPONED_BYTES_MAX = 256 * MB;
/** The store is busy while it deletes or writes at least this fast. LevelDB then compacts every few minutes anyway. */
const BUSY_BYTES_PER_MS = 400;
/** Size of the range of one compaction, which a shutdown has to wait for. */
const STEP_BYTES_MAX = 64 * MB;
/** Number of leading key bytes that are used to find the middle of a range. */
const HALVED_KEY_BYTES = 48;
const SAMPLE_RECORDS = 256;
/** The least time between two counts of the live records. Frequent scans would make LevelDB compact by itself. */
const RECOUNT_MS = 10_000;
/** Sizes in files are accurate only to within a few blocks. */
const SIZE_ERROR_BYTES = 8 * KB;
/**
 * LevelDB keeps the input of a compaction while an iterator uses it, and looks at it again only after the next
 * compaction. So this many later rounds compact an empty range.
 */
const FOLLOW_UP_ROUNDS = 2;
const NO_KEYS: StoreRange = { start: Buffer.of(0xff, 0xfe), end: Buffer.of(0xff, 0xff) };
export const WHOLE_STORE: StoreRange = { start: Buffer.of(0), end: NO_KEYS.start };

export interface CompactorOptions {
  readonly store: KeyValueStore;
  readonly space: Pick<
    DiskSpace,
    | 'level'
    | 'isTight'
    | 'storeBytes'
    | 'freeBytes'
    | 'ballastBytes'
    | 'beforeWrite'
    | 'beforeCompaction'
    | 'mayCompact'
  >;
  readonly platform: Pick<Platform, 'clock' | 'timers'>;
  readonly log: Logger;
}

export class Compactor {
  readonly #options: CompactorOptions;
  /** By region. */
  readonly #deletedBytes = new Float64Array(REGIONS.length);
  #isSampled = false;
  /** True if a record was deleted since the last check. */
  #isDeleting = false;
  #writtenBytes = 0;
  #writtenBeforeRoundBytes = 0;
  #lastDeletedMs = -Infinity;
  /** The last count of the live records, if they did not fit. */
  #refusal: { readonly roomBytes: number; readonly atMs: number } | null = null;
  #followUps = 0;
  #lastRoundMs: number;
  #timer: TimerHandle | null = null;
  #round: Promise<void> = Promise.resolve();
  #endRest: (() => void) | null = null;
  #isClosed = false;

  constructor(options: CompactorOptions) {
    this.#options = options;
    this.#lastRoundMs = options.platform.clock.monotonicMs();
    this.#lookLater();
  }

  written(bytes: number): void {
    this.#writtenBytes += bytes;
  }

  /**
   * Call the result when the reader is closed. It schedules compactions that free the tables which the reader has kept.
   * On a tight disk no other compaction may come, because those tables can stop the writes.
   */
  watchReader(): () => void {
    const beforeBytes = this.#writtenBytes;
    return () => {
      // Fewer writes seldom cause a compaction.
      const mayHaveKept = this.#writtenBytes - beforeBytes >= TABLE_BYTES;
      if (mayHaveKept && this.#options.space.isTight) this.#followUps = FOLLOW_UP_ROUNDS;
    };
  }

  /** `region` comes from `regionOf`. */
  deleted(region: number | null, bytes: number): void {
    this.#isDeleting = true;
    if (region !== null) this.#note(region, region === INDEX_REGION ? bytes * INDEX_WEIGHT : bytes);
  }

  /**
   * Deletes a range. On a tight disk its space is free afterwards, because the caller may be about to fill it again.
   */
  async clear(range: StoreRange): Promise<void> {
    const { store, space } = this.#options;
    const sizes = await Promise.all(REGIONS.map((region) => this.#sizeOf(intersection(region, range))));
    // The tombstones make LevelDB compact the range on its own, while most of its records are still live.
    space.beforeCompaction(sizes.reduce((sum, bytes) => sum + bytes, 0));
    await store.clear(range);
    this.#refusal = null;
    for (const [region, bytes] of sizes.entries()) this.#note(region, bytes);
    if (!space.isTight || !sizes.some((bytes) => bytes > 0) || !(await this.#compact(range, false))) return;
    for (const [region, bytes] of sizes.entries()) this.#note(region, -bytes);
  }

  /** Resolves when the store is not used any more. */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#endRest?.();
    return this.#round;
  }

  #note(region: number, bytes: number): void {
    this.#deletedBytes[region] = Math.max(0, (this.#deletedBytes[region] ?? 0) + bytes);
  }

  #pace(): (typeof PACES)[keyof typeof PACES] {
    const { level, isTight } = this.#options.space;
    if (level !== 'ok') return PACES.low;
    return isTight ? PACES.tight : PACES.ample;
  }

  /**
   * A compaction may rewrite any of the live records, because the newest files span all keys. Tables are compressed and
   * the deleted bytes are not, so their difference underestimates the live records. If the whole tables do not fit, the
   * records are therefore counted.
   */
  async #mayCompact(): Promise<boolean> {
    const { space, platform } = this.#options;
    const tableBytes = await this.#sizeOf(allRecords());
    if (this.#isClosed) return false;
    if (space.mayCompact(tableBytes)) return true;
    const roomBytes = space.freeBytes + space.ballastBytes;
    const atMs = platform.clock.monotonicMs();
    if (roomBytes <= tableBytes - this.#deletedTotal() || this.#isStillRefused(roomBytes, atMs)) return false;
    const fits = await this.#fitLiveRecords(roomBytes);
    this.#refusal = fits ? null : { roomBytes, atMs };
    return fits;
  }

  #isStillRefused(roomBytes: number, nowMs: number): boolean {
    if (this.#refusal === null) return false;
    const { atMs, roomBytes: refusedBytes } = this.#refusal;
    // Deletions are reported before they are written, so a count may have missed those just before it.
    return nowMs < atMs + RECOUNT_MS || (roomBytes <= refusedBytes && this.#lastDeletedMs < atMs - RECOUNT_MS);
  }

  async #fitLiveRecords(roomBytes: number): Promise<boolean> {
    let liveBytes = 0;
    for await (const [key, value] of entriesIn(this.#options.store, allRecords())) {
      liveBytes += key.length + value.length;
      if (this.#isClosed || liveBytes >= roomBytes) return false;
    }
    return !this.#isClosed && this.#options.space.mayCompact(liveBytes);
  }

  #deletedTotal(): number {
    return this.#deletedBytes.reduce((sum, bytes) => sum + bytes, 0);
  }

  #lookLater(): void {
    if (this.#isClosed) return;
    const { platform, log } = this.#options;
    this.#timer = platform.timers.after(PACES.low.roundMs, () => {
      this.#round = this.#maybeRunRound()
        .catch((error: unknown) => {
          // Damage is reported by the reads of its replica, and a failed write by the next batch.
          log.warn('the space of deleted data could not be freed', { error: messageOf(error) });
        })
        .finally(() => {
          this.#lookLater();
        });
    });
  }

  async #maybeRunRound(): Promise<void> {
    const { clock } = this.#options.platform;
    const isDeleting = this.#isDeleting;
    this.#isDeleting = false;
    if (isDeleting) this.#lastDeletedMs = clock.monotonicMs();
    const elapsedMs = clock.monotonicMs() - this.#lastRoundMs;
    if (this.#isClosed || elapsedMs < this.#pace().roundMs) return;
    this.#lastRoundMs = clock.monotonicMs();
    const isBusy = isDeleting || this.#writtenBytes - this.#writtenBeforeRoundBytes >= BUSY_BYTES_PER_MS * elapsedMs;
    this.#writtenBeforeRoundBytes = this.#writtenBytes;
    await this.#correctStoreSize();
    if (!this.#isSampled) await this.#sample();
    if (this.#followUps > 0 && (await this.#mayCompact())) {
      this.#followUps--;
      await this.#options.store.compactRange(NO_KEYS);
    }
    for (const { first, last } of await this.#dueRuns(isBusy)) {
      const noted = this.#deletedBytes.slice(first, last + 1);
      const { start } = REGIONS[first] ?? NO_KEYS;
      const { end } = REGIONS[last] ?? NO_KEYS;
      if (!(await this.#compact({ start, end }, true))) return;
      // What was deleted meanwhile still counts.
      for (const [i, bytes] of noted.entries()) this.#note(first + i, -bytes);
    }
  }

  async #correctStoreSize(): Promise<void> {
    const { space } = this.#options;
    const estimatedBytes = space.storeBytes;
    const bytes = await this.#sizeOf(WHOLE_STORE);
    // What was written meanwhile still counts.
    space.storeBytes += bytes - estimatedBytes;
  }

  /** The regions to compact. Neighbours are joined, because they share files. */
  async #dueRuns(isBusy: boolean): Promise<readonly { readonly first: number; readonly last: number }[]> {
    const pace = this.#pace();
    const bytesMin = isBusy && pace === PACES.ample ? POSTPONED_BYTES_MAX : pace.bytesMin;
    if (this.#deletedTotal() < bytesMin) return [];
    // In a large store, even a small share may be enough to end the shortage.
    const share = pace === PACES.low && this.#deletedTotal() >= POSTPONED_BYTES_MAX ? 0 : pace.share;
    const runs: { readonly first: number; last: number }[] = [];
    let dueBytes = 0;
    /** Size of the regions since the last run. A short gap costs less to compact than a further call does. */
    let gapBytes = 0;
    for (const [region, range] of REGIONS.entries()) {
      const sizeBytes = await this.#sizeOf(range);
      const deletedBytes = this.#deletedBytes[region] ?? 0;
      if (deletedBytes === 0 || deletedBytes < share * sizeBytes) {
        gapBytes += sizeBytes;
        continue;
      }
      dueBytes += deletedBytes;
      const run = runs.at(-1);
      if (run !== undefined && gapBytes < 2 * MB) run.last = region;
      else runs.push({ first: region, last: region });
      gapBytes = 0;
    }
    return dueBytes < bytesMin ? [] : runs;
  }

  async #sample(): Promise<void> {
    this.#isSampled = true;
    for (const [region, range] of REGIONS.entries()) {
      const sizeBytes = await this.#sizeOf(range);
      if (sizeBytes < SIZE_ERROR_BYTES || this.#isClosed) continue;
      const live = await readEntries(this.#options.store, range, SAMPLE_RECORDS);
      // LevelDB may have finished a compaction of its own while the iterator was open.
      this.#followUps = FOLLOW_UP_ROUNDS;
      const liveBytes = live.reduce((sum, [key, value]) => sum + key.length + value.length, 0);
      const end = isEndOfRange(live, SAMPLE_RECORDS) ? range.end : (live.at(-1)?.[0] ?? range.end);
      const fileBytes = await this.#sizeOf({ start: range.start, end });
      if (fileBytes > 2 * liveBytes + SIZE_ERROR_BYTES) this.#note(region, sizeBytes * (1 - liveBytes / fileBytes));
    }
  }

  /** False if it had to stop before the end of the range. */
  async #compact(range: StoreRange, mayRest: boolean): Promise<boolean> {
    const { store, platform } = this.#options;
    for (let { start } = range; Buffer.compare(start, range.end) < 0;) {
      const step = await this.#firstStep({ start, end: range.end });
      if (!(await this.#mayCompact())) return false;
      const startedMs = platform.clock.monotonicMs();
      await store.compactRange(step);
      this.#followUps = FOLLOW_UP_ROUNDS;
      if (mayRest) await this.#rest(this.#pace().rest * (platform.clock.monotonicMs() - startedMs));
      start = step.end;
    }
    return true;
  }

  /** A prefix of the range that is small enough for one compaction, as far as its keys allow dividing it. */
  async #firstStep(range: StoreRange): Promise<StoreRange> {
    const { start } = range;
    if ((await this.#sizeOf(range)) <= STEP_BYTES_MAX) return range;
    let [below, above] = [start, range.end];
    for (let end = middleOf(below, above); end !== null; end = middleOf(below, above)) {
      const bytes = await this.#sizeOf({ start, end });
      if (bytes > STEP_BYTES_MAX) above = end;
      else if (bytes < STEP_BYTES_MAX / 2) below = end;
      else return { start, end };
    }
    return { start, end: above };
  }

  #sizeOf(range: StoreRange): Promise<number> {
    const isEmpty = this.#isClosed || Buffer.compare(range.start, range.end) >= 0;
    return isEmpty ? Promise.resolve(0) : this.#options.store.approximateSize(range);
  }

  #rest(ms: number): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    return new Promise((resolve) => {
      this.#endRest = resolve;
      this.#timer = this.#options.platform.timers.after(ms, resolve);
    });
  }
}

/** Null if deletions of this key need no compaction. */
export function regionOf(key: Uint8Array): number | null {
  const region = Math.floor((((key[0] ?? 0) << 8) | (key[1] ?? 0)) / REGION_SLOTS);
  if (region < SLOT_REGIONS.length) return region;
  if (isWithin(key, CHANGE_PIECE_RANGE)) return CHANGES_REGION;
  // The journal of an index is deleted so soon after it is written that LevelDB's own compactions remove it.
  return isBlockKey(key) ? INDEX_REGION : null;
}

/** The key halfway between two others; null if their leading bytes leave no key between them. */
function middleOf(below: Uint8Array, above: Uint8Array): Uint8Array | null {
  const numberOf = (key: Uint8Array): bigint => BigInt(`0x${Buffer.concat([key], HALVED_KEY_BYTES).toString('hex')}`);
  const middle = (numberOf(below) + numberOf(above)) / 2n;
  if (middle === numberOf(below)) return null;
  return Buffer.from(middle.toString(16).padStart(2 * HALVED_KEY_BYTES, '0'), 'hex');
}
