/**
 * Takes each request through its states (evaluate/job-state.ts). A request is evaluated, and is then answered or waits
 * (wait-table.ts) until it is evaluated again, from the start.
 *
 * Hot path (bench: compat/bench, GET and SET): submit → evaluate → batch or answer, without a promise or a closure.
 *
 * Invariants:
 * - Requests whose wait has ended are evaluated before any new one, so that none overtakes a waiter.
 * - Completing a job may submit others, or end the leader state. So it is the last thing that is done for a job.
 */
import { AssertionFailure, assert } from '../../base/assert.ts';
import type { NodeId } from '../../base/ids.ts';
import type { Call } from '../../commands/framework/call.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import { type Steps, Unfinished } from '../../commands/framework/steps.ts';
import { NotResident, type ScriptKind } from '../../commands/framework/view.ts';
import { killSpec } from '../../commands/scripts/kill-spec.ts';
import { INTERNAL_ERROR, PIPELINE_STOPPED, UNBLOCKED, WRONG_PARTITION, WRONG_TYPE } from '../../resp/errors.ts';
import { ErrorReply, NULL_ARRAY, type Reply, ReplyError } from '../../resp/reply.ts';
import { ReplicaDamaged } from '../damage.ts';
import { type Need, RequestAborted, Suspend, WrongPartition } from '../evaluate/evaluation-interrupts.ts';
import type { DirectCall, Job, Unblocking } from '../evaluate/job.ts';
import { findSpec } from '../evaluate/steps/reservations.ts';
import { commitSpec, prepareSpec } from '../evaluate/steps/participant.ts';
import { lockSpec, readSpec } from '../evaluate/steps/participant-reads.ts';
import type { DetachedEvaluations } from './detached-evaluations.ts';
import type { DiskReads } from './disk-reads.ts';
import type { Evaluator, OpenEvaluation } from './evaluator.ts';
import type { Expiries } from './expiry/expiries.ts';
import type { KeyWaits } from './waiting/key-waits.ts';
import type { LeaderHost } from './leader-host.ts';
import type { LeaderTime } from './leader-time.ts';
import type { WriteQueue } from './flow/write-queue.ts';
import type { PendingAnswers } from './pending-answers.ts';
import type { Renewals } from './locks/renewals.ts';
import type { Scheduler } from './scheduler.ts';
import { TOO_MANY_WAITING, type WaitTable } from './waiting/wait-table.ts';
import { OrderedWrites } from './flow/ordered-writes.ts';

const SCRIPT_LEFT = new ErrorReply(
  'TRYAGAIN the node gave up the leadership of its partition while the script ran longer than lua-time-limit; nothing was applied',
);

interface RunnerParts {
  readonly evaluator: Evaluator;
  readonly scheduler: Scheduler;
  readonly waitTable: WaitTable;
  readonly waits: KeyWaits;
  readonly diskReads: DiskReads;
  readonly answers: PendingAnswers;
  readonly expiries: Expiries;
  readonly renewals: Renewals;
  readonly time: LeaderTime;
  readonly detached: DetachedEvaluations;
  readonly writes: WriteQueue;
}

export class RequestRunner {
  readonly #host: LeaderHost;
  readonly #parts: RunnerParts;
  /** Jobs that are known to renew a lock. It saves examining them again after each slice of a slow script. */
  readonly #sparedRenewals = new WeakSet<Job>();
  readonly #ordered: OrderedWrites;
  #isRunningReady = false;

  constructor(host: LeaderHost, parts: RunnerParts) {
    this.#host = host;
    this.#parts = parts;
    this.#ordered = new OrderedWrites(host, parts.waitTable);
  }

  // -------------------------------------------------------------------------------------------------------------
  // New requests

  submit(job: Job): void {
    const { evaluator } = this.#parts;
    assert(!evaluator.isOver, 'a leader state that has ended takes no requests');
    assert(job.state === 'outside', 'a job is submitted only while no leader has it');
    if (evaluator.isOpen && this.#answerMeanwhile(job)) return;
    this.runReady();
    if (this.#isOver()) job.owner.retry(job);
    else this.#admit(job);
    // The sender's confirmation of our leadership counts only on arrival. A later evaluation needs a ReadIndex round.
    job.supporter = 0;
    this.runReady();
  }

  #admit(job: Job): void {
    job.enter('running');
    // A wait, such as for a long script, may outlast the time for which the log keeps answers.
    if ((job.isRetry && this.answerRecorded(job)) || this.#ordered.hold(job)) return;
    if (this.#isBusy()) this.#parts.waitTable.defer(job, this.#isUrgent(job));
    else this.#start(job);
  }

  /**
   * Answers a read at once, if it need not keep order with others. Returns undefined if that is not possible: nothing
   * has happened then, and the caller submits the call as a job, which can wait. `supporter`: as in Job.
   */
  answerAtOnce(call: Call, supporter: NodeId): Reply | undefined {
    const { evaluator, answers, scheduler } = this.#parts;
    if (this.#isBusy() || !answers.isConfirmed(supporter)) return undefined;
    const startedMs = this.#host.clock.monotonicMs();
    evaluator.beginRead(call);
    const reply = evaluator.tryRead(call);
    scheduler.spend(this.#host.clock.monotonicMs() - startedMs);
    return reply;
  }

  /** Like `answerAtOnce`, for a read from a local client that has no other request in flight. */
  readAtOnce(call: DirectCall): Reply | undefined {
    const { evaluator, answers } = this.#parts;
    const { view } = evaluator;
    if (this.#isBusy() || view.participants.locks.exclusiveHolder !== null || !answers.isConfirmed(0)) return undefined;
    evaluator.beginRead(call);
    view.protocol = call.protocol;
    view.isNoTouch = call.isNoTouch;
    view.hasPriority = true;
    return evaluator.tryRead(call);
  }

  /** True if new requests must wait for a later slice. */
  #isBusy(): boolean {
    return this.#parts.evaluator.isOpen || this.#parts.scheduler.isUsedUp;
  }

  #isUrgent(job: Job): boolean {
    return !this.#parts.waitTable.hasEarlier(job) && this.#parts.renewals.isUrgent(job);
  }

  #isOver(): boolean {
    return this.#parts.evaluator.isOver;
  }

  /** Starts a job that this leader has not evaluated yet. */
  #start(job: Job): void {
    const { waitTable, waits, scheduler } = this.#parts;
    // The job of a local request is submitted again for each attempt.
    job.mayBeRepeated = false;
    if (waitTable.hasEarlier(job)) {
      this.#parts.evaluator.view.stored.cold.readAhead(job);
      if (waits.isFull) waitTable.refuse(job, job.refusal(TOO_MANY_WAITING));
      else waitTable.putBehind(job);
      this.#parts.renewals.waitsBehind(job);
      return;
    }
    waitTable.unloggedReplies.beforeStart(job);
    if (waitTable.stoppedPipelines.has(job)) {
      waitTable.refuse(job, PIPELINE_STOPPED);
      return;
    }
    // A transaction may have committed an earlier attempt since the job arrived.
    if (job.isRetry && this.answerRecorded(job)) return;
    if (job.call !== null && job.call.argv.length < job.call.command.mayRunLongFrom) {
      this.#evaluate(job);
      return;
    }
    const startedMs = this.#host.clock.monotonicMs();
    this.#evaluate(job);
    scheduler.spend(this.#host.clock.monotonicMs() - startedMs);
  }

  /** Answers a repeated request from the log. False if the log has no answer: the request must be evaluated. */
  answerRecorded(job: Job): boolean {
    const { evaluator, answers, waitTable } = this.#parts;
    let recorded: Reply | undefined;
    try {
      evaluator.closeBatch();
      recorded = answers.recorded(job);
    } catch (thrown) {
      this.#interrupted(job, thrown);
      return true;
    }
    if (recorded !== undefined) waitTable.answer(job, recorded);
    return recorded !== undefined;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Requests that have waited

  /** Evaluates the requests whose wait has ended, including those that these evaluations wake. */
  runReady(): void {
    const { evaluator, scheduler, waits } = this.#parts;
    if ((!scheduler.hasReady && !waits.hasWoken) || this.#isRunningReady) return;
    this.#isRunningReady = true;
    while (!evaluator.isOpen && !evaluator.isOver && this.#host.isActive) {
      if (waits.lockOrder.hasDue) {
        waits.lockOrder.copyNext();
        continue;
      }
      const job = waits.takeWoken() ?? scheduler.takeReady();
      if (job === undefined) break;
      this.#takeUp(job);
    }
    this.#isRunningReady = false;
  }

  /**
   * Continues the open evaluation, or else starts deferred requests while the new slice lasts. It never does both,
   * because a series of long evaluations would then leave no instant for background work.
   */
  nextSlice(): void {
    const { evaluator, scheduler } = this.#parts;
    this.#ordered.release(this.#schedule);
    const { open } = evaluator;
    if (open !== null) this.#continue(open);
    this.runReady();
    if (open === null && !evaluator.isOpen) scheduler.nextSlice(this.#startDeferred);
  }

  readonly #schedule = (job: Job): void => this.#parts.waitTable.schedule(job, this.#isUrgent(job));

  readonly #startDeferred = (job: Job): boolean => {
    this.#takeUp(job);
    this.runReady();
    return !this.#parts.evaluator.isOpen;
  };

  #takeUp(job: Job): void {
    const { waitTable, scheduler, renewals } = this.#parts;
    if (job.isCancelled) return waitTable.cancel(job);
    const { state } = job;
    job.enter('running');
    // A pipeline that has waited for its first request must not run in one piece.
    if (state === 'released' && scheduler.isOutOfTime) waitTable.defer(job, renewals.isUrgent(job));
    else if (state !== 'deferred' && state !== 'released') this.#evaluate(job);
    else if (!waitTable.dropIfLate(job)) this.#start(job);
  }

  /**
   * Implements CLIENT UNBLOCK. Returns false if the job is not waiting for a key. It is safe to tell the client that
   * nothing was applied: had an earlier leader applied the job, this one would have answered it from the log.
   */
  unblock(job: Job, how: Unblocking): boolean {
    const { waits, waitTable } = this.#parts;
    if (!waits.parked.isParked(job) || job.state === 'paused') return false;
    if (how === 'error') waitTable.refuse(job, UNBLOCKED);
    else job.isUnblocked = true;
    if (job.state === 'blocked') waitTable.resume(job);
    this.runReady();
    return true;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Evaluation

  #evaluate(job: Job): void {
    const { evaluator, detached, writes } = this.#parts;
    const isReady = detached.hasResult(job);
    if (job.mayWrite && !isReady && !(detached.barrier.admits(job) && writes.admits(job))) return;
    const { participants } = evaluator.view;
    evaluator.beginJob(job);
    let answer: Reply;
    try {
      if (participants.locks.exclusiveHolder !== null && !job.isStep) participants.passExclusiveHolder();
      answer = evaluator.answerOf(job, (isReady ? detached.commit(job) : undefined) ?? evaluator.run(job));
    } catch (thrown) {
      if (thrown instanceof Unfinished) this.#pause(job, thrown.steps);
      else this.#undo(job, thrown);
      return;
    }
    this.#conclude(job, answer);
  }

  #conclude(job: Job, answer: Reply): void {
    const { evaluator, expiries, waitTable } = this.#parts;
    const { view } = evaluator;
    evaluator.countLookups();
    if (view.live.expired.length !== 0) expiries.deleteAgain();
    job.observedIndex = view.reads.observedIndex;
    if (view.hasChanged) {
      waitTable.unloggedReplies.logBefore(job, this.#parts.answers);
      evaluator.keepChanges(job, answer);
      waitTable.remove(job);
    } else if (view.isUnconfirmed) {
      waitTable.remove(job);
      job.complete(answer, 0);
    } else {
      if ((answer === null || answer === 0) && job.mayWrite) this.#changedNothing(job);
      waitTable.answer(job, answer);
    }
  }

  #changedNothing({ call, node }: Job): void {
    if (call === null) return;
    const { view, lockObserver } = this.#parts.evaluator;
    lockObserver.sawNoChange(call);
    this.#host.redlockDetector?.sawNoChange(call, node, view.residents, view.namespaceOf(call.database));
  }

  #undo(job: Job, thrown: unknown): void {
    const { view } = this.#parts.evaluator;
    view.undoAll();
    job.observedIndex = view.reads.observedIndex;
    this.#interrupted(job, thrown);
  }

  #interrupted(job: Job, thrown: unknown): void {
    const { evaluator, expiries, waitTable } = this.#parts;
    if (thrown instanceof Suspend) {
      this.#await(job, thrown.need);
    } else if (thrown instanceof ReplyError || thrown instanceof RequestAborted) {
      evaluator.countLookups();
      job.observedIndex = Math.max(job.observedIndex, expiries.deleteSeen());
      // A blocked command such as BLPOP keeps waiting if its key gets a value of another type. Its last evaluation, at
      // the timeout, then fails with WRONGTYPE, but the client must get the usual nil reply of a timeout.
      const isLate = thrown.reply === WRONG_TYPE && hasWaitedOut(job, evaluator.view.nowMs);
      waitTable.answer(job, isLate ? NULL_ARRAY : thrown.reply);
    } else if (thrown instanceof WrongPartition) {
      waitTable.refuse(job, WRONG_PARTITION);
    } else if (thrown instanceof ReplicaDamaged) {
      // This leader state is about to end; the next leader gets the request.
      waitTable.defer(job);
    } else if (thrown instanceof AssertionFailure || thrown instanceof NotResident) {
      throw thrown;
    } else {
      // A command that throws an unexpected error has changed nothing. Only this request fails, and the log has the
      // cause.
      this.#host.log.error('evaluation failed', {
        group: this.#host.group,
        command: job.call?.command.name ?? 'EXEC',
        error: thrown,
      });
      waitTable.refuse(job, INTERNAL_ERROR);
    }
  }

  #await(job: Job, need: Need): void {
    const { evaluator, waits, diskReads, waitTable } = this.#parts;
    if (need.kind === 'change') {
      job.waits++;
      diskReads.unpin(job);
      job.remembered = evaluator.view.remembered;
      waits.awaitChange(job, need);
    } else if (need.kind === 'release') waits.awaitRelease(job, need);
    else if (need.kind === 'eviction') {
      waitTable.awaitEviction(job);
      this.#host.dataLimit?.addWaiting(waitTable);
    } else diskReads.load(job, need);
    this.#parts.renewals.awaits(job, need);
    if (job.isCancelled) waitTable.cancel(job);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Evaluations that span ticks

  /** The evaluation has used up its time and must continue in the next tick. */
  #pause(job: Job, steps: Steps): void {
    const { evaluator, waitTable, detached } = this.#parts;
    const isDetached = detached.mayTake(job);
    if (!isDetached && evaluator.view.changes.isAlone) {
      waitTable.pause(job);
      evaluator.open = { job, steps };
      this.#continueLater();
      return;
    }
    steps.return(null);
    evaluator.view.undoAll();
    if (isDetached) {
      detached.take(job);
      return;
    }
    // The batch cannot be proposed while an evaluation is paused, and it holds the changes of other requests. So it is
    // closed, and the evaluation restarts in a new one. The job enters the wait table first, so that any lease that it
    // renews is judged by the time of its arrival (renewals.ts).
    waitTable.pause(job);
    job.enter('running');
    evaluator.closeBatch();
    this.#evaluate(job);
  }

  #continue({ job, steps }: OpenEvaluation): void {
    const { evaluator } = this.#parts;
    const { view } = evaluator;
    if (job.isCancelled) {
      this.interrupt();
      return;
    }
    let answer: Reply;
    try {
      answer = evaluator.answerOf(job, evaluator.runSlice({ job, steps }));
    } catch (thrown) {
      if (thrown instanceof Unfinished) {
        if (view.script?.isSlow === true) this.#refuseQueued(view.script.busyReply);
        this.#continueLater();
        return;
      }
      this.#close(job);
      job.enter('running');
      this.#undo(job, thrown);
      return;
    }
    this.#close(job);
    job.enter('running');
    this.#conclude(job, answer);
  }

  /** The evaluation makes progress, so its deadline and those of waiting requests are suspended meanwhile. */
  #continueLater(): void {
    this.#host.noteProgress();
    this.#host.wake();
  }

  /** True if the request was answered without waiting for the end of the open evaluation. */
  #answerMeanwhile(job: Job): boolean {
    const { script } = this.#parts.evaluator.view;
    if (script === null) return false;
    if (job.call?.command === killSpec) job.owner.complete(job, script.kill(killedKind(job.call)), 0);
    else if (script.isSlow && this.#getsBusy(job)) {
      this.#parts.waitTable.keepReply(job, script.busyReply);
      job.owner.complete(job, script.busyReply, 0);
    } else return false;
    return true;
  }

  /** Refuses the requests that wait only for their first evaluation, except those that must not be refused. */
  #refuseQueued(error: ErrorReply): void {
    const { waitTable } = this.#parts;
    for (const job of waitTable.jobs()) {
      if ((job.state === 'deferred' || job.state === 'released') && this.#getsBusy(job)) waitTable.refuse(job, error);
    }
  }

  /** A renewal waits for the end of a slow script, because its lock would otherwise be lost. */
  #getsBusy(job: Job): boolean {
    if (!mayRefuse(job) || this.#sparedRenewals.has(job)) return false;
    if (!this.#parts.renewals.isRenewal(job)) return true;
    this.#sparedRenewals.add(job);
    return false;
  }

  /** The open evaluation has ended: other requests continue. */
  #close(job: Job): void {
    const { evaluator, waitTable, time } = this.#parts;
    evaluator.open = null;
    waitTable.extendDeadline(job);
    evaluator.view.applied(this.#host.appliedIndex);
    time.wakeAt(0);
    this.#host.wake();
  }

  /** Undoes the open evaluation, if there is one. Its request starts again, at the next leader or here. */
  interrupt(): void {
    const { evaluator, waitTable } = this.#parts;
    if (evaluator.open === null) return;
    const { job, steps } = evaluator.open;
    const isSlow = evaluator.view.script?.isSlow === true;
    steps.return(null);
    evaluator.view.undoAll();
    this.#close(job);
    // An administrator who shuts the node down to stop a script does not want the next leader to run it.
    if (isSlow && mayRefuse(job) && !job.isCancelled) waitTable.refuse(job, SCRIPT_LEFT);
    else waitTable.resume(job);
  }
}

/** True if the job has waited for a key until its timeout, or until CLIENT UNBLOCK. */
function hasWaitedOut({ call, waits, isUnblocked, firstRunMs }: Job, nowMs: number): boolean {
  const waitMs = waits === 0 ? undefined : call?.command.waitMsOf?.(call.argv);
  return waitMs !== undefined && (isUnblocked || nowMs >= firstRunMs + waitMs);
}

/** Nodes without support for functions send no second argument. */
function killedKind({ argv }: Call): ScriptKind {
  return argv[1]?.toString('latin1') === 'FUNCTION' ? 'FUNCTION' : 'SCRIPT';
}

/** The steps that a transaction takes before its decision. If one is refused, its client gets that error. */
const UNDECIDED_STEPS: ReadonlySet<DataCommand | undefined> = new Set([
  lockSpec,
  readSpec,
  findSpec,
  prepareSpec,
  commitSpec,
]);

/** True if a client's request can still fail without any effect. Other jobs wait for the end of a slow script. */
function mayRefuse(job: Job): boolean {
  return !job.isRetry && (job.origin !== 'node' || UNDECIDED_STEPS.has(job.call?.command));
}
