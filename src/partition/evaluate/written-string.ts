/**
 * A long argument whose bytes are stored, page by page, before the evaluation that makes them the value of a key
 * (leader/long-strings.ts). The value that is made of it needs no further records than that of its key.
 */
import type { Slot } from '../../base/ids.ts';
import { PAGE_BYTES, type PagedString } from '../../values/string.ts';

export class WrittenString {
  readonly slot: Slot;
  /** The id under which the pages are stored. */
  readonly id: string;
  readonly #bytes: Uint8Array;

  constructor({ slot, id }: { readonly slot: Slot; readonly id: string }, bytes: Uint8Array) {
    this.slot = slot;
    this.id = id;
    this.#bytes = bytes;
  }

  /** True if the value has these pages. They are slices of the same memory, so no byte is compared. */
  isPagesOf({ pages, byteLength }: PagedString): boolean {
    const { buffer, byteOffset, length } = this.#bytes;
    if (byteLength !== length) return false;
    return pages.every((page, index) => page.buffer === buffer && page.byteOffset === byteOffset + index * PAGE_BYTES);
  }
}
