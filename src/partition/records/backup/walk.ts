/**
 * Reads one page of a backup: the keys of all namespaces as they were at a timestamp, with their values. Unlike a scan
 * (history-scan.ts) it returns nothing twice, and a page may end within a collection or a long string.
 */
import { ByteWriter } from '../../../base/bytes.ts';
import { msOfTimestamp } from '../../../base/hlc.ts';
import type { Timestamp } from '../../../base/ids.ts';
import { encode } from '../../../base/schema.ts';
import { u32At, u32Text } from '../../../base/u32-text.ts';
import { fail, tryAgain } from '../../../resp/errors.ts';
import {
  afterRecord,
  decodeRecordKey,
  elementNameOf,
  elementRange,
  encodeElementKey,
  keyRange,
  METADATA_SLOT,
} from '../../../storage/data/keys.ts';
import type { DataSnapshot, OpenedRecord } from '../../../storage/data/types.ts';
import { HistoryGone, PastScan } from '../../../storage/data/versions.ts';
import { assembleValue, type DecodedKey, decodeKeyRecord } from '../../../values/codec.ts';
import { hasFieldExpired } from '../../../values/collections/field-ttl.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import { DATABASE_COUNT, SEQUENCE_NAMESPACE, type Namespace, type Value } from '../../../values/value.ts';
import { elementOf, headOf, isInBackup, pieceOf } from './contents.ts';
import { BACKUP_CURSOR, type BackupCursor, type BackupPage, type BackupRequest } from './cursor.ts';
import { type Content, type EntryName, encodeContent, writeEntry } from './entries.ts';
import { type Databases, namespaceAt } from '../databases.ts';
import { flushedBefore, flushesOf, type PartitionState } from '../partition-state.ts';
import { keysEnd, type RecordReader, recordKeyOf, slotStart } from '../record-reader.ts';
import type { SlotSpan } from '../splits.ts';

/** Limits of a page: the records and versions that it visits, and the bytes that it reads or writes. */
const RECORDS_PER_PAGE = 4_000;
const BYTES_PER_PAGE = 512 * 1024;
/** A new iterator reads ahead, so it counts as this many records. */
const RECORDS_PER_SEEK = 32;

export interface BackupSource {
  readonly snapshot: DataSnapshot;
  /** As of the snapshot, like `slots`. */
  readonly state: PartitionState;
  readonly slots: SlotSpan;
  readonly reader: RecordReader;
  readonly wallAheadMs: number;
}

/** Rejects with HistoryGone, or with ReplyError if the cursor lies in another partition. */
export async function readBackupPage(source: BackupSource, { at, cursor }: BackupRequest): Promise<BackupPage> {
  mustServe(source, { at, cursor });
  const walk = new BackupWalk(source, at);
  let next = cursor;
  while (next.slot <= source.slots.last && !walk.isFull()) next = await walk.keys(next);
  return { next: next.slot > METADATA_SLOT ? null : encode(BACKUP_CURSOR, next), entries: walk.entries.finish() };
}

/**
 * Throws ReplyError unless the partition has the slot of the cursor, and HistoryGone unless it has the history of the
 * timestamp.
 */
export function mustServe({ snapshot, slots }: BackupSource, { at, cursor }: BackupRequest): void {
  if (cursor.slot < slots.first || cursor.slot > slots.last) fail(tryAgain('the partition was split'));
  if (at < snapshot.historyFloor) throw new HistoryGone(at, snapshot.historyFloor);
}

/** The namespace that each database had at a timestamp. Throws HistoryGone. */
export function namespacesAt(databases: Databases, at: Timestamp): readonly Namespace[] {
  return databases.namespaces.map((namespace) => {
    const then = namespaceAt(databases, namespace, at);
    if (then === null) throw new HistoryGone(at, databases.earlierSwap);
    return then;
  });
}

class BackupWalk {
  readonly entries = new ByteWriter();
  readonly #body = new ByteWriter();
  readonly #walked = { records: 0, bytes: 0 };
  readonly #source: BackupSource;
  readonly #at: Timestamp;
  /** The namespace that each database had then. */
  readonly #namespaces: readonly Namespace[];

  constructor(source: BackupSource, at: Timestamp) {
    this.#source = source;
    this.#at = at;
    this.#namespaces = namespacesAt(source.state.databases, at);
  }

  readonly isFull = (): boolean =>
    this.#walked.records >= RECORDS_PER_PAGE || Math.max(this.#walked.bytes, this.entries.length) >= BYTES_PER_PAGE;

  /** Adds keys until the page is full, or records must be skipped. Returns where to continue. */
  async keys(cursor: BackupCursor): Promise<BackupCursor> {
    const { last } = this.#source.slots;
    const scan = this.#scan(startOf(cursor), keysEnd(last));
    try {
      for (let next = await scan.next(this.isFull); next !== null; next = await scan.next(this.isFull)) {
        const { slot, namespace, key, kind } = decodeRecordKey(next.key);
        if (namespace > SEQUENCE_NAMESPACE) return { slot: slot + 1, after: null };
        if (next.record === null || kind !== 'key') return { slot, after: { namespace, key, subkey: '' } };
        const { after } = cursor;
        const isResumed = slot === cursor.slot && namespace === after?.namespace && key === after.key;
        const subkey = await this.#key({ slot, namespace, key, subkey: isResumed ? after.subkey : '' }, next.record);
        if (subkey !== '') return { slot, after: { namespace, key, subkey } };
      }
      return { slot: last + 1, after: null };
    } finally {
      await scan.close();
    }
  }

  /** Adds the key, or what follows the subkey of `name`. Returns the last subkey if more may follow, otherwise ''. */
  async #key(name: EntryName, { timestamp, payload }: OpenedRecord): Promise<string> {
    const { state, wallAheadMs } = this.#source;
    const { namespace, subkey } = name;
    if (!isInBackup(name)) return '';
    const flushedAt = flushedBefore(state, namespace, this.#at);
    if (flushedAt === null) throw new HistoryGone(this.#at, flushesOf(state, namespace).from);
    const decoded = decodeKeyRecord(payload);
    if (timestamp <= flushedAt || hasFieldExpired(decoded.expiresAtMs, msOfTimestamp(this.#at))) return '';
    const database = namespace < DATABASE_COUNT ? this.#namespaces.indexOf(namespace) : namespace;
    const isLongString = decoded.value === undefined && decoded.type === 'string';
    const value = isLongString ? undefined : (decoded.value ?? (await this.#assembled(name, decoded)));
    if (subkey === '') this.#add(name, headOf({ value, expiresAtMs: decoded.expiresAtMs }, database, wallAheadMs));
    if (isLongString) return this.#pieces(name, decoded);
    return value instanceof LargeCollection ? this.#elements(name, value) : '';
  }

  async #pieces(name: EntryName, decoded: DecodedKey): Promise<string> {
    // The subkey comes from a client's cursor, and may have any length.
    const first = name.subkey === '' ? 0 : (u32At(name.subkey.padEnd(4), 0) >>> 0) + 1;
    for (let page = first; page < decoded.pageCount; page++) {
      const bytes = await this.#page(name, decoded, page);
      const subkey = u32Text(page);
      this.#add(name, pieceOf(bytes), subkey);
      if (this.isFull()) return subkey;
    }
    return '';
  }

  async #elements(name: EntryName, collection: LargeCollection): Promise<string> {
    // The element without a name only records which key owns the others, so it is always skipped.
    const start = afterRecord(encodeElementKey(name.slot, collection.id, name.subkey));
    const scan = this.#scan(start, elementRange(name.slot, collection.id).end);
    try {
      for (let next = await scan.next(this.isFull); next !== null; next = await scan.next(this.isFull)) {
        const subkey = elementNameOf(next.key);
        if (next.record === null) return subkey;
        this.#add(name, elementOf(collection.nameOf(subkey), next.record.payload, this.#source.wallAheadMs), subkey);
      }
      return '';
    } finally {
      await scan.close();
    }
  }

  /** A sequence with many remembered ids. */
  async #assembled(name: EntryName, decoded: DecodedKey): Promise<Value> {
    const pages: Uint8Array[] = [];
    while (pages.length < decoded.pageCount)
      pages.push(await this.#page(name, decoded, decoded.firstPage + pages.length));
    return assembleValue(decoded, pages);
  }

  #page({ slot, namespace, key }: EntryName, decoded: DecodedKey, page: number): Promise<Uint8Array> {
    const { reader, snapshot } = this.#source;
    return reader.readPageAt(snapshot, { recordKey: recordKeyOf(slot, namespace, key), decoded, page }, this.#at);
  }

  #scan(start: Uint8Array, end: Uint8Array): PastScan {
    this.#walked.records += RECORDS_PER_SEEK;
    return new PastScan(this.#source.snapshot, { start, end }, this.#at, this.#walked);
  }

  #add({ slot, namespace, key }: EntryName, content: Content, subkey = ''): void {
    writeEntry(this.entries, { slot, namespace, key, subkey, body: encodeContent(content, this.#body) });
  }
}

function startOf({ slot, after }: BackupCursor): Uint8Array {
  if (after === null) return slotStart(slot);
  return after.subkey === ''
    ? keyRange(slot, after.namespace, after.key).end
    : recordKeyOf(slot, after.namespace, after.key);
}
