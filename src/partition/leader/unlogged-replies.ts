/**
 * The replies to pipelined requests that have changed nothing, until a later request of their pipeline does.
 *
 * Problem: such a request has no log entry, so it is evaluated again if its reply is lost. In `SET k v NX; DEL k`, a
 * `SET` that had failed would then succeed after the deletion.
 *
 * Idea: the leader keeps the reply in memory, and logs it with the next write of the pipeline. A repetition then finds
 * either the reply or no later write. Nothing is logged for a client that waits for each reply.
 *
 * Invariant: a reply is forgotten only if its pipeline has ended or is stopped, so that no write can follow it.
 */
import { encodeReply } from '../../resp/encode.ts';
import { bulkBytes, type Reply } from '../../resp/reply.ts';
import type { Job } from '../evaluate/job.ts';
import type { PendingAnswers } from './pending-answers.ts';
import type { PipelineId, StoppedPipelines } from './stopped-pipelines.ts';

const PIPELINE_BYTES_MAX = 256 * 1024;
const TOTAL_BYTES_MAX = 2 * 1024 * 1024;
/** A leader does not learn when a session ends, so it sweeps once the replies take this much. */
const SWEEP_FROM_BYTES = 1024 * 1024;
const REPLY_OVERHEAD_BYTES = 64;

interface Kept extends PipelineId {
  /** By request counter. They are strings, because a short buffer would keep its whole pool alive. */
  readonly replies: Map<number, string>;
  bytes: number;
}

type Request = PipelineId & Pick<Job, 'counter' | 'protocol'>;

export class UnloggedReplies {
  readonly #stopped: StoppedPipelines;
  readonly #hasWaiting: (id: PipelineId) => boolean;
  readonly #bySession = new Map<number, Kept>();
  #bytes = 0;
  /** Spreads the cost of a sweep that frees little. */
  #addsUntilSweep = 0;

  /** `hasWaiting`: a request of the pipeline waits at this leader. It may have started, and then cannot be stopped. */
  constructor(stopped: StoppedPipelines, hasWaiting: (id: PipelineId) => boolean) {
    this.#stopped = stopped;
    this.#hasWaiting = hasWaiting;
  }

  /** Keeps the reply, or stops the pipeline if there is no room for it. */
  add(request: Request, reply: Reply): void {
    const kept = this.#keptFor(request);
    if (kept === null) return;
    if (this.#addsUntilSweep > 0) this.#addsUntilSweep--;
    this.#remove(kept, request.counter);
    const room = Math.min(PIPELINE_BYTES_MAX - kept.bytes, TOTAL_BYTES_MAX - this.#bytes) - REPLY_OVERHEAD_BYTES;
    const encoded = bulkBytes(reply) > room ? null : encodeReply(reply, request.protocol);
    if (encoded === null || encoded.length > room) {
      this.#stopped.add(request);
      if (kept.bytes === 0) this.#forget(kept);
      return;
    }
    kept.replies.set(request.counter, encoded.toString('latin1'));
    this.#count(kept, encoded.length + REPLY_OVERHEAD_BYTES);
  }

  /** Puts the replies that precede this write into the open batch. Hot path (bench: compat/bench, SET). */
  logBefore(write: Request, answers: Pick<PendingAnswers, 'record'>): void {
    const kept = this.#bySession.size === 0 ? undefined : this.#bySession.get(write.sessionOrder);
    if (kept?.pipeline !== write.pipeline || kept.epoch !== write.epoch) return;
    // An earlier attempt of the write itself may have changed nothing.
    this.#remove(kept, write.counter);
    for (const [counter, reply] of kept.replies) {
      if (counter > write.counter) continue;
      answers.record({ node: kept.node, epoch: kept.epoch, counter }, Buffer.from(reply, 'latin1'));
      this.#remove(kept, counter);
    }
    if (kept.bytes === 0) this.#forget(kept);
  }

  /** Must not be called during an evaluation, whose pipeline could no longer be stopped. */
  sweepIfDue(): void {
    if (this.#bytes < SWEEP_FROM_BYTES || this.#addsUntilSweep > 0) return;
    for (const kept of this.#bySession.values()) {
      if (this.#hasWaiting(kept)) continue;
      this.#stopped.addUnlessRestarted(kept);
      this.#forget(kept);
    }
    this.#addsUntilSweep = this.#bySession.size;
  }

  /** Null if the session has begun a later pipeline. */
  #keptFor({ node, epoch, sessionOrder, pipeline }: PipelineId): Kept | null {
    const present = this.#bySession.get(sessionOrder);
    if (present?.epoch === epoch && present.pipeline >= pipeline) return present.pipeline === pipeline ? present : null;
    this.#bytes -= present?.bytes ?? 0;
    const kept: Kept = { node, epoch, sessionOrder, pipeline, replies: new Map(), bytes: 0 };
    this.#bySession.set(sessionOrder, kept);
    this.#stopped.noteEpoch(kept);
    return kept;
  }

  #remove(kept: Kept, counter: number): void {
    const reply = kept.replies.get(counter);
    if (reply === undefined) return;
    kept.replies.delete(counter);
    this.#count(kept, -reply.length - REPLY_OVERHEAD_BYTES);
  }

  #count(kept: Kept, bytes: number): void {
    kept.bytes += bytes;
    this.#bytes += bytes;
  }

  #forget(kept: Kept): void {
    this.#bySession.delete(kept.sessionOrder);
    this.#bytes -= kept.bytes;
  }
}
