/**
 * Answers requests that another node repeats because it did not learn the outcome of its first attempt. The ledger of
 * answers is built from the log when the first repetition arrives, and dropped when none have come for a while.
 */
import type { LogIndex } from '../../base/ids.ts';
import { LEDGER_AGE_MAX_MS, LEDGER_KEPT_MS } from '../limits.ts';
import type { RequestId } from '../records/entry-format.ts';
import { RequestLedger } from '../records/request-ledger.ts';
import type { LeaderHost } from './leader-host.ts';

export class Repetitions {
  readonly #host: LeaderHost;
  #ledger: RequestLedger | null = null;
  /** Monotonic ms at which the ledger was built, and at which the last repetition came. */
  #madeMs = 0;
  #usedMs = 0;

  constructor(host: LeaderHost) {
    this.#host = host;
  }

  /** An answer was put into the open batch. */
  add(id: RequestId, reply: Uint8Array, index: LogIndex): void {
    this.#ledger?.add({ node: id.node, epoch: id.epoch, counter: id.counter, reply }, index);
  }

  /**
   * The answer that the log holds for the request. The open batch must be closed. Throws ReplicaDamaged if the answers
   * that came with a snapshot cannot be read.
   */
  find(id: RequestId): ReturnType<RequestLedger['find']> {
    const nowMs = this.#host.clock.monotonicMs();
    const ledger = this.#ledger ?? new RequestLedger();
    if (this.#ledger === null) {
      // Kept only once it is complete: filling it may fail.
      this.#host.fillLedger(ledger);
      this.#ledger = ledger;
      this.#madeMs = nowMs;
    }
    this.#usedMs = nowMs;
    return ledger.find(id);
  }

  /** Drops the ledger if it is time. Returns when it must run next (monotonic ms), Infinity if there is no ledger. */
  runDue(nowMs: number): number {
    const endMs = Math.min(this.#usedMs + LEDGER_KEPT_MS, this.#madeMs + LEDGER_AGE_MAX_MS);
    if (this.#ledger !== null && nowMs > endMs) this.#ledger = null;
    return this.#ledger === null ? Number.POSITIVE_INFINITY : endMs + 1;
  }
}
