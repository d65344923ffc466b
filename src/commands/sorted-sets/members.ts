/**
 * Setting, removing and reading members by name (t_zset.c, Redis 7.2). A hot path: ZADD and ZSCORE (benchmark:
 * compat/bench).
 */
import { fail, SYNTAX_ERROR } from '../../resp/errors.ts';
import { DoubleReply, type Reply } from '../../resp/reply.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand, NEEDS_NO_CLOCK } from '../framework/define.ts';
import { type Elements, readElement, readKeyRef } from '../collections/elements.ts';
import { block, double, integer, key, many, oneOf, optional, text, token } from '../framework/grammar.ts';
import { INSPECTS, REMOVES_FROM, UPDATES } from '../framework/key-uses.ts';
import { takeArguments } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { dropNamed, answerNamed } from '../collections/named-elements.ts';
import { SCORE_NAN, ZADD_GT_LT_CONFLICT, ZADD_INCR_ALONE, ZADD_NX_CONFLICT } from './errors.ts';
import { findSortedSet, openSortedSet, readScores, scoreIn, setScore } from './sorted-set.ts';

interface AddOptions {
  readonly isNx: boolean;
  readonly isXx: boolean;
  readonly isGt: boolean;
  readonly isLt: boolean;
  readonly tellsChanged: boolean;
  readonly isIncrement: boolean;
}

const zadd = defineCommand({
  name: 'ZADD',
  group: 'sorted-set',
  since: '1.2.0',
  summary: 'Sets the scores of members and returns how many members are new.',
  complexity: 'O(log(N)) per member, in a sorted set of N.',
  ...NEEDS_NO_CLOCK,
  flags: ['write', 'denyoom', 'fast'],
  keyUses: [UPDATES],
  args: [
    key(),
    optional(oneOf('condition', token('NX'), token('XX'))),
    optional(oneOf('comparison', token('GT'), token('LT'))),
    optional(token('CH', 'change')),
    optional(token('INCR', 'increment')),
    many(block('data', double('score'), text('member'))),
  ],
  run: (view, args): Reply => addScores(view, args, false),
});

function addScores(view: View, args: Args, isIncrement: boolean): Reply {
  const keyRef = readKeyRef(args);
  const options = readAddOptions(args, isIncrement);
  const scores = readScores(args);
  const given = scores.length;
  const zset = openSortedSet(view, keyRef);
  let added = 0;
  let changed = 0;
  let last: number | null = null;
  const take = (): void => {
    const score = scores[given - args.remaining / 2] ?? 0;
    args.skip(1);
    const name = readElement(args);
    const before = scoreIn(zset, name);
    last = newScore(options, before, score);
    if (last === null || last === before) return;
    setScore(zset, name, last, given);
    if (before === undefined) added++;
    else changed++;
  };
  return takeArguments(view, args, take, () => {
    if (added + changed > 0) zset.notify(options.isIncrement ? 'zincr' : 'zadd');
    if (options.isIncrement) return last === null ? null : new DoubleReply(last);
    return options.tellsChanged ? added + changed : added;
  });
}

function readAddOptions(args: Args, isAlwaysIncrement: boolean): AddOptions {
  let [isNx, isXx, isGt, isLt, tellsChanged] = [false, false, false, false, false];
  let isIncrement = isAlwaysIncrement;
  for (;;) {
    if (args.maybeToken('NX')) isNx = true;
    else if (args.maybeToken('XX')) isXx = true;
    else if (args.maybeToken('GT')) isGt = true;
    else if (args.maybeToken('LT')) isLt = true;
    else if (args.maybeToken('CH')) tellsChanged = true;
    else if (args.maybeToken('INCR')) isIncrement = true;
    else break;
  }
  if (args.remaining === 0 || args.remaining % 2 !== 0) fail(SYNTAX_ERROR);
  if (isNx && isXx) fail(ZADD_NX_CONFLICT);
  if ((isNx && (isGt || isLt)) || (isGt && isLt)) fail(ZADD_GT_LT_CONFLICT);
  if (isIncrement && args.remaining > 2) fail(ZADD_INCR_ALONE);
  return { isNx, isXx, isGt, isLt, tellsChanged, isIncrement };
}

/** The score that the member gets; null: the options forbid a change. */
function newScore(options: AddOptions, before: number | undefined, given: number): number | null {
  if (before === undefined) return options.isXx ? null : given;
  if (options.isNx) return null;
  const score = options.isIncrement ? before + given : given;
  if (Number.isNaN(score)) fail(SCORE_NAN);
  return (options.isGt && score <= before) || (options.isLt && score >= before) ? null : score;
}

const zincrby = defineCommand({
  name: 'ZINCRBY',
  group: 'sorted-set',
  since: '1.2.0',
  summary: 'Adds an amount to the score of a member; an absent member counts as 0.',
  complexity: 'O(log(N)) in a sorted set of N members.',
  flags: ['write', 'denyoom', 'fast'],
  args: [key(), integer('increment'), text('member')],
  // Redis reads the arguments as those of ZADD.
  run: (view, args): Reply => addScores(view, args, true),
});

const zrem = defineCommand({
  name: 'ZREM',
  group: 'sorted-set',
  since: '1.2.0',
  summary: 'Removes members of a sorted set and returns how many existed. Deletes the key if it becomes empty.',
  complexity: 'O(M*log(N)) for M members of N.',
  flags: ['write', 'fast'],
  keyUses: [REMOVES_FROM],
  args: [key(), many(text('member'))],
  run: (view, args): Reply => dropNamed(view, args, openSortedSet(view, readKeyRef(args)), 'zrem'),
});

const zcard = defineCommand({
  name: 'ZCARD',
  group: 'sorted-set',
  since: '1.2.0',
  summary: 'Returns how many members a sorted set has.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  keyUses: [INSPECTS],
  args: [key()],
  run: (view, args): Reply => findSortedSet(view, readKeyRef(args))?.count ?? 0,
});

const zscore = defineCommand({
  name: 'ZSCORE',
  group: 'sorted-set',
  since: '1.2.0',
  summary: 'Returns the score of a member.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  args: [key(), text('member')],
  run: (view, args): Reply => scoreReply(findSortedSet(view, readKeyRef(args)), readElement(args)),
});

const zmscore = defineCommand({
  name: 'ZMSCORE',
  group: 'sorted-set',
  since: '6.2.0',
  summary: 'Returns the scores of members.',
  complexity: 'O(N) for N members.',
  flags: ['readonly', 'fast'],
  args: [key(), many(text('member'))],
  run: (view, args): Reply => {
    const zset = findSortedSet(view, readKeyRef(args));
    return answerNamed(view, args, (name) => scoreReply(zset, name));
  },
});

function scoreReply(zset: Elements | undefined, name: string): Reply {
  const score = scoreIn(zset, name);
  return score === undefined ? null : new DoubleReply(score);
}

export const memberCommands = [zadd, zincrby, zrem, zcard, zscore, zmscore];
