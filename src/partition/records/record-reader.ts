/**
 * Reads the newest version of keys from LevelDB for a leader: short values synchronously, long ones in steps.
 * A damaged value is never served: the replica leaves service, or a node without other replicas exits (damage.ts).
 */
import { messageOf } from '../../base/errors.ts';
import type { GroupId, Slot, Timestamp } from '../../base/ids.ts';
import { endOfTick } from '../../base/pause.ts';
import type { ProcessControl, Timers } from '../../base/platform.ts';
import { encodeElementKey, encodeRecordKey } from '../../storage/data/keys.ts';
import type { Prefetcher } from '../../storage/data/prefetcher.ts';
import type { DataStore, OpenedRecord } from '../../storage/data/types.ts';
import { assembleValue, type DecodedKey, decodeKeyRecord, ValueAssembly } from '../../values/codec.ts';
import type { LockMark } from '../../values/lock-marks.ts';
import type { PagedString } from '../../values/string.ts';
import type { PageDecoder } from '../../values/string-descriptor.ts';
import type { Namespace, Value } from '../../values/value.ts';
import { isDamage, ReplicaDamaged } from '../damage.ts';
import { SYNCHRONOUS_PAGES_MAX } from '../limits.ts';
import { readCarriedAnswers } from './carried-answers.ts';
import type { AnswerRun } from './entry-format.ts';
import { elementPayload, missingPage, pageKeysIn, pageKeyUnder, pagesIdOf, pageUnder } from './subrecords.ts';
import type { KeyName } from './transaction-parts.ts';

export interface LoadedKey {
  readonly timestamp: Timestamp;
  readonly expiresAtMs: number;
  readonly lockMark: LockMark;
  /** Null: too long to be read within an evaluation. */
  readonly value: Value | null;
  /** A string that is too long, without its pages. */
  readonly unread?: Value | undefined;
}

/** Gets the keys of the records that are about to be read, and may throw to prevent that. */
export type BeforeRead = (recordKeys: readonly Uint8Array[]) => void;

/** Pages read between two ticks of the event loop. */
export const PAGES_PER_STEP = 64;

export class RecordReader {
  readonly #data: DataStore;
  readonly #process: ProcessControl;
  readonly #timers: Timers;
  readonly #slotOf: (key: string) => Slot;
  /** Takes the replica out of service; false if no other replica exists from which it could be rebuilt. */
  onDamage: (error: unknown) => boolean = () => false;
  #isClosed = false;

  constructor(
    data: DataStore,
    platform: { readonly process: ProcessControl; readonly timers: Timers },
    slotOf: (key: string) => Slot,
  ) {
    this.#data = data;
    this.#process = platform.process;
    this.#timers = platform.timers;
    this.#slotOf = slotOf;
  }

  get prefetcher(): Prefetcher {
    return this.#data.prefetcher;
  }

  readKey(namespace: Namespace, key: string, before?: BeforeRead): LoadedKey | undefined {
    const recordKey = encodeRecordKey(this.#slotOf(key), namespace, key);
    before?.([recordKey]);
    const record = this.readRecord(recordKey);
    if (record === undefined) return undefined;
    const decoded = decodeKeyRecord(record.payload);
    const { expiresAtMs, lockMark } = decoded;
    const { timestamp } = record;
    if (decoded.value !== undefined) return { timestamp, expiresAtMs, lockMark, value: decoded.value };
    if (decoded.pageCount > SYNCHRONOUS_PAGES_MAX)
      return { timestamp, expiresAtMs, lockMark, value: null, unread: decoded.header?.unread?.() };
    const { firstPage, pageCount } = decoded;
    before?.(pageKeysIn(recordKey, decoded, firstPage, pageCount));
    const pages = this.#readPages(recordKey, decoded, firstPage, pageCount);
    return { timestamp, expiresAtMs, lockMark, value: assembleValue(decoded, pages) };
  }

  /**
   * Like `readKey`, for any length. Undefined if the key changed during the read, or if `isOver` returns true: the data
   * may then be in the process of being replaced by another replica's copy.
   */
  async readLongKey(
    namespace: Namespace,
    key: string,
    isOver = () => false,
  ): Promise<(LoadedKey & { readonly value: Value }) | undefined> {
    const recordKey = encodeRecordKey(this.#slotOf(key), namespace, key);
    const record = this.readRecord(recordKey);
    if (record === undefined) return undefined;
    const decoded = decodeKeyRecord(record.payload);
    const { timestamp } = record;
    const { expiresAtMs, lockMark } = decoded;
    if (decoded.value !== undefined) return { timestamp, expiresAtMs, lockMark, value: decoded.value };
    const assembly = new ValueAssembly(decoded);
    while (assembly.pageCount < decoded.pageCount) {
      // Lets other work of the node run between the steps; the key may change meanwhile.
      if (assembly.pageCount > 0) await this.nextTick();
      const count = Math.min(PAGES_PER_STEP, decoded.pageCount - assembly.pageCount);
      const first = decoded.firstPage + assembly.pageCount;
      const prefetching = this.prefetcher.fetch(pageKeysIn(recordKey, decoded, first, count));
      if (prefetching !== null) await prefetching;
      if (isOver() || this.readRecord(recordKey)?.timestamp !== timestamp) return undefined;
      for (const page of this.#readPages(recordKey, decoded, first, count)) assembly.add(page);
    }
    return { timestamp, expiresAtMs, lockMark, value: assembly.value() };
  }

  /** Lets other work of the node run between two steps of a long read. */
  nextTick(): Promise<void> {
    return endOfTick(this.#timers);
  }

  /** The record keys of some pages of the string that a key holds. */
  pageKeysOf({ namespace, key }: KeyName, { id }: PagedString, numbers: readonly number[]): readonly Uint8Array[] {
    const recordKey = encodeRecordKey(this.#slotOf(key), namespace, key);
    return numbers.map((page) => pageKeyUnder(recordKey, id, page));
  }

  /** Brings missing pages of the string that a key holds into memory. */
  readPages({ namespace, key }: KeyName, value: PagedString, numbers: readonly number[], decoder: PageDecoder): void {
    const recordKey = encodeRecordKey(this.#slotOf(key), namespace, key);
    value.admit(new Map(numbers.map((page) => [page, decoder.decode(page, this.#readPage(recordKey, value, page))])));
  }

  /** The payload of an element; undefined if there is none. `storedName`: as LargeCollection reports it. */
  readElement(slot: Slot, id: string, storedName: string, before?: BeforeRead): string | undefined {
    const recordKey = encodeElementKey(slot, id, storedName);
    before?.([recordKey]);
    const record = this.readRecord(recordKey);
    return record === undefined ? undefined : elementPayload(record.payload);
  }

  /** The newest version of a record. */
  readRecord(recordKey: Uint8Array): OpenedRecord | undefined {
    try {
      return this.#data.get(recordKey);
    } catch (error) {
      this.fail(error);
      throw new ReplicaDamaged();
    }
  }

  /** Answers that came with a snapshot and may still be requested. */
  carriedAnswers(group: GroupId): AnswerRun {
    try {
      return readCarriedAnswers(this.#data, group);
    } catch (error) {
      this.fail(error);
      throw new ReplicaDamaged();
    }
  }

  /** The store is about to close: reads will fail, which does not mean that the data is damaged. */
  close(): void {
    this.#isClosed = true;
  }

  /** Damage was found, or a read has failed: the replica leaves service, or the process exits. */
  fail(error: unknown): void {
    if (error instanceof ReplicaDamaged || this.#isClosed) return;
    const message = messageOf(error);
    if (!isDamage(error) || !this.onDamage(error)) this.#process.fatal('dataDamaged', message, error);
  }

  #readPages(recordKey: Uint8Array, decoded: DecodedKey, first: number, count: number): Uint8Array[] {
    const value = { id: pagesIdOf(decoded), type: decoded.type };
    return Array.from({ length: count }, (_, i) => this.#readPage(recordKey, value, first + i));
  }

  #readPage(
    recordKey: Uint8Array,
    { id, type }: { readonly id: string; readonly type: string },
    page: number,
  ): Uint8Array {
    const record = this.readRecord(pageKeyUnder(recordKey, id, page));
    if (record !== undefined) return pageUnder(record.payload, id);
    this.fail(missingPage(recordKey, page, type));
    throw new ReplicaDamaged();
  }
}
