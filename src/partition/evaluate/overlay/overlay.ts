/**
 * The view of every evaluation that does not run on a leader's own keys: a write set on top of a source of keys.
 *
 * Invariant: no evaluation changes what the source has returned. So a request can be evaluated again on the same source
 * once a missing key has arrived, and a rollback concerns only the write set and the outbox. Several requests may be
 * evaluated one after the other, each seeing the changes of those before it.
 */
import { assert, mustExist } from '../../../base/assert.ts';
import type { Timestamp } from '../../../base/ids.ts';
import type { Random } from '../../../base/platform.ts';
import type { Args } from '../../../commands/framework/args.ts';
import type { EncodingLimits } from '../../../commands/framework/encoding-limits.ts';
import type { CommandFeature } from '../../../commands/framework/features.ts';
import { KEY_EVENTS, type KeyEventName } from '../../../commands/framework/key-events.ts';
import { leaseTimeOf } from '../../../commands/framework/lookup.ts';
import type { Publication, ScriptReads } from '../../../commands/framework/publication.ts';
import type {
  AwaitedKey,
  Fetching,
  KeyObject,
  PutOptions,
  Runnable,
  RunningScript,
  Savepoint,
  View,
  WantedElements,
} from '../../../commands/framework/view.ts';
import { markOfWrite, mayBecomeLock, statedMark } from '../../../commands/locks/key-tokens.ts';
import type { ErrorReply, Protocol, Reply } from '../../../resp/reply.ts';
import type { ValueBlob } from '../../../values/blob.ts';
import { type LockMark, markAfter, NO_MARK, withoutOwner } from '../../../values/lock-marks.ts';
import { fitted, LargeCollection } from '../../../values/collections/large.ts';
import { residentBytes } from '../../../values/memory.ts';
import type { Lock } from '../../../values/locks/lock.ts';
import { DATABASE_COUNT, type Namespace, type Value } from '../../../values/value.ts';
import { KeyMap } from '../../records/key-map.ts';
import type { KeyName } from '../../records/transaction-parts.ts';
import { RequestAborted, untilChanged } from '../evaluation-interrupts.ts';
import { Outbox } from '../outbox.ts';
import { isHead } from './heads.ts';
import type { KeySource } from './key-source.ts';
import { hasWanted, PartialCollections } from './partial-collections.ts';
import { DELETED, WriteSet, type Written } from './write-set.ts';

class Mark {
  readonly opaque = 'savepoint' as const;
  readonly position: number;
  readonly publicationCount: number;
  constructor(position: number, publicationCount: number) {
    this.position = position;
    this.publicationCount = publicationCount;
  }
}

/** The version of a change whose commit timestamp is not chosen yet. */
const UNCOMMITTED = 0;
const ALWAYS = (): boolean => true;

export class Overlay<Source extends KeySource = KeySource> implements View {
  readonly source: Source;
  readonly writes: WriteSet;
  /** Whoever commits the changes publishes these messages. */
  readonly outbox = new Outbox();
  readonly random: Random;
  readonly encodingLimits: EncodingLimits;
  readonly readBytesMax: number | undefined;
  readonly ephemeral: View['ephemeral'];
  protocol: Protocol = 2;
  client = '';
  countsLookups = false;
  /** Counted look-ups of this request that found a key, and that did not. */
  hits = 0;
  misses = 0;
  script: RunningScript | null = null;
  fetching: Fetching | undefined = undefined;
  mayPause = false;
  /** Is asked between two steps of an evaluation that may pause. */
  isSliceOver: () => boolean = ALWAYS;
  mayWait = false;
  readonly waits = 0;
  remembered = '';
  /** Time of the first attempt of the request; 0 = this is the first. */
  firstAttemptMs = 0;
  /** The locks whose leaders have said that this request has waited longer than all their waiters. */
  turns: readonly string[] = [];
  #partials: PartialCollections | null = null;
  /** The keys that were read with a mark. If a key is replaced unread, its leader decides what is left of its mark. */
  #marked: KeyMap<true> | null = null;

  constructor(source: Source, writes = new WriteSet()) {
    this.source = source;
    this.writes = writes;
    this.random = source.random;
    this.readBytesMax = source.readBytesMax;
    this.encodingLimits = source.encodingLimits;
    this.ephemeral = source.ephemeral;
  }

  // -------------------------------------------------------------------------------------------------------------
  // The evaluation

  /** Starts an evaluation on top of the changes so far. */
  next(protocol: Protocol): void {
    this.protocol = protocol;
    this.countsLookups = false;
    this.hits = 0;
    this.misses = 0;
  }

  /** Starts an evaluation without changes. */
  begin(protocol: Protocol): void {
    this.next(protocol);
    this.writes.clear();
    this.#partials = null;
    this.#marked = null;
    this.outbox.clear();
  }

  hasFeature(feature: CommandFeature): boolean {
    return this.source.features.hasFeature(feature);
  }

  get revision(): Timestamp {
    return UNCOMMITTED;
  }

  get hasChanged(): boolean {
    return this.writes.keyCount > 0;
  }

  get isPauseDue(): boolean {
    return this.mayPause && (this.fetching?.isSuspended === true || this.isSliceOver());
  }

  run(command: Runnable, args: Args): Reply {
    return command.run(this, args);
  }

  savepoint(): Savepoint {
    return new Mark(this.writes.savepoint(), this.outbox.count);
  }

  rollback(savepoint: Savepoint): void {
    assert(savepoint instanceof Mark, 'a savepoint comes from the view that made it');
    this.writes.rollback(savepoint.position);
    this.outbox.truncate(savepoint.publicationCount);
  }

  publish(publication: Publication | ScriptReads): void {
    if (this.source.changeable === 'none') this.source.refuse('changes');
    this.outbox.add(publication);
  }

  notify(name: KeyEventName, namespace: Namespace, key: string): void {
    const eventClass = KEY_EVENTS[name];
    if ((this.source.events.classes & eventClass) === 0 || namespace >= DATABASE_COUNT) return;
    this.outbox.addEvent({ eventClass, name, database: this.databaseOf(namespace), key });
  }

  abort(reply: ErrorReply): never {
    throw new RequestAborted(reply);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Keys

  find(namespace: Namespace, key: string): KeyObject | undefined {
    const found = this.#live(namespace, key);
    if (!this.countsLookups) return found;
    if (found !== undefined) this.hits++;
    else {
      this.misses++;
      this.notify('keymiss', namespace, key);
    }
    return found;
  }

  peek(namespace: Namespace, key: string): KeyObject | undefined {
    return this.find(namespace, key);
  }

  touch(namespace: Namespace, key: string): boolean {
    return this.find(namespace, key) !== undefined;
  }

  expect(keys: () => readonly KeyName[]): void {
    const missing = keys().filter((name) => !this.source.has(name) && !this.#isWritten(name.namespace, name.key));
    if (missing.length > 0) this.source.miss(missing);
  }

  version(namespace: Namespace, key: string): Timestamp {
    return this.#isWritten(namespace, key) ? this.timestamp : this.source.version(namespace, key);
  }

  isUnchanged(namespace: Namespace, key: string, version: Timestamp): boolean {
    return !this.#isWritten(namespace, key) && this.source.isUnchanged(namespace, key, version);
  }

  put(namespace: Namespace, key: string, value: Value, expiresAtMs: number, options?: PutOptions): void {
    const forgetsPast = options?.forgetsPast === true;
    const isOver = expiresAtMs !== 0 && expiresAtMs <= leaseTimeOf(this.source, namespace, key);
    const elements = isOver || forgetsPast ? null : this.#changedElements(namespace, key, value);
    if (isHead(value) && !isOver && elements === null) this.source.refuse('elements');
    if (this.source.events.hasNew && this.#live(namespace, key) === undefined) this.notify('new', namespace, key);
    const object = { value: fitted(value, this.random), expiresAtMs };
    const lockMark = isOver ? NO_MARK : this.#markOf({ namespace, key }, object, elements !== null, options);
    const marked = lockMark === NO_MARK ? object : { ...object, lockMark };
    this.#change(namespace, key, { object: isOver ? null : marked, forgetsPast, elements });
  }

  /** `isSameCollection`: the value is the large collection that the key holds already. */
  #markOf({ namespace, key }: KeyName, object: ValueBlob, isSameCollection: boolean, options?: PutOptions): LockMark {
    if (namespace >= DATABASE_COUNT) return NO_MARK;
    const written = this.writes.at(namespace, key);
    const isMarked =
      written === null ? this.#marked?.get(namespace, key) : (written.object?.lockMark ?? NO_MARK) !== NO_MARK;
    // The leader sees only the last write, so it must be told if an earlier one has replaced the owner.
    if (isMarked !== true && !mayBecomeLock(this, namespace, key, options))
      return written === null || written.object?.value === object.value ? NO_MARK : statedMark(this, NO_MARK);
    const found = this.#live(namespace, key);
    const before = found && isSameCollection ? { ...found, value: object.value } : found;
    const mark = markOfWrite(this, { ...options, namespace, key, before, ...object });
    return mark === before?.lockMark ? mark : statedMark(this, mark);
  }

  withInheritedMark({ namespace, key }: KeyName, found: KeyObject): KeyObject {
    if (found.lockMark !== NO_MARK || !this.#isWritten(namespace, key)) return found;
    const stored = this.source.read(namespace, key).object ?? undefined;
    return { ...found, lockMark: markAfter(stored, found.value, found.expiresAtMs) };
  }

  remove(namespace: Namespace, key: string): boolean {
    const isListed = this.source.isListed?.({ namespace, key }) === true && !this.#isWritten(namespace, key);
    if (!isListed && this.#live(namespace, key) === undefined) return false;
    this.#change(namespace, key, DELETED);
    return true;
  }

  #isWritten(namespace: Namespace, key: string): boolean {
    return this.writes.at(namespace, key) !== null;
  }

  #live(namespace: Namespace, key: string): KeyObject | undefined {
    const written = this.writes.at(namespace, key);
    if (written === null) {
      const { object, version } = this.source.read(namespace, key);
      if ((object?.lockMark ?? NO_MARK) !== NO_MARK) (this.#marked ??= new KeyMap()).set(namespace, key, true);
      return this.#shown({ namespace, key }, object, version);
    }
    const { object } = written;
    // In an interactive transaction, the key may have expired since it was written.
    const isOver =
      object !== null && object.expiresAtMs !== 0 && object.expiresAtMs <= leaseTimeOf(this.source, namespace, key);
    if (!isOver) return this.#shown({ namespace, key }, object, UNCOMMITTED);
    this.#change(namespace, key, DELETED);
    this.notify('expired', namespace, key);
    return undefined;
  }

  #shown(name: KeyName, object: ValueBlob | null, version: Timestamp): KeyObject | undefined {
    if (object === null) return undefined;
    const { value, expiresAtMs } = object;
    return {
      value: isHead(value) ? this.#collectionAt(name) : value,
      expiresAtMs,
      lockMark: object.lockMark ?? NO_MARK,
      version,
      memoryBytes: residentBytes(name.key, value, expiresAtMs),
      accessedAtSeconds: Math.floor(this.nowOf(name.namespace, name.key) / 1_000),
      accessCount: 0,
    };
  }

  #change(namespace: Namespace, key: string, written: Written): void {
    const { source } = this;
    if (source.changeable === 'none') source.refuse('changes');
    if (source.changeable === 'present' && !source.has({ namespace, key })) source.miss([{ namespace, key }]);
    // NOHISTORY stays in force for the key until the commit.
    const hasForgotten = this.writes.at(namespace, key)?.forgetsPast === true;
    const change = hasForgotten ? { ...written, forgetsPast: true } : written;
    if (written.elements === null) this.writes.set(namespace, key, change);
    else this.writes.extend({ namespace, key }, change);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Elements

  element(namespace: Namespace, key: string, name: string): string | undefined {
    return this.#withElement({ namespace, key }, name).find(name) ?? undefined;
  }

  allElements(namespace: Namespace, key: string, wanted?: WantedElements): LargeCollection {
    const collection = this.#collectionAt({ namespace, key });
    return hasWanted(collection, wanted) ? collection : this.#fullyLoaded({ namespace, key }, wanted);
  }

  /** Only the leader knows its limit. */
  isLoadable(): boolean {
    return true;
  }

  expiredCount(namespace: Namespace, key: string): number {
    return this.allElements(namespace, key).endedCount(this.endedUntilMs);
  }

  setElement(namespace: Namespace, key: string, name: string, payload: string | undefined): LargeCollection {
    const keyName = { namespace, key };
    const collection = this.#own(keyName, this.#withElement(keyName, name));
    this.writes.setElement(keyName, collection, name, payload);
    if (payload === undefined) this.#dropToken(keyName, name);
    return collection;
  }

  #dropToken(name: KeyName, owner: string): void {
    const written = mustExist(this.writes.at(name.namespace, name.key), 'the collection was changed');
    const { object } = written;
    if (object?.lockMark === undefined) return;
    const left = withoutOwner(object.lockMark, owner);
    if (left !== object.lockMark)
      this.writes.extend(name, { ...written, object: { ...object, lockMark: statedMark(this, left) } });
  }

  setElementState(namespace: Namespace, key: string, state: string): LargeCollection {
    const collection = this.#own({ namespace, key }, this.#collectionAt({ namespace, key }));
    const before = collection.state;
    collection.state = state;
    this.writes.onRollback(() => {
      collection.state = before;
    });
    return collection;
  }

  /** The large collection at a key, which may be partial. */
  #collectionAt(name: KeyName): LargeCollection {
    const written = this.writes.at(name.namespace, name.key);
    const value = (written ?? this.source.read(name.namespace, name.key)).object?.value;
    assert(value instanceof LargeCollection, 'only large collections have elements of their own');
    if (value.isFullyLoaded) return value;
    this.#partials ??= new PartialCollections();
    return this.#partials.of(name, value, {
      changes: written?.elements ?? null,
      parts: this.source.partsOf?.(name) ?? [],
    });
  }

  /** The same, if it knows whether it has the element; otherwise with all elements. */
  #withElement(name: KeyName, element: string): LargeCollection {
    const collection = this.#collectionAt(name);
    return collection.find(element) === null ? this.#fullyLoaded(name) : collection;
  }

  /** All elements of a partial collection: the stored ones from the source, with the changes so far. */
  #fullyLoaded(name: KeyName, wanted?: WantedElements): LargeCollection {
    const stored = this.source.elementsOf?.(name, wanted) ?? this.source.refuse('elements');
    const written = this.writes.at(name.namespace, name.key);
    if (written === null) return stored;
    const value = this.source.toChange(stored);
    value.state = this.#collectionAt(name).state;
    for (const [element, payload] of written.elements ?? []) value.set(element, payload);
    const { expiresAtMs, lockMark } = mustExist(written.object, 'the key holds a collection');
    const elements = new Map(written.elements);
    this.writes.extend(name, { ...written, object: { value, expiresAtMs, lockMark }, elements });
    return value;
  }

  /** Makes the collection at a key a value of the write set, which may be changed in place. */
  #own(name: KeyName, collection: LargeCollection): LargeCollection {
    const { namespace, key } = name;
    const isOfSource = this.#partials?.isAt(name, collection) !== true && this.source.holds(name, collection);
    if (!isOfSource && collection === this.writes.at(namespace, key)?.object?.value) return collection;
    const { expiresAtMs, lockMark } = mustExist(this.#live(namespace, key), 'the key was found');
    const elements = this.#changedElements(namespace, key, collection);
    const value = isOfSource ? this.source.toChange(collection) : collection;
    this.#change(namespace, key, { object: { value, expiresAtMs, lockMark }, forgetsPast: false, elements });
    return value;
  }

  /** `Written.elements` for a new change: null unless the value is the collection that the key's partition stores. */
  #changedElements(namespace: Namespace, key: string, value: Value): Written['elements'] {
    if (!(value instanceof LargeCollection)) return null;
    const written = this.writes.at(namespace, key);
    if (written?.elements === null) return null;
    // A copy for each EXPIRE would take quadratic time and memory. A rollback restores the shared map.
    if (value === written?.object?.value) return written.elements;
    const isStored =
      this.#partials?.isAt({ namespace, key }, value) === true || this.source.holds({ namespace, key }, value);
    return isStored ? new Map(written?.elements) : null;
  }

  // -------------------------------------------------------------------------------------------------------------
  // What the source decides

  get nowMs(): number {
    return this.source.nowMs;
  }

  stoppedClockOf(namespace: Namespace, key: string): number | undefined {
    return this.source.stoppedClockOf?.(namespace, key);
  }

  nowOf(namespace: Namespace, key: string): number {
    return this.source.nowOf(namespace, key);
  }

  get wallMs(): number {
    return this.source.wallMs;
  }

  wallAheadOf(namespace: Namespace, key: string): number {
    return this.source.wallAheadOf(namespace, key);
  }

  get timestamp(): Timestamp {
    return this.source.timestamp;
  }

  get endedUntilMs(): number {
    return this.source.endedUntilMs;
  }

  get keyspace(): View['keyspace'] {
    return this.source.keyspace ?? this.source.refuse('keyspace');
  }

  get databases(): View['databases'] {
    return this.source.databases ?? this.source.refuse('databases');
  }

  get past(): View['past'] {
    return this.source.past ?? this.source.refuse('past');
  }

  beforeAllKeys(): void {
    this.source.beforeAllKeys?.();
  }

  beforeFence(): void {
    this.source.beforeFence?.();
  }

  namespaceOf(database: number): Namespace {
    return this.source.names?.namespaceOf(database) ?? database;
  }

  databaseOf(namespace: Namespace): number {
    return this.source.names?.databaseOf(namespace) ?? namespace;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Waiting

  get firstRunMs(): number {
    return this.firstAttemptMs === 0 ? this.nowMs : this.firstAttemptMs;
  }

  waitFor(keys: readonly AwaitedKey[], deadlineMs: number, metAtMs?: number): never {
    throw untilChanged(keys, deadlineMs, metAtMs);
  }

  /** Only leaders know who waits. */
  waiterCount(_namespace: Namespace, _key: string): number {
    return 0;
  }

  /** The leader has sent its present queue with the lock. */
  hasEarlierWaiter(key: string, lock: Lock | undefined): boolean {
    return lock !== undefined && lock.queue.length > 0 && !this.turns.includes(key);
  }

  firstWaiters(): readonly never[] {
    return [];
  }
}
