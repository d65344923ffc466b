/**
 * Locks as a value type. A hot path: computing the size and encoding allocate nothing (benchmark: locks in
 * compat/bench). The body of the key record is
 *
 *   u64 token ≥ 1 | u64 expiresAtMs | u64 acquiredAt | u8 state | if passed: u64 highest token > token |
 *   unless free: the owner's bytes
 */
import { assert } from '../../base/assert.ts';
import { putU64 } from '../../base/bytes.ts';
import { writeLatin1 } from '../../base/latin1.ts';
import { malformed, stringBytes, type TypeDescriptor } from '../descriptor.ts';
import { latin1 } from '../string.ts';
import { Lock } from './lock.ts';

/** `passed`: the lock is held, and a higher token was granted since. */
const STATES = { free: 0, held: 1, passed: 2 } as const;
const LOCK_BYTES = 72;

export const lockDescriptor: TypeDescriptor<'lock', Lock> = {
  name: 'lock',
  number: 16,
  allowedFlags: 0,
  size: (lock) => 25 + (stateOf(lock) === STATES.passed ? 8 : 0) + (lock.owner?.length ?? 0),
  write(target, offset, lock) {
    assert(Number.isSafeInteger(lock.highestToken), 'a fencing token is exact');
    const state = stateOf(lock);
    putU64(target, offset, lock.token);
    putU64(target, offset + 8, lock.expiresAtMs);
    putU64(target, offset + 16, lock.acquiredAt);
    target[offset + 24] = state;
    if (state === STATES.passed) putU64(target, offset + 25, lock.highestToken);
    return writeLatin1(target, offset + (state === STATES.passed ? 33 : 25), lock.owner ?? '');
  },
  read(reader) {
    const token = reader.u64();
    const expiresAtMs = reader.u64();
    const acquiredAt = reader.u64();
    const state = reader.u8();
    if (state > STATES.passed) throw malformed(`a lock in state ${state}`);
    const highestToken = state === STATES.passed ? reader.u64() : token;
    const isHeld = state !== STATES.free;
    const owner = isHeld ? latin1(reader.rest()) : null;
    if (token === 0) throw malformed('a lock without a token');
    if (state === STATES.passed && highestToken <= token) throw malformed('a lock of a token that was not passed');
    if ((expiresAtMs === 0) === isHeld || (acquiredAt === 0) === isHeld) throw malformed('a lock contradicts itself');
    return new Lock({ token, highestToken, owner, expiresAtMs, acquiredAt });
  },
  memoryBytes: ({ owner }) => LOCK_BYTES + (owner === null ? 0 : stringBytes(owner)),
  withExpiries: ({ token, highestToken, owner, expiresAtMs, acquiredAt }, convert) =>
    new Lock({ token, highestToken, owner, expiresAtMs: convert(expiresAtMs), acquiredAt }),
  advanced({ token, highestToken: before, owner, expiresAtMs, acquiredAt }, count, tokenFloor) {
    const highestToken = Math.max(before + count, tokenFloor);
    // An owner keeps its lease, but its token is out of date: it may have had successors.
    return new Lock({ token: owner === null ? highestToken : token, highestToken, owner, expiresAtMs, acquiredAt });
  },
};

function stateOf(lock: Lock): number {
  assert(lock.owner !== null || lock.highestToken === lock.token, 'a free lock has one token');
  if (lock.owner === null) return STATES.free;
  return lock.highestToken === lock.token ? STATES.held : STATES.passed;
}
