/**
 * A set of pipelines (Job.pipeline) in bounded memory, which may contain more than were added. A leader has one for
 * each state that a running pipeline can enter. A pipeline never leaves either state.
 *
 * - *Incomplete*: the reply to a read was not kept. The pipeline stops if a write needs it (unlogged-replies.ts).
 * - *Stopped*: the leader returns all further requests without evaluating them (cluster/pipeline-order.ts).
 *
 * A leader does not learn when a session ends. So the sessions of a node share a fixed number of buckets, and a bucket
 * contains all pipelines up to a number. If that stops the pipeline of another session, its entry node merely sends the
 * requests again, in order and under a greater number.
 */
import type { Job } from '../evaluate/job.ts';

const BUCKETS_PER_NODE = 1_024;

export type PipelineId = Pick<Job, 'node' | 'epoch' | 'sessionOrder' | 'pipeline'>;

export class PipelineSet {
  readonly #buckets = new Map<
    number,
    { readonly epoch: number; readonly upTo: number; readonly lastForgotten: number }
  >();
  /** By node, the boot epoch of its present run. */
  readonly #epochs = new Map<number, number>();

  noteEpoch({ node, epoch }: PipelineId): void {
    this.#epochs.set(node, epoch);
  }

  /** For a pipeline whose epoch was noted earlier. If its node has restarted since, it must not displace a newer one. */
  addUnlessRestarted(id: PipelineId, forgotten: number): void {
    if (this.#epochs.get(id.node) === id.epoch) this.add(id, forgotten);
  }

  /** `forgotten`: the highest counter of a request whose reply was not kept, if that is the cause. */
  add(request: PipelineId, forgotten = 0): void {
    if (request.pipeline === 0 || this.has(request, forgotten)) return;
    this.noteEpoch(request);
    const bucket = this.#buckets.get(bucketOf(request));
    const earlier = bucket?.epoch === request.epoch ? bucket : undefined;
    this.#buckets.set(bucketOf(request), {
      epoch: request.epoch,
      upTo: Math.max(request.pipeline, earlier?.upTo ?? 0),
      lastForgotten: Math.max(forgotten, earlier?.lastForgotten ?? 0),
    });
  }

  /** With `forgottenFrom`, true only if a reply with that counter or a higher one may have been forgotten. */
  has(request: PipelineId, forgottenFrom = 0): boolean {
    if (request.pipeline === 0) return false;
    const bucket = this.#buckets.get(bucketOf(request));
    return bucket?.epoch === request.epoch && request.pipeline <= bucket.upTo && forgottenFrom <= bucket.lastForgotten;
  }
}

function bucketOf({ node, sessionOrder }: PipelineId): number {
  return node * BUCKETS_PER_NODE + (sessionOrder % BUCKETS_PER_NODE);
}
