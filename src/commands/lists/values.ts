/** Elements of lists by their value (t_list.c, Redis 7.2). */
import type { InSteps } from '../../base/in-steps.ts';
import { fail, rangeError, SYNTAX_ERROR } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { clampToSafe, INT64_MAX } from '../../values/integer.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { readElement, readKeyRef } from '../collections/elements.ts';
import { after, integer, key, oneOf, optional, text, token } from '../framework/grammar.ts';
import { EXTENDS, REMOVES_FROM } from '../framework/key-uses.ts';
import { takeSteps } from '../framework/steps.ts';
import { COUNT_NEGATIVE, MAXLEN_NEGATIVE, RANK_ZERO } from './errors.ts';
import { findList, type List } from './list.ts';

const linsert = defineCommand({
  name: 'LINSERT',
  group: 'list',
  since: '2.2.0',
  summary:
    'Inserts an element before or after a pivot element. Returns the new length, or -1 if the pivot is not found.',
  complexity: 'O(N) for N elements that are compared.',
  flags: ['write', 'denyoom'],
  keyUses: [EXTENDS],
  args: [key(), oneOf('where', token('BEFORE'), token('AFTER')), text('pivot'), text('element')],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const isAfter = args.maybeToken('AFTER');
    if (!isAfter && !args.maybeToken('BEFORE')) fail(SYNTAX_ERROR);
    const pivot = readElement(args);
    const value = readElement(args);
    const list = findList(view, keyRef);
    return list === undefined ? 0 : takeSteps(view, insertSteps(list, { isAfter, pivot, value }));
  },
});

function* insertSteps(
  list: List,
  { isAfter, pivot, value }: { readonly isAfter: boolean; readonly pivot: string; readonly value: string },
): InSteps<Reply> {
  const [index] = (yield* list.find(pivot, { side: 'LEFT', matchesMax: 1 })).indexes;
  if (index === undefined) return -1;
  list.expect(1, value.length);
  list.insert(index + (isAfter ? 1 : 0), value);
  list.notify('linsert');
  return list.count;
}

const lrem = defineCommand({
  name: 'LREM',
  group: 'list',
  since: '1.0.0',
  summary: 'Removes the first few, the last few or all occurrences of an element. Returns how many were removed.',
  complexity: 'O(N) for N elements that are compared.',
  flags: ['write'],
  keyUses: [REMOVES_FROM],
  args: [key(), integer('count'), text('element')],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const count = clampToSafe(args.integer());
    const value = readElement(args);
    const list = findList(view, keyRef);
    return list === undefined ? 0 : takeSteps(view, removeSteps(list, value, count));
  },
});

function* removeSteps(list: List, value: string, count: number): InSteps<Reply> {
  const search = { side: count < 0 ? 'RIGHT' : 'LEFT', matchesMax: orAll(Math.abs(count)) } as const;
  const { positions } = yield* list.find(value, search);
  yield* list.remove(positions);
  if (positions.length > 0) list.notify('lrem');
  return positions.length;
}

/** A limit of 0 stands for no limit. */
function orAll(limit: number): number {
  return limit === 0 ? Number.POSITIVE_INFINITY : limit;
}

// ---------------------------------------------------------------------------------------------------------------
// LPOS

interface Search {
  readonly value: string;
  /** The first match that counts, from 1 on; negative: from the end. */
  readonly rank: number;
  /** Matches in the answer, 0 = all; undefined: the answer is one index. */
  readonly count: number | undefined;
  /** Elements to compare, 0 = all. */
  readonly length: number;
}

const lpos = defineCommand({
  name: 'LPOS',
  group: 'list',
  since: '6.0.6',
  summary: 'Returns the index of one or more occurrences of an element in a list.',
  complexity: 'O(N) for N elements that are compared.',
  flags: ['readonly'],
  args: [
    key(),
    text('element'),
    optional(after('RANK', integer('rank'))),
    optional(after('COUNT', integer('num-matches'))),
    optional(after('MAXLEN', integer('len'))),
  ],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const search = readSearch(args);
    const list = findList(view, keyRef);
    if (list === undefined) return search.count === undefined ? null : [];
    return takeSteps(view, searchSteps(list, search));
  },
});

function readSearch(args: Args): Search {
  const value = readElement(args);
  let rank = 1;
  let count: number | undefined;
  let length = 0;
  while (args.remaining > 0) {
    if (args.remaining === 1) fail(SYNTAX_ERROR);
    if (args.maybeToken('RANK')) rank = readRank(args);
    else if (args.maybeToken('COUNT')) count = args.atLeast(0, COUNT_NEGATIVE);
    else if (args.maybeToken('MAXLEN')) length = args.atLeast(0, MAXLEN_NEGATIVE);
    else fail(SYNTAX_ERROR);
  }
  return { value, rank, count, length };
}

function readRank(args: Args): number {
  const rank = args.integer();
  if (rank < -INT64_MAX) fail(rangeError(-INT64_MAX, INT64_MAX));
  return rank === 0 ? fail(RANK_ZERO) : clampToSafe(rank);
}

function* searchSteps(list: List, search: Search): InSteps<Reply> {
  const { rank, count, length } = search;
  const skipped = Math.abs(rank) - 1;
  const found = yield* list.find(search.value, {
    side: rank < 0 ? 'RIGHT' : 'LEFT',
    matchesMax: skipped + orAll(count ?? 1),
    comparedMax: orAll(length),
  });
  const indexes = found.indexes.slice(skipped);
  return count === undefined ? (indexes[0] ?? null) : indexes;
}

export const valueCommands = [linsert, lrem, lpos];
