/**
 * The elements of a large collection and the pages of a long string are stored under an id, apart from their key. This
 * file assigns such ids, writes the record that names the key of an id, and tells the sweeper when an id has no key.
 *
 * Everything here writes into the open batch only, so truncating the batch undoes it.
 */
import { assert } from '../../../base/assert.ts';
import type { Timestamp } from '../../../base/ids.ts';
import { type LargeCollection, newCollectionId } from '../../../values/collections/large.ts';
import { type PagedString, pagesIdOf } from '../../../values/string.ts';
import { idsOf, type StoredApart } from '../../../values/stored-ids.ts';
import type { Batch } from '../batch.ts';
import type { CommitClock } from '../commit-clock.ts';
import type { EvaluationContext, EvaluationHost } from '../evaluation-context.ts';
import type { MovedCollections } from '../moved-collections.ts';
import {
  deleteElementRecord,
  type ElementTarget,
  needsId,
  putElementRecord,
  putPageRecords,
} from '../record-writer.ts';
import type { ResidentKey } from '../cache/resident-key.ts';
import type { StagedString } from '../staged-content.ts';

/** The element without a name records which key owns the collection. */
const OWNER = '';

type OwnerContext = Pick<EvaluationContext, 'host' | 'batch' | 'staged' | 'sweeper'>;

export class SubrecordOwners {
  /** Arguments of the present evaluation that are staged, and not yet the value of a key. */
  stagedStrings: readonly StagedString[] = [];
  readonly #context: OwnerContext;
  readonly #host: EvaluationHost;
  readonly #batch: Batch;
  readonly #clock: Pick<CommitClock, 'timestamp'>;
  readonly #moved: MovedCollections;

  constructor(context: OwnerContext, clock: Pick<CommitClock, 'timestamp'>, moved: MovedCollections) {
    this.#context = context;
    this.#host = context.host;
    this.#batch = context.batch;
    this.#clock = clock;
    this.#moved = moved;
  }

  /**
   * Returns the string with the location of its pages: either they are stored already, or they go where those of the
   * key's present value are, or they are written here under a new id.
   */
  placed(resident: ResidentKey, value: PagedString): PagedString {
    // Missing pages cannot be written anywhere else.
    if (value.missingCount > 0) return value;
    // Old pages that are stored under the key are deleted with the versions that they belong to.
    if (this.#host.data.trimsVersions) return value.under('');
    const slot = this.#host.slotOf(resident.key);
    const found = this.stagedStrings.find((one) => one.slot === slot && one.isPagesOf(value));
    if (found !== undefined) {
      // An id belongs to one key: a copy within the same evaluation has pages of its own.
      this.stagedStrings = this.stagedStrings.filter((one) => one !== found);
      return value.under(found.id);
    }
    if (!needsId(value, resident.value)) return value.under(pagesIdOf(resident.value));
    const id = newCollectionId(this.#host.random);
    putPageRecords(this.#batch, { slot, id, timestamp: this.#clock.timestamp }, value);
    return value.under(id);
  }

  /** Its elements, which were in memory only, get records, unless they were staged or come from another key. */
  storeElements(resident: ResidentKey, collection: LargeCollection): void {
    if (this.#moved.has(collection.id)) {
      for (const id of idsOf(collection)) this.own(resident, id);
      return;
    }
    const isWritten = collection.id !== '';
    collection.storedOrder = null;
    assert(!isWritten || this.#context.staged.keeps(collection.id), 'two keys hold one collection');
    if (!isWritten) collection.id = newCollectionId(this.#host.random);
    const { slot, id, timestamp } = this.own(resident, collection.id);
    if (isWritten) return;
    for (const [name, payload] of collection.entries()) {
      const storedName = collection.storedName(name);
      putElementRecord(this.#batch, { slot, id, storedName, timestamp, isReplaced: false }, payload);
    }
  }

  /** Writes the owner record, which names the key that owns the elements or pages under an id. */
  own(resident: ResidentKey, id: string): ElementTarget {
    const owner = this.elementTarget(resident, id, OWNER, this.#moved.has(id));
    putElementRecord(this.#batch, owner, String.fromCharCode(resident.namespace) + resident.key);
    return owner;
  }

  /** The key no longer holds the value. Its elements or pages are deleted later, incrementally (leader/sweeper.ts). */
  leave(resident: ResidentKey, value: StoredApart): void {
    for (const id of idsOf(value)) this.disown(resident, id, resident.version);
  }

  /** Deletes the owner record of an id. */
  disown(resident: ResidentKey, id: string, timestamp: Timestamp): void {
    const target = { ...this.elementTarget(resident, id, OWNER), timestamp };
    deleteElementRecord(this.#batch, target);
    const dead = { slot: target.slot, id, index: this.#batch.index };
    this.#context.sweeper.reclaim(dead, this.#host.clock.monotonicMs());
  }

  elementTarget({ key, version }: ResidentKey, id: string, storedName: string, isReplaced = true): ElementTarget {
    return { slot: this.#host.slotOf(key), id, storedName, timestamp: version, isReplaced };
  }
}
