/**
 * Copies of replaced records that a power cut could still remove.
 *
 * When history is switched on, existing records have no copies among the versions. The first change of such a record
 * copies it, in the same batch. But a power cut may remove that batch while a later batch for the same record survives.
 * Then the replaced record would be lost: it is neither under its key, nor among the versions, nor in the part of the
 * log that is replayed. So until a sync has made the first batch durable, every further change of the record writes the
 * copy again.
 *
 * `isFull` limits the memory: the applier then waits for a sync before the next batch.
 */
import type { Timestamp } from '../../base/ids.ts';
import { latin1Of } from '../../base/latin1.ts';
import type { StoreBatch } from './key-value-store.ts';

/** Total size of keys and records above which a sync is due. */
const BYTES_MAX = 8 * 1024 * 1024;
/** Bytes that a copy counts for in addition to its data. */
const OVERHEAD_BYTES = 200;

interface Copy {
  readonly versionKey: Uint8Array;
  readonly sealed: Uint8Array;
  /** The copy is not needed any more once the floor has reached this. */
  readonly supersededAt: Timestamp;
}

export class ReplacedCopies {
  /** By record key, one character per byte. */
  #volatile = new Map<string, Copy>();
  /** Copies that the sync in progress covers. */
  #syncing = new Map<string, Copy>();
  #volatileBytes = 0;

  get isFull(): boolean {
    return this.#volatileBytes > BYTES_MAX;
  }

  /** `sealed` must not be changed afterwards. */
  remember(recordKey: Uint8Array, copy: Copy): void {
    this.#volatile.set(latin1Of(recordKey), copy);
    this.#volatileBytes += copy.versionKey.length + copy.sealed.length + OVERHEAD_BYTES;
  }

  /** Adds the copy of a record that is changed again, if a power cut could still remove it. */
  addTo(batch: StoreBatch, recordKey: Uint8Array, floor: Timestamp): void {
    if (this.#volatile.size === 0 && this.#syncing.size === 0) return;
    const name = latin1Of(recordKey);
    const copy = this.#volatile.get(name) ?? this.#syncing.get(name);
    if (copy !== undefined && copy.supersededAt > floor) batch.put(copy.versionKey, copy.sealed);
  }

  /** A sync begins that covers every batch started so far. `syncEnded` reports its success. */
  syncBegins(): void {
    this.#syncing = this.#volatile;
    this.#volatile = new Map();
    this.#volatileBytes = 0;
  }

  syncEnded(): void {
    this.#syncing = new Map();
  }

  clear(): void {
    this.#volatile = new Map();
    this.#syncing = new Map();
    this.#volatileBytes = 0;
  }
}
