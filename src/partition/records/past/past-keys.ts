/**
 * Reads the earlier values of a key from a snapshot. All functions reject with HistoryGone if the versions are not
 * kept.
 *
 * A key that had expired by a timestamp is absent at that timestamp, whenever its deletion was committed.
 */
import { msOfTimestamp } from '../../../base/hlc.ts';
import type { Timestamp } from '../../../base/ids.ts';
import { latin1Of } from '../../../base/latin1.ts';
import { allWhenSettled } from '../../../base/when-settled.ts';
import type { PastKey } from '../../../commands/framework/view.ts';
import { fail } from '../../../resp/errors.ts';
import { ErrorReply } from '../../../resp/reply.ts';
import { elementNameOf, elementRange, encodeRecordKey } from '../../../storage/data/keys.ts';
import { CONCURRENT_READS_MAX } from '../../../storage/data/listed-iterator.ts';
import { MvccIterator } from '../../../storage/data/mvcc-iterator.ts';
import { readAt, readVersions } from '../../../storage/data/past-records.ts';
import type { DataSnapshot, OpenedRecord } from '../../../storage/data/types.ts';
import { HistoryGone } from '../../../storage/data/versions.ts';
import { type DecodedKey, decodeKeyRecord, ValueAssembly } from '../../../values/codec.ts';
import { fieldExpiryOf, hasFieldExpired } from '../../../values/collections/field-ttl.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import { PackedCollection } from '../../../values/collections/packed.ts';
import { PAGE_BYTES, PagedString } from '../../../values/string.ts';
import type { Namespace, Value } from '../../../values/value.ts';
import { HISTORY_BYTES_MAX } from '../../limits.ts';
import { flushesOf } from '../partition-state.ts';
import type { KeyRevision, RevisionValues } from './past-changes-codec.ts';
import { answerOf, flushedAsOf, mustHaveSubrecords, type PastSource } from './past-source.ts';
import { elementPayload, missingPage, pageIn, pageKeyOf } from '../subrecords.ts';
import type { KeyName } from '../transaction-parts.ts';

const historyTooLong = (bytesMax: number): ErrorReply =>
  new ErrorReply(`ERR the values of these revisions take more than ${bytesMax} bytes; ask for fewer with COUNT`);
const collectionTooLargeThen = (bytesMax: number): ErrorReply =>
  new ErrorReply(`ERR a collection of more than ${bytesMax} bytes cannot be read at a past timestamp`);

/** Number of values that are read concurrently, and the total size after which reading stops. */
export const REVISIONS_PER_READ = 16;
const REVISIONS_BYTES = 4 * 1024 * 1024;

/** The main record of a key, and a timestamp at which it was the newest version. */
export interface PastHead {
  readonly recordKey: Uint8Array;
  readonly decoded: DecodedKey;
  readonly at: Timestamp;
}

/**
 * The key as of a timestamp. A large collection is in memory only, with all its elements; it is refused with ReplyError
 * if they take too many bytes.
 */
export async function readKeyAt(source: PastSource, name: KeyName, at: Timestamp): Promise<PastKey | undefined> {
  const found = await readStored(source, name, at);
  if (found === undefined || found.version <= flushedAsOf(source.state, name.namespace, at)) return undefined;
  const live = liveAt(found, at);
  if (!(live?.value instanceof LargeCollection)) return live;
  const { type, id, seed, state, bytes } = live.value;
  if (bytes > HISTORY_BYTES_MAX) fail(collectionTooLargeThen(HISTORY_BYTES_MAX));
  source.reserve?.(live.value.fullyLoadedBytes);
  const value = new LargeCollection(type, { id: '', seed, count: 0, bytes: 0, state });
  const range = elementRange(source.slotOf(name.key), id);
  for await (const page of new MvccIterator(source.snapshot, { range, at })) {
    for (const { key, payload: stored } of page) {
      const element = elementNameOf(key);
      if (element === '') continue;
      const payload = elementPayload(stored);
      if (!hasFieldExpired(fieldExpiryOf(payload), msOfTimestamp(at))) value.set(value.nameOf(element), payload);
    }
  }
  return value.count === 0 ? undefined : { ...live, value };
}

/** The same as `readKeyAt` for each key. */
export async function readKeysAt(
  source: PastSource,
  names: readonly KeyName[],
  at: Timestamp,
): Promise<readonly (PastKey | undefined)[]> {
  const found: (PastKey | undefined)[] = [];
  while (found.length < names.length) {
    const next = names.slice(found.length, found.length + CONCURRENT_READS_MAX);
    found.push(...(await allWhenSettled(next.map((name) => readKeyAt(source, name, at)))));
  }
  return found;
}

/** The version without what had expired at that time; undefined if the key was deleted or expired. */
export function liveAt(found: PastKey, at: Timestamp): PastKey | undefined {
  const atMs = msOfTimestamp(at);
  if (found.value === undefined || hasFieldExpired(found.expiresAtMs, atMs)) return undefined;
  // The elements of a large collection are checked for expiry when they are read.
  if (!(found.value instanceof PackedCollection)) return found;
  const value = found.value.withoutEnded(atMs);
  return value.count === 0 ? undefined : { ...found, value };
}

/** The version that was committed at exactly this timestamp; undefined if there is none. */
export async function readRevision(source: PastSource, name: KeyName, at: Timestamp): Promise<PastKey | undefined> {
  const floor = source.snapshot.historyFloor;
  const found = await readStored(source, name, Math.max(at, floor));
  if (found?.version === at) return found;
  if (at < floor) throw new HistoryGone(at, floor);
  return undefined;
}

/** The string values of as many revisions as fit into an answer. Those that `inMemory` has are not read. */
export async function readRevisionValues(
  source: PastSource,
  wanted: {
    readonly namespace: Namespace;
    readonly names: readonly KeyRevision[];
    readonly inMemory: readonly (string | undefined)[];
  },
): Promise<RevisionValues> {
  const { namespace, names, inMemory } = wanted;
  const read = async ({ key, revision }: KeyRevision): Promise<string | null> => {
    const found = await answerOf(readRevision(source, { namespace, key }, revision));
    const value = found instanceof ErrorReply ? undefined : found?.value;
    if (typeof value === 'string') return value;
    return value instanceof PagedString ? latin1Of(value.joined()) : null;
  };
  const values: (string | null)[] = [];
  for (let bytes = 0; values.length < names.length && bytes < REVISIONS_BYTES;) {
    const first = values.length;
    const next = names
      .slice(first, first + REVISIONS_PER_READ)
      .map(async (name, i) => inMemory[first + i] ?? read(name));
    for (const value of await Promise.all(next)) {
      values.push(value);
      bytes += value?.length ?? 0;
    }
  }
  return fitting(values);
}

/** The first values, as many as fit into an answer. */
export function fitting(values: RevisionValues): RevisionValues {
  let count = 0;
  for (let bytes = 0; count < values.length && bytes < REVISIONS_BYTES; count++) bytes += values[count]?.length ?? 0;
  return values.slice(0, count);
}

/** The last `count` versions, newest first. Rejects with ReplyError if they take too many bytes. */
export async function readHistory(source: PastSource, name: KeyName, count: number): Promise<readonly PastKey[]> {
  const { snapshot, state, slotOf } = source;
  const { namespace, key } = name;
  const recordKey = encodeRecordKey(slotOf(key), namespace, key);
  // Until just before the next version, all pages of a version existed.
  let at = Number.MAX_SAFE_INTEGER - 1;
  const records = await readVersions(snapshot, recordKey, { upTo: at, countMax: count + 1 });
  const versions: PastKey[] = [];
  let bytes = 0;
  for (const record of records) {
    const { timestamp, isDeletion, payload } = record;
    if (!isDeletion) bytes += payload.length + decodeKeyRecord(payload).pageCount * PAGE_BYTES;
    if (bytes > HISTORY_BYTES_MAX && versions.length > 0) break;
    versions.push(isDeletion ? deletionAt(timestamp) : await pastKeyOf(source, record, { recordKey, at }));
    at = timestamp - 1;
  }
  const { from, timestamps } = flushesOf(state, namespace);
  const shown: PastKey[] = [];
  // From the oldest to the newest: a flush deletes the version before it, and the sweep only removes versions that
  // were already deleted.
  for (const version of versions.toReversed()) {
    if (version.version <= from) continue;
    const before = shown.at(-1);
    if (before?.value !== undefined) pushFlush(shown, timestamps, { from: before.version, to: version.version });
    const isGoneAlready = shown.length > 0 && shown.at(-1)?.value === undefined;
    if (version.value !== undefined || !isGoneAlready) shown.push(version);
  }
  const last = shown.at(-1);
  if (last?.value !== undefined) pushFlush(shown, timestamps, { from: last.version, to: Number.MAX_SAFE_INTEGER });
  if (versions.length < records.length && shown.length < count) fail(historyTooLong(HISTORY_BYTES_MAX));
  return shown.reverse().slice(0, count);
}

/** Adds a deletion if a flush between `from` (inclusive) and `to` deleted the key. */
function pushFlush(
  shown: PastKey[],
  timestamps: readonly Timestamp[],
  { from, to }: { readonly from: Timestamp; readonly to: Timestamp },
): void {
  const flushedAt = timestamps.find((at) => at >= from && at < to);
  if (flushedAt !== undefined) shown.push(deletionAt(flushedAt));
}

function deletionAt(version: Timestamp): PastKey {
  return { value: undefined, expiresAtMs: 0, version };
}

/** The version that was stored at a timestamp, even if it had expired or was flushed. */
async function readStored(
  source: PastSource,
  { namespace, key }: KeyName,
  at: Timestamp,
): Promise<PastKey | undefined> {
  const { snapshot, slotOf } = source;
  const recordKey = encodeRecordKey(slotOf(key), namespace, key);
  const record = await readAt(snapshot, recordKey, at);
  return record === undefined ? undefined : pastKeyOf(source, record, { recordKey, at });
}

async function pastKeyOf(
  source: PastSource,
  { timestamp, payload }: OpenedRecord,
  head: Omit<PastHead, 'decoded'>,
): Promise<PastKey> {
  const decoded = decodeKeyRecord(payload);
  mustHaveSubrecords(source, decoded, head.at);
  source.reserve?.(payload.length + decoded.pageCount * PAGE_BYTES);
  const value = decoded.value ?? (await readPagedValue(source.snapshot, { ...head, decoded }));
  return { value, expiresAtMs: decoded.expiresAtMs, lockMark: decoded.lockMark, version: timestamp };
}

export async function readPagedValue(snapshot: DataSnapshot, head: PastHead): Promise<Value> {
  const { firstPage, pageCount } = head.decoded;
  const assembly = new ValueAssembly(head.decoded);
  for (let page = firstPage; page < firstPage + pageCount; page++) assembly.add(await readPageAt(snapshot, head, page));
  return assembly.value();
}

export async function readPageAt(snapshot: DataSnapshot, head: PastHead, page: number): Promise<Uint8Array> {
  const { recordKey, decoded, at } = head;
  const found = await readAt(snapshot, pageKeyOf(recordKey, decoded, page), at);
  if (found === undefined) throw missingPage(recordKey, page, decoded.type);
  return pageIn(found.payload, decoded);
}
