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
 * run also ends where the key was flushed or had expired, because a backup of that time may lack the key: those of
 * 0.4.0 omit expired keys.
 *
 * Of the keys, and of the subrecords of a run that began earlier, the walk reads only those that have changed
 * (changed-records.ts).
 *
 * Rejected: reading the Raft log, which is truncated without regard to readers and has prepared changes that never
 * commit.
 */
import { ByteWriter, equalBytes } from '../../../base/bytes.ts';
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
  encodeRecordKey,
  keyRange,
  METADATA_SLOT,
} from '../../../storage/data/keys.ts';
import { MvccIterator, type Version } from '../../../storage/data/mvcc-iterator.ts';
import type { RecordRange } from '../../../storage/data/types.ts';
import { type DecodedKey, decodeKeyRecord } from '../../../values/codec.ts';
import { hasFieldExpired } from '../../../values/collections/field-ttl.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import { DATABASE_COUNT, type Namespace } from '../../../values/value.ts';
import type { ChangedRecords, ChangeLists } from '../changes/changed-records.ts';
import { flushedAsOf, flushesIn, mustHaveSubrecords } from '../past/past-source.ts';
import { pageIn, pagesIdOf } from '../subrecords.ts';
import { type ChangeCursor, type ChangeRequest, CHANGE_CURSOR, type Interval } from './change-cursor.ts';
import { type Change, encodeChange } from './changes.ts';
import { elementOf, headOf, pieceOf } from './contents.ts';
import type { BackupPage } from './cursor.ts';
import { type Content, type EntryName, encodeContent } from './entries.ts';
import { type BackupSource, cursorAfter, nameOf, namespacesAt, PageWriter, startOf } from './page-writer.ts';
import { shiftedPage } from './times.ts';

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
export async function readChangePage(
  source: BackupSource,
  request: ChangeRequest,
  lists: ChangeLists,
): Promise<BackupPage> {
  const { after, upTo, cursor } = request;
  const writer = new PageWriter(source, cursor, after);
  const slots = { first: cursor.slot, last: source.slots.last };
  return lists.use({ name: 'archive', after, upTo, slots }, async (changed) => {
    const walk = new ChangeWalk(source, writer, request, changed);
    walk.namespaces();
    const next = await walk.keys(cursor);
    const page = {
      next: next.slot > METADATA_SLOT ? null : encode(CHANGE_CURSOR, next),
      entries: writer.entries.finish(),
    };
    return { page, nextSlot: next.slot };
  });
}

class ChangeWalk {
  readonly #content = new ByteWriter();
  readonly #change = new ByteWriter();
  readonly #source: BackupSource;
  readonly #page: PageWriter;
  readonly #interval: Interval;
  readonly #changed: ChangedRecords;
  /** The namespace that each database had at the start of the interval, and after each swap within it. */
  readonly #numberings: readonly { readonly since: Timestamp; readonly namespaces: readonly Namespace[] }[];

  constructor(source: BackupSource, page: PageWriter, { after, upTo }: Interval, changed: ChangedRecords) {
    this.#source = source;
    this.#page = page;
    this.#changed = changed;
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
      for (const timestamp of flushesIn(state, namespace, after, upTo))
        this.#add(name, { kind: 'flush', timestamp, lastSlot });
      for (const { since: timestamp, namespaces } of this.#numberings.slice(1))
        this.#add(name, { kind: 'swap', timestamp, lastSlot, database: namespaces.indexOf(namespace) });
    }
  }

  /** Adds the changes of keys until the page is full. Returns where to continue. */
  async keys(cursor: ChangeCursor): Promise<ChangeCursor> {
    const { after, upTo } = this.#interval;
    const start = startOf(cursor, cursor.headAt !== 0);
    const lastSlot = this.#changed.slots.last;
    const query = { ...this.#page.keysFrom(start, lastSlot), after, at: upTo, resumeAt: cursor.headAt };
    const iterator = this.#changed.iterateKeys(this.#source, query);
    let rest: Rest | null = null;
    for await (const versions of iterator) {
      for (const version of versions) {
        if (version.timestamp <= after) continue;
        rest ??= equalBytes(version.key, start) ? { ...cursor, subkey: cursor.after?.subkey ?? '' } : NO_REST;
        const name = nameOf(version.key);
        rest = await this.#version(name, version, rest);
        const { subkey } = rest;
        if (subkey !== '' || this.#page.isFull) return { ...rest, slot: name.slot, after: { ...name, subkey } };
      }
    }
    return { ...NO_REST, ...cursorAfter(iterator, lastSlot) };
  }

  /** Adds one version of a key, and the subrecords of its run if it is the oldest. Returns what is left of the key. */
  async #version(name: EntryName, version: Version, from: Rest): Promise<Rest> {
    const { after, upTo } = this.#interval;
    const { timestamp, replaced } = version;
    const decoded = version.isDeletion ? null : decodeKeyRecord(version.payload);
    const position = decoded === null ? null : positionOf(decoded);
    const isBegun = position === null || !this.#continuesRun(name.namespace, version, position);
    const isOldest = replaced === null || replaced.timestamp <= after;
    // The end of the run may come from a client's cursor.
    const runEnd = from.runEnd === 0 ? timestamp : Math.min(from.runEnd, upTo);
    this.#addHead(name, version, { decoded, begun: isBegun ? timestamp : 0 });
    if (decoded !== null && position !== null && (isBegun || isOldest)) {
      const run = { decoded, isBegun, after: isBegun ? timestamp : after, upTo: runEnd };
      const rest = await this.#subrecords(name, run, from);
      if (rest !== null) return { ...rest, headAt: timestamp, runEnd };
    }
    return isOldest ? NO_REST : { ...NO_REST, headAt: replaced.timestamp, runEnd: isBegun ? 0 : runEnd };
  }

  #continuesRun(namespace: Namespace, { timestamp, replaced }: Version, position: string): boolean {
    if (replaced === null || replaced.isDeletion) return false;
    const before = decodeKeyRecord(replaced.payload);
    const isFlushed = replaced.timestamp <= flushedAsOf(this.#source.state, namespace, timestamp);
    const hasExpired = hasFieldExpired(before.expiresAtMs, msOfTimestamp(timestamp));
    return position === positionOf(before) && !isFlushed && !hasExpired;
  }

  /** `decoded` is null for a deletion. */
  #addHead(
    name: EntryName,
    { timestamp, payload }: Version,
    { decoded, begun }: { readonly decoded: DecodedKey | null; readonly begun: Timestamp },
  ): void {
    if (decoded === null || (decoded.type !== 'string' && decoded.value === undefined)) {
      this.#add(name, { kind: decoded === null ? 'entry' : 'paged', timestamp, begun, body: payload });
      return;
    }
    const number =
      this.#numberings.findLast(({ since }) => since <= timestamp)?.namespaces.indexOf(name.namespace) ?? -1;
    const head = headOf(decoded, number === -1 ? name.namespace : number, this.#source.wallAheadMs);
    this.#add(name, { kind: 'entry', timestamp, begun, body: encodeContent(head, this.#content) });
  }

  /** Adds the changes of the subrecords within a run. Returns null if that was all. */
  async #subrecords(head: EntryName, run: Run, from: Rest): Promise<Pick<Rest, 'subkey' | 'subkeyAt'> | null> {
    mustHaveSubrecords(this.#source, run.decoded, run.after);
    const range = partsFrom(head, run.decoded, from);
    // The range after a finished page starts exactly at the key of the next one, of which all versions are wanted.
    const resumeAt = from.subkeyAt === 0 ? run.upTo : from.subkeyAt;
    const { snapshot } = this.#source;
    const query = { range, after: run.after, at: run.upTo, resumeAt, budget: this.#page.budget };
    const iterator = run.isBegun
      ? new MvccIterator(snapshot, query)
      : this.#changed.iterateSubrecords(snapshot, query, subrecordCountOf(run.decoded));
    for await (const versions of iterator) {
      for (const version of versions) {
        const subkey = subkeyOf(version.key);
        this.#addPart({ ...head, subkey }, run, version);
        if (this.#page.isFull) return { subkey, subkeyAt: version.timestamp > run.after ? version.timestamp - 1 : 0 };
      }
    }
    return iterator.cursor === null ? null : { subkey: subkeyOf(iterator.cursor.last), subkeyAt: 0 };
  }

  #addPart(name: EntryName, { decoded, isBegun, after }: Run, { timestamp, isDeletion, payload }: Version): void {
    if (timestamp <= after && (!isBegun || isLeftOver(name.subkey, decoded))) return;
    const body = isDeletion ? payload : encodeContent(this.#partOf(name.subkey, decoded, payload), this.#content);
    this.#add(name, { kind: 'entry', timestamp: Math.max(timestamp, after), begun: 0, body });
  }

  #partOf(subkey: string, decoded: DecodedKey, payload: Uint8Array): Content {
    const { type, value } = decoded;
    const { wallAheadMs } = this.#source;
    if (value instanceof LargeCollection) return elementOf(value.nameOf(subkey), payload, wallAheadMs);
    return pieceOf(shiftedPage(type, u32At(subkey, 0), pageIn(payload, decoded), wallAheadMs));
  }

  #add(name: EntryName, change: Change): void {
    this.#page.add(name, encodeChange(change, this.#change));
  }
}

function subkeyOf(recordKey: Uint8Array): string {
  const { kind, page, element } = decodeRecordKey(recordKey);
  return kind === 'page' ? u32Text(page) : element;
}

/** The id under which the subrecords are stored, '' if they are stored under the key, and null if there are none. */
function positionOf(decoded: DecodedKey): string | null {
  if (decoded.value === undefined) return pagesIdOf(decoded);
  return decoded.value instanceof LargeCollection ? decoded.value.id : null;
}

function subrecordCountOf({ value, pageCount }: DecodedKey): number {
  return value instanceof LargeCollection ? value.count : pageCount;
}

/** True for a page that belonged to a longer value, which was flushed. */
function isLeftOver(subkey: string, { value, firstPage, pageCount }: DecodedKey): boolean {
  return value === undefined && (u32At(subkey, 0) < firstPage || u32At(subkey, 0) >= firstPage + pageCount);
}

/** The subrecords that are still to be read. */
function partsFrom({ slot, namespace, key }: EntryName, decoded: DecodedKey, { subkey, subkeyAt }: Rest): RecordRange {
  const id = positionOf(decoded) ?? '';
  const head = encodeRecordKey(slot, namespace, key);
  const { end } = id === '' ? keyRange(slot, namespace, key) : elementRange(slot, id);
  // Under an id, the element without a name only records which key owns the others.
  if (subkey === '') return { start: afterRecord(id === '' ? head : encodeElementKey(slot, id, '')), end };
  const recordKey = id === '' ? encodePageKey(head, u32At(subkey, 0)) : encodeElementKey(slot, id, subkey);
  return { start: subkeyAt === 0 ? afterRecord(recordKey) : recordKey, end };
}
