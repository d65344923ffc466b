/**
 * Handles the records that the sweep finds. A record may be outdated, so a key in memory decides about its elements and
 * its expiry.
 */
import type { LogIndex } from '../../base/ids.ts';
import { bareId } from '../../base/subrecord-ids.ts';
import { decodeRecordKey, isElement } from '../../storage/data/keys.ts';
import { hasFieldExpired } from '../../values/collections/field-ttl.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import { idsOf, isStoredApart } from '../../values/stored-ids.ts';
import { BackgroundReads, STOPS_MAX } from '../records/background-reads.ts';
import type { ScannedRecord } from '../records/scanned-record.ts';
import type { Evaluator } from './evaluator.ts';
import type { ExpiredRecords } from './expiry/expired-records.ts';
import type { LeaderHost } from './leader-host.ts';
import type { LeaderTime } from './leader-time.ts';

export interface Swept {
  readonly count: number;
  /** The last record is an element of a collection in which others may have expired. */
  readonly mayHoldExpired: boolean;
  /** True if no record needs another visit. */
  readonly areLasting: boolean;
}

interface Owner {
  /** Elements that are not in memory may have expired. */
  readonly mayHoldExpired: boolean;
  /** Some of its elements expire. */
  readonly hasFieldTtls: boolean;
}

const LASTING_OWNER: Owner = { mayHoldExpired: false, hasFieldTtls: false };

interface FoundCollection {
  readonly id: string;
  readonly owner: Owner | null;
}

type SweptKeysHost = Pick<LeaderHost, 'appliedIndex' | 'isActive' | 'pressure' | 'reader'>;

interface SweptKeysParts {
  readonly staged: { keeps(id: string): boolean };
  readonly time: LeaderTime;
  readonly expiries: { readonly isIndexed: boolean };
  readonly records: ExpiredRecords;
}

export class SweptKeys {
  readonly #host: SweptKeysHost;
  readonly #evaluator: Evaluator;
  readonly #parts: SweptKeysParts;

  constructor(host: SweptKeysHost, evaluator: Evaluator, parts: SweptKeysParts) {
    this.#host = host;
    this.#evaluator = evaluator;
    this.#parts = parts;
  }

  /** True while there is no expiry index, so that only a walk finds what expires outside of memory. */
  get findsExpired(): boolean {
    return !this.#parts.expiries.isIndexed;
  }

  get isOver(): boolean {
    return this.#evaluator.isOver;
  }

  /** True while the log accepts no writes, or LevelDB lags behind: the sweep then waits. */
  get isBusy(): boolean {
    const { isOpen, view } = this.#evaluator;
    const { locks } = view.participants;
    return !this.#host.pressure.takesUpkeep || !this.#host.isActive || isOpen || locks.exclusiveHolder !== null;
  }

  get readFailed(): Evaluator['readFailed'] {
    return this.#evaluator.readFailed;
  }

  wakeAt(atMs: number): void {
    this.#parts.time.wakeAt(atMs);
  }

  get appliedIndex(): LogIndex {
    return this.#host.appliedIndex;
  }

  get lastChangeIndex(): LogIndex {
    return this.#evaluator.lastChangeIndex;
  }

  /** Prefetches the keys that the elements among these records belong to, which `sweep` looks up. */
  async prefetchOwners(records: readonly ScannedRecord[]): Promise<void> {
    const { prefetcher } = this.#host.reader;
    if (!prefetcher.isActive) return;
    const slots = new Map(records.filter(({ recordKey }) => isElement(recordKey)).map(({ key, slot }) => [key, slot]));
    for (let round = 0; round < STOPS_MAX && slots.size > 0 && !this.isOver && !this.isBusy; round++) {
      const reads = new BackgroundReads(prefetcher);
      for (const [id, slot] of slots)
        if (reads.attempt((before) => this.#parts.records.ownerOf(slot, id, before)) !== null) slots.delete(id);
      await reads.fetch();
    }
  }

  /** Deletes dead records among these, and has expired ones deleted. */
  sweep(records: readonly ScannedRecord[]): Swept {
    const { view } = this.#evaluator;
    this.#evaluator.beginInBackground();
    const { findsExpired } = this;
    let swept = 0;
    let areLasting = true;
    let collection: FoundCollection = { id: '', owner: null };
    for (const record of records) {
      const { namespace, key } = record;
      if (findsExpired && record.dueAtMs !== 0) areLasting = false;
      if (isElement(record.recordKey)) {
        if (this.#parts.staged.keeps(key) || view.changes.moved.has(key)) {
          areLasting = false;
          continue;
        }
        if (key !== collection.id) collection = { id: key, owner: this.#ownerOf(record) };
        if (collection.owner !== null) {
          if (!findsExpired) continue;
          if (collection.owner.hasFieldTtls) areLasting = false;
          if (collection.owner.mayHoldExpired && this.#loadIfExpired(record)) swept++;
          continue;
        }
        // A deletion names the version that it replaces. For an element, any earlier timestamp will do.
        view.changes.dropDead(record.recordKey, view.timestamp - 1);
        swept++;
        continue;
      }
      if (record.timestamp <= view.namespaces.flushedAt(namespace)) {
        areLasting = false;
        // A prepared transaction may commit at an earlier timestamp, so the deletion would hide its write.
        if (view.participants.locks.find(namespace, key)?.writer?.isPrepared === true) continue;
        // The key may have been set again by a change that LevelDB does not have yet.
        if ((view.residents.peek(namespace, key)?.changedIndex ?? 0) > this.#host.appliedIndex) continue;
        // The record was read some time ago: since then the key may have been set and applied.
        if (this.#host.reader.readRecord(record.recordKey)?.timestamp !== record.timestamp) continue;
        view.changes.dropDead(record.recordKey, record.timestamp);
        swept++;
      } else if (findsExpired && this.#loadIfExpired(record)) swept++;
    }
    if (view.hasChanged) this.#evaluator.keepChanges();
    return {
      count: swept,
      mayHoldExpired: findsExpired && collection.owner?.mayHoldExpired === true,
      areLasting,
    };
  }

  /**
   * Describes the key that holds the collection of an element; null if there is none. Then the collection never
   * comes back, because each has an id of its own.
   */
  #ownerOf({ slot, key: id }: ScannedRecord): Owner | null {
    const owner = this.#parts.records.ownerOf(slot, id);
    const value = owner?.resident === undefined ? owner?.stored?.value : owner.resident.value;
    if (!isStoredApart(value) || !idsOf(value).map(bareId).includes(id)) return null;
    if (!(value instanceof LargeCollection) || bareId(value.id) !== id) return LASTING_OWNER;
    // If all are in memory, the expiry heap knows them.
    return {
      mayHoldExpired: !value.isFullyLoaded && hasFieldExpired(value.nextFieldExpiryMs, this.#evaluator.view.nowMs),
      hasFieldTtls: value.nextFieldExpiryMs !== 0,
    };
  }

  /** True if the record has expired and will be deleted soon. */
  #loadIfExpired({ recordKey, dueAtMs }: ScannedRecord): boolean {
    const { nowMs } = this.#evaluator.view;
    return hasFieldExpired(dueAtMs, nowMs) && this.#parts.records.load(decodeRecordKey(recordKey), nowMs);
  }
}
