/**
 * A store that reclaims the disk space of deleted records, and ensures headroom before it writes. (Hot path: one more
 * call for each record.) Every deletion passes here, whether it comes from a command, an expiry, the sweep after a
 * flush, the collector of old versions, or the removal of a replica.
 *
 * A deletion seldom carries the size of its record, so a sample of the records is read before they are deleted. The
 * batch waits for these reads, and keys that serve as locks are deleted in almost every batch. So unless the disk is
 * tight, batches share their sample of key records (bench: compat/bench/latency). These records are small, so a wrong
 * estimate matters little.
 */
import { isDataDamage } from '../data/damage.ts';
import type {
  KeyValueStore,
  StoreBatch,
  StoreIterator,
  StoreIteratorOptions,
  StoreRange,
  StoreSnapshot,
  TablePadding,
} from '../data/key-value-store.ts';
import { isKeyRecord, METADATA_SLOT, slotOfRecord } from '../data/keys.ts';
import { Compactor, type CompactorOptions, regionOf } from './compactor.ts';

/** A sample measures this many deletions, and then one in SAMPLE_GAP: a prime, since records come in patterns. */
const SAMPLED_FIRST = 4;
const SAMPLE_GAP = 127;
const SHARED_SAMPLE_MS = 1_000;

interface ReclaimingOptions extends CompactorOptions {
  /**
   * True for a record that is usually as short as its tombstone. Such tombstones cause enough of LevelDB's own
   * compactions, so they count only on a tight disk. That also saves reads, which would cause many more compactions.
   */
  readonly isShort?: (key: Uint8Array) => boolean;
}

export class ReclaimingStore implements KeyValueStore {
  readonly #options: ReclaimingOptions;
  readonly #store: KeyValueStore;
  readonly #compactor: Compactor;
  #keySizes: { readonly sample: SizeSample; readonly endMs: number } | null = null;

  constructor(options: ReclaimingOptions) {
    this.#options = options;
    this.#store = options.store;
    this.#compactor = new Compactor(options);
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    return this.#store.getSync(key);
  }

  prefetch(keys: readonly Uint8Array[]): Promise<void> {
    return this.#store.prefetch(keys);
  }

  mayHave(key: Uint8Array): boolean {
    return this.#store.mayHave(key);
  }

  get hasSlowReads(): boolean {
    return this.#store.hasSlowReads;
  }

  get writeRateMax(): number {
    return this.#store.writeRateMax;
  }

  /** On a tight disk, padding would take the space that is kept for a compaction. */
  get tablePadding(): TablePadding | undefined {
    return this.#options.space.isTight ? undefined : this.#store.tablePadding;
  }

  batch(): StoreBatch {
    const nowMs = this.#options.platform.clock.monotonicMs();
    if (this.#keySizes === null || nowMs >= this.#keySizes.endMs || this.#options.space.isTight)
      this.#keySizes = { sample: new SizeSample(), endMs: nowMs + SHARED_SAMPLE_MS };
    return new CountingBatch(this.#options, this.#compactor, this.#keySizes.sample);
  }

  snapshot(range: StoreRange, concurrency?: number): StoreSnapshot {
    const snapshot = this.#store.snapshot(range, concurrency);
    const onLastClose = this.#compactor.watchReader();
    // The snapshot and its iterators keep the same tables.
    const readers = new Set<StoreSnapshot | StoreIterator>([snapshot]);
    const leave = (reader: StoreSnapshot | StoreIterator): void => {
      if (readers.delete(reader) && readers.size === 0) onLastClose();
    };
    return {
      get seeks(): boolean {
        return snapshot.seeks === true;
      },
      get: (key) => snapshot.get(key),
      iterator: (options) => {
        const iterator = snapshot.iterator(options);
        readers.add(iterator);
        return watched(iterator, () => leave(iterator));
      },
      close: () => {
        leave(snapshot);
        snapshot.close();
      },
    };
  }

  iterator(options: StoreIteratorOptions): StoreIterator {
    return watched(this.#store.iterator(options), this.#compactor.watchReader());
  }

  clear(range: StoreRange): Promise<void> {
    return this.#compactor.clear(range);
  }

  compactRange(range: StoreRange): Promise<void> {
    return this.#store.compactRange(range);
  }

  approximateSize(range: StoreRange): Promise<number> {
    return this.#store.approximateSize(range);
  }

  async countBytes(range: StoreRange, bytesMax: number): Promise<number> {
    return (await this.#store.countBytes?.(range, bytesMax)) ?? 0;
  }

  async close(): Promise<void> {
    await this.#compactor.close();
    await this.#store.close();
  }
}

class CountingBatch implements StoreBatch {
  readonly #options: ReclaimingOptions;
  readonly #compactor: Compactor;
  readonly #batch: StoreBatch;
  readonly #ofKeys: Deletions;
  readonly #ofOthers = new Deletions(new SizeSample());
  #putBytes = 0;

  constructor(options: ReclaimingOptions, compactor: Compactor, keySizes: SizeSample) {
    this.#options = options;
    this.#compactor = compactor;
    this.#batch = options.store.batch();
    this.#ofKeys = new Deletions(keySizes);
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#putBytes += key.length + value.length;
    this.#batch.put(key, value);
  }

  delete(key: Uint8Array, valueBytes?: number): void {
    const isCounted = this.#options.space.isTight || (valueBytes !== 0 && this.#options.isShort?.(key) !== true);
    const region = isCounted ? regionOf(key) : null;
    // The tombstone holds the key once more.
    this.#compactor.deleted(region, 2 * key.length + (valueBytes ?? 0));
    if (region !== null && (valueBytes ?? 0) === 0)
      (slotOfRecord(key) < METADATA_SLOT && isKeyRecord(key) ? this.#ofKeys : this.#ofOthers).add(key, region);
    this.#batch.delete(key);
  }

  write(done: (error: Error | null) => void): void {
    const { store, space } = this.#options;
    const write = (): void => {
      this.#ofKeys.report(store, this.#compactor);
      this.#ofOthers.report(store, this.#compactor);
      this.#batch.write(done);
    };
    space.beforeWrite(this.#putBytes);
    this.#compactor.written(this.#putBytes);
    const cold = store.hasSlowReads ? [...this.#ofKeys.sampled, ...this.#ofOthers.sampled] : [];
    if (cold.length === 0) write();
    else void store.prefetch(cold).then(write);
  }
}

class SizeSample {
  deletedCount = 0;
  measuredCount = 0;
  measuredBytes = 0;
}

/** The deletions of a batch whose sizes one sample estimates. */
class Deletions {
  readonly sampled: Uint8Array[] = [];
  /** The number of deletions that are not sampled, by region. */
  readonly #counts = new Map<number, number>();
  readonly #sample: SizeSample;

  constructor(sample: SizeSample) {
    this.#sample = sample;
  }

  add(key: Uint8Array, region: number): void {
    const needsSamples = this.#sample.measuredCount + this.sampled.length < SAMPLED_FIRST;
    if (this.#sample.deletedCount++ % SAMPLE_GAP === 0 || needsSamples) this.sampled.push(Buffer.from(key));
    else this.#counts.set(region, (this.#counts.get(region) ?? 0) + 1);
  }

  /** Call it before the batch is written. */
  report(store: KeyValueStore, compactor: Compactor): void {
    const sample = this.#sample;
    for (const key of this.sampled) {
      const bytes = sizeOf(store, key);
      sample.measuredCount++;
      sample.measuredBytes += bytes;
      compactor.deleted(regionOf(key), bytes);
    }
    for (const [region, count] of this.#counts)
      compactor.deleted(region, (count * sample.measuredBytes) / sample.measuredCount);
  }
}

function sizeOf(store: KeyValueStore, key: Uint8Array): number {
  try {
    return store.getSync(key)?.length ?? 0;
  } catch (error) {
    // A record that cannot be read can still be deleted.
    if (isDataDamage(error)) return 0;
    throw error;
  }
}

function watched(iterator: StoreIterator, onClose: () => void): StoreIterator {
  return {
    nextv: (countMax) => iterator.nextv(countMax),
    close: () => {
      onClose();
      return iterator.close();
    },
  };
}
