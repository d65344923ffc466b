/**
 * Parses the first line `#!lua flags=…` of a script; its words are split like in sdssplitargs (eval.c
 * evalExtractShebangFlags).
 */
import { splitQuotedWords } from '../base/quoted-words.ts';
import { ErrorReply } from '../resp/reply.ts';
import { SCRIPT_FLAGS } from './library.ts';

const NEWLINE = 0x0a;
const NUL = 0;

export interface Shebang {
  /**
   * Length of the line without its line end; 0 if there is none. The rest is the program, so its line numbers do not
   * change.
   */
  readonly length: number;
  /** Null without such a line: then the script may write, and each of its commands is checked by itself. */
  readonly flags: readonly string[] | null;
}

const NONE: Shebang = { length: 0, flags: null };

/** The flags that a script declares. Null if it is unknown, or has no valid line `#!lua`. */
export function declaredFlags(body: Uint8Array | undefined): Shebang['flags'] {
  const shebang = body === undefined ? NONE : parseShebang(body);
  return shebang instanceof ErrorReply ? null : shebang.flags;
}

export function parseShebang(body: Uint8Array): Shebang | ErrorReply {
  if (body[0] !== 0x23 || body[1] !== 0x21) return NONE;
  const end = body.indexOf(NEWLINE);
  const nul = body.indexOf(NUL);
  // C's strchr finds nothing after a NUL.
  if (end === -1 || (nul !== -1 && nul < end)) return new ErrorReply('ERR Invalid script shebang');
  const words = splitQuotedWords(Buffer.from(body.subarray(0, end)).toString('latin1'));
  if (words === null) return new ErrorReply('ERR Invalid engine in script shebang');
  const [engine = '', ...options] = words;
  if (engine !== '#!lua') return new ErrorReply(`ERR Unexpected engine in script shebang: ${engine}`);
  const flags: string[] = [];
  for (const option of options) {
    if (!option.startsWith('flags=')) {
      return new ErrorReply(`ERR Unknown lua shebang option: ${option}`);
    }
    const list = option.slice('flags='.length);
    for (const flag of list === '' ? [] : list.split(',')) {
      if (!SCRIPT_FLAGS.some((known) => known === flag))
        return new ErrorReply(`ERR Unexpected flag in script shebang: ${flag}`);
      flags.push(flag);
    }
  }
  return { length: end, flags };
}
