/** Sorted set commands that wait for a member (t_zset.c, Redis 7.2). */
import type { InSteps } from '../../base/in-steps.ts';
import { DoubleReply, NULL_ARRAY, type Reply } from '../../resp/reply.ts';
import { waitForElements } from '../framework/blocking.ts';
import { defineCommand } from '../framework/define.ts';
import type { DataCommand } from '../framework/spec.ts';
import { type KeyRef, readKeyRef } from '../collections/elements.ts';
import { after, double, integer, key, many, oneOf, optional, token } from '../framework/grammar.ts';
import { TAKES } from '../framework/key-uses.ts';
import { takeSteps } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { blockedMsOf, readTimeoutMs } from '../framework/waiting-time.ts';
import { popFromFirst, popMembers, readPopFromFirst } from './removals.ts';

function definePop(name: string, summary: string, isMax: boolean): DataCommand {
  return defineCommand({
    name,
    group: 'sorted-set',
    since: '5.0.0',
    summary,
    complexity: 'O(log(N)) in a sorted set of N members.',
    flags: ['write', 'blocking', 'fast'],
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
      return takeSteps(view, popOrWait(view, { keys, timeoutMs, isMax }));
    },
  });
}

function* popOrWait(
  view: View,
  { keys, timeoutMs, isMax }: { readonly keys: readonly KeyRef[]; readonly timeoutMs: number; readonly isMax: boolean },
): InSteps<Reply> {
  for (const keyRef of keys) {
    const [member] = (yield* popMembers(view, keyRef, { isMax, count: 1 })) ?? [];
    if (member !== undefined) return [keyRef.key, member.name, new DoubleReply(member.score)];
  }
  return waitForElements(view, { keys, type: 'zset', timeoutMs });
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

const bzmpop = defineCommand({
  name: 'BZMPOP',
  group: 'sorted-set',
  since: '7.0.0',
  summary: 'Removes members as ZMPOP does. Blocks until some are available.',
  complexity: 'O(K+M*log(N)) for K keys, and M members of N.',
  flags: ['write', 'blocking'],
  keyUses: [TAKES],
  args: [
    double('timeout'),
    integer('numkeys'),
    many(key()),
    oneOf('where', token('MIN'), token('MAX')),
    optional(after('COUNT', integer('count'))),
  ],
  waitMsOf: blockedMsOf(1),
  aboutOne: 'one key',
  byKey: 'one key',
  run: (view, args): Reply => {
    const timeout = args.bytes();
    const { keyRefs, pop } = readPopFromFirst(args);
    const timeoutMs = readTimeoutMs(timeout);
    return takeSteps(view, popMembersOrWait(view, keyRefs, { pop, timeoutMs }));
  },
});

function* popMembersOrWait(
  view: View,
  keys: readonly KeyRef[],
  { pop, timeoutMs }: { readonly pop: Parameters<typeof popFromFirst>[2]; readonly timeoutMs: number },
): InSteps<Reply> {
  const reply = yield* popFromFirst(view, keys, pop);
  return reply === NULL_ARRAY ? waitForElements(view, { keys, type: 'zset', timeoutMs }) : reply;
}

export const blockingCommands = [bzpopmin, bzpopmax, bzmpop];
