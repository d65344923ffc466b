/** The coordinator's state for one attempt of a transaction. */
import { mustExist } from '../../base/assert.ts';
import type { GroupId, Term } from '../../base/ids.ts';
import { transactionName } from '../../partition/records/key-locks.ts';
import type { Fetched } from '../../partition/records/transaction-messages.ts';
import { changeOf, type KeyName, type TransactionId } from '../../partition/records/transaction-parts.ts';
import type { TransactionView } from '../evaluation/transaction-view.ts';
import type { Mark } from '../host.ts';
import type { Trace } from '../trace.ts';
import type { Promised } from './closed-timestamps.ts';
import { NO_KEYS } from '../keys.ts';

/** The coordinator's state for one participant. */
export interface ParticipantProgress {
  /** Term of the leader that returned objects before they had committed; 0 = none did. */
  term: Term;
  /** Partition time of its last answer, ms; 0 = none yet. */
  nowMs: number;
  /** Monotonic ms at which that time was first reported. It stands still under the global lock. */
  heardMs: number;
  isLocked: boolean;
  /** The keys of a lock request that has no answer yet. */
  requested: readonly KeyName[];
  /** That request may be queued behind other transactions. */
  isWaiting: boolean;
  /** What its leader had promised before the attempt read anything. */
  closed?: Promised | undefined;
}

type Given = 'id' | 'sessionMark' | 'mark' | 'groups' | 'sinceMs' | 'deadlineMs' | 'isConfirmed' | 'leaseUntilMs';

export class Attempt {
  readonly id: TransactionId;
  readonly view: TransactionView;
  /** The session's mark; it receives the position of the last write. */
  readonly sessionMark: Mark;
  /** Keeps the steps that lock, prepare and release in order. */
  readonly mark: Mark;
  readonly participants: Map<GroupId, ParticipantProgress>;
  /**
   * The partitions when the attempt began. If one is split, the leader of the new partition does not know what was
   * read, so the attempt is retried.
   */
  readonly groups: readonly GroupId[];
  /**
   * Monotonic ms that determines its position in the wait queues of keys. Retries keep the value of the first attempt.
   */
  readonly sinceMs: number;
  /** Monotonic ms. */
  deadlineMs: number;
  /** All returned objects have committed, so a client may see them before the transaction ends. */
  readonly isConfirmed: boolean;
  /** Monotonic ms up to which leaders keep its locks. */
  leaseUntilMs: number;
  /** Everything that it has read was current when it began to read (closed-timestamps.ts). */
  isOfOneSnapshot = true;
  /** Memory for the elements of large collections that it has fetched in pages, in bytes. */
  elementBytes = 0;
  /** Its view holds the keys as of a past timestamp. */
  readsPast = false;
  /** Records its steps for the slow log. */
  trace: Trace | null = null;
  /** The time by which its preparation has missed the commit timestamp that it had chosen, in ms. */
  lateMs = 0;
  /** Monotonic ms at which it last asked for locks. */
  lockRequestedAtMs = Number.NEGATIVE_INFINITY;
  /** Monotonic ms at which it asked for the global lock. */
  globallyLockedAtMs = Number.POSITIVE_INFINITY;
  /** It is expected only to read these keys, so it shares their locks. */
  readOnlyKeys = NO_KEYS;
  /** The partitions that it has asked to prepare. */
  preparing: readonly GroupId[] = [];
  #fate: 'open' | 'concluding' | 'abandoned' = 'open';

  constructor(
    view: TransactionView,
    fields: Pick<Attempt, Given>,
    participants = new Map<GroupId, ParticipantProgress>(),
  ) {
    this.id = fields.id;
    this.view = view;
    this.sessionMark = fields.sessionMark;
    this.mark = fields.mark;
    this.groups = fields.groups;
    this.sinceMs = fields.sinceMs;
    this.deadlineMs = fields.deadlineMs;
    this.isConfirmed = fields.isConfirmed;
    this.leaseUntilMs = fields.leaseUntilMs;
    this.participants = participants;
  }

  get name(): string {
    return transactionName(this.id);
  }

  get isAbandoned(): boolean {
    return this.#fate === 'abandoned';
  }

  /** The attempt is about to take effect, and cannot be abandoned any more. False if it has been. */
  conclude(): boolean {
    if (this.#fate === 'open') this.#fate = 'concluding';
    return this.#fate === 'concluding';
  }

  /** The attempt must not take effect. False if it is too late. */
  abandon(): boolean {
    if (this.#fate === 'open') this.#fate = 'abandoned';
    return this.#fate === 'abandoned';
  }

  /** The same attempt with another view, which receives the objects that leaders return. */
  over(view: TransactionView): Attempt {
    return new Attempt(view, this, this.participants);
  }

  participant(group: GroupId): ParticipantProgress {
    const present = this.participants.get(group);
    if (present !== undefined) return present;
    const participant = { term: 0, nowMs: 0, heardMs: 0, isLocked: false, requested: [], isWaiting: false };
    this.participants.set(group, participant);
    return participant;
  }

  /** Stores the objects that a leader returned. False if earlier ones came from another leader of the partition. */
  take(group: GroupId, names: readonly KeyName[], fetched: Fetched, heardMs: number): boolean {
    const participant = this.participant(group);
    if (!this.isConfirmed) {
      if (participant.term !== 0 && participant.term !== fetched.term) return false;
      participant.term = fetched.term;
    }
    if (participant.nowMs !== fetched.nowMs) participant.heardMs = heardMs;
    participant.nowMs = fetched.nowMs;
    if (fetched.term !== participant.closed?.term) this.isOfOneSnapshot = false;
    this.view.source.heard(fetched.nowMs, fetched.wallMs, heardMs);
    for (let i = 0; i < names.length; i++) {
      const object = mustExist(fetched.objects[i], 'a leader answers for each key');
      if (changeOf(object) > (participant.closed?.timestamp ?? 0)) this.isOfOneSnapshot = false;
      this.view.source.add(mustExist(names[i], 'a key was asked for'), object, fetched);
    }
    return true;
  }
}
