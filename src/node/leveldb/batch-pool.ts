/**
 * Reuses batches. The library frees their memory only in a finalizer, so thousands of them would otherwise wait
 * for the next full garbage collection, and lengthen it.
 *
 * Hot path (bench: compat/bench, pipelined SET). The public methods of a batch process options,
 * encodings and hooks, which takes longer than the native call, and `write` closes the batch. So they are bypassed.
 */
import type { ChainedBatch, Database } from './database.ts';

/** A batch keeps the memory of its largest content, so these limit the memory of the pool. */
const SPARE_COUNT_MAX = 4;
export const REUSED_BYTES_MAX = 1024 * 1024;
const WRITE_OPTIONS = {};

export class BatchPool {
  readonly #database: Database;
  readonly #spare: ChainedBatch[] = [];

  constructor(database: Database) {
    this.#database = database;
  }

  take(): ChainedBatch {
    return this.#spare.pop() ?? (this.#database.batch() as ChainedBatch);
  }

  /** Writes a batch of about this size, and takes it back. After a failure, it stays until the database is closed. */
  async write(batch: ChainedBatch, bytes: number): Promise<void> {
    // The native call would crash the process.
    if (this.#database.status !== 'open') throw new Error('the database is not open');
    await batch._write(WRITE_OPTIONS);
    if (bytes > REUSED_BYTES_MAX || this.#spare.length === SPARE_COUNT_MAX) return batch.close();
    batch._clear();
    this.#spare.push(batch);
  }
}
