/** The arguments of SORT and SORT_RO (sort.c, Redis 7.2). */
import { fail, SYNTAX_ERROR } from '../../resp/errors.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import { clampToSafe, parseInt64 } from '../../values/integer.ts';
import { type Args, isToken } from '../framework/args.ts';
import { SORT_BY_DENIED, SORT_GET_DENIED } from './errors.ts';
import { Pattern } from './pattern.ts';

export interface SortOptions {
  readonly isDescending: boolean;
  /** Weights are texts, not numbers. */
  readonly isAlphabetic: boolean;
  readonly first: number;
  /** Negative: all. */
  readonly count: number;
  /** False after BY with a pattern that names one key only: then the elements stay as they are. */
  readonly isSorted: boolean;
  /** Where the weight of an element is found; null: the element is its own weight. */
  readonly by: Pattern | null;
  readonly gets: readonly Pattern[];
  /** The key that takes the answer. */
  readonly destination: string | null;
}

export function readSortOptions(args: Args, takesDestination: boolean): SortOptions {
  let isDescending = false;
  let isAlphabetic = false;
  let first = 0;
  let count = -1;
  let isSorted = true;
  let by: Pattern | null = null;
  let destination: string | null = null;
  const gets: Pattern[] = [];
  while (args.remaining > 0) {
    if (args.maybeToken('ASC')) isDescending = false;
    else if (args.maybeToken('DESC')) isDescending = true;
    else if (args.maybeToken('ALPHA')) isAlphabetic = true;
    else if (args.remaining > 2 && args.maybeToken('LIMIT')) {
      first = clampToSafe(args.integer());
      count = clampToSafe(args.integer());
    } else if (takesDestination && args.remaining > 1 && args.maybeToken('STORE')) destination = args.key();
    else if (args.remaining > 1 && args.maybeToken('BY')) {
      by = new Pattern(args.text());
      if (!by.hasWildcard) isSorted = false;
    } else if (args.remaining > 1 && args.maybeToken('GET')) gets.push(new Pattern(args.text()));
    else fail(SYNTAX_ERROR);
  }
  return { isDescending, isAlphabetic, first, count, isSorted, by, gets, destination };
}

/** Words after an option that are no options themselves. */
const ARGUMENT_COUNTS: Readonly<Record<string, number>> = { LIMIT: 2, GET: 1, BY: 1 };

/** Indices of the keys that the request names: what it sorts, and the last destination (db.c sortGetKeys). */
export function sortedKeys(argv: readonly Uint8Array[]): readonly number[] {
  let destination = 0;
  for (let i = 2; i < argv.length; i++) {
    const word = argv[i] as Uint8Array;
    const option = Object.keys(ARGUMENT_COUNTS).find((name) => isToken(word, name));
    if (option !== undefined) i += ARGUMENT_COUNTS[option] ?? 0;
    else if (i + 1 < argv.length && isToken(word, 'STORE')) destination = i + 1;
  }
  return destination === 0 ? [1] : [1, destination];
}

/**
 * BY and GET need the right to read all keys. As in Redis, the first such option or syntax error counts (sort.c
 * sortCommandGeneric).
 */
export function patternDenial(argv: readonly Buffer[]): ErrorReply | null {
  for (let i = 2; i < argv.length; i++) {
    const word = argv[i] as Buffer;
    const next = argv[i + 1];
    if (['ASC', 'DESC', 'ALPHA'].some((one) => isToken(word, one))) continue;
    if (next === undefined) return null;
    if (isToken(word, 'GET')) return SORT_GET_DENIED;
    if (isToken(word, 'BY') && next.includes('*')) return SORT_BY_DENIED;
    if (isToken(word, 'BY') || isToken(word, 'STORE')) i++;
    else if (isToken(word, 'LIMIT') && parseInt64(next) !== undefined && i + 2 < argv.length) i += 2;
    else return null;
  }
  return null;
}
