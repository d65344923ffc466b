/**
 * The rights of a user. Only this file decides whether a command is allowed, for every path that it can take (checks as
 * ACLSelectorCheckCmd in acl.c of Redis 7.2). Cost: one set lookup per selector, and the user's patterns for each key.
 * A user who may do everything has no rights object at all, so that its commands are not checked.
 */
import { keyIndicesIfValid, keyUse } from '../../commands/framework/key-indices.ts';
import type { KeyFlag, KeyUse } from '../../commands/framework/key-uses.ts';
import { resultOrError } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { compileGlob } from '../../resp/glob.ts';
import { isKeyword, textAt } from '../arguments.ts';
import { type CommandEntry, ENTRY } from '../command-entry.ts';
import type { CommandTable } from '../command-table.ts';
import { type Selector, USE, type UserRules } from './rules.ts';

export interface Denial {
  readonly reason: 'command' | 'key' | 'channel';
  /** Index in argv of the key or channel; 0 for a command. */
  readonly at: number;
}

/** Null for a user who may do everything. */
export function rightsOf({ selectors }: UserRules, table: CommandTable): Rights | null {
  if (selectors.some(isUnlimited)) return null;
  return new Rights(
    selectors.map((selector) => new SelectorRights(selector, table)),
    table,
  );
}

function isUnlimited({ isAllKeys, isAllChannels, isAllCommands, commands }: Selector): boolean {
  return isAllKeys && isAllChannels && isAllCommands && commands.length === 0;
}

export class Rights {
  readonly #selectors: readonly SelectorRights[];
  readonly #table: CommandTable;

  constructor(selectors: readonly SelectorRights[], table: CommandTable) {
    this.#selectors = selectors;
    this.#table = table;
  }

  get readPatterns(): readonly string[] {
    return this.#selectors.flatMap((selector) => selector.patternsFor(USE.read));
  }

  allows(argv: readonly Buffer[]): boolean {
    const entry = this.#table.resolve(argv);
    return entry !== undefined && this.denial(entry, argv) === null;
  }

  /**
   * Null if the request is allowed. Of several selectors, the one that came closest to allowing it says what is
   * missing: a channel counts more than a key, a key more than a command, and a later one more than an earlier one.
   */
  denial(entry: CommandEntry, argv: readonly Buffer[]): Denial | null {
    const named = namedIn(entry, argv);
    let nearest: Denial = { reason: 'command', at: 0 };
    for (const selector of this.#selectors) {
      const denial = selector.denial(entry, argv, named);
      if (denial === null) return null;
      const isNearer = RANKS[denial.reason] - RANKS[nearest.reason] || denial.at - nearest.at;
      if (isNearer > 0) nearest = denial;
    }
    return nearest;
  }

  /** Some selector allows the client to stay subscribed to this. */
  allowsChannel(channel: string, isPattern: boolean): boolean {
    return this.#selectors.some((selector) => selector.allowsChannel(channel, isPattern));
  }

  /** Some selector allows the request with any keys, and to read all keys. */
  canReadAllKeys(entry: CommandEntry, argv: readonly Buffer[]): boolean {
    return this.#canUseAllKeys(USE.read, entry, argv);
  }

  /** The same for writing. */
  canWriteAllKeys(entry: CommandEntry, argv: readonly Buffer[]): boolean {
    return this.#canUseAllKeys(USE.write, entry, argv);
  }

  #canUseAllKeys(use: number, entry: CommandEntry, argv: readonly Buffer[]): boolean {
    return this.#selectors.some(
      (selector) =>
        selector.patternsFor(use).includes('*') && selector.denial(entry, argv, namedIn(entry, argv)) === null,
    );
  }
}

const RANKS: Readonly<Record<Denial['reason'], number>> = { command: 1, key: 2, channel: 3 };

/** The keys, key prefixes and channels that a request names. */
interface Named {
  readonly keys: readonly { readonly at: number; readonly uses: number }[];
  readonly prefixes: readonly { readonly at: number; readonly prefix: string }[];
  readonly channels: readonly number[];
  /** The channels are patterns: only the same pattern allows them. */
  readonly isPattern: boolean;
}

const USES: Readonly<Partial<Record<KeyFlag, number>>> = {
  access: USE.read,
  insert: USE.write,
  update: USE.write,
  delete: USE.write,
};

function usesOf(use: KeyUse): number {
  let uses = 0;
  for (const flag of use) uses |= USES[flag] ?? 0;
  return uses;
}

function namedIn(entry: CommandEntry, argv: readonly Buffer[]): Named {
  const channels = entry.session?.channels;
  if (channels !== undefined) {
    const end = channels === 'first' ? 2 : argv.length;
    const at = argv.map((_, i) => i).slice(1, end);
    return { keys: [], prefixes: [], channels: at, isPattern: channels === 'patterns' };
  }
  return { keys: keysIn(entry, argv), prefixes: prefixesIn(entry, argv), channels: [], isPattern: false };
}

/** None if they cannot be found: the command itself refuses such a request. The same holds for prefixes. */
function keysIn({ spec }: CommandEntry, argv: readonly Buffer[]): Named['keys'] {
  // Shard channels have the positions of keys only because they are routed like keys.
  if (spec.keyUses[0].includes('not_key')) return [];
  return keyIndicesIfValid(spec, argv).map((at, i) => ({ at, uses: usesOf(keyUse(spec, argv, i)) }));
}

/** KAHUNA.SCAN cursor … PREFIX prefix, and KAHUNA.WATCH revision PREFIX prefix: the first such word counts. */
function prefixesIn({ spec: { readsPrefix } }: CommandEntry, argv: readonly Buffer[]): Named['prefixes'] {
  if (readsPrefix === false) return [];
  if (readsPrefix !== true) {
    const named = resultOrError(() => readsPrefix(argv));
    return named instanceof ErrorReply ? [] : [named];
  }
  const word = argv.findIndex((argument, i) => i > 1 && i % 2 === 0 && isKeyword(argument, 'PREFIX'));
  return word === -1 || word + 1 >= argv.length ? [] : [{ at: word + 1, prefix: textAt(argv, word + 1) }];
}

interface KeyMatcher {
  readonly uses: number;
  readonly matches: (key: string) => boolean;
  /** The pattern ends with a star: every extension of a matching name matches too. */
  readonly isOpen: boolean;
}

class SelectorRights {
  readonly #selector: Selector;
  readonly #table: CommandTable;
  readonly #keys: readonly KeyMatcher[];
  readonly #channels: readonly ((channel: string) => boolean)[];
  /** Full names; null before the first request. */
  #commands: Commands | null = null;

  constructor(selector: Selector, table: CommandTable) {
    this.#selector = selector;
    this.#table = table;
    this.#keys = selector.keys.map(({ glob, uses }) => ({
      uses,
      matches: compileGlob(glob),
      isOpen: /(^|[^\\])(\\\\)*\*$/.test(glob) && !/\[[^\]]*$/.test(glob),
    }));
    this.#channels = selector.channels.map((glob) => compileGlob(glob));
  }

  patternsFor(use: number): readonly string[] {
    const { isAllKeys, keys } = this.#selector;
    return isAllKeys ? ['*'] : keys.filter(({ uses }) => (uses & use) !== 0).map(({ glob }) => glob);
  }

  denial(entry: CommandEntry, argv: readonly Buffer[], named: Named): Denial | null {
    if ((entry.bits & ENTRY.noAuth) === 0 && !this.#allowsCommand(entry, argv)) return { reason: 'command', at: 0 };
    if (!this.#selector.isAllKeys) {
      for (const { at, uses } of named.keys) {
        const key = textAt(argv, at);
        if (!this.#keys.some((one) => (one.uses & uses) === uses && one.matches(key))) return { reason: 'key', at };
      }
      for (const { at, prefix } of named.prefixes) {
        const holds = (one: KeyMatcher): boolean => one.isOpen && (one.uses & USE.read) !== 0 && one.matches(prefix);
        if (!this.#keys.some(holds)) return { reason: 'key', at };
      }
    }
    const denied = named.channels.find((at) => !this.allowsChannel(textAt(argv, at), named.isPattern));
    return denied === undefined ? null : { reason: 'channel', at: denied };
  }

  allowsChannel(channel: string, isPattern: boolean): boolean {
    const { isAllChannels, channels } = this.#selector;
    if (isAllChannels) return true;
    return isPattern ? channels.includes(channel) : this.#channels.some((matches) => matches(channel));
  }

  #allowsCommand(entry: CommandEntry, argv: readonly Buffer[]): boolean {
    if (this.#selector.isAllCommands && this.#selector.commands.length === 0) return true;
    this.#commands ??= commandsOf(this.#selector, this.#table);
    if (this.#commands.allowed.has(entry.fullName)) return true;
    const first = argv[entry.fullName.includes('|') ? 2 : 1]?.toString('latin1').toLowerCase();
    return first !== undefined && this.#commands.firstArguments.has(`${entry.fullName}|${first}`);
  }
}

interface Commands {
  readonly allowed: ReadonlySet<string>;
  /** `select|0`: the command is allowed with this first argument only. */
  readonly firstArguments: ReadonlySet<string>;
}

/** Follows the rules in their order. A rule about a container counts for its subcommands. */
function commandsOf({ isAllCommands, commands }: Selector, table: CommandTable): Commands {
  const allowed = new Set<string>(isAllCommands ? [...table.all()].map(({ fullName }) => fullName) : []);
  const firstArguments = new Set<string>();
  const set = (entry: CommandEntry, isAllowed: boolean): void => {
    for (const { fullName } of [entry, ...(entry.subcommands?.values() ?? [])]) {
      if (isAllowed) allowed.add(fullName);
      else allowed.delete(fullName);
      for (const one of firstArguments) if (one.startsWith(`${fullName}|`)) firstArguments.delete(one);
    }
  };
  for (const rule of commands) {
    const isAllowed = rule.startsWith('+');
    const name = rule.slice(1);
    if (name.startsWith('@')) {
      const category = name.slice(1);
      for (const entry of table.all()) if (entry.spec.categories.includes(category)) set(entry, isAllowed);
      continue;
    }
    const entry = table.findByFullName(name);
    if (entry !== undefined) set(entry, isAllowed);
    else if (isAllowed) firstArguments.add(name);
  }
  return { allowed, firstArguments };
}
