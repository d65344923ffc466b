/**
 * Proves from the source of a script that it uses only the keys in `KEYS`, as most scripts of locks and rate limiters
 * do. Pipelined requests for other partitions need not wait for such a script (cluster/pipeline-order.ts).
 *
 * The proof reads tokens and ignores scopes, and it fails for anything that it does not recognize. It requires that:
 * - `redis.call` and `redis.pcall` are only ever called directly, so that all commands are visible;
 * - `KEYS` is only indexed, counted, iterated or unpacked, so that it cannot change;
 * - each key of a command is `KEYS[…]`, `unpack(KEYS)`, or a name that is never bound to anything but such a key.
 *
 * The result for a script that does not compile is arbitrary, because that script uses no keys.
 */

/** The analysis takes linear time, but cannot pause. */
export const ANALYZED_BYTES_MAX = 16 * 1024;

/**
 * The positions from the first to the last key of a command, or null if it may use other keys. `first` is 0 if it has
 * no keys, and `last` is negative if it counts from the end. A word is empty unless it is a literal.
 */
export type KeyRangeOf = (words: readonly string[]) => { readonly first: number; readonly last: number } | null;

const TOKEN = new RegExp(
  [
    /(?:--)?\[(=*)\[.*?(?:\]\1\]|$)/, // a long string or comment
    /--[^\r\n]*|^#![^\n]*/,
    /"(?:\\.|[^"\\])*"?|'(?:\\.|[^'\\])*'?/,
    /\d[\d.]*\w*|\w+|[=~<>]=|\.+|\S/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'gs',
);
const COMMENT = /^(?:--|#!)/;
const OPENING = /^[([{]$/;
const CLOSING = /^[)\]}]$/;
/** Tokens that a list of assigned variables contains only within brackets. */
const OUTSIDE_VARIABLES = /^(?:[)\]};]|local|if|then|else|end|for|do|return)$/;
/** After an operand, these tokens end the expression. */
const AFTER_EXPRESSION = /^(?!and$|or$)[\w;,]*$/;
/** Ways to reach globals without naming them, and the only global that is a string. */
const REFUSED_NAMES = new Set(['_G', 'load', 'loadstring', '_VERSION']);
const READERS = new Set(['ipairs', 'pairs', 'unpack']);

export function usesOnlyDeclaredKeys(source: string, keyRangeOf: KeyRangeOf): boolean {
  const tokens = new Tokens(source);
  const keyNames = namesOfKeys(tokens);
  return tokens.all.every((token, at) => {
    if (token === 'KEYS') return onlyReadsKeys(tokens, at);
    // The name must mean the function of the base library.
    if (READERS.has(token)) return tokens.get(at + 1) === '(' && !['function', '.', ':'].includes(tokens.get(at - 1));
    if (token !== 'redis' && token !== 'server') return !REFUSED_NAMES.has(token);
    if (tokens.get(at + 1) !== '.') return false;
    if (!['call', 'pcall'].includes(tokens.get(at + 2))) return true;
    return tokens.get(at + 3) === '(' && hasDeclaredKeys(tokens, at + 3, keyNames, keyRangeOf);
  });
}

function onlyReadsKeys(tokens: Tokens, at: number): boolean {
  if (tokens.get(at + 1) === '[') return !tokens.mayBeAssigned(tokens.after(at + 1));
  if (tokens.get(at - 1) === '#') return true;
  return READERS.has(tokens.get(at - 2)) && tokens.has(at - 1, '( KEYS )') && isHarmlessReader(tokens, at - 2);
}

/** `ipairs` and `pairs` return the table itself, which only a loop hides from the script. */
function isHarmlessReader(tokens: Tokens, at: number): boolean {
  return tokens.get(at) === 'unpack' || (tokens.get(at - 1) === 'in' && tokens.get(at + 4) === 'do');
}

/** The names that are bound only by `local name = KEYS[…]` or `for _, name in ipairs(KEYS)`. */
function namesOfKeys(tokens: Tokens): ReadonlySet<string> {
  const keys = new Set<string>();
  const others = new Set<string>();
  let isInFunctionHead = false;
  for (const [at, token] of tokens.all.entries()) {
    if (token === 'function' || token === ')') isInFunctionHead = token === 'function';
    if (bindsKey(tokens, at)) keys.add(token);
    else if (isInFunctionHead || tokens.mayBeAssigned(at + 1)) others.add(token);
  }
  // A method has the parameter `self` without naming it.
  return new Set([...keys].filter((name) => !others.has(name) && name !== 'self'));
}

function bindsKey(tokens: Tokens, at: number): boolean {
  if (tokens.get(at - 3) === 'for')
    return tokens.has(at + 1, 'in ipairs ( KEYS )') || tokens.has(at + 1, 'in pairs ( KEYS )');
  if (tokens.get(at - 1) !== 'local' || !tokens.has(at + 1, '= KEYS [')) return false;
  return AFTER_EXPRESSION.test(tokens.get(tokens.after(at + 3)));
}

/** `opening`: the parenthesis before the words of a command. */
function hasDeclaredKeys(tokens: Tokens, opening: number, keyNames: ReadonlySet<string>, rangeOf: KeyRangeOf): boolean {
  const args = tokens.argumentsAt(opening);
  const range = rangeOf(args.map((text) => /^["']([\w.]+)["']$/.exec(text)?.[1] ?? ''));
  if (range === null || range.first === 0) return range !== null;
  // The last expression may yield several values, so no key may lie behind it unless it is a key itself.
  if (args.length <= Math.max(range.first, range.last)) return false;
  return args
    .slice(range.first, range.last < 0 ? args.length : range.last + 1)
    .every((text) => text === 'KEYS [' || text === 'unpack ( KEYS )' || keyNames.has(text));
}

class Tokens {
  readonly all: readonly string[];
  /** By the position of an opening bracket: that of its closing one. */
  readonly #closing = new Map<number, number>();
  /** The positions from which the rest of a list of variables may lead to `=` or `in`. */
  readonly #beforeAssignment = new Set<number>();

  constructor(source: string) {
    this.all = (source.match(TOKEN) ?? []).filter((token) => !COMMENT.test(token));
    const closings: number[] = [];
    for (let at = this.all.length - 1; at >= 0; at--) {
      const token = this.get(at);
      if (CLOSING.test(token)) closings.push(at);
      if (OPENING.test(token)) this.#closing.set(at, closings.pop() ?? at);
      const goesOn = !OUTSIDE_VARIABLES.test(token) && this.#beforeAssignment.has(this.after(at));
      if (token === '=' || token === 'in' || goesOn) this.#beforeAssignment.add(at);
    }
  }

  get(at: number): string {
    return this.all[at] ?? '';
  }

  /** `text`: tokens with spaces between them. */
  has(at: number, text: string): boolean {
    return text.split(' ').every((token, i) => this.get(at + i) === token);
  }

  /** The position after a token, or after the brackets that it opens. */
  after(at: number): number {
    return (this.#closing.get(at) ?? at) + 1;
  }

  /** True if the variable that ends before this position may get a value there. */
  mayBeAssigned(at: number): boolean {
    return this.#beforeAssignment.has(at) && ['=', 'in', ','].includes(this.get(at));
  }

  /** The text of each argument. Brackets are shortened to the opening one, except for `( KEYS )`. */
  argumentsAt(opening: number): readonly string[] {
    const args: string[][] = [[]];
    for (let at = opening + 1; at < this.after(opening) - 1; at = this.after(at)) {
      // The commas in the body of a function separate no arguments.
      if (this.get(at) === 'function') return [];
      if (this.get(at) === ',') args.push([]);
      else args.at(-1)?.push(this.has(at, '( KEYS )') ? '( KEYS )' : this.get(at));
    }
    return args.map((parts) => parts.join(' '));
  }
}
