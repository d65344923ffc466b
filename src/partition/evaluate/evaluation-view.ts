/**
 * This folder evaluates commands against the resident keys of a partition, and collects their changes for the log.
 * `EvaluationView` is its entry point: an evaluation reads and changes keys through it, including uncommitted state.
 * Only leader/ evaluates; txn/ uses some of the exceptions and codecs.
 *
 * The view decides what an evaluation sees, and when it must wait. key-changes.ts makes and undoes its changes,
 * local-participants.ts handles the locks of transactions, and commit-clock.ts assigns timestamps. An evaluation that
 * throws is undone completely.
 *
 * Hot path (bench: compat/bench, GET and SET). A read is one hash look-up.
 *
 * Invariant: `observedIndex` is the greatest log index whose change the evaluation has seen, absent keys included. Its
 * answer may leave once that index has committed.
 */
import { mustExist } from '../../base/assert.ts';
import { type LogIndex, SLOT_COUNT, type Timestamp } from '../../base/ids.ts';
import { isPauseDue } from '../../base/pause.ts';
import type { Random } from '../../base/platform.ts';
import type { Args } from '../../commands/framework/args.ts';
import type { EncodingLimits } from '../../commands/framework/encoding-limits.ts';
import { KEY_EVENTS, type KeyEventName } from '../../commands/framework/key-events.ts';
import type { Publication } from '../../commands/framework/publication.ts';
import type {
  KeyObject,
  PastView,
  Runnable,
  RunningScript,
  Savepoint,
  ScanPage,
  ScanRequest,
  View,
  WantedElements,
} from '../../commands/framework/view.ts';
import { CROSS_CLASS, fail } from '../../resp/errors.ts';
import type { ErrorReply, Protocol, Reply } from '../../resp/reply.ts';
import { isCollection } from '../../values/codec.ts';
import { fieldExpiryOf, hasFieldExpired } from '../../values/collections/field-ttl.ts';
import { fitted, type LargeCollection } from '../../values/collections/large.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import { DATABASE_COUNT, EPHEMERAL_DATABASE, type Namespace, type Value } from '../../values/value.ts';
import { earlierNamespaces } from '../records/databases.ts';
import type { KeyName } from '../records/key-locks.ts';
import { type HoldState, NO_HOLDS, type PartitionState } from '../records/partition-state.ts';
import { hasAllSlots } from '../records/splits.ts';
import type { Batch } from './batch.ts';
import { CommitClock } from './commit-clock.ts';
import type { EvaluationContext } from './evaluation-context.ts';
import { WrongPartition, Suspend, RequestAborted, untilChanged } from './evaluation-interrupts.ts';
import { KeyChanges } from './key-changes.ts';
import { Outbox } from './outbox.ts';
import type { PreparedChanges } from './prepared-changes.ts';
import { isPresent, type MemoryBudget, type ResidentKey, ResidentTable } from './resident.ts';
import { Namespaces } from './namespaces.ts';
import { StoredElements } from './stored-elements.ts';
import { type NewestKey, StoredKeys } from './stored-keys.ts';
import { LocalParticipants } from './local-participants.ts';

export interface ExpiredKey extends KeyName {
  /** False if only some of its elements have expired. */
  readonly isGone: boolean;
}

export class EvaluationView implements View {
  /** The clock's time, except under the global lock (partition-wide/global-lock-specs.ts). */
  nowMs = 0;
  protocol: Protocol = 2;
  waits = 0;
  remembered = '';
  firstRunMs = 0;
  mayWait = false;
  isNoTouch = false;
  countsLookups = false;
  /** True if the evaluation may continue in a later tick. */
  mayPause = false;
  /** True if the evaluation must end at its first pause, because it has no job that could continue it. */
  hasPriority = false;
  script: RunningScript | null = null;
  /** True if the answer may leave at once, because its receiver validates it before relying on it. */
  isUnconfirmed = false;
  /** Counted look-ups of this evaluation that found a key, and that did not. */
  hits = 0;
  misses = 0;
  observedIndex: LogIndex = 0;
  /** Keys that this evaluation has found expired, or in which it has found expired elements. */
  expired: ExpiredKey[] = [];
  /** The answer carries these messages (records/publications.ts). */
  readonly outbox = new Outbox();
  /** Classes of events that this evaluation emits; 0: none. */
  eventClasses = 0;

  readonly random: Random;
  readonly ephemeral: View['ephemeral'];
  readonly disks: EvaluationContext['host']['disks'];
  readonly residents: ResidentTable;
  readonly namespaces: Namespaces;
  readonly clock: CommitClock;
  readonly changes: KeyChanges;
  readonly stored: StoredKeys;
  readonly #elements: StoredElements;
  readonly participants: LocalParticipants;
  readonly keyspace = this;
  readonly databases = this;
  readonly #context: EvaluationContext;
  readonly #batch: Batch;
  #holds: HoldState = NO_HOLDS;
  /** Monotonic ms at which this slice first checked whether to pause; -1 = none yet. */
  #sliceSinceMs = -1;

  constructor(context: EvaluationContext, budget: MemoryBudget) {
    this.#context = context;
    this.#batch = context.batch;
    this.random = context.host.random;
    this.ephemeral = context.host.ephemeral;
    this.disks = context.host.disks;
    const residents = new ResidentTable(budget, context.locks, this.random.fork('resident keys').u32());
    const namespaces = new Namespaces(context.batch, residents);
    const clock = new CommitClock(context.host, context.batch);
    this.residents = residents;
    this.namespaces = namespaces;
    this.clock = clock;
    this.changes = new KeyChanges(context, { residents, namespaces, clock });
    this.stored = new StoredKeys(context, { residents, namespaces, clock });
    this.#elements = new StoredElements(context, residents);
    this.participants = new LocalParticipants(context, residents, clock);
  }

  /** Drops all uncommitted state and starts from the applied state. */
  reset(state: PartitionState): void {
    this.residents.clear();
    this.namespaces.reset(state);
    this.clock.reset(state.lastTimestamp);
    this.residents.forgetUpTo(this.clock.last);
    this.#holds = state.holds;
  }

  // -------------------------------------------------------------------------------------------------------------
  // One evaluation

  begin(nowMs: number, protocol: Protocol): void {
    this.clock.begin(nowMs);
    this.nowMs = nowMs;
    this.changes.begin();
    this.stored.begin();
    this.participants.own = null;
    this.protocol = protocol;
    this.waits = 0;
    this.remembered = '';
    this.firstRunMs = nowMs;
    this.mayWait = false;
    this.isNoTouch = false;
    this.countsLookups = false;
    this.mayPause = false;
    this.hasPriority = false;
    this.#sliceSinceMs = -1;
    this.script = null;
    this.isUnconfirmed = false;
    this.hits = 0;
    this.misses = 0;
    // The last swap determines which namespace a database number names, so the answer depends on it.
    this.observedIndex = this.namespaces.swapIndex;
    if (this.expired.length !== 0) this.expired = [];
    this.outbox.clear();
  }

  get hasChanged(): boolean {
    return !this.changes.isEmpty;
  }

  get isPauseDue(): boolean {
    if (!this.mayPause) return this.hasPriority;
    const { clock } = this.#context.host;
    if (this.#sliceSinceMs === -1) this.#sliceSinceMs = clock.monotonicMs();
    return isPauseDue(clock, this.#sliceSinceMs);
  }

  /** The same evaluation continues in a later tick. */
  beginSlice(): void {
    this.#sliceSinceMs = this.#context.host.clock.monotonicMs();
  }

  /** Keeps the changes of the evaluation. */
  commit(): void {
    this.clock.commit();
    this.changes.commit();
  }

  /** Undoes all changes of the evaluation. */
  undoAll(): void {
    this.changes.undoAll();
    this.#forgetUndone();
  }

  /** LevelDB holds everything up to `index`. */
  applied(index: LogIndex): void {
    for (const name of this.residents.tombstones.applied(index)) this.participants.recordGone(name);
  }

  savepoint(): Savepoint {
    const mark = this.changes.savepoint();
    mark.publicationCount = this.outbox.count;
    return mark;
  }

  rollback(savepoint: Savepoint): void {
    this.outbox.truncate(this.changes.rollback(savepoint).publicationCount);
    this.#forgetUndone();
  }

  publish(publication: Publication): void {
    this.outbox.add(publication);
  }

  notify(event: KeyEventName, namespace: Namespace, key: string): void {
    if (this.eventClasses !== 0) this.#emit(event, namespace, key);
  }

  #emit(name: KeyEventName, namespace: Namespace, key: string): void {
    const eventClass = KEY_EVENTS[name];
    // Locks and sequences are not Redis keys.
    if ((this.eventClasses & eventClass) === 0 || namespace >= DATABASE_COUNT) return;
    this.outbox.addEvent({ eventClass, name, database: this.databaseOf(namespace), key });
  }

  /** The evaluation may have observed its own changes, which will not be in any entry. */
  #forgetUndone(): void {
    this.observedIndex = Math.min(this.observedIndex, this.evaluatedIndex);
  }

  abort(reply: ErrorReply): never {
    throw new RequestAborted(reply);
  }

  get encodingLimits(): EncodingLimits {
    return this.#context.host.encodingLimits();
  }

  nowOf(): number {
    return this.nowMs;
  }

  get wallMs(): number {
    return this.nowMs + this.#context.time.wallAheadMs;
  }

  wallAheadOf(): number {
    return this.#context.time.wallAheadMs;
  }

  get timestamp(): Timestamp {
    return this.clock.timestamp;
  }

  get revision(): Timestamp {
    return this.clock.timestamp;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Reading keys

  find(namespace: Namespace, key: string): KeyObject | undefined {
    const resident = this.#live(namespace, key);
    if (resident !== undefined && !this.isNoTouch) this.#accessed(resident);
    return this.#counted(resident) ?? this.#missed(namespace, key);
  }

  #missed(namespace: Namespace, key: string): undefined {
    if (this.countsLookups && this.eventClasses !== 0) this.#emit('keymiss', namespace, key);
  }

  touch(namespace: Namespace, key: string, secondsAgo = 0): boolean {
    const resident = this.#counted(this.#live(namespace, key));
    if (resident === undefined) {
      this.#missed(namespace, key);
      return false;
    }
    this.#accessed(resident);
    resident.accessedAtSeconds -= secondsAgo;
    return true;
  }

  #accessed(resident: ResidentKey): void {
    resident.isReferenced = true;
    resident.accessedAtSeconds = this.clock.nowSeconds;
  }

  peek(namespace: Namespace, key: string): KeyObject | undefined {
    return this.#counted(this.#live(namespace, key)) ?? this.#missed(namespace, key);
  }

  #counted(resident: ResidentKey | undefined): (ResidentKey & KeyObject) | undefined {
    if (resident === undefined || !isPresent(resident)) {
      if (this.countsLookups) this.misses++;
      return undefined;
    }
    if (this.countsLookups) this.hits++;
    return resident;
  }

  version(namespace: Namespace, key: string): Timestamp {
    const resident = this.#live(namespace, key);
    if (resident?.value !== undefined) return this.changedAt(resident);
    return Math.max(this.absentSince(namespace, key), this.settledTimestamp);
  }

  /** When the key changed last, or when its database got its present number, whichever is later. */
  changedAt({ namespace, version }: { readonly namespace: Namespace; readonly version: Timestamp }): Timestamp {
    return Math.max(version, this.namespaces.namedAt(namespace));
  }

  /**
   * A timestamp at or after which the absent key has not existed in the database of this number. As in Redis, a swap
   * changes nothing for a key that neither database has, so the namespaces that had the number before are checked too.
   */
  absentSince(namespace: Namespace, key: string): Timestamp {
    let since = this.#tombstoneOf(namespace, key);
    if (since >= this.namespaces.namedAt(namespace)) return since;
    const { databases } = this.namespaces;
    for (const { namespace: earlier, until } of earlierNamespaces(databases, namespace)) {
      if (since >= until) return since;
      const isThere = this.#resident(earlier, key)?.value !== undefined;
      const went = this.#tombstoneOf(earlier, key);
      // Events in that namespace after the swap hide the earlier ones.
      if (isThere || went > until) return until;
      since = Math.max(since, went);
    }
    return Math.max(since, databases.earlierSwap);
  }

  /**
   * The time at which an absent key was deleted: from its tombstone, or if that is forgotten, the latest time possible.
   */
  #tombstoneOf(namespace: Namespace, key: string): Timestamp {
    return this.residents.get(namespace, key)?.version ?? this.residents.forgottenVersion;
  }

  /**
   * Everything that this leader or a later one evaluates from now on has a version above this one, except prepared
   * participants.
   */
  get settledTimestamp(): Timestamp {
    return this.#context.host.appliedState.lastTimestamp;
  }

  /**
   * True if the key has not changed since `version`. An expired key has changed, even if a transaction holds it: the
   * caller may be that transaction, which must not wait for itself.
   */
  isUnchanged(namespace: Namespace, key: string, version: Timestamp): boolean {
    const resident = this.#resident(namespace, key);
    if (resident?.value === undefined) return this.absentSince(namespace, key) <= version;
    const isOver = resident.expiresAtMs !== 0 && resident.expiresAtMs <= this.nowMs;
    return !isOver && this.changedAt(resident) === version;
  }

  /** Brings the key into memory, if it exists. */
  load(namespace: Namespace, key: string): void {
    this.#resident(namespace, key);
  }

  /** The resident key if it exists and has not expired; otherwise undefined, or its tombstone. */
  #live(namespace: Namespace, key: string): ResidentKey | undefined {
    const resident = this.#resident(namespace, key);
    if (resident === undefined || resident.value === undefined) return resident;
    const { expiresAtMs, value } = resident;
    if (expiresAtMs !== 0 && expiresAtMs <= this.nowMs) return this.#expire(resident);
    if (typeof value === 'string' || !isCollection(value) || !hasFieldExpired(value.nextDueMs, this.nowMs))
      return resident;
    if (hasFieldExpired(value.lastFieldExpiryMs, this.nowMs)) return this.#expire(resident, true);
    if (resident.lock !== null) this.participants.pass(resident.lock, true);
    this.expired.push({ namespace, key, isGone: false });
    this.changes.dropEnded(resident, value, this.nowMs);
    this.notify('hexpired', namespace, key);
    this.#observe(resident.changedIndex);
    // A large collection that is not fully loaded may only now prove to be empty.
    return value.count === 0 ? this.#expire(resident, true) : resident;
  }

  /** `isByFields`: the last of its fields has expired. */
  #expire(resident: ResidentKey, isByFields = false): undefined {
    const { namespace, key, lock } = resident;
    if (lock !== null) this.participants.pass(lock, true);
    this.expired.push({ namespace, key, isGone: true });
    this.#delete(resident);
    if (isByFields) this.notify('hexpired', namespace, key);
    this.notify(isByFields ? 'del' : 'expired', namespace, key);
  }

  /** The resident key if the partition has the key, expired or not. Loads it if necessary. */
  #resident(namespace: Namespace, key: string): ResidentKey | undefined {
    const resident = this.residents.get(namespace, key);
    if (resident === undefined) {
      this.participants.passToRead(namespace, key);
      if (this.stored.isKnownAbsent(namespace, key)) return undefined;
      this.#observe(this.namespaces.flushIndex(namespace));
      return this.stored.load(namespace, key);
    }
    if (resident.lock !== null) this.participants.pass(resident.lock, false);
    this.#observe(resident.changedIndex);
    return resident;
  }

  #observe(index: LogIndex): void {
    if (index > this.observedIndex) this.observedIndex = index;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Reading all keys

  keyCount(namespace: Namespace): number {
    this.#observeAll();
    return this.namespaces.keyCount(namespace);
  }

  expiring(database: Namespace): { readonly count: number; readonly averageTtlMs: number } {
    this.#observeAll();
    const count = this.namespaces.expiringCount(database);
    return { count, averageTtlMs: count === 0 ? 0 : this.#context.expiries.averageTtlMs(database, this.nowMs) };
  }

  beforeAllKeys(): void {
    const { first, last } = this.#context.host.slots;
    if (first !== 0 || last !== SLOT_COUNT - 1) throw new WrongPartition();
  }

  scan(request: ScanRequest): ScanPage {
    // Correcting the page looks up keys as well; these look-ups are not the command's.
    const { countsLookups } = this;
    this.countsLookups = false;
    const page = this.#context.scans.next(request, this.nowMs);
    this.countsLookups = countsLookups;
    if (page === undefined) throw new Suspend({ kind: 'range', request });
    this.#observeAll();
    return page;
  }

  randomKey(namespace: Namespace): string | undefined {
    return this.keyCount(namespace) === 0 ? undefined : this.#context.scans.randomKey(namespace);
  }

  /** Counts and scans depend on all changes so far. */
  #observeAll(): void {
    this.participants.passAll();
    this.observeEvaluated();
  }

  /** The answer must wait until everything evaluated so far has committed. */
  observeEvaluated(): void {
    this.#observe(this.#batch.index === 0 ? 0 : this.#batch.index - 1);
    if (!this.#batch.isEmpty) this.#observe(this.#batch.index);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Changing

  put(namespace: Namespace, key: string, value: Value, expiresAtMs: number, forgetsPast = false): void {
    if (expiresAtMs !== 0 && expiresAtMs <= this.nowMs) {
      if (this.eventClasses !== 0) this.#emitNew(namespace, key, this.#resident(namespace, key));
      this.erase(namespace, key);
    } else {
      this.store(namespace, key, value, expiresAtMs, forgetsPast);
    }
  }

  /**
   * As `put`, for a cross-partition transaction. If the key's expiry has passed since its command was evaluated, the
   * key is still stored and then expires like any other, with the usual notifications. Point-in-time reads find it
   * until its expiry.
   */
  store(namespace: Namespace, key: string, value: Value, expiresAtMs: number, forgetsPast = false): void {
    const present = this.#resident(namespace, key);
    this.participants.passToChange(namespace, key, present);
    if (this.eventClasses !== 0) this.#emitNew(namespace, key, present);
    const resident = present ?? this.residents.add(namespace, key);
    const forgets = forgetsPast && this.#holds.floor === 0;
    if (typeof value === 'string' || !isCollection(value)) this.changes.put(resident, value, expiresAtMs, forgets);
    else {
      // The record of a collection is written later, and does not drop the key's history.
      if (forgets) this.changes.put(resident, '', 0, true);
      this.changes.put(resident, fitted(value, this.random), expiresAtMs, false);
    }
    this.#accessed(resident);
  }

  /** A command that does not look the key up replaces one that has expired. */
  #emitNew(namespace: Namespace, key: string, present: ResidentKey | undefined): void {
    const isThere = present?.value !== undefined;
    const hasExpired = isThere && present.expiresAtMs !== 0 && present.expiresAtMs <= this.nowMs;
    if (hasExpired) this.#emit('expired', namespace, key);
    if (hasExpired || !isThere) this.#emit('new', namespace, key);
  }

  element(namespace: Namespace, key: string, name: string): string | undefined {
    const resident = this.#present(namespace, key);
    const payload = this.#elements.get(resident, name);
    const fieldExpiresAtMs = payload === undefined ? 0 : fieldExpiryOf(payload);
    if (fieldExpiresAtMs === 0) return payload;
    if (fieldExpiresAtMs > this.nowMs) {
      this.changes.schedule(resident);
      return payload;
    }
    // The end of the evaluation deletes it, now that it is in memory.
    if (resident.lock !== null) this.participants.pass(resident.lock, true);
    this.expired.push({ namespace, key, isGone: false });
    return undefined;
  }

  get endedUntilMs(): number {
    return this.nowMs;
  }

  allElements(namespace: Namespace, key: string, wanted?: WantedElements): LargeCollection {
    return this.#elements.all(this.#present(namespace, key), wanted);
  }

  setElement(namespace: Namespace, key: string, name: string, payload: string | undefined): LargeCollection {
    const resident = this.#toChange(namespace, key);
    const collection = this.#elements.toChange(resident, name);
    this.changes.setElement(resident, collection, [name, payload]);
    return collection;
  }

  /** Replaces the key's large collection with a changed copy; see KeyChanges. */
  exchange({ namespace, key }: KeyName, copy: LargeCollection, changes: PreparedChanges): void {
    this.changes.exchange(this.#toChange(namespace, key), copy, changes);
  }

  setElementState(namespace: Namespace, key: string, state: string): LargeCollection {
    const resident = this.#toChange(namespace, key);
    return this.changes.setState(resident, state);
  }

  #toChange(namespace: Namespace, key: string): ResidentKey {
    const resident = this.#present(namespace, key);
    this.participants.passToChange(namespace, key, resident);
    this.#accessed(resident);
    return resident;
  }

  /** The key was found; in an evaluation that spans ticks it may have left memory since. */
  #present(namespace: Namespace, key: string): ResidentKey {
    return mustExist(this.#resident(namespace, key), 'a collection that was found is there');
  }

  remove(namespace: Namespace, key: string): boolean {
    const resident = this.#resident(namespace, key);
    if (resident?.value === undefined) return false;
    if (resident.lock !== null) this.participants.pass(resident.lock, true);
    const wasLive = resident.expiresAtMs === 0 || resident.expiresAtMs > this.nowMs;
    this.#delete(resident);
    return wasLive;
  }

  #delete(resident: ResidentKey): void {
    this.changes.delete(resident);
    this.#observe(resident.changedIndex);
  }

  /** The key is absent now. If it was absent before the evaluation too, only its version changes. */
  erase(namespace: Namespace, key: string): void {
    if (this.remove(namespace, key)) return;
    const present = this.residents.get(namespace, key);
    this.participants.passToChange(namespace, key, present);
    this.changes.renewAbsence(present ?? this.residents.add(namespace, key));
  }

  /**
   * After a split, other partitions must change, too: only a step of a transaction that spans all of them may proceed.
   */
  #mustBeAll(): void {
    const { slots } = this.#context.host.appliedState;
    if (this.participants.own === null && slots !== null && !hasAllSlots(slots)) throw new WrongPartition();
  }

  flush(namespace: Namespace | 'all'): void {
    this.#mustBeAll();
    this.participants.passAll();
    this.participants.closeOthers();
    this.changes.flush(namespace);
  }

  run(command: Runnable, args: Args): Reply {
    return command.run(this, args);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Databases

  namespaceOf(database: number): Namespace {
    if (this.ephemeral === undefined) return this.namespaces.namespaceOf(database);
    return database === EPHEMERAL_DATABASE ? 0 : fail(CROSS_CLASS);
  }

  databaseOf(namespace: Namespace): number {
    return this.ephemeral === undefined ? this.namespaces.numberOf(namespace) : EPHEMERAL_DATABASE;
  }

  swap(first: number, second: number): void {
    this.#mustBeAll();
    this.participants.passAll();
    this.participants.closeOthers();
    this.changes.swap({ first, second }, this.#holds.floor);
  }

  // -------------------------------------------------------------------------------------------------------------
  // The past (history-reads.ts)

  get past(): PastView {
    return this.#context.past;
  }

  /**
   * Ensures that once the answer may leave, nothing is committed at or below `at` by this leader or a later one, except
   * what was evaluated before. Throws ReplyError if `at` lies in the future. `isNamed`: see CommitClock.promise.
   */
  promise(at: Timestamp, isNamed = false): void {
    if (this.clock.promise(at, isNamed)) this.#observeAll();
  }

  /** Index of the entry after which LevelDB holds everything evaluated so far that was committed at or below `at`. */
  settledIndex(at: Timestamp): LogIndex {
    return at <= this.#context.host.appliedState.lastTimestamp ? this.clock.backdatedIndex : this.evaluatedIndex;
  }

  /** Index of the entry that holds the last change evaluated so far and not undone. */
  get evaluatedIndex(): LogIndex {
    return this.#batch.isEmpty ? this.#batch.index - 1 : this.#batch.index;
  }

  /** The newest state of a key, expired or not, without making it resident. */
  newest(namespace: Namespace, key: string): NewestKey {
    const resident = this.residents.get(namespace, key);
    if (resident === undefined) {
      this.participants.passToRead(namespace, key);
      this.#observe(this.namespaces.flushIndex(namespace));
      return this.stored.newest(namespace, key);
    }
    if (resident.lock !== null) this.participants.pass(resident.lock, false);
    this.#observe(resident.changedIndex);
    const { version, value, expiresAtMs } = resident;
    return { version, value, expiresAtMs };
  }

  get holds(): HoldState {
    return this.#holds;
  }

  /** Writes new holds into the log. Must be the last action of an evaluation, because it is not undone. */
  hold(holds: HoldState): void {
    this.#batch.hold(holds);
    this.#holds = holds;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Waiting

  waitFor(keys: readonly KeyName[], deadlineMs: number, type: CollectionType | null = null): never {
    throw untilChanged(keys, deadlineMs, type);
  }

  waiterCount(namespace: Namespace, key: string): number {
    return this.#context.waits.waiterCount(namespace, key);
  }
}
