/** The arguments of LMPOP, ZMPOP and their blocking forms (t_list.c, t_zset.c, Redis 7.2). */
import { COUNT_NOT_POSITIVE, fail, KEY_COUNT_NOT_POSITIVE, SYNTAX_ERROR } from '../../resp/errors.ts';
import { clampToSafe, parseInt64 } from '../../values/integer.ts';
import type { Args } from '../framework/args.ts';
import { type KeyRef, readKeyRef } from './elements.ts';

export interface MultiPop<End> {
  readonly keyRefs: readonly KeyRef[];
  /** The end from which elements are taken. */
  readonly end: End;
  readonly count: number;
}

/** Reads `numkeys key [key …] end [COUNT count]`. */
export function readMultiPop<End>(args: Args, readEnd: (args: Args) => End): MultiPop<End> {
  return { keyRefs: readKeyRefs(args), end: readEnd(args), count: readCount(args) };
}

function readKeyRefs(args: Args): readonly KeyRef[] {
  const count = parseInt64(args.bytes());
  if (count === undefined || count < 1) fail(KEY_COUNT_NOT_POSITIVE);
  if (count >= args.remaining) fail(SYNTAX_ERROR);
  const keyRefs: KeyRef[] = [];
  for (let i = 0; i < count; i++) keyRefs.push(readKeyRef(args));
  return keyRefs;
}

function readCount(args: Args): number {
  if (args.remaining === 0) return 1;
  if (!args.maybeToken('COUNT')) fail(SYNTAX_ERROR);
  const count = parseInt64(args.bytes());
  if (count === undefined || count < 1) fail(COUNT_NOT_POSITIVE);
  args.end();
  return clampToSafe(count);
}
