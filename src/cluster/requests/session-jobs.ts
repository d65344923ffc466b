/**
 * Turns the work of sessions into jobs when their order allows it (pipeline-order.ts), and hands the outcomes back. The
 * router takes care of a job in between.
 *
 * Hot path (bench: compat/bench, GET and SET).
 */
import type { LogIndex, NodeId } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import { SuspendWatch } from '../../base/suspend-watch.ts';
import { callsOf, type Job, type JobOwner } from '../../partition/evaluate/job.ts';
import type { ErrorReply, Reply } from '../../resp/reply.ts';
import { isWrongPartition } from '../../resp/wrong-partition.ts';
import { mayUseUndeclaredKeys } from '../unanswered-reads.ts';
import { EntryJob, Route } from '../route.ts';
import type { Work, WriteMark } from '../work.ts';
import type { RouteTable } from './route-table.ts';

export interface SessionJobsHost {
  readonly clock: Clock;
  readonly node: NodeId;
  readonly bootEpoch: number;
  readonly commandTimeoutMs: () => number;
  /** True if the leader must know the client of this request (Job.client). */
  readonly namesClient?: (job: Job) => boolean;
  /**
   * Runs work whose keys are in several partitions. `count`: its request counter, if it was first routed to a single
   * partition; otherwise Infinity.
   */
  submitAcross(work: Work, count: number): void;
  /** No request of this session is running in one partition, and others may wait for that. */
  sessionIsIdle(mark: WriteMark): void;
}

export class SessionJobs {
  readonly #routes: RouteTable;
  readonly #host: SessionJobsHost;
  readonly #owner: JobOwner;
  /** The jobs of work that waits in its session's mark again. */
  readonly #returned = new WeakMap<Work, EntryJob>();
  #lastPipeline = 0;
  #counter = 0;
  #sessionOrder = 0;
  readonly #suspend: SuspendWatch;
  /** The counter of the last request before the machine was last suspended. */
  #counterBeforeSuspend = 0;

  constructor(routes: RouteTable, host: SessionJobsHost, owner: JobOwner) {
    this.#routes = routes;
    this.#host = host;
    this.#suspend = new SuspendWatch(host.clock);
    this.#owner = owner;
  }

  get lastCounter(): number {
    return this.#counter;
  }

  nextCounter(): number {
    return ++this.#counter;
  }

  returnedJob(work: Work): EntryJob | undefined {
    return work.mark.pipeline.hasReturned ? this.#returned.get(work) : undefined;
  }

  /** The job to send now. Null if the work waits in its mark, runs as a transaction or was refused. */
  admit(work: Work, route: Route | ErrorReply | 'several'): EntryJob | null {
    const earlier = this.returnedJob(work);
    if (earlier?.mayBeLogged === true)
      return this.#admitTo(this.#routes.currentRouteOf(earlier), work, !(route instanceof Route));
    if (route instanceof Route) return this.#admitTo(route, work, false);
    if (route === 'several') this.#host.submitAcross(work, Number.POSITIVE_INFINITY);
    else work.complete(route);
    return null;
  }

  #admitTo(route: Route, work: Work, isAcross: boolean): EntryJob | null {
    const { mark } = work;
    const { pipeline } = mark;
    if (mark.underWay === 0) pipeline.restart(++this.#lastPipeline, route.group);
    else if (!this.#mayJoinPipeline(route, work)) {
      mark.waitBehind(work);
      return null;
    }
    const job = this.#resumedJob(route, work) ?? this.#newJob(route, work);
    const hasOthers = this.#routes.only === null && route.isDurable;
    pipeline.started(job, route.group, hasOthers && (isAcross || callsOf(work).some(mayUseUndeclaredKeys)));
    mark.begin();
    return job;
  }

  #mayJoinPipeline({ group }: Route, work: Work): boolean {
    const { pipeline, underWay } = work.mark;
    return pipeline.admits(work.call, group, underWay, this.returnedJob(work) !== undefined);
  }

  /** A node's own request belongs to no pipeline, and starts at once. */
  beginPart(work: Work, route: Route): EntryJob {
    work.mark.begin();
    return this.#newJob(route, work);
  }

  isFromBeforeSuspend(job: EntryJob): boolean {
    this.#noticeSuspend();
    return job.counter <= this.#counterBeforeSuspend;
  }

  #noticeSuspend(): void {
    if (this.#suspend.wasSuspended()) this.#counterBeforeSuspend = this.lastCounter;
  }

  #newJob(route: Route, work: Work): EntryJob {
    // Otherwise a suspension that is noticed later would be taken to have followed this request.
    this.#noticeSuspend();
    const { mark } = work;
    if (mark.sessionOrder === 0) {
      this.#sessionOrder = (this.#sessionOrder + 1) >>> 0 || 1;
      mark.joinSessionOrder(this.#sessionOrder);
    }
    const { node, bootEpoch } = this.#host;
    const job = new EntryJob(work, route, { owner: this.#owner, node, epoch: bootEpoch, counter: this.nextCounter() });
    if (this.#host.namesClient?.(job) === true) job.client = mark.client;
    job.timeoutMs = this.#host.commandTimeoutMs();
    if (job.mayBlock || work.sinceMs !== undefined) {
      const nowMs = this.#host.clock.monotonicMs();
      job.takenMs = work.sinceMs ?? nowMs;
      job.waitedMs = nowMs - job.takenMs;
    }
    if (job.mayBlock) job.isUnblocked = work.isUnblocked ?? false;
    return job;
  }

  #resumedJob(route: Route, work: Work): EntryJob | undefined {
    const job = this.returnedJob(work);
    if (job === undefined) return undefined;
    if (!job.mayBeLogged) job.deadlineMs = Math.max(job.deadlineMs, work.deadlineMs);
    this.#returned.delete(work);
    job.route = route;
    job.isRouteOutdated = false;
    return job;
  }

  /** No leader has the job. It is submitted again when its session has no request under way, unless abandoned. */
  returnToSession(job: EntryJob, isAbandoned: boolean): void {
    const { work } = job;
    const { mark } = work;
    this.#returned.set(work, job);
    mark.pipeline.returned(job);
    mark.end();
    mark.enqueue({ work, run: null, count: job.counter });
    if (isAbandoned) mark.abandon(work, true);
    if (mark.isNextDue) this.#host.sessionIsIdle(mark);
  }

  /** The job gets no answer, so the other work of its session no longer waits for it. */
  endCancelled(job: EntryJob): void {
    const { mark } = job.work;
    mark.pipeline.answered(job, false);
    mark.end();
    if (mark.isNextDue) this.#host.sessionIsIdle(mark);
  }

  finish(job: EntryJob, reply: Reply, index: LogIndex): void {
    const { work, route } = job;
    const { mark } = work;
    if (index > 0 && route.isDurable) mark.wrote(route.group, index);
    mark.end();
    const needsOthers = index === 0 && isWrongPartition(reply) && work.isPart !== true;
    if (work.isPart !== true) mark.pipeline.answered(job, needsOthers);
    if (mark.isNextDue) this.#extendGrace(job);
    // A split has separated its keys while it waited. Its timeout must not begin again.
    if (needsOthers && job.takenMs >= 0) work.sinceMs = job.takenMs;
    if (needsOthers) this.#host.submitAcross(work, job.counter);
    else work.complete(reply);
    if (mark.isNextDue) this.#host.sessionIsIdle(mark);
  }

  /** A pipeline may take longer than one request, as long as its requests are answered well before their deadlines. */
  #extendGrace({ work: { mark }, deadlineMs }: EntryJob): void {
    const nowMs = this.#host.clock.monotonicMs();
    const timeoutMs = this.#host.commandTimeoutMs();
    if (nowMs + timeoutMs / 2 < deadlineMs) mark.extendGrace(nowMs + timeoutMs);
  }
}

/** True if the job could overtake an earlier request of its session if it were simply sent. */
export function mustStartAgain({ work, counter, isRouteOutdated }: EntryJob): boolean {
  return isRouteOutdated || (work.isPart !== true && work.mark.hasWaitingBefore(counter));
}
