/**
 * The view of an evaluation over several partitions: objects that were fetched from their leaders, and on top of them
 * the transaction's own changes. It is the second implementation of View; commands cannot tell the difference.
 *
 * A key that was not fetched interrupts the evaluation with NotFetched; the coordinator fetches it and evaluates again.
 * Changes are finished objects, so participants only store them.
 *
 * A large collection is fetched as its head only. Commands that use its elements are evaluated in its partition
 * (remote-calls.ts); those that need keys of other partitions as well get all elements, if these are not too many.
 *
 * Time: each partition has its own. `nowMs` is the latest of those concerned, so nothing expires earlier than promised.
 * Whether a key has expired is decided by the time of its own partition, when it returns the object; otherwise a
 * transaction could miss a key that the next read shows. The same holds for locks: by the latest of the times, a lock
 * could be taken while its lease lasts.
 */
import type { EncodingLimits } from '../commands/framework/encoding-limits.ts';
import type { Participants } from './participants.ts';
import { assert, mustExist } from '../base/assert.ts';
import { nextTimestamp } from '../base/hlc.ts';
import type { Timestamp } from '../base/ids.ts';
import type { Random } from '../base/platform.ts';
import type { Args } from '../commands/framework/args.ts';
import type { DataCommand } from '../commands/framework/spec.ts';
import { KEY_EVENTS, type KeyEventName } from '../commands/framework/key-events.ts';
import type { Publication } from '../commands/framework/publication.ts';
import {
  type KeyObject,
  NotResident,
  type RunningScript,
  type Savepoint,
  type ScanPage,
  type ScanRequest,
  type View,
  type WantedElements,
} from '../commands/framework/view.ts';
import { RequestAborted, WaitForKeys } from '../partition/evaluate/evaluation-interrupts.ts';
import { Outbox } from '../partition/evaluate/outbox.ts';
import { SENT_COLLECTION_BYTES_MAX } from '../partition/limits.ts';
import type { KeyName } from '../partition/records/key-locks.ts';
import type { PartitionWideChange } from '../partition/records/open-transactions.ts';
import {
  changeOf,
  type Fetched,
  type FetchedObject,
  type KeyWrite,
} from '../partition/records/transaction-messages.ts';
import { remoteCollectionTooLarge, notAcrossPartitions } from '../resp/errors.ts';
import { type ErrorReply, type Protocol, type Reply, ReplyError } from '../resp/reply.ts';
import { isCollection } from '../values/codec.ts';
import { fitted, LargeCollection, packAll, unpack } from '../values/collections/large.ts';
import type { CollectionType } from '../values/collections/types.ts';
import { Lock } from '../values/locks/lock.ts';
import { residentBytes } from '../values/memory.ts';
import { DATABASE_COUNT, type Namespace, type Value } from '../values/value.ts';
import { type ValueBlob, blobSize } from '../values/blob.ts';
import { AllKeysNeeded } from './all-keys/interrupts.ts';
import type { RemoteEvaluator, Written } from './remote-evaluator.ts';
import { KeyMap } from './key-map.ts';
import { FETCHED_ELEMENT_BYTES_MAX } from './limits.ts';
import { NO_HISTORY } from './no-history.ts';
import { headOf, isHead, writeOf, writtenSize } from './write-encoding.ts';

const FLUSHED: FetchedObject = { version: 0, object: null };

/** The evaluation needs a key that was not fetched. */
export class NotFetched extends NotResident {
  override readonly kind = 'fetch';
  readonly names: readonly KeyName[];
  constructor(...names: readonly KeyName[]) {
    super();
    this.names = names;
  }
}

/** The evaluation needs the elements of large collections, which lie in one partition or several. */
export class ElementsNotFetched extends NotFetched {
  /** The evaluation also needs their order. */
  isIndexed = false;
}

/** The transaction's knowledge of a key. */
interface KeyState extends KeyName {
  /** The object at its leader; null before it was fetched. */
  fetched: FetchedObject | null;
  /** Time of its partition when it was fetched, less the time that had passed in this view by then, ms. */
  baseMs: number;
  /** The leader's wall clock was ahead of that time by this many ms. */
  wallAheadMs: number;
  /** The version for later checks: see View.version. */
  checkedVersion: Timestamp;
  /** True if this evaluation has read the fetched object. */
  isRead: boolean;
  /** The transaction's own change; null without one. */
  written: Written | null;
  /** The large collection with all elements, as it is after the change `of`; null if it was not needed. */
  fullyLoaded: { readonly of: Written | null; readonly collection: LargeCollection } | null;
}

interface Change {
  readonly state: KeyState;
  /** The transaction's earlier change of the key. */
  readonly before: Written | null;
  /** Undoes a change within a collection, which the transaction changes in place. */
  readonly takeBack: (() => void) | null;
}

class Mark {
  readonly opaque = 'savepoint' as const;
  readonly changeCount: number;
  readonly publicationCount: number;
  constructor(changeCount: number, publicationCount: number) {
    this.changeCount = changeCount;
    this.publicationCount = publicationCount;
  }
}

export class TransactionView implements View {
  readonly random: Random;
  readonly encodingLimits: EncodingLimits;
  protocol: Protocol = 2;
  countsLookups = false;
  hits = 0;
  misses = 0;
  script: RunningScript | null = null;
  /**
   * The evaluation runs a single command that flushes or swaps databases; `partitionWideChange` receives the change.
   */
  mayChangeAllPartitions = false;
  /**
   * If these support the global lock, a keyspace-wide command interrupts the evaluation with AllKeysNeeded instead of
   * being refused.
   */
  partitions: Pick<Participants, 'mayLockGlobally'> | null = null;
  /** Null: all commands are evaluated here. */
  remote: RemoteEvaluator | null = null;
  /** A collection was fetched without its elements. */
  #hasHeads = false;
  partitionWideChange: PartitionWideChange | null = null;
  /** A key must be fetched before it is written, because fetching locks it. */
  fetchesWrites = false;
  /** The commit timestamp is chosen at the commit. */
  readonly revision = 0;
  readonly past = NO_HISTORY;
  /** A command that would wait throws WaitForKeys; inside EXEC it answers as if its timeout had passed. */
  mayWait = false;
  /**
   * Called between two steps of long work: true if the rest must run in a later tick. Null if the work must end in this
   * tick.
   */
  pauses: (() => boolean) | null = null;
  readonly waits = 0;
  remembered = '';
  /** Time of the first attempt of the request; 0 = this is the first. */
  firstAttemptMs = 0;
  #states = new KeyMap<KeyState>();
  #fetched: KeyState[] = [];
  /** In the order in which they were made. */
  readonly #changes: Change[] = [];
  #writtenCount = 0;
  /** Keys whose fetched object this evaluation has read. */
  readonly #read: KeyState[] = [];
  /** One of the transaction's keys. If the time is needed before any key was fetched, this one is fetched for it. */
  readonly #clockKey: KeyName;
  /** The coordinator publishes these messages after the commit. */
  readonly outbox = new Outbox();
  readonly #eventDemand: Participants['eventDemand'];
  #nowMs = 0;
  #wallMs = 0;
  /** Monotonic ms of the last `goOn`; 0 if a partition has reported its time since. */
  #heardAtMs = 0;
  /** Time that has passed between commands, ms. */
  #passedMs = 0;
  #writtenBytes = 0;
  #timestamp: Timestamp = 0;

  constructor(node: Pick<Participants, 'random' | 'encodingLimits' | 'eventDemand'>, clockKey: KeyName) {
    this.random = node.random;
    this.#eventDemand = node.eventDemand;
    this.encodingLimits = node.encodingLimits();
    this.#clockKey = clockKey;
  }

  // -------------------------------------------------------------------------------------------------------------
  // For the coordinator

  /** Stores an object as its leader holds it; `answer` is the answer that contained it. */
  fetched(
    { namespace, key }: KeyName,
    found: FetchedObject,
    answer?: Pick<Fetched, 'settled' | 'nowMs' | 'wallMs'>,
  ): void {
    const { settled, nowMs, wallMs } = answer ?? { settled: 0, nowMs: this.#nowMs, wallMs: this.#wallMs };
    const state = this.#state(namespace, key);
    if (state.fetched === null) this.#fetched.push(state);
    state.fetched = found.object === null ? found : { ...found, object: this.#held(found.object) };
    state.baseMs = nowMs - this.#passedMs;
    state.wallAheadMs = wallMs - nowMs;
    state.checkedVersion = found.object === null ? Math.max(found.version, settled) : changeOf(found);
    if (isHead(state.fetched.object)) this.#hasHeads = true;
  }

  #held({ value, expiresAtMs }: ValueBlob): ValueBlob {
    return { value: fitted(value, this.random), expiresAtMs };
  }

  has({ namespace, key }: KeyName): boolean {
    return (this.#states.get(namespace, key)?.fetched ?? null) !== null;
  }

  /** Forgets keys that earlier steps fetched and no evaluation has read, so that later steps do not compare them. */
  forgetUnread(names: readonly KeyName[]): void {
    const latest = new Set(names.map(({ namespace, key }) => this.#state(namespace, key)));
    this.#fetched = this.#fetched.filter((state) => {
      if (state.isRead || latest.has(state)) return true;
      state.fetched = null;
      return false;
    });
  }

  /** Frees the memory of a failed transaction: its client may take long to notice the failure. */
  forgetAll(): void {
    this.begin(this.protocol);
    this.#fetched = [];
    this.#states = new KeyMap();
  }

  // Large collections of other partitions

  /** True if the key holds a collection whose elements were not fetched from its partition. */
  holdsHead(namespace: Namespace, key: string): boolean {
    const state = this.#states.get(namespace, key);
    return (
      state !== undefined && isHead(state.written === null ? (state.fetched?.object ?? null) : state.written.object)
    );
  }

  /** True if the elements of the key are missing, and may be fetched. */
  needsElements(name: KeyName): boolean {
    const state = this.#states.get(name.namespace, name.key);
    if (state === undefined || !this.holdsHead(name.namespace, name.key)) return false;
    const isThere = state.fullyLoaded !== null && state.fullyLoaded.of === state.written;
    return !isThere;
  }

  /** True if the elements of the collection can be sent at once. */
  isShort(name: KeyName): boolean {
    const value = this.#largeAt(name);
    return value === null || value.isFullyLoaded || value.bytes <= SENT_COLLECTION_BYTES_MAX;
  }

  #largeAt({ namespace, key }: KeyName): LargeCollection | null {
    const state = this.#states.get(namespace, key);
    const value = (state?.written ?? state?.fetched)?.object?.value;
    return value instanceof LargeCollection ? value : null;
  }

  /** The large collection of a key as the transaction has left it, perhaps without its elements. */
  headAt(name: KeyName): LargeCollection {
    return mustExist(this.#largeAt(name), 'the key holds a large collection');
  }

  /** The transaction's changes of these keys, which the evaluation reads; null: it has not changed the key. */
  readWritten(names: readonly KeyName[]): readonly (Written | null)[] {
    const missing = names.filter((name) => !this.has(name));
    if (missing.length > 0) throw new NotFetched(...missing);
    return names.map(({ namespace, key }) => {
      const state = this.#state(namespace, key);
      this.#readFetched(state, namespace, key);
      return state.written;
    });
  }

  /** The partition has made this change for the transaction. */
  changed({ namespace, key }: KeyName, written: Written): void {
    const state = this.#state(namespace, key);
    this.#changes.push({ state, before: state.written, takeBack: null });
    if (state.written === null) this.#writtenCount++;
    this.#writtenBytes += Math.max(0, writtenSize(written) - (state.written === null ? 0 : writtenSize(state.written)));
    state.written = written;
  }

  /** Bytes of all elements that were fetched. */
  elementBytes = 0;

  /** Stores all that the key holds after the change `of`. */
  fetchedBlob({ namespace, key }: KeyName, of: Written | null, object: ValueBlob | null): void {
    const value = object === null ? undefined : this.#held(object).value;
    if (value === undefined || typeof value === 'string' || !isCollection(value)) return;
    // The collection may have become small while its elements are still stored as separate records.
    const collection = value instanceof LargeCollection ? value : unpack(value, this.random.u32());
    this.#state(namespace, key).fullyLoaded = { of, collection };
    this.elementBytes += collection.bytes;
  }

  /** All keys that were fetched, with their versions. */
  allFetched(): readonly (KeyName & { readonly version: Timestamp })[] {
    return this.#fetched.map(checkOf);
  }

  /** The given keys, which were fetched, with their versions. */
  checksOf(names: readonly KeyName[]): readonly (KeyName & { readonly version: Timestamp })[] {
    return names.map(({ namespace, key }) =>
      checkOf(mustExist(this.#states.get(namespace, key), 'the key was fetched')),
    );
  }

  /** True if one of the keys, which were fetched, may have changed since the timestamp. */
  hasChangedSince(timestamp: Timestamp, names: readonly KeyName[]): boolean {
    return names.some(({ namespace, key }) => {
      const { fetched } = mustExist(this.#states.get(namespace, key), 'the key was fetched');
      return changeOf(mustExist(fetched, 'the key was fetched')) > timestamp;
    });
  }

  /**
   * True if one of the keys had ended for this transaction but not for `now`, which has fetched them again. A key has
   * ended if it is absent at the transaction's read timestamp; a lock, if it is free. Clocks differ.
   */
  hasSeenEndOf(names: readonly KeyName[], now: TransactionView): boolean {
    return names.some(({ namespace, key }) => {
      const seen = this.#states.get(namespace, key)?.fetched ?? null;
      const object = now.#states.get(namespace, key)?.fetched?.object ?? null;
      if (seen === null || object === null) return false;
      const { value } = object;
      if (seen.object === null || !(value instanceof Lock)) return seen.object === null;
      const endMs = value.owner === null ? 0 : value.expiresAtMs;
      return endMs <= this.nowOf(namespace, key) && endMs > now.nowOf(namespace, key);
    });
  }

  /** Bytes fetched for these keys. */
  bytesOf(names: readonly KeyName[]): number {
    return names.reduce((sum, { namespace, key }) => {
      const object = this.#states.get(namespace, key)?.fetched?.object ?? null;
      return sum + (object === null ? 0 : blobSize(object));
    }, 0);
  }

  /** Approximate number of keys that were fetched or written. */
  get touchedCount(): number {
    return Math.max(this.#fetched.length, this.#writtenCount);
  }

  /** Bytes of all objects written, including those that were replaced since. */
  get writtenBytes(): number {
    return this.#writtenBytes;
  }

  /** Records the time of the partition that an object comes from, and its leader's wall clock, ms. */
  heard(nowMs: number, wallMs: number): void {
    if (nowMs > this.#nowMs) this.#nowMs = nowMs;
    this.#wallMs = wallMs;
    this.#heardAtMs = 0;
  }

  /**
   * Prepares for the next command of the same transaction, at this monotonic time (ms). The view's time advances,
   * changes stay.
   */
  goOn(protocol: Protocol, monotonicMs: number): void {
    this.protocol = protocol;
    this.hits = 0;
    this.misses = 0;
    this.#timestamp = 0;
    if (this.#heardAtMs !== 0 && this.#nowMs !== 0) {
      const passedMs = Math.max(0, Math.floor(monotonicMs - this.#heardAtMs));
      this.#nowMs += passedMs;
      this.#wallMs += passedMs;
      this.#passedMs += passedMs;
    }
    this.#heardAtMs = monotonicMs;
  }

  /** Starts a new evaluation without changes. */
  begin(protocol: Protocol): void {
    this.protocol = protocol;
    this.countsLookups = false;
    this.hits = 0;
    this.misses = 0;
    for (const { state } of this.#changes) state.written = null;
    this.#changes.length = 0;
    this.#writtenCount = 0;
    for (const state of this.#read) state.isRead = false;
    this.#read.length = 0;
    this.#timestamp = 0;
    this.outbox.clear();
  }

  get hasChanged(): boolean {
    return this.#writtenCount > 0;
  }

  /** The new objects of the keys, in the order of their first change. */
  writes(): readonly KeyWrite[] {
    const writes: KeyWrite[] = [];
    for (const { state, before } of this.#changes) {
      if (before !== null) continue;
      const { namespace, key, written } = state;
      writes.push(writeOf({ namespace, key }, mustExist(written, 'what was changed is written')));
    }
    return writes;
  }

  /** Keys that the evaluation has read, with their versions. */
  reads(): readonly (KeyName & { readonly version: Timestamp })[] {
    return this.#read.map(checkOf);
  }

  // -------------------------------------------------------------------------------------------------------------
  // View

  get timestamp(): Timestamp {
    if (this.#timestamp === 0) {
      let last = 0;
      for (const { fetched } of this.#fetched) if (fetched !== null) last = Math.max(last, changeOf(fetched));
      this.#timestamp = nextTimestamp(last, this.nowMs);
    }
    return this.#timestamp;
  }

  get nowMs(): number {
    if (this.#nowMs === 0) throw new NotFetched(this.#clockKey);
    return this.#nowMs;
  }

  nowOf(namespace: Namespace, key: string): number {
    const state = this.#states.get(namespace, key);
    return state === undefined || state.fetched === null ? this.nowMs : state.baseMs + this.#passedMs;
  }

  endedUntil(): number {
    return 0;
  }

  get mayPause(): boolean {
    return this.pauses !== null;
  }

  get isPauseDue(): boolean {
    return this.pauses?.() ?? false;
  }

  get wallMs(): number {
    if (this.#wallMs === 0) throw new NotFetched(this.#clockKey);
    return this.#wallMs;
  }

  wallAheadOf(namespace: Namespace, key: string): number {
    const state = this.#states.get(namespace, key);
    if (state === undefined || state.fetched === null) throw new NotFetched({ namespace, key });
    return state.wallAheadMs;
  }

  get firstRunMs(): number {
    return this.firstAttemptMs === 0 ? this.nowMs : this.firstAttemptMs;
  }

  find(namespace: Namespace, key: string): KeyObject | undefined {
    const found = this.#live(namespace, key);
    if (this.countsLookups) {
      if (found !== undefined) this.hits++;
      else {
        this.misses++;
        this.notify('keymiss', namespace, key);
      }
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
    const missing = keys().filter(({ namespace, key }) => {
      const state = this.#states.get(namespace, key);
      return state === undefined || (state.fetched === null && state.written === null);
    });
    if (missing.length > 0) throw new NotFetched(...missing);
  }

  version(namespace: Namespace, key: string): Timestamp {
    const state = this.#states.get(namespace, key);
    if (state !== undefined && state.written !== null) return this.timestamp;
    this.#readFetched(state, namespace, key);
    return this.#state(namespace, key).checkedVersion;
  }

  isUnchanged(namespace: Namespace, key: string, version: Timestamp): boolean {
    const state = this.#states.get(namespace, key);
    if (state !== undefined && state.written !== null) return false;
    const found = this.#readFetched(state, namespace, key);
    return found.object === null ? found.version <= version : changeOf(found) === version;
  }

  put(namespace: Namespace, key: string, value: Value, expiresAtMs: number, forgetsPast = false): void {
    if (value instanceof LargeCollection && !value.isFullyLoaded) refuseElements();
    const isOver = expiresAtMs !== 0 && expiresAtMs <= this.nowOf(namespace, key);
    const elements = isOver || forgetsPast ? null : this.#changedElements(this.#state(namespace, key), value);
    if (this.#eventDemand.hasNew && this.#live(namespace, key) === undefined) this.notify('new', namespace, key);
    this.#change(namespace, key, isOver ? null : this.#held({ value, expiresAtMs }), { forgetsPast, elements });
  }

  /** The transaction's changes to elements of a collection that its partition stores; null for other values. */
  #changedElements({ fetched, fullyLoaded, written }: KeyState, value: Value): Map<string, string | undefined> | null {
    const stored =
      written === null ? (fetched?.object?.value ?? null) : written.elements === null ? null : written.object?.value;
    const isStored = value instanceof LargeCollection && (value === stored || value === fullyLoaded?.collection);
    return isStored ? new Map(written?.elements) : null;
  }

  element(namespace: Namespace, key: string, name: string): string | undefined {
    return this.allElements(namespace, key).find(name) ?? undefined;
  }

  allElements(namespace: Namespace, key: string, wanted?: WantedElements): LargeCollection {
    const value = this.#live(namespace, key)?.value;
    assert(value instanceof LargeCollection, 'only large collections have elements of their own');
    if (value.isFullyLoaded) return value;
    const { written, fullyLoaded } = this.#state(namespace, key);
    const isAvoided = this.remote?.isAvoiding === true;
    if (!isAvoided && fullyLoaded !== null && fullyLoaded.of === written) return fullyLoaded.collection;
    if (!isAvoided && this.remote === null) refuseElements();
    const missing = new ElementsNotFetched({ namespace, key });
    missing.isIndexed = wanted === 'index' || wanted === 'counts' || (wanted !== undefined && 'members' in wanted);
    throw missing;
  }

  run(command: DataCommand, args: Args, through: View = this): Reply {
    if (this.remote === null || !this.#hasHeads) return command.run(through, args);
    return this.remote.run(command, args, through);
  }

  setElement(namespace: Namespace, key: string, name: string, payload: string | undefined): LargeCollection {
    const [state, collection] = this.#ownCollection(namespace, key);
    const before = collection.set(name, payload);
    const elements = state.written?.elements ?? new Map<string, string | undefined>();
    const wasChanged = elements.has(name);
    elements.set(name, payload);
    const takeBack = (): void => {
      collection.set(name, before);
      if (wasChanged) elements.set(name, before);
      else elements.delete(name);
    };
    this.#changes.push({ state, before: state.written, takeBack });
    this.#writtenBytes += name.length + (payload?.length ?? 0);
    return collection;
  }

  setElementState(namespace: Namespace, key: string, text: string): LargeCollection {
    const [state, collection] = this.#ownCollection(namespace, key);
    const before = collection.state;
    collection.state = text;
    const takeBack = (): void => {
      collection.state = before;
    };
    this.#changes.push({ state, before: state.written, takeBack });
    return collection;
  }

  /**
   * The collection at a key, for changes by the transaction: the fetched one stays unchanged for the next evaluation.
   */
  #ownCollection(namespace: Namespace, key: string): readonly [KeyState, LargeCollection] {
    const collection = this.allElements(namespace, key);
    const state = this.#state(namespace, key);
    if (collection !== state.fetched?.object?.value && collection !== state.fullyLoaded?.collection)
      return [state, collection];
    const { expiresAtMs } = mustExist(this.#live(namespace, key), 'the key was found');
    const copy = unpack(packAll(collection), this.random.u32());
    const elements = this.#changedElements(state, collection);
    this.#change(namespace, key, { value: copy, expiresAtMs }, { elements });
    return [state, copy];
  }

  remove(namespace: Namespace, key: string): boolean {
    if (this.#live(namespace, key) === undefined) return false;
    this.#change(namespace, key, null);
    return true;
  }

  beforeAllKeys(): void {
    if (this.partitions?.mayLockGlobally === true) throw new AllKeysNeeded();
  }

  randomKey(_namespace: Namespace): string | undefined {
    return refuse();
  }

  keyCount(_namespace: Namespace): number {
    return refuse();
  }

  expiring(): never {
    return refuse();
  }

  scan(_request: ScanRequest): ScanPage {
    return refuse();
  }

  /** Allowed as a single command only, like `swap`: see Coordinator.changeAllPartitions. */
  flush(what: Namespace | 'all'): void {
    if (!this.mayChangeAllPartitions) refuse();
    this.partitionWideChange = { kind: 'flush', what };
  }

  swap(first: number, second: number): void {
    if (!this.mayChangeAllPartitions) refuse();
    this.partitionWideChange = { kind: 'swap', first, second };
  }

  /** The view names databases by number; the partitions translate the numbers to namespaces. */
  namespaceOf(database: number): Namespace {
    return database;
  }

  databaseOf(namespace: Namespace): number {
    return namespace;
  }

  savepoint(): Savepoint {
    return new Mark(this.#changes.length, this.outbox.count);
  }

  rollback(savepoint: Savepoint): void {
    assert(savepoint instanceof Mark, 'a savepoint comes from the view that made it');
    while (this.#changes.length > savepoint.changeCount) {
      const { state, before, takeBack } = mustExist(this.#changes.pop(), 'a change is left');
      takeBack?.();
      state.written = before;
      if (before === null) this.#writtenCount--;
    }
    this.outbox.truncate(savepoint.publicationCount);
  }

  publish(publication: Publication): void {
    this.outbox.add(publication);
  }

  notify(name: KeyEventName, namespace: Namespace, key: string): void {
    const eventClass = KEY_EVENTS[name];
    if ((this.#eventDemand.classes & eventClass) === 0 || namespace >= DATABASE_COUNT) return;
    this.outbox.addEvent({ eventClass, name, database: this.databaseOf(namespace), key });
  }

  abort(reply: ErrorReply): never {
    throw new RequestAborted(reply);
  }

  waitFor(namespace: Namespace, key: string, deadlineMs: number): never {
    throw new WaitForKeys([{ namespace, key }], deadlineMs);
  }

  waitForAny(keys: readonly KeyName[], type: CollectionType | null, deadlineMs: number, group?: string): never {
    throw new WaitForKeys(keys, deadlineMs, type, group);
  }

  waiterCount(): number {
    return 0;
  }

  // -------------------------------------------------------------------------------------------------------------
  // For all-keys/view.ts

  /** True if the transaction has deleted all stored keys of the namespace. */
  protected isFlushed(_namespace: Namespace): boolean {
    return false;
  }

  protected writtenAt(namespace: Namespace, key: string): Written | null {
    return this.#states.get(namespace, key)?.written ?? null;
  }

  protected changedKeys(namespace: Namespace | 'all'): readonly Readonly<KeyState>[] {
    const isWithin = (state: KeyState): boolean =>
      namespace === 'all' ? state.namespace < DATABASE_COUNT : state.namespace === namespace;
    return this.#changes.filter(({ state, before }) => before === null && isWithin(state)).map(({ state }) => state);
  }

  // -------------------------------------------------------------------------------------------------------------

  #live(namespace: Namespace, key: string): KeyObject | undefined {
    const state = this.#states.get(namespace, key);
    if (state !== undefined && state.written !== null) {
      const { object } = state.written;
      // In an interactive transaction, the key may have expired since it was written.
      const isOver = object !== null && object.expiresAtMs !== 0 && object.expiresAtMs <= this.nowOf(namespace, key);
      if (isOver) {
        this.#change(namespace, key, null);
        this.notify('expired', namespace, key);
      }
      return isOver ? undefined : this.#shown(key, object, this.revision);
    }
    const { object, version } = this.#readFetched(state, namespace, key);
    return this.#shown(key, object, version);
  }

  #readFetched(state: KeyState | undefined, namespace: Namespace, key: string): FetchedObject {
    if (this.isFlushed(namespace)) return FLUSHED;
    if (state === undefined || state.fetched === null) throw new NotFetched({ namespace, key });
    if (!state.isRead) {
      state.isRead = true;
      this.#read.push(state);
    }
    return state.fetched;
  }

  #state(namespace: Namespace, key: string): KeyState {
    const present = this.#states.get(namespace, key);
    if (present !== undefined) return present;
    const state: KeyState = {
      namespace,
      key,
      fetched: null,
      baseMs: 0,
      wallAheadMs: 0,
      checkedVersion: 0,
      isRead: false,
      written: null,
      fullyLoaded: null,
    };
    this.#states.set(namespace, key, state);
    return state;
  }

  #shown(key: string, object: ValueBlob | null, version: Timestamp): KeyObject | undefined {
    if (object === null) return undefined;
    const { value, expiresAtMs } = object;
    return {
      // Commands may record in a head what they know about its elements.
      value: isHead(object) ? headOf(value) : value,
      expiresAtMs,
      version,
      memoryBytes: residentBytes(key, value),
      accessedAtSeconds: Math.floor(this.nowMs / 1_000),
    };
  }

  /** NOHISTORY stays in force for the key during the rest of the transaction. */
  #change(
    namespace: Namespace,
    key: string,
    object: ValueBlob | null,
    { forgetsPast = false, elements = null }: Partial<Pick<Written, 'forgetsPast' | 'elements'>> = {},
  ): void {
    const state = this.#state(namespace, key);
    if (this.fetchesWrites && state.fetched === null) throw new NotFetched({ namespace, key });
    const before = state.written;
    this.#changes.push({ state, before, takeBack: null });
    if (before === null) this.#writtenCount++;
    state.written = { object, forgetsPast: forgetsPast || before?.forgetsPast === true, elements };
    this.#writtenBytes += writtenSize(state.written);
  }
}

function checkOf({ namespace, key, fetched, checkedVersion }: KeyState): KeyName & { readonly version: Timestamp } {
  assert(fetched !== null, 'the key was fetched');
  return { namespace, key, version: checkedVersion };
}

function refuseElements(): never {
  throw new ReplyError(remoteCollectionTooLarge(FETCHED_ELEMENT_BYTES_MAX));
}

function refuse(): never {
  throw new ReplyError(notAcrossPartitions());
}
