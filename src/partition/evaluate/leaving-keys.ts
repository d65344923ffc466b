/**
 * Counts the keys that are created and deleted, from one log entry on, in the slots that are about to leave the
 * partition. With this and the earlier count (records/key-count.ts), a split knows how many keys each side has, and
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
  #isUnknown = false;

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

  /** A flush has deleted keys without looking at them. */
  flushed(): void {
    this.#isUnknown = true;
  }

  /** The present counts, given the counts `before` at the start; null if they are not known. */
  since(before: KeyCounts): KeyCounts | null {
    if (this.#isUnknown) return null;
    return {
      keys: before.keys.map((count, namespace) => count + (this.#keys[namespace] ?? 0)),
      expiring: before.expiring.map((count, database) => count + (this.#expiring[database] ?? 0)),
    };
  }
}
