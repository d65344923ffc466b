/**
 * Divides a range of the stored order of a sorted set into blocks of equal size (order-counts.ts).
 *
 * The order keys in the range are read from a snapshot of the store, which takes a while. Changes that are made
 * meanwhile to order keys that have not been reached yet are noted, and the notes override the snapshot. So it does not
 * matter which of those changes the snapshot contains.
 */
import { countBelow, NAMES_END } from './name-ranges.ts';
import { SortedTable } from './sorted-table.ts';

export const BLOCK_MEMBERS = 128;

const PRESENT = '1';
const ABSENT = '';

/** Order keys in order, as they were read. */
export interface ReadOrderKeys {
  readonly length: number;
  at(index: number): string;
}

export class Recount {
  /** The last order key of each block. */
  readonly #ends: string[] = [NAMES_END];
  readonly #counts: number[] = [0];
  /** The highest order key among the members that were counted. */
  #last = '';
  /** All members up to this order key are counted. */
  #reached = '';
  #noted = new SortedTable();

  /** Takes the next order keys of the snapshot; an empty list means that there are no more. */
  read(orderKeys: ReadOrderKeys): void {
    const { length } = orderKeys;
    const reached = length === 0 ? NAMES_END : orderKeys.at(length - 1);
    const noted = this.#notedUpTo(reached);
    if (noted.size === 0) this.#appendAll(orderKeys);
    else {
      const present = new Set(Array.from({ length }, (_, i) => orderKeys.at(i)));
      for (const [orderKey, state] of noted) {
        if (state === PRESENT) present.add(orderKey);
        else present.delete(orderKey);
      }
      const sorted = [...present].sort((a, b) => (a < b ? -1 : 1));
      this.#appendAll({ length: sorted.length, at: (index) => sorted[index] as string });
    }
    this.#reached = reached;
    if (length === 0) this.#noted = new SortedTable();
  }

  #notedUpTo(reached: string): ReadonlyMap<string, string> {
    const noted = this.#noted;
    const found = new Map<string, string>();
    for (let at = noted.countBelow(`${this.#reached}\0`); at < noted.size && noted.nameAt(at) <= reached; at++)
      found.set(noted.nameAt(at), noted.payloadAt(at));
    return found;
  }

  /** Appends order keys that follow all others. Only the last one of each block is looked at. */
  #appendAll(orderKeys: ReadOrderKeys): void {
    for (let from = 0; from < orderKeys.length;) {
      const at = this.#counts.length - 1;
      const headroom = BLOCK_MEMBERS - (this.#counts[at] as number);
      if (headroom <= 0) {
        this.#beginBlock();
        continue;
      }
      const to = Math.min(orderKeys.length, from + headroom);
      (this.#counts[at] as number) += to - from;
      this.#last = orderKeys.at(to - 1);
      from = to;
    }
  }

  /** Ends the last block at the last member. */
  #beginBlock(): void {
    this.#ends[this.#ends.length - 1] = this.#last;
    this.#ends.push(NAMES_END);
    this.#counts.push(0);
  }

  /** Records that a member was added or removed at an order key. */
  changed(orderKey: string, isPresent: boolean): void {
    if (orderKey > this.#reached) {
      this.#noted.set(orderKey, isPresent ? PRESENT : ABSENT);
      return;
    }
    const isLast = orderKey > this.#last;
    if (isLast && isPresent && (this.#counts.at(-1) as number) >= BLOCK_MEMBERS) this.#beginBlock();
    (this.#counts[countBelow(this.#ends, orderKey)] as number) += isPresent ? 1 : -1;
    if (isLast && isPresent) this.#last = orderKey;
  }

  /** The last order key and the number of members of each block. The last block has no upper bound. */
  blocks(): readonly { readonly end: string; readonly count: number }[] {
    return this.#ends.map((end, i) => ({ end, count: this.#counts[i] as number }));
  }
}
