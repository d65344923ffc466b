/**
 * Rate limits: KAHUNA.THROTTLE, and CL.THROTTLE as the module redis-cell defines it. gcra.ts has the algorithm.
 *
 * As in redis-cell, the state is a string key that expires when the bucket is full, so an idle limit takes no space and
 * DEL resets one. Its value is the partition time at which the bucket is full: `ms+ticks/ticksPerMs`. A key that was
 * imported from redis-cell holds that time in nanoseconds instead.
 */
import { fail, SYNTAX_ERROR } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { type Args, isToken } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { integer, key, optional, token } from '../framework/grammar.ts';
import { asString } from '../framework/lookup.ts';
import type { KeyObject, View } from '../framework/view.ts';
import { badThrottleArgument, NOT_A_RATE_LIMIT, refillTooLong } from './errors.ts';
import { decide, type ExactTime, type Rate } from './gcra.ts';

const SECOND_MS = 1000;
/** Keeps all times far below 2^53 ms. */
const REFILL_YEARS_MAX = 1000;
const REFILL_MS_MAX = BigInt(REFILL_YEARS_MAX * 365 * 86_400 * SECOND_MS);
const ARGUMENT_MAX = 1e15;

const STATE = /^(\d{1,15})\+(\d{1,16})\/([1-9]\d{0,15})$/;
const REDIS_CELL_STATE = /^(\d{13})(\d{6})$/;
const NANOSECONDS_PER_MS = 1_000_000n;

const THROTTLE = {
  group: 'kahuna',
  since: '0.3.0',
  complexity: 'O(1)',
  flags: ['write', 'denyoom', 'fast'],
} as const;
const ARGS = [key(), integer('max-burst'), integer('count'), integer('period'), optional(integer('quantity'))];

const throttle = defineCommand({
  ...THROTTLE,
  name: 'KAHUNA.THROTTLE',
  summary:
    'Takes units from a rate limit, either all or none. Returns whether the call was limited, the capacity, the ' +
    'remaining units, the time until a retry and the time until the limit is full.',
  args: [...ARGS, optional(token('MILLISECONDS'))],
  run: (view, args): Reply => {
    const last = args.argv.at(-1);
    const isInMs = args.remaining > 4 && last !== undefined && isToken(last, 'MILLISECONDS');
    return take(view, args, isInMs);
  },
});

const cellThrottle = defineCommand({
  ...THROTTLE,
  name: 'CL.THROTTLE',
  summary: 'Takes units from a rate limit, with the arguments and the reply of the module redis-cell.',
  args: ARGS,
  run: (view, args): Reply => take(view, args, false),
});

/** `isInMs`: the last argument is the option MILLISECONDS. */
function take(view: View, args: Args, isInMs: boolean): Reply {
  const { database } = args;
  const name = args.key();
  const unitMs = isInMs ? 1 : SECOND_MS;
  const rate = readRate(args, unitMs);
  const optionCount = isInMs ? 1 : 0;
  if (args.remaining > optionCount + 1) fail(SYNTAX_ERROR);
  const quantity = args.remaining > optionCount ? readNumber(args, 'quantity', 0) : 1n;

  const object = view.find(database, name);
  const nowMs = view.nowOf(database, name);
  const { isAllowed, remaining, retryAfterMs, resetAfterMs, fullAt } = decide(
    rate,
    object === undefined ? null : stateOf(object),
    quantity,
    nowMs,
  );
  if (fullAt !== null) {
    // Evicting the key would let more through than the rate allows.
    view.put(database, name, textOfState(fullAt), nowMs + resetAfterMs, { hasLockHint: true, issuesTokens: false });
    view.notify('set', database, name);
    view.notify('expire', database, name);
  }
  const retryAfter = retryAfterMs === null ? -1 : Math.ceil(retryAfterMs / unitMs);
  return [isAllowed ? 0 : 1, Number(rate.capacity), remaining, retryAfter, Math.ceil(resetAfterMs / unitMs)];
}

/** Parses `max-burst count period`. The capacity is one more than `max-burst`, so -1 allows nothing. */
function readRate(args: Args, unitMs: number): Rate {
  const capacity = readNumber(args, 'max-burst', -1) + 1n;
  const count = readNumber(args, 'count', 1);
  const periodMs = readNumber(args, 'period', 1) * BigInt(unitMs);
  if (capacity * periodMs > REFILL_MS_MAX * count) fail(refillTooLong(REFILL_YEARS_MAX));
  return { capacity, count, periodMs };
}

function readNumber(args: Args, name: string, least: number): bigint {
  const number = args.integer();
  if (number < least || number > ARGUMENT_MAX) fail(badThrottleArgument(name, least, ARGUMENT_MAX));
  return BigInt(number);
}

/**
 * The key's expiry bounds the time in its value. A restore, an import or a RENAME converts the expiry to the clock of
 * another partition, but not the value, which could otherwise block the limit for as long as the clocks differ.
 */
function stateOf({ value, expiresAtMs }: KeyObject): ExactTime {
  const text = asString(value);
  const match = typeof text === 'string' ? (STATE.exec(text) ?? REDIS_CELL_STATE.exec(text)) : null;
  const [, ms, ticks = '', ticksPerMs = NANOSECONDS_PER_MS] = match ?? fail(NOT_A_RATE_LIMIT);
  const state = { ms: Number(ms), ticks: BigInt(Number(ticks)), ticksPerMs: BigInt(Number(ticksPerMs)) };
  if (state.ticks >= state.ticksPerMs) fail(NOT_A_RATE_LIMIT);
  return expiresAtMs === 0 || state.ms < expiresAtMs ? state : { ms: expiresAtMs, ticks: 0n, ticksPerMs: 1n };
}

export function isThrottleState(value: unknown): boolean {
  return typeof value === 'string' && STATE.test(value);
}

/** The ticks do not exceed ARGUMENT_MAX, and numbers are formatted and parsed faster than big integers. */
function textOfState({ ms, ticks, ticksPerMs }: ExactTime): string {
  return `${ms}+${Number(ticks)}/${Number(ticksPerMs)}`;
}

export const throttleCommands = [throttle, cellThrottle];
