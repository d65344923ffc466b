/**
 * Reads one page of the changes (changes.ts) that were committed in an interval, from the versions that a hold keeps.
 *
 * Problem. The elements of a large collection and the pages of a long value have records and versions of their own.
 * They may lie under an id, may have been written before the key got them, and are deleted some time after it has lost
 * them. A backup knows no ids, only keys and their subrecords.
 *
 * Idea. Every change of a subrecord also writes the key's record, so the walk reads only those, the newest version
 * first. Consecutive versions that keep their subrecords under the same id or key are a *run*. The subrecords are read
 * once for each run: their versions within it, and, if it begins in the interval, what they were at its beginning. A
 * run also ends where the key was flushed or had expired, because a backup of that time does not have the key.
 *
 * Rejected: reading the Raft log, which is truncated without regard to readers and has prepared changes that never
 * commit; an index by time, which every write would pay for. The price is that each interval reads the records of all
 * keys.
 */
import { ByteWriter } from '../../../base/bytes.ts';
import { msOfTimestamp } from '../../../base/hlc.ts';
import type { Timestamp } from '../../../base/ids.ts';
import { encode } from '../../../base/schema.ts';
import { u32At, u32Text } from '../../../base/u32-text.ts';
import {
  afterRecord,
  decodeRecordKey,
  elementRange,
  encodeElementKey,
  encodePageKey,
  keyRange,
  METADATA_SLOT,
} from '../../../storage/data/keys.ts';
import type { PastRecord, RecordRange } from '../../../storage/data/types.ts';
import { VersionScan } from '../../../storage/data/version-scan.ts';
import { HistoryGone } from '../../../storage/data/versions.ts';
import { type DecodedKey, decodeKeyRecord } from '../../../values/codec.ts';
import { hasFieldExpired } from '../../../values/collections/field-ttl.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import { DATABASE_COUNT, SEQUENCE_NAMESPACE, type Namespace } from '../../../values/value.ts';
import {
  CHANGE_CURSOR,
  type ChangeCursor,
  changeCursorAt,
  type ChangeRequest,
  type Interval,
} from './change-cursor.ts';
import { type Change, encodeChange } from './changes.ts';
import { elementOf, headOf, isInBackup, pieceOf } from './contents.ts';
import type { BackupPage } from './cursor.ts';
import { type Content, type EntryName, encodeContent, writeEntry } from './entries.ts';
import { type BackupSource, mustServe, namespacesAt } from './walk.ts';
import { flushedBefore, flushesOf } from '../partition-state.ts';
import { keysEnd, pageIn, pagesIdOf, recordKeyOf, slotEnd, slotStart } from '../record-reader.ts';

/** Limits of a page: the records and versions that it reads, the bytes that it reads, and the bytes that it writes. */
const RECORDS_PER_PAGE = 8_000;
const READ_BYTES_PER_PAGE = 4 * 1024 * 1024;
const BYTES_PER_PAGE = 512 * 1024;
const GONE = new Uint8Array(0);

/** A version of a key's record; `decoded` is null for a deletion. */
interface Version extends PastRecord {
  readonly decoded: DecodedKey | null;
}

interface Run extends Interval {
  /** Its oldest version in the interval. */
  readonly decoded: DecodedKey;
  /** True if it begins at `after`; otherwise it began before the interval. */
  readonly isBegun: boolean;
}

/** Where the reading of a key continues. */
type Rest = Pick<ChangeCursor, 'headAt' | 'runEnd' | 'subkeyAt'> & { readonly subkey: string };

const NO_REST: Rest = { headAt: 0, runEnd: 0, subkeyAt: 0, subkey: '' };

/** Rejects with HistoryGone, or with ReplyError if the cursor lies in another partition. */
export async function readChangePage(source: BackupSource, request: ChangeRequest): Promise<BackupPage> {
  mustServe(source, { at: request.after, cursor: request.cursor });
  const walk = new ChangeWalk(source, request);
  walk.namespaces();
  const next = await walk.keys(request.cursor);
  return { next: next.slot > METADATA_SLOT ? null : encode(CHANGE_CURSOR, next), entries: walk.entries.finish() };
}

class ChangeWalk {
  readonly entries = new ByteWriter();
  readonly #content = new ByteWriter();
  readonly #change = new ByteWriter();
  readonly #walked = { records: 0, bytes: 0 };
  readonly #source: BackupSource;
  readonly #interval: Interval;
  /** The namespace that each database had at the start of the interval, and after each swap within it. */
  readonly #numberings: readonly { readonly since: Timestamp; readonly namespaces: readonly Namespace[] }[];

  constructor(source: BackupSource, { after, upTo }: Interval) {
    this.#source = source;
    this.#interval = { after, upTo };
    const { databases } = source.state;
    const swaps = databases.swaps.map(({ timestamp }) => timestamp).filter((at) => at > after && at <= upTo);
    this.#numberings = [after, ...swaps].map((since) => ({ since, namespaces: namespacesAt(databases, since) }));
  }

  /** Adds the flushes and swaps. Each page has them, because the next one may come from the other half of a split. */
  namespaces(): void {
    const { state, slots } = this.#source;
    const { after, upTo } = this.#interval;
    const lastSlot = slots.last;
    for (let namespace = 0; namespace < DATABASE_COUNT; namespace++) {
      const name = { slot: slots.first, namespace, key: '', subkey: '' };
      const { from, timestamps } = flushesOf(state, namespace);
      if (after < from) throw new HistoryGone(after, from);
      for (const timestamp of timestamps)
        if (timestamp > after && timestamp <= upTo) this.#add(name, { kind: 'flush', timestamp, lastSlot });
      for (const { since: timestamp, namespaces } of this.#numberings.slice(1))
        this.#add(name, { kind: 'swap', timestamp, lastSlot, database: namespaces.indexOf(namespace) });
    }
  }

  /** Adds the changes of keys until the page is full. Returns where to continue. */
  async keys(cursor: ChangeCursor): Promise<ChangeCursor> {
    const { snapshot, slots } = this.#source;
    const fresh = { ...NO_REST, headAt: this.#interval.upTo };
    const scan = new VersionScan(snapshot, { start: startOf(cursor), end: keysEnd(slots.last) }, this.#walked);
    try {
      for (let recordKey = await scan.nextRecord(); recordKey !== null; recordKey = await scan.nextRecord()) {
        const { slot, namespace, key, kind } = decodeRecordKey(recordKey);
        if (namespace > SEQUENCE_NAMESPACE) {
          if (this.#isFull) return changeCursorAt(slot + 1);
          scan.skipTo(slotEnd(slot));
          continue;
        }
        const name = { slot, namespace, key, subkey: '' };
        const { after } = cursor;
        const isResumed = slot === cursor.slot && namespace === after?.namespace && key === after.key;
        const from = isResumed ? { ...cursor, subkey: after.subkey } : fresh;
        const rest = kind === 'key' && isInBackup(name) ? await this.#key(scan, name, from) : NO_REST;
        if (rest !== NO_REST || this.#isFull) return { ...rest, slot, after: { namespace, key, subkey: rest.subkey } };
        if (kind !== 'key') scan.skipTo(keyRange(slot, namespace, key).end);
      }
      return changeCursorAt(slots.last + 1);
    } finally {
      await scan.close();
    }
  }

  get #isFull(): boolean {
    const { records, bytes } = this.#walked;
    return records >= RECORDS_PER_PAGE || bytes >= READ_BYTES_PER_PAGE || this.entries.length >= BYTES_PER_PAGE;
  }

  async #key(scan: VersionScan, name: EntryName, from: Rest): Promise<Rest> {
    const { after, upTo } = this.#interval;
    // The timestamps come from a client's cursor.
    const youngest = await scan.versionAt(Math.max(after, Math.min(from.headAt, upTo)));
    if (youngest === null || youngest.timestamp <= after) return NO_REST;
    let runEnd = Math.min(from.runEnd, upTo);
    for (let version = opened(youngest), parts = from; ; parts = NO_REST) {
      const { timestamp, decoded } = version;
      const older = await scan.versionAt(timestamp - 1);
      const before = older === null ? null : opened(older);
      const isBegun = before === null || !this.#isOneRun(name.namespace, { before, version });
      const isOldest = before === null || before.timestamp <= after;
      this.#addHead(name, version, isBegun);
      if (runEnd === 0) runEnd = timestamp;
      if (decoded !== null && positionOf(decoded) !== null && (isBegun || isOldest)) {
        const run = { decoded, isBegun, after: isBegun ? timestamp : after, upTo: runEnd };
        const rest = await this.#subrecords(name, run, parts);
        if (rest !== null) return { ...rest, headAt: timestamp, runEnd };
      }
      if (isOldest) return NO_REST;
      if (isBegun) runEnd = 0;
      if (this.#isFull) return { ...NO_REST, headAt: before.timestamp, runEnd };
      version = before;
    }
  }

  #isOneRun(
    namespace: Namespace,
    { before, version }: { readonly before: Version; readonly version: Version },
  ): boolean {
    if (before.decoded === null || version.decoded === null) return false;
    const position = positionOf(version.decoded);
    if (position === null || position !== positionOf(before.decoded)) return false;
    // `namespaces` has made sure that the flushes of the interval are known.
    const isFlushed = before.timestamp <= (flushedBefore(this.#source.state, namespace, version.timestamp) ?? 0);
    return !isFlushed && !hasFieldExpired(before.decoded.expiresAtMs, msOfTimestamp(version.timestamp));
  }

  #addHead(name: EntryName, { timestamp, payload, decoded }: Version, isBegun: boolean): void {
    const begun = isBegun ? timestamp : 0;
    if (decoded === null || (decoded.type !== 'string' && decoded.value === undefined)) {
      this.#add(name, { kind: decoded === null ? 'entry' : 'paged', timestamp, begun, body: payload ?? GONE });
      return;
    }
    const number =
      this.#numberings.findLast(({ since }) => since <= timestamp)?.namespaces.indexOf(name.namespace) ?? -1;
    const head = headOf(decoded, number === -1 ? name.namespace : number, this.#source.wallAheadMs);
    this.#add(name, { kind: 'entry', timestamp, begun, body: encodeContent(head, this.#content) });
  }

  /** Adds the changes of the subrecords within a run. Returns null if that was all. */
  async #subrecords(head: EntryName, run: Run, from: Rest): Promise<Pick<Rest, 'subkey' | 'subkeyAt'> | null> {
    const scan = new VersionScan(this.#source.snapshot, partsFrom(head, run.decoded, from), this.#walked);
    try {
      for (let recordKey = await scan.nextRecord(); recordKey !== null; recordKey = await scan.nextRecord()) {
        const { kind, page, element } = decodeRecordKey(recordKey);
        const subkey = kind === 'page' ? u32Text(page) : element;
        let subkeyAt = subkey === from.subkey ? Math.max(run.after, Math.min(from.subkeyAt, run.upTo)) : run.upTo;
        do {
          const version = await scan.versionAt(subkeyAt);
          if (version !== null) this.#addPart({ ...head, subkey }, run, version);
          subkeyAt = version !== null && version.timestamp > run.after ? version.timestamp - 1 : 0;
          if (this.#isFull) return { subkey, subkeyAt };
        } while (subkeyAt !== 0);
      }
      return null;
    } finally {
      await scan.close();
    }
  }

  #addPart(name: EntryName, { decoded, isBegun, after }: Run, { timestamp, payload }: PastRecord): void {
    if (timestamp <= after && (!isBegun || payload === null || isLeftOver(name.subkey, decoded))) return;
    const body = payload === null ? GONE : encodeContent(this.#partOf(name.subkey, decoded, payload), this.#content);
    this.#add(name, { kind: 'entry', timestamp: Math.max(timestamp, after), begun: 0, body });
  }

  #partOf(subkey: string, decoded: DecodedKey, payload: Uint8Array): Content {
    const { value } = decoded;
    if (!(value instanceof LargeCollection)) return pieceOf(pageIn(payload, decoded));
    return elementOf(value.nameOf(subkey), payload, this.#source.wallAheadMs);
  }

  #add({ slot, namespace, key, subkey }: EntryName, change: Change): void {
    writeEntry(this.entries, { slot, namespace, key, subkey, body: encodeChange(change, this.#change) });
  }
}

function opened({ timestamp, payload }: PastRecord): Version {
  return { timestamp, payload, decoded: payload === null ? null : decodeKeyRecord(payload) };
}

/** The id under which the subrecords are stored, '' if they are stored under the key, and null if there are none. */
function positionOf(decoded: DecodedKey): string | null {
  if (decoded.value === undefined) return pagesIdOf(decoded);
  return decoded.value instanceof LargeCollection ? decoded.value.id : null;
}

/** True for a page that belonged to a longer value, which was flushed. */
function isLeftOver(subkey: string, { value, firstPage, pageCount }: DecodedKey): boolean {
  return value === undefined && (u32At(subkey, 0) < firstPage || u32At(subkey, 0) >= firstPage + pageCount);
}

/** The subrecords that are still to be read. */
function partsFrom({ slot, namespace, key }: EntryName, decoded: DecodedKey, { subkey, subkeyAt }: Rest): RecordRange {
  const id = positionOf(decoded) ?? '';
  const head = recordKeyOf(slot, namespace, key);
  const { end } = id === '' ? keyRange(slot, namespace, key) : elementRange(slot, id);
  // Under an id, the element without a name only records which key owns the others.
  if (subkey === '') return { start: afterRecord(id === '' ? head : encodeElementKey(slot, id, '')), end };
  const recordKey = id === '' ? encodePageKey(head, u32At(subkey, 0)) : encodeElementKey(slot, id, subkey);
  return { start: subkeyAt === 0 ? afterRecord(recordKey) : recordKey, end };
}

function startOf({ slot, after, headAt }: ChangeCursor): Uint8Array {
  if (after === null) return slotStart(slot);
  return headAt === 0 ? keyRange(slot, after.namespace, after.key).end : recordKeyOf(slot, after.namespace, after.key);
}
