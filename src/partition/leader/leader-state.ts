/**
 * This folder holds the state that only the leader of a partition has: evaluated but uncommitted changes, requests in
 * flight, waiting requests, reads to confirm. `LeaderState` is its entry point: leadership.ts creates one when the
 * replica begins to serve, and replica.ts calls it. Other layers use the replica.
 *
 * The leader state ends with the leadership. All resident objects are dropped then, and all waiting requests are
 * repeated at the next leader, so no uncommitted state outlives a term.
 *
 * The leader state evaluates requests one after the other. An evaluated request is answered (pending-answers.ts), or
 * waits for a key (key-waits.ts) or for data that is not in memory (disk-reads.ts). Later requests of the same session
 * wait behind it (session-orders.ts).
 *
 * An evaluation that blocks the event loop for too long is *open*: it continues in the next tick
 * (commands/framework/steps.ts), and all other requests of this partition wait. Its changes are alone in their batch,
 * so they become one log entry. If it is interrupted, its changes are undone, and no other request has seen them. Reads
 * of large collections block no other request (long-reads.ts).
 *
 * Hot path (bench: compat/bench, GET and SET): submit → evaluate → batch or answer, without a promise or a closure.
 *
 * Invariant: while the batch is open, its index is the next one of the log, because nothing else is proposed before the
 * batch is closed.
 */
import { AssertionFailure, assert, mustExist } from '../../base/assert.ts';
import type { LogIndex, NodeId, Slot } from '../../base/ids.ts';
import { Args } from '../../commands/framework/args.ts';
import { mustHaveHeadroom } from '../../commands/framework/capacity.ts';
import { type Steps, takeSteps, Unfinished } from '../../commands/framework/steps.ts';
import { NotResident } from '../../commands/framework/view.ts';
import { encodeReply } from '../../resp/encode.ts';
import { INTERNAL_ERROR, WRONG_PARTITION, SCRIPT_LEFT, UNBLOCKED } from '../../resp/errors.ts';
import { bulkBytes, type ErrorReply, type Reply, ReplyError } from '../../resp/reply.ts';
import { DATABASE_COUNT } from '../../values/value.ts';
import { ReplicaDamaged } from '../damage.ts';
import { Batch } from '../evaluate/batch.ts';
import type { EvaluationContext } from '../evaluate/evaluation-context.ts';
import {
  ElementsNotResident,
  WrongPartition,
  KeyLocked,
  KeyNotResident,
  RangeNotResident,
  RequestAborted,
  WaitForKeys,
} from '../evaluate/evaluation-interrupts.ts';
import { EvaluationView } from '../evaluate/evaluation-view.ts';
import { HistoryReads, PastNotRead } from '../evaluate/history-reads.ts';
import type { DirectCall, Job, JobCall, Unblocking } from '../evaluate/job.ts';
import { LeavingKeys } from '../evaluate/leaving-keys.ts';
import { runTransaction } from '../evaluate/multi-exec.ts';
import { BATCH_BYTES_MAX, EVICTION_STEPS_PER_TICK, LONG_ANSWER_BYTES } from '../limits.ts';
import { ALL_PARTICIPANTS, KeyLocks, type Participant } from '../records/key-locks.ts';
import type { OpenDecision, StoredTransactions } from '../records/open-transactions.ts';
import type { PartitionState } from '../records/partition-state.ts';
import { encodeSplit, type Split } from '../records/splits.ts';
import { StagedWrites } from './staged-writes.ts';
import { BackgroundTasks } from './background-tasks.ts';
import { authorOf, ChangeAuthors } from './change-authors.ts';
import { withPublications } from '../records/publications.ts';
import { Expiries } from './expiries.ts';
import {
  distinctKeys,
  eventsOf,
  isInternal,
  isStep,
  KILL_NAME,
  killedKind,
  mayRefuse,
  nameOf,
} from './job-refusals.ts';
import { JobScans } from './job-scans.ts';
import { KeyWaits } from './key-waits.ts';
import { DiskReads } from './disk-reads.ts';
import { LongReads } from './long-reads.ts';
import { LongStores } from './long-stores.ts';
import { LongWrites } from './long-writes.ts';
import { PendingAnswers } from './pending-answers.ts';
import { RequestOrder } from './request-order.ts';
import { SessionOrders } from './session-orders.ts';
import { StoredOrders } from './stored-orders.ts';
import { Sweeper } from './sweeper.ts';
import { SweptKeys } from './swept-keys.ts';
import type { LeaderHost } from './leader-host.ts';
import { LeaderTime } from './leader-time.ts';

/** An evaluation that spans ticks of the event loop. */
interface OpenEvaluation {
  readonly job: Job;
  readonly steps: Steps;
}

export class LeaderState implements EvaluationContext {
  readonly host: LeaderHost;
  readonly batch = new Batch();
  readonly locks = new KeyLocks();
  readonly decisions = new Map<string, OpenDecision>();
  readonly time: LeaderTime;
  readonly view: EvaluationView;
  readonly answers: PendingAnswers;
  readonly authors = new ChangeAuthors();
  readonly scans: JobScans;
  readonly past: HistoryReads;
  readonly expiries: Expiries;
  readonly waits: KeyWaits;
  readonly swept: SweptKeys;
  readonly sweeper: Sweeper;
  readonly #args = new Args();
  readonly staged: StagedWrites;
  readonly orders: StoredOrders;
  readonly #longWrites: LongWrites;
  readonly #longStores: LongStores;
  readonly #longReads: LongReads;
  readonly #backgroundTasks: BackgroundTasks;
  readonly #diskReads: DiskReads;
  readonly #order: RequestOrder;
  /** The evaluation that continues in the next tick; it alone uses the view and the batch. Null if there is none. */
  #open: OpenEvaluation | null = null;
  /**
   * Requests that arrived during an open evaluation, or must be repeated: they are evaluated before all deferred ones.
   */
  readonly #postponed = new Set<Job>();
  #isOver = false;

  constructor(host: LeaderHost, state: PartitionState, open: StoredTransactions) {
    this.host = host;
    const time = new LeaderTime(host);
    this.time = time;
    this.view = new EvaluationView(this, host.budget);
    this.view.reset(state);
    this.answers = new PendingAnswers(host, time, this.batch);
    this.scans = new JobScans(host, this.view);
    this.past = new HistoryReads(host, this.view);
    this.expiries = new Expiries(this, time);
    const sessionOrders = new SessionOrders();
    this.#backgroundTasks = new BackgroundTasks(host);
    this.waits = new KeyWaits(host, this, { time, sessionOrders, expiries: this.expiries });
    this.#diskReads = new DiskReads(host, this, {
      time,
      sessionOrders,
      backgroundTasks: this.#backgroundTasks,
      scans: this.scans,
      past: this.past,
    });
    this.#longReads = new LongReads(host, this, { diskReads: this.#diskReads, backgroundTasks: this.#backgroundTasks });
    this.staged = new StagedWrites(host, this, time);
    this.orders = new StoredOrders(host, this, { staged: this.staged, backgroundTasks: this.#backgroundTasks });
    this.#longStores = new LongStores(host, this, {
      diskReads: this.#diskReads,
      backgroundTasks: this.#backgroundTasks,
      staged: this.staged,
    });
    this.#order = new RequestOrder(host, this, { time, sessionOrders, waits: this.waits, diskReads: this.#diskReads });
    this.#longWrites = new LongWrites(host, this, {
      time,
      diskReads: this.#diskReads,
      answers: this.answers,
      batch: this.batch,
      staged: this.staged,
    });
    this.swept = new SweptKeys(host, this, { time, diskReads: this.#diskReads });
    this.sweeper = new Sweeper(host, this.swept);
    time.wakeAt(this.sweeper.nextMs);
    this.view.participants.takeUp(open, host.time.now());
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

  /** True when the leader state has ended, and with it every request. */
  get isOver(): boolean {
    return this.#isOver;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Requests

  submit(job: Job): void {
    assert(!this.#isOver, 'a leader state that has ended takes no requests');
    if (this.#open !== null && this.#answerMeanwhile(job)) return;
    this.#order.submit(job);
    // If the answer is delayed, a new round must confirm it.
    job.supporter = 0;
  }

  /**
   * Answers a read at once, if it need not keep order with others. Returns undefined if that is not possible: nothing
   * has happened then, and the caller submits the call as a job, which can wait. `supporter`: as in Job.
   */
  answerAtOnce(call: JobCall, supporter: NodeId): Reply | undefined {
    if (!this.#order.isOpen || !this.answers.isConfirmed(supporter)) return undefined;
    const startedMs = this.host.clock.monotonicMs();
    this.#begin(null, tellsTime(call));
    const reply = this.#tryRead(call);
    this.#order.spend(startedMs);
    return reply;
  }

  /** The same for a client's quick read, whose session has no unanswered request. */
  readAtOnce(call: DirectCall): Reply | undefined {
    if (!this.#order.isOpen || this.locks.exclusiveHolder !== null || !this.answers.isConfirmed(0)) return undefined;
    this.#begin(null, tellsTime(call));
    this.view.protocol = call.protocol;
    this.view.isNoTouch = call.isNoTouch;
    this.view.hasPriority = true;
    return this.#tryRead(call);
  }

  /** Undoes everything and returns undefined if the answer cannot leave now. */
  #tryRead(call: JobCall): Reply | undefined {
    const { view } = this;
    try {
      const reply = this.#runCall(call);
      if (!view.hasChanged && view.outbox.count === 0 && view.observedIndex <= this.host.commitIndex) {
        this.#countAnswer(reply);
        this.#countLookups();
        return reply;
      }
    } catch (thrown) {
      if (thrown instanceof AssertionFailure) throw thrown;
      if (thrown instanceof Unfinished) thrown.steps.return(null);
    }
    view.undoAll();
    return undefined;
  }

  /** Begins the next slice, with a new time. Called at the end of each tick for which `wake` was called. */
  nextSlice(): void {
    this.time.pass();
    if (this.host.budget.isExceeded) this.time.wakeAt(0);
    if (this.#open !== null) this.#goOnWith(this.#open);
    if (this.#postponed.size !== 0) this.#evaluatePostponed();
    if (this.#open !== null) return;
    this.#longWrites.step();
    this.waits.wake();
    if (!this.isOpen) this.#order.nextSlice();
    if (!this.isOpen) this.#backgroundTasks.step();
    if (!this.isOpen) this.staged.step();
  }

  #evaluatePostponed(): void {
    for (const job of this.#postponed) {
      if (this.#open !== null || this.#isOver) return;
      this.#postponed.delete(job);
      if (job.isCancelled) this.finish(job);
      else this.evaluate(job);
    }
  }

  /** The job's client is gone: releases its resources and lets the requests behind it continue. */
  cancel(job: Job): void {
    job.isCancelled = true;
    if (this.waits.parked.isParked(job) || this.#diskReads.isLoading(job)) this.finish(job);
  }

  /** A transfer of leadership has failed: takes up the requests that arrived during it. */
  goOn(): void {
    for (const job of this.waits.parked.jobs) if (job.isCancelled) this.cancel(job);
    this.#diskReads.goOn();
    if (this.locks.participantCount + this.decisions.size > 0) this.host.transactionOpened();
    this.host.wakeAt(this.host.clock.monotonicMs());
    this.host.wake();
  }

  /**
   * Ends the wait of a job for a key; false if it does not wait for one. A waiting job has changed nothing at any
   * leader: this leader knows what earlier ones did with it, and later ones get it only if it is repeated.
   */
  unblock(job: Job, how: Unblocking): boolean {
    if (!this.waits.parked.isParked(job)) return false;
    if (how === 'timeout') {
      job.isUnblocked = true;
      this.evaluate(job);
    } else {
      this.refuse(job, UNBLOCKED);
    }
    return true;
  }

  /** Answers a repeated request from the log. False if the log has no answer: the request must be evaluated. */
  answerRecorded(job: Job): boolean {
    try {
      this.closeBatch();
      const recorded = this.answers.recorded(job);
      if (recorded === undefined) return false;
      this.answerRead(job, recorded);
    } catch (thrown) {
      this.#onThrown(job, thrown);
    }
    return true;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Evaluation

  /** Evaluates a request, perhaps again. It is then answered, or waits. During an open evaluation it is postponed. */
  evaluate(job: Job): void {
    if (this.#open !== null) {
      this.#postponed.add(job);
      return;
    }
    const isReady = job === this.#longStores.ready;
    if (job.mayWrite && !isReady && !this.#longWrites.admits(job)) return;
    const view = this.view;
    this.#begin(job, job.call === null || tellsTime(job.call));
    view.mayPause = true;
    let reply: Reply;
    try {
      if (this.locks.exclusiveHolder !== null && !isStep(job)) view.participants.passExclusiveHolder();
      if (job.call !== null) reply = (isReady ? this.#longStores.attach(job) : undefined) ?? this.#runCall(job.call);
      else reply = runTransaction(view, this.#args, mustExist(job.transaction, 'a job holds a call or a transaction'));
      if (view.outbox.count !== 0 && !isInternal(job)) reply = this.#carrying(job, reply);
      this.#countAnswer(reply);
      this.#mustFitOnDisk(job);
    } catch (thrown) {
      if (thrown instanceof Unfinished) this.#pause(job, thrown.steps);
      else this.#undo(job, thrown);
      return;
    }
    this.#conclude(job, reply);
  }

  #undo(job: Job, thrown: unknown): void {
    this.view.undoAll();
    job.observedIndex = this.view.observedIndex;
    this.#onThrown(job, thrown);
  }

  #conclude(job: Job, reply: Reply): void {
    const view = this.view;
    this.#countLookups();
    if (view.expired.length !== 0) this.expiries.deleteAgain();
    job.observedIndex = view.observedIndex;
    if (!view.hasChanged) {
      // Completing the job may evaluate the requests behind it, on the same view.
      const { isUnconfirmed } = view;
      this.finish(job);
      if (isUnconfirmed) job.owner.complete(job, reply, 0);
      else this.answerRead(job, reply);
      this.waits.wake();
      return;
    }
    this.answers.addWrite(job, reply);
    // The job must not be woken by its own change.
    this.waits.leave(job);
    this.keepChanges(job);
    this.finish(job);
  }

  #runCall(call: JobCall): Reply {
    mustHaveHeadroom(this.view, call.command);
    this.#args.reset(call.argv, this.view.namespaceOf(call.database));
    this.view.countsLookups = call.command.countsLookups;
    return call.command.run(this.view, this.#args);
  }

  #carrying(job: Job, reply: Reply): Reply {
    return withPublications(this.view.outbox.takeAll(), encodeReply(reply, job.protocol));
  }

  /** The reply is logged together with the changes, or may have to reach another node as one message. */
  #countAnswer(reply: Reply): void {
    const bytes = bulkBytes(reply);
    this.batch.mustTakeAnswer(bytes);
    if (bytes > LONG_ANSWER_BYTES) this.#order.spendBytes(bytes);
  }

  /** A short request may make long changes. Steps of transactions are checked before they are decided. */
  #mustFitOnDisk(job: Job): void {
    if (!job.mayWrite || !this.view.hasChanged) return;
    const refusal = this.host.disks?.refusalOfSize(this.batch.sizeBytes + this.view.changes.unsavedBytes) ?? null;
    if (refusal !== null && !isStep(job)) throw new RequestAborted(refusal);
  }

  #countLookups(): void {
    const { keyspaceStats } = this.host;
    keyspaceStats.hits += this.view.hits;
    keyspaceStats.misses += this.view.misses;
  }

  /** Begins an evaluation on `view` that belongs to no request. */
  beginInBackground(): void {
    this.#begin(null, false);
  }

  #begin(job: Job | null, tellsTime: boolean): void {
    assert(this.#open === null, 'an evaluation that spans ticks has exclusive use of the view');
    if (this.batch.isEmpty) this.batch.index = this.host.lastIndex + 1;
    const nowMs = tellsTime ? this.time.renewed() : this.time.now();
    this.waits.begin(job);
    this.scans.begin(job);
    this.past.begin(job);
    const view = this.view;
    view.begin(nowMs, job?.protocol ?? 2);
    const { eventDemand } = this.host;
    view.eventClasses = eventDemand.classes === 0 ? 0 : eventsOf(job, eventDemand);
    if (job === null) return;
    view.mayWait = job.call !== null && !job.isUnblocked;
    view.isNoTouch = job.isNoTouch;
    if (job.firstRunMs === 0) job.firstRunMs = nowMs - Math.floor(job.waitedMs);
    view.firstRunMs = job.firstRunMs;
    view.waits = job.waits;
    view.remembered = job.remembered;
  }

  /** The evaluation is valid: its changes stay in the batch, and requests that wait for changed keys are woken. */
  keepChanges(job: Job | null = null): void {
    const view = this.view;
    if (this.host.isReported) this.#noteAuthor(job);
    this.batch.timeMs = view.clock.nowMs;
    if (view.expired.length !== 0) this.host.keyspaceStats.expiredKeys += distinctKeys(view.expired);
    for (const resident of view.changes.touched) {
      this.scans.touched(resident);
      this.waits.touched(resident);
    }
    if (view.changes.hasSwapped) this.waits.databasesSwapped();
    // The events of a client's request have already been moved into its answer.
    if (view.outbox.count !== 0) this.batch.announce(view.outbox.takeAll());
    view.commit();
    this.host.wake();
    if (this.batch.sizeBytes + view.changes.unsavedBytes > BATCH_BYTES_MAX) this.closeBatch();
    this.waits.wake();
  }

  #noteAuthor(job: Job | null): void {
    const { changes, expired } = this.view;
    // No client is the author of an expiry.
    const author = job === null || expired.length !== 0 ? 0 : authorOf(job);
    this.authors.note(this.batch.index, changes.keys(), author);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Evaluations that span ticks

  /** True during an open evaluation. Until it ends, nothing else is evaluated and no batch is closed. */
  get isOpen(): boolean {
    return this.#open !== null;
  }

  /** The evaluation has used up its time and must continue in the next tick. */
  #pause(job: Job, steps: Steps): void {
    if (this.#longReads.takes(job) || this.#longStores.takes(job)) {
      steps.return(null);
      this.view.undoAll();
      return;
    }
    if (!this.view.changes.isAlone) {
      // The batch holds changes of others, whose answers would have to wait: the evaluation starts again, in a batch of
      // its own.
      steps.return(null);
      this.view.undoAll();
      this.closeBatch();
      this.evaluate(job);
      return;
    }
    this.#open = { job, steps };
    this.#order.block();
    this.#goOnLater();
  }

  #goOnWith({ job, steps }: OpenEvaluation): void {
    if (job.isCancelled) {
      this.#abandon();
      this.finish(job);
      return;
    }
    this.view.beginSlice();
    let reply: Reply;
    try {
      reply = takeSteps(this.view, steps);
      if (this.view.outbox.count !== 0 && !isInternal(job)) reply = this.#carrying(job, reply);
      this.batch.mustTakeAnswer(bulkBytes(reply));
      this.#mustFitOnDisk(job);
    } catch (thrown) {
      if (thrown instanceof Unfinished) {
        if (this.view.script?.isSlow === true) this.#order.refuseWaiting(this.view.script.busyReply);
        this.#goOnLater();
        return;
      }
      this.#close(job);
      this.#undo(job, thrown);
      return;
    }
    this.#close(job);
    this.#conclude(job, reply);
  }

  /** The evaluation makes progress, so its deadline and those of waiting requests are suspended meanwhile. */
  #goOnLater(): void {
    this.host.noteProgress();
    this.host.wake();
  }

  /** True if the request was answered without waiting for the end of the open evaluation. */
  #answerMeanwhile(job: Job): boolean {
    const { script } = this.view;
    if (script === null) return false;
    if (job.call?.command.name === KILL_NAME) job.owner.complete(job, script.kill(killedKind(job.call)), 0);
    else if (script.isSlow && mayRefuse(job)) job.owner.complete(job, script.busyReply, 0);
    else return false;
    return true;
  }

  /** The open evaluation has ended: other requests continue. */
  #close(job: Job): void {
    this.#open = null;
    // The answer gets as much time as any other, however long the evaluation took.
    job.deadlineMs = Math.max(job.deadlineMs, this.host.clock.monotonicMs() + this.host.commandTimeoutMs);
    this.view.applied(this.host.appliedIndex);
    this.time.wakeAt(0);
    this.host.wake();
  }

  /** Undoes the open evaluation, if there is one, and returns its job. */
  #abandon(): Job | null {
    const open = this.#open;
    if (open === null) return null;
    open.steps.return(null);
    this.view.undoAll();
    this.#close(open.job);
    return open.job;
  }

  /** Leadership is to be handed over: an open evaluation starts again, at the next leader or here. */
  interrupt(): void {
    const isSlow = this.view.script?.isSlow === true;
    const job = this.#abandon();
    if (job === null) return;
    if (isSlow && mayRefuse(job)) {
      // An administrator who shuts the node down to stop a script does not want the next leader to run it.
      this.refuse(job, SCRIPT_LEFT);
      return;
    }
    const others = [...this.#postponed];
    this.#postponed.clear();
    for (const postponed of [job, ...others]) this.#postponed.add(postponed);
  }

  // -------------------------------------------------------------------------------------------------------------
  // The end of an evaluation

  #onThrown(job: Job, thrown: unknown): void {
    if (thrown instanceof ReplicaDamaged) {
      // This leader state is about to end; the next leader gets the request.
      this.#diskReads.leave(job);
      this.waits.leave(job);
      this.#order.defer(job);
    } else if (thrown instanceof ReplyError || thrown instanceof RequestAborted) {
      this.#countLookups();
      // Others continue only in `finish`, because the deletions that this evaluation has seen must be logged first.
      this.waits.leave(job);
      job.observedIndex = Math.max(job.observedIndex, this.expiries.deleteSeen());
      this.finish(job);
      this.answerRead(job, thrown.reply);
    } else if (thrown instanceof WaitForKeys) {
      job.waits++;
      job.remembered = this.view.remembered;
      this.waits.park(job, thrown);
    } else if (thrown instanceof KeyLocked) {
      this.waits.awaitRelease(job, thrown);
    } else if (thrown instanceof WrongPartition) {
      this.refuse(job, WRONG_PARTITION);
    } else if (
      thrown instanceof KeyNotResident ||
      thrown instanceof ElementsNotResident ||
      thrown instanceof RangeNotResident ||
      thrown instanceof PastNotRead
    ) {
      this.#diskReads.load(job, thrown);
    } else if (thrown instanceof AssertionFailure || thrown instanceof NotResident) {
      throw thrown;
    } else {
      // A command that throws an unexpected error has changed nothing. Only this request fails, and the log has the
      // cause.
      this.host.log.error('evaluation failed', { group: this.host.group, command: nameOf(job), error: thrown });
      this.refuse(job, INTERNAL_ERROR);
    }
  }

  /** The request has ended its wait: the requests behind it in its session continue. */
  finish(job: Job): void {
    if (this.#postponed.size !== 0) this.#postponed.delete(job);
    if (job.waits === 0 && job.loads === 0 && job.lockWaits === 0) return;
    this.#longStores.finish(job);
    this.#longWrites.finish(job);
    this.waits.leave(job);
    this.#diskReads.finish(job);
    this.#order.release(job);
  }

  /** Answers a request that has changed nothing. */
  answerRead(job: Job, reply: Reply): void {
    // Completing a request behind it may have ended the leader state.
    if (this.#isOver) job.owner.retry(job);
    else this.answers.addRead(job, reply);
  }

  /** Answers the request with this error and ends its wait. */
  refuse(job: Job, error: ErrorReply): void {
    this.finish(job);
    job.owner.complete(job, error, 0);
  }

  /**
   * Reading or writing stored data has failed, perhaps for a job. A key in the wrong partition is not damage: the
   * partition was split meanwhile.
   */
  storeFailed(error: unknown, job: Job | null = null): void {
    if (this.#isOver) return;
    if (!(error instanceof WrongPartition)) this.host.reader.fail(error);
    else if (job !== null) this.refuse(job, WRONG_PARTITION);
  }

  // -------------------------------------------------------------------------------------------------------------
  // The log

  /** Proposes the collected changes. Called at the end of a tick, or earlier if there are many. */
  closeBatch(): void {
    if (this.#open !== null) return;
    this.time.pass();
    this.view.changes.saveAll();
    if (this.batch.isEmpty) return;
    this.scans.batchClosed(this.answers.closeBatch());
  }

  /** Writes the partition time to the log if the log has not had it for `lagMs` (history-keeper.ts). */
  writeTime(lagMs: number): void {
    const { time, appliedState, isBackedUp } = this.host;
    if (isBackedUp || this.#open !== null || time.now() - appliedState.timeMs < lagMs) return;
    this.#begin(null, false);
    this.view.clock.writeTime();
    this.host.wake();
  }

  /** LevelDB holds all entries up to `index`: resident keys that were changed by them are clean. */
  applied(index: LogIndex): void {
    this.scans.applied(index);
    this.past.applied(index);
    // Changes of an open evaluation may still be undone.
    if (this.#open === null) this.view.applied(index);
    this.#tidy(index);
  }

  /** Evicts keys if memory is over its limit. */
  #tidy(appliedIndex: LogIndex): void {
    const { budget, keyspaceStats } = this.host;
    if (budget.isExceeded) {
      keyspaceStats.residentEvictions += this.view.residents.evict(appliedIndex, EVICTION_STEPS_PER_TICK);
    }
    this.expiries.compact(this.residentKeys);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Splits (replica/splitting.ts)

  /** Counts the keys that are created and deleted in the slots from `at` on; null if an evaluation is open. */
  countLeaving(at: Slot): LeavingKeys | null {
    this.closeBatch();
    if (this.#open !== null) return null;
    const leaving = new LeavingKeys(this.host.lastIndex, (key) => this.host.slotOf(key) >= at);
    this.view.namespaces.leaving = leaving;
    return leaving;
  }

  /** While new transactions are not admitted, the prepared ones soon drain. */
  admitTransactions(isAdmitted: boolean): void {
    this.view.participants.isClosed = !isAdmitted;
    if (!isAdmitted) return;
    this.waits.released(ALL_PARTICIPANTS);
    this.waits.wake();
  }

  /** Writes the split as the last entry of this term, unless a transaction is prepared. */
  split(split: () => Split | null): boolean {
    if (this.locks.preparedCount > 0) return false;
    this.interrupt();
    this.closeBatch();
    const wanted = this.locks.preparedCount === 0 ? split() : null;
    if (wanted === null) return false;
    this.beginInBackground();
    this.batch.split(encodeSplit(wanted));
    this.view.clock.writeTime();
    this.closeBatch();
    return true;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Due work

  /**
   * Ends waits, deletes expired keys, refuses requests past their deadline, and frees memory. Returns when it must
   * run next (monotonic ms), Infinity if nothing is scheduled.
   */
  runDue(): number {
    this.time.beginDue();
    if (this.#open === null) {
      this.waits.endDue();
      if (this.#isOver) return Number.POSITIVE_INFINITY;
    }
    // `endDue` may have begun an open evaluation.
    if (this.#open === null && this.expiries.nextMs <= this.host.time.now()) this.expiries.deleteDue();
    this.#endLeases();
    this.#tidy(this.host.appliedIndex);
    const monotonicMs = this.host.clock.monotonicMs();
    this.#order.runDue(monotonicMs);
    this.answers.runDue(monotonicMs);
    this.#longWrites.runDue(monotonicMs);
    this.sweeper.tick(monotonicMs, (error) => {
      this.storeFailed(error);
    });
    this.#wakeForRest(monotonicMs);
    return this.time.endDue();
  }

  /**
   * Releases the unprepared participants of transactions whose coordinator is lost. Returns true if other unprepared
   * participants are left.
   */
  dropParticipants(isLost: (participant: Participant) => boolean): boolean {
    this.view.participants.drop(isLost);
    this.waits.wake();
    return this.locks.participantCount > this.locks.preparedCount;
  }

  #endLeases(): void {
    if (this.locks.participantCount === this.locks.preparedCount) return;
    const nowMs = this.host.time.now();
    this.dropParticipants((participant) => participant.untilMs <= nowMs);
    for (const participant of this.locks.participants)
      if (!participant.isPrepared) this.time.wakeAtTime(participant.untilMs);
  }

  /**
   * Asks to be woken when the earliest of the remaining work falls due. Work that began during this run has scheduled
   * its own wake-up.
   */
  #wakeForRest(monotonicMs: number): void {
    const time = this.time;
    // The end of an open evaluation asks for the next run.
    if (this.#open === null) time.wakeAtTime(Math.min(this.waits.parked.nextDeadlineMs(), this.expiries.nextMs));
    if (this.host.budget.isExceeded) time.wakeAt(monotonicMs);
    time.wakeAt(this.sweeper.nextMs);
    this.#order.wakeForRest();
    this.answers.wakeForRest();
  }

  // -------------------------------------------------------------------------------------------------------------

  /** Ends the leader state. Returns all unanswered requests, which are repeated at the next leader. */
  end(): readonly Job[] {
    this.#isOver = true;
    const open = this.#open;
    open?.steps.return(null);
    // A woken request whose data must be loaded also keeps its position in a queue.
    const jobs = new Set([
      ...(open === null ? [] : [open.job]),
      ...this.#postponed,
      ...this.answers.clear(),
      ...this.#diskReads.clear(),
      ...this.waits.clear(),
      ...this.#order.clear(),
    ]);
    this.#backgroundTasks.clear();
    this.staged.clear();
    this.scans.clear();
    this.past.clear();
    this.expiries.clear();
    this.view.residents.close();
    return [...jobs].filter((job) => !job.isCancelled);
  }
}

function tellsTime({ command, argv }: JobCall): boolean {
  return argv.length >= command.tellsTimeFrom;
}
