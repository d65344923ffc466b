/** Ranges of members by rank, score or name, as commands take them (t_zset.c, Redis 7.2). */
import { fail, NOT_AN_INTEGER } from '../../resp/errors.ts';
import type { CountedTree } from '../../values/collections/counted-tree.ts';
import { NAMES_END, type NameRange, type WantedRange } from '../../values/collections/name-ranges.ts';
import { FIRST_ORDER_KEY } from '../../values/collections/order-counts.ts';
import { orderKeyOf } from '../../values/collections/stored-order.ts';
import { parseInt64Text } from '../../values/integer.ts';
import { parseScoreBound, scorePayload } from '../../values/score.ts';
import { BAD_LEX_RANGE, BAD_SCORE_RANGE } from './errors.ts';

/** Members at the bounds of a range that lie outside. */
const BOUNDS = 2;

/** From the first up to, not including, the last. */
export interface RankRange {
  readonly from: number;
  readonly to: number;
}

export interface Range {
  /** Finds the ranks of the range among all members, or among those that `near` selects. */
  readonly ranks: (tree: CountedTree) => RankRange;
  /** Selects enough members to determine the first (or last) `count` of the range. */
  readonly near: (count: number, isReverse: boolean) => Finder;
  /** As `ranks`, for an order in which members are counted; null if all members are needed. */
  readonly countedRanks: (order: CountedOrder) => RankRange | null;
}

/** Members that are counted by their order keys in a stored order (values/collections/order-counts.ts). */
export interface CountedOrder {
  readonly size: number;
  readonly countBelow: (orderKey: string) => number;
  /** As `Finder` gets it. */
  readonly equalScore: () => string | null;
}

/**
 * Returns null if all members are needed. `equalScore` returns the score that all members share, in its sortable form,
 * or null if they have several scores.
 */
export type Finder = (equalScore: () => string | null) => Near | null;

/** A range of order keys in a stored order (values/collections/stored-order.ts). */
export type Near = WantedRange;

/** The members at one end of the sorted set. */
export function nearEnd(count: number, isReverse: boolean): Near {
  return { from: FIRST_ORDER_KEY, to: NAMES_END, count, isReverse };
}

export type RangeKind = 'rank' | 'score' | 'name';

/** Throws ReplyError if the texts are no such range. `isReverse`: the range begins at the highest member. */
export function parseRange(kind: RangeKind, first: string, last: string, isReverse = false): Range {
  if (kind === 'rank') return rankRange(first, last, isReverse);
  const parse = kind === 'score' ? scoreRange : nameRange;
  return isReverse ? parse(last, first) : parse(first, last);
}

function rankRange(first: string, last: string, isReverse: boolean): Range {
  const start = Number(parseInt64Text(first) ?? fail(NOT_AN_INTEGER));
  const stop = Number(parseInt64Text(last) ?? fail(NOT_AN_INTEGER));
  const ranks = ({ size }: Pick<CountedTree, 'size'>): RankRange => {
    const from = Math.max(0, start < 0 ? start + size : start);
    const to = Math.min(size, (stop < 0 ? stop + size : stop) + 1);
    return isReverse ? ranksBetween(size - to, size - from) : ranksBetween(from, to);
  };
  const near = (): Near | null => {
    if (start < 0 !== stop < 0) return null;
    return start < 0 ? nearEnd(-start, !isReverse) : nearEnd(stop + 1, isReverse);
  };
  return { ranks, near: () => near, countedRanks: ranks };
}

interface ScoreLimit {
  readonly score: number;
  readonly isOpen: boolean;
}

function scoreRange(first: string, last: string): Range {
  return scoresBetween(parseScoreLimit(first), parseScoreLimit(last));
}

export function scoresBetween(min: ScoreLimit, max: ScoreLimit): Range {
  const ranks = (tree: CountedTree): RankRange =>
    ranksBetween(
      tree.countWhile((score) => (min.isOpen ? score <= min.score : score < min.score)),
      tree.countWhile((score) => (max.isOpen ? score < max.score : score <= max.score)),
    );
  const bounds = (): NameRange => ({
    from: orderKeyOf('', scorePayload(min.score)) + (min.isOpen ? NAMES_END : ''),
    to: orderKeyOf('', scorePayload(max.score)) + (max.isOpen ? '' : NAMES_END),
  });
  return storedRange(ranks, bounds);
}

function parseScoreLimit(text: string): ScoreLimit {
  const isOpen = text.startsWith('(');
  return { score: parseScoreBound(isOpen ? text.slice(1) : text) ?? fail(BAD_SCORE_RANGE), isOpen };
}

/** Of members with equal scores. */
function nameRange(first: string, last: string): Range {
  const isBelow = parseNameLimit(first);
  const isAbove = parseNameLimit(last);
  const ranks = (tree: CountedTree): RankRange =>
    ranksBetween(
      tree.countWhile((_, name) => isBelow(name, false)),
      tree.countWhile((_, name) => isAbove(name, true)),
    );
  const [from, to] = [nameBound(first, false), nameBound(last, true)];
  const bounds = (score: string | null): NameRange | null =>
    score === null ? null : { from: score + from, to: score + to };
  return storedRange(ranks, (equalScore) => bounds(equalScore()));
}

/** The name from which members are past a limit. */
function nameBound(text: string, isLast: boolean): string {
  if (text.startsWith('-')) return '';
  if (text.startsWith('+')) return NAMES_END;
  return text.slice(1) + (text.startsWith('[') === isLast ? '\0' : '');
}

/** `bounds`: the order keys from the first one up to, not including, the second one. */
function storedRange(ranks: Range['ranks'], bounds: (equalScore: () => string | null) => NameRange | null): Range {
  return {
    ranks,
    near: (count, isReverse) => (equalScore) => {
      const range = bounds(equalScore);
      return range === null ? null : { ...range, count: count + BOUNDS, isReverse };
    },
    countedRanks: ({ equalScore, countBelow }) => {
      const range = bounds(equalScore);
      return range === null ? null : ranksBetween(countBelow(range.from), countBelow(range.to));
    },
  };
}

/**
 * Reports whether a name comes before the limit. For a name equal to the limit, `isLast` decides, unless the limit is
 * open.
 */
function parseNameLimit(text: string): (name: string, isLast: boolean) => boolean {
  const limit = text.slice(1);
  if ((text.startsWith('-') || text.startsWith('+')) && (limit === '' || limit.startsWith('\0'))) {
    return () => text.startsWith('+');
  }
  if (text.startsWith('[')) return (name, isLast) => name < limit || (isLast && name === limit);
  if (text.startsWith('(')) return (name, isLast) => name < limit || (!isLast && name === limit);
  return fail(BAD_LEX_RANGE);
}

function ranksBetween(from: number, to: number): RankRange {
  return from < to ? { from, to } : { from: 0, to: 0 };
}

/** Skips and limits as LIMIT says, in the direction in which the members are returned. A negative count is no limit. */
export function limited({ from, to }: RankRange, limit: Limit, isReverse: boolean): RankRange {
  const { offset, count } = limit;
  if (offset < 0 || offset >= to - from) return { from: 0, to: 0 };
  const length = count < 0 ? to - from - offset : Math.min(count, to - from - offset);
  return isReverse
    ? { from: to - offset - length, to: to - offset }
    : { from: from + offset, to: from + offset + length };
}

export interface Limit {
  readonly offset: number;
  readonly count: number;
}

export const NO_LIMIT: Limit = { offset: 0, count: -1 };

/** How many members `near` must select to cover what `limited` keeps. */
export function neededBy({ offset, count }: Limit): number {
  return count < 0 ? Number.POSITIVE_INFINITY : Math.max(0, offset) + count;
}
