/**
 * Checksums of the pages in a long argument, computed before the evaluation that stores them. An evaluation cannot be
 * interrupted while it writes a value, so for a long one this would block the event loop.
 */
import { crc32 } from '../../base/checksum.ts';
import { PAGE_BYTES } from '../../values/string.ts';

export class PageSums {
  /** By the offset of the page in `#memory`. Only full pages are here. */
  readonly #sums = new Map<number, number>();
  readonly #memory: ArrayBufferLike;

  /** Takes pages that are slices of `memory`, which must not change any more. */
  constructor(memory: ArrayBufferLike) {
    this.#memory = memory;
  }

  /** Computes the checksum of the page of `argument` that starts at `offset`. */
  add(argument: Uint8Array, offset: number): void {
    const page = argument.subarray(offset, offset + PAGE_BYTES);
    if (page.length === PAGE_BYTES && page.buffer === this.#memory) this.#sums.set(page.byteOffset, crc32(page));
  }

  of(page: Uint8Array): number {
    const known = page.length === PAGE_BYTES && page.buffer === this.#memory;
    return (known ? this.#sums.get(page.byteOffset) : undefined) ?? crc32(page);
  }
}
