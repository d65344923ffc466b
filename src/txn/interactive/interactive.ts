/**
 * Interactive transactions, which a client runs command by command (KAHUNA.TX).
 *
 * Commands run at once, on a view that lasts for the whole transaction: it has the objects that were read, and on top
 * of them the transaction's own writes, which others do not see before the commit.
 *
 * Optimistic: nothing is locked before the commit. When the transaction reads another key that may have changed since
 * its first read, the leaders compare all earlier reads again, after the new one. If one has changed, the transaction
 * ends with CONFLICT at once. So everything that the client has seen was current at one instant: that of the first
 * read, or the present one. The commit compares once more, under the locks of two-phase commit. If another transaction
 * holds a key, the commit queues for the locks and tries again; the values read must still be current then.
 *
 * Pessimistic: every key is locked before it is read or written, until the end of the transaction. A command waits
 * for a lock no longer than its time limit. In a deadlock, one of the transactions fails (deadlocks.ts). A lock can be
 * lost unnoticed, so earlier reads are compared as above.
 *
 * Serializable: in both modes the commit validates all reads, absent keys included, even if nothing was written. So
 * correctness depends on no clock and on no lock in a leader's memory. A change of leader does no harm, unless a lock
 * was lost and another transaction took advantage of that: then the answer is CONFLICT.
 *
 * Snapshot: all reads see the snapshot taken at BEGIN, whatever is committed meanwhile (as-of-reads.ts). Others must
 * not have changed the keys that the transaction writes (first committer wins, Berenson et al. 1995, §4.2); they may
 * have changed keys that it only read. Locks are the exception: a lock that the transaction has looked at must be
 * unchanged, and a fence must hold at the commit. A read-only transaction evaluates its commands directly on the
 * snapshot, scans included; so does BEGIN … ASOF.
 */
import { msOfTimestamp } from '../../base/hlc.ts';
import type { Timestamp } from '../../base/ids.ts';
import type { TimerHandle } from '../../base/platform.ts';
import type { Call } from '../../commands/framework/call.ts';
import type { Publication } from '../../commands/framework/publication.ts';
import type { NotResident } from '../../commands/framework/view.ts';
import { AbsentKeys } from '../../commands/locks/absent-keys.ts';
import { RequestAborted } from '../../partition/evaluate/evaluation-interrupts.ts';
import type { ObjectAt } from '../../partition/records/past/as-of-codec.ts';
import type { KeyCheck, KeyName, KeyWrite } from '../../partition/records/transaction-parts.ts';
import { steady } from '../../partition/wall-time.ts';
import { conflict, fail, genericError, TRANSACTION_READ_ONLY } from '../../resp/errors.ts';
import { ErrorReply, type Protocol, type Reply, ReplyError } from '../../resp/reply.ts';
import { isWrongPartition } from '../../resp/wrong-partition.ts';
import { LOCK_NAMESPACE } from '../../values/value.ts';
import type { Attempt } from '../commit/attempt.ts';
import type { Changes } from '../commit/committer.ts';
import type { TransactionTools, TwoPhaseClient } from '../commit/two-phase-client.ts';
import { keysOfCall } from '../evaluation/evaluate.ts';
import { Evaluator } from '../evaluation/evaluator.ts';
import { ANY_KEY, objectBytes } from '../evaluation/fetched-keys.ts';
import { LeaderNeeded, NotFetched } from '../evaluation/needs.ts';
import { TransactionView } from '../evaluation/transaction-view.ts';
import type { Mark, TransactionHost } from '../host.ts';
import { isSameName, keysByGroup, KeySet } from '../keys.ts';
import { TRANSACTION_KEYS_MAX, WRITTEN_BYTES_MAX } from '../limits.ts';
import type { AsOfReads } from '../past/as-of-reads.ts';
import { CONFLICT, isTransient, isUncertain, replyOfError } from '../step-replies.ts';
import { Trace } from '../trace.ts';
import { Fences } from './fences.ts';

export interface TransactionOptions {
  readonly mode: 'optimistic' | 'pessimistic';
  readonly isolation: 'serializable' | 'snapshot';
  /** The read timestamp; 0 = the present, for a serializable transaction. */
  readonly timestamp: Timestamp;
  /** The monotonic time at which the timestamp was current. Default: when the transaction begins. */
  readonly timestampAtMs?: number;
  readonly isReadOnly: boolean;
  /** The server rolls back after this time, ms. */
  readonly timeoutMs: number;
}

export interface TransactionStatus extends TransactionOptions {
  readonly name: string;
  /** 'conflict' and 'expired': the transaction cannot commit any more; COMMIT and ROLLBACK end it. */
  readonly state: 'open' | 'conflict' | 'expired';
  readonly leftMs: number;
  readonly reads: number;
  readonly writes: number;
}

const EXPIRED = conflict('the transaction has passed its deadline and was rolled back; begin a new one');

export class InteractiveTransaction {
  /** The steps of its commit; null before that. */
  trace: Trace | null = null;
  readonly #host: TransactionHost;
  readonly #twoPhase: TwoPhaseClient;
  readonly #asOfReads: AsOfReads;
  readonly #options: TransactionOptions;
  readonly #view: TransactionView;
  readonly #attempt: Attempt;
  readonly #deadlineMs: number;
  readonly #timer: TimerHandle;
  readonly #fences = new Fences();
  readonly #absentKeys = AbsentKeys.ofInteractive();
  /** Bytes of all objects that were fetched. */
  #readBytes = 0;
  /** The reason why it can only be rolled back; null while it is open. */
  #failure: ErrorReply | null = null;

  constructor(
    { host, twoPhase, asOfReads }: TransactionTools & { readonly asOfReads: AsOfReads },
    { options, mark }: { options: TransactionOptions; mark: Mark },
  ) {
    this.#host = host;
    this.#twoPhase = twoPhase;
    this.#asOfReads = asOfReads;
    this.#options = options;
    this.#deadlineMs = host.clock.monotonicMs() + options.timeoutMs;
    this.#view = new TransactionView(host);
    this.#view.onCommand = this.#fences.note.bind(this.#fences);
    // Fetching a key locks it.
    if (options.mode === 'pessimistic') this.#view.source.changeable = 'present';
    if (options.timestamp !== 0) {
      const timestampMs = msOfTimestamp(options.timestamp);
      const { timestampAtMs = host.clock.monotonicMs() } = options;
      const wallMs = host.clock.wallMs() - Math.floor(host.clock.monotonicMs() - timestampAtMs);
      this.#view.source.heard(timestampMs, timestampMs + steady(wallMs - timestampMs, 0));
      // No fetch tells a snapshot the time, so its clock runs from its timestamp.
      this.#view.source.advance(timestampAtMs);
    }
    this.#attempt = twoPhase.begin(this.#view, {
      sessionMark: mark,
      deadlineMs: this.#deadlineMs,
      isConfirmed: true,
      leaseUntilMs: this.#deadlineMs + host.commandTimeoutMs,
    });
    this.#attempt.readsPast = options.timestamp !== 0;
    this.#timer = host.timers.after(options.timeoutMs, () => this.#fail(EXPIRED));
  }

  get name(): string {
    return this.#attempt.name;
  }

  /** Memory of the objects that the transaction has read or will write. */
  get memoryBytes(): number {
    return this.#failure === null ? this.#readBytes + this.#view.source.elementBytes + this.#view.writes.bytes : 0;
  }

  /** Runs one command. An error undoes this command alone; CONFLICT and any error of a fence end the transaction. */
  async run(call: Call, protocol: Protocol): Promise<Reply> {
    // Never fall back to running the command outside the transaction: the client may not have noticed that it is over.
    if (this.#failure !== null) {
      return new ErrorReply(`${this.#failure.text} (KAHUNA.TX ROLLBACK frees the connection)`);
    }
    if (this.#options.isReadOnly && !call.command.flags.includes('readonly')) return TRANSACTION_READ_ONLY;
    return this.#run(call, protocol).catch((thrown: unknown) => this.#fail(explained(replyOfError(thrown))));
  }

  /** The message is sent after the commit. Returns the error that ended the transaction, if it is over. */
  publish(publication: Publication): ErrorReply | null {
    if (this.#failure !== null) return this.#failure;
    try {
      this.#view.publish(publication);
      return null;
    } catch (thrown) {
      if (thrown instanceof RequestAborted) return this.#fail(thrown.reply);
      throw thrown;
    }
  }

  async #run(call: Call, protocol: Protocol): Promise<Reply> {
    if (this.#options.isReadOnly && this.#options.timestamp !== 0) {
      try {
        return await this.#runAtTimestamp(call, protocol);
      } catch (thrown) {
        // Only the transaction's own view can make a remote call for other revisions, and have a fence validated.
        if (!(thrown instanceof LeaderNeeded)) throw thrown;
      }
    }
    const view = this.#view;
    // The reads of a suspended script are compared once at its end: the client sees nothing of them before that.
    const reads = { areCompared: true };
    const request = { call, transaction: null, absentKeys: this.#absentKeys };
    const evaluation = await new Evaluator(request, view, this.#host, {
      begin: () => {
        view.next(protocol);
        view.source.advance(this.#host.clock.monotonicMs());
      },
      isWanted: () => this.#failure === null,
      supply: (need) => {
        if (view.fetching?.isSuspended === true) reads.areCompared = false;
        return this.#supply(call, need, reads.areCompared);
      },
    }).run();
    this.#mustBeOpen();
    if (!reads.areCompared && this.#options.timestamp === 0 && !this.#attempt.isOfOneSnapshot) {
      this.#startStep();
      if (!(await this.#isStillSo(this.#comparedKeys([])))) fail(await this.#fencedOr(CHANGED));
    }
    // Commands do not wait inside a transaction.
    if ('waitsFor' in evaluation) return null;
    this.#host.keyspaceStats.count(view);
    if (evaluation.isAborted === true && evaluation.reply instanceof ErrorReply) return this.#fail(evaluation.reply);
    this.#mustBeOpen();
    return evaluation.reply;
  }

  /** Fetches what the command lacks. Throws ReplyError if the transaction cannot continue. */
  async #supply(call: Call, need: NotResident, compares: boolean): Promise<void> {
    const { source } = this.#view;
    this.#mustBeOpen();
    this.#startStep();
    if (need instanceof NotFetched) {
      const declared = compares ? keysOfCall(call).filter((name) => !source.has(name)) : [];
      // Any key tells the time.
      const needsTime = need.names[0] !== undefined && isSameName(need.names[0], ANY_KEY);
      const { names } = new KeySet(needsTime && declared.length > 0 ? declared : [...declared, ...need.names]);
      if (!(await this.#fetch(names, compares)))
        fail(await this.#fencedOr(this.#options.timestamp === 0 ? CHANGED : TAKEN_LATE));
      this.#readBytes += objectBytes(source, names);
    } else {
      const error = await this.#twoPhase.remoteRequester.supply(this.#attempt, need).catch(replyOfError);
      if (error instanceof ErrorReply) fail(error === CONFLICT ? await this.#fencedOr(CHANGED) : error);
    }
    this.#mustBeOpen();
  }

  /** Throws ReplyError if the transaction exceeds a limit, has expired, or has lost its client. */
  #mustBeOpen(): void {
    if (this.#failure !== null) fail(this.#failure);
    const { source, writes } = this.#view;
    const { readBytesMax } = this.#host;
    const keyCount = Math.max(source.count, writes.keyCount, this.#fences.count);
    const readsTooMuch = this.#readBytes + source.elementBytes > readBytesMax;
    if (keyCount > TRANSACTION_KEYS_MAX || readsTooMuch || writes.bytes > WRITTEN_BYTES_MAX)
      fail(tooLarge(readBytesMax));
  }

  #runAtTimestamp(call: Call, protocol: Protocol): Promise<Reply> {
    this.#startStep();
    const { deadlineMs, sessionMark: mark } = this.#attempt;
    const request = { call, transaction: null, protocol, isNoTouch: false, deadlineMs, mark };
    return this.#asOfReads.run(request, this.#options.timestamp, { mayAskLeader: true });
  }

  /** False if a key that was read earlier has changed. A serializable transaction checks that only if `compares`. */
  async #fetch(names: readonly KeyName[], compares: boolean): Promise<boolean> {
    const { timestamp, mode, isReadOnly } = this.#options;
    if (timestamp !== 0) {
      if (mode === 'pessimistic' && !isReadOnly && !(await this.#lockForSnapshot(names))) return false;
      const add = (name: KeyName, object: ObjectAt): void =>
        this.#view.source.add(name, { version: object?.version ?? 0, object });
      const options = { deadlineMs: this.#attempt.deadlineMs, mark: this.#host.leaders.newMark() };
      await this.#asOfReads.fetch({ timestamp, add }, names, options);
      return true;
    }
    if (this.#attempt.participants.size === 0) this.#twoPhase.noteClosed(this.#attempt);
    if (mode === 'optimistic') await this.#twoPhase.read(this.#attempt, names);
    else if (!(await this.#lock(this.#attempt, names))) return false;
    // Either all reads are current as of the first one, or the transaction is over.
    if (this.#attempt.isOfOneSnapshot || this.#failure !== null || !compares) return true;
    const earlier = this.#comparedKeys(names);
    // Objects from one leader belong to one snapshot, so only the earlier reads must be checked against it.
    const isOfOneLeader = keysByGroup(names, this.#host.partitions).size === 1;
    if (isOfOneLeader && earlier.length === 0) return true;
    if (mode === 'pessimistic') {
      this.#startStep();
      // If all keys are unchanged, they are current as of now, and later reads may again go without a comparison.
      this.#twoPhase.noteClosed(this.#attempt);
      this.#attempt.isOfOneSnapshot = true;
    } else if (isOfOneLeader) return this.#isStillSo(earlier);
    return this.#isStillSo([...earlier, ...this.#view.source.checksOf(names)]);
  }

  /** The keys besides `latest` that a command has read, or could read without a fetch. */
  #comparedKeys(latest: readonly KeyName[]): readonly KeyCheck[] {
    const { source, writes } = this.#view;
    if (this.#options.mode === 'optimistic') {
      source.forgetUnread(latest);
      return source.reads();
    }
    // A key that is forgotten would have to be locked again.
    const others = new KeySet([...source.reads(), ...latest]);
    const unread = source.allFetched().filter((name) => !others.has(name) && !writes.at(name.namespace, name.key));
    return [...source.reads(), ...unread];
  }

  /** True if no key that was read has changed, except for renewed leases of locks. */
  async #isStillSo(reads: readonly KeyCheck[]): Promise<boolean> {
    if (await this.#twoPhase.confirm(this.#attempt, reads)) return true;
    const renewable = reads.filter(this.#fences.renewable(this.#view.keyWrites()));
    if (renewable.length === 0) return false;
    // Once a lease has ended, its fence also needs the key of the same name.
    const unread = this.#fences.names.filter((name) => !this.#view.source.has(name));
    await this.#twoPhase.read(this.#attempt, [...renewable, ...unread]);
    // The transaction may be over by now: then the view is empty, and the result does not matter.
    if (this.#failure !== null) return true;
    if (this.#fences.broken(this.#view, this.#host.log) !== null) return false;
    return this.#twoPhase.confirm(this.#attempt, this.#view.source.checksOf(reads));
  }

  /** As `TwoPhaseClient.lockInOrder`, but throws ReplyError if this transaction is chosen to end a deadlock. */
  #lock(attempt: Attempt, names: readonly KeyName[]): Promise<boolean> {
    const twoPhase = this.#twoPhase;
    return new Promise<boolean>((resolve, reject) => {
      const giveWay = (): void => {
        twoPhase.abandon(attempt);
        reject(new ReplyError(DEADLOCKED));
      };
      twoPhase.deadlocks.watch(attempt.name, twoPhase.lockInOrder(attempt, names), giveWay).then(resolve, reject);
    }).finally(() => this.trace?.lap('lock'));
  }

  /** Locks the keys against changes; false if one has changed since the read timestamp. */
  async #lockForSnapshot(names: readonly KeyName[]): Promise<boolean> {
    const view = new TransactionView(this.#host);
    const locked = await this.#lock(this.#attempt.over(view), names);
    return locked && !view.source.hasChangedSince(this.#options.timestamp, names);
  }

  /**
   * The commit timestamp, or an error with the reason why nothing was applied. The transaction is over in both cases.
   */
  async commit(): Promise<Reply> {
    if (this.#failure !== null) return this.#end();
    this.#timer.cancel();
    this.#startStep();
    this.trace = new Trace(this.#host.clock);
    try {
      const reply = await this.#commit();
      if (reply instanceof ErrorReply && !isUncertain(reply)) {
        this.trace.lap('abort');
        // A step that had no time left would blame the cluster.
        if (isTransient(reply) && this.#host.clock.monotonicMs() >= this.#deadlineMs) return EXPIRED;
      }
      if (reply === CHANGED) return await this.#fencedOr(CHANGED);
      if (reply === OVERTAKEN) return await this.#fencedOr(OVERTAKEN);
      if (!(reply instanceof ErrorReply)) this.#host.clients.publish(this.#view.outbox.publications);
      return reply;
    } catch (thrown) {
      if (!(thrown instanceof ReplyError)) throw thrown;
      this.trace.lap('abort');
      return this.#host.clock.monotonicMs() >= this.#deadlineMs ? EXPIRED : explained(thrown.reply);
    } finally {
      this.#end();
    }
  }

  async #commit(): Promise<Reply> {
    const { timestamp } = this.#options;
    const reads = timestamp === 0 ? this.#view.source.reads() : [];
    const writes = this.#view.keyWrites();
    if (writes.length === 0 && timestamp !== 0) {
      // Its messages are effects too, which its fences guard.
      const guards = this.#view.outbox.count === 0 ? [] : await this.#guards(writes);
      return guards instanceof ErrorReply ? guards : timestamp;
    }
    if (timestamp !== 0) return this.#commitSnapshot(writes);
    if (writes.length === 0) {
      if (reads.length > 0 && !(await this.#isStillSo(reads))) return CHANGED;
      this.trace?.lap('confirm');
      return reads.reduce<Timestamp>((latest, { version }) => Math.max(latest, version), 0);
    }
    const first = await this.#commitAttempt(this.#attempt, { reads, writes });
    if (first !== CONFLICT) return first;
    if (this.#options.mode === 'pessimistic') return CHANGED;
    // Another transaction briefly held a key, or has changed it. Queue behind it and compare again.
    const view = new TransactionView(this.#host);
    const { sessionMark, deadlineMs } = this.#attempt;
    const attempt = this.#twoPhase.begin(view, { sessionMark, deadlineMs, isConfirmed: true });
    const isRenewable = this.#fences.renewable(writes);
    const isUnchanged = (read: KeyCheck): boolean =>
      isRenewable(read) || view.isUnchanged(read.namespace, read.key, read.version);
    const isLocked = await this.#lock(attempt, new KeySet([...reads, ...writes, ...this.#fences.names]).names);
    if (!isLocked || !reads.every(isUnchanged) || this.#fences.broken(view, this.#host.log) !== null) {
      this.#twoPhase.release(attempt);
      return CHANGED;
    }
    const second = await this.#commitAttempt(attempt, { reads: view.source.checksOf(reads), writes });
    return second === CONFLICT ? CHANGED : second;
  }

  #commitAttempt(attempt: Attempt, changes: Changes): Promise<Reply> {
    attempt.trace = this.trace;
    return this.#twoPhase.committer.commit(attempt, changes);
  }

  async #commitSnapshot(writes: readonly KeyWrite[]): Promise<Reply> {
    const guards = await this.#guards(writes);
    if (guards instanceof ErrorReply) return guards;
    const view = new TransactionView(this.#host);
    const attempt = this.#attempt.over(view);
    const isLocked = await this.#lock(attempt, writes);
    const isLate = (): boolean =>
      view.source.hasChangedSince(this.#options.timestamp, writes) ||
      this.#view.source.hasSeenEndOf(writes, view.source);
    if (!isLocked || isLate()) return OVERTAKEN;
    const reads = view.source.checksOf(writes);
    const done = await this.#commitAttempt(attempt, { reads: [...reads, ...guards], writes });
    return done === CONFLICT ? OVERTAKEN : done;
  }

  /**
   * The present versions of locks that the transaction has read, for validation; or the error that prevents the commit.
   */
  async #guards(writes: readonly KeyWrite[]): Promise<readonly KeyCheck[] | ErrorReply> {
    const reads = this.#view.source.reads();
    const locks = new Set(reads.filter(({ namespace }) => namespace === LOCK_NAMESPACE).map(({ key }) => key));
    const written = new KeySet(writes);
    // A fence, also one in a script, may read the key of the same name beside the record.
    const names = reads.filter((name) => locks.has(name.key) && !written.has(name));
    if (names.length === 0) return [];
    const view = await this.#readAgain(new KeySet([...names, ...this.#fences.names]).names);
    const checks = view.source.checksOf(names);
    const changed = checks.filter((name) => view.source.hasChangedSince(this.#options.timestamp, [name]));
    if (changed.length === 0) return checks;
    if (!changed.every(this.#fences.renewable(writes))) return CHANGED;
    return this.#fences.broken(view, this.#host.log) ?? checks;
  }

  /** The given conflict, or FENCED if a fence held earlier and does not hold now. */
  async #fencedOr(conflicting: ErrorReply): Promise<ErrorReply> {
    const { names } = this.#fences;
    if (names.length === 0) return conflicting;
    return this.#fences.broken(await this.#readAgain(names), this.#host.log) ?? conflicting;
  }

  /** The present state of the keys, independent of the transaction's own view. */
  async #readAgain(names: readonly KeyName[]): Promise<TransactionView> {
    const view = new TransactionView(this.#host);
    await this.#twoPhase.read(this.#attempt.over(view), names);
    return view;
  }

  /** Ends the transaction; none of its writes is applied. */
  rollback(reason?: ErrorReply): void {
    this.#end(reason);
  }

  status(): TransactionStatus {
    return {
      ...this.#options,
      name: this.name,
      state: this.#failure === null ? 'open' : this.#failure === EXPIRED ? 'expired' : 'conflict',
      leftMs: Math.max(0, Math.ceil(this.#deadlineMs - this.#host.clock.monotonicMs())),
      reads: this.#view.source.reads().length,
      writes: this.#view.keyWrites().length,
    };
  }

  #startStep(): void {
    const { clock, commandTimeoutMs } = this.#host;
    this.#attempt.deadlineMs = Math.min(this.#deadlineMs, clock.monotonicMs() + commandTimeoutMs);
  }

  #fail(failure: ErrorReply): ErrorReply {
    this.#view.begin(2);
    this.#view.source.forgetAll();
    return this.#end(failure);
  }

  /** Frees all that the transaction holds at the leaders. Returns the first reason for which it has ended. */
  #end(failure = EXPIRED): ErrorReply {
    const { source, writes } = this.#view;
    this.#host.stats.relatedKeys.note([...writes.keys(), ...source.reads()], this.#host.partitions);
    this.#failure ??= failure;
    this.#timer.cancel();
    this.#twoPhase.release(this.#attempt);
    this.#twoPhase.remoteRequester.free(this.#attempt);
    return this.#failure;
  }
}

const tooLarge = (readBytesMax: number): ErrorReply =>
  genericError(
    `a transaction may touch at most ${TRANSACTION_KEYS_MAX} keys, read ${readBytesMax} bytes and write ${WRITTEN_BYTES_MAX}; ` +
      'it was rolled back',
  );
const OVERTAKEN = conflict(
  'something that the transaction writes was changed since it began; nothing was applied. Begin a new one',
);
const TAKEN_LATE = conflict(
  'something that the transaction would lock was changed since it began; nothing was applied. Begin a new one',
);
const DEADLOCKED = conflict('the transaction was rolled back to end a deadlock; nothing was applied. Begin a new one');
const CHANGED = conflict('something that the transaction has read was changed; nothing was applied. Begin a new one');

/** Turns the refusal of a step into the error that ends the transaction. */
function explained(error: ErrorReply): ErrorReply {
  if (isWrongPartition(error)) return conflict('a partition was split; nothing was applied. Begin a new one');
  if (!error.text.startsWith('TRYAGAIN')) return error;
  return conflict(
    'a key could not be had in time, perhaps because of a deadlock; nothing was applied. Begin a new one',
  );
}
