/**
 * Strings in memory. A hot path of every SET and GET (benchmark: SET/GET in compat/bench).
 *
 * A short string (at most STRING_INLINE_BYTES_MAX bytes) is a JavaScript string with one character per byte. V8 stores
 * it with one byte per character, it can be used as a reply without conversion, and comparing two takes one call. A
 * longer one is a `PagedString`: immutable pages of PAGE_BYTES bytes, the last one shorter. Changing some bytes copies
 * only the affected pages and the list of pages. So a change of a long string costs one page, and comparing references
 * shows which pages must be written. A leader may hold only some pages of a stored string in memory, and reads the
 * others when a command needs them (partition/evaluate/stored/stored-pages.ts).
 *
 * Invariants: a value is a `PagedString` if and only if it is longer than STRING_INLINE_BYTES_MAX; every page but the
 * last has PAGE_BYTES bytes; a page in a value never changes. Pages of zeros may share one object.
 */
import { assert } from '../base/assert.ts';
import { latin1Of } from '../base/latin1.ts';

export const STRING_INLINE_BYTES_MAX = 16_384;
/**
 * Part of the stored format: a page record has this many bytes. Equal to the inline limit, so a single page is never
 * paged.
 */
export const PAGE_BYTES = 16_384;

/** Arrays of this length and more may be shared instead of copied. */
const SHARED_BYTES_MIN = 64 * 1024;

export type StringValue = string | PagedString;

/** Stands for a page that is only in the store. */
const MISSING_PAGE: Uint8Array = new Uint8Array(0);

/** From `start` up to, not including, `end`. It may reach beyond the end of a string. */
export interface ByteRange {
  readonly start: number;
  readonly end: number;
}

export const ALL_BYTES: ByteRange = { start: 0, end: Number.POSITIVE_INFINITY };

export class PagedString {
  /**
   * The pages with placeholders for the missing ones. A missing page has not changed since it was stored, so a change
   * is still found by comparing references.
   */
  heldPages: readonly Uint8Array[];
  missingCount: number;
  readonly byteLength: number;
  /**
   * The id under which its key stores the pages; '' if they are stored under the key itself. The partition sets it; it
   * means nothing for the value of another key.
   */
  readonly id: string;

  /** Takes ownership of `pages`, which must match `byteLength` according to the invariants above. */
  constructor(pages: readonly Uint8Array[], byteLength: number, id = '', missingCount = 0) {
    assert(byteLength > STRING_INLINE_BYTES_MAX, `${byteLength} bytes are not enough for a paged string`);
    assert(pages.length === pageCountOf(byteLength), `${pages.length} pages do not hold ${byteLength} bytes`);
    this.heldPages = pages;
    this.missingCount = missingCount;
    this.byteLength = byteLength;
    this.id = id;
  }

  /** A stored string of which no page is in memory. */
  static unread(byteLength: number, id: string): PagedString {
    const count = pageCountOf(byteLength);
    return new PagedString(new Array<Uint8Array>(count).fill(MISSING_PAGE), byteLength, id, count);
  }

  /** Requires that no page is missing. */
  get pages(): readonly Uint8Array[] {
    assert(this.missingCount === 0, 'pages are missing');
    return this.heldPages;
  }

  /** The numbers of the first missing pages in a range. */
  missingIn({ start, end }: ByteRange, countMax: number): readonly number[] {
    const missing: number[] = [];
    const last = start >= Math.min(end, this.byteLength) ? 0 : pageCountOf(Math.min(end, this.byteLength));
    for (let index = Math.floor(start / PAGE_BYTES); index < last && missing.length < countMax; index++)
      if (this.heldPages[index] === MISSING_PAGE) missing.push(index);
    return missing;
  }

  /** Takes missing pages from the store into memory, by their numbers. */
  admit(pages: ReadonlyMap<number, Uint8Array>): void {
    const held = this.heldPages.slice();
    for (const [index, page] of pages) held[index] = page;
    this.heldPages = held;
    this.missingCount -= pages.size;
  }

  get type(): 'string' {
    return 'string';
  }

  /** The same value with its pages stored under `id`. */
  under(id: string): PagedString {
    return id === this.id ? this : new PagedString(this.heldPages, this.byteLength, id, this.missingCount);
  }

  /**
   * All bytes in one array, which must not be changed. The pages become views into it, so only the first reader of a
   * value pays for the copy.
   */
  joined(): Uint8Array {
    const present = neighbours(this);
    if (present !== undefined) return present;
    const run = joinPages(this, 0, this.byteLength);
    this.heldPages = pagesIn(run);
    return run;
  }
}

/** True for a string of which some pages are not in memory. */
export function isPartialString(value: unknown): value is PagedString {
  return value instanceof PagedString && value.missingCount > 0;
}

/** The id under which the pages of a value are stored; '' if it has none, or they are under its key. */
export function pagesIdOf(value: unknown): string {
  return value instanceof PagedString ? value.id : '';
}

/** Shared by all values with whole pages of zeros. Never written to. */
export const ZERO_PAGE: Uint8Array = Buffer.alloc(PAGE_BYTES);

/** Number of pages of a paged string with this many bytes. */
export function pageCountOf(byteLength: number): number {
  return Math.ceil(byteLength / PAGE_BYTES);
}

/** Size of page `index` in a string of `byteLength` bytes. */
export function pageSizeOf(byteLength: number, index: number): number {
  return Math.min(PAGE_BYTES, byteLength - index * PAGE_BYTES);
}

export function isStringValue(value: unknown): value is StringValue {
  return typeof value === 'string' || value instanceof PagedString;
}

export function byteLength(value: StringValue): number {
  return typeof value === 'string' ? value.length : value.byteLength;
}

/**
 * The bytes as a value. Copies them unless they are long and fill nearly all of their memory. Such memory was allocated
 * for them alone, and the caller must not change it afterwards.
 */
export function stringFromBytes(bytes: Uint8Array): StringValue {
  if (bytes.length <= STRING_INLINE_BYTES_MAX) return latin1Of(bytes);
  const isShared = mayShare(bytes);
  const pages: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += PAGE_BYTES) {
    const end = Math.min(at + PAGE_BYTES, bytes.length);
    pages.push(isShared ? bytes.subarray(at, end) : copyOf(bytes, at, end));
  }
  return new PagedString(pages, bytes.length);
}

/** True if the value of these bytes refers to them. */
export function mayShare({ length, buffer }: Uint8Array): boolean {
  return length >= SHARED_BYTES_MIN && buffer.byteLength - length <= length >>> 4;
}

/**
 * A value from pages that contain `length` bytes together; a short string if that is possible. Takes ownership of the
 * pages.
 */
export function stringFromPages(pages: readonly Uint8Array[], length: number): StringValue {
  if (length > STRING_INLINE_BYTES_MAX) return new PagedString(pages, length);
  const first = pages[0];
  return first === undefined ? '' : latin1Of(first);
}

/**
 * The value as pages, for algorithms that treat both forms alike. A short string gives one new page (none if it is
 * empty); do not change the pages of a paged string.
 */
export function pagesOf(value: StringValue): readonly Uint8Array[] {
  if (typeof value !== 'string') return value.pages;
  return value.length === 0 ? [] : [Buffer.from(value, 'latin1')];
}

/** The value as a bulk string reply; immutable, like all replies. */
export function toReply(value: StringValue): string | Uint8Array {
  return typeof value === 'string' ? value : value.joined();
}

/** The bytes, in new memory that the caller owns. */
export function toBytes(value: StringValue): Buffer {
  return typeof value === 'string' ? Buffer.from(value, 'latin1') : joinPages(value, 0, value.byteLength);
}

/** The bytes from `start` up to, not including, `end` (0 ≤ start ≤ end ≤ length), as a bulk string reply. */
export function sliceString(value: StringValue, start: number, end: number): string | Uint8Array {
  assert(start >= 0 && start <= end && end <= byteLength(value), `slice ${start}…${end} lies outside the string`);
  if (typeof value !== 'string') return joinPages(value, start, end);
  const slice = value.slice(start, end);
  // A V8 slice keeps the whole string alive, but a reply that is kept is counted by its own length.
  return 2 * slice.length < value.length ? Buffer.from(slice, 'latin1').toString('latin1') : slice;
}

/** True if the value is exactly `bytes`. Copies neither. */
export function equalsBytes(value: StringValue, bytes: Uint8Array): boolean {
  if (byteLength(value) !== bytes.length) return false;
  if (typeof value === 'string') return value === latin1Of(bytes);
  return value.pages.every((page, index) =>
    asBuffer(page).equals(bytes.subarray(index * PAGE_BYTES, index * PAGE_BYTES + page.length)),
  );
}

/** The value followed by `bytes` (copied). Copies only the last page and the added bytes. */
export function append(value: StringValue, bytes: Uint8Array): StringValue {
  const length = byteLength(value) + bytes.length;
  if (bytes.length === 0) return value;
  if (typeof value === 'string' && length <= STRING_INLINE_BYTES_MAX) return value + latin1Of(bytes);
  return patch(value, byteLength(value), bytes);
}

/**
 * The value with `bytes` (copied) at `offset`; a gap before it is filled with zeros. Copies only the affected pages.
 */
export function setRange(value: StringValue, offset: number, bytes: Uint8Array): StringValue {
  assert(offset >= 0 && Number.isSafeInteger(offset), `offset ${offset} is not a position`);
  if (bytes.length === 0) return value;
  const length = Math.max(byteLength(value), offset + bytes.length);
  if (typeof value !== 'string' || length > STRING_INLINE_BYTES_MAX) return patch(value, offset, bytes);
  const flat = Buffer.allocUnsafe(length);
  flat.write(value, 'latin1');
  if (offset > value.length) flat.fill(0, value.length, offset);
  flat.set(bytes, offset);
  return flat.toString('latin1');
}

/** The byte at `index`; 0 past the end, as bit commands need it. */
export function byteAt(value: StringValue, index: number): number {
  if (typeof value === 'string') return index < value.length ? value.charCodeAt(index) : 0;
  if (index >= value.byteLength) return 0;
  return heldPage(value.heldPages, Math.floor(index / PAGE_BYTES))[index % PAGE_BYTES] ?? 0;
}

/** A view of the same memory with Buffer's methods. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** For results that are longer than the inline limit, and for values that are paged already. */
function patch(value: StringValue, offset: number, bytes: Uint8Array): PagedString {
  const oldLength = byteLength(value);
  const length = Math.max(oldLength, offset + bytes.length);
  const pages = heldPagesOf(value).slice();
  const grownFrom = length === oldLength ? pages.length : Math.floor(oldLength / PAGE_BYTES);
  for (let index = grownFrom; index < pageCountOf(length); index++) growPage(pages, index, pageSizeOf(length, index));

  let taken = 0;
  while (taken < bytes.length) {
    const index = Math.floor((offset + taken) / PAGE_BYTES);
    const within = (offset + taken) % PAGE_BYTES;
    const old = heldPage(pages, index);
    const count = Math.min(bytes.length - taken, old.length - within);
    const page = Buffer.allocUnsafeSlow(old.length);
    page.set(old);
    page.set(bytes.subarray(taken, taken + count), within);
    pages[index] = page;
    taken += count;
  }
  if (typeof value === 'string') return new PagedString(pages, length);
  return new PagedString(pages, length, value.id, value.missingCount);
}

/** As `pagesOf`, for a string whose pages need not all be in memory. */
export function heldPagesOf(value: StringValue): readonly Uint8Array[] {
  return typeof value === 'string' ? pagesOf(value) : value.heldPages;
}

export function heldPage(pages: readonly Uint8Array[], index: number): Uint8Array {
  const page = pages[index];
  assert(page !== undefined && page !== MISSING_PAGE, 'a page that is used is in memory');
  return page;
}

function growPage(pages: Uint8Array[], index: number, size: number): void {
  const old = pages[index];
  if (old?.length === size) return;
  if (old === undefined) {
    pages[index] = size === PAGE_BYTES ? ZERO_PAGE : Buffer.alloc(size);
    return;
  }
  const page = Buffer.alloc(size);
  page.set(heldPage(pages, index));
  pages[index] = page;
}

/** The memory of all pages, if they are next to each other in one array; else undefined. */
function neighbours({ pages, byteLength: length }: PagedString): Uint8Array | undefined {
  const [first] = pages;
  if (first === undefined || first.buffer.byteLength < length) return undefined;
  for (let index = 1; index < pages.length; index++) {
    const page = pages[index];
    if (page?.buffer !== first.buffer || page.byteOffset !== first.byteOffset + index * PAGE_BYTES) return undefined;
  }
  return Buffer.from(first.buffer, first.byteOffset, length);
}

function pagesIn(run: Uint8Array): readonly Uint8Array[] {
  const pages: Uint8Array[] = [];
  for (let at = 0; at < run.length; at += PAGE_BYTES)
    pages.push(run.subarray(at, Math.min(at + PAGE_BYTES, run.length)));
  return pages;
}

function joinPages(value: PagedString, start: number, end: number): Buffer {
  const joined = Buffer.allocUnsafeSlow(end - start);
  let at = start;
  while (at < end) {
    const index = Math.floor(at / PAGE_BYTES);
    const within = at % PAGE_BYTES;
    const count = Math.min(end - at, PAGE_BYTES - within);
    joined.set(heldPage(value.heldPages, index).subarray(within, within + count), at - start);
    at += count;
  }
  return joined;
}

/** Copies into an allocation of its own, so that a page never keeps a larger buffer in memory. */
function copyOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const copy = Buffer.allocUnsafeSlow(end - start);
  copy.set(bytes.subarray(start, end));
  return copy;
}
