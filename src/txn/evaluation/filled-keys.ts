/**
 * Redis serves a blocked client before it runs the next request. Requests that share a commit are evaluated first, so a
 * later one could take the element that an earlier one has pushed for such a client. Clients block only on absent keys.
 * It is therefore enough to watch the lists and sorted sets that the commit creates, without knowing who waits.
 */
import type { WriteSet } from '../../partition/evaluate/overlay/write-set.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { isCollection } from '../../values/codec.ts';
import type { FetchedKeys } from './fetched-keys.ts';

export class FilledKeys {
  readonly #writes: WriteSet;
  readonly #source: FetchedKeys;
  /** The changes before this position have been looked at. */
  #position: number;
  /** The number of elements of each key that was absent. */
  readonly #counts = new Map<KeyName, number>();

  constructor(writes: WriteSet, source: FetchedKeys) {
    this.#writes = writes;
    this.#source = source;
    this.#position = writes.savepoint();
  }

  /** Looks at the changes since the last call. False if they have taken elements from a key that was filled before. */
  advance(): boolean {
    for (const [name, before] of this.#counts) {
      const count = this.#countAt(name);
      if (count < before) return false;
      this.#counts.set(name, count);
    }
    for (const name of this.#writes.keysChangedSince(this.#position)) {
      const count = this.#countAt(name);
      if (count > 0 && this.#source.objectAt(name) === null) this.#counts.set(name, count);
    }
    this.#position = this.#writes.savepoint();
    return true;
  }

  /** The number of elements that a blocked client could take. */
  #countAt({ namespace, key }: KeyName): number {
    const value = this.#writes.at(namespace, key)?.object?.value;
    const mayServe = value !== undefined && isCollection(value) && (value.type === 'list' || value.type === 'zset');
    return mayServe ? value.count : 0;
  }
}
