/**
 * The members of a large sorted set in the order of their scores, as they are stored: under an id of its own each member
 * has a second record, whose name is its place (`placeOf`). So the members near a place are read without the others.
 *
 * The leader writes the order behind other requests, in the order in which members are scanned, and follows every change
 * of those that have a record already (partition/leader/stored-orders.ts). The record of the key names the id once all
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

/** Where a member stands among the others: they are sorted by this text. */
export function orderKeyOf(name: string, payload: string): string {
  return sortedScore(payload) + name;
}

/** The reverse. */
export function memberAt(orderKey: string): string {
  return orderKey.slice(SCORE_BYTES);
}

/** The members in memory of a sorted set, in order, while others are not in memory. */
export class PartialOrder implements ElementIndex {
  readonly #positions = new SortedTable();
  readonly #partial = new PartialTable(this.#positions);
  /** Of all members, in memory or not; null before a rank is asked for. */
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

  /** All members in this range of places are in memory. */
  complete(range: NameRange): void {
    this.#partial.complete(range);
  }

  /** True if all that is wanted is in memory. */
  holds(wanted: WantedRange): boolean {
    return this.#partial.holds(wanted);
  }

  /** How many members lie below a place of this block, which is in memory. */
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

/** Takes the place of the index while all elements are being loaded: the order of a part would only slow that down. */
export const NO_ORDER: ElementIndex = { changed: () => undefined, admitted: () => undefined, copyFor: () => null };

/** True if the members in memory are worth an order of their own: others are not, and are stored in order. */
export function mayOrderPart(zset: LargeCollection): boolean {
  if (zset.isFullyLoaded || zset.storedOrder?.isComplete !== true) return false;
  return zset.index === null ? zset.heldCount <= ORDERED_AT_ONCE_MAX : zset.index instanceof PartialOrder;
}

/** Of a sorted set of which only a part is in memory; null before a rank was asked for. */
export function countsOf(zset: LargeCollection): OrderCounts | null {
  return zset.index instanceof PartialOrder ? zset.index.counts : null;
}

/** Of a sorted set of which a part may be ordered. */
export function partialOrderOf(zset: LargeCollection): PartialOrder {
  if (zset.index instanceof PartialOrder) return zset.index;
  const order = new PartialOrder();
  for (const [name, payload] of zset.held()) order.admitted(name, payload);
  zset.index = order;
  return order;
}
