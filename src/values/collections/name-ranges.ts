/** Ranges of names of elements that are sorted by name, and which of those ranges are fully loaded. */
import type { SortedTable } from './sorted-table.ts';

/** Appended to a name, it gives the upper bound of all names with that prefix. Names contain no such character. */
export const NAMES_END = '\u0100';

/** Both names are included. */
export interface NameRange {
  readonly from: string;
  readonly to: string;
}

/** The first `count` elements of a range, or the last ones. */
export interface WantedRange extends NameRange {
  readonly count: number;
  readonly isReverse?: boolean;
  /** The range has exactly that many elements. */
  readonly isAll?: boolean;
}

/** Beyond this number, a range is forgotten: among the older half, the one that is cheapest to read again. */
export const RANGES_MAX = 64;

/** From the first up to, not including, the end. */
export interface IndexRange {
  readonly first: number;
  readonly end: number;
}

/** The loaded elements of a partly loaded collection, by name, and the ranges that are fully loaded. */
export class PartialTable {
  readonly #table: SortedTable;
  /** None of them overlaps another. */
  #known: readonly NameRange[] = [];

  constructor(table: SortedTable) {
    this.#table = table;
  }

  /** All elements in this range are in memory. */
  complete(range: NameRange): void {
    let { from, to } = range;
    const apart: NameRange[] = [];
    for (const known of this.#known) {
      if (known.to < from || known.from > to) apart.push(known);
      else {
        from = known.from < from ? known.from : from;
        to = known.to > to ? known.to : to;
      }
    }
    if (apart.length === RANGES_MAX) {
      const counts = apart.slice(0, RANGES_MAX / 2).map((known) => this.countIn(known));
      apart.splice(counts.indexOf(Math.min(...counts)), 1);
    }
    this.#known = [...apart, { from, to }];
  }

  /** True if all that is wanted is in memory. */
  holds({ from, to, count, isReverse = false, isAll = false }: WantedRange): boolean {
    if (from > to || (isAll && this.countIn({ from, to }) === count)) return true;
    const known = this.#knownAt(isReverse ? to : from);
    if (known === undefined) return false;
    if (isReverse ? known.from <= from : known.to >= to) return true;
    const { first, end } = this.#between(isReverse ? { from: known.from, to } : { from, to: known.to });
    return end - first >= count;
  }

  /**
   * The part of a wanted range that must still be read. It starts at the last name of the part that is in memory, so
   * that the two are merged.
   */
  missing(wanted: WantedRange): WantedRange {
    const { from, to, count, isReverse = false } = wanted;
    const known = this.#knownAt(isReverse ? to : from);
    if (known === undefined) return wanted;
    const held = this.countIn(isReverse ? { from: known.from, to } : { from, to: known.to });
    const rest = isReverse ? { from, to: known.from } : { from: known.to, to };
    return { ...rest, count: count - held + 1, isReverse };
  }

  #knownAt(name: string): NameRange | undefined {
    return this.#known.find((range) => range.from <= name && name <= range.to);
  }

  /** The indexes of the wanted elements, which must be in memory. */
  indexRangeOf(wanted: WantedRange): IndexRange {
    const { first, end } = this.#between(wanted);
    if (end - first <= wanted.count) return { first, end };
    return wanted.isReverse === true ? { first: end - wanted.count, end } : { first, end: first + wanted.count };
  }

  /** How many are in memory. */
  countIn(range: NameRange): number {
    const { first, end } = this.#between(range);
    return end - first;
  }

  #between({ from, to }: NameRange): IndexRange {
    const first = this.#table.countBelow(from);
    const end = this.#table.countBelow(to) + (this.#table.get(to) === undefined ? 0 : 1);
    return { first, end: Math.max(first, end) };
  }
}

/** The number of the sorted names that are below this one. */
export function countBelow(sorted: readonly string[], name: string): number {
  let low = 0;
  for (let high = sorted.length; low < high;) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as string) < name) low = middle + 1;
    else high = middle;
  }
  return low;
}
