/** List commands that wait for an element (t_list.c, Redis 7.2). */
import type { Reply } from '../../resp/reply.ts';
import { waitForElements } from '../framework/blocking.ts';
import { defineCommand } from '../framework/define.ts';
import type { DataCommand } from '../framework/spec.ts';
import { type KeyRef, readKeyRef } from '../collections/elements.ts';
import { after, double, integer, key, many, optional } from '../framework/grammar.ts';
import { EXTENDS, TAKES } from '../framework/key-uses.ts';
import type { View } from '../framework/view.ts';
import { blockedMsOf, readTimeoutMs } from '../framework/waiting-time.ts';
import { popOne } from './push-pop.ts';
import { findList, type Side } from './list.ts';
import { type Move, moveByKey, moveElement, popFromFirst, readMove, readRotation, readListPop, side } from './moves.ts';

function definePop(name: string, summary: string, from: Side): DataCommand {
  return defineCommand({
    name,
    group: 'list',
    since: '2.0.0',
    summary,
    complexity: 'O(N) for N keys.',
    flags: ['write', 'blocking'],
    keyUses: [TAKES],
    keys: { first: 1, last: -2, step: 1 },
    args: [many(key()), double('timeout')],
    waitMsOf: blockedMsOf(-1),
    aboutOne: 'one key',
    byKey: 'one key',
    run: (view, args): Reply => {
      const keys: KeyRef[] = [];
      while (args.remaining > 1) keys.push(readKeyRef(args));
      const timeoutMs = readTimeoutMs(args.bytes());
      for (const keyRef of keys) {
        const list = findList(view, keyRef);
        if (list !== undefined) return [keyRef.key, popOne(list, from)];
      }
      return waitForElements(view, { keys, type: 'list', timeoutMs });
    },
  });
}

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

function moveOrWait(view: View, move: Move, timeoutMs: number): Reply {
  const moved = moveElement(view, move);
  return moved ?? waitForElements(view, { keys: [move.from], type: 'list', timeoutMs, atOnce: null });
}

const blmove = defineCommand({
  name: 'BLMOVE',
  group: 'list',
  since: '6.2.0',
  summary: 'Moves an element as LMOVE does. Blocks until one is available.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom', 'blocking'],
  keyUses: [TAKES, EXTENDS],
  args: [key('source'), key('destination'), side('wherefrom'), side('whereto'), double('timeout')],
  waitMsOf: blockedMsOf(-1),
  byKey: moveByKey(readMove),
  run: (view, args): Reply => {
    const move = readMove(args);
    return moveOrWait(view, move, readTimeoutMs(args.bytes()));
  },
});

const brpoplpush = defineCommand({
  name: 'BRPOPLPUSH',
  group: 'list',
  since: '2.2.0',
  summary: 'Moves an element as RPOPLPUSH does. Blocks until one is available.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom', 'blocking'],
  keyUses: [TAKES, EXTENDS],
  args: [key('source'), key('destination'), double('timeout')],
  waitMsOf: blockedMsOf(-1),
  byKey: moveByKey(readRotation),
  run: (view, args): Reply => {
    const move = readRotation(args);
    return moveOrWait(view, move, readTimeoutMs(args.bytes()));
  },
});

const blmpop = defineCommand({
  name: 'BLMPOP',
  group: 'list',
  since: '7.0.0',
  summary: 'Removes elements as LMPOP does. Blocks until some are available.',
  complexity: 'O(N+M) for N keys and M elements.',
  flags: ['write', 'blocking'],
  keyUses: [TAKES],
  args: [double('timeout'), integer('numkeys'), many(key()), side('where'), optional(after('COUNT', integer('count')))],
  waitMsOf: blockedMsOf(1),
  aboutOne: 'one key',
  byKey: 'one key',
  run: (view, args): Reply => {
    const timeout = args.bytes();
    const pop = readListPop(args);
    const timeoutMs = readTimeoutMs(timeout);
    return popFromFirst(view, pop) ?? waitForElements(view, { keys: pop.keyRefs, type: 'list', timeoutMs });
  },
});

export const blockingCommands = [blpop, brpop, blmove, brpoplpush, blmpop];
