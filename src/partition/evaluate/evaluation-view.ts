/**
 * This folder evaluates commands against the resident keys of a partition, and collects their changes for the log.
 * `EvaluationView` is its entry point: an evaluation reads and changes keys through it, including uncommitted state.
 * Only leader/ evaluates; txn/ uses some of the exceptions and codecs.
 *
 * key-reads.ts finds keys, live-keys.ts deletes those that have expired, key-changes.ts makes and undoes changes,
 * local-participants.ts handles the locks of transactions, and commit-clock.ts assigns timestamps. An evaluation that
 * throws is undone completely.
 *
 * Hot path (bench: compat/bench, GET and SET).
 */
import { mustFitAnswer } from '../../commands/framework/answer-size.ts';
import { mustExist } from '../../base/assert.ts';
import type { LogIndex, Slot, Timestamp } from '../../base/ids.ts';
import { isPauseDue } from '../../base/pause.ts';
import type { Random } from '../../base/platform.ts';
import { slotOfId } from '../../base/subrecord-ids.ts';
import { type Accesses, countAfterAccess } from '../../commands/framework/access-frequency.ts';
import type { Args } from '../../commands/framework/args.ts';
import type { EncodingLimits } from '../../commands/framework/encoding-limits.ts';
import type { CommandFeature } from '../../commands/framework/features.ts';
import type { KeyEventName } from '../../commands/framework/key-events.ts';
import { leaseTimeOf } from '../../commands/framework/lookup.ts';
import type { Publication, ScriptReads } from '../../commands/framework/publication.ts';
import type {
  AwaitedKey,
  KeyObject,
  KeyWaiter,
  PastView,
  PutOptions,
  Runnable,
  RunningScript,
  Savepoint,
  View,
  WantedElements,
} from '../../commands/framework/view.ts';
import { markOfWrite, mayBecomeLock } from '../../commands/locks/key-tokens.ts';
import { isLockKey, lockKeysOf } from '../../commands/locks/lock-keys.ts';
import { CROSS_CLASS, fail } from '../../resp/errors.ts';
import type { ErrorReply, Protocol, Reply } from '../../resp/reply.ts';
import { METADATA_SLOT } from '../../storage/data/keys.ts';
import { type LockMark, markAfter, markOf, NO_MARK } from '../../values/lock-marks.ts';
import { isCollection } from '../../values/codec.ts';
import { hasFieldExpired } from '../../values/collections/field-ttl.ts';
import { fitted, LargeCollection } from '../../values/collections/large.ts';
import { Lock } from '../../values/locks/lock.ts';
import type { StoredApart } from '../../values/stored-ids.ts';
import { ALL_BYTES, type ByteRange, PagedString } from '../../values/string.ts';
import { DATABASE_COUNT, EPHEMERAL_DATABASE, type Namespace, type Value } from '../../values/value.ts';
import { PACKED_PER_EVALUATION } from '../limits.ts';
import type { PartitionState } from '../records/partition-state.ts';
import { isAcross } from '../records/split-scan.ts';
import type { KeyName } from '../records/transaction-parts.ts';
import { CommitClock } from './commit-clock.ts';
import type { EvaluationContext } from './evaluation-context.ts';
import { RequestAborted, untilChanged } from './evaluation-interrupts.ts';
import { EventFilter } from './event-filter.ts';
import { KeyChanges } from './key-changes.ts';
import { KeyReads } from './key-reads.ts';
import { LeaseClocks } from './leases/lease-clocks.ts';
import { LiveKeys } from './live-keys.ts';
import { Outbox } from './outbox.ts';
import { PartitionKeyspace } from './partition-keyspace.ts';
import type { PreparedChanges } from './prepared-changes.ts';
import { type MemoryBudget, ResidentTable } from './cache/resident.ts';
import { isPresent, type ResidentKey } from './cache/resident-key.ts';
import { Namespaces } from './namespaces.ts';
import { StoredElements } from './stored/stored-elements.ts';
import { StoredKeys } from './stored/stored-keys.ts';
import { StoredPages } from './stored/stored-pages.ts';
import type { UndoMark } from './undo-log.ts';
import { LocalParticipants } from './local-participants.ts';

interface StoreOptions {
  readonly forgetsPast?: boolean;
  readonly lockMark?: LockMark | undefined;
}

export class EvaluationView implements View {
  /** The clock's time, except under the global lock (partition-wide/global-lock-specs.ts). */
  nowMs = 0;
  protocol: Protocol = 2;
  client = '';
  waits = 0;
  remembered = '';
  firstRunMs = 0;
  mayWait = false;
  isUnblocked = false;
  isNoTouch = false;
  countsLookups = false;
  /** True if the evaluation may continue in a later tick. */
  mayPause = false;
  /** True if the evaluation must end at its first pause, because it has no job that could continue it. */
  hasPriority = false;
  /** True if the changes are sent to a coordinator, which needs all elements or pages of each new value. */
  isForCoordinator = false;
  /** The first slot that leaves the partition in a split that is under way; null if there is none. */
  splitAt: Slot | null = null;
  script: RunningScript | null = null;
  /** True if the answer may leave at once, because its receiver validates it before relying on it. */
  isUnconfirmed = false;
  /** Counted look-ups of this evaluation that found a key, and that did not. */
  hits = 0;
  misses = 0;
  /** The answer carries these messages (records/publications.ts). */
  readonly outbox = new Outbox();
  readonly events = new EventFilter(this.outbox, (namespace) => this.databaseOf(namespace));
  readonly leases = new LeaseClocks(() => this.#context.time.inputDelayMs ?? 0);

  readonly random: Random;
  readonly ephemeral: View['ephemeral'];
  readonly disks: EvaluationContext['host']['disks'];
  readonly dataLimit: EvaluationContext['host']['dataLimit'];
  readonly residents: ResidentTable;
  readonly namespaces: Namespaces;
  readonly clock: CommitClock;
  readonly changes: KeyChanges;
  readonly stored: StoredKeys;
  readonly #elements: StoredElements;
  readonly #pages: StoredPages;
  readonly participants: LocalParticipants;
  readonly reads: KeyReads;
  readonly live: LiveKeys;
  readonly keyspace: PartitionKeyspace;
  readonly databases: PartitionKeyspace;
  readonly #budget: MemoryBudget;
  readonly #context: EvaluationContext;
  /** Monotonic ms at which this slice first checked whether to pause; -1 = none yet. */
  #sliceSinceMs = -1;
  /** Hash of the key that the present command has accessed last. Unlike a reference, it needs no write barrier. */
  #accessedHash = 0;

  constructor(context: EvaluationContext, budget: MemoryBudget) {
    this.#budget = budget;
    this.#context = context;
    this.random = context.host.random;
    this.ephemeral = context.host.ephemeral;
    this.disks = context.host.disks;
    this.dataLimit = context.host.dataLimit;
    const residents = new ResidentTable(budget, context.locks, this.random.fork('resident keys').u32());
    const namespaces = new Namespaces(context.batch, residents);
    const clock = new CommitClock(context.host, context.batch);
    this.residents = residents;
    this.namespaces = namespaces;
    this.clock = clock;
    this.changes = new KeyChanges(context, { residents, namespaces, clock });
    this.stored = new StoredKeys(context, { residents, namespaces, clock });
    this.#elements = new StoredElements(context, residents, this.changes.undoLog, this.stored.cold);
    this.#pages = new StoredPages(context.host.reader, residents, this.changes.undoLog, this.stored.cold);
    this.participants = new LocalParticipants(context, residents, clock);
    this.reads = new KeyReads(context, { residents, namespaces, clock }, this.stored, this.participants);
    const { reads, changes, participants, events } = this;
    this.live = new LiveKeys({ reads, changes, participants, events, clockOf: (key) => this.clockOf(key) });
    this.keyspace = new PartitionKeyspace(context, {
      namespaces,
      reads,
      changes,
      participants,
      nowMs: () => this.nowMs,
    });
    this.databases = this.keyspace;
  }

  /** Drops all uncommitted state and starts from the applied state. */
  reset(state: PartitionState): void {
    this.residents.clear();
    this.namespaces.reset(state);
    this.clock.reset(state.lastTimestamp);
    this.residents.forgetUpTo(this.clock.last);
    this.changes.holds = state.holds;
  }

  // -------------------------------------------------------------------------------------------------------------
  // One evaluation

  begin(nowMs: number, protocol: Protocol): void {
    this.residents.pack(PACKED_PER_EVALUATION);
    this.clock.begin(nowMs);
    this.nowMs = nowMs;
    // Nothing expires between the steps of a transaction that holds the global lock.
    if (this.#context.locks.globalLockHolder === null) this.leases.advance(nowMs);
    else this.leases.advanceWithStops(nowMs);
    this.changes.begin();
    this.reads.begin();
    this.participants.own = null;
    this.protocol = protocol;
    this.client = '';
    this.waits = 0;
    this.remembered = '';
    this.firstRunMs = nowMs;
    this.mayWait = false;
    this.isUnblocked = false;
    this.isNoTouch = false;
    this.countsLookups = false;
    this.mayPause = false;
    this.hasPriority = false;
    this.isForCoordinator = false;
    this.#sliceSinceMs = -1;
    this.#accessedHash = 0;
    this.script = null;
    this.isUnconfirmed = false;
    this.hits = 0;
    this.misses = 0;
    this.live.forgetExpired();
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
    this.reads.forgetUndone();
  }

  /** LevelDB holds everything up to `index`. */
  applied(index: LogIndex): void {
    this.changes.moved.applied(index);
    for (const name of this.residents.tombstones.applied(index)) this.participants.recordGone(name);
  }

  savepoint(): UndoMark {
    const mark = this.changes.savepoint();
    mark.publicationCount = this.outbox.count;
    return mark;
  }

  rollback(savepoint: Savepoint): void {
    this.outbox.truncate(this.changes.rollback(savepoint).publicationCount);
    this.reads.forgetUndone();
  }

  publish(publication: Publication | ScriptReads): void {
    this.outbox.add(publication);
  }

  notify(event: KeyEventName, namespace: Namespace, key: string): void {
    this.events.emit(event, namespace, key);
  }

  abort(reply: ErrorReply): never {
    throw new RequestAborted(reply);
  }

  get lacksReplicas(): boolean {
    return this.#context.host.lacksReplicas === true;
  }

  mustHaveRoomForOnceRecord(key: string): void {
    this.changes.onceUsage?.mustHaveRoom(key, this.#context.host);
  }

  get readBytesMax(): number {
    return this.#budget.heldBytesMax;
  }

  get encodingLimits(): EncodingLimits {
    return this.#context.host.encodingLimits();
  }

  hasFeature(feature: CommandFeature): boolean {
    return this.#context.host.hasFeature(feature);
  }

  nowOf(): number {
    return this.nowMs;
  }

  stoppedClockOf(namespace: Namespace, key: string): number | undefined {
    const resident = this.residents.get(namespace, key);
    if (resident === undefined || !hasFieldExpired(resident.dueAtMs, this.nowMs)) return undefined;
    const clockMs = this.clockOf(resident);
    return clockMs < this.nowMs ? clockMs : undefined;
  }

  /** The time by which the key or its grants expire: see lease-clocks.ts. */
  clockOf(resident: ResidentKey): number {
    const { namespace, key, value, lock } = resident;
    const isLock =
      value instanceof Lock ||
      (namespace < DATABASE_COUNT && isLockKey(lockKeysOf(this.encodingLimits), key, resident));
    return isLock
      ? Math.min(this.leases.readKey(resident, this.nowMs), lock?.clockStoppedAtMs ?? this.nowMs)
      : this.nowMs;
  }

  /** True if a lease of the key runs only because its clock is stopped. */
  isOverdue(namespace: Namespace, key: string): boolean {
    const clockMs = this.stoppedClockOf(namespace, key);
    if (clockMs === undefined) return false;
    const { value, expiresAtMs } = mustExist(this.residents.get(namespace, key), 'a key with a clock is resident');
    const endMs = value instanceof Lock ? value.grantsAt(clockMs).firstEndMs : expiresAtMs;
    return endMs > clockMs && endMs <= this.nowMs;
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

  find(namespace: Namespace, key: string, loading?: 'partial'): KeyObject | undefined {
    const resident = this.live.find(namespace, key, this.nowMs);
    if (resident !== undefined) {
      if (!this.isNoTouch) this.#accessed(resident);
      if (resident.value instanceof PagedString && (loading === undefined || this.isForCoordinator)) {
        mustFitAnswer(this, resident.value.byteLength);
        this.#pages.load(resident, ALL_BYTES);
      }
    }
    return this.#counted(resident) ?? this.#missed(namespace, key);
  }

  loadBytes(namespace: Namespace, key: string, bytes: ByteRange): void {
    this.#pages.load(this.#present(namespace, key), bytes);
  }

  #missed(namespace: Namespace, key: string): undefined {
    if (this.countsLookups) this.events.emit('keymiss', namespace, key);
  }

  touch(namespace: Namespace, key: string, restored?: Partial<Accesses>): boolean {
    const resident = this.#counted(this.live.find(namespace, key, this.nowMs));
    if (resident === undefined) {
      this.#missed(namespace, key);
      return false;
    }
    this.#accessed(resident);
    if (restored !== undefined) Object.assign(resident, restored);
    return true;
  }

  /** A command that reads a key and then changes it, or many of its elements, makes one access. */
  #accessed(resident: ResidentKey): void {
    const { nowSeconds } = this.clock;
    if (resident.hash !== this.#accessedHash || resident.accessCount === 0)
      resident.accessCount = countAfterAccess(resident, nowSeconds, this.#context.host.encodingLimits);
    this.#accessedHash = resident.hash;
    resident.isReferenced = true;
    resident.accessedAtSeconds = nowSeconds;
  }

  peek(namespace: Namespace, key: string): KeyObject | undefined {
    return this.#counted(this.live.find(namespace, key, this.nowMs)) ?? this.#missed(namespace, key);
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
    const resident = this.live.find(namespace, key, this.nowMs);
    if (resident?.value !== undefined) return this.reads.changedAt(resident);
    return Math.max(this.reads.absentSince(namespace, key), this.reads.settledTimestamp);
  }

  /** See LiveKeys. */
  isUnchanged(namespace: Namespace, key: string, version: Timestamp): boolean {
    return this.live.isUnchanged(namespace, key, version, this.nowMs);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Changing

  put(namespace: Namespace, key: string, value: Value, expiresAtMs: number, options?: PutOptions): void {
    if (hasFieldExpired(expiresAtMs, this.nowMs) && expiresAtMs <= leaseTimeOf(this, namespace, key)) {
      if (this.events.classes !== 0)
        this.events.emitNew(namespace, key, this.reads.resident(namespace, key), leaseTimeOf(this, namespace, key));
      this.erase(namespace, key);
      return;
    }
    const present = this.reads.resident(namespace, key);
    const stored = fitted(value, this.random);
    let mark = NO_MARK;
    if ((present?.lockMark ?? NO_MARK) !== NO_MARK || mayBecomeLock(this, namespace, key, options)) {
      const write = { ...options, namespace, key, before: this.#ifLive(present), value: stored, expiresAtMs };
      // A coordinator would not validate the record of the lock, and the keys of the metadata are no locks.
      if (this.isForCoordinator || this.#context.host.slotOf(key) === METADATA_SLOT) write.issuesTokens = false;
      mark = markOfWrite(this, write);
    }
    this.#replace(this.#toReplace(namespace, key, present), stored, expiresAtMs, options?.forgetsPast, mark);
  }

  /**
   * As `put`, for a restore or a cross-partition transaction, which bring their tokens with them. If the key's expiry
   * has passed since its command was evaluated, the key is still stored and then expires like any other, with the usual
   * notifications. Point-in-time reads find it until its expiry.
   */
  store(namespace: Namespace, key: string, value: Value, expiresAtMs: number, options?: StoreOptions): void {
    const resident = this.#toReplace(namespace, key, this.reads.resident(namespace, key));
    const stored = fitted(value, this.random);
    const given = options?.lockMark ?? NO_MARK;
    const { hasHint, tokens } = given.tokens === null ? markAfter(this.#ifLive(resident), stored, expiresAtMs) : given;
    this.#replace(resident, stored, expiresAtMs, options?.forgetsPast, markOf(hasHint || given.hasHint, tokens));
  }

  #replace(
    resident: ResidentKey,
    value: Value,
    expiresAtMs: number,
    forgetsPast: boolean | undefined,
    mark: LockMark,
  ): void {
    const forgets = forgetsPast === true && this.changes.holds.floor === 0;
    const isWhole = typeof value === 'string' || !isCollection(value);
    // The record of a collection is written later, and does not drop the key's history.
    if (forgets && !isWhole) this.changes.put(resident, '', 0, true);
    this.changes.put(resident, value, expiresAtMs, forgets && isWhole, mark);
    this.#accessed(resident);
  }

  #ifLive(resident: ResidentKey | undefined): KeyObject | undefined {
    return resident && isPresent(resident) && !this.live.hasExpired(resident, this.nowMs) ? resident : undefined;
  }

  #toReplace(namespace: Namespace, key: string, present: ResidentKey | undefined): ResidentKey {
    this.participants.passToChange(namespace, key, present);
    if (this.events.classes !== 0) this.events.emitNew(namespace, key, present, leaseTimeOf(this, namespace, key));
    // A new key does not inherit the accesses of a deleted one.
    if (present !== undefined && present.value === undefined) present.accessCount = 0;
    return present ?? this.residents.add(namespace, key);
  }

  element(namespace: Namespace, key: string, name: string): string | undefined {
    const resident = this.#present(namespace, key);
    return this.live.element(resident, this.#elements.get(resident, name), this.nowMs);
  }

  get endedUntilMs(): number {
    return this.nowMs;
  }

  allElements(namespace: Namespace, key: string, wanted?: WantedElements): LargeCollection {
    return this.#elements.all(this.#present(namespace, key), wanted);
  }

  isLoadable(collection: LargeCollection, count?: number): boolean {
    return this.#budget.mayLoad(collection, count);
  }

  expiredCount(namespace: Namespace, key: string): number {
    const { value } = this.#present(namespace, key);
    if (value instanceof LargeCollection && !value.isFullyLoaded) {
      const { host, expiries } = this.#context;
      const names = expiries.expiredFields({ slot: host.slotOf(key), id: value.id }, this.nowMs);
      for (const name of names ?? []) this.element(namespace, key, value.nameOf(name));
      // If no field is left, the key is gone, but only a fully loaded hash knows that.
      if (names !== null && value.endedCount(this.nowMs) < value.count) return value.endedCount(this.nowMs);
    }
    return this.allElements(namespace, key).endedCount(this.nowMs);
  }

  setElement(namespace: Namespace, key: string, name: string, payload: string | undefined): LargeCollection {
    const resident = this.#toChange(namespace, key);
    const collection = this.#elements.toChange(resident, name, payload);
    this.changes.setElement(resident, collection, [name, payload]);
    return collection;
  }

  moveElements(from: KeyName, to: KeyName, value: StoredApart): boolean {
    if (this.isForCoordinator || !this.#mayMove(value, from.key, to.key)) return false;
    const source = this.#toChange(from.namespace, from.key);
    const target = this.#toReplace(to.namespace, to.key, this.reads.resident(to.namespace, to.key));
    this.changes.move(value, source, target);
    this.#accessed(target);
    return true;
  }

  /** False if the records of the value must not stay in their slot (leader/relocations.ts). */
  #mayMove({ id }: StoredApart, from: string, to: string): boolean {
    const { host } = this.#context;
    const slot = host.slotOf(to);
    if (this.splitAt !== null && isAcross(this.splitAt, slot, slotOfId(id, host.slotOf(from)))) return false;
    // A split would have to wait until the version that is written now is no longer retained.
    return slot === host.slotOf(from) || !host.data.hasRetention;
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
    return mustExist(this.reads.resident(namespace, key), 'a collection that was found is there');
  }

  remove(namespace: Namespace, key: string): boolean {
    return this.live.remove(namespace, key, this.nowMs);
  }

  /** The key is absent now. If it was absent before the evaluation too, only its version changes. */
  erase(namespace: Namespace, key: string): void {
    if (this.remove(namespace, key)) return;
    const present = this.residents.get(namespace, key);
    this.participants.passToChange(namespace, key, present);
    this.changes.renewAbsence(present ?? this.residents.add(namespace, key));
  }

  run(command: Runnable, args: Args): Reply {
    this.#accessedHash = 0;
    return command.run(this, args);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Databases

  /** A remote call scans only this partition, and its coordinator follows the cursor to the next one. */
  beforeAllKeys(): void {
    if (!this.isForCoordinator) this.keyspace.mustHaveAllSlots();
  }

  namespaceOf(database: number): Namespace {
    if (this.ephemeral === undefined) return this.namespaces.namespaceOf(database);
    return database === EPHEMERAL_DATABASE ? 0 : fail(CROSS_CLASS);
  }

  databaseOf(namespace: Namespace): number {
    return this.ephemeral === undefined ? this.namespaces.numberOf(namespace) : EPHEMERAL_DATABASE;
  }

  get ranges(): EvaluationContext['ranges'] {
    return this.#context.ranges;
  }

  get past(): PastView {
    return this.#context.past;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Waiting

  waitFor(keys: readonly AwaitedKey[], deadlineMs: number, metAtMs?: number): never {
    throw untilChanged(keys, deadlineMs, metAtMs);
  }

  waiterCount(namespace: Namespace, key: string): number {
    return this.#context.waits.waiterCount(namespace, key);
  }

  hasEarlierWaiter(key: string, lock: Lock | undefined, requester: string): boolean {
    return this.#context.waits.hasEarlierWaiter(key, lock, requester);
  }

  /** See LockOrder. */
  withWaiters(key: string, lock: Lock): Lock {
    return this.#context.waits.withWaiters(key, lock);
  }

  firstWaiters(namespace: Namespace, key: string, countMax: number): readonly KeyWaiter[] {
    return this.#context.waits.firstWaiters(namespace, key, countMax);
  }
}
