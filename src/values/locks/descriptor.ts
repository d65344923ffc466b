/**
 * Locks as a value type. A hot path: computing the size and encoding allocate nothing (benchmark: locks in
 * compat/bench). The body of the key record of a free or exclusive lock without a queue is
 *
 *   u64 token ≥ 1 | u64 expiresAtMs | u64 acquiredAt | u8 state | if passed: u64 highest token > token |
 *   unless free: the owner's bytes
 *
 * All other locks need cluster version 4, and have the state `general`:
 *
 *   u64 highest token ≥ 1 | u64 number of grants | u64 length of the queue | u8 state | grants | u64 for each waiter
 *   grant: u64 token | u64 expiresAtMs | u64 acquiredAt | u32 permits | u32 limit | u8 mode | u8 isOutdated |
 *          u32 length | the owner's bytes
 *
 * A lock whose grants are divided into pages (grants.ts) needs cluster version 5. Its queue is a page too, so that a
 * renewal does not rewrite it:
 *
 *   key record:  u64 highest token ≥ 1 | u32 number of pages ≥ 3
 *   page 0:      u32 length of the queue | u64 for each waiter
 *   other pages: u32 number of grants | grants
 *
 * With cluster version 5, `state` and `isOutdated` may have the bit HAS_CLIENT. Then `u8 length ≥ 1 | client` comes before
 * the owner's bytes, or ends the record of a free lock. `state` and the number of pages may also have a bit for
 * `isTokenSkipped`.
 */
import { assert } from '../../base/assert.ts';
import { ByteReader, putU32, putU64 } from '../../base/bytes.ts';
import { latin1Of, writeLatin1 } from '../../base/latin1.ts';
import { type Assembly, malformed, type Paging, readAll, type TypeDescriptor, WORD_BYTES } from '../descriptor.ts';
import { storedClientBytes } from './client.ts';
import { type Grant, LOCK_MODES } from './grant.ts';
import { Grants, NO_GRANTS, pageNumberOf } from './grants.ts';
import { EXCLUSIVE, HOLDERS_MAX, Lock, QUEUE_MAX } from './lock.ts';

/** `passed`: the lock is held, but its grant is outdated. */
const STATES = { free: 0, held: 1, passed: 2, general: 3 } as const;
const HAS_CLIENT = 0x80;
const SKIPPED = 0x40;
const SKIPPED_IF_PAGED = 0x4000_0000;
const HEADER_BYTES = 25;
const STORED_GRANT_BYTES = 38;
const LOCK_BYTES = 72;
/** With its terms, its numbers on the heap, its share of the array, and its strings without their characters. */
const GRANT_BYTES = 208;
/** An object of the class Grants, with its numbers on the heap. */
const GRANTS_BYTES = 128;
const STRING_BYTES = 24;
const PAGED_HEADER_BYTES = 12;
const COUNT_BYTES = 4;
/** The queue, and two pages of grants. */
const PAGES_MIN = 3;

type Page = Lock['queue'] | Grants;
const NO_PAGES: readonly Page[] = [];

const paging: Paging<Lock, Page> = {
  firstPage: () => 0,
  pages: ({ grants, queue }) => (grants.isPaged ? [queue, ...grants.pages] : NO_PAGES),
  encodePage,
  readHeader(reader) {
    const highestToken = reader.u64();
    const word = reader.u32();
    const isSkipped = word >= SKIPPED_IF_PAGED;
    const pageCount = isSkipped ? word - SKIPPED_IF_PAGED : word;
    if (highestToken === 0 || pageCount < PAGES_MIN || pageCount > HOLDERS_MAX)
      throw malformed(`a lock with the token ${highestToken} and ${pageCount} pages`);
    return { id: '', firstPage: 0, pageCount, assemble: () => assemblyOf(highestToken, isSkipped) };
  },
  pageWithExpiries: (index, payload, convert) =>
    index === 0 ? payload : encodePage(withExpiries(readGrantPage(payload), convert)),
};

export const lockDescriptor: TypeDescriptor<'lock', Lock> = {
  name: 'lock',
  number: 16,
  allowedFlags: 0,
  size(lock) {
    if (lock.grants.isPaged) return PAGED_HEADER_BYTES;
    const state = stateOf(lock);
    if (state === STATES.free) return HEADER_BYTES + storedClientBytes(lock.keyClient);
    if (state !== STATES.general) return HEADER_BYTES + (state === STATES.passed ? 8 : 0) + lock.grants.textBytes;
    return HEADER_BYTES + storedBytes(lock.grants) + 8 * lock.queue.length;
  },
  write(target, offset, lock) {
    assert(Number.isSafeInteger(lock.highestToken), 'a fencing token is exact');
    if (lock.grants.isPaged) {
      putU64(target, offset, lock.highestToken);
      putU32(target, offset + 8, 1 + lock.grants.pages.length + (lock.isTokenSkipped ? SKIPPED_IF_PAGED : 0));
      return offset + PAGED_HEADER_BYTES;
    }
    const state = stateOf(lock);
    const flags = lock.isTokenSkipped ? state | SKIPPED : state;
    target[offset + 24] = flags;
    if (state === STATES.general) return writeGeneral(target, offset, lock);
    const grant = lock.grants.any;
    const client = grant?.client ?? lock.keyClient;
    if (client !== '') target[offset + 24] = flags | HAS_CLIENT;
    putU64(target, offset, grant?.token ?? lock.highestToken);
    putU64(target, offset + 8, grant?.expiresAtMs ?? 0);
    putU64(target, offset + 16, grant?.acquiredAt ?? 0);
    if (state === STATES.passed) putU64(target, offset + HEADER_BYTES, lock.highestToken);
    const at = writeClient(target, offset + HEADER_BYTES + (state === STATES.passed ? 8 : 0), client);
    return writeLatin1(target, at, grant?.owner ?? '');
  },
  read(reader) {
    const token = reader.u64();
    const expiresAtMs = reader.u64();
    const acquiredAt = reader.u64();
    const flags = reader.u8();
    const state = flags & ~(HAS_CLIENT | SKIPPED);
    const isSkipped = (flags & SKIPPED) !== 0;
    if (state >= STATES.general && (flags & ~SKIPPED) !== STATES.general) throw malformed(`a lock in state ${flags}`);
    if (token === 0) throw malformed('a lock without a token');
    if (state === STATES.general)
      return readGeneral(reader, token, expiresAtMs, acquiredAt).withTokenSkipped(isSkipped);
    const isOutdated = state === STATES.passed;
    const highestToken = isOutdated ? reader.u64() : token;
    const isHeld = state !== STATES.free;
    if (isOutdated && highestToken <= token) throw malformed('a lock of a token that was not passed');
    if ((expiresAtMs === 0) === isHeld || (acquiredAt === 0) === isHeld) throw malformed('a lock contradicts itself');
    const client = readClient(reader, flags);
    if (!isHeld) return new Lock(token, NO_GRANTS, [], client, isSkipped);
    const owner = latin1Of(reader.rest());
    const grant = { owner, terms: EXCLUSIVE, token, expiresAtMs, acquiredAt, isOutdated, client };
    return new Lock(highestToken, Grants.from([grant])).withTokenSkipped(isSkipped);
  },
  paging,
  memoryBytes({ grants, queue, keyClient }) {
    const bytes = LOCK_BYTES + WORD_BYTES * queue.length + (keyClient === '' ? 0 : STRING_BYTES + keyClient.length);
    if (grants.length === 0) return bytes;
    return bytes + GRANTS_BYTES * (1 + grants.pages.length) + GRANT_BYTES * grants.length + grants.textBytes;
  },
  withExpiries: (lock, convert) => lock.with(withExpiries(lock.grants, convert)),
  advanced: (lock, count, tokenFloor) => {
    const token = Math.max(lock.highestToken + count, tokenFloor);
    return lock.passedBy(token).withTokenSkipped(token > lock.highestToken);
  },
};

function stateOf({ highestToken, grants, queue }: Lock): number {
  const grant = grants.any;
  if (queue.length > 0) return STATES.general;
  if (grant === undefined) return STATES.free;
  if (grant.terms.mode !== 'exclusive') return STATES.general;
  assert(grants.length === 1, 'an exclusive lock has one holder');
  if (grant.token === highestToken) return STATES.held;
  // A key of the same name has got a later token, which needs cluster version 6.
  return grant.isOutdated ? STATES.passed : STATES.general;
}

function writeGeneral(target: Uint8Array, offset: number, { highestToken, grants, queue }: Lock): number {
  putU64(target, offset, highestToken);
  putU64(target, offset + 8, grants.length);
  putU64(target, offset + 16, queue.length);
  return writeQueue(target, writeGrants(target, offset + HEADER_BYTES, grants), queue);
}

function encodePage(page: Page): Uint8Array {
  const isGrants = page instanceof Grants;
  const target = Buffer.allocUnsafe(COUNT_BYTES + (isGrants ? storedBytes(page) : 8 * page.length));
  putU32(target, 0, page.length);
  if (isGrants) writeGrants(target, COUNT_BYTES, page);
  else writeQueue(target, COUNT_BYTES, page);
  return target;
}

function storedBytes({ length, textBytes }: Grants): number {
  return STORED_GRANT_BYTES * length + textBytes;
}

function writeGrants(target: Uint8Array, offset: number, grants: Grants): number {
  let at = offset;
  for (const { owner, terms, token, expiresAtMs, acquiredAt, isOutdated, client } of grants.inOrder()) {
    putU64(target, at, token);
    putU64(target, at + 8, expiresAtMs);
    putU64(target, at + 16, acquiredAt);
    putU32(target, at + 24, terms.permits);
    putU32(target, at + 28, terms.limit);
    target[at + 32] = LOCK_MODES.indexOf(terms.mode);
    target[at + 33] = (isOutdated ? 1 : 0) | (client === '' ? 0 : HAS_CLIENT);
    putU32(target, at + 34, owner.length);
    at = writeLatin1(target, writeClient(target, at + STORED_GRANT_BYTES, client), owner);
  }
  return at;
}

function writeClient(target: Uint8Array, offset: number, client: string): number {
  if (client === '') return offset;
  target[offset] = client.length;
  return writeLatin1(target, offset + 1, client);
}

function readClient(reader: ByteReader, flags: number): string {
  if ((flags & HAS_CLIENT) === 0) return '';
  const client = latin1Of(reader.bytes(reader.u8()));
  if (client === '') throw malformed('a lock with an empty client');
  return client;
}

function writeQueue(target: Uint8Array, offset: number, queue: Lock['queue']): number {
  let at = offset;
  for (const id of queue) {
    putU64(target, at, id);
    at += 8;
  }
  return at;
}

function withExpiries(grants: Grants, convert: (ms: number) => number): Grants {
  return grants.map((grant) => ({ ...grant, expiresAtMs: convert(grant.expiresAtMs) }));
}

function readGeneral(reader: ByteReader, highestToken: number, grantCount: number, queueLength: number): Lock {
  const lock = checked(new Lock(highestToken, readGrants(reader, grantCount), readQueue(reader, queueLength)));
  if (stateOf(lock) !== STATES.general) throw malformed('a simple lock in the general form');
  return lock;
}

function assemblyOf(highestToken: number, isSkipped: boolean): Assembly<Lock> {
  let queue: Lock['queue'] | undefined;
  const pages: Grants[] = [];
  return {
    add(payload) {
      if (queue === undefined) queue = readAll(new ByteReader(payload), (reader) => readQueue(reader, reader.u32()));
      else pages.push(readGrantPage(payload));
    },
    value() {
      for (const [number, page] of pages.entries()) {
        if (page.some(({ owner }) => pageNumberOf(owner, pages.length) !== number))
          throw malformed('a grant in the wrong page');
      }
      return checked(new Lock(highestToken, Grants.fromPages(pages), queue).withTokenSkipped(isSkipped));
    },
  };
}

function checked(lock: Lock): Lock {
  const grants = lock.grants.inOrder();
  if (grants.length > HOLDERS_MAX) throw malformed('a lock with too many holders');
  for (const [i, { token, terms }] of grants.entries()) {
    const before = grants[i - 1];
    const isNew = token !== before?.token && token <= lock.highestToken;
    const mayCoexist = before === undefined || (terms.mode === before.terms.mode && terms.mode !== 'exclusive');
    if (!isNew || !mayCoexist) throw malformed('a lock contradicts itself');
  }
  return lock;
}

function readQueue(reader: ByteReader, length: number): Lock['queue'] {
  if (length > QUEUE_MAX) throw malformed('a lock with too many waiters');
  return Array.from({ length }, () => reader.u64());
}

function readGrantPage(payload: Uint8Array): Grants {
  return readAll(new ByteReader(payload), (reader) => readGrants(reader, reader.u32()));
}

function readGrants(reader: ByteReader, count: number): Grants {
  if (count > HOLDERS_MAX) throw malformed('a lock with too many holders');
  const grants = Array.from({ length: count }, () => readGrant(reader));
  if (grants.some(({ token }, i) => token <= (grants[i - 1]?.token ?? 0))) throw malformed('grants are out of order');
  return Grants.from(grants);
}

function readGrant(reader: ByteReader): Grant {
  const token = reader.u64();
  const expiresAtMs = reader.u64();
  const acquiredAt = reader.u64();
  const permits = reader.u32();
  const limit = reader.u32();
  const mode = LOCK_MODES[reader.u8()];
  const flags = reader.u8();
  const outdated = flags & ~HAS_CLIENT;
  const ownerBytes = reader.u32();
  const client = readClient(reader, flags);
  const owner = latin1Of(reader.bytes(ownerBytes));
  if (mode === undefined || outdated > 1 || permits < 1 || permits > limit || expiresAtMs === 0 || acquiredAt === 0)
    throw malformed('a grant contradicts itself');
  return { owner, terms: { mode, permits, limit }, token, expiresAtMs, acquiredAt, isOutdated: outdated === 1, client };
}
