/**
 * The spec of a command. Dispatch, arity, key positions, ACL, COMMAND * and the documentation follow from it.
 */
import { assert } from '../../base/assert.ts';
import { fail, unknownSubcommand } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { parseInt64 } from '../../values/integer.ts';
import { type Args, isToken } from './args.ts';
import { withOneKey } from './key-indices.ts';
import { type KeyUse, type KeyUses, NO_KEY, usualKeyUses } from './key-uses.ts';
import type { View } from './view.ts';

export type CommandGroup =
  | 'string'
  | 'bitmap'
  | 'generic'
  | 'transactions'
  | 'connection'
  | 'server'
  | 'scripting'
  | 'cluster'
  | 'list'
  | 'set'
  | 'sorted-set'
  | 'hash'
  | 'stream'
  | 'hyperloglog'
  | 'geo'
  | 'pubsub'
  | 'kahuna';

/** Redis's command flags, by their names in COMMAND INFO. */
export type CommandFlag =
  | 'write'
  | 'readonly'
  | 'denyoom'
  | 'admin'
  | 'pubsub'
  | 'noscript'
  | 'blocking'
  | 'loading'
  | 'stale'
  | 'skip_monitor'
  | 'skip_slowlog'
  | 'asking'
  | 'fast'
  | 'no_auth'
  | 'no_mandatory_keys'
  | 'no_multi'
  | 'movablekeys'
  | 'allow_busy';

/** The argument grammar, as COMMAND DOCS reports it. */
export interface ArgSpec {
  readonly name: string;
  readonly type: 'string' | 'integer' | 'double' | 'key' | 'pattern' | 'unix-time' | 'pure-token' | 'oneof' | 'block';
  readonly token?: string;
  readonly optional?: boolean;
  readonly multiple?: boolean;
  /** Arguments of a `oneof` or `block`. */
  readonly args?: readonly ArgSpec[];
}

/** Key positions as in COMMAND INFO: `first` 0 means none, `last` may count from the end (-1), `step` ≥ 1. */
export interface KeyPositions {
  readonly first: number;
  readonly last: number;
  readonly step: number;
}

export interface HiddenKeys {
  readonly notes: string;
  readonly use: KeyUse;
}

export interface KeyWords {
  readonly words: readonly string[];
  readonly from: number;
}

export interface CommandSpec {
  /** Upper case; a subcommand is 'CLIENT|LIST'. */
  readonly name: string;
  readonly group: CommandGroup;
  readonly since: string;
  readonly summary: string;
  readonly complexity: string;
  readonly flags: readonly CommandFlag[];
  /** Number of arguments with the name; negative = at least. */
  readonly arity: number;
  readonly keys: KeyPositions;
  /**
   * Returns the indices of the keys in argv, for commands without fixed positions (numkeys …). Throws ReplyError if
   * argv is malformed.
   */
  readonly keysOf: ((argv: readonly Uint8Array[]) => readonly number[]) | null;
  /**
   * The index of `numkeys` in argv, and the number of words for each key after it; null if there is no such argument.
   */
  readonly keyCount: { readonly at: number; readonly step: number } | null;
  /**
   * Keywords that may each be followed by another key, and the first index in argv at which they count; null if there
   * are none.
   */
  readonly keyWords: KeyWords | null;
  readonly keyUses: KeyUses;
  /** For `variable_flags`: how this request uses its keys; null if the uses do not vary. */
  readonly keyUseOf: ((argv: readonly Uint8Array[]) => KeyUse) | null;
  /** A remark of Redis's COMMAND INFO on `keyUses`. */
  readonly keyNotes: string | null;
  /**
   * Uses of keys that can be determined only from the whole request or from the value of another key, with Redis's
   * notes.
   */
  readonly hiddenKeys: readonly HiddenKeys[];
  /**
   * The time that a request may wait, read from its arguments, in ms: 0 = it does not wait, or the arguments are wrong;
   * Infinity = indefinitely. The client's node adds this time to the deadline, and lets later requests wait too. Null
   * if the command never waits.
   */
  readonly waitMsOf: ((argv: readonly Buffer[]) => number) | null;
  /**
   * For commands that pop from the first non-empty key: returns the same request for only the key at this index. Null
   * for all other commands.
   */
  readonly aboutOne: ((argv: readonly Buffer[], at: number) => readonly Buffer[]) | null;
  /** ACL categories without '@', derived from flags and group, plus extras. */
  readonly categories: readonly string[];
  readonly args: readonly ArgSpec[];
  readonly subcommands: readonly CommandSpec[];
}

/**
 * How to split a command that treats each of its keys independently, so that each key is evaluated in its own
 * partition.
 */
export interface PerKey {
  /** A request for each key, in their order. None of them waits. */
  readonly requests: (view: View, args: Args) => readonly (readonly Buffer[])[];
  /** Combines the replies to those requests into the command's reply. */
  readonly join: (view: View, args: Args, replies: readonly Reply[]) => Reply;
}

/**
 * The sender of a command's requests: a client; a node that passes on a script of its client with that client's rights
 * (`%EVAL`, `%FCALL`); or a node for itself.
 */
export type CommandOrigin = 'client' | 'node for client' | 'node';

/** A command that is evaluated at the leader of a partition, over a view. `run` is synchronous. */
export interface DataCommand extends CommandSpec {
  readonly run: (view: View, args: Args) => Reply;
  /** Null if the command needs its keys together. */
  readonly perKey: PerKey | null;
  /** The command's look-ups of keys count as hits and misses in INFO. */
  readonly countsLookups: boolean;
  /**
   * The run time of a request of at least this many words depends on its arguments or on the values of keys: the leader
   * reads the clock after it.
   */
  readonly mayRunLongFrom: number;
  /**
   * A read that is short unless it takes steps (steps.ts). The leader tries to answer it within the call, and turns it
   * into a job at its first pause.
   */
  readonly isQuickRead: boolean;
  /** Follows from the name, which starts with % unless clients call the command. */
  readonly origin: CommandOrigin;
  /** True if `flags` holds 'readonly': hot paths do not search the list. */
  readonly isReadonly: boolean;
  /** True if `flags` holds 'blocking'. */
  readonly mayBlock: boolean;
  /**
   * A request of at least this many words sets or returns a time: the leader reads the clock after the request has
   * arrived. For others it may use the time that it read last.
   */
  readonly tellsTimeFrom: number;
  /**
   * For locks and sequences, which ignore SELECT: whether a request names the ephemeral class. Null for other commands.
   */
  readonly asksEphemeral: ((argv: readonly Buffer[]) => boolean) | null;
  /**
   * Detects words that the arity permits but that count as a wrong number of arguments, and therefore fail a whole
   * MULTI.
   */
  readonly hasExtraWords: ((argv: readonly Buffer[]) => boolean) | null;
  readonly subcommands: readonly DataCommand[];
}

/** The fields that a spec states; the rest of CommandSpec follows from them. */
export interface CommandDefinition {
  readonly name: string;
  readonly group: CommandGroup;
  readonly since: string;
  readonly summary: string;
  readonly complexity: string;
  readonly flags: readonly CommandFlag[];
  readonly args: readonly ArgSpec[];
  /** Needed only if it cannot be derived from the grammar. */
  readonly arity?: number;
  /** Needed only if it cannot be derived from the grammar. */
  readonly keys?: KeyPositions;
  readonly keysOf?: (argv: readonly Uint8Array[]) => readonly number[];
  readonly keyWords?: KeyWords;
  /** Only if they differ from the usual uses of a read or a write. */
  readonly keyUses?: KeyUses;
  readonly keyUseOf?: (argv: readonly Uint8Array[]) => KeyUse;
  readonly keyNotes?: string;
  readonly hiddenKeys?: readonly HiddenKeys[];
  /** Only for commands that may wait. */
  readonly waitMsOf?: (argv: readonly Buffer[]) => number;
  /** 'one key': the words of the other keys are left out, and `numkeys` is 1. */
  readonly aboutOne?: 'one key' | ((argv: readonly Buffer[], at: number) => readonly Buffer[]);
  /** Categories besides those of flags and group. */
  readonly categories?: readonly string[];
  /** Instead of the group's own category; Redis leaves some commands without one. */
  readonly groupCategory?: string | null;
}

/**
 * For frequent writes that neither set nor return a time, and whose run time grows with their arguments only: short
 * requests need not read the clock.
 */
export const NEEDS_NO_CLOCK = { mayRunLongFrom: 16, tellsTimeFrom: Infinity } as const;

const NO_KEYS: KeyPositions = { first: 0, last: 0, step: 0 };

/** The ACL category of a group (server.c, ACLCommandCategories); null = none. */
const GROUP_CATEGORIES: Readonly<Record<CommandGroup, string | null>> = {
  string: 'string',
  bitmap: 'bitmap',
  generic: 'keyspace',
  transactions: 'transaction',
  connection: 'connection',
  server: null,
  scripting: 'scripting',
  cluster: null,
  list: 'list',
  set: 'set',
  'sorted-set': 'sortedset',
  hash: 'hash',
  stream: 'stream',
  hyperloglog: 'hyperloglog',
  geo: 'geo',
  pubsub: 'pubsub',
  kahuna: 'kahuna',
};

/**
 * A data command's spec with everything that follows from it. The arguments that `run` reads start after the command's
 * name, and after the subcommand's for `A|B`. A spec that contradicts itself throws when the module is loaded.
 */
export function defineCommand(
  definition: CommandDefinition & {
    readonly run: (view: View, args: Args) => Reply;
    readonly perKey?: PerKey;
    readonly asksEphemeral?: (argv: readonly Buffer[]) => boolean;
    readonly hasExtraWords?: (argv: readonly Buffer[]) => boolean;
    /** Only for exceptions: commands that read keys count, those that change them do not. */
    readonly countsLookups?: boolean;
    /** Only for exceptions: commands in O(1) never run long, all others may. */
    readonly mayRunLongFrom?: number;
    /** Only for exceptions: reads that never run long are quick, all others are not. */
    readonly isQuickRead?: true;
    /** Only for exceptions: quick reads return no time, all other commands may. */
    readonly tellsTimeFrom?: number;
  },
): DataCommand {
  const { run, complexity, countsLookups, flags, group, name } = definition;
  const isSubcommand = name.includes('|');
  const mayRunLongFrom = definition.mayRunLongFrom ?? (complexity === 'O(1)' ? Infinity : 0);
  const isQuickRead = definition.isQuickRead ?? (flags.includes('readonly') && mayRunLongFrom === Infinity);
  return {
    ...deriveSpec(definition),
    mayRunLongFrom,
    isQuickRead,
    origin: name.startsWith('%') ? 'node' : 'client',
    isReadonly: flags.includes('readonly'),
    mayBlock: flags.includes('blocking'),
    tellsTimeFrom: definition.tellsTimeFrom ?? (isQuickRead ? Infinity : 0),
    countsLookups: countsLookups ?? (flags.includes('readonly') && group !== 'kahuna' && group !== 'server'),
    perKey: definition.perKey ?? null,
    asksEphemeral: definition.asksEphemeral ?? null,
    hasExtraWords: definition.hasExtraWords ?? null,
    subcommands: [],
    run: isSubcommand
      ? (view, args) => {
          args.skip(1);
          return run(view, args);
        }
      : run,
  };
}

/** A container of subcommands: `OBJECT`. Evaluated only if the subcommand is not known. */
export function defineContainer(
  definition: Omit<CommandDefinition, 'args' | 'flags'>,
  subcommands: readonly DataCommand[],
): DataCommand {
  for (const { name } of subcommands) {
    assert(name.startsWith(`${definition.name}|`), `${name} is not a subcommand of ${definition.name}`);
  }
  return {
    ...deriveSpec({ ...definition, args: [], flags: [], arity: -2, groupCategory: definition.groupCategory ?? null }),
    countsLookups: false,
    mayRunLongFrom: Infinity,
    isQuickRead: false,
    origin: 'client',
    isReadonly: false,
    mayBlock: false,
    tellsTimeFrom: Infinity,
    perKey: null,
    asksEphemeral: null,
    hasExtraWords: null,
    subcommands,
    run: (_view, args) => fail(unknownSubcommand(definition.name, args.bytes())),
  };
}

/** The spec of any command, also one without `run`: checks it, and fills in what follows. */
export function deriveSpec(definition: CommandDefinition): CommandSpec {
  const { name, group, since, summary, complexity, args } = definition;
  const start = name.includes('|') ? 2 : 1;
  const keyCount = numkeysIndex(args, start);
  // The key before `numkeys`: ZUNIONSTORE destination numkeys key [key …]
  const leading = keyCount === null ? NO_KEYS : fixedKeys({ name, args: args.slice(0, keyCount.at - start) }, start);
  const keyWords = definition.keyWords ?? null;
  const movableKeys = keyWords === null ? null : keysBehindWords(keyWords);
  const keysOf = definition.keysOf ?? (keyCount === null ? movableKeys : countedKeys(keyCount, leading.first));
  const keys = definition.keys ?? (keysOf === null ? fixedKeys(definition, start) : leading);
  const flags = keysOf === null ? definition.flags : withFlag(definition.flags, 'movablekeys');
  const spec: CommandSpec = {
    name,
    group,
    since,
    summary,
    complexity,
    flags,
    arity: definition.arity ?? deriveArity(args, start),
    keys,
    keysOf,
    keyCount,
    keyWords,
    keyUses: definition.keyUses ?? usualKeyUses(flags.includes('write')),
    keyUseOf: definition.keyUseOf ?? null,
    keyNotes: definition.keyNotes ?? null,
    hiddenKeys: definition.hiddenKeys ?? [],
    waitMsOf: definition.waitMsOf ?? null,
    aboutOne:
      definition.aboutOne === 'one key' ? (argv, at) => withOneKey(spec, argv, at) : (definition.aboutOne ?? null),
    categories: deriveCategories(definition),
    args,
    subcommands: [],
  };
  checkSpec(spec);
  return spec;
}

// ---------------------------------------------------------------------------------------------------------------
// Derived from the grammar

/** Fewest and most words that an argument can take. */
function wordCount(arg: ArgSpec): { readonly least: number; readonly most: number } {
  let { least, most } = contentCount(arg);
  if (arg.token !== undefined && arg.type !== 'pure-token') {
    least += 1;
    most += 1;
  }
  return { least: arg.optional === true ? 0 : least, most: arg.multiple === true ? Infinity : most };
}

function contentCount(arg: ArgSpec): { least: number; most: number } {
  const parts = (arg.args ?? []).map(wordCount);
  if (arg.type === 'oneof') {
    return { least: Math.min(...parts.map((part) => part.least)), most: Math.max(...parts.map((part) => part.most)) };
  }
  if (arg.type === 'block')
    return parts.reduce((a, b) => ({ least: a.least + b.least, most: a.most + b.most }), { least: 0, most: 0 });
  return { least: 1, most: 1 };
}

function deriveArity(args: readonly ArgSpec[], start: number): number {
  let least = start;
  let isFixed = true;
  for (const arg of args) {
    const count = wordCount(arg);
    least += count.least;
    isFixed &&= count.least === count.most;
  }
  return isFixed ? least : -least;
}

/**
 * Positions of keys that do not depend on the arguments; a key that this function cannot find must be declared in the
 * spec.
 */
function fixedKeys(definition: Pick<CommandDefinition, 'name' | 'args'>, start: number): KeyPositions {
  const positions: number[] = [];
  let at = start;
  let isKnown = true;
  for (const [index, arg] of definition.args.entries()) {
    const isLast = index === definition.args.length - 1;
    if (holdsKey(arg)) {
      const offset = keyOffset(arg);
      assert(isKnown && offset !== null, `${definition.name}: key positions must be declared`);
      positions.push(at + offset);
      if (arg.multiple === true) {
        const step = wordCount({ ...arg, multiple: false }).least;
        assert(
          isLast && positions.every((position, i) => position === (positions[0] ?? 0) + i * step),
          `${definition.name}: key positions must be declared`,
        );
        return { first: positions[0] ?? 0, last: -1, step };
      }
    }
    const count = wordCount(arg);
    isKnown &&= count.least === count.most;
    at += count.least;
  }
  const [first, second] = positions;
  if (first === undefined) return NO_KEYS;
  const step = second === undefined ? 1 : second - first;
  assert(
    positions.every((position, i) => position === first + i * step),
    `${definition.name}: key positions must be declared`,
  );
  return { first, last: positions.at(-1) ?? first, step };
}

function holdsKey(arg: ArgSpec): boolean {
  return arg.type === 'key' || (arg.args ?? []).some(holdsKey);
}

/**
 * The number of words before the only key of a mandatory argument that has no keyword; null if there is no such
 * position.
 */
function keyOffset(arg: ArgSpec): number | null {
  if (arg.optional === true || arg.token !== undefined) return null;
  if (arg.type === 'key') return 0;
  if (arg.type !== 'block') return null;
  const parts = arg.args ?? [];
  const index = parts.findIndex(holdsKey);
  const isOnly =
    parts.filter(holdsKey).length === 1 && parts.every((part) => wordCount(part).least === wordCount(part).most);
  return isOnly && parts[index]?.type === 'key' ? index : null;
}

/** Finds `numkeys` in `numkeys key [key …]` and `numkeys key value [key value …]`. */
function numkeysIndex(args: readonly ArgSpec[], start: number): CommandSpec['keyCount'] {
  const index = args.findIndex((arg) => arg.name === 'numkeys');
  const keysArg = args[index + 1];
  if (index === -1 || keysArg === undefined) return null;
  // Optional keys (EVAL) take as many words each as mandatory ones.
  const step = wordCount({ ...keysArg, multiple: false, optional: false }).least;
  return { at: start + index, step };
}

/** `leading`: the index of another key; 0 = none. */
function countedKeys(
  { at, step }: NonNullable<CommandSpec['keyCount']>,
  leading: number,
): NonNullable<CommandSpec['keysOf']> {
  return (argv) => {
    const count = parseInt64(argv[at] ?? NO_BYTES);
    // Returns no keys for a wrong count, since the command itself refuses it.
    if (typeof count !== 'number' || count < 1 || count * step > argv.length - at - 1) return [];
    const end = at + 1 + count * step;
    const positions: number[] = leading === 0 ? [] : [leading];
    for (let position = at + 1; position < end; position += step) positions.push(position);
    return positions;
  };
}

/** The first argument, and the one after each of the words. */
function keysBehindWords({ words, from }: KeyWords): NonNullable<CommandSpec['keysOf']> {
  return (argv) => {
    const positions = [1];
    for (let i = from; i < argv.length - 1; i++) {
      const bytes = argv[i] ?? NO_BYTES;
      if (words.some((word) => isToken(bytes, word))) positions.push(++i);
    }
    return positions;
  };
}

const NO_BYTES = new Uint8Array(0);

/** Follows setImplicitACLCategories in server.c. */
function deriveCategories(definition: CommandDefinition): readonly string[] {
  const { flags } = definition;
  const categories = new Set<string>();
  const group = definition.groupCategory === undefined ? GROUP_CATEGORIES[definition.group] : definition.groupCategory;
  if (group !== null) categories.add(group);
  if (flags.includes('write')) categories.add('write');
  if (flags.includes('readonly') && definition.group !== 'scripting') categories.add('read');
  if (flags.includes('admin')) categories.add('admin').add('dangerous');
  if (flags.includes('pubsub')) categories.add('pubsub');
  if (flags.includes('blocking')) categories.add('blocking');
  categories.add(flags.includes('fast') ? 'fast' : 'slow');
  for (const category of definition.categories ?? []) categories.add(category);
  return [...categories];
}

function withFlag(flags: readonly CommandFlag[], flag: CommandFlag): readonly CommandFlag[] {
  return flags.includes(flag) ? flags : [...flags, flag];
}

// ---------------------------------------------------------------------------------------------------------------
// Checks

const NAME = /^[A-Z%][A-Z0-9_.-]*(\|[A-Z][A-Z0-9-]*)?$/;
const VERSION = /^\d+\.\d+\.\d+$/;

function checkSpec(spec: CommandSpec): void {
  const { name, flags, keys } = spec;
  const has = (flag: CommandFlag): boolean => flags.includes(flag);
  const hasKeys = (keys.first !== 0 && spec.keyUses[0] !== NO_KEY) || spec.keysOf !== null;
  assert(NAME.test(name), `'${name}' is not a command name`);
  assert(VERSION.test(spec.since), `${name}: '${spec.since}' is not a version`);
  assert(spec.summary !== '' && spec.complexity !== '', `${name}: summary or complexity is missing`);
  assert(new Set(flags).size === flags.length, `${name}: a flag occurs twice`);
  assert(!(has('write') && has('readonly')), `${name}: write and readonly contradict each other`);
  assert(!(has('denyoom') && !has('write')), `${name}: denyoom is for writes`);
  assert(
    !hasKeys || has('write') || has('readonly') || has('noscript'),
    `${name}: has keys, but neither reads nor writes`,
  );
  assert(spec.arity !== 0 && Math.abs(spec.arity) >= (name.includes('|') ? 2 : 1), `${name}: arity ${spec.arity}`);
  assert(!(has('movablekeys') && spec.keysOf === null), `${name}: movable keys need keysOf`);
  assert(
    !hasKeys || keys.first === 0 || (keys.step >= 1 && keys.first < Math.abs(spec.arity)),
    `${name}: its first key may be missing`,
  );
  assert(keys.last < 0 || keys.last >= keys.first, `${name}: key positions run backwards`);
  checkNames(name, spec.args);
}

function checkNames(command: string, args: readonly ArgSpec[]): void {
  // Redis itself gives two arguments one name where their keywords distinguish them.
  const names = args.map((arg) => `${arg.token ?? ''} ${arg.name}`);
  assert(new Set(names).size === names.length, `${command}: two arguments have one name`);
  for (const arg of args) {
    assert(
      (arg.type === 'oneof' || arg.type === 'block') === (arg.args !== undefined),
      `${command}: ${arg.name} has the wrong type`,
    );
    assert(arg.type !== 'pure-token' || arg.token !== undefined, `${command}: ${arg.name} has no token`);
    checkNames(command, arg.args ?? []);
  }
}

/** Specs by name, containers and subcommands (`OBJECT|ENCODING`) alike. Throws if a name occurs twice. */
export function commandsByName(commands: readonly DataCommand[]): ReadonlyMap<string, DataCommand> {
  const byName = new Map<string, DataCommand>();
  for (const command of commands) {
    for (const spec of [command, ...command.subcommands]) {
      assert(!byName.has(spec.name), `two commands are named ${spec.name}`);
      byName.set(spec.name, spec);
    }
  }
  return byName;
}
