/**
 * Calls sessions once at the end of a tick of the event loop, instead of once per command: they send their replies, and
 * resume reading after a wait. There is one callback per tick for all sessions together. (Hot path: `mark` runs once
 * per reply.)
 */
import type { Timers } from '../../base/platform.ts';
import { ReplyBuffer } from '../../resp/encode.ts';
import { TICK_ANSWER_BYTES, TICK_ANSWER_BYTES_MIN } from '../limits.ts';

export interface TickMember {
  /** Owned by the TickQueue. */
  isMarked: boolean;
  /** True asks for another call in the next tick. */
  endOfTick(): boolean;
}

/** Pooled reply buffers; more are allocated when more sessions reply in one tick. */
const SPARE_BUFFERS_MAX = 64;

export class TickQueue {
  readonly #timers: Timers;
  #marked: TickMember[] = [];
  #isScheduled = false;
  /** The number of members that are being called; 0 between the ends of ticks. */
  #runningCount = 0;
  readonly #spareBuffers: ReplyBuffer[] = [];
  readonly #run: () => void;

  constructor(timers: Timers) {
    this.#timers = timers;
    this.#run = () => {
      this.#runMarked();
    };
  }

  /** `endOfTick` of the member will be called once, at the end of this tick. */
  mark(member: TickMember): void {
    if (member.isMarked) return;
    member.isMarked = true;
    this.#marked.push(member);
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    // Writes commit at the end of a tick, and their replies should not wait for the requests of the next one.
    this.#timers.endOfTick(this.#run, this.#runningCount === 0);
  }

  /** True if a session with this many bytes of replies has had its share of the tick. */
  isShareUsed(bytes: number): boolean {
    if (bytes <= TICK_ANSWER_BYTES_MIN) return false;
    return bytes * Math.max(1, this.#marked.length, this.#runningCount) > TICK_ANSWER_BYTES;
  }

  /** Sessions hold a buffer only between their first reply of a tick and its end, so idle ones cost none. */
  borrowBuffer(): ReplyBuffer {
    return this.#spareBuffers.pop() ?? new ReplyBuffer();
  }

  /** The buffer must be empty. */
  returnBuffer(buffer: ReplyBuffer): void {
    if (this.#spareBuffers.length < SPARE_BUFFERS_MAX) this.#spareBuffers.push(buffer);
  }

  #runMarked(): void {
    const members = this.#marked;
    this.#marked = [];
    this.#isScheduled = false;
    this.#runningCount = members.length;
    for (const member of members) {
      // Stays marked until the call returns: marks that it sets on itself belong to this run.
      const wantsAnother = member.endOfTick();
      member.isMarked = false;
      if (wantsAnother) this.mark(member);
    }
    this.#runningCount = 0;
  }
}
