/**
 * One secondary index, stored as a small log-structured merge tree within the store.
 *
 * Problem. A value of the store costs several microseconds to write and to compact, however short it is. One value for
 * each entry would make a SET of a new key much more expensive, and deleted entries would slow down later reads.
 *
 * Idea. Many entries share one value, and most are written only once. New entries join the *journal*, which is unsorted
 * and in memory. A full journal is sorted and becomes a *run* (run.ts), and runs are merged in the background
 * (upkeep.ts). A read merges the journal and all runs (merge.ts). The Raft log has all changes since the last sync of
 * the store, so only a sync has to save the journal: it writes the part that is new as one *piece*.
 *
 * Invariants:
 * - After a sync, each earlier entry is in a piece or in a run. One batch writes a run and deletes its pieces, so a
 *   power cut that removes that batch leaves the pieces. A restart takes later entries from the log: by the replay
 *   after a power cut, and by `DataStore.reindex` otherwise.
 * - An entry becomes visible only when its record is in the store, so an entry that looks obsolete is obsolete.
 * - The order of pieces and runs has no meaning, and an entry may be in several of them.
 */
import type { Pacer } from '../../../base/pacer.ts';
import { atOnce, type InSteps } from '../../../base/in-steps.ts';
import * as s from '../../../base/schema.ts';
import { runAs } from '../../../base/stalls.ts';
import type { BatchWriter } from '../batch-writer.ts';
import { entriesIn, type KeyValueStore, readEntries, type StoreBatch } from '../key-value-store.ts';
import { openMetadata, sealMetadata } from '../metadata.ts';
import type { Prefetcher } from '../prefetcher.ts';
import {
  compareEntries,
  decodeEntry,
  entryEnd,
  entryOfBound,
  EntryWriter,
  idOfKey,
  isDeletionAt,
  partKey,
  partRange,
  progressKey,
  slotAt,
  sortKeyAt,
  STORED_RUN,
  timestampAt,
  viewOf,
} from './format.ts';
import { ListedCursor, MergingCursor, reversed, SortingCursor, VISITS_PER_STEP } from './merge.ts';
import { pack, unpack } from './packing.ts';
import { RecentPositions } from './recent-positions.ts';
import { Run, RunWriter } from './run.ts';
import { sortedOffsets } from './sort.ts';
import type { IndexDefinition, IndexEntry, IndexPage, IndexQuery } from './types.ts';

/** One batch deletes all pieces of a journal. */
const PIECES_MAX = 4_096;
/** A sync that would save this share of a full journal turns it into a run instead, which is not written again. */
const PIECE_SHARE_MAX = 1 / 4;
/** The journal keeps its memory for the next entries, unless that exceeds its greatest size by this factor. */
const KEPT_JOURNALS_MAX = 3;
/** A journal that has grown to this many times its greatest size is written without further rests. */
const HURRIED_JOURNALS = 2;
const BLOCKS_PER_JOURNAL = 128;
const BLOCK_BYTES_MIN = 64;
/** Reads go through the whole journal. After they have read this many times its greatest size, it becomes a run. */
const JOURNAL_READS_MAX = 8;
/** Sorting an entry costs as much as looking at this many. */
const SORT_COST = 8;

/** The bounds are entries. */
interface Selection {
  readonly start: DataView;
  readonly end: DataView;
  readonly deadUpTo: number;
}

export interface IndexStorage {
  readonly store: KeyValueStore;
  readonly writer: BatchWriter;
  readonly cpuPace: Pacer | undefined;
  readonly journalBytesMax: number;
  /** A run was added. */
  readonly flushed: () => void;
}

export class StoredIndex {
  readonly definition: IndexDefinition;
  runs: readonly Run[] = [];
  /** All records before this stored key are indexed. */
  indexedUpTo: Uint8Array = Buffer.alloc(0);
  /** Entries of runs that reads have visited although they were cancelled. upkeep.ts resets it. */
  cancelledCount = 0;
  /** The calls of `read` so far. */
  readCount = 0;
  readonly recentPositions = new RecentPositions();
  readonly #storage: IndexStorage;
  readonly #journal: EntryWriter;
  /** The bytes that have left the journal, and those that are stored. Both only grow. */
  #flushedBytes = 0;
  #savedBytes = 0;
  readonly #pieceIds: number[] = [];
  #journalReadBytes = 0;
  /** The run or piece that is being written. The journal only grows meanwhile. */
  #writing: Promise<void> | null = null;
  #nextId = 0;

  constructor(definition: IndexDefinition, storage: IndexStorage) {
    this.definition = definition;
    this.#storage = storage;
    this.#journal = new EntryWriter(KEPT_JOURNALS_MAX * storage.journalBytesMax);
  }

  /** Rejects with KahunaError 'DATA_DAMAGED'. */
  async load(): Promise<void> {
    const { store } = this.#storage;
    const index = this.definition.id;
    const runs: Run[] = [];
    for await (const [key, value] of entriesIn(store, partRange('run', index)))
      runs.push(new Run(store, { index, id: this.#noteId(key) }, openMetadata(key, STORED_RUN, value)));
    this.runs = runs;
    for await (const [key, value] of entriesIn(store, partRange('piece', index))) {
      this.#journal.append(unpack(openMetadata(key, s.rest, value)));
      this.#pieceIds.push(this.#noteId(key));
    }
    this.#savedBytes = this.#revision();
    // An interrupted merge leaves blocks without a description.
    const [last] = await readEntries(store, { ...partRange('block', index), keysOnly: true, isReverse: true }, 1);
    if (last !== undefined) this.#noteId(last[0]);
    const progress = store.getSync(progressKey(index));
    if (progress !== undefined) this.indexedUpTo = openMetadata(progressKey(index), s.rest, progress);
  }

  #noteId(key: Uint8Array): number {
    const id = idOfKey(key);
    this.#nextId = Math.max(this.#nextId, id + 1);
    return id;
  }

  /** All runs and pieces that are begun from now on have this number or a greater one. */
  get nextId(): number {
    return this.#nextId;
  }

  get journalBytes(): number {
    return this.#journal.length;
  }

  /** The bytes that the journal has ever received. */
  #revision(): number {
    return this.#flushedBytes + this.#journal.length;
  }

  get blockBytes(): number {
    return Math.max(BLOCK_BYTES_MIN, this.#storage.journalBytesMax / BLOCKS_PER_JOURNAL);
  }

  beginRun(): RunWriter {
    return new RunWriter({ index: this.definition.id, id: this.#nextId++ }, this.blockBytes);
  }

  saveProgress(batch: StoreBatch, indexedUpTo: Uint8Array): void {
    const key = progressKey(this.definition.id);
    batch.put(key, sealMetadata(key, s.rest, indexedUpTo));
  }

  /** The records of the entries are in the store. */
  add(entries: Uint8Array): void {
    this.#journal.append(entries);
    if (this.#journal.length >= this.#storage.journalBytesMax) this.flush();
  }

  /** Writes the entries that are only in memory now. */
  async save(): Promise<void> {
    for (const wanted = this.#revision(); this.#savedBytes < wanted; await this.#writing) {
      const isLong = this.#revision() - this.#savedBytes >= PIECE_SHARE_MAX * this.#storage.journalBytesMax;
      if (isLong || this.#pieceIds.length >= PIECES_MAX) this.flush();
      else this.#writing ??= this.#write((batch) => this.#addPiece(batch));
    }
  }

  /** Begins to turn the journal into a run, unless it is being written. */
  flush(): void {
    if (this.#journal.length > 0) this.#writing ??= this.#write((batch) => this.#addRun(batch));
  }

  async settled(): Promise<void> {
    await this.#writing;
  }

  /** `fill` adds the present journal to the batch. Its result is called when that is written. */
  async #write(fill: (batch: StoreBatch) => InSteps<() => void>): Promise<void> {
    const { store, writer, cpuPace, journalBytesMax } = this.#storage;
    const revision = this.#revision();
    const batch = store.batch();
    const steps = fill(batch);
    const takeStep = (): IteratorResult<undefined, () => void> => runAs('indexing', () => steps.next());
    let step = takeStep();
    while (step.done !== true) {
      const isPaced = cpuPace !== undefined && this.#journal.length < HURRIED_JOURNALS * journalBytesMax;
      step = isPaced ? await cpuPace.run(takeStep) : takeStep();
    }
    await writer.writeAsync(batch);
    this.#savedBytes = revision;
    this.#writing = null;
    step.value();
  }

  *#addPiece(batch: StoreBatch): InSteps<() => void> {
    const id = this.#nextId++;
    const key = partKey('piece', this.definition.id, id);
    const packed = yield* pack(this.#journal.entriesFrom(this.#savedBytes - this.#flushedBytes));
    batch.put(key, sealMetadata(key, s.rest, packed));
    return () => this.#pieceIds.push(id);
  }

  *#addRun(batch: StoreBatch): InSteps<() => void> {
    const { length } = this.#journal;
    const { store, flushed } = this.#storage;
    const target = this.beginRun();
    const cursor = yield* sortedJournal(this.#journal.entriesFrom(0));
    for (;;) {
      cursor.visitsMax = cursor.visitCount + VISITS_PER_STEP;
      target.addAll(batch, cursor);
      if (cursor.unvisited === undefined) break;
      yield;
    }
    const run = target.finish(batch, store);
    run?.describeIn(batch);
    for (const id of this.#pieceIds.splice(0)) batch.delete(partKey('piece', this.definition.id, id));
    return () => {
      this.#journal.dropUpTo(length);
      this.#flushedBytes += length;
      this.#journalReadBytes = 0;
      if (run !== null) this.runs = [...this.runs, run];
      flushed();
    };
  }

  /** See Indexes.prefetch. Throws KahunaError 'DATA_DAMAGED'. */
  prefetch(
    { deadUpTo = -1, isReverse = false, visitsMax, ...bounds }: IndexQuery,
    prefetcher: Prefetcher,
  ): Promise<unknown> | null {
    const [start, end] = [entryOfBound(bounds.start), entryOfBound(bounds.end)];
    const isCold = (key: Uint8Array): boolean => prefetcher.isCold(key);
    return prefetcher.fetch(
      this.#runsAfter(deadUpTo).flatMap((run) => run.keysToRead({ start, end, isReverse }, visitsMax, isCold)),
    );
  }

  #runsAfter(timestamp: number): readonly Run[] {
    return this.runs.filter(({ stored }) => stored.timestampMax > timestamp);
  }

  /** Null if entries after `since` have left the journal. Throws KahunaError 'DATA_DAMAGED'. */
  read({ slots, deadUpTo = -1, isReverse = false, since, visitsMax, ...bounds }: IndexQuery): IndexPage | null {
    this.readCount++;
    if (since !== undefined && since < this.#flushedBytes) return null;
    const unsorted = this.#journal.entriesFrom(since === undefined ? 0 : since - this.#flushedBytes);
    const [start, end] = [entryOfBound(bounds.start), entryOfBound(bounds.end)];
    const runs = since === undefined ? this.#runsAfter(deadUpTo) : [];
    const journal = atOnce(sortedJournal(this.#select(unsorted, { start, end, deadUpTo })));
    const sequences = isReverse
      ? [reversed(journal), ...runs.map((run) => new ListedCursor(run.descending(start, end)))]
      : [journal, ...runs.map((run) => run.cursor(start))];
    const cursor = new MergingCursor(sequences, { isReverse });
    cursor.end = end;
    cursor.visitsMax = visitsMax;
    const entries: IndexEntry[] = [];
    let [addedCount, deletionCount] = [0, 0];
    while (cursor.advance()) {
      const { view, at } = cursor;
      if (isDeletionAt(view, at)) {
        deletionCount++;
        continue;
      }
      addedCount++;
      const slot = slotAt(view, at);
      if (timestampAt(view, at) > deadUpTo && (slots === undefined || (slot >= slots.first && slot <= slots.last)))
        entries.push(decodeEntry(this.definition, view, at));
    }
    if (runs.length > 0) this.cancelledCount += cursor.visitCount - addedCount;
    if (this.#journalReadBytes >= JOURNAL_READS_MAX * this.#storage.journalBytesMax) this.flush();
    const { unvisited } = cursor;
    const next = unvisited === undefined ? null : sortKeyAt(unvisited.view, unvisited.at);
    return { entries, next, revision: this.#revision(), deletionCount };
  }

  #select(entries: Uint8Array, { start, end, deadUpTo }: Selection): Buffer {
    const found = new EntryWriter();
    const view = viewOf(entries);
    for (let at = 0; at < entries.length; at = entryEnd(view, at)) {
      const isWithin = compareEntries(view, at, start, 0) >= 0 && compareEntries(view, at, end, 0) < 0;
      if (isWithin && timestampAt(view, at) > deadUpTo) found.copy(view, at);
    }
    this.#journalReadBytes += entries.length + SORT_COST * found.length;
    return found.take();
  }
}

function* sortedJournal(entries: Buffer): InSteps<MergingCursor> {
  const view = viewOf(entries);
  return new MergingCursor([new SortingCursor(view, yield* sortedOffsets(view))], { isJournal: true });
}
