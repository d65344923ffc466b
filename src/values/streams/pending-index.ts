/**
 * The pending entries of consumer groups by their consumers. The stored elements are in the order of their ids, so
 * without this index, a question about one consumer would walk the pending entries of all others.
 *
 * The index of a consumer group exists only in memory. It is built in steps when a command first needs it, in the order
 * of the ids, and follows each change of an entry that it has passed. A stream with many pending entries also stores
 * their order, which replaces the index while they are not in memory (pending-order.ts).
 *
 * Invariant: all pending entries of a consumer group that has an index are in memory.
 */
import type { ElementIndex, LargeCollection } from '../collections/large.ts';
import { NAMES_END } from '../collections/name-ranges.ts';
import { varint } from '../collections/packed.ts';
import { SortedTable } from '../collections/sorted-table.ts';
import { type Int64, parseInt64Text } from '../integer.ts';
import { ID_BYTES, ID_MAX, ID_MIN, type StreamId } from './stream-id.ts';

/** Estimated memory of an empty index, and of an entry besides the name of its consumer. */
const INDEX_BYTES = 2_400;
const ENTRY_BYTES = 96;

export interface PendingEntry {
  /** 0 if it is released. */
  readonly deliveredAtMs: number;
  readonly count: Int64;
  /** Null if XNACK has released it. */
  readonly consumer: string | null;
  /** The serial number of its place, if it has one (commands/streams/delivery-order.ts). */
  readonly place?: number | undefined;
}

/** Stands for the time of a released entry. */
const RELEASED = 'R';
/** Stands for the consumer of released entries in names. No varint is written in this way. */
const NO_CONSUMER = '\x80\0';

/** The payload of the element of a pending entry. Releases and places exist from cluster version 4 on. */
export function writePending({ deliveredAtMs, count, consumer, place }: PendingEntry): string {
  if (place === undefined) return `${deliveredAtMs} ${count} ${consumer ?? ''}`;
  return `${consumer === null ? RELEASED : deliveredAtMs}/${place} ${count} ${consumer ?? ''}`;
}

export function readPending(payload: string): PendingEntry {
  const countAt = payload.indexOf(' ') + 1;
  const consumerAt = payload.indexOf(' ', countAt) + 1;
  const placeAt = payload.lastIndexOf('/', countAt - 1) + 1;
  const isReleased = payload.startsWith(RELEASED);
  return {
    deliveredAtMs: isReleased ? 0 : Number(payload.slice(0, (placeAt || countAt) - 1)),
    count: parseInt64Text(payload.slice(countAt, consumerAt - 1)) ?? 0,
    consumer: isReleased ? null : payload.slice(consumerAt),
    place: placeAt === 0 ? undefined : Number(payload.slice(placeAt, countAt)),
  };
}

/** A quick test for hot paths. */
export function hasPlace(payload: string): boolean {
  return payload.lastIndexOf('/', payload.indexOf(' ')) !== -1;
}

/** The index of one consumer group. */
export class PendingIndex {
  /** All entries with lower ids are in the index; null if it is complete. */
  next: StreamId | null = ID_MIN;
  memoryBytes = INDEX_BYTES;
  /** The names consist of the consumer, preceded by its length, and the id. */
  #table = new SortedTable();

  get count(): number {
    return this.#table.size;
  }

  countOf(consumer: string | null): number {
    const prefix = consumerPrefix(consumer);
    return this.#table.countBelow(prefix + NAMES_END) - this.#table.countBelow(prefix);
  }

  /** The ids of a consumer's first entries between two ids, in order. The stream must not change meanwhile. */
  *idsOf(
    consumer: string,
    { from = ID_MIN, to = ID_MAX, count = Number.POSITIVE_INFINITY } = {},
  ): Generator<StreamId, void> {
    const prefix = consumerPrefix(consumer);
    const first = this.#table.countBelow(prefix + from);
    const end = Math.min(first + count, this.#table.countBelow(prefix + to + NAMES_END));
    for (let at = first; at < end; at++) yield this.#table.nameAt(at).slice(-ID_BYTES);
  }

  /** The payloads are those of the entry's element; undefined if it is not pending. */
  change(id: StreamId, before: string | undefined, after: string | undefined): void {
    if (this.next !== null && id >= this.next) return;
    if (before !== undefined) {
      const { consumer } = readPending(before);
      this.#table.delete(consumerPrefix(consumer) + id);
      this.memoryBytes -= ENTRY_BYTES + (consumer?.length ?? 0);
    }
    if (after !== undefined) {
      const { consumer } = readPending(after);
      this.#table.set(consumerPrefix(consumer) + id, '');
      this.memoryBytes += ENTRY_BYTES + (consumer?.length ?? 0);
    }
  }

  copy(): PendingIndex {
    const copy = new PendingIndex();
    copy.next = this.next;
    copy.memoryBytes = this.memoryBytes;
    copy.#table = this.#table.copy();
    return copy;
  }
}

export function consumerPrefix(consumer: string | null): string {
  return consumer === null ? NO_CONSUMER : varint(consumer.length) + consumer;
}

/** The indexes of a stream's consumer groups, by what precedes the id in the names of their pending entries. */
class PendingIndexes implements ElementIndex {
  readonly byPrefix = new Map<string, PendingIndex>();

  get memoryBytes(): number {
    let bytes = 0;
    for (const index of this.byPrefix.values()) bytes += index.memoryBytes;
    return bytes;
  }

  changed(name: string, before: string | undefined, after: string | undefined): void {
    const prefix = name.slice(0, -ID_BYTES);
    const index = this.byPrefix.get(prefix);
    if (index === undefined) return;
    index.change(name.slice(-ID_BYTES), before, after);
    // The consumer group may be gone.
    if (index.count === 0) this.byPrefix.delete(prefix);
  }

  admitted(): void {
    // By the invariant, the element belongs to no consumer group that has an index.
  }

  copyFor(): PendingIndexes {
    const copy = new PendingIndexes();
    for (const [prefix, index] of this.byPrefix) copy.byPrefix.set(prefix, index.copy());
    return copy;
  }
}

/** The index, complete or not, of the pending entries whose names have this prefix. They must be in memory. */
export function pendingIndexOf(stream: LargeCollection, prefix: string): PendingIndex {
  const indexes = stream.index instanceof PendingIndexes ? stream.index : new PendingIndexes();
  stream.index = indexes;
  const index = indexes.byPrefix.get(prefix) ?? new PendingIndex();
  indexes.byPrefix.set(prefix, index);
  return index;
}
