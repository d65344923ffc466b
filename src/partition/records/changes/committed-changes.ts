/**
 * Reports which keys the entries of a partition change, as clients name them: by database number and key. Pages,
 * elements, locks and internal records are left out: every change of a subrecord also writes the key's own record.
 *
 * A record has the number of a namespace, and the sweeper deletes records that a flush made obsolete long ago. So the
 * entries must be read in order, from a known state on.
 */
import type { Timestamp } from '../../../base/ids.ts';
import { decodeRecordKey, isKeyRecord } from '../../../storage/data/keys.ts';
import { isExpiryOnly, SEAL_BYTES } from '../../../storage/data/records.ts';
import type { RecordChange } from '../../../storage/data/types.ts';
import { DATABASE_COUNT } from '../../../values/value.ts';
import type { SwapChange } from '../databases.ts';
import { ALL_DATABASES, changesInOrder, decodeHeader, type FlushChange, readEntry } from '../entry-format.ts';
import type { PartitionState } from '../partition-state.ts';

export interface NamedChange {
  readonly kind: 'set' | 'deleted';
  readonly database: number;
  readonly key: string;
  /** See `typeOfChange`; absent: the key was deleted. */
  readonly type?: number;
  readonly timestamp: Timestamp;
  /** The client that alone has changed the key, as `WriteMark.authorAt` numbers it; absent = unknown. */
  readonly by?: number;
}

/** A committed change. Keys have one character per byte. */
export type KeyChange =
  | NamedChange
  /** FLUSHDB; FLUSHALL if `database` is null. */
  | { readonly kind: 'flushed'; readonly database: number | null; readonly timestamp: Timestamp }
  | { readonly kind: 'swapped'; readonly database: number; readonly other: number; readonly timestamp: Timestamp };

const EXPIRY_ONLY = 128;

/** One byte that holds a number of VALUE_TYPES, and says whether only the expiry has changed. */
export function typeOfChange(valueType: number, hasSameValue: boolean): number {
  return hasSameValue ? valueType | EXPIRY_ONLY : valueType;
}

export function valueTypeOf({ type = 0 }: NamedChange): number {
  return type & ~EXPIRY_ONLY;
}

export function changesOnlyExpiry({ type = 0 }: NamedChange): boolean {
  return (type & EXPIRY_ONLY) !== 0;
}

/** Memory that a change takes. */
export function bytesOfChange(change: KeyChange): number {
  return CHANGE_BYTES + ('key' in change ? change.key.length : 0);
}

const CHANGE_BYTES = 64;

export class CommittedChanges {
  /** By namespace: the database number. */
  readonly #numbers: number[];
  /** By namespace: records that are not newer are dead. */
  readonly #flushedAt: Timestamp[];
  /** Greatest commit timestamp of the entries so far. */
  #lastTimestamp: Timestamp;

  /** Continues after the last entry of this state. */
  constructor({ databases, flushedAt, lastTimestamp }: PartitionState) {
    this.#numbers = Array.from({ length: DATABASE_COUNT }, (_, namespace) => databases.namespaces.indexOf(namespace));
    this.#flushedAt = flushedAt.slice(0, DATABASE_COUNT);
    this.#lastTimestamp = lastTimestamp;
  }

  get lastTimestamp(): Timestamp {
    return this.#lastTimestamp;
  }

  /** Skips an entry without reporting its changes. */
  pass(data: Uint8Array): void {
    if (data.length === 0) return;
    const { lastTimestamp, flushes, swaps } = readEntry(data, null);
    this.#lastTimestamp = Math.max(this.#lastTimestamp, lastTimestamp);
    for (const flush of flushes) this.#flushed(flush);
    for (const swap of swaps) this.#swapped(swap);
  }

  /**
   * The changes of the next entry, in order; null if they take more than `bytesMax` of memory. Then nothing more can be
   * read with this object. `authors`: see leader/change-authors.ts.
   */
  take(
    data: Uint8Array,
    bytesMax: number,
    authors: ReadonlyMap<string, number> | null = null,
  ): readonly KeyChange[] | null {
    const changes: KeyChange[] = [];
    if (data.length === 0) return changes;
    this.#lastTimestamp = Math.max(this.#lastTimestamp, decodeHeader(data).lastTimestamp);
    let bytes = 0;
    for (const change of changesInOrder(data)) {
      const told = this.#tell(change);
      if (told === null) continue;
      bytes += bytesOfChange(told);
      if (bytes > bytesMax) return null;
      changes.push('key' in told ? withAuthor(told, authors?.get(told.key) ?? 0) : told);
    }
    return changes;
  }

  #tell(change: RecordChange | FlushChange | SwapChange): KeyChange | null {
    if ('namespace' in change) return this.#flushed(change);
    if ('first' in change) return this.#swapped(change);
    const { key: recordKey, sealed, timestamp, replaces } = change;
    const namespace = recordKey[2] ?? DATABASE_COUNT;
    if (namespace >= DATABASE_COUNT || !isKeyRecord(recordKey)) return null;
    const database = this.#numbers[namespace] ?? namespace;
    if (sealed !== null) {
      const type = typeOfChange(sealed[SEAL_BYTES] ?? 0, isExpiryOnly(sealed));
      return { kind: 'set', database, key: decodeRecordKey(recordKey).key, type, timestamp };
    }
    if (replaces <= (this.#flushedAt[namespace] ?? 0)) return null;
    return { kind: 'deleted', database, key: decodeRecordKey(recordKey).key, timestamp };
  }

  #flushed({ namespace, timestamp }: FlushChange): KeyChange {
    if (namespace === ALL_DATABASES) {
      this.#flushedAt.fill(timestamp);
      return { kind: 'flushed', database: null, timestamp };
    }
    this.#flushedAt[namespace] = timestamp;
    return { kind: 'flushed', database: this.#numbers[namespace] ?? namespace, timestamp };
  }

  #swapped({ first, second, timestamp }: SwapChange): KeyChange {
    const numbers = this.#numbers;
    const [a, b] = [numbers.indexOf(first), numbers.indexOf(second)];
    numbers[a] = second;
    numbers[b] = first;
    return { kind: 'swapped', database: first, other: second, timestamp };
  }
}

/** `by`: 0 = unknown. */
export function withAuthor(change: NamedChange, by: number): NamedChange {
  return by === 0 ? change : { ...change, by };
}
