/**
 * Writes the changed records of a key into the open batch, in stored form: the key record, and those pages of a long
 * value that the previous value did not have.
 *
 * Hot path (bench: compat/bench, SET): key and sealed record are written straight into the batch's memory.
 */
import { putU32, putU64 } from '../../base/bytes.ts';
import { crc32, crc32Between, joinedCrc32 } from '../../base/checksum.ts';
import type { Slot, Timestamp } from '../../base/ids.ts';
import { writeLatin1 } from '../../base/latin1.ts';
import { u32Text } from '../../base/u32-text.ts';
import {
  elementKeyBytes,
  encodeElementKey,
  encodePageKey,
  encodeRecordKey,
  recordKeyBytes,
  writeElementKey,
  writeRecordKey,
} from '../../storage/data/keys.ts';
import { markExpiryOnly, markHistoryStart, SEAL_BYTES } from '../../storage/data/records.ts';
import { changedPages, encodedSize, encodeKeyRecordInto, hasPages, type PageChange } from '../../values/codec.ts';
import { fieldExpiryOf, storedPayload } from '../../values/collections/field-ttl.ts';
import { orderKeyIn } from '../../values/collections/stored-order.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import type { LockMark } from '../../values/lock-marks.ts';
import { PAGE_BYTES, PagedString, pagesIdOf } from '../../values/string.ts';
import type { Namespace, Value } from '../../values/value.ts';
import { CHANGE_OPS } from '../records/changes/entry-changes.ts';
import type { Batch } from './batch.ts';

/** With this many pages or more, their size is reserved in the batch in advance. */
const MANY_PAGES = 64;
/** A string with more pages stores them under an id. Shorter ones are cheap to copy, and need no sweep when deleted. */
const KEY_PAGES_MAX = 16;
const COMMON_KEY_BYTES = 64;
/** Size of a page's change besides the record's key and content: page number, seal, and the head of the change. */
const PAGE_OVERHEAD_BYTES = 64;

/** Size in a batch of a long value of `valueBytes`, with a key of common length. */
export function recordBytes(valueBytes: number): number {
  return valueBytes + Math.ceil(valueBytes / PAGE_BYTES + 1) * (PAGE_OVERHEAD_BYTES + COMMON_KEY_BYTES) + 64 * 1024;
}

/** A key and the change that is made to it. */
export interface KeyTarget {
  readonly slot: Slot;
  readonly namespace: Namespace;
  readonly key: string;
  readonly timestamp: Timestamp;
  /** Commit timestamp of the record that is replaced, 0 if there was none. */
  readonly replaces: Timestamp;
}

export interface KeyPut extends KeyTarget {
  readonly old: Value | undefined;
  readonly value: Value;
  readonly expiresAtMs: number;
  readonly lockMark?: LockMark;
  /** True if the replaced record, if any, was committed at or before `replaces`: a flush has left it. */
  readonly isReplacedUnknown: boolean;
  /** Point-in-time reads find no earlier version. */
  readonly forgetsPast: boolean;
  readonly isExpiryOnly?: boolean;
}

export function putKeyRecords(batch: Batch, put: KeyPut): void {
  const { value, expiresAtMs, timestamp } = put;
  const size = encodedSize(value, expiresAtMs, put.lockMark);
  const op = put.isReplacedUnknown && put.replaces !== 0 ? CHANGE_OPS.putUnknown : CHANGE_OPS.put;
  const { buffer, offset } = batch.put(recordKeyBytes(put.key), SEAL_BYTES + size, timestamp, put.replaces, op);
  const sealAt = writeRecordKey(buffer, offset, put);
  const end = encodeKeyRecordInto(buffer, sealAt + SEAL_BYTES, put);
  putU64(buffer, sealAt + 4, timestamp);
  if (put.forgetsPast) markHistoryStart(buffer, sealAt);
  else if (put.isExpiryOnly === true) markExpiryOnly(buffer, sealAt);
  putU32(buffer, sealAt, crc32Between(buffer, sealAt + 4, end, crc32Between(buffer, offset, sealAt)));
  if (hasPages(value) || hasPages(put.old)) {
    writePages(batch, put, { key: encodeRecordKey(put.slot, put.namespace, put.key), old: put.old, value });
  }
}

export function deleteKeyRecords(batch: Batch, target: KeyTarget, old: Value): void {
  const { slot, namespace, key } = target;
  const { buffer, offset } = batch.delete(recordKeyBytes(key), target.timestamp, target.replaces);
  writeRecordKey(buffer, offset, target);
  if (hasPages(old)) writePages(batch, target, { key: encodeRecordKey(slot, namespace, key), old, value: undefined });
}

/** An element of a stored collection, and the change that is made to it. */
export interface ElementTarget {
  readonly slot: Slot;
  readonly id: string;
  /** As LargeCollection.storedName returns it. */
  readonly storedName: string;
  readonly timestamp: Timestamp;
  /** False: it was absent. */
  readonly isReplaced: boolean;
}

/** An element's record: u8 flags, 1 = it has a TTL | payload, as stored (values/collections/field-ttl.ts). */
export function putElementRecord(batch: Batch, target: ElementTarget, held: string): void {
  const hasFieldTtl = fieldExpiryOf(held) !== 0;
  const payload = hasFieldTtl ? storedPayload(held) : held;
  const { timestamp } = target;
  const { buffer, offset } = batch.put(
    elementKeyBytes(target.id, target.storedName),
    SEAL_BYTES + 1 + payload.length,
    timestamp,
    target.isReplaced ? timestamp - 1 : 0,
  );
  const sealAt = writeElementKey(buffer, offset, target);
  putU64(buffer, sealAt + 4, timestamp);
  buffer[sealAt + SEAL_BYTES] = hasFieldTtl ? 1 : 0;
  const end = writeLatin1(buffer, sealAt + SEAL_BYTES + 1, payload);
  putU32(buffer, sealAt, crc32Between(buffer, sealAt + 4, end, crc32Between(buffer, offset, sealAt)));
}

/** Writes the record of an element, or deletes it (undefined) if there is one. */
export function writeElementRecord(batch: Batch, target: ElementTarget, payload: string | undefined): void {
  if (payload !== undefined) putElementRecord(batch, target, payload);
  else if (target.isReplaced) deleteElementRecord(batch, target);
}

/** An element of a collection with a stored order, whose payload changes; undefined: it is absent. */
export interface MovedMember {
  readonly type: CollectionType;
  readonly name: string;
  readonly before: string | undefined;
  readonly after: string | undefined;
}

/** Changes the records of a stored order, except for its counts. `id`: of the order. */
export function moveMember(
  batch: Batch,
  { slot, id, timestamp }: Pick<ElementTarget, 'slot' | 'id' | 'timestamp'>,
  { type, name, before, after }: MovedMember,
): void {
  if (before === after) return;
  const from = orderKeyIn(type, name, before);
  const to = orderKeyIn(type, name, after);
  const isReplaced = from === to;
  if (from !== undefined && !isReplaced)
    deleteElementRecord(batch, { slot, id, storedName: from, timestamp, isReplaced: true });
  if (to !== undefined) putElementRecord(batch, { slot, id, storedName: to, timestamp, isReplaced }, after ?? '');
}

export function deleteElementRecord(batch: Batch, target: ElementTarget): void {
  const { id, storedName, timestamp } = target;
  const { buffer, offset } = batch.delete(elementKeyBytes(id, storedName), timestamp, timestamp - 1);
  writeElementKey(buffer, offset, target);
}

/** Deletes a dead record, to which no key refers, by its stored key. */
export function deleteRecord(batch: Batch, key: Uint8Array, timestamp: Timestamp, replaces: Timestamp): void {
  const { buffer, offset } = batch.delete(key.length, timestamp, replaces);
  buffer.set(key, offset);
}

/**
 * The record of a page that is stored under an id: u8 0 | the page. It is an element record whose name is the page's
 * number.
 */
export function putPageRecord(
  batch: Batch,
  { slot, id, timestamp }: { readonly slot: Slot; readonly id: string; readonly timestamp: Timestamp },
  index: number,
  payload: Uint8Array,
): void {
  putPage(batch, { key: encodeElementKey(slot, id, u32Text(index)), hasFlags: true, timestamp, replaces: 0 }, payload);
}

/** All pages of a string, under a new id. */
export function putPageRecords(
  batch: Batch,
  target: Pick<ElementTarget, 'slot' | 'id' | 'timestamp'>,
  value: PagedString,
): void {
  const pages = changedPages(undefined, value);
  expectPages(batch, pages, elementKeyBytes(target.id, ''));
  for (const { index, payload } of pages) if (payload !== null) putPageRecord(batch, target, index, payload);
}

/**
 * True if the pages should go under a new id, with which the string is renamed without copying them. A long string
 * whose pages are under its key gets an id only when they are all written anyway.
 */
export function needsId({ pages }: PagedString, old: Value | undefined): boolean {
  if (pages.length <= KEY_PAGES_MAX) return false;
  if (!(old instanceof PagedString)) return true;
  const { id, heldPages } = old;
  return id === '' && (heldPages.length <= KEY_PAGES_MAX || !heldPages.some((page, i) => page === pages[i]));
}

/** Writes a record with any payload, or deletes it (null). The store may or may not have it. */
export function writeRecord(batch: Batch, key: Uint8Array, timestamp: Timestamp, payload: Uint8Array | null): void {
  if (payload === null) deleteRecord(batch, key, timestamp, timestamp - 1);
  else putPage(batch, { key, hasFlags: false, timestamp, replaces: timestamp - 1 }, payload);
}

function expectPages(batch: Batch, pages: readonly PageChange[], keyBytes: number): void {
  if (pages.length <= MANY_PAGES) return;
  let bytes = pages.length * (keyBytes + PAGE_OVERHEAD_BYTES);
  for (const { payload } of pages) bytes += payload?.length ?? 0;
  batch.expect(bytes);
}

interface PageTarget {
  readonly key: Uint8Array;
  /** A byte of flags, as elements have it, comes before the page. */
  readonly hasFlags: boolean;
  readonly timestamp: Timestamp;
  readonly replaces: Timestamp;
}

function putPage(batch: Batch, { key, hasFlags, timestamp, replaces }: PageTarget, payload: Uint8Array): void {
  const flagBytes = hasFlags ? 1 : 0;
  const { buffer, offset } = batch.put(key.length, SEAL_BYTES + flagBytes + payload.length, timestamp, replaces);
  buffer.set(key, offset);
  const sealAt = offset + key.length;
  const start = sealAt + SEAL_BYTES + flagBytes;
  putU64(buffer, sealAt + 4, timestamp);
  if (hasFlags) buffer[start - 1] = 0;
  buffer.set(payload, start);
  const headSum = crc32(buffer.subarray(sealAt + 4, start), crc32(key));
  const payloadSum = crc32(payload);
  putU32(buffer, sealAt, joinedCrc32(headSum, payloadSum, payload.length));
  if (payload.length === PAGE_BYTES) batch.noteSum(start, payload.length, payloadSum);
}

/** Pages to write and delete. `id`: under which they are stored, '' = under the key. */
function pagesToWrite(
  old: Value | undefined,
  value: Value | undefined,
): { readonly id: string; readonly pages: readonly PageChange[] } {
  const [oldId, id] = [pagesIdOf(old), pagesIdOf(value)];
  if (oldId === id) return { id, pages: changedPages(old, value) };
  // The pages of a new id are written already, and those of an old one are deleted later (leader/sweeper.ts).
  if (id !== '') return { id: '', pages: changedPages(oldId === '' ? old : undefined, undefined) };
  return { id, pages: changedPages(undefined, value) };
}

function writePages(
  batch: Batch,
  target: KeyTarget,
  change: { readonly key: Uint8Array; readonly old: Value | undefined; readonly value: Value | undefined },
): void {
  const { slot, timestamp, replaces } = target;
  const { id, pages } = pagesToWrite(change.old, change.value);
  expectPages(batch, pages, change.key.length);
  for (const { index, payload } of pages) {
    const hasFlags = id !== '';
    const key = hasFlags ? encodeElementKey(slot, id, u32Text(index)) : encodePageKey(change.key, index);
    if (payload === null) deleteRecord(batch, key, timestamp, replaces);
    else putPage(batch, { key, hasFlags, timestamp, replaces }, payload);
  }
}
