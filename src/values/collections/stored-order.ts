/**
 * The members of a large sorted set in the order of their scores, as they are stored: under an id of its own each
 * member has a second record, whose name is its order key (`orderKeyOf`). So the members near an order key can be read
 * without the others.
 *
 * The leader writes the order in the background, in the order in which members are scanned, and follows every change of
 * those that have a record already (partition/leader/stored-orders.ts). The record of the key names the id once all
 * have one.
 */
import { sortedScore } from '../score.ts';
import type { ElementIndex, LargeCollection } from './large.ts';
import { type NameRange, PartialTable, type WantedRange } from './name-ranges.ts';
import type { OrderCounts } from './order-counts.ts';
import type { Block } from './order-counts.ts';
import { SortedTable } from './sorted-table.ts';

const SCORE_BYTES = 8;
/** Members that are put in order at once: a few ms. */
const ORDERED_AT_ONCE_MAX = 4_000;

/** The order key of a member: the text by which members are sorted. */
export function orderKeyOf(name: string, payload: string): string {
  return sortedScore(payload) + name;
}

/** The reverse. */
export function memberAt(orderKey: string): string {
  return orderKey.slice(SCORE_BYTES);
}

/** The loaded members of a partly loaded sorted set, in order. */
export class PartialOrder implements ElementIndex {
  readonly #positions = new SortedTable();
  readonly #partial = new PartialTable(this.#positions);
  /** Counts all members, whether loaded or not; null until a rank is first needed. */
  counts: OrderCounts | null = null;

  admitted(name: string, payload: string): void {
    this.#positions.set(orderKeyOf(name, payload), payload);
  }

  changed(name: string, before: string | undefined, after: string | undefined): void {
    if (before === after) return;
    const from = before === undefined ? undefined : orderKeyOf(name, before);
    const to = after === undefined ? undefined : orderKeyOf(name, after);
    if (from !== undefined) this.#positions.delete(from);
    if (to !== undefined) this.#positions.set(to, after ?? '');
    if (this.counts === null || from === to) return;
    if (from !== undefined) this.counts.changed(from, false);
    if (to !== undefined) this.counts.changed(to, true);
  }

  get memoryBytes(): number {
    return this.counts?.memoryBytes ?? 0;
  }

  copyFor(): null {
    return null;
  }

  /** All members in this range of order keys are in memory. */
  complete(range: NameRange): void {
    this.#partial.complete(range);
  }

  /** True if all that is wanted is in memory. */
  holds(wanted: WantedRange): boolean {
    return this.#partial.holds(wanted);
  }

  /** The number of members below an order key in this block, which must be in memory. */
  countBelow(orderKey: string, { from, before }: Block): number {
    return before + this.#positions.countBelow(orderKey) - this.#positions.countBelow(from);
  }

  /** The wanted members with their payloads, in order. */
  members(wanted: WantedRange): readonly (readonly [name: string, payload: string])[] {
    const { first, end } = this.#partial.indexRangeOf(wanted);
    return Array.from({ length: end - first }, (_, i) => [
      memberAt(this.#positions.nameAt(first + i)),
      this.#positions.payloadAt(first + i),
    ]);
  }
}

/**
 * Replaces the index while the collection is being fully loaded: maintaining a partial order would only slow that down.
 */
export const NO_ORDER: ElementIndex = { changed: () => undefined, admitted: () => undefined, copyFor: () => null };

/** True if the loaded members are worth ordering separately: the others are not in memory, but are stored in order. */
export function mayOrderPart(zset: LargeCollection): boolean {
  if (zset.isFullyLoaded || zset.storedOrder?.isComplete !== true) return false;
  return zset.index === null ? zset.heldCount <= ORDERED_AT_ONCE_MAX : zset.index instanceof PartialOrder;
}

/** The counts of a partly loaded sorted set; null until a rank is first needed. */
export function countsOf(zset: LargeCollection): OrderCounts | null {
  return zset.index instanceof PartialOrder ? zset.index.counts : null;
}

/** The order of the loaded members. Requires `mayOrderPart`. */
export function partialOrderOf(zset: LargeCollection): PartialOrder {
  if (zset.index instanceof PartialOrder) return zset.index;
  const order = new PartialOrder();
  for (const [name, payload] of zset.held()) order.admitted(name, payload);
  zset.index = order;
  return order;
}
