/**
 * Keys with short strings, and free locks, as records in a hash table outside the JavaScript heap.
 *
 * Problem. As objects, such a key is spread over five places of the heap, and each costs a cache miss. Every
 * overwritten value is garbage in the old generation, and every collection of that generation visits all keys.
 *
 * Idea. One record holds all of a key, and is overwritten in place. Records have sizes in steps of 16 bytes, and those
 * of one size lie together (record-pages.ts). The chains of the table run through the records.
 *
 *     0  i32  address of the next record in the bucket    32  u16  bytes of the name
 *     4  i32  hash of the name                            34  u16  bytes of the value
 *     8  f64  version                                     36  u8   flags
 *    16  f64  changedIndex                                37  the name, the value, with HAS_TIMES:
 *    24  u32  accessedAtSeconds                               f64 expiresAtMs, f64 scheduledAtMs,
 *    28  u32  accessCount                                     and with HAS_TOKEN: f64 token, 0 = none
 *
 * An *address* is the position of a record among those of its size, and the number of that size. It is valid until a
 * record is removed.
 *
 * Hot path (bench: compat/bench, GET and SET).
 */
import { sliceLatin1, writeLatin1 } from '../../../base/latin1.ts';
import { type KeyToken, markOf, NO_TOKENS, WHOLE_VALUE } from '../../../values/lock-marks.ts';
import { lockOfText } from '../../../values/locks/lock-text.ts';
import { PACKED_BYTES_MAX } from '../../../values/memory.ts';
import type { Namespace } from '../../../values/value.ts';
import { BUCKETS_MIN, BucketRange, type Part } from './bucket-range.ts';
import { RecordPages } from './record-pages.ts';
import { ResidentKey } from './resident-key.ts';

export const NO_RECORD = -1;

const NEXT_AT = 0;
const HASH_AT = 4;
const VERSION_AT = 8;
const CHANGED_AT = 16;
const ACCESSED_AT = 24;
const ACCESS_COUNT_AT = 28;
const NAME_BYTES_AT = 32;
const VALUE_BYTES_AT = 34;
const FLAGS_AT = 36;
const NAME_AT = 37;
const TIMES_BYTES = 16;
const TOKEN_BYTES = 8;
const IS_REFERENCED = 1;
const HAS_TIMES = 2;
const HAS_LOCK_HINT = 4;
const IS_LOCK = 8;
const HAS_TOKEN = 16;

const SIZE_STEP = 16;
const SIZE_BITS = 7;
const SIZE_MASK = (1 << SIZE_BITS) - 1;
/** The smallest record. The largest has 127 steps more, and fits PACKED_BYTES_MAX. */
const RECORD_BYTES_MIN =
  Math.ceil((NAME_AT + PACKED_BYTES_MAX + TIMES_BYTES + TOKEN_BYTES) / SIZE_STEP - SIZE_MASK) * SIZE_STEP;
/** Addresses have 31 bits. */
const RECORDS_MAX = 2 ** (31 - SIZE_BITS);

const SEGMENT_BITS = 16;
const SEGMENT_MASK = (1 << SEGMENT_BITS) - 1;

export class PackedKeys {
  size = 0;
  readonly #namespace: Namespace;
  readonly #buckets = new BucketRange();
  /** The first address of each bucket, in segments. Only the first one starts small. Empty until the first key. */
  readonly #segments: Int32Array[] = [];
  readonly #bySize: (RecordPages | undefined)[] = [];
  /** Where `next` continues. */
  #handSize = 0;
  #handPosition = 0;
  /** The result of the last look-up, which `write` usually needs again. */
  #found = NO_RECORD;
  #foundKey: string | null = null;

  constructor(namespace: Namespace) {
    this.#namespace = namespace;
  }

  get isFull(): boolean {
    return this.size >= RECORDS_MAX;
  }

  /** Returns the address of the key's record, or NO_RECORD. */
  find(key: string, hash: number): number {
    if (key === this.#foundKey) return this.#found;
    let address = this.size === 0 ? NO_RECORD : this.#head(this.#buckets.bucketOf(hash));
    while (address !== NO_RECORD) {
      const records = this.#recordsOf(address);
      const { view } = records.pageOf(address >>> SIZE_BITS);
      const at = records.offsetOf(address >>> SIZE_BITS);
      if (view.getInt32(at + HASH_AT, true) === hash && hasName(view, at, key)) break;
      address = view.getInt32(at + NEXT_AT, true);
    }
    this.#foundKey = key;
    this.#found = address;
    return address;
  }

  /** A new object with the content of a record. `known`: the name, if the caller has it. */
  read(address: number, known?: string): ResidentKey {
    const records = this.#recordsOf(address);
    const { view, bytes } = records.pageOf(address >>> SIZE_BITS);
    const at = records.offsetOf(address >>> SIZE_BITS);
    const valueAt = at + NAME_AT + view.getUint16(at + NAME_BYTES_AT, true);
    const timesAt = valueAt + view.getUint16(at + VALUE_BYTES_AT, true);
    const flags = view.getUint8(at + FLAGS_AT);
    const value = sliceLatin1(bytes, valueAt, timesAt);
    const resident = new ResidentKey(this.#namespace, known ?? sliceLatin1(bytes, at + NAME_AT, valueAt));
    resident.value = (flags & IS_LOCK) === 0 ? value : lockOfText(value);
    resident.packedValue = value;
    resident.hash = view.getInt32(at + HASH_AT, true);
    resident.version = view.getFloat64(at + VERSION_AT, true);
    resident.changedIndex = view.getFloat64(at + CHANGED_AT, true);
    resident.accessedAtSeconds = view.getUint32(at + ACCESSED_AT, true);
    resident.accessCount = view.getUint32(at + ACCESS_COUNT_AT, true);
    resident.isReferenced = (flags & IS_REFERENCED) !== 0;
    const tokenAt = timesAt + ((flags & HAS_TIMES) === 0 ? 0 : TIMES_BYTES);
    const tokens = (flags & HAS_TOKEN) === 0 ? null : tokensOf(view.getFloat64(tokenAt, true));
    resident.lockMark = markOf((flags & HAS_LOCK_HINT) !== 0, tokens);
    if ((flags & HAS_TIMES) !== 0) {
      resident.expiresAtMs = view.getFloat64(timesAt, true);
      resident.scheduledAtMs = view.getFloat64(timesAt + 8, true);
    }
    return resident;
  }

  /** Creates or updates the record of a key. Name and value must not exceed PACKED_BYTES_MAX together. */
  write(resident: ResidentKey, value: string): void {
    const { key, hash, packedValue } = resident;
    const hasTimes = resident.expiresAtMs !== 0 || resident.scheduledAtMs !== 0;
    const { hasHint, tokens } = resident.lockMark;
    const tokenAt = NAME_AT + key.length + value.length + (hasTimes ? TIMES_BYTES : 0);
    const size = sizeOf(tokenAt + (tokens === null ? 0 : TOKEN_BYTES));
    const old = packedValue === undefined ? NO_RECORD : this.find(key, hash);
    const address = old !== NO_RECORD && (old & SIZE_MASK) === size ? old : this.#replace(old, resident, size);
    const records = this.#recordsOf(address);
    const { view, bytes } = records.pageOf(address >>> SIZE_BITS);
    const at = records.offsetOf(address >>> SIZE_BITS);
    const valueAt = at + NAME_AT + key.length;
    view.setFloat64(at + VERSION_AT, resident.version, true);
    view.setFloat64(at + CHANGED_AT, resident.changedIndex, true);
    view.setUint32(at + ACCESSED_AT, resident.accessedAtSeconds, true);
    view.setUint32(at + ACCESS_COUNT_AT, resident.accessCount, true);
    view.setUint16(at + VALUE_BYTES_AT, value.length, true);
    const marks =
      (resident.isReferenced ? IS_REFERENCED : 0) | (hasHint ? HAS_LOCK_HINT : 0) | (tokens === null ? 0 : HAS_TOKEN);
    view.setUint8(
      at + FLAGS_AT,
      marks | (hasTimes ? HAS_TIMES : 0) | (typeof resident.value === 'string' ? 0 : IS_LOCK),
    );
    if (value !== packedValue || (old & SIZE_MASK) !== size) writeLatin1(bytes, valueAt, value);
    if (tokens !== null) view.setFloat64(at + tokenAt, tokens[0]?.token ?? 0, true);
    if (!hasTimes) return;
    view.setFloat64(valueAt + value.length, resident.expiresAtMs, true);
    view.setFloat64(valueAt + value.length + 8, resident.scheduledAtMs, true);
  }

  /** Adds a record that has only its name so far, in place of the `old` one if there is one. */
  #replace(old: number, { key, hash }: ResidentKey, size: number): number {
    if (old !== NO_RECORD) this.remove(old);
    if (this.#segments.length === 0) this.#segments.push(newSegment(BUCKETS_MIN));
    if (this.#buckets.isDense(this.size)) this.#split();
    const records = (this.#bySize[size] ??= new RecordPages(RECORD_BYTES_MIN + size * SIZE_STEP));
    const position = records.push();
    const { view, bytes } = records.pageOf(position);
    const at = records.offsetOf(position);
    view.setInt32(at + HASH_AT, hash, true);
    view.setUint16(at + NAME_BYTES_AT, key.length, true);
    writeLatin1(bytes, at + NAME_AT, key);
    const address = (position << SIZE_BITS) | size;
    this.#link(address);
    this.#foundKey = null;
    this.size++;
    return address;
  }

  remove(address: number): void {
    const records = this.#recordsOf(address);
    const last = ((records.count - 1) << SIZE_BITS) | (address & SIZE_MASK);
    this.#redirect(address, this.#field(address, NEXT_AT));
    if (last !== address) this.#redirect(last, address);
    records.remove(address >>> SIZE_BITS);
    this.#foundKey = null;
    this.size--;
    while (this.#buckets.isSparse(this.size)) this.#merge();
  }

  /**
   * The next address of an endless walk; NO_RECORD once after the last one. Keys that are added or removed meanwhile
   * may be left out once, or returned twice.
   */
  next(): number {
    while (this.#handPosition >= (this.#bySize[this.#handSize]?.count ?? 0)) {
      this.#handPosition = 0;
      this.#handSize = this.size === 0 ? 0 : (this.#handSize + 1) & SIZE_MASK;
      if (this.#handSize === 0) return NO_RECORD;
    }
    return (this.#handPosition++ << SIZE_BITS) | this.#handSize;
  }

  /** The addresses in a part of the buckets. The table must not change during the iteration. */
  *addressesIn(part: Part): Generator<number, void> {
    if (this.size === 0) return;
    for (const bucket of this.#buckets.within(part)) {
      for (let at = this.#head(bucket); at !== NO_RECORD; at = this.#field(at, NEXT_AT)) yield at;
    }
  }

  /** All addresses. The table must not change during the iteration. */
  *addresses(): Generator<number, void> {
    for (const [size, records] of this.#bySize.entries()) {
      for (let position = 0; position < (records?.count ?? 0); position++) yield (position << SIZE_BITS) | size;
    }
  }

  // -------------------------------------------------------------------------------------------------------------
  // Chains

  #split(): void {
    const { count } = this.#buckets;
    const first = this.#segments[0] as Int32Array;
    if ((count & SEGMENT_MASK) === 0) this.#segments.push(newSegment(SEGMENT_MASK + 1));
    else if (count === first.length) (this.#segments[0] = newSegment(2 * count)).set(first);
    this.#linkAll(this.#takeChain(this.#buckets.grow()));
  }

  #merge(): void {
    const last = this.#buckets.shrink();
    this.#linkAll(this.#takeChain(last));
    if ((last & SEGMENT_MASK) === 0) this.#segments.pop();
  }

  #takeChain(bucket: number): number {
    const first = this.#head(bucket);
    this.#setHead(bucket, NO_RECORD);
    return first;
  }

  #linkAll(first: number): void {
    for (let address = first; address !== NO_RECORD;) {
      const next = this.#field(address, NEXT_AT);
      this.#link(address);
      address = next;
    }
  }

  #link(address: number): void {
    const bucket = this.#buckets.bucketOf(this.#field(address, HASH_AT));
    this.#setNext(address, this.#head(bucket));
    this.#setHead(bucket, address);
  }

  /** The link that points at the record `from` points at `to` instead. */
  #redirect(from: number, to: number): void {
    const bucket = this.#buckets.bucketOf(this.#field(from, HASH_AT));
    let before = this.#head(bucket);
    if (before === from) {
      this.#setHead(bucket, to);
      return;
    }
    while (this.#field(before, NEXT_AT) !== from) before = this.#field(before, NEXT_AT);
    this.#setNext(before, to);
  }

  #head(bucket: number): number {
    return (this.#segments[bucket >>> SEGMENT_BITS] as Int32Array)[bucket & SEGMENT_MASK] ?? NO_RECORD;
  }

  #setHead(bucket: number, address: number): void {
    (this.#segments[bucket >>> SEGMENT_BITS] as Int32Array)[bucket & SEGMENT_MASK] = address;
  }

  #field(address: number, fieldAt: typeof NEXT_AT | typeof HASH_AT): number {
    const records = this.#recordsOf(address);
    const position = address >>> SIZE_BITS;
    return records.pageOf(position).view.getInt32(records.offsetOf(position) + fieldAt, true);
  }

  #setNext(address: number, next: number): void {
    const records = this.#recordsOf(address);
    const position = address >>> SIZE_BITS;
    records.pageOf(position).view.setInt32(records.offsetOf(position) + NEXT_AT, next, true);
  }

  #recordsOf(address: number): RecordPages {
    return this.#bySize[address & SIZE_MASK] as RecordPages;
  }
}

function tokensOf(token: number): readonly KeyToken[] {
  return token === 0 ? NO_TOKENS : [{ owner: WHOLE_VALUE, token }];
}

function newSegment(buckets: number): Int32Array {
  return new Int32Array(buckets).fill(NO_RECORD);
}

/** The number of the smallest size that has this many bytes. */
function sizeOf(bytes: number): number {
  return Math.max(0, Math.ceil((bytes - RECORD_BYTES_MIN) / SIZE_STEP));
}

function hasName(view: DataView, at: number, key: string): boolean {
  if (view.getUint16(at + NAME_BYTES_AT, true) !== key.length) return false;
  for (let i = 0; i < key.length; i++) if (view.getUint8(at + NAME_AT + i) !== key.charCodeAt(i)) return false;
  return true;
}
