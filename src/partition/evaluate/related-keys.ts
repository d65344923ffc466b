/**
 * Records which slots single requests use together, so that the balancer does not turn such requests into
 * cross-partition transactions. It sees the keys that are looked up, and therefore also those that a script computes.
 *
 * Hot path: `note` runs for each look-up. It computes no slot for a request that has a single key.
 */
import type { Slot } from '../../base/ids.ts';
import { slotOfKey } from '../../base/slots.ts';
import type { SlotSpan } from '../records/slot-spans.ts';

export class RelatedKeys {
  /** By the lowest slot of a request, the highest slot of any such request. The slots bound its size. */
  #recent = new Map<Slot, Slot>();
  #earlier = new Map<Slot, Slot>();
  #isRecording = false;
  #previousKey: string | null = null;
  /** The slots of the present request; -1 before its second key. */
  #first = -1;
  #last = -1;

  /** An evaluation begins. Background work, such as expiry, handles unrelated keys together and is not recorded. */
  begin(isRecording: boolean): void {
    this.#isRecording = isRecording;
    this.#previousKey = null;
    this.#first = -1;
  }

  note(key: string): void {
    const previous = this.#previousKey;
    this.#previousKey = key;
    if (previous !== null && this.#isRecording && previous !== key) this.#extend(previous, key);
  }

  #extend(previous: string, key: string): void {
    if (this.#first === -1) this.#first = this.#last = slotOfKey(previous);
    const slot = slotOfKey(key);
    if (slot < this.#first) this.#first = slot;
    else if (slot > this.#last) this.#last = slot;
    else return;
    this.noteSpan(this.#first, this.#last);
  }

  noteSpan(first: Slot, last: Slot): void {
    if (last > (this.#recent.get(first) ?? first)) this.#recent.set(first, last);
  }

  /** Forgets the requests from before the previous call. */
  age(): void {
    this.#earlier = this.#recent;
    this.#recent = new Map();
  }

  /** The slots that a split must keep together with the one before `at`; null if a split before `at` separates none. */
  spanAcross(at: Slot): SlotSpan | null {
    const span = { first: -1, last: -1 };
    for (const [first, last] of [...this.#earlier, ...this.#recent].sort(([a], [b]) => a - b)) {
      if (first > span.last) {
        if (first >= at) break;
        span.first = first;
      }
      span.last = Math.max(span.last, last);
    }
    return span.first < at && at <= span.last ? span : null;
  }
}
