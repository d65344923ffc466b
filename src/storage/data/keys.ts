/**
 * Layout of the keys in the data store. On the hot path: keys are encoded once per written record.
 *
 * Problem. One ordered store holds every partition of a node. A partition must be one contiguous range (splitting moves
 * nothing, a snapshot is a scan), the newest version of a record must be found by one point get (a seek costs an
 * asynchronous hop), and its older versions must be stored next to it.
 *
 *     slot       u16, big-endian, 0 to 16383, or METADATA_SLOT
 *     namespace  u8: database 0 to 15, the names of locks, of sequences …
 *     user key   escaped: 0x00 becomes 0x00 0xFF; ended by 0x00 0x01
 *     kind       u8, see RECORD_KINDS
 *     sub-key    by kind: a page number is u32, big-endian; an element's name is escaped and ended like the user key
 *     ----------------------------------------------------------------- up to here: the record key, under which the newest
 *     version    nothing for the newest; else u64, big-endian: 2^64 - 1 - commit timestamp              version is stored
 *
 * The escape keeps the order of raw bytes ("a" < "a\0" < "ab": 0x01 < 0xFF, and every other byte is above 0x00) and
 * delimits itself. So no record key is a prefix of another, as long as each kind's sub-key has a fixed length or
 * delimits itself too. A new kind must keep this property. The rest of the layer relies on three consequences: the end
 * of the record key can be found in any stored key, which distinguishes newest and older versions; the versions of a
 * record sort directly after its newest one, newest first; a half-open range of record keys contains the versions of
 * exactly its own records.
 *
 * One special version, HISTORY_START, sorts before all others. It holds the timestamp from which the record's
 * history is complete, if that is later than the store's own floor (versions.ts). The next one is reserved for the
 * temporary padding of an installation (install.ts).
 *
 * Collections are stored separately: each element of a large one is a record in ELEMENT_NAMESPACE, after all keys of
 * its slot, under the collection's id in place of a user key. So a walk over keys meets no elements, and a collection
 * that is recreated never sees leftover elements of its predecessor. The element without a name comes first and holds
 * the key of the collection. The functions below take the slot of the key, and use that of the id if it names one
 * (base/subrecord-ids.ts).
 *
 * Keys that begin with a byte of 0x80 or more belong to the node itself (metadata.ts).
 *
 * Rejected: a suffix for the newest version too (each put would copy the key), and a separate range for versions (a
 * split or a snapshot would have to handle two ranges).
 */
import { assert } from '../../base/assert.ts';
import { SLOT_COUNT, type Slot, type Timestamp, UNVERSIONED_NAMESPACE } from '../../base/ids.ts';
import { writeLatin1 } from '../../base/latin1.ts';
import { bareId, namesSlot, slotOfId } from '../../base/subrecord-ids.ts';
import { StoredDamage } from './damage.ts';
import type { RecordRange } from './types.ts';
import { compareBytes } from '../../base/bytes.ts';

/** The kinds of records. On disk: append-only; a new kind also needs its length in SUB_KEY_BYTES. */
export const RECORD_KINDS = {
  /** The key's main record: type, expiry, revision, and the value if it is small. */
  key: 0,
  /** One page of a long string; the sub-key is its number. */
  page: 1,
  /** One element of a collection; the sub-key is its name. */
  element: 2,
} as const;
export type RecordKind = keyof typeof RECORD_KINDS;

/** Bytes of the sub-key, by kind number; null = it delimits itself. */
const SUB_KEY_BYTES: readonly (number | null)[] = [0, 4, null];

/** The namespace of the elements of collections; no key can be in it. On disk. */
export const ELEMENT_NAMESPACE = 0x20;

/** Stands in for the slot in the records of the metadata group, which has no slot. */
export const METADATA_SLOT = SLOT_COUNT;

const KINDS: readonly RecordKind[] = ['key', 'page', 'element'];
const HEADER_BYTES = 3;
const ESCAPED_ZERO = 0xff;
const TERMINATOR = 0x01;
const VERSION_BYTES = 8;
const TWO_32 = 0x1_0000_0000;
const U32_MAX = 0xffff_ffff;
const PAGE_MAX = U32_MAX;
const SHORT_TEXT = 24;

export interface DecodedKey {
  readonly slot: Slot;
  readonly namespace: number;
  /** One character per byte (latin1). */
  readonly key: string;
  readonly kind: RecordKind;
  /** Page number; 0 for the other kinds. */
  readonly page: number;
  /** Name of an element, one character per byte; empty for the other kinds. */
  readonly element: string;
  /** Commit timestamp of an older version; undefined for the newest. */
  readonly version: Timestamp | undefined;
}

/** Record key of a key's main record. `key` has one character per byte (latin1). The caller owns the bytes. */
export function encodeRecordKey(slot: Slot, namespace: number, key: string): Uint8Array {
  const target = Buffer.allocUnsafe(recordKeyBytes(key));
  writeRecordKey(target, 0, { slot, namespace, key });
  return target;
}

/** Size of what `writeRecordKey` writes. */
export function recordKeyBytes(key: string): number {
  return HEADER_BYTES + key.length + countZeros(key) + 3;
}

/** As `encodeRecordKey`, into a buffer that is large enough. Returns where the record key ends. */
export function writeRecordKey(
  target: Buffer,
  start: number,
  { slot, namespace, key }: { readonly slot: Slot; readonly namespace: number; readonly key: string },
): number {
  target[start] = slot >>> 8;
  target[start + 1] = slot;
  target[start + 2] = namespace;
  const at = writeEscaped(target, start + HEADER_BYTES, key);
  target[at] = RECORD_KINDS.key;
  return at + 1;
}

/**
 * Record key of an element of the collection `id`, which holds no zero. The empty name is that of the record that holds
 * the key of the collection.
 */
export function encodeElementKey(slot: Slot, id: string, name: string): Uint8Array {
  const target = Buffer.allocUnsafe(elementKeyBytes(id, name));
  writeElementKey(target, 0, { slot, id, storedName: name });
  return target;
}

/** Size of what `writeElementKey` writes. */
export function elementKeyBytes(id: string, name: string): number {
  return HEADER_BYTES + bareId(id).length + 3 + name.length + countZeros(name) + 2;
}

/** As `encodeElementKey`, into a buffer that is large enough. Returns where the record key ends. */
export function writeElementKey(
  target: Buffer,
  start: number,
  { slot: keySlot, id, storedName }: { readonly slot: Slot; readonly id: string; readonly storedName: string },
): number {
  const slot = slotOfId(id, keySlot);
  target[start] = slot >>> 8;
  target[start + 1] = slot;
  target[start + 2] = ELEMENT_NAMESPACE;
  const at = writeEscaped(target, start + HEADER_BYTES, bareId(id));
  target[at] = RECORD_KINDS.element;
  return writeEscaped(target, at + 1, storedName);
}

/** Writes a self-delimiting string; returns where it ends. */
function writeEscaped(target: Buffer, offset: number, text: string): number {
  const plain = plainLength(text);
  let at = plain === 0 ? offset : writeLatin1(target, offset, text.slice(0, plain));
  for (let i = plain; i < text.length; i++) {
    const byte = text.charCodeAt(i);
    target[at++] = byte;
    if (byte === 0) target[at++] = ESCAPED_ZERO;
  }
  target[at] = 0;
  target[at + 1] = TERMINATOR;
  return at + 2;
}

/** Record key of page `page` (0 to 2^32 - 1) of the string whose main record has the key `recordKey`. */
export function encodePageKey(recordKey: Uint8Array, page: number): Uint8Array {
  assert(page >= 0 && page <= PAGE_MAX, `page ${page} is out of range`);
  assert(recordKey[recordKey.length - 1] === RECORD_KINDS.key, 'a page key is derived from the key of a key record');
  const target = Buffer.allocUnsafe(recordKey.length + 4);
  target.set(recordKey);
  target[recordKey.length - 1] = RECORD_KINDS.page;
  target.writeUInt32BE(page, recordKey.length);
  return target;
}

/** Decodes a stored key. Throws KahunaError 'DATA_DAMAGED' if it is not valid. */
export function decodeRecordKey(stored: Uint8Array): DecodedKey {
  const recordEnd = recordKeyLength(stored);
  const userEnd = userKeyEnd(stored);
  const kind = KINDS[stored[userEnd + 2] ?? 0] ?? 'key';
  const namespace = stored[2] ?? 0;
  const key = unescape(stored, HEADER_BYTES, userEnd);
  if (kind === 'element' && (namespace !== ELEMENT_NAMESPACE || key.includes('\0') || namesSlot(key))) {
    throw damagedKey(stored, 'it names an element, but no collection');
  }
  return {
    slot: ((stored[0] ?? 0) << 8) | (stored[1] ?? 0),
    namespace,
    key,
    kind,
    page: kind === 'page' ? readU32(stored, userEnd + 3) : 0,
    element: kind === 'element' ? unescape(stored, userEnd + 3, recordEnd - 2) : '',
    version: stored.length === recordEnd ? undefined : versionOf(stored, recordEnd),
  };
}

/** The slot in a record key. */
export function slotOfRecord(recordKey: Uint8Array): Slot {
  return ((recordKey[0] ?? 0) << 8) | (recordKey[1] ?? 0);
}

/** The namespace in a record key. */
export function namespaceOfRecord(recordKey: Uint8Array): number {
  return recordKey[2] ?? 0;
}

export function isVersioned(recordKey: Uint8Array): boolean {
  return namespaceOfRecord(recordKey) !== UNVERSIONED_NAMESPACE;
}

/** True for an element of a collection, or what belongs to one. */
export function isElement(recordKey: Uint8Array): boolean {
  return recordKey[2] === ELEMENT_NAMESPACE;
}

/** The name in the record key of an element; as `decodeRecordKey` returns it, without decoding the rest. */
export function elementNameOf(recordKey: Uint8Array): string {
  return unescape(recordKey, userKeyEnd(recordKey) + 3, recordKey.length - 2);
}

/**
 * Length of the record key at the beginning of a stored key: the whole length for a newest version, eight bytes less
 * for an older one. Throws KahunaError 'DATA_DAMAGED' for anything else.
 */
export function recordKeyLength(stored: Uint8Array): number {
  const kindAt = userKeyEnd(stored) + 2;
  const subKeyBytes = SUB_KEY_BYTES[stored[kindAt] ?? SUB_KEY_BYTES.length];
  if (subKeyBytes === undefined) throw damagedKey(stored, 'its kind is unknown');
  const length = subKeyBytes === null ? textEnd(stored, kindAt + 1) + 2 : kindAt + 1 + subKeyBytes;
  if (stored.length !== length && stored.length !== length + VERSION_BYTES) {
    throw damagedKey(stored, 'its length does not fit its kind');
  }
  return length;
}

/** True for a key's main record, false for a page or an element. Takes a record key. */
export function isKeyRecord(recordKey: Uint8Array): boolean {
  return recordKey[userKeyEnd(recordKey) + 2] === RECORD_KINDS.key;
}

/** Length of the part of a record key that all records of one user key share. */
export function keyPrefixLength(recordKey: Uint8Array): number {
  return userKeyEnd(recordKey) + 2;
}

/** The range of a user key, from the record key of its main record. */
export function rangeOfKeyRecord(recordKey: Uint8Array): RecordRange {
  return prefixRange(recordKey.subarray(0, keyPrefixLength(recordKey)));
}

/** Stored key of the version that was committed at `timestamp`, for its copy among the older versions. */
export function encodeVersionKey(recordKey: Uint8Array, timestamp: Timestamp): Uint8Array {
  const target = Buffer.allocUnsafe(recordKey.length + VERSION_BYTES);
  target.set(recordKey);
  target.writeUInt32BE(U32_MAX - Math.floor(timestamp / TWO_32), recordKey.length);
  target.writeUInt32BE(U32_MAX - (timestamp % TWO_32), recordKey.length + 4);
  return target;
}

/** Used in place of a commit timestamp; no commit has this value. */
const HISTORY_START: Timestamp = Number.MAX_SAFE_INTEGER;

/** Stored key of the mark that holds the beginning of a record's history. */
export function encodeHistoryStartKey(recordKey: Uint8Array): Uint8Array {
  return encodeVersionKey(recordKey, HISTORY_START);
}

/** True if `version` in a stored key is that of `encodeHistoryStartKey`. */
export function isHistoryStart(version: Timestamp): boolean {
  return version === HISTORY_START;
}

/** Stored key of the padding that follows a record during an installation (install.ts). No commit has its version. */
export function encodePaddingKey(stored: Uint8Array): Uint8Array {
  return encodeVersionKey(stored.subarray(0, recordKeyLength(stored)), HISTORY_START - 1);
}

/** Commit timestamp in the key of an older version whose record key takes `recordLength` bytes. */
export function versionOf(stored: Uint8Array, recordLength: number): Timestamp {
  const high = U32_MAX - readU32(stored, recordLength);
  const low = U32_MAX - readU32(stored, recordLength + 4);
  const timestamp = high * TWO_32 + low;
  if (timestamp > Number.MAX_SAFE_INTEGER) throw damagedKey(stored, 'its version is not a timestamp');
  return timestamp;
}

/** All keys in the slots `first` to `last`, both included. */
export function slotRange(first: Slot, last: Slot): RecordRange {
  assert(first >= 0 && first <= last && last <= METADATA_SLOT, `slots ${first} to ${last} are not a range`);
  return { start: slotStart(first), end: slotEnd(last) };
}

export function slotStart(slot: Slot): Uint8Array {
  return Buffer.from([slot >>> 8, slot]);
}

export function slotEnd(slot: Slot): Uint8Array {
  return slotStart(slot + 1);
}

/** The end of a slot's keys: the elements of its collections are stored after them. */
export function keysEnd(slot: Slot): Uint8Array {
  return namespaceRange(slot, ELEMENT_NAMESPACE).start;
}

/** All keys in one namespace of one slot. */
export function namespaceRange(slot: Slot, namespace: number): RecordRange {
  return prefixRange(Buffer.from([slot >>> 8, slot, namespace]));
}

/** Every record of one user key: the main record and its elements. */
export function keyRange(slot: Slot, namespace: number, key: string): RecordRange {
  const recordKey = encodeRecordKey(slot, namespace, key);
  return prefixRange(recordKey.subarray(0, recordKey.length - 1));
}

/** Every record of the user keys that begin with `prefix`. */
export function keyPrefixRange(slot: Slot, namespace: number, prefix: string): RecordRange {
  return prefixRange(encodeKeyPrefix(slot, namespace, prefix));
}

/** A record key without the end of its name and without its kind. */
export function encodeKeyPrefix(slot: Slot, namespace: number, prefix: string): Uint8Array {
  return encodeRecordKey(slot, namespace, prefix).subarray(0, -3);
}

/** The records of all slots and of the metadata group: everything except the node's own keys. */
export function allRecords(): RecordRange {
  return slotRange(0, METADATA_SLOT);
}

/** All records of a collection's elements, and the record that holds the collection's key. */
export function elementRange(slot: Slot, id: string): RecordRange {
  return keyRange(slotOfId(id, slot), ELEMENT_NAMESPACE, bareId(id));
}

/** The first possible key after all that begin with `prefix`, such as a record key and its versions. */
export function afterRecord(prefix: Uint8Array): Uint8Array {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length--;
  assert(length > 0, 'no key lies behind a prefix of only 0xFF');
  const end = Buffer.allocUnsafe(length);
  end.set(length === prefix.length ? prefix : prefix.subarray(0, length));
  end[length - 1] = (end[length - 1] ?? 0) + 1;
  return end;
}

/** Every key that begins with `prefix`, which must contain a byte below 0xFF. */
export function prefixRange(prefix: Uint8Array): RecordRange {
  return { start: Buffer.from(prefix), end: afterRecord(prefix) };
}

export function isWithin(key: Uint8Array, range: RecordRange): boolean {
  return compareBytes(key, range.start) >= 0 && compareBytes(key, range.end) < 0;
}

/** If the ranges do not overlap, its start is not before its end. */
export function intersection(a: RecordRange, b: RecordRange): RecordRange {
  return {
    start: Buffer.compare(a.start, b.start) > 0 ? a.start : b.start,
    end: Buffer.compare(a.end, b.end) < 0 ? a.end : b.end,
  };
}

/** Position of the 0x00 0x01 that ends the user key. */
function userKeyEnd(stored: Uint8Array): number {
  return textEnd(stored, HEADER_BYTES);
}

/** Position of the 0x00 0x01 that ends the text which begins at `start`. */
function textEnd(stored: Uint8Array, start: number): number {
  for (let at = stored.indexOf(0, start); at !== -1; at = stored.indexOf(0, at + 2)) {
    const next = stored[at + 1];
    if (next === TERMINATOR) return at;
    if (next !== ESCAPED_ZERO) break;
  }
  throw damagedKey(stored, 'its user key, or the name of an element, does not end');
}

function unescape(stored: Uint8Array, start: number, end: number): string {
  const firstZero = stored.indexOf(0, start);
  if (firstZero === -1 || firstZero >= end) {
    return Buffer.from(stored.buffer, stored.byteOffset + start, end - start).toString('latin1');
  }
  const bytes = Buffer.allocUnsafe(end - start);
  let length = 0;
  for (let at = start; at < end; at++) {
    const byte = stored[at] ?? 0;
    bytes[length++] = byte;
    if (byte === 0) at++;
  }
  return bytes.toString('latin1', 0, length);
}

/** The length up to the first zero, which is copied natively. It is 0 for a short text, for which a loop is faster. */
function plainLength(text: string): number {
  const zeroAt = text.length > SHORT_TEXT ? text.indexOf('\0') : 0;
  return zeroAt === -1 ? text.length : zeroAt;
}

function countZeros(key: string): number {
  let count = 0;
  for (let at = plainLength(key); at < key.length; at++) if (key.charCodeAt(at) === 0) count++;
  return count;
}

function readU32(bytes: Uint8Array, at: number): number {
  return (
    (((bytes[at] ?? 0) << 24) | ((bytes[at + 1] ?? 0) << 16) | ((bytes[at + 2] ?? 0) << 8) | (bytes[at + 3] ?? 0)) >>> 0
  );
}

function damagedKey(stored: Uint8Array, why: string): StoredDamage {
  const shown = Buffer.from(stored.subarray(0, 64)).toString('hex');
  return new StoredDamage(stored, `the stored key ${shown} is damaged: ${why}`);
}

/** The smallest key above `key`. */
export function keyAbove(key: Uint8Array): Buffer {
  return Buffer.concat([key, Buffer.of(0)]);
}
