/**
 * The coordinator's side of two-phase commit, with one function for each step: read, lock, confirm and release.
 */
import { assert, mustExist } from '../../base/assert.ts';
import type { GroupId } from '../../base/ids.ts';
import type { TimerHandle } from '../../base/platform.ts';
import { encode } from '../../base/schema.ts';
import { allWhenSettled } from '../../base/when-settled.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import {
  checkSpec,
  lockSpec,
  readSpec,
  releaseSpec,
  renewSpec,
} from '../../partition/evaluate/steps/participant-reads.ts';
import { CHECK_REQUEST, KEY_NAMES, type LockMode } from '../../partition/records/transaction-messages.ts';
import type { KeyCheck, KeyName, TransactionId } from '../../partition/records/transaction-parts.ts';
import { allKeysTooLong, fail } from '../../resp/errors.ts';
import { ErrorReply, type Reply } from '../../resp/reply.ts';
import type { TransactionView } from '../evaluation/transaction-view.ts';
import { RemoteRequester } from '../fetch/remote-requester.ts';
import type { PartitionStep, TransactionHost } from '../host.ts';
import { byKey, keysByGroup } from '../keys.ts';
import { CONFLICT, fetchedOf, replyOfError } from '../step-replies.ts';
import { Attempt } from './attempt.ts';
import { ClosedTimestamps } from './closed-timestamps.ts';
import { Committer } from './committer.ts';
import { DeadlockDetector } from './deadlocks.ts';
import { Decisions } from './decisions.ts';
import { LOCK_GRACE_TIMEOUTS } from '../../partition/limits.ts';
import { GLOBAL_LOCK_TIMEOUTS_MAX, LOCK_STEP_TIMEOUTS } from '../limits.ts';

export interface TransactionTools {
  readonly host: TransactionHost;
  readonly twoPhase: TwoPhaseClient;
}

type AttemptOptions = Pick<Attempt, 'sessionMark' | 'deadlineMs' | 'isConfirmed'> &
  Partial<Pick<Attempt, 'sinceMs' | 'leaseUntilMs'>>;

export class TwoPhaseClient {
  readonly #host: TransactionHost;
  #counter = 0;
  readonly #closed = new ClosedTimestamps();

  readonly committer: Committer;
  readonly deadlocks: DeadlockDetector;
  readonly decisions: Decisions;
  readonly remoteRequester: RemoteRequester;

  constructor(host: TransactionHost) {
    this.#host = host;
    this.deadlocks = new DeadlockDetector(host);
    this.decisions = new Decisions(host);
    this.committer = new Committer(host, this.decisions, this);
    this.remoteRequester = new RemoteRequester(host, this);
  }

  begin(view: TransactionView, fields: AttemptOptions): Attempt {
    const id = this.newId();
    const { sessionMark, sinceMs = this.#nowMs(), deadlineMs, isConfirmed } = fields;
    const leaseUntilMs = fields.leaseUntilMs ?? deadlineMs + this.#host.commandTimeoutMs;
    const mark = this.#host.leaders.newMark();
    const { groups } = this.#host.partitions;
    view.client = sessionMark.client;
    return new Attempt(view, { id, sessionMark, mark, groups, sinceMs, deadlineMs, isConfirmed, leaseUntilMs });
  }

  newId(): TransactionId {
    this.#counter++;
    const { node, bootEpoch } = this.#host;
    return { node, epoch: bootEpoch, counter: this.#counter };
  }

  // -------------------------------------------------------------------------------------------------------------
  // Reading and locking. All of them throw ReplyError if a partition does not answer.

  /** Reads committed objects at the leaders of their partitions. */
  async read(attempt: Attempt, names: readonly KeyName[]): Promise<void> {
    assert(attempt.isConfirmed, 'what is read without locks has committed');
    const shares = this.#sharesOf(names);
    if (attempt.participants.size === 0) this.noteClosed(attempt, new Map(shares).keys());
    const parts = shares.map(([group, own]) => ({ group, payload: encode(KEY_NAMES, own) }));
    await this.#readEach(readSpec, parts, attempt, (position, reply) => {
      const [group, own] = mustExist(shares[position], 'an answer belongs to a partition');
      const fetched = fetchedOf(reply, own.length, false);
      this.#closed.heard(group, fetched);
      attempt.take(group, own, fetched, this.#nowMs());
    });
  }

  /** Compares all later reads of the attempt in these partitions with the promises known now. */
  noteClosed(attempt: Attempt, groups: Iterable<GroupId> = this.#closed.groups): void {
    for (const group of groups) attempt.participant(group).closed = this.#closed.of(group);
  }

  /** True if all values read are still current and committed: then all were current at one instant. */
  async confirm(attempt: Attempt, reads: readonly KeyCheck[]): Promise<boolean> {
    if (attempt.groups !== this.#host.partitions.groups) return false;
    const parts = this.#sharesOf(reads).map(([group, checks]) => ({
      group,
      payload: encode(CHECK_REQUEST, { term: attempt.participant(group).term, checks }),
    }));
    let isUnchanged = true;
    await this.#readEach(checkSpec, parts, attempt, (_position, reply) => {
      if (Number(reply) !== 1) isUnchanged = false;
    });
    return isUnchanged;
  }

  /** Locks the keys in order or at once. Throws ReplyError with CONFLICT if that fails. */
  async mustLock(attempt: Attempt, names: readonly KeyName[], isOrdered: boolean): Promise<void> {
    const locking = isOrdered ? this.lockInOrder(attempt, names) : this.lockAtOnce(attempt, names);
    if (!(await locking.finally(() => attempt.trace?.lap('lock')))) fail(CONFLICT);
    // After a long wait, the commit needs time, and the requests behind it must learn that their queue moves.
    this.prolong(attempt);
  }

  /** Locks keys without waiting. False if a key was taken; some of the others may be locked then. */
  async lockAtOnce(attempt: Attempt, names: readonly KeyName[]): Promise<boolean> {
    const locking = this.#sharesOf(names).map(([group, own]) =>
      this.#lock(attempt, group, { names: own, waits: false }),
    );
    // A step outlasts its deadline only behind long work. The attempt keeps its other keys meanwhile, because it may be
    // renewing their leases. It waits for no lock, so this prolongs no deadlock.
    const { timers, commandTimeoutMs } = this.#host;
    const prolongLater = (): TimerHandle =>
      timers.after(Math.ceil(Math.max(0, attempt.deadlineMs - this.#nowMs()) + commandTimeoutMs / 2), () => {
        this.prolong(attempt);
        timer = prolongLater();
      });
    let timer = attempt.isConfirmed ? null : prolongLater();
    try {
      // A release must not overtake a lock request.
      return !(await allWhenSettled(locking)).includes(false);
    } finally {
      timer?.cancel();
    }
  }

  /**
   * Locks by partition, and within each by key. No cycle can form among attempts that call this once. If it throws, the
   * attempt holds no locks.
   */
  async lockInOrder(attempt: Attempt, keys: readonly KeyName[]): Promise<boolean> {
    const groups = this.#sharesOf(keys).toSorted(([a], [b]) => a - b);
    const latestMs = attempt.deadlineMs + LOCK_GRACE_TIMEOUTS * this.#host.commandTimeoutMs;
    let firstLockedAtMs: number | undefined;
    try {
      for (const [group, names] of groups) {
        if (!(await this.#lock(attempt, group, { names: [...names].sort(byKey), waits: true }))) return false;
        firstLockedAtMs ??= this.#nowMs();
        if (!attempt.isConfirmed && group !== groups.at(-1)?.[0] && this.#nowMs() < latestMs)
          this.#extendAfterWait(attempt, group, firstLockedAtMs);
      }
      return true;
    } catch (thrown) {
      this.release(attempt);
      throw thrown;
    }
  }

  /**
   * The next partition must not refuse the attempt as late. The requests behind it get more time only if it advances
   * while it holds locks. Getting the first locks is no progress, because their last holder may have timed out.
   */
  #extendAfterWait(attempt: Attempt, group: GroupId, firstLockedAtMs: number): void {
    const { partitions, commandTimeoutMs } = this.#host;
    const stepMs = LOCK_STEP_TIMEOUTS * commandTimeoutMs;
    if (this.#nowMs() - firstLockedAtMs > stepMs) this.prolong(attempt);
    const graceUntilMs = partitions.lastProgressMs(group) + commandTimeoutMs;
    attempt.deadlineMs = Math.max(attempt.deadlineMs, graceUntilMs, this.#nowMs() + stepMs);
    attempt.leaseUntilMs = Math.max(attempt.leaseUntilMs, attempt.deadlineMs + commandTimeoutMs);
  }

  async #lock(
    attempt: Attempt,
    group: GroupId,
    { names, waits }: { readonly names: readonly KeyName[]; readonly waits: boolean },
  ): Promise<boolean> {
    const { id, isConfirmed } = attempt;
    const leaseMs = this.#leaseMs(attempt);
    const keys = names.map(({ namespace, key }) => {
      const mode: LockMode = attempt.readOnlyKeys.has({ namespace, key }) ? 'read' : 'write';
      return { namespace, key, mode };
    });
    const participant = attempt.participant(group);
    participant.isLocked = true;
    participant.requested = names;
    participant.isWaiting = waits;
    attempt.lockRequestedAtMs = this.#nowMs();
    const request = { id, waits, isConfirmed, leaseMs, keys };
    // The attempt's mark orders its steps: a release arrives after the lock request.
    const { deadlineMs, mark, sinceMs } = attempt;
    const reply = await this.#host.leaders.step(group, lockSpec, request, { deadlineMs, mark, sinceMs });
    participant.requested = [];
    participant.isWaiting = false;
    const fetched = fetchedOf(reply, names.length, true);
    this.#closed.heard(group, fetched);
    participant.isLocked = fetched.hasObjects;
    return fetched.hasObjects && !attempt.isAbandoned && attempt.take(group, names, fetched, this.#nowMs());
  }

  /** Gives an attempt that has waited as much time as a new one. */
  renew(attempt: Attempt): void {
    attempt.deadlineMs = this.#laterMs();
    attempt.leaseUntilMs = attempt.deadlineMs + this.#host.commandTimeoutMs;
  }

  /**
   * Gives a slow attempt its full time again, and extends its locks and the requests that wait for them. Returns an
   * error instead if it has held the global lock for too long.
   */
  prolong(attempt: Attempt): ErrorReply | null {
    const { commandTimeoutMs } = this.#host;
    const limitMs = GLOBAL_LOCK_TIMEOUTS_MAX * commandTimeoutMs;
    if (this.#nowMs() > attempt.globallyLockedAtMs + limitMs) return allKeysTooLong(limitMs);
    if (attempt.deadlineMs - this.#nowMs() > commandTimeoutMs / 2) return null;
    const { id, mark, sinceMs, leaseUntilMs } = attempt;
    this.renew(attempt);
    // The locks of an interactive transaction last until its own timeout.
    attempt.leaseUntilMs = Math.max(attempt.leaseUntilMs, leaseUntilMs);
    const renewal = { id, leaseMs: this.#leaseMs(attempt) };
    for (const [group, participant] of attempt.participants) {
      // If this step is lost and the lock expires, the prepare step detects that.
      if (participant.isLocked)
        void this.#host.leaders.step(group, renewSpec, renewal, { deadlineMs: this.#laterMs(), mark, sinceMs });
    }
    return null;
  }

  /** As `prolong`, but throws its error as ReplyError. */
  mustProlong(attempt: Attempt): void {
    const error = this.prolong(attempt);
    if (error !== null) fail(error);
  }

  /** Releases the attempt's locks, except in partitions `but`, where it is prepared or committed. */
  release({ id, mark, participants }: Attempt, but: readonly GroupId[] = []): void {
    for (const [group, participant] of participants) {
      // A request that still waits may have taken locks at a new leader since an earlier release.
      if (!(participant.isLocked || participant.requested.length > 0) || but.includes(group)) continue;
      participant.isLocked = false;
      // This mark queues behind a lock request that is still waiting, so locks already held are released first, with a
      // mark of their own.
      const marks = participant.isWaiting ? [this.#host.leaders.newMark(), mark] : [mark];
      for (const one of marks) {
        // If the release is lost, the lock expires with its lease.
        void this.#host.leaders.step(group, releaseSpec, [id], { deadlineMs: this.#laterMs(), mark: one });
      }
    }
  }

  /**
   * Frees the keys of an attempt that still waits for a partition; it ends in a conflict when that has answered. False
   * if it may take effect already.
   */
  abandon(attempt: Attempt): boolean {
    if (!attempt.abandon()) return false;
    this.decisions.abort(attempt.id, attempt.preparing);
    this.release(attempt);
    return true;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Pieces

  #nowMs(): number {
    return this.#host.clock.monotonicMs();
  }

  #leaseMs({ leaseUntilMs }: Attempt): number {
    return Math.max(1, Math.ceil(leaseUntilMs - this.#nowMs()));
  }

  #laterMs(): number {
    return this.#nowMs() + this.#host.commandTimeoutMs;
  }

  #sharesOf<T extends KeyName>(names: readonly T[]): readonly (readonly [GroupId, readonly T[]])[] {
    return [...keysByGroup(names, this.#host.partitions)];
  }

  /**
   * Calls `take` for each answer; it may throw ReplyError. After all answers, throws the first ReplyError if there was
   * any.
   */
  async #readEach(
    spec: DataCommand,
    parts: readonly PartitionStep[],
    { deadlineMs }: Attempt,
    take: (position: number, reply: Reply) => void,
  ): Promise<void> {
    const failures: ErrorReply[] = [];
    await this.#host.leaders.readEach(spec, parts, deadlineMs, (position, reply) => {
      try {
        if (reply instanceof ErrorReply) failures.push(reply);
        else take(position, reply);
      } catch (thrown) {
        failures.push(replyOfError(thrown));
      }
    });
    if (failures[0] !== undefined) fail(failures[0]);
  }
}
