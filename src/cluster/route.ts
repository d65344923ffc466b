/**
 * The route from this node to the leader of one partition: the leader, the requests that were sent to it and are not
 * answered, and those that wait until a leader is known.
 *
 * Requests keep the order of their submission: the waiting ones, including those that must be sent again, are sent in
 * the order of their counts, and none overtakes a waiting request. A leader refuses requests that name another term
 * than its own. While it hands leadership over, it keeps new requests until it knows whether it stays leader
 * (forwarder.ts). So if it refuses a request, it cannot accept a later one.
 */
import { EPHEMERAL_GROUP, type GroupId, type NodeId, type Term } from '../base/ids.ts';
import { NumberMap } from '../base/maps/number-map.ts';
import { Job, type JobOwner } from '../partition/evaluate/job.ts';
import { SILENCE_MAX_MS } from '../transport/limits.ts';
import type { PipelinedJob } from './unanswered-reads.ts';
import type { Work } from './work.ts';

/**
 * How often a request may be sent to other nodes, so that a link which keeps breaking does not multiply the load. A
 * request that waits for a key has no such limit, because it may outlast any number of leaders.
 */
export const SENDS_MAX = 10;

/** A request of a client of this node to one partition. */
export class EntryJob extends Job {
  readonly work: Work;
  /** Changes if the partition is split or merged before the request is answered. */
  route: Route;
  /** Monotonic ms since which it has waited for a leader; 0 while it is being processed. */
  heldSinceMs = 0;
  /** Monotonic ms at which a leader took it, if it may wait for a key; else -1. */
  takenMs = -1;
  /** Monotonic ms at which it was last repeated. */
  repeatedMs = Number.NEGATIVE_INFINITY;
  /** Monotonic ms since which a leader may have logged its reply, if it may wait for a key. */
  #inDoubtSinceMs = Number.POSITIVE_INFINITY;
  /** The other node to which it was sent last, and the term of that leader: only this node's answer counts. */
  sentTo: NodeId = 0;
  sentTerm: Term = 0;
  /** The `command-timeout` from which its deadline was computed. */
  timeoutMs = 0;
  /** How often it was sent to another node. */
  sendCount = 0;
  /** True if its partition was split or merged after it was routed. */
  isRouteOutdated = false;
  /** See PipelinedJob. */
  readKeys: PipelinedJob['readKeys'] = null;
  earlier: PipelinedJob | null = null;
  later: PipelinedJob | null = null;

  constructor(
    work: Work,
    route: Route,
    fields: { readonly owner: JobOwner; readonly node: NodeId; readonly epoch: number; readonly counter: number },
  ) {
    // This order gives the literal a hidden class of its own. The session order of a forwarded request is too large for
    // a small integer, so the first one would deprecate a shared class, and V8 would migrate each later literal.
    super({
      sessionOrder: work.mark.sessionOrder,
      owner: fields.owner,
      call: work.call,
      transaction: work.transaction,
      protocol: work.protocol,
      deadlineMs: work.deadlineMs,
      node: fields.node,
      epoch: fields.epoch,
      counter: fields.counter,
    });
    this.work = work;
    this.isNoTouch = work.isNoTouch;
    this.route = route;
  }

  /** Monotonic ms from which it is not sent again. `windowMs`: see requests/retry-window.ts. */
  repeatUntilMs(windowMs: number): number {
    if (this.sendCount >= SENDS_MAX && !this.mayBlock) return Number.NEGATIVE_INFINITY;
    if (!this.mayBeLogged) return this.deadlineMs;
    const untilMs = this.deadlineMs - Math.max(0, this.timeoutMs - windowMs);
    // The deadline of a blocking request includes its wait, which may have no end. Replicas keep replies beyond the
    // window, for as long as it takes to notice a lost link (node/replica-settings.ts).
    const heldSinceMs = this.heldSinceMs || Number.POSITIVE_INFINITY;
    return Math.min(untilMs, Math.min(heldSinceMs, this.#inDoubtSinceMs + SILENCE_MAX_MS) + windowMs);
  }

  /**
   * The attempt has ended without a reply. Its node was last heard from at `heardMs`. An earlier attempt stays in doubt
   * unless that node has surely received this one: it reports that the request was blocked, or has kept the link open
   * for longer than it would if nothing had arrived.
   */
  endAttempt(heardMs: number): void {
    this.isRetry = true;
    if (!this.mayBlock) return;
    if (this.wasBlocked || heardMs - this.repeatedMs > SILENCE_MAX_MS) this.#inDoubtSinceMs = heardMs;
    this.wasBlocked = false;
    if (this.loggedMs === null) return;
    // This node has served it as the leader, and has shortened its deadline for the commit. It may have to wait again.
    this.#inDoubtSinceMs = this.loggedMs;
    this.loggedMs = null;
    this.deadlineMs = Math.max(this.deadlineMs, this.work.deadlineMs);
  }

  /**
   * A leader lets a request wait while its partition makes progress, so the request may go on to the next leader, too.
   * One whose reply may be logged keeps its deadline, because replicas keep replies only that long.
   */
  allowForProgress(progressMs: number): void {
    if (this.isRetry && !this.mayBeLogged) this.deadlineMs = Math.max(this.deadlineMs, progressMs + this.timeoutMs);
  }

  /** True if the log may have the reply to an earlier attempt, in which case it must not be evaluated again. */
  get mayBeLogged(): boolean {
    return this.isRetry && (this.mayWrite || this.counter < this.work.mark.pipeline.readsLoggedBefore);
  }

  get mayBlock(): boolean {
    return this.call?.command.mayBlock ?? false;
  }
}

export class Route {
  readonly group: GroupId;
  readonly isDurable: boolean;
  /** 0 = none known. */
  leader: NodeId = 0;
  /** Greatest term of a known leader. */
  term: Term = 0;
  /** Count of the last request before the partition was split or merged; 0 = it was not. */
  splitAfter = 0;
  /** True if the held requests will be sent at the end of this tick. */
  isDrainDue = false;
  /** The requests of this node's clients since the last report of the load (members/health/load-probes.ts). */
  submittedCount = 0;
  /** The same for those that other nodes have sent here. */
  receivedCount = 0;
  /** Requests that wait for a leader, in any order. */
  held: EntryJob[] = [];
  /** Requests that were sent to another node and are not answered, by their count. */
  readonly inflight = new NumberMap<EntryJob>();
  /** None of them has an earlier deadline (monotonic ms), so that they need not all be checked every few ms. */
  firstDeadlineMs = Number.POSITIVE_INFINITY;

  constructor(group: GroupId) {
    this.group = group;
    this.isDurable = group !== EPHEMERAL_GROUP;
  }

  /** For error messages. */
  get name(): string {
    return this.isDurable ? `partition ${this.group}` : 'the ephemeral class';
  }

  /** Removes the requests that wait for a leader, and returns them in order of submission. */
  takeHeld(): readonly EntryJob[] {
    return this.held.splice(0).sort((a, b) => a.counter - b.counter);
  }
}
