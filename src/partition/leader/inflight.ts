/**
 * Proposed batches that have not committed, and the requests that wait for them.
 */
import type { LogIndex } from '../../base/ids.ts';
import type { Job } from '../evaluate/job.ts';
import { INFLIGHT_BATCHES_MAX, INFLIGHT_LARGE_BATCHES_MAX, LARGE_BATCH_BYTES } from '../limits.ts';

interface InflightBatch {
  readonly index: LogIndex;
  readonly jobs: readonly Job[];
  readonly bytes: number;
}

export class Inflight {
  #batches: InflightBatch[] = [];
  #bytes = 0;

  /** False if a batch of this size should grow instead, because many batches are uncommitted. */
  takes(bytes: number): boolean {
    return this.#batches.length < (bytes >= LARGE_BATCH_BYTES ? INFLIGHT_LARGE_BATCHES_MAX : INFLIGHT_BATCHES_MAX);
  }

  /** Size of all uncommitted batches. */
  get bytes(): number {
    return this.#bytes;
  }

  /** In order of evaluation. */
  *jobs(): Generator<Job> {
    for (const { jobs } of this.#batches) yield* jobs;
  }

  push(batch: InflightBatch): void {
    this.#batches.push(batch);
    this.#bytes += batch.bytes;
  }

  /** The entry has committed: answers its requests and those of earlier entries. */
  committed(index: LogIndex): void {
    while (this.#batches.length > 0 && (this.#batches[0] as InflightBatch).index <= index) {
      const batch = this.#batches.shift() as InflightBatch;
      this.#bytes -= batch.bytes;
      for (const job of batch.jobs) if (job.state === 'answered') job.complete(job.reply, batch.index);
    }
  }

  clear(): void {
    this.#batches = [];
    this.#bytes = 0;
  }
}
