/**
 * Determines whether keys look like those of one node of a Redis Cluster. An RDB file does not say where it comes from,
 * but the keys of any other Redis are spread over all hash slots.
 */
import { SLOT_COUNT } from '../base/ids.ts';
import { slotOfKey } from '../base/slots.ts';

/** A node of a cluster lacks at least half of the slots, though after a resharding not in one range. */
const GAP_SLOTS_MIN = SLOT_COUNT / 8;
const CHANCE_MAX = 1e-9;

export class SlotCoverage {
  readonly #hasKeys = new Uint8Array(SLOT_COUNT);

  add(key: Buffer): void {
    this.#hasKeys[slotOfKey(key.toString('latin1'))] = 1;
  }

  /** True if a range of slots without keys is too long to be chance. The last slot and the first are neighbours. */
  get isPartial(): boolean {
    const slots = Array.from(this.#hasKeys.keys()).filter((slot) => this.#hasKeys[slot] === 1);
    const gaps = slots.map((slot, at) => (slots[at + 1] ?? (slots[0] ?? 0) + SLOT_COUNT) - slot - 1);
    const gap = Math.max(0, ...gaps);
    return gap >= GAP_SLOTS_MIN && slots.length * (1 - gap / SLOT_COUNT) ** (slots.length - 1) < CHANCE_MAX;
  }
}
