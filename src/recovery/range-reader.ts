/**
 * Reads a range of slots from a replayed replica as the entries of a backup (partition/records/backup/entries.ts), with
 * the changes of committed transactions on top. Only one value, or one chunk of a collection, is in memory at a time.
 *
 * The reader that backups use does not work here. It reads a past timestamp from older versions, which the replay does
 * not write, and it stops at the first damaged record. This one leaves the damaged key out, reports it, and continues.
 */
import { mustExist } from '../base/assert.ts';
import type { Slot } from '../base/ids.ts';
import { slotOfKey } from '../base/slots.ts';
import { u32Text } from '../base/u32-text.ts';
import { isDamage } from '../partition/damage.ts';
import { elementOf, headOf, isInBackup, pieceOf } from '../partition/records/backup/contents.ts';
import { type Content, type Entry, type EntryName, encodeContent } from '../partition/records/backup/entries.ts';
import { shiftedTime } from '../partition/records/backup/times.ts';
import { exchanged } from '../partition/records/databases.ts';
import { isPartitionLock } from '../partition/records/key-locks.ts';
import { partitionWideChangeOf } from '../partition/records/open-transactions.ts';
import type { PartitionState } from '../partition/records/partition-state.ts';
import type { RecordReader } from '../partition/records/record-reader.ts';
import { hasSlot, type SlotSpan } from '../partition/records/slot-spans.ts';
import type { ElementChanges, KeyWrite } from '../partition/records/transaction-parts.ts';
import { entriesIn, type KeyValueStore, type StoreEntry, type StoreRange } from '../storage/data/key-value-store.ts';
import {
  decodeRecordKey,
  elementNameOf,
  elementRange,
  keysEnd,
  recordKeyLength,
  slotOfRecord,
  slotStart,
} from '../storage/data/keys.ts';
import { openRecord } from '../storage/data/records.ts';
import { decodeKeyRecord } from '../values/codec.ts';
import { fieldExpiryOf, valueOf } from '../values/collections/field-ttl.ts';
import { LargeCollection } from '../values/collections/large.ts';
import { NO_MARK } from '../values/lock-marks.ts';
import { PagedString } from '../values/string.ts';
import { DATABASE_COUNT, ONCE_NAMESPACE, type Namespace } from '../values/value.ts';
import type { ValueBlob } from '../values/blob.ts';

export interface RangeSource {
  readonly store: KeyValueStore;
  readonly reader: RecordReader;
  readonly state: PartitionState;
  readonly slots: SlotSpan;
  /** Of committed transactions. Those of other slots are ignored. */
  readonly writes: readonly KeyWrite[];
  readonly wallAheadMs: number;
  /** A key is left out. Without a key, any keys from this slot on may be missing. */
  readonly onDamage: (slot: Slot, key: string | null) => void;
}

export class RangeReader {
  readonly #source: RangeSource;
  /** By namespace: records up to this timestamp are dead. */
  readonly #flushedAt: number[];
  /** By the number of the database. */
  readonly #namespaces: readonly Namespace[];
  readonly #writes = new Map<string, KeyWrite>();

  constructor(source: RangeSource) {
    this.#source = source;
    this.#flushedAt = [...source.state.flushedAt];
    let { namespaces } = source.state.databases;
    for (const write of source.writes) {
      const change = isPartitionLock(write)
        ? mustExist(partitionWideChangeOf(write.key), 'a prepared change was checked')
        : null;
      if (change === null) {
        if (hasSlot(source.slots, slotOfKey(write.key))) this.#add(write);
      } else if (change.kind === 'swap') namespaces = exchanged(namespaces, change);
      else {
        const flushed = namespaces.filter((_, database) => change.what === 'all' || change.what === database);
        for (const namespace of flushed) this.#flushedAt[namespace] = Number.POSITIVE_INFINITY;
      }
    }
    this.#namespaces = namespaces;
  }

  /** Transactions that share a commit may each change some elements of the same collection. */
  #add(write: KeyWrite): void {
    const earlier = this.#writes.get(idOf(write))?.elements ?? [];
    const elements = write.elements && { elements: new Map([...earlier, ...write.elements]) };
    this.#writes.set(idOf(write), { ...write, ...elements });
  }

  async *entries(): AsyncGenerator<Entry> {
    const { slots } = this.#source;
    for (let slot = slots.first; slot <= slots.last;) slot = yield* this.#keysFrom(slot);
    for (const { namespace, key, object, elements, isStaged } of this.#writes.values()) {
      // Only the leader knew which staged elements belong to the key.
      if (isStaged === true) this.#source.onDamage(slotOfKey(key), key);
      else if (object !== null && elements === undefined)
        yield* this.#value({ slot: slotOfKey(key), namespace, key, subkey: '' }, object);
    }
  }

  /** Reads keys until other records, or damage, must be skipped. Returns the slot at which to continue. */
  async *#keysFrom(first: Slot): AsyncGenerator<Entry, Slot> {
    const { slots, onDamage } = this.#source;
    let slot = first;
    try {
      for await (const [recordKey, sealed] of this.#records({ start: slotStart(first), end: keysEnd(slots.last) })) {
        const { namespace, key, kind } = decodeRecordKey(recordKey);
        slot = slotOfRecord(recordKey);
        if (namespace > ONCE_NAMESPACE) return slot + 1;
        const name = { slot, namespace, key, subkey: '' };
        if (kind === 'key' && isInBackup(name)) yield* this.#key(name, [recordKey, sealed]);
      }
      return slots.last + 1;
    } catch (error) {
      if (!isDamage(error)) throw error;
      onDamage(slot, null);
      return slot + 1;
    }
  }

  async *#key(name: EntryName, [recordKey, sealed]: StoreEntry): AsyncGenerator<Entry> {
    const write = this.#writes.get(idOf(name));
    if (write !== undefined && write.elements === undefined) return;
    try {
      const { timestamp, payload } = openRecord(recordKey, sealed);
      if (timestamp <= (this.#flushedAt[name.namespace] ?? 0)) return;
      const { expiresAtMs, lockMark, value = await this.#longValue(name) } = decodeKeyRecord(payload);
      if (value instanceof LargeCollection) await this.#mustBeIntact(name.slot, value);
      yield* this.#value(name, write?.object ?? { value, expiresAtMs, lockMark });
      if (value instanceof LargeCollection) yield* this.#elements(name, value, write?.elements ?? new Map());
    } catch (error) {
      if (!isDamage(error)) throw error;
      this.#source.onDamage(name.slot, name.key);
    }
  }

  /** A list or a stream with a gap would contradict its head, so nothing of a damaged collection is passed on. */
  async #mustBeIntact(slot: Slot, { id }: LargeCollection): Promise<void> {
    for await (const [recordKey, sealed] of this.#records(elementRange(slot, id))) openRecord(recordKey, sealed);
  }

  async #longValue({ namespace, key }: EntryName): Promise<ValueBlob['value']> {
    return mustExist(await this.#source.reader.readLongKey(namespace, key), 'nothing changes the copy').value;
  }

  /** The head of a key, and the pieces of a long string. */
  *#value(name: EntryName, { value, expiresAtMs, lockMark = NO_MARK }: ValueBlob): Generator<Entry> {
    const database = name.namespace < DATABASE_COUNT ? this.#namespaces.indexOf(name.namespace) : name.namespace;
    const isLong = value instanceof PagedString;
    yield entryOf(
      name,
      headOf({ value: isLong ? undefined : value, expiresAtMs, lockMark }, database, this.#source.wallAheadMs),
    );
    if (isLong) for (const [i, page] of value.pages.entries()) yield entryOf(name, pieceOf(page), u32Text(i));
  }

  async *#elements(name: EntryName, collection: LargeCollection, changes: ElementChanges): AsyncGenerator<Entry> {
    const { wallAheadMs } = this.#source;
    for await (const [recordKey, sealed] of this.#records(elementRange(name.slot, collection.id))) {
      const subkey = elementNameOf(recordKey);
      // The element without a name only identifies the key that the others belong to.
      if (subkey === '' || changes.has(collection.nameOf(subkey))) continue;
      yield entryOf(
        name,
        elementOf(collection.nameOf(subkey), openRecord(recordKey, sealed).payload, wallAheadMs),
        subkey,
      );
    }
    for (const [element, payload] of changes) {
      if (payload === undefined) continue;
      const fieldExpiresAtMs = shiftedTime(fieldExpiryOf(payload), wallAheadMs);
      yield entryOf(name, { kind: 'element', name: element, value: valueOf(payload), fieldExpiresAtMs }, `+${element}`);
    }
  }

  /** The newest versions in a range. */
  async *#records(range: StoreRange): AsyncGenerator<StoreEntry> {
    for await (const entry of entriesIn(this.#source.store, range))
      if (recordKeyLength(entry[0]) === entry[0].length) yield entry;
  }
}

function idOf({ namespace, key }: Pick<EntryName, 'namespace' | 'key'>): string {
  return `${namespace} ${key}`;
}

function entryOf(name: EntryName, content: Content, subkey = ''): Entry {
  return { ...name, subkey, body: encodeContent(content) };
}
