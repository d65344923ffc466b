/**
 * Trimming streams: `MAXLEN | MINID [= | ~] threshold [LIMIT count]` (t_stream.c, Redis 7.2).
 *
 * With `~` Redis removes only whole nodes of up to `stream-node-max-entries` entries. So do we, as if the oldest
 * entries filled their nodes: clients see about the same lengths.
 */
import { mustExist } from '../../base/assert.ts';
import {
  fail,
  LIMIT_WITHOUT_STRATEGY,
  LIMIT_WITHOUT_TILDE,
  negativeTrim,
  NO_TRIM_STRATEGY,
  SYNTAX_ERROR,
  TWO_TRIM_STRATEGIES,
} from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { clampToSafe } from '../../values/integer.ts';
import { ID_MAX, ID_MIN, previousStreamId, type StreamId } from '../../values/streams/stream-id.ts';
import type { Args } from '../framework/args.ts';
import { after, block, integer, oneOf, optional, text, token } from '../framework/grammar.ts';
import { takeEach } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { exactId } from './ids.ts';
import { idOf, type Stream, USUAL_NODE_ENTRIES } from './stream.ts';

const USUAL_LIMIT = 10_000;
const USUAL_LIMIT_MAX = 1_000_000;
/** The oldest entries that MINID looks at first. If all of them are too old, it looks at twice as many. */
const COUNTED_MIN = 16;

export const trimGrammar = block(
  'trim',
  oneOf('strategy', token('MAXLEN'), token('MINID')),
  optional(oneOf('operator', token('=', 'equal'), token('~', 'approximately'))),
  text('threshold'),
  optional(after('LIMIT', integer('count'))),
);

export interface Trim {
  readonly threshold: { readonly lengthMax: number } | { readonly minId: StreamId };
  /** Only whole nodes are removed. */
  readonly isApproximate: boolean;
  /** The most entries that may be removed; 0 = no limit, null = the default. */
  readonly limit: number | null;
}

/**
 * Reads options up to the first word that is not an option. `takeOther` reads that word, or others between the options,
 * and says whether options may follow.
 */
export function readTrim(args: Args, takeOther: () => boolean, isRequired = false): Trim | null {
  let threshold: Trim['threshold'] | null = null;
  let isApproximate = false;
  let limit: number | null = null;
  for (let mayFollow = true; mayFollow && args.remaining > 0; ) {
    const hasValue = args.remaining > 1;
    if (hasValue && args.maybeToken('MAXLEN')) {
      if (threshold !== null) fail(TWO_TRIM_STRATEGIES);
      isApproximate = readOperator(args);
      threshold = { lengthMax: readAmount(args, 'MAXLEN') };
    } else if (hasValue && args.maybeToken('MINID')) {
      if (threshold !== null) fail(TWO_TRIM_STRATEGIES);
      isApproximate = readOperator(args);
      threshold = { minId: exactId(args.text()) };
    } else if (hasValue && args.maybeToken('LIMIT')) limit = readAmount(args, 'LIMIT');
    else mayFollow = takeOther();
  }
  if (threshold === null && limit !== null && limit > 0) fail(LIMIT_WITHOUT_STRATEGY);
  if (threshold === null && isRequired) fail(NO_TRIM_STRATEGY);
  if (limit !== null && !isApproximate) fail(LIMIT_WITHOUT_TILDE);
  if (threshold === null) return null;
  return { threshold, isApproximate, limit };
}

/** The same for XTRIM, which allows no other arguments. */
export function readOnlyTrim(args: Args): Trim {
  return mustExist(
    readTrim(args, () => fail(SYNTAX_ERROR), true),
    'XTRIM has a strategy',
  );
}

function readOperator(args: Args): boolean {
  if (args.remaining < 2) return false;
  return args.maybeToken('~') || (args.maybeToken('=') && false);
}

function readAmount(args: Args, name: string): number {
  const amount = args.integer();
  return amount < 0 ? fail(negativeTrim(name)) : clampToSafe(amount);
}

/** Removes the oldest entries. Then `end` builds the reply from their number; it must save the stream. */
export function trimStream(view: View, stream: Stream, trim: Trim, end: (count: number) => Reply): Reply {
  const count = trimmedCount(stream, trim);
  if (count === 0) return end(0);
  const oldest = stream.entries({ from: ID_MIN, to: ID_MAX, count });
  const ids = Array.from({ length: count }, (_, i) => idOf(oldest.nameAt(i)));
  const drop = (i: number): void => {
    stream.drop(ids[i] ?? ID_MIN);
  };
  return takeEach(view, count, drop, () => end(count));
}

function trimmedCount(stream: Stream, { threshold, isApproximate, limit }: Trim): number {
  const { length } = stream;
  if (length === 0) return 0;
  const entries = stream.nodeEntriesMax;
  const countMax = isApproximate && limit !== 0 ? (limit ?? usualLimit(entries)) : length;
  const most =
    'minId' in threshold
      ? countBelow(stream, threshold.minId, countMax)
      : Math.min(countMax, Math.max(0, length - threshold.lengthMax));
  if (!isApproximate) return most;
  return most === length ? length : most - (most % (entries || USUAL_NODE_ENTRIES));
}

function usualLimit(nodeEntries: number): number {
  return nodeEntries === 0 ? USUAL_LIMIT : Math.min(100 * nodeEntries, USUAL_LIMIT_MAX);
}

/** The number of entries with lower ids, up to `countMax`. */
function countBelow(stream: Stream, id: StreamId, countMax: number): number {
  const before = previousStreamId(id);
  if (before === undefined) return 0;
  for (let count = Math.min(COUNTED_MIN, countMax); ; count = Math.min(2 * count, countMax)) {
    // This loads entries beyond the id as well, so that the next calls, whose ids are a little higher, need no read.
    stream.countEntries({ from: ID_MIN, to: ID_MAX, count });
    const below = stream.countEntries({ from: ID_MIN, to: before, count });
    if (below < count || count === countMax) return below;
  }
}
