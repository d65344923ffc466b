/** COMMAND: the table, as clients and redis-cli read it. */
import { after, many, oneOf, optional, pattern, text } from '../../commands/framework/grammar.ts';
import { keyIndices, keyUse } from '../../commands/framework/key-indices.ts';
import { NO_KEY } from '../../commands/framework/key-uses.ts';
import { acceptsArguments } from '../../commands/framework/spec.ts';
import { encodeReply } from '../../resp/encode.ts';
import { SYNTAX_ERROR, fail } from '../../resp/errors.ts';
import { matchesGlob } from '../../resp/glob.ts';
import { EncodedReply, ErrorReply, MapReply } from '../../resp/reply.ts';
import type { Reply } from '../../resp/reply.ts';
import { textAt, upperAt } from '../arguments.ts';
import { commandDocs, commandInfo, keyUseReply } from '../command-docs.ts';
import type { CommandEntry } from '../command-entry.ts';
import type { CommandTable } from '../command-table.ts';
import { forScriptsToo, sessionCommand } from '../session/session-command.ts';
import type { Asker } from '../session/session-state.ts';
import { unwrapped } from '../wrapped-command.ts';
import { helpCommand } from './help.ts';

const COMMAND_INVALID = new ErrorReply('ERR Invalid command specified');
const COMMAND_ARITY_INVALID = new ErrorReply('ERR Invalid number of arguments specified for command');
const COMMAND_ARGUMENTS_INVALID = new ErrorReply('ERR Invalid arguments specified for command');
const COMMAND_NO_KEYS = new ErrorReply('ERR The command has no key arguments');

const COMMAND = { group: 'server', since: '2.8.13', flags: ['loading', 'stale'], categories: ['connection'] } as const;

const count = sessionCommand({
  ...COMMAND,
  name: 'COMMAND|COUNT',
  summary: 'Counts the commands.',
  complexity: 'O(1)',
  args: [],
  ...forScriptsToo((_asker, _argv, { table }) => table.size),
});

const list = sessionCommand({
  ...COMMAND,
  name: 'COMMAND|LIST',
  since: '7.0.0',
  summary: 'Names the commands.',
  complexity: 'O(N) where N is the total number of Redis commands',
  args: [
    optional(
      after(
        'FILTERBY',
        oneOf(
          'filterby',
          after('MODULE', text('module-name')),
          after('ACLCAT', text('category')),
          after('PATTERN', pattern()),
        ),
      ),
    ),
  ],
  ...forScriptsToo((_asker, argv, { table }) => {
    const all = [...table.all()];
    if (argv.length === 2) return all.map((entry) => entry.fullName);
    if (argv.length !== 5 || upperAt(argv, 2) !== 'FILTERBY') return fail(SYNTAX_ERROR);
    const wanted = textAt(argv, 4);
    const filter = LIST_FILTERS[upperAt(argv, 3)] ?? fail(SYNTAX_ERROR);
    return all.filter((entry) => filter(entry, wanted)).map((entry) => entry.fullName);
  }),
});

const LIST_FILTERS: Readonly<Record<string, (entry: CommandEntry, wanted: string) => boolean>> = {
  MODULE: () => false,
  ACLCAT: (entry, wanted) =>
    entry.spec.categories.some((name) => name.length === wanted.length && name === wanted.toLowerCase()),
  PATTERN: (entry, wanted) => wanted === '*' || matchesGlob(wanted, entry.fullName, { ignoreCase: true }),
};

const info = sessionCommand({
  ...COMMAND,
  name: 'COMMAND|INFO',
  summary: 'Describes commands: arity, flags, keys.',
  complexity: 'O(N) where N is the number of commands to look up',
  args: [optional(many(text('command-name')))],
  run: (session, argv, { table }) => {
    if (argv.length === 2) return allInfo(session, table);
    const finish = (reply: Reply): Reply => new EncodedReply(encodeReply(reply, session.protocol));
    return infoOf(argv.slice(2), table, { isPart: speaksOfPart(session), finish });
  },
  runInScript: (script, argv, { table }) =>
    argv.length === 2
      ? allInfo(script, table)
      : infoOf(argv.slice(2), table, { isPart: speaksOfPart(script), finish: (reply) => reply }),
});

/** True if each master reports only the keys in its own slots, even if there is only one master. */
const speaksOfPart = ({ context, isClusterClient }: Asker): boolean =>
  isClusterClient || context.cluster.partitions().length === 1;

function allInfo(asker: Asker, table: CommandTable): Reply {
  const isPart = speaksOfPart(asker);
  return [...table.entries()].map((entry) => commandInfo(entry, isPart));
}

/** Each command is described, and the description finished, once, however often it is named. */
function infoOf(
  names: readonly Buffer[],
  table: CommandTable,
  { isPart, finish }: { readonly isPart: boolean; readonly finish: (reply: Reply) => Reply },
): Reply {
  const described = new Map<CommandEntry, Reply>();
  return names.map((name) => {
    const entry = table.findByFullName(name.toString('latin1'));
    if (entry === undefined) return null;
    return described.getOrInsertComputed(entry, () => finish(commandInfo(entry, isPart)));
  });
}

const docs = sessionCommand({
  ...COMMAND,
  name: 'COMMAND|DOCS',
  since: '7.0.0',
  summary: 'Shows summary and arguments of commands.',
  complexity: 'O(N) where N is the number of commands to look up',
  args: [optional(many(text('command-name')))],
  ...forScriptsToo((_asker, argv, { table }) => {
    const entries =
      argv.length === 2
        ? [...table.entries()]
        : argv.slice(2).flatMap((name) => table.findByFullName(name.toString('latin1')) ?? []);
    return new MapReply([...new Set(entries)].map((entry) => [entry.fullName, commandDocs(entry)]));
  }),
});

const getKeys = sessionCommand({
  ...COMMAND,
  name: 'COMMAND|GETKEYS',
  summary: 'Finds the keys in a command.',
  complexity: 'O(N) where N is the number of arguments to the command',
  arity: -3,
  args: [],
  ...forScriptsToo((_asker, argv, { table }) => keysIn(table, argv).keys),
});

const getKeysAndFlags = sessionCommand({
  ...COMMAND,
  name: 'COMMAND|GETKEYSANDFLAGS',
  since: '7.0.0',
  summary: 'Finds the keys in a command, and how it uses each.',
  complexity: 'O(N) where N is the number of arguments to the command',
  arity: -3,
  args: [],
  ...forScriptsToo((_asker, argv, { table }) => {
    const { entry, request, keys } = keysIn(table, argv);
    return keys.map((key, i) => [key, keyUseReply(keyUse(entry.spec, request, i))]);
  }),
});

/** The request begins at argv[2]. */
function keysIn(
  table: CommandTable,
  argv: readonly Buffer[],
): { entry: CommandEntry; request: readonly Buffer[]; keys: Buffer[] } {
  const outer = argv.slice(2);
  const { entry, argv: request } = unwrapped(table, {
    entry: table.resolveWhole(outer) ?? fail(COMMAND_INVALID),
    argv: outer,
  });
  const { keys: places, keysOf, keyUses } = entry.spec;
  if ((places.first === 0 && keysOf === null) || keyUses[0] === NO_KEY) return fail(COMMAND_NO_KEYS);
  if (!acceptsArguments(entry.spec, request)) return fail(COMMAND_ARITY_INVALID);
  const keys = keyIndices(entry.spec, request).flatMap((i) => request[i] ?? []);
  if (keys.length === 0 && !entry.spec.flags.includes('no_mandatory_keys')) return fail(COMMAND_ARGUMENTS_INVALID);
  return { entry, request, keys };
}

const help = helpCommand('COMMAND', { group: 'server', since: '5.0.0', categories: ['connection'] });

const command = sessionCommand({
  ...COMMAND,
  name: 'COMMAND',
  summary: 'Describes all commands: arity, flags, keys.',
  complexity: 'O(N) where N is the total number of Redis commands',
  arity: -1,
  args: [],
  ...forScriptsToo((asker, _argv, { table }) => allInfo(asker, table)),
});

export const introspectionCommands = [
  { ...command, subcommands: [count, docs, getKeys, getKeysAndFlags, help, info, list] },
] as const;
