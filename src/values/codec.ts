/**
 * The stored form of keys: one key record, and additional page records for long values. A hot path for short strings
 * and locks: computing the size and encoding allocate nothing (benchmark: SET in compat/bench).
 *
 * Key record (integers little-endian; u64 at most 2^53 - 1; i64 two's complement; varint as in base/varint.ts):
 *
 *   0  u8   the number of the type
 *   1  u8   flags: 1 = the key expires, 2 = it has pages, and the RECORD_FLAGS of descriptor.ts;
 *           for a string or a small hash, 64 = it has the lock hint (lock-marks.ts); 32 = it states tokens
 *   2  u64  time of expiry in ms, at least 1                        (only with flag 1)
 *      u16  bytes of the tokens, then each: u64 token | u16 length | owner   (only with flag 32; cluster version 6)
 *   …  the body, which the type's descriptor writes, to the end of the record
 *
 * A record has exactly one encoding. Decoding checks every bound, and throws KahunaError 'VALUE_MALFORMED' for bytes
 * that the encoder cannot have written. The storage has checked the checksums before, so this error means a bug or a
 * newer format.
 */
import { AssertionFailure, assert } from '../base/assert.ts';
import { ByteReader, getU64, putU16, putU64 } from '../base/bytes.ts';
import { latin1Of, writeLatin1 } from '../base/latin1.ts';
import { earlierOf } from './collections/field-ttl.ts';
import { LargeCollection } from './collections/large.ts';
import { PackedCollection } from './collections/packed.ts';
import { firstFieldExpiryIn } from './collections/stored-field-ttls.ts';
import { COLLECTIONS } from './collections/types.ts';
import { type Assembly, malformed, type PagedHeader, type Paging, readAll, RECORD_FLAGS } from './descriptor.ts';
import { type KeyToken, type LockMark, type MarkedKey, markOf, NO_MARK } from './lock-marks.ts';
import { asBuffer, STRING_INLINE_BYTES_MAX } from './string.ts';
import { stringDescriptor } from './string-descriptor.ts';
import { type Collection, descriptorByNumber, descriptorOf, type Value, type ValueType } from './value.ts';

export { readPayload } from './collections/descriptor.ts';

const FLAG_EXPIRES = 1;
const FLAG_PAGED = 2;
const FLAG_TOKENS = 32;
const FLAG_LOCK_HINT = 64;
const HEADER_BYTES = 2;
const EXPIRY_BYTES = 8;
const LENGTH_BYTES = 2;
const TOKEN_BYTES = 8;
const STRING_NUMBER = stringDescriptor.number;

/** A decoded key record. `value` is undefined if pages have to be read first: then call `assembleValue`. */
export interface DecodedKey {
  readonly type: ValueType;
  /** 0 = never. */
  readonly expiresAtMs: number;
  readonly lockMark: LockMark;
  readonly value: Value | undefined;
  /** Page records of the value: numbers from `firstPage` up to, not including, `firstPage + pageCount`. */
  readonly firstPage: number;
  readonly pageCount: number;
  readonly header: PagedHeader<Value> | undefined;
}

/** A page record to write, or to delete if the payload is null. */
export interface PageChange {
  readonly index: number;
  /** Belongs to the value; must not be changed. */
  readonly payload: Uint8Array | null;
}

export function typeOf(value: Value): ValueType {
  return typeof value === 'string' ? 'string' : value.type;
}

export function isCollection(value: Value): value is Collection {
  return value instanceof PackedCollection || value instanceof LargeCollection;
}

/** True if the value has records of pages. */
export function hasPages(value: Value | undefined): boolean {
  return typeof value === 'object' && (descriptorOf(value).paging?.pages(value).length ?? 0) > 0;
}

/** Number of bytes that `encodeKeyRecordInto` will write. */
export function encodedSize(value: Value, expiresAtMs: number, { tokens } = NO_MARK): number {
  const bodySize = typeof value === 'string' ? value.length : descriptorOf(value).size(value);
  return HEADER_BYTES + (expiresAtMs === 0 ? 0 : EXPIRY_BYTES) + (tokens === null ? 0 : tokensSize(tokens)) + bodySize;
}

/** Writes the key record at `offset`, where `encodedSize` bytes must be free; returns the offset after it. */
export function encodeKeyRecordInto(
  target: Uint8Array,
  offset: number,
  { value, expiresAtMs, lockMark = NO_MARK }: MarkedKey,
): number {
  let flags = lockMark.hasHint ? FLAG_LOCK_HINT : 0;
  let at = offset + HEADER_BYTES;
  if (expiresAtMs !== 0) {
    const isTime = expiresAtMs > 0 && expiresAtMs <= Number.MAX_SAFE_INTEGER;
    if (!isTime) throw new AssertionFailure(`${expiresAtMs} is not a time of expiry`);
    flags |= FLAG_EXPIRES;
    putU64(target, at, expiresAtMs);
    at += EXPIRY_BYTES;
  }
  if (lockMark.tokens !== null) {
    flags |= FLAG_TOKENS;
    at = writeTokens(target, at, lockMark.tokens);
  }
  if (typeof value === 'string') {
    target[offset] = STRING_NUMBER;
    target[offset + 1] = flags;
    return writeLatin1(target, at, value);
  }
  const descriptor = descriptorOf(value);
  if ((descriptor.paging?.pages(value).length ?? 0) > 0) flags |= FLAG_PAGED;
  target[offset] = descriptor.number;
  flags |= descriptor.flags?.(value) ?? 0;
  assert(
    !lockMark.hasHint || mayHaveLockHint(descriptor.number, flags),
    'only a string or a small hash has the lock hint',
  );
  target[offset + 1] = flags;
  return descriptor.write(target, at, value);
}

function tokensSize(tokens: readonly KeyToken[]): number {
  return tokens.reduce((bytes, { owner }) => bytes + TOKEN_BYTES + LENGTH_BYTES + owner.length, LENGTH_BYTES);
}

function writeTokens(target: Uint8Array, offset: number, tokens: readonly KeyToken[]): number {
  let at = offset + LENGTH_BYTES;
  for (const { token, owner } of tokens) {
    putU64(target, at, token);
    putU16(target, at + TOKEN_BYTES, owner.length);
    at = writeLatin1(target, at + TOKEN_BYTES + LENGTH_BYTES, owner);
  }
  putU16(target, offset, at - offset - LENGTH_BYTES);
  return at;
}

/** The offset after the tokens that begin at `offset`. */
function afterTokens(bytes: Uint8Array, offset: number): number {
  return offset + LENGTH_BYTES + (bytes[offset] ?? 0) + 256 * (bytes[offset + 1] ?? 0);
}

function readTokens(payload: Uint8Array, offset: number): readonly KeyToken[] {
  const end = afterTokens(payload, offset);
  if (end > payload.length) throw malformed('a key record is cut');
  return readAll(new ByteReader(payload.subarray(offset + LENGTH_BYTES, end)), (reader) => {
    const tokens: KeyToken[] = [];
    while (reader.remaining > 0) tokens.push({ token: reader.u64(), owner: latin1Of(reader.bytes(reader.u16())) });
    return tokens;
  });
}

function mayHaveLockHint(number: number | undefined, flags: number): boolean {
  return number === STRING_NUMBER || (number === COLLECTIONS.hash.number && (flags & RECORD_FLAGS.subrecords) === 0);
}

/** True if the ids in a key record name the slot of their records. Decodes nothing else. */
export function hasIdSlots(payload: Uint8Array): boolean {
  return ((payload[1] ?? 0) & RECORD_FLAGS.idSlots) !== 0;
}

/** Copies the data that it keeps, so `payload` may be reused. Throws KahunaError 'VALUE_MALFORMED'. */
export function decodeKeyRecord(payload: Uint8Array): DecodedKey {
  const number = payload[0];
  const allFlags = payload[1];
  if (number === undefined || allFlags === undefined) throw malformed('a key record is cut');
  const hasHint = (allFlags & FLAG_LOCK_HINT) !== 0 && mayHaveLockHint(number, allFlags);
  const flags = allFlags & ~(hasHint ? FLAG_LOCK_HINT | FLAG_TOKENS : FLAG_TOKENS);
  let at = HEADER_BYTES;
  let expiresAtMs = 0;
  if ((flags & FLAG_EXPIRES) !== 0) {
    at += EXPIRY_BYTES;
    if (payload.length < at) throw malformed('a key record is cut');
    expiresAtMs = getU64(payload, HEADER_BYTES);
    if (expiresAtMs === 0 || expiresAtMs > Number.MAX_SAFE_INTEGER)
      throw malformed(`${expiresAtMs} is not a time of expiry`);
  }
  let lockMark = markOf(hasHint, null);
  if ((allFlags & FLAG_TOKENS) !== 0) {
    lockMark = { hasHint, tokens: readTokens(payload, at) };
    at = afterTokens(payload, at);
  }
  if (number === STRING_NUMBER && (flags & ~FLAG_EXPIRES) === 0 && payload.length - at <= STRING_INLINE_BYTES_MAX)
    return unpaged('string', expiresAtMs, asBuffer(payload).toString('latin1', at), lockMark);

  const descriptor = descriptorByNumber(number);
  if (descriptor === undefined) throw malformed(`unknown type ${number} in a key record`);
  const { name: type, paging } = descriptor;
  const typeFlags = flags & ~(FLAG_EXPIRES | FLAG_PAGED);
  if ((typeFlags & ~descriptor.allowedFlags) !== 0)
    throw malformed(`unknown flags ${flags} in the record of a ${type}`);
  const reader = new ByteReader(payload, at);
  if ((flags & FLAG_PAGED) === 0) {
    const value = readAll(reader, () => descriptor.read(reader, typeFlags));
    return unpaged(type, expiresAtMs, value, lockMark);
  }
  if (paging === undefined) throw malformed(`a ${type} has no pages`);
  const header = readAll(reader, () => paging.readHeader(reader, typeFlags));
  const { firstPage, pageCount } = header;
  return { type, expiresAtMs, lockMark, value: undefined, firstPage, pageCount, header };
}

/**
 * When the key whose record begins at `offset` expires, or the first field that the record holds; 0 = never. It
 * allocates nothing, and returns some number for any bytes.
 */
export function firstExpiryIn(bytes: Uint8Array, offset: number): number {
  const flags = bytes[offset + 1] ?? 0;
  const expires = (flags & FLAG_EXPIRES) !== 0 && bytes.length >= offset + HEADER_BYTES + EXPIRY_BYTES;
  const expiresAtMs = expires ? getU64(bytes, offset + HEADER_BYTES) : 0;
  if (bytes[offset] !== COLLECTIONS.hash.number || (flags & ~(FLAG_EXPIRES | FLAG_LOCK_HINT | FLAG_TOKENS)) !== 0)
    return expiresAtMs;
  const at = offset + HEADER_BYTES + (expires ? EXPIRY_BYTES : 0);
  return earlierOf(expiresAtMs, firstFieldExpiryIn(bytes, (flags & FLAG_TOKENS) === 0 ? at : afterTokens(bytes, at)));
}

function unpaged(type: ValueType, expiresAtMs: number, value: Value, lockMark: LockMark): DecodedKey {
  return { type, expiresAtMs, lockMark, value, firstPage: 0, pageCount: 0, header: undefined };
}

/** The value of a paged key, from its pages in order (one for each number given by `decoded`). Copies the pages. */
export function assembleValue(decoded: DecodedKey, pages: readonly Uint8Array[]): Value {
  const assembly = new ValueAssembly(decoded);
  for (const page of pages) assembly.add(page);
  return assembly.value();
}

/** Puts the value of a paged key together, page by page, so that a long one can be read in steps. */
export class ValueAssembly {
  /** The pages that were added. */
  pageCount = 0;
  readonly #wantedCount: number;
  readonly #assembly: Assembly<Value>;

  constructor({ type, header }: DecodedKey) {
    if (header === undefined) throw malformed(`pages for a ${type} that has none`);
    this.#wantedCount = header.pageCount;
    this.#assembly = header.assemble();
  }

  /** Adds the next page. Throws KahunaError 'VALUE_MALFORMED' if it does not fit. */
  add(payload: Uint8Array): void {
    if (this.pageCount === this.#wantedCount) throw malformed(`too many pages for a value of ${this.#wantedCount}`);
    this.#assembly.add(payload);
    this.pageCount++;
  }

  value(): Value {
    if (this.pageCount < this.#wantedCount)
      throw malformed(`${this.pageCount} pages for a value of ${this.#wantedCount}`);
    return this.#assembly.value();
  }
}

/**
 * Page records to write and delete when a key's value changes from `old` (undefined = absent) to `value` (undefined =
 * deleted). Unchanged pages are recognised by their reference, so each costs only a comparison.
 */
export function changedPages(old: Value | undefined, value: Value | undefined): PageChange[] {
  const before = pagesOf(old);
  const { first, pages, paging } = pagesOf(value);
  const changes: PageChange[] = [];
  for (let index = before.first; index < before.first + before.pages.length; index++) {
    if (index < first || index >= first + pages.length) changes.push({ index, payload: null });
  }
  if (paging === undefined) return changes;
  for (const [offset, page] of pages.entries()) {
    const index = first + offset;
    if (page !== before.pages[index - before.first]) changes.push({ index, payload: paging.encodePage(page) });
  }
  return changes;
}

interface Pages {
  readonly first: number;
  readonly pages: readonly object[];
  readonly paging: Pick<Paging<Value, object>, 'encodePage'> | undefined;
}

const NO_PAGES: Pages = { first: 0, pages: [], paging: undefined };

function pagesOf(value: Value | undefined): Pages {
  if (typeof value !== 'object') return NO_PAGES;
  const { paging } = descriptorOf(value);
  return paging === undefined ? NO_PAGES : { first: paging.firstPage(value), pages: paging.pages(value), paging };
}
