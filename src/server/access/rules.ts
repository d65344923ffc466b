/**
 * The rules of one user in the syntax of ACL SETUSER, as Redis 7.2 reads and shows them (acl.c). This file validates
 * them as text; rights.ts compiles them into rights. Texts have one character per byte.
 *
 * A user has passwords and selectors. Each selector has key patterns, channel patterns and an ordered list of commands
 * that are allowed or not; a request must be allowed by one selector as a whole. The first selector is the user's own,
 * the others stand in parentheses.
 *
 * A later rule about a command or category replaces an earlier one about the same command or category, so that the list
 * stays short. This changes nothing, since the last rule counts.
 */
import { createHash } from 'node:crypto';
import { splitQuotedWords } from '../../base/quoted-words.ts';

/** Uses of keys that a key pattern can allow. */
export const USE = { read: 1, write: 2, both: 3 } as const;

export interface KeyPattern {
  readonly glob: string;
  /** Bits of USE. */
  readonly uses: number;
}

export interface Selector {
  readonly isAllKeys: boolean;
  readonly keys: readonly KeyPattern[];
  readonly isAllChannels: boolean;
  readonly channels: readonly string[];
  /** Commands that no rule names are allowed, those of later versions too. */
  readonly isAllCommands: boolean;
  /** `+get`, `-config|set`, `+@read`, in lower case, in order. */
  readonly commands: readonly string[];
}

export interface UserRules {
  readonly isOn: boolean;
  /** Any password is accepted. */
  readonly isOpen: boolean;
  /** RESTORE checks what this user sends. Kahuna always checks; the word is kept and shown. */
  readonly isSanitized: boolean;
  /** SHA-256 digests as 64 hex digits. */
  readonly passwords: readonly string[];
  /** At least one. */
  readonly selectors: readonly [Selector, ...Selector[]];
}

/** The commands and categories that rules may name. */
export interface CommandNames {
  /** By full name in lower case: `get`, `config|get`. */
  has(name: string): boolean;
  hasSubcommands(name: string): boolean;
  hasCategory(name: string): boolean;
}

export interface RuleContext {
  readonly names: CommandNames;
  /** `acl-pubsub-default` is allchannels. */
  readonly isAllChannels: boolean;
}

/** Rules of one user: patterns, commands, passwords and selectors together. */
const RULES_MAX = 1_000;

/** Why a rule is refused, in Redis's words. */
export class RuleError extends Error {}

const UNKNOWN_NAME = 'Unknown command or category name in ACL';
const SYNTAX = 'Syntax error';
const NO_DATABASE_RULES = 'Users cannot be limited to databases; limit them with key patterns instead';
const BAD_DIGEST = 'The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters';
const KEYS_USELESS =
  "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. " +
  "Try 'resetkeys' to start with an empty list of patterns";
const CHANNELS_USELESS =
  "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. " +
  "Try 'resetchannels' to start with an empty list of channels";

export function newSelector(isAllChannels: boolean): Selector {
  return { isAllKeys: false, keys: [], isAllChannels, channels: [], isAllCommands: false, commands: [] };
}

export function newRules({ isAllChannels }: Pick<RuleContext, 'isAllChannels'>): UserRules {
  const selectors = [newSelector(isAllChannels)] as const;
  return { isOn: false, isOpen: false, isSanitized: true, passwords: [], selectors };
}

export function passwordDigest(password: Uint8Array): string {
  return createHash('sha256').update(password).digest('hex');
}

/**
 * The rules after these words, each an argument of ACL SETUSER. Throws RuleError with the whole message, which names
 * the word; none of the words takes effect then.
 */
export function changedRules(rules: UserRules, words: readonly string[], context: RuleContext): UserRules {
  let changed = rules;
  for (const word of joinParentheses(words)) {
    try {
      changed = applyRule(changed, word, context);
    } catch (error) {
      if (!(error instanceof RuleError)) throw error;
      throw new RuleError(`Error in ACL SETUSER modifier '${word}': ${error.message}`);
    }
  }
  return changed;
}

/**
 * The rules of a new user from one line of a file (acl.c ACLLoadFromFile). The problems name no word that may hold a
 * password; after the first one of a line, only unknown commands are also reported. `firstWrong` counts from 1.
 */
export function rulesOfWords(
  words: readonly string[],
  context: RuleContext,
): { readonly rules: UserRules; readonly problems: readonly string[]; readonly firstWrong: number | null } {
  let rules = newRules(context);
  const problems: string[] = [];
  let isBroken = false;
  let firstWrong: number | null = null;
  try {
    for (const [i, word] of joinParentheses(words).entries()) {
      try {
        rules = applyRule(rules, word, context);
      } catch (error) {
        if (!(error instanceof RuleError)) throw error;
        if (error.message === UNKNOWN_NAME) problems.push(`Error in applying operation '${word}': ${UNKNOWN_NAME}`);
        else if (!isBroken) problems.push(error.message);
        firstWrong ??= i + 1;
        isBroken ||= error.message !== UNKNOWN_NAME;
      }
    }
  } catch (error) {
    if (!(error instanceof RuleError)) throw error;
    problems.push('Unmatched parenthesis in selector definition');
  }
  return { rules, problems, firstWrong };
}

/** A selector may be spread over several arguments. */
function joinParentheses(words: readonly string[]): readonly string[] {
  const joined: string[] = [];
  let open: string[] | null = null;
  for (const word of words) {
    if (open !== null) open.push(word);
    else if (word.startsWith('(') && !word.endsWith(')')) open = [word];
    else joined.push(word);
    if (open !== null && open.length > 1 && word.endsWith(')')) {
      joined.push(open.join(' '));
      open = null;
    }
  }
  if (open !== null) throw new RuleError(`Unmatched parenthesis in acl selector starting at '${open[0] ?? ''}'.`);
  return joined;
}

/** One rule. Throws RuleError with the bare reason. */
function applyRule(rules: UserRules, word: string, context: RuleContext): UserRules {
  const [first] = word;
  if (first === undefined) return rules;
  if (countRules(rules) >= RULES_MAX) throw new RuleError(`A user has at most ${RULES_MAX} rules`);
  const { passwords } = rules;
  if (first === '>' || first === '#') {
    const digest = digestIn(word);
    return { ...rules, isOpen: false, passwords: passwords.includes(digest) ? passwords : [...passwords, digest] };
  }
  if (first === '<' || first === '!') {
    const digest = digestIn(word);
    if (!passwords.includes(digest)) {
      throw new RuleError('The password you are trying to remove from the user does not exist');
    }
    return { ...rules, passwords: passwords.filter((one) => one !== digest) };
  }
  const [own, ...others] = rules.selectors;
  if (first === '(' && word.endsWith(')')) return { ...rules, selectors: [own, ...others, selectorIn(word, context)] };
  switch (word.toLowerCase()) {
    case 'on':
      return { ...rules, isOn: true };
    case 'off':
      return { ...rules, isOn: false };
    case 'nopass':
      return { ...rules, isOpen: true, passwords: [] };
    case 'resetpass':
      return { ...rules, isOpen: false, passwords: [] };
    case 'sanitize-payload':
      return { ...rules, isSanitized: true };
    case 'skip-sanitize-payload':
      return { ...rules, isSanitized: false };
    case 'clearselectors':
      return { ...rules, selectors: [own] };
    case 'reset':
      return newRules(context);
    default:
      return { ...rules, selectors: [changedSelector(own, word, context.names), ...others] };
  }
}

function countRules({ passwords, selectors }: UserRules): number {
  let count = passwords.length + selectors.length;
  for (const { keys, channels, commands } of selectors) count += keys.length + channels.length + commands.length;
  return count;
}

function digestIn(word: string): string {
  const rest = word.slice(1);
  if (word.startsWith('>') || word.startsWith('<')) return passwordDigest(Buffer.from(rest, 'latin1'));
  if (!/^[0-9a-f]{64}$/.test(rest)) throw new RuleError(BAD_DIGEST);
  return rest;
}

function selectorIn(word: string, { names }: RuleContext): Selector {
  // Redis takes a selector with an open quote for an empty one.
  const words = splitQuotedWords(word.slice(1, -1)) ?? [];
  let selector = newSelector(false);
  for (const one of words) selector = changedSelector(selector, one, names);
  return selector;
}

function changedSelector(selector: Selector, word: string, names: CommandNames): Selector {
  switch (word.toLowerCase()) {
    case 'allkeys':
    case '~*':
      return { ...selector, isAllKeys: true, keys: [] };
    case 'resetkeys':
      return { ...selector, isAllKeys: false, keys: [] };
    case 'allchannels':
    case '&*':
      return { ...selector, isAllChannels: true, channels: [] };
    case 'resetchannels':
      return { ...selector, isAllChannels: false, channels: [] };
    case 'allcommands':
    case '+@all':
      return { ...selector, isAllCommands: true, commands: [] };
    case 'nocommands':
    case '-@all':
      return { ...selector, isAllCommands: false, commands: [] };
    // Valkey 9.1 saves this word for each user that may use all databases, as every user does here.
    case 'alldbs':
      return selector;
    default:
  }
  if (/^(resetdbs$|db=)/i.test(word)) throw new RuleError(NO_DATABASE_RULES);
  const [first] = word;
  if (first === '~' || first === '%') {
    if (selector.isAllKeys) throw new RuleError(KEYS_USELESS);
    return { ...selector, keys: withPattern(selector.keys, keyPatternIn(word)) };
  }
  if (first === '&') {
    if (selector.isAllChannels) throw new RuleError(CHANNELS_USELESS);
    const glob = withoutBlanks(word.slice(1));
    const { channels } = selector;
    return channels.includes(glob) ? selector : { ...selector, channels: [...channels, glob] };
  }
  if (first !== '+' && first !== '-') throw new RuleError(SYNTAX);
  return { ...selector, commands: withCommand(selector.commands, first, commandIn(word, names)) };
}

function keyPatternIn(word: string): KeyPattern {
  if (word.startsWith('~')) return { glob: withoutBlanks(word.slice(1)), uses: USE.both };
  // Redis takes `%R` alone for the empty pattern.
  const [, letters, glob = ''] = /^%(r|w|rw|wr)(?:~([^]*))?$/i.exec(word) ?? [];
  if (letters === undefined) throw new RuleError(SYNTAX);
  const uses = (/r/i.test(letters) ? USE.read : 0) | (/w/i.test(letters) ? USE.write : 0);
  return { glob: withoutBlanks(glob), uses };
}

function withPattern(keys: readonly KeyPattern[], { glob, uses }: KeyPattern): readonly KeyPattern[] {
  if (!keys.some((one) => one.glob === glob)) return [...keys, { glob, uses }];
  return keys.map((one) => (one.glob === glob ? { glob, uses: one.uses | uses } : one));
}

/** Spaces would end the pattern where the rules are shown. */
function withoutBlanks(glob: string): string {
  if (hasBlanks(glob)) throw new RuleError(SYNTAX);
  return glob;
}

export function hasBlanks(text: string): boolean {
  return /[\0 \t-\r]/.test(text);
}

/** The full name or `@category` of a rule, in lower case. */
function commandIn(word: string, names: CommandNames): string {
  const name = word.slice(1).toLowerCase();
  if (name.startsWith('@')) {
    if (!names.hasCategory(name.slice(1))) throw new RuleError(UNKNOWN_NAME);
    return name;
  }
  if (word.startsWith('-') || !name.includes('|')) {
    if (!names.has(name)) throw new RuleError(UNKNOWN_NAME);
    return name;
  }
  const bar = name.lastIndexOf('|');
  const container = name.slice(0, bar);
  if (!names.has(container)) throw new RuleError(UNKNOWN_NAME);
  if (container.includes('|')) throw new RuleError('Allowing first-arg of a subcommand is not supported');
  if (bar === name.length - 1) throw new RuleError(SYNTAX);
  // Without subcommands, the word after the bar is a first argument: `+select|0`.
  if (names.hasSubcommands(container) && !names.has(name)) throw new RuleError(UNKNOWN_NAME);
  return name;
}

/** A rule about a command replaces those about its subcommands, too. */
function withCommand(commands: readonly string[], sign: '+' | '-', name: string): readonly string[] {
  const others = commands.filter((one) => one.slice(1) !== name && !one.startsWith(`${name}|`, 1));
  return [...others, `${sign}${name}`];
}

// ---------------------------------------------------------------------------------------------------------------
// Canonical form

/** The rules as ACL LIST shows them; `changedRules` parses them back into the same rules. */
export function describeRules(rules: UserRules): string {
  const [own, ...others] = rules.selectors;
  return [
    ...flagsOf(rules),
    ...rules.passwords.map((digest) => `#${digest}`),
    describeSelector(own),
    ...others.map((selector) => `(${describeSelector(selector)})`),
  ].join(' ');
}

export function flagsOf({ isOn, isOpen, isSanitized }: UserRules): readonly string[] {
  const payload = isSanitized ? 'sanitize-payload' : 'skip-sanitize-payload';
  return [isOn ? 'on' : 'off', ...(isOpen ? ['nopass'] : []), payload];
}

function describeSelector(selector: Selector): string {
  const reset = selector.isAllChannels ? '' : 'resetchannels';
  return [keysOf(selector), reset, channelsOf(selector), commandsOf(selector)].filter((part) => part !== '').join(' ');
}

export function keysOf({ isAllKeys, keys }: Selector): string {
  return isAllKeys ? '~*' : keys.map(({ glob, uses }) => `${PREFIXES[uses] ?? ''}${glob}`).join(' ');
}

const PREFIXES: Readonly<Record<number, string>> = { [USE.read]: '%R~', [USE.write]: '%W~', [USE.both]: '~' };

export function channelsOf({ isAllChannels, channels }: Selector): string {
  return isAllChannels ? '&*' : channels.map((glob) => `&${glob}`).join(' ');
}

export function commandsOf({ isAllCommands, commands }: Selector): string {
  return [isAllCommands ? '+@all' : '-@all', ...commands].join(' ');
}
