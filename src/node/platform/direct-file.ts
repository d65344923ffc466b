/**
 * Writes a file with Linux's O_DIRECT, which bypasses the page cache. Hot path (bench: compat/bench/latency).
 *
 * Problem. The log is read only at a start, so caching it wastes CPU time and displaces LevelDB's tables. If the kernel
 * has dropped a page, a flush must even wait until that page is read again.
 *
 * Idea. Direct writes must be aligned, in the file and in memory. So each write is copied into an aligned buffer, and
 * extended to whole pages with the bytes that the file already has, as the page cache would do. The file begins as
 * zeros, and its highest written page is kept in memory. So only a write to an earlier page has to read.
 */
import { assert } from '../../base/assert.ts';
import type { WritableFile } from '../../base/platform.ts';
import { allWhenSettled } from '../../base/when-settled.ts';

/** Many disks accept 512 bytes too, but then read the rest of the page themselves. */
export const PAGE_BYTES = 4_096;
/** A chunk of a long flush fits at any position. A longer write is divided. Only the used part takes memory. */
const BUFFER_BYTES = 4 * 1024 * 1024 + PAGE_BYTES;
/** The buffers of closed files. The garbage collector would free them much later. */
const spareBuffers: Uint8Array[] = [];

export type Done = (error: Error | null) => void;

/** A file that takes only whole pages in aligned memory. */
export interface PagedFile extends WritableFile {
  read(page: Uint8Array, position: number): Promise<void>;
}

/** V8 maps a resizable buffer directly from the kernel, so it is page-aligned. */
export function alignedZeros(bytes: number): Uint8Array {
  return new Uint8Array(new ArrayBuffer(bytes, { maxByteLength: bytes }), 0, bytes);
}

export class DirectFile implements WritableFile {
  readonly #file: PagedFile;
  readonly #buffer: Uint8Array;
  /** A copy of the page at `#lastPosition`. All later pages are zeros. */
  readonly #lastPage = new Uint8Array(PAGE_BYTES);
  #lastPosition = 0;
  #state: 'idle' | 'writing' | 'closed' = 'idle';

  /** `file` must contain only zeros. */
  constructor(file: PagedFile, buffer = spareBuffers.pop() ?? alignedZeros(BUFFER_BYTES)) {
    this.#file = file;
    this.#buffer = buffer;
  }

  writeAndSync(chunk: Uint8Array, position: number, done: Done, mayBlock = false): void {
    assert(this.#state === 'idle', 'the file is closed, or a write is under way');
    assert(chunk.length > 0, 'nothing to write');
    const room = this.#buffer.length - (position % PAGE_BYTES);
    const written: Done = (error) => {
      this.#state = 'idle';
      if (error === null && chunk.length > room) this.writeAndSync(chunk.subarray(room), position + room, done);
      else done(error);
    };
    this.#state = 'writing';
    this.#writePages(chunk.length > room ? chunk.subarray(0, room) : chunk, position, written, mayBlock);
  }

  #writePages(chunk: Uint8Array, position: number, done: Done, mayBlock: boolean): void {
    const offset = position % PAGE_BYTES;
    const start = position - offset;
    const pages = this.#buffer.subarray(0, Math.ceil((offset + chunk.length) / PAGE_BYTES) * PAGE_BYTES);
    const lastOffset = pages.length - PAGE_BYTES;
    const write = (): void => {
      pages.set(chunk, offset);
      if (start + lastOffset >= this.#lastPosition) {
        this.#lastPosition = start + lastOffset;
        this.#lastPage.set(pages.subarray(lastOffset));
      }
      this.#file.writeAndSync(pages, start, done, mayBlock);
    };
    const firstRead = this.#loadPage(start, 0);
    const lastRead = lastOffset === 0 ? null : this.#loadPage(start + lastOffset, lastOffset);
    // If the first page needs no read, no later one does.
    if (firstRead === null) write();
    else allWhenSettled([firstRead, lastRead ?? firstRead]).then(write, done);
  }

  /** Copies a page of the file to this offset of the buffer. Returns null if that needed no read. */
  #loadPage(position: number, offset: number): Promise<void> | null {
    const end = offset + PAGE_BYTES;
    if (position < this.#lastPosition) return this.#file.read(this.#buffer.subarray(offset, end), position);
    if (position === this.#lastPosition) this.#buffer.set(this.#lastPage, offset);
    else this.#buffer.fill(0, offset, end);
    return null;
  }

  close(): Promise<void> {
    assert(this.#state !== 'writing', 'a write is under way');
    if (this.#state === 'idle') spareBuffers.push(this.#buffer);
    this.#state = 'closed';
    return this.#file.close();
  }
}
