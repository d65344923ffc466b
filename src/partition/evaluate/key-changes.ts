/**
 * The changes of one evaluation, and how they are undone.
 *
 * A change sets the new value in the resident object at once, writes the record into the open batch, and stores the old
 * fields in a reused undo record. Changes are undone from the last to the first. evaluation-view.ts decides beforehand
 * whether a key may be changed.
 *
 * unsaved-keys.ts writes the record of the key itself, and subrecord-owners.ts keeps track of elements and pages that
 * are stored under an id. Each changed element of a large collection has a record too, which is written at once.
 *
 * Hot path (bench: compat/bench, SET).
 */
import { assert } from '../../base/assert.ts';
import type { Timestamp } from '../../base/ids.ts';
import { bareId, withSlot } from '../../base/subrecord-ids.ts';
import type { Savepoint } from '../../commands/framework/view.ts';
import { isCollection } from '../../values/codec.ts';
import { fieldExpiryOf, hasFieldExpired } from '../../values/collections/field-ttl.ts';
import { LargeCollection, type StoredOrder } from '../../values/collections/large.ts';
import { PackedCollection } from '../../values/collections/packed.ts';
import { type LockMark, markAfter, NO_MARK, withoutOwner } from '../../values/lock-marks.ts';
import { Lock } from '../../values/locks/lock.ts';
import { PagedString, pagesIdOf } from '../../values/string.ts';
import { idsOf, isStoredApart, type StoredApart, withIds } from '../../values/stored-ids.ts';
import { type Collection, DATABASE_COUNT, type Namespace, ONCE_NAMESPACE, type Value } from '../../values/value.ts';
import { ALL_DATABASES, type HoldState } from '../records/entry-format.ts';
import { NO_HOLDS } from '../records/partition-state.ts';
import type { Batch } from './batch.ts';
import type { CommitClock } from './commit-clock.ts';
import type { DataSize } from './data-size.ts';
import type { EvaluationContext, EvaluationHost } from './evaluation-context.ts';
import { MovedCollections } from './moved-collections.ts';
import type { OnceUsage } from './once-usage.ts';
import type { PreparedChanges } from './prepared-changes.ts';
import { deleteRecord, moveMember, writeElementRecord } from './record-writer.ts';
import type { ResidentTable } from './cache/resident.ts';
import type { ResidentKey } from './cache/resident-key.ts';
import { countMove, openCounts } from './stored/stored-counts.ts';
import type { Namespaces } from './namespaces.ts';
import { SubrecordOwners } from './stored/subrecord-owners.ts';
import { UndoLog, UndoMark, type UndoRecord } from './undo-log.ts';
import { UnsavedKeys } from './unsaved-keys.ts';

/** Number of expired elements that one look-up of a large collection deletes: a millisecond's work. */
const EXPIRED_PER_LOOKUP = 100;

function isSameOrder(one: LargeCollection, other: LargeCollection): boolean {
  return bareId(one.storedOrder?.id ?? '') === bareId(other.storedOrder?.id ?? '');
}

/** The components of the leader state that a change affects. */
export interface ChangedState {
  readonly residents: ResidentTable;
  readonly namespaces: Namespaces;
  readonly clock: CommitClock;
}

export class KeyChanges {
  /** Changed keys for which other requests may be waiting. */
  readonly touched: ResidentKey[] = [];
  /** True if another partition has decided and acknowledged these changes: they are accepted whatever their size. */
  isDecided = false;
  /** True if a swap has changed the meaning of database numbers. */
  hasSwapped = false;
  /** The namespaces that were flushed, one bit for each. */
  flushedBits = 0;
  holds: HoldState = NO_HOLDS;
  /** Null unless `max-data-size` is set. It is replaced only between evaluations. */
  size: DataSize | null = null;
  /** Null until the records are counted (leader/once-count.ts). */
  onceUsage: OnceUsage | null = null;
  readonly undoLog = new UndoLog();
  readonly moved = new MovedCollections();
  readonly unsaved: UnsavedKeys;
  readonly owners: SubrecordOwners;
  readonly #context: EvaluationContext;
  readonly #host: EvaluationHost;
  readonly #batch: Batch;
  readonly #residents: ResidentTable;
  readonly #namespaces: Namespaces;
  readonly #clock: CommitClock;
  #startPosition = 0;
  /** Number of unsaved keys before the present evaluation. */
  #startUnsaved = 0;
  #isAlone = true;

  constructor(context: EvaluationContext, { residents, namespaces, clock }: ChangedState) {
    this.#context = context;
    this.#host = context.host;
    this.#batch = context.batch;
    this.#residents = residents;
    this.#namespaces = namespaces;
    this.#clock = clock;
    this.unsaved = new UnsavedKeys(context, residents, namespaces);
    this.owners = new SubrecordOwners(context, clock, this.moved);
  }

  // -------------------------------------------------------------------------------------------------------------
  // One evaluation

  begin(): void {
    this.undoLog.count = 0;
    this.size?.begin();
    this.#startUnsaved = this.unsaved.keys.length;
    this.#startPosition = this.#batch.position;
    this.#isAlone = this.#batch.isEmpty;
    // `length = 0` would give back the array's memory, which the next change would allocate again.
    while (this.touched.length > 0) this.touched.pop();
    this.isDecided = false;
    this.hasSwapped = false;
    this.flushedBits = 0;
  }

  get isEmpty(): boolean {
    return this.undoLog.count === 0 && this.#batch.position <= this.#startPosition;
  }

  /** The position in the batch at which this evaluation has begun. */
  get startPosition(): number {
    return this.#startPosition;
  }

  /** True if the open batch holds only changes of this evaluation. */
  get isAlone(): boolean {
    return this.#isAlone;
  }

  /** Keeps the changes. */
  commit(): void {
    if (this.unsaved.keys.length !== 0 && this.#host.data.hasHistory) this.unsaved.saveAll();
    this.undoLog.clear();
  }

  undoAll(): void {
    this.#undoTo(0, this.#startPosition);
    this.unsaved.truncate(this.#startUnsaved);
  }

  savepoint(): UndoMark {
    return new UndoMark(this.undoLog.count, this.#batch.position);
  }

  rollback(savepoint: Savepoint): UndoMark {
    assert(savepoint instanceof UndoMark, 'a savepoint comes from the view that made it');
    this.#undoTo(savepoint.undoCount, savepoint.position);
    return savepoint;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Changing

  /** `forgetsPast`: point-in-time reads find no earlier version. */
  put(resident: ResidentKey, given: Value, expiresAtMs: number, forgetsPast: boolean, lockMark = NO_MARK): void {
    if (!this.isDecided) this.#batch.mustTakeChange(this.unsaved.bytesMax);
    this.#put(
      resident,
      given instanceof PagedString ? this.owners.placed(resident, given) : given,
      expiresAtMs,
      forgetsPast,
      lockMark,
    );
  }

  #put(resident: ResidentKey, value: Value, expiresAtMs: number, forgetsPast: boolean, lockMark: LockMark): void {
    const { value: old } = resident;
    const { timestamp } = this.#clock;
    const isExpiryOnly = expiresAtMs + resident.expiresAtMs !== 0 && this.#keepsValue(resident, value);
    const undo = this.undoLog.remember(resident);
    if (old === undefined) this.#namespaces.count(resident, 1);
    this.#namespaces.countExpiring(resident, resident.expiresAtMs, expiresAtMs);
    this.#uncount(resident);
    resident.value = value;
    resident.expiresAtMs = expiresAtMs;
    resident.lockMark = lockMark;
    this.#count(resident);
    resident.version = timestamp;
    resident.changedIndex = this.#batch.index;
    if (old instanceof LargeCollection && old !== value) this.owners.leave(resident, old);
    else if (old instanceof PagedString && old.id !== '' && old.id !== pagesIdOf(value))
      this.owners.leave(resident, old);
    if (typeof value !== 'string' && isCollection(value)) {
      if (value instanceof LargeCollection && old !== value) this.owners.storeElements(resident, value);
      this.unsaved.defer(resident, undo, isExpiryOnly);
    } else {
      if (value instanceof PagedString && value.id !== '' && value.id !== pagesIdOf(old))
        this.owners.own(resident, value.id);
      this.unsaved.saveNow(resident, undo, forgetsPast, isExpiryOnly);
    }
    this.#residents.charge(resident);
    this.schedule(resident);
    this.touched.push(resident);
  }

  /** True if the change feed is to learn that this revision has the value of the one before. */
  #keepsValue({ value: old, version, expiresAtMs }: ResidentKey, value: Value): boolean {
    const host = this.#host;
    if (!host.data.hasHistory || version === this.#clock.timestamp || !host.hasFeature('revisionOrder')) return false;
    if (hasFieldExpired(expiresAtMs, this.#clock.nowMs)) return false;
    // A cross-partition transaction brings a copy.
    if (old instanceof PackedCollection && value instanceof PackedCollection)
      return old.type === value.type && old.state === value.state && old.body === value.body;
    return old === value;
  }

  /** The key is about to change. */
  #uncount(resident: ResidentKey): void {
    this.size?.remove(resident);
    if (resident.namespace === ONCE_NAMESPACE) this.onceUsage?.change(resident, -1);
  }

  #count(resident: ResidentKey): void {
    this.size?.add(resident);
    if (resident.namespace === ONCE_NAMESPACE) this.onceUsage?.change(resident, 1);
  }

  /** The key or one of its elements may expire earlier than scheduled. */
  schedule(resident: ResidentKey): void {
    this.#context.expiries.schedule(resident);
  }

  /** `isMoved`: another key takes over the elements. */
  delete(resident: ResidentKey, isMoved = false): void {
    const old = resident.value;
    assert(old !== undefined, 'only a key that is there can be deleted');
    const { timestamp } = this.#clock;
    this.undoLog.remember(resident);
    this.unsaved.delete(resident, timestamp);
    this.#namespaces.count(resident, -1);
    this.#namespaces.countExpiring(resident, resident.expiresAtMs, 0);
    this.#uncount(resident);
    resident.value = undefined;
    resident.expiresAtMs = 0;
    resident.lockMark = NO_MARK;
    resident.version = timestamp;
    resident.changedIndex = this.#batch.index;
    if (isStoredApart(old) && !isMoved) this.owners.leave(resident, old);
    this.#residents.charge(resident);
    this.touched.push(resident);
    this.#residents.tombstones.add(resident);
  }

  /** If the key is a lock, removes the grants that have lapsed. This is accepted however full the log is. */
  dropLapsed(resident: ResidentKey, nowMs: number): void {
    const { value } = resident;
    if (!(value instanceof Lock)) return;
    const left = value.with(value.grantsAt(nowMs));
    this.#put(resident, left, resident.expiresAtMs, false, NO_MARK);
  }

  /** The absent key was created and deleted within the evaluation. No record changes, but WATCH must notice it. */
  renewAbsence(resident: ResidentKey): void {
    this.undoLog.remember(resident);
    resident.version = this.#clock.timestamp;
    // Until the version has committed, the next leader may give it to another change.
    resident.changedIndex = this.#batch.index;
    this.#residents.charge(resident);
    this.#residents.tombstones.add(resident);
  }

  /** Further changes of the evaluation are versions of their own, with this timestamp. */
  continueAt(timestamp: Timestamp): void {
    this.#saveUnsaved();
    this.#clock.step();
    this.#clock.commitAt(timestamp);
  }

  #saveUnsaved(): void {
    for (const resident of this.unsaved.keys) {
      if (resident.unsaved === null) continue;
      this.undoLog.remember(resident);
      this.unsaved.save(resident);
    }
  }

  flush(namespace: Namespace | 'all'): void {
    // If these records were written later, they would hide what is set after the flush.
    this.#saveUnsaved();
    const { timestamp } = this.#clock;
    this.#batch.flush(namespace === 'all' ? ALL_DATABASES : namespace, timestamp);
    this.#context.sweeper.prioritize(this.#host.clock.monotonicMs());
    const first = namespace === 'all' ? 0 : namespace;
    const last = namespace === 'all' ? DATABASE_COUNT - 1 : namespace;
    for (let flushed = first; flushed <= last; flushed++) {
      this.undoLog.add().restore = this.#namespaces.flush(flushed, timestamp);
      if (this.size !== null) this.undoLog.add().restore = this.size.flush(flushed);
      this.flushedBits |= 1 << flushed;
    }
    // The flush kills records up to its own timestamp, so later changes of this evaluation need a greater one.
    this.#clock.step();
  }

  swap(numbers: { readonly first: number; readonly second: number }): void {
    const change = { ...numbers, timestamp: this.#clock.timestamp };
    this.#batch.swap(change);
    this.undoLog.add().restore = this.#namespaces.swap(change, this.holds.floor);
    this.hasSwapped = true;
  }

  /** Writes new holds into the log. Must be the last action of an evaluation, because it is not undone. */
  hold(holds: HoldState): void {
    this.#batch.hold(holds);
    this.holds = holds;
  }

  /** Deletes a stored record that a flush has killed and no live key refers to. Only outside of requests. */
  dropDead(recordKey: Uint8Array, replaces: Timestamp): void {
    deleteRecord(this.#batch, recordKey, this.#clock.timestamp, replaces);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Collections

  /** Sets an element of the key's large collection, or removes it (undefined). The old element must be in memory. */
  setElement(
    resident: ResidentKey,
    collection: LargeCollection,
    [name, payload]: readonly [string, string | undefined],
  ): void {
    const undo = this.#change(resident);
    const counts = collection.isOrdered(name) ? openCounts(this.#host, resident, collection) : null;
    this.#uncount(resident);
    const before = collection.set(name, payload);
    this.#count(resident);
    if (resident.lockMark !== NO_MARK) {
      const hasEnded = payload === undefined || hasFieldExpired(fieldExpiryOf(before ?? ''), this.#clock.nowMs);
      if (hasEnded) resident.lockMark = withoutOwner(resident.lockMark, name);
    }
    undo.element = name;
    undo.payload = before;
    const target = this.owners.elementTarget(
      resident,
      collection.id,
      collection.storedName(name),
      before !== undefined,
    );
    writeElementRecord(this.#batch, target, payload);
    if (collection.storedOrder !== null && counts !== null) {
      const { slot, timestamp } = target;
      const member = { type: collection.type, name, before, after: payload };
      moveMember(this.#batch, { slot, id: collection.storedOrder.id, timestamp }, member);
      countMove(counts, member, 1);
      // If the function were assigned directly, V8 would allocate it in the old generation.
      const restore = (): void => countMove(counts, member, -1);
      undo.restore = restore;
    }
    this.#residents.charge(resident);
    if (collection.nextFieldExpiryMs !== 0) this.schedule(resident);
  }

  /**
   * Deletes expired elements. In a large collection it deletes some of those in memory, and only if others are left.
   * Like the deletion of an expired key, this is accepted however full the log is. Returns the number of elements left.
   */
  dropEnded(resident: ResidentKey, value: Collection, nowMs: number): number {
    const { isDecided } = this;
    this.isDecided = true;
    const left = value instanceof PackedCollection ? value.withoutEnded(nowMs) : value;
    if (left instanceof PackedCollection) {
      const { expiresAtMs, lockMark } = resident;
      this.put(resident, left, expiresAtMs, false, markAfter({ value, expiresAtMs, lockMark }, left, expiresAtMs));
    } else {
      for (const name of left.ended(nowMs, EXPIRED_PER_LOOKUP)) this.setElement(resident, left, [name, undefined]);
    }
    this.isDecided = isDecided;
    return left.count;
  }

  /**
   * Replaces the key's large collection with a changed copy. `changes`: what differs in the records of the elements.
   */
  exchange(resident: ResidentKey, copy: LargeCollection, changes: PreparedChanges): void {
    const undo = this.#change(resident);
    const original = resident.value;
    // The order may have been attached or given up since the copy was made, which does not change the version.
    if (original instanceof LargeCollection && copy.storedOrder !== null && isSameOrder(original, copy)) {
      const counts = openCounts(this.#host, resident, original);
      copy.counts = counts;
      for (const member of changes.members) countMove(counts, member, 1);
      undo.restore = () => {
        for (const member of changes.members) countMove(counts, member, -1);
      };
    } else {
      copy.storedOrder = null;
      const order = original instanceof LargeCollection ? original.storedOrder : null;
      if (order?.isComplete === true) this.owners.disown(resident, order.id, resident.version);
    }
    this.#uncount(resident);
    resident.value = copy;
    this.#count(resident);
    changes.addTo(this.#batch, this.#clock.timestamp);
    this.#residents.charge(resident);
    this.schedule(resident);
  }

  /** Gives a value and its expiry to another key. Its elements or pages keep their records, and so their slot. */
  move(held: StoredApart, from: ResidentKey, to: ResidentKey): void {
    if (!this.isDecided) this.#batch.mustTakeChange(this.unsaved.bytesMax);
    const slot = this.#host.slotOf(from.key);
    const isSameSlot = slot === this.#host.slotOf(to.key);
    // This need not be undone: the new ids are valid for the old key too.
    const value = withIds(held, (id) => (isSameSlot ? id : withSlot(id, slot)));
    for (const id of idsOf(value)) this.undoLog.add().restore = this.moved.add(id, this.#batch.index);
    this.#put(to, value, from.expiresAtMs, false, NO_MARK);
    this.delete(from, true);
  }

  /**
   * Points the key at copies of its elements or pages, which LevelDB holds under other ids. Earlier versions of the key
   * keep the old ids, so this is a new version. Only outside of requests, because it is not undone.
   */
  relocate(resident: ResidentKey, held: StoredApart, copyOf: (id: string) => string): void {
    if (held instanceof PagedString) {
      this.#put(resident, withIds(held, copyOf), resident.expiresAtMs, false, resident.lockMark);
      return;
    }
    this.#change(resident);
    this.owners.leave(resident, held);
    for (const id of idsOf(withIds(held, copyOf))) this.owners.own(resident, id);
    this.#context.expiries.expectStored(held.nextFieldExpiryMs);
  }

  /** Attaches the stored order of a collection to its key. Every member must have a record in that order. */
  keepOrder(resident: ResidentKey, collection: LargeCollection, order: StoredOrder): void {
    // The version stays: what the key holds does not change.
    const undo = this.undoLog.remember(resident);
    resident.changedIndex = this.#batch.index;
    this.owners.own(resident, order.id);
    this.unsaved.defer(resident, undo);
    collection.storedOrder = { ...order, isComplete: true };
  }

  /** Gives up the stored order of a collection. Only outside of requests. */
  dropOrder(resident: ResidentKey, collection: LargeCollection, { id }: StoredOrder): void {
    const undo = this.undoLog.remember(resident);
    resident.changedIndex = this.#batch.index;
    this.owners.disown(resident, id, this.#clock.timestamp);
    this.unsaved.defer(resident, undo);
    collection.storedOrder = null;
    collection.counts = null;
    collection.index = null;
    this.#residents.charge(resident);
  }

  /** Sets the state of the key's large collection. */
  setState(resident: ResidentKey, state: string): LargeCollection {
    const collection = resident.value;
    assert(collection instanceof LargeCollection, 'the key holds a large collection');
    this.#change(resident).state = collection.state;
    collection.state = state;
    return collection;
  }

  /** Something within the key's large collection changes. */
  #change(resident: ResidentKey): UndoRecord {
    if (!this.isDecided) this.#batch.mustTakeChange(this.unsaved.bytesMax);
    const { timestamp } = this.#clock;
    const undo = this.undoLog.remember(resident);
    if (resident.version !== timestamp) this.touched.push(resident);
    resident.version = timestamp;
    resident.changedIndex = this.#batch.index;
    this.unsaved.defer(resident, undo);
    return undo;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Taking back

  #undoTo(count: number, position: number): void {
    while (this.undoLog.count > count) {
      this.undoLog.count--;
      const undo = this.undoLog.at(this.undoLog.count);
      undo.restore?.();
      if (undo.resident !== null) this.#undoKey(undo.resident, undo);
      undo.clear();
    }
    this.#batch.truncate(position);
  }

  #undoKey(resident: ResidentKey, undo: UndoRecord): void {
    const wasPresent = undo.value !== undefined;
    const isNowPresent = resident.value !== undefined;
    if (wasPresent !== isNowPresent) this.#namespaces.count(resident, wasPresent ? 1 : -1);
    this.#namespaces.countExpiring(resident, resident.expiresAtMs, undo.expiresAtMs);
    this.#uncount(resident);
    resident.value = undo.value;
    resident.expiresAtMs = undo.expiresAtMs;
    resident.lockMark = undo.lockMark;
    resident.version = undo.version;
    resident.changedIndex = undo.changedIndex;
    resident.unsaved = undo.unsaved;
    if (undo.value instanceof LargeCollection) {
      if (undo.element !== null) undo.value.set(undo.element, undo.payload);
      if (undo.state !== null) undo.value.state = undo.state;
    }
    this.#count(resident);
    // The key was created here, and it is not known whether it was absent before: forgets it rather than guess.
    if (!wasPresent && undo.changedIndex === 0) this.#residents.drop(resident);
    else this.#residents.charge(resident);
    if (resident.scheduledAtMs === 0) this.schedule(resident);
  }
}
