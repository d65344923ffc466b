/**
 * The rule by which a renewal is recognized before it is evaluated: it is a write to a lock that is held.
 *
 * Only its evaluation shows for whom a script acts, so releases and the attempts of rivals count too. Whatever a renewal
 * is granted must therefore be harmless if a rival gets it (partition/leader/locks/renewals.ts).
 */
import { mustExist } from '../../base/assert.ts';
import { latin1Of } from '../../base/latin1.ts';
import { keyIndicesIfValid } from '../framework/key-indices.ts';
import type { DataCommand } from '../framework/spec.ts';
import { isByHolder } from './keepalive.ts';
import type { LockKeys } from './lock-keys.ts';

/** Keys of one request that are examined, without a pause. */
export const EXAMINED_KEYS_MAX = 10_000;

export interface LeaseWrite {
  readonly key: string;
  /** Null unless the syntax of the command says for which owner it acts. */
  readonly owner: string | null;
}

/** The keys whose leases the call may renew, if they are locks. */
export function* leaseWrites(command: DataCommand, argv: readonly Buffer[]): Generator<LeaseWrite, void, undefined> {
  const indices = command.isReadonly ? [] : keyIndicesIfValid(command, argv);
  const ownerBytes = namesOwner(command) ? argv[(indices.at(-1) ?? 0) + 1] : undefined;
  const owner = ownerBytes === undefined ? null : latin1Of(ownerBytes);
  for (const at of indices) yield { key: latin1Of(mustExist(argv[at], 'a key is an argument')), owner };
}

/** The rule for a node that does not have the keys. `lock-keys` says which are locks, or else the command's spec. */
export function isDeclaredRenewal(command: DataCommand, argv: readonly Buffer[], lockKeys: LockKeys | null): boolean {
  if (namesOwner(command)) return isByHolder(command);
  if (lockKeys === null) return command.libraryLockUse === 'renew' || command.libraryLockUse === 'release';
  let count = 0;
  for (const { key } of leaseWrites(command, argv)) {
    if (lockKeys(key)) return true;
    if (++count === EXAMINED_KEYS_MAX) break;
  }
  return false;
}

function namesOwner({ lease }: DataCommand): boolean {
  return lease !== null && lease.kind !== 'key';
}
