/**
 * The change index: the keys of the records that have changed, by commit timestamp. It lets the archive and searches
 * for changes read only those records. It belongs to one node, covers all its replicas, and is written only while
 * history is on. On the hot path then: one call of `add` per applied batch.
 *
 * Problem. Versions are stored by key, so a search by time would read every key. One more LevelDB entry per change
 * would add half to the cost of a write, and would have to be deleted again.
 *
 * Idea. The batch that writes some versions also lists them in a few *pieces* (change-pieces.ts), which are ordered by
 * time. A piece is deleted when the history floor has passed it. The secondary indexes (indexes/) cannot do this job:
 * they know neither deletions nor older versions.
 *
 * Invariant. Every stored version with a timestamp above both the history floor and `from` is listed. Pieces may list
 * more, such as versions of a replica that has left, so they only say which records are worth reading.
 * - A piece is written atomically with its versions, also by a replay and by the install of a snapshot.
 * - Changes that were applied while history was off lie at or below the floor (history.ts).
 * - A batch that deletes pieces carries the floor.
 * - Builds that know only earlier data formats write no pieces. `from` is at least the greatest timestamp that the
 *   store had when it got the format. It is stored with the first piece. If it is lost, a later one is chosen.
 */
import type { Timestamp } from '../../base/ids.ts';
import type { BatchWriter } from './batch-writer.ts';
import { type ListedChange, PIECE_SPAN, pieceRange, putPieces, timestampOfPiece, visitPiece } from './change-pieces.ts';
import { isDataDamage } from './damage.ts';
import type { History } from './history.ts';
import { isEndOfRange, type KeyValueStore, readEntries, type StoreBatch } from './key-value-store.ts';
import { CHANGES_FROM_KEY, openMetadata, STORED_CHANGES_FROM, sealMetadata } from './metadata.ts';
import type { ChangeQuery, ChangeReader } from './types.ts';

/** The first data format with a change index. */
const FORMAT = 7;
const PIECES_PER_READ = 256;

export class ChangeIndex implements ChangeReader {
  readonly #store: KeyValueStore;
  readonly #history: History;
  readonly #writer: BatchWriter;
  #hasFormat = false;
  /** Null until it is first needed. */
  #from: Timestamp | null = null;
  #isFromStored = false;
  /** Covers the versions that are not listed and that the history has not observed. */
  #unlistedMax: Timestamp = 0;
  /** No piece is older. A deletion starts here, so that it does not pass over the pieces that were deleted before. */
  #oldest: Timestamp = 0;

  constructor(store: KeyValueStore, history: History, writer: BatchWriter) {
    this.#store = store;
    this.#history = history;
    this.#writer = writer;
  }

  /** The store is durably marked with this data format. */
  marked(format: number): void {
    if (this.#hasFormat || format < FORMAT) return;
    this.#hasFormat = true;
    this.#from = storedFrom(this.#store);
    this.#isFromStored = this.#from !== null;
  }

  noteRecovered(timestamp: Timestamp): void {
    this.#unlistedMax = Math.max(this.#unlistedMax, timestamp);
  }

  /** Lists versions that `batch` writes. Call it before the history observes their timestamps. */
  add(batch: StoreBatch, changes: readonly ListedChange[]): void {
    if (changes.length === 0) return;
    if (!this.#hasFormat) {
      for (const { timestamp } of changes) if (timestamp > this.#unlistedMax) this.#unlistedMax = timestamp;
      return;
    }
    this.#storeFrom(batch);
    this.#oldest = Math.min(this.#oldest, putPieces(batch, changes));
  }

  async read(query: ChangeQuery): Promise<boolean> {
    const { after, upTo, isStopped } = query;
    if (!this.#hasFormat || after < this.#chosenFrom()) return false;
    const iterator = this.#store.iterator(pieceRange(after + 1, upTo - (upTo % PIECE_SPAN) + PIECE_SPAN));
    try {
      for (;;) {
        const pieces = await iterator.nextv(PIECES_PER_READ);
        // The floor rises before pieces are deleted.
        if (pieces.length === 0) return after >= this.#history.floor;
        if (isStopped() || !pieces.every((piece) => visitPiece(piece, query))) return false;
      }
    } catch (error) {
      if (isDataDamage(error)) return false;
      throw error;
    } finally {
      await iterator.close();
    }
  }

  /** Deletes at most `countMax` pieces that the floor has passed, and returns their number. One call at a time. */
  async trim(countMax: number): Promise<number> {
    if (!this.#hasFormat || this.#history.mode === 'off') return 0;
    const keys = await this.#passedPieces(countMax);
    if (keys.length === 0 && this.#isFromStored) return 0;
    const batch = this.#store.batch();
    // Without a stored `from`, a node that sees no change would choose a later one at each start.
    this.#storeFrom(batch);
    for (const key of keys) batch.delete(key);
    await this.#writer.writeWithHistory(batch);
    return keys.length;
  }

  async #passedPieces(countMax: number): Promise<readonly Uint8Array[]> {
    const [start, end] = [this.#oldest, this.#history.floor + 1];
    if (start >= end) return [];
    // Pieces that are added from now on lower it again.
    this.#oldest = end;
    await this.#writer.settled();
    try {
      const pieces = await readEntries(this.#store, { ...pieceRange(start, end), keysOnly: true }, countMax);
      const keys = pieces.map(([key]) => key);
      const last = keys.at(-1);
      if (last !== undefined && !isEndOfRange(pieces, countMax))
        this.#oldest = Math.min(this.#oldest, timestampOfPiece(last));
      return keys;
    } catch (error) {
      // No reader needs these pieces, and they belong to no replica that could be rebuilt.
      if (isDataDamage(error)) return [];
      throw error;
    }
  }

  #chosenFrom(): Timestamp {
    return (this.#from ??= Math.max(this.#history.timestampMax, this.#unlistedMax));
  }

  #storeFrom(batch: StoreBatch): void {
    if (this.#isFromStored) return;
    this.#isFromStored = true;
    batch.put(CHANGES_FROM_KEY, sealMetadata(CHANGES_FROM_KEY, STORED_CHANGES_FROM, this.#chosenFrom()));
  }
}

/** Null if it is missing or damaged. */
function storedFrom(store: KeyValueStore): Timestamp | null {
  try {
    const value = store.getSync(CHANGES_FROM_KEY);
    return value === undefined ? null : openMetadata(CHANGES_FROM_KEY, STORED_CHANGES_FROM, value);
  } catch (error) {
    if (isDataDamage(error)) return null;
    throw error;
  }
}
