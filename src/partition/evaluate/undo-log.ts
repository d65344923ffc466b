/**
 * The previous state of everything that an evaluation has changed in memory, oldest change first. Hot path: the records
 * are reused.
 */
import type { LogIndex, Timestamp } from '../../base/ids.ts';
import { bareId } from '../../base/subrecord-ids.ts';
import { NO_MARK } from '../../values/lock-marks.ts';
import { pagesIdOf } from '../../values/string.ts';
import type { Value } from '../../values/value.ts';
import type { ResidentKey, SavedKey } from './cache/resident-key.ts';

/** Number of records that are kept for reuse. */
const RECORDS_KEPT = 10_000;

/** A key that an evaluation has changed. */
export interface ChangedKey {
  readonly resident: ResidentKey;
  /** Its value before; undefined: it was absent. */
  readonly before: Value | undefined;
  /** Names of the changed elements, as long as the key holds the same large collection. */
  readonly elements: Set<string>;
}

export class UndoRecord {
  resident: ResidentKey | null = null;
  value: Value | undefined;
  expiresAtMs = 0;
  lockMark = NO_MARK;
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
  /** Undoes a flush, a swap or the note of a move, which have no `resident`, or a change of an order's counts. */
  restore: (() => void) | null = null;

  /** Releases the objects that the record refers to. */
  clear(): void {
    this.resident = null;
    this.value = undefined;
    this.unsaved = null;
    this.payload = undefined;
    this.restore = null;
  }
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

  /** Forgets all changes. */
  clear(): void {
    for (let i = 0; i < this.count; i++) this.at(i).clear();
    this.count = 0;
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

  /** Adds a record with the present state of the key, which is about to change. */
  remember(resident: ResidentKey): UndoRecord {
    const undo = this.add();
    undo.resident = resident;
    undo.value = resident.value;
    undo.expiresAtMs = resident.expiresAtMs;
    undo.lockMark = resident.lockMark;
    undo.version = resident.version;
    undo.changedIndex = resident.changedIndex;
    undo.unsaved = resident.unsaved;
    undo.element = null;
    undo.state = null;
    return undo;
  }

  /** The record of this change, counted from 0. Also valid for a change that was just undone by lowering `count`. */
  at(position: number): UndoRecord {
    return this.#records[position] as UndoRecord;
  }

  /** The keys that were changed since the savepoint, in the order of their first change. */
  since(savepoint: UndoMark): Iterable<ChangedKey> {
    const changed = new Map<ResidentKey, ChangedKey>();
    for (let i = savepoint.undoCount; i < this.count; i++) {
      const { resident, value: before, element } = this.at(i);
      if (resident === null) continue;
      const known = changed.get(resident) ?? { resident, before, elements: new Set<string>() };
      changed.set(resident, known);
      if (element !== null) known.elements.add(element);
    }
    return changed.values();
  }

  /** The first changed key that held this value, which holds it again once the evaluation is undone. */
  firstHolderOf(value: Value): ResidentKey | null {
    for (let i = 0; i < this.count; i++) if (this.at(i).value === value) return this.at(i).resident;
    return null;
  }

  /** The same for a string whose pages are stored under this id, which is a new object after each change. */
  firstOwnerOf(id: string): ResidentKey | null {
    if (id === '') return null;
    for (let i = 0; i < this.count; i++)
      if (bareId(pagesIdOf(this.at(i).value)) === bareId(id)) return this.at(i).resident;
    return null;
  }

  /** True if this evaluation has made the key's value, which is therefore gone once the evaluation is undone. */
  isNew(resident: ResidentKey, value: Value): boolean {
    const holder = this.firstHolderOf(value) ?? resident;
    for (let i = 0; i < this.count; i++) if (this.at(i).resident === holder) return this.at(i).value !== value;
    return false;
  }

  /** The keys that this evaluation has changed; one may come several times. */
  *keys(): Generator<string, void, undefined> {
    for (let i = 0; i < this.count; i++) {
      const { resident } = this.at(i);
      if (resident !== null) yield resident.key;
    }
  }
}
