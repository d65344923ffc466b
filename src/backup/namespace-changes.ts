/** The last flush and the last swap of each namespace in each slot, since a backup. */
import { SLOT_COUNT, type Timestamp } from '../base/ids.ts';
import type { NamespaceChange } from '../partition/records/backup/changes.ts';
import type { EntryName } from '../partition/records/backup/entries.ts';
import { DATABASE_COUNT } from '../values/value.ts';

/** The metadata group counts as one more slot. */
const SLOTS = SLOT_COUNT + 1;

export class NamespaceChanges {
  readonly #flushedAt = new Float64Array(DATABASE_COUNT * SLOTS);
  readonly #swappedAt = new Float64Array(DATABASE_COUNT * SLOTS);
  readonly #databases = new Uint8Array(DATABASE_COUNT * SLOTS);

  add(name: EntryName, change: NamespaceChange): void {
    const times = change.kind === 'flush' ? this.#flushedAt : this.#swappedAt;
    const last = indexOf({ ...name, slot: change.lastSlot });
    for (let index = indexOf(name); index <= last; index++) {
      if (change.timestamp <= (times[index] ?? 0)) continue;
      times[index] = change.timestamp;
      if (change.kind === 'swap') this.#databases[index] = change.database;
    }
  }

  /** Keys that were committed up to this timestamp are gone; 0 if there was no flush. */
  flushedAt(name: EntryName): Timestamp {
    return this.#flushedAt[indexOf(name)] ?? 0;
  }

  /** The database number of the namespace; null if there was no swap. */
  databaseOf(name: EntryName): number | null {
    const index = indexOf(name);
    return (this.#swappedAt[index] ?? 0) === 0 ? null : (this.#databases[index] ?? null);
  }
}

/** Points past the end of the tables for the namespaces of no database, which are neither flushed nor swapped. */
function indexOf({ slot, namespace }: EntryName): number {
  return namespace * SLOTS + slot;
}
