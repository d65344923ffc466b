/**
 * Counts the requests of a partition, and keeps the slots of a few, for the balancer. Hot path: `note` runs once per
 * request.
 */
import type { Slot } from '../../base/ids.ts';
import { slotOfKey } from '../../base/slots.ts';
import type { Call } from '../../commands/framework/call.ts';
import { firstKeyOf } from '../../commands/framework/key-indices.ts';
import { hasSlot, type SlotSpan } from '../records/slot-spans.ts';

/**
 * One in so many requests is looked at. A prime, so that clients that repeat a few requests are not always sampled at
 * the same one.
 */
const GAP = 61;
const SAMPLES_MAX = 128;

export class RequestSample {
  #count = 0;
  #takenCount = 0;
  #untilSample = GAP;
  /** The newest last. */
  readonly #slots: Slot[] = [];

  note(call: Call | undefined): void {
    this.#count++;
    if (--this.#untilSample > 0) return;
    this.#untilSample = GAP;
    const key = call === undefined ? undefined : firstKeyOf(call.command, call.argv);
    if (key !== undefined && this.#slots.push(slotOfKey(key.toString('latin1'))) > SAMPLES_MAX) this.#slots.shift();
  }

  /** Number of the requests since the last call. */
  takeCount(): number {
    const count = this.#count;
    this.#takenCount += count;
    this.#count = 0;
    return count;
  }

  get totalCount(): number {
    return this.#takenCount + this.#count;
  }

  samplesIn(span: SlotSpan): number {
    return this.#slots.filter((slot) => hasSlot(span, slot)).length;
  }
}
