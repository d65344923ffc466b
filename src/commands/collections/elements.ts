/**
 * A collection at a key, as commands see it: elements with names and payloads. Commands do not see whether it is small
 * and is stored in the record of its key, or large and perhaps only partly in memory. Each type gives the names and
 * payloads their meaning (hashes/hash.ts is an example).
 *
 *   const hash = openElements(view, { namespace, key }, 'hash');  absent: empty, the first `put` creates the key
 *   hash.put('field', 'value');                                   true if the field is new
 *   hash.drop('field');                                           dropping the last element deletes the key
 *
 * Every change is logged, and undone if the evaluation fails, so a type needs no code for either.
 */
import { assert, mustExist } from '../../base/assert.ts';
import { latin1Of } from '../../base/latin1.ts';
import { fail, STRING_TOO_LONG, WRONG_TYPE } from '../../resp/errors.ts';
import { isCollection } from '../../values/codec.ts';
import { fieldExpiryOf, hasFieldExpired, valueOf, withFieldExpiry } from '../../values/collections/field-ttl.ts';
import { LargeCollection, type StoredCounts } from '../../values/collections/large.ts';
import { emptyCollection, type PackedCollection } from '../../values/collections/packed.ts';
import { NAMES_END, type NameRange, type WantedRange } from '../../values/collections/name-ranges.ts';
import { OrderCounts } from '../../values/collections/order-counts.ts';
import { isWorthSampling, takeSample } from '../../values/collections/samples.ts';
import { mayOrderPart, partialOrderOf } from '../../values/collections/stored-order.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import type { Collection, Namespace, Value } from '../../values/value.ts';
import type { Args } from '../framework/args.ts';
import type { EncodingLimits } from '../framework/encoding-limits.ts';
import type { KeyEventName } from '../framework/key-events.ts';
import type { View } from '../framework/view.ts';

/** Longest name, and longest payload: V8 has no strings for the 512 MB that Redis takes. */
const TEXT_BYTES_MAX = 256 * 1024 * 1024;

export interface KeyRef {
  readonly namespace: Namespace;
  readonly key: string;
}

/**
 * All elements of a collection by index, from 0 on. It is valid until the collection changes. It is read fastest in
 * order.
 */
export interface ElementList {
  readonly count: number;
  nameAt(at: number): string;
  payloadAt(at: number): string;
}

export class Elements {
  readonly #view: View;
  readonly #keyRef: KeyRef;
  #value: Collection;
  readonly #expiresAtMs: number;
  #isDeferring = false;

  constructor(
    view: View,
    keyRef: KeyRef,
    { value, expiresAtMs }: { readonly value: Collection; readonly expiresAtMs: number },
  ) {
    this.#view = view;
    this.#keyRef = keyRef;
    this.#value = value;
    this.#expiresAtMs = expiresAtMs;
  }

  get type(): CollectionType {
    return this.#value.type;
  }

  get count(): number {
    const value = this.#value;
    if (!(value instanceof LargeCollection)) return value.count;
    if (this.#endedUntil(value) === 0) return value.count;
    return value.count - this.#view.expiredCount(this.#keyRef.namespace, this.#keyRef.key);
  }

  /** The number of elements, including those that have expired but have not been deleted yet. */
  get heldCount(): number {
    return this.#value.count;
  }

  /** No element expires before this time (partition time in ms); 0: no element has a TTL. */
  get nextEndMs(): number {
    return this.#value.nextFieldExpiryMs;
  }

  /** Elements that expired up to this time may still be in the large collection; 0: there are none. */
  #endedUntil(value: LargeCollection): number {
    if (value.nextFieldExpiryMs === 0) return 0;
    const nowMs = this.#view.endedUntilMs;
    return value.nextFieldExpiryMs <= nowMs ? nowMs : 0;
  }

  /** The type's own data besides the elements; one character per byte, empty in a new collection. */
  get state(): string {
    return this.#value.state;
  }

  get limits(): EncodingLimits {
    return this.#view.encodingLimits;
  }

  /** The value of an element; undefined if there is none. */
  get(name: string): string | undefined {
    const payload = this.#payload(name);
    return payload === undefined ? undefined : valueOf(payload);
  }

  /** When an element expires: partition time in ms, 0 = never; undefined if there is none. */
  fieldExpiryOf(name: string): number | undefined {
    const payload = this.#payload(name);
    return payload === undefined ? undefined : fieldExpiryOf(payload);
  }

  #payload(name: string): string | undefined {
    const value = this.#value;
    if (!(value instanceof LargeCollection)) return value.get(name);
    const known = value.find(name);
    if (known === null) return this.#view.element(this.#keyRef.namespace, this.#keyRef.key, name);
    if (known === undefined || value.nextFieldExpiryMs === 0) return known;
    return hasFieldExpired(fieldExpiryOf(known), this.#endedUntil(value)) ? undefined : known;
  }

  /** Sets an element, which expires at a time (partition time in ms, 0 = never); true if it is new. */
  put(name: string, value: string, fieldExpiresAtMs = 0): boolean {
    const before = this.heldCount;
    const collection = this.#value;
    const payload = withFieldExpiry(value, fieldExpiresAtMs);
    if (!(collection instanceof LargeCollection)) {
      this.#replace(collection.with(name, payload));
      return this.heldCount > before;
    }
    const replacesEnded = collection.nextFieldExpiryMs !== 0 && this.#payload(name) === undefined;
    this.#setElement(name, payload);
    return replacesEnded || this.heldCount > before;
  }

  /** Like `put`, for an element that is known to be absent, so no search is needed. */
  add(name: string, payload: string): void {
    if (this.#value instanceof LargeCollection) this.#value.admitAbsence(name);
    this.put(name, payload);
  }

  /**
   * Makes several changes with `put` and `setState`. A small collection is stored once, at the end, so `change` must
   * not read the key in any other way.
   */
  atOnce(change: () => void): void {
    const before = this.#value;
    this.#isDeferring = true;
    try {
      change();
    } finally {
      this.#isDeferring = false;
    }
    const value = this.#value;
    if (value !== before && !(value instanceof LargeCollection)) this.#replace(value);
  }

  /** Removes an element; false if there is none. Removing the last one deletes the key. */
  drop(name: string): boolean {
    if (this.#payload(name) === undefined) return false;
    const value = this.#value;
    if (value.count === 1) this.#remove();
    else if (value instanceof LargeCollection) {
      this.#setElement(name, undefined);
      // All other elements may have expired.
      if (hasFieldExpired(value.lastFieldExpiryMs, this.#endedUntil(value))) this.#remove();
    } else this.#replace(value.without(name));
    return true;
  }

  #remove(): void {
    this.#view.remove(this.#keyRef.namespace, this.#keyRef.key);
    this.#value = emptyCollection(this.#value.type);
  }

  /** Emits the keyspace event of a command, and that of the key's deletion if no element is left. */
  notify(event: KeyEventName): void {
    const { namespace, key } = this.#keyRef;
    this.#view.notify(event, namespace, key);
    if (this.heldCount === 0) this.#view.notify('del', namespace, key);
  }

  /** An empty collection stores the state when it gets its first element. */
  setState(state: string): void {
    if (this.#value instanceof LargeCollection) {
      this.#value = this.#view.setElementState(this.#keyRef.namespace, this.#keyRef.key, state);
    } else if (this.heldCount === 0) this.#value = this.#value.withState(state);
    else this.#replace(this.#value.withState(state));
  }

  /** True if all elements come with one page of a scan. */
  get isSmall(): boolean {
    return !(this.#value instanceof LargeCollection);
  }

  /** The value of a small collection; null if it is large. */
  get packed(): PackedCollection | null {
    return this.#value instanceof LargeCollection ? null : this.#value;
  }

  /** The collection if it is large and fully loaded. */
  get fullyLoaded(): LargeCollection | null {
    return this.#value instanceof LargeCollection && this.#value.isFullyLoaded ? this.#value : null;
  }

  /** True if the collection does not fit into memory, but a range may. `count` is its size, if that is known. */
  fitsOnlyAsRange(count = 0): boolean {
    const value = this.#value;
    if (!(value instanceof LargeCollection) || value.isFullyLoaded) return false;
    return !this.#view.isLoadable(value) && this.#view.isLoadable(value, count);
  }

  /** All elements, in the order in which they were added as long as there are few. */
  all(): ElementList {
    const value = this.#value;
    if (!(value instanceof LargeCollection)) return new PackedList(value);
    return value.nextFieldExpiryMs === 0 ? this.large() : new EndingList(this.large(), this.#endedUntil(value));
  }

  /** Elements from which to draw that many different ones: all, or a random subset that has more than that. */
  candidates(drawCount: number): ElementList {
    const value = this.#value;
    if (!(value instanceof LargeCollection) || !isWorthSampling(value, { drawCount }, this.#view.isLoadable(value)))
      return this.all();
    const large = this.#view.allElements(this.#keyRef.namespace, this.#keyRef.key, { drawCount });
    if (large.isFullyLoaded) return this.all();
    const nowMs = this.#endedUntil(large);
    const live = takeSample(large).filter((at) => !hasFieldExpired(fieldExpiryOf(large.payloadAt(at)), nowMs));
    if (live.length <= drawCount) return this.all();
    return new SampleList(live.map((at) => [large.nameAt(at), large.payloadAt(at)]));
  }

  /** A page of a scan, if the collection is not small; see LargeCollection.page. */
  page(
    cursor: number,
    count: number,
  ): { readonly list: ElementList; readonly indexes: readonly number[]; readonly next: number } {
    const list = this.#view.allElements(this.#keyRef.namespace, this.#keyRef.key, { cursor, count });
    const { indexes, next } = mustExist(list.page(cursor, count), 'the page was asked for');
    if (list.nextFieldExpiryMs === 0) return { list, indexes, next };
    const nowMs = this.#endedUntil(list);
    const live = indexes.filter((at) => !hasFieldExpired(fieldExpiryOf(list.payloadAt(at)), nowMs));
    return { list: new EndingList(list, 0), indexes: live, next };
  }

  /** The collection with all of its elements in memory, if it is not small. */
  large(): LargeCollection {
    return this.#view.allElements(this.#keyRef.namespace, this.#keyRef.key);
  }

  /** The collection with a range of its elements in memory. Only for types that are sorted by name. */
  ranged(wanted: WantedRange): LargeCollection {
    return this.#view.allElements(this.#keyRef.namespace, this.#keyRef.key, wanted);
  }

  /** True if memory shows that a range of a large collection has no element. It loads nothing. */
  isKnownEmpty(wanted: WantedRange): boolean {
    const value = this.#value;
    if (!(value instanceof LargeCollection) || !value.holds(wanted)) return false;
    const { first, end } = value.indexRangeOf(wanted);
    return first === end;
  }

  /** Records that a range has no element except the named one, so that the store is not asked for that range. */
  noteOnly(name: string, range: NameRange): void {
    const value = this.#value;
    if (!(value instanceof LargeCollection) || value.holds({ ...range, count: Number.POSITIVE_INFINITY })) return;
    this.get(name);
    if (typeof value.find(name) === 'string') value.completeNames(range);
  }

  /** True if `partOfOrder` may answer. */
  get isPartlyOrdered(): boolean {
    return this.#value instanceof LargeCollection && mayOrderPart(this.#value);
  }

  /** Members in a range of their stored order; null if all are in memory. */
  partOfOrder(members: WantedRange): readonly (readonly [name: string, payload: string])[] | null {
    const zset = this.#view.allElements(this.#keyRef.namespace, this.#keyRef.key, { members });
    return zset.isFullyLoaded ? null : partialOrderOf(zset).members(members);
  }

  /** True if ranks are cheap although members are missing. A coordinator's copy has an order, but no id or counts. */
  get isCounted(): boolean {
    const value = this.#value;
    return value instanceof LargeCollection && mayOrderPart(value) && value.storedOrder?.id !== '';
  }

  /** Opens the counts of the stored order, for `counts`, `countBelow` and `membersAt`. False if it has none. */
  countMembers(): boolean {
    return (
      this.isPartlyOrdered && !this.#view.allElements(this.#keyRef.namespace, this.#keyRef.key, 'counts').isFullyLoaded
    );
  }

  get counts(): StoredCounts | null {
    return this.#value instanceof LargeCollection ? this.#value.counts : null;
  }

  /** How many members come before an order key, which need not be that of a member. */
  countBelow(index: string): number {
    const block = this.#orderCounts().blockAt(index);
    const { namespace, key } = this.#keyRef;
    const zset = this.#view.allElements(namespace, key, { members: { ...block, isAll: true } });
    return partialOrderOf(zset).countBelow(index, block);
  }

  /** Members by their ranks, up to, not including, `to`. */
  membersAt(from: number, to: number): readonly (readonly [name: string, payload: string])[] {
    if (from >= to) return [];
    const members = this.loadMembersAt(from, to);
    return this.partOfOrder(members)?.slice(members.count - (to - from)) ?? [];
  }

  /** Returns the loaded range, which begins with the block of the first member. */
  loadMembersAt(from: number, to: number): WantedRange {
    const { namespace, key } = this.#keyRef;
    const block = this.#orderCounts().blockWith(from);
    // This splits the block if it is too large.
    this.#view.allElements(namespace, key, { members: { ...block, isAll: true } });
    const members = { from: block.from, to: NAMES_END, count: to - block.before };
    this.#view.allElements(namespace, key, { members });
    return members;
  }

  #orderCounts(): OrderCounts {
    const { counts } = this;
    assert(counts instanceof OrderCounts, 'the members are counted');
    return counts;
  }

  /** The collection with all of its elements in memory, if its index will be asked for. */
  indexed(): LargeCollection {
    return this.#view.allElements(this.#keyRef.namespace, this.#keyRef.key, 'index');
  }

  #setElement(name: string, payload: string | undefined): void {
    this.#value = this.#view.setElement(this.#keyRef.namespace, this.#keyRef.key, name, payload);
  }

  #replace(value: Exclude<Collection, LargeCollection>): void {
    const { namespace, key } = this.#keyRef;
    if (!(this.#isDeferring && value.isSmall)) this.#view.put(namespace, key, value, this.#expiresAtMs);
    this.#value = value.isSmall ? value : asCollection(this.#view.peek(namespace, key)?.value ?? value, value.type);
  }
}

/** Decodes only the elements that are read. */
class PackedList implements ElementList {
  readonly #collection: PackedCollection;
  readonly #offsets: readonly number[];

  constructor(collection: PackedCollection) {
    this.#collection = collection;
    this.#offsets = collection.offsets();
  }

  get count(): number {
    return this.#offsets.length;
  }

  nameAt(at: number): string {
    const offset = this.#offsets[at];
    return offset === undefined ? '' : this.#collection.nameFrom(offset);
  }

  payloadAt(at: number): string {
    const offset = this.#offsets[at];
    return offset === undefined ? '' : valueOf(this.#collection.payloadFrom(offset));
  }
}

class SampleList implements ElementList {
  readonly #entries: readonly (readonly [name: string, payload: string])[];

  constructor(entries: readonly (readonly [string, string])[]) {
    this.#entries = entries;
  }

  get count(): number {
    return this.#entries.length;
  }

  nameAt(at: number): string {
    return this.#entries[at]?.[0] ?? '';
  }

  payloadAt(at: number): string {
    return valueOf(this.#entries[at]?.[1] ?? '');
  }
}

/** The elements of a large collection with field TTLs, without those that have expired by a given time. */
class EndingList implements ElementList {
  readonly count: number;
  readonly #collection: LargeCollection;
  readonly #nowMs: number;
  /** Indexes in the collection of the first elements that have not expired; null if none has expired. */
  readonly #indexes: number[] | null;
  #looked = 0;

  constructor(collection: LargeCollection, nowMs: number) {
    this.#collection = collection;
    this.#nowMs = nowMs;
    const endedCount = nowMs === 0 ? 0 : collection.endedCount(nowMs);
    this.count = collection.count - endedCount;
    this.#indexes = endedCount === 0 ? null : [];
  }

  #positionOf(at: number): number {
    const indexes = this.#indexes;
    if (indexes === null) return at;
    while (indexes.length <= at) {
      if (!hasFieldExpired(fieldExpiryOf(this.#collection.payloadAt(this.#looked)), this.#nowMs))
        indexes.push(this.#looked);
      this.#looked++;
    }
    return indexes[at] as number;
  }

  nameAt(at: number): string {
    return this.#collection.nameAt(this.#positionOf(at));
  }

  payloadAt(at: number): string {
    return valueOf(this.#collection.payloadAt(this.#positionOf(at)));
  }
}

/**
 * The collection for reading: undefined if the key is absent, WRONGTYPE if it holds neither type. Counts as an access.
 */
export function findElements(view: View, keyRef: KeyRef, type: CollectionType, otherType = type): Elements | undefined {
  const found = view.find(keyRef.namespace, keyRef.key, 'partial');
  if (found === undefined) return undefined;
  const { value, expiresAtMs } = found;
  return new Elements(view, keyRef, { value: asCollection(value, type, otherType), expiresAtMs });
}

/** The collection for changes: empty if the key is absent, WRONGTYPE if it holds another type. */
export function openElements(view: View, keyRef: KeyRef, type: CollectionType): Elements {
  return (
    findElements(view, keyRef, type) ?? new Elements(view, keyRef, { value: emptyCollection(type), expiresAtMs: 0 })
  );
}

/** Removes the key instead of its elements one by one, with the same events. */
export function dropAllElements(view: View, { namespace, key }: KeyRef, event: KeyEventName): void {
  view.remove(namespace, key);
  view.notify(event, namespace, key);
  view.notify('del', namespace, key);
}

function asCollection(value: Value, type: CollectionType, otherType = type): Collection {
  if (typeof value === 'string' || !isCollection(value)) return fail(WRONG_TYPE);
  return value.type === type || value.type === otherType ? value : fail(WRONG_TYPE);
}

/** The next argument as a key. */
export function readKeyRef(args: Args): KeyRef {
  return { namespace: args.database, key: args.key() };
}

/** The next argument as a name or a payload. */
export function readElement(args: Args): string {
  const bytes = args.bytes();
  return bytes.length > TEXT_BYTES_MAX ? fail(STRING_TOO_LONG) : latin1Of(bytes);
}
