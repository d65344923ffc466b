/** The rank of a member, and how many members lie in a range (t_zset.c, Redis 7.2). */
import type { InSteps } from '../../base/in-steps.ts';
import { fail, SYNTAX_ERROR, wrongArity } from '../../resp/errors.ts';
import { DoubleReply, NULL_ARRAY, type Reply } from '../../resp/reply.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import type { DataCommand, Heading } from '../framework/spec.ts';
import { type KeyRef, readElement, readKeyRef } from '../collections/elements.ts';
import { double, key, optional, text, token } from '../framework/grammar.ts';
import { takeSteps } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { parseRange, type Range, type RangeKind } from './ranges.ts';
import { countIn, findSortedSet, rankOf, scoreIn } from './sorted-set.ts';

function defineRank(spec: {
  readonly name: string;
  readonly summary: string;
  readonly isReverse: boolean;
}): DataCommand {
  return defineCommand({
    name: spec.name,
    group: 'sorted-set',
    since: '2.0.0',
    summary: spec.summary,
    complexity: 'O(log(N))',
    flags: ['readonly', 'fast'],
    isQuickRead: true,
    args: [key(), text('member'), optional(token('WITHSCORE'))],
    run: (view, args): Reply => takeSteps(view, rankSteps(view, args, spec)),
  });
}

function* rankSteps(
  view: View,
  args: Args,
  { name: command, isReverse }: { readonly name: string; readonly isReverse: boolean },
): InSteps<Reply> {
  if (args.remaining > 3) fail(wrongArity(command));
  const keyRef = readKeyRef(args);
  const name = readElement(args);
  const withScore = args.maybeToken('WITHSCORE');
  if (args.remaining > 0) fail(SYNTAX_ERROR);
  const zset = findSortedSet(view, keyRef);
  const score = scoreIn(zset, name);
  if (zset === undefined || score === undefined) return withScore ? NULL_ARRAY : null;
  const before = yield* rankOf(zset, { name, score });
  const rank = isReverse ? zset.count - 1 - before : before;
  return withScore ? [rank, new DoubleReply(score)] : rank;
}

const zrank = defineRank({
  name: 'ZRANK',
  summary: 'Returns the rank of a member, counted from the lowest score.',
  isReverse: false,
});

const zrevrank = defineRank({
  name: 'ZREVRANK',
  summary: 'Returns the rank of a member, counted from the highest score.',
  isReverse: true,
});

interface CountForm extends Heading {
  readonly kind: RangeKind;
}

function defineCount(spec: CountForm): DataCommand {
  const limit = spec.kind === 'score' ? double : text;
  return defineCommand({
    ...spec,
    group: 'sorted-set',
    complexity: 'O(log(N)) in a sorted set of N members.',
    flags: ['readonly', 'fast'],
    args: [key(), limit('min'), limit('max')],
    run: (view, args): Reply => {
      const keyRef = readKeyRef(args);
      const range = parseRange(spec.kind, args.text(), args.text());
      return takeSteps(view, countSteps(view, keyRef, range));
    },
  });
}

function* countSteps(view: View, keyRef: KeyRef, range: Range): InSteps<Reply> {
  const zset = findSortedSet(view, keyRef);
  return zset === undefined ? 0 : yield* countIn(zset, range);
}

const zcount = defineCount({
  name: 'ZCOUNT',
  since: '2.0.0',
  summary: 'Counts the members whose scores lie in a range.',
  kind: 'score',
});

const zlexcount = defineCount({
  name: 'ZLEXCOUNT',
  since: '2.8.9',
  summary: 'Counts the members in a lexicographic range; all scores must be equal.',
  kind: 'name',
});

export const rankCommands = [zrank, zrevrank, zcount, zlexcount];
