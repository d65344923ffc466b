/**
 * A stream: a collection whose elements are its entries, and what its consumer groups know (consumer-group.ts). Their
 * names begin with their kind, so that each kind lies together, in order:
 *
 *   0                                         the stream itself, which may have no entries
 *   0 1 …                                     the place of a pending entry: delivery-order.ts
 *   0 2 … to 0 5 …                            what idempotent XADD remembers: producers.ts
 *   1 group                                   see `ConsumerGroup.save`
 *   2 varint length of the group, group, consumer    last seen and last active, ms in decimals
 *   3 varint length of the group, group, id   a pending entry: values/streams/pending-index.ts
 *   4 id                                      an entry: values/streams/entry.ts
 *
 * values/streams/stream-state.ts describes the collection's state. As all of this is an ordinary collection, storage,
 * transactions and backups need to know nothing about streams.
 */
import { assert } from '../../base/assert.ts';
import { ELEMENTS_PER_STEP } from '../../base/in-steps.ts';
import { addInt64, type Int64 } from '../../values/integer.ts';
import { type NameRange, NAMES_END, type WantedRange } from '../../values/collections/name-ranges.ts';
import { packEntry, unpackEntry } from '../../values/streams/entry.ts';
import { type LastNode, withEntry } from '../../values/streams/last-node.ts';
import { PendingIndex, pendingIndexOf } from '../../values/streams/pending-index.ts';
import { PendingCounts } from '../../values/streams/pending-order.ts';
import { ID_BYTES, ID_MAX, ID_MIN, type StreamId, formatStreamId } from '../../values/streams/stream-id.ts';
import { decodeState, encodeState, type IdempotenceState } from '../../values/streams/stream-state.ts';
import type { AnswerSize } from '../framework/answer-size.ts';
import { type ElementList, type Elements, findElements, type KeyRef, openElements } from '../collections/elements.ts';
import { elementsIn, elementsOf } from '../collections/name-order.ts';
import type { Reply } from '../../resp/reply.ts';
import { DEFAULT_ENCODING_LIMITS } from '../framework/encoding-limits.ts';
import type { KeyEventName } from '../framework/key-events.ts';
import type { View } from '../framework/view.ts';

const SELF = '\0';
const ENTRY = '\x04';
/** Estimated size of an entry in an answer without its texts. */
const SHOWN_BYTES = 64;

/** Entries of a node if their number is not limited: about as many fit. */
export const USUAL_NODE_ENTRIES = 100;

/** Elements in the first page of a walk. Each further page has twice as many, up to ELEMENTS_PER_STEP. */
export const FIRST_PAGE = 16;

/** What applies to a stream that stores nothing about idempotent XADD. */
export const UNUSED_IDEMPOTENCE: IdempotenceState = {
  durationSeconds: DEFAULT_ENCODING_LIMITS['stream-idmp-duration'],
  recordsMax: DEFAULT_ENCODING_LIMITS['stream-idmp-maxsize'],
  producerCount: 0,
  recordCount: 0,
  addedCount: 0,
  duplicateCount: 0,
  dueMs: 0,
};

export function hasDefaultLimits(limits: Pick<IdempotenceState, 'durationSeconds' | 'recordsMax'>): boolean {
  const { durationSeconds, recordsMax } = UNUSED_IDEMPOTENCE;
  return limits.durationSeconds === durationSeconds && limits.recordsMax === recordsMax;
}

export class Stream {
  lastId: StreamId = ID_MIN;
  /** Greatest id that XDEL has deleted. */
  maxDeletedId: StreamId = ID_MIN;
  length = 0;
  /** Entries that were ever added, as far as is known. */
  entriesAdded: Int64 = 0;
  idempotence: IdempotenceState | null = null;
  /** Null if no entry has been added since cluster version 4. */
  lastNode: LastNode | null = null;
  /** See StreamState. */
  firstNodeCount = 0;
  #lowestId: StreamId = ID_MIN;
  #highestDroppedId: StreamId = ID_MIN;
  readonly #elements: Elements;
  /** All elements of a small stream, until it changes. */
  #all: ElementList | null = null;

  constructor(elements: Elements) {
    this.#elements = elements;
    if (elements.state === '') return;
    const state = decodeState(elements.state);
    this.lastId = state.lastId;
    this.maxDeletedId = state.maxDeletedId;
    this.length = state.length;
    this.entriesAdded = state.entriesAdded;
    this.idempotence = state.idempotence;
    this.lastNode = state.lastNode;
    this.firstNodeCount = state.firstNodeCount;
    this.#lowestId = state.lowestId;
  }

  /** Entries that Redis keeps in a node at most; 0 = as many as fit. */
  get nodeEntriesMax(): number {
    return this.#elements.limits['stream-node-max-entries'];
  }

  /** The packed texts of an entry; undefined if there is none. */
  entry(id: StreamId): string | undefined {
    return this.#elements.get(ENTRY + id);
  }

  /** Adds an entry after all others. `save` must follow. */
  append(id: StreamId, texts: readonly string[]): void {
    assert(id > this.lastId, 'ids rise');
    this.#all = null;
    if (this.#elements.count === 0) this.#elements.put(SELF, '');
    this.lastNode = withEntry(this.lastNode, id, texts, this.#elements.limits);
    this.#elements.add(ENTRY + id, packEntry(texts, this.lastNode.number));
    this.lastId = id;
    // XSETID can lower the last id.
    if (id < this.#lowestId) this.#lowestId = id;
    this.length++;
    if (this.lastNode.liveCount === this.length) this.firstNodeCount = this.length;
    this.entriesAdded = addInt64(this.entriesAdded, 1) ?? this.entriesAdded;
  }

  /** Removes an entry; false if there is none. `save` must follow. */
  drop(id: StreamId): boolean {
    if (!this.dropElement(ENTRY + id)) return false;
    this.length--;
    if (id > this.#highestDroppedId) this.#highestDroppedId = id;
    this.firstNodeCount = Math.max(0, this.firstNodeCount - 1);
    const { lastNode } = this;
    if (lastNode !== null && lastNode.liveCount > 0 && id >= lastNode.firstId)
      this.lastNode = { ...lastNode, liveCount: lastNode.liveCount - 1 };
    return true;
  }

  /** Keeps ids and counts. Creates the stream if it was absent. */
  save(): void {
    if (this.#elements.count === 0) this.#elements.put(SELF, '');
    const { lastId, maxDeletedId, length, entriesAdded, idempotence, lastNode, firstNodeCount } = this;
    if (this.#hasDroppedOldest()) this.#lowestId = this.#highestDroppedId;
    const lowestId = this.#lowestId;
    this.#elements.setState(
      encodeState({ lastId, maxDeletedId, length, entriesAdded, idempotence, lastNode, firstNodeCount, lowestId }),
    );
  }

  /** True if no entry is left before those that were dropped, as far as memory can tell. */
  #hasDroppedOldest(): boolean {
    const to = this.#highestDroppedId;
    // A state without a last node has no place for the bound.
    if (to <= this.#lowestId || this.#elements.isSmall || this.lastNode === null) return false;
    return this.length === 0 || this.#elements.isKnownEmpty(this.#namesOf({ from: ID_MIN, to, count: 1 }));
  }

  /** See Elements. */
  notify(event: KeyEventName): void {
    this.#elements.notify(event);
  }

  /** The first or last entries between two ids, in order. Valid until the stream changes. */
  entries(ids: WantedRange): ElementList {
    return this.range(this.#namesOf(ids));
  }

  #namesOf({ from, to, count, isReverse = false }: WantedRange): WantedRange {
    return { from: ENTRY + (from < this.#lowestId ? this.#lowestId : from), to: ENTRY + to, count, isReverse };
  }

  /** See `walk`. */
  walkEntries(): Iterable<readonly [name: string, packed: string]> {
    return this.walk({ from: ENTRY + this.#lowestId, to: ENTRY + ID_MAX });
  }

  /** The number of entries that `entries` would return. */
  countEntries(ids: WantedRange): number {
    return this.countIn(this.#namesOf(ids));
  }

  /** Undefined if there is no entry. */
  get firstId(): StreamId | undefined {
    const first = this.entries({ from: ID_MIN, to: ID_MAX, count: 1 });
    return first.count === 0 ? undefined : idOf(first.nameAt(0));
  }

  /** The last entry that was not deleted; undefined if there is none. */
  get topId(): StreamId | undefined {
    if (this.length === 0) return undefined;
    if (this.#elements.get(ENTRY + this.lastId) !== undefined) return this.lastId;
    return idOf(this.entries({ from: ID_MIN, to: ID_MAX, count: 1, isReverse: true }).nameAt(0));
  }

  // -------------------------------------------------------------------------------------------------------------
  // For the other kinds of elements

  /** Elements whose names lie in a range, in order. Valid until the stream changes. */
  range(wanted: WantedRange): ElementList {
    if (!this.#elements.isSmall) return elementsOf(this.#elements, wanted);
    this.#all ??= this.#elements.all();
    return elementsIn(this.#all, wanted);
  }

  /** The elements in a range, loaded as they are needed. The stream must not change meanwhile. */
  *walk({ from, to }: NameRange): Generator<readonly [name: string, payload: string], void> {
    for (let next = from, count = FIRST_PAGE; ; count = Math.min(2 * count, ELEMENTS_PER_STEP)) {
      // The element after the page begins the next one.
      const page = this.range({ from: next, to, count: count + 1 });
      for (let at = 0; at < Math.min(count, page.count); at++) yield [page.nameAt(at), page.payloadAt(at)];
      if (page.count <= count) return;
      next = page.nameAt(count);
    }
  }

  /** The number of elements that `range` would return. It loads them, but does not visit them. */
  countIn(wanted: WantedRange): number {
    if (this.#elements.isSmall) return this.range(wanted).count;
    const { first, end } = this.#elements.ranged(wanted).indexRangeOf(wanted);
    return end - first;
  }

  /** The index, complete or not, of the pending entries with this prefix. A small stream does not keep it. */
  pendingIndex(prefix: string): PendingIndex {
    const all = withPrefix(prefix);
    if (this.#elements.isSmall || this.countIn(all) === 0) return new PendingIndex();
    return pendingIndexOf(this.#elements.ranged(all), prefix);
  }

  /** True if the pending entries need not be loaded, because they are stored by consumer too. */
  get hasPendingOrder(): boolean {
    return this.#elements.isPartlyOrdered;
  }

  /** Null unless `hasPendingOrder`. */
  pendingCounts(): PendingCounts | null {
    const counts = this.#elements.countMembers() ? this.#elements.counts : null;
    return counts instanceof PendingCounts ? counts : null;
  }

  /** The ids of the pending entries in a range of order keys; null unless `hasPendingOrder`. */
  orderedIds(wanted: WantedRange): readonly StreamId[] | null {
    return this.hasPendingOrder ? (this.#elements.partOfOrder(wanted)?.map(([name]) => idOf(name)) ?? null) : null;
  }

  element(name: string): string | undefined {
    return this.#elements.get(name);
  }

  putElement(name: string, payload: string): void {
    this.#all = null;
    this.#elements.put(name, payload);
  }

  dropElement(name: string): boolean {
    this.#all = null;
    return this.#elements.drop(name);
  }
}

/** Undefined if the key is absent; WRONGTYPE if it holds something else. */
export function findStream(view: View, keyRef: KeyRef): Stream | undefined {
  const elements = findElements(view, keyRef, 'stream');
  return elements === undefined ? undefined : new Stream(elements);
}

/** To be changed: without entries if the key is absent; `save` creates it. */
export function openStream(view: View, keyRef: KeyRef): Stream {
  const elements = openElements(view, keyRef, 'stream');
  const stream = new Stream(elements);
  if (elements.heldCount > 0) return stream;
  // As in Redis, a stream keeps the settings with which it was created.
  const { 'stream-idmp-duration': durationSeconds, 'stream-idmp-maxsize': recordsMax } = view.encodingLimits;
  const idempotence = { ...UNUSED_IDEMPOTENCE, durationSeconds, recordsMax };
  if (!hasDefaultLimits(idempotence)) stream.idempotence = idempotence;
  return stream;
}

/** All elements whose names begin with the prefix. */
export function withPrefix(prefix: string): WantedRange {
  return { from: prefix, to: prefix + NAMES_END, count: Number.POSITIVE_INFINITY };
}

/** The id at the end of an element's name. */
export function idOf(name: string): StreamId {
  return name.slice(-ID_BYTES);
}

/** An entry as commands answer with it. */
export function showEntry(size: AnswerSize, id: StreamId, packed: string): readonly Reply[] {
  size.add(SHOWN_BYTES + packed.length);
  return [formatStreamId(id), unpackEntry(packed)];
}
