/**
 * This folder takes requests from the entry node to the leaders of partitions, and the answers back. `Router` is its
 * entry point, for node/ only. It sends the requests of this node's clients to the leaders, here or on other nodes, and
 * repeats them at the next leader until they are answered or their deadline has passed.
 *
 * Hot path (bench: compat/bench, GET and SET): one job per request, no promise and no closure; with one partition not
 * even a slot is computed.
 *
 * A request that may have been applied is repeated under its old id, so it is applied only once (request-ledger.ts).
 * The error of a refused request says whether it may have been applied.
 *
 * Leaders keep answers for longer than any deadline. But if this machine was suspended, deadlines come too late here,
 * and leaders may have dropped the answers. So writes from before the suspension are not repeated.
 */
import { assert, mustExist } from '../../base/assert.ts';
import { EPHEMERAL_GROUP, type GroupId, type LogIndex, type NodeId, type Term } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import { SuspendWatch } from '../../base/suspend-watch.ts';
import { slotOfKey } from '../../base/slots.ts';
import { keyIndices } from '../../commands/framework/key-indices.ts';
import type { Job, JobOwner, Unblocking } from '../../partition/evaluate/job.ts';
import { hasPublications } from '../../partition/records/publications.ts';
import { clusterDown, WRONG_PARTITION, tryAgain, uncertain } from '../../resp/errors.ts';
import { isWrongPartition } from '../../resp/wrong-partition.ts';
import { type ErrorReply, EncodedReply, type Reply, ReplyError } from '../../resp/reply.ts';
import { EPHEMERAL_DATABASE } from '../../values/value.ts';
import type { QuickRead, Work, WriteMark } from '../api.ts';
import { EntryJob, Route } from '../route.ts';
import { partitionOfSlot, type Topology } from '../topology.ts';
import { isAboutAllKeys } from './fan-out.ts';
import type { DecodedAnswer, DecodedUnblock, DecodedUnblockAnswer } from './request-codec.ts';

export interface RouterHost {
  readonly clock: Clock;
  readonly node: NodeId;
  readonly bootEpoch: number;
  readonly commandTimeoutMs: number;
  /**
   * No deadline expires before this monotonic time (ms): long messages or entries of the group have made progress, here
   * or on the way to its leader.
   */
  graceUntilMs(group: GroupId, leader: NodeId): number;
  /** Gives a job to the replica on this node, which serves. */
  submitHere(group: GroupId, job: Job): void;
  /** The answer to a read, if the replica on this node can give it at once. */
  readHere(group: GroupId, read: QuickRead): Reply | undefined;
  cancelHere(group: GroupId, job: Job): void;
  /** Sends a request; false if there is no connection to the node. */
  sendRequest(to: NodeId, route: Route, job: EntryJob): boolean;
  /** Must arrive after the request itself, so it uses the request's session order. */
  sendCancel(to: NodeId, counter: number, sessionOrder: number): void;
  /** Another node leads in a later term: this node's replica returns all its jobs by `retry`, within this call. */
  giveBack(group: GroupId, term: Term): void;
  /** Ends the wait of a job on this node; false if it waits for no key. */
  unblockHere(group: GroupId, job: Job, how: Unblocking): boolean;
  /** Asks another node to end the wait of a job; `unblockAnswered` gets the answer. */
  sendUnblock(to: NodeId, what: DecodedUnblock, sessionOrder: number): void;
  /** Publishes the messages that an answer carries, and returns the answer itself. */
  released(reply: Reply): Reply;
  /** True if this node leads the group and takes requests. */
  isServingHere(group: GroupId): boolean;
  endOfTick(callback: () => void): void;
  /**
   * Runs work whose keys are in several partitions. `count`: its request counter, if it was first routed to a single
   * partition; otherwise Infinity.
   */
  submitAcross(work: Work, count: number): void;
  /** The answer to this work covered only one partition: resubmits the work as a session does. */
  submitAgain(work: Work): void;
  /** The group that answers for a partition that was merged. */
  successorOf(group: GroupId): GroupId;
  /** No request of this session is running in one partition, and one across partitions may wait for that. */
  sessionIsIdle(mark: WriteMark): void;
  /** There is a new leader, and unanswered requests are sent to it. */
  leaderChanged(group: GroupId): void;
  /** Asks for `runDue` at this monotonic time (ms), or soon after. */
  wakeAt(atMs: number): void;
}

/**
 * Time between two attempts to send requests that wait for a leader, in ms. Most are sent at once when a leader is
 * known.
 */
const HELD_AGAIN_MS = 20;

interface PendingUnblock {
  readonly job: EntryJob;
  readonly sentTo: NodeId;
  readonly sentTerm: Term;
  /** Monotonic ms at which to give up waiting for an answer. */
  readonly untilMs: number;
  readonly resolve: (wasWaiting: boolean) => void;
}

export class Router implements JobOwner {
  readonly #host: RouterHost;
  readonly #topology: Topology;
  readonly #routes = new Map<GroupId, Route>();
  #onlyRoute: Route | null = null;
  /** There has been only one partition since the start, so no request concerns several. */
  #wasAlwaysAlone = true;
  /** Count of the last request that was made while there was only one partition. */
  #aloneUpTo = 0;
  #counter = 0;
  #sessionOrder = 0;
  /** Work that waits for a key, so that it can be cancelled or unblocked. */
  readonly #blocking = new Map<Work, EntryJob>();
  /** Jobs that another node was asked to unblock, by their count. */
  readonly #unblocks = new Map<number, PendingUnblock>();
  /** Monotonic ms of the earliest call of `runDue` that was asked for. */
  #wakeAtMs = Number.POSITIVE_INFINITY;
  readonly #suspend: SuspendWatch;
  /** Greatest count of a request from before the last suspension of the machine. */
  #countBeforeSuspend = 0;

  constructor(topology: Topology, host: RouterHost) {
    this.#suspend = new SuspendWatch(host.clock);
    this.#host = host;
    this.#topology = topology;
    this.#routes.set(EPHEMERAL_GROUP, new Route(EPHEMERAL_GROUP));
    this.#addRoutes();
  }

  #addRoutes(): void {
    const { metadata, partitions } = this.#topology;
    for (const { id } of [metadata, ...partitions]) if (!this.#routes.has(id)) this.#routes.set(id, new Route(id));
    this.#onlyRoute = partitions.length === 1 ? this.route(partitions[0]?.id ?? 1) : null;
    if (this.#onlyRoute === null) this.#wasAlwaysAlone = false;
  }

  /**
   * These partitions were split or merged. Their unanswered requests go to the partition that has their keys now: it
   * knows the answers to those that were applied before.
   */
  partitionsRepartitioned(groups: readonly GroupId[]): void {
    if (this.#onlyRoute !== null) this.#aloneUpTo = this.#counter;
    this.#addRoutes();
    const nowMs = this.#host.clock.monotonicMs();
    const routes = groups.flatMap((group) => this.#routes.get(group) ?? []);
    const merged = groups.filter((group) => this.#host.successorOf(group) !== group);
    for (const group of merged) this.#routes.delete(group);
    for (const route of routes) {
      route.splitAfter = this.#counter;
      for (const job of route.inflight.values()) {
        if (this.#placeOf(job) === route || !route.inflight.delete(job.counter)) continue;
        job.isRetry = true;
        this.#hold(job, nowMs);
      }
      const { held } = route;
      route.held = [];
      for (const job of held) this.#hold(job, job.heldSinceMs);
    }
    for (const group of merged) this.#host.leaderChanged(group);
  }

  /**
   * The side of a split partition that has the keys of a request. A request with keys on both sides may have been
   * applied here.
   */
  #placeOf({ work, route, counter }: EntryJob): Route {
    if (counter > route.splitAfter) return route;
    const group = this.#groupOf(work);
    return typeof group === 'number' && group !== NO_KEYS ? this.route(group) : this.route(route.group);
  }

  /** For a partition that was merged: the route to the group that has got its slots. */
  route(group: GroupId): Route {
    const route = this.#routes.get(group) ?? this.#routes.get(this.#host.successorOf(group));
    return mustExist(route, `group ${group} has no route`);
  }

  /** A new number for a request of this node; none is used twice. */
  nextCounter(): number {
    this.#counter++;
    return this.#counter;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Work

  /** Routes by keys; work without keys goes to the first partition. */
  submit(work: Work): void {
    let route = this.#onlyRoute;
    if (route === null) {
      const found = this.#routeOf(work);
      if (found instanceof Route) route = found;
      else if (found === 'several') {
        this.#host.submitAcross(work, Number.POSITIVE_INFINITY);
        return;
      } else {
        work.complete(found);
        return;
      }
    }
    this.submitTo(route, work);
  }

  /** See Cluster.answerAtOnce. A read behind an unanswered request of its session must keep the order, so it waits. */
  answerAtOnce(read: QuickRead): Reply | undefined {
    if (read.mark.underWay > 0 || read.mark.isHeld) return undefined;
    const isEphemeral = read.database === EPHEMERAL_DATABASE;
    const route = isEphemeral ? this.route(EPHEMERAL_GROUP) : (this.#onlyRoute ?? this.#routeOfOnlyKey(read));
    if (route === null || route.leader !== this.#host.node || route.held.length > 0) return undefined;
    return this.#host.readHere(route.group, read);
  }

  /** Null unless the command takes exactly one key. */
  #routeOfOnlyKey({ command: { keys, keysOf }, argv }: QuickRead): Route | null {
    const key = keysOf === null && keys.first !== 0 && keys.first === keys.last ? argv[keys.first] : undefined;
    if (key === undefined) return null;
    return this.route(partitionOfSlot(this.#topology.partitions, slotOfKey(key.toString('latin1'))).id);
  }

  submitTo(route: Route, work: Work): void {
    const { mark } = work;
    if (mark.sessionOrder === 0) {
      this.#sessionOrder = (this.#sessionOrder + 1) >>> 0 || 1;
      mark.joinSessionOrder(this.#sessionOrder);
    }
    mark.begin();
    const { node, bootEpoch } = this.#host;
    const job = new EntryJob(work, route, { owner: this, node, epoch: bootEpoch, counter: this.nextCounter() });
    if (job.mayBlock || work.sinceMs !== undefined) {
      const nowMs = this.#host.clock.monotonicMs();
      job.takenMs = work.sinceMs ?? nowMs;
      job.waitedMs = nowMs - job.takenMs;
    }
    if (job.mayBlock) {
      this.#blocking.set(work, job);
      job.isUnblocked = work.isUnblocked ?? false;
    }
    this.#dispatch(job);
  }

  cancel(work: Work): void {
    const job = this.#blocking.get(work);
    if (job === undefined) return;
    this.#blocking.delete(work);
    job.isCancelled = true;
    const { route } = job;
    if (route.inflight.delete(job.counter)) this.#host.sendCancel(job.sentTo, job.counter, job.sessionOrder);
    else this.#host.cancelHere(route.group, job);
  }

  /** See Cluster.unblock. A request that waits for a leader, not for a key, continues to wait: it ends by itself. */
  unblock(work: Work, how: Unblocking): Promise<boolean> {
    const job = this.#blocking.get(work);
    if (job === undefined || this.#unblocks.has(job.counter)) return Promise.resolve(false);
    const { route, counter } = job;
    if (!route.inflight.has(counter)) return Promise.resolve(this.#host.unblockHere(route.group, job, how));
    return new Promise((resolve) => {
      const untilMs = this.#host.clock.monotonicMs() + this.#host.commandTimeoutMs;
      this.#unblocks.set(counter, { job, sentTo: job.sentTo, sentTerm: job.sentTerm, untilMs, resolve });
      this.#wakeAt(untilMs);
      this.#host.sendUnblock(job.sentTo, { counter, how }, job.sessionOrder);
    });
  }

  /** Another node has answered whether the job waited there. */
  unblockAnswered(from: NodeId, { counter, wasWaiting }: DecodedUnblockAnswer): void {
    const pending = this.#unblocks.get(counter);
    if (pending === undefined || pending.sentTo !== from) return;
    this.#unblocks.delete(counter);
    const { job } = pending;
    // Another leader may have the job by now, and was not asked.
    const isStillThere = job.sentTo === from && job.sentTerm === pending.sentTerm;
    if (wasWaiting && isStillThere) job.isUnblocked = true;
    pending.resolve(wasWaiting && isStillThere);
  }

  #dispatch(job: EntryJob): void {
    const { route } = job;
    if (route.held.length > 0 || !this.#send(job)) this.#hold(job, this.#host.clock.monotonicMs());
  }

  #hold(job: EntryJob, sinceMs: number): void {
    // A client that waits in several partitions must be queued only once in the merged partition, with all its keys
    // there.
    if (isWaitingPart(job) && !this.#routes.has(job.route.group)) {
      this.#finish(job, WRONG_PARTITION, 0);
      return;
    }
    job.route = this.#placeOf(job);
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
      if (job.deadlineMs <= now) return false;
      if (job.takenMs >= 0) job.waitedMs = now - job.takenMs;
    }
    if (route.leader === this.#host.node) {
      if (!this.#host.isServingHere(route.group)) return false;
      job.heldSinceMs = 0;
      this.#host.submitHere(route.group, job);
      return true;
    }
    if (!this.#host.sendRequest(route.leader, route, job)) return false;
    job.heldSinceMs = 0;
    job.sentTo = route.leader;
    job.sentTerm = route.term;
    route.inflight.set(job.counter, job);
    this.#wakeAt(job.deadlineMs);
    return true;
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
    this.#host.endOfTick(() => {
      route.isDrainDue = false;
      this.#drain(route);
    });
  }

  #drain(route: Route): void {
    const waiting = route.held;
    route.held = [];
    for (let i = 0; i < waiting.length; i++) {
      const job = waiting[i] as EntryJob;
      if (job.isCancelled || (route.held.length === 0 && this.#send(job))) continue;
      this.#hold(job, job.heldSinceMs === 0 ? this.#host.clock.monotonicMs() : job.heldSinceMs);
    }
  }

  #routeOf(work: Work): Route | ErrorReply | 'several' {
    const group = this.#groupOf(work);
    if (typeof group !== 'number') return group;
    return this.route(group === NO_KEYS ? (this.#topology.partitions[0]?.id ?? 1) : group);
  }

  #groupOf(work: Work): GroupId | ErrorReply | 'several' {
    let group: GroupId = NO_KEYS;
    const calls = work.call === null ? (work.transaction?.calls ?? []) : [work.call];
    try {
      for (const call of calls) {
        for (const i of keyIndices(call.command, call.argv)) {
          const key = mustExist(call.argv[i], 'a key is an argument').toString('latin1');
          const partition = partitionOfSlot(this.#topology.partitions, slotOfKey(key));
          if (group !== NO_KEYS && group !== partition.id) return 'several';
          group = partition.id;
        }
      }
    } catch (thrown) {
      if (thrown instanceof ReplyError) return thrown.reply;
      throw thrown;
    }
    for (const watched of work.transaction?.watched ?? []) {
      const partition = partitionOfSlot(this.#topology.partitions, slotOfKey(watched.key.toString('latin1')));
      if (group !== NO_KEYS && group !== partition.id) return 'several';
      group = partition.id;
    }
    return group;
  }

  // -------------------------------------------------------------------------------------------------------------
  // JobOwner: outcomes of jobs on this node

  complete(job: Job, reply: Reply, index: LogIndex): void {
    assert(job instanceof EntryJob, 'the router owns the jobs that it made');
    this.#finish(job, reply, index);
  }

  retry(job: Job): void {
    assert(job instanceof EntryJob, 'the router owns the jobs that it made');
    job.isRetry = true;
    if (!job.isCancelled) this.#holdAgain(job);
  }

  #finish(job: EntryJob, answer: Reply, index: LogIndex): void {
    const { work } = job;
    const reply = hasPublications(answer) ? this.#host.released(answer) : answer;
    if (this.#blocking.size !== 0) this.#blocking.delete(work);
    if (job.isCancelled) return;
    const { mark } = work;
    const isDurable = job.route.group !== EPHEMERAL_GROUP;
    if (index > 0 && isDurable) mark.wrote(job.route.group, index);
    mark.end();
    if (this.#wasAlwaysAlone) {
      work.complete(reply);
      return;
    }
    if (job.counter <= this.#aloneUpTo && isDurable && isAboutAllKeys(work) && work.isPart !== true)
      this.#host.submitAgain(work);
    else if (index === 0 && isWrongPartition(reply) && work.isPart !== true) this.#host.submitAcross(work, job.counter);
    else work.complete(reply);
    if (mark.isNextDue) this.#host.sessionIsIdle(mark);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Messages of other nodes

  /**
   * Another node has answered a request. If `isRepeat`, the node does not lead in `term`, and the request waits for the
   * next leader. The reply is valid only during the call, unless `isOwned`.
   */
  answered(from: NodeId, answer: DecodedAnswer, isOwned = false): void {
    const route = this.#routes.get(answer.group);
    const job = route?.inflight.get(answer.counter);
    if (route === undefined || job === undefined) return;
    // The request was sent again since then. Only the answer to the later copy counts.
    if (job.sentTo !== from || job.sentTerm !== answer.term) return;
    route.inflight.delete(answer.counter);
    if (!answer.isRepeat) {
      this.#finish(job, new EncodedReply(isOwned ? bufferOf(answer.reply) : Buffer.from(answer.reply)), answer.index);
      return;
    }
    job.isRetry = true;
    if (route.term === answer.term) route.leader = 0;
    this.#holdAgain(job);
  }

  /** A node leads a group and serves. */
  leaderServes(group: GroupId, node: NodeId, term: Term): void {
    const route = this.#routes.get(group);
    if (route === undefined || term < route.term || (term === route.term && route.leader === node)) return;
    const isNew = term > route.term;
    if (isNew) {
      // All earlier requests must go to the new leader before any later one.
      if (node !== this.#host.node) this.#host.giveBack(group, term);
      route.recallInflight(this.#host.clock.monotonicMs());
    }
    route.leader = node;
    route.term = term;
    this.#drain(route);
    if (isNew) this.#host.leaderChanged(group);
  }

  /** This node no longer serves a group. */
  ceasedHere(group: GroupId): void {
    const route = this.#routes.get(group);
    if (route?.leader === this.#host.node) route.leader = 0;
  }

  nodeLost(node: NodeId): void {
    for (const route of this.#routes.values()) {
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
    this.#host.wakeAt(atMs);
  }

  /** Sends waiting requests, and refuses those past their deadline. Returns when it must run next (monotonic ms). */
  runDue(): number {
    if (this.#suspend.wasSuspended()) this.#countBeforeSuspend = this.#counter;
    const now = this.#host.clock.monotonicMs();
    this.#wakeAtMs = Number.POSITIVE_INFINITY;
    for (const route of this.#routes.values()) {
      if (route.held.length > 0) {
        this.#drain(route);
        this.#refuseHeld(route, now);
      }
      if (route.inflight.size > 0) this.#refuseInflight(route, now);
      if (route.held.length > 0) this.#wakeAt(now + HELD_AGAIN_MS);
      if (route.inflight.size > 0) {
        const graceMs = this.#host.graceUntilMs(route.group, route.leader);
        for (const job of route.inflight.values()) this.#wakeAt(Math.max(job.deadlineMs, graceMs));
      }
    }
    for (const [counter, pending] of this.#unblocks) {
      if (pending.untilMs > now) {
        this.#wakeAt(pending.untilMs);
        continue;
      }
      this.#unblocks.delete(counter);
      pending.resolve(false);
    }
    return this.#wakeAtMs;
  }

  #refuseHeld(route: Route, now: number): void {
    const late = (job: EntryJob): boolean =>
      job.deadlineMs <= now || now - job.heldSinceMs > this.#host.commandTimeoutMs;
    if (!route.held.some(late)) return;
    const refused = route.held.filter(late);
    route.held = route.held.filter((job) => !late(job));
    for (const job of refused) {
      const isUncertain = job.isRetry && job.mayWrite;
      this.#finish(
        job,
        isUncertain
          ? uncertain('the leader was lost before the outcome was known; the command may have been applied')
          : clusterDown(`${nameOf(route)} has no leader; nothing was applied`),
        0,
      );
    }
  }

  #refuseInflight(route: Route, now: number): void {
    if (this.#host.graceUntilMs(route.group, route.leader) > now) return;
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

/** Stands for the group of a request without keys. */
const NO_KEYS = -1;

function nameOf({ group }: Route): string {
  return group === EPHEMERAL_GROUP ? 'the ephemeral class' : `partition ${group}`;
}

function isWaitingPart(job: EntryJob): boolean {
  return job.work.isPart === true && job.mayBlock && !job.mayWrite;
}

function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
