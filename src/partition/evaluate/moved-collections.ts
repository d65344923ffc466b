/**
 * Large collections and long strings that have moved to another key, in entries that LevelDB does not hold yet. Until
 * it does, their stored owner record names a key that no longer holds them, so the sweeper must not take them for
 * deleted.
 */
import type { LogIndex } from '../../base/ids.ts';
import { bareId } from '../../base/subrecord-ids.ts';

export class MovedCollections {
  /** By the id under which the elements are stored, the entry of the last move. */
  readonly #indexes = new Map<string, LogIndex>();

  /** Returns a function that undoes it. The entry of an undone move may never be written. */
  add(id: string, index: LogIndex): () => void {
    const bare = bareId(id);
    const before = this.#indexes.get(bare);
    this.#indexes.set(bare, index);
    return () => {
      if (before === undefined) this.#indexes.delete(bare);
      else this.#indexes.set(bare, before);
    };
  }

  has(id: string): boolean {
    return this.#indexes.has(bareId(id));
  }

  /** LevelDB holds everything up to `appliedIndex`. */
  applied(appliedIndex: LogIndex): void {
    for (const [id, index] of this.#indexes) if (index <= appliedIndex) this.#indexes.delete(id);
  }
}
