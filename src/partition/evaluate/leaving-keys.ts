/**
 * How many keys come and go in the slots that are about to leave the partition, from one log entry on. Together with the keys
 * that were there before (records/key-count.ts), a split knows what each part has without looking at all keys while requests
 * wait (replica/splitting.ts).
 */
import type { LogIndex } from '../../base/ids.ts';
import { DATABASE_COUNT, NAMESPACE_COUNT, type Namespace } from '../../values/value.ts';
import type { KeyCounts } from '../records/splits.ts';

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

  /** A key was created (1) or deleted (-1), or changes back. */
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

  /** The keys now, if there were `before` in the beginning; null if that is not known. */
  since(before: KeyCounts): KeyCounts | null {
    if (this.#isUnknown) return null;
    return {
      keys: before.keys.map((count, namespace) => count + (this.#keys[namespace] ?? 0)),
      expiring: before.expiring.map((count, database) => count + (this.#expiring[database] ?? 0)),
    };
  }
}
