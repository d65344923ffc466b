/** LMOVE, RPOPLPUSH and LMPOP, with what their blocking forms share (t_list.c, Redis 7.2). */
import { fail, SYNTAX_ERROR } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import type { ArgSpec, ByKey, Heading, DataCommand } from '../framework/spec.ts';
import { type KeyRef, readKeyRef } from '../collections/elements.ts';
import { key, oneOf, token, double } from '../framework/grammar.ts';
import { EXTENDS, TAKES } from '../framework/key-uses.ts';
import { defineMultiPop, type MultiPopFamily } from '../collections/multi-pops.ts';
import type { View } from '../framework/view.ts';
import { waitForElements } from '../framework/blocking.ts';
import { blockedMsOf, readTimeoutMs } from '../framework/waiting-time.ts';
import { popMany } from './push-pop.ts';
import { findList, openList, POPS, PUSHES, type Side } from './list.ts';

const side = (name: string): ArgSpec => oneOf(name, token('LEFT'), token('RIGHT'));

function readSide(args: Args): Side {
  if (args.maybeToken('LEFT')) return 'LEFT';
  return args.maybeToken('RIGHT') ? 'RIGHT' : fail(SYNTAX_ERROR);
}

interface Move {
  readonly from: KeyRef;
  readonly to: KeyRef;
  readonly fromSide: Side;
  readonly toSide: Side;
}

/** Replies with the element; undefined if there is none. */
function moveElement(view: View, { from, to, fromSide, toSide }: Move): string | undefined {
  const source = findList(view, from);
  if (source === undefined) return undefined;
  if (from.key === to.key) {
    const value = source.at(fromSide === 'LEFT' ? 0 : source.count - 1);
    // Pushed first: the list is never empty, so that it keeps its time to live.
    source.push(toSide, value);
    source.pop(fromSide);
    source.notify(PUSHES[toSide]);
    source.notify(POPS[fromSide]);
    return value;
  }
  const target = openList(view, to);
  const value = source.pop(fromSide);
  target.expect(1, value.length);
  target.push(toSide, value);
  target.notify(PUSHES[toSide]);
  source.notify(POPS[fromSide]);
  return value;
}

/** `source destination LEFT|RIGHT LEFT|RIGHT` */
function readMove(args: Args): Move {
  return { from: readKeyRef(args), to: readKeyRef(args), fromSide: readSide(args), toSide: readSide(args) };
}

/** `source destination` */
function readRotation(args: Args): Move {
  return { from: readKeyRef(args), to: readKeyRef(args), fromSide: 'RIGHT', toSide: 'LEFT' };
}

/** A move as a pop followed by a push. */
function moveByKey(read: (args: Args) => Move): ByKey {
  return (argv, call) => {
    const { fromSide, toSide } = read(new Args().reset(argv, 0));
    const [, from, to] = argv as readonly [Buffer, Buffer, Buffer];
    const pop = fromSide === 'LEFT' ? 'LPOP' : 'RPOP';
    const push = toSide === 'LEFT' ? 'LPUSH' : 'RPUSH';
    const value = call(pop, [Buffer.from(pop), from]);
    call(push, [Buffer.from(push), to, typeof value === 'string' ? Buffer.from(value, 'latin1') : (value as Buffer)]);
    return value;
  };
}

/** A move whose arguments name the ends has `hasSides`; one that `blocks` has a timeout as its last argument. */
export function defineMove(spec: Heading & { readonly hasSides: boolean; readonly blocks: boolean }): DataCommand {
  const read = spec.hasSides ? readMove : readRotation;
  const grammar = [key('source'), key('destination'), ...(spec.hasSides ? [side('wherefrom'), side('whereto')] : [])];
  return defineCommand({
    ...spec,
    group: 'list',
    complexity: 'O(1)',
    flags: spec.blocks ? ['write', 'denyoom', 'blocking'] : ['write', 'denyoom'],
    keyUses: [TAKES, EXTENDS],
    args: spec.blocks ? [...grammar, double('timeout')] : grammar,
    ...(spec.blocks && { waitMsOf: blockedMsOf(-1) }),
    byKey: moveByKey(read),
    run: (view, args): Reply => {
      const move = read(args);
      if (!spec.blocks) return moveElement(view, move) ?? null;
      const timeoutMs = readTimeoutMs(args.bytes());
      return (
        moveElement(view, move) ?? waitForElements(view, { keys: [move.from], type: 'list', timeoutMs, atOnce: null })
      );
    },
  });
}

const lmove = defineMove({
  name: 'LMOVE',
  since: '6.2.0',
  summary: 'Moves an element from an end of one list to an end of another, and returns it.',
  hasSides: true,
  blocks: false,
});

const rpoplpush = defineMove({
  name: 'RPOPLPUSH',
  since: '1.2.0',
  summary: 'Moves the last element of a list to the front of another, and returns it.',
  hasSides: false,
  blocks: false,
});

export const LIST_POPS: MultiPopFamily<Side> = {
  group: 'list',
  type: 'list',
  complexity: 'O(N+M) for N keys and M elements.',
  ends: ['LEFT', 'RIGHT'],
  pop: (view, keys, { end, count }, otherwise) => {
    for (const keyRef of keys) {
      const list = findList(view, keyRef);
      if (list !== undefined) return popMany(view, { keyRef, list, side: end, count }, (texts) => [keyRef.key, texts]);
    }
    return otherwise();
  },
};

const lmpop = defineMultiPop(LIST_POPS, {
  name: 'LMPOP',
  summary: 'Removes and returns elements from one end of the first non-empty list.',
  blocks: false,
});

export const moveCommands = [lmove, rpoplpush, lmpop];
