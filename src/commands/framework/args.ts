/**
 * Reads the arguments of one command from left to right. A hot path (benchmark: SET/GET in compat/bench): one instance
 * serves all evaluations of a partition, and reading a key or a short value allocates its string and nothing else.
 *
 * The dispatcher has checked the arity, so mandatory arguments are there; reading past the end is a syntax error. An
 * argument of the wrong form throws ReplyError with Redis's text.
 */
import type { Timestamp } from '../../base/ids.ts';
import { latin1Of } from '../../base/latin1.ts';
import { BAD_TIMESTAMP, fail, NOT_A_FLOAT, NOT_AN_INTEGER, SYNTAX_ERROR } from '../../resp/errors.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import { type LongDouble, parseLongDouble } from '../../values/float.ts';
import { clampToSafe, type Int64, parseInt64 } from '../../values/integer.ts';
import { stringFromBytes } from '../../values/string.ts';
import type { Namespace, StringValue } from '../../values/value.ts';

const LOWER_CASE = 0x20;
const UPPER_A = 0x41;
const UPPER_Z = 0x5a;
const NO_ARGUMENTS: readonly Buffer[] = [];

export class Args {
  /** True if a script calls the commands. */
  readonly isInScript: boolean;
  #argv: readonly Buffer[] = NO_ARGUMENTS;
  #next = 1;
  #database: Namespace = 0;

  constructor(isInScript = false) {
    this.isInScript = isInScript;
  }

  /**
   * Starts over with another command. `argv[0]` is its name; the buffers are only read, and valid until the next reset.
   */
  reset(argv: readonly Buffer[], database: Namespace): this {
    this.#argv = argv;
    this.#next = 1;
    this.#database = database;
    return this;
  }

  /** The database that the session selected. */
  get database(): Namespace {
    return this.#database;
  }

  /** All arguments, with the command's name. */
  get argv(): readonly Buffer[] {
    return this.#argv;
  }

  /** Arguments that were not read yet. */
  get remaining(): number {
    return this.#argv.length - this.#next;
  }

  /** A negative `count` moves backwards. */
  skip(count: number): void {
    this.#next += count;
  }

  /** The next argument itself: must be copied to outlive the call. */
  bytes(): Buffer {
    const bytes = this.#argv[this.#next++];
    return bytes === undefined ? fail(SYNTAX_ERROR) : bytes;
  }

  /** One character per byte. */
  key(): string {
    return latin1Of(this.bytes());
  }

  /** One character per byte. */
  text(): string {
    return latin1Of(this.bytes());
  }

  /** A copy in the form that keys hold. */
  value(): StringValue {
    return stringFromBytes(this.bytes());
  }

  /** Any 64-bit integer. */
  integer(): Int64 {
    return parseInt64(this.bytes()) ?? fail(NOT_AN_INTEGER);
  }

  /** An integer from `least` on, limited to the safe ones; anything else fails with `error`. */
  atLeast(least: number, error: ErrorReply): number {
    const number = parseInt64(this.bytes());
    return number === undefined || number < least ? fail(error) : clampToSafe(number);
  }

  longDouble(): LongDouble {
    return parseLongDouble(this.text()) ?? fail(NOT_A_FLOAT);
  }

  /** Takes the next argument if it is this word, ignoring case. `token` is upper case. */
  maybeToken(token: string): boolean {
    const bytes = this.#argv[this.#next];
    if (bytes === undefined || !isToken(bytes, token)) return false;
    this.#next += 1;
    return true;
  }

  /** Throws a syntax error if an argument is left. */
  end(): void {
    if (this.remaining > 0) fail(SYNTAX_ERROR);
  }
}

/**
 * True if the bytes are this word, ignoring case. `token` is upper case and has letters, digits and underscores only.
 */
export function isToken(bytes: Uint8Array, token: string): boolean {
  if (bytes.length !== token.length) return false;
  for (let i = 0; i < token.length; i++) {
    const wanted = token.charCodeAt(i);
    const byte = bytes[i] ?? 0;
    if (byte === wanted) continue;
    if (wanted < UPPER_A || wanted > UPPER_Z || byte !== (wanted | LOWER_CASE)) return false;
  }
  return true;
}

/** A safe integer from `least` to `most`. Throws ReplyError with `error` for any other word, or for none. */
export function mustIntegerIn(word: Buffer | undefined, least: number, most: number, error: ErrorReply): number {
  const value = word && parseInt64(word);
  return typeof value === 'number' && value >= least && value <= most ? value : fail(error);
}

/** A timestamp as KAHUNA.TIME answers it. */
export function mustTimestamp(word: Buffer | undefined): Timestamp {
  return mustIntegerIn(word, 1, Infinity, BAD_TIMESTAMP);
}
