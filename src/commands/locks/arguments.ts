/** The arguments of the commands on locks and semaphores. */
import { SYNTAX_ERROR, fail, invalidExpireTime } from '../../resp/errors.ts';
import { ReplyError } from '../../resp/reply.ts';
import { clampToSafe } from '../../values/integer.ts';
import { EXCLUSIVE, PERMITS_MAX, SHARED, type Terms } from '../../values/locks/lock.ts';
import { LOCK_NAMESPACE } from '../../values/value.ts';
import { Args, isToken, mustIntegerIn } from '../framework/args.ts';
import { after, integer, optional, text, token } from '../framework/grammar.ts';
import { keyIndicesIfValid } from '../framework/key-indices.ts';
import type { ArgSpec, CommandSpec, DataCommand } from '../framework/spec.ts';
import {
  BAD_RESOURCE_COUNT,
  BAD_WAIT,
  EMPTY_OWNER,
  EMPTY_RESOURCE,
  BAD_PERMITS,
  badLimit,
  KEEPALIVE_NOT_ALONE,
  LIMIT_MISSING,
  ownerTooLong,
  tooManyResources,
} from './errors.ts';
import type { Acquisition } from './grants.ts';

export const EPHEMERAL = optional(token('EPHEMERAL'));
/** The longest owner name of a shared lock or a semaphore, whose record holds many owners. */
const OWNER_BYTES_MAX = 256;
const BAD_LIMIT = badLimit(PERMITS_MAX);
/** The name, the subcommand, a resource, the owner, PX and its value. */
const ACQUIRE_WORDS_MIN = 6;
/** A MACQUIRE may wait in the queue of each of its resources, and checks all of them whenever it is woken. */
export const RESOURCES_MAX = 2_000;

/** The arguments of a request for a grant, after its resources. */
export function acquireArguments(terms: readonly ArgSpec[]): readonly ArgSpec[] {
  const wait = optional(after('WAIT', integer('milliseconds')));
  return [text('owner'), after('PX', integer('ttl')), ...terms, wait, optional(token('KEEPALIVE')), EPHEMERAL];
}

export function readResource(args: Args): string {
  const resource = args.key();
  return resource === '' ? fail(EMPTY_RESOURCE) : resource;
}

/** Parses `numkeys resource [resource …]`. */
export function readResources(args: Args): readonly string[] {
  const count = mustIntegerIn(args.bytes(), 1, Infinity, BAD_RESOURCE_COUNT);
  if (count > args.remaining) fail(SYNTAX_ERROR);
  if (count > RESOURCES_MAX) fail(tooManyResources(RESOURCES_MAX));
  const resources: string[] = [];
  for (let i = 0; i < count; i++) resources.push(readResource(args));
  return resources;
}

/** The client's node refuses such a request, because a coordinator would lock all its resources before it parses it. */
export function hasTooManyResources(command: CommandSpec, argv: readonly Buffer[]): boolean {
  return (
    argv.length > RESOURCES_MAX && command.lease !== null && keyIndicesIfValid(command, argv).length > RESOURCES_MAX
  );
}

export function readOwner(args: Args): string {
  const owner = args.text();
  return owner === '' ? fail(EMPTY_OWNER) : owner;
}

/**
 * The parts of a spec for a command of `count` words, after which only EPHEMERAL may follow. Any other word is refused
 * when the command is queued, so that a misspelt option aborts the whole MULTI.
 */
export function mayEndInEphemeral(
  count: number,
): Record<'asksEphemeral' | 'hasExtraWords', (argv: readonly Buffer[]) => boolean> {
  const asksEphemeral = (argv: readonly Buffer[]): boolean => hasWord(argv, count, 'EPHEMERAL');
  return { asksEphemeral, hasExtraWords: (argv) => argv.length > (asksEphemeral(argv) ? count + 1 : count) };
}

/**
 * The parts of a spec for a request of three words, or of `count` if it has the option that begins with `word`.
 * Only EPHEMERAL may follow.
 */
export function mayHaveOption({
  word,
  at,
  count,
}: {
  readonly word: string;
  readonly at: number;
  readonly count: number;
}): ReturnType<typeof mayEndInEphemeral> {
  const countOf = (argv: readonly Buffer[]): number => (hasWord(argv, at, word) ? count : 3);
  const asksEphemeral = (argv: readonly Buffer[]): boolean => hasWord(argv, countOf(argv), 'EPHEMERAL');
  return {
    asksEphemeral,
    hasExtraWords: (argv) => argv.length !== countOf(argv) + (asksEphemeral(argv) ? 1 : 0),
  };
}

export function hasWord(argv: readonly Buffer[], index: number, word: string): boolean {
  const argument = argv.at(index);
  return argument !== undefined && isToken(argument, word);
}

export function hasWordFrom(argv: readonly Buffer[], start: number, word: string): boolean {
  return argv.some((argument, i) => i >= start && isToken(argument, word));
}

/** True if the word is among the options after PX. Earlier words are names, which may look like an option. */
export function hasOption(argv: readonly Buffer[], word: string): boolean {
  for (let i = argv.length - 1; i >= ACQUIRE_WORDS_MIN && !hasWord(argv, i, 'PX'); i--) {
    if (hasWord(argv, i, word)) return true;
  }
  return false;
}

export type LeaseCommand = Pick<DataCommand, 'name' | 'lease'>;

/** Parses `owner PX ttl` and the options of the command to the end, in any order. */
export function readAcquisition(args: Args, command: LeaseCommand, nowMs: number): Acquisition {
  return parseAcquisition(args, command, nowMs, false);
}

/** The same at the client's node, which alone accepts KEEPALIVE (keepalive.ts). `expiresAtMs` is the value of PX. */
export function readAcquisitionAtEntry(args: Args, command: LeaseCommand): Acquisition {
  return parseAcquisition(args, command, 0, true);
}

function parseAcquisition(args: Args, command: LeaseCommand, nowMs: number, mayKeepAlive: boolean): Acquisition {
  const owner = readOwner(args);
  const expiresAtMs = readExpiry(args, command.name, nowMs);
  const isSemaphore = command.lease?.kind === 'semaphore' && command.lease.verb === 'ACQUIRE';
  let waitMs: number | undefined;
  let limit: number | undefined;
  let permits: number | undefined;
  let isShared = false;
  let isEphemeral = false;
  let isKeptAlive = false;
  while (args.remaining > 0) {
    if (waitMs === undefined && args.maybeToken('WAIT')) waitMs = mustIntegerIn(args.bytes(), 0, Infinity, BAD_WAIT);
    else if (isSemaphore && limit === undefined && args.maybeToken('LIMIT')) limit = args.atLeast(1, BAD_LIMIT);
    else if (isSemaphore && permits === undefined && args.maybeToken('PERMITS')) permits = args.atLeast(1, BAD_PERMITS);
    else if (!isSemaphore && !isShared && args.maybeToken('SHARED')) isShared = true;
    else if (!isEphemeral && args.maybeToken('EPHEMERAL')) isEphemeral = true;
    else if (!isKeptAlive && args.maybeToken('KEEPALIVE')) isKeptAlive = true;
    else fail(SYNTAX_ERROR);
  }
  if (isKeptAlive && !mayKeepAlive) fail(KEEPALIVE_NOT_ALONE);
  const terms = isSemaphore ? semaphoreTerms(permits ?? 1, limit) : isShared ? SHARED : EXCLUSIVE;
  if (terms !== EXCLUSIVE && owner.length > OWNER_BYTES_MAX) fail(ownerTooLong(OWNER_BYTES_MAX));
  return { owner, terms, expiresAtMs, waitMs: waitMs ?? 0 };
}

function semaphoreTerms(permits: number, limit: number | undefined): Terms {
  if (limit === undefined) return fail(LIMIT_MISSING);
  if (limit > PERMITS_MAX) fail(BAD_LIMIT);
  return permits > limit ? fail(BAD_PERMITS) : { mode: 'semaphore', permits, limit };
}

export function readExpiry(args: Args, command: string, nowMs: number): number {
  if (!args.maybeToken('PX')) fail(SYNTAX_ERROR);
  const ttlMs = args.integer();
  const expiresAtMs = clampToSafe(ttlMs) + nowMs;
  if (ttlMs < 1 || !Number.isSafeInteger(expiresAtMs)) fail(invalidExpireTime(command));
  return expiresAtMs;
}

/** See CommandSpec.waitMsOf. `readNames` reads the arguments before the owner. */
export function waitMsOf(argv: readonly Buffer[], command: LeaseCommand, readNames: (args: Args) => unknown): number {
  if (!hasOption(argv, 'WAIT')) return 0;
  const args = new Args().reset(argv, LOCK_NAMESPACE);
  args.skip(1);
  try {
    readNames(args);
    return readAcquisitionAtEntry(args, command).waitMs;
  } catch (error) {
    if (error instanceof ReplyError) return 0;
    throw error;
  }
}
