/** Builds the spec of a command from its definition. */
import { assert } from '../../base/assert.ts';
import type { Schema } from '../../base/schema.ts';
import { fail, unknownSubcommand } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import type { Args } from './args.ts';
import { GROUP_DEFAULTS } from './group-defaults.ts';
import { withOneKey } from './key-indices.ts';
import { NO_KEY, usualKeyUses } from './key-uses.ts';
import { countedKeys, deriveArity, fixedKeys, keysBehindWords, NO_KEYS, numkeysIndex } from './positions.ts';
import type {
  ByKey,
  ArgSpec,
  CommandDefinition,
  CommandFlag,
  CommandGroup,
  CommandSpec,
  DataCommand,
  PerKey,
} from './spec.ts';
import type { View } from './view.ts';

/**
 * For frequent writes that neither set nor return a time, and whose run time grows with their arguments only: short
 * requests need not read the clock.
 */
export const NEEDS_NO_CLOCK = { mayRunLongFrom: 16, tellsTimeFrom: Infinity } as const;

/**
 * A data command's spec with everything that follows from it. The arguments that `run` reads start after the command's
 * name, and after the subcommand's for `A|B`. A spec that contradicts itself throws when the module is loaded.
 */
export function defineCommand(
  definition: CommandDefinition & {
    readonly run: (view: View, args: Args) => Reply;
    readonly request?: Schema<unknown>;
    readonly worksOn?: DataCommand['worksOn'];
    readonly libraryLockUse?: DataCommand['libraryLockUse'];
    readonly limitedTo?: DataCommand['limitedTo'];
    readonly isFence?: boolean;
    readonly wakesOnDeletion?: true;
    readonly perKey?: PerKey;
    readonly storesArgument?: true;
    readonly allKeys?: DataCommand['allKeys'];
    readonly script?: DataCommand['script'];
    readonly scriptRequests?: DataCommand['scriptRequests'];
    readonly patternDenial?: DataCommand['patternDenial'];
    /** 'one key': the same request without the other keys. */
    readonly byKey?: 'one key' | ByKey;
    /** Only for exceptions: commands that work on collections or on any key do, unless they have hidden keys. */
    readonly runsAtElements?: false | ((argv: readonly Buffer[]) => boolean);
    readonly asksEphemeral?: (argv: readonly Buffer[]) => boolean;
    readonly featureOf?: DataCommand['featureOf'];
    readonly refusalInScript?: DataCommand['refusalInScript'];
    /** Only for exceptions: commands that read keys count, those that change them do not. */
    readonly countsLookups?: boolean;
    /** Only for exceptions: commands in O(1) never run long, all others may. */
    readonly mayRunLongFrom?: number;
    /** Only for exceptions: commands that work on collections or on any key may, unless they block. */
    readonly mayDetach?: true;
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
  const spec = deriveSpec(definition);
  const defaults = GROUP_DEFAULTS[group];
  const { worksOn = defaults.worksOn ?? null } = definition;
  const usesElements = worksOn === 'collections' || worksOn === 'keys';
  const { byKey = null, runsAtElements = usesElements && spec.hiddenKeys.length === 0 } = definition;
  // If the spread came first, V8 would give each spec its own hidden class, and reading a field would be slow.
  return {
    mayRunLongFrom,
    ...spec,
    isQuickRead,
    mayDetach: definition.mayDetach ?? (usesElements && !flags.includes('blocking') && !name.startsWith('%')),
    storesArgument: definition.storesArgument ?? false,
    origin: name.startsWith('%') ? 'node' : 'client',
    isStep: name.startsWith('%TX'),
    isReadonly: flags.includes('readonly'),
    mayBlock: flags.includes('blocking'),
    tellsTimeFrom: definition.tellsTimeFrom ?? (isQuickRead ? Infinity : 0),
    countsLookups: countsLookups ?? (flags.includes('readonly') && defaults.isOutsideDataTypes !== true),
    request: definition.request ?? null,
    worksOn,
    libraryLockUse: definition.libraryLockUse ?? null,
    limitedTo: definition.limitedTo ?? null,
    isFence: definition.isFence ?? false,
    wakesOnDeletion: definition.wakesOnDeletion ?? false,
    perKey: definition.perKey ?? null,
    allKeys: definition.allKeys ?? null,
    script: definition.script ?? null,
    scriptRequests: definition.scriptRequests ?? null,
    patternDenial: definition.patternDenial ?? null,
    byKey: byKey === 'one key' ? (argv, call, at) => call(name, withOneKey(spec, argv, at)) : byKey,
    runsAtElements: typeof runsAtElements === 'boolean' ? () => runsAtElements : runsAtElements,
    asksEphemeral: definition.asksEphemeral ?? null,
    featureOf: definition.featureOf ?? null,
    refusalInScript: definition.refusalInScript ?? null,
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
  const container = defineCommand({
    ...definition,
    args: [],
    flags: [],
    arity: -2,
    groupCategory: definition.groupCategory ?? null,
    mayRunLongFrom: Infinity,
    tellsTimeFrom: Infinity,
    run: (_view, args) => fail(unknownSubcommand(definition.name, args.bytes())),
  });
  return { ...container, subcommands };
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
    hasExtraWords: definition.hasExtraWords ?? null,
    namespace: definition.namespace ?? null,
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
    mayReplicate: definition.mayReplicate ?? false,
    isAudited: definition.isAudited ?? flags.includes('admin'),
    readsPrefix: definition.readsPrefix ?? false,
    valueArguments: definition.valueArguments ?? usualValueArguments(group, keys),
    lease: definition.lease ?? null,
    categories: deriveCategories(definition),
    args,
    subcommands: [],
  };
  checkSpec(spec);
  return spec;
}

function usualValueArguments(group: CommandGroup, keys: CommandSpec['keys']): CommandSpec['valueArguments'] {
  const { worksOn, isOutsideDataTypes = false } = GROUP_DEFAULTS[group];
  // Their options compare values, and they parse nothing but numbers, whose length is checked first.
  if (worksOn === 'strings') return 'all';
  return isOutsideDataTypes && keys.first === 0 ? 'none' : 'by grammar';
}

/** Follows setImplicitACLCategories in server.c. */
function deriveCategories(definition: CommandDefinition): readonly string[] {
  const { flags } = definition;
  const categories = new Set<string>();
  const { groupCategory = GROUP_DEFAULTS[definition.group].category ?? null } = definition;
  if (groupCategory !== null) categories.add(groupCategory);
  if (flags.includes('write')) categories.add('write');
  if (flags.includes('readonly') && groupCategory !== 'scripting') categories.add('read');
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
