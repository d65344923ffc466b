/**
 * The places that a cross-partition MACQUIRE keeps in the queues of some of its locks while it waits for the next one
 * (commands/locks/locks.ts has the rule).
 *
 * A place is a step that waits at the lock's leader until it is withdrawn. Like any waiter, it follows a change of leader,
 * and ends with its node or its time. Exclusion does not depend on places: if a leader refuses the step, or answers it
 * early as those of cluster version 5 do, others may take that lock, and the request waits for it again.
 */
import { mustExist } from '../base/assert.ts';
import { awaitSpec } from '../partition/evaluate/steps/reservations.ts';
import type { AwaitRequest } from '../partition/records/transaction-messages.ts';
import type { TransactionId } from '../partition/records/transaction-parts.ts';
import { isWrongPartition } from '../resp/wrong-partition.ts';
import { LOCK_NAMESPACE } from '../values/value.ts';
import { declaredKeys } from './evaluation/evaluate.ts';
import type { Request, TransactionHost } from './host.ts';
import { type EndOfWaiting, waitForReservation, type Waiting } from './waiting.ts';

export class LockPlaces {
  /** The locks for which no other request was ahead at the end of the last wait. */
  turns: readonly string[] = [];
  readonly #host: TransactionHost;
  readonly #request: Request;
  readonly #sinceMs: number;
  readonly #waitMs: number;
  /** By lock. `id` is that of the wait during which the place was taken. */
  readonly #places = new Map<string, { readonly id: TransactionId; readonly withdraw: () => void }>();

  constructor(host: TransactionHost, { request, sinceMs }: { request: Request; sinceMs: number }) {
    this.#host = host;
    this.#request = request;
    this.#sinceMs = sinceMs;
    this.#waitMs = request.call?.command.waitMsOf?.(request.call.argv) ?? 0;
  }

  /** Waits for the reservation of the last lock, with a place in the queues of the others. */
  async waitForLast(waiting: Waiting): Promise<EndOfWaiting> {
    const last = mustExist(waiting.keys.at(-1), 'a request waits for a key');
    const passed = waiting.keys.slice(0, -1).map(({ key }) => key);
    const { id } = waiting.attempt;
    // The wait begins before a place in the same queue is withdrawn, so that nobody passes in between.
    const ending = waitForReservation(this.#host, this.#request, { ...waiting, keys: [last] });
    this.withdrawExcept(passed);
    for (const key of passed) if (!this.#places.has(key)) this.#keep(key, id);
    const end = await ending;
    if ('reply' in end) return end;
    // The reservation ends with the next evaluation, which may find another lock taken.
    this.#keep(last.key, id);
    const keys = declaredKeys(this.#request).map(({ key }) => key);
    const answers = await Promise.all(keys.map(async (key) => key === last.key || this.#isFirst(key, id)));
    this.turns = keys.filter((_, i) => answers[i]);
    return end;
  }

  withdrawExcept(keys: readonly string[]): void {
    const kept = new Set(keys);
    for (const [key, { withdraw }] of this.#places) {
      if (kept.has(key)) continue;
      this.#places.delete(key);
      withdraw();
    }
  }

  #keep(key: string, id: TransactionId): void {
    const { leaders, partitions } = this.#host;
    const { deadlineMs } = this.#request;
    const step = stepOf(key, id, this.#waitMs);
    const options = { deadlineMs, mark: leaders.newMark(), sinceMs: this.#sinceMs };
    const withdraw = leaders.await(partitions.groupOf(key), awaitSpec, step, options, (reply) => {
      // The answer may come before `await` has returned.
      void Promise.resolve().then(() => {
        if (this.#places.get(key)?.withdraw !== withdraw) return;
        if (isWrongPartition(reply)) this.#keep(key, id);
        else this.#places.delete(key);
      });
    });
    this.#places.set(key, { id, withdraw });
  }

  async #isFirst(key: string, id: TransactionId): Promise<boolean> {
    const { leaders, partitions, clock, commandTimeoutMs } = this.#host;
    const deadlineMs = Math.min(this.#request.deadlineMs, clock.monotonicMs() + commandTimeoutMs);
    const options = { deadlineMs, mark: leaders.newMark(), sinceMs: this.#sinceMs };
    const step = stepOf(key, this.#places.get(key)?.id ?? id, 0);
    return Array.isArray(await leaders.step(partitions.groupOf(key), awaitSpec, step, options));
  }
}

function stepOf(key: string, id: TransactionId, waitMs: number): AwaitRequest {
  const keys = [{ namespace: LOCK_NAMESPACE, key, version: 0 }];
  return { id, takes: false, type: null, consumerGroup: '', waitMs, keys };
}
