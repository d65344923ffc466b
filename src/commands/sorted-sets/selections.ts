/** ZRANGE in all its forms, and ZRANGESTORE (t_zset.c zrangeGenericCommand, Redis 7.2). */
import type { InSteps } from '../../base/in-steps.ts';
import { fail, SYNTAX_ERROR } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import type { ArgSpec, DataCommand, Heading } from '../framework/spec.ts';
import { type KeyRef, readKeyRef } from '../collections/elements.ts';
import { after, block, double, integer, key, oneOf, optional, text, token } from '../framework/grammar.ts';
import { READS, REPLACES } from '../framework/key-uses.ts';
import { takeSteps } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { answerMembers, membersAt } from './answer.ts';
import { LIMIT_BY_RANK, SCORES_BY_LEX } from './errors.ts';
import { type Limit, NO_LIMIT, parseRange, type Range, type RangeKind } from './ranges.ts';
import { type ChangedKeyRef, findSortedSet, membersIn, storeMembers } from './sorted-set.ts';

/** Choices that the name of a command fixes already; null: an option may make them. */
interface Fixed {
  readonly kind: RangeKind | null;
  readonly isReverse: boolean | null;
  readonly takesScores: boolean;
}

interface Selection {
  readonly range: Range;
  readonly isReverse: boolean;
  readonly limit: Limit;
  readonly withScores: boolean;
}

/** Reads `first last` and the options that follow. */
function readSelection(args: Args, fixed: Fixed): Selection {
  const first = args.text();
  const last = args.text();
  let { kind, isReverse } = fixed;
  let limit = NO_LIMIT;
  let withScores = false;
  while (args.remaining > 0) {
    if (fixed.takesScores && args.maybeToken('WITHSCORES')) withScores = true;
    else if (args.remaining > 2 && args.maybeToken('LIMIT'))
      limit = { offset: Number(args.integer()), count: Number(args.integer()) };
    else if (isReverse === null && args.maybeToken('REV')) isReverse = true;
    else if (kind === null && args.maybeToken('BYLEX')) kind = 'name';
    else if (kind === null && args.maybeToken('BYSCORE')) kind = 'score';
    else fail(SYNTAX_ERROR);
  }
  kind ??= 'rank';
  isReverse ??= false;
  if (kind === 'rank' && limit.count !== -1) fail(LIMIT_BY_RANK);
  if (kind === 'name' && withScores) fail(SCORES_BY_LEX);
  if (kind === 'rank') limit = NO_LIMIT;
  return { range: parseRange(kind, first, last, isReverse), isReverse, limit, withScores };
}

function* answerSteps(view: View, keyRef: KeyRef, selection: Selection): InSteps<Reply> {
  const zset = findSortedSet(view, keyRef);
  if (zset === undefined) return [];
  const { range, isReverse, limit, withScores } = selection;
  const { tree, ranks } = yield* membersIn(zset, range, { limit, isReverse });
  return yield* answerMembers(view, tree, { ranks, isReverse, withScores });
}

const LIMIT = optional(after('LIMIT', block('limit', integer('offset'), integer('count'))));
const WITHSCORES = optional(token('WITHSCORES'));
const SORT_BY = [optional(oneOf('sortby', token('BYSCORE'), token('BYLEX'))), optional(token('REV')), LIMIT];
const RANKED = 'O(log(N)+M) for M members of N.';
const LIMITED = 'O(log(N)+M) for M members of N; what LIMIT passes over costs nothing.';

interface SelectionForm extends Heading {
  readonly complexity: string;
  readonly args: readonly ArgSpec[];
  readonly fixed: Fixed;
}

function defineSelection(spec: SelectionForm): DataCommand {
  return defineCommand({
    ...spec,
    group: 'sorted-set',
    flags: ['readonly'],
    args: [key(), ...spec.args],
    run: (view, args): Reply => {
      const keyRef = readKeyRef(args);
      const selection = readSelection(args, spec.fixed);
      return takeSteps(view, answerSteps(view, keyRef, selection));
    },
  });
}

const zrange = defineSelection({
  name: 'ZRANGE',
  since: '1.2.0',
  summary: 'Returns the members in a range of ranks, scores or names.',
  complexity: RANKED,
  args: [text('start'), text('stop'), ...SORT_BY, WITHSCORES],
  fixed: { kind: null, isReverse: null, takesScores: true },
});

const zrevrange = defineSelection({
  name: 'ZREVRANGE',
  since: '1.2.0',
  summary: 'Returns the members in a range of ranks, counted from the highest score.',
  complexity: RANKED,
  args: [integer('start'), integer('stop'), WITHSCORES],
  fixed: { kind: 'rank', isReverse: true, takesScores: true },
});

const zrangebyscore = defineSelection({
  name: 'ZRANGEBYSCORE',
  since: '1.0.5',
  summary: 'Returns the members in a range of scores.',
  complexity: LIMITED,
  args: [double('min'), double('max'), WITHSCORES, LIMIT],
  fixed: { kind: 'score', isReverse: false, takesScores: true },
});

const zrevrangebyscore = defineSelection({
  name: 'ZREVRANGEBYSCORE',
  since: '2.2.0',
  summary: 'Returns the members in a range of scores, the highest first.',
  complexity: LIMITED,
  args: [double('max'), double('min'), WITHSCORES, LIMIT],
  fixed: { kind: 'score', isReverse: true, takesScores: true },
});

const zrangebylex = defineSelection({
  name: 'ZRANGEBYLEX',
  since: '2.8.9',
  summary: 'Returns the members in a lexicographic range; all scores must be equal.',
  complexity: LIMITED,
  args: [text('min'), text('max'), LIMIT],
  fixed: { kind: 'name', isReverse: false, takesScores: true },
});

const zrevrangebylex = defineSelection({
  name: 'ZREVRANGEBYLEX',
  since: '2.8.9',
  summary: 'Returns the members in a lexicographic range, in reverse order; all scores must be equal.',
  complexity: LIMITED,
  args: [text('max'), text('min'), LIMIT],
  fixed: { kind: 'name', isReverse: true, takesScores: true },
});

const zrangestore = defineCommand({
  name: 'ZRANGESTORE',
  group: 'sorted-set',
  since: '6.2.0',
  summary: 'Stores the members in a range of ranks, scores or names in another key.',
  complexity: 'O(log(N)+M) for M members of N.',
  flags: ['write', 'denyoom'],
  keyUses: [REPLACES, READS],
  args: [key('dst'), key('src'), text('min'), text('max'), ...SORT_BY],
  run: (view, args): Reply => {
    const target = { ...readKeyRef(args), event: 'zrangestore' } as const;
    const source = readKeyRef(args);
    const selection = readSelection(args, { kind: null, isReverse: null, takesScores: false });
    return takeSteps(view, storeSteps(view, { target, source }, selection));
  },
});

function* storeSteps(
  view: View,
  { target, source }: { readonly target: ChangedKeyRef; readonly source: KeyRef },
  { range, isReverse, limit }: Selection,
): InSteps<Reply> {
  const zset = findSortedSet(view, source);
  if (zset === undefined) return yield* storeMembers(view, target, []);
  const { tree, ranks } = yield* membersIn(zset, range, { limit, isReverse });
  const members = yield* membersAt(tree, ranks, isReverse);
  return yield* storeMembers(view, target, members);
}

export const selectionCommands = [
  zrange,
  zrevrange,
  zrangebyscore,
  zrevrangebyscore,
  zrangebylex,
  zrevrangebylex,
  zrangestore,
];
