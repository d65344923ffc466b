/**
 * A run: sorted index entries in numbered blocks, each of which is one value of the store. Blocks never change, and
 * are found by binary search with point reads. So a query is synchronous, and passes over no deleted values.
 */
import { equalBytes } from '../../../base/bytes.ts';
import { KahunaError } from '../../../base/errors.ts';
import * as s from '../../../base/schema.ts';
import { type KeyValueStore, readEntries, type StoreBatch } from '../key-value-store.ts';
import { openMetadata, sealMetadata } from '../metadata.ts';
import {
  blockKey,
  compareEntries,
  entryEnd,
  isDeletionAt,
  partKey,
  STORED_RUN,
  type StoredRun,
  timestampAt,
  viewOf,
} from './format.ts';
import type { EntryCursor, EntryPlace } from './merge.ts';
import { firstSizeIn, Packer, unpack } from './packing.ts';

/** All searches begin with the same blocks, so the first keys of this many steps stay in memory if they are short. */
const CACHED_STEPS = 8;
const CACHED_KEY_BYTES_MAX = 256;
const BLOCKS_PER_READ = 16;

export interface RunName {
  readonly index: number;
  readonly id: number;
}

export class Run {
  readonly name: RunName;
  stored: StoredRun;
  /** The entries of the first block before this offset are obsolete. */
  firstOffset = 0;
  readonly #store: KeyValueStore;
  readonly #firstEntries = new Map<number, DataView>();

  constructor(store: KeyValueStore, name: RunName, stored: StoredRun) {
    this.#store = store;
    this.name = name;
    this.stored = stored;
  }

  get key(): Uint8Array {
    return partKey('run', this.name.index, this.name.id);
  }

  /** The number of blocks that are left. */
  get size(): number {
    return this.stored.blockCount - this.stored.firstBlock;
  }

  /** An estimate, if blocks were deleted. */
  get entryCount(): number {
    return (this.stored.entryCount * this.size) / this.stored.blockCount;
  }

  /** An estimate, if blocks were deleted. */
  get deletionCount(): number {
    return (this.stored.deletionCount * this.size) / this.stored.blockCount;
  }

  describeIn(batch: StoreBatch): void {
    batch.put(this.key, sealMetadata(this.key, STORED_RUN, this.stored));
  }

  keyOf(blockNumber: number): Uint8Array {
    return blockKey(this.name.index, this.name.id, blockNumber);
  }

  /** The stored values of some consecutive blocks, beginning with `first`. They end before a missing block. */
  async valuesFrom(first: number): Promise<Uint8Array[]> {
    const count = Math.min(BLOCKS_PER_READ, this.stored.blockCount - first);
    const entries = await readEntries(this.#store, { start: this.keyOf(first), end: this.keyOf(first + count) }, count);
    return entries.filter(([key], i) => equalBytes(key, this.keyOf(first + i))).map(([, value]) => value);
  }

  /** Reads the block unless its stored value is given. Throws KahunaError 'DATA_DAMAGED'. */
  block(number: number, knownValue?: Uint8Array): DataView {
    return viewOf(unpack(this.#packedBlock(number, knownValue)));
  }

  #packedBlock(number: number, knownValue?: Uint8Array): Uint8Array {
    const key = this.keyOf(number);
    const value = knownValue ?? this.#store.getSync(key);
    if (value === undefined) throw new KahunaError('DATA_DAMAGED', `block ${number} of run ${this.name.id} is missing`);
    return openMetadata(key, s.rest, value);
  }

  /** The entries from the sort key of the entry `start` on; by default, all. */
  cursor(start?: DataView): RunCursor {
    const { firstBlock } = this.stored;
    const number = start === undefined ? firstBlock : this.#lastBlockBefore(start);
    const view = this.block(number);
    let at = number === firstBlock ? this.firstOffset : 0;
    if (start !== undefined)
      while (at < view.byteLength && compareEntries(view, at, start, 0) < 0) at = entryEnd(view, at);
    return new RunCursor(this, { number, view, at });
  }

  /** The entries before `end`, down to and including `start`. */
  *descending(start: DataView, end: DataView): Generator<EntryPlace, void, undefined> {
    const { firstBlock } = this.stored;
    for (let number = this.#lastBlockBefore(end); number >= firstBlock; number--) {
      const view = this.block(number);
      const offsets: number[] = [];
      for (let at = number === firstBlock ? this.firstOffset : 0; at < view.byteLength; at = entryEnd(view, at))
        if (compareEntries(view, at, end, 0) < 0) offsets.push(at);
      for (const at of offsets.reverse()) {
        if (compareEntries(view, at, start, 0) < 0) return;
        yield { view, at };
      }
    }
  }

  /** The keys of the blocks that a read of this many entries needs, as far as a search gets without cold blocks. */
  keysToRead(
    { start, end, isReverse }: { readonly start: DataView; readonly end: DataView; readonly isReverse: boolean },
    entryCount: number,
    isCold: (key: Uint8Array) => boolean,
  ): Uint8Array[] {
    const { blockCount } = this.stored;
    const [first, last] = [this.#lastBlockBefore(start, isCold), this.#lastBlockBefore(end, isCold)];
    const bounds = [this.keyOf(first), this.keyOf(last)];
    if (bounds.some(isCold)) return bounds;
    // A cursor reads one entry beyond the last that it returns.
    const reach = 2 + Math.min(last - first, Math.ceil((entryCount * blockCount) / this.stored.entryCount));
    const from = isReverse ? Math.max(first, last + 1 - reach) : first;
    return Array.from({ length: Math.min(reach, blockCount - from) }, (_, i) => this.keyOf(from + i));
  }

  /** If the search needs a cold block, it returns that one instead. */
  #lastBlockBefore(start: DataView, isCold?: (key: Uint8Array) => boolean): number {
    // The search ignores that the front is deleted, so that it always asks for the same blocks.
    let [low, high] = [0, this.stored.blockCount];
    for (let step = 0; high - low > 1; step++) {
      const middle = (low + high) >>> 1;
      if (middle <= this.stored.firstBlock) low = middle;
      else if (!this.#firstEntries.has(middle) && isCold?.(this.keyOf(middle)) === true) return middle;
      else if (compareEntries(this.#firstEntry(middle, step), 0, start, 0) < 0) low = middle;
      else high = middle;
    }
    return low;
  }

  #firstEntry(number: number, step: number): DataView {
    const cached = this.#firstEntries.get(number);
    if (cached !== undefined) return cached;
    const packed = this.#packedBlock(number);
    const view = viewOf(unpack(packed, firstSizeIn(packed)));
    if (step < CACHED_STEPS && view.byteLength <= CACHED_KEY_BYTES_MAX) this.#firstEntries.set(number, view);
    return view;
  }
}

class RunCursor implements EntryCursor {
  view: DataView;
  at = 0;
  readonly #run: Run;
  #number: number;
  #nextAt: number;
  /** The length of `view`, which is slow to get. */
  #end: number;
  /** The stored values of the next blocks. */
  #ahead: Uint8Array[] = [];

  constructor(
    run: Run,
    { number, view, at }: { readonly number: number; readonly view: DataView; readonly at: number },
  ) {
    this.#run = run;
    this.#number = number;
    this.view = view;
    this.#nextAt = at;
    this.#end = view.byteLength;
  }

  get canReadAhead(): boolean {
    return this.#ahead.length === 0 && this.#number + 1 < this.#run.stored.blockCount;
  }

  /**
   * Reads the next blocks as a range. Point reads of a whole run would make LevelDB compact all its newest tables. The
   * cursor must not advance meanwhile.
   */
  async readAhead(): Promise<void> {
    this.#ahead = await this.#run.valuesFrom(this.#number + 1);
  }

  advance(): boolean {
    if (this.#nextAt === this.#end) {
      if (this.#number + 1 === this.#run.stored.blockCount) return false;
      this.view = this.#run.block(++this.#number, this.#ahead.shift());
      this.#nextAt = 0;
      this.#end = this.view.byteLength;
    }
    this.at = this.#nextAt;
    this.#nextAt = entryEnd(this.view, this.at);
    return true;
  }
}

/** Writes sorted entries as the blocks of a new run. */
export class RunWriter {
  readonly name: RunName;
  readonly #blockBytes: number;
  readonly #block = new Packer();
  readonly #stored = { firstBlock: 0, blockCount: 0, entryCount: 0, deletionCount: 0, timestampMax: 0 };

  constructor(name: RunName, blockBytes: number) {
    this.name = name;
    this.#blockBytes = blockBytes;
  }

  get blockCount(): number {
    return this.#stored.blockCount;
  }

  add(batch: StoreBatch, { view, at }: EntryCursor): void {
    const stored = this.#stored;
    stored.entryCount++;
    if (isDeletionAt(view, at)) stored.deletionCount++;
    stored.timestampMax = Math.max(stored.timestampMax, timestampAt(view, at));
    this.#block.add(view, at);
    if (this.#block.size >= this.#blockBytes) this.#endBlock(batch);
  }

  addAll(batch: StoreBatch, cursor: EntryCursor): void {
    while (cursor.advance()) this.add(batch, cursor);
  }

  /** Adds the last block, but not the description. Null if there were no entries. */
  finish(batch: StoreBatch, store: KeyValueStore): Run | null {
    if (this.#block.size > 0) this.#endBlock(batch);
    return this.blockCount === 0 ? null : new Run(store, this.name, this.#stored);
  }

  #endBlock(batch: StoreBatch): void {
    const key = blockKey(this.name.index, this.name.id, this.#stored.blockCount++);
    batch.put(key, sealMetadata(key, s.rest, this.#block.take()));
  }
}
