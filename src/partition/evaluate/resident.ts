/**
 * The keys of one partition that are in memory, at its leader.
 *
 * Hot path (bench: compat/bench, SET and GET): one table per namespace maps the key (a string with one character per
 * byte) to an object. Eviction is CLOCK (second chance) over the buckets of the table, so an access
 * costs one assignment and no change of a list.
 *
 * Invariants:
 * - A key whose last change is not yet in LevelDB is here, even if it was deleted (`value` undefined), because LevelDB
 *   still has the previous state.
 * - Only clean keys (changedIndex ≤ the index applied to LevelDB) are evicted, so eviction never loses data.
 * - Between evaluations, each key is charged what its value holds in memory. The exception is a pinned key, whose
 *   elements are charged when their load ends.
 */
import type { LogIndex, Timestamp } from '../../base/ids.ts';
import { hasFieldExpired } from '../../values/collections/field-ttl.ts';
import { residentBytes } from '../../values/memory.ts';
import { NAMESPACE_COUNT, type Namespace, TRANSACTION_NAMESPACE } from '../../values/value.ts';
import type { KeyLocks } from '../records/key-locks.ts';
import { APPLY_EARLY_BYTES } from '../limits.ts';
import { KeyTable } from './key-table.ts';
import { ResidentKey } from './resident-key.ts';
import { Tombstones } from './tombstones.ts';

/** Memory of the resident keys of all partitions of a node, limited by `maxmemory`. */
export class MemoryBudget {
  usedBytes = 0;
  /** 0 = unlimited. */
  limitBytes: number;
  /** Beyond this the process is about to run out of memory (node/memory-ceiling.ts). */
  overfullBytes = Number.POSITIVE_INFINITY;
  /** The tables of the node's leaders. `usedBytes` is their sum, which the simulator checks by a recount. */
  readonly tables = new Set<ResidentTable>();

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  get isExceeded(): boolean {
    return this.limitBytes !== 0 && this.usedBytes > this.limitBytes;
  }

  /**
   * The bytes of changes that a partition may keep waiting for a majority or for LevelDB. Their keys cannot leave
   * memory, so an overfull node takes writes only as fast as it stores them.
   */
  waitingBytesMax(usualBytes: number): number {
    return this.usedBytes > this.overfullBytes ? APPLY_EARLY_BYTES : usualBytes;
  }
}

/** The keys of one namespace, replaced as a whole by a flush. */
export class NamespaceTable {
  readonly keys: KeyTable;
  usedBytes = 0;
  /** True if the namespace has no key besides these. */
  isFullyLoaded = false;

  constructor(hashSeed: number) {
    this.keys = new KeyTable(hashSeed);
  }
}

export class ResidentTable {
  readonly tombstones: Tombstones;
  /** Called for each key that leaves memory although it exists. */
  onEvicted: (resident: ResidentKey) => void = () => undefined;
  readonly #namespaces: NamespaceTable[] = [];
  readonly #budget: MemoryBudget;
  readonly #locks: KeyLocks;
  readonly #hashSeed: number;
  /** Greatest version of the forgotten absent keys: an absent key that is not in the table may have had it. */
  #forgottenVersion: Timestamp = 0;
  #handNamespace = 0;

  /** `hashSeed`: as KeyTable takes it. */
  constructor(budget: MemoryBudget, locks: KeyLocks, hashSeed: number) {
    this.#budget = budget;
    this.#locks = locks;
    this.#hashSeed = hashSeed;
    this.tombstones = new Tombstones(this, budget);
    for (let namespace = 0; namespace < NAMESPACE_COUNT; namespace++)
      this.#namespaces.push(new NamespaceTable(hashSeed));
    budget.tables.add(this);
  }

  get usedBytes(): number {
    return this.#namespaces.reduce((sum, namespace) => sum + namespace.usedBytes, 0);
  }

  get keyCount(): number {
    return this.#namespaces.reduce((sum, namespace) => sum + namespace.keys.size, 0);
  }

  get(namespace: Namespace, key: string): ResidentKey | undefined {
    return this.#namespaceOf(namespace).keys.get(key);
  }

  /** False if the key has left memory or was flushed. Work that keeps a reference across ticks must ask this. */
  holds(resident: ResidentKey): boolean {
    return this.get(resident.namespace, resident.key) === resident;
  }

  /** Adds an absent, uncharged key. The caller sets its fields, then calls `charge`. */
  add(namespace: Namespace, key: string): ResidentKey {
    const resident = new ResidentKey(namespace, key);
    if (!this.#locks.isEmpty) resident.lock = this.#locks.find(namespace, key) ?? null;
    this.#namespaceOf(namespace).keys.add(resident);
    return resident;
  }

  /** Brings the charge of a key up to date with its value. This is the only place that counts a key's memory. */
  charge(resident: ResidentKey): void {
    const bytes = resident.isDropped ? 0 : residentBytes(resident.key, resident.value ?? '');
    const change = bytes - resident.memoryBytes;
    this.#namespaceOf(resident.namespace).usedBytes += change;
    this.#budget.usedBytes += change;
    resident.memoryBytes = bytes;
  }

  get forgottenVersion(): Timestamp {
    return this.#forgottenVersion;
  }

  /** Nothing is known of absent keys up to this version, because a new leader has not seen them being deleted. */
  forgetUpTo(version: Timestamp): void {
    this.#forgottenVersion = Math.max(this.#forgottenVersion, version);
  }

  drop(resident: ResidentKey): void {
    if (resident.isDropped) return;
    resident.isDropped = true;
    // The versions of transaction records are never compared.
    if (resident.value === undefined && resident.namespace !== TRANSACTION_NAMESPACE) this.forgetUpTo(resident.version);
    const namespace = this.#namespaceOf(resident.namespace);
    if (resident.value !== undefined) {
      namespace.isFullyLoaded = false;
      this.onEvicted(resident);
    }
    namespace.keys.remove(resident);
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
    return this.#namespaceOf(namespace).keys.size;
  }

  keysOf(namespace: Namespace): IterableIterator<ResidentKey> {
    return this.#namespaceOf(namespace).keys.values();
  }

  /** Removes all keys of a namespace, for a flush; `restore` undoes it. O(1). */
  takeOut(namespace: Namespace): NamespaceTable {
    const taken = this.#namespaceOf(namespace);
    this.restore(namespace, new NamespaceTable(this.#hashSeed));
    return taken;
  }

  restore(namespace: Namespace, table: NamespaceTable): void {
    this.#budget.usedBytes += table.usedBytes - this.#namespaceOf(namespace).usedBytes;
    this.#namespaces[namespace] = table;
  }

  /** This replica no longer leads. */
  close(): void {
    this.clear();
    this.#budget.tables.delete(this);
  }

  clear(): void {
    for (let namespace = 0; namespace < NAMESPACE_COUNT; namespace++) {
      for (const resident of this.takeOut(namespace).keys.values()) resident.isDropped = true;
    }
  }

  /**
   * Moves the clock hand until the budget is met, every key has had its second chance, or `stepsMax` keys were visited.
   * A used key is spared once; a clean unused one is evicted. Returns the number of evicted keys. A key that has
   * expired by `nowMs` stays, because it would have to be loaded again to be deleted.
   */
  evict(appliedIndex: LogIndex, stepsMax: number, nowMs = 0): number {
    let dropped = 0;
    // After two rounds, the remaining keys are dirty, or the excess lies in other partitions.
    const steps = Math.min(stepsMax, this.keyCount * 2);
    for (let step = 0; step < steps && this.#budget.isExceeded; step++) {
      const resident = this.#advanceHand();
      if (resident === null) break;
      if (resident.changedIndex > appliedIndex || resident.pinCount > 0) continue;
      // tombstones.ts limits their number.
      if (resident.value === undefined && resident.version > this.#forgottenVersion) continue;
      if (resident.isReferenced) {
        resident.isReferenced = false;
        continue;
      }
      if (hasFieldExpired(resident.dueAtMs, nowMs)) continue;
      this.drop(resident);
      dropped++;
    }
    return dropped;
  }

  #advanceHand(): ResidentKey | null {
    for (let tries = 0; tries <= NAMESPACE_COUNT; tries++) {
      const next = this.#namespaceOf(this.#handNamespace).keys.next();
      if (next !== undefined) return next;
      this.#handNamespace = (this.#handNamespace + 1) % NAMESPACE_COUNT;
    }
    return null;
  }

  #namespaceOf(namespace: Namespace): NamespaceTable {
    return this.#namespaces[namespace] as NamespaceTable;
  }
}
