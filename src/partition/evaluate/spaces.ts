/**
 * The state of whole spaces at a partition's leader, ahead of commit: their key counts, how many keys have an expiry,
 * the last flush, and the database number of each.
 *
 * A flush removes all keys of a space from memory at once and stores its timestamp. Every record of the space that is
 * not newer is dead, and is deleted later.
 *
 * Invariant: the counts here are the applied ones plus the changes in entries and in the open batch.
 */
import type { LogIndex, Timestamp } from '../../base/ids.ts';
import { DATABASE_COUNT, SPACE_COUNT, type Space } from '../../values/value.ts';
import { afterSwap, type Databases, type SwapChange, UNSWAPPED } from '../records/databases.ts';
import type { PartitionState } from '../records/partition-state.ts';
import type { Batch } from './batch.ts';
import type { LeavingKeys } from './leaving-keys.ts';
import type { ResidentKey, ResidentTable, SpaceTable } from './resident.ts';
import type { FlushedSpace, SwappedNames } from './undo-log.ts';

/** Maximum number of keys that a flush turns into tombstones one by one. */
const FLUSH_TOMBSTONES_MAX = 10_000;

export class Spaces {
  readonly #batch: Batch;
  readonly #residents: ResidentTable;
  readonly #keyCounts: number[] = new Array<number>(SPACE_COUNT).fill(0);
  /** By database: keys that have an expiry. */
  readonly #expiringCounts: number[] = new Array<number>(DATABASE_COUNT).fill(0);
  readonly #flushedAt: Timestamp[] = new Array<number>(SPACE_COUNT).fill(0);
  readonly #flushIndex: LogIndex[] = new Array<number>(SPACE_COUNT).fill(0);

  /** Ahead of commit, like the counts. */
  databases: Databases = UNSWAPPED;
  /** The entry of the last swap in this tenure; 0 if there was none. */
  swapIndex: LogIndex = 0;
  /** Set while the partition is being split. */
  leaving: LeavingKeys | null = null;

  constructor(batch: Batch, residents: ResidentTable) {
    this.#batch = batch;
    this.#residents = residents;
  }

  /** Starts from the applied state. */
  reset(state: PartitionState): void {
    for (let space = 0; space < SPACE_COUNT; space++) {
      this.#keyCounts[space] = state.keyCounts[space] ?? 0;
      this.#flushedAt[space] = state.flushedAt[space] ?? 0;
      this.#flushIndex[space] = 0;
    }
    this.databases = state.databases;
    this.swapIndex = 0;
    for (let space = 0; space < DATABASE_COUNT; space++) this.#expiringCounts[space] = state.expiringCounts[space] ?? 0;
  }

  /** The flushes and swaps so far. */
  get whole(): Pick<PartitionState, 'flushedAt' | 'databases'> {
    return { flushedAt: this.#flushedAt, databases: this.databases };
  }

  /** The space of a database number. Other spaces are their own number. */
  spaceOf(number: number): Space {
    return this.databases.spaces[number] ?? number;
  }

  /** The reverse of `spaceOf`. */
  numberOf(space: Space): number {
    return space < DATABASE_COUNT ? this.databases.spaces.indexOf(space) : space;
  }

  /** Timestamp of the swap that gave the space its number; 0 = none. */
  namedAt(space: Space): Timestamp {
    return this.databases.namedAt[space] ?? 0;
  }

  /** Exchanges the spaces of two database numbers. Returns the previous state, for `restoreNames`. */
  swap(change: SwapChange, heldFloor: Timestamp): SwappedNames {
    const { databases, swapIndex } = this;
    this.databases = afterSwap(databases, change, heldFloor);
    this.swapIndex = this.#batch.index;
    return { databases, swapIndex };
  }

  restoreNames({ databases, swapIndex }: SwappedNames): void {
    this.databases = databases;
    this.swapIndex = swapIndex;
  }

  keyCount(space: Space): number {
    return this.#keyCounts[space] ?? 0;
  }

  expiringCount(database: Space): number {
    return this.#expiringCounts[database] ?? 0;
  }

  /** Commit timestamp below which records of the space are dead. */
  flushedAt(space: Space): Timestamp {
    return this.#flushedAt[space] ?? 0;
  }

  /** The entry of the last flush in this tenure; 0 if there was none. */
  flushIndex(space: Space): LogIndex {
    return this.#flushIndex[space] ?? 0;
  }

  /** The key was created (1) or deleted (-1). */
  count({ space, key }: ResidentKey, change: number): void {
    this.#count(space, change);
    this.leaving?.count(space, key, change);
  }

  #count(space: Space, change: number): void {
    this.#keyCounts[space] = (this.#keyCounts[space] ?? 0) + change;
    this.#batch.countChange(space, change);
  }

  /** The expiry of a key changes; 0 = none. An absent key has none. */
  countExpiring({ space, key }: ResidentKey, beforeMs: number, afterMs: number): void {
    if ((beforeMs === 0) === (afterMs === 0) || space >= DATABASE_COUNT) return;
    const change = afterMs === 0 ? -1 : 1;
    this.#addExpiring(space, change);
    this.leaving?.countExpiring(space, key, change);
  }

  #addExpiring(space: Space, change: number): void {
    this.#expiringCounts[space] = (this.#expiringCounts[space] ?? 0) + change;
    this.#batch.expiringChange(space, change);
  }

  /** Empties a database. Returns the previous state, for `restore`. */
  flush(space: Space, timestamp: Timestamp): FlushedSpace {
    const flushed: FlushedSpace = {
      space,
      table: this.#residents.takeOut(space),
      flushedAt: this.flushedAt(space),
      flushIndex: this.flushIndex(space),
      keyCount: this.keyCount(space),
      expiringCount: this.expiringCount(space),
    };
    this.#leaveTombstones(flushed.table, flushed.keyCount, timestamp);
    this.#flushedAt[space] = timestamp;
    this.#flushIndex[space] = this.#batch.index;
    this.#count(space, -flushed.keyCount);
    this.leaving?.flushed();
    this.#addExpiring(space, -flushed.expiringCount);
    return flushed;
  }

  restore(flushed: FlushedSpace): void {
    this.#residents.restore(flushed.space, flushed.table);
    this.#flushedAt[flushed.space] = flushed.flushedAt;
    this.#flushIndex[flushed.space] = flushed.flushIndex;
    this.#count(flushed.space, flushed.keyCount);
    this.#addExpiring(flushed.space, flushed.expiringCount);
  }

  /**
   * WATCH must notice exactly the keys that a flush has deleted: those that existed are absent from now on, and others
   * for as long as before. For very many keys, and for keys that were not in memory, only the time of the flush is
   * stored; a watch on an absent key may then fail unnecessarily.
   */
  #leaveTombstones(table: SpaceTable, keyCount: number, timestamp: Timestamp): void {
    if (table.keys.size > FLUSH_TOMBSTONES_MAX) {
      this.#residents.forgetUpTo(timestamp);
      return;
    }
    let presentCount = 0;
    for (const taken of table.keys.values()) if (taken.value !== undefined) presentCount++;
    if (presentCount < keyCount) this.#residents.forgetUpTo(timestamp);
    for (const taken of table.keys.values()) {
      const tombstone = this.#residents.add(taken.space, taken.key);
      tombstone.version = taken.value === undefined ? taken.version : timestamp;
      tombstone.changedIndex = this.#batch.index;
      this.#residents.charge(tombstone);
      this.#residents.tombstones.add(tombstone);
    }
  }
}
