/**
 * Writes the records of changed keys into the open batch.
 *
 * The record of a collection is written once, when the batch closes, however many evaluations have changed it. While
 * versions are kept for point-in-time reads, it is written at the end of each evaluation. Until then the key is
 * *unsaved*, and remembers the content of its stored record, which the new one replaces.
 *
 * Hot path (bench: compat/bench, SET and HSET).
 */
import { assert } from '../../base/assert.ts';
import type { Timestamp } from '../../base/ids.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import { SMALL_BYTES_MAX } from '../../values/collections/packed.ts';
import { COLLECTIONS } from '../../values/collections/types.ts';
import type { Batch } from './batch.ts';
import type { EvaluationContext, EvaluationHost } from './evaluation-context.ts';
import { deleteKeyRecords, putKeyRecords } from './record-writer.ts';
import type { ResidentTable } from './cache/resident.ts';
import type { ResidentKey, SavedKey } from './cache/resident-key.ts';
import { writeCounts } from './stored/stored-counts.ts';
import type { Namespaces } from './namespaces.ts';

/** Bytes that an unsaved record takes in the batch, with a key of common length. */
const UNSAVED_BYTES = SMALL_BYTES_MAX + 128;

type SaveContext = Pick<EvaluationContext, 'host' | 'batch' | 'orders' | 'blockSplits'>;

export class UnsavedKeys {
  readonly #context: SaveContext;
  readonly #host: EvaluationHost;
  readonly #batch: Batch;
  readonly #residents: Pick<ResidentTable, 'holds'>;
  readonly #namespaces: Pick<Namespaces, 'flushedAt'>;
  /** Keys that became unsaved in this batch; some may have been saved since. */
  readonly #unsaved: ResidentKey[] = [];
  /** Keys that have changed in this batch, and hold a collection that may have a stored order. */
  readonly #orderable = new Set<ResidentKey>();

  constructor(
    context: SaveContext,
    residents: Pick<ResidentTable, 'holds'>,
    namespaces: Pick<Namespaces, 'flushedAt'>,
  ) {
    this.#context = context;
    this.#host = context.host;
    this.#batch = context.batch;
    this.#residents = residents;
    this.#namespaces = namespaces;
  }

  get keys(): readonly ResidentKey[] {
    return this.#unsaved;
  }

  /** Forgets the keys after the first `count`, whose changes were undone. */
  truncate(count: number): void {
    this.#unsaved.length = count;
  }

  /** Writes the records of all unsaved keys. Called outside of an evaluation, or at its end. */
  saveAll(): void {
    for (const resident of this.#unsaved) {
      this.save(resident);
      const { value } = resident;
      if (value instanceof LargeCollection && COLLECTIONS[value.type].hasStoredOrder) this.#orderable.add(resident);
    }
    this.#unsaved.length = 0;
  }

  /** Writes the counts of the stored orders that have changed. Called after `saveAll`, when the batch closes. */
  saveCounts(): void {
    if (this.#orderable.size === 0) return;
    for (const resident of this.#orderable) {
      if (!this.#residents.holds(resident)) continue;
      const counts = writeCounts(this.#host, this.#batch, resident, resident.version);
      if (counts?.hasLargeBlock === true) this.#context.blockSplits.start(resident);
      this.#context.orders.review(resident);
    }
    this.#orderable.clear();
  }

  /** Upper bound of the bytes that `saveAll` will write. */
  get bytesMax(): number {
    return this.#unsaved.length * UNSAVED_BYTES;
  }

  /** The record of the key is written later. The second argument is its state before the change. */
  defer(resident: ResidentKey, { value, version }: SavedKey, isExpiryOnly = false): void {
    const { unsaved } = resident;
    if (unsaved?.isExpiryOnly === true) resident.unsaved = { ...unsaved, isExpiryOnly };
    if (unsaved !== null) return;
    resident.unsaved = { value, version, isExpiryOnly };
    this.#unsaved.push(resident);
  }

  /** Writes the record of a key that has just changed. `before` is its state before the change. */
  saveNow(resident: ResidentKey, before: SavedKey, forgetsPast: boolean, isExpiryOnly: boolean): void {
    const saved = resident.unsaved ?? before;
    resident.unsaved = null;
    this.#putRecords(resident, saved, forgetsPast, isExpiryOnly);
  }

  /** Deletes the record of a key that is about to be deleted. */
  delete(resident: ResidentKey, timestamp: Timestamp): void {
    const { value, version } = resident.unsaved ?? resident;
    resident.unsaved = null;
    // A key that was created and deleted within one batch was never stored.
    if (value === undefined) return;
    const { namespace, key } = resident;
    deleteKeyRecords(
      this.#batch,
      { slot: this.#host.slotOf(key), namespace, key, timestamp, replaces: version },
      value,
    );
  }

  /** Writes the record of the key if it is unsaved. */
  save(resident: ResidentKey): void {
    const { unsaved } = resident;
    if (unsaved === null) return;
    resident.unsaved = null;
    this.#putRecords(resident, unsaved, false, unsaved.isExpiryOnly === true);
  }

  /** The second argument is the record that the new one replaces. */
  #putRecords(
    resident: ResidentKey,
    { value: old, version }: SavedKey,
    forgetsPast: boolean,
    isExpiryOnly: boolean,
  ): void {
    const { namespace, key, value, expiresAtMs } = resident;
    assert(value !== undefined, 'a key that is absent has no record');
    putKeyRecords(this.#batch, {
      slot: this.#host.slotOf(key),
      namespace,
      key,
      old,
      value,
      expiresAtMs,
      lockMark: resident.lockMark,
      timestamp: resident.version,
      // A flush may have left a record of this key that was not read since.
      replaces: old === undefined ? this.#namespaces.flushedAt(namespace) : version,
      isReplacedUnknown: old === undefined,
      forgetsPast,
      isExpiryOnly,
    });
  }
}
