/**
 * Connects distributed transactions (txn/) with the cluster: runs requests that need a coordinator, sends the
 * coordinator's steps, and settles transactions whose coordinator has failed.
 *
 * The requests of a session keep their order: one across partitions begins when all earlier ones are done, and later
 * ones wait in the session's mark meanwhile. If it instead waited for earlier ones partition by partition, holding keys
 * in others, it could become part of a deadlock.
 */
import { encode } from '../../base/schema.ts';
import type { EncodingLimits } from '../../commands/framework/encoding-limits.ts';
import { assert } from '../../base/assert.ts';
import type { GroupId, NodeId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Clock, Random, TimerHandle, Timers } from '../../base/platform.ts';
import { tagOfSlot } from '../../base/slots.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import type { Announcement } from '../../commands/framework/publication.ts';
import type { JobCall, Unblocking } from '../../partition/evaluate/job.ts';
import type { EventDemand } from '../../partition/evaluate/event-demand.ts';
import type { KeyspaceStats } from '../../partition/evaluate/keyspace-stats.ts';
import type { Step } from '../../partition/evaluate/steps/transaction-steps.ts';
import type { LockablePartition } from '../../partition/records/open-transactions.ts';
import type { TransactionId } from '../../partition/records/transaction-parts.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { notAcrossPartitions, uncertain } from '../../resp/errors.ts';
import { EncodedReply, type Reply } from '../../resp/reply.ts';
import type { Transport } from '../../transport/transport.ts';
import { Coordinator } from '../../txn/coordinator.ts';
import { InteractiveTransaction, type TransactionOptions } from '../../txn/interactive/interactive.ts';
import { SETTLED_KEPT_MS } from '../../txn/limits.ts';
import { AsOfReads } from '../../txn/past/as-of-reads.ts';
import type { EndOfWait, Participants, Request, StepOptions, PartitionStep } from '../../txn/host.ts';
import { type LedPartition, Recovery } from '../../txn/commit/recovery.ts';
import { TwoPhaseClient } from '../../txn/commit/two-phase-client.ts';
import { TransactionStats } from '../../txn/transaction-stats.ts';
import { type QueuedWork, type Work, WriteMark } from '../work.ts';
import type { LiveTopology } from '../topology.ts';
import type { Feature } from '../versions.ts';
import { decodedReply, UNREADABLE } from './decoded-reply.ts';
import { changesDatabases } from './fan-out.ts';
import { combinable, combined, divided, untilRefilled } from './pipelines.ts';
import type { Router } from './router.ts';

/** Time between two attempts to settle open transactions, in ms, while there are any. */
const SETTLE_GAP_MS = 250;
/**
 * Silence after which a coordinator counts as lost, in ms: long before its link is given up, and longer than the
 * silence of an idle link. If the coordinator is alive after all, one attempt fails.
 */
const COORDINATOR_SILENCE_MS = 1_500;
const BULK = 0x24;
const CR = 0x0d;

export interface DistributedTransactionsHost {
  readonly node: NodeId;
  readonly bootEpoch: number;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly log: Logger;
  readonly keyspaceStats: KeyspaceStats;
  readonly eventDemand: EventDemand;
  readonly encodingLimits: () => EncodingLimits;
  readonly commandTimeoutMs: () => number;
  readonly keepsHistory: () => boolean;
  readonly topology: LiveTopology;
  readonly version: { has(feature: Feature): boolean };
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly transport: Pick<Transport, 'isUp' | 'silenceMs'>;
  readonly peers: { bootEpochOf(node: NodeId): number };
  readonly router: Pick<Router, 'submitToGroup' | 'cancel'>;
  readonly leaderOf: (group: GroupId) => NodeId;
  readonly pubsub: { publishAll(publications: readonly Announcement[]): void };
  /** Submits the work as a session does, behind the session's running requests. */
  submit(work: Work): void;
  /** True if the work names keys in several partitions. */
  readonly isAcross: (work: Work) => boolean;
  /** See Participants.readEach. */
  readonly readEach: Participants['readEach'];
}

export class DistributedTransactions implements Participants {
  readonly node: NodeId;
  readonly bootEpoch: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly keyspaceStats: KeyspaceStats;
  readonly eventDemand: EventDemand;
  readonly encodingLimits: () => EncodingLimits;
  readonly stats = new TransactionStats();
  readonly #host: DistributedTransactionsHost;
  readonly asOfReads: AsOfReads;
  readonly #twoPhase: TwoPhaseClient;
  readonly #coordinator: Coordinator;
  readonly #recovery: Recovery;
  /** By work: the function that ends its wait for keys, or a marker that the client is gone. */
  readonly #waits = new WeakMap<object, ((how: EndOfWait) => void) | 'gone'>();
  #isForgetting = false;
  #isSettlingLater = false;
  #isClosed = false;

  constructor(host: DistributedTransactionsHost) {
    this.#host = host;
    this.node = host.node;
    this.bootEpoch = host.bootEpoch;
    this.clock = host.clock;
    this.random = host.random;
    this.log = host.log;
    this.keyspaceStats = host.keyspaceStats;
    this.eventDemand = host.eventDemand;
    this.encodingLimits = host.encodingLimits;
    this.asOfReads = new AsOfReads(this, host.topology);
    this.#twoPhase = new TwoPhaseClient(this);
    this.#coordinator = new Coordinator(this, this.#twoPhase);
    this.#recovery = new Recovery(this, (id) => this.#isLost(id));
  }

  get commandTimeoutMs(): number {
    return this.#host.commandTimeoutMs();
  }

  // -------------------------------------------------------------------------------------------------------------
  // Work of sessions

  /** Work whose keys lie in several partitions; `count` as in QueuedWork. */
  submit(work: Work, count: number): void {
    // The database was flushed while its only partition was being split.
    if (changesDatabases(work)) this.changeAllPartitions(work, count);
    else this.#enqueue({ work, run: () => this.#coordinator.run(work), count });
  }

  /** FLUSHALL, FLUSHDB or SWAPDB, atomically in all partitions. */
  changeAllPartitions(work: Work, count = Number.POSITIVE_INFINITY): void {
    this.#enqueue({ work, run: () => this.#coordinator.changeAllPartitions(work), count });
  }

  /** EXEC with a command about all keys. */
  submitOverAll(work: Work): void {
    if (this.mayLockGlobally) this.submit(work, Number.POSITIVE_INFINITY);
    else work.complete(notAcrossPartitions());
  }

  /** Work that asks several partitions one after the other. Later requests of its session must not overtake it. */
  runInOrder(work: Work, run: () => Promise<Reply>): void {
    this.#enqueue({ work, run, count: Number.POSITIVE_INFINITY });
  }

  #enqueue(queued: QueuedWork): void {
    const { mark } = queued.work;
    mark.enqueue(queued);
    this.mayBegin(mark);
  }

  /** Begins the session's next waiting request if no other is running. */
  mayBegin(mark: WriteMark): void {
    if (!mark.isNextDue) return;
    // A combined request writes one version of each key, and history must show every value.
    const [first, ...others] = this.keepsHistory ? [] : combinable(mark.waiting, this.#host.isAcross);
    if (first !== undefined && others.length > 0) {
      void this.#runCombined(mark, [first, ...others]);
      return;
    }
    const next = mark.beginAcross();
    if (next === null) {
      // Submits requests up to the next one across partitions; later ones wait behind that again.
      for (const queued of mark.release()) {
        if (queued.run === null) this.#host.submit(queued.work);
        else this.#enqueue(queued);
      }
      return;
    }
    const { work, run } = next;
    void this.#replyOf(run()).then((reply) => {
      mark.endAcross(this.#graceAfter(work));
      work.complete(reply);
      this.mayBegin(mark);
    });
  }

  async #runCombined(mark: WriteMark, works: readonly [Work, ...Work[]]): Promise<void> {
    const startMs = this.clock.monotonicMs();
    mark.beginCombined(works.length);
    const replies = divided(works, await this.#replyOf(this.#coordinator.run(combined(works, startMs))));
    if (replies === null) {
      for (const work of works) mark.enqueue({ work, run: () => this.#coordinator.run(work), count: 0 });
      // They have only the time that the failed attempt has left them.
      mark.endAcross(0);
    } else {
      const graceUntilMs = this.#graceAfter(works[0]);
      const last = { count: works.length, ms: this.clock.monotonicMs() - startMs };
      const refilled = untilRefilled(mark, last, this.#host);
      for (const [i, work] of works.entries()) work.complete(replies[i] ?? null);
      await refilled;
      mark.endAcross(graceUntilMs);
    }
    this.mayBegin(mark);
  }

  #replyOf(running: Promise<Reply>): Promise<Reply> {
    return running.catch((error: unknown) => {
      this.log.error('a transaction failed with an internal error', { error });
      return uncertain('an internal error; the log of the node tells the cause');
    });
  }

  /**
   * A pipeline may take longer than one request. But once a request has run out of time, those behind it get no
   * extension.
   */
  #graceAfter({ deadlineMs }: Work): number {
    const nowMs = this.clock.monotonicMs();
    return nowMs < deadlineMs ? nowMs + this.commandTimeoutMs : 0;
  }

  /** See Coordinator.runForwarded. */
  readonly runForwarded: Coordinator['runForwarded'] = (...request) => this.#coordinator.runForwarded(...request);

  /** Begins an interactive transaction of a session. */
  begin(options: TransactionOptions, mark: WriteMark): InteractiveTransaction {
    const tools = { participants: this, twoPhase: this.#twoPhase, asOfReads: this.asOfReads };
    return new InteractiveTransaction(tools, { options, mark });
  }

  /**
   * The client is gone. Removes work that waits behind a transaction of its session. Returns false for other work: a
   * running transaction goes on, but no longer waits for keys.
   */
  cancel(work: Work): boolean {
    const end = this.#waits.get(work);
    this.#waits.set(work, 'gone');
    if (typeof end === 'function') end('gone');
    return work.mark.remove(work);
  }

  /** Ends the wait of work for keys; false if it does not wait here. */
  unblock(work: Work, how: Unblocking): boolean {
    const end = this.#waits.get(work);
    if (typeof end !== 'function') return false;
    end(how);
    return true;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Participants

  groupOf(key: string): GroupId {
    return this.#host.topology.groupOf(key);
  }

  get groups(): readonly GroupId[] {
    return this.#host.topology.groups;
  }

  get lockablePartitions(): readonly LockablePartition[] {
    const { partitions, list } = this.#host.topology;
    const { splits = [], merges = [] } = list;
    const repartitioned = new Set([...splits.flatMap(({ from, to }) => [from, to]), ...merges.map(({ to }) => to)]);
    return partitions.map(({ id, firstSlot, lastSlot }) => ({
      transactionTag: tagOfSlot(firstSlot),
      lastSlot: repartitioned.has(id) ? lastSlot : null,
    }));
  }

  get mayLockGlobally(): boolean {
    return this.#host.version.has('globalLocks');
  }

  hasFeature(feature: Feature): boolean {
    return this.#host.version.has(feature);
  }

  get mayForward(): boolean {
    return this.#host.version.has('forwardedTransactions');
  }

  leaderOf(group: GroupId): NodeId {
    return this.#host.leaderOf(group);
  }

  replicasOf(group: GroupId): readonly NodeId[] {
    return this.#host.topology.replicasOf(group);
  }

  get mayListWaits(): boolean {
    return this.#host.version.has('deadlockDetection');
  }

  get mayFetchParts(): boolean {
    return this.#host.version.has('collectionParts');
  }

  get keepsHistory(): boolean {
    return this.#host.keepsHistory();
  }

  newMark(): WriteMark {
    return new WriteMark();
  }

  waits(request: Request, end: (how: EndOfWait) => void): void {
    if (this.#waits.get(request) === 'gone') end('gone');
    else this.#waits.set(request, end);
  }

  waitsNoMore(request: Request): void {
    if (this.#waits.get(request) !== 'gone') this.#waits.delete(request);
  }

  await<T>(
    group: GroupId,
    step: Step<T>,
    request: T,
    options: StepOptions,
    complete: (reply: Reply) => void,
  ): () => void {
    const work = this.#submitStep(step, { group, payload: encode(step.request, request) }, options, complete);
    return () => {
      this.#host.router.cancel(work);
    };
  }

  runIn(group: GroupId, calls: readonly JobCall[], { protocol, isNoTouch, mark }: Request): Promise<Reply> {
    const own = this.newMark();
    own.client = mark.client;
    const [call = null] = calls;
    return new Promise((resolve) => {
      this.#host.router.submitToGroup(group, {
        ...(calls.length === 1
          ? { call, transaction: null, isUnblocked: true }
          : { call: null, transaction: { calls, watched: [] } }),
        isPart: true,
        protocol,
        isNoTouch,
        deadlineMs: this.clock.monotonicMs() + this.commandTimeoutMs,
        mark: own,
        complete(reply) {
          if (own.index > 0) mark.wrote(own.group, own.index);
          resolve(reply);
        },
      });
    });
  }

  after(ms: number, callback: () => void): TimerHandle {
    return this.#host.timers.after(ms, callback);
  }

  publish(publications: readonly Announcement[]): void {
    if (publications.length > 0) this.#host.pubsub.publishAll(publications);
  }

  settledLater(): void {
    if (this.#isForgetting || this.#isClosed) return;
    this.#isForgetting = true;
    this.#host.timers.after(SETTLED_KEPT_MS, () => {
      this.#isForgetting = false;
      if (!this.#isClosed) this.#twoPhase.decisions.forgetSettled();
    });
  }

  step<T>(group: GroupId, step: Step<T>, request: T, options: StepOptions): Promise<Reply> {
    const payload = encode(step.request, request);
    return new Promise<Reply>((resolve) => {
      this.#submitStep(step, { group, payload }, options, resolve);
    });
  }

  readEach(
    command: DataCommand,
    parts: readonly PartitionStep[],
    deadlineMs: number,
    take: (position: number, reply: Reply) => void,
  ): Promise<void> {
    return this.#host.readEach(command, parts, deadlineMs, take);
  }

  /** Sends the read of one partition as a request of its own. */
  readAlone(command: DataCommand, part: PartitionStep, deadlineMs: number, complete: (reply: Reply) => void): void {
    this.#submitStep(command, part, { deadlineMs, mark: this.newMark() }, complete);
  }

  #submitStep(
    command: DataCommand,
    { group, payload }: PartitionStep,
    { deadlineMs, mark, sinceMs }: StepOptions,
    complete: (reply: Reply) => void,
  ): Work {
    assert(mark instanceof WriteMark, 'marks come from sessions and from here');
    const work: Work = {
      call: { command, argv: [STEP_NAME, payload], database: 0 },
      transaction: null,
      isPart: true,
      protocol: 3,
      isNoTouch: false,
      deadlineMs,
      mark,
      complete: (reply) => {
        complete(reply instanceof EncodedReply ? decodedStep(reply) : reply);
      },
      ...(sinceMs === undefined ? {} : { sinceMs }),
    };
    this.#host.router.submitToGroup(group, work);
    return work;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Settling abandoned transactions

  /** Something was prepared or decided here, or a replica has begun to lead: open transactions will be settled. */
  mayBeOpen(): void {
    if (this.#isSettlingLater || this.#isClosed) return;
    this.#isSettlingLater = true;
    this.#host.timers.after(SETTLE_GAP_MS, () => {
      this.#isSettlingLater = false;
      if (!this.#isClosed) this.#settleDue();
    });
  }

  /** See Recovery.carryOutAll. */
  carryOutDecisions(replica: Replica): void {
    const led = ledPartitionOf(replica);
    if (led !== null) this.#recovery.carryOutAll(led);
  }

  nodeLost(node: NodeId): void {
    for (const replica of this.#host.replicas.values())
      replica.leadership.activeLeaderState()?.dropParticipants(({ id }) => id.node === node);
    this.#settleDue();
  }

  #settleDue(): void {
    const led: LedPartition[] = [];
    let areKeysTaken = false;
    for (const replica of this.#host.replicas.values()) {
      if (replica.leadership.activeLeaderState()?.dropParticipants(({ id }) => this.#isLost(id)) === true)
        areKeysTaken = true;
      const partition = ledPartitionOf(replica);
      if (partition !== null) led.push(partition);
    }
    this.#recovery.settleDue(led);
    if (areKeysTaken || led.length > 0) this.mayBeOpen();
  }

  #isLost({ node, epoch }: TransactionId): boolean {
    if (node === this.node) return epoch !== this.bootEpoch;
    const { transport, peers } = this.#host;
    return (
      !transport.isUp(node) || peers.bootEpochOf(node) !== epoch || transport.silenceMs(node) > COORDINATOR_SILENCE_MS
    );
  }

  close(): void {
    this.#isClosed = true;
  }
}

/** The open transactions of a partition; null if it has none, or if this node does not lead it. */
function ledPartitionOf({ group, commitIndex, time, leadership }: Replica): LedPartition | null {
  const leaderState = leadership.activeLeaderState();
  if (leaderState === null) return null;
  const { locks, decisions } = leaderState;
  if (locks.preparedCount === 0 && decisions.size === 0) return null;
  const preparedParticipants = [...locks.participants].filter(({ isPrepared }) => isPrepared);
  return { group, nowMs: time.now(), commitIndex, preparedParticipants, openDecisions: [...decisions.values()] };
}

const STEP_NAME = Buffer.from('%');

/** Decodes the answer to a step. It is nearly always bytes, which are returned without a copy. */
function decodedStep(reply: EncodedReply): Reply {
  const { bytes } = reply;
  const end = bytes[0] === BULK ? bytes.indexOf(CR) : -1;
  if (end === -1) return decodedReply(reply);
  let length = 0;
  for (let at = 1; at < end; at++) length = length * 10 + (bytes[at] ?? 0) - 0x30;
  return bytes.length === end + 2 + length + 2 ? bytes.subarray(end + 2, end + 2 + length) : UNREADABLE;
}
