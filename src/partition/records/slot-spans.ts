/** The slots of a partition, which are always consecutive. */
import { SLOT_COUNT, type Slot } from '../../base/ids.ts';

export interface SlotSpan {
  readonly first: Slot;
  /** Inclusive. */
  readonly last: Slot;
}

export function hasSlot({ first, last }: SlotSpan, slot: Slot): boolean {
  return slot >= first && slot <= last;
}

export function hasAllSlots({ first, last }: SlotSpan): boolean {
  return first === 0 && last === SLOT_COUNT - 1;
}

export function overlap(a: SlotSpan, b: SlotSpan): boolean {
  return a.first <= b.last && b.first <= a.last;
}
