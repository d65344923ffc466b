/**
 * The flushes and swaps of a transaction so far. Here a *namespace* is the number that a database had when the
 * transaction began: the partitions know it by that number until the commit.
 */
import { exchanged, UNSWAPPED } from '../../partition/records/databases.ts';
import type { PartitionWideChange } from '../../partition/records/open-transactions.ts';
import { DATABASE_COUNT, type Namespace } from '../../values/value.ts';

const NUMBERS = UNSWAPPED.namespaces;
const ALL_FLUSHED = 2 ** DATABASE_COUNT - 1;

/** Immutable, so that a savepoint can keep it. */
export class ChangedDatabases {
  /** By number. */
  readonly #namespaces: readonly Namespace[];
  /** One bit for each namespace. */
  readonly #flushed: number;

  constructor(namespaces = NUMBERS, flushed = 0) {
    this.#namespaces = namespaces;
    this.#flushed = flushed;
  }

  namespaceOf(number: number): Namespace {
    return this.#namespaces[number] ?? number;
  }

  databaseOf(namespace: Namespace): number {
    return namespace < DATABASE_COUNT ? this.#namespaces.indexOf(namespace) : namespace;
  }

  isFlushed(namespace: Namespace): boolean {
    return (this.#flushed & (1 << namespace)) !== 0;
  }

  afterFlush(what: Namespace | 'all'): ChangedDatabases {
    return new ChangedDatabases(this.#namespaces, what === 'all' ? ALL_FLUSHED : this.#flushed | (1 << what));
  }

  afterSwap(first: number, second: number): ChangedDatabases {
    return new ChangedDatabases(exchanged(this.#namespaces, { first, second }), this.#flushed);
  }

  /** Partitions apply these before the changes of keys. */
  get flushes(): readonly PartitionWideChange[] {
    if (this.#flushed === ALL_FLUSHED) return [{ kind: 'flush', what: 'all' }];
    return NUMBERS.filter((namespace) => this.isFlushed(namespace)).map((what) => ({ kind: 'flush', what }));
  }

  /** At most fifteen swaps that have the combined effect of all swaps so far. Partitions apply them last. */
  get swaps(): readonly PartitionWideChange[] {
    const swaps: PartitionWideChange[] = [];
    let namespaces = NUMBERS;
    for (const first of NUMBERS) {
      const second = namespaces.indexOf(this.namespaceOf(first));
      if (second === first) continue;
      swaps.push({ kind: 'swap', first, second });
      namespaces = exchanged(namespaces, { first, second });
    }
    return swaps;
  }
}
