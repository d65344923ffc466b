/** MONITOR, and the harmless part of DEBUG. */
import { sleep } from '../../base/pause.ts';
import { encodeReply } from '../../resp/encode.ts';
import { fail, genericError, unknownSubcommandOrArity } from '../../resp/errors.ts';
import {
  BigNumberReply,
  DoubleReply,
  EncodedReply,
  ErrorReply,
  MapReply,
  OK,
  PushReply,
  SetReply,
  VerbatimReply,
} from '../../resp/reply.ts';
import { type Reply, Status } from '../../resp/reply.ts';
import { isLoopback } from '../addresses.ts';
import { textAt, upperAt } from '../arguments.ts';
import type { ServerContext } from '../context.ts';
import { DEBUG_SLEEP_MS_MAX } from '../limits.ts';
import { sessionCommand } from '../session/session-command.ts';
import { NO_REPLY } from '../session/session-reply.ts';
import type { Session } from '../session/session.ts';

const MONITOR_IN_EXEC = genericError("MONITOR isn't allowed for DENY BLOCKING client");

const monitor = sessionCommand({
  name: 'MONITOR',
  group: 'server',
  since: '1.0.0',
  summary: 'Shows every command as it arrives.',
  complexity: 'O(1)',
  flags: ['admin', 'noscript', 'loading', 'stale'],
  args: [],
  run: (session, _argv, { monitors }) => {
    if (session.isInExec) return fail(MONITOR_IN_EXEC);
    if (session.isMonitor) return NO_REPLY;
    session.isMonitor = true;
    monitors.add(session);
    return OK;
  },
});

const DEBUG_DISABLED = genericError(
  'DEBUG command not allowed. If the enable-debug-command option is set to "local", you can run it from a local ' +
    'connection, otherwise you need to set this option in the configuration file, and then restart the server.',
);

const debug = sessionCommand({
  name: 'DEBUG',
  group: 'server',
  since: '1.0.0',
  summary: 'Tools for tests of clients.',
  complexity: 'That of the subcommand.',
  flags: ['admin', 'noscript', 'loading', 'stale'],
  arity: -2,
  args: [],
  run: (session, argv) => {
    const allowed = session.context.settings.values['enable-debug-command'];
    const isAllowed = allowed === 'yes' || (allowed === 'local' && isLoopback(session.connection.remoteAddress));
    if (!isAllowed) return fail(DEBUG_DISABLED);
    const run = DEBUG_VERBS[upperAt(argv, 1)];
    if (run === undefined) return fail(unknownSubcommandOrArity('DEBUG', argv[1] ?? Buffer.alloc(0)));
    return run(session, argv);
  },
});

const NO_RELOAD = genericError(
  'DEBUG RELOAD and LOADAOF are refused: there is no file to write and read again; a restart reads the data from disk',
);

const DEBUG_HELP = [
  'DEBUG has these subcommands:',
  'SLEEP seconds',
  '    Answers after this time, which may have decimals. Only this connection waits.',
  'ERROR text',
  '    Answers with this error, for tests of clients.',
  'PROTOCOL type',
  '    Answers with an example of a reply type: string, integer, double, bignum, null, array, set, map, attrib, push, verbatim, true or false.',
].map((line) => new Status(line));

type DebugVerb = (session: Session, argv: readonly Buffer[]) => Reply | Promise<Reply>;

const DEBUG_VERBS: Readonly<Record<string, DebugVerb>> = {
  SLEEP: (session, argv) => debugSleep(session.context, mustHave(argv, 3)),
  ERROR: (_session, argv) => new ErrorReply(textAt(mustHave(argv, 3), 2)),
  PROTOCOL: (session, argv) => protocolExample(session, textAt(mustHave(argv, 3), 2)),
  'SET-ACTIVE-EXPIRE': () =>
    fail(
      genericError('DEBUG SET-ACTIVE-EXPIRE is refused: keys expire by the log of their partition, not by this node'),
    ),
  RELOAD: () => fail(NO_RELOAD),
  LOADAOF: () => fail(NO_RELOAD),
  'CHANGE-REPL-ID': () => fail(genericError('DEBUG CHANGE-REPL-ID is refused: there is no replication id')),
  HELP: (_session, argv) => {
    mustHave(argv, 2);
    return DEBUG_HELP;
  },
};

function mustHave(argv: readonly Buffer[], count: number): readonly Buffer[] {
  if (argv.length !== count) return fail(unknownSubcommandOrArity('DEBUG', argv[1] ?? Buffer.alloc(0)));
  return argv;
}

/** The connection waits, the node does not: other clients are served. */
async function debugSleep({ platform }: ServerContext, argv: readonly Buffer[]): Promise<Reply> {
  // As with strtod, any other text is zero.
  const seconds = Math.max(0, Number.parseFloat(textAt(argv, 2)) || 0);
  await sleep(platform, Math.min(seconds * 1000, DEBUG_SLEEP_MS_MAX));
  return OK;
}

/** An attribute, which RESP3 puts in front of a reply: `|1` and what `%1` would hold. */
const KEY_POPULARITY = Buffer.from('|1\r\n$14\r\nkey-popularity\r\n*2\r\n$7\r\nkey:123\r\n:90\r\n');

const inARow = (encoded: readonly Buffer[]): EncodedReply => new EncodedReply(Buffer.concat(encoded));

/**
 * As debug.c of Redis: a value of each type, for tests of clients. A push and an attribute are not replies by
 * themselves.
 */
function protocolExample(session: Session, type: string): Reply {
  switch (type.toLowerCase()) {
    case 'string':
      return 'Hello World';
    case 'integer':
      return 12345;
    case 'double':
      return new DoubleReply(3.141);
    case 'null':
      return null;
    case 'array':
      return [0, 1, 2];
    case 'set':
      return new SetReply([0, 1, 2]);
    case 'map':
      return new MapReply([
        [0, false],
        [1, true],
        [2, false],
      ]);
    case 'push':
      return session.protocol === 2
        ? fail(genericError('RESP2 is not supported by this command'))
        : inARow([
            encodeReply(new PushReply(['server-cpu-usage', 42]), 3),
            encodeReply('Some real reply following the push reply', 3),
          ]);
    case 'attrib': {
      const reply = 'Some real reply following the attribute';
      return session.protocol === 2 ? reply : inARow([KEY_POPULARITY, encodeReply(reply, 3)]);
    }
    case 'verbatim':
      return new VerbatimReply('txt', 'This is a verbatim\nstring');
    case 'true':
      return true;
    case 'false':
      return false;
    case 'bignum':
      return new BigNumberReply('1234567999999999999999999999999999999');
    default:
      return fail(
        genericError(
          'Wrong protocol type name. Please use one of the following: string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false',
        ),
      );
  }
}

export const debugCommands = [debug, monitor] as const;
