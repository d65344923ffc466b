/**
 * Collections as value types. The body of the key record of a packed collection is
 *
 *   varint length and bytes of its state | varint number of elements ≥ 1 | elements (packed.ts)
 *
 * and that of a large one, which has the flag `subrecords`, is
 *
 *   10 bytes id | u32 seed | varint number of elements ≥ 1 | varint their bytes | varint length and bytes of its state
 *   with `fieldTtls`:   varint number of elements that expire ≥ 1 | u64, u64 times between which they do
 *   with `storedOrder`: 10 bytes id of the order (stored-order.ts)
 *
 * With `idSlots`, each id has 12 bytes.
 */
import { assert } from '../../base/assert.ts';
import { ByteReader, putU32, putU64 } from '../../base/bytes.ts';
import { latin1Of, readLatin1, writeLatin1 } from '../../base/latin1.ts';
import { varintSize } from '../../base/varint.ts';
import { idFlags, malformed, readId, RECORD_FLAGS, stringBytes, type TypeDescriptor } from '../descriptor.ts';
import { ORDER_END } from './element-table.ts';
import {
  earlierOf,
  FIELD_TTL_BYTES,
  fieldExpiryOf,
  fromStored,
  storedFieldExpiry,
  valueOf,
  withFieldExpiry,
} from './field-ttl.ts';
import { LargeCollection, packAll } from './large.ts';
import { PackedCollection } from './packed.ts';
import { COLLECTION_TYPES, COLLECTIONS, type CollectionType } from './types.ts';

export type Collection = PackedCollection | LargeCollection;

const { subrecords: SUBRECORDS, fieldTtls: FIELD_TTLS, storedOrder: STORED_ORDER, idSlots: ID_SLOTS } = RECORD_FLAGS;
const FIELD_TTLS_BYTES = 16;
const PACKED_COLLECTION_BYTES = 48;
/** With the first segments of its table. */
const LARGE_COLLECTION_BYTES = 1024;

export const collectionDescriptors = COLLECTION_TYPES.map((name): TypeDescriptor<CollectionType, Collection> => {
  const { number, hasFieldTtls, hasStoredOrder } = COLLECTIONS[name];
  return {
    name,
    number,
    allowedFlags: SUBRECORDS | ID_SLOTS | (hasFieldTtls ? FIELD_TTLS : 0) | (hasStoredOrder ? STORED_ORDER : 0),
    flags: flagsOf,
    size,
    write,
    read: (reader, flags) => (flags === 0 ? readPacked(name, reader) : readHead(name, reader, flags)),
    memoryBytes,
    // The id stays if the elements are stored, because then they are not sent.
    detached: (value) => (value instanceof LargeCollection && value.id === '' ? packAll(value) : value),
    withExpiries,
  };
});

function flagsOf(value: Collection): number {
  if (value instanceof PackedCollection) return 0;
  const { ending, storedOrder } = value;
  return idFlags(value.id) | (ending === null ? 0 : FIELD_TTLS) | (storedOrder?.isComplete === true ? STORED_ORDER : 0);
}

function size(value: Collection): number {
  const shared = varintSize(value.state.length) + value.state.length + varintSize(value.count);
  if (value instanceof PackedCollection) return shared + value.body.length;
  const { bytes, ending, storedOrder } = value;
  const head = shared + value.id.length + 4 + varintSize(bytes);
  if (storedOrder?.isComplete === true) return head + storedOrder.id.length;
  return ending === null ? head : head + varintSize(ending.count) + FIELD_TTLS_BYTES;
}

function write(target: Uint8Array, offset: number, value: Collection): number {
  if (value instanceof LargeCollection) return writeHead(target, offset, value);
  const at = writeLatin1(target, putVarint(target, offset, value.state.length), value.state);
  return writeLatin1(target, putVarint(target, at, value.count), value.body);
}

function writeHead(target: Uint8Array, offset: number, collection: LargeCollection): number {
  const { id, seed, count, bytes, state, ending, storedOrder } = collection;
  assert(id !== '', 'a collection is stored whose elements are not');
  let at = writeLatin1(target, offset, id);
  putU32(target, at, seed);
  at = putVarint(target, at + 4, count);
  at = putVarint(target, at, bytes);
  at = writeLatin1(target, putVarint(target, at, state.length), state);
  if (storedOrder?.isComplete === true) return writeLatin1(target, at, storedOrder.id);
  if (ending === null) return at;
  at = putVarint(target, at, ending.count);
  putU64(target, at, ending.nextMs);
  putU64(target, at + 8, ending.lastMs);
  return at + FIELD_TTLS_BYTES;
}

function putVarint(target: Uint8Array, offset: number, value: number): number {
  let at = offset;
  let rest = value;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) target[at++] = (rest % 0x80) | 0x80;
  target[at] = rest;
  return at + 1;
}

function readPacked(type: CollectionType, reader: ByteReader): PackedCollection {
  const state = readLatin1(reader);
  const count = readCount(reader);
  const body = reader.rest();
  const elements = new ByteReader(body);
  let nextFieldExpiryMs = 0;
  for (let left = count; left > 0; left--) {
    const header = elements.varint();
    elements.skip(Math.floor(header / 2));
    if (header % 2 === 0) elements.skip(elements.varint());
    else if (!COLLECTIONS[type].hasFieldTtls) throw malformed(`an element of a ${type} expires`);
    else nextFieldExpiryMs = earlierOf(nextFieldExpiryMs, readFieldExpiry(elements.lengthPrefixed()));
  }
  elements.expectEnd();
  return new PackedCollection(type, { state, count, body: latin1Of(body), nextFieldExpiryMs });
}

function readHead(type: CollectionType, reader: ByteReader, flags: number): LargeCollection {
  if ((flags & SUBRECORDS) === 0) throw malformed(`a packed ${type} has the flags ${flags}`);
  const id = readId(reader, flags);
  const seed = reader.u32();
  const count = readCount(reader);
  const bytes = reader.varint();
  const state = readLatin1(reader);
  if ((flags & STORED_ORDER) !== 0) {
    const storedOrder = { id: readId(reader, flags), reached: ORDER_END, isComplete: true };
    return new LargeCollection(type, { id, seed, count, bytes, state, storedOrder });
  }
  if ((flags & FIELD_TTLS) === 0) return new LargeCollection(type, { id, seed, count, bytes, state });
  const ending = { count: reader.varint(), nextMs: reader.u64(), lastMs: reader.u64() };
  if (ending.count === 0 || ending.count > count || ending.nextMs === 0 || ending.nextMs > ending.lastMs)
    throw malformed('the elements that expire contradict themselves');
  return new LargeCollection(type, { id, seed, count, bytes, state, ending });
}

function readCount(reader: ByteReader): number {
  const count = reader.varint();
  if (count === 0) throw malformed('a collection is empty');
  return count;
}

/** The time at the beginning of a stored payload that has one. */
function readFieldExpiry(payload: Uint8Array): number {
  const atMs = payload.length < FIELD_TTL_BYTES ? 0 : storedFieldExpiry(latin1Of(payload.subarray(0, FIELD_TTL_BYTES)));
  if (atMs === 0 || atMs > Number.MAX_SAFE_INTEGER) throw malformed('an element expires at no time');
  return atMs;
}

/** The payload of an element that has a record of its own; `hasFieldTtl`: the record says so. */
export function readPayload(stored: Uint8Array, hasFieldTtl: boolean): string {
  if (hasFieldTtl) readFieldExpiry(stored);
  return hasFieldTtl ? fromStored(latin1Of(stored)) : latin1Of(stored);
}

function memoryBytes(value: Collection): number {
  if (value instanceof PackedCollection) return PACKED_COLLECTION_BYTES + stringBytes(value.body);
  return LARGE_COLLECTION_BYTES + value.memoryBytes;
}

/** The elements of a large collection are converted one by one, as their records are read. */
function withExpiries(value: Collection, convert: (ms: number) => number): Collection {
  if (value instanceof LargeCollection || value.nextFieldExpiryMs === 0) return value;
  let converted = value;
  for (const [name, payload] of value.entries())
    converted = converted.with(name, withFieldExpiry(valueOf(payload), convert(fieldExpiryOf(payload))));
  return converted;
}
