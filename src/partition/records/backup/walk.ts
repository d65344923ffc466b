/**
 * Reads one page of a backup: the keys of all namespaces as they were at a timestamp, with their values. Unlike a scan
 * (scanner.ts) it returns nothing twice, and a page may end within a collection or a long string.
 *
 * A key is included until its deletion is committed, and loading drops it if it has expired. The timestamp cannot
 * decide that, because it follows the fastest clock of the cluster.
 */
import { ByteWriter, equalBytes } from '../../../base/bytes.ts';
import type { Timestamp } from '../../../base/ids.ts';
import { encode } from '../../../base/schema.ts';
import { u32At, u32Text } from '../../../base/u32-text.ts';
import {
  afterRecord,
  elementNameOf,
  elementRange,
  encodeElementKey,
  METADATA_SLOT,
} from '../../../storage/data/keys.ts';
import { MvccIterator, type Version } from '../../../storage/data/mvcc-iterator.ts';
import { decodeKeyRecord } from '../../../values/codec.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import { DATABASE_COUNT, type Namespace } from '../../../values/value.ts';
import { type PastHead, readPageAt, readPagedValue } from '../past/past-keys.ts';
import { flushedAsOf, mustHaveSubrecords } from '../past/past-source.ts';
import { elementOf, headOf, pieceOf } from './contents.ts';
import { BACKUP_CURSOR, type BackupCursor, type BackupPage, type BackupRequest } from './cursor.ts';
import { type Content, type EntryName, encodeContent } from './entries.ts';
import { type BackupSource, cursorAfter, nameOf, namespacesAt, PageWriter, startOf } from './page-writer.ts';

/** Rejects with HistoryGone, or with ReplyError if the cursor lies in another partition. */
export async function readBackupPage(source: BackupSource, { at, cursor }: BackupRequest): Promise<BackupPage> {
  const page = new PageWriter(source, cursor, at);
  const next = await new BackupWalk(source, page, at).keys(cursor);
  return { next: next.slot > METADATA_SLOT ? null : encode(BACKUP_CURSOR, next), entries: page.entries.finish() };
}

class BackupWalk {
  readonly #body = new ByteWriter();
  readonly #source: BackupSource;
  readonly #page: PageWriter;
  readonly #at: Timestamp;
  /** The namespace that each database had then. */
  readonly #namespaces: readonly Namespace[];

  constructor(source: BackupSource, page: PageWriter, at: Timestamp) {
    this.#source = source;
    this.#page = page;
    this.#at = at;
    this.#namespaces = namespacesAt(source.state.databases, at);
  }

  /** Adds keys until the page is full. Returns where to continue. */
  async keys(cursor: BackupCursor): Promise<BackupCursor> {
    const lastSubkey = cursor.after?.subkey ?? '';
    const start = startOf(cursor, lastSubkey !== '');
    const { snapshot, slots } = this.#source;
    const iterator = new MvccIterator(snapshot, { ...this.#page.keysFrom(start, slots.last), at: this.#at });
    for await (const versions of iterator) {
      for (const version of versions) {
        const name = nameOf(version.key);
        const subkey = await this.#key(
          equalBytes(version.key, start) ? { ...name, subkey: lastSubkey } : name,
          version,
        );
        if (subkey !== '' || this.#page.isFull) return { slot: name.slot, after: { ...name, subkey } };
      }
    }
    return cursorAfter(iterator, slots.last);
  }

  /** Adds the key, or what follows the subkey of `name`. Returns the last subkey if more may follow, otherwise ''. */
  async #key(name: EntryName, { key: recordKey, timestamp, payload }: Version): Promise<string> {
    const { snapshot, state, wallAheadMs } = this.#source;
    const { namespace, subkey } = name;
    const at = this.#at;
    const decoded = decodeKeyRecord(payload);
    const { expiresAtMs, lockMark } = decoded;
    if (timestamp <= flushedAsOf(state, namespace, at)) return '';
    mustHaveSubrecords(this.#source, decoded, at);
    const database = namespace < DATABASE_COUNT ? this.#namespaces.indexOf(namespace) : namespace;
    const head = { recordKey, decoded, at };
    // The other values with pages, a sequence with many remembered ids and a lock with many holders, take one entry.
    const isLongString = decoded.value === undefined && decoded.type === 'string';
    const value = isLongString ? undefined : (decoded.value ?? (await readPagedValue(snapshot, head)));
    if (subkey === '') this.#add(name, headOf({ value, expiresAtMs, lockMark }, database, wallAheadMs));
    if (isLongString) return this.#pieces(name, head);
    return value instanceof LargeCollection ? this.#elements(name, value) : '';
  }

  async #pieces(name: EntryName, head: PastHead): Promise<string> {
    // The subkey comes from a client's cursor, and may have any length.
    const first = name.subkey === '' ? 0 : (u32At(name.subkey.padEnd(4), 0) >>> 0) + 1;
    for (let page = first; page < head.decoded.pageCount; page++) {
      const subkey = u32Text(page);
      this.#add({ ...name, subkey }, pieceOf(await readPageAt(this.#source.snapshot, head, page)));
      if (this.#page.isFull) return subkey;
    }
    return '';
  }

  async #elements(name: EntryName, collection: LargeCollection): Promise<string> {
    // The element without a name only records which key owns the others, so it is always skipped.
    const start = afterRecord(encodeElementKey(name.slot, collection.id, name.subkey));
    const range = { start, end: elementRange(name.slot, collection.id).end };
    const query = { range, at: this.#at, expectedCount: collection.count + 1, budget: this.#page.budget };
    const iterator = new MvccIterator(this.#source.snapshot, query);
    for await (const versions of iterator) {
      for (const { key, payload } of versions) {
        const subkey = elementNameOf(key);
        this.#add({ ...name, subkey }, elementOf(collection.nameOf(subkey), payload, this.#source.wallAheadMs));
        if (this.#page.isFull) return subkey;
      }
    }
    return iterator.cursor === null ? '' : elementNameOf(iterator.cursor.last);
  }

  #add(name: EntryName, content: Content): void {
    this.#page.add(name, encodeContent(content, this.#body));
  }
}
