/** FUNCTION: the libraries of functions, which all nodes share. (FCALL is a data command.) */
import { atOnce } from '../../base/in-steps.ts';
import { endOfTick } from '../../base/pause.ts';
import { BAD_DUMP, newerDump } from '../../commands/dumps/errors.ts';
import { after, oneOf, optional, text, token } from '../../commands/framework/grammar.ts';
import { Libraries } from '../../commands/framework/libraries.ts';
import { cString, fail, genericError, unknownSubcommandOrArity } from '../../resp/errors.ts';
import { ErrorReply, MapReply, OK, SetReply, Status } from '../../resp/reply.ts';
import type { Reply } from '../../resp/reply.ts';
import { type Library, parseLibraryHead } from '../../scripting/library.ts';
import { compileGlob } from '../../resp/glob.ts';
import { dumpLibraries, readLibraries } from '../../values/rdb/functions.ts';
import { footerProblemOf, versionOf } from '../../values/rdb/reader.ts';
import { textAt, upperAt } from '../arguments.ts';
import type { ServerContext } from '../context.ts';
import { sessionCommand } from '../session/session-command.ts';
import { sessionContainer } from '../session/session-container.ts';
import { helpCommand } from './help.ts';
import { killScripts } from './scripting.ts';

const FUNCTION = { group: 'scripting', since: '7.0.0' } as const;

const load = sessionCommand({
  ...FUNCTION,
  name: 'FUNCTION|LOAD',
  summary: 'Stores a library of functions, on all nodes.',
  complexity: 'O(1) (considering compilation time is redundant)',
  flags: ['write', 'denyoom', 'noscript'],
  args: [optional(token('REPLACE')), text('function-code')],
  isAudited: true,
  isShownInAudit: isOption,
  run: async ({ context }, argv): Promise<Reply> => {
    const replaces = argv.slice(2, -1).map((option) => {
      const isKnown = option.toString('latin1').toUpperCase() === 'REPLACE';
      return isKnown || fail(genericError(`Unknown option given: ${cString(option.toString('latin1'))}`));
    });
    const mayAdd = (present: Libraries, name: string): void => {
      if (replaces.length === 0 && present.has(name)) fail(genericError(`Library '${name}' already exists`));
    };
    const { functions } = context.cluster;
    const code = textAt(argv, argv.length - 1);
    const head = parseLibraryHead(code);
    if (head instanceof ErrorReply) return head;
    mayAdd(functions.libraries, head.name);
    const library = context.loadLibrary(code);
    if (library instanceof ErrorReply) return library;
    await functions.change((present) => {
      mayAdd(present, library.name);
      return present.with([library]);
    });
    return Buffer.from(library.name, 'latin1');
  },
});

const remove = sessionCommand({
  ...FUNCTION,
  name: 'FUNCTION|DELETE',
  summary: 'Deletes a library, on all nodes.',
  complexity: 'O(1)',
  flags: ['write', 'noscript'],
  args: [text('library-name')],
  isAudited: true,
  run: async ({ context }, argv): Promise<Reply> => {
    const name = textAt(argv, 2);
    await context.cluster.functions.change((present) =>
      present.has(name) ? present.without(name) : fail(genericError('Library not found')),
    );
    return OK;
  },
});

const flush = sessionCommand({
  ...FUNCTION,
  name: 'FUNCTION|FLUSH',
  summary: 'Deletes all libraries.',
  complexity: 'O(N) where N is the number of functions deleted',
  flags: ['write', 'noscript'],
  args: [optional(oneOf('flush-type', token('ASYNC'), token('SYNC')))],
  isAudited: true,
  run: async ({ context }, argv): Promise<Reply> => {
    if (argv.length > 3) return fail(unknownSubcommandOrArity('FUNCTION', argv[1] ?? NO_BYTES));
    const mode = argv.length === 2 ? 'SYNC' : upperAt(argv, 2);
    if (mode !== 'SYNC' && mode !== 'ASYNC')
      return fail(genericError('FUNCTION FLUSH only supports SYNC|ASYNC option'));
    await context.cluster.functions.change(() => Libraries.none);
    return OK;
  },
});

const list = sessionCommand({
  ...FUNCTION,
  name: 'FUNCTION|LIST',
  summary: 'Shows the libraries and their functions.',
  complexity: 'O(N) where N is the number of functions',
  flags: ['noscript'],
  args: [optional(after('LIBRARYNAME', text('library-name-pattern'))), optional(token('WITHCODE'))],
  run: async ({ context }, argv): Promise<Reply> => {
    let withCode = false;
    let pattern: string | null = null;
    for (let i = 2; i < argv.length; i++) {
      const option = upperAt(argv, i);
      if (option === 'WITHCODE' && !withCode) withCode = true;
      else if (option === 'LIBRARYNAME' && pattern === null) {
        if (++i === argv.length) return fail(genericError('library name argument was not given'));
        pattern = textAt(argv, i);
      } else return fail(genericError(`Unknown argument ${cString(textAt(argv, i))}`));
    }
    const libraries = (await present(context)).all();
    const matches = compileGlob(pattern ?? '*');
    return libraries.filter(({ name }) => matches(name)).map(describe);

    function describe({ name, code, functions }: Library): Reply {
      const shown = functions.map(
        (one) =>
          new MapReply([
            ['name', one.name],
            ['description', one.description === null ? null : Buffer.from(one.description, 'latin1')],
            ['flags', new SetReply(one.flags.map((flag) => new Status(flag)))],
          ]),
      );
      const fields: [string, Reply][] = [
        ['library_name', name],
        ['engine', 'LUA'],
        ['functions', shown],
      ];
      return new MapReply(withCode ? [...fields, ['library_code', Buffer.from(code, 'latin1')]] : fields);
    }
  },
});

const dump = sessionCommand({
  ...FUNCTION,
  name: 'FUNCTION|DUMP',
  summary: "Returns all libraries in Redis's format, for FUNCTION RESTORE.",
  complexity: 'O(N) where N is the number of functions',
  flags: ['noscript'],
  args: [],
  run: async ({ context }): Promise<Reply> => dumpLibraries((await present(context)).all().map(({ code }) => code)),
});

const restore = sessionCommand({
  ...FUNCTION,
  name: 'FUNCTION|RESTORE',
  summary: 'Stores the libraries that FUNCTION DUMP returned, here or in Redis.',
  complexity: 'O(N) where N is the number of functions on the payload',
  flags: ['write', 'denyoom', 'noscript'],
  args: [text('serialized-value'), optional(oneOf('policy', token('FLUSH'), token('APPEND'), token('REPLACE')))],
  isAudited: true,
  isShownInAudit: isOption,
  run: async ({ context }, argv): Promise<Reply> => {
    if (argv.length > 4) return fail(unknownSubcommandOrArity('FUNCTION', argv[1] ?? NO_BYTES));
    const policy = argv.length === 3 ? 'APPEND' : upperAt(argv, 3);
    if (policy !== 'FLUSH' && policy !== 'APPEND' && policy !== 'REPLACE') return fail(WRONG_POLICY);
    const restored = await restoredLibraries(context, argv[2] ?? NO_BYTES);
    await context.cluster.functions.change((libraries) => {
      if (policy === 'FLUSH') return restored;
      const twice = restored.all().find(({ name }) => policy === 'APPEND' && libraries.has(name));
      return twice === undefined
        ? libraries.with(restored.all())
        : fail(genericError(`Library ${twice.name} already exists`));
    });
    return OK;
  },
});

const WRONG_POLICY = genericError('Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.');
const NO_BYTES = Buffer.alloc(0);

async function restoredLibraries({ platform, loadLibrary }: ServerContext, payload: Buffer): Promise<Libraries> {
  const problem = atOnce(footerProblemOf(payload));
  if (problem === 'newer')
    return fail(newerDump(versionOf(payload), 'copy the code with FUNCTION LIST WITHCODE and FUNCTION LOAD'));
  if (problem === 'damaged') return fail(BAD_DUMP);
  const codes = readLibraries(payload);
  if ('problem' in codes) return fail(genericError(codes.problem));
  const libraries: Library[] = [];
  let restored = Libraries.none;
  for (const code of codes) {
    // Each library may take as much time as FUNCTION LOAD: other clients are served in between.
    if (libraries.length > 0) await endOfTick(platform.timers);
    const library = loadLibrary(code);
    if (library instanceof ErrorReply) return fail(library);
    if (restored.has(library.name)) return fail(genericError(`Library '${library.name}' already exists`));
    libraries.push(library);
    restored = restored.with([library]);
  }
  return restored;
}

/** The cluster's libraries. This node knows them, except right after its start: then it asks for them. */
async function present({ cluster: { functions } }: ServerContext): Promise<Libraries> {
  if (!functions.isCurrent) await functions.refresh();
  return functions.libraries;
}

const stats = sessionCommand({
  ...FUNCTION,
  name: 'FUNCTION|STATS',
  summary: 'Shows the function that runs long on this node, and the number of libraries.',
  complexity: 'O(1)',
  flags: ['noscript', 'allow_busy'],
  args: [],
  run: ({ context }): Reply => {
    const { libraries } = context.cluster.functions;
    const running = [...context.pausedScripts].find(({ kind }) => kind === 'FUNCTION');
    const runMs = context.platform.clock.monotonicMs() - (running?.startedMs ?? 0);
    const engine = new MapReply([
      ['libraries_count', libraries.count],
      ['functions_count', libraries.functionCount],
    ]);
    return new MapReply([
      [
        'running_script',
        running === undefined
          ? null
          : new MapReply([
              ['name', running.name],
              ['command', running.argv],
              ['duration_ms', Math.round(runMs)],
            ]),
      ],
      ['engines', new MapReply([['LUA', engine]])],
    ]);
  },
});

const kill = sessionCommand({
  ...FUNCTION,
  name: 'FUNCTION|KILL',
  summary: 'Ends a function that runs too long.',
  complexity: 'O(1)',
  flags: ['noscript', 'allow_busy'],
  args: [],
  isAudited: true,
  run: ({ context }) => killScripts(context, 'FUNCTION'),
});

const help = helpCommand('FUNCTION', { group: 'scripting', since: '7.0.0' });

export const functionCommands = [
  sessionContainer(
    { name: 'FUNCTION', group: 'scripting', since: '7.0.0', summary: 'Commands about libraries of functions.' },
    [remove, dump, flush, help, kill, list, load, restore, stats],
  ),
] as const;

/** The code of a library may hold secrets. */
function isOption(words: readonly string[], at: number): boolean {
  return /^(replace|append|flush)$/i.test(words[at] ?? '');
}
