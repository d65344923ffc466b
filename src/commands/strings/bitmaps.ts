/** Single bits and bit ranges of strings (bitops.c, Redis 7.2; BITOP of 8.2). BITFIELD has a file of its own. */
import type { InSteps } from '../../base/in-steps.ts';
import { SYNTAX_ERROR, fail } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import {
  BIT_OPERATIONS,
  type BitOperation,
  bitCount,
  bitOperation,
  bitPosition,
  COMPARING_OPERATIONS,
  getBit,
  setBit,
} from '../../values/bits.ts';
import { clampToSafe, parseInt64 } from '../../values/integer.ts';
import { byteLength } from '../../values/string.ts';
import type { StringValue } from '../../values/value.ts';
import { type Args, isToken } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { block, integer, key, many, oneOf, optional, token } from '../framework/grammar.ts';
import { READS, REPLACES } from '../framework/key-uses.ts';
import { STRING_BYTES_MAX, PartialString, findString, deleteKey } from '../framework/lookup.ts';
import { eachInSteps, takeSteps } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import {
  BITOP_NOT_SINGLE,
  BIT_ARGUMENT,
  BIT_OFFSET_OUT_OF_RANGE,
  BIT_OUT_OF_RANGE,
  bitopNeedsTwoSources,
} from './errors.ts';

const BITS_PER_STEP = 8 * 1024 * 1024;
const indexUnit = optional(oneOf('unit', token('BYTE'), token('BIT')));

const getbit = defineCommand({
  name: 'GETBIT',
  group: 'bitmap',
  since: '2.2.0',
  summary: 'Reads one bit.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  args: [key(), integer('offset')],
  run: (view, args): Reply => {
    const name = args.key();
    const offset = bitOffset(args.bytes());
    return getBit(new PartialString(view, args.database, name).loadBits(offset, 1), offset);
  },
});

const setbit = defineCommand({
  name: 'SETBIT',
  group: 'bitmap',
  since: '2.2.0',
  summary: 'Sets one bit and returns its previous value.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom'],
  args: [key(), integer('offset'), integer('value')],
  run: (view, args): Reply => {
    const name = args.key();
    const offset = bitOffset(args.bytes());
    const bit = parseInt64(args.bytes());
    if (bit !== 0 && bit !== 1) fail(BIT_OUT_OF_RANGE);
    const string = new PartialString(view, args.database, name);
    const old = string.loadBits(offset, 1);
    const value = setBit(old, offset, bit);
    if (value !== old) {
      string.replace(value);
      view.notify('setbit', args.database, name);
    }
    return getBit(old, offset);
  },
});

/** A position below the largest string's number of bits. */
function bitOffset(bytes: Uint8Array): number {
  const offset = parseInt64(bytes);
  if (typeof offset !== 'number' || offset < 0 || offset >= STRING_BYTES_MAX * 8) fail(BIT_OFFSET_OUT_OF_RANGE);
  return offset;
}

const bitcount = defineCommand({
  name: 'BITCOUNT',
  group: 'bitmap',
  since: '2.6.0',
  summary: 'Counts the bits that are 1.',
  complexity: 'O(N)',
  flags: ['readonly'],
  args: [key(), optional(block('range', integer('start'), integer('end'), indexUnit))],
  run: (view, args): Reply => {
    const string = new PartialString(view, args.database, args.key());
    // Redis 7.2 checks the range only if the key exists.
    if (!string.exists) return 0;
    if (args.remaining === 1 || args.remaining > 3) fail(SYNTAX_ERROR);
    const range = args.remaining === 0 ? WHOLE : readRange(args);
    const isBackwards = range.start < 0 && range.end < 0 && range.start > range.end;
    const bits = isBackwards ? null : bitsOf(range, string.value);
    return bits === null ? 0 : takeSteps(view, countOnes(string.loadBits(bits.start, bits.end - bits.start), bits));
  },
});

function* countOnes(value: StringValue, { start, end }: BitRange): InSteps<Reply> {
  let count = 0;
  for (let at = start; at < end; at += BITS_PER_STEP) {
    if (at > start) yield;
    count += bitCount(value, at, Math.min(end, at + BITS_PER_STEP));
  }
  return count;
}

const bitpos = defineCommand({
  name: 'BITPOS',
  group: 'bitmap',
  since: '2.8.7',
  summary: 'Returns the position of the first set or clear bit.',
  complexity: 'O(N)',
  flags: ['readonly'],
  args: [
    key(),
    integer('bit'),
    optional(block('range', integer('start'), optional(block('end-unit-block', integer('end'), indexUnit)))),
  ],
  run: (view, args): Reply => {
    const name = args.key();
    const bit = args.integer();
    if (bit !== 0 && bit !== 1) fail(BIT_ARGUMENT);
    const string = new PartialString(view, args.database, name);
    // An absent key is an endless run of zeros for any range: as in BITCOUNT, the range is not checked.
    if (!string.exists) return bit === 1 ? -1 : 0;
    if (args.remaining > 3) fail(SYNTAX_ERROR);
    const range = readPositionRange(args);
    const bits = bitsOf(range, string.value);
    if (bits === null) return -1;
    const value = string.loadBits(bits.start, bits.end - bits.start);
    // Without an end, the string counts as followed by zeros; with one, the bit must lie within the range.
    return takeSteps(view, findBit(value, bit, bits, bit === 0 && !range.hasEnd ? byteLength(value) * 8 : -1));
  },
});

function* findBit(value: StringValue, bit: 0 | 1, { start, end }: BitRange, ifMissing: number): InSteps<Reply> {
  for (let at = start; at < end; at += BITS_PER_STEP) {
    if (at > start) yield;
    const position = bitPosition(value, bit, { start: at, end: Math.min(end, at + BITS_PER_STEP) });
    if (position !== -1) return position;
  }
  return ifMissing;
}

/** From `start` up to, not including, `end`. */
interface BitRange {
  readonly start: number;
  readonly end: number;
}

interface IndexRange {
  readonly start: number;
  readonly end: number;
  readonly unit: 'byte' | 'bit';
  readonly hasEnd: boolean;
}

const WHOLE: IndexRange = { start: 0, end: -1, unit: 'byte', hasEnd: false };

function readRange(args: Args): IndexRange {
  const start = clampToSafe(args.integer());
  const end = clampToSafe(args.integer());
  return { start, end, unit: readUnit(args), hasEnd: true };
}

/** The unit is checked before the end is read, as in Redis. */
function readPositionRange(args: Args): IndexRange {
  if (args.remaining === 0) return WHOLE;
  const start = clampToSafe(args.integer());
  if (args.remaining === 0) return { start, end: -1, unit: 'byte', hasEnd: false };
  const unitWord = args.remaining === 2 ? args.argv.at(-1) : undefined;
  if (unitWord !== undefined && !isToken(unitWord, 'BIT') && !isToken(unitWord, 'BYTE')) fail(SYNTAX_ERROR);
  const end = clampToSafe(args.integer());
  return { start, end, unit: readUnit(args), hasEnd: true };
}

function readUnit(args: Args): 'byte' | 'bit' {
  if (args.remaining === 0 || args.maybeToken('BYTE')) return 'byte';
  return args.maybeToken('BIT') ? 'bit' : fail(SYNTAX_ERROR);
}

/**
 * Half-open positions of bits, null if the range is empty. Negative indices count from the end, and are the first
 * position if they lie before it: so -1 … -100 is one byte to BITPOS, while BITCOUNT finds it empty beforehand.
 */
function bitsOf(range: IndexRange, value: StringValue): BitRange | null {
  const { unit } = range;
  const scale = unit === 'bit' ? 1 : 8;
  const length = (byteLength(value) * 8) / scale;
  const start = Math.max(0, range.start < 0 ? length + range.start : range.start);
  const end = Math.min(length - 1, Math.max(0, range.end < 0 ? length + range.end : range.end));
  return start > end ? null : { start: start * scale, end: (end + 1) * scale };
}

const bitop = defineCommand({
  name: 'BITOP',
  group: 'bitmap',
  since: '2.6.0',
  summary: 'Combines strings bit by bit and stores the result.',
  complexity: 'O(N)',
  flags: ['write', 'denyoom'],
  keyUses: [REPLACES, READS],
  args: [oneOf('operation', ...BIT_OPERATIONS.map((word) => token(word))), key('destkey'), many(key('key'))],
  run: (view, args): Reply => {
    const operation = readOperation(args);
    const destination = args.key();
    if (operation === 'NOT' && args.remaining !== 1) fail(BITOP_NOT_SINGLE);
    const isComparing = COMPARING_OPERATIONS.some((comparing) => comparing === operation);
    if (isComparing && args.remaining < 2) fail(bitopNeedsTwoSources(operation));
    view.countsLookups = true;
    return takeSteps(view, combine(view, args, operation, destination));
  },
});

function* combine(view: View, args: Args, operation: BitOperation, destination: string): InSteps<Reply> {
  const { database } = args;
  const sources: StringValue[] = [];
  yield* eachInSteps(args.remaining, () => sources.push(findString(view, database, args.key()) ?? ''));
  const value = yield* bitOperation(operation, sources);
  if (byteLength(value) > 0) {
    view.put(database, destination, value, 0);
    view.notify('set', database, destination);
  } else deleteKey(view, database, destination);
  return byteLength(value);
}

function readOperation(args: Args): BitOperation {
  for (const operation of BIT_OPERATIONS) if (args.maybeToken(operation)) return operation;
  return fail(SYNTAX_ERROR);
}

export const bitmapCommands = [getbit, setbit, bitcount, bitpos, bitop];
