/**
 * Walks over the keys of a database: SCAN, KEYS, RANDOMKEY (db.c, Redis 7.2), and code that other LIST commands share.
 */
import { INVALID_CURSOR, SYNTAX_ERROR, cString, fail } from '../../resp/errors.ts';
import { compileGlob } from '../../resp/glob.ts';
import { itemsOf, type Reply } from '../../resp/reply.ts';
import { clampToSafe } from '../../values/integer.ts';
import { type Namespace, VALUE_TYPES, type ValueType } from '../../values/value.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { after, integer, optional, pattern, text } from '../framework/grammar.ts';
import type { View } from '../framework/view.ts';

export const SCAN_COUNT_DEFAULT = 10;
const ANY_KEY = '*';
/** Without its leading zeros; more digits than 64 bits have would take long to read. */
const CURSOR = /^(?:[+-]?\d{1,20})?$/;
const LEADING_ZEROS = /^([+-]?)0+(?=\d)/;
const CURSOR_MAX = 18_446_744_073_709_551_615n;
/** A type that no key has: a scan for it continues and finds nothing, as in Redis. */
const NO_TYPE = 0;

interface ScanFilters {
  readonly count: number;
  readonly matches: (key: string) => boolean;
  /** See ScanRequest. */
  readonly filter: string;
  /** Undefined = any. */
  readonly type: number | undefined;
  readonly isNamesOnly: boolean;
}

/** Answers `cursor [MATCH pattern] [COUNT count] [TYPE type]`, the last one only if `takesType`. */
export function scanNamespace(view: View, args: Args, namespace: Namespace, takesType = false): Reply {
  const cursor = readScanCursor(args);
  const { count, matches, filter, type } = readScanFilters(args, { takesType });
  const page = view.keyspace.scan({
    namespace,
    cursor,
    count,
    matches,
    filter,
    ...(type === undefined ? {} : { type }),
  });
  return [String(page.next), page.keys];
}

/** Reads the options after the cursor. `namesOnlyWord` is the option that asks for names without their values. */
export function readScanFilters(
  args: Args,
  { takesType, namesOnlyWord }: { readonly takesType: boolean; readonly namesOnlyWord?: string | undefined },
): ScanFilters {
  let isNamesOnly = false;
  let count = SCAN_COUNT_DEFAULT;
  let glob = ANY_KEY;
  let type: number | undefined;
  while (args.remaining > 0) {
    if (namesOnlyWord !== undefined && args.maybeToken(namesOnlyWord)) {
      isNamesOnly = true;
      continue;
    }
    if (args.remaining < 2) fail(SYNTAX_ERROR);
    if (args.maybeToken('COUNT')) count = readScanCount(args);
    else if (args.maybeToken('MATCH')) glob = args.text();
    else if (takesType && args.maybeToken('TYPE')) type = typeNumber(args.text());
    else fail(SYNTAX_ERROR);
  }
  return { count, matches: globOf(glob), filter: glob, type, isNamesOnly };
}

function matchesAll(_key: string): boolean {
  return true;
}

/** The pattern `*` by itself matches the empty key too, unlike any other star. */
export function globOf(glob: string): (key: string) => boolean {
  return glob === ANY_KEY ? matchesAll : compileGlob(glob);
}

/** Reads a number as strtoul does, without blanks and up to a NUL; a negative cursor wraps around as in C. */
export function readScanCursor(args: Args): bigint {
  const digits = cString(args.bytes().toString('latin1')).replace(LEADING_ZEROS, '$1');
  if (!CURSOR.test(digits)) fail(INVALID_CURSOR);
  const cursor = BigInt(digits.startsWith('+') ? digits.slice(1) : digits); // no digits at all are 0
  const magnitude = cursor < 0n ? -cursor : cursor;
  return magnitude > CURSOR_MAX ? fail(INVALID_CURSOR) : BigInt.asUintN(64, cursor);
}

export function readScanCount(args: Args): number {
  const count = clampToSafe(args.integer());
  return count < 1 ? fail(SYNTAX_ERROR) : count;
}

function typeNumber(name: string): number {
  const known = (Object.keys(VALUE_TYPES) as ValueType[]).find((type) => type === name.toLowerCase());
  return known === undefined ? NO_TYPE : VALUE_TYPES[known];
}

export const scan = defineCommand({
  name: 'SCAN',
  group: 'generic',
  since: '2.8.0',
  summary: 'Iterates over the keys of the database.',
  complexity: 'O(1) for every call. O(N) for a complete iteration, where N is the number of keys in the database.',
  flags: ['readonly'],
  args: [
    integer('cursor'),
    optional(after('MATCH', pattern())),
    optional(after('COUNT', integer('count'))),
    optional(after('TYPE', text('type'))),
  ],
  countsLookups: false,
  allKeys: { kind: 'paged', cursorAt: 1, isPerMaster: true },
  run: (view, args): Reply => scanNamespace(view, args, args.database, true),
});

const keys = defineCommand({
  name: 'KEYS',
  group: 'generic',
  since: '1.0.0',
  summary: 'Returns all keys that match a pattern in one reply; SCAN iterates over them instead.',
  complexity: 'O(N) with N being the number of keys in the database.',
  flags: ['readonly'],
  categories: ['dangerous'],
  args: [pattern()],
  countsLookups: false,
  allKeys: {
    kind: 'joined',
    join: (replies) => replies.flatMap(itemsOf),
  },
  run: (view, args): Reply => {
    const glob = args.text();
    return view.keyspace.scan({
      namespace: args.database,
      cursor: 0n,
      count: Infinity,
      matches: globOf(glob),
      filter: glob,
    }).keys;
  },
});

const randomkey = defineCommand({
  name: 'RANDOMKEY',
  group: 'generic',
  since: '1.0.0',
  summary: 'Returns a random key of the database.',
  complexity: 'O(1)',
  flags: ['readonly'],
  args: [],
  countsLookups: false,
  allKeys: {
    kind: 'joined',
    // Partitions have about the same number of keys, so each has the same chance.
    join: (replies, random) => {
      const found = replies.filter((reply) => reply !== null);
      return found[random.u32() % found.length] ?? null;
    },
  },
  run: (view, args): Reply => view.keyspace.randomKey(args.database) ?? null,
});

export const scanCommands = [scan, keys, randomkey];
