/**
 * Memory for records of one size, outside the JavaScript heap. Records are numbered from 0 without gaps: the owner
 * fills the place of a removed record with the last one. So memory never fragments, and shrinks with the records.
 *
 * Hot path (bench: compat/bench, GET and SET).
 */

/** Pages are large, so that their objects are few and stay in the CPU's cache. Unused parts take no physical memory. */
const PAGE_BYTES_MAX = 2 * 1024 * 1024;
/** The first page starts small and doubles, because a node may lead hundreds of partitions with few keys each. */
const FIRST_PAGE_RECORDS = 4;
/** A page of this size does not shrink. Each partition may keep one for every size of record. */
const KEPT_BYTES = 4096;

export interface Page {
  readonly bytes: Buffer;
  readonly view: DataView;
}

export class RecordPages {
  readonly recordBytes: number;
  count = 0;
  readonly #pages: Page[] = [];
  readonly #pageBits: number;
  readonly #pageRecords: number;
  readonly #keptRecords: number;
  #capacity = 0;

  constructor(recordBytes: number) {
    this.recordBytes = recordBytes;
    this.#pageBits = 31 - Math.clz32(PAGE_BYTES_MAX / recordBytes);
    this.#pageRecords = 1 << this.#pageBits;
    this.#keptRecords = Math.max(FIRST_PAGE_RECORDS, KEPT_BYTES / recordBytes);
  }

  /** Valid until a record is added or removed. */
  pageOf(position: number): Page {
    return this.#pages[position >>> this.#pageBits] as Page;
  }

  offsetOf(position: number): number {
    return (position & (this.#pageRecords - 1)) * this.recordBytes;
  }

  /** Returns the position of the new record, whose bytes are undefined. */
  push(): number {
    if (this.count < this.#capacity) return this.count++;
    if (this.#capacity < this.#pageRecords) this.#resizeFirst(Math.max(FIRST_PAGE_RECORDS, 2 * this.#capacity));
    else {
      this.#pages.push(this.#newPage(this.#pageRecords));
      this.#capacity += this.#pageRecords;
    }
    return this.count++;
  }

  /** Removes a record, and moves the last one to its position. */
  remove(position: number): void {
    const last = --this.count;
    if (position !== last) {
      const from = this.offsetOf(last);
      this.pageOf(last).bytes.copy(this.pageOf(position).bytes, this.offsetOf(position), from, from + this.recordBytes);
    }
    // Some space stays free, so that a count that goes up and down does not allocate each time.
    if (this.#capacity > this.#pageRecords) {
      if (this.#capacity - this.count < this.#pageRecords * 1.5) return;
      this.#pages.pop();
      this.#capacity -= this.#pageRecords;
    } else if (this.#capacity > this.#keptRecords && this.count * 4 < this.#capacity) {
      this.#resizeFirst(this.#capacity / 2);
    }
  }

  #resizeFirst(capacity: number): void {
    const page = this.#newPage(capacity);
    this.#pages[0]?.bytes.copy(page.bytes, 0, 0, this.count * this.recordBytes);
    this.#pages[0] = page;
    this.#capacity = capacity;
  }

  #newPage(capacity: number): Page {
    const bytes = Buffer.allocUnsafeSlow(capacity * this.recordBytes);
    return { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length) };
  }
}
