/**
 * A stream: a collection whose elements are its entries, and what its consumer groups know (group.ts). Their names
 * begin with their kind, so that each kind lies together, in order:
 *
 *   0                                         the stream itself, which may have no entries
 *   1 group                                   16 characters last delivered id, entries read in decimals
 *   2 varint length of the group, group, consumer    last seen and last active, ms in decimals
 *   3 varint length of the group, group, id   a pending entry: delivered at (ms), times delivered, consumer
 *   4 id                                      an entry: values/streams/entry.ts
 *
 * The collection's state is: last id, greatest deleted id, then length and entries ever added as decimal numbers.
 */
import { assert } from '../../base/assert.ts';
import { addInt64, type Int64, parseInt64Text } from '../../values/integer.ts';
import { NAMES_END, type WantedRange } from '../../values/collections/name-ranges.ts';
import { unpackEntry } from '../../values/streams/entry.ts';
import { PendingIndex, pendingIndexOf } from '../../values/streams/pending-index.ts';
import { PendingCounts } from '../../values/streams/pending-order.ts';
import { ID_BYTES, ID_MAX, ID_MIN, type StreamId, formatStreamId } from '../../values/streams/stream-id.ts';
import type { AnswerSize } from '../framework/answer-size.ts';
import { type ElementList, type Elements, findElements, type KeyRef, openElements } from '../collections/elements.ts';
import { elementsIn, elementsOf } from '../collections/name-order.ts';
import type { Reply } from '../../resp/reply.ts';
import type { KeyEventName } from '../framework/key-events.ts';
import type { View } from '../framework/view.ts';

const SELF = '\0';
const ENTRY = '\x04';
/** Estimated size of an entry in an answer without its texts. */
const SHOWN_BYTES = 64;

/** Entries of a node if their number is not limited: about as many fit. */
export const USUAL_NODE_ENTRIES = 100;

interface DecodedState extends Readonly<Pick<Stream, 'lastId' | 'maxDeletedId' | 'length' | 'entriesAdded'>> {
  readonly state: string;
}

/** The state that was read or written last. The next command often uses the same stream. */
let known: DecodedState | null = null;

function decodeState(state: string): DecodedState {
  const space = state.indexOf(' ', 2 * ID_BYTES);
  return {
    state,
    lastId: state.slice(0, ID_BYTES),
    maxDeletedId: state.slice(ID_BYTES, 2 * ID_BYTES),
    length: Number(state.slice(2 * ID_BYTES, space)),
    entriesAdded: parseInt64Text(state.slice(space + 1)) ?? 0,
  };
}

export class Stream {
  lastId: StreamId = ID_MIN;
  /** Greatest id that XDEL has deleted. */
  maxDeletedId: StreamId = ID_MIN;
  length = 0;
  /** Entries that were ever added, as far as is known. */
  entriesAdded: Int64 = 0;
  readonly #elements: Elements;
  /** All elements of a small stream, until it changes. */
  #all: ElementList | null = null;

  constructor(elements: Elements) {
    this.#elements = elements;
    const { state } = elements;
    if (state === '') return;
    if (known?.state !== state) known = decodeState(state);
    this.lastId = known.lastId;
    this.maxDeletedId = known.maxDeletedId;
    this.length = known.length;
    this.entriesAdded = known.entriesAdded;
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
  append(id: StreamId, packed: string): void {
    assert(id > this.lastId, 'ids rise');
    this.#all = null;
    if (this.#elements.count === 0) this.#elements.put(SELF, '');
    this.#elements.add(ENTRY + id, packed);
    this.lastId = id;
    this.length++;
    this.entriesAdded = addInt64(this.entriesAdded, 1) ?? this.entriesAdded;
  }

  /** Removes an entry; false if there is none. `save` must follow. */
  drop(id: StreamId): boolean {
    if (!this.dropElement(ENTRY + id)) return false;
    this.length--;
    return true;
  }

  /** Keeps ids and counts. Creates the stream if it was absent. */
  save(): void {
    if (this.#elements.count === 0) this.#elements.put(SELF, '');
    const { lastId, maxDeletedId, length, entriesAdded } = this;
    const state = `${lastId}${maxDeletedId}${length} ${entriesAdded}`;
    known = { state, lastId, maxDeletedId, length, entriesAdded };
    this.#elements.setState(state);
  }

  /** See Elements. */
  notify(event: KeyEventName): void {
    this.#elements.notify(event);
  }

  /** The first or last entries between two ids, in order. Valid until the stream changes. */
  entries({ from, to, count, isReverse }: WantedRange): ElementList {
    return this.range({ from: ENTRY + from, to: ENTRY + to, count, isReverse: isReverse === true });
  }

  /** The number of entries that `entries` would return. */
  countEntries({ from, to, count }: WantedRange): number {
    return this.countIn({ from: ENTRY + from, to: ENTRY + to, count });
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
  // For group.ts

  /** Elements whose names lie in a range, in order. Valid until the stream changes. */
  range(wanted: WantedRange): ElementList {
    if (!this.#elements.isSmall) return elementsOf(this.#elements, wanted);
    this.#all ??= this.#elements.all();
    return elementsIn(this.#all, wanted);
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
  return new Stream(openElements(view, keyRef, 'stream'));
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
export function showEntry(size: AnswerSize, id: StreamId, packed: string): Reply {
  size.add(SHOWN_BYTES + packed.length);
  return [formatStreamId(id), unpackEntry(packed)];
}
