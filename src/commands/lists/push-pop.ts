/** Pushing and popping at the ends of lists (t_list.c, Redis 7.2). A hot path (benchmark: compat/bench). */
import { fail, MUST_BE_POSITIVE, wrongArity } from '../../resp/errors.ts';
import { NULL_ARRAY, type Reply } from '../../resp/reply.ts';
import { defineCommand, NEEDS_NO_CLOCK } from '../framework/define.ts';
import type { DataCommand, Heading } from '../framework/spec.ts';
import { type KeyRef, readElement, readKeyRef, dropAllElements } from '../collections/elements.ts';
import { integer, key, many, optional, text } from '../framework/grammar.ts';
import { EXTENDS, INSPECTS, TAKES } from '../framework/key-uses.ts';
import { takeArguments, takeEach } from '../framework/steps.ts';
import { TextList } from '../framework/text-list.ts';
import type { View } from '../framework/view.ts';
import { findList, type List, openList, POPS, PUSHES, type Side } from './list.ts';

interface PushForm extends Heading {
  readonly side: Side;
  /** Absent lists stay absent. */
  readonly needsList: boolean;
}

function definePush(spec: PushForm): DataCommand {
  return defineCommand({
    ...spec,
    group: 'list',
    complexity: 'O(N) for N arguments.',
    ...NEEDS_NO_CLOCK,
    flags: ['write', 'denyoom', 'fast'],
    keyUses: [EXTENDS],
    args: [key(), many(text('element'))],
    run: (view, args): Reply => {
      const list = openList(view, readKeyRef(args));
      if (spec.needsList && list.count === 0) return 0;
      const { remaining } = args;
      let bytes = 0;
      for (let i = args.argv.length - args.remaining; i < args.argv.length; i++) bytes += args.argv[i]?.length ?? 0;
      list.expect(remaining, bytes);
      const take = (): void => {
        list.push(spec.side, readElement(args));
      };
      return takeArguments(view, args, take, () => {
        list.notify(PUSHES[spec.side]);
        return list.count;
      });
    },
  });
}

const lpush = definePush({
  name: 'LPUSH',
  since: '1.0.0',
  summary: 'Prepends elements to a list, one after the other, and returns its length.',
  side: 'LEFT',
  needsList: false,
});

const rpush = definePush({
  name: 'RPUSH',
  since: '1.0.0',
  summary: 'Appends elements to a list and returns its length.',
  side: 'RIGHT',
  needsList: false,
});

const lpushx = definePush({
  name: 'LPUSHX',
  since: '2.2.0',
  summary: 'Prepends elements to a list if it exists.',
  side: 'LEFT',
  needsList: true,
});

const rpushx = definePush({
  name: 'RPUSHX',
  since: '2.2.0',
  summary: 'Appends elements to a list if it exists.',
  side: 'RIGHT',
  needsList: true,
});

function definePop(name: string, summary: string, side: Side): DataCommand {
  return defineCommand({
    name,
    group: 'list',
    since: '1.0.0',
    summary,
    complexity: 'O(N) for N elements.',
    // With a count it may take many.
    mayRunLongFrom: 3,
    tellsTimeFrom: Infinity,
    flags: ['write', 'fast'],
    keyUses: [TAKES],
    args: [key(), optional(integer('count'))],
    run: (view, args): Reply => {
      const keyRef = readKeyRef(args);
      if (args.remaining === 0) {
        const found = findList(view, keyRef);
        return found === undefined ? null : popOne(found, side);
      }
      if (args.remaining > 1) fail(wrongArity(name));
      const count = args.atLeast(0, MUST_BE_POSITIVE);
      const list = findList(view, keyRef);
      return list === undefined ? NULL_ARRAY : popMany(view, { keyRef, list, side, count });
    },
  });
}

export function popOne(list: List, side: Side): string {
  const value = list.pop(side);
  list.notify(POPS[side]);
  return value;
}

interface ListPop {
  readonly keyRef: KeyRef;
  readonly list: List;
  readonly side: Side;
  readonly count: number;
}

/** Replies with that many elements, or with all if there are fewer. */
export function popMany(
  view: View,
  { keyRef, list, side, count: wanted }: ListPop,
  end = (texts: Reply): Reply => texts,
): Reply {
  const count = Math.min(wanted, list.count);
  const reply = new TextList(view, 'array', count);
  const isAll = count === list.count;
  list.load(side, count);
  const take = (i: number): void => {
    if (!isAll) reply.add(list.pop(side));
    else reply.add(list.at(side === 'LEFT' ? i : count - 1 - i));
  };
  return takeEach(view, count, take, () => {
    if (isAll) dropAllElements(view, keyRef, POPS[side]);
    else if (count > 0) list.notify(POPS[side]);
    return end(reply.end());
  });
}

const lpop = definePop('LPOP', 'Removes the first element of a list, or the first few, and returns them.', 'LEFT');
const rpop = definePop('RPOP', 'Removes the last element of a list, or the last few, and returns them.', 'RIGHT');

const llen = defineCommand({
  name: 'LLEN',
  group: 'list',
  since: '1.0.0',
  summary: 'Returns how many elements a list has.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  keyUses: [INSPECTS],
  args: [key()],
  run: (view, args): Reply => findList(view, readKeyRef(args))?.count ?? 0,
});

export const pushPopCommands = [lpush, rpush, lpushx, rpushx, lpop, rpop, llen];
