/**
 * The source of a transaction that holds the global lock. It adds the keyspace-wide commands, which see what the
 * partitions have listed and counted, corrected by the transaction's write set.
 */
import { SLOT_COUNT } from '../../base/ids.ts';
import type { DatabaseNames, Databases, Keyspace, ScanPage, ScanRequest } from '../../commands/framework/view.ts';
import { DELETED, type WriteSet, type WrittenKey } from '../../partition/evaluate/overlay/write-set.ts';
import { cursorAtSlot } from '../../partition/records/scanner.ts';
import type { FetchedObject, KeyName } from '../../partition/records/transaction-parts.ts';
import type { ValueBlob } from '../../values/blob.ts';
import { typeOf } from '../../values/codec.ts';
import { DATABASE_COUNT, type Namespace, VALUE_TYPES } from '../../values/value.ts';
import { FetchedKeys } from '../evaluation/fetched-keys.ts';
import type { TransactionHost } from '../host.ts';
import { ChangedDatabases } from './databases.ts';
import { Listings } from './listings.ts';

/** Number of keys among which RANDOMKEY chooses. */
const RANDOM_PAGE_KEYS = 16;
/** Maximum number of keys that one evaluation fetches to learn whether they existed. */
const ASKED_KEYS_MAX = 50_000;
const FLUSHED: FetchedObject = { version: 0, object: null };

export class LockedKeyspace extends FetchedKeys implements Keyspace, Databases {
  readonly keyspace: Keyspace = this;
  override databases: Databases = this;
  readonly listings = new Listings();
  /** The flushes and swaps of this evaluation. */
  changed = new ChangedDatabases();
  readonly #writes: WriteSet;
  /** By namespace: keys that this evaluation has set. Some appear twice, and some were deleted or rolled back since. */
  #setKeys: string[][] = [];
  /** Random numbers that every evaluation reuses: with different numbers it would need different keys. */
  readonly #draws: number[] = [];
  #drawnCount = 0;
  /** By namespace: where the next RANDOMKEY looks. */
  #randomCursors: bigint[] = [];

  constructor(node: TransactionHost, writes: WriteSet) {
    super(node);
    this.#writes = writes;
    writes.onSet = ({ namespace, key }) => this.#setKeysOf(namespace).push(key);
  }

  override begin(): void {
    super.begin();
    this.changed = new ChangedDatabases();
    this.#setKeys = [];
    this.#drawnCount = 0;
    this.#randomCursors = [];
  }

  /** The partitions keep reporting the time at which they were locked. */
  protected override stopped(nowMs: number): number {
    return nowMs;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Single keys

  override read(namespace: Namespace, key: string): FetchedObject {
    return this.changed.isFlushed(namespace) ? FLUSHED : super.read(namespace, key);
  }

  override objectAt(name: KeyName): ValueBlob | null {
    return this.changed.isFlushed(name.namespace) ? null : super.objectAt(name);
  }

  isListed(name: KeyName): boolean {
    return !this.changed.isFlushed(name.namespace) && !this.has(name) && this.listings.has(name.namespace, name.key);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Reading all keys

  keyCount(namespace: Namespace): number {
    const isFlushed = this.changed.isFlushed(namespace);
    let count = isFlushed ? 0 : this.listings.keyCount(namespace);
    const unknown: KeyName[] = [];
    for (const name of this.#changedKeys(namespace)) {
      if (name.written.object !== null) count++;
      if (isFlushed) continue;
      if (this.has(name)) count -= Number(this.objectAt(name) !== null);
      else if (this.listings.has(namespace, name.key)) count--;
      else if (unknown.length < ASKED_KEYS_MAX) unknown.push({ namespace, key: name.key });
    }
    return unknown.length > 0 ? this.miss(unknown) : count;
  }

  scan(request: ScanRequest): ScanPage {
    const { namespace, cursor, count, matches, type } = request;
    const isFlushed = this.changed.isFlushed(namespace);
    const isShown = (key: string): boolean | undefined => {
      const object = this.#writes.at(namespace, key)?.object;
      if (object === undefined) return undefined;
      return object !== null && (type === undefined || VALUE_TYPES[typeOf(object.value)] === type);
    };
    if (cursor !== 0n || count !== Number.POSITIVE_INFINITY) {
      return this.listings.page(request, { setKeys: this.#setKeysOf(namespace), matches, isShown }, isFlushed);
    }
    const keys = isFlushed ? [] : this.listings.all(request).filter((key) => isShown(key) === undefined);
    for (const { key } of this.#changedKeys(namespace)) if (isShown(key) === true && matches(key)) keys.push(key);
    return { keys, next: 0n };
  }

  /**
   * The first call begins at a random position. Later ones continue from there, so that they share the stretches of a
   * walk.
   */
  randomKey(namespace: Namespace): string | undefined {
    let cursor = this.#randomCursors[namespace] ?? cursorAtSlot(this.#draw() % SLOT_COUNT);
    const found = new Set<string>();
    for (let ends = 0; ends < 2 && found.size < RANDOM_PAGE_KEYS;) {
      const page = this.scan({ namespace, cursor, count: RANDOM_PAGE_KEYS, matches: () => true, filter: '*' });
      for (const key of page.keys) found.add(key);
      cursor = page.next;
      if (cursor === 0n) ends++;
    }
    this.#randomCursors[namespace] = cursor;
    return [...found][this.#draw() % Math.max(1, found.size)];
  }

  #draw(): number {
    const drawn = this.#draws[this.#drawnCount] ?? this.random.u32();
    this.#draws[this.#drawnCount++] = drawn;
    return drawn;
  }

  #setKeysOf(namespace: Namespace): string[] {
    const keys = this.#setKeys[namespace] ?? [];
    this.#setKeys[namespace] = keys;
    return keys;
  }

  #changedKeys(what: Namespace | 'all'): readonly WrittenKey[] {
    return this.#writes
      .keys()
      .filter(({ namespace }) => (what === 'all' ? namespace < DATABASE_COUNT : namespace === what));
  }

  // -------------------------------------------------------------------------------------------------------------
  // Databases

  get names(): DatabaseNames {
    return this.changed;
  }

  flush(what: Namespace | 'all'): void {
    this.#change(this.changed.afterFlush(what));
    for (const { namespace, key, written } of this.#changedKeys(what)) {
      if (written.object !== null) this.#writes.set(namespace, key, DELETED);
    }
  }

  swap(first: number, second: number): void {
    this.#change(this.changed.afterSwap(first, second));
  }

  #change(changed: ChangedDatabases): void {
    const before = this.changed;
    this.changed = changed;
    this.#writes.onRollback(() => {
      this.changed = before;
    });
  }
}
