/**
 * Strings as a value type. A short string is not an object, so codec.ts and memory.ts handle it without a call. The
 * body of its key record is its bytes, at most STRING_INLINE_BYTES_MAX. The body of a paged string is
 *
 *   u32 length > STRING_INLINE_BYTES_MAX | u32 PAGE_BYTES | with the flag `subrecords`: 10 bytes id, 12 with `idSlots`
 *
 * A page record holds the bytes of its page, and is empty for a page of zeros.
 */
import { assert } from '../base/assert.ts';
import { putU32 } from '../base/bytes.ts';
import { writeLatin1 } from '../base/latin1.ts';
import {
  type Assembly,
  idFlags,
  malformed,
  type Paging,
  readId,
  RECORD_FLAGS,
  type TypeDescriptor,
  WORD_BYTES,
} from './descriptor.ts';
import { PAGE_BYTES, pageCountOf, PagedString, pageSizeOf, STRING_INLINE_BYTES_MAX, ZERO_PAGE } from './string.ts';

/** A Buffer, its ArrayBuffer and the underlying allocation, without the bytes themselves. */
const PAGE_OVERHEAD_BYTES = 216;
const PAGED_STRING_BYTES = 64;
const NO_BYTES = new Uint8Array(0);

const paging: Paging<PagedString, Uint8Array> = {
  firstPage: () => 0,
  pages: (value) => value.heldPages,
  encodePage(page) {
    assert(page.length > 0, 'a page that is written is in memory');
    return page === ZERO_PAGE ? NO_BYTES : page;
  },
  readHeader(reader, flags) {
    const byteLength = reader.u32();
    const pageBytes = reader.u32();
    if (byteLength <= STRING_INLINE_BYTES_MAX || pageBytes !== PAGE_BYTES)
      throw malformed(`a paged string of ${byteLength} bytes in pages of ${pageBytes}`);
    if (flags === RECORD_FLAGS.idSlots) throw malformed('a string without an id names a slot');
    const id = flags === 0 ? '' : readId(reader, flags);
    return {
      id,
      firstPage: 0,
      pageCount: pageCountOf(byteLength),
      assemble: () => assemble(byteLength, id),
      unread: () => PagedString.unread(byteLength, id),
    };
  },
};

export const stringDescriptor: TypeDescriptor<'string', PagedString> = {
  name: 'string',
  number: 1,
  allowedFlags: RECORD_FLAGS.subrecords | RECORD_FLAGS.idSlots,
  flags: ({ id }) => (id === '' ? 0 : idFlags(id)),
  size: ({ id }) => 8 + id.length,
  write(target, offset, { byteLength, id }) {
    putU32(target, offset, byteLength);
    putU32(target, offset + 4, PAGE_BYTES);
    return writeLatin1(target, offset + 8, id);
  },
  read(reader, flags) {
    throw malformed(`${reader.remaining} bytes in an unpaged string with the flags ${flags}`);
  },
  paging,
  memoryBytes: (value) =>
    PAGED_STRING_BYTES +
    value.byteLength +
    value.heldPages.length * (PAGE_OVERHEAD_BYTES + WORD_BYTES) -
    missingBytes(value),
  detached: (value) => value.under(''),
};

/** Estimated memory of the pages that are not in memory. */
export function missingBytes({ missingCount, byteLength }: PagedString): number {
  return Math.min(byteLength, missingCount * PAGE_BYTES) + missingCount * PAGE_OVERHEAD_BYTES;
}

/** Makes pages from the payloads of their records. */
export class PageDecoder {
  readonly byteLength: number;
  readonly #isWhole: boolean;
  #memory: Buffer | null = null;

  /**
   * If the whole string is read, its pages are copied next to each other: a reply needs them contiguous, and would
   * otherwise have to copy all of them at once (PagedString.joined).
   */
  constructor(byteLength: number, isWhole: boolean) {
    this.byteLength = byteLength;
    this.#isWhole = isWhole;
  }

  decode(index: number, payload: Uint8Array): Uint8Array {
    const size = pageSizeOf(this.byteLength, index);
    if (payload.length === 0 && size === PAGE_BYTES) return ZERO_PAGE;
    if (payload.length !== size) throw malformed(`a page of ${payload.length} bytes where ${size} belong`);
    // If the first page contains only zeros, others probably do too, and zero pages share their memory.
    if (index === 0 && this.#isWhole) this.#memory = Buffer.allocUnsafeSlow(this.byteLength);
    const start = index * PAGE_BYTES;
    const page = this.#memory?.subarray(start, start + size) ?? Buffer.allocUnsafeSlow(size);
    page.set(payload);
    return page;
  }
}

function assemble(byteLength: number, id: string): Assembly<PagedString> {
  const pages: Uint8Array[] = [];
  const decoder = new PageDecoder(byteLength, true);
  return {
    add(payload) {
      pages.push(decoder.decode(pages.length, payload));
    },
    value: () => new PagedString(pages, byteLength, id),
  };
}
