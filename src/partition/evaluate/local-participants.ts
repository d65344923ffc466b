/**
 * Connects evaluations with distributed transactions. An evaluation waits for keys that a transaction holds. If it is
 * itself a step of a transaction (participant.ts), it locks and releases keys. key-locks.ts explains the locks.
 *
 * Invariants:
 * - The lock of a resident key is also in its object, so a look-up of the key is enough to find it.
 * - Changes of a participant are not undone if the evaluation throws later.
 *
 * Hot path (bench: compat/bench, GET and SET), where there are no locks.
 */
import type { Slot, Term, Timestamp } from '../../base/ids.ts';
import { nowOrNever } from '../../commands/framework/blocking.ts';
import type { Condition } from '../../commands/framework/view.ts';
import { newCollectionId } from '../../values/collections/large.ts';
import type { Namespace } from '../../values/value.ts';
import { PRIORITY_LEASE_MS } from '../limits.ts';
import type { RecordedAnswer } from '../records/entry-format.ts';
import {
  ALL_PARTICIPANTS,
  isPartitionLock,
  type KeyLock,
  type KeyLocks,
  type Participant,
  type StagedValue,
  transactionName,
} from '../records/key-locks.ts';
import { decisionKey, lastSlotIn, type OpenDecision, type StoredTransactions } from '../records/open-transactions.ts';
import type { Intent, LockMode } from '../records/transaction-messages.ts';
import type { KeyName, TransactionId } from '../records/transaction-parts.ts';
import type { CommitClock } from './commit-clock.ts';
import type { EvaluationContext } from './evaluation-context.ts';
import { type Suspend, untilReleased, WrongPartition } from './evaluation-interrupts.ts';
import { stagedElements } from './staged-content.ts';
import type { ResidentTable } from './cache/resident.ts';
import type { ResidentKey } from './cache/resident-key.ts';

export class LocalParticipants {
  /** The transaction for which keys are read and changed; null for all other requests. */
  own: Participant | null = null;
  /** No new participant begins: the partition is to be split or merged as soon as none is prepared. */
  isClosed = false;
  readonly locks: KeyLocks;
  readonly decisions: Map<string, OpenDecision>;
  /**
   * Names of abort records. Their number is limited, because each expires and is removed here when LevelDB has deleted
   * it.
   */
  readonly #aborts = new Set<string>();
  readonly #context: EvaluationContext;
  readonly #residents: ResidentTable;
  readonly #clock: CommitClock;

  constructor(context: EvaluationContext, residents: ResidentTable, clock: CommitClock) {
    this.#context = context;
    this.locks = context.locks;
    this.decisions = context.decisions;
    this.#residents = residents;
    this.#clock = clock;
  }

  get term(): Term {
    return this.#context.host.term;
  }

  get transactionTag(): string {
    return this.#context.host.transactionTag;
  }

  get lastSlot(): Slot {
    return this.#context.host.slots.last;
  }

  /** True if the anchor was merged into this partition, which does not know what the anchor had aborted. */
  isAnchorGone({ anchor }: Intent): boolean {
    const { group, appliedState } = this.#context.host;
    return appliedState.slots !== null && anchor !== group;
  }

  /** Throws WrongPartition if the sender of these names does not know that the partition was split. */
  mustBeHere(names: readonly KeyName[]): void {
    const { host } = this.#context;
    const { slots } = host.appliedState;
    const [first] = names;
    if (first !== undefined && isPartitionLock(first)) {
      if (lastSlotIn(first.key) !== (slots?.last ?? null)) throw new WrongPartition();
    } else if (slots !== null) for (const { key } of names) host.slotOf(key);
  }

  /** This leader gives all later changes a version above this one. */
  get closedTimestamp(): Timestamp {
    return Math.min(this.#clock.last, this.locks.preparedFloor);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Waiting for others: all of these throw Suspend

  pass(lock: KeyLock, isWrite: boolean): void {
    if (!lock.admits(this.own, isWrite)) {
      lock.isClosedToReaders = true;
      throw untilReleased(lock);
    }
    if (!lock.mayTake(this.own) && this.#context.waits.isTaking) throw untilReleased(lock);
  }

  /** Checks the lock of a key that is not in memory. */
  passToRead(namespace: Namespace, key: string): void {
    if (this.locks.isEmpty) return;
    const lock = this.locks.find(namespace, key);
    if (lock !== undefined) this.pass(lock, false);
  }

  passToChange(namespace: Namespace, key: string, resident: ResidentKey | undefined): void {
    if (this.locks.isEmpty) return;
    const lock = resident === undefined ? this.locks.find(namespace, key) : resident.lock;
    if (lock !== null && lock !== undefined) this.pass(lock, true);
  }

  /** Waits while a transaction holds the partition exclusively. */
  passExclusiveHolder(): void {
    if (this.locks.exclusiveHolder !== null) throw untilReleased(ALL_PARTICIPANTS);
  }

  /**
   * Waits for all prepared participants: they may have been acknowledged, and counts, scans and flushes must not miss
   * them.
   */
  passAll(): void {
    const own = this.own?.isPrepared === true ? 1 : 0;
    if (this.locks.preparedCount > own) throw untilReleased(ALL_PARTICIPANTS, true);
  }

  /** Participants that were prepared after the timestamp also commit after it: neither waits for the other. */
  passPreparedUpTo(at: Timestamp): void {
    if (this.locks.preparedFloor <= at) this.passAll();
  }

  /**
   * A new participant must not overtake earlier requests that wait until none is prepared. Returns how to wait for
   * them, or null.
   */
  obstacleOfNew(): Suspend | null {
    return this.isClosed || this.#context.waits.isAllAwaited() ? untilReleased(ALL_PARTICIPANTS) : null;
  }

  /** The wait for a key that is not free: for its lock, or for all participants that may hold it. */
  obstacleOf(name: KeyName & { readonly mode: LockMode }): Suspend {
    const lock = this.locks.find(name.namespace, name.key);
    if (lock?.isHeld !== true) return untilReleased(ALL_PARTICIPANTS, isPartitionLock(name));
    lock.isClosedToReaders = true;
    // A participant that shares the lock must continue while it is still held.
    const isHolder = this.own?.held.has(lock) === true;
    return untilReleased(isHolder ? name : { ...name, condition: this.#isFreeFor(name.mode) });
  }

  /** Once one waiter has taken a released key, this condition keeps the others from being evaluated in vain. */
  #isFreeFor(mode: LockMode): Condition {
    const metAtMs: Condition['metAtMs'] = (_, { namespace, key }) => {
      const lock = this.locks.find(namespace, key);
      // Older readers may have taken the key since the waiter closed it.
      if (lock?.isFree(null, mode) === false) lock.isClosedToReaders = true;
      return nowOrNever(lock?.isClosedToReaders !== true);
    };
    return { name: `free to ${mode}`, takes: false, type: null, metAtMs };
  }

  // -------------------------------------------------------------------------------------------------------------
  // The life of a participant

  /** Takes over the open transactions of earlier leaders. */
  takeUp({ intents, decisions, aborts }: StoredTransactions, nowMs: number): void {
    for (const intent of intents) {
      const participant = this.locks.open(intent.id, 0);
      for (const write of intent.writes) this.locks.take(participant, write, 'write');
      for (const check of intent.checks) this.locks.take(participant, check, 'read');
      this.locks.prepare(participant, intent, { nowMs, timestamp: 0 });
    }
    for (const decision of decisions) {
      this.decisions.set(transactionName(decision.id), { ...decision, sinceMs: nowMs, index: 0 });
    }
    for (const id of aborts) this.aborted(id);
    if (intents.length + decisions.length > 0) this.#context.host.transactionOpened();
  }

  /**
   * An unprepared participant holds its locks for `leaseMs` from now on. A participant that already holds some gets no
   * more time once it was preempted, or while an earlier request waits for all participants.
   */
  lease(participant: Participant, leaseMs: number): void {
    const untilMs = this.#clock.nowMs + leaseMs;
    const holdsKeys = participant.held.size > 0 && !this.locks.holdsPartitionLock(participant);
    const mustGiveWay = holdsKeys && (participant.isPreempted || this.#context.waits.isAllAwaited());
    participant.untilMs = mustGiveWay ? Math.min(participant.untilMs, untilMs) : untilMs;
    this.#context.time.wakeAtTime(participant.untilMs);
    this.#context.host.transactionOpened();
  }

  renew(participant: Participant, leaseMs: number): void {
    this.lease(participant, leaseMs);
    this.#context.host.noteProgress();
  }

  /**
   * A flush or a swap asks for the partition lock, so the leases of the other unprepared participants are cut short.
   * An older request gets more time, and keeps its age across attempts, so that no number of flushes and swaps can
   * starve it. That time is generous, because its next attempt would go first again. It is still limited, because the
   * request may be waiting in another partition behind an interactive transaction, which may be idle for minutes.
   * Another flush or swap keeps its full lease: it locks all partitions one after the other, and several of them would
   * preempt each other for ever.
   */
  preemptOthers(): void {
    const { nowMs } = this.#clock;
    const elderMs = Math.max(PRIORITY_LEASE_MS, this.#context.host.commandTimeoutMs / 2);
    const sinceMs = this.own?.sinceMs ?? 0;
    for (const participant of this.locks.participants) {
      if (participant === this.own || participant.isPrepared || this.locks.holdsPartitionLock(participant)) continue;
      const isElder = !participant.isInteractive && participant.sinceMs < sinceMs;
      participant.untilMs = Math.min(participant.untilMs, nowMs + (isElder ? elderMs : PRIORITY_LEASE_MS));
      participant.isPreempted = participant.held.size > 0;
      this.#context.time.wakeAtTime(participant.untilMs);
    }
  }

  /** Locks a free key for a participant until the participant is closed. */
  lock(participant: Participant, name: KeyName, mode: LockMode): void {
    const lock = this.locks.take(participant, name, mode);
    const resident = this.#residents.get(name.namespace, name.key);
    if (resident !== undefined) resident.lock = lock;
  }

  /** Gives the participant the reservation of a key, until the participant is closed. */
  call(participant: Participant, name: KeyName): void {
    const lock = this.locks.call(participant, name);
    const resident = this.#residents.get(name.namespace, name.key);
    if (resident !== undefined) resident.lock = lock;
  }

  /** The participant is prepared: it keeps its locks until it is resolved. */
  prepare(participant: Participant, intent: Intent): void {
    this.locks.prepare(participant, intent, { nowMs: this.#clock.nowMs, timestamp: this.#clock.timestamp });
    this.#context.host.transactionOpened();
  }

  /** A commit was decided, and its participants must be notified. */
  decided(decision: Omit<OpenDecision, 'index'>): void {
    this.decisions.set(transactionName(decision.id), { ...decision, index: this.#context.batch.index });
    this.#context.host.transactionOpened();
  }

  /** Logs the answer to a request that the transaction commits, so that a repetition is not applied again. */
  record(answer: RecordedAnswer): void {
    this.#context.answers.record(answer, answer.reply);
  }

  /** No client waits for the changes of this evaluation, so they may wait for the next entry. */
  deferEntry(): void {
    this.#context.answers.defer();
  }

  aborted(id: TransactionId): void {
    this.#aborts.add(decisionKey(this, id));
  }

  /** A transaction record was removed, and LevelDB has deleted it. */
  recordGone(name: string): void {
    this.#aborts.delete(name);
  }

  /** False if there is certainly no record of the decision, so that none need be read. */
  mayBeDecided(id: TransactionId): boolean {
    return (
      this.decisions.has(transactionName(id)) || (this.#aborts.size > 0 && this.#aborts.has(decisionKey(this, id)))
    );
  }

  /** Writes the elements of a staged value to the log, which gives it an id. */
  stage(participant: Participant, { key, collection }: StagedValue): void {
    const { staged, host } = this.#context;
    const id = newCollectionId(host.random);
    staged.writeInBackground(participant, stagedElements(host.slotOf(key), id, collection), () => {
      collection.id = id;
    });
  }

  /** Releases the locks of the participant. Must be the last action of an evaluation. */
  close(participant: Participant): void {
    // If the key now owns the collection, the sweeper leaves it alone.
    if (participant.stagedValue !== null) this.#context.staged.release(participant);
    participant.stagedValue = null;
    for (const lock of this.locks.close(participant)) {
      const resident = this.#residents.get(lock.namespace, lock.key);
      if (resident !== undefined) resident.lock = lock.isHeld ? lock : null;
      // The deletion of an expired key may have waited for the transaction.
      if (resident !== undefined) this.#context.expiries.schedule(resident);
      this.#context.waits.released(lock);
    }
    this.#context.waits.released(ALL_PARTICIPANTS);
  }

  /** Ends the unprepared participants that match `isLost`: their coordinator is gone or has forgotten them. */
  drop(isLost: (participant: Participant) => boolean): void {
    for (const participant of [...this.locks.participants])
      if (!participant.isPrepared && isLost(participant)) this.close(participant);
  }

  /** Ends all other participants, for a flush; none of them is prepared. */
  closeOthers(): void {
    for (const participant of [...this.locks.participants]) if (participant !== this.own) this.close(participant);
  }
}
