/**
 * The keys of one partition that are in memory, at its leader.
 *
 * Hot path (bench: compat/bench, SET and GET): one table per namespace maps the key (a string with one character per
 * byte) to an object. A short string or a free lock is unpacked when it is looked up, and packed after the evaluation
 * (namespace-keys.ts). Unloading uses CLOCK (second chance), so an access costs one assignment and no change of a list.
 *
 * Invariants:
 * - A key whose last change is not yet in LevelDB is here, even if it was deleted (`value` undefined), because LevelDB
 *   still has the previous state.
 * - Only clean keys (changedIndex ≤ the index applied to LevelDB) are unloaded, so unloading never loses data. A
 *   large collection that never is clean loses its clean elements instead (busy-collections.ts).
 * - Between evaluations, each key is charged what its value holds in memory. The exception is a pinned key, whose
 *   elements are charged when their load ends.
 */
import type { LogIndex, Timestamp } from '../../../base/ids.ts';
import { hasFieldExpired } from '../../../values/collections/field-ttl.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import { isSorted } from '../../../values/collections/types.ts';
import { hasPackedForm, residentBytes } from '../../../values/memory.ts';
import { NAMESPACE_COUNT, type Namespace, TRANSACTION_NAMESPACE } from '../../../values/value.ts';
import type { KeyLocks } from '../../records/key-locks.ts';
import { APPLY_EARLY_BYTES, UNLOAD_STEPS } from '../../limits.ts';
import type { Part } from './bucket-range.ts';
import { BusyCollections } from './busy-collections.ts';
import { NamespaceKeys } from './namespace-keys.ts';
import { ResidentKey } from './resident-key.ts';
import { RunningReads } from './running-reads.ts';
import { Tombstones } from './tombstones.ts';

/** Unloading is urgent beyond this multiple of the limit. */
const URGENT_RATIO = 1.1;

interface HandMove {
  readonly visitedCount: number;
  readonly droppedCount: number;
  readonly hasReachedEnd: boolean;
}

/** Memory of the resident keys of all partitions of a node, limited by `maxmemory`. */
export class MemoryBudget {
  usedBytes = 0;
  /** 0 = unlimited. */
  limitBytes: number;
  /** Beyond this the process is about to run out of memory (node/memory/memory-ceiling.ts). */
  overfullBytes = Number.POSITIVE_INFINITY;
  /** The most that a leader spends on one reply, and on the long writes that wait. */
  heldBytesMax = Number.POSITIVE_INFINITY;
  /** The most that the values or keys which one request loads may take. More could end the process. */
  loadBytesMax = Number.POSITIVE_INFINITY;
  /** The tables of the node's leaders. `usedBytes` is their sum. The clock hand is at the first one. */
  readonly tables = new Set<ResidentTable>();
  /** See tombstones.ts. */
  tombstoneCount = 0;
  readonly #reads = new RunningReads();

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  /** A read has loaded a page that is not charged yet. Resolves when it may load the next one. */
  pageLoaded(read: object, bytes: number): Promise<void> {
    return this.#reads.add(read, bytes, this.limitBytes);
  }

  readEnded(read: object): void {
    this.#reads.end(read);
  }

  /** True if one request may load this many elements of average size. */
  mayLoad({ completeBytes, count }: LargeCollection, loadedCount = count): boolean {
    return completeBytes * (loadedCount < count ? loadedCount / count : 1) <= this.loadBytesMax;
  }

  get isOverfull(): boolean {
    return this.usedBytes > this.overfullBytes;
  }

  get isExceeded(): boolean {
    return this.limitBytes !== 0 && this.usedBytes > this.limitBytes;
  }

  /**
   * Moves one clock hand round all tables, so that a key's chance to stay does not depend on its partition. After two
   * rounds in vain, the remaining keys cannot be unloaded.
   */
  reduce(): void {
    let leftSteps = this.unloadSteps;
    for (let vainTurns = 0; vainTurns < 2 * this.tables.size && leftSteps > 0 && this.isExceeded;) {
      const [table] = this.tables;
      if (table === undefined) return;
      const { visitedCount, droppedCount, hasReachedEnd } = table.moveHand(leftSteps);
      if (!hasReachedEnd) return;
      vainTurns = droppedCount > 0 ? 0 : vainTurns + 1;
      // Passing an empty namespace takes a step, too.
      leftSteps -= visitedCount + NAMESPACE_COUNT;
      this.tables.delete(table);
      this.tables.add(table);
    }
  }

  get unloadSteps(): number {
    const isUrgent = this.usedBytes > Math.min(URGENT_RATIO * this.limitBytes, this.overfullBytes);
    return isUrgent ? UNLOAD_STEPS.urgent : UNLOAD_STEPS.usual;
  }

  /**
   * The bytes of changes that a partition may keep waiting for a majority or for LevelDB. Their keys cannot leave
   * memory, so an overfull node takes writes only as fast as it stores them.
   */
  waitingBytesMax(usualBytes: number): number {
    return this.isOverfull ? APPLY_EARLY_BYTES : usualBytes;
  }
}

export class ResidentTable {
  readonly tombstones: Tombstones;
  readonly busy = new BusyCollections(this);
  /** Called for each key that leaves memory although it exists, or some of whose elements do. */
  onUnloaded: (resident: ResidentKey) => void = () => undefined;
  readonly #namespaces: NamespaceKeys[] = [];
  readonly #budget: MemoryBudget;
  readonly #locks: KeyLocks;
  readonly #hashSeed: number;
  /** Greatest version of the forgotten absent keys: an absent key that is not in the table may have had it. */
  #forgottenVersion: Timestamp = 0;
  /** The budget calls `unload` through this. The leader replaces it, to supply its applied index and its time. */
  moveHand = (stepsMax: number): HandMove => this.unload(0, stepsMax);
  #handNamespace = 0;
  #isClosed = false;
  /** Objects that may have to be packed. */
  readonly #queued: ResidentKey[] = [];

  /** `hashSeed`: as KeyTable takes it. */
  constructor(budget: MemoryBudget, locks: KeyLocks, hashSeed: number) {
    this.#budget = budget;
    this.#locks = locks;
    this.#hashSeed = hashSeed;
    this.tombstones = new Tombstones(this, budget);
    for (let namespace = 0; namespace < NAMESPACE_COUNT; namespace++)
      this.#namespaces.push(new NamespaceKeys(namespace, hashSeed));
    budget.tables.add(this);
  }

  get usedBytes(): number {
    return this.#namespaces.reduce((sum, namespace) => sum + namespace.usedBytes, 0);
  }

  get keyCount(): number {
    return this.#namespaces.reduce((sum, namespace) => sum + namespace.size, 0);
  }

  get(namespace: Namespace, key: string): ResidentKey | undefined {
    const keys = this.#namespaceOf(namespace);
    const resident = keys.objects.get(key) ?? this.#unpack(keys, key);
    if (resident !== undefined) this.#queue(resident);
    return resident;
  }

  #unpack(keys: NamespaceKeys, key: string): ResidentKey | undefined {
    const resident = keys.copyOfRecord(key);
    if (resident === undefined) return undefined;
    this.#findLock(resident);
    keys.objects.add(resident);
    return resident;
  }

  #findLock(resident: ResidentKey): void {
    if (!this.#locks.isEmpty) resident.lock = this.#locks.find(resident.namespace, resident.key) ?? null;
  }

  /** As `get`, for work that looks at many keys. A packed key stays packed: the result is a copy without its lock. */
  peek(namespace: Namespace, key: string): ResidentKey | undefined {
    const keys = this.#namespaceOf(namespace);
    return keys.objects.get(key) ?? keys.copyOfRecord(key);
  }

  /** Call it after changing a result of `peek` in a way that affects neither its value nor its expiry. */
  writeBack(resident: ResidentKey): void {
    this.#namespaceOf(resident.namespace).writeBack(resident);
  }

  #queue(resident: ResidentKey): void {
    if (resident.isQueued || !hasPackedForm(resident.value)) return;
    resident.isQueued = true;
    this.#queued.push(resident);
  }

  /** Packs up to `countMax` keys. Only between evaluations. Returns false if more are left. */
  pack(countMax: number): boolean {
    for (let count = 0; count < countMax; count++) {
      const resident = this.#queued.pop();
      if (resident === undefined) return true;
      resident.isQueued = false;
      this.#namespaceOf(resident.namespace).pack(resident);
    }
    return this.#queued.length === 0;
  }

  /** False if the key has left memory, or was flushed or packed. Work that keeps a reference must ask this. */
  holds(resident: ResidentKey): boolean {
    return this.#namespaceOf(resident.namespace).objects.holds(resident);
  }

  /** Adds an absent, uncharged key. The caller sets its fields, then calls `charge`. */
  add(namespace: Namespace, key: string): ResidentKey {
    const resident = new ResidentKey(namespace, key);
    this.#findLock(resident);
    this.#namespaceOf(namespace).add(resident);
    return resident;
  }

  /** Brings the charge of a key up to date with its value. This is the only place that counts a key's memory. */
  charge(resident: ResidentKey): void {
    if (this.#isClosed) return;
    const bytes = resident.isDropped ? 0 : residentBytes(resident.key, resident.value, resident.expiresAtMs);
    const change = bytes - resident.memoryBytes;
    this.#namespaceOf(resident.namespace).usedBytes += change;
    this.#budget.usedBytes += change;
    resident.memoryBytes = bytes;
    if (!resident.isDropped) this.#queue(resident);
  }

  get forgottenVersion(): Timestamp {
    return this.#forgottenVersion;
  }

  /** Nothing is known of absent keys up to this version, because a new leader has not seen them being deleted. */
  forgetUpTo(version: Timestamp): void {
    this.#forgottenVersion = Math.max(this.#forgottenVersion, version);
  }

  drop(resident: ResidentKey): void {
    if (resident.isDropped || this.#isClosed) return;
    resident.isDropped = true;
    // The versions of transaction records are never compared.
    if (resident.value === undefined && resident.namespace !== TRANSACTION_NAMESPACE) this.forgetUpTo(resident.version);
    const namespace = this.#namespaceOf(resident.namespace);
    if (resident.value !== undefined) {
      namespace.isFullyLoaded = false;
      this.onUnloaded(resident);
    }
    namespace.remove(resident);
    this.charge(resident);
  }

  /** True if all keys of the namespace are here. */
  isFullyLoaded(namespace: Namespace): boolean {
    return this.#namespaceOf(namespace).isFullyLoaded;
  }

  /** The namespace has no keys now. So it is fully loaded until the first of its future keys leaves memory. */
  noteEmpty(namespace: Namespace): void {
    this.#namespaceOf(namespace).isFullyLoaded = true;
  }

  countOf(namespace: Namespace): number {
    return this.#namespaceOf(namespace).size;
  }

  /** Packed keys are copies. */
  keysOf(namespace: Namespace, part?: Part): IterableIterator<ResidentKey> {
    return this.#namespaceOf(namespace).values(part);
  }

  /** Removes all keys of a namespace, for a flush; `restore` undoes it. O(1). */
  takeOut(namespace: Namespace): NamespaceKeys {
    const taken = this.#namespaceOf(namespace);
    this.restore(namespace, new NamespaceKeys(namespace, this.#hashSeed));
    return taken;
  }

  restore(namespace: Namespace, table: NamespaceKeys): void {
    this.#budget.usedBytes += table.usedBytes - this.#namespaceOf(namespace).usedBytes;
    this.#namespaces[namespace] = table;
  }

  /** This replica no longer leads. There may be millions of keys, so none is visited. */
  close(): void {
    this.#isClosed = true;
    this.tombstones.close();
    this.clear();
    this.#budget.tables.delete(this);
  }

  clear(): void {
    for (let namespace = 0; namespace < NAMESPACE_COUNT; namespace++) this.takeOut(namespace);
    this.#queued.length = 0;
  }

  /**
   * Moves the clock hand until the budget is met, `stepsMax` keys were visited, or it reaches the end of the table. A
   * used key is spared once, unless it displaces the others; a clean unused one is unloaded. A key that has expired by
   * `nowMs` stays, because it would have to be loaded again to be deleted.
   */
  unload(appliedIndex: LogIndex, stepsMax: number, nowMs = 0): HandMove {
    let [visitedCount, droppedCount] = [0, 0];
    for (; visitedCount < stepsMax && this.#budget.isExceeded; visitedCount++) {
      const resident = this.#advanceHand();
      if (resident === null) return { visitedCount, droppedCount, hasReachedEnd: true };
      const isDirty = resident.changedIndex > appliedIndex;
      if (isDirty ? !(resident.value instanceof LargeCollection) : resident.pinCount > 0) continue;
      // tombstones.ts limits their number.
      if (resident.value === undefined && resident.version > this.#forgottenVersion) continue;
      if (resident.isReferenced && !(isDirty && this.#isDisplacing(resident))) {
        resident.isReferenced = false;
        this.writeBack(resident);
      } else if (isDirty) this.busy.add(resident);
      else if (!hasFieldExpired(resident.dueAtMs, nowMs)) {
        this.drop(resident);
        droppedCount++;
      }
    }
    return { visitedCount, droppedCount, hasReachedEnd: false };
  }

  /** A stream or queue that is written without a pause is always in use, although only its ends are. */
  #isDisplacing({ value, memoryBytes }: ResidentKey): boolean {
    return value instanceof LargeCollection && isSorted(value.type) && memoryBytes > this.#budget.limitBytes / 2;
  }

  /** Null at the end of the table. The hand then begins again. */
  #advanceHand(): ResidentKey | null {
    for (; this.#handNamespace < NAMESPACE_COUNT; this.#handNamespace++) {
      const next = this.#namespaceOf(this.#handNamespace).next();
      if (next !== undefined) return next;
    }
    this.#handNamespace = 0;
    return null;
  }

  #namespaceOf(namespace: Namespace): NamespaceKeys {
    return this.#namespaces[namespace] as NamespaceKeys;
  }
}
