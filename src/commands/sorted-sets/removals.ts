/** Removing members by their position in the order: ZPOPMIN and its variants, ZREMRANGEBY… (t_zset.c, Redis 7.2). */
import type { InSteps } from '../../base/in-steps.ts';
import { fail, MUST_BE_POSITIVE, SYNTAX_ERROR } from '../../resp/errors.ts';
import { DoubleReply, type Reply } from '../../resp/reply.ts';
import { defineCommand } from '../framework/define.ts';
import type { ArgSpec, DataCommand, Heading } from '../framework/spec.ts';
import { type KeyRef, readKeyRef } from '../collections/elements.ts';
import { double, integer, key, optional, text } from '../framework/grammar.ts';
import type { KeyEventName } from '../framework/key-events.ts';
import { REMOVES_FROM, TAKES } from '../framework/key-uses.ts';
import { defineMultiPop, type MultiPopFamily } from '../collections/multi-pops.ts';
import { takeSteps } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { membersAt } from './answer.ts';
import { nearEnd, parseRange, type Range, type RangeKind } from './ranges.ts';
import { type ChangedKeyRef, dropMembers, findSortedSet, type Member, membersIn, membersNear } from './sorted-set.ts';

interface Pop {
  /** The members with the highest scores, the highest first. */
  readonly isMax: boolean;
  readonly count: number;
}

/** Removes members from a sorted set. Null: the key is absent. */
export function* popMembers(view: View, keyRef: KeyRef, { isMax, count }: Pop): InSteps<readonly Member[] | null> {
  const zset = findSortedSet(view, keyRef);
  if (zset === undefined) return null;
  if (count === 0) return [];
  const tree = yield* membersNear(zset, () => nearEnd(count, isMax));
  const length = Math.min(count, tree.size);
  const ranks = isMax ? { from: tree.size - length, to: tree.size } : { from: 0, to: length };
  const members = yield* membersAt(tree, ranks, isMax);
  yield* dropMembers(view, { ...keyRef, event: isMax ? 'zpopmax' : 'zpopmin' }, members);
  return members;
}

function definePop(spec: { readonly name: string; readonly summary: string; readonly isMax: boolean }): DataCommand {
  return defineCommand({
    name: spec.name,
    group: 'sorted-set',
    since: '5.0.0',
    summary: spec.summary,
    complexity: 'O(M*log(N)) for M members of N.',
    flags: ['write', 'fast'],
    keyUses: [TAKES],
    args: [key(), optional(integer('count'))],
    run: (view, args): Reply => {
      if (args.remaining > 2) fail(SYNTAX_ERROR);
      const keyRef = readKeyRef(args);
      const hasCount = args.remaining > 0;
      const count = hasCount ? args.atLeast(0, MUST_BE_POSITIVE) : 1;
      return takeSteps(view, popSteps(view, keyRef, { isMax: spec.isMax, count, hasCount }));
    },
  });
}

/** RESP3 has pairs if a count was given. */
function* popSteps(view: View, keyRef: KeyRef, pop: Pop & { readonly hasCount: boolean }): InSteps<Reply> {
  const members = (yield* popMembers(view, keyRef, pop)) ?? [];
  return view.protocol === 3 && pop.hasCount ? members.map(pairOf) : members.flatMap(pairOf);
}

function pairOf({ name, score }: Member): readonly Reply[] {
  return [name, new DoubleReply(score)];
}

const zpopmin = definePop({
  name: 'ZPOPMIN',
  summary: 'Removes and returns the members with the lowest scores.',
  isMax: false,
});

const zpopmax = definePop({
  name: 'ZPOPMAX',
  summary: 'Removes and returns the members with the highest scores.',
  isMax: true,
});

export const SORTED_SET_POPS: MultiPopFamily<'MIN' | 'MAX'> = {
  group: 'sorted-set',
  type: 'zset',
  complexity: 'O(K+M*log(N)) for K keys, and M members of N.',
  ends: ['MIN', 'MAX'],
  pop: (view, keys, { end, count }, otherwise) =>
    takeSteps(view, popFromFirst(view, keys, { isMax: end === 'MAX', count }, otherwise)),
};

const zmpop = defineMultiPop(SORTED_SET_POPS, {
  name: 'ZMPOP',
  summary: 'Removes and returns the members with the lowest or highest scores from the first non-empty sorted set.',
  blocks: false,
});

function* popFromFirst(view: View, keyRefs: readonly KeyRef[], pop: Pop, otherwise: () => Reply): InSteps<Reply> {
  for (const keyRef of keyRefs) {
    const members = yield* popMembers(view, keyRef, pop);
    if (members !== null) return [keyRef.key, members.map(pairOf)];
  }
  return otherwise();
}

// ---------------------------------------------------------------------------------------------------------------
// Ranges

interface RemovalForm extends Heading {
  readonly kind: RangeKind;
  readonly event: KeyEventName;
  readonly args: readonly ArgSpec[];
}

function defineRemoval(spec: RemovalForm): DataCommand {
  return defineCommand({
    ...spec,
    group: 'sorted-set',
    complexity: 'O(M*log(N)) for M members of N.',
    flags: ['write'],
    keyUses: [REMOVES_FROM],
    args: [key(), ...spec.args],
    run: (view, args): Reply => {
      const keyRef = { ...readKeyRef(args), event: spec.event };
      const range = parseRange(spec.kind, args.text(), args.text());
      return takeSteps(view, removalSteps(view, keyRef, range));
    },
  });
}

function* removalSteps(view: View, keyRef: ChangedKeyRef, range: Range): InSteps<Reply> {
  const zset = findSortedSet(view, keyRef);
  if (zset === undefined) return 0;
  const { tree, ranks } = yield* membersIn(zset, range);
  const members = yield* membersAt(tree, ranks, false);
  yield* dropMembers(view, keyRef, members);
  return members.length;
}

const zremrangebyrank = defineRemoval({
  name: 'ZREMRANGEBYRANK',
  since: '2.0.0',
  summary: 'Removes the members in a range of ranks.',
  kind: 'rank',
  event: 'zremrangebyrank',
  args: [integer('start'), integer('stop')],
});

const zremrangebyscore = defineRemoval({
  name: 'ZREMRANGEBYSCORE',
  since: '1.2.0',
  summary: 'Removes the members in a range of scores.',
  kind: 'score',
  event: 'zremrangebyscore',
  args: [double('min'), double('max')],
});

const zremrangebylex = defineRemoval({
  name: 'ZREMRANGEBYLEX',
  since: '2.8.9',
  summary: 'Removes the members in a lexicographic range; all scores must be equal.',
  kind: 'name',
  event: 'zremrangebylex',
  args: [text('min'), text('max')],
});

export const removalCommands = [zpopmin, zpopmax, zmpop, zremrangebyrank, zremrangebyscore, zremrangebylex];
