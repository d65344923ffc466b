/** One load of the elements of a collection, which ends early if its request needs more memory than it may have. */
import type { Slot } from '../../base/ids.ts';
import type { RecordSource } from '../../storage/data/types.ts';
import type { LargeCollection } from '../../values/collections/large.ts';
import type { MemoryBudget } from '../evaluate/cache/resident.ts';
import { SHORT_SHARE } from '../evaluate/cache/running-reads.ts';
import type { ElementSource } from '../records/element-reads.ts';

interface LoadOptions extends Pick<ElementSource, 'data' | 'slot' | 'isOver'> {
  readonly budget: MemoryBudget;
  /** The most memory that the collection may take. */
  readonly bytesMax: number;
}

export class ElementLoad implements ElementSource {
  readonly data: RecordSource;
  readonly slot: Slot;
  /** Once it is true, the elements are incomplete. */
  isTooLarge = false;
  readonly #collection: LargeCollection;
  readonly #options: LoadOptions;
  readonly #firstBytes: number;
  #lastBytes: number;

  constructor(collection: LargeCollection, options: LoadOptions) {
    this.data = options.data;
    this.slot = options.slot;
    this.#collection = collection;
    this.#options = options;
    this.#firstBytes = collection.memoryBytes;
    this.#lastBytes = this.#firstBytes;
  }

  /** The collection is going to take this much memory. A short load goes on, whatever others have loaded. */
  expect(bytes: number): void {
    const { bytesMax, budget } = this.#options;
    this.isTooLarge ||= bytes > bytesMax && bytes - this.#firstBytes > SHORT_SHARE * budget.loadBytesMax;
  }

  isOver(): boolean {
    this.expect(this.#collection.memoryBytes);
    return this.#options.isOver() || this.isTooLarge;
  }

  pageLoaded(read: object): Promise<void> {
    const before = this.#lastBytes;
    this.#lastBytes = this.#collection.memoryBytes;
    return this.#options.budget.pageLoaded(read, Math.max(0, this.#lastBytes - before));
  }

  readEnded(read: object): void {
    this.#options.budget.readEnded(read);
  }
}
