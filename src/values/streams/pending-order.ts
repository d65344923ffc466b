/**
 * The stored order (values/collections/stored-order.ts) of a stream with many pending entries. It has a record for each
 * of them, whose order key is
 *
 *   3, varint length of the group, group | varint length of the consumer, consumer | id
 *
 * Its counts are the numbers of pending entries of each consumer group and of each consumer, as decimal numbers. They
 * are named after the first part, or the first two parts, of these order keys. A count of 0 has no record.
 */
import type { CountRecord, StoredCounts } from '../collections/large.ts';
import { NAMES_END, type NameRange } from '../collections/name-ranges.ts';
import { consumerPrefix, readPending } from './pending-index.ts';
import { ID_BYTES } from './stream-id.ts';

/** The first character in the names of pending entries (commands/streams/stream.ts). */
export const PENDING = '\x03';
export const ALL_PENDING: NameRange = { from: PENDING, to: PENDING + NAMES_END };

/** Undefined if the element is not a pending entry. */
export function pendingKeyOf(name: string, payload: string): string | undefined {
  if (!name.startsWith(PENDING)) return undefined;
  return name.slice(0, -ID_BYTES) + consumerPrefix(readPending(payload).consumer) + name.slice(-ID_BYTES);
}

/** The reverse. */
export function pendingNameOf(orderKey: string, payload: string): string {
  return groupPrefixOf(orderKey, payload) + orderKey.slice(-ID_BYTES);
}

function groupPrefixOf(orderKey: string, payload: string): string {
  return orderKey.slice(0, -ID_BYTES - consumerPrefix(readPending(payload).consumer).length);
}

/** The number of elements of a stream besides its entries: at least as many as are pending. */
export function groupElementCount({ count, state }: { readonly count: number; readonly state: string }): number {
  return count - (Number.parseInt(state.slice(2 * ID_BYTES), 10) || 0);
}

function countedPrefixesOf(orderKey: string, payload: string): readonly string[] {
  return [groupPrefixOf(orderKey, payload), orderKey.slice(0, -ID_BYTES)];
}

export class PendingCounts implements StoredCounts {
  read: StoredCounts['read'];
  readonly hasLargeBlock = false;
  /** A count that is not in memory has not changed since it was stored. */
  readonly #counts = new Map<string, number>();
  readonly #changed = new Set<string>();

  constructor(read: StoredCounts['read']) {
    this.read = read;
  }

  /** The number of order keys with the prefix of a consumer group, or with that of a consumer group and a consumer. */
  countOf(prefix: string): number {
    return this.#counts.get(prefix) ?? Number(this.read(prefix) ?? 0);
  }

  changed(orderKey: string, payload: string, change: 1 | -1): void {
    for (const prefix of countedPrefixesOf(orderKey, payload)) {
      this.#counts.set(prefix, this.countOf(prefix) + change);
      this.#changed.add(prefix);
    }
  }

  load(orderKey: string, payload: string): void {
    for (const prefix of countedPrefixesOf(orderKey, payload)) this.#counts.set(prefix, this.countOf(prefix));
  }

  takeChanges(): readonly CountRecord[] {
    const records = [...this.#changed].map((prefix): CountRecord => {
      const count = this.countOf(prefix);
      return [prefix, count === 0 ? undefined : String(count)];
    });
    this.#changed.clear();
    return records;
  }
}
