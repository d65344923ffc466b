/** LMOVE, RPOPLPUSH and LMPOP (t_list.c, Redis 7.2). */
import { fail, SYNTAX_ERROR } from '../../resp/errors.ts';
import { NULL_ARRAY, type Reply } from '../../resp/reply.ts';
import { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import type { ArgSpec, ByKey } from '../framework/spec.ts';
import { type KeyRef, readKeyRef } from '../collections/elements.ts';
import { after, integer, key, many, oneOf, optional, token } from '../framework/grammar.ts';
import { EXTENDS, TAKES } from '../framework/key-uses.ts';
import { type MultiPop, readMultiPop } from '../collections/multi-pops.ts';
import type { View } from '../framework/view.ts';
import { popMany } from './push-pop.ts';
import { findList, openList, POPS, PUSHES, type Side } from './list.ts';

export const side = (name: string): ArgSpec => oneOf(name, token('LEFT'), token('RIGHT'));

function readSide(args: Args): Side {
  if (args.maybeToken('LEFT')) return 'LEFT';
  return args.maybeToken('RIGHT') ? 'RIGHT' : fail(SYNTAX_ERROR);
}

export interface Move {
  readonly from: KeyRef;
  readonly to: KeyRef;
  readonly fromSide: Side;
  readonly toSide: Side;
}

/** Replies with the element; undefined if there is none. */
export function moveElement(view: View, { from, to, fromSide, toSide }: Move): string | undefined {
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
export function readMove(args: Args): Move {
  return { from: readKeyRef(args), to: readKeyRef(args), fromSide: readSide(args), toSide: readSide(args) };
}

/** `source destination` */
export function readRotation(args: Args): Move {
  return { from: readKeyRef(args), to: readKeyRef(args), fromSide: 'RIGHT', toSide: 'LEFT' };
}

/** A move as a pop followed by a push. */
export function moveByKey(read: (args: Args) => Move): ByKey {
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

const lmove = defineCommand({
  name: 'LMOVE',
  group: 'list',
  since: '6.2.0',
  summary: 'Moves an element from an end of one list to an end of another, and returns it.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom'],
  keyUses: [TAKES, EXTENDS],
  args: [key('source'), key('destination'), side('wherefrom'), side('whereto')],
  byKey: moveByKey(readMove),
  run: (view, args): Reply => moveElement(view, readMove(args)) ?? null,
});

const rpoplpush = defineCommand({
  name: 'RPOPLPUSH',
  group: 'list',
  since: '1.2.0',
  summary: 'Moves the last element of a list to the front of another, and returns it.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom'],
  keyUses: [TAKES, EXTENDS],
  args: [key('source'), key('destination')],
  byKey: moveByKey(readRotation),
  run: (view, args): Reply => moveElement(view, readRotation(args)) ?? null,
});

export function readListPop(args: Args): MultiPop<Side> {
  return readMultiPop(args, readSide);
}

/** Replies with the first list that has elements, and the elements; undefined if none has. */
export function popFromFirst(view: View, { keyRefs, end: side, count }: MultiPop<Side>): Reply | undefined {
  for (const keyRef of keyRefs) {
    const list = findList(view, keyRef);
    if (list !== undefined) return popMany(view, { keyRef, list, side, count }, (texts) => [keyRef.key, texts]);
  }
  return undefined;
}

const lmpop = defineCommand({
  name: 'LMPOP',
  group: 'list',
  since: '7.0.0',
  summary: 'Removes and returns elements from one end of the first non-empty list.',
  complexity: 'O(N+M) for N keys and M elements.',
  flags: ['write'],
  keyUses: [TAKES],
  args: [integer('numkeys'), many(key()), side('where'), optional(after('COUNT', integer('count')))],
  byKey: 'one key',
  run: (view, args): Reply => popFromFirst(view, readListPop(args)) ?? NULL_ARRAY,
});

export const moveCommands = [lmove, rpoplpush, lmpop];
