/**
 * The syntax of requests that concern leases with KEEPALIVE. The client's node renews these leases
 * (server/session/kept-leases.ts) with requests of its own.
 */
import { mustExist } from '../../base/assert.ts';
import { fail, NOT_AN_INTEGER } from '../../resp/errors.ts';
import { parseInt64 } from '../../values/integer.ts';
import { EPHEMERAL_DATABASE, LOCK_NAMESPACE } from '../../values/value.ts';
import { Args, isToken } from '../framework/args.ts';
import type { Call } from '../framework/call.ts';
import { keyIndicesIfValid, keyUse } from '../framework/key-indices.ts';
import type { CommandSpec } from '../framework/spec.ts';
import { renewKeySpec } from '../keys/renewal.ts';
import { keptSetOptions } from '../keys/versions.ts';
import {
  hasOption,
  hasWord,
  type LeaseCommand,
  readAcquisitionAtEntry,
  readOwner,
  readResource,
  readResources,
} from './arguments.ts';

const KEYS = 'KAHUNA.SET';

/** Identifies the lease of one owner, or of a key. */
export interface LeaseName {
  /** KAHUNA.LOCK, KAHUNA.SEMAPHORE or KAHUNA.SET. */
  readonly family: string;
  readonly resource: string;
  /** Empty for a key. */
  readonly owner: string;
  /** That of a durable lock is 0. */
  readonly database: number;
}

export interface LeaseRequest {
  readonly names: readonly LeaseName[];
  /** The value of PX, and its index in argv. Null if the request ends the leases. */
  readonly ttl: { readonly ms: number; readonly at: number } | null;
}

/** True for EXTEND and RELEASE, which go before other requests. */
export function isByHolder({ lease }: LeaseCommand): boolean {
  return lease?.verb === 'EXTEND' || lease?.verb === 'RELEASE';
}

export function asksKeepAlive(command: LeaseCommand, argv: readonly Buffer[]): boolean {
  if (command.lease?.verb === 'SET') return keptSetOptions(argv) !== null;
  return command.lease !== null && hasOption(argv, 'KEEPALIVE') && !isByHolder(command);
}

/** For a write. Throws the ReplyError that the leader would answer to a malformed request. */
export function readLeaseRequest(command: CommandSpec, argv: readonly Buffer[], database: number): LeaseRequest {
  if (command.namespace === null) return readKeyRequest(command, argv, database);
  if (command.lease === null) return { names: [], ttl: null };
  const { verb } = command.lease;
  const args = new Args().reset(argv, LOCK_NAMESPACE);
  args.skip(1);
  const resources = verb === 'MACQUIRE' ? readResources(args) : [readResource(args)];
  const family = command.name.slice(0, command.name.indexOf('|'));
  const namesOf = (owner: string, isEphemeral: boolean): LeaseName[] =>
    resources.map((resource) => ({ family, resource, owner, database: isEphemeral ? EPHEMERAL_DATABASE : 0 }));
  if (verb === 'RELEASE') return { names: namesOf(readOwner(args), hasWord(argv, 4, 'EPHEMERAL')), ttl: null };
  // The owner and PX come first. The arguments of EXTEND are those of an acquisition without terms.
  const at = argv.length - args.remaining + 2;
  const { owner, expiresAtMs } = readAcquisitionAtEntry(args, command);
  return { names: namesOf(owner, hasOption(argv, 'EPHEMERAL')), ttl: { ms: expiresAtMs, at } };
}

/** Any write of a key without KEEPALIVE ends its lease. */
function readKeyRequest(command: CommandSpec, argv: readonly Buffer[], database: number): LeaseRequest {
  const wordAt = (at: number): Buffer => mustExist(argv[at], 'the request was parsed');
  const names = keyIndicesIfValid(command, argv)
    .filter((_, i) => !keyUse(command, argv, i).includes('RO'))
    .map((at) => ({ family: KEYS, resource: wordAt(at).toString('latin1'), owner: '', database }));
  const at = command.lease === null ? undefined : keptSetOptions(argv)?.ttlAt;
  return { names, ttl: at === undefined ? null : { ms: Number(parseInt64(wordAt(at)) ?? fail(NOT_AN_INTEGER)), at } };
}

/** The valid request without KEEPALIVE, and with another PX at the index `ttlAt`. */
export function plainRequest(
  { lease }: LeaseCommand,
  argv: readonly Buffer[],
  ttlAt: number,
  ttlMs: number,
): readonly Buffer[] {
  const at =
    lease?.verb === 'SET'
      ? keptSetOptions(argv)?.keepAliveAt
      : argv.findLastIndex((word) => isToken(word, 'KEEPALIVE'));
  return argv.with(ttlAt, bytesOf(ttlMs)).filter((_, i) => i !== at);
}

/** The request that a client would send to renew the lease itself. Its user must have the right to it. */
export function extendRequest({ family, resource, owner, database }: LeaseName, ttlMs: number): readonly Buffer[] {
  if (family === KEYS) return [family, resource, '', 'PX', ttlMs].map(bytesOf);
  const inClass = database === EPHEMERAL_DATABASE ? ['EPHEMERAL'] : [];
  return [family, 'EXTEND', resource, owner, 'PX', ttlMs, ...inClass].map(bytesOf);
}

/** The call that the node sends in place of that request; null for a lock. */
export function keyRenewal({ family, resource, database }: LeaseName, ttlMs: number, token: number): Call | null {
  if (family !== KEYS) return null;
  return { command: renewKeySpec, argv: [renewKeySpec.name, resource, ttlMs, token].map(bytesOf), database };
}

function bytesOf(word: string | number): Buffer {
  return Buffer.from(String(word), 'latin1');
}
