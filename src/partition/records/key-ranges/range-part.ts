/**
 * Reads the first keys of a range in one partition, as of a timestamp up to which the store has all changes.
 *
 * Problem. The index of names knows only the present, and changes while it is read.
 *
 * Idea. A key that existed at the timestamp is in the index, or has changed since. So the index is read first, and the
 * names of changed keys are added afterwards. Each name is then checked against its record. That takes at most one point
 * read, unless the record has changed. If either source of names fails, the slots are walked instead.
 *
 * A key whose TTL has passed is listed until its deletion is committed, because only then does the change feed report
 * it. The timestamp may be ahead of the partition's time, so the key may even be renewed.
 */
import type { Timestamp } from '../../../base/ids.ts';
import { prefixOfRange } from '../../../base/key-range.ts';
import { latin1Of } from '../../../base/latin1.ts';
import { slotOfKey } from '../../../base/slots.ts';
import { fail, tryAgain } from '../../../resp/errors.ts';
import { boundsOfKeys, nameInSortKey } from '../../../storage/data/indexes/bounds.ts';
import { type Indexes, PREFETCHES_MAX } from '../../../storage/data/indexes/types.ts';
import { decodeRecordKey, encodeRecordKey, slotRange } from '../../../storage/data/keys.ts';
import type { MvccIterator, Query } from '../../../storage/data/mvcc-iterator.ts';
import { PREFETCH_COUNT } from '../../../storage/data/prefetcher.ts';
import { selectKeys } from '../../../storage/data/selectors.ts';
import { startTimer, type TimerHost } from '../../../storage/data/timed-read.ts';
import type { OpenedRecord } from '../../../storage/data/types.ts';
import { HistoryGone } from '../../../storage/data/versions.ts';
import { decodeKeyRecord, ValueAssembly } from '../../../values/codec.ts';
import { PAGE_BYTES, PagedString } from '../../../values/string.ts';
import { type Namespace, VALUE_TYPES } from '../../../values/value.ts';
import { namespaceAt } from '../databases.ts';
import { NAME_INDEX } from '../index-table.ts';
import { flushedAsOf, mustHaveSubrecords, type PastSource } from '../past/past-source.ts';
import type { RecordReader } from '../record-reader.ts';
import { hasSlot } from '../slot-spans.ts';
import { missingPage, pageIn, pageKeysIn } from '../subrecords.ts';
import { FirstNames } from './first-names.ts';
import { bytesOfEntry, type PartRequest, type RangeEntry, type RangePart } from './range-codec.ts';

const NOT_INDEXED = tryAgain('the index of names is being built; KAHUNA.SCAN needs no index');
/** Point reads between two ticks of the event loop. */
const READS_PER_STEP = 256;
/** The share of the command timeout for a walk in place of the index of names. */
const WALK_TIMEOUT_SHARE = 1 / 2;

/** What the present records and their index do not tell about the timestamp. */
export interface OldVersions {
  /** The version of a record that has changed since the timestamp, or is absent now. */
  read(recordKey: Uint8Array): Promise<OpenedRecord | undefined>;
  /** Adds at least the keys that have changed since the timestamp. False if they are not known. */
  addChanged(namespace: Namespace, names: FirstNames): Promise<boolean>;
  /** An iterator that finds all keys that existed at the timestamp, except those that `addChanged` always adds. */
  walk(query: Query): MvccIterator;
}

export interface RangeSource extends PastSource {
  readonly indexes: Indexes;
  readonly reader: Pick<RecordReader, 'readRecord' | 'prefetcher' | 'nextTick'>;
  readonly old: OldVersions;
  /** The leader's keys in memory, none of which is flushed. */
  readonly cache: { peek(namespace: Namespace, key: string): { value: unknown; version: Timestamp } | undefined };
  readonly host: TimerHost;
  /** True once nobody needs the answer any more. Throws ReplyError if the read may not go on. */
  readonly isOver: () => boolean;
}

export class PartReader {
  readonly #source: RangeSource;
  readonly #request: PartRequest;
  #readCount = 0;

  constructor(source: RangeSource, request: PartRequest) {
    this.#source = source;
    this.#request = request;
  }

  /** Rejects with HistoryGone, ReplyError or 'DATA_DAMAGED'. */
  async read(): Promise<RangePart> {
    const { state, slots, reader, host } = this.#source;
    const { at, database, bytesMax } = this.#request;
    const namespace = namespaceAt(state.databases, state.databases.namespaces[database] ?? database, at);
    if (namespace === null) throw new HistoryGone(at, state.databases.earlierSwap);
    const flushedAt = flushedAsOf(state, namespace, at);
    const { names, last } = (await this.#findNames(namespace, flushedAt)).sorted();
    const keys = names.map((key) => ({
      key,
      recordKey: encodeRecordKey(slotOfKey(key), namespace, key),
      cached: this.#cachedEntry(namespace, key),
    }));
    const isLate = startTimer(host);
    const entries: RangeEntry[] = [];
    let bytes = 0;
    for (const [i, { key, recordKey, cached }] of keys.entries()) {
      if (cached === undefined && reader.prefetcher.isCold(recordKey)) {
        const uncached = keys.slice(i, i + PREFETCH_COUNT).filter((next) => next.cached === undefined);
        await reader.prefetcher.fetch(uncached.map((next) => next.recordKey));
      }
      const entry = cached ?? (await this.#readEntry(key, recordKey, flushedAt));
      if (entry !== undefined) {
        entries.push(entry);
        bytes += bytesOfEntry(entry);
      }
      if (i + 1 < keys.length && (bytes >= bytesMax || isLate())) return { slots, entries, last: key };
    }
    return { slots, entries, last };
  }

  async #findNames(namespace: Namespace, deadUpTo: Timestamp): Promise<FirstNames> {
    const { indexes, slots, old, host, isOver } = this.#source;
    const { range, namesMax } = this.#request;
    const names = new FirstNames(range, namesMax);
    const { isReverse } = range;
    const query = { ...boundsOfKeys(namespace, range), isReverse, slots, deadUpTo, visitsMax: namesMax };
    for (let round = 0; round < PREFETCHES_MAX; round++) {
      const fetching = indexes.prefetch(NAME_INDEX, query);
      if (fetching === null) break;
      await fetching;
    }
    const page = indexes.read(NAME_INDEX, query);
    for (const { key } of page?.entries ?? []) names.add(decodeRecordKey(key).key);
    if (page !== null && page.next !== null) {
      const unvisited = nameInSortKey(page.next);
      if (hasSlot(slots, slotOfKey(unvisited))) names.add(unvisited);
      names.endAt(unvisited);
    }
    const knowsChanges = await old.addChanged(namespace, names);
    // Only a missing index is a reason to give up: a later attempt may find it built, but would find no fewer changes.
    if (page === null) await this.#walk(namespace, deadUpTo, names, startTimer(host, WALK_TIMEOUT_SHARE));
    else if (!knowsChanges) await this.#walk(namespace, deadUpTo, names, isOver);
    return names;
  }

  async #walk(namespace: Namespace, deadUpTo: Timestamp, names: FirstNames, isStopped: () => boolean): Promise<void> {
    const { slots, old } = this.#source;
    const iterator = old.walk({
      range: slotRange(slots.first, slots.last),
      select: selectKeys(namespace, namespace, prefixOfRange(this.#request.range)),
      deadUpTo,
      budget: { entries: Number.POSITIVE_INFINITY, bytes: Number.POSITIVE_INFINITY, isLate: isStopped },
    });
    for await (const versions of iterator) for (const { key } of versions) names.add(decodeRecordKey(key).key);
    if (iterator.cursor !== null) fail(NOT_INDEXED);
  }

  /** Adjacent names lie in different blocks, so point reads are most of the cost (bench: compat/bench, key range). */
  #cachedEntry(namespace: Namespace, key: string): RangeEntry | undefined {
    const { at, withValues } = this.#request;
    const found = this.#source.cache.peek(namespace, key);
    if (typeof found?.value !== 'string' || found.version > at) return undefined;
    return { key, revision: found.version, type: VALUE_TYPES.string, value: withValues ? found.value : null };
  }

  async #readEntry(key: string, recordKey: Uint8Array, flushedAt: Timestamp): Promise<RangeEntry | undefined> {
    const record = await this.#readRecord(recordKey);
    if (record === undefined || record.timestamp <= flushedAt) return undefined;
    const type = record.payload[0] ?? 0;
    const hasValue = this.#request.withValues && type === VALUE_TYPES.string;
    return {
      key,
      revision: record.timestamp,
      type,
      value: hasValue ? await this.#readString(recordKey, record) : null,
    };
  }

  async #readRecord(recordKey: Uint8Array): Promise<OpenedRecord | undefined> {
    const { reader, old } = this.#source;
    if (++this.#readCount % READS_PER_STEP === 0) await reader.nextTick();
    const newest = reader.readRecord(recordKey);
    return newest !== undefined && newest.timestamp <= this.#request.at ? newest : old.read(recordKey);
  }

  /** Null if it is too long. */
  async #readString(recordKey: Uint8Array, { payload }: OpenedRecord): Promise<string | null> {
    const decoded = decodeKeyRecord(payload);
    const { firstPage, pageCount } = decoded;
    let { value } = decoded;
    if (value === undefined) {
      if (pageCount * PAGE_BYTES > this.#request.bytesMax) return null;
      mustHaveSubrecords(this.#source, decoded, this.#request.at);
      const pageKeys = pageKeysIn(recordKey, decoded, firstPage, pageCount);
      await this.#source.reader.prefetcher.fetch(pageKeys);
      const assembly = new ValueAssembly(decoded);
      for (const [i, pageKey] of pageKeys.entries()) {
        const page = await this.#readRecord(pageKey);
        if (page === undefined) throw missingPage(recordKey, firstPage + i, decoded.type);
        assembly.add(pageIn(page.payload, decoded));
      }
      value = assembly.value();
    }
    if (value instanceof PagedString) return latin1Of(value.joined());
    return typeof value === 'string' ? value : null;
  }
}
