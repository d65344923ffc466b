/**
 * The state of each namespace at a partition's leader, including uncommitted changes: their key counts, how many keys
 * have an expiry, the last flush, and the database number of each.
 *
 * A flush removes all keys of a namespace from memory at once and stores its timestamp. Every record of the namespace
 * that is not newer is dead, and is deleted later.
 *
 * Invariant: the counts here are the applied ones plus the changes in entries and in the open batch.
 */
import type { LogIndex, Timestamp } from '../../base/ids.ts';
import { DATABASE_COUNT, NAMESPACE_COUNT, type Namespace } from '../../values/value.ts';
import { afterSwap, type Databases, type SwapChange, UNSWAPPED } from '../records/databases.ts';
import type { PartitionState } from '../records/partition-state.ts';
import type { Batch } from './batch.ts';
import type { NamespaceKeys } from './cache/namespace-keys.ts';
import type { LeavingKeys } from './leaving-keys.ts';
import type { ResidentTable } from './cache/resident.ts';
import type { ResidentKey } from './cache/resident-key.ts';

/** Maximum number of keys that a flush turns into tombstones one by one. */
const FLUSH_TOMBSTONES_MAX = 10_000;

export class Namespaces {
  readonly #batch: Batch;
  readonly #residents: ResidentTable;
  readonly #keyCounts: number[] = new Array<number>(NAMESPACE_COUNT).fill(0);
  /** By database: keys that have an expiry. */
  readonly #expiringCounts: number[] = new Array<number>(DATABASE_COUNT).fill(0);
  readonly #flushedAt: Timestamp[] = new Array<number>(NAMESPACE_COUNT).fill(0);
  readonly #flushIndex: LogIndex[] = new Array<number>(NAMESPACE_COUNT).fill(0);

  /** Includes uncommitted changes, like the counts. */
  databases: Databases = UNSWAPPED;
  /** The entry of the last swap under this leader; 0 if there was none. */
  swapIndex: LogIndex = 0;
  /** Set while the partition is being split. */
  leaving: LeavingKeys | null = null;

  constructor(batch: Batch, residents: ResidentTable) {
    this.#batch = batch;
    this.#residents = residents;
  }

  /** Starts from the applied state. */
  reset(state: PartitionState): void {
    for (let namespace = 0; namespace < NAMESPACE_COUNT; namespace++) {
      this.#keyCounts[namespace] = state.keyCounts[namespace] ?? 0;
      this.#flushedAt[namespace] = state.flushedAt[namespace] ?? 0;
      this.#flushIndex[namespace] = 0;
      if (this.keyCount(namespace) === 0) this.#residents.noteEmpty(namespace);
    }
    this.databases = state.databases;
    this.swapIndex = 0;
    for (let namespace = 0; namespace < DATABASE_COUNT; namespace++)
      this.#expiringCounts[namespace] = state.expiringCounts[namespace] ?? 0;
  }

  /** The flushes and swaps so far. */
  get partitionWide(): Pick<PartitionState, 'flushedAt' | 'databases'> {
    return { flushedAt: this.#flushedAt, databases: this.databases };
  }

  /** The namespace of a database number. Other namespaces are their own number. */
  namespaceOf(number: number): Namespace {
    return this.databases.namespaces[number] ?? number;
  }

  /** The reverse of `namespaceOf`. */
  numberOf(namespace: Namespace): number {
    return namespace < DATABASE_COUNT ? this.databases.namespaces.indexOf(namespace) : namespace;
  }

  /** Timestamp of the swap that gave the namespace its number; 0 = none. */
  namedAt(namespace: Namespace): Timestamp {
    return this.databases.namedAt[namespace] ?? 0;
  }

  /** Exchanges the namespaces of two database numbers. Returns a function that undoes it. */
  swap(change: SwapChange, heldFloor: Timestamp): () => void {
    const { databases, swapIndex } = this;
    this.databases = afterSwap(databases, change, heldFloor);
    this.swapIndex = this.#batch.index;
    return () => {
      this.databases = databases;
      this.swapIndex = swapIndex;
    };
  }

  keyCount(namespace: Namespace): number {
    return this.#keyCounts[namespace] ?? 0;
  }

  expiringCount(database: Namespace): number {
    return this.#expiringCounts[database] ?? 0;
  }

  /** Commit timestamp below which records of the namespace are dead. */
  flushedAt(namespace: Namespace): Timestamp {
    return this.#flushedAt[namespace] ?? 0;
  }

  /** The entry of the last flush under this leader; 0 if there was none. */
  flushIndex(namespace: Namespace): LogIndex {
    return this.#flushIndex[namespace] ?? 0;
  }

  /** The key was created (1) or deleted (-1). */
  count({ namespace, key }: ResidentKey, change: number): void {
    this.#count(namespace, change);
    this.leaving?.count(namespace, key, change);
  }

  #count(namespace: Namespace, change: number): void {
    const count = this.keyCount(namespace) + change;
    this.#keyCounts[namespace] = count;
    if (count === 0) this.#residents.noteEmpty(namespace);
    this.#batch.countChange(namespace, change);
  }

  /** The expiry of a key changes; 0 = none. An absent key has none. */
  countExpiring({ namespace, key }: ResidentKey, beforeMs: number, afterMs: number): void {
    if ((beforeMs === 0) === (afterMs === 0) || namespace >= DATABASE_COUNT) return;
    const change = afterMs === 0 ? -1 : 1;
    this.#addExpiring(namespace, change);
    this.leaving?.countExpiring(namespace, key, change);
  }

  #addExpiring(namespace: Namespace, change: number): void {
    this.#expiringCounts[namespace] = (this.#expiringCounts[namespace] ?? 0) + change;
    this.#batch.expiringChange(namespace, change);
  }

  /** Empties a database. Returns a function that undoes it. */
  flush(namespace: Namespace, timestamp: Timestamp): () => void {
    const table = this.#residents.takeOut(namespace);
    const flushedAt = this.flushedAt(namespace);
    const flushIndex = this.flushIndex(namespace);
    const keyCount = this.keyCount(namespace);
    const expiringCount = this.expiringCount(namespace);
    this.#leaveTombstones(table, keyCount, timestamp);
    this.#flushedAt[namespace] = timestamp;
    this.#flushIndex[namespace] = this.#batch.index;
    this.#count(namespace, -keyCount);
    const undoLeaving = this.leaving?.flushed(namespace);
    this.#addExpiring(namespace, -expiringCount);
    return () => {
      undoLeaving?.();
      this.#residents.restore(namespace, table);
      this.#flushedAt[namespace] = flushedAt;
      this.#flushIndex[namespace] = flushIndex;
      this.#count(namespace, keyCount);
      this.#addExpiring(namespace, expiringCount);
    };
  }

  /**
   * WATCH must notice exactly the keys that a flush has deleted: those that existed are absent from now on, and others
   * for as long as before. For very many keys, and for keys that were not in memory, only the time of the flush is
   * stored; a watch on an absent key may then fail unnecessarily.
   */
  #leaveTombstones(table: NamespaceKeys, keyCount: number, timestamp: Timestamp): void {
    if (table.size > FLUSH_TOMBSTONES_MAX) {
      this.#residents.forgetUpTo(timestamp);
      return;
    }
    let presentCount = 0;
    for (const taken of table.values()) if (taken.value !== undefined) presentCount++;
    if (presentCount < keyCount) this.#residents.forgetUpTo(timestamp);
    for (const taken of table.values()) {
      const tombstone = this.#residents.add(taken.namespace, taken.key);
      tombstone.version = taken.value === undefined ? taken.version : timestamp;
      tombstone.changedIndex = this.#batch.index;
      this.#residents.charge(tombstone);
      this.#residents.tombstones.add(tombstone);
    }
  }
}
