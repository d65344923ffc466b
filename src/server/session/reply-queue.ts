/**
 * Pending replies, in request order. They become ready in any order, and leave from the head only. Hot path: one link
 * per command (bench: test/server/dispatch-cost).
 */
import { mustExist } from '../../base/assert.ts';
import type { ReplyBuffer } from '../../resp/encode.ts';
import { bulkBytes } from '../../resp/reply.ts';
import { Mark, type ReplySlot } from './pending.ts';

export class ReplyQueue {
  #head: ReplySlot | null = null;
  #tail: ReplySlot | null = null;
  #waitingBytes = 0;
  #waitingCount = 0;

  get isEmpty(): boolean {
    return this.#head === null;
  }

  /** Slot of the oldest request that is not answered. */
  get first(): ReplySlot | null {
    return this.#head;
  }

  /** Slot of the latest request that is not answered. */
  get last(): ReplySlot | null {
    return this.#tail;
  }

  /** Bytes of bulk replies that are ready and wait for an earlier one. */
  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  /** Replies that are ready and wait for an earlier one. */
  get waitingCount(): number {
    return this.#waitingCount;
  }

  append(slot: ReplySlot): void {
    if (this.#tail === null) this.#head = slot;
    else this.#tail.next = slot;
    this.#tail = slot;
  }

  /** Puts a slot before the latest one, which must exist. */
  insertBeforeLast(slot: ReplySlot): void {
    const last = mustExist(this.#tail, 'the queue is not empty');
    slot.next = last;
    if (this.#head === last) {
      this.#head = slot;
      return;
    }
    let before = mustExist(this.#head, 'the queue is not empty');
    while (before.next !== last) before = mustExist(before.next, 'the latest slot ends the queue');
    before.next = slot;
  }

  /** A reply is ready. True if it, and perhaps some behind it, can leave. */
  filled(slot: ReplySlot): boolean {
    if (slot === this.#head) return true;
    this.#waitingBytes += bulkBytes(slot.reply);
    this.#waitingCount++;
    return false;
  }

  /** Moves the replies that are in order into the output. Returns how many. */
  drain(output: ReplyBuffer): number {
    let slot = this.#head;
    let count = 0;
    while (slot !== null && slot.isDone) {
      // The first was not ready until now; those behind it have waited.
      if (count > 0) this.#waitingBytes -= bulkBytes(slot.reply);
      if (!slot.isSilent) output.write(slot.reply, slot.protocol);
      else if (slot instanceof Mark) slot.reached();
      slot = slot.next;
      count++;
    }
    this.#head = slot;
    if (slot === null) this.#tail = null;
    this.#waitingCount -= Math.max(0, count - 1);
    return count;
  }

  /** Slots whose replies have not left. */
  *slots(): Generator<ReplySlot, void, undefined> {
    for (let slot = this.#head; slot !== null; slot = slot.next) yield slot;
  }

  /** Drops all replies, since the client is gone. Returns the slots whose replies were not ready. */
  clear(): readonly ReplySlot[] {
    const pending: ReplySlot[] = [];
    for (let slot = this.#head; slot !== null; slot = slot.next) if (!slot.isDone) pending.push(slot);
    this.#head = null;
    this.#tail = null;
    this.#waitingBytes = 0;
    this.#waitingCount = 0;
    return pending;
  }
}
