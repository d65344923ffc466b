/** Chooses the slot at which a partition is split. That slot is the first one of the new partition; 0 means none. */
import type { Slot } from '../../base/ids.ts';
import type { SlotSpan } from '../../partition/records/slot-spans.ts';
import { spanAcross } from './relation-table.ts';

/**
 * A split is useful only if each side gets at least this share. A single hot key, or one hash tag, cannot be divided.
 */
const PART_SHARE_MIN = 0.2;

/** The bytes or the requests in a range of slots. */
export type AmountIn = (span: SlotSpan) => Promise<number>;

export interface SplitPoints {
  /** The slot that divides the amount best. */
  readonly middle: Slot;
  /** The best slot that separates no keys which requests use together. */
  readonly unrelated: Slot;
}

export async function splitPointsOf(
  slots: SlotSpan,
  amountIn: AmountIn,
  related: readonly SlotSpan[],
): Promise<SplitPoints> {
  const total = await amountIn(slots);
  const amountBefore = (at: Slot): Promise<number> => amountIn({ first: slots.first, last: at - 1 });
  const middle = new BestPoint(total);
  for (let low = slots.first + 1, high = slots.last; low <= high;) {
    const at = (low + high) >> 1;
    const before = await amountBefore(at);
    middle.consider(at, before);
    if (before * 2 < total) low = at + 1;
    else high = at - 1;
  }
  const span = middle.at === 0 ? null : spanAcross(related, middle.at);
  if (span === null) return { middle: middle.at, unrelated: middle.at };
  const unrelated = new BestPoint(total);
  for (const at of [span.first, span.last + 1])
    if (at > slots.first && at <= slots.last) unrelated.consider(at, await amountBefore(at));
  return { middle: middle.at, unrelated: unrelated.at };
}

class BestPoint {
  at: Slot = 0;
  readonly #total: number;
  #smallerSide: number;

  constructor(total: number) {
    this.#total = total;
    this.#smallerSide = total * PART_SHARE_MIN;
  }

  consider(at: Slot, amountBefore: number): void {
    const smallerSide = Math.min(amountBefore, this.#total - amountBefore);
    if (smallerSide <= this.#smallerSide) return;
    this.#smallerSide = smallerSide;
    this.at = at;
  }
}
