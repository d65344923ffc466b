/**
 * The keys that a transaction has fetched from their leaders: the source of its overlay.
 *
 * A key that was not fetched interrupts the evaluation with NotFetched; the coordinator fetches it (evaluator.ts).
 * A large collection is fetched as its head only, and predicted parts of it may follow (fetch/fetcher.ts). Commands that
 * need other elements are evaluated in its partition (remote-calls.ts); those that need keys of other partitions as
 * well get all elements, if these are not too many.
 *
 * Time: each partition has its own. `nowMs` is the latest of those concerned, so nothing expires earlier than promised.
 * Whether a key has expired is decided by the time of its own partition, when it returns the object; otherwise a
 * transaction could miss a key that the next read shows. The same holds for locks: by the latest of the times, a lock
 * could be taken while its lease lasts.
 */
import { assert, mustExist } from '../../base/assert.ts';
import { nextTimestamp } from '../../base/hlc.ts';
import type { Timestamp } from '../../base/ids.ts';
import type { Random } from '../../base/platform.ts';
import type { EncodingLimits } from '../../commands/framework/encoding-limits.ts';
import type { Features } from '../../commands/framework/features.ts';
import { leaseTimeOf } from '../../commands/framework/lookup.ts';
import type { Databases, WantedElements } from '../../commands/framework/view.ts';
import { isHead } from '../../partition/evaluate/overlay/heads.ts';
import type { KeySource, Refusable } from '../../partition/evaluate/overlay/key-source.ts';
import type { CollectionPart } from '../../partition/records/collection-parts.ts';
import { KeyMap } from '../../partition/records/key-map.ts';
import type { Fetched } from '../../partition/records/transaction-messages.ts';
import {
  ASSUMED_ABSENT,
  changeOf,
  type FetchedObject,
  type KeyCheck,
  type KeyName,
} from '../../partition/records/transaction-parts.ts';
import { fail, notAcrossPartitions, remoteCollectionTooLarge } from '../../resp/errors.ts';
import { blobSize, type ValueBlob } from '../../values/blob.ts';
import { hasFieldExpired } from '../../values/collections/field-ttl.ts';
import { type LargeCollection, fitted } from '../../values/collections/large.ts';
import { Lock } from '../../values/locks/lock.ts';
import type { Namespace } from '../../values/value.ts';
import type { TransactionHost } from '../host.ts';
import { FETCHED_KEY_BYTES } from '../limits.ts';
import { ElementsNotFetched, NotFetched, ScopeNeeded } from './needs.ts';

/** The partition of this key gives the time to transactions that name no key. */
export const ANY_KEY: KeyName = { namespace: 0, key: '' };

const NO_PARTS: readonly CollectionPart[] = [];

/** A source of fetched keys, which can be inspected without counting as a read. */
export interface KnownKeys extends KeySource {
  readonly elementBytes?: number;
  objectAt(name: KeyName): ValueBlob | null;
  loadedAt?(name: KeyName): LargeCollection | null;
}

/** Estimated memory of these keys and their objects. */
export function fetchedBytes(source: KnownKeys, names: readonly KeyName[]): number {
  return names.reduce((sum, { key }) => sum + FETCHED_KEY_BYTES + key.length, objectBytes(source, names));
}

export function objectBytes(source: KnownKeys, names: readonly KeyName[]): number {
  return names.reduce((sum, name) => {
    const object = source.objectAt(name);
    return sum + (object === null ? 0 : blobSize(object));
  }, 0);
}

interface FetchedKey extends KeyName {
  /** The object at its leader. */
  found: FetchedObject;
  /** Time of its partition when it was fetched, less the time that had passed in the transaction by then, ms. */
  baseMs: number;
  /** See View.stoppedClockOf. */
  stoppedClockMs: number | undefined;
  /** The leader's wall clock was ahead of that time by this many ms. */
  wallAheadMs: number;
  /** The version for later checks: see View.version. */
  checkedVersion: Timestamp;
  isRead: boolean;
  /** The parts of its large collection that were fetched. */
  parts: readonly CollectionPart[];
  /** The large collection with all elements; null if it was not needed. */
  fullyLoaded: LargeCollection | null;
}

export class FetchedKeys implements KnownKeys {
  readonly random: Random;
  readonly encodingLimits: EncodingLimits;
  readonly events: KeySource['events'];
  readonly features: Features;
  /** Nothing expires in the course of a transaction. */
  readonly endedUntilMs = 0;
  changeable: KeySource['changeable'] = 'all';
  /** Set for a single command that flushes or swaps databases. */
  databases?: Databases;
  /** A command that covers all keys is evaluated again under the global lock, instead of being refused. */
  mayLockGlobally = false;
  /** The greatest timestamp that a leader is known to have applied. */
  settled: Timestamp = 0;
  /** A key is assumed absent, so the evaluation may be wrong until that has been checked. */
  hasAssumption = false;
  /** The fetch of some keys is put off. The time counts as missing until their partitions have reported theirs. */
  hasPostponed = false;
  /** A collection was fetched without its elements. */
  hasHeads = false;
  /** The current command has an alternative to reading elements here, so a fully fetched collection counts as missing. */
  hidesElements = false;
  /** Bytes of all elements that were fetched. */
  elementBytes = 0;
  /**
   * Set while a suspended request keeps the time still. Returns the ms that have passed since, which are subtracted from
   * the times that partitions report.
   */
  stoppedForMs: (() => number) | null = null;
  #keys = new KeyMap<FetchedKey>();
  #fetched: FetchedKey[] = [];
  /** The keys that evaluations have read since `begin`. */
  readonly #read: FetchedKey[] = [];
  readonly #clockKey: KeyName;
  readonly #copiedBytesMax: number;
  #nowMs = 0;
  #wallMs = 0;
  /** The monotonic time that corresponds to `#nowMs`; null unless the transaction is interactive. */
  #advancedToMs: number | null = null;
  /** Time that has passed between commands and during fetches, ms. */
  #passedMs = 0;
  #timestamp: Timestamp = 0;

  /** If the time is needed before any key was fetched, `clockKey` is fetched for it. */
  constructor(
    node: Pick<TransactionHost, 'random' | 'encodingLimits' | 'eventDemand' | 'hasFeature' | 'copiedBytesMax'>,
    clockKey = ANY_KEY,
  ) {
    this.random = node.random;
    this.events = node.eventDemand;
    this.features = node;
    this.encodingLimits = node.encodingLimits();
    this.#clockKey = clockKey;
    this.#copiedBytesMax = node.copiedBytesMax;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Fetching

  /** Stores an object as its leader holds it; `answer` is the answer that contained it. */
  add({ namespace, key }: KeyName, given: FetchedObject, answer?: Pick<Fetched, 'settled' | 'nowMs' | 'wallMs'>): void {
    const { settled, nowMs, wallMs } = answer ?? { settled: 0, nowMs: this.#nowMs, wallMs: this.#wallMs };
    const found = given.object === null ? given : { ...given, object: this.#held(given.object) };
    let state = this.#keys.get(namespace, key);
    if (state === undefined) {
      state = {
        namespace,
        key,
        found,
        baseMs: 0,
        stoppedClockMs: undefined,
        wallAheadMs: 0,
        checkedVersion: 0,
        isRead: false,
        parts: NO_PARTS,
        fullyLoaded: null,
      };
      this.#keys.set(namespace, key, state);
      this.#fetched.push(state);
    }
    assert(state.checkedVersion !== ASSUMED_ABSENT, 'only its check decides about a key that is assumed absent');
    // Elements belong to one version of the key.
    if (changeOf(found) !== changeOf(state.found)) [state.parts, state.fullyLoaded] = [NO_PARTS, null];
    this.settled = Math.max(this.settled, settled);
    state.found = found;
    state.baseMs = (answer === undefined ? nowMs : this.stopped(nowMs)) - this.#passedMs;
    state.stoppedClockMs = answer === undefined ? undefined : this.#stoppedClock(found.object, nowMs);
    state.wallAheadMs = wallMs - nowMs;
    state.checkedVersion = found.object === null ? Math.max(found.version, settled) : changeOf(found);
    if (isHead(found.object?.value)) this.hasHeads = true;
  }

  /** See ASSUMED_ABSENT. Call it before any key is fetched, while the time is still 0. */
  assumeAbsent(name: KeyName): void {
    this.add(name, { version: 0, object: null, namedAt: 0 });
    this.#fetchedKey(name).checkedVersion = ASSUMED_ABSENT;
    this.hasAssumption = true;
  }

  /** A leader sends a lease that is over by its time only if it has stopped the clock of that lock. */
  #stoppedClock(object: ValueBlob | null, nowMs: number): number | undefined {
    if (object === null) return undefined;
    const endMs = object.value instanceof Lock ? object.value.grants.firstEndMs : object.expiresAtMs;
    return endMs !== 0 && endMs <= nowMs ? endMs - 1 : undefined;
  }

  addPart(name: KeyName, part: CollectionPart): void {
    const state = this.#fetchedKey(name);
    state.parts = [...state.parts, part];
    for (const element of part.elements) this.elementBytes += element.name.length + (element.payload?.length ?? 0);
  }

  /** Stores all that the key holds at its leader. */
  addElements({ namespace, key }: KeyName, collection: LargeCollection): void {
    const state = this.#keys.get(namespace, key);
    // A transaction that has failed meanwhile has forgotten its keys.
    if (state === undefined) return;
    state.fullyLoaded = collection;
    this.elementBytes += collection.bytes;
  }

  #held({ value, expiresAtMs, lockMark }: ValueBlob): ValueBlob {
    return { value: fitted(value, this.random), expiresAtMs, lockMark };
  }

  /** Forgets keys that earlier steps fetched and no evaluation has read, so that later steps do not compare them. */
  forgetUnread(latest: readonly KeyName[]): void {
    const kept = new Set(latest.map(({ namespace, key }) => this.#keys.get(namespace, key)));
    this.#fetched = this.#fetched.filter((state) => {
      if (state.isRead || kept.has(state)) return true;
      this.#keys.delete(state.namespace, state.key);
      return false;
    });
  }

  /** Frees the memory of a failed transaction: its client may take long to notice the failure. */
  forgetAll(): void {
    this.#fetched = [];
    this.#keys = new KeyMap();
  }

  // -------------------------------------------------------------------------------------------------------------
  // Evaluating

  /** The transaction is evaluated from its start. */
  begin(): void {
    for (const state of this.#read) state.isRead = false;
    this.#read.length = 0;
    this.#timestamp = 0;
  }

  has({ namespace, key }: KeyName): boolean {
    return this.#keys.get(namespace, key) !== undefined;
  }

  /** What the key holds, without counting as a read; null if it is absent or was not fetched. */
  objectAt({ namespace, key }: KeyName): ValueBlob | null {
    return this.#keys.get(namespace, key)?.found.object ?? null;
  }

  miss(names: readonly KeyName[]): never {
    throw new NotFetched(names);
  }

  read(namespace: Namespace, key: string): FetchedObject {
    const state = this.#needed(namespace, key);
    if (!state.isRead) {
      state.isRead = true;
      this.#read.push(state);
    }
    return state.found;
  }

  #needed(namespace: Namespace, key: string): FetchedKey {
    return this.#keys.get(namespace, key) ?? this.miss([{ namespace, key }]);
  }

  version(namespace: Namespace, key: string): Timestamp {
    this.read(namespace, key);
    return this.#keys.get(namespace, key)?.checkedVersion ?? 0;
  }

  isUnchanged(namespace: Namespace, key: string, version: Timestamp): boolean {
    const found = this.read(namespace, key);
    return found.object === null ? found.version <= version : changeOf(found) === version;
  }

  partsOf({ namespace, key }: KeyName): readonly CollectionPart[] {
    return this.#keys.get(namespace, key)?.parts ?? NO_PARTS;
  }

  /** The key's large collection with all elements; null if they were not fetched. */
  loadedAt({ namespace, key }: KeyName): LargeCollection | null {
    return this.#keys.get(namespace, key)?.fullyLoaded ?? null;
  }

  elementsOf(name: KeyName, wanted?: WantedElements): LargeCollection {
    const collection = this.hidesElements ? null : this.loadedAt(name);
    if (collection !== null) return collection;
    const isIndexed = wanted === 'index' || wanted === 'counts' || (wanted !== undefined && 'members' in wanted);
    throw new ElementsNotFetched([name], isIndexed);
  }

  holds({ namespace, key }: KeyName, collection: LargeCollection): boolean {
    const state = this.#keys.get(namespace, key);
    return collection === state?.found.object?.value || collection === state?.fullyLoaded;
  }

  toChange(collection: LargeCollection): LargeCollection {
    return collection.copy();
  }

  beforeAllKeys(): void {
    if (this.mayLockGlobally) throw new ScopeNeeded('all keys');
  }

  refuse(what: Refusable): never {
    if (what === 'elements') fail(remoteCollectionTooLarge(this.#copiedBytesMax));
    return fail(notAcrossPartitions());
  }

  // -------------------------------------------------------------------------------------------------------------
  // Validating

  /** Keys that were read, with their versions. */
  reads(): readonly KeyCheck[] {
    return this.#read.map(checkOf);
  }

  /** All keys that were fetched, with their versions. */
  allFetched(): readonly KeyCheck[] {
    return this.#fetched.map(checkOf);
  }

  get count(): number {
    return this.#fetched.length;
  }

  /** The given keys, which were fetched, with their versions. */
  checksOf(names: readonly KeyName[]): readonly KeyCheck[] {
    return names.map((name) => this.checkOf(name));
  }

  checkOf(name: KeyName): KeyCheck {
    return checkOf(this.#fetchedKey(name));
  }

  /** True if one of the keys, which were fetched, may have changed since the timestamp. */
  hasChangedSince(timestamp: Timestamp, names: readonly KeyName[]): boolean {
    return names.some((name) => changeOf(this.#fetchedKey(name).found) > timestamp);
  }

  #fetchedKey({ namespace, key }: KeyName): FetchedKey {
    return mustExist(this.#keys.get(namespace, key), 'the key was fetched');
  }

  /**
   * True if one of the keys had ended for this transaction but not for `now`, which has fetched them again. A key has
   * ended if it is absent or has expired by the transaction's time; a lock, if a grant has lapsed. Clocks differ.
   */
  hasSeenEndOf(names: readonly KeyName[], now: FetchedKeys): boolean {
    return names.some((name) => {
      const value = now.objectAt(name)?.value;
      if (!this.has(name) || value === undefined) return false;
      const own = this.objectAt(name);
      if (own === null || hasFieldExpired(own.expiresAtMs, this.nowOf(name.namespace, name.key))) return true;
      if (!(value instanceof Lock)) return false;
      const seen = value.grantsAt(leaseTimeOf(this, name.namespace, name.key));
      return seen.length < value.grantsAt(leaseTimeOf(now, name.namespace, name.key)).length;
    });
  }

  // -------------------------------------------------------------------------------------------------------------
  // Time

  /** Records the time of the partition that an object comes from, and its leader's wall clock, ms. */
  heard(nowMs: number, wallMs: number, monotonicMs?: number): void {
    const isStopped = this.stoppedForMs !== null && this.#wallMs !== 0;
    if (!isStopped && this.#advancedToMs !== null && monotonicMs !== undefined) this.#passUntil(monotonicMs);
    this.#nowMs = Math.max(this.#nowMs, this.stopped(nowMs));
    if (!isStopped) this.#wallMs = wallMs;
  }

  /** A time that a partition reports now, as it was when the time of the transaction stopped. */
  protected stopped(nowMs: number): number {
    return nowMs - Math.ceil(this.stoppedForMs?.() ?? 0);
  }

  /** The next command of the same transaction runs at this monotonic time (ms). */
  advance(monotonicMs: number): void {
    this.#timestamp = 0;
    this.#passUntil(monotonicMs);
  }

  #passUntil(monotonicMs: number): void {
    if (this.#advancedToMs === null || this.#nowMs === 0) this.#advancedToMs = monotonicMs;
    // The fraction is kept for later, or commands in quick succession would stop the clock.
    const passedMs = Math.max(0, Math.floor(monotonicMs - this.#advancedToMs));
    this.#advancedToMs += passedMs;
    this.#nowMs += passedMs;
    this.#wallMs += passedMs;
    this.#passedMs += passedMs;
  }

  get timestamp(): Timestamp {
    if (this.#timestamp === 0) {
      let last = 0;
      for (const { found } of this.#fetched) last = Math.max(last, changeOf(found));
      this.#timestamp = nextTimestamp(last, this.nowMs);
    }
    return this.#timestamp;
  }

  get nowMs(): number {
    if (this.hasPostponed) this.miss([]);
    return this.#nowMs === 0 ? this.miss([this.#clockKey]) : this.#nowMs;
  }

  nowOf(namespace: Namespace, key: string): number {
    const state = this.#keys.get(namespace, key);
    return state === undefined ? this.nowMs : state.baseMs + this.#passedMs;
  }

  stoppedClockOf(namespace: Namespace, key: string): number | undefined {
    return this.#keys.get(namespace, key)?.stoppedClockMs;
  }

  get wallMs(): number {
    return this.#wallMs === 0 ? this.miss([this.#clockKey]) : this.#wallMs;
  }

  wallAheadOf(namespace: Namespace, key: string): number {
    return this.#needed(namespace, key).wallAheadMs;
  }
}

function checkOf({ namespace, key, checkedVersion }: FetchedKey): KeyCheck {
  return { namespace, key, version: checkedVersion };
}
