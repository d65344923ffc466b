/**
 * This folder has the stores of the ephemeral class, which write nothing to disk: the ordered store here, a log that
 * keeps nothing, and files in memory.
 *
 * Keys and values are strings with one character per byte: they sort as bytes do, and take less memory and time than
 * buffers. A snapshot is a clone of the tree, which shares its nodes until they change.
 */
// The package's main class is a default export of CommonJS, which loaders import in different ways.
import { BTreeEx } from 'sorted-btree/extended/index.js';
import { endOfTick } from '../../base/pause.ts';
import type { Timers } from '../../base/platform.ts';
import {
  type KeyValueStore,
  READ_BYTES_MAX,
  type StoreBatch,
  type StoreEntry,
  type StoreIterator,
  type StoreIteratorOptions,
  type StoreRange,
  type StoreSnapshot,
} from '../data/key-value-store.ts';
import { sliceLatin1 } from '../../base/latin1.ts';

type Tree = BTreeEx<string, string>;

/** Memory of an entry besides its bytes: the headers of two strings, and its share of the tree. */
const ENTRY_BYTES = 64;
/** Entries that are measured or deleted without a pause, which takes a few ms. */
const PAGE_ENTRIES = 10_000;

export class BTreeStore implements KeyValueStore {
  readonly hasSlowReads = false;
  readonly writeRateMax = Number.POSITIVE_INFINITY;
  readonly #timers: Pick<Timers, 'endOfTick'>;
  readonly #tree: Tree = new BTreeEx<string, string>(undefined, (a, b) => (a < b ? -1 : a === b ? 0 : 1));
  #usedBytes = 0;

  constructor(timers: Pick<Timers, 'endOfTick'>) {
    this.#timers = timers;
  }

  /** Memory of the current entries; that of open snapshots does not count. */
  get usedBytes(): number {
    return this.#usedBytes;
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    return valueIn(this.#tree, key);
  }

  prefetch(): Promise<void> {
    return Promise.resolve();
  }

  mayHave(): boolean {
    return true;
  }

  batch(): StoreBatch {
    const changes: (readonly [key: string, value: string | undefined])[] = [];
    return {
      put: (key, value) => {
        changes.push([textOf(key), textOf(value)]);
      },
      delete: (key) => {
        changes.push([textOf(key), undefined]);
      },
      write: (done) => {
        this.#timers.endOfTick(() => {
          for (const [key, value] of changes) this.#change(key, value);
          done(null);
        });
      },
    };
  }

  snapshot(): StoreSnapshot {
    const tree = this.#tree.clone();
    return {
      get: (key) => Promise.resolve(valueIn(tree, key)),
      iterator: (options) => this.#iterate(tree.clone(), options),
      close: () => tree.clear(),
    };
  }

  iterator(options: StoreIteratorOptions): StoreIterator {
    return this.#iterate(this.#tree.clone(), options);
  }

  #iterate(tree: Tree, { start, end, keysOnly = false, isReverse = false }: StoreIteratorOptions): StoreIterator {
    const [low, high] = [textOf(start), textOf(end)];
    const pairs = isReverse ? tree.entriesReversed(high, undefined, true) : tree.entries(low);
    return {
      nextv: async (countMax) => {
        // Without a pause, a reader of a long range would block the event loop.
        await endOfTick(this.#timers);
        const entries: StoreEntry[] = [];
        for (let bytes = 0; entries.length < countMax && bytes <= READ_BYTES_MAX;) {
          const next = pairs.next();
          if (next.done === true || next.value[0] < low || next.value[0] >= high) break;
          const [key, value] = [next.value[0], keysOnly ? '' : next.value[1]];
          entries.push([bytesOf(key), bytesOf(value)]);
          bytes += key.length + value.length;
        }
        return entries;
      },
      close: () => Promise.resolve(),
    };
  }

  clear(range: StoreRange): Promise<void> {
    return this.#eachPage(range, (low, high, bytes) => {
      this.#usedBytes -= bytes;
      this.#tree.deleteRange(low, high, false);
    });
  }

  compactRange(): Promise<void> {
    return Promise.resolve();
  }

  async approximateSize(range: StoreRange): Promise<number> {
    let sum = 0;
    await this.#eachPage(range, (_low, _high, bytes) => {
      sum += bytes;
    });
    return sum;
  }

  close(): Promise<void> {
    this.#tree.clear();
    this.#usedBytes = 0;
    return Promise.resolve();
  }

  /** Undefined deletes the key. Hot path (bench: compat/bench, ephemeral SET): an existing key is searched only once. */
  #change(key: string, value: string | undefined): void {
    const foundCount = this.#tree.editRange(key, key, true, (_, old) => {
      this.#usedBytes -= entryBytes(key, old);
      return value === undefined ? { delete: true } : { value };
    });
    if (foundCount === 0 && value !== undefined) this.#tree.set(key, value);
    this.#usedBytes += entryBytes(key, value);
  }

  /** Divides a range into pages, and lets other work run between two of them. */
  async #eachPage(range: StoreRange, take: (low: string, high: string, bytes: number) => void): Promise<void> {
    const end = textOf(range.end);
    for (let low = textOf(range.start); ;) {
      let [high, bytes] = [end, 0];
      this.#tree.forRange(low, end, false, (key, value, count) => {
        if (count === PAGE_ENTRIES) high = key;
        else bytes += entryBytes(key, value);
        return count === PAGE_ENTRIES ? { break: 0 } : undefined;
      });
      take(low, high, bytes);
      if (high === end) return;
      low = high;
      await endOfTick(this.#timers);
    }
  }
}

function valueIn(tree: Tree, key: Uint8Array): Uint8Array | undefined {
  const value = tree.get(textOf(key));
  return value === undefined ? undefined : bytesOf(value);
}

function entryBytes(key: string, value: string | undefined): number {
  return value === undefined ? 0 : ENTRY_BYTES + key.length + value.length;
}

function textOf(bytes: Uint8Array): string {
  return sliceLatin1(bytes, 0, bytes.length);
}

function bytesOf(text: string): Uint8Array {
  return Buffer.from(text, 'latin1');
}
