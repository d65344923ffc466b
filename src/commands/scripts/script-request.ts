/** The arguments that EVAL, FCALL and their variants have in common. */
import { fail, KEY_COUNT_TOO_BIG } from '../../resp/errors.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import type { Library } from '../../scripting/library.ts';
import { parseInt64 } from '../../values/integer.ts';
import { integer, key, many, optional, text } from '../framework/grammar.ts';
import { KEY_COUNT_NEGATIVE } from './errors.ts';
import type { ScriptClient } from './read-keys.ts';

/** Redis's remarks on the keys of scripts and functions. */
export const WORST_WRITE = 'We cannot tell how the keys will be used so we assume the worst, RW and UPDATE';
export const WORST_READ = 'We cannot tell how the keys will be used so we assume the worst, RO and ACCESS';

export const SCRIPT_FLAGS = ['noscript', 'stale', 'skip_monitor', 'no_mandatory_keys'] as const;
export const KEYS_AND_ARGUMENTS = [integer('numkeys'), optional(many(key())), optional(many(text('arg')))];

/** The index of the first key in a request. */
export const FIRST_KEY = 3;

/** A request to run a script or a function. */
export interface Script {
  /** SHA1 of the script, or name of the function. */
  readonly name: string;
  /** Empty for a function. */
  readonly body: Buffer;
  /** The library of the function; null for a script. */
  readonly library: Library | null;
  readonly argv: readonly Buffer[];
  readonly keyCount: number;
  readonly readOnly: boolean;
  readonly client: ScriptClient;
}

/** `numkeys` of a request. Throws ReplyError, `notANumber` if it is not a number. */
export function keyCountOf(argv: readonly Buffer[], notANumber: ErrorReply): number {
  const count = parseInt64(argv[2] ?? Buffer.alloc(0)) ?? fail(notANumber);
  if (count > argv.length - FIRST_KEY) fail(KEY_COUNT_TOO_BIG);
  if (count < 0) fail(KEY_COUNT_NEGATIVE);
  return Number(count);
}
