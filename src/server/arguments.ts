/** Reading the arguments of session commands. Texts are latin1: one character per byte. */
import { INT32_MAX, INT32_MIN } from '../base/bytes.ts';
import {
  DB_OUT_OF_RANGE,
  fail,
  INVALID_TIMEOUT,
  NEGATIVE_TIMEOUT,
  NOT_AN_INTEGER,
  rangeError,
  SYNTAX_ERROR,
  TIMEOUT_OUT_OF_RANGE,
} from '../resp/errors.ts';
import type { ErrorReply } from '../resp/reply.ts';
import { DATABASE_COUNT, EPHEMERAL_DATABASE } from '../values/value.ts';

const INT64_MAX = 9_223_372_036_854_775_807n;

export function textAt(argv: readonly Buffer[], index: number): string {
  const argument = argv[index];
  return argument === undefined ? '' : argument.toString('latin1');
}

/** The argument in upper case, for comparisons with keywords. */
export function upperAt(argv: readonly Buffer[], index: number): string {
  return textAt(argv, index).toUpperCase();
}

/**
 * As string2ll of Redis: any integer of 64 bits, else undefined. One that a double does not hold exactly becomes the
 * safe integer next to it: no count, id or duration of a node is that large, so that only its sign matters.
 */
export function maybeInteger(argument: string): number | undefined {
  if (!/^(0|-?[1-9][0-9]{0,18})$/.test(argument)) return undefined;
  const value = Number(argument);
  if (Number.isSafeInteger(value)) return value;
  const whole = BigInt(argument);
  if (BigInt.asIntN(64, whole) !== whole) return undefined;
  return value < 0 ? Number.MIN_SAFE_INTEGER : Number.MAX_SAFE_INTEGER;
}

/** Throws ReplyError with `error`. */
export function mustIntegerAt(argv: readonly Buffer[], index: number, error: ErrorReply = NOT_AN_INTEGER): number {
  return maybeInteger(textAt(argv, index)) ?? fail(error);
}

/** The database that SELECT would choose, or undefined if it would fail. */
export function selectedDatabase(argv: readonly Buffer[]): number | undefined {
  const database = maybeInteger(textAt(argv, 1));
  if (database === EPHEMERAL_DATABASE) return database;
  return database !== undefined && database >= 0 && database < DATABASE_COUNT ? database : undefined;
}

export function mustDatabase(argv: readonly Buffer[]): number {
  // Redis reads an integer of 32 bits first (getIntFromObjectOrReply).
  const number = mustIntegerAt(argv, 1);
  if (number < INT32_MIN || number > INT32_MAX) fail(rangeError(INT32_MIN, INT32_MAX));
  return selectedDatabase(argv) ?? fail(DB_OUT_OF_RANGE);
}

/**
 * A duration in milliseconds, 0 = no limit. Refused if it would end, counted from `wallMs`, beyond 64 bits, as since
 * Redis 7.2 (timeout.c getTimeoutFromObjectOrReply).
 */
export function mustTimeoutAt(argv: readonly Buffer[], index: number, wallMs: number): number {
  const timeoutMs = mustIntegerAt(argv, index, INVALID_TIMEOUT);
  if (timeoutMs < 0) return fail(NEGATIVE_TIMEOUT);
  const isTooLate =
    timeoutMs === Number.MAX_SAFE_INTEGER && BigInt(textAt(argv, index)) > INT64_MAX - BigInt(Math.floor(wallMs));
  return isTooLate ? fail(TIMEOUT_OUT_OF_RANGE) : timeoutMs;
}

/** True if the argument is this keyword, in any case. `keyword` is upper case. */
export function isKeyword(argument: Buffer, keyword: string): boolean {
  return argument.length === keyword.length && argument.toString('latin1').toUpperCase() === keyword;
}

/** Reads ON or OFF in `COMMAND SUBCOMMAND ON|OFF`; true for ON. */
export function mustOnOff(argv: readonly Buffer[]): boolean {
  const word = upperAt(argv, 2);
  if (word !== 'ON' && word !== 'OFF') return fail(SYNTAX_ERROR);
  return word === 'ON';
}
