/** Collects the names that come first in a range, from sources in any order, in bounded memory. */
import { compareIn, isInRange, type KeyRange } from '../../../base/key-range.ts';

/** A name counts once more for this many bytes, so that the limit also bounds the bytes. */
const BYTES_PER_NAME = 512;

export class FirstNames {
  readonly #range: KeyRange;
  readonly #countMax: number;
  #names = new Set<string>();
  #count = 0;
  /** Names after this one are dropped. */
  #last: string | null = null;

  constructor(range: KeyRange, countMax: number) {
    this.#range = range;
    this.#countMax = countMax;
  }

  add(name: string): void {
    if (!this.#isWanted(name) || this.#names.has(name)) return;
    this.#names.add(name);
    this.#count += weightOf(name);
    if (this.#count > 2 * this.#countMax) this.sorted();
  }

  /** A source has not told the names after this one. */
  endAt(name: string): void {
    if (this.#isWanted(name)) this.#last = name;
  }

  /** All names that were added, up to and including `last`; without a limit if that is null. */
  sorted(): { readonly names: readonly string[]; readonly last: string | null } {
    const all = [...this.#names].filter((name) => this.#isWanted(name)).sort((a, b) => compareIn(this.#range, a, b));
    const names: string[] = [];
    this.#count = 0;
    for (const name of all) {
      if (this.#count > this.#countMax) break;
      this.#count += weightOf(name);
      names.push(name);
    }
    if (names.length < all.length) this.#last = names.at(-1) ?? null;
    this.#names = new Set(names);
    return { names, last: this.#last };
  }

  #isWanted(name: string): boolean {
    return isInRange(this.#range, name) && (this.#last === null || compareIn(this.#range, name, this.#last) <= 0);
  }
}

function weightOf(name: string): number {
  return 1 + Math.floor(name.length / BYTES_PER_NAME);
}
