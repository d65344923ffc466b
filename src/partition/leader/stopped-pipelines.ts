/**
 * The pipelines (Job.pipeline) of which this leader has refused a request because it needs another partition. The entry
 * node runs that request as a transaction, so the leader must return the later ones without evaluating them. It does
 * the same behind a reply that it cannot keep (unlogged-replies.ts).
 *
 * A leader does not learn when a session ends. To bound the memory, the sessions of a node share a fixed number of
 * buckets, and a bucket stops all pipelines up to a number. If that stops the pipeline of another session, its entry
 * node merely sends the requests again, in order and under a greater number.
 */
import type { Job } from '../evaluate/job.ts';

const BUCKETS_PER_NODE = 1_024;

export type PipelineId = Pick<Job, 'node' | 'epoch' | 'sessionOrder' | 'pipeline'>;

export class StoppedPipelines {
  readonly #buckets = new Map<number, { readonly epoch: number; readonly upTo: number }>();
  /** By node, the boot epoch of its present run. */
  readonly #epochs = new Map<number, number>();

  noteEpoch({ node, epoch }: PipelineId): void {
    this.#epochs.set(node, epoch);
  }

  /** For a pipeline whose epoch was noted earlier. If its node has restarted since, it must not displace a newer one. */
  addUnlessRestarted(id: PipelineId): void {
    if (this.#epochs.get(id.node) === id.epoch) this.add(id);
  }

  add(request: PipelineId): void {
    if (request.pipeline === 0 || this.has(request)) return;
    this.noteEpoch(request);
    this.#buckets.set(bucketOf(request), { epoch: request.epoch, upTo: request.pipeline });
  }

  has(request: PipelineId): boolean {
    if (request.pipeline === 0) return false;
    const bucket = this.#buckets.get(bucketOf(request));
    return bucket?.epoch === request.epoch && request.pipeline <= bucket.upTo;
  }
}

function bucketOf({ node, sessionOrder }: PipelineId): number {
  return node * BUCKETS_PER_NODE + (sessionOrder % BUCKETS_PER_NODE);
}
