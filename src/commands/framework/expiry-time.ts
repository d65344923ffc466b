/**
 * Times of expiry as commands give them, with Redis's rules for overflow (t_string.c getExpireMillisecondsOrReply,
 * expire.c expireGenericCommand, Redis 7.2). Times that fit 64 bits but not 2^53 - 1 ms (beyond the year 287,000) are
 * kept as that bound.
 */
import { NOT_AN_INTEGER, fail, invalidExpireTime } from '../../resp/errors.ts';
import { type Int64, addInt64, clampToSafe, multiplyInt64, parseInt64 } from '../../values/integer.ts';
import type { Namespace } from '../../values/value.ts';
import type { Args } from './args.ts';
import type { View } from './view.ts';

export type ExpiryUnit = 'EX' | 'PX' | 'EXAT' | 'PXAT';

/** An option with its number as text: the number is checked only once the whole command is known to be well formed. */
export interface ExpiryOption {
  readonly unit: ExpiryUnit;
  readonly argument: Buffer;
}

const UNITS: readonly ExpiryUnit[] = ['EX', 'PX', 'EXAT', 'PXAT'];

/** Takes `EX seconds` and the like if they come next; a word without its number is left for the caller to refuse. */
export function maybeExpiryOption(args: Args): ExpiryOption | null {
  if (args.remaining < 2) return null;
  for (const unit of UNITS) if (args.maybeToken(unit)) return { unit, argument: args.bytes() };
  return null;
}

export function isRelative({ unit }: ExpiryOption): boolean {
  return unit === 'EX' || unit === 'PX';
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
  const inSeconds = option.unit === 'EX' || option.unit === 'EXAT';
  const atMs =
    absoluteMs(amount, { inSeconds, fromMs: isRelative(option) ? view.nowMs : 0 }) ?? fail(invalidExpireTime(command));
  return isRelative(option) ? atMs : fromWall(view, atMs, { namespace, key });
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

/** Undefined if the computation overflows 64 bits. The result may be in the past, or negative. */
export function absoluteMs(
  amount: Int64,
  form: { readonly inSeconds: boolean; readonly fromMs: number },
): number | undefined {
  const ms = form.inSeconds ? multiplyInt64(amount, 1000) : amount;
  if (ms === undefined) return undefined;
  const at = addInt64(ms, form.fromMs);
  return at === undefined ? undefined : clampToSafe(at);
}
