/**
 * Locks that distributed transactions hold on the keys of one partition, at its leader.
 *
 * A participant is the share of one transaction that concerns this partition. It locks keys exclusively ('write'), or
 * shares them with other readers ('read'). Until the participant is prepared, its locks exist only in memory. Other
 * requests may then read the keys, because the transaction cannot have been decided yet, but must wait to change them.
 * Once the participant is prepared (a replicated record, see participant.ts), the transaction may have been decided and
 * acknowledged in another partition, so reads of keys that it writes wait too.
 *
 * A participant may also take the partition lock (for a flush). No other participant can hold locks then, and once this
 * one is prepared, all other requests wait. It waits only a short time for the locks of unprepared participants
 * (`LocalParticipants.preemptOthers`). If it reads all keys, it first takes the *global lock*, and other requests
 * wait from then on (evaluate/partition-wide/global-lock-specs.ts).
 *
 * A participant may also hold the *reservation* of a key: a client that waits for keys of several partitions was woken
 * because this key has something for it (evaluate/steps/reservations.ts). Until the participant is closed, nobody else
 * takes anything from the key; it can be read, and more can be added.
 *
 * Correctness does not depend on unprepared locks, because preparing a participant compares versions, or checks the
 * global lock. So they are simply dropped when this leader or the coordinator's node is lost, and when their lease
 * ends.
 */
import { assert } from '../../base/assert.ts';
import type { Timestamp } from '../../base/ids.ts';
import type { LargeCollection } from '../../values/collections/large.ts';
import { type Namespace, TRANSACTION_NAMESPACE } from '../../values/value.ts';
import { KeyMap } from './key-map.ts';
import type { Intent, LockMode, LockWait } from './transaction-messages.ts';
import type { KeyName, TransactionId } from './transaction-parts.ts';

export function transactionName({ node, epoch, counter }: TransactionId): string {
  return `${node}.${epoch}.${counter}`;
}

/** The queue of requests that concern all keys, and of those that must wait for them: first come, first served. */
export const ALL_PARTICIPANTS: KeyName = { namespace: TRANSACTION_NAMESPACE, key: '*' };

/** A point-in-time copy of a large collection. */
export interface CollectionCopy extends KeyName {
  readonly version: Timestamp;
  readonly collection: LargeCollection;
  /** Partition time of the copy, in ms. */
  readonly nowMs: number;
}

/** A large collection that arrives before the change that gives it to a key. */
export interface StagedValue extends KeyName {
  readonly collection: LargeCollection;
  /** All elements have arrived and are staged (leader/staged-writes.ts); then the collection has an id. */
  isComplete: boolean;
}

/** The share of one transaction that concerns this partition. */
export class Participant {
  readonly id: TransactionId;
  readonly name: string;
  /** The locks that it holds, with their mode. */
  readonly held = new Map<KeyLock, LockMode>();
  /** The key whose lock it waits for, and the payload of that request; null if it does not wait. */
  awaited: (KeyName & { readonly payload: Uint8Array }) | null = null;
  /** The key whose reservation it holds; null if it has none. */
  reservation: KeyLock | null = null;
  /** The content of its record once it is prepared; null before. */
  intent: Intent | null = null;
  /** Partition time in ms at which this leader learned that it was prepared. */
  preparedMs = 0;
  /** The transaction commits after this timestamp; 0 if this leader knows no better bound. */
  preparedAt: Timestamp = 0;
  /** A collection that is sent to another node; null if there is none. */
  copy: CollectionCopy | null = null;
  /** A collection that the transaction will give to a key; null if there is none. */
  stagedValue: StagedValue | null = null;
  /** The transaction is interactive, and its client may leave it idle for minutes. */
  isInteractive = false;
  /** Its locks are in the way of a request for the partition lock, so its lease was shortened. */
  isPreempted = false;
  /** Partition time in ms at which the request began, with its earlier attempts; 0 if that is not known. */
  sinceMs = 0;
  /** Partition time in ms at which it took the global lock; 0 if it has not. */
  globallyLockedAtMs = 0;
  /** Partition time in ms at which it is dropped unless it is prepared. */
  untilMs: number;

  constructor(id: TransactionId, untilMs: number) {
    this.id = id;
    this.name = transactionName(id);
    this.untilMs = untilMs;
  }

  get isPrepared(): boolean {
    return this.intent !== null;
  }
}

/** The holders of one key. Exists only while there is one. */
export class KeyLock implements KeyName {
  readonly namespace: Namespace;
  readonly key: string;
  writer: Participant | null = null;
  /** Null until the first one comes, because most locks are exclusive. */
  readers: Set<Participant> | null = null;
  /** The participant that holds the reservation; it may lock the key as well. */
  taker: Participant | null = null;
  /** A write waits for the key, or its lease is over. New readers then wait until the present holders have left. */
  isClosedToReaders = false;
  /**
   * A holder may be renewing or fencing a lease of the key, whose clock shows this time
   * (evaluate/leases/lease-clocks.ts).
   */
  clockStoppedAtMs: number | null = null;

  constructor(namespace: Namespace, key: string) {
    this.namespace = namespace;
    this.key = key;
  }

  /** The writer, or else the reader that has held the key longest. */
  get firstHolder(): Participant | null {
    const [reader = null] = this.readers ?? [];
    return this.writer ?? reader;
  }

  get isHeld(): boolean {
    return this.writer !== null || (this.readers?.size ?? 0) > 0 || this.taker !== null;
  }

  /** True if an evaluation for `participant` (null: for none) may read or change the key now. */
  admits(participant: Participant | null, isWrite: boolean): boolean {
    const { writer } = this;
    if (writer !== null && writer !== participant) return !isWrite && !writer.isPrepared;
    return !isWrite || this.#isSharedWithNoneBut(participant);
  }

  /** True if `participant` may lock the key. */
  isFree(participant: Participant | null, mode: LockMode): boolean {
    if (this.writer !== null && this.writer !== participant) return false;
    return mode === 'read' || (this.mayTake(participant) && this.#isSharedWithNoneBut(participant));
  }

  /** False if another participant holds the reservation of the key. */
  mayTake(participant: Participant | null): boolean {
    return this.taker === null || this.taker === participant;
  }

  #isSharedWithNoneBut(participant: Participant | null): boolean {
    const { readers } = this;
    if (readers === null || readers.size === 0) return true;
    return participant !== null && readers.size === 1 && readers.has(participant);
  }
}

/** True for the name that stands for the whole partition: no user key is in this namespace. */
export function isPartitionLock({ namespace }: KeyName): boolean {
  return namespace === TRANSACTION_NAMESPACE;
}

export class KeyLocks {
  /** The payloads of waiting lock requests whose transaction has ended. They must take no locks when they continue. */
  readonly withdrawn = new WeakSet<Uint8Array>();
  /** The participant that holds the partition lock. */
  #partitionLockHolder: Participant | null = null;
  readonly #byKey = new KeyMap<KeyLock>();
  #lockCount = 0;
  readonly #participants = new Map<string, Participant>();
  #preparedCount = 0;

  get isEmpty(): boolean {
    return this.#lockCount === 0;
  }

  get participants(): IterableIterator<Participant> {
    return this.#participants.values();
  }

  get participantCount(): number {
    return this.#participants.size;
  }

  get preparedCount(): number {
    return this.#preparedCount;
  }

  /** No prepared participant will commit at or below this timestamp; Infinity if none is prepared. */
  get preparedFloor(): Timestamp {
    let floor = Number.POSITIVE_INFINITY;
    if (this.#preparedCount === 0) return floor;
    for (const participant of this.#participants.values())
      if (participant.isPrepared && participant.preparedAt < floor) floor = participant.preparedAt;
    return floor;
  }

  /** Readers of keys that the participant writes wait from now on. */
  prepare(
    participant: Participant,
    intent: Intent,
    when: { readonly nowMs: number; readonly timestamp: Timestamp },
  ): void {
    assert(participant.intent === null, 'a participant is prepared once');
    participant.intent = intent;
    participant.preparedMs = when.nowMs;
    participant.preparedAt = when.timestamp;
    this.#preparedCount++;
  }

  find(namespace: Namespace, key: string): KeyLock | undefined {
    return this.#byKey.get(namespace, key);
  }

  /** The participants that wait for a lock, each with its first holder. */
  *waits(): Iterable<LockWait> {
    for (const { id, awaited, isInteractive } of this.#participants.values()) {
      const holder = awaited === null ? null : (this.find(awaited.namespace, awaited.key)?.firstHolder ?? null);
      if (holder !== null && holder.id !== id) yield { waiter: id, isInteractive, holder: holder.id };
    }
  }

  participant(id: TransactionId): Participant | undefined {
    return this.#participants.get(transactionName(id));
  }

  open(id: TransactionId, untilMs: number): Participant {
    const participant = new Participant(id, untilMs);
    assert(!this.#participants.has(participant.name), `transaction ${participant.name} has one participant here`);
    this.#participants.set(participant.name, participant);
    return participant;
  }

  /** The participant for which everything else waits; null if there is none. */
  get exclusiveHolder(): Participant | null {
    return this.#partitionLockHolder?.isPrepared === true ? this.#partitionLockHolder : this.globalLockHolder;
  }

  /** The participant that holds the global lock, until it is prepared; null if there is none. */
  get globalLockHolder(): Participant | null {
    const partitionLockHolder = this.#partitionLockHolder;
    return partitionLockHolder !== null &&
      partitionLockHolder.globallyLockedAtMs !== 0 &&
      !partitionLockHolder.isPrepared
      ? partitionLockHolder
      : null;
  }

  get isPartitionLocked(): boolean {
    return this.#partitionLockHolder !== null;
  }

  /** True if the participant holds the partition lock. */
  holdsPartitionLock(participant: Participant): boolean {
    return this.#partitionLockHolder === participant;
  }

  isFree(participant: Participant | null, name: KeyName, mode: LockMode): boolean {
    if (this.#partitionLockHolder !== null && this.#partitionLockHolder !== participant) return false;
    if (isPartitionLock(name) && this.#isHeldByOthers(participant)) return false;
    return this.find(name.namespace, name.key)?.isFree(participant, mode) ?? true;
  }

  #isHeldByOthers(participant: Participant | null): boolean {
    for (const other of this.#participants.values()) {
      if (other !== participant && (other.isPrepared || other.held.size > 0)) return true;
    }
    return false;
  }

  /** The key must be free for the participant. An exclusive lock stays exclusive. */
  take(participant: Participant, name: KeyName, mode: LockMode): KeyLock {
    const lock = this.#lockOf(name);
    assert(lock.isFree(participant, mode), 'a key that another transaction holds is not taken');
    if (lock.writer === participant) return lock;
    if (mode === 'write') {
      lock.readers?.delete(participant);
      lock.writer = participant;
    } else {
      lock.readers ??= new Set();
      lock.readers.add(participant);
    }
    participant.held.set(lock, mode);
    if (isPartitionLock(lock)) this.#partitionLockHolder = participant;
    return lock;
  }

  /** Gives the participant the reservation of a key that is free for writing. */
  call(participant: Participant, name: KeyName): KeyLock {
    const lock = this.#lockOf(name);
    assert(
      participant.reservation === null && lock.isFree(participant, 'write'),
      'a reservation is given once, and while no other holds the key',
    );
    lock.taker = participant;
    participant.reservation = lock;
    if (!participant.held.has(lock)) participant.held.set(lock, 'read');
    return lock;
  }

  #lockOf({ namespace, key }: KeyName): KeyLock {
    const present = this.find(namespace, key);
    if (present !== undefined) return present;
    const lock = new KeyLock(namespace, key);
    this.#byKey.set(namespace, key, lock);
    this.#lockCount++;
    return lock;
  }

  /** Releases all locks of the participant and returns them: other requests may wait for these keys. */
  close(participant: Participant): readonly KeyLock[] {
    if (this.#partitionLockHolder === participant) this.#partitionLockHolder = null;
    if (this.#participants.delete(participant.name) && participant.isPrepared) this.#preparedCount--;
    const released = [...participant.held.keys()];
    participant.held.clear();
    for (const lock of released) {
      if (lock.writer === participant) {
        lock.writer = null;
        lock.clockStoppedAtMs = null;
      }
      if (lock.taker === participant) lock.taker = null;
      lock.readers?.delete(participant);
      if (lock.isHeld) continue;
      this.#byKey.delete(lock.namespace, lock.key);
      this.#lockCount--;
    }
    return released;
  }
}
