/** Elements of lists by their index, negative ones counted from the end (t_list.c, Redis 7.2). */
import { fail, NO_SUCH_KEY } from '../../resp/errors.ts';
import { OK, type Reply } from '../../resp/reply.ts';
import { clampToSafe } from '../../values/integer.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { readElement, readKeyRef, dropAllElements } from '../collections/elements.ts';
import { integer, key, text } from '../framework/grammar.ts';
import { REMOVES_FROM, UPDATES } from '../framework/key-uses.ts';
import { takeEach } from '../framework/steps.ts';
import { SHORT_COUNT_MAX, shortList, TextList } from '../framework/text-list.ts';
import { INDEX_OUT_OF_RANGE } from './errors.ts';
import { findList } from './list.ts';

const FROM_NEARER_END = 'After LREM or LINSERT, a list that is not in memory is read from its nearer end.';

/** The index counted from 0, which may lie outside of the list. */
function readIndex(args: Args, count: number): number {
  const index = clampToSafe(args.integer());
  return index < 0 ? count + index : index;
}

/** `start stop` of a list of `count` elements: the elements from `start` up to, not including, `end`. */
function rangeOf([first, last]: readonly [number, number], count: number): { start: number; end: number } {
  const start = Math.max(0, first < 0 ? count + first : first);
  const end = Math.min(count, (last < 0 ? count + last : last) + 1);
  return start < end ? { start, end } : { start: 0, end: 0 };
}

function readRange(args: Args): readonly [number, number] {
  return [clampToSafe(args.integer()), clampToSafe(args.integer())];
}

const lindex = defineCommand({
  name: 'LINDEX',
  group: 'list',
  since: '1.0.0',
  summary: 'Returns the element at an index.',
  complexity: `O(log(N)) in a list of N elements. ${FROM_NEARER_END}`,
  flags: ['readonly'],
  isQuickRead: true,
  args: [key(), integer('index')],
  run: (view, args): Reply => {
    const list = findList(view, readKeyRef(args));
    if (list === undefined) return null;
    const index = readIndex(args, list.count);
    return index >= 0 && index < list.count ? list.at(index) : null;
  },
});

const lset = defineCommand({
  name: 'LSET',
  group: 'list',
  since: '1.0.0',
  summary: 'Replaces the element at an index.',
  complexity: `O(log(N)) in a list of N elements. ${FROM_NEARER_END}`,
  flags: ['write', 'denyoom'],
  keyUses: [UPDATES],
  args: [key(), integer('index'), text('element')],
  run: (view, args): Reply => {
    const list = findList(view, readKeyRef(args)) ?? fail(NO_SUCH_KEY);
    const index = readIndex(args, list.count);
    if (index < 0 || index >= list.count) fail(INDEX_OUT_OF_RANGE);
    list.set(index, readElement(args));
    list.notify('lset');
    return OK;
  },
});

const lrange = defineCommand({
  name: 'LRANGE',
  group: 'list',
  since: '1.0.0',
  summary: 'Returns the elements between two indexes, both included.',
  complexity: `O(N) for N elements in the reply. ${FROM_NEARER_END}`,
  flags: ['readonly'],
  args: [key(), integer('start'), integer('stop')],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const range = readRange(args);
    const list = findList(view, keyRef);
    if (list === undefined) return [];
    const { start, end } = rangeOf(range, list.count);
    const few = end - start <= SHORT_COUNT_MAX ? list.slice(start, end) : null;
    if (few !== null) return shortList(view, few);
    const reply = new TextList(view, 'array', end - start);
    const read = list.reader(start, end);
    const take = (i: number): void => {
      reply.add(read(start + i));
    };
    return takeEach(view, end - start, take, () => reply.end());
  },
});

const ltrim = defineCommand({
  name: 'LTRIM',
  group: 'list',
  since: '1.0.0',
  summary: 'Keeps the elements between two indexes, both included, and removes all others.',
  complexity: 'O(N) for N elements that are removed.',
  flags: ['write'],
  keyUses: [REMOVES_FROM],
  args: [key(), integer('start'), integer('stop')],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const range = readRange(args);
    const list = findList(view, keyRef);
    if (list === undefined) return OK;
    const { count } = list;
    const { start, end } = rangeOf(range, count);
    if (start === end) {
      dropAllElements(view, keyRef, 'ltrim');
      return OK;
    }
    list.load('LEFT', start);
    list.load('RIGHT', count - end);
    const take = (i: number): void => {
      list.pop(i < start ? 'LEFT' : 'RIGHT');
    };
    return takeEach(view, start + count - end, take, () => {
      list.notify('ltrim');
      return OK;
    });
  },
});

export const indexCommands = [lindex, lset, lrange, ltrim];
