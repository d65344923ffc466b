/** Sets and orders of keys. */
import type { GroupId } from '../base/ids.ts';
import { KeyMap } from '../partition/records/key-map.ts';
import type { KeyName } from '../partition/records/transaction-parts.ts';
import type { Partitions } from './host.ts';
import type { Namespace } from '../values/value.ts';

export function isSameName(a: KeyName, b: KeyName): boolean {
  return a.namespace === b.namespace && a.key === b.key;
}

/** Sorts keys by partition, in order of first mention. */
export function keysByGroup<T extends KeyName>(
  keys: readonly T[],
  partitions: Pick<Partitions, 'groupOf'>,
): ReadonlyMap<GroupId, readonly T[]> {
  const groups = new Map<GroupId, T[]>();
  for (const key of keys) {
    const group = partitions.groupOf(key.key);
    const present = groups.get(group);
    if (present === undefined) groups.set(group, [key]);
    else present.push(key);
  }
  return groups;
}

/** Keys without repetition, in order of first mention. */
export class KeySet {
  readonly names: KeyName[] = [];
  readonly #known = new KeyMap<true>();

  constructor(names: readonly KeyName[]) {
    this.addAll(names);
  }

  addAll(names: readonly KeyName[]): void {
    for (const name of names) this.add(name);
  }

  has({ namespace, key }: KeyName): boolean {
    return this.#known.get(namespace, key) === true;
  }

  add({ namespace, key }: KeyName): void {
    if (this.#known.get(namespace, key) === true) return;
    this.#known.set(namespace, key, true);
    this.names.push({ namespace, key });
  }
}

export const NO_KEYS: Pick<KeySet, 'has'> = new KeySet([]);

/** A fence reads the record of its lock, and may read the key of the same name. */
export function readByFence(locks: readonly KeyName[], database: Namespace): readonly KeyName[] {
  return locks.flatMap((lock) => [lock, { namespace: database, key: lock.key }]);
}

/** The order in which every transaction locks the keys of a partition. */
export function byKey(a: KeyName, b: KeyName): number {
  if (a.namespace !== b.namespace) return a.namespace - b.namespace;
  return a.key < b.key ? -1 : Number(a.key > b.key);
}
