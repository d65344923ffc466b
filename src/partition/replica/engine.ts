/**
 * All replicas of a node, and the log that they share.
 *
 * In each event-loop tick, every replica with new events hands out its Raft work. Messages are sent, and all replicas
 * share one flush of the log. Further work collects during a flush, so under load one flush carries everything that
 * arrived during the one before (group commit without a timer).
 *
 * There are also two timers for all replicas: one for Raft ticks, and one for all work that falls due with time (waits,
 * expiry, deadlines, checkpoints, old versions). The second one is only set when something asks for it.
 */
import { Alarm } from '../../base/alarm.ts';
import { assert } from '../../base/assert.ts';
import type { GroupId, LogIndex, NodeId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Platform, TimerHandle } from '../../base/platform.ts';
import type { Message, Ready } from '../../raft/types.ts';
import { StoredDamage } from '../../storage/data/damage.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { LogCheckpoint, RaftLog } from '../../storage/log/types.ts';
import type { DiskSpace } from '../../storage/space/disk-space.ts';
import { isDamage } from '../damage.ts';
import {
  CHECKPOINT_LOG_BYTES,
  STAGED_BYTES_MAX,
  STAGED_WITH_SHORT_BYTES_MAX,
  UNCOUNTED_ENTRY_BYTES,
} from '../limits.ts';
import { hasSlot } from '../records/splits.ts';
import { HistoryKeeper, type HistorySettings } from './history-keeper.ts';
import type { Replica } from './replica.ts';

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
  readonly raftLog: RaftLog;
  readonly data: DataStore;
  /** Absent if nothing is stored on a disk. */
  readonly space?: DiskSpace;
  readonly log: Logger;
  readonly events: EngineEvents;
  /** Length of one Raft tick in ms. */
  readonly tickMs: number;
  /** Longest time between checkpoints while entries arrive, in ms. */
  readonly checkpointIntervalMs: number;
  readonly history: HistorySettings;
}

/** Maximum number of records that one round of collecting old versions reads. */
const COLLECT_STEPS_MAX = 1_000;
/** Least time between two runs of due work, in ms. */
const WAKE_GAP_MS = 20;
/** Time between two attempts to drop entries that only their age protects, in ms. */
const COMPACT_AGAIN_MS = 1_000;
/** An index that is never reached. */
const NOWHERE = { index: Number.POSITIVE_INFINITY, term: Number.POSITIVE_INFINITY };
/** Least time between two rounds of collecting old versions, in ms, if the last one has finished its work. */
const COLLECT_GAP_MS = 250;

/** Longest time between two checkpoints on a tight disk, in ms. Only a checkpoint lets the log free its files. */
const TIGHT_CHECKPOINT_MS = 1_000;
/**
 * While older versions are kept, deleting a key frees nothing. So a disk that has been low for `afterMs` keeps them
 * only for `retentionMs`. A compaction that briefly takes disk space does not last that long.
 */
const LOW_DISK_HISTORY = { afterMs: 10_000, retentionMs: 1_000 } as const;

interface Pending {
  readonly replica: Replica;
  readonly ready: Ready;
}

export class Engine {
  readonly replicas = new Map<GroupId, Replica>();
  readonly history: HistoryKeeper;
  readonly #options: EngineOptions;
  readonly #ticking = new Set<Replica>();
  /** Replicas that have asked for a call of `handleReady`. */
  readonly #awake = new Set<Replica>();
  /** Replicas that handled a Ready while the log was busy: their open batch may wait for the next flush. */
  readonly #held = new Set<Replica>();
  #isReadyScheduled = false;
  /** Readies that wait for the next flush, and those that the present flush makes durable. */
  #staged: Pending[] = [];
  #flushing: Pending[] = [];
  /** Called when the next flush is done. */
  #waiting: (() => void)[] = [];
  readonly #alarm: Alarm;
  #ticker: TimerHandle | null = null;
  /** Number of chunks that the log had written at the last Raft tick. */
  #writtenChunks = 0;
  #lastCheckpointMs = 0;
  /** Earliest time at which the logs of quiesced replicas are looked at again. */
  #compactQuiescedAtMs = 0;
  #checkpointing: Promise<void> | null = null;
  #isCollecting = false;
  /** Time of the next collection of old versions; Infinity if no version can have become old. */
  #collectAtMs = Number.POSITIVE_INFINITY;
  #isClosed = false;

  constructor(options: EngineOptions) {
    this.#options = options;
    this.history = new HistoryKeeper(options.data, options.history);
    this.#lastCheckpointMs = options.platform.clock.monotonicMs();
    this.#alarm = new Alarm(options.platform, {
      gapMs: WAKE_GAP_MS,
      ring: () => {
        this.#runDue();
      },
    });
  }

  add(replica: Replica): void {
    assert(!this.replicas.has(replica.group), `group ${replica.group} is on this node once`);
    this.replicas.set(replica.group, replica);
    this.#ticking.add(replica);
  }

  /** The engine stops driving the replica. Resolves when it no longer uses the data. */
  remove(replica: Replica): Promise<void> {
    this.replicas.delete(replica.group);
    this.#ticking.delete(replica);
    return replica.close();
  }

  /** The replicas that are not quiesced. */
  get ticking(): ReadonlySet<Replica> {
    return this.#ticking;
  }

  /** The replica was unquiesced or quiesced. */
  setTicking(replica: Replica, isTicking: boolean): void {
    if (!isTicking) this.#ticking.delete(replica);
    else if (this.#has(replica)) {
      this.#ticking.add(replica);
      this.wake(replica);
    }
  }

  #has(replica: Replica): boolean {
    return this.replicas.get(replica.group) === replica;
  }

  start(): void {
    this.#tickLater();
    this.#collectLater(0);
    this.#alarm.at(0);
    for (const replica of this.replicas.values()) {
      if (!this.#options.data.isSameBoot && !replica.isQuarantined) this.#reachAgain(replica, replica.core.lastIndex);
      // A single voter need not wait for an election time-out.
      if (replica.isSoleMember) replica.core.campaign();
      this.wake(replica);
    }
    this.history.opened();
  }

  /** The replica's data is damaged and must not be used. */
  quarantined(replica: Replica): void {
    this.history.mustReach(replica.group, NOWHERE);
  }

  /** The data was replaced by a copy, which may be older. */
  rebuilt(replica: Replica): void {
    this.#reachAgain(replica, replica.core.commitIndex);
  }

  /** The holds of the group are known for certain once it has been applied to `index` (history-keeper.ts). */
  #reachAgain(replica: Replica, index: LogIndex): void {
    const { core, group, applier } = replica;
    this.history.mustReach(group, { index, term: core.termAt(index) });
    this.history.applied(group, applier.index, applier.term);
  }

  /** Schedules this replica's `handleReady` for the end of the current event-loop tick. */
  wake(replica: Replica): void {
    this.#awake.add(replica);
    if (this.#isReadyScheduled) return;
    this.#isReadyScheduled = true;
    this.#options.platform.timers.endOfTick(() => {
      this.#isReadyScheduled = false;
      this.#handleReady();
    });
  }

  /** Asks for all due work of all replicas to run at this monotonic time at the latest. */
  wakeAt(atMs: number): void {
    this.#alarm.at(atMs);
  }

  /** LevelDB holds more of a replica's entries: a checkpoint may be due, and versions may have become old. */
  appliedTo(replica: Replica): void {
    this.history.applied(replica.group, replica.applier.index, replica.applier.term);
    const isLong = replica.window.uncheckpointedBytes > this.#checkpointBytes;
    this.#alarm.at(isLong ? 0 : this.#checkpointDueMs);
    this.#collectLater(COLLECT_GAP_MS);
  }

  get #checkpointBytes(): number {
    const { space } = this.#options;
    return space?.isTight === true ? Math.min(CHECKPOINT_LOG_BYTES, space.sizes.segmentBytes) : CHECKPOINT_LOG_BYTES;
  }

  get #checkpointDueMs(): number {
    const { space, checkpointIntervalMs } = this.#options;
    return this.#lastCheckpointMs + (space?.isTight === true ? TIGHT_CHECKPOINT_MS : checkpointIntervalMs);
  }

  /** Size of the entries that LevelDB does not hold yet. A quiesced replica has none. */
  get unappliedBytes(): number {
    let bytes = 0;
    for (const replica of this.#ticking) bytes += replica.unappliedBytes;
    return bytes;
  }

  /** The disk has become fuller or emptier, which changes what the log and the history may keep. */
  spaceChanged(): void {
    this.#alarm.at(0);
    this.#collectLater(0);
  }

  step(group: GroupId, message: Message): void {
    this.replicas.get(group)?.step(message);
  }

  nodeFound(node: NodeId): void {
    for (const replica of this.replicas.values()) replica.nodeFound(node);
  }

  nodeLost(node: NodeId): void {
    for (const replica of this.replicas.values()) replica.nodeLost(node);
  }

  #handleReady(): void {
    if (this.#isClosed) return;
    const { raftLog, events } = this.#options;
    const isLogBusy = raftLog.isFlushing;
    const awake = [...this.#awake];
    this.#awake.clear();
    for (const replica of awake) {
      if (!this.#has(replica)) continue;
      const isLogFull = raftLog.stagedBytes > STAGED_BYTES_MAX;
      if (isLogBusy || isLogFull) this.#held.add(replica);
      if (isLogFull && this.#mustWait(replica)) continue;
      const ready = replica.handleReady(isLogBusy || isLogFull);
      if (ready === null) continue;
      // Readies of one replica are reported in order: one that needs no sync waits for earlier ones.
      if (ready.mustSync || replica.unpersistedReadies > 1) this.#staged.push({ replica, ready });
      else replica.persisted(ready);
    }
    events.flushMessages();
    this.#maybeFlush();
  }

  /** True if the replica's new entries are too large to add to a flush that is already full. */
  #mustWait({ core }: Replica): boolean {
    const bytes = core.unstagedBytes;
    const headroom = STAGED_WITH_SHORT_BYTES_MAX - this.#options.raftLog.stagedBytes;
    return bytes > 0 && bytes > Math.min(UNCOUNTED_ENTRY_BYTES, headroom);
  }

  /** Calls back once everything that is staged now is durable. */
  flushed(done: () => void): void {
    this.#waiting.push(done);
    this.#maybeFlush();
  }

  #maybeFlush(): void {
    const { raftLog, events } = this.#options;
    if (raftLog.isFlushing) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    if (!raftLog.hasStaged) {
      for (const done of waiting) done();
      // These readies need no sync, and all earlier ones are durable.
      const staged = this.#staged;
      this.#staged = [];
      for (const { replica, ready } of staged) replica.persisted(ready);
      // There may be no later tick that would send the answers of followers.
      if (staged.length > 0) events.flushMessages();
      return;
    }
    this.#flushing = this.#staged;
    this.#staged = [];
    raftLog.flush(() => {
      const flushed = this.#flushing;
      this.#flushing = [];
      for (const { replica, ready } of flushed) replica.persisted(ready);
      for (const done of waiting) done();
      // The log is idle: writes what has collected during the flush now, instead of at the end of the tick.
      for (const replica of this.#held) this.#awake.add(replica);
      this.#held.clear();
      this.#handleReady();
    }, !this.#leadsOthers);
  }

  /** Followers wait for heartbeats from this node, even while its disk hangs. */
  get #leadsOthers(): boolean {
    for (const replica of this.replicas.values()) {
      if (replica.core.role === 'leader' && !replica.isSoleMember) return true;
    }
    return false;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Due work

  #tickLater(): void {
    this.#ticker = this.#options.platform.timers.after(this.#options.tickMs, () => {
      if (this.#isClosed) return;
      this.#tickLater();
      this.#options.events.beforeTick();
      for (const replica of this.#ticking) replica.tickRaft();
      this.#noteChunks();
    });
  }

  #noteChunks(): void {
    const { writtenChunks } = this.#options.raftLog;
    if (writtenChunks === this.#writtenChunks) return;
    this.#writtenChunks = writtenChunks;
    const waiting = [...this.#flushing, ...this.#staged].map(({ replica }) => replica.group);
    for (const group of new Set(waiting)) this.#options.events.progressed(group);
  }

  #runDue(): void {
    let nextMs = Number.POSITIVE_INFINITY;
    const nowMs = this.#options.platform.clock.monotonicMs();
    for (const replica of this.replicas.values()) {
      const { quiescence } = replica;
      // All leaders release memory when the node has too little.
      if (!quiescence.isQuiesced || quiescence.dueMs <= nowMs || replica.budget.isExceeded) {
        quiescence.dueMs = Number.POSITIVE_INFINITY;
        quiescence.dueAt(replica.runDue());
      }
      nextMs = Math.min(nextMs, quiescence.dueMs);
    }
    nextMs = Math.min(nextMs, this.#maybeCheckpoint(), this.#maybeCollect());
    this.#alarm.at(nextMs);
  }

  /** Returns when it must run next (monotonic ms). */
  #maybeCheckpoint(): number {
    const now = this.#options.platform.clock.monotonicMs();
    const dueMs = this.#checkpointDueMs;
    let nextMs = Number.POSITIVE_INFINITY;
    let isDue = false;
    // One busy partition asks for due work fifty times a second.
    const areQuiescedDue = now >= this.#compactQuiescedAtMs;
    if (areQuiescedDue) this.#compactQuiescedAtMs = now + COMPACT_AGAIN_MS;
    for (const replica of this.replicas.values()) {
      if (replica.isQuarantined) continue;
      if (replica.applier.index === replica.window.checkpointIndex) {
        if (replica.quiescence.isQuiesced && !areQuiescedDue) {
          nextMs = Math.min(nextMs, this.#compactQuiescedAtMs);
          continue;
        }
        if (replica.window.compact()) this.wake(replica);
        if (replica.window.awaitsCompaction) nextMs = Math.min(nextMs, now + COMPACT_AGAIN_MS);
      } else {
        nextMs = Math.min(nextMs, dueMs);
        if (now >= dueMs || replica.window.uncheckpointedBytes > this.#checkpointBytes) isDue = true;
      }
    }
    if (!isDue) return nextMs;
    this.checkpoint().catch((error: unknown) => {
      this.#options.platform.process.fatal('dataWrite', 'a checkpoint failed', error);
    });
    // The end of the checkpoint asks for the next run.
    return Number.POSITIVE_INFINITY;
  }

  /** A setting of the history has changed. */
  historyChanged(): void {
    this.history.settingsChanged();
    this.#collectLater(0);
  }

  #collectLater(afterMs: number): void {
    if (!this.#options.data.hasHistory) return;
    const atMs = this.#options.platform.clock.monotonicMs() + afterMs;
    if (atMs < this.#collectAtMs) this.#collectAtMs = atMs;
    this.#alarm.at(this.#collectAtMs);
  }

  /**
   * Collects old versions that are not kept any more (history-keeper.ts). Returns when it must run next (monotonic ms).
   */
  #maybeCollect(): number {
    if (this.#isCollecting || this.replicas.size === 0) return Number.POSITIVE_INFINITY;
    const nowMs = this.#options.platform.clock.monotonicMs();
    if (nowMs < this.#collectAtMs) return this.#collectAtMs;
    const { space } = this.#options;
    const { afterMs, retentionMs } = LOW_DISK_HISTORY;
    const isLow = space !== undefined && space.level !== 'ok';
    const lagMs = isLow ? Math.min(this.history.lagMs, retentionMs) : this.history.lagMs;
    for (const replica of this.replicas.values()) replica.writeTime(lagMs);
    this.#collectAtMs = nowMs + lagMs;
    const times = [...this.replicas.values()].map((replica) => replica.applier.state.timeMs).filter((time) => time > 0);
    const floor = this.history.collectFloor(times, isLow && space.lowForMs >= afterMs ? retentionMs : undefined);
    if (floor === null) return Number.POSITIVE_INFINITY;
    this.#isCollecting = true;
    this.#options.data.collect(floor, COLLECT_STEPS_MAX).then(
      (isDone) => {
        this.#isCollecting = false;
        if (!isDone) this.#collectLater(0);
        // Entries that were applied meanwhile have already set the next time.
        this.#alarm.at(this.#collectAtMs);
      },
      (error: unknown) => {
        this.#isCollecting = false;
        if (!this.#isClosed) this.#collectingFailed(error);
      },
    );
    return Number.POSITIVE_INFINITY;
  }

  /** The replica with damaged data leaves service. Its garbage is found after the rebuild. Other replicas continue. */
  #collectingFailed(error: unknown): void {
    const { process } = this.#options.platform;
    if (!isDamage(error)) {
      process.fatal('dataWrite', 'collecting old versions failed', error);
      return;
    }
    const replica = error instanceof StoredDamage ? this.#replicaOf(error.slot) : undefined;
    if (replica === undefined) {
      process.fatal('dataDamaged', 'old versions cannot be read', error);
      return;
    }
    replica.reader.fail(error);
    this.#collectLater(COLLECT_GAP_MS);
  }

  #replicaOf(slot: number): Replica | undefined {
    return [...this.replicas.values()].find(({ slots }) => hasSlot(slots, slot));
  }

  // -------------------------------------------------------------------------------------------------------------
  // Checkpoints

  /** Makes the data durable and drops entries that the log need not keep. Only one checkpoint runs at a time. */
  checkpoint(): Promise<void> {
    this.#checkpointing ??= this.#checkpoint().finally(() => {
      this.#checkpointing = null;
      this.#lastCheckpointMs = this.#options.platform.clock.monotonicMs();
      // The sync allows marks of deleted records to be collected, and the checkpoint allows entries to be dropped.
      this.#collectLater(0);
      this.#alarm.at(this.#lastCheckpointMs);
    });
    return this.#checkpointing;
  }

  /** Resolves when no entry that is applied now will be applied again after a crash, except by damaged replicas. */
  async checkpointAll(): Promise<void> {
    await this.#checkpointing;
    await this.checkpoint();
    await new Promise<void>((resolve) => {
      this.flushed(resolve);
    });
  }

  async #checkpoint(): Promise<void> {
    const candidates = new Map<Replica, LogCheckpoint>();
    for (const replica of this.replicas.values()) {
      if (!replica.isQuarantined) candidates.set(replica, replica.checkpointCandidate());
    }
    await this.#options.data.sync();
    if (this.#isClosed) return;
    for (const [replica, checkpoint] of candidates) {
      // A snapshot may have moved the replica further during the sync.
      if (checkpoint.index <= replica.window.checkpointIndex || replica.isQuarantined || !this.#has(replica)) continue;
      replica.window.checkpointed(checkpoint);
      this.wake(replica);
    }
    this.#maybeFlush();
  }

  // -------------------------------------------------------------------------------------------------------------

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#ticker?.cancel();
    this.#alarm.close();
    const closed = [...this.replicas.values()].map((replica) => replica.close());
    if (this.#checkpointing !== null) await this.#checkpointing;
    await Promise.all(closed);
  }
}
