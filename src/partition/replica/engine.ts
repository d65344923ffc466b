/**
 * The registry of the Raft groups on a node. It drives their replicas, whatever their storage class (storage-class.ts).
 *
 * In each event-loop tick, every replica with new events hands out its Raft work. Messages are sent, and all durable
 * replicas share one flush of the log. Further work collects during a flush, so under load one flush carries everything
 * that arrived during the one before (group commit without a timer). Entries that their leader commits without this
 * node (raft/replication.ts) join the next flush. They cause one only DEFERRED_FLUSH_MS after the last.
 *
 * Leaders keep their batches open during a flush, unless the disk is late: their followers can commit without it.
 *
 * There are also two timers for all replicas: one for Raft ticks, and one for all work that falls due with time (waits,
 * expiry, deadlines, checkpoints, old versions). The second one is only set when something asks for it.
 */
import { Alarm } from '../../base/time/alarm.ts';
import { assert } from '../../base/assert.ts';
import type { GroupId, NodeId } from '../../base/ids.ts';
import { isPauseDue } from '../../base/pause.ts';
import type { Platform, TimerHandle } from '../../base/platform.ts';
import { thread } from '../../base/stalls.ts';
import type { Message, Ready } from '../../raft/types.ts';
import { DEFERRED_FLUSH_MS, STAGED_BYTES_MAX, STAGED_WITH_SHORT_BYTES_MAX, UNCOUNTED_ENTRY_BYTES } from '../limits.ts';
import { InputDelay } from './input-delay.ts';
import type { Replica } from './replica.ts';
import type { StorageClass } from './storage-class.ts';
import { SyncTimer } from './sync-timer.ts';

/** Events that the engine reports to the cluster. */
export interface EngineEvents {
  /** The messages of this tick may be sent. */
  flushMessages(): void;
  /** A chunk of a long flush has reached the disk, and the group has entries in it. */
  progressed(group: GroupId): void;
  /** The replicas that are not quiesced are about to get a Raft tick. */
  beforeTick(): void;
}

export interface EngineOptions {
  readonly platform: Platform;
  readonly durable: StorageClass;
  readonly events: EngineEvents;
  /** Length of one Raft tick in ms. */
  readonly tickMs: number;
}

/** Least time between two runs of due work, in ms. */
const WAKE_GAP_MS = 20;
/** Leaders run ahead of a late disk until this many bytes wait for the next flush. */
const AHEAD_BYTES_MAX = 8 * 1024 * 1024;
/** A follower drops its messages once a sync has taken this long, in ms, because the answers would pile up. */
const DEAF_AFTER_MS = 30_000;

interface Pending {
  readonly replica: Replica;
  readonly ready: Ready;
}

export class Engine {
  /** The replicas of all storage classes. */
  readonly replicas = new Map<GroupId, Replica>();
  readonly durable: StorageClass;
  readonly syncs: SyncTimer;
  readonly inputDelay: InputDelay;
  /** True while this node should lead only if no other can. */
  isReluctant = false;
  readonly #options: EngineOptions;
  readonly #storages = new Map<Replica, StorageClass>();
  /** The storage classes that have a replica. */
  readonly #classes = new Set<StorageClass>();
  readonly #ticking = new Set<Replica>();
  /** Replicas that have asked for a call of `handleReady`. */
  #awake: Replica[] = [];
  /** Replicas that handled a Ready while the log was busy: their open batch may wait for the next flush. */
  readonly #held = new Set<Replica>();
  /** Replicas whose call of `handleReady` waits for the next flush, or for the timer. */
  readonly #deferred = new Set<Replica>();
  #deferredTimer: TimerHandle | null = null;
  /** Set while a pass of `#runDue` is paused. */
  #restOfPass: TimerHandle | null = null;
  /** Monotonic ms at which the last flush began. */
  #flushedMs = Number.NEGATIVE_INFINITY;
  #isReadyScheduled = false;
  /** Readies that wait for the next flush, and those that the present flush makes durable. */
  #staged: Pending[] = [];
  #flushing: Pending[] = [];
  /** Called when the next flush is done. */
  #waiting: (() => void)[] = [];
  /** Called when the present flush is done. */
  #waitingForPresent: (() => void)[] = [];
  readonly #alarm: Alarm;
  #ticker: TimerHandle | null = null;
  /** Number of chunks that the log had written at the last Raft tick. */
  #writtenChunks = 0;
  #patientUntilMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(options: EngineOptions) {
    this.#options = options;
    this.durable = options.durable;
    this.syncs = new SyncTimer(options.platform, options.durable.raftLog, () => {
      for (const replica of this.#held) this.wake(replica);
    });
    this.inputDelay = new InputDelay(options.platform.clock, options.tickMs);
    this.#alarm = new Alarm(options.platform, {
      gapMs: WAKE_GAP_MS,
      ring: () => {
        if (this.#restOfPass === null) this.#runDue(this.replicas.values());
        else this.#alarm.at(0);
      },
    });
  }

  add(replica: Replica, storage = this.durable): void {
    assert(!this.replicas.has(replica.group), `group ${replica.group} is on this node once`);
    this.replicas.set(replica.group, replica);
    storage.replicas.set(replica.group, replica);
    this.#storages.set(replica, storage);
    this.#classes.add(storage);
    this.#ticking.add(replica);
  }

  /** The engine stops driving the replica. Resolves when it no longer uses the data. */
  remove(replica: Replica): Promise<void> {
    const storage = this.storageOf(replica);
    this.replicas.delete(replica.group);
    storage.replicas.delete(replica.group);
    this.#storages.delete(replica);
    if (storage.replicas.size === 0) this.#classes.delete(storage);
    this.#ticking.delete(replica);
    return replica.close();
  }

  /** For a replica that was added, and not removed. */
  storageOf(replica: Replica): StorageClass {
    return this.#storages.get(replica) ?? this.durable;
  }

  /** The replica that a message of this term is meant for, if it is here. */
  addressee(group: GroupId, { term }: Message): Replica | undefined {
    const replica = this.replicas.get(group);
    return replica !== undefined && this.storageOf(replica).hasTerm(term) ? replica : undefined;
  }

  /** The replicas that are not quiesced. */
  get ticking(): ReadonlySet<Replica> {
    return this.#ticking;
  }

  /** The replica was unquiesced or quiesced. */
  setTicking(replica: Replica, isTicking: boolean): void {
    if (!isTicking) this.#ticking.delete(replica);
    else if (this.#storages.has(replica)) {
      this.#ticking.add(replica);
      this.wake(replica);
    }
  }

  start(): void {
    this.#tickLater();
    this.durable.collector.start();
    this.#alarm.at(0);
    for (const replica of this.replicas.values()) {
      // A single voter need not wait for an election time-out.
      if (replica.isSoleMember) replica.core.campaign();
      this.wake(replica);
    }
  }

  /** Schedules this replica's `handleReady` for the end of the current event-loop tick. */
  wake(replica: Replica): void {
    this.#markAwake(replica);
    if (this.#isReadyScheduled) return;
    this.#isReadyScheduled = true;
    this.#options.platform.timers.endOfTick(this.#endOfTick);
  }

  #markAwake(replica: Replica): void {
    if (replica.isAwake) return;
    replica.isAwake = true;
    this.#awake.push(replica);
  }

  readonly #endOfTick = (): void => {
    this.#isReadyScheduled = false;
    this.#handleReady();
  };

  /** See ReplicaHost.wakeSoon. */
  wakeSoon(replica: Replica): void {
    const { clock, timers } = this.#options.platform;
    const leftMs = this.#flushedMs + DEFERRED_FLUSH_MS - clock.monotonicMs();
    if (leftMs <= 0 || !this.storageOf(replica).isDurable) {
      this.wake(replica);
      return;
    }
    this.#deferred.add(replica);
    this.#deferredTimer ??= timers.after(leftMs, () => {
      this.#deferredTimer = null;
      for (const one of this.#deferred) this.wake(one);
      this.#deferred.clear();
    });
  }

  /** Asks for all due work of all replicas to run at this monotonic time at the latest. */
  wakeAt(atMs: number): void {
    this.#alarm.at(atMs);
  }

  /** Size of the entries that LevelDB does not hold yet. A quiesced replica has none. */
  get unappliedBytes(): number {
    let bytes = 0;
    for (const replica of this.#ticking) if (this.storageOf(replica).isDurable) bytes += replica.commits.unappliedBytes;
    return bytes;
  }

  step(group: GroupId, message: Message): void {
    const replica = this.addressee(group, message);
    if (replica !== undefined && !this.#isDeaf(replica)) replica.step(message);
  }

  #isDeaf(replica: Replica): boolean {
    return this.syncs.pendingMs > DEAF_AFTER_MS && replica.unpersistedReadies > 0 && replica.role !== 'leader';
  }

  /** Other nodes may be blocked by long steps during this time: see RaftCore.tick. */
  bePatient(forMs: number): void {
    this.#patientUntilMs = this.#options.platform.clock.monotonicMs() + forMs;
  }

  nodeFound(node: NodeId): void {
    for (const replica of this.replicas.values()) replica.nodeFound(node);
  }

  nodeLost(node: NodeId): void {
    for (const replica of this.replicas.values()) replica.nodeLost(node);
  }

  #handleReady(): void {
    if (this.#isClosed) return;
    const { raftLog } = this.durable;
    const isLogBusy = raftLog.isFlushing;
    // Replicas that wake meanwhile wait for the next call.
    const awake = this.#awake;
    this.#awake = [];
    for (const replica of awake) replica.isAwake = false;
    for (const replica of awake) this.#handle(replica, isLogBusy);
    if (this.#deferred.size > 0 && raftLog.hasStaged) this.#handleDeferred(isLogBusy);
    this.#options.events.flushMessages();
    this.#maybeFlush();
  }

  #handleDeferred(isLogBusy: boolean): void {
    const due = [...this.#deferred];
    this.#deferred.clear();
    for (const replica of due) this.#handle(replica, isLogBusy);
  }

  #handle(replica: Replica, isLogBusy: boolean): void {
    const storage = this.#storages.get(replica);
    if (storage === undefined) return;
    if (!storage.isDurable) {
      // It does not wait for the log, even if the disk hangs.
      const ready = replica.handleReady(false);
      if (ready !== null) replica.persisted(ready);
      return;
    }
    const isLogFull = this.durable.raftLog.stagedBytes > STAGED_BYTES_MAX;
    if (isLogBusy || isLogFull) this.#held.add(replica);
    if (isLogFull && this.#mustWait(replica)) return;
    const ready = replica.handleReady(isLogFull || (isLogBusy && !this.#mayRunAhead(replica)));
    if (ready === null) return;
    // Readies of one replica are reported in order: one that needs no sync waits for earlier ones.
    if (ready.mustSync || replica.unpersistedReadies > 1) this.#staged.push({ replica, ready });
    else replica.persisted(ready);
  }

  #mayRunAhead(replica: Replica): boolean {
    return this.syncs.isLate && this.durable.raftLog.stagedBytes < AHEAD_BYTES_MAX && !replica.isSoleMember;
  }

  /** True if the replica's new entries are too large to add to a flush that is already full. */
  #mustWait({ core }: Replica): boolean {
    const bytes = core.unstagedBytes;
    const headroom = STAGED_WITH_SHORT_BYTES_MAX - this.durable.raftLog.stagedBytes;
    return bytes > 0 && bytes > Math.min(UNCOUNTED_ENTRY_BYTES, headroom);
  }

  /** Calls back once everything that is staged now is durable. */
  flushed(done: () => void): void {
    this.#waiting.push(done);
    this.#maybeFlush();
  }

  /** Syncs an idle log, so that `syncs` has a recent measurement. */
  probeDisk(): void {
    const { raftLog } = this.durable;
    if (raftLog.isFlushing) return;
    raftLog.stageProbe();
    this.#beginFlush(false);
  }

  whenFlushed(): Promise<void> {
    return new Promise((resolve) => this.flushed(resolve));
  }

  /** Resolves when no entry that is applied now will be applied again after a crash, except by damaged replicas. */
  async checkpointAll(): Promise<void> {
    await this.durable.nextCheckpoint();
    await this.whenFlushed();
  }

  #maybeFlush(): void {
    const { raftLog } = this.durable;
    if (raftLog.isFlushing) return;
    if (raftLog.hasStaged) this.#beginFlush(!this.syncs.isLate && this.#isAlone());
    else if (this.#waiting.length + this.#staged.length > 0) this.#reportWithoutFlush();
  }

  /** What waits needs no sync, and everything before it is durable. */
  #reportWithoutFlush(): void {
    for (const done of this.#waiting.splice(0)) done();
    const staged = this.#staged.splice(0);
    for (const { replica, ready } of staged) replica.persisted(ready);
    // There may be no later tick that would send the answers of followers.
    if (staged.length > 0) this.#options.events.flushMessages();
  }

  #beginFlush(mayBlock: boolean): void {
    this.#flushedMs = this.#options.platform.clock.monotonicMs();
    this.#flushing = this.#staged;
    this.#staged = [];
    this.#waitingForPresent = this.#waiting;
    this.#waiting = [];
    this.syncs.began(this.#flushedMs);
    this.durable.raftLog.flush(this.#endFlush, mayBlock);
  }

  readonly #endFlush = (): void => {
    this.syncs.ended();
    // A callback may begin the next flush.
    const flushed = this.#flushing;
    const waiting = this.#waitingForPresent;
    this.#flushing = [];
    this.#waitingForPresent = [];
    for (const { replica, ready } of flushed) replica.persisted(ready);
    for (const done of waiting) done();
    // The log is idle: writes what has collected during the flush now, instead of at the end of the tick.
    if (this.#held.size > 0) {
      for (const replica of this.#held) this.#markAwake(replica);
      this.#held.clear();
    }
    this.#handleReady();
  };

  /** Other nodes wait for heartbeats and answers from this one, even while its disk hangs. */
  #isAlone(): boolean {
    for (const replica of this.replicas.values()) if (!replica.isSoleMember) return false;
    return true;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Due work

  #tickLater(): void {
    this.inputDelay.tick();
    thread.observer?.expectTick(this.#options.tickMs);
    this.#ticker = this.#options.platform.timers.after(this.#options.tickMs, () => {
      if (this.#isClosed) return;
      this.#tickLater();
      this.#options.events.beforeTick();
      const isPatient = this.#options.platform.clock.monotonicMs() < this.#patientUntilMs;
      // A replica that drops the heartbeats of its leader must not campaign.
      for (const replica of this.#ticking) if (!this.#isDeaf(replica)) replica.tickRaft(this.isReluctant, isPatient);
      this.#noteChunks();
    });
  }

  #noteChunks(): void {
    const { writtenChunks } = this.durable.raftLog;
    if (writtenChunks === this.#writtenChunks) return;
    this.#writtenChunks = writtenChunks;
    const waiting = [...this.#flushing, ...this.#staged].map(({ replica }) => replica.group);
    for (const group of new Set(waiting)) this.#options.events.progressed(group);
  }

  /** Each of hundreds of leaders may have a slice of work, so a pass over the replicas may take several ticks. */
  #runDue(replicas: MapIterator<Replica>): void {
    const { clock, timers } = this.#options.platform;
    const nowMs = clock.monotonicMs();
    let nextMs = Number.POSITIVE_INFINITY;
    this.#restOfPass = null;
    // Leaving the loop does not close the iterator of a Map.
    for (const replica of replicas) {
      const { quiescence } = replica;
      // All leaders release memory when the node has too little.
      const isDue =
        !quiescence.isQuiesced ||
        quiescence.dueMs <= nowMs ||
        replica.leadership.leaderState?.host.budget.isExceeded === true;
      if (isDue) {
        quiescence.dueMs = Number.POSITIVE_INFINITY;
        quiescence.dueAt(replica.runDue());
      }
      nextMs = Math.min(nextMs, quiescence.dueMs);
      if (isDue && isPauseDue(clock, nowMs)) {
        // A leader may cache the partition time until its next `runDue`, which the pause delays.
        for (const { leadership } of this.replicas.values()) leadership.leaderState?.time.pass();
        this.#restOfPass = timers.after(0, () => this.#runDue(replicas));
        break;
      }
    }
    for (const storage of this.#classes) nextMs = Math.min(nextMs, storage.runDue());
    this.#alarm.at(nextMs);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#ticker?.cancel();
    thread.observer?.expectTick(Number.POSITIVE_INFINITY);
    this.#deferredTimer?.cancel();
    this.#restOfPass?.cancel();
    this.#alarm.close();
    this.syncs.close();
    await Promise.all([...this.replicas.values(), ...this.#classes].map((one) => one.close()));
  }
}
