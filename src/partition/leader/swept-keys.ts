/**
 * Handles the records that the sweep finds. If a key is in memory, its object decides, because the record may be
 * outdated.
 */
import type { LogIndex } from '../../base/ids.ts';
import { bareId } from '../../base/subrecord-ids.ts';
import { elementNameOf, isElement } from '../../storage/data/keys.ts';
import { hasFieldExpired } from '../../values/collections/field-ttl.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import { idsOf, isStoredApart } from '../../values/stored-ids.ts';
import type { Namespace } from '../../values/value.ts';
import { isSuspend, WrongPartition } from '../evaluate/evaluation-interrupts.ts';
import type { ScannedRecord } from '../records/scanned-record.ts';
import type { KeyName } from '../records/transaction-parts.ts';
import type { DiskReads } from './disk-reads.ts';
import type { Swept, SweepTarget } from './sweeper.ts';
import type { LeaderHost } from './leader-host.ts';
import type { Evaluator } from './evaluator.ts';
import type { LeaderTime } from './leader-time.ts';

interface Owner extends KeyName {
  /** Elements that are not in memory may have expired. */
  readonly mayHoldExpired: boolean;
  /** Some of its elements expire. */
  readonly hasFieldTtls?: boolean;
}

interface FoundCollection {
  readonly id: string;
  readonly owner: Owner | null;
}

export class SweptKeys implements SweepTarget {
  readonly #host: Pick<LeaderHost, 'appliedIndex' | 'isActive' | 'isBackedUp' | 'reader' | 'slotOf'>;
  readonly #evaluator: Evaluator;
  readonly #time: LeaderTime;
  readonly #staged: { keeps(id: string): boolean };
  readonly #diskReads: DiskReads;

  constructor(
    host: Pick<LeaderHost, 'appliedIndex' | 'isActive' | 'isBackedUp' | 'reader' | 'slotOf'>,
    evaluator: Evaluator,
    {
      time,
      diskReads,
      staged,
    }: { readonly staged: { keeps(id: string): boolean }; readonly time: LeaderTime; readonly diskReads: DiskReads },
  ) {
    this.#host = host;
    this.#evaluator = evaluator;
    this.#time = time;
    this.#staged = staged;
    this.#diskReads = diskReads;
  }

  get isOver(): boolean {
    return this.#evaluator.isOver;
  }

  get isBusy(): boolean {
    const { isOpen, view } = this.#evaluator;
    const { locks } = view.participants;
    return this.#host.isBackedUp || !this.#host.isActive || isOpen || locks.exclusiveHolder !== null;
  }

  wakeAt(atMs: number): void {
    this.#time.wakeAt(atMs);
  }

  get appliedIndex(): LogIndex {
    return this.#host.appliedIndex;
  }

  sweep(records: readonly ScannedRecord[]): Swept {
    const { view } = this.#evaluator;
    this.#evaluator.beginInBackground();
    let swept = 0;
    let areLasting = true;
    let collection: FoundCollection = { id: '', owner: null };
    for (const record of records) {
      const { namespace, key } = record;
      if (record.dueAtMs !== 0) areLasting = false;
      if (isElement(record.recordKey)) {
        if (this.#staged.keeps(key) || view.changes.moved.has(key)) {
          areLasting = false;
          continue;
        }
        if (key !== collection.id) collection = { id: key, owner: this.#ownerOf(record) };
        if (collection.owner !== null) {
          if (collection.owner.hasFieldTtls === true) areLasting = false;
          if (hasFieldExpired(record.dueAtMs, view.nowMs) && this.#endStored(collection.owner, record)) swept++;
          continue;
        }
        // For elements, any earlier timestamp indicates that there is a record.
        view.changes.dropDead(record.recordKey, view.timestamp - 1);
        swept++;
        continue;
      }
      if (record.timestamp <= view.namespaces.flushedAt(namespace)) {
        areLasting = false;
        const resident = view.residents.get(namespace, key);
        if (resident !== undefined && (resident.value !== undefined || resident.changedIndex > this.#host.appliedIndex))
          continue;
        // The page was read some time ago: since then the key may have been set, applied, and evicted.
        if (this.#host.reader.storedTimestamp(record.recordKey) !== record.timestamp) continue;
        view.changes.dropDead(record.recordKey, record.timestamp);
        swept++;
      } else if (record.isKeyRecord && hasFieldExpired(record.dueAtMs, view.nowMs)) {
        this.#expireStored(namespace, key);
        swept++;
      }
    }
    if (view.hasChanged) this.#evaluator.keepChanges();
    return {
      count: swept,
      mayHoldExpired: collection.owner?.mayHoldExpired === true,
      areLasting: areLasting && swept === 0,
    };
  }

  /**
   * The key that holds the collection to which an element belongs; null if there is none. Then the collection never
   * comes back, because each has an id of its own.
   */
  #ownerOf({ slot, key: id }: ScannedRecord): Owner | null {
    const { reader } = this.#host;
    const owner = reader.readElement(slot, id, '');
    if (owner === undefined) return null;
    const namespace = owner.charCodeAt(0);
    const key = owner.slice(1);
    // A split never separates a live key from its records, but a flush leaves their owner record behind.
    if (!this.#isHere(key)) return null;
    const { residents, namespaces, nowMs } = this.#evaluator.view;
    const resident = residents.get(namespace, key);
    const stored = resident === undefined ? reader.readKey(namespace, key) : undefined;
    const isLive = stored !== undefined && stored.timestamp > namespaces.flushedAt(namespace);
    const value = isLive ? (stored.value ?? stored.unread) : resident?.value;
    if (!isStoredApart(value) || !idsOf(value).map(bareId).includes(id)) return null;
    if (!(value instanceof LargeCollection) || bareId(value.id) !== id)
      return { namespace, key, mayHoldExpired: false };
    // If all are in memory, the expiry heap knows them.
    return {
      namespace,
      key,
      mayHoldExpired: !value.isFullyLoaded && hasFieldExpired(value.nextFieldExpiryMs, nowMs),
      hasFieldTtls: value.nextFieldExpiryMs !== 0,
    };
  }

  #isHere(key: string): boolean {
    try {
      this.#host.slotOf(key);
      return true;
    } catch (thrown) {
      if (thrown instanceof WrongPartition) return false;
      throw thrown;
    }
  }

  /** Deletes an element that has expired; false if that is impossible now, or if the element was changed since. */
  #endStored({ namespace, key, mayHoldExpired }: Owner, { recordKey }: ScannedRecord): boolean {
    if (!mayHoldExpired) return false;
    const { view } = this.#evaluator;
    this.#forgetAbsent(namespace, key);
    const before = view.expired.length;
    try {
      const value = view.peek(namespace, key)?.value;
      if (!(value instanceof LargeCollection) || value.isForgetful) return false;
      // Reading the element brings it into memory, and the next look-up of the key deletes it.
      const isEnded = view.element(namespace, key, value.nameOf(elementNameOf(recordKey))) === undefined;
      if (isEnded && view.expired.length > before) view.peek(namespace, key);
      return isEnded;
    } catch (thrown) {
      if (isSuspend(thrown, 'release')) return false;
      throw thrown;
    }
  }

  /** A collection that remembers many absent elements leaves memory, if the store knows them too. */
  #forgetAbsent(namespace: Namespace, key: string): void {
    const { residents } = this.#evaluator.view;
    const resident = residents.get(namespace, key);
    if (resident === undefined || !(resident.value instanceof LargeCollection) || !resident.value.isForgetful) return;
    if (resident.changedIndex <= this.#host.appliedIndex && resident.pinCount === 0) residents.drop(resident);
  }

  #expireStored(namespace: Namespace, key: string): void {
    try {
      this.#evaluator.view.peek(namespace, key);
    } catch (thrown) {
      // A transaction holds the key. It is in memory, so the expiry heap deletes it when it is released.
      if (isSuspend(thrown, 'release')) return;
      if (!isSuspend(thrown, 'key')) throw thrown;
      // A long value: once it is in memory, the expiry heap deletes it.
      this.#diskReads.loadInBackground(thrown.need.name);
    }
  }
}
