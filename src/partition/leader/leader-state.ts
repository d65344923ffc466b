/**
 * This folder holds the state that only the leader of a partition has: evaluated but uncommitted changes, requests in
 * flight, waiting requests, reads to confirm. `LeaderState` builds its components, and passes the ticks and timers of
 * the replica on to them. leadership.ts creates one when the replica begins to serve. Other layers use the replica.
 *
 * The leader state ends with the leadership. All resident objects are dropped then, and all waiting requests are
 * repeated at the next leader, so no uncommitted state outlives a term.
 *
 * Start with request-runner.ts, which takes a request from its arrival to its answer.
 */
import type { LogIndex, Slot, Timestamp } from '../../base/ids.ts';
import { encode } from '../../base/schema.ts';
import { DATABASE_COUNT } from '../../values/value.ts';
import { Batch } from '../evaluate/batch.ts';
import type { EvaluationContext } from '../evaluate/evaluation-context.ts';
import { EvaluationView } from '../evaluate/evaluation-view.ts';
import { HistoryReads } from '../evaluate/past/history-reads.ts';
import { ReadResults } from '../evaluate/read-results.ts';
import type { Job } from '../evaluate/job.ts';
import { LeavingKeys } from '../evaluate/leaving-keys.ts';
import { PACKED_PER_TICK } from '../limits.ts';
import { SPLIT, type Split } from '../records/entry-format.ts';
import { ALL_PARTICIPANTS, KeyLocks, type Participant } from '../records/key-locks.ts';
import type { OpenDecision, StoredTransactions } from '../records/open-transactions.ts';
import type { PartitionState } from '../records/partition-state.ts';
import { BlockSplits } from './block-splits.ts';
import type { ChangeAuthors } from './change-authors.ts';
import { DetachedEvaluations } from './detached-evaluations.ts';
import { DiskReads } from './disk-reads.ts';
import { Evaluator } from './evaluator.ts';
import { Eviction, type EvictingHost } from './eviction/eviction.ts';
import { ExpiredRecords } from './expiry/expired-records.ts';
import { Expiries } from './expiry/expiries.ts';
import { JobScans } from './job-scans.ts';
import { KeyWaits } from './waiting/key-waits.ts';
import { LeaderTime } from './leader-time.ts';
import { LockCollector } from './locks/lock-collector.ts';
import { WriteQueue } from './flow/write-queue.ts';
import { LongValues } from './long-values.ts';
import { OnceCount } from './once-count.ts';
import { PendingAnswers } from './pending-answers.ts';
import { RangeReads } from './range-reads.ts';
import { Relocations } from './relocations.ts';
import { Renewals } from './locks/renewals.ts';
import { RequestRunner } from './request-runner.ts';
import { Scheduler } from './scheduler.ts';
import { StagedWrites } from './staged-writes.ts';
import { StoredOrders } from './stored-orders.ts';
import { Sweeper } from './sweeper.ts';
import { SweptKeys } from './swept-keys.ts';
import { WaitTable } from './waiting/wait-table.ts';

export class LeaderState implements EvaluationContext {
  readonly host: EvictingHost;
  readonly batch = new Batch();
  readonly locks = new KeyLocks();
  readonly decisions = new Map<string, OpenDecision>();
  readonly time: LeaderTime;
  readonly view: EvaluationView;
  readonly requests: RequestRunner;
  readonly answers: PendingAnswers;
  readonly waitTable: WaitTable;
  readonly waits: KeyWaits;
  readonly scans: JobScans;
  readonly past: HistoryReads;
  readonly ranges: RangeReads;
  readonly expiries: Expiries;
  readonly swept: SweptKeys;
  readonly sweeper: Sweeper;
  readonly staged: StagedWrites;
  readonly orders: StoredOrders;
  readonly blockSplits: BlockSplits;
  readonly relocations: Relocations;
  /** A split must wait until the history floor has reached this timestamp (replica/splitting.ts). */
  splitFloor: Timestamp = 0;
  /** Null for a group without databases on disk. */
  readonly #eviction: Eviction | null;
  readonly #lockCollector: LockCollector;
  readonly #onceCount: OnceCount;
  readonly #scheduler: Scheduler;
  readonly #evaluator: Evaluator;
  readonly #results: ReadResults;

  constructor(host: EvictingHost, state: PartitionState, open: StoredTransactions) {
    const { batch, locks } = this;
    this.host = host;
    const time = new LeaderTime(host);
    const scheduler = new Scheduler(host, time, batch);
    const answers = new PendingAnswers(host, time, batch);
    const view = new EvaluationView(this, host.budget);
    const renewals = new Renewals(view, time);
    const waitTable = new WaitTable(host, { time, scheduler, answers, observer: renewals });
    const results = new ReadResults();
    const scans = new JobScans(host, { view, batch, results });
    const past = new HistoryReads(host, view, results);
    const awaitExpiries = (): void => this.expiries.mustHaveCaughtUp();
    const ranges = new RangeReads(host, { view, time, scans, past, results, awaitExpiries });
    const waits = new KeyWaits(host, {
      waitTable,
      time,
      residents: view.residents,
      locks,
      check: (condition, name) => this.#evaluator.check(condition, name),
      change: (change) => this.#evaluator.changeInBackground(change),
    });
    const evaluator = new Evaluator(host, { view, batch, time, scheduler, answers, waits, scans, ranges, results });
    const blockSplits = new BlockSplits(host, { evaluator, scheduler, past });
    const diskReads = new DiskReads(host, { evaluator, waitTable, scheduler, results, blockSplits, answers });
    const staged = new StagedWrites(host, { evaluator, scheduler, sweeper: () => this.sweeper });
    const records = new ExpiredRecords(host, { view, staged });
    const expiries = new Expiries(host, evaluator, { time, records });
    const parts = { evaluator, waitTable, scheduler, diskReads, staged, time, answers };
    this.requests = new RequestRunner(host, {
      ...parts,
      waits,
      expiries,
      renewals,
      detached: new DetachedEvaluations(host, parts),
      writes: new WriteQueue(host, { ...parts, renewals, longValues: new LongValues(host, evaluator, staged) }),
    });
    this.orders = new StoredOrders(host, parts);
    this.blockSplits = blockSplits;
    this.relocations = new Relocations(host, parts);
    this.swept = new SweptKeys(host, evaluator, { time, staged, expiries, records });
    this.sweeper = new Sweeper(host, this.swept);
    const { residents } = view;
    residents.moveHand = (stepsMax) => {
      const move = residents.unload(host.appliedIndex, stepsMax, host.time.now());
      host.keyspaceStats.unloadedKeys += move.droppedCount;
      // Another leader may have called, and this one must still compact its expiry heap.
      if (move.droppedCount > 0) time.wakeAt(0);
      return move;
    };
    this.time = time;
    this.view = view;
    this.answers = answers;
    this.waitTable = waitTable;
    this.waits = waits;
    this.scans = scans;
    this.past = past;
    this.ranges = ranges;
    this.expiries = expiries;
    this.staged = staged;
    this.#scheduler = scheduler;
    this.#evaluator = evaluator;
    this.#results = results;
    const { dataLimit } = host;
    const isBusy = (): boolean => evaluator.isOver || this.swept.isBusy;
    const eviction = dataLimit === undefined ? null : new Eviction(host, dataLimit, { evaluator, isBusy });
    this.#eviction = eviction;
    this.#lockCollector = new LockCollector(host, { evaluator, target: this.swept });
    view.residents.onUnloaded = (resident) => {
      expiries.expectStored(resident.dueAtMs);
      eviction?.stored.dropped(resident);
    };
    view.reset(state);
    this.#onceCount = new OnceCount(host, evaluator);
    if (state.keyCounts.some((count) => count > 0)) expiries.takeUpStored();
    time.wakeAt(this.sweeper.nextMs);
    view.participants.takeUp(open, host.time.now());
    if (eviction !== null) dataLimit?.join(eviction);
  }

  get residentKeys(): number {
    return this.view.residents.keyCount;
  }

  /** By database. */
  get residentKeyCounts(): readonly number[] {
    return Array.from({ length: DATABASE_COUNT }, (_, database) =>
      this.view.residents.countOf(this.view.namespaceOf(database)),
    );
  }

  get residentBytes(): number {
    return this.view.residents.usedBytes;
  }

  get authors(): ChangeAuthors {
    return this.#evaluator.authors;
  }

  /** True during an evaluation that spans ticks. Until it ends, nothing else is evaluated and no batch is closed. */
  get isOpen(): boolean {
    return this.#evaluator.isOpen;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Requests (request-runner.ts)

  interrupt(): void {
    this.requests.interrupt();
  }

  /** The job's client is gone: releases its resources and lets the requests behind it continue. */
  cancel(job: Job): void {
    job.isCancelled = true;
    this.waitTable.cancel(job);
    this.requests.runReady();
  }

  /** Resumes the work that was held back during a transfer of leadership, after that transfer has failed. */
  goOn(): void {
    for (const job of this.waitTable.jobs()) if (job.isCancelled) this.waitTable.cancel(job);
    if (this.locks.participantCount + this.decisions.size > 0) this.host.transactionOpened();
    this.host.wakeAt(this.host.clock.monotonicMs());
    this.host.wake();
    this.requests.runReady();
  }

  /** Begins the next slice, with a new time. Called at the end of each tick for which `wake` was called. */
  nextSlice(): void {
    this.time.pass();
    if (this.host.budget.isExceeded) this.time.wakeAt(0);
    this.#onceCount.check();
    this.requests.nextSlice();
    if (!this.isOpen) this.#scheduler.runTasks();
    this.requests.runReady();
  }

  // -------------------------------------------------------------------------------------------------------------
  // The log

  beginInBackground(): void {
    this.#evaluator.beginInBackground();
  }

  closeBatch(): void {
    this.#evaluator.closeBatch();
  }

  /** Writes the partition time to the log if the log has not had it for `lagMs` (history-keeper.ts). */
  writeTime(lagMs: number): void {
    const { time, appliedState, pressure } = this.host;
    if (pressure.isBackedUp || this.isOpen || time.now() - appliedState.timeMs < lagMs) return;
    this.beginInBackground();
    this.view.clock.writeTime();
    this.host.wake();
  }

  /** LevelDB holds all entries up to `index`: resident keys that were changed by them are clean. */
  applied(index: LogIndex): void {
    this.ranges.trim();
    this.past.applied(index);
    // Changes of an open evaluation may still be undone.
    if (!this.isOpen) this.view.applied(index);
    this.#tidy(index);
    this.#lockCollector.check();
  }

  /** Packs keys, and unloads some if memory is over its limit. */
  #tidy(appliedIndex: LogIndex): void {
    if (!this.isOpen && !this.view.residents.pack(PACKED_PER_TICK)) this.time.wakeAt(0);
    if (!this.isOpen) this.view.residents.busy.shrink(appliedIndex);
    this.host.budget.reduce();
    // An open evaluation may have flushed keys that return when it is undone.
    if (!this.isOpen && !this.expiries.heap.compact(this.residentKeys)) this.time.wakeAt(0);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Splits (replica/splitting.ts)

  /** Counts the keys that are created and deleted in the slots from `at` on; null if an evaluation is open. */
  countLeaving(at: Slot): LeavingKeys | null {
    this.closeBatch();
    if (this.isOpen) return null;
    const leaving = new LeavingKeys(this.host.lastIndex, (key) => this.host.slotOf(key) >= at);
    this.view.namespaces.leaving = leaving;
    this.view.splitAt = at;
    return leaving;
  }

  /** The split was given up. */
  forgetSplit(): void {
    this.view.namespaces.leaving = null;
    this.view.splitAt = null;
  }

  /** While new transactions are not admitted, the prepared ones soon drain. */
  admitTransactions(isAdmitted: boolean): void {
    this.view.participants.isClosed = !isAdmitted;
    if (isAdmitted) this.waits.released(ALL_PARTICIPANTS);
  }

  /** Writes the split as the last entry of this term, unless a transaction is prepared. */
  split(split: () => Split): boolean {
    if (this.locks.preparedCount > 0) return false;
    this.interrupt();
    this.closeBatch();
    if (this.locks.preparedCount > 0) return false;
    const wanted = split();
    this.beginInBackground();
    this.batch.split(encode(SPLIT, wanted));
    this.view.clock.writeTime();
    this.closeBatch();
    return true;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Due work

  /**
   * Ends waits, deletes expired keys, refuses requests past their deadline, and frees memory. Each component asks to be
   * woken for what it has left. Returns when it must run next (monotonic ms), Infinity if nothing is scheduled.
   */
  runDue(): number {
    const { time, host } = this;
    time.beginDue();
    this.waitTable.runDue();
    this.waits.runDue();
    this.requests.runReady();
    if (this.#evaluator.isOver) return Number.POSITIVE_INFINITY;
    // The end of an open evaluation asks for the next run.
    if (!this.isOpen) this.expiries.runDue();
    this.#endLeases();
    this.requests.runReady();
    this.#tidy(host.appliedIndex);
    const nowMs = host.clock.monotonicMs();
    if (host.budget.isExceeded) time.wakeAt(nowMs);
    this.answers.runDue(nowMs);
    this.ranges.trim();
    this.#scheduler.runDue();
    this.sweeper.tick(nowMs);
    time.wakeAt(this.sweeper.nextMs);
    this.#lockCollector.check();
    this.#onceCount.check();
    return time.endDue();
  }

  /**
   * Releases the unprepared participants of transactions whose coordinator is lost. Returns true if other unprepared
   * participants are left.
   */
  dropParticipants(isLost: (participant: Participant) => boolean): boolean {
    this.view.participants.drop(isLost);
    this.requests.runReady();
    return this.locks.participantCount > this.locks.preparedCount;
  }

  #endLeases(): void {
    if (this.locks.participantCount === this.locks.preparedCount) return;
    const nowMs = this.host.time.now();
    this.dropParticipants((participant) => participant.untilMs <= nowMs);
    for (const participant of this.locks.participants)
      if (!participant.isPrepared) this.time.wakeAtTime(participant.untilMs);
  }

  // -------------------------------------------------------------------------------------------------------------

  /** Ends the leader state. Returns all unanswered requests, which are repeated at the next leader. */
  end(): readonly Job[] {
    this.#evaluator.isOver = true;
    this.#evaluator.open?.steps.return(null);
    if (this.#eviction !== null) this.host.dataLimit?.leave(this.#eviction);
    const jobs = [...this.answers.clear(), ...this.waitTable.clear()];
    for (const job of jobs) {
      job.wasBlocked = job.state === 'blocked';
      job.enter('outside');
    }
    this.#scheduler.clear();
    this.#results.clear();
    this.scans.clear();
    this.past.clear();
    this.ranges.clear();
    this.expiries.heap.clear();
    this.view.residents.close();
    return jobs.filter((job) => !job.isCancelled);
  }
}
