/** Number conversions between Lua and Redis, for command arguments and integer replies. */
import { formatDouble } from '../resp/double.ts';

const INT64_MIN = -(2n ** 63n);
const TWO_63 = 2 ** 63;

/** Number of digits when Lua converts numbers to text. */
export const LUA_DIGITS = 14;

/**
 * Formats a number argument like redis.call (script_lua.c luaArgsToRedisArgv, 7.2): integers without exponent or sign
 * of zero.
 */
export function formatArgument(value: number): string {
  if (value === 0) return '0';
  return formatDouble(value);
}

/** C's conversion to a 64-bit integer on x86: truncates; values out of range become the smallest integer. */
export function toInteger64(value: number): number | bigint {
  if (!(value > -TWO_63 && value < TWO_63)) return INT64_MIN;
  const whole = Math.trunc(value);
  if (Number.isSafeInteger(whole)) return whole === 0 ? 0 : whole;
  return BigInt(whole);
}

/** C's conversion of a number to `int` through 64 bits, which keeps the low 32 bits. */
export function toInteger32(value: number): number {
  return Number(BigInt.asIntN(32, BigInt(toInteger64(value))));
}
