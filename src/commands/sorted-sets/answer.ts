/** An answer of members, with or without their scores. */
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { DoubleReply, type Reply } from '../../resp/reply.ts';
import type { CountedTree } from '../../values/collections/counted-tree.ts';
import { SHORT_COUNT_MAX, shortList, TextList } from '../framework/text-list.ts';
import type { View } from '../framework/view.ts';
import type { RankRange } from './ranges.ts';
import type { Member } from './sorted-set.ts';

/** Members at these ranks of a tree, which does not change meanwhile; `isReverse`: from the last to the first. */
function* takeMembers(
  tree: CountedTree,
  { from, to }: RankRange,
  isReverse: boolean,
  take: (name: string, score: number) => void,
): InSteps<void> {
  for (let i = 0; i < to - from; i++) {
    if (i % ELEMENTS_PER_STEP === ELEMENTS_PER_STEP - 1) yield;
    const rank = isReverse ? to - 1 - i : from + i;
    take(tree.textAt(rank), tree.numberAt(rank));
  }
}

export function* membersAt(tree: CountedTree, ranks: RankRange, isReverse: boolean): InSteps<Member[]> {
  const members: Member[] = [];
  yield* takeMembers(tree, ranks, isReverse, (name, score) => members.push({ name, score }));
  return members;
}

/** RESP3 has a pair for each member with its score, RESP2 two texts. */
export function* answerMembers(
  view: View,
  tree: CountedTree,
  {
    ranks,
    isReverse,
    withScores,
  }: { readonly ranks: RankRange; readonly isReverse: boolean; readonly withScores: boolean },
): InSteps<Reply> {
  if (!withScores && ranks.to - ranks.from <= SHORT_COUNT_MAX) {
    const texts = tree.texts(ranks.from, ranks.to);
    return shortList(view, isReverse ? texts.reverse() : texts);
  }
  const hasPairs = withScores && view.protocol === 3;
  const answer = new TextList(view, 'array', (ranks.to - ranks.from) * (withScores && !hasPairs ? 2 : 1));
  yield* takeMembers(tree, ranks, isReverse, (name, score) => {
    if (hasPairs) answer.add([name, new DoubleReply(score)]);
    else answer.add(name);
    if (withScores && !hasPairs) answer.add(new DoubleReply(score));
  });
  return answer.end();
}
