/**
 * The syntax of requests that concern leases with KEEPALIVE. The client's node renews these leases
 * (server/session/kept-leases.ts) with plain requests, so no leader needs to know the option.
 */
import { LOCK_NAMESPACE } from '../../values/value.ts';
import { Args } from '../framework/args.ts';
import {
  hasOption,
  hasWord,
  type LeaseCommand,
  readAcquisitionAtEntry,
  readOwner,
  readResource,
  readResources,
} from './arguments.ts';

/** Identifies the lease of one owner. */
export interface LeaseName {
  /** KAHUNA.LOCK or KAHUNA.SEMAPHORE. */
  readonly family: string;
  readonly resource: string;
  readonly owner: string;
  readonly isEphemeral: boolean;
}

export interface LeaseRequest {
  readonly names: readonly LeaseName[];
  /** The value of PX, and its index in argv. Null for RELEASE. */
  readonly ttl: { readonly ms: number; readonly at: number } | null;
}

/** True for EXTEND and RELEASE, which go before other requests. */
export function isByHolder({ lease }: LeaseCommand): boolean {
  return lease?.verb === 'EXTEND' || lease?.verb === 'RELEASE';
}

export function asksKeepAlive(command: LeaseCommand, argv: readonly Buffer[]): boolean {
  return hasOption(argv, 'KEEPALIVE') && command.lease !== null && !isByHolder(command);
}

/** For a command on a lease. Throws the ReplyError that the leader would answer to a malformed request. */
export function readLeaseRequest(command: LeaseCommand, argv: readonly Buffer[]): LeaseRequest {
  const verb = command.lease?.verb;
  const args = new Args().reset(argv, LOCK_NAMESPACE);
  args.skip(1);
  const resources = verb === 'MACQUIRE' ? readResources(args) : [readResource(args)];
  const family = command.name.slice(0, command.name.indexOf('|'));
  const namesOf = (owner: string, isEphemeral: boolean): LeaseName[] =>
    resources.map((resource) => ({ family, resource, owner, isEphemeral }));
  if (verb === 'RELEASE') return { names: namesOf(readOwner(args), hasWord(argv, 4, 'EPHEMERAL')), ttl: null };
  // The owner and PX come first. The arguments of EXTEND are those of an acquisition without terms.
  const at = argv.length - args.remaining + 2;
  const { owner, expiresAtMs } = readAcquisitionAtEntry(args, command);
  return { names: namesOf(owner, hasOption(argv, 'EPHEMERAL')), ttl: { ms: expiresAtMs, at } };
}

/** The valid request without KEEPALIVE, and with another PX at the index `ttlAt`. */
export function plainAcquire(argv: readonly Buffer[], ttlAt: number, ttlMs: number): readonly Buffer[] {
  return argv.with(ttlAt, bytesOf(ttlMs)).filter((_, i) => i <= ttlAt || !hasWord(argv, i, 'KEEPALIVE'));
}

export function extendRequest({ family, resource, owner, isEphemeral }: LeaseName, ttlMs: number): readonly Buffer[] {
  return [family, 'EXTEND', resource, owner, 'PX', ttlMs, ...(isEphemeral ? ['EPHEMERAL'] : [])].map(bytesOf);
}

function bytesOf(word: string | number): Buffer {
  return Buffer.from(String(word), 'latin1');
}
