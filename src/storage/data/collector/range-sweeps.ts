/**
 * Sweeps over single collections and long strings whose garbage did not fit into the collector's lists (garbage.ts).
 *
 * Problem: deleting a large collection supersedes more versions at once than those lists hold. A sweep over the whole
 * store finds them, but it reads one chunk after the other and most of them hold no garbage, so it falls behind steady
 * writes.
 *
 * Idea: the records of a collection share a short prefix. Remember only that, and sweep several ranges at once.
 */
import type { Timestamp } from '../../../base/ids.ts';
import { allWhenSettled } from '../../../base/when-settled.ts';
import type { History } from '../history.ts';
import type { KeyValueStore, StoreBatch } from '../key-value-store.ts';
import { isKeyRecord, keyPrefixLength, prefixRange } from '../keys.ts';
import { type StepBudget, Sweep, type SweepFindings } from './sweep.ts';

/** Limits of the waiting ranges: about 3 MiB. */
const WAITING_COUNT_MAX = 4_096;
const PREFIX_BYTES_MAX = 512;
const CONCURRENT_MAX = 16;

/** The range holds versions that become garbage between these timestamps. */
interface Span {
  readonly from: Timestamp;
  readonly upTo: Timestamp;
}

export interface RangeSweepsOwner {
  /** Takes the tombstones and marks of one chunk. */
  found(findings: SweepFindings): void;
  writeDeletions(batch: StoreBatch): Promise<void>;
  /** Garbage between these timestamps is left to the sweep over the whole store. */
  forget(from: Timestamp, upTo: Timestamp): void;
}

export class RangeSweeps {
  readonly #store: KeyValueStore;
  /** Both by prefix, one character per byte. */
  readonly #waiting = new Map<string, Span>();
  readonly #running = new Map<string, Span & { readonly sweep: Sweep }>();

  constructor(store: KeyValueStore) {
    this.#store = store;
  }

  /** A version of the record becomes garbage at `timestamp`. False if it cannot be remembered here. */
  add(recordKey: Uint8Array, timestamp: Timestamp): boolean {
    const length = keyPrefixLength(recordKey);
    if (isKeyRecord(recordKey) || length > PREFIX_BYTES_MAX) return false;
    const prefix = Buffer.from(recordKey.buffer, recordKey.byteOffset, length).toString('latin1');
    if (this.#waiting.size >= WAITING_COUNT_MAX && !this.#waiting.has(prefix)) return false;
    this.#wait(prefix, { from: timestamp, upTo: timestamp });
    return true;
  }

  clear(): void {
    this.#waiting.clear();
    this.#running.clear();
  }

  async collect(history: History, budget: StepBudget, owner: RangeSweepsOwner): Promise<void> {
    while (budget.left > 0) {
      this.#beginDue(history.floor);
      const running = [...this.#running].slice(0, budget.left);
      if (running.length === 0) return;
      const share = Math.ceil(budget.left / running.length);
      const batch = this.#store.batch();
      const chunks = running.map(async ([prefix, span]) => {
        const own = { left: share };
        const findings = await span.sweep.next(history, batch, own);
        budget.left -= share - own.left;
        return { prefix, span, findings };
      });
      const swept = await allWhenSettled(chunks).catch((error: unknown) => {
        // The batch is lost. The sweep over the whole store can skip damaged slots.
        for (const { from, upTo } of this.#running.values()) owner.forget(from, upTo);
        this.#running.clear();
        throw error;
      });
      for (const { prefix, span, findings } of swept) {
        owner.found(findings);
        if (!findings.isEnd) continue;
        this.#running.delete(prefix);
        if (findings.nextGarbageAt <= span.upTo) this.#wait(prefix, { from: findings.nextGarbageAt, upTo: span.upTo });
      }
      if (swept.some(({ findings }) => findings.deletedCount > 0)) await owner.writeDeletions(batch);
    }
  }

  #wait(prefix: string, span: Span): void {
    const { from, upTo } = this.#waiting.get(prefix) ?? span;
    this.#waiting.set(prefix, { from: Math.min(from, span.from), upTo: Math.max(upTo, span.upTo) });
  }

  #beginDue(floor: Timestamp): void {
    for (const [prefix, span] of this.#waiting) {
      if (this.#running.size === CONCURRENT_MAX) return;
      if (span.from > floor || this.#running.has(prefix)) continue;
      this.#waiting.delete(prefix);
      const range = prefixRange(Buffer.from(prefix, 'latin1'));
      this.#running.set(prefix, { ...span, sweep: new Sweep(this.#store, { range }) });
    }
  }
}
