/** LCS: the longest common subsequence of two strings (t_string.c lcsCommand, Redis 7.2). */
import { SYNTAX_ERROR, fail } from '../../resp/errors.ts';
import { MapReply, type Reply } from '../../resp/reply.ts';
import { clampToSafe } from '../../values/integer.ts';
import { byteLength, toBytes } from '../../values/string.ts';
import { CommonSubsequence } from '../../values/subsequence.ts';
import type { StringValue } from '../../values/value.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { after, integer, key, optional, token } from '../framework/grammar.ts';
import { STRING_BYTES_MAX, isString } from '../framework/lookup.ts';
import type { View } from '../framework/view.ts';
import { LCS_LEN_AND_IDX, LCS_NOT_STRINGS, LCS_TOO_BIG } from './errors.ts';

/** Size of a cell in Redis's table. The table's size bounds the work; the error comes for the same strings as in Redis. */
const CELL_BYTES = 4;

const lcs = defineCommand({
  name: 'LCS',
  group: 'string',
  since: '7.0.0',
  summary: 'Finds the longest common subsequence of two strings.',
  complexity: 'O(N*M) where N and M are the lengths of the two strings.',
  flags: ['readonly'],
  args: [
    key('key1'),
    key('key2'),
    optional(token('LEN')),
    optional(token('IDX')),
    optional(after('MINMATCHLEN', integer('min-match-len'))),
    optional(token('WITHMATCHLEN')),
  ],
  run: (view, args): Reply => {
    const a = stringOrEmpty(view, args);
    const b = stringOrEmpty(view, args);
    const options = readOptions(args);
    const cells = (byteLength(a) + 1) * (byteLength(b) + 1);
    if (cells * CELL_BYTES > STRING_BYTES_MAX) fail(LCS_TOO_BIG);
    const common = new CommonSubsequence(toBytes(a), toBytes(b));
    if (options.wantsLength) return common.length;
    if (!options.wantsRanges) return common.toBytes();
    return new MapReply([
      ['matches', rangesOf(common, options.rangeLengthMin).map((range) => rangeReply(range, options.withLengths))],
      ['len', common.length],
    ]);
  },
});

function stringOrEmpty(view: View, args: Args): StringValue {
  const object = view.find(args.database, args.key());
  if (object === undefined) return '';
  return isString(object.value) ? object.value : fail(LCS_NOT_STRINGS);
}

interface LcsOptions {
  readonly wantsLength: boolean;
  readonly wantsRanges: boolean;
  readonly withLengths: boolean;
  readonly rangeLengthMin: number;
}

function readOptions(args: Args): LcsOptions {
  let wantsLength = false;
  let wantsRanges = false;
  let withLengths = false;
  let rangeLengthMin = 0;
  while (args.remaining > 0) {
    if (args.maybeToken('IDX')) wantsRanges = true;
    else if (args.maybeToken('LEN')) wantsLength = true;
    else if (args.maybeToken('WITHMATCHLEN')) withLengths = true;
    else if (args.remaining >= 2 && args.maybeToken('MINMATCHLEN'))
      rangeLengthMin = Math.max(0, clampToSafe(args.integer()));
    else fail(SYNTAX_ERROR);
  }
  if (wantsLength && wantsRanges) fail(LCS_LEN_AND_IDX);
  return { wantsLength, wantsRanges, withLengths, rangeLengthMin };
}

/** Inclusive positions in both strings. */
interface MatchRange {
  readonly aStart: number;
  readonly aEnd: number;
  readonly bStart: number;
  readonly bEnd: number;
}

function rangeReply(range: MatchRange, withLength: boolean): Reply {
  const { aStart, aEnd, bStart, bEnd } = range;
  const positions: Reply[] = [
    [aStart, aEnd],
    [bStart, bEnd],
  ];
  return withLength ? [...positions, aEnd - aStart + 1] : positions;
}

/** Runs that are contiguous in both strings, from the end to the start, of at least that length. */
function rangesOf(common: CommonSubsequence, lengthMin: number): MatchRange[] {
  const found: MatchRange[] = [];
  let open: MatchRange | null = null;
  const close = (range: MatchRange | null): void => {
    if (range !== null && range.aEnd - range.aStart + 1 >= lengthMin) found.push(range);
  };
  common.forEachMatch((i, j) => {
    if (open !== null && open.aStart === i + 1 && open.bStart === j + 1) {
      open = { aStart: i, aEnd: open.aEnd, bStart: j, bEnd: open.bEnd };
    } else {
      close(open);
      open = { aStart: i, aEnd: i, bStart: j, bEnd: j };
    }
  });
  close(open);
  return found;
}

export const lcsCommands = [lcs];
