/**
 * The record changes of consecutive log entries, which go to LevelDB in one batch. They stay bytes in their entries
 * until they are written, because objects for a whole batch would outlive collections of the young generation.
 *
 * LevelDB spends most of a write on finding the position of each record in its memtable, and needs much less time if
 * the record before it lies nearby. So the changes are sorted by slot. A record that is changed again in the same batch
 * is written only once, which is common for counters and queues.
 *
 * Rejected: dropping the deletion of a key that the batch creates. A change that names no replaced version does not
 * prove that the store has no record, so replicas that divide the log into other batches would come to differ.
 *
 * Hot path at every replica (bench: compat/bench, pipelined SET).
 */
import type { ChangeSet, RecordChange } from '../../../storage/data/types.ts';
import { EntryChanges } from './entry-changes.ts';
import { type DecodedEntry, readEntry } from '../entry-format.ts';

/** Sorting fewer changes than this gains nothing. */
const SORTED_CHANGES_MIN = 32;
const CHANGES_PER_PIECE = 128;
/** Changes of one record are found among about this many earlier changes of its slot. */
const REMEMBERED_MAX = 16_384;

// The numbers that describe one change.
const ENTRY = 0;
const OFFSET = 1;
const HASH = 2;
/** The slot, and the flags below. */
const SLOT = 3;
const FIELDS = 4;
/** A later change of the same record makes this one unnecessary. */
const IS_OVERWRITTEN = 1 << 16;
/** This change, or one that it overwrites, may create the record. */
const MAY_CREATE = 1 << 17;
/** The first of the changes that this one overwrites creates the record. */
const WAS_ABSENT = 1 << 18;
/** This change overwrites an earlier one. */
const OVERWRITES = 1 << 19;

export class NetChanges implements ChangeSet {
  timestampMax = 0;
  readonly #entries: EntryChanges[] = [];
  #fields = new Int32Array(4 * FIELDS);
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /** Adds the record changes of the next entry, and returns its other effects. */
  add(data: Uint8Array): Omit<DecodedEntry, 'records'> {
    const entry = new EntryChanges(data);
    const number = this.#entries.push(entry) - 1;
    const decoded = readEntry(data, (offset) => {
      const at = this.#count++ * FIELDS;
      if (at === this.#fields.length) this.#grow();
      const fields = this.#fields;
      fields[at + ENTRY] = number;
      fields[at + OFFSET] = offset;
      fields[at + HASH] = entry.keyHash(offset);
      fields[at + SLOT] = entry.slot(offset) | (entry.mayCreate(offset) ? MAY_CREATE : 0);
    });
    this.timestampMax = Math.max(this.timestampMax, decoded.lastTimestamp);
    return decoded;
  }

  #grow(): void {
    const grown = new Int32Array(4 * this.#fields.length);
    grown.set(this.#fields);
    this.#fields = grown;
  }

  all(): readonly RecordChange[] {
    const changes: RecordChange[] = [];
    for (let number = 0; number < this.#count; number++)
      changes.push(this.#entryOf(number).change(this.#field(number, OFFSET)));
    return changes;
  }

  *net(): Generator<readonly RecordChange[], void, undefined> {
    if (this.#count < SORTED_CHANGES_MIN) {
      yield this.all();
      return;
    }
    const order = this.#sortedByByte(this.#sortedByByte(null, 0), 8);
    this.#markOverwritten(order);
    for (let from = 0; from < order.length; from += CHANGES_PER_PIECE) yield this.#piece(order, from);
  }

  #piece(order: Int32Array, from: number): readonly RecordChange[] {
    const piece: RecordChange[] = [];
    for (let at = from; at < Math.min(from + CHANGES_PER_PIECE, order.length); at++) {
      const number = order[at] ?? 0;
      const flags = this.#field(number, SLOT);
      if ((flags & IS_OVERWRITTEN) !== 0) continue;
      const offset = this.#field(number, OFFSET);
      piece.push(this.#entryOf(number).change(offset, (flags & MAY_CREATE) !== 0, (flags & WAS_ABSENT) !== 0));
    }
    return piece;
  }

  /** One pass of a stable radix sort, by one byte of the slot. Null stands for the order of the log. */
  #sortedByByte(order: Int32Array | null, shift: number): Int32Array {
    const count = this.#count;
    const starts = new Int32Array(257);
    for (let number = 0; number < count; number++) {
      const after = ((this.#field(number, SLOT) >>> shift) & 0xff) + 1;
      starts[after] = (starts[after] ?? 0) + 1;
    }
    for (let byte = 1; byte < starts.length; byte++) starts[byte] = (starts[byte] ?? 0) + (starts[byte - 1] ?? 0);
    const sorted = new Int32Array(count);
    for (let at = 0; at < count; at++) {
      const number = order === null ? at : (order[at] ?? 0);
      const byte = (this.#field(number, SLOT) >>> shift) & 0xff;
      const place = starts[byte] ?? 0;
      sorted[place] = number;
      starts[byte] = place + 1;
    }
    return sorted;
  }

  /** A collision only keeps a change that could have been dropped, so no choice of keys makes this slow. */
  #markOverwritten(order: Int32Array): void {
    const fields = this.#fields;
    const mask = Math.min(REMEMBERED_MAX, 4 << (32 - Math.clz32(order.length))) - 1;
    const latest = new Int32Array(mask + 1).fill(-1);
    for (const number of order) {
      const hash = this.#field(number, HASH);
      const earlier = latest[hash & mask] ?? -1;
      latest[hash & mask] = number;
      if (earlier === -1 || this.#field(earlier, HASH) !== hash || !this.#isSameRecord(earlier, number)) continue;
      const flags = this.#field(earlier, SLOT);
      fields[earlier * FIELDS + SLOT] = flags | IS_OVERWRITTEN;
      const isCreation = (flags & OVERWRITES) === 0 && this.#entryOf(earlier).creates(this.#field(earlier, OFFSET));
      const inherited = (flags & (MAY_CREATE | WAS_ABSENT)) | (isCreation ? WAS_ABSENT : 0);
      fields[number * FIELDS + SLOT] = this.#field(number, SLOT) | OVERWRITES | inherited;
    }
  }

  #isSameRecord(one: number, other: number): boolean {
    return this.#entryOf(one).hasKeyOf(this.#field(one, OFFSET), this.#entryOf(other), this.#field(other, OFFSET));
  }

  #entryOf(number: number): EntryChanges {
    return this.#entries[this.#field(number, ENTRY)] as EntryChanges;
  }

  #field(number: number, field: number): number {
    return this.#fields[number * FIELDS + field] ?? 0;
  }
}
