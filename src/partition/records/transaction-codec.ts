/**
 * The bytes of the messages and records of distributed transactions (transaction-messages.ts).
 *
 *   id        u32 node | u64 boot epoch | u64 counter
 *   key       u8 namespace | varint bytes, key
 *   lock      id | u8 flags (1 = wait for locked keys, 2 = answer when the objects have committed) | u32 lease ms |
 *             varint n, each: key | u8 mode (0 read, 1 write)
 *   objects   u8 granted | u64 term | u64 settled timestamp | u64 partition time, ms |
 *             varint n, each: u64 version | u8 flags (1 = object, 4 = named) |
 *             if named: u64 swap that gave the database its number | object (values/blob.ts) | u64 closed timestamp
 *   check     u64 term, 0 if all objects had committed | varint n, each: key | u64 version
 *   intent    id | u32 anchor group | u64 term, 0 if all objects had committed |
 *             u64 time of the anchor after which it accepts no commit, ms |
 *             varint n checks, each: key | u64 version | varint n writes
 *   write     key | u8 flags (1 = object follows, 2 = without a past, 8 = elements follow, 16 = its elements
 *             were sent before) | object |
 *             if elements: varint n, each: varint bytes, name | u8 (0 = removed, 1 = payload follows, 2 = with a TTL) |
 *             varint bytes, payload as stored
 *   calls     id | u8 flags (1 = answer when all has committed) | u64 term, as in an intent | u8 protocol |
 *             varint n, each check | varint n, each write |
 *             varint n, each: u8 namespace | varint bytes, command | varint n, each: varint bytes, argument
 *   called    u8 (0 = a key has changed) | varint n, each: varint bytes, reply in RESP | varint n, each write
 *   copying   id | u8 flags (1 = answer when all has committed) | u64 term, as in an intent | check | u64 position
 *   copied    u8 (0 = there is no such copy, 1 = elements follow, 2 = none do) | u64 position after the last of these
 *             elements, 0 = there is no other | object with these elements
 *   stage     id | key | u64 elements that were sent before | u8 (1 = elements follow, 2 = these are the last) |
 *             object with these elements
 *   commit    u64 least timestamp | varint n, each u32 group | varint n, each id of a decision that all know | intent
 *   outcome   u8 (0 = refused, 1 = done) | u64 timestamp
 *   resolve   id | u64 commit timestamp, 0 if aborted
 *   renewal   id | u64 lease, ms
 *   await     id | u8 flags (1 = takes something) | u8 type of collection, 0 for any | u64 ms from the beginning of the
 *             request, 2^53 - 1 for no end | varint bytes, consumer group | varint n, each: key | u64 version
 *   status    id | u64 time of the anchor after which it accepts no commit, ms
 *   decision  u64 commit timestamp, 0 if aborted | varint n, each u32 group        (a record)
 *
 * The record of a prepared participant is its intent. Little-endian; on disk and on the wire: append-only.
 */
import { ByteReader, type ByteWriter } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, Term, Timestamp } from '../../base/ids.ts';
import { readPayload } from '../../values/codec.ts';
import { fieldExpiryOf, storedPayload } from '../../values/collections/field-ttl.ts';
import { PackedCollection } from '../../values/collections/packed.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import { NAMESPACE_COUNT } from '../../values/value.ts';
import { readBlob, type ValueBlob, writeBlob } from '../../values/blob.ts';
import type { KeyName, TransactionId } from './key-locks.ts';
import { beginMessage, endMessage } from './message-writer.ts';
import type {
  AwaitRequest,
  CallAnswer,
  CallRequest,
  CommitRequest,
  CopyAnswer,
  CopyRequest,
  Decision,
  StageRequest,
  ElementChanges,
  Fetched,
  FetchedObject,
  Intent,
  KeyCheck,
  KeyWrite,
  LockRequest,
  Outcome,
  SentCall,
} from './transaction-messages.ts';

const FLAG_WAITS = 1;
const FLAG_CONFIRMED = 2;
const FLAG_TAKES = 1;
const FLAG_PRESENT = 1;
const FLAG_FORGETS_PAST = 2;
const FLAG_NAMED = 4;
const FLAG_ELEMENTS = 8;
const FLAG_STAGED = 16;

/** By their number on the wire, from 1. */
const AWAITED_TYPES: readonly CollectionType[] = ['list', 'set', 'zset', 'hash', 'stream'];

// ---------------------------------------------------------------------------------------------------------------
// Requests

export function encodeLock(request: LockRequest): Buffer {
  const writer = beginMessage();
  writeId(writer, request.id);
  writer.u8((request.waits ? FLAG_WAITS : 0) | (request.isConfirmed ? FLAG_CONFIRMED : 0));
  writer.u32(request.leaseMs);
  writer.varint(request.keys.length);
  for (const key of request.keys) {
    writeKey(writer, key);
    writer.u8(key.mode === 'write' ? 1 : 0);
  }
  return endMessage(writer);
}

export function decodeLock(bytes: Uint8Array): LockRequest {
  const reader = new ByteReader(bytes);
  const id = readId(reader);
  const flags = oneOf(reader.u8(), FLAG_WAITS | FLAG_CONFIRMED, 'flags');
  const leaseMs = reader.u32();
  const keys = list(reader, () => {
    const name = readKey(reader);
    return { ...name, mode: oneOf(reader.u8(), 1, 'lock mode') === 1 ? ('write' as const) : ('read' as const) };
  });
  reader.expectEnd();
  const isConfirmed = (flags & FLAG_CONFIRMED) !== 0;
  return { id, waits: (flags & FLAG_WAITS) !== 0, isConfirmed, leaseMs, keys };
}

export function encodeAwait({ id, takes, type, group, waitMs, keys }: AwaitRequest): Buffer {
  const writer = beginMessage();
  writeId(writer, id);
  writer.u8(takes ? FLAG_TAKES : 0);
  writer.u8(type === null ? 0 : AWAITED_TYPES.indexOf(type) + 1);
  writer.u64(Math.min(Math.ceil(waitMs), Number.MAX_SAFE_INTEGER));
  writer.latin1(group);
  writeChecks(writer, keys);
  return endMessage(writer);
}

export function decodeAwait(bytes: Uint8Array): AwaitRequest {
  const reader = new ByteReader(bytes);
  const id = readId(reader);
  const takes = oneOf(reader.u8(), FLAG_TAKES, 'flags') !== 0;
  const type = AWAITED_TYPES[oneOf(reader.u8(), AWAITED_TYPES.length, 'type') - 1] ?? null;
  const ms = reader.u64();
  const waitMs = ms === Number.MAX_SAFE_INTEGER ? Number.POSITIVE_INFINITY : ms;
  const group = reader.latin1();
  const keys = readChecks(reader);
  reader.expectEnd();
  return { id, takes, type, group, waitMs, keys };
}

export function encodeKeys(keys: readonly KeyName[]): Buffer {
  const writer = beginMessage();
  writer.varint(keys.length);
  for (const key of keys) writeKey(writer, key);
  return endMessage(writer);
}

export function decodeKeys(bytes: Uint8Array): readonly KeyName[] {
  const reader = new ByteReader(bytes);
  const keys = list(reader, () => readKey(reader));
  reader.expectEnd();
  return keys;
}

export function encodeFetched(fetched: Fetched): Buffer {
  const writer = beginFetched(fetched, fetched.objects.length);
  for (const { version, object, namedAt } of fetched.objects) writeFetched(writer, version, object, namedAt);
  return endFetched(writer, fetched.closed);
}

/** Begins what `encodeFetched` encodes at once. Call `writeFetched` for each key, then `endFetched`. */
export function beginFetched(
  { isGranted, term, settled, nowMs, wallMs }: Omit<Fetched, 'closed' | 'objects'>,
  count: number,
): ByteWriter {
  const writer = beginMessage();
  writer.u8(isGranted ? 1 : 0);
  writer.u64(term);
  writer.u64(settled);
  writer.u64(nowMs);
  writer.u64(wallMs);
  writer.varint(count);
  return writer;
}

export function writeFetched(
  writer: ByteWriter,
  version: Timestamp,
  object: ValueBlob | null,
  namedAt: Timestamp = 0,
): void {
  const isNamed = namedAt > version;
  writer.u64(version);
  writer.u8((object === null ? 0 : FLAG_PRESENT) | (isNamed ? FLAG_NAMED : 0));
  if (isNamed) writer.u64(namedAt);
  if (object !== null) writeBlob(writer, object);
}

function readFetched(reader: ByteReader): FetchedObject {
  const version = reader.u64();
  const flags = reader.u8();
  const isNamed = (flags & FLAG_NAMED) !== 0;
  const namedAt = isNamed ? reader.u64() : 0;
  if ((flags & ~(FLAG_PRESENT | FLAG_NAMED)) !== 0 || (isNamed && namedAt <= version)) {
    throw new KahunaError('REQUEST_MALFORMED', 'a message of a transaction cannot be read: a key contradicts itself');
  }
  const object = (flags & FLAG_PRESENT) === 0 ? null : readBlob(reader);
  return isNamed ? { version, object, namedAt } : { version, object };
}

export function endFetched(writer: ByteWriter, closed: Timestamp): Buffer {
  writer.u64(closed);
  return endMessage(writer);
}

export function decodeFetched(bytes: Uint8Array): Fetched {
  const reader = new ByteReader(bytes);
  const isGranted = oneOf(reader.u8(), 1, 'outcome') === 1;
  const term = reader.u64();
  const settled = reader.u64();
  const nowMs = reader.u64();
  const wallMs = reader.u64();
  const objects = list(reader, () => readFetched(reader));
  const closed = reader.u64();
  reader.expectEnd();
  return { isGranted, term, closed, settled, nowMs, wallMs, objects };
}

export function encodeChecks(term: Term, checks: readonly KeyCheck[]): Buffer {
  const writer = beginMessage();
  writer.u64(term);
  writeChecks(writer, checks);
  return endMessage(writer);
}

export function decodeChecks(bytes: Uint8Array): { readonly term: Term; readonly checks: readonly KeyCheck[] } {
  const reader = new ByteReader(bytes);
  const term = reader.u64();
  const checks = readChecks(reader);
  reader.expectEnd();
  return { term, checks };
}

export function encodeIntent(intent: Intent): Buffer {
  const writer = beginMessage();
  writeIntent(writer, intent);
  return endMessage(writer);
}

/** Also the record of a prepared participant. */
export function decodeIntent(bytes: Uint8Array): Intent {
  const reader = new ByteReader(bytes);
  const intent = readIntent(reader);
  reader.expectEnd();
  return intent;
}

export function encodeCommit(request: CommitRequest): Buffer {
  const writer = beginMessage();
  writer.u64(request.timestampMin);
  writeGroups(writer, request.participants);
  writeIds(writer, request.settled);
  writeIntent(writer, request.intent);
  return endMessage(writer);
}

export function decodeCommit(bytes: Uint8Array): CommitRequest {
  const reader = new ByteReader(bytes);
  const timestampMin = reader.u64();
  const participants = list(reader, () => reader.u32());
  const settled = list(reader, () => readId(reader));
  const intent = readIntent(reader);
  reader.expectEnd();
  return { timestampMin, participants, settled, intent };
}

export function encodeResolve(id: TransactionId, timestamp: Timestamp): Buffer {
  const writer = beginMessage();
  writeId(writer, id);
  writer.u64(timestamp);
  return endMessage(writer);
}

export function decodeResolve(bytes: Uint8Array): { readonly id: TransactionId; readonly timestamp: Timestamp } {
  const reader = new ByteReader(bytes);
  const id = readId(reader);
  const timestamp = reader.u64();
  reader.expectEnd();
  return { id, timestamp };
}

export function encodeRenewal(id: TransactionId, leaseMs: number): Buffer {
  return encodeResolve(id, leaseMs);
}

export function decodeRenewal(bytes: Uint8Array): { readonly id: TransactionId; readonly leaseMs: number } {
  const { id, timestamp } = decodeResolve(bytes);
  return { id, leaseMs: timestamp };
}

export function encodeStatus(id: TransactionId, decideByMs: number): Buffer {
  return encodeResolve(id, decideByMs);
}

export function decodeStatus(bytes: Uint8Array): { readonly id: TransactionId; readonly decideByMs: number } {
  const { id, timestamp } = decodeResolve(bytes);
  return { id, decideByMs: timestamp };
}

export function encodeIds(ids: readonly TransactionId[]): Buffer {
  const writer = beginMessage();
  writeIds(writer, ids);
  return endMessage(writer);
}

export function decodeIds(bytes: Uint8Array): readonly TransactionId[] {
  const reader = new ByteReader(bytes);
  const ids = list(reader, () => readId(reader));
  reader.expectEnd();
  return ids;
}

export function encodeWrites(writes: readonly KeyWrite[]): Buffer {
  const writer = beginMessage();
  writeWrites(writer, writes);
  return endMessage(writer);
}

export function encodeCalls(request: CallRequest): Buffer {
  const writer = beginMessage();
  writeId(writer, request.id);
  writer.u8(request.isConfirmed ? 1 : 0);
  writer.u64(request.term);
  writer.u8(request.protocol);
  writeChecks(writer, request.checks);
  writeWrites(writer, request.writes);
  writer.varint(request.calls.length);
  for (const { database, name, argv } of request.calls) {
    writer.u8(database);
    writer.latin1(name);
    writer.varint(argv.length);
    for (const argument of argv) writer.lengthPrefixed(argument);
  }
  return endMessage(writer);
}

export function decodeCalls(bytes: Uint8Array): CallRequest {
  const reader = new ByteReader(bytes);
  const id = readId(reader);
  const isConfirmed = oneOf(reader.u8(), 1, 'flags') === 1;
  const term = reader.u64();
  const protocol = oneOf(reader.u8() - 2, 1, 'protocol') === 1 ? 3 : 2;
  const checks = readChecks(reader);
  const writes = readWrites(reader);
  const calls = list(reader, (): SentCall => {
    const database = oneOf(reader.u8(), NAMESPACE_COUNT - 1, 'namespace');
    return { database, name: reader.latin1(), argv: list(reader, () => Buffer.from(reader.lengthPrefixed())) };
  });
  reader.expectEnd();
  return { id, isConfirmed, term, protocol, checks, writes, calls };
}

export function encodeCopy({ id, isConfirmed, term, check, position }: CopyRequest): Buffer {
  const writer = beginMessage();
  writeId(writer, id);
  writer.u8(isConfirmed ? 1 : 0);
  writer.u64(term);
  writeKey(writer, check);
  writer.u64(check.version);
  writer.u64(position);
  return endMessage(writer);
}

export function decodeCopy(bytes: Uint8Array): CopyRequest {
  const reader = new ByteReader(bytes);
  const id = readId(reader);
  const isConfirmed = oneOf(reader.u8(), 1, 'flags') === 1;
  const term = reader.u64();
  const check = { ...readKey(reader), version: reader.u64() };
  const position = reader.u64();
  reader.expectEnd();
  return { id, isConfirmed, term, check, position };
}

export function encodeStage({ id, name, position, elements, isLast }: StageRequest): Buffer {
  const writer = beginMessage();
  writeId(writer, id);
  writeKey(writer, name);
  writer.u64(position);
  writer.u8((elements === null ? 0 : 1) | (isLast ? 2 : 0));
  if (elements !== null) writeBlob(writer, { value: elements, expiresAtMs: 0 });
  return endMessage(writer);
}

export function decodeStage(bytes: Uint8Array): StageRequest {
  const reader = new ByteReader(bytes);
  const id = readId(reader);
  const name = readKey(reader);
  const position = reader.u64();
  const flags = oneOf(reader.u8(), 3, 'flags');
  const elements = flags % 2 === 0 ? null : readBlob(reader).value;
  reader.expectEnd();
  if (elements === null || elements instanceof PackedCollection)
    return { id, name, position, elements, isLast: flags >= 2 };
  throw new KahunaError(
    'REQUEST_MALFORMED',
    'a message of a transaction cannot be read: a staged value is not a collection',
  );
}

// ---------------------------------------------------------------------------------------------------------------
// Answers and records

/** Null: there is no such copy, or the key has changed. */
export function encodeCopied(answer: CopyAnswer | null): Buffer {
  const writer = beginMessage();
  writer.u8(answer === null ? 0 : answer.elements === null ? 2 : 1);
  if (answer !== null) writer.u64(answer.next);
  if (answer !== null && answer.elements !== null) writeBlob(writer, { value: answer.elements, expiresAtMs: 0 });
  return endMessage(writer);
}

export function decodeCopied(bytes: Uint8Array): CopyAnswer | null {
  const reader = new ByteReader(bytes);
  const outcome = oneOf(reader.u8(), 2, 'outcome');
  const next = outcome === 0 ? 0 : reader.u64();
  const elements = outcome === 1 ? readBlob(reader).value : null;
  reader.expectEnd();
  if (outcome === 0) return null;
  if (elements === null || elements instanceof PackedCollection) return { next, elements };
  throw new KahunaError('REQUEST_MALFORMED', 'a message of a transaction cannot be read: a copy is no collection');
}

export function encodeCalled({ isCurrent, replies, writes }: CallAnswer): Buffer {
  const writer = beginMessage();
  writer.u8(isCurrent ? 1 : 0);
  writer.varint(replies.length);
  for (const reply of replies) writer.lengthPrefixed(reply);
  writeWrites(writer, writes);
  return endMessage(writer);
}

export function decodeCalled(bytes: Uint8Array): CallAnswer {
  const reader = new ByteReader(bytes);
  const isCurrent = oneOf(reader.u8(), 1, 'outcome') === 1;
  const replies = list(reader, () => Buffer.from(reader.lengthPrefixed()));
  const writes = readWrites(reader);
  reader.expectEnd();
  return { isCurrent, replies, writes };
}

export function encodeOutcome({ isDone, timestamp }: Outcome): Buffer {
  const writer = beginMessage();
  writer.u8(isDone ? 1 : 0);
  writer.u64(timestamp);
  return endMessage(writer);
}

export function decodeOutcome(bytes: Uint8Array): Outcome {
  const reader = new ByteReader(bytes);
  const isDone = oneOf(reader.u8(), 1, 'outcome') === 1;
  const timestamp = reader.u64();
  reader.expectEnd();
  return { isDone, timestamp };
}

export function encodeDecision({ timestamp, participants }: Decision): Buffer {
  const writer = beginMessage();
  writer.u64(timestamp);
  writeGroups(writer, participants);
  return endMessage(writer);
}

export function decodeDecision(bytes: Uint8Array): Decision {
  const reader = new ByteReader(bytes);
  const timestamp = reader.u64();
  const participants = list(reader, () => reader.u32());
  reader.expectEnd();
  return { timestamp, participants };
}

// ---------------------------------------------------------------------------------------------------------------
// Pieces

function writeId(writer: ByteWriter, { node, epoch, counter }: TransactionId): void {
  writer.u32(node);
  writer.u64(epoch);
  writer.u64(counter);
}

function readId(reader: ByteReader): TransactionId {
  return { node: reader.u32(), epoch: reader.u64(), counter: reader.u64() };
}

function writeIds(writer: ByteWriter, ids: readonly TransactionId[]): void {
  writer.varint(ids.length);
  for (const id of ids) writeId(writer, id);
}

function writeGroups(writer: ByteWriter, groups: readonly GroupId[]): void {
  writer.varint(groups.length);
  for (const group of groups) writer.u32(group);
}

function writeKey(writer: ByteWriter, { namespace, key }: KeyName): void {
  writer.u8(namespace);
  writer.latin1(key);
}

function readKey(reader: ByteReader): KeyName {
  const namespace = oneOf(reader.u8(), NAMESPACE_COUNT - 1, 'namespace');
  return { namespace, key: reader.latin1() };
}

function writeWrites(writer: ByteWriter, writes: readonly KeyWrite[]): void {
  writer.varint(writes.length);
  for (const write of writes) {
    const { object, elements, forgetsPast = false, isStaged = false } = write;
    writeKey(writer, write);
    writer.u8(
      (object === null ? 0 : FLAG_PRESENT) |
        (forgetsPast ? FLAG_FORGETS_PAST : 0) |
        (elements === undefined ? 0 : FLAG_ELEMENTS) |
        (isStaged ? FLAG_STAGED : 0),
    );
    if (object !== null) writeBlob(writer, object);
    if (elements !== undefined) writeElements(writer, elements);
  }
}

function readWrites(reader: ByteReader): readonly KeyWrite[] {
  return list(reader, (): KeyWrite => {
    const name = readKey(reader);
    const flags = oneOf(reader.u8(), FLAG_PRESENT | FLAG_FORGETS_PAST | FLAG_ELEMENTS | FLAG_STAGED, 'flags');
    const isHead = (flags & (FLAG_ELEMENTS | FLAG_STAGED)) !== 0;
    const isBoth = (flags & FLAG_ELEMENTS) !== 0 && (flags & FLAG_STAGED) !== 0;
    if ((flags & FLAG_NAMED) !== 0 || (isHead && (flags & FLAG_PRESENT) === 0) || isBoth) {
      throw new KahunaError(
        'REQUEST_MALFORMED',
        'a message of a transaction cannot be read: a change contradicts itself',
      );
    }
    const object = (flags & FLAG_PRESENT) === 0 ? null : readBlob(reader);
    const elements = (flags & FLAG_ELEMENTS) === 0 ? {} : { elements: readElements(reader) };
    const staged = (flags & FLAG_STAGED) === 0 ? {} : { isStaged: true as const };
    const forgets = (flags & FLAG_FORGETS_PAST) === 0 ? {} : { forgetsPast: true as const };
    return { ...name, object, ...elements, ...staged, ...forgets };
  });
}

function writeElements(writer: ByteWriter, elements: ElementChanges): void {
  writer.varint(elements.size);
  for (const [name, payload] of elements) {
    writer.latin1(name);
    if (payload === undefined) writer.u8(0);
    else {
      const hasFieldTtl = fieldExpiryOf(payload) !== 0;
      writer.u8(hasFieldTtl ? 2 : 1);
      writer.latin1(hasFieldTtl ? storedPayload(payload) : payload);
    }
  }
}

function readElements(reader: ByteReader): ElementChanges {
  const elements = list(reader, () => {
    const name = reader.latin1();
    const kind = oneOf(reader.u8(), 2, 'element');
    return [name, kind === 0 ? undefined : readPayload(reader.lengthPrefixed(), kind === 2)] as const;
  });
  const changes = new Map(elements);
  if (changes.size === elements.length) return changes;
  throw new KahunaError('REQUEST_MALFORMED', 'a message of a transaction cannot be read: an element is named twice');
}

function writeChecks(writer: ByteWriter, checks: readonly KeyCheck[]): void {
  writer.varint(checks.length);
  for (const check of checks) {
    writeKey(writer, check);
    writer.u64(check.version);
  }
}

function readChecks(reader: ByteReader): readonly KeyCheck[] {
  return list(reader, () => {
    const { namespace, key } = readKey(reader);
    return { namespace, key, version: reader.u64() };
  });
}

function writeIntent(writer: ByteWriter, intent: Intent): void {
  writeId(writer, intent.id);
  writer.u32(intent.anchor);
  writer.u64(intent.term);
  writer.u64(intent.decideByMs);
  writeChecks(writer, intent.checks);
  writeWrites(writer, intent.writes);
}

function readIntent(reader: ByteReader): Intent {
  const id = readId(reader);
  const anchor = reader.u32();
  const term = reader.u64();
  const decideByMs = reader.u64();
  const checks = readChecks(reader);
  const writes = readWrites(reader);
  return { id, anchor, term, decideByMs, checks, writes };
}

/**
 * Reads a list. If the count exceeds the rest of the message, this throws BYTES_MALFORMED before much memory is used.
 */
function list<T>(reader: ByteReader, read: () => T): readonly T[] {
  const items: T[] = [];
  for (let left = reader.varint(); left > 0; left--) items.push(read());
  return items;
}

function oneOf(value: number, max: number, what: string): number {
  if (value >= 0 && value <= max) return value;
  throw new KahunaError('REQUEST_MALFORMED', `a message of a transaction cannot be read: ${value} is no ${what}`);
}
