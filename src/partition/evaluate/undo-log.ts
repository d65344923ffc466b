/**
 * The previous state of everything that an evaluation has changed in memory, oldest change first. Hot path: the records
 * are reused.
 */
import type { LogIndex, Timestamp } from '../../base/ids.ts';
import type { Namespace, Value } from '../../values/value.ts';
import type { Databases } from '../records/databases.ts';
import type { ResidentKey, SavedKey, NamespaceTable } from './resident.ts';

/** Number of records that are kept for reuse. */
const RECORDS_KEPT = 10_000;

export interface FlushedNamespace {
  readonly namespace: Namespace;
  readonly table: NamespaceTable;
  readonly flushedAt: Timestamp;
  readonly flushIndex: LogIndex;
  readonly keyCount: number;
  readonly expiringCount: number;
}

/** The meaning of database numbers before a swap. */
export interface SwappedNames {
  readonly databases: Databases;
  readonly swapIndex: LogIndex;
}

export class UndoRecord {
  resident: ResidentKey | null = null;
  value: Value | undefined;
  expiresAtMs = 0;
  version: Timestamp = 0;
  changedIndex: LogIndex = 0;
  unsaved: SavedKey | null = null;
  /**
   * The element of the key's large collection that was changed, null = none; and its payload, undefined = it was
   * absent.
   */
  element: string | null = null;
  payload: string | undefined;
  /** State of the large collection; null: it was not changed. */
  state: string | null = null;
  /** Set instead of `resident` for a flush. */
  flushed: FlushedNamespace | null = null;
  /** Set instead of `resident` for a swap of databases. */
  swapped: SwappedNames | null = null;
}

/**
 * A point in an evaluation to which it can be undone: the number of changes in memory, and the position in the batch.
 */
export class UndoMark {
  readonly opaque = 'savepoint' as const;
  readonly undoCount: number;
  /** Position in the batch. */
  readonly position: number;
  /** Messages that were published before. */
  publicationCount = 0;

  constructor(undoCount: number, position: number) {
    this.undoCount = undoCount;
    this.position = position;
  }
}

export class UndoLog {
  readonly #records: UndoRecord[] = [];
  /** Changes that can be undone. */
  count = 0;

  /** Frees memory after an evaluation with very many changes. */
  tidy(): void {
    if (this.#records.length > RECORDS_KEPT) this.#records.length = RECORDS_KEPT;
  }

  /** The record for the next change. */
  add(): UndoRecord {
    const present = this.#records[this.count];
    this.count++;
    if (present !== undefined) return present;
    const created = new UndoRecord();
    this.#records.push(created);
    return created;
  }

  /** The record of this change, counted from 0. Also valid for a change that was just undone by lowering `count`. */
  at(position: number): UndoRecord {
    return this.#records[position] as UndoRecord;
  }
}
