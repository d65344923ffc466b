/**
 * The keys of one namespace of a partition that begin with a prefix, in the order of their records. key-lists.ts fills
 * a list and keeps it up to date.
 *
 * Invariant: each entry describes its key after the last evaluation whose changes were kept, unless a flush has killed
 * the key since. Entries of flushed keys stay, and readers recognize them by their timestamps, as they do with records.
 */
import { compareBytes } from '../../base/bytes.ts';
import type { Slot, Timestamp } from '../../base/ids.ts';
import { encodeRecordKey } from '../../storage/data/keys.ts';
import type { Cursor } from '../../storage/data/mvcc-iterator.ts';
import type { Namespace } from '../../values/value.ts';
import type { ScannedKey } from '../records/scanned-record.ts';

/** Memory of an entry, without the characters of its name. */
const ENTRY_BYTES = 160;
const NO_SLOT = -1;

interface Entry {
  readonly key: string;
  /** NO_SLOT until the entry is sorted, so that a write does not pay for the order. */
  slot: Slot;
  type: number;
  expiresAtMs: number;
  timestamp: Timestamp;
}

/** The part of a list that makes up a page. */
interface Selection {
  readonly start: Uint8Array;
  readonly count: number;
  readonly prefix: string;
  readonly flushedAt: Timestamp;
}

export class KeyList {
  readonly namespace: Namespace;
  readonly prefix: string;
  bytes = 0;
  readonly #slotOf: (key: string) => Slot;
  readonly #entries = new Map<string, Entry>();
  /** The entries when they were last sorted. */
  #sorted: Entry[] = [];
  #isSorted = true;

  constructor(namespace: Namespace, prefix: string, slotOf: (key: string) => Slot) {
    this.namespace = namespace;
    this.prefix = prefix;
    this.#slotOf = slotOf;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Hot path: called for each changed key. Most keys fail the comparison of one character, which needs no call. */
  covers(key: string): boolean {
    const { prefix } = this;
    const last = prefix.length - 1;
    return (
      last < 0 || (key.length > last && key.charCodeAt(last) === prefix.charCodeAt(last) && key.startsWith(prefix))
    );
  }

  set({ key, type, expiresAtMs, timestamp }: ScannedKey): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) {
      this.#entries.set(key, { key, slot: NO_SLOT, type, expiresAtMs, timestamp });
      this.bytes += ENTRY_BYTES + key.length;
      this.#isSorted = false;
      return;
    }
    entry.type = type;
    entry.expiresAtMs = expiresAtMs;
    entry.timestamp = timestamp;
  }

  delete(key: string): void {
    if (!this.#entries.delete(key)) return;
    this.bytes -= ENTRY_BYTES + key.length;
    this.#isSorted = false;
  }

  clear(): void {
    this.#entries.clear();
    this.#sorted = [];
    this.bytes = 0;
  }

  /** The number of keys that were written after a flush. */
  countAfter(flushedAt: Timestamp): number {
    let count = 0;
    for (const { timestamp } of this.#entries.values()) if (timestamp > flushedAt) count++;
    return count;
  }

  /** The keys of a page, and where it has stopped, as the MVCC iterator reports it. */
  select({ start, count, prefix, flushedAt }: Selection): { keys: readonly ScannedKey[]; stop: Cursor | null } {
    this.#sort();
    const keys: Entry[] = [];
    for (const entry of this.#sorted.slice(this.#firstFrom(start))) {
      if (entry.timestamp <= flushedAt || !entry.key.startsWith(prefix)) continue;
      const last = keys.length >= count ? keys.at(-1) : undefined;
      if (last !== undefined) return { keys, stop: { last: this.#recordKeyOf(last), next: this.#recordKeyOf(entry) } };
      keys.push(entry);
    }
    return { keys, stop: null };
  }

  /** Most entries are in order already, so this takes about linear time. */
  #sort(): void {
    if (this.#isSorted) return;
    const sorted = this.#sorted.filter((entry) => this.#entries.get(entry.key) === entry);
    for (const entry of this.#entries.values()) {
      if (entry.slot !== NO_SLOT) continue;
      entry.slot = this.#slotOf(entry.key);
      sorted.push(entry);
    }
    this.#sorted = sorted.sort((a, b) => a.slot - b.slot || (a.key < b.key ? -1 : 1));
    this.#isSorted = true;
  }

  #firstFrom(start: Uint8Array): number {
    let [low, high] = [0, this.#sorted.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const entry = this.#sorted[middle];
      if (entry !== undefined && compareBytes(this.#recordKeyOf(entry), start) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #recordKeyOf({ slot, key }: Entry): Uint8Array {
    return encodeRecordKey(slot, this.namespace, key);
  }
}
