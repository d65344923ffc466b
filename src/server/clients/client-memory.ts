/**
 * One memory budget for all clients together: input, arguments of pending commands, queued transactions, replies.
 *
 * Above a quarter of the budget the node is under memory pressure (*pressed*): each client may have only a few pending
 * commands and a few unread replies before its further requests wait. This hardly slows a client that reads its
 * replies; one that does not read gets no more. Above the full budget the server closes the clients that hold most, as
 * Redis 7 does with `maxmemory-clients`.
 *
 * Sessions report their figures once per tick, not once per command.
 */
import type { Logger } from '../../base/log.ts';
import type { Timers } from '../../base/platform.ts';
import { OUTPUT_STALL_BYTES, PRESSED_OUTPUT_STALL_BYTES, PRESSED_WINDOW_SHIFT, PRESSED_SHARE } from '../limits.ts';
import type { ServerStats } from '../observe/stats.ts';

export interface MemoryHolder {
  readonly id: number;
  readonly heldBytes: number;
  /** CLIENT NO-EVICT. */
  readonly isNoEvict: boolean;
  kill(): void;
}

interface Options {
  readonly timers: Timers;
  readonly log: Logger;
  readonly stats: ServerStats;
  readonly limit: { readonly clientBytesMax: number };
  readonly holders: () => Iterable<MemoryHolder>;
}

export class ClientMemory {
  readonly #options: Options;
  #heldBytes = 0;
  #expectedBytes = 0;
  #isCloseDue = false;
  /** Unread replies of one client past which its requests wait, in bytes. */
  outputStallBytes = OUTPUT_STALL_BYTES;
  /** Each client's window of commands with long replies is shifted right by this: 4 = a sixteenth. */
  windowShift = 0;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Memory of all clients together, by the figures that they last reported. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  get isPressed(): boolean {
    return this.windowShift !== 0;
  }

  /**
   * Adds the changes since a client's last report. `expected`: bytes of pending replies, estimated from the client's
   * earlier ones.
   */
  change(held: number, expected: number): void {
    this.#heldBytes += held;
    this.#expectedBytes += expected;
    const { clientBytesMax } = this.#options.limit;
    const isPressed = this.#heldBytes + this.#expectedBytes > clientBytesMax * PRESSED_SHARE;
    if (isPressed !== this.isPressed) {
      this.windowShift = isPressed ? PRESSED_WINDOW_SHIFT : 0;
      this.outputStallBytes = isPressed ? PRESSED_OUTPUT_STALL_BYTES : OUTPUT_STALL_BYTES;
    }
    if (this.#heldBytes > clientBytesMax) this.checkLimit();
  }

  /** Closes clients at the end of the tick if all together hold too much. */
  checkLimit(): void {
    if (this.#isCloseDue || this.#heldBytes <= this.#options.limit.clientBytesMax) return;
    this.#isCloseDue = true;
    this.#options.timers.endOfTick(() => {
      this.#isCloseDue = false;
      this.#closeLargest();
    });
  }

  #closeLargest(): void {
    const { holders, limit, log, stats } = this.#options;
    if (this.#heldBytes <= limit.clientBytesMax) return;
    const candidates = [...holders()].filter(({ isNoEvict }) => !isNoEvict);
    candidates.sort((a, b) => b.heldBytes - a.heldBytes);
    for (const client of candidates) {
      if (this.#heldBytes <= limit.clientBytesMax) return;
      stats.clientsClosedForMemory++;
      log.warn('a client was closed: clients take too much memory', {
        client: client.id,
        clientBytes: client.heldBytes,
        allBytes: this.#heldBytes,
        limit: limit.clientBytesMax,
      });
      client.kill();
    }
  }
}
