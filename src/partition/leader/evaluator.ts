/**
 * Runs evaluations on the leader's view, one at a time, and keeps their changes in the open batch.
 *
 * An evaluation that blocks the event loop for too long is *open*: it continues in the next tick
 * (commands/framework/steps.ts), and nothing else uses the view or the batch meanwhile. Its changes are alone in their
 * batch, so they become one log entry. If it is abandoned, its changes are undone, and no other request has seen them.
 *
 * Hot path (bench: compat/bench, GET and SET).
 *
 * Invariant: while the batch is open, its index is the next one of the log, because nothing else is proposed before the
 * batch is closed.
 */
import { AssertionFailure, assert, mustExist } from '../../base/assert.ts';
import type { LogIndex } from '../../base/ids.ts';
import { Args } from '../../commands/framework/args.ts';
import type { Call } from '../../commands/framework/call.ts';
import { mustAdmit } from '../../commands/framework/capacity.ts';
import { KEY_EVENTS } from '../../commands/framework/key-events.ts';
import { type Steps, takeSteps, Unfinished } from '../../commands/framework/steps.ts';
import type { Condition } from '../../commands/framework/view.ts';
import { DATA_TOO_LARGE } from '../../resp/data-size-errors.ts';
import { encodeReply } from '../../resp/encode.ts';
import { bulkBytes, type Reply } from '../../resp/reply.ts';
import { ONCE_NAMESPACE } from '../../values/value.ts';
import type { Batch } from '../evaluate/batch.ts';
import { ReplicaDamaged } from '../damage.ts';
import { RequestAborted, Suspend, WrongPartition } from '../evaluate/evaluation-interrupts.ts';
import type { EvaluationView } from '../evaluate/evaluation-view.ts';
import type { ExpiredKey } from '../evaluate/live-keys.ts';
import type { ReadResults } from '../evaluate/read-results.ts';
import type { EventDemand } from '../evaluate/event-demand.ts';
import { type Job, tellsTime } from '../evaluate/job.ts';
import { runTransaction } from '../evaluate/multi-exec.ts';
import { callSpec } from '../evaluate/steps/transaction-calls.ts';
import { ANSWER_BYTES_PER_MS, BATCH_BYTES_MAX, LONG_ANSWER_BYTES } from '../limits.ts';
import { withPublications } from '../records/publications.ts';
import type { KeyName } from '../records/transaction-parts.ts';
import { authorOf, ChangeAuthors } from './change-authors.ts';
import type { JobScans } from './job-scans.ts';
import type { KeyWaits } from './waiting/key-waits.ts';
import type { LeaderHost } from './leader-host.ts';
import type { LeaderTime } from './leader-time.ts';
import { LockObserver } from './locks/lock-observer.ts';
import type { PendingAnswers } from './pending-answers.ts';
import type { RangeReads } from './range-reads.ts';
import type { Scheduler } from './scheduler.ts';

/** An evaluation that spans ticks of the event loop. */
export interface OpenEvaluation {
  readonly job: Job;
  readonly steps: Steps;
}

interface EvaluatorParts {
  readonly view: EvaluationView;
  readonly batch: Batch;
  readonly time: LeaderTime;
  readonly scheduler: Scheduler;
  readonly answers: PendingAnswers;
  readonly waits: KeyWaits;
  readonly scans: JobScans;
  readonly ranges: Pick<RangeReads, 'hasPins'>;
  readonly results: ReadResults;
}

export class Evaluator {
  readonly view: EvaluationView;
  readonly batch: Batch;
  readonly authors = new ChangeAuthors();
  readonly lockObserver: LockObserver;
  /** Null if no evaluation is open. Only request-runner.ts sets it. */
  open: OpenEvaluation | null = null;
  /** True when leadership has ended. Asynchronous work must check it before it uses the view. */
  isOver = false;
  /** May add changes to each batch before it is proposed (relocations.ts). */
  beforeClose: ((batch: Batch) => void) | null = null;
  /** The present evaluation is a client's read that began while expiry was paused: it must delete no key. */
  sparesExpired = false;
  readonly #host: LeaderHost;
  readonly #parts: EvaluatorParts;
  readonly #args = new Args();
  /** The size of the batch when the present job began. */
  #bytesBefore = 0;

  constructor(host: LeaderHost, parts: EvaluatorParts) {
    this.#host = host;
    this.#parts = parts;
    this.view = parts.view;
    this.batch = parts.batch;
    this.lockObserver = new LockObserver(host, parts.view);
  }

  /** Reading stored data has failed. A key in the wrong partition is not damage: the partition was split meanwhile. */
  readonly readFailed = (error: unknown): void => {
    if (!this.isOver && !(error instanceof WrongPartition)) this.#host.reader.fail(error);
  };

  /** The entry that holds the last change, or will hold it. */
  get lastChangeIndex(): LogIndex {
    return this.batch.isEmpty ? this.#host.lastIndex : this.batch.index;
  }

  get isOpen(): boolean {
    return this.open !== null;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Beginning

  /** Begins an evaluation that belongs to no request. It ends with `keepChanges` if it has changed anything. */
  beginInBackground(): void {
    this.#begin(null, false);
    this.view.reads.related.begin(false);
  }

  /** Begins the evaluation of a read that has no job. */
  beginRead(call: Call): void {
    this.#begin(null, tellsTime(call));
    this.view.reads.related.beginCall(call);
  }

  beginJob(job: Job): void {
    this.#begin(job, job.call === null || tellsTime(job.call));
    const { view } = this;
    this.#bytesBefore = this.batch.sizeBytes;
    view.reads.related.beginJob(job);
    view.mayPause = true;
    view.mayWait = job.call !== null && !job.isUnblocked;
    view.isUnblocked = job.isUnblocked;
    view.isNoTouch = job.isNoTouch;
    view.client = job.client;
    if (job.firstRunMs === 0) job.firstRunMs = view.nowMs - Math.floor(job.waitedMs);
    view.firstRunMs = job.firstRunMs;
    view.waits = job.waits;
    view.remembered = job.remembered;
  }

  #begin(job: Job | null, tellsTime: boolean): void {
    assert(this.open === null, 'an evaluation that spans ticks has exclusive use of the view');
    const { view, batch, time, waits, results, ranges } = this.#parts;
    const { eventDemand } = this.#host;
    if (batch.isEmpty) batch.index = this.#host.lastIndex + 1;
    // A pin may be read between two changes of a collection, which would otherwise share one record.
    if (ranges.hasPins) view.changes.unsaved.saveAll();
    waits.begin(job);
    results.begin(job);
    view.begin(tellsTime ? time.renewed() : time.now(), job?.protocol ?? 2);
    view.events.classes = eventDemand.classes === 0 ? 0 : eventsOf(job, eventDemand);
    this.sparesExpired = job !== null && this.#host.isExpiryPaused === true && job.origin !== 'node' && !job.mayWrite;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Running

  /** Runs the commands of the job, and throws whatever they throw. */
  run(job: Job): Reply {
    const { cold } = this.view.stored;
    cold.request = job;
    try {
      if (job.call !== null) return this.#runCall(job.call);
      return runTransaction(this.view, this.#args, mustExist(job.transaction, 'a job holds a call or a transaction'));
    } finally {
      cold.request = null;
    }
  }

  /** Runs the next slice of an open evaluation, and throws whatever it throws. */
  runSlice({ job, steps }: OpenEvaluation): Reply {
    const { view } = this;
    view.beginSlice();
    // A long script would lose more by starting again than by waiting for the disk.
    if (view.script !== null) view.stored.cold.endRounds(job);
    view.stored.cold.request = job;
    try {
      return takeSteps(view, steps);
    } finally {
      view.stored.cold.request = null;
    }
  }

  /**
   * Checks the condition of waiting requests: see Condition.metAtMs. It counts as met if the check fails or needs a
   * disk read, since the evaluation of a request knows how to continue then.
   */
  check(condition: Condition, name: KeyName): number {
    const { view } = this;
    try {
      if (condition.tidy !== undefined) this.#tidy(condition, name);
      this.beginInBackground();
      view.isNoTouch = true;
      return condition.metAtMs(view, name);
    } catch (thrown) {
      if (thrown instanceof AssertionFailure) throw thrown;
      return 0;
    } finally {
      view.undoAll();
    }
  }

  #tidy(condition: Condition, name: KeyName): void {
    this.changeInBackground((view) => {
      view.isNoTouch = true;
      condition.tidy?.(view, name);
    });
  }

  /**
   * Makes a short change that belongs to no request. False, and nothing changes, if it would have to wait: for the disk,
   * a transaction or the log.
   */
  changeInBackground(change: (view: EvaluationView) => void): boolean {
    const { view } = this;
    if (!this.#host.pressure.takesUpkeep || view.participants.locks.exclusiveHolder !== null) return false;
    this.beginInBackground();
    try {
      change(view);
    } catch (thrown) {
      view.undoAll();
      if (thrown instanceof Suspend || thrown instanceof ReplicaDamaged) return false;
      throw thrown;
    }
    if (view.hasChanged) this.keepChanges();
    return true;
  }

  /** Runs a read. Undoes it and returns undefined if the answer cannot leave now. */
  tryRead(call: Call): Reply | undefined {
    const { view } = this;
    view.stored.cold.request = call;
    try {
      const reply = this.#runCall(call);
      if (!view.hasChanged && view.outbox.count === 0 && view.reads.observedIndex <= this.#host.commitIndex) {
        this.#countAnswer(reply);
        this.countLookups();
        return reply;
      }
    } catch (thrown) {
      if (thrown instanceof AssertionFailure) throw thrown;
      if (thrown instanceof Unfinished) thrown.steps.return(null);
    } finally {
      view.stored.cold.request = null;
    }
    view.undoAll();
    return undefined;
  }

  #runCall(call: Call): Reply {
    mustAdmit(this.view, call);
    this.#args.reset(call.argv, this.view.namespaceOf(call.database));
    this.view.countsLookups = call.command.countsLookups;
    return this.view.run(call.command, this.#args);
  }

  /** The reply together with the messages that it carries. Throws RequestAborted if it or the changes are too large. */
  answerOf(job: Job, reply: Reply): Reply {
    const { outbox } = this.view;
    if (this.sparesExpired) this.spareExpired(this.view.live.expired);
    // The receiver of an internal request's answer does not look for messages.
    const isCarrying = outbox.count !== 0 && job.origin !== 'node';
    const answer = isCarrying ? withPublications(outbox.takeAll(), encodeReply(reply, job.protocol)) : reply;
    this.#countAnswer(answer);
    this.#mustFit(job);
    return answer;
  }

  /**
   * Undoes the deletions of a read that has found expired keys. The answer waits for an entry with the present time
   * instead, so that these keys have expired at every later leader too, unless an applied entry ensures that already.
   *
   * False, and nothing is undone, if it has found expired fields. Only their deletion changes the version of the hash, by
   * which a transaction that has seen them learns that they are gone.
   */
  spareExpired(expired: readonly ExpiredKey[]): boolean {
    if (expired.length === 0 || expired.some(({ expiresAtMs }) => expiresAtMs === undefined)) return false;
    const { view } = this;
    const { timeMs } = this.#host.appliedState;
    view.undoAll();
    view.live.forgetExpired();
    view.outbox.discardEvents('expired');
    if (expired.some(({ expiresAtMs = 0 }) => expiresAtMs > timeMs)) {
      view.clock.promiseTime();
      view.reads.observe(this.batch.index);
      this.#host.wake();
    }
    return true;
  }

  /** The reply is logged together with the changes, or may have to reach another node as one message. */
  #countAnswer(reply: Reply): void {
    const bytes = bulkBytes(reply);
    this.batch.mustTakeAnswer(bytes);
    if (bytes > LONG_ANSWER_BYTES) this.#parts.scheduler.spend(bytes / ANSWER_BYTES_PER_MS);
  }

  /** A short request may make long changes. Steps of transactions are checked before they are decided. */
  #mustFit(job: Job): void {
    if (!job.mayWrite || !this.view.hasChanged) return;
    const refusal = this.#host.disks?.refusalOfSize(this.batch.sizeBytes + this.view.changes.unsaved.bytesMax) ?? null;
    if (refusal !== null && !job.isStep) throw new RequestAborted(refusal);
    // A write that is larger than `max-data-size` would cause all other keys to be evicted, and then its own key.
    const limitBytes = this.view.dataLimit?.limitBytes ?? 0;
    if (limitBytes !== 0 && !job.isStep && (this.view.changes.size?.growthBytes ?? 0) > limitBytes)
      throw new RequestAborted(DATA_TOO_LARGE);
  }

  countLookups(): void {
    const { keyspaceStats } = this.#host;
    keyspaceStats.hits += this.view.hits;
    keyspaceStats.misses += this.view.misses;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Keeping changes

  /**
   * The evaluation is valid: its changes stay in the batch, and requests that wait for the changed keys will be woken.
   * If it has a `job`, that is answered with `reply` when the batch has committed.
   */
  keepChanges(job: Job | null = null, reply: Reply = null): void {
    const { view, batch, answers, waits } = this.#parts;
    // The events of a client's request have already been moved into its answer.
    if (view.outbox.count !== 0) batch.announce(view.outbox.takeAll());
    const leaseEvents = this.lockObserver.countChanges();
    if (leaseEvents.length !== 0) batch.announce(leaseEvents);
    if (job !== null) {
      answers.addWrite(job, reply);
      // A long string was staged before the evaluation.
      this.#host.pressure.chargeWrite(Math.max(job.argumentBytes, batch.sizeBytes - this.#bytesBefore));
    }
    if (this.#host.isReported) this.#noteAuthor(job);
    batch.timeMs = view.clock.nowMs;
    if (view.live.expired.length !== 0) {
      this.#host.keyspaceStats.expiredKeys += distinctKeys(view.live.expired);
      this.#host.keyspaceStats.expiredFields += distinctFields(view.live.expired);
    }
    for (const resident of view.changes.touched) waits.touched(resident);
    if (view.changes.hasSwapped) waits.databasesSwapped();
    if (view.changes.flushedBits !== 0) waits.databasesFlushed(view.changes.flushedBits);
    view.commit();
    this.#host.wake();
    if (batch.sizeBytes + view.changes.unsaved.bytesMax > BATCH_BYTES_MAX) this.closeBatch();
  }

  #noteAuthor(job: Job | null): void {
    const { changes } = this.view;
    const { expired } = this.view.live;
    // No client is the author of an expiry.
    const author = job === null || expired.length !== 0 ? 0 : authorOf(job);
    this.authors.note(this.batch.index, changes.undoLog.keys(), author);
  }

  /** Proposes the collected changes. Called at the end of a tick, or earlier if there are many. */
  closeBatch(): void {
    if (this.open !== null) return;
    const { time, answers, scans } = this.#parts;
    time.pass();
    this.view.changes.unsaved.saveAll();
    this.view.changes.unsaved.saveCounts();
    if (this.batch.isEmpty) return;
    this.beforeClose?.(this.batch);
    const { index } = this.batch;
    scans.batchClosed(index, answers.closeBatch());
  }
}

/**
 * The classes of events that an evaluation emits. The changes of an internal request have had their events already, so
 * it emits only expiries, unless it evaluates commands of a transaction.
 */
function eventsOf(job: Job | null, { classes }: EventDemand): number {
  return job?.origin === 'node' && job.call?.command !== callSpec ? classes & KEY_EVENTS.expired : classes;
}

/** The number of keys that are gone. A key is listed once for each time that it was found expired. */
function distinctKeys(expired: readonly ExpiredKey[]): number {
  if (expired.length === 1) return expired.some(isGoneKey) ? 1 : 0;
  return new Set(expired.filter(isGoneKey).map(({ namespace, key }) => `${namespace}:${key}`)).size;
}

/** The number of fields that are gone. A deletion that was undone and repeated is listed twice, with the same counts. */
function distinctFields(expired: readonly ExpiredKey[]): number {
  const deletions = new Map<string, number>();
  for (const { namespace, key, fields } of expired) {
    if (fields !== undefined) deletions.set(`${namespace}:${fields.before}:${key}`, fields.before - fields.after);
  }
  return [...deletions.values()].reduce((sum, count) => sum + count, 0);
}

function isGoneKey({ isGone, namespace }: ExpiredKey): boolean {
  return isGone && namespace !== ONCE_NAMESPACE;
}
