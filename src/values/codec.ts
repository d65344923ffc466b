/**
 * The stored form of keys: one key record, and additional page records for long values. A hot path for short strings
 * and locks: computing the size and encoding allocate nothing (benchmark: SET in compat/bench).
 *
 * Key record (integers little-endian; u64 at most 2^53 - 1; i64 two's complement; varint as in base/varint.ts):
 *
 *   0  u8   type, a number of VALUE_TYPES
 *   1  u8   flags: 1 = the key expires, 2 = paged, 4 = its elements or pages have records under an id, 8 = some of those elements expire, 16 = the order of its members is stored, too
 *   2  u64  time of expiry in ms, at least 1                        (only with flag 1)
 *   …  body to the end of the record
 *
 *   string the bytes, at most STRING_INLINE_BYTES_MAX string, paged u32 length > STRING_INLINE_BYTES_MAX, u32
 *   PAGE_BYTES; pages 0 … are the bytes; with flag 4 after that: 10 bytes id lock u64 token ≥ 1, u64 expiresAtMs, u64
 *   acquiredAt, u8 state (0 free, 1 held, 2 held and a higher token was granted since); if 2, u64 highest token >
 *   token; if not 0, the owner's bytes sequence i64 start, i64 increment, i64 current, u8 hasMax, i64 max if 1, u64
 *   revision, u64 createdAtMs, u64 updatedAtMs, u32 firstPage, u32 number of closed pages (flag 2 if not 0), varint
 *   number of open answers, answers answer varint length and bytes of the id, i64 count (0 = NEXT), i64 last, u64 atMs
 *   collection varint length and bytes of its state, varint number of elements ≥ 1, elements (collections/packed.ts) …,
 *   with flag 4 10 bytes id, u32 seed, varint number of elements ≥ 1, varint bytes of them, varint length and bytes of
 *   its state …, with flag 8 after that: varint number of elements that expire ≥ 1, u64 times between which they do …,
 *   with flag 16 after that: 10 bytes id of the order (collections/stored-order.ts)
 *
 * Page record: the bytes of a string's page, or an empty record for a page of zeros; the answers of a sequence's page.
 *
 * A record has exactly one encoding. Decoding checks every bound, and throws KahunaError 'VALUE_MALFORMED' for bytes
 * that the encoder cannot have written. The storage has checked the checksums before, so this error means a bug or a
 * newer format.
 */
import { AssertionFailure, assert, unreachable } from '../base/assert.ts';
import { ByteReader, ByteWriter, getU64, putU32, putU64 } from '../base/bytes.ts';
import { KahunaError } from '../base/errors.ts';
import { writeLatin1 } from '../base/latin1.ts';
import { varintSize } from '../base/varint.ts';
import { ORDER_END } from './collections/element-table.ts';
import { fromStored, FIELD_TTL_BYTES, storedFieldExpiry } from './collections/field-ttl.ts';
import { COLLECTION_ID_BYTES, LargeCollection } from './collections/large.ts';
import { PackedCollection } from './collections/packed.ts';
import type { CollectionType } from './collections/types.ts';
import { Lock } from './lock.ts';
import { Sequence } from './sequence.ts';
import {
  ANSWERS_PER_PAGE,
  type Answer,
  AnswerPage,
  IDEMPOTENCY_ID_BYTES_MAX,
  IdempotencyWindow,
} from './idempotency.ts';
import {
  PAGE_BYTES,
  PagedString,
  STRING_INLINE_BYTES_MAX,
  ZERO_PAGE,
  asBuffer,
  latin1,
  pageCountOf,
  pageSizeOf,
} from './string.ts';
import { type Collection, VALUE_TYPES, type Value, type ValueType } from './value.ts';

const FLAG_EXPIRES = 1;
const FLAG_PAGED = 2;
const FLAG_ELEMENTS = 4;
const FLAG_FIELD_TTLS = 8;
const FLAG_ORDERED = 16;
const ALL_FLAGS = FLAG_EXPIRES | FLAG_PAGED | FLAG_ELEMENTS | FLAG_FIELD_TTLS | FLAG_ORDERED;
const FIELD_TTLS_BYTES = 16;
const HEADER_BYTES = 2;
const EXPIRY_BYTES = 8;
const NO_BYTES = new Uint8Array(0);

/** A decoded key record. `value` is undefined if pages have to be read first: then call `assembleValue`. */
export interface DecodedKey {
  readonly type: ValueType;
  /** 0 = never. */
  readonly expiresAtMs: number;
  readonly value: Value | undefined;
  /** Page records of the value: numbers from `firstPage` up to, not including, `firstPage + pageCount`. */
  readonly firstPage: number;
  readonly pageCount: number;
  readonly header: PagedHeader | undefined;
}

/** The part of a paged value that is stored in the key record. */
export type PagedHeader = { readonly byteLength: number; readonly id: string } | { readonly sequence: Sequence };

/** A page record to write, or to delete if the payload is null. */
export interface PageChange {
  readonly index: number;
  /** Belongs to the value; must not be changed. */
  readonly payload: Uint8Array | null;
}

export function typeOf(value: Value): ValueType {
  if (typeof value === 'string' || value instanceof PagedString) return 'string';
  if (value instanceof Lock) return 'lock';
  if (value instanceof Sequence) return 'sequence';
  if (isCollection(value)) return value.type;
  return unreachable(value);
}

export function isCollection(value: Value): value is Collection {
  return value instanceof PackedCollection || value instanceof LargeCollection;
}

/** Number of bytes that `encodeKeyRecordInto` will write. */
export function encodedSize(value: Value, expiresAtMs: number): number {
  return HEADER_BYTES + (expiresAtMs === 0 ? 0 : EXPIRY_BYTES) + bodySize(value);
}

/** Writes the key record at `offset`, where `encodedSize` bytes must be free; returns the offset after it. */
export function encodeKeyRecordInto(target: Uint8Array, offset: number, value: Value, expiresAtMs: number): number {
  target[offset] = VALUE_TYPES[typeOf(value)];
  target[offset + 1] =
    (expiresAtMs === 0 ? 0 : FLAG_EXPIRES) |
    (pageCount(value) === 0 ? 0 : FLAG_PAGED) |
    (value instanceof LargeCollection ? headFlags(value) : 0) |
    (value instanceof PagedString && value.id !== '' ? FLAG_ELEMENTS : 0);
  let at = offset + HEADER_BYTES;
  if (expiresAtMs !== 0) {
    const isTime = expiresAtMs > 0 && expiresAtMs <= Number.MAX_SAFE_INTEGER;
    if (!isTime) throw new AssertionFailure(`${expiresAtMs} is not a time of expiry`);
    putU64(target, at, expiresAtMs);
    at += EXPIRY_BYTES;
  }
  if (typeof value === 'string') return writeLatin1(target, at, value);
  if (value instanceof PagedString) {
    putU32(target, at, value.byteLength);
    putU32(target, at + 4, PAGE_BYTES);
    return writeLatin1(target, at + 8, value.id);
  }
  if (value instanceof PackedCollection) {
    at = writeLatin1(target, putVarint(target, at, value.state.length), value.state);
    return writeLatin1(target, putVarint(target, at, value.count), value.body);
  }
  if (value instanceof LargeCollection) return putHead(target, at, value);
  if (value instanceof Lock) return putLock(target, at, value);
  const body = encodeSequence(value);
  target.set(body, at);
  return at + body.length;
}

/** The key record in newly allocated memory. */
export function encodeKeyRecord(value: Value, expiresAtMs: number): Uint8Array {
  const bytes = new Uint8Array(encodedSize(value, expiresAtMs));
  const end = encodeKeyRecordInto(bytes, 0, value, expiresAtMs);
  assert(end === bytes.length, `a record of ${end} bytes was sized as ${bytes.length}`);
  return bytes;
}

/** Copies the data that it keeps, so `payload` may be reused. Throws KahunaError 'VALUE_MALFORMED'. */
export function decodeKeyRecord(payload: Uint8Array): DecodedKey {
  const type = payload[0];
  const flags = payload[1];
  if (flags === undefined) throw malformed('a key record is cut');
  if ((flags & ~ALL_FLAGS) !== 0) throw malformed(`unknown flags ${flags} in a key record`);
  let at = HEADER_BYTES;
  let expiresAtMs = 0;
  if ((flags & FLAG_EXPIRES) !== 0) {
    at += EXPIRY_BYTES;
    if (payload.length < at) throw malformed('a key record is cut');
    expiresAtMs = getU64(payload, HEADER_BYTES);
    if (expiresAtMs === 0 || expiresAtMs > Number.MAX_SAFE_INTEGER)
      throw malformed(`${expiresAtMs} is not a time of expiry`);
  }
  const hasFieldTtls = (flags & FLAG_FIELD_TTLS) !== 0;
  if (hasFieldTtls && (type !== VALUE_TYPES.hash || (flags & FLAG_ELEMENTS) === 0))
    throw malformed(`type ${String(type)} has no elements that end`);
  const isOrdered = (flags & FLAG_ORDERED) !== 0;
  if (isOrdered && (type !== VALUE_TYPES.zset || (flags & FLAG_ELEMENTS) === 0))
    throw malformed(`type ${String(type)} has no order`);
  if (type === VALUE_TYPES.string && (flags & (FLAG_PAGED | FLAG_ELEMENTS)) === 0) {
    if (payload.length - at > STRING_INLINE_BYTES_MAX)
      throw malformed(`${payload.length - at} bytes in an unpaged string`);
    return whole('string', expiresAtMs, asBuffer(payload).toString('latin1', at));
  }
  const reader = new ByteReader(payload, at);
  const collection = COLLECTIONS.find((name) => VALUE_TYPES[name] === type);
  if (collection !== undefined) {
    if ((flags & FLAG_PAGED) !== 0) throw malformed('a collection has no pages');
    const read = (rest: ByteReader): Collection =>
      (flags & FLAG_ELEMENTS) === 0
        ? readPacked(collection, rest)
        : readHead(collection, rest, { hasFieldTtls, isOrdered });
    return whole(collection, expiresAtMs, reading(reader, read));
  }
  const isPaged = (flags & FLAG_PAGED) !== 0;
  const hasId = (flags & FLAG_ELEMENTS) !== 0;
  if (hasId && (type !== VALUE_TYPES.string || !isPaged)) throw malformed(`type ${String(type)} has no elements`);
  return decodeRest({ type: type ?? 0, isPaged, hasId, expiresAtMs }, reader);
}

/** The value of a paged key, from its pages in order (one for each number given by `decoded`). Copies the pages. */
export function assembleValue(decoded: DecodedKey, pages: readonly Uint8Array[]): Value {
  const assembly = new ValueAssembly(decoded);
  for (const page of pages) assembly.add(page);
  return assembly.value();
}

/**
 * Puts the value of a paged key together, page by page, so that a long one can be read in steps. The pages of a string
 * are copied next to each other: a reply needs them contiguous, and would otherwise have to copy all of them at once
 * (PagedString.joined).
 */
export class ValueAssembly {
  readonly #decoded: DecodedKey;
  readonly #pages: Uint8Array[] = [];
  /**
   * Memory for all pages. Null if the first page contains only zeros: then others probably do too, and zero pages share
   * their memory.
   */
  #memory: Buffer | null = null;

  constructor(decoded: DecodedKey) {
    this.#decoded = decoded;
  }

  get pageCount(): number {
    return this.#pages.length;
  }

  /** Adds the next page. Throws KahunaError 'VALUE_MALFORMED' if it does not fit. */
  add(payload: Uint8Array): void {
    const { header, pageCount: count } = this.#decoded;
    const index = this.#pages.length;
    if (header === undefined || index === count) throw malformed(`page ${index} for a value of ${count}`);
    if ('sequence' in header) {
      this.#pages.push(payload);
      return;
    }
    const size = pageSizeOf(header.byteLength, index);
    if (payload.length === 0 && size === PAGE_BYTES) {
      this.#pages.push(ZERO_PAGE);
      return;
    }
    if (payload.length !== size) throw malformed(`a page of ${payload.length} bytes where ${size} belong`);
    if (index === 0) this.#memory = Buffer.allocUnsafeSlow(header.byteLength);
    const start = index * PAGE_BYTES;
    const page = this.#memory?.subarray(start, start + size) ?? Buffer.allocUnsafeSlow(size);
    page.set(payload);
    this.#pages.push(page);
  }

  value(): Value {
    const { header, pageCount: count } = this.#decoded;
    const pages = this.#pages;
    if (header === undefined || pages.length !== count)
      throw malformed(`${pages.length} pages for a value of ${count}`);
    if ('sequence' in header) return withClosedPages(header.sequence, pages);
    return new PagedString(pages, header.byteLength, header.id);
  }
}

/** Number of page records that the value has. */
export function pageCount(value: Value): number {
  if (typeof value === 'string') return 0;
  if (value instanceof PagedString) return value.pages.length;
  if (value instanceof Sequence) return value.window.closed.length;
  if (value instanceof Lock || isCollection(value)) return 0;
  return unreachable(value);
}

/**
 * Page records to write and delete when a key's value changes from `old` (undefined = absent) to `value` (undefined =
 * deleted). Unchanged pages are recognised by their reference, so each costs only a comparison.
 */
export function changedPages(old: Value | undefined, value: Value | undefined): PageChange[] {
  const oldRange = pageRange(old);
  const range = pageRange(value);
  const changes: PageChange[] = [];
  for (let index = oldRange.first; index < oldRange.end; index++) {
    if (index < range.first || index >= range.end) changes.push({ index, payload: null });
  }
  for (let index = range.first; index < range.end; index++) {
    const page = pageAt(value, index);
    if (page !== undefined && page !== pageAt(old, index)) changes.push({ index, payload: encodePage(page) });
  }
  return changes;
}

// ---------------------------------------------------------------------------------------------------------------
// Pages

type Page = Uint8Array | AnswerPage;

function pageRange(value: Value | undefined): { readonly first: number; readonly end: number } {
  if (value === undefined) return { first: 0, end: 0 };
  const first = value instanceof Sequence ? value.window.firstPage : 0;
  return { first, end: first + pageCount(value) };
}

function pageAt(value: Value | undefined, index: number): Page | undefined {
  if (value instanceof PagedString) return value.pages[index];
  if (value instanceof Sequence) return value.window.closed[index - value.window.firstPage];
  if (value === undefined || typeof value === 'string' || value instanceof Lock || isCollection(value))
    return undefined;
  return unreachable(value);
}

function encodePage(page: Page): Uint8Array {
  if (page === ZERO_PAGE) return NO_BYTES;
  if (!(page instanceof AnswerPage)) return page;
  const writer = new ByteWriter();
  for (const answer of page.answers) writeAnswer(writer, answer);
  return writer.finishCopy();
}

function withClosedPages(sequence: Sequence, pages: readonly Uint8Array[]): Sequence {
  const closed = pages.map((payload) =>
    reading(new ByteReader(payload), (reader) => new AnswerPage(readAnswers(reader, ANSWERS_PER_PAGE))),
  );
  const { start, increment, max, current, revision, createdAtMs, updatedAtMs } = sequence;
  const { firstPage, open } = sequence.window;
  const window = new IdempotencyWindow({ firstPage, closed, open });
  return new Sequence({ start, increment, max, current, revision, createdAtMs, updatedAtMs, window });
}

// ---------------------------------------------------------------------------------------------------------------
// Bodies

function bodySize(value: Value): number {
  if (typeof value === 'string') return value.length;
  if (value instanceof PagedString) return 8 + value.id.length;
  if (value instanceof Lock) return 25 + (lockState(value) === LOCK_STATES.passed ? 8 : 0) + (value.owner?.length ?? 0);
  if (value instanceof Sequence) return sequenceSize(value);
  if (value instanceof PackedCollection) {
    const { state, count, body } = value;
    return varintSize(state.length) + state.length + varintSize(count) + body.length;
  }
  if (value instanceof LargeCollection) {
    const { count, bytes, state, ending, storedOrder } = value;
    const size =
      COLLECTION_ID_BYTES + 4 + varintSize(count) + varintSize(bytes) + varintSize(state.length) + state.length;
    if (storedOrder?.isComplete === true) return size + COLLECTION_ID_BYTES;
    return ending === null ? size : size + varintSize(ending.count) + FIELD_TTLS_BYTES;
  }
  return unreachable(value);
}

function sequenceSize({ max, window }: Sequence): number {
  let size = 25 + (max === null ? 0 : 8) + 32 + varintSize(window.open.length);
  for (const answer of window.open) size += varintSize(answer.id.length) + answer.id.length + 24;
  return size;
}

function putVarint(target: Uint8Array, offset: number, value: number): number {
  let at = offset;
  let rest = value;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) target[at++] = (rest % 0x80) | 0x80;
  target[at] = rest;
  return at + 1;
}

function headFlags({ ending, storedOrder }: LargeCollection): number {
  return (
    FLAG_ELEMENTS | (ending === null ? 0 : FLAG_FIELD_TTLS) | (storedOrder?.isComplete === true ? FLAG_ORDERED : 0)
  );
}

function putHead(target: Uint8Array, offset: number, collection: LargeCollection): number {
  const { id, seed, count, bytes, state, ending, storedOrder } = collection;
  assert(id.length === COLLECTION_ID_BYTES, 'a collection is stored whose elements are not');
  let at = writeLatin1(target, offset, id);
  putU32(target, at, seed);
  at = putVarint(target, at + 4, count);
  at = putVarint(target, at, bytes);
  at = writeLatin1(target, putVarint(target, at, state.length), state);
  if (storedOrder?.isComplete === true) return writeLatin1(target, at, storedOrder.id);
  if (ending === null) return at;
  at = putVarint(target, at, ending.count);
  putU64(target, at, ending.nextMs);
  putU64(target, at + 8, ending.lastMs);
  return at + FIELD_TTLS_BYTES;
}

function putLock(target: Uint8Array, offset: number, lock: Lock): number {
  assert(Number.isSafeInteger(lock.highestToken), 'a fencing token is exact');
  const state = lockState(lock);
  putU64(target, offset, lock.token);
  putU64(target, offset + 8, lock.expiresAtMs);
  putU64(target, offset + 16, lock.acquiredAt);
  target[offset + 24] = state;
  let at = offset + 25;
  if (state === LOCK_STATES.passed) {
    putU64(target, at, lock.highestToken);
    at += 8;
  }
  return writeLatin1(target, at, lock.owner ?? '');
}

function encodeSequence(value: Sequence): Uint8Array {
  const writer = new ByteWriter();
  writeInt64(writer, value.start);
  writeInt64(writer, value.increment);
  writeInt64(writer, value.current);
  writer.u8(value.max === null ? 0 : 1);
  if (value.max !== null) writeInt64(writer, value.max);
  writer.u64(value.revision);
  writer.u64(value.createdAtMs);
  writer.u64(value.updatedAtMs);
  writer.u32(value.window.firstPage);
  writer.u32(value.window.closed.length);
  writer.varint(value.window.open.length);
  for (const answer of value.window.open) writeAnswer(writer, answer);
  return writer.finish();
}

function decodeRest(
  head: { readonly type: number; readonly isPaged: boolean; readonly hasId: boolean; readonly expiresAtMs: number },
  reader: ByteReader,
): DecodedKey {
  const { expiresAtMs } = head;
  switch (head.type) {
    case VALUE_TYPES.string: {
      const header = reading(reader, (rest) => ({
        byteLength: readPagedLength(rest),
        id: head.hasId ? latin1(rest.bytes(COLLECTION_ID_BYTES)) : '',
      }));
      const count = pageCountOf(header.byteLength);
      return { type: 'string', expiresAtMs, value: undefined, firstPage: 0, pageCount: count, header };
    }
    case VALUE_TYPES.lock:
      if (head.isPaged) throw malformed('a lock has no pages');
      return whole('lock', expiresAtMs, reading(reader, readLock));
    case VALUE_TYPES.sequence: {
      const { sequence, closedCount } = reading(reader, readSequence);
      if (head.isPaged !== closedCount > 0) throw malformed('a sequence contradicts its flags');
      if (closedCount === 0) return whole('sequence', expiresAtMs, sequence);
      const { firstPage } = sequence.window;
      return {
        type: 'sequence',
        expiresAtMs,
        value: undefined,
        firstPage,
        pageCount: closedCount,
        header: { sequence },
      };
    }
    default:
      throw malformed(`unknown type ${head.type} in a key record`);
  }
}

function whole(type: ValueType, expiresAtMs: number, value: Value): DecodedKey {
  return { type, expiresAtMs, value, firstPage: 0, pageCount: 0, header: undefined };
}

const COLLECTIONS: readonly CollectionType[] = ['list', 'set', 'zset', 'hash', 'stream'];

function readPacked(type: CollectionType, reader: ByteReader): PackedCollection {
  const state = reader.latin1();
  const count = readCount(reader);
  const body = reader.rest();
  const elements = new ByteReader(body);
  let nextFieldExpiryMs = 0;
  for (let left = count; left > 0; left--) {
    const header = elements.varint();
    elements.skip(Math.floor(header / 2));
    if (header % 2 === 0) {
      elements.skip(elements.varint());
      continue;
    }
    if (type !== 'hash') throw malformed(`an element of a ${type} ends`);
    const fieldExpiresAtMs = readEnd(elements.lengthPrefixed());
    nextFieldExpiryMs = nextFieldExpiryMs === 0 ? fieldExpiresAtMs : Math.min(nextFieldExpiryMs, fieldExpiresAtMs);
  }
  elements.expectEnd();
  return new PackedCollection(type, { state, count, body: latin1(body), nextFieldExpiryMs });
}

/** The time at the beginning of a stored payload that has one. */
function readEnd(payload: Uint8Array): number {
  const fieldExpiresAtMs =
    payload.length < FIELD_TTL_BYTES ? 0 : storedFieldExpiry(latin1(payload.subarray(0, FIELD_TTL_BYTES)));
  if (fieldExpiresAtMs === 0 || fieldExpiresAtMs > Number.MAX_SAFE_INTEGER)
    throw malformed('an element ends at no time');
  return fieldExpiresAtMs;
}

/** The payload of an element that has a record of its own; `hasFieldTtl`: the record says so. */
export function readPayload(stored: Uint8Array, hasFieldTtl: boolean): string {
  if (hasFieldTtl) readEnd(stored);
  return hasFieldTtl ? fromStored(latin1(stored)) : latin1(stored);
}

function readHead(
  type: CollectionType,
  reader: ByteReader,
  { hasFieldTtls, isOrdered }: { readonly hasFieldTtls: boolean; readonly isOrdered: boolean },
): LargeCollection {
  const id = latin1(reader.bytes(COLLECTION_ID_BYTES));
  const seed = reader.u32();
  const count = readCount(reader);
  const bytes = reader.varint();
  const state = reader.latin1();
  if (isOrdered) {
    const storedOrder = { id: latin1(reader.bytes(COLLECTION_ID_BYTES)), reached: ORDER_END, isComplete: true };
    return new LargeCollection(type, { id, seed, count, bytes, state, storedOrder });
  }
  if (!hasFieldTtls) return new LargeCollection(type, { id, seed, count, bytes, state });
  const ending = { count: reader.varint(), nextMs: reader.u64(), lastMs: reader.u64() };
  if (ending.count === 0 || ending.count > count || ending.nextMs === 0 || ending.nextMs > ending.lastMs)
    throw malformed('the elements that end contradict themselves');
  return new LargeCollection(type, { id, seed, count, bytes, state, ending });
}

function readCount(reader: ByteReader): number {
  const count = reader.varint();
  if (count === 0) throw malformed('a collection is empty');
  return count;
}

function readPagedLength(reader: ByteReader): number {
  const byteLength = reader.u32();
  const pageBytes = reader.u32();
  if (byteLength <= STRING_INLINE_BYTES_MAX || pageBytes !== PAGE_BYTES) {
    throw malformed(`a paged string of ${byteLength} bytes in pages of ${pageBytes}`);
  }
  return byteLength;
}

/** Lock states as stored. */
const LOCK_STATES = { free: 0, held: 1, passed: 2 } as const;

function lockState(lock: Lock): number {
  assert(lock.owner !== null || lock.highestToken === lock.token, 'a free lock has one token');
  if (lock.owner === null) return LOCK_STATES.free;
  return lock.highestToken === lock.token ? LOCK_STATES.held : LOCK_STATES.passed;
}

function readLock(reader: ByteReader): Lock {
  const token = reader.u64();
  const expiresAtMs = reader.u64();
  const acquiredAt = reader.u64();
  const state = reader.u8();
  if (state > LOCK_STATES.passed) throw malformed(`a lock in state ${state}`);
  const highestToken = state === LOCK_STATES.passed ? reader.u64() : token;
  const isHeld = state !== LOCK_STATES.free;
  const owner = isHeld ? latin1(reader.rest()) : null;
  if (token === 0) throw malformed('a lock without a token');
  if (state === LOCK_STATES.passed && highestToken <= token) throw malformed('a lock of a token that was not passed');
  if ((expiresAtMs === 0) === isHeld || (acquiredAt === 0) === isHeld) throw malformed('a lock contradicts itself');
  return new Lock({ token, highestToken, owner, expiresAtMs, acquiredAt });
}

function readSequence(reader: ByteReader): { readonly sequence: Sequence; readonly closedCount: number } {
  const start = readInt64(reader);
  const increment = readInt64(reader);
  const current = readInt64(reader);
  const max = readBoolean(reader) ? readInt64(reader) : null;
  const revision = reader.u64();
  const createdAtMs = reader.u64();
  const updatedAtMs = reader.u64();
  const firstPage = reader.u32();
  const closedCount = reader.u32();
  const openCount = reader.varint();
  if (increment === 0n) throw malformed('a sequence with increment 0');
  if (openCount >= ANSWERS_PER_PAGE) throw malformed(`${openCount} open answers`);
  const open = readAnswers(reader, openCount);
  const window = new IdempotencyWindow({ firstPage, closed: [], open });
  const fields = { start, increment, max, current, revision, createdAtMs, updatedAtMs, window };
  return { sequence: new Sequence(fields), closedCount };
}

function writeAnswer(writer: ByteWriter, answer: Answer): void {
  writer.lengthPrefixed(Buffer.from(answer.id, 'latin1'));
  writeInt64(writer, answer.count ?? 0n);
  writeInt64(writer, answer.last);
  writer.u64(answer.atMs);
}

function readAnswers(reader: ByteReader, count: number): Answer[] {
  const answers: Answer[] = [];
  for (let i = 0; i < count; i++) {
    const id = latin1(reader.lengthPrefixed());
    if (id.length === 0 || id.length > IDEMPOTENCY_ID_BYTES_MAX) throw malformed(`an id of ${id.length} bytes`);
    const stored = readInt64(reader);
    if (stored < 0n) throw malformed(`an answer for ${stored} values`);
    answers.push({ id, count: stored === 0n ? null : stored, last: readInt64(reader), atMs: reader.u64() });
  }
  return answers;
}

function writeInt64(writer: ByteWriter, value: bigint): void {
  const bits = BigInt.asUintN(64, value);
  writer.u32(Number(bits & 0xffff_ffffn));
  writer.u32(Number(bits >> 32n));
}

function readInt64(reader: ByteReader): bigint {
  const low = BigInt(reader.u32());
  return BigInt.asIntN(64, (BigInt(reader.u32()) << 32n) | low);
}

function readBoolean(reader: ByteReader): boolean {
  const byte = reader.u8();
  if (byte > 1) throw malformed(`${byte} is not a boolean`);
  return byte === 1;
}

/** Reads to the end; turns errors of the reader into 'VALUE_MALFORMED'. */
function reading<T>(reader: ByteReader, read: (reader: ByteReader) => T): T {
  try {
    const result = read(reader);
    reader.expectEnd();
    return result;
  } catch (error) {
    if (error instanceof KahunaError && error.code === 'BYTES_MALFORMED') throw malformed(error.message, error);
    throw error;
  }
}

function malformed(what: string, cause?: unknown): KahunaError<'VALUE_MALFORMED'> {
  return new KahunaError('VALUE_MALFORMED', what, cause);
}
