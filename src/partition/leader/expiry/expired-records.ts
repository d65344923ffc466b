/**
 * Brings keys and fields that have expired into the leader's memory, where the expiry heap deletes them like any other
 * (expiries.ts). The index and the sweeper only name candidates: memory decides if it has the key, and else LevelDB.
 *
 * Loading changes nothing and reveals nothing, so it does not wait for transactions.
 */
import type { Slot } from '../../../base/ids.ts';
import { bareId } from '../../../base/subrecord-ids.ts';
import type { DecodedKey } from '../../../storage/data/keys.ts';
import { isCollection } from '../../../values/codec.ts';
import { earlierOf, fieldExpiryOf, hasFieldExpired } from '../../../values/collections/field-ttl.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import type { Value } from '../../../values/value.ts';
import { WrongPartition } from '../../evaluate/evaluation-interrupts.ts';
import type { EvaluationView } from '../../evaluate/evaluation-view.ts';
import type { ResidentKey } from '../../evaluate/cache/resident-key.ts';
import { EXPIRED_PER_CYCLE_MAX } from '../../limits.ts';
import type { KeyLock } from '../../records/key-locks.ts';
import type { BeforeRead, LoadedKey } from '../../records/record-reader.ts';
import type { KeyName } from '../../records/transaction-parts.ts';
import type { LeaderHost } from '../leader-host.ts';

/** A key's record, or that of an element. */
type RecordName = Pick<DecodedKey, 'slot' | 'namespace' | 'key' | 'kind' | 'element'>;

/** `resident` is set if the key is in memory, and otherwise `stored` if it is on disk. An absent key has neither. */
interface FoundKey extends KeyName {
  readonly resident: ResidentKey | undefined;
  /** A long string comes without its pages. */
  readonly stored: LoadedKey | undefined;
}

type ExpiredRecordsHost = Pick<LeaderHost, 'reader' | 'appliedIndex' | 'lastIndex' | 'prioritizeUpTo'>;

interface ExpiredRecordsParts {
  readonly view: EvaluationView;
  readonly staged: { keeps(id: string): boolean };
}

export class ExpiredRecords {
  /** The keys and fields that were loaded so far, and their memory. */
  loadedCount = 0;
  loadedBytes = 0;
  /** By id, the locked hashes whose expired fields were left on disk, with the earliest expiry among those. */
  readonly skipped = new Map<string, { readonly lock: KeyLock; readonly dueMs: number }>();
  readonly #host: ExpiredRecordsHost;
  readonly #parts: ExpiredRecordsParts;

  constructor(host: ExpiredRecordsHost, parts: ExpiredRecordsParts) {
    this.#host = host;
    this.#parts = parts;
  }

  /**
   * Loads the record if it has expired. False if it must be tried again later. Call it between evaluations. Nothing is
   * loaded if `before` throws.
   */
  load(record: RecordName, nowMs: number, before?: BeforeRead): boolean {
    if (record.kind === 'element') return this.#loadField(record, nowMs, before);
    this.#loadKey(record, nowMs, before);
    return true;
  }

  /** The key that the owner record of an id names. It may hold another value by now. */
  ownerOf(slot: Slot, id: string, before?: BeforeRead): FoundKey | undefined {
    const owner = this.#host.reader.readElement(slot, id, '', before);
    if (owner === undefined) return undefined;
    try {
      return this.#find({ namespace: owner.charCodeAt(0), key: owner.slice(1) }, before);
    } catch (thrown) {
      // A split never separates a live key from its records, but a flush leaves their owner record behind.
      if (thrown instanceof WrongPartition) return undefined;
      throw thrown;
    }
  }

  #loadKey(name: KeyName, nowMs: number, before?: BeforeRead): void {
    const { stored } = this.#find(name, before);
    // Only a sequence can be too long to be read at once, and it does not expire.
    if (stored === undefined || stored.value === null) return;
    const { value, expiresAtMs } = stored;
    const fieldDueMs = isCollection(value) ? value.nextDueMs : 0;
    if (!hasFieldExpired(earlierOf(expiresAtMs, fieldDueMs), nowMs)) return;
    this.loadedCount++;
    this.loadedBytes += this.#parts.view.stored.admit(name.namespace, name.key, value, stored).memoryBytes;
  }

  #loadField({ slot, key: id, element }: RecordName, nowMs: number, before?: BeforeRead): boolean {
    const { reader, appliedIndex } = this.#host;
    const { residents, changes } = this.#parts.view;
    // The owner record does not name the key that holds the hash yet.
    if (changes.moved.has(id) || this.#parts.staged.keeps(id)) return this.#afterApplying();
    const payload = reader.readElement(slot, id, element, before);
    if (payload === undefined || !hasFieldExpired(fieldExpiryOf(payload), nowMs)) return true;
    const resident = this.#holderOf(slot, id, before);
    const hash = resident?.value;
    if (resident === undefined || !isCollectionWith(id, hash)) return true;
    const name = hash.nameOf(element);
    if (hash.find(name) !== null) return true;
    // To bound memory, loading stops while the hash has too many expired fields or remembers too many deleted ones.
    if (hash.endedCount(nowMs) >= EXPIRED_PER_CYCLE_MAX)
      return this.#skipIfLocked(id, resident, fieldExpiryOf(payload));
    if (hash.isForgetful && !hash.forgetAbsent(resident.changedIndex, appliedIndex)) return this.#afterApplying();
    hash.admit(name, payload);
    this.loadedCount++;
    this.loadedBytes += payload.length;
    residents.charge(resident);
    changes.schedule(resident);
    return true;
  }

  /** No field is deleted while a transaction holds the hash, so its entries in the index would hold up all others. */
  #skipIfLocked(id: string, { lock }: ResidentKey, dueMs: number): boolean {
    if (lock?.admits(null, true) !== false) return false;
    this.skipped.set(id, { lock, dueMs: Math.min(dueMs, this.skipped.get(id)?.dueMs ?? dueMs) });
    return true;
  }

  /** The field is loaded in a later cycle, when LevelDB has the present entries. */
  #afterApplying(): false {
    this.#host.prioritizeUpTo(this.#host.lastIndex);
    return false;
  }

  /** The owner of a collection, in memory. It is loaded only if it still holds the collection. */
  #holderOf(slot: Slot, id: string, before?: BeforeRead): ResidentKey | undefined {
    const owner = this.ownerOf(slot, id, before);
    if (owner?.stored === undefined || !isCollectionWith(id, owner.stored.value)) return owner?.resident;
    return this.#parts.view.stored.admit(owner.namespace, owner.key, owner.stored.value, owner.stored);
  }

  #find({ namespace, key }: KeyName, before?: BeforeRead): FoundKey {
    const { residents, namespaces } = this.#parts.view;
    const resident = residents.get(namespace, key);
    const isKnown = resident !== undefined || residents.isFullyLoaded(namespace);
    const read = isKnown ? undefined : this.#host.reader.readKey(namespace, key, before);
    if (read === undefined || read.timestamp <= namespaces.flushedAt(namespace))
      return { namespace, key, resident, stored: undefined };
    return { namespace, key, resident, stored: read.unread === undefined ? read : { ...read, value: read.unread } };
  }
}

function isCollectionWith(id: string, value: Value | null | undefined): value is LargeCollection {
  return value instanceof LargeCollection && bareId(value.id) === id;
}
