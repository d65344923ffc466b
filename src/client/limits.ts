/** Bounds of the client, and the checks of arguments. */

/** Three times the server's default `command-timeout`, so that the server's more precise error comes first. */
export const ANSWER_TIMEOUT_MS = 15_000;
export const TTL_MS_MIN = 100;
/** A day: well within the range of Node's timers. */
export const TTL_MS_MAX = 86_400_000;
/** A longer wait is made of several requests, so that a server that has gone silent is noticed. */
export const WAIT_ROUND_MS_MAX = 600_000;
/** Each permit, and each unit of a rate limit, is a field of a hash. */
export const LIMIT_MAX = 100_000;
export const COST_MAX = 1000;
/** The server's own limits, for KAHUNA.SEMAPHORE and KAHUNA.THROTTLE. */
export const PERMITS_MAX = 2_147_483_647;
export const UNITS_MAX = 1e15;
/** 366 days. */
export const WINDOW_MS_MAX = 31_622_400_000;
/** Twice the time for which a write is repeated. */
export const ONCE_TTL_MS_MIN = 30_000;
/** Seven days, the server's own limit. */
export const ONCE_TTL_MS_MAX = 604_800_000;
/** The server's own limit. */
export const TRANSACTION_TIMEOUT_MS_MAX = 300_000;

/** @throws RangeError */
export function mustBeInteger(
  what: string,
  value: number,
  range: { readonly min: number; readonly max?: number },
): number {
  const { min, max = Number.MAX_SAFE_INTEGER } = range;
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw new RangeError(`${what} must be an integer from ${min} to ${max}; got ${String(value)}`);
}

/** @throws TypeError */
export function mustBeText(what: string, value: unknown): string {
  if (typeof value === 'string' && value !== '') return value;
  throw new TypeError(`${what} must be a string that is not empty`);
}
