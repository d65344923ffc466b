/**
 * `FIELDS numfields field …` and times of expiry, as the commands for fields that expire take them (t_hash.c, Redis
 * 8.8).
 */
import { NOT_AN_INTEGER, fail, invalidExpireTime } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { parseInt64 } from '../../values/integer.ts';
import { type Args, mustIntegerIn } from '../framework/args.ts';
import type { ArgSpec } from '../framework/spec.ts';
import type { KeyRef } from '../collections/elements.ts';
import { fromWall, isRelative, isInSeconds, type ExpiryUnit } from '../framework/expiry-time.ts';
import { after, block, integer, many, text } from '../framework/grammar.ts';
import { takeEach } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { FIELD_COUNT_MISMATCH, FIELD_COUNT_NOT_POSITIVE, FIELDS_MISPLACED, NEGATIVE_EXPIRE_TIME } from './errors.ts';

/** Latest time in ms since 1970: Redis keeps it in 46 bits (ebuckets.h). */
const TIME_MAX_MS = 2 ** 46 - 1;

/** Most fields that a command takes if options may follow them. */
export const FIELDS_MAX = 2 ** 31 - 1;

export const fieldsGrammar = (content: ArgSpec = text('field')): ArgSpec =>
  after('FIELDS', block('fields', integer('numfields'), many(content)));

/** Where the fields stand among the arguments. */
export interface FieldBlock {
  readonly at: number;
  readonly count: number;
}

/** Reads `FIELDS numfields field …` up to the end. */
export function readFields(args: Args): FieldBlock {
  if (!args.maybeToken('FIELDS')) fail(FIELDS_MISPLACED);
  const count = mustIntegerIn(args.bytes(), 1, Number.MAX_SAFE_INTEGER, FIELD_COUNT_NOT_POSITIVE);
  if (count !== args.remaining) fail(FIELD_COUNT_MISMATCH);
  return blockHere(args, count, 1);
}

/** The fields that come next, each with `words` arguments. They are skipped. */
export function blockHere(args: Args, count: number, words: number): FieldBlock {
  const at = args.argv.length - args.remaining;
  args.skip(count * words);
  return { at, count };
}

/** Calls `take`, which reads the arguments of one field, for each field; then `end` makes the reply. */
export function takeFields(view: View, args: Args, fields: FieldBlock, take: () => void, end: () => Reply): Reply {
  args.skip(fields.at - (args.argv.length - args.remaining));
  return takeEach(view, fields.count, take, end);
}

export interface FieldTime {
  /** Relative to now, or to 1970. */
  readonly ms: number;
  readonly isRelative: boolean;
}

export function readFieldTime(view: View, argument: Buffer, unit: ExpiryUnit, command: string): FieldTime {
  const amount = parseInt64(argument) ?? fail(NOT_AN_INTEGER);
  if (amount < 0) fail(NEGATIVE_EXPIRE_TIME);
  const ms = isInSeconds(unit) ? Number(amount) * 1000 : Number(amount);
  if (ms > TIME_MAX_MS - (isRelative(unit) ? view.wallMs : 0)) fail(invalidExpireTime(command));
  return { ms, isRelative: isRelative(unit) };
}

/** The time of the key's partition at which the field expires; null if that time has passed. */
export function expiryOfField(view: View, keyRef: KeyRef, time: FieldTime): number | null {
  if (time.isRelative) return time.ms === 0 ? null : view.nowMs + time.ms;
  const fieldExpiresAtMs = fromWall(view, time.ms, keyRef);
  return fieldExpiresAtMs <= view.nowOf(keyRef.namespace, keyRef.key) ? null : fieldExpiresAtMs;
}
