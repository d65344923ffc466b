/**
 * Keeps the runs of an index few, and free of obsolete entries. The work is proportional to what was written or read:
 *
 * - Runs of similar size are merged when there are FAN_IN of them.
 * - All runs are merged when many entries are deletions, or when reads have passed over as many cancelled entries as
 *   the index has.
 * - All runs are merged when a sample shows that half of the entries are obsolete. If deletions do not explain that,
 *   each entry is checked against its record. That happens when positions change, and when a replica is removed.
 * - The obsolete front of each run is cut off, because readers of an index with positions use it as a queue.
 *
 * Replicas apply the same writes, so they would all merge at once, which would delay every commit. So while an index is
 * only written, each node skips the merges of a random number of rounds (bench: compat/bench/latency).
 *
 * A power cut may keep a later batch and lose an earlier one. So a merge syncs its blocks before one batch exchanges
 * the descriptions, and syncs again before it deletes the old blocks. Blocks without a description are deleted after
 * the next start.
 */
import { runAs } from '../../../base/stalls.ts';
import type { StoreBatch } from '../key-value-store.ts';
import type { Background } from './background.ts';
import { EntryCheck } from './entry-check.ts';
import { blockKey, entryEnd, isDeletionAt, partKey, progressKey } from './format.ts';
import { MergingCursor, VISITS_PER_STEP } from './merge.ts';
import type { Run, RunName } from './run.ts';
import type { StoredIndex } from './stored-index.ts';

const FAN_IN = 16;
/** With this many runs, merging has fallen behind, and takes no more rests. */
const HURRIED_RUNS = 4 * FAN_IN;
/** The most rounds that are skipped in a row, and the most runs that may be added meanwhile. */
export const SKIPPED_MAX = { rounds: 90, runs: FAN_IN / 2 };
/** The share of deletions from which all runs are merged. */
const DELETED_SHARE = 1 / 4;
/** A sample is taken when the number of changed records has reached this share of the entries. */
const SAMPLED_SHARE = 1 / 4;
const SAMPLE_ENTRIES = 32;
const READS_PER_STEP = 16;
/** A merge writes its blocks after this many steps. */
const STEPS_PER_BATCH = 32;
const DELETED_PER_STEP = 512;
/** A merge needs space for its result. On a full disk it is abandoned after this many blocks. */
const BLOCKS_WITHOUT_SPACE_MAX = 16;
/** The journal of an index that has come to rest becomes a run if it has this many blocks. */
const RESTING_BLOCKS_MIN = 4;

export class Upkeep {
  readonly #index: StoredIndex;
  readonly #background: Background;
  /** Blocks of runs below this number may lack a description. */
  #orphansBelow: number;
  /** Records that were changed since the last sample, and since the last round. */
  #unsampledCount = Number.POSITIVE_INFINITY;
  #recentCount = 0;
  #sampleCount = 0;
  /** The limits for skipping, and the index's `readCount` when they were set. */
  #skipping = { roundsLeft: 0, runsMax: 0, readCount: 0 };

  constructor(index: StoredIndex, background: Background) {
    this.#index = index;
    this.#background = background;
    this.#orphansBelow = index.nextId;
  }

  /** Records were changed; Infinity if whole ranges were emptied. */
  changed(count: number): void {
    this.#unsampledCount += count;
    this.#recentCount += count;
  }

  /** True if another round should follow. Rejects with 'DATA_DAMAGED' if a run is damaged. */
  async round(): Promise<boolean> {
    const index = this.#index;
    const background = this.#background;
    const isResting = this.#recentCount === 0;
    this.#recentCount = 0;
    const hasJournal = index.journalBytes >= RESTING_BLOCKS_MIN * index.blockBytes;
    if (isResting && hasJournal) index.flush();
    if (this.#orphansBelow > 0) await this.#deleteOrphans();
    // This is never postponed, because a new leader would have to read the obsolete fronts.
    if (!index.definition.isByKey) await this.#cutFronts();
    if (!isResting && this.#maySkip()) {
      this.#skipping.roundsLeft--;
      return true;
    }
    // Steady writes can make a merge of all runs due again at once, and the other indexes must get their turns.
    let hasMergedAll = false;
    while (!hasMergedAll && !background.isClosed()) {
      const garbage = this.#isMostlyCancelled() ? 'cancelled' : await this.#sampleGarbage();
      const runs = garbage === 'little' ? similarRuns(index.runs) : index.runs;
      if (runs.length === 0 || !(await this.#merge(runs, garbage === 'unexplained'))) break;
      hasMergedAll = garbage !== 'little';
    }
    this.#skipping = {
      roundsLeft: Math.floor(SKIPPED_MAX.rounds * (background.random?.float() ?? 0)),
      runsMax: index.runs.length + SKIPPED_MAX.runs,
      readCount: index.readCount,
    };
    return hasMergedAll || (hasJournal && !isResting);
  }

  #maySkip(): boolean {
    const { runs, readCount } = this.#index;
    const skipping = this.#skipping;
    const mayWait = runs.length <= skipping.runsMax && readCount === skipping.readCount && this.#background.hasSpace();
    return mayWait && skipping.roundsLeft > 0;
  }

  /** Gives up all runs, one of which is damaged. The records are then indexed again. */
  async discard(): Promise<void> {
    const index = this.#index;
    const { store, writer } = this.#background;
    const batch = store.batch();
    batch.delete(progressKey(index.definition.id));
    await writer.writeAsync(batch);
    await this.#replace(index.runs, null);
  }

  #isMostlyCancelled(): boolean {
    const { runs, cancelledCount } = this.#index;
    const deletionCount = deletionCountOf(runs);
    const entryCount = entryCountOf(runs);
    return deletionCount > 0 && (deletionCount >= DELETED_SHARE * entryCount || cancelledCount >= entryCount);
  }

  async #sampleGarbage(): Promise<'little' | 'cancelled' | 'unexplained'> {
    const { runs } = this.#index;
    const isDue = runs.length > 0 && this.#unsampledCount >= SAMPLED_SHARE * entryCountOf(runs);
    if (!isDue || !this.#background.isExact()) return 'little';
    this.#unsampledCount = 0;
    const size = runs.reduce((sum, run) => sum + run.size, 0);
    const count = Math.min(SAMPLE_ENTRIES, Math.ceil(entryCountOf(runs)));
    let obsoleteCount = 0;
    for (let i = 0; i < count && !this.#background.isClosed(); i++)
      if (await this.#isSampleObsolete(runs, (i * size) / count)) obsoleteCount++;
    if (2 * obsoleteCount < count) return 'little';
    // A deletion and its entry cancel each other without a point read, which would make LevelDB compact its tables.
    const cancelledShare = (2 * deletionCountOf(runs)) / entryCountOf(runs);
    if (obsoleteCount / count - cancelledShare >= 1 / 2) return 'unexplained';
    // The next sample shows what the merge has left.
    this.#unsampledCount = Number.POSITIVE_INFINITY;
    return 'cancelled';
  }

  /** `place` counts the blocks of all runs. */
  async #isSampleObsolete(runs: readonly Run[], place: number): Promise<boolean> {
    let number = Math.floor(place);
    for (const run of runs) {
      if (number < run.size) {
        const view = await this.#readBlock(run, run.stored.firstBlock + number);
        const offsets: number[] = [];
        for (let at = 0; at < view.byteLength; at = entryEnd(view, at)) offsets.push(at);
        // The golden ratio spreads consecutive samples evenly.
        const share = (++this.#sampleCount * 0.618_034) % 1;
        const [check, at] = [this.#newCheck(), offsets[Math.floor(share * offsets.length)] ?? 0];
        await check.prefetch(view, at, 1);
        return check.isObsolete(view, at);
      }
      number -= run.size;
    }
    return false;
  }

  async #readBlock(run: Run, number: number): Promise<DataView> {
    await this.#background.prefetcher.fetch([run.keyOf(number)]);
    return run.block(number);
  }

  #inSlice<T>(step: () => T): Promise<T> {
    const named = (): T => runAs('indexing', step);
    const pace = this.#index.runs.length < HURRIED_RUNS ? this.#background.cpuPace : undefined;
    return pace?.run(named) ?? Promise.resolve(named());
  }

  /** Call it after the runs to check have been chosen. */
  #newCheck(): EntryCheck {
    return new EntryCheck(this.#index.definition, this.#background);
  }

  async #cutFronts(): Promise<void> {
    const { runs } = this.#index;
    const check = this.#newCheck();
    for (const run of runs) await this.#cutFront(run, check);
  }

  async #cutFront(run: Run, check: EntryCheck): Promise<void> {
    const { store, writer } = this.#background;
    while (!this.#background.isClosed()) {
      const { firstBlock } = run.stored;
      const view = await this.#readBlock(run, firstBlock);
      for (let at = run.firstOffset; at < view.byteLength; at = entryEnd(view, at)) {
        run.firstOffset = at;
        await check.prefetch(view, at);
        if (!(await this.#inSlice(() => check.isObsolete(view, at)))) return;
      }
      const batch = store.batch();
      batch.delete(run.keyOf(firstBlock));
      run.stored = { ...run.stored, firstBlock: firstBlock + 1 };
      run.firstOffset = 0;
      if (run.size > 0) run.describeIn(batch);
      else {
        batch.delete(run.key);
        this.#index.runs = this.#index.runs.filter((other) => other !== run);
      }
      await writer.writeAsync(batch);
      if (run.size === 0) return;
    }
  }

  /** False if it was abandoned. */
  async #merge(runs: readonly Run[], isChecked: boolean): Promise<boolean> {
    const background = this.#background;
    const { store, writer } = background;
    const isAll = runs.length === this.#index.runs.length;
    if (isAll) this.#index.cancelledCount = 0;
    await background.prefetcher.fetch(runs.map((run) => run.keyOf(run.stored.firstBlock)));
    const sources = runs.map((run) => run.cursor());
    const cursor = new MergingCursor(sources);
    const target = this.#index.beginRun();
    const check = this.#newCheck();
    const step = (batch: StoreBatch): void => {
      cursor.visitsMax = cursor.visitCount + VISITS_PER_STEP;
      const readsEnd = check.readCount + READS_PER_STEP;
      while (cursor.advance()) {
        const { view, at } = cursor;
        if (isChecked ? !check.isObsolete(view, at) : !(isAll && isDeletionAt(view, at))) target.add(batch, cursor);
        if (check.readCount >= readsEnd) cursor.visitsMax = cursor.visitCount;
      }
    };
    for (;;) {
      const batch = store.batch();
      for (let count = 0; count < STEPS_PER_BATCH && cursor.unvisited !== undefined; count++) {
        for (const source of sources) if (source.canReadAhead && !background.isClosed()) await source.readAhead();
        for (const { view, at } of sources) if (isChecked) await check.prefetch(view, at);
        await this.#inSlice(() => step(batch));
      }
      const merged = cursor.unvisited === undefined ? target.finish(batch, store) : undefined;
      await writer.writeAsync(batch);
      if (merged !== undefined) return this.#replace(runs, merged);
      if (background.isClosed()) return false;
      if (target.blockCount > BLOCKS_WITHOUT_SPACE_MAX && !background.hasSpace()) {
        await this.#deleteBlocks(target.name, 0, target.blockCount);
        return false;
      }
    }
  }

  /** False if the store was closed first. */
  async #replace(runs: readonly Run[], merged: Run | null): Promise<boolean> {
    const background = this.#background;
    await background.sync();
    if (background.isClosed()) return false;
    const batch = background.store.batch();
    merged?.describeIn(batch);
    for (const run of runs) batch.delete(run.key);
    await background.writer.writeAsync(batch);
    const kept = this.#index.runs.filter((run) => !runs.includes(run));
    this.#index.runs = merged === null ? kept : [...kept, merged];
    await background.sync();
    for (const { name, stored } of runs) await this.#deleteBlocks(name, stored.firstBlock, stored.blockCount);
    return true;
  }

  async #deleteBlocks({ index, id }: RunName, first: number, end: number): Promise<void> {
    const { store, writer } = this.#background;
    for (let number = first; number < end && !this.#background.isClosed();) {
      const batch = store.batch();
      const stepEnd = Math.min(end, number + DELETED_PER_STEP);
      while (number < stepEnd) batch.delete(blockKey(index, id, number++));
      await writer.writeAsync(batch);
    }
  }

  /** Empties the gaps between the runs that were found at the start. */
  async #deleteOrphans(): Promise<void> {
    const background = this.#background;
    const index = this.#index.definition.id;
    const runs = this.#index.runs.filter(({ name }) => name.id < this.#orphansBelow);
    const last = partKey('block', index, this.#orphansBelow);
    this.#orphansBelow = 0;
    // The last process may have ended before the deletion of a description was durable.
    await background.sync();
    let start: Uint8Array = partKey('block', index, 0);
    for (const { name, stored } of runs.sort((a, b) => a.name.id - b.name.id)) {
      if (!background.isClosed())
        await background.store.clear({ start, end: blockKey(index, name.id, stored.firstBlock) });
      start = partKey('block', index, name.id + 1);
    }
    if (!background.isClosed()) await background.store.clear({ start, end: last });
  }
}

function deletionCountOf(runs: readonly Run[]): number {
  return runs.reduce((sum, run) => sum + run.deletionCount, 0);
}

function entryCountOf(runs: readonly Run[]): number {
  return runs.reduce((sum, run) => sum + run.entryCount, 0);
}

/** The smallest runs of which at least FAN_IN have about the same size; none if there are no such runs. */
function similarRuns(runs: readonly Run[]): readonly Run[] {
  const tierOf = ({ size }: Run): number => Math.floor(Math.log2(size) / Math.log2(FAN_IN));
  for (const tier of new Set(runs.map(tierOf).sort((a, b) => a - b))) {
    const similar = runs.filter((run) => tierOf(run) === tier);
    if (similar.length >= FAN_IN) return similar;
  }
  return [];
}
