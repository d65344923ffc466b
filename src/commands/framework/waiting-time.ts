/**
 * The waiting time of commands that end with a timeout (WAIT, BLPOP), for `waitMsOf` of their specs. The command itself
 * reads the argument again, and refuses a wrong one.
 */
import { fail, NEGATIVE_TIMEOUT, TIMEOUT_OUT_OF_RANGE } from '../../resp/errors.ts';
import { ErrorReply, ReplyError } from '../../resp/reply.ts';
import { parseLongDouble } from '../../values/float.ts';
import { parseInt64 } from '../../values/integer.ts';

const INVALID_FLOAT_TIMEOUT = new ErrorReply('ERR timeout is not a float or out of range');

/** The time in ms; Infinity for 0, which waits indefinitely, and 0 for a malformed timeout. */
export function timeoutMsOf(argument: Buffer | undefined): number {
  const text = argument?.toString('latin1') ?? '';
  if (!/^\d+(\.\d+)?$/.test(text)) return 0;
  const amount = Number(text);
  return amount === 0 ? Number.POSITIVE_INFINITY : amount;
}

/** The largest timeout in ms that fits 64 bits. */
const TIMEOUT_MS_MAX = 2 ** 63;

/**
 * The timeout of a blocking command, in seconds: how long it may wait, in ms; Infinity for 0, which waits indefinitely
 * (timeout.c getTimeoutFromObjectOrReply, Redis 7.2).
 */
export function readTimeoutMs(argument: Buffer): number {
  const whole = parseInt64(argument);
  if (whole === 0) return Number.POSITIVE_INFINITY;
  if (typeof whole === 'number' && whole > 0 && whole * 1000 < TIMEOUT_MS_MAX) return whole * 1000;
  const seconds = parseLongDouble(argument.toString('latin1')) ?? fail(INVALID_FLOAT_TIMEOUT);
  if (seconds === 'infinity') fail(TIMEOUT_OUT_OF_RANGE);
  if (seconds === '-infinity') fail(NEGATIVE_TIMEOUT);
  // A long double can be too small for a number, and must not become the 0 that waits indefinitely.
  const amount =
    seconds.mantissa === 0n ? 0 : Math.max(Number.MIN_VALUE, Number(seconds.mantissa) * 2 ** seconds.exponent * 1000);
  const timeoutMs = Math.ceil(seconds.isNegative ? -amount : amount);
  if (timeoutMs < 0) fail(NEGATIVE_TIMEOUT);
  if (timeoutMs >= TIMEOUT_MS_MAX) fail(TIMEOUT_OUT_OF_RANGE);
  return timeoutMs === 0 ? Number.POSITIVE_INFINITY : timeoutMs;
}

/** For `waitMsOf` of a spec: 0 for a wrong timeout, which the command refuses. `at` counts from the end if negative. */
export function blockedMsOf(at: number): (argv: readonly Buffer[]) => number {
  return (argv) => {
    try {
      return readTimeoutMs(argv.at(at) ?? NO_BYTES);
    } catch (error) {
      if (error instanceof ReplyError) return 0;
      throw error;
    }
  };
}

const NO_BYTES = Buffer.alloc(0);
