/**
 * The replies to pipelined requests that have changed nothing, until a later request of their pipeline does.
 *
 * Problem: such a request has no log entry, so it is evaluated again if its reply is lost. In `SET k v NX; DEL k`, a
 * `SET` that had failed would then succeed after the deletion.
 *
 * Idea: the leader keeps the reply in memory, and logs it with the next write of the pipeline. A repetition then finds
 * either the reply or no later write. Replies that the entry node already has are not logged (Job.unansweredFrom), and
 * those to reads are logged only with a write that may change one of their keys (Job.followsRead).
 *
 * Once an undelivered reply is forgotten, no write that would have to log it starts in its pipeline.
 *
 * Hot path (bench: compat/bench, GET and SET through a follower).
 */
import { NumberMap } from '../../base/maps/number-map.ts';
import { encodeReply } from '../../resp/encode.ts';
import type { Protocol, Reply } from '../../resp/reply.ts';
import type { Job } from '../evaluate/job.ts';
import type { PendingAnswers } from './pending-answers.ts';
import { type PipelineId, PipelineSet } from './pipeline-set.ts';

/** The limits apply to reads and to writes separately. */
const PIPELINE_BYTES_MAX = 256 * 1024;
const TOTAL_BYTES_MAX = 2 * 1024 * 1024;
/** A leader does not learn when a session ends, so it sweeps once the replies take this much. */
const SWEEP_FROM_BYTES = 1024 * 1024;
const PIPELINE_OVERHEAD_BYTES = 320;
const REPLY_OVERHEAD_BYTES = 64;
const VALUE_OVERHEAD_BYTES = 24;

type Request = PipelineId & Pick<Job, 'counter' | 'protocol' | 'unansweredFrom' | 'followsRead' | 'mayWrite'>;
type Answers = Pick<PendingAnswers, 'record'>;

export class UnloggedReplies {
  readonly #stopped: PipelineSet;
  /** The pipelines that lack the reply to a read. Each continues unless a write needs that reply before its delivery. */
  readonly #incomplete = new PipelineSet();
  readonly #ofReads: ReplyStore;
  readonly #ofWrites: ReplyStore;

  /** `hasWaiting`: a request of the pipeline waits at this leader. It may have started, and then cannot be returned. */
  constructor(stopped: PipelineSet, hasWaiting: (id: PipelineId) => boolean) {
    this.#stopped = stopped;
    this.#ofReads = new ReplyStore(this.#incomplete, hasWaiting);
    this.#ofWrites = new ReplyStore(stopped, hasWaiting);
  }

  add(request: Request, reply: Reply): void {
    if (request.mayWrite) this.#ofWrites.add(request, reply);
    else this.#ofReads.add(request, reply);
  }

  /** Stops the pipeline if the request needs a reply that was not kept. Must not be called during an evaluation. */
  beforeStart(request: Request): void {
    this.#ofReads.sweepIfDue();
    this.#ofWrites.sweepIfDue();
    if (request.followsRead && this.#incomplete.has(request, request.unansweredFrom)) this.#stopped.add(request);
  }

  /** Puts the replies that precede this write into the open batch. */
  logBefore(write: Request, answers: Answers): void {
    this.#ofWrites.logBefore(write, answers);
    if (write.followsRead) this.#ofReads.logBefore(write, answers);
  }
}

interface KeptReply {
  readonly counter: number;
  readonly protocol: Protocol;
  /** Most replies are never logged, so they are not encoded yet. */
  readonly reply: Reply;
  /** Replaces a reply that would keep a much larger buffer alive. */
  readonly encoded: string | null;
  readonly bytes: number;
}

interface Kept extends PipelineId {
  /** In order of their counters. */
  readonly replies: KeptReply[];
  bytes: number;
}

/** Replies in bounded memory. A pipeline whose reply it cannot keep is added to `overflowed`. */
class ReplyStore {
  readonly #overflowed: PipelineSet;
  readonly #hasWaiting: (id: PipelineId) => boolean;
  readonly #bySession = new NumberMap<Kept>();
  #bytes = 0;
  /** Spreads the cost of a sweep that frees little. */
  #addsUntilSweep = 0;

  constructor(overflowed: PipelineSet, hasWaiting: (id: PipelineId) => boolean) {
    this.#overflowed = overflowed;
    this.#hasWaiting = hasWaiting;
  }

  add(request: Request, reply: Reply): void {
    const kept = this.#keptFor(request);
    if (kept === null) return;
    if (this.#addsUntilSweep > 0) this.#addsUntilSweep--;
    const { counter, protocol, unansweredFrom } = request;
    const { replies } = kept;
    while ((replies[0]?.counter ?? unansweredFrom) < unansweredFrom) this.#count(kept, -(replies.shift()?.bytes ?? 0));
    const room = Math.min(PIPELINE_BYTES_MAX - kept.bytes, TOTAL_BYTES_MAX - this.#bytes);
    const size = { bytes: REPLY_OVERHEAD_BYTES, hasSlice: false };
    measure(reply, size, room);
    if (size.bytes <= room) {
      const encoded = size.hasSlice ? encodeReply(reply, protocol).toString('latin1') : null;
      this.#insert(kept, { counter, protocol, reply: size.hasSlice ? null : reply, encoded, bytes: size.bytes });
      return;
    }
    this.#overflowed.add(request, counter);
    if (replies.length === 0) this.#forget(kept);
  }

  logBefore(write: Request, answers: Answers): void {
    const kept = this.#bySession.size === 0 ? undefined : this.#bySession.get(write.sessionOrder);
    if (kept?.pipeline !== write.pipeline || kept.epoch !== write.epoch) return;
    for (const { counter, protocol, reply, encoded, bytes } of kept.replies.splice(0, countUpTo(kept, write.counter))) {
      this.#count(kept, -bytes);
      // An earlier attempt of the write itself may have changed nothing.
      if (counter < write.unansweredFrom || counter === write.counter) continue;
      const answer = encoded === null ? encodeReply(reply, protocol) : Buffer.from(encoded, 'latin1');
      answers.record({ node: kept.node, epoch: kept.epoch, counter }, answer);
    }
    if (kept.replies.length === 0) this.#forget(kept);
  }

  sweepIfDue(): void {
    if (this.#bytes < SWEEP_FROM_BYTES || this.#addsUntilSweep > 0) return;
    for (const kept of this.#bySession.values()) {
      if (this.#hasWaiting(kept)) continue;
      this.#overflowed.addUnlessRestarted(kept, kept.replies.at(-1)?.counter ?? 0);
      this.#forget(kept);
    }
    this.#addsUntilSweep = this.#bySession.size;
  }

  /** Null if the session has begun a later pipeline. */
  #keptFor({ node, epoch, sessionOrder, pipeline }: PipelineId): Kept | null {
    const present = this.#bySession.get(sessionOrder);
    if (present?.epoch === epoch && present.pipeline >= pipeline) return present.pipeline === pipeline ? present : null;
    const kept: Kept = { node, epoch, sessionOrder, pipeline, replies: [], bytes: PIPELINE_OVERHEAD_BYTES };
    this.#bytes += kept.bytes - (present?.bytes ?? 0);
    this.#bySession.set(sessionOrder, kept);
    this.#overflowed.noteEpoch(kept);
    return kept;
  }

  /** Replaces the reply to an earlier attempt. */
  #insert(kept: Kept, added: KeptReply): void {
    const at = countUpTo(kept, added.counter - 1);
    this.#count(kept, added.bytes);
    if (at === kept.replies.length) {
      kept.replies.push(added);
      return;
    }
    const [replaced] = kept.replies.splice(at, kept.replies[at]?.counter === added.counter ? 1 : 0, added);
    this.#count(kept, -(replaced?.bytes ?? 0));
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

function countUpTo({ replies }: Kept, counter: number): number {
  let count = replies.length;
  while (count > 0 && (replies[count - 1]?.counter ?? 0) > counter) count--;
  return count;
}

/** Adds the estimated memory of a reply, or of a part of one, to `size`. It stops counting beyond `bytesMax`. */
function measure(value: unknown, size: { bytes: number; hasSlice: boolean }, bytesMax: number): void {
  size.bytes += VALUE_OVERHEAD_BYTES + (typeof value === 'string' ? value.length : 0);
  if (typeof value !== 'object' || value === null) return;
  if (value instanceof Uint8Array) {
    size.bytes += value.length;
    size.hasSlice ||= value.buffer.byteLength > 2 * value.length;
    return;
  }
  for (const part of Array.isArray(value) ? value : Object.values(value)) {
    if (size.bytes > bytesMax) return;
    measure(part, size, bytesMax);
  }
}
