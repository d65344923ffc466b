/**
 * A Bloom filter of all keys in the store, so that a new key or lock name needs no read.
 *
 * LevelDB has filters of its own, but it charges each lookup of an absent key to a table, and compacts that table after
 * a few hundred. A leader that creates keys would compact without a pause (bench: compat/bench/growth).
 *
 * Invariant: in the ranges that it has scanned, the filter has every key of every completed batch. Batches add their
 * keys before they are written, and the scan adds the earlier ones. Nothing is removed, so a filter that has filled up
 * with deleted keys is replaced.
 */
import { setTimeout } from 'node:timers/promises';
import { isDataDamage } from '../../storage/data/damage.ts';
import type { KeyValueStore } from '../../storage/data/key-value-store.ts';

/** Each step is followed by a pause of `rest` times its length, because a starting node also has to catch up. */
const SCAN_PACE = { keys: 512, rest: 2 };
/** The scan has a range for each first byte, so that no iterator pins tables for long. The last would have no end. */
const UNFILTERED_BYTE = 0xff;
/** Longer keys count as present. Hashing the longest would block the thread for seconds. */
const KEY_BYTES_MAX = 64 * 1024;
/** A key is counted only if it sets a bit, so the count stops at nearly five for each byte. This leaves a margin. */
const SATURATED_KEYS_PER_BYTE = 4;

export class KeyFilter {
  readonly #store: Pick<KeyValueStore, 'iterator'>;
  readonly #words: Int32Array;
  #state: 'unscanned' | 'scanning' | 'complete' | 'failed' | 'closed' = 'unscanned';
  #scanning: Promise<void> = Promise.resolve();
  #addedCount = 0;
  #deletedCount = 0;
  #scannedCount = 0;
  /** The scan has added all keys with a lower first byte. */
  #scannedBefore = 0;

  constructor(store: Pick<KeyValueStore, 'iterator'>, bytes: number) {
    this.#store = store;
    this.#words = new Int32Array(Math.ceil(bytes / Int32Array.BYTES_PER_ELEMENT));
    this.scan();
  }

  /**
   * It is full with a key for each byte. The keys must also have doubled, so that scans cost little for each write,
   * unless the filter is too full to count that far.
   * A new filter answers only for what it has scanned, and ends up as full unless many of the keys are gone.
   */
  get needsRebuild(): boolean {
    if (this.#state === 'failed') return true;
    if (this.#state !== 'complete' || 2 * this.#deletedCount < this.#addedCount) return false;
    const bytes = this.#words.byteLength;
    const isSaturated = this.#addedCount > SATURATED_KEYS_PER_BYTE * bytes && this.#deletedCount > this.#scannedCount;
    return isSaturated || this.#addedCount > Math.max(bytes, 2 * this.#scannedCount);
  }

  add(key: Uint8Array): void {
    if (!this.#probe(key, true)) this.#addedCount++;
  }

  noteDeletion(): void {
    this.#deletedCount++;
  }

  mayHave(key: Uint8Array): boolean {
    return (key[0] ?? UNFILTERED_BYTE) >= this.#scannedBefore || this.#probe(key, false);
  }

  /** True if the key's bits were set. All three lie in one word, which costs one cache miss. */
  #probe(key: Uint8Array, sets: boolean): boolean {
    if (key.length > KEY_BYTES_MAX) return true;
    let place = 0x811c9dc5;
    let bits = 0;
    for (const byte of key) {
      place = Math.imul(place ^ byte, 0x01000193);
      bits = Math.imul(bits + place, 0x9e3779b1);
    }
    const at = ((place ^ (place >>> 15)) >>> 0) % this.#words.length;
    const mask = (1 << (bits >>> 27)) | (1 << (bits >>> 22)) | (1 << (bits >>> 17));
    const word = this.#words[at] ?? 0;
    if (sets) this.#words[at] = word | mask;
    return (word & mask) === mask;
  }

  /** Begins the scan anew. Call it when a batch completes that has not added its keys. */
  scan(): void {
    if (this.#state === 'closed') return;
    this.#state = 'unscanned';
    this.#scannedBefore = 0;
    this.#scanning = this.#scanning
      .then(() => this.#scan())
      .catch((error: unknown) => {
        // The filter stays incomplete, so the request that needs a damaged record reports it.
        if (!isDataDamage(error)) throw error;
        if (this.#isScanning()) this.#state = 'failed';
      });
  }

  async #scan(): Promise<void> {
    if (this.#state !== 'unscanned') return;
    this.#state = 'scanning';
    this.#scannedCount = 0;
    for (let byte = 0; byte < UNFILTERED_BYTE && this.#isScanning(); byte++) {
      await this.#scanRange(byte);
      if (this.#isScanning()) this.#scannedBefore = byte + 1;
    }
    if (this.#isScanning()) this.#state = 'complete';
  }

  async #scanRange(byte: number): Promise<void> {
    const iterator = this.#store.iterator({ start: Buffer.of(byte), end: Buffer.of(byte + 1), keysOnly: true });
    try {
      while (this.#isScanning()) {
        const beganMs = performance.now();
        const entries = await iterator.nextv(SCAN_PACE.keys);
        if (entries.length === 0) return;
        for (const [key] of entries) this.add(key);
        this.#scannedCount += entries.length;
        await setTimeout(SCAN_PACE.rest * (performance.now() - beganMs));
      }
    } finally {
      await iterator.close();
    }
  }

  #isScanning(): boolean {
    return this.#state === 'scanning';
  }

  close(): Promise<void> {
    this.#state = 'closed';
    this.#scannedBefore = 0;
    return this.#scanning;
  }
}
