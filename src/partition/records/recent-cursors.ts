/**
 * The record keys at which recent cursors of SCAN continue. A cursor that was used is kept for a repetition, but apart
 * from the others: a fast scan would otherwise push out the cursor of a slow one, which must then search its slot.
 */
import { SCAN_CURSORS_MAX } from '../limits.ts';

/** Oldest first. */
type Table = Map<bigint, Uint8Array>;

export class RecentCursors {
  readonly #unused: Table = new Map();
  readonly #used: Table = new Map();

  add(cursor: bigint, start: Uint8Array): void {
    addTo(this.#unused, cursor, start);
  }

  use(cursor: bigint): Uint8Array | undefined {
    const start = this.#unused.get(cursor);
    if (start === undefined) return this.#used.get(cursor);
    this.#unused.delete(cursor);
    addTo(this.#used, cursor, start);
    return start;
  }
}

function addTo(table: Table, cursor: bigint, start: Uint8Array): void {
  table.delete(cursor);
  table.set(cursor, start);
  const [oldest] = table.keys();
  if (oldest !== undefined && table.size > SCAN_CURSORS_MAX) table.delete(oldest);
}
