/**
 * Writes all batches of the data store. On the hot path: one call per applied batch.
 *
 * A failed write has an unknown outcome, so it ends the process.
 *
 * If several batches are in progress, the store may finish them out of order. That is harmless
 * for records, because each belongs to one group, which has one batch at a time. It would harm the history metadata
 * record: an older version must not overwrite a newer one, and a batch that relies on the record (changes without
 * copies, deletions of versions) must not become visible before it or survive it in a power cut. So batches with this
 * record are written one at a time, and until the record is durable every batch carries it.
 */
import { messageOf } from '../../base/errors.ts';
import type { ProcessControl } from '../../base/platform.ts';
import { isDataDamage } from './damage.ts';
import type { History } from './history.ts';
import type { StoreBatch } from './key-value-store.ts';

export class BatchWriter {
  readonly #history: History;
  readonly #process: ProcessControl;
  /** Batches in progress, by the parity of the generation in which they began; see `settled`. */
  readonly #underWay: [number, number] = [0, 0];
  #generation: 0 | 1 = 0;
  #onGenerationEnd: (() => void) | null = null;
  #settling: Promise<void> = Promise.resolve();
  /** A batch with the history metadata is in progress; the batches in `#waiting` start after it. */
  #isCarrying = false;
  #waiting: (() => void)[] = [];

  constructor(history: History, process: ProcessControl) {
    this.#history = history;
    this.#process = process;
  }

  /** Calls `done` once the batch is in the store, never within this call. */
  write(batch: StoreBatch, done: () => void): void {
    const generation = this.#begin();
    this.#start(batch, () => this.#end(generation, done), false);
  }

  writeAsync(batch: StoreBatch): Promise<void> {
    return new Promise((resolve) => {
      this.write(batch, resolve);
    });
  }

  /** As `writeAsync`, but always with the history metadata. */
  writeWithHistory(batch: StoreBatch): Promise<void> {
    return new Promise((resolve) => {
      const generation = this.#begin();
      this.#start(batch, () => this.#end(generation, resolve), true);
    });
  }

  /** Resolves when every batch that was started before this call is in the store. */
  settled(): Promise<void> {
    this.#settling = this.#settling.then(() => this.#nextGeneration());
    return this.#settling;
  }

  /**
   * An operation on the store failed: ends the process. A restart would meet the same damage again, so the message for
   * damage does not advise restarting.
   */
  fail(what: string, cause: unknown): never {
    const said = messageOf(cause);
    if (isDataDamage(cause)) this.#process.fatal('dataDamaged', `${what}: ${said}`, cause);
    this.#process.fatal('dataWrite', `${what}: ${said}; the outcome is unknown, restart the node`, cause);
  }

  #start(batch: StoreBatch, done: () => void, mustCarry: boolean): void {
    if (!mustCarry && !this.#history.isUnsaved) {
      this.#submit(batch, done);
      return;
    }
    if (this.#isCarrying) {
      this.#waiting.push(() => this.#start(batch, done, mustCarry));
      return;
    }
    this.#isCarrying = true;
    const revision = this.#history.addTo(batch);
    this.#submit(batch, () => {
      this.#history.saved(revision);
      this.#isCarrying = false;
      const waiting = this.#waiting;
      this.#waiting = [];
      for (const startNext of waiting) startNext();
      done();
    });
  }

  #submit(batch: StoreBatch, done: () => void): void {
    batch.write((error) => {
      if (error !== null) this.fail('a write to the data store failed', error);
      done();
    });
  }

  #begin(): 0 | 1 {
    this.#underWay[this.#generation]++;
    return this.#generation;
  }

  #end(generation: 0 | 1, done: () => void): void {
    this.#underWay[generation]--;
    done();
    if (generation === this.#generation || this.#underWay[generation] > 0) return;
    this.#onGenerationEnd?.();
    this.#onGenerationEnd = null;
  }

  /** Assigns later batches to the other generation; resolves when those of the current one are done. */
  #nextGeneration(): Promise<void> {
    const ending = this.#generation;
    this.#generation = ending === 0 ? 1 : 0;
    if (this.#underWay[ending] === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onGenerationEnd = resolve;
    });
  }
}
