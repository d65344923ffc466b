/**
 * The possible renewals that are under way at coordinators (txn/batch/renewal-notices.ts). Each holds the clock of its
 * key until its coordinator sends a list without it, or falls silent.
 */
import type { NodeId } from '../../../base/ids.ts';
import { KeyMap } from '../../records/key-map.ts';
import type { KeyName, TransactionId } from '../../records/transaction-parts.ts';
import { REPEAT_WITHIN_MS } from './refused-renewals.ts';

interface NoticedRenewal extends KeyName {
  readonly request: number;
  /** Must be no earlier than the key's clock. */
  readonly heldMs: number;
}

interface List {
  readonly id: TransactionId;
  readonly untilMs: number;
  readonly renewals: ReadonlyMap<string, NoticedRenewal>;
}

export class NoticedRenewals {
  readonly #lists = new Map<NodeId, List>();
  /** The earliest time for each key. Only `advance` raises it, so that no clock moves during an evaluation. */
  #heldMs = new KeyMap<number>();
  #isOutdated = false;

  get isEmpty(): boolean {
    return this.#lists.size === 0;
  }

  heldMsOf({ namespace, key }: KeyName): number {
    return this.#heldMs.get(namespace, key) ?? Number.POSITIVE_INFINITY;
  }

  replace(id: TransactionId, listed: readonly NoticedRenewal[], nowMs: number): void {
    const last = this.#lists.get(id.node);
    if (last?.id.epoch === id.epoch && last.id.counter > id.counter) return;
    const renewals = new Map<string, NoticedRenewal>();
    for (const renewal of listed) {
      const name = `${id.epoch} ${renewal.request} ${renewal.namespace} ${renewal.key}`;
      // A list that was delayed must not make a request seem younger.
      const known = last?.renewals.get(name);
      renewals.set(name, known !== undefined && known.heldMs < renewal.heldMs ? known : renewal);
      this.#hold(renewal);
    }
    this.#lists.set(id.node, { id, untilMs: nowMs + REPEAT_WITHIN_MS, renewals });
    this.#isOutdated = true;
  }

  /** The leader has evaluated all lists that arrived before `doneUpToMs`. */
  advance(doneUpToMs: number): void {
    for (const [node, { untilMs }] of this.#lists) {
      if (untilMs > doneUpToMs) continue;
      this.#lists.delete(node);
      this.#isOutdated = true;
    }
    if (!this.#isOutdated) return;
    this.#isOutdated = false;
    this.#heldMs = new KeyMap();
    for (const { renewals } of this.#lists.values()) for (const renewal of renewals.values()) this.#hold(renewal);
  }

  #hold(renewal: NoticedRenewal): void {
    this.#heldMs.set(renewal.namespace, renewal.key, Math.min(this.heldMsOf(renewal), renewal.heldMs));
  }
}
