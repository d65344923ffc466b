/**
 * Ends deadlocks before the requests that queue behind them time out.
 *
 * A pessimistic transaction locks keys in the order in which its client uses them, so it can close a cycle with any other
 * transaction. While an interactive transaction of this node waits for a lock, the node periodically asks all leaders
 * which transaction waits for which. In each cycle, the interactive transaction with the greatest name fails. All nodes
 * choose the same one, so the others continue.
 *
 * The leaders answer at different times. A cycle is real nevertheless, because a transaction keeps its locks until it
 * ends. A cycle that is missed, because a leader does not answer, ends when its requests time out.
 */
import type { TimerHandle } from '../base/platform.ts';
import { waitsSpec } from '../partition/evaluate/steps/participant.ts';
import { transactionName } from '../partition/records/key-locks.ts';
import type { LockWait } from '../partition/records/transaction-messages.ts';
import { DEADLOCK_CHECK_TIMEOUTS } from './limits.ts';
import type { Participants } from './participants.ts';
import { lockWaitsOf } from './step-replies.ts';

export class DeadlockDetector {
  readonly #participants: Participants;
  /** The callbacks of the waiting transactions, by name. */
  readonly #waiting = new Map<string, () => void>();
  #timer: TimerHandle | null = null;

  constructor(participants: Participants) {
    this.#participants = participants;
  }

  /** Until `locking` settles, calls `giveWay` whenever the transaction must release its locks to end a deadlock. */
  async watch<T>(name: string, locking: Promise<T>, giveWay: () => void): Promise<T> {
    this.#waiting.set(name, giveWay);
    if (this.#timer === null) this.#schedule();
    try {
      return await locking;
    } finally {
      this.#waiting.delete(name);
      if (this.#waiting.size === 0) {
        this.#timer?.cancel();
        this.#timer = null;
      }
    }
  }

  #schedule(): void {
    const intervalMs = Math.ceil(DEADLOCK_CHECK_TIMEOUTS * this.#participants.commandTimeoutMs);
    this.#timer = this.#participants.after(intervalMs, () => {
      this.#schedule();
      if (this.#participants.mayListWaits) void this.#check();
    });
  }

  /** Each answer is examined when it arrives, so that a partition without a leader delays nothing. */
  #check(): Promise<void> {
    const { groups, clock, commandTimeoutMs } = this.#participants;
    const parts = groups.map((group) => ({ group, payload: Buffer.alloc(0) }));
    const waits = new Map<string, LockWait>();
    return this.#participants.readEach(waitsSpec, parts, clock.monotonicMs() + commandTimeoutMs, (_, reply) => {
      for (const wait of lockWaitsOf(reply)) {
        const name = transactionName(wait.waiter);
        waits.set(name, wait);
        const victim = victimOfCycle(waits, name);
        if (victim !== null) this.#waiting.get(victim)?.();
      }
    });
  }
}

/** The transaction that must fail if `start` is part of a cycle; otherwise null. */
function victimOfCycle(waits: ReadonlyMap<string, LockWait>, start: string): string | null {
  const visited = new Set<string>();
  let victim: string | null = null;
  let name = start;
  while (!visited.has(name)) {
    const wait = waits.get(name);
    if (wait === undefined) return null;
    visited.add(name);
    if (wait.isInteractive && (victim === null || name > victim)) victim = name;
    name = transactionName(wait.holder);
  }
  return name === start ? victim : null;
}
