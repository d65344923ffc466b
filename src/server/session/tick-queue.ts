/**
 * Calls sessions once at the end of a tick of the event loop, instead of once per command: they send their replies, and
 * resume reading after a wait. There is one callback per tick for all sessions together. (Hot path: `mark` runs once
 * per reply.)
 */
import type { Timers } from '../../base/platform.ts';
import { ReplyBuffer } from '../../resp/encode.ts';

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
  #isRunning = false;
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
    this.#timers.endOfTick(this.#run, !this.#isRunning);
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
    this.#isRunning = true;
    for (const member of members) {
      // Stays marked until the call returns: marks that it sets on itself belong to this run.
      const wantsAnother = member.endOfTick();
      member.isMarked = false;
      if (wantsAnother) this.mark(member);
    }
    this.#isRunning = false;
  }
}
