/** Trimming streams: `MAXLEN | MINID [= | ~] threshold [LIMIT count] [KEEPREF | DELREF | ACKED]` (Redis 8.8). */
import { mustExist } from '../../base/assert.ts';
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { fail, SYNTAX_ERROR } from '../../resp/errors.ts';
import { clampToSafe } from '../../values/integer.ts';
import { ID_MAX, ID_MIN } from '../../values/streams/stream-id.ts';
import type { Args } from '../framework/args.ts';
import { after, block, integer, oneOf, optional, text, token } from '../framework/grammar.ts';
import { eachInSteps } from '../framework/steps.ts';
import {
  LIMIT_WITHOUT_STRATEGY,
  LIMIT_WITHOUT_TILDE,
  negativeTrim,
  NO_TRIM_STRATEGY,
  TWO_TRIM_STRATEGIES,
} from './errors.ts';
import { groupsOf } from './consumer-group.ts';
import { exactId } from './ids.ts';
import { dropReferences, maybePolicy, type ReferencePolicy } from './references.ts';
import { idOf, type Stream } from './stream.ts';
import { idsToTrim, oldestToTrim, type Trim } from './trimmed-entries.ts';

export const trimGrammar = block(
  'trim',
  oneOf('strategy', token('MAXLEN'), token('MINID')),
  optional(oneOf('operator', token('=', 'equal'), token('~', 'approximately'))),
  text('threshold'),
  optional(after('LIMIT', integer('count'))),
);

/**
 * Reads options up to the first word that is not an option. `takeOther` reads that word, or others between the options,
 * and says whether options may follow.
 */
export function readTrim(args: Args, takeOther: () => boolean, isRequired = false): Trim | null {
  let threshold: Trim['threshold'] | null = null;
  let isApproximate = false;
  let limit: number | null = null;
  let policy: ReferencePolicy | null = null;
  for (let mayFollow = true; mayFollow && args.remaining > 0;) {
    const hasValue = args.remaining > 1;
    if (hasValue && args.maybeToken('MAXLEN')) {
      if (threshold !== null) fail(TWO_TRIM_STRATEGIES);
      isApproximate = readOperator(args);
      threshold = { lengthMax: readAmount(args, 'MAXLEN') };
    } else if (hasValue && args.maybeToken('MINID')) {
      if (threshold !== null) fail(TWO_TRIM_STRATEGIES);
      isApproximate = readOperator(args);
      threshold = { minId: exactId(args.text()) };
    } else if (hasValue && args.maybeToken('LIMIT')) limit = readAmount(args, 'LIMIT');
    else {
      const named: ReferencePolicy | null = policy === null ? maybePolicy(args) : null;
      if (named === null) mayFollow = takeOther();
      else policy = named;
    }
  }
  if (threshold === null && limit !== null && limit > 0) fail(LIMIT_WITHOUT_STRATEGY);
  if (threshold === null && isRequired) fail(NO_TRIM_STRATEGY);
  if (limit !== null && !isApproximate) fail(LIMIT_WITHOUT_TILDE);
  if (threshold === null) return null;
  return { threshold, isApproximate, limit, policy: policy ?? 'KEEPREF' };
}

/** The same for XTRIM, which allows no other arguments. */
export function readOnlyTrim(args: Args): Trim {
  return mustExist(
    readTrim(args, () => fail(SYNTAX_ERROR), true),
    'XTRIM has a strategy',
  );
}

function readOperator(args: Args): boolean {
  if (args.remaining < 2) return false;
  return args.maybeToken('~') || (args.maybeToken('=') && false);
}

function readAmount(args: Args, name: string): number {
  const amount = args.integer();
  return amount < 0 ? fail(negativeTrim(name)) : clampToSafe(amount);
}

/** Removes entries, and returns their number. The stream must be saved afterwards. */
export function* trimSteps(stream: Stream, trim: Trim): InSteps<number> {
  if (trim.policy !== 'KEEPREF') return yield* referenceSteps(stream, trim);
  const { count, firstNodeCount } = oldestToTrim(stream, trim);
  if (count > 0) {
    const oldest = stream.entries({ from: ID_MIN, to: ID_MAX, count });
    const ids = Array.from({ length: count }, (_, i) => idOf(oldest.nameAt(i)));
    yield* eachInSteps(count, (i) => stream.drop(ids[i] ?? ID_MIN));
  }
  stream.firstNodeCount = firstNodeCount;
  return count;
}

function* referenceSteps(stream: Stream, trim: Trim): InSteps<number> {
  const groups = groupsOf(stream);
  const ids = yield* idsToTrim(stream, trim, trim.policy === 'ACKED' ? groups : []);
  const idsPerStep = Math.ceil(ELEMENTS_PER_STEP / (groups.length + 1));
  for (const [i, id] of ids.entries()) {
    if (trim.policy === 'DELREF') dropReferences(groups, id);
    stream.drop(id);
    if (i % idsPerStep === idsPerStep - 1) yield;
  }
  return ids.length;
}
