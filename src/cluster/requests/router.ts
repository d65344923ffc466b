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
 * Leaders keep answers for longer than any deadline. But if this machine was suspended, deadlines come too late here,
 * and leaders may have dropped the answers. So writes from before the suspension are not repeated.
 *
 * CONFIG SET raises the command timeout of this node only, and other nodes do not keep answers for longer because of it.
 * So a write that may have been applied is repeated only within the timeout with which the nodes were started.
 */
import type { Alarm } from '../../base/alarm.ts';
import { assert } from '../../base/assert.ts';
import { pooledCopy } from '../../base/buffer-piece.ts';
import type { GroupId, LogIndex, NodeId, Term } from '../../base/ids.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import { SuspendWatch } from '../../base/suspend-watch.ts';
import { callsOf, type Job, type JobOwner, type Unblocking } from '../../partition/evaluate/job.ts';
import { hasPublications } from '../../partition/records/publications.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { clusterDown, PIPELINE_STOPPED, WRONG_PARTITION, tryAgain, uncertain } from '../../resp/errors.ts';
import { isWrongPartition } from '../../resp/wrong-partition.ts';
import { EncodedReply, type Reply } from '../../resp/reply.ts';
import type { QuickRead, Work, WriteMark } from '../work.ts';
import { EntryJob, Route } from '../route.ts';
import { mayUseUndeclaredKeys } from '../pipeline-order.ts';
import type { DecodedAnswer } from './request-codec.ts';
import type { RouteTable } from './route-table.ts';

/** Writes the messages to leaders on other nodes. */
export interface RequestSender {
  /** False if there is no connection to the node. */
  sendRequest(to: NodeId, route: Route, job: EntryJob): boolean;
  /** Must arrive after the request itself, so it uses the request's session order. */
  sendCancel(to: NodeId, counter: number, sessionOrder: number): void;
  /** Asks the node that has the job to end its wait. Without an answer, `wasWaiting` is false. */
  sendUnblock(job: EntryJob, how: Unblocking, timeoutMs: number, answered: (wasWaiting: boolean) => void): void;
}

export interface RouterHost {
  readonly clock: Clock;
  readonly timers: Pick<Timers, 'endOfTick'>;
  readonly node: NodeId;
  readonly bootEpoch: number;
  readonly commandTimeoutMs: () => number;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly peers: RequestSender;
  /** True if the leader must know the client of this request (Job.client). */
  readonly namesClient?: (job: Job) => boolean;
  /** True if all leaders know Job.pipeline. */
  readonly namesPipeline: () => boolean;
  /** `released` publishes the messages that an answer carries, and returns the answer itself. */
  readonly pubsub: { released(reply: Reply): Reply };
  /**
   * Monotonic ms at which long messages or entries of the group last made progress, here or on the way to its leader.
   * No deadline expires within a command timeout after that.
   */
  readonly progress: { lastProgressTo(route: Route): number };
  /** Runs `runDue`. */
  readonly alarm: Pick<Alarm, 'at'>;
  /**
   * Runs work whose keys are in several partitions. `count`: its request counter, if it was first routed to a single
   * partition; otherwise Infinity.
   */
  submitAcross(work: Work, count: number): void;
  /** No request of this session is running in one partition, and others may wait for that. */
  sessionIsIdle(mark: WriteMark): void;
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
  /** The command timeout at the start of this node. */
  readonly #startingTimeoutMs: number;
  readonly #routes: RouteTable;
  /** There has been only one partition since the start, so no request concerns several. */
  #wasAlwaysAlone: boolean;
  /** The jobs of work that waits in its session's mark again (pipeline-order.ts). */
  readonly #takenBack = new WeakMap<Work, EntryJob>();
  #lastPipeline = 0;
  #counter = 0;
  #sessionOrder = 0;
  /** Work that waits for a key, so that it can be cancelled or unblocked. */
  readonly #blocking = new Map<Work, EntryJob>();
  /** Jobs that another node was asked to unblock. */
  readonly #unblocking = new Set<EntryJob>();
  /** Monotonic ms of the earliest call of `runDue` that was asked for. */
  #wakeAtMs = Number.POSITIVE_INFINITY;
  /** Monotonic ms before which no request is repeated, and no held one is sent. */
  #retriesFromMs = Number.NEGATIVE_INFINITY;
  /** Work that was cancelled before that time, and is never sent after that. */
  readonly #abandoned = new WeakSet<Work>();
  readonly #suspend: SuspendWatch;
  /** Greatest count of a request from before the last suspension of the machine. */
  #countBeforeSuspend = 0;

  constructor(routes: RouteTable, host: RouterHost) {
    this.#suspend = new SuspendWatch(host.clock);
    this.#host = host;
    this.#startingTimeoutMs = host.commandTimeoutMs();
    this.#routes = routes;
    this.#wasAlwaysAlone = routes.only !== null;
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
    const nowMs = this.#host.clock.monotonicMs();
    const routes = groups.flatMap((group) => this.#routes.byGroup.get(group) ?? []);
    const merged = this.#routes.follow(groups);
    if (this.#routes.only === null) this.#wasAlwaysAlone = false;
    for (const route of routes) {
      route.splitAfter = this.#counter;
      for (const job of [...route.inflight.values(), ...route.held]) {
        if (job.work.isPart === true) continue;
        job.isRouteOutdated = true;
        job.work.mark.hold();
      }
      for (const job of route.inflight.values()) {
        if (this.#routes.currentRouteOf(job) === route || !route.inflight.delete(job.counter)) continue;
        job.isRetry = true;
        this.#hold(job, nowMs);
      }
      const { held } = route;
      route.held = [];
      for (const job of held) this.#hold(job, job.heldSinceMs);
    }
    for (const group of merged) this.#host.leaderChanged(group);
  }

  /** A new number for a request of this node; none is used twice. */
  nextCounter(): number {
    this.#counter++;
    return this.#counter;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Work

  submit(work: Work): void {
    const route = this.#routes.routeOf(work);
    const applied = this.#possiblyApplied(work);
    if (route instanceof Route) {
      if (this.#wasAlwaysAlone) this.#submitTo(route, work);
      else this.#submitInOrder(applied === undefined ? route : this.#routes.currentRouteOf(applied), work, false);
    } else if (applied !== undefined) this.#submitInOrder(this.#routes.currentRouteOf(applied), work, true);
    else if (route === 'several') this.#host.submitAcross(work, Number.POSITIVE_INFINITY);
    else work.complete(route);
  }

  /** True if the work must go to the partition that knows whether it was applied, whatever its keys are. */
  mayHaveApplied(work: Work): boolean {
    return this.#possiblyApplied(work) !== undefined;
  }

  #possiblyApplied(work: Work): EntryJob | undefined {
    const job = this.#wasAlwaysAlone ? undefined : this.#takenBack.get(work);
    return job?.isRetry === true && job.mayWrite ? job : undefined;
  }

  #submitInOrder(route: Route, work: Work, isAcross: boolean): void {
    const { mark } = work;
    const { pipeline } = mark;
    if (mark.underWay === 0) pipeline.restart(this.#host.namesPipeline() ? ++this.#lastPipeline : 0, route.group);
    else if (!pipeline.admits(work.call, route.group, mark.underWay)) {
      mark.waitBehind(work);
      return;
    }
    pipeline.started(route.group, this.#routes.only === null && (isAcross || callsOf(work).some(mayUseUndeclaredKeys)));
    const job = this.#resumedJob(route, work) ?? this.#newJob(route, work);
    job.pipeline = pipeline.number;
    this.#start(job);
  }

  #resumedJob(route: Route, work: Work): EntryJob | undefined {
    const job = this.#takenBack.get(work);
    if (job === undefined) return undefined;
    if (!this.mayHaveApplied(work)) job.deadlineMs = work.deadlineMs;
    this.#takenBack.delete(work);
    job.route = route;
    job.isRouteOutdated = false;
    return job;
  }

  /** No leader has the job. It is submitted again when its session has no request under way. */
  #takeBack(job: EntryJob): void {
    const { work } = job;
    const { mark } = work;
    this.#blocking.delete(work);
    if (job.isCancelled) return;
    this.#takenBack.set(work, job);
    mark.end();
    mark.enqueue({ work, run: null, count: job.counter });
    if (mark.isNextDue) this.#host.sessionIsIdle(mark);
  }

  /** See Cluster.answerAtOnce. A read behind an unanswered request of its session must keep the order, so it waits. */
  answerAtOnce(read: QuickRead): Reply | undefined {
    if (read.mark.underWay > 0 || read.mark.isHeld) return undefined;
    const route = this.#routes.routeOfRead(read);
    if (route === null || route.leader !== this.#host.node || route.held.length > 0) return undefined;
    return this.#host.replicas.get(route.group)?.requests.readAtOnce(read);
  }

  submitToGroup(group: GroupId, work: Work): void {
    this.#submitTo(this.#routes.route(group), work);
  }

  #submitTo(route: Route, work: Work): void {
    this.#start(this.#newJob(route, work));
  }

  #newJob(route: Route, work: Work): EntryJob {
    const { mark } = work;
    if (mark.sessionOrder === 0) {
      this.#sessionOrder = (this.#sessionOrder + 1) >>> 0 || 1;
      mark.joinSessionOrder(this.#sessionOrder);
    }
    const { node, bootEpoch } = this.#host;
    const job = new EntryJob(work, route, { owner: this, node, epoch: bootEpoch, counter: this.nextCounter() });
    if (this.#host.namesClient?.(job) === true) job.client = mark.client;
    job.addedMs = Math.max(0, this.#host.commandTimeoutMs() - this.#startingTimeoutMs);
    if (job.mayBlock || work.sinceMs !== undefined) {
      const nowMs = this.#host.clock.monotonicMs();
      job.takenMs = work.sinceMs ?? nowMs;
      job.waitedMs = nowMs - job.takenMs;
    }
    if (job.mayBlock) job.isUnblocked = work.isUnblocked ?? false;
    return job;
  }

  cancel(work: Work): void {
    const job = this.#blocking.get(work);
    if (job === undefined) {
      if (this.#host.clock.monotonicMs() < this.#retriesFromMs) this.#abandoned.add(work);
      return;
    }
    this.#blocking.delete(work);
    job.isCancelled = true;
    const { route } = job;
    if (route.inflight.delete(job.counter)) this.#host.peers.sendCancel(job.sentTo, job.counter, job.sessionOrder);
    else this.#host.replicas.get(route.group)?.requests.cancel(job);
  }

  delayRetries(delayMs: number): void {
    this.#retriesFromMs = this.#host.clock.monotonicMs() + delayMs;
  }

  /** See Cluster.unblock. A request that waits for a leader, not for a key, continues to wait: it ends by itself. */
  unblock(work: Work, how: Unblocking): Promise<boolean> {
    const job = this.#blocking.get(work);
    if (job === undefined || this.#unblocking.has(job)) return Promise.resolve(false);
    const { route, counter, sentTo, sentTerm } = job;
    if (!route.inflight.has(counter))
      return Promise.resolve(this.#host.replicas.get(route.group)?.requests.unblock(job, how) ?? false);
    this.#unblocking.add(job);
    return new Promise((resolve) => {
      this.#host.peers.sendUnblock(job, how, this.#host.commandTimeoutMs(), (wasWaiting) => {
        this.#unblocking.delete(job);
        // Another leader may have the job by now, and was not asked.
        const hasEnded = wasWaiting && job.sentTo === sentTo && job.sentTerm === sentTerm;
        if (hasEnded) job.isUnblocked = true;
        resolve(hasEnded);
      });
    });
  }

  #start(job: EntryJob): void {
    const { route, work } = job;
    work.mark.begin();
    if (job.mayBlock) this.#blocking.set(work, job);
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
    job.route.hold(job, sinceMs);
    this.#wakeAt(this.#host.clock.monotonicMs() + HELD_AGAIN_MS);
  }

  #send(job: EntryJob): boolean {
    const { route } = job;
    if (route.leader === 0) return false;
    if (job.isRetry) {
      if (job.mayWrite && this.#isFromBeforeSuspend(job)) job.deadlineMs = 0;
      const now = this.#host.clock.monotonicMs();
      // The log keeps answers only until the deadline. A request that may have been applied is refused by the next
      // `runDue`.
      if (job.repeatUntilMs <= now) return false;
      if (job.takenMs >= 0) job.waitedMs = now - job.takenMs;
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
    this.#wakeAt(job.deadlineMs);
    return true;
  }

  /** See Cluster.delayRetries. The next `runDue` refuses a job whose client has left. */
  #mayLeaveHold(job: EntryJob): boolean {
    return !this.#abandoned.has(job.work) && this.#host.clock.monotonicMs() >= this.#retriesFromMs;
  }

  #isFromBeforeSuspend(job: EntryJob): boolean {
    if (this.#suspend.wasSuspended()) this.#countBeforeSuspend = this.#counter;
    return job.counter <= this.#countBeforeSuspend;
  }

  /** A next leader may be known already, and would not be announced again. */
  #holdAgain(job: EntryJob): void {
    this.#hold(job, this.#host.clock.monotonicMs());
    const { route } = job;
    if (route.isDrainDue) return;
    route.isDrainDue = true;
    this.#host.timers.endOfTick(() => {
      route.isDrainDue = false;
      this.#drain(route);
    });
  }

  #drain(route: Route): void {
    const waiting = route.held;
    route.held = [];
    for (let i = 0; i < waiting.length; i++) {
      const job = waiting[i] as EntryJob;
      if (job.isCancelled) continue;
      const mayLeave = this.#mayLeaveHold(job);
      if (mayLeave && mustStartAgain(job)) this.#takeBack(job);
      else if (!mayLeave || route.held.length > 0 || !this.#send(job))
        this.#hold(job, job.heldSinceMs === 0 ? this.#host.clock.monotonicMs() : job.heldSinceMs);
    }
  }

  // -------------------------------------------------------------------------------------------------------------
  // JobOwner: outcomes of jobs on this node

  complete(job: Job, reply: Reply, index: LogIndex): void {
    assert(job instanceof EntryJob, 'the router owns the jobs that it made');
    if (reply === PIPELINE_STOPPED) this.#takeBack(job);
    else this.#finish(job, reply, index);
  }

  retry(job: Job): void {
    assert(job instanceof EntryJob, 'the router owns the jobs that it made');
    job.isRetry = true;
    if (!job.isCancelled) this.#holdAgain(job);
  }

  /** A pipeline may take longer than one request, as long as its requests are answered well before their deadlines. */
  #extendGrace({ work, deadlineMs }: EntryJob): void {
    const nowMs = this.#host.clock.monotonicMs();
    const timeoutMs = this.#host.commandTimeoutMs();
    if (nowMs + timeoutMs / 2 < deadlineMs) work.mark.extendGrace(nowMs + timeoutMs);
  }

  #finish(job: EntryJob, answer: Reply, index: LogIndex): void {
    const { work } = job;
    const reply = hasPublications(answer) ? this.#host.pubsub.released(answer) : answer;
    if (this.#blocking.size !== 0) this.#blocking.delete(work);
    if (job.isCancelled) return;
    const { mark } = work;
    const { isDurable } = job.route;
    if (index > 0 && isDurable) mark.wrote(job.route.group, index);
    mark.end();
    if (this.#wasAlwaysAlone) {
      work.complete(reply);
      return;
    }
    const needsOthers = index === 0 && isWrongPartition(reply) && work.isPart !== true;
    if (work.isPart !== true) mark.pipeline.answered(needsOthers);
    if (mark.isNextDue) this.#extendGrace(job);
    if (needsOthers) this.#host.submitAcross(work, job.counter);
    else work.complete(reply);
    if (mark.isNextDue) this.#host.sessionIsIdle(mark);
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
      this.#finish(job, new EncodedReply(isOwned ? bufferOf(answer.reply) : pooledCopy(answer.reply)), answer.index);
      return;
    }
    if (answer.outcome === 'stopped') {
      job.sendCount--;
      this.#takeBack(job);
      return;
    }
    job.isRetry = true;
    if (route.term === answer.term) route.leader = 0;
    this.#holdAgain(job);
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
      route.recallInflight(this.#host.clock.monotonicMs());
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
      route.recallInflight(this.#host.clock.monotonicMs(), node);
      if (route.held.length > 0) this.#wakeAt(this.#host.clock.monotonicMs() + HELD_AGAIN_MS);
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
    if (this.#suspend.wasSuspended()) this.#countBeforeSuspend = this.#counter;
    const now = this.#host.clock.monotonicMs();
    this.#wakeAtMs = Number.POSITIVE_INFINITY;
    for (const route of this.#routes.byGroup.values()) {
      if (route.held.length > 0) {
        this.#drain(route);
        this.#refuseHeld(route, now);
      }
      if (route.inflight.size > 0) this.#refuseInflight(route, now);
      if (route.held.length > 0) this.#wakeAt(now + HELD_AGAIN_MS);
      if (route.inflight.size > 0) {
        const graceMs = this.#graceUntilMs(route);
        for (const job of route.inflight.values()) this.#wakeAt(Math.max(job.deadlineMs, graceMs));
      }
    }
    return this.#wakeAtMs;
  }

  #graceUntilMs(route: Route): number {
    return this.#host.progress.lastProgressTo(route) + this.#host.commandTimeoutMs();
  }

  #refuseHeld(route: Route, now: number): void {
    const timeoutMs = this.#host.commandTimeoutMs();
    const late = (job: EntryJob): boolean =>
      job.repeatUntilMs <= now || now - job.heldSinceMs > timeoutMs || this.#abandoned.has(job.work);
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
    if (this.#graceUntilMs(route) > now) return;
    for (const job of route.inflight.values()) {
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

/** True if the job could overtake an earlier request of its session if it were simply sent. */
function mustStartAgain({ work, counter, isRouteOutdated }: EntryJob): boolean {
  return isRouteOutdated || (work.isPart !== true && work.mark.hasWaitingBefore(counter));
}

function isWaitingPart(job: EntryJob): boolean {
  return job.work.isPart === true && job.mayBlock && !job.mayWrite;
}

function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
