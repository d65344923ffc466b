/**
 * The flushes and swaps of a transaction so far. A *space* is here the number that a database had when the transaction
 * began: the partitions know it by that number until the commit.
 */
import { exchanged, UNSWAPPED } from '../../partition/records/databases.ts';
import type { WholeChange } from '../../partition/records/open-transactions.ts';
import { DATABASE_COUNT, type Space } from '../../values/value.ts';

const NUMBERS = UNSWAPPED.spaces;
const ALL_FLUSHED = 2 ** DATABASE_COUNT - 1;

/** Immutable, so that a savepoint can keep it. */
export class ChangedDatabases {
  /** By number. */
  readonly #spaces: readonly Space[];
  /** One bit for each space. */
  readonly #flushed: number;

  constructor(spaces = NUMBERS, flushed = 0) {
    this.#spaces = spaces;
    this.#flushed = flushed;
  }

  spaceOf(number: number): Space {
    return this.#spaces[number] ?? number;
  }

  numberOf(space: Space): number {
    return space < DATABASE_COUNT ? this.#spaces.indexOf(space) : space;
  }

  isFlushed(space: Space): boolean {
    return (this.#flushed & (1 << space)) !== 0;
  }

  afterFlush(what: Space | 'all'): ChangedDatabases {
    return new ChangedDatabases(this.#spaces, what === 'all' ? ALL_FLUSHED : this.#flushed | (1 << what));
  }

  afterSwap(first: number, second: number): ChangedDatabases {
    return new ChangedDatabases(exchanged(this.#spaces, { first, second }), this.#flushed);
  }

  /** Partitions apply these before the changes of keys. */
  get flushes(): readonly WholeChange[] {
    if (this.#flushed === ALL_FLUSHED) return [{ kind: 'flush', what: 'all' }];
    return NUMBERS.filter((space) => this.isFlushed(space)).map((what) => ({ kind: 'flush', what }));
  }

  /** At most fifteen, with the effect of all swaps. Partitions apply them last. */
  get swaps(): readonly WholeChange[] {
    const swaps: WholeChange[] = [];
    let spaces = NUMBERS;
    for (const first of NUMBERS) {
      const second = spaces.indexOf(this.spaceOf(first));
      if (second === first) continue;
      swaps.push({ kind: 'swap', first, second });
      spaces = exchanged(spaces, { first, second });
    }
    return swaps;
  }
}
