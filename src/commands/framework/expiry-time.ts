/**
 * Times of expiry as commands give them, with Redis's rules for overflow (t_string.c getExpireMillisecondsOrReply,
 * expire.c expireGenericCommand, Redis 7.2). Times that fit 64 bits but not 2^53 - 1 ms (beyond the year 287,000) are
 * kept as that bound.
 */
import { fail, invalidExpireTime, NOT_AN_INTEGER, SYNTAX_ERROR } from '../../resp/errors.ts';
import { type Int64, addInt64, clampToSafe, multiplyInt64, parseInt64 } from '../../values/integer.ts';
import type { Namespace } from '../../values/value.ts';
import type { Args } from './args.ts';
import type { View } from './view.ts';
import type { ArgSpec } from './spec.ts';
import { integer, unixTime } from './grammar.ts';

export type ExpiryUnit = 'EX' | 'PX' | 'EXAT' | 'PXAT';

/** An option with its number as text: the number is checked only once the whole command is known to be well formed. */
export interface ExpiryOption {
  readonly unit: ExpiryUnit;
  readonly argument: Buffer;
}

export const UNITS: readonly ExpiryUnit[] = ['EX', 'PX', 'EXAT', 'PXAT'];

/** Takes `EX seconds` and the like if they come next; a word without its number is left for the caller to refuse. */
export function maybeExpiryOption(args: Args): ExpiryOption | null {
  if (args.remaining < 2) return null;
  for (const unit of UNITS) if (args.maybeToken(unit)) return { unit, argument: args.bytes() };
  return null;
}

export function isRelative(unit: ExpiryUnit): boolean {
  return unit === 'EX' || unit === 'PX';
}

export function isInSeconds(unit: ExpiryUnit): boolean {
  return unit === 'EX' || unit === 'EXAT';
}

/** The argument of a command whose name fixes the unit, such as EXPIRE. */
export function timeGrammar(unit: ExpiryUnit): ArgSpec {
  return isRelative(unit) ? integer(nameOf(unit)) : unixTime(`unix-time-${nameOf(unit)}`);
}

/** The summary of a command that sets or returns a time in this unit. */
export function timeSummary(
  verb: 'Sets' | 'Returns',
  subject: 'a key' | 'fields' | 'hash fields',
  unit: ExpiryUnit,
): string {
  if (isRelative(unit)) return `${verb} the time to live of ${subject} in ${nameOf(unit)}.`;
  return `${verb} when ${subject} ${subject === 'a key' ? 'expires' : 'expire'}, in Unix ${nameOf(unit)}.`;
}

function nameOf(unit: ExpiryUnit): string {
  return isInSeconds(unit) ? 'seconds' : 'milliseconds';
}

/** A time, or the word that a command takes instead of one: KEEPTTL or PERSIST. */
export interface ExpiryChoice {
  expiry: ExpiryOption | null;
  hasWord: boolean;
}

/** Takes a time or `word`. Either may be repeated; returns false for anything that contradicts the choice so far. */
export function takeExpiryChoice(args: Args, choice: ExpiryChoice, word: 'KEEPTTL' | 'PERSIST'): boolean {
  if (choice.expiry === null && args.maybeToken(word)) {
    choice.hasWord = true;
    return true;
  }
  const next = maybeExpiryOption(args);
  if (next === null) return false;
  if (choice.hasWord || (choice.expiry !== null && choice.expiry.unit !== next.unit)) fail(SYNTAX_ERROR);
  choice.expiry = next;
  return true;
}

/** The key that is to expire, and the command for the error's text. */
export interface Expiring {
  readonly namespace: Namespace;
  readonly key: string;
  readonly command: string;
}

/**
 * Emits the event for a key that was set to expire at a partition time (ms). If that time has passed, `View.put` has
 * deleted the key.
 */
export function notifyExpiry(
  view: View,
  { namespace, key }: Pick<Expiring, 'namespace' | 'key'>,
  expiresAtMs: number,
): void {
  view.notify('expire', namespace, key);
  if (expiresAtMs <= view.nowOf(namespace, key)) view.notify('expired', namespace, key);
}

/** Time of the key's partition in ms; the number must be positive. */
export function expiryOf(view: View, option: ExpiryOption, { namespace, key, command }: Expiring): number {
  const amount = parseInt64(option.argument) ?? fail(NOT_AN_INTEGER);
  if (amount <= 0) fail(invalidExpireTime(command));
  const atMs = absoluteMs(view, amount, option.unit) ?? fail(invalidExpireTime(command));
  return isRelative(option.unit) ? atMs : fromWall(view, atMs, { namespace, key });
}

/**
 * The time of a key's partition at which wall clocks will show `atMs`, at least 1. The expiry then counts by the
 * partition's time, which does not change when the clocks are set.
 */
export function fromWall(view: View, atMs: number, { namespace, key }: Pick<Expiring, 'namespace' | 'key'>): number {
  return Math.max(1, Math.min(Number.MAX_SAFE_INTEGER, atMs - view.wallAheadOf(namespace, key)));
}

/** The wall-clock time at which the time of the key's partition is `atMs`. */
export function toWall(view: View, atMs: number, { namespace, key }: Pick<Expiring, 'namespace' | 'key'>): number {
  return Math.min(Number.MAX_SAFE_INTEGER, atMs + view.wallAheadOf(namespace, key));
}

/** A time of expiry in ms as a command returns it: the time that is left, or the wall-clock time. */
export function shownMs(
  view: View,
  atMs: number,
  keyRef: Pick<Expiring, 'namespace' | 'key'>,
  unit: ExpiryUnit,
): number {
  return isRelative(unit) ? Math.max(0, atMs - view.nowOf(keyRef.namespace, keyRef.key)) : toWall(view, atMs, keyRef);
}

/** Undefined if the computation overflows 64 bits. The result may be in the past, or negative. */
export function absoluteMs(view: View, amount: Int64, unit: ExpiryUnit): number | undefined {
  const ms = isInSeconds(unit) ? multiplyInt64(amount, 1000) : amount;
  if (ms === undefined) return undefined;
  const at = addInt64(ms, isRelative(unit) ? view.nowMs : 0);
  return at === undefined ? undefined : clampToSafe(at);
}
