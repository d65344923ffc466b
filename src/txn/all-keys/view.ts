/**
 * The view of a transaction for which all partitions are halted. It adds the commands about all keys: what the partitions
 * have listed and counted, corrected by the transaction's own changes.
 */
import { assert } from '../../base/assert.ts';
import { SLOT_COUNT } from '../../base/ids.ts';
import type { Savepoint, ScanPage, ScanRequest } from '../../commands/view.ts';
import type { KeyName } from '../../partition/records/key-locks.ts';
import { cursorAtSlot } from '../../partition/records/scanner.ts';
import type { KeyWrite } from '../../partition/records/transaction-messages.ts';
import type { Protocol } from '../../resp/reply.ts';
import { typeOf } from '../../values/codec.ts';
import { type Space, type Value, VALUE_TYPES } from '../../values/value.ts';
import type { Written } from '../elsewhere.ts';
import { NotFetched, TransactionView } from '../transaction-view.ts';
import { ChangedDatabases } from './databases.ts';
import { Listings } from './listings.ts';

/** Number of keys among which RANDOMKEY chooses. */
const RANDOM_PAGE_KEYS = 16;
/** Keys that one evaluation asks for at most, to learn whether they existed: they are arguments of a call. */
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
  /** By space: keys that this evaluation has set. Some stand there twice, and some were deleted or taken back since. */
  #setKeys: string[][] = [];
  /** Random numbers that each evaluation draws again: with other ones it would need other keys. */
  readonly #draws: number[] = [];
  #drawnCount = 0;
  /** By space: where the next RANDOMKEY looks. */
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
      .filter(({ space, object, forgetsPast = false }) => object !== null || forgetsPast || !this.isFlushed(space));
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

  override put(space: Space, key: string, value: Value, expiresAtMs: number, forgetsPast = false): void {
    super.put(space, key, value, expiresAtMs, forgetsPast);
    this.#setKeysOf(space).push(key);
  }

  override changed(name: KeyName, written: Written): void {
    super.changed(name, written);
    if (written.object !== null) this.#setKeysOf(name.space).push(name.key);
  }

  /** A key that was listed is deleted without fetching its value. */
  override remove(space: Space, key: string): boolean {
    const isKnown = this.writtenAt(space, key) !== null || this.isFlushed(space) || this.has({ space, key });
    if (isKnown || !this.listings.has(space, key)) return super.remove(space, key);
    this.changed({ space, key }, DELETED);
    return true;
  }

  override holdsHead(space: Space, key: string): boolean {
    return (!this.isFlushed(space) || this.writtenAt(space, key) !== null) && super.holdsHead(space, key);
  }

  #setKeysOf(space: Space): string[] {
    const keys = this.#setKeys[space] ?? [];
    this.#setKeys[space] = keys;
    return keys;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Reading all keys

  override keyCount(space: Space): number {
    const isFlushed = this.isFlushed(space);
    let count = isFlushed ? 0 : this.listings.keyCount(space);
    const unknown: KeyName[] = [];
    for (const { key, written, fetched } of this.changedKeys(space)) {
      if (written?.object !== null) count++;
      if (isFlushed) continue;
      if (fetched !== null) count -= Number(fetched.object !== null);
      else if (this.listings.has(space, key)) count--;
      else if (unknown.length < ASKED_KEYS_MAX) unknown.push({ space, key });
    }
    if (unknown.length > 0) throw new NotFetched(...unknown);
    return count;
  }

  override scan(request: ScanRequest): ScanPage {
    const { space, cursor, count, matches, type } = request;
    const isFlushed = this.isFlushed(space);
    const isShown = (key: string): boolean | undefined => {
      const object = this.writtenAt(space, key)?.object;
      if (object === undefined) return undefined;
      return object !== null && (type === undefined || VALUE_TYPES[typeOf(object.value)] === type);
    };
    if (cursor !== 0n || count !== Number.POSITIVE_INFINITY) {
      return this.listings.page(request, { setKeys: this.#setKeysOf(space), matches, isShown }, isFlushed);
    }
    const keys = isFlushed ? [] : this.listings.all(request).filter((key) => isShown(key) === undefined);
    for (const { key } of this.changedKeys(space)) if (isShown(key) === true && matches(key)) keys.push(key);
    return { keys, next: 0n };
  }

  /** The first call begins at a random place. Later ones go on from there, so that they share the stretches of a walk. */
  override randomKey(space: Space): string | undefined {
    let cursor = this.#randomCursors[space] ?? cursorAtSlot(this.#draw() % SLOT_COUNT);
    const found = new Set<string>();
    for (let ends = 0; ends < 2 && found.size < RANDOM_PAGE_KEYS; ) {
      const page = this.scan({ space, cursor, count: RANDOM_PAGE_KEYS, matches: () => true, filter: '*' });
      for (const key of page.keys) found.add(key);
      cursor = page.next;
      if (cursor === 0n) ends++;
    }
    this.#randomCursors[space] = cursor;
    return [...found][this.#draw() % Math.max(1, found.size)];
  }

  #draw(): number {
    const drawn = this.#draws[this.#drawnCount] ?? this.random.u32();
    this.#draws[this.#drawnCount++] = drawn;
    return drawn;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Databases

  override flush(what: Space | 'all'): void {
    this.databases = this.databases.afterFlush(what);
    for (const { space, key, written } of this.changedKeys(what)) {
      if (written?.object !== null) this.changed({ space, key }, DELETED);
    }
  }

  override swap(first: number, second: number): void {
    this.databases = this.databases.afterSwap(first, second);
  }

  override spaceOf(database: number): Space {
    return this.databases.spaceOf(database);
  }

  override databaseOf(space: Space): number {
    return this.databases.numberOf(space);
  }

  protected override isFlushed(space: Space): boolean {
    return this.databases.isFlushed(space);
  }
}
