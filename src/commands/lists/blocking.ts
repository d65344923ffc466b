/** List commands that wait for an element (t_list.c, Redis 7.2). */
import { blockingPops, defineMultiPop } from '../collections/multi-pops.ts';
import { popOne } from './push-pop.ts';
import { findList, type Side } from './list.ts';
import { defineMove, LIST_POPS } from './moves.ts';

const definePop = blockingPops<Side>({
  group: 'list',
  type: 'list',
  since: '2.0.0',
  complexity: 'O(N) for N keys.',
  flags: ['write', 'blocking'],
  pop: (view, keys, side, otherwise) => {
    for (const keyRef of keys) {
      const list = findList(view, keyRef);
      if (list !== undefined) return [keyRef.key, popOne(list, side)];
    }
    return otherwise();
  },
});

const blpop = definePop(
  'BLPOP',
  'Pops the first element of the first non-empty list. Blocks until one is available.',
  'LEFT',
);
const brpop = definePop(
  'BRPOP',
  'Pops the last element of the first non-empty list. Blocks until one is available.',
  'RIGHT',
);

const blmove = defineMove({
  name: 'BLMOVE',
  since: '6.2.0',
  summary: 'Moves an element as LMOVE does. Blocks until one is available.',
  hasSides: true,
  blocks: true,
});

const brpoplpush = defineMove({
  name: 'BRPOPLPUSH',
  since: '2.2.0',
  summary: 'Moves an element as RPOPLPUSH does. Blocks until one is available.',
  hasSides: false,
  blocks: true,
});

const blmpop = defineMultiPop(LIST_POPS, {
  name: 'BLMPOP',
  summary: 'Removes elements as LMPOP does. Blocks until some are available.',
  blocks: true,
});

export const blockingCommands = [blpop, brpop, blmove, brpoplpush, blmpop];
