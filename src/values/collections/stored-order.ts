/**
 * The members of a large sorted set in the order of their scores, as they are stored: under an id of its own each
 * member has a second record, whose name is its order key (`orderKeyOf`). So the members near an order key can be read
 * without the others. A stream stores its pending entries by consumer in the same way (streams/pending-order.ts).
 * The counts of an order are stored under the same id, with names that begin with COUNTS_PREFIX.
 *
 * The leader writes the order in the background, in the order in which members are scanned, and follows every change of
 * those that have a record already (partition/leader/stored-orders.ts). The record of the key names the id once all
 * have one.
 */
import { sortedScore } from '../score.ts';
import { pendingKeyOf, pendingNameOf } from '../streams/pending-order.ts';
import type { ElementIndex, LargeCollection } from './large.ts';
import { PartialTable, type WantedRange } from './name-ranges.ts';
import type { Block } from './order-counts.ts';
import { SortedTable } from './sorted-table.ts';
import type { CollectionType } from './types.ts';

export const COUNTS_PREFIX = '\0\0';
/** Above the names of all counts, and below all order keys: a score of minus infinity begins with 0x00 0x0F. */
export const ORDER_KEYS_START = '\0\x01';

const SCORE_BYTES = 8;
/** Members that are put in order at once: a few ms. */
const ORDERED_AT_ONCE_MAX = 4_000;

/** The order key of a member: the text by which members are sorted. */
export function orderKeyOf(name: string, payload: string): string {
  return sortedScore(payload) + name;
}

/** The order key of an element of any type with a stored order; undefined if it is absent or has no record there. */
export function orderKeyIn(type: CollectionType, name: string, payload: string | undefined): string | undefined {
  if (payload === undefined) return undefined;
  return type === 'stream' ? pendingKeyOf(name, payload) : orderKeyOf(name, payload);
}

/** The reverse. */
export function memberAt(type: CollectionType, orderKey: string, payload: string): string {
  return type === 'stream' ? pendingNameOf(orderKey, payload) : orderKey.slice(SCORE_BYTES);
}

/** The loaded members of a partly loaded collection, in the stored order. */
export class PartialOrder extends PartialTable implements ElementIndex {
  readonly #type: CollectionType;
  readonly #positions: SortedTable;

  constructor(type: CollectionType) {
    const positions = new SortedTable();
    super(positions);
    this.#type = type;
    this.#positions = positions;
  }

  admitted(name: string, payload: string): void {
    this.changed(name, undefined, payload);
  }

  changed(name: string, before: string | undefined, after: string | undefined): void {
    if (before === after) return;
    const from = orderKeyIn(this.#type, name, before);
    const to = orderKeyIn(this.#type, name, after);
    if (from !== undefined) this.#positions.delete(from);
    if (to !== undefined) this.#positions.set(to, after ?? '');
  }

  copyFor(): null {
    return null;
  }

  /** The number of members below an order key in this block, which must be in memory. */
  countBelow(orderKey: string, { from, before }: Block): number {
    return before + this.#positions.countBelow(orderKey) - this.#positions.countBelow(from);
  }

  /** The wanted members with their payloads, in order. */
  members(wanted: WantedRange): readonly (readonly [name: string, payload: string])[] {
    const { first, end } = this.indexRangeOf(wanted);
    return Array.from({ length: end - first }, (_, i) => {
      const payload = this.#positions.payloadAt(first + i);
      return [memberAt(this.#type, this.#positions.nameAt(first + i), payload), payload];
    });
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

/** The order of the loaded members. Requires `mayOrderPart`. */
export function partialOrderOf(zset: LargeCollection): PartialOrder {
  if (zset.index instanceof PartialOrder) return zset.index;
  const order = new PartialOrder(zset.type);
  for (const [name, payload] of zset.held()) order.admitted(name, payload);
  zset.index = order;
  return order;
}
