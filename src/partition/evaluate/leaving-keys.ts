/**
 * Counts the keys that are created and deleted, from one log entry on, in the slots that are about to leave the
 * partition. With this and the earlier count (records/split-scan.ts), a split knows how many keys each side has, and
 * need not scan all keys while requests wait (replica/splitting.ts).
 */
import type { LogIndex } from '../../base/ids.ts';
import { DATABASE_COUNT, NAMESPACE_COUNT, type Namespace } from '../../values/value.ts';
import type { KeyCounts } from '../records/entry-format.ts';

export class LeavingKeys {
  /** The last entry whose changes are not counted here. */
  readonly after: LogIndex;
  readonly #isLeaving: (key: string) => boolean;
  readonly #keys = new Array<number>(NAMESPACE_COUNT).fill(0);
  readonly #expiring = new Array<number>(DATABASE_COUNT).fill(0);
  readonly #flushed = new Set<Namespace>();

  constructor(after: LogIndex, isLeaving: (key: string) => boolean) {
    this.after = after;
    this.#isLeaving = isLeaving;
  }

  /** A key was created (1) or deleted (-1), or such a change was undone. */
  count(namespace: Namespace, key: string, change: number): void {
    if (this.#isLeaving(key)) this.#keys[namespace] = (this.#keys[namespace] ?? 0) + change;
  }

  /** The same for keys that have an expiry. */
  countExpiring(database: Namespace, key: string, change: number): void {
    if (this.#isLeaving(key)) this.#expiring[database] = (this.#expiring[database] ?? 0) + change;
  }

  /** A flush has deleted all keys of the database, including those of the earlier count. Returns its undo. */
  flushed(database: Namespace): () => void {
    const [keys = 0, expiring = 0] = [this.#keys[database], this.#expiring[database]];
    const wasFlushed = this.#flushed.has(database);
    this.#flushed.add(database);
    [this.#keys[database], this.#expiring[database]] = [0, 0];
    return () => {
      if (!wasFlushed) this.#flushed.delete(database);
      [this.#keys[database], this.#expiring[database]] = [keys, expiring];
    };
  }

  /** The present counts, given the counts `before` at the start. */
  since(before: KeyCounts): KeyCounts {
    const sums = (counts: readonly number[], changes: readonly number[]): number[] =>
      counts.map((count, namespace) => (this.#flushed.has(namespace) ? 0 : count) + (changes[namespace] ?? 0));
    return { keys: sums(before.keys, this.#keys), expiring: sums(before.expiring, this.#expiring) };
  }
}
