/**
 * The view of a transaction that holds the global lock. It adds the keyspace-wide commands, which see what the
 * partitions have listed and counted, corrected by the transaction's own changes.
 */
import { assert } from '../../base/assert.ts';
import { SLOT_COUNT } from '../../base/ids.ts';
import type { Savepoint, ScanPage, ScanRequest } from '../../commands/framework/view.ts';
import type { KeyName } from '../../partition/records/key-locks.ts';
import { cursorAtSlot } from '../../partition/records/scanner.ts';
import type { KeyWrite } from '../../partition/records/transaction-messages.ts';
import type { Protocol } from '../../resp/reply.ts';
import { typeOf } from '../../values/codec.ts';
import { type Namespace, type Value, VALUE_TYPES } from '../../values/value.ts';
import type { Written } from '../remote-evaluator.ts';
import { NotFetched, TransactionView } from '../transaction-view.ts';
import { ChangedDatabases } from './databases.ts';
import { Listings } from './listings.ts';

/** Number of keys among which RANDOMKEY chooses. */
const RANDOM_PAGE_KEYS = 16;
/**
 * Maximum number of keys that one evaluation fetches to learn whether they existed. They are passed as the arguments of
 * a call.
 */
const ASKED_KEYS_MAX = 50_000;
const DELETED: Written = { object: null, forgetsPast: false, elements: null };

class Mark {
  readonly opaque = 'savepoint' as const;
  readonly keys: Savepoint;
  readonly databases: ChangedDatabases;
  constructor(keys: Savepoint, databases: ChangedDatabases) {
    this.keys = keys;
    this.databases = databases;
  }
}

export class AllKeysView extends TransactionView {
  readonly listings = new Listings();
  databases = new ChangedDatabases();
  /** By namespace: keys that this evaluation has set. Some appear twice, and some were deleted or rolled back since. */
  #setKeys: string[][] = [];
  /** Random numbers that every evaluation reuses: with different numbers it would need different keys. */
  readonly #draws: number[] = [];
  #drawnCount = 0;
  /** By namespace: where the next RANDOMKEY looks. */
  #randomCursors: bigint[] = [];

  override begin(protocol: Protocol): void {
    super.begin(protocol);
    this.databases = new ChangedDatabases();
    this.#setKeys = [];
    this.#drawnCount = 0;
    this.#randomCursors = [];
  }

  /** The changes of keys that are left to make after the flushes. */
  override writes(): readonly KeyWrite[] {
    return super
      .writes()
      .filter(
        ({ namespace, object, forgetsPast = false }) => object !== null || forgetsPast || !this.isFlushed(namespace),
      );
  }

  override savepoint(): Savepoint {
    return new Mark(super.savepoint(), this.databases);
  }

  override rollback(savepoint: Savepoint): void {
    assert(savepoint instanceof Mark, 'a savepoint comes from the view that made it');
    super.rollback(savepoint.keys);
    this.databases = savepoint.databases;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Single keys

  override put(namespace: Namespace, key: string, value: Value, expiresAtMs: number, forgetsPast = false): void {
    super.put(namespace, key, value, expiresAtMs, forgetsPast);
    this.#setKeysOf(namespace).push(key);
  }

  override changed(name: KeyName, written: Written): void {
    super.changed(name, written);
    if (written.object !== null) this.#setKeysOf(name.namespace).push(name.key);
  }

  /** A key that was listed is deleted without fetching its value. */
  override remove(namespace: Namespace, key: string): boolean {
    const isKnown =
      this.writtenAt(namespace, key) !== null || this.isFlushed(namespace) || this.has({ namespace, key });
    if (isKnown || !this.listings.has(namespace, key)) return super.remove(namespace, key);
    this.changed({ namespace, key }, DELETED);
    return true;
  }

  override holdsHead(namespace: Namespace, key: string): boolean {
    return (!this.isFlushed(namespace) || this.writtenAt(namespace, key) !== null) && super.holdsHead(namespace, key);
  }

  #setKeysOf(namespace: Namespace): string[] {
    const keys = this.#setKeys[namespace] ?? [];
    this.#setKeys[namespace] = keys;
    return keys;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Reading all keys

  override keyCount(namespace: Namespace): number {
    const isFlushed = this.isFlushed(namespace);
    let count = isFlushed ? 0 : this.listings.keyCount(namespace);
    const unknown: KeyName[] = [];
    for (const { key, written, fetched } of this.changedKeys(namespace)) {
      if (written?.object !== null) count++;
      if (isFlushed) continue;
      if (fetched !== null) count -= Number(fetched.object !== null);
      else if (this.listings.has(namespace, key)) count--;
      else if (unknown.length < ASKED_KEYS_MAX) unknown.push({ namespace, key });
    }
    if (unknown.length > 0) throw new NotFetched(...unknown);
    return count;
  }

  override scan(request: ScanRequest): ScanPage {
    const { namespace, cursor, count, matches, type } = request;
    const isFlushed = this.isFlushed(namespace);
    const isShown = (key: string): boolean | undefined => {
      const object = this.writtenAt(namespace, key)?.object;
      if (object === undefined) return undefined;
      return object !== null && (type === undefined || VALUE_TYPES[typeOf(object.value)] === type);
    };
    if (cursor !== 0n || count !== Number.POSITIVE_INFINITY) {
      return this.listings.page(request, { setKeys: this.#setKeysOf(namespace), matches, isShown }, isFlushed);
    }
    const keys = isFlushed ? [] : this.listings.all(request).filter((key) => isShown(key) === undefined);
    for (const { key } of this.changedKeys(namespace)) if (isShown(key) === true && matches(key)) keys.push(key);
    return { keys, next: 0n };
  }

  /**
   * The first call begins at a random position. Later ones continue from there, so that they share the stretches of a
   * walk.
   */
  override randomKey(namespace: Namespace): string | undefined {
    let cursor = this.#randomCursors[namespace] ?? cursorAtSlot(this.#draw() % SLOT_COUNT);
    const found = new Set<string>();
    for (let ends = 0; ends < 2 && found.size < RANDOM_PAGE_KEYS; ) {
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

  // -------------------------------------------------------------------------------------------------------------
  // Databases

  override flush(what: Namespace | 'all'): void {
    this.databases = this.databases.afterFlush(what);
    for (const { namespace, key, written } of this.changedKeys(what)) {
      if (written?.object !== null) this.changed({ namespace, key }, DELETED);
    }
  }

  override swap(first: number, second: number): void {
    this.databases = this.databases.afterSwap(first, second);
  }

  override namespaceOf(database: number): Namespace {
    return this.databases.namespaceOf(database);
  }

  override databaseOf(namespace: Namespace): number {
    return this.databases.numberOf(namespace);
  }

  protected override isFlushed(namespace: Namespace): boolean {
    return this.databases.isFlushed(namespace);
  }
}
