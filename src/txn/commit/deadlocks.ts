/**
 * Ends deadlocks before the requests that queue behind them time out.
 *
 * A pessimistic transaction locks keys in the order in which its client uses them, so it can close a cycle with any other
 * transaction. While an interactive transaction of this node waits for a lock, the node periodically asks all leaders
 * which transaction waits for which. In each cycle, one interactive transaction fails. A hash of the names selects it, so
 * that all nodes choose the same one, and the clients of no node always lose.
 *
 * The leaders answer at different times, so a cycle may have ended already, which costs a needless CONFLICT. A cycle
 * that is missed, because a leader does not answer, ends when its requests time out.
 */
import type { TimerHandle } from '../../base/platform.ts';
import { slotOfKey } from '../../base/slots.ts';
import { waitsSpec } from '../../partition/evaluate/steps/participant-reads.ts';
import { transactionName } from '../../partition/records/key-locks.ts';
import { LOCK_WAITS, type LockWait } from '../../partition/records/transaction-messages.ts';
import { stepAlone, type TransactionHost } from '../host.ts';
import { DEADLOCK_CHECK_TIMEOUTS } from '../limits.ts';
import { contentOf } from '../step-replies.ts';

export class DeadlockDetector {
  readonly #host: TransactionHost;
  /** The callbacks of the waiting transactions, by name. */
  readonly #waiting = new Map<string, () => void>();
  #timer: TimerHandle | null = null;

  constructor(host: TransactionHost) {
    this.#host = host;
  }

  /** Until `locking` settles, calls `giveWay` if the transaction must release its locks to end a deadlock. */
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
    const intervalMs = Math.ceil(DEADLOCK_CHECK_TIMEOUTS * this.#host.commandTimeoutMs);
    const earlier = [...this.#waiting.keys()];
    this.#timer = this.#host.timers.after(intervalMs, () => {
      this.#schedule();
      if (earlier.some((name) => this.#waiting.has(name))) this.#check();
    });
  }

  /** Each answer is examined when it arrives, so that a leader which does not answer delays nothing. */
  #check(): void {
    const waits = new Map<string, LockWait>();
    for (const group of this.#host.partitions.groups) {
      void stepAlone(this.#host, group, waitsSpec, null).then((reply) => {
        const added = (contentOf(LOCK_WAITS, reply) ?? []).map((wait) => [transactionName(wait.waiter), wait] as const);
        for (const [name, wait] of added) waits.set(name, wait);
        const visited = new Set<string>();
        for (const [start] of added) {
          const interactive = cycleFrom(start, waits, visited).filter(
            (name) => waits.get(name)?.isInteractive === true,
          );
          const [victim] = interactive.sort((a, b) => slotOfKey(a) - slotOfKey(b) || (a < b ? -1 : 1));
          if (victim !== undefined) this.#waiting.get(victim)?.();
        }
      });
    }
  }
}

/** The members of the cycle to which `start` leads. None if there is no cycle, or if an earlier call has visited it. */
function cycleFrom(start: string, waits: ReadonlyMap<string, LockWait>, visited: Set<string>): readonly string[] {
  const path: string[] = [];
  let name = start;
  while (!visited.has(name)) {
    const wait = waits.get(name);
    if (wait === undefined) return [];
    visited.add(name);
    path.push(name);
    name = transactionName(wait.holder);
  }
  return path.includes(name) ? path.slice(path.indexOf(name)) : [];
}
