/**
 * The requests that wait at a partition's leader, for whatever reason (evaluate/job-state.ts). A request enters the
 * table with its first wait, and stays until it is answered, refused or cancelled, or until leadership ends. A request
 * that never waits never enters.
 *
 * The requests of a session are linked in order of arrival, and only the first of them is evaluated.
 *
 * Invariant: nothing is evaluated here. A request that may continue is handed to the scheduler, so any code may end a
 * wait, also within an evaluation or a background task.
 */
import { Deadlines } from '../../../base/time/deadlines.ts';
import { TransientMap } from '../../../base/maps/transient-map.ts';
import { PIPELINE_STOPPED, WRONG_PARTITION } from '../../../resp/errors.ts';
import { ErrorReply, type Reply } from '../../../resp/reply.ts';
import type { Job } from '../../evaluate/job.ts';
import type { LeaderHost } from '../leader-host.ts';
import type { LeaderTime } from '../leader-time.ts';
import type { Renewals } from '../locks/renewals.ts';
import { mayLoseReply, type PendingAnswers } from '../pending-answers.ts';
import type { Scheduler } from '../scheduler.ts';
import { PipelineSet } from '../pipeline-set.ts';
import { UnloggedReplies } from '../unlogged-replies.ts';

export const TOO_MANY_WAITING = 'too many requests are waiting';
const TIMED_OUT = 'the request timed out in the queue';
const NO_ROOM = 'the request timed out while it waited for room below max-data-size';
/** Errors that come from the state of the cluster, and not from the request or its keys. */
const TEMPORARY_ERROR = /^(TRYAGAIN|UNCERTAIN|BUSY|OOM|NOREPLICAS) /;

/** Holds something for jobs, such as pinned keys or positions in queues. */
export interface JobHolder {
  /** The job has left the table. Not called when leadership ends. */
  finish(job: Job): void;
}

interface Wait {
  readonly job: Job;
  /** Increases in order of arrival. */
  readonly number: number;
  /** Its neighbours in the session. */
  earlier: Wait | null;
  later: Wait | null;
  /** While it is deferred or suspended: its answer if its deadline passes. Null if it may wait longer. */
  lateReply: ErrorReply | null;
  readonly holders: JobHolder[];
}

type WaitHost = Pick<LeaderHost, 'clock' | 'time' | 'graceUntilMs' | 'commandTimeoutMs' | 'node' | 'isSoleMember'>;

interface WaitTableParts {
  readonly time: Pick<LeaderTime, 'wakeAt' | 'wakeAtTime'>;
  readonly scheduler: Pick<Scheduler, 'addReady' | 'defer'>;
  readonly answers: Pick<PendingAnswers, 'addRead'>;
  /** Learns of all jobs that wait. */
  readonly observer?: Pick<Renewals, 'entered' | 'refused' | 'left'>;
}

export class WaitTable {
  readonly stoppedPipelines = new PipelineSet();
  readonly unloggedReplies = new UnloggedReplies(
    this.stoppedPipelines,
    ({ sessionOrder, pipeline }) => this.#lastOfSession.get(sessionOrder)?.job.pipeline === pipeline,
  );
  readonly #host: WaitHost;
  readonly #parts: WaitTableParts;
  /** In order of arrival. */
  readonly #waits = new TransientMap<Job, Wait>();
  readonly #lastOfSession = new TransientMap<number, Wait>();
  /** Blocked jobs, by the partition time at which they are evaluated again. Some may have been woken since. */
  readonly #timeouts = new Deadlines<Wait>();
  /** The waits that have a `lateReply`. Each ends at the deadline of its job. */
  readonly #limited = new TransientMap<Wait, true>();
  /** The suspended jobs that wait for eviction, in the order in which they began to. */
  readonly #evictionWaits = new Set<Job>();
  #behindCount = 0;
  #lastNumber = 0;

  constructor(host: WaitHost, parts: WaitTableParts) {
    this.#host = host;
    this.#parts = parts;
  }

  get isEmpty(): boolean {
    return this.#waits.size === 0;
  }

  /** Number of requests that wait behind others of their session. */
  get behindCount(): number {
    return this.#behindCount;
  }

  get hasEvictionWaits(): boolean {
    return this.#evictionWaits.size !== 0;
  }

  /** In order of arrival. Jobs may leave during the iteration. */
  jobs(): Iterable<Job> {
    return this.#waits.keys();
  }

  /** True if an earlier request of the job's session is in the table. */
  hasEarlier(job: Job): boolean {
    if (this.isEmpty) return false;
    const wait = this.#waits.get(job);
    return wait === undefined ? this.#lastOfSession.has(job.sessionOrder) : wait.earlier !== null;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Beginning a wait

  /** The job starts in a later slice, or is refused if too many do. */
  defer(job: Job, isUrgent = false): void {
    this.hold(job, TIMED_OUT);
    this.schedule(job, isUrgent);
  }

  /** The job does not start before `schedule`. If its deadline passes first, it is refused for this reason. */
  hold(job: Job, reason: string): void {
    job.enter('deferred');
    this.#refuseIfLate(job, job.refusal(reason));
  }

  schedule(job: Job, isUrgent: boolean): void {
    if (!this.#parts.scheduler.defer(job, isUrgent)) this.refuse(job, job.refusal(TOO_MANY_WAITING));
  }

  /** The job starts when the earlier requests of its session have left the table. */
  putBehind(job: Job): void {
    job.enter('behind');
    this.#waitOf(job);
    this.#behindCount++;
  }

  pause(job: Job): void {
    job.enter('paused');
    this.#waitOf(job);
  }

  /** The job is evaluated again when it is woken (key-waits.ts), or at this partition time. */
  block(job: Job, untilMs: number): void {
    job.enter('blocked');
    const wait = this.#waitOf(job);
    this.#limited.delete(wait);
    this.#timeouts.set(wait, untilMs);
    this.#parts.time.wakeAtTime(untilMs);
  }

  /**
   * The job waits until the caller resumes, answers or refuses it. With a `lateReply`, it is refused when its deadline
   * passes. It may also be cancelled, so the caller must check `isSuspended` after each pause of its own.
   */
  suspend(job: Job, lateReply: ErrorReply | null = null): void {
    job.enter('suspended');
    this.#refuseIfLate(job, lateReply);
  }

  /** The job is suspended until `endEvictionWaits`, and is refused if its deadline passes first. */
  awaitEviction(job: Job): void {
    this.suspend(job, job.refusal(NO_ROOM));
    this.#evictionWaits.add(job);
  }

  /** False once the job's client is gone, its deadline has passed, or leadership has ended. */
  isSuspended(job: Job): boolean {
    return job.state === 'suspended' && this.#waits.has(job);
  }

  /** The holder is told once when the job, which waits, leaves the table. */
  addHolder(job: Job, holder: JobHolder): void {
    const { holders } = this.#waitOf(job);
    if (!holders.includes(holder)) holders.push(holder);
  }

  #refuseIfLate(job: Job, lateReply: ErrorReply | null): void {
    const wait = this.#waitOf(job);
    wait.lateReply = lateReply;
    if (lateReply === null) return;
    this.#limited.set(wait, true);
    this.#parts.time.wakeAt(job.deadlineMs);
  }

  #waitOf(job: Job): Wait {
    const present = this.#waits.get(job);
    if (present !== undefined) return present;
    const earlier = this.#lastOfSession.get(job.sessionOrder) ?? null;
    const wait: Wait = { job, number: ++this.#lastNumber, earlier, later: null, lateReply: null, holders: [] };
    if (earlier !== null) earlier.later = wait;
    this.#lastOfSession.set(job.sessionOrder, wait);
    this.#waits.set(job, wait);
    this.#parts.observer?.entered(job);
    return wait;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Ending a wait

  /** The job is evaluated again, from the start, in this tick if no evaluation is paused. */
  resume(job: Job): void {
    job.enter('ready');
    this.#parts.scheduler.addReady(job);
  }

  /** Eviction has made room, or cannot make any. The next evaluation of each job finds out which. */
  endEvictionWaits(): void {
    for (const job of this.#evictionWaits) this.resume(job);
    this.#evictionWaits.clear();
  }

  /** Answers a request that has changed nothing. */
  answer(job: Job, reply: Reply): void {
    this.keepReply(job, reply);
    this.#removeWith(job, reply);
    this.#parts.answers.addRead(job, reply);
  }

  /** Answers the request at once, with an error that says nothing about its keys. */
  refuse(job: Job, error: ErrorReply): void {
    if (error === WRONG_PARTITION) this.stoppedPipelines.add(job);
    else if (error !== PIPELINE_STOPPED) this.keepReply(job, error);
    this.#parts.observer?.refused(job, error);
    this.#removeWith(job, error);
    job.complete(error, 0);
  }

  #removeWith(job: Job, reply: Reply): void {
    if (reply instanceof ErrorReply && TEMPORARY_ERROR.test(reply.text)) job.mayBeRepeated = true;
    this.remove(job);
  }

  /** The request has changed nothing. */
  keepReply(job: Job, reply: Reply): void {
    if (job.pipeline === 0 || job.isCancelled || job.appliedAt !== 0) return;
    if (mayLoseReply(this.#host, job)) this.unloggedReplies.add(job, reply);
  }

  /** Refuses a request that has not been evaluated, if its deadline has passed. Its client has given up on it. */
  dropIfLate(job: Job): boolean {
    const isLate = Math.max(job.deadlineMs, this.#host.graceUntilMs) <= this.#host.clock.monotonicMs();
    if (isLate) this.refuse(job, job.refusal(TIMED_OUT));
    return isLate;
  }

  /** The job's client is gone, so it gets no answer. An evaluation that has begun must end first. */
  cancel(job: Job): void {
    if (!this.#waits.has(job) || job.state === 'running' || job.state === 'paused') return;
    this.remove(job);
    job.enter('outside');
  }

  /** Releases what is held for the job, and lets the next request of its session start. The caller ends the job. */
  remove(job: Job): void {
    const wait = this.isEmpty ? undefined : this.#waits.get(job);
    if (wait === undefined) return;
    this.#waits.delete(job);
    this.#parts.observer?.left(job);
    this.#timeouts.delete(wait);
    this.#limited.delete(wait);
    this.#evictionWaits.delete(job);
    if (job.state === 'behind') this.#behindCount--;
    for (const holder of wait.holders) holder.finish(job);
    const { earlier, later } = wait;
    if (earlier !== null) earlier.later = later;
    if (later !== null) later.earlier = earlier;
    else if (earlier !== null) this.#lastOfSession.set(job.sessionOrder, earlier);
    else this.#lastOfSession.delete(job.sessionOrder);
    if (earlier !== null || later?.job.state !== 'behind') return;
    this.#behindCount--;
    later.job.enter('released');
    this.#parts.scheduler.addReady(later.job);
  }

  /** Removes all jobs and returns them, in order of arrival. */
  clear(): readonly Job[] {
    const jobs = [...this.jobs()];
    this.#waits.clear();
    this.#timeouts.clear();
    this.#limited.clear();
    this.#evictionWaits.clear();
    this.#lastOfSession.clear();
    this.#behindCount = 0;
    return jobs;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Deadlines

  /** The job has made progress: it gets as much time for the rest as a new request. */
  extendDeadline(job: Job): void {
    const { clock, commandTimeoutMs } = this.#host;
    job.deadlineMs = Math.max(job.deadlineMs, clock.monotonicMs() + commandTimeoutMs);
  }

  /**
   * Ends the waits whose time has come, and asks to be woken for the others. A busy leader calls it many times a
   * second, so it does not visit the jobs that stay blocked.
   */
  runDue(): void {
    if (this.isEmpty) return;
    const { clock, time } = this.#host;
    const timedOut = this.#timeouts.takeDue(time.now()).sort((a, b) => a.number - b.number);
    for (const { job } of timedOut) if (job.state === 'blocked') this.resume(job);
    this.#parts.time.wakeAtTime(this.#timeouts.nextMs);
    const nowMs = clock.monotonicMs();
    for (const { job, lateReply } of this.#limited.keys()) {
      if (lateReply === null || (job.state !== 'deferred' && job.state !== 'suspended')) continue;
      const dueMs = Math.max(job.deadlineMs, this.#host.graceUntilMs);
      if (dueMs > nowMs) this.#parts.time.wakeAt(dueMs);
      else this.refuse(job, lateReply);
    }
  }
}
