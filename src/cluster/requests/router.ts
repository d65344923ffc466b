/**
 * This folder takes requests from the entry node to the leaders of partitions, and the answers back. `Router` is its
 * entry point, for node/ only. It sends the requests of this node's clients to the leaders, here or on other nodes, and
 * repeats them at the next leader until they are answered or their deadline has passed.
 *
 * Hot path (bench: compat/bench, GET and SET): one job per request, no promise and no closure.
 *
 * A request that may have been applied is repeated under its old id, so it is applied only once (request-ledger.ts).
 * The error of a refused request says whether it may have been applied.
 *
 * Leaders keep answers for the retry window. But if this machine was suspended, that window ends too late here,
 * and leaders may have dropped the answers. So writes from before the suspension are not repeated.
 */
import type { Alarm } from '../../base/time/alarm.ts';
import { assert } from '../../base/assert.ts';
import { pooledCopy } from '../../base/buffer-piece.ts';
import type { GroupId, LogIndex, NodeId, Term } from '../../base/ids.ts';
import type { Timers } from '../../base/platform.ts';
import type { Job, JobOwner, Unblocking } from '../../partition/evaluate/job.ts';
import { hasPublications } from '../../partition/records/publications.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { clusterDown, PIPELINE_STOPPED, WRONG_PARTITION, tryAgain, uncertain } from '../../resp/errors.ts';
import { EncodedReply, type Reply } from '../../resp/reply.ts';
import { asBuffer } from '../../values/string.ts';
import type { QuickRead, Work } from '../work.ts';
import { EntryJob, type Route } from '../route.ts';
import { BlockingJobs, type BlockingHost, type WaitSender } from './blocking-jobs.ts';
import { mustStartAgain, SessionJobs, type SessionJobsHost } from './session-jobs.ts';
import type { DecodedAnswer } from './request-codec.ts';
import type { RouteTable } from './route-table.ts';
import type { RetryWindow } from './retry-window.ts';

/** Writes the messages to leaders on other nodes. */
export interface RequestSender extends WaitSender {
  /** False if there is no connection to the node. */
  sendRequest(to: NodeId, route: Route, job: EntryJob): boolean;
}

export interface RouterHost extends SessionJobsHost, BlockingHost {
  readonly timers: Pick<Timers, 'endOfTick'>;
  readonly peers: RequestSender;
  /** Time since the last data from another node, in ms. */
  readonly silenceMs: (node: NodeId) => number;
  readonly retryWindow: Pick<RetryWindow, 'ms'>;
  /** `released` publishes the messages that an answer carries, and returns the answer itself. */
  readonly pubsub: { released(reply: Reply): Reply };
  /**
   * Monotonic ms at which long messages or entries of the group last made progress, here or on the way to its leader.
   * No deadline expires within a command timeout after that.
   */
  readonly progress: { lastProgressTo(route: Route): number };
  /** Runs `runDue`. */
  readonly alarm: Pick<Alarm, 'at'>;
  /** There is a new leader, and unanswered requests are sent to it. */
  leaderChanged(group: GroupId): void;
}

/**
 * Time between two attempts to send requests that wait for a leader, in ms. Most are sent at once when a leader is
 * known.
 */
const HELD_AGAIN_MS = 20;

export class Router implements JobOwner {
  readonly #host: RouterHost;
  readonly #routes: RouteTable;
  readonly #sessions: SessionJobs;
  readonly #blocking: BlockingJobs;
  /** Monotonic ms of the earliest call of `runDue` that was asked for. */
  #wakeAtMs = Number.POSITIVE_INFINITY;
  /** See Cluster.delayRetries. */
  isDelayingRetries = false;
  /** Work that was cancelled while retries were delayed. It is never sent. */
  readonly #abandoned = new WeakSet<Work>();

  constructor(routes: RouteTable, host: RouterHost) {
    this.#host = host;
    this.#routes = routes;
    this.#sessions = new SessionJobs(routes, host, this);
    this.#blocking = new BlockingJobs(host);
  }

  /**
   * These partitions were split or merged. Their unanswered requests go to the partition that has their keys now: it
   * knows the answers to those that were applied before.
   */
  partitionsRepartitioned(groups: readonly GroupId[]): void {
    for (const group of groups) {
      const replica = this.#host.replicas.get(group);
      // The replica has not noticed yet that there is a later leader: its requests are retried there.
      if (replica?.isListed === false && replica.core.role === 'leader') resign(replica);
    }
    const routes = groups.flatMap((group) => this.#routes.byGroup.get(group) ?? []);
    const merged = this.#routes.follow(groups);
    for (const route of routes) {
      route.splitAfter = this.#sessions.lastCounter;
      for (const job of [...route.inflight.values(), ...route.held]) {
        if (job.work.isPart === true) continue;
        job.isRouteOutdated = true;
        job.work.mark.hold();
      }
      this.#recall(route, (job) => this.#routes.currentRouteOf(job) !== route);
      for (const job of route.takeHeld()) this.#hold(job, job.heldSinceMs);
    }
    for (const group of merged) this.#host.leaderChanged(group);
  }

  /** A new number for a request of this node; none is used twice. */
  nextCounter(): number {
    return this.#sessions.nextCounter();
  }

  // -------------------------------------------------------------------------------------------------------------
  // Work

  /** Submits a client's work, by default to the partition of its keys. */
  submit(work: Work, route = this.#routes.routeOf(work)): void {
    const job = this.#sessions.admit(work, route);
    if (job === null) return;
    job.route.submittedCount++;
    this.#start(job);
  }

  /** True if the work must go to the partition that knows whether it was applied, whatever its keys are. */
  mayHaveApplied(work: Work): boolean {
    return this.#sessions.returnedJob(work)?.mayBeLogged === true;
  }

  #returnToSession(job: EntryJob): void {
    this.#blocking.delete(job);
    if (!job.isCancelled) this.#sessions.returnToSession(job, this.#abandoned.has(job.work));
  }

  /** See Cluster.answerAtOnce. A read behind an unanswered request of its session must keep the order, so it waits. */
  answerAtOnce(read: QuickRead): Reply | undefined {
    if (read.mark.underWay > 0 || read.mark.isHeld) return undefined;
    const route = this.#routes.routeOfRead(read);
    if (route === null || route.leader !== this.#host.node || route.held.length > 0) return undefined;
    return this.#host.replicas.get(route.group)?.requests.readAtOnce(read);
  }

  /** Submits a node's own request (Work.isPart). */
  submitToGroup(group: GroupId, work: Work): void {
    this.#start(this.#sessions.beginPart(work, this.#routes.route(group)));
  }

  cancel(work: Work): void {
    const job = this.#blocking.cancel(work);
    if (job === null && this.isDelayingRetries) this.#abandoned.add(work);
    // Waiting work must not start before the session has cancelled all of its requests.
    if (job !== null && work.isPart !== true) this.#host.timers.endOfTick(() => this.#sessions.endCancelled(job));
  }

  unblock(work: Work, how: Unblocking): Promise<boolean> {
    return this.#blocking.unblock(work, how);
  }

  #start(job: EntryJob): void {
    const { route } = job;
    if (job.mayBlock) this.#blocking.add(job);
    if (route.held.length > 0 || !this.#send(job)) this.#hold(job, this.#host.clock.monotonicMs());
  }

  #hold(job: EntryJob, sinceMs: number): void {
    // A client that waits in several partitions must be queued only once in the merged partition, with all its keys
    // there.
    if (isWaitingPart(job) && !this.#routes.byGroup.has(job.route.group)) {
      this.#finish(job, WRONG_PARTITION, 0);
      return;
    }
    job.route = this.#routes.currentRouteOf(job);
    job.heldSinceMs = sinceMs;
    job.route.held.push(job);
    this.#wakeAt(this.#host.clock.monotonicMs() + HELD_AGAIN_MS);
  }

  /** These unanswered requests wait for a leader again. They may have been applied. */
  #recall(route: Route, isAffected: (job: EntryJob) => boolean): void {
    const nowMs = this.#host.clock.monotonicMs();
    for (const job of route.inflight.values()) {
      if (!isAffected(job) || !route.inflight.delete(job.counter)) continue;
      job.endAttempt(nowMs - this.#host.silenceMs(job.sentTo));
      job.heldSinceMs = nowMs;
      route.held.push(job);
      this.#wakeAt(nowMs + HELD_AGAIN_MS);
    }
  }

  #send(job: EntryJob): boolean {
    const { route } = job;
    if (route.leader === 0) return false;
    if (job.isRetry) {
      if (job.mayBeLogged && this.#sessions.isFromBeforeSuspend(job)) job.deadlineMs = 0;
      const now = this.#host.clock.monotonicMs();
      // The log keeps answers only until the deadline. A request that may have been applied is refused by the next
      // `runDue`.
      if (job.repeatUntilMs(this.#host.retryWindow.ms) <= now) return false;
      if (job.takenMs >= 0) job.waitedMs = now - job.takenMs;
      job.repeatedMs = now;
    }
    if (route.leader === this.#host.node) {
      const replica = this.#host.replicas.get(route.group);
      if (replica?.isServing !== true) return false;
      job.heldSinceMs = 0;
      replica.requests.submit(job);
      return true;
    }
    if (!this.#host.peers.sendRequest(route.leader, route, job)) return false;
    job.heldSinceMs = 0;
    job.sendCount++;
    job.sentTo = route.leader;
    job.sentTerm = route.term;
    route.inflight.set(job.counter, job);
    route.firstDeadlineMs = Math.min(route.firstDeadlineMs, job.deadlineMs);
    this.#wakeAt(job.deadlineMs);
    return true;
  }

  /** See Cluster.delayRetries. The next `runDue` refuses a job whose client has left. */
  #mayLeaveHold(job: EntryJob): boolean {
    return !this.#abandoned.has(job.work) && !this.isDelayingRetries;
  }

  /** A replica has returned the job. A next leader may be known already, and would not be announced again. */
  #holdAgain(job: EntryJob, silenceMs = 0): void {
    const nowMs = this.#host.clock.monotonicMs();
    job.endAttempt(nowMs - silenceMs);
    this.#hold(job, nowMs);
    const { route } = job;
    if (route.isDrainDue) return;
    route.isDrainDue = true;
    this.#host.timers.endOfTick(() => {
      route.isDrainDue = false;
      this.#drain(route);
    });
  }

  #drain(route: Route): void {
    const progressMs = this.#host.progress.lastProgressTo(route);
    for (const job of route.takeHeld()) {
      if (job.isCancelled) continue;
      job.allowForProgress(progressMs);
      const mayLeave = this.#mayLeaveHold(job);
      if (mayLeave && mustStartAgain(job)) this.#returnToSession(job);
      else if (!mayLeave || route.held.length > 0 || !this.#send(job))
        this.#hold(job, job.heldSinceMs === 0 ? this.#host.clock.monotonicMs() : job.heldSinceMs);
    }
  }

  // -------------------------------------------------------------------------------------------------------------
  // JobOwner: outcomes of jobs on this node

  complete(job: Job, reply: Reply, index: LogIndex): void {
    assert(job instanceof EntryJob, 'the router owns the jobs that it made');
    if (reply === PIPELINE_STOPPED) this.#returnToSession(job);
    else this.#finish(job, reply, index);
  }

  retry(job: Job): void {
    assert(job instanceof EntryJob, 'the router owns the jobs that it made');
    if (!job.isCancelled) this.#holdAgain(job);
  }

  #finish(job: EntryJob, answer: Reply, index: LogIndex): void {
    const reply = hasPublications(answer) ? this.#host.pubsub.released(answer) : answer;
    this.#blocking.delete(job);
    if (!job.isCancelled) this.#sessions.finish(job, reply, index);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Messages of other nodes

  /**
   * Another node has answered a request. With 'repeat', the node does not lead in `term`, and the request waits for the
   * next leader. The reply is valid only during the call, unless `isOwned`.
   */
  answered(from: NodeId, answer: DecodedAnswer, isOwned = false): void {
    const route = this.#routes.byGroup.get(answer.group);
    const job = route?.inflight.get(answer.counter);
    if (route === undefined || job === undefined) return;
    // The request was sent again since then. Only the answer to the later copy counts.
    if (job.sentTo !== from || job.sentTerm !== answer.term) return;
    route.inflight.delete(answer.counter);
    if (answer.outcome === 'reply') {
      this.#finish(job, new EncodedReply(isOwned ? asBuffer(answer.reply) : pooledCopy(answer.reply)), answer.index);
      return;
    }
    if (answer.outcome === 'stopped') {
      job.sendCount--;
      this.#returnToSession(job);
      return;
    }
    if (route.term === answer.term) route.leader = 0;
    job.wasBlocked = answer.index !== 0;
    this.#holdAgain(job, this.#host.silenceMs(from));
  }

  /** A node leads a group and serves. */
  leaderServes(group: GroupId, node: NodeId, term: Term): void {
    const route = this.#routes.byGroup.get(group);
    if (route === undefined || term < route.term || (term === route.term && route.leader === node)) return;
    const isNew = term > route.term;
    if (isNew) {
      // All earlier requests must go to the new leader before any later one. The replica here would notice that leader
      // by itself, but perhaps not in this tick.
      const replica = this.#host.replicas.get(group);
      if (node !== this.#host.node && replica !== undefined && replica.term <= term) resign(replica);
      this.#recall(route, () => true);
    }
    route.leader = node;
    route.term = term;
    this.#drain(route);
    if (isNew) this.#host.leaderChanged(group);
  }

  /** This node no longer serves a group. */
  ceasedHere(group: GroupId): void {
    const route = this.#routes.byGroup.get(group);
    if (route?.leader === this.#host.node) route.leader = 0;
  }

  nodeLost(node: NodeId): void {
    for (const route of this.#routes.byGroup.values()) {
      if (route.leader === node) route.leader = 0;
      this.#recall(route, ({ sentTo }) => sentTo === node);
    }
  }

  // -------------------------------------------------------------------------------------------------------------
  // Deadlines

  #wakeAt(atMs: number): void {
    if (atMs >= this.#wakeAtMs) return;
    this.#wakeAtMs = atMs;
    this.#host.alarm.at(atMs);
  }

  /** Sends waiting requests, and refuses those past their deadline. Returns when it must run next (monotonic ms). */
  runDue(): number {
    const now = this.#host.clock.monotonicMs();
    this.#wakeAtMs = Number.POSITIVE_INFINITY;
    for (const route of this.#routes.byGroup.values()) {
      if (route.held.length > 0) {
        this.#drain(route);
        this.#refuseHeld(route, now);
      }
      if (route.inflight.size > 0 && this.#inflightDueMs(route) <= now) this.#refuseInflight(route, now);
      if (route.held.length > 0) this.#wakeAt(now + HELD_AGAIN_MS);
      if (route.inflight.size > 0) this.#wakeAt(this.#inflightDueMs(route));
    }
    return this.#wakeAtMs;
  }

  #inflightDueMs(route: Route): number {
    return Math.max(route.firstDeadlineMs, this.#host.progress.lastProgressTo(route) + this.#host.commandTimeoutMs());
  }

  #refuseHeld(route: Route, now: number): void {
    const timeoutMs = this.#host.commandTimeoutMs();
    const windowMs = this.#host.retryWindow.ms;
    const late = (job: EntryJob): boolean =>
      job.repeatUntilMs(windowMs) <= now || now - job.heldSinceMs > timeoutMs || this.#abandoned.has(job.work);
    if (!route.held.some(late)) return;
    const refused = route.held.filter(late);
    route.held = route.held.filter((job) => !late(job));
    for (const job of refused) {
      const isUncertain = job.isRetry && job.mayWrite;
      this.#finish(
        job,
        isUncertain
          ? uncertain('the leader was lost before the outcome was known; the command may have been applied')
          : clusterDown(`${route.name} has no leader; nothing was applied`),
        0,
      );
    }
  }

  #refuseInflight(route: Route, now: number): void {
    route.firstDeadlineMs = Number.POSITIVE_INFINITY;
    for (const job of route.inflight.values()) {
      if (job.deadlineMs > now) route.firstDeadlineMs = Math.min(route.firstDeadlineMs, job.deadlineMs);
      if (job.deadlineMs > now || !route.inflight.delete(job.counter)) continue;
      this.#finish(
        job,
        job.mayWrite
          ? uncertain('the leader did not answer in time; the command may have been applied, or may still be')
          : tryAgain('the leader did not answer in time'),
        0,
      );
    }
  }
}

/** The replica returns all its jobs by `retry`, within this call. */
function resign(replica: Replica): void {
  replica.core.resign();
  replica.runDue();
}

function isWaitingPart(job: EntryJob): boolean {
  return job.work.isPart === true && job.mayBlock && !job.mayWrite;
}
