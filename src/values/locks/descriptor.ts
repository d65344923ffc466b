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
 */
import { assert } from '../../base/assert.ts';
import { type ByteReader, putU32, putU64 } from '../../base/bytes.ts';
import { writeLatin1 } from '../../base/latin1.ts';
import { malformed, stringBytes, type TypeDescriptor, WORD_BYTES } from '../descriptor.ts';
import { latin1 } from '../string.ts';
import { EXCLUSIVE, type Grant, HOLDERS_MAX, LOCK_MODES, Lock, QUEUE_MAX } from './lock.ts';

/** `passed`: the lock is held, and a higher token was granted since. */
const STATES = { free: 0, held: 1, passed: 2, general: 3 } as const;
const HEADER_BYTES = 25;
const STORED_GRANT_BYTES = 38;
const LOCK_BYTES = 64;
/** With its terms, its numbers on the heap and its share of the array. */
const GRANT_BYTES = 160;

export const lockDescriptor: TypeDescriptor<'lock', Lock> = {
  name: 'lock',
  number: 16,
  allowedFlags: 0,
  size(lock) {
    const state = stateOf(lock);
    if (state === STATES.free) return HEADER_BYTES;
    if (state !== STATES.general)
      return HEADER_BYTES + (state === STATES.passed ? 8 : 0) + (lock.grants[0]?.owner.length ?? 0);
    let bytes = HEADER_BYTES + 8 * lock.queue.length;
    for (const { owner } of lock.grants) bytes += STORED_GRANT_BYTES + owner.length;
    return bytes;
  },
  write(target, offset, lock) {
    assert(Number.isSafeInteger(lock.highestToken), 'a fencing token is exact');
    const state = stateOf(lock);
    target[offset + 24] = state;
    if (state === STATES.general) return writeGeneral(target, offset, lock);
    const grant = lock.grants[0];
    putU64(target, offset, grant?.token ?? lock.highestToken);
    putU64(target, offset + 8, grant?.expiresAtMs ?? 0);
    putU64(target, offset + 16, grant?.acquiredAt ?? 0);
    if (state === STATES.passed) putU64(target, offset + HEADER_BYTES, lock.highestToken);
    return writeLatin1(target, offset + HEADER_BYTES + (state === STATES.passed ? 8 : 0), grant?.owner ?? '');
  },
  read(reader) {
    const token = reader.u64();
    const expiresAtMs = reader.u64();
    const acquiredAt = reader.u64();
    const state = reader.u8();
    if (state > STATES.general) throw malformed(`a lock in state ${state}`);
    if (token === 0) throw malformed('a lock without a token');
    if (state === STATES.general) return readGeneral(reader, token, expiresAtMs, acquiredAt);
    const isOutdated = state === STATES.passed;
    const highestToken = isOutdated ? reader.u64() : token;
    const isHeld = state !== STATES.free;
    if (isOutdated && highestToken <= token) throw malformed('a lock of a token that was not passed');
    if ((expiresAtMs === 0) === isHeld || (acquiredAt === 0) === isHeld) throw malformed('a lock contradicts itself');
    if (!isHeld) return new Lock(token);
    const owner = latin1(reader.rest());
    return new Lock(highestToken, [{ owner, terms: EXCLUSIVE, token, expiresAtMs, acquiredAt, isOutdated }]);
  },
  memoryBytes({ grants, queue }) {
    let bytes = LOCK_BYTES + WORD_BYTES * queue.length;
    for (const { owner } of grants) bytes += GRANT_BYTES + stringBytes(owner);
    return bytes;
  },
  withExpiries: ({ highestToken, grants, queue }, convert) =>
    new Lock(
      highestToken,
      grants.map((grant) => ({ ...grant, expiresAtMs: convert(grant.expiresAtMs) })),
      queue,
    ),
  advanced: (lock, count, tokenFloor) => lock.passedBy(Math.max(lock.highestToken + count, tokenFloor)),
};

function stateOf({ highestToken, grants, queue }: Lock): number {
  const grant = grants[0];
  if (queue.length > 0) return STATES.general;
  if (grant === undefined) return STATES.free;
  if (grant.terms.mode !== 'exclusive') return STATES.general;
  assert(grants.length === 1, 'an exclusive lock has one holder');
  return grant.token === highestToken ? STATES.held : STATES.passed;
}

function writeGeneral(target: Uint8Array, offset: number, { highestToken, grants, queue }: Lock): number {
  putU64(target, offset, highestToken);
  putU64(target, offset + 8, grants.length);
  putU64(target, offset + 16, queue.length);
  let at = offset + HEADER_BYTES;
  for (const { owner, terms, token, expiresAtMs, acquiredAt, isOutdated } of grants) {
    putU64(target, at, token);
    putU64(target, at + 8, expiresAtMs);
    putU64(target, at + 16, acquiredAt);
    putU32(target, at + 24, terms.permits);
    putU32(target, at + 28, terms.limit);
    target[at + 32] = LOCK_MODES.indexOf(terms.mode);
    target[at + 33] = isOutdated ? 1 : 0;
    putU32(target, at + 34, owner.length);
    at = writeLatin1(target, at + STORED_GRANT_BYTES, owner);
  }
  for (const id of queue) {
    putU64(target, at, id);
    at += 8;
  }
  return at;
}

function readGeneral(reader: ByteReader, highestToken: number, grantCount: number, queueLength: number): Lock {
  if (grantCount > HOLDERS_MAX || queueLength > QUEUE_MAX) throw malformed('a lock with too many holders or waiters');
  const grants = Array.from({ length: grantCount }, () => readGrant(reader));
  const queue = Array.from({ length: queueLength }, () => reader.u64());
  for (const [i, { token, terms }] of grants.entries()) {
    const before = grants[i - 1];
    const isInOrder = token > (before?.token ?? 0) && token <= highestToken;
    const mayCoexist = before === undefined || (terms.mode === before.terms.mode && terms.mode !== 'exclusive');
    if (!isInOrder || !mayCoexist) throw malformed('a lock contradicts itself');
  }
  const lock = new Lock(highestToken, grants, queue);
  if (stateOf(lock) !== STATES.general) throw malformed('a simple lock in the general form');
  return lock;
}

function readGrant(reader: ByteReader): Grant {
  const token = reader.u64();
  const expiresAtMs = reader.u64();
  const acquiredAt = reader.u64();
  const permits = reader.u32();
  const limit = reader.u32();
  const mode = LOCK_MODES[reader.u8()];
  const outdated = reader.u8();
  const owner = latin1(reader.bytes(reader.u32()));
  if (mode === undefined || outdated > 1 || permits < 1 || permits > limit || expiresAtMs === 0 || acquiredAt === 0)
    throw malformed('a grant contradicts itself');
  return { owner, terms: { mode, permits, limit }, token, expiresAtMs, acquiredAt, isOutdated: outdated === 1 };
}
