/**
 * One secondary index, stored as a small log-structured merge tree within the store.
 *
 * Problem. A value of the store costs several microseconds to write and to compact, however short it is. One value for
 * each entry would make a SET of a new key much more expensive, and deleted entries would slow down later reads.
 *
 * Idea. Many entries share one value. The entries of a batch are written with its records, as one unsorted piece of
 * the *journal*, which is also kept in memory. A full journal is sorted and becomes a *run* (run.ts), and runs are
 * merged in the background (upkeep.ts). A read merges the journal and all runs (merge.ts).
 *
 * Invariants:
 * - An entry is in a piece or in a run at all times. One batch writes a run and deletes its pieces, so a power cut that
 *   removes that batch leaves the pieces. The log restores a piece that is removed, together with its records.
 * - An entry becomes visible only when its record is in the store, so an entry that looks obsolete is obsolete.
 * - The order of pieces and runs has no meaning, and an entry may be in several of them.
 */
import * as s from '../../../base/schema.ts';
import type { BatchWriter } from '../batch-writer.ts';
import { entriesIn, type KeyValueStore, readEntries, type StoreBatch } from '../key-value-store.ts';
import { openMetadata, sealMetadata } from '../metadata.ts';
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
import { MergingCursor, SortingCursor } from './merge.ts';
import { Run, RunWriter } from './run.ts';
import type { IndexDefinition, IndexEntry, IndexPage, IndexQuery } from './types.ts';

/** One batch deletes all pieces of a journal. */
const PIECES_MAX = 4_096;
const BLOCKS_PER_JOURNAL = 128;
const BLOCK_BYTES_MIN = 64;
/** Reads go through the whole journal. After they have read this many times its greatest size, it becomes a run. */
const JOURNAL_READS_MAX = 8;
/** Sorting an entry costs as much as looking at this many. */
const SORT_COST = 8;

export interface Piece {
  readonly id: number;
  readonly entries: Uint8Array;
}

/** The bounds are entries. */
interface Selection {
  readonly start: DataView;
  readonly end: DataView;
  readonly deadUpTo: number;
}

export interface IndexStorage {
  readonly store: KeyValueStore;
  readonly writer: BatchWriter;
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
  readonly #storage: IndexStorage;
  #pieces: Piece[] = [];
  /** The number of pieces that have left the journal. */
  #flushedCount = 0;
  #journalBytes = 0;
  #journalReadBytes = 0;
  #isFlushing = false;
  #nextId = 0;

  constructor(definition: IndexDefinition, storage: IndexStorage) {
    this.definition = definition;
    this.#storage = storage;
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
      const entries = openMetadata(key, s.rest, value);
      this.#pieces.push({ id: this.#noteId(key), entries });
      this.#journalBytes += entries.length;
    }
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
    return this.#journalBytes;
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

  /** Copies the entries into a batch. Pass the result to `written` when the batch is in the store. */
  addPiece(batch: StoreBatch, entries: Uint8Array): Piece {
    const id = this.#nextId++;
    const key = partKey('piece', this.definition.id, id);
    const sealed = sealMetadata(key, s.rest, entries);
    batch.put(key, sealed);
    return { id, entries: sealed.subarray(sealed.length - entries.length) };
  }

  written(piece: Piece): void {
    this.#pieces.push(piece);
    this.#journalBytes += piece.entries.length;
    if (this.#journalBytes >= this.#storage.journalBytesMax || this.#pieces.length >= PIECES_MAX) this.flush();
  }

  /** Turns the journal into a run. */
  flush(): void {
    if (this.#isFlushing || this.#pieces.length === 0) return;
    const { store, writer, flushed } = this.#storage;
    const pieceCount = this.#pieces.length;
    const entries = Buffer.concat(this.#pieces.map((piece) => piece.entries));
    const batch = store.batch();
    const target = this.beginRun();
    target.addAll(batch, sortedJournal(entries));
    const run = target.finish(batch, store);
    run?.describeIn(batch);
    for (const { id } of this.#pieces) batch.delete(partKey('piece', this.definition.id, id));
    this.#isFlushing = true;
    writer.write(batch, () => {
      this.#isFlushing = false;
      this.#pieces.splice(0, pieceCount);
      this.#flushedCount += pieceCount;
      this.#journalBytes -= entries.length;
      this.#journalReadBytes = 0;
      if (run !== null) this.runs = [...this.runs, run];
      flushed();
    });
  }

  /** Null if pieces after `since` have left the journal. Throws KahunaError 'DATA_DAMAGED'. */
  read({ slots, deadUpTo = -1, since, visitsMax, ...bounds }: IndexQuery): IndexPage | null {
    if (since !== undefined && since < this.#flushedCount) return null;
    const pieces = since === undefined ? this.#pieces : this.#pieces.slice(since - this.#flushedCount);
    const [start, end] = [entryOfBound(bounds.start), entryOfBound(bounds.end)];
    const runs = since === undefined ? this.runs.filter(({ stored }) => stored.timestampMax > deadUpTo) : [];
    const journal = sortedJournal(this.#select(pieces, { start, end, deadUpTo }));
    const cursor = new MergingCursor([journal, ...runs.map((run) => run.cursor(start))]);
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
    return { entries, next, revision: this.#flushedCount + this.#pieces.length, deletionCount };
  }

  #select(pieces: readonly Piece[], { start, end, deadUpTo }: Selection): Buffer {
    const found = new EntryWriter();
    for (const { entries } of pieces) {
      this.#journalReadBytes += entries.length;
      const view = viewOf(entries);
      for (let at = 0; at < entries.length; at = entryEnd(view, at)) {
        const isWithin = compareEntries(view, at, start, 0) >= 0 && compareEntries(view, at, end, 0) < 0;
        if (isWithin && timestampAt(view, at) > deadUpTo) found.copy(view, at);
      }
    }
    this.#journalReadBytes += SORT_COST * found.length;
    return found.take();
  }
}

function sortedJournal(entries: Buffer): MergingCursor {
  return new MergingCursor([new SortingCursor(viewOf(entries))], { isJournal: true });
}
