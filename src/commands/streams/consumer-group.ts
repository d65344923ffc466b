/**
 * A consumer group of a stream: what was delivered last, its pending entries and its consumers, each an element of the
 * stream (stream.ts says which). Times are those of the key's partition.
 */
import { mustExist } from '../../base/assert.ts';
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { NAMES_END } from '../../values/collections/name-ranges.ts';
import { varint } from '../../values/collections/packed.ts';
import { addInt64, type Int64, parseInt64Text } from '../../values/integer.ts';
import {
  consumerPrefix,
  hasPlace,
  type PendingEntry,
  type PendingIndex,
  readPending,
  writePending,
} from '../../values/streams/pending-index.ts';
import { PENDING } from '../../values/streams/pending-order.ts';
import { entriesUpTo, hasGapFrom, UNKNOWN } from '../../values/streams/read-counter.ts';
import { ID_BYTES, ID_MAX, ID_MIN, type StreamId, streamId } from '../../values/streams/stream-id.ts';
import type { ElementList, KeyRef } from '../collections/elements.ts';
import type { View } from '../framework/view.ts';
import type { IdRange } from './ids.ts';
import { FIRST_PAGE, idOf, type Stream, findStream, withPrefix } from './stream.ts';

const PLACE = '\0\x01';
const GROUP = '\x01';
const CONSUMER = '\x02';
const ALL = Number.POSITIVE_INFINITY;

export interface Pending extends PendingEntry {
  readonly id: StreamId;
}

type Delivered = Pick<PendingEntry, 'deliveredAtMs' | 'count'> & { readonly consumer: string };
type ByConsumer = Pick<PendingIndex, 'count' | 'countOf' | 'idsOf'>;

export interface ConsumerTimes {
  /** When the consumer last tried to read or claim. */
  readonly seenAtMs: number;
  /** When the consumer last received an entry; -1 if it never has. */
  readonly activeAtMs: number;
}

/** The record of a consumer that receives nothing is written at most this often. */
const SEEN_EVERY_MS = 1_000;

export class ConsumerGroup {
  readonly name: string;
  lastId: StreamId;
  /** Entries between the first that the stream ever had and `lastId`; or UNKNOWN. */
  entriesRead: Int64;
  /** The places that it has given out so far. For this and `skippedId`, see delivery-order.ts. */
  placeCount = 0;
  skippedId: StreamId = ID_MIN;
  /** The highest `lastId` from which it was set back while entries were pending. */
  rewoundFromId: StreamId = ID_MIN;
  /** XNACK has been used on it. */
  hasReleased = false;
  readonly #stream: Stream;
  readonly #prefix: string;

  constructor(
    stream: Stream,
    name: string,
    { lastId, entriesRead }: { readonly lastId: StreamId; readonly entriesRead: Int64 },
  ) {
    this.#stream = stream;
    this.name = name;
    this.lastId = lastId;
    this.entriesRead = entriesRead;
    this.#prefix = varint(name.length) + name;
  }

  /**
   * Keeps its fields, and creates the consumer group if it was absent. The payload is `lastId` and `entriesRead`. From
   * cluster version 4 on, a space, `placeCount`, a space, `hasReleased` as a digit, `skippedId` and `rewoundFromId` may
   * follow.
   */
  save(): void {
    const order = this.#hasOrder()
      ? ` ${this.placeCount} ${Number(this.hasReleased)}${this.skippedId}${this.rewoundFromId}`
      : '';
    this.#stream.putElement(GROUP + this.name, `${this.lastId}${this.entriesRead}${order}`);
  }

  #hasOrder(): boolean {
    return this.placeCount > 0 || this.skippedId !== ID_MIN || this.rewoundFromId !== ID_MIN;
  }

  /** No pending entry above this id lacks a place. */
  get highestId(): StreamId {
    return this.lastId > this.rewoundFromId ? this.lastId : this.rewoundFromId;
  }

  /** Sets `lastId`, also to a lower id. */
  moveTo(id: StreamId): void {
    if (id < this.lastId) {
      const isEmpty = this.allPending({ count: 1 }).count === 0;
      this.rewoundFromId = isEmpty ? ID_MIN : this.highestId;
      if (isEmpty) this.skippedId = ID_MIN;
    }
    this.lastId = id;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Pending entries

  pending(id: StreamId): PendingEntry | undefined {
    const payload = this.#stream.element(PENDING + this.#prefix + id);
    return payload === undefined ? undefined : readPending(payload);
  }

  /**
   * Makes an entry pending that follows all earlier deliveries in its id and its time. After this and the next two
   * methods, the consumer group must be saved.
   */
  deliverInOrder(id: StreamId, entry: Delivered): void {
    if (id <= this.rewoundFromId) this.deliver(id, entry);
    else this.#setPending(id, entry);
  }

  /** Makes any entry pending. Among deliveries of the same time, it follows the first ones up to `afterId`. */
  deliver(id: StreamId, entry: Delivered, afterId = this.highestId): void {
    this.#place(id, entry, afterId);
  }

  /** Makes an entry pending without a consumer. */
  release(id: StreamId, count: Int64): void {
    this.hasReleased = true;
    this.#place(id, { deliveredAtMs: 0, count, consumer: null }, ID_MIN);
  }

  #place(id: StreamId, { deliveredAtMs, count, consumer }: PendingEntry, afterId: StreamId): void {
    const entry = { deliveredAtMs, count, consumer, place: this.placeCount };
    this.#setPending(id, entry);
    this.#stream.putElement(this.#placeName(entry, this.placeCount++), id + afterId);
  }

  #setPending(id: StreamId, entry: PendingEntry): void {
    const name = PENDING + this.#prefix + id;
    this.#dropPlaceOf(name);
    this.#stream.putElement(name, writePending(entry));
  }

  dropPending(id: StreamId): boolean {
    const name = PENDING + this.#prefix + id;
    this.#dropPlaceOf(name);
    return this.#stream.dropElement(name);
  }

  #dropPlaceOf(name: string): void {
    const payload = this.placeCount === 0 ? undefined : this.#stream.element(name);
    if (payload !== undefined && hasPlace(payload)) this.dropPlace(readPending(payload));
  }

  dropPlace(entry: PendingEntry): void {
    if (entry.place !== undefined) this.#stream.dropElement(this.#placeName(entry, entry.place));
  }

  /** The payload of a place is the entry's id and `afterId`. */
  get placePrefix(): string {
    return PLACE + this.#prefix;
  }

  #placeName({ deliveredAtMs, consumer }: PendingEntry, place: number): string {
    return this.placePrefix + streamId(consumer === null ? 0 : Math.max(0, deliveredAtMs) + 1, place);
  }

  /** The first pending entries between two ids, for `pendingAt`. Valid until the stream changes. */
  allPending({ from = ID_MIN, to = ID_MAX, count = ALL } = {}): ElementList {
    const prefix = PENDING + this.#prefix;
    return this.#stream.range({ from: prefix + from, to: prefix + to, count });
  }

  /** The pending entries between two ids, loaded as they are needed. The stream must not change meanwhile. */
  *walkPending({ from, to }: IdRange): Generator<Pending, void> {
    const prefix = PENDING + this.#prefix;
    for (const [name, payload] of this.#stream.walk({ from: prefix + from, to: prefix + to })) {
      yield { id: idOf(name), ...readPending(payload) };
    }
  }

  /** The entries with these ids, which are pending. */
  *pendingWith(ids: Iterable<StreamId>): Generator<Pending, void> {
    for (const id of ids) yield { id, ...mustExist(this.pending(id), 'an entry in the index is pending') };
  }

  get pendingCount(): number {
    const prefix = PENDING + this.#prefix;
    return this.#stream.pendingCounts()?.countOf(prefix) ?? this.#stream.countIn(withPrefix(prefix));
  }

  /** The id of the first or the last pending entry, of which there must be one. */
  pendingEnd(end: 'first' | 'last'): StreamId {
    const wanted = { ...withPrefix(PENDING + this.#prefix), count: 1, isReverse: end === 'last' };
    return idOf(this.#stream.range(wanted).nameAt(0));
  }

  /** The pending entries by their consumers. Valid until the stream changes. */
  *byConsumer(): InSteps<ByConsumer> {
    const prefix = PENDING + this.#prefix;
    const counts = this.#stream.pendingCounts();
    if (counts === null) return yield* this.#index();
    const countOf = (consumer: string | null): number => counts.countOf(prefix + consumerPrefix(consumer));
    return {
      count: counts.countOf(prefix),
      countOf,
      idsOf: (consumer, wanted) =>
        this.#orderedIds(consumer, { ...wanted, count: Math.min(countOf(consumer), wanted?.count ?? ALL) }),
    };
  }

  /** The ids of a consumer's first entries, read from the stored order as they are needed. */
  *#orderedIds(consumer: string, { from = ID_MIN, to = ID_MAX, count = ALL }): Generator<StreamId, void> {
    const prefix = PENDING + this.#prefix + consumerPrefix(consumer);
    for (let given = 0, size = FIRST_PAGE; given < count; size *= 4) {
      const wanted = Math.min(size, count);
      // The stream may have been fully loaded during a pause.
      const ids =
        this.#stream.orderedIds({ from: prefix + from, to: prefix + to, count: wanted }) ??
        [...this.walkPending({ from, to })].flatMap((entry) => (entry.consumer === consumer ? [entry.id] : []));
      yield* ids.slice(given, count);
      if (ids.length !== wanted) return;
      given = wanted;
    }
  }

  *#index(): InSteps<PendingIndex> {
    const prefix = PENDING + this.#prefix;
    const index = this.#stream.pendingIndex(prefix);
    while (index.next !== null) {
      const page = this.allPending({ from: index.next, count: ELEMENTS_PER_STEP + 1 });
      const count = Math.min(page.count, ELEMENTS_PER_STEP);
      index.next = page.count > count ? idOf(page.nameAt(count)) : null;
      for (let at = 0; at < count; at++) index.change(idOf(page.nameAt(at)), undefined, page.payloadAt(at));
      // An access charges the memory of the index to the key. The evaluation may not continue after a pause.
      this.#stream.countIn(withPrefix(prefix));
      if (index.next !== null) yield;
    }
    return index;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Consumers

  consumer(name: string): ConsumerTimes | undefined {
    const payload = this.#stream.element(CONSUMER + this.#prefix + name);
    return payload === undefined ? undefined : readTimes(payload);
  }

  setConsumer(name: string, { seenAtMs, activeAtMs }: ConsumerTimes): void {
    this.#stream.putElement(CONSUMER + this.#prefix + name, `${seenAtMs} ${activeAtMs}`);
  }

  /**
   * Records that the consumer has tried to get entries, and whether it got any. Attempts without a result are written
   * only once in a while, so that a polling consumer does not fill the log.
   */
  saw(name: string, nowMs: number, hasGot: boolean): void {
    const known = this.consumer(name);
    if (!hasGot && known !== undefined && nowMs < known.seenAtMs + SEEN_EVERY_MS) return;
    this.setConsumer(name, { seenAtMs: nowMs, activeAtMs: hasGot ? nowMs : (known?.activeAtMs ?? -1) });
    if (known === undefined) this.#stream.notify('xgroup-createconsumer');
  }

  dropConsumer(name: string): boolean {
    return this.#stream.dropElement(CONSUMER + this.#prefix + name);
  }

  /** In the order of their names. */
  consumers(): readonly (ConsumerTimes & { readonly name: string })[] {
    const all = this.#allConsumers();
    const skipped = CONSUMER.length + this.#prefix.length;
    return Array.from({ length: all.count }, (_, i) => ({
      name: all.nameAt(i).slice(skipped),
      ...readTimes(all.payloadAt(i)),
    }));
  }

  get consumerCount(): number {
    return this.#stream.countIn(withPrefix(CONSUMER + this.#prefix));
  }

  #allConsumers(): ElementList {
    return this.#stream.range(withPrefix(CONSUMER + this.#prefix));
  }

  /** Names of all elements that are the consumer group's. */
  elementNames(): readonly string[] {
    const names = [GROUP + this.name];
    for (const list of [this.#allConsumers(), this.allPending(), this.#stream.range(withPrefix(this.placePrefix))]) {
      for (let at = 0; at < list.count; at++) names.push(list.nameAt(at));
    }
    return names;
  }
}

export function findGroup(stream: Stream, name: string): ConsumerGroup | undefined {
  const payload = stream.element(GROUP + name);
  return payload === undefined ? undefined : groupOf(stream, name, payload);
}

export function groupCountOf(stream: Stream): number {
  return stream.countIn(withPrefix(GROUP));
}

/** Like `groupsOf`. Their consumers, and pending entries that must be counted, are loaded with them. */
export function loadedGroupsOf(stream: Stream): readonly ConsumerGroup[] {
  stream.countIn({ from: GROUP, to: (stream.hasPendingOrder ? CONSUMER : PENDING) + NAMES_END, count: ALL });
  return groupsOf(stream);
}

/** In the order of their names. */
export function groupsOf(stream: Stream): readonly ConsumerGroup[] {
  const all = stream.range(withPrefix(GROUP));
  return Array.from({ length: all.count }, (_, i) =>
    groupOf(stream, all.nameAt(i).slice(GROUP.length), all.payloadAt(i)),
  );
}

function groupOf(stream: Stream, name: string, payload: string): ConsumerGroup {
  const space = payload.indexOf(' ', ID_BYTES);
  const group = new ConsumerGroup(stream, name, {
    lastId: payload.slice(0, ID_BYTES),
    entriesRead: parseInt64Text(payload.slice(ID_BYTES, space === -1 ? payload.length : space)) ?? UNKNOWN,
  });
  if (space === -1) return group;
  const idsAt = payload.length - 2 * ID_BYTES;
  group.placeCount = Number(payload.slice(space, idsAt - 1));
  group.hasReleased = payload[idsAt - 1] === '1';
  group.skippedId = payload.slice(idsAt, -ID_BYTES);
  group.rewoundFromId = payload.slice(-ID_BYTES);
  return group;
}

/** The number of deliveries after a further one. */
export function oneMore(count: Int64): Int64 {
  return addInt64(count, 1) ?? count;
}

export function pendingAt(list: ElementList, at: number): Pending {
  return { id: idOf(list.nameAt(at)), ...readPending(list.payloadAt(at)) };
}

function readTimes(payload: string): ConsumerTimes {
  const namespace = payload.indexOf(' ');
  return { seenAtMs: Number(payload.slice(0, namespace)), activeAtMs: Number(payload.slice(namespace)) };
}

// ---------------------------------------------------------------------------------------------------------------
// How far a consumer group is

/**
 * Records that the consumer group was delivered this entry, which comes after all that it had before. `isFirst`: it is
 * the first new entry of this read. Otherwise the consumer group's last entry was just delivered, and so is still in
 * the stream.
 */
export function advance(group: ConsumerGroup, stream: Stream, id: StreamId, isFirst: boolean): void {
  const { entriesRead, lastId } = group;
  if (entriesRead !== UNKNOWN && !hasGapFrom(stream, lastId) && !(isFirst && isBeforeFirst(stream, lastId)))
    group.entriesRead = Number(entriesRead) + 1;
  else if (stream.entriesAdded !== 0) group.entriesRead = entriesUpTo(stream, id);
  group.lastId = id;
}

/** Entries after such an id may have been trimmed. The entry with the id is likelier in memory than the first one. */
function isBeforeFirst(stream: Stream, id: StreamId): boolean {
  return stream.entry(id) === undefined && id < (stream.firstId ?? ID_MIN);
}

export interface Membership {
  readonly stream: Stream;
  readonly group: ConsumerGroup;
}

/** Undefined if the stream or the consumer group is absent. */
export function findMembership(view: View, keyRef: KeyRef, name: string): Membership | undefined {
  const stream = findStream(view, keyRef);
  const group = stream === undefined ? undefined : findGroup(stream, name);
  return stream === undefined || group === undefined ? undefined : { stream, group };
}
