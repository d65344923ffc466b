/** Sorted set commands that wait for a member (t_zset.c, Redis 7.2). */
import type { InSteps } from '../../base/in-steps.ts';
import { DoubleReply, type Reply } from '../../resp/reply.ts';
import type { KeyRef } from '../collections/elements.ts';
import { takeSteps } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { blockingPops, defineMultiPop } from '../collections/multi-pops.ts';
import { popMembers, SORTED_SET_POPS } from './removals.ts';

const definePop = blockingPops<boolean>({
  group: 'sorted-set',
  type: 'zset',
  since: '5.0.0',
  complexity: 'O(log(N)) in a sorted set of N members.',
  flags: ['write', 'blocking', 'fast'],
  pop: (view, keys, isMax, otherwise) => takeSteps(view, popOne(view, keys, isMax, otherwise)),
});

function* popOne(view: View, keys: readonly KeyRef[], isMax: boolean, otherwise: () => Reply): InSteps<Reply> {
  for (const keyRef of keys) {
    const [member] = (yield* popMembers(view, keyRef, { isMax, count: 1 })) ?? [];
    if (member !== undefined) return [keyRef.key, member.name, new DoubleReply(member.score)];
  }
  return otherwise();
}

const bzpopmin = definePop(
  'BZPOPMIN',
  'Pops the member with the lowest score from the first non-empty sorted set. Blocks until one is available.',
  false,
);
const bzpopmax = definePop(
  'BZPOPMAX',
  'Pops the member with the highest score from the first non-empty sorted set. Blocks until one is available.',
  true,
);

const bzmpop = defineMultiPop(SORTED_SET_POPS, {
  name: 'BZMPOP',
  summary: 'Removes members as ZMPOP does. Blocks until some are available.',
  blocks: true,
});

export const blockingCommands = [bzpopmin, bzpopmax, bzmpop];
