/** Commands about the connection itself: handshake, authentication, database, closing. */
import { after, block, integer, optional, text } from '../../commands/framework/grammar.ts';
import { cString, fail, SYNTAX_ERROR, wrongArity } from '../../resp/errors.ts';
import { ErrorReply, MapReply, OK, PONG, Status } from '../../resp/reply.ts';
import type { Reply } from '../../resp/reply.ts';
import { isKeyword, mustDatabase, mustIntegerAt, selectedDatabase, textAt } from '../arguments.ts';
import { hasHeadroom, logIn, MAX_USER_CLIENTS_REACHED, noteRefusedLogin } from '../access/logins.ts';
import { DEFAULT_USER } from '../access/users.ts';
import { REDIS_VERSION } from '../context.ts';
import { CLIENT_TEXT_BYTES_MAX } from '../limits.ts';
import { isClusterMode } from '../mode.ts';
import { type Role, roleFor } from '../sentinel/role.ts';
import { busyRefusal } from '../scripts/busy-scripts.ts';
import { sessionCommand } from '../session/session-command.ts';
import type { Session } from '../session/session.ts';

const WRONG_PASS = new ErrorReply('WRONGPASS invalid username-password pair or user is disabled.');
const AUTH_WITHOUT_PASSWORD = new ErrorReply(
  'ERR AUTH <password> called without any password configured for the default user. ' +
    'Are you sure your configuration is correct?',
);
const NO_PROTO = new ErrorReply('NOPROTO unsupported protocol version');
const PROTO_NOT_AN_INTEGER = new ErrorReply('ERR Protocol version is not an integer or out of range');
const HELLO_NOAUTH = new ErrorReply(
  'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> ' +
    'option can be used to authenticate the client and select the RESP protocol version at the same time',
);
const helloSyntax = (option: string): ErrorReply =>
  new ErrorReply(`ERR Syntax error in HELLO option '${cString(option)}'`);
const CLIENT_NAME_INVALID = new ErrorReply('ERR Client names cannot contain spaces, newlines or special characters.');

const ping = sessionCommand({
  name: 'PING',
  group: 'connection',
  since: '1.0.0',
  summary: 'Returns PONG, or the given text.',
  complexity: 'O(1)',
  flags: ['fast'],
  args: [optional(text('message'))],
  runsWhileSubscribed: true,
  run: (session, argv, server) => {
    if (argv.length > 2) return fail(wrongArity('ping'));
    // Within EXEC it runs after the transaction, which no script has held up.
    const refusal = session.isInExec ? null : busyRefusal(server);
    if (refusal !== null) return fail(refusal);
    const { subscriptions, protocol } = session;
    if (subscriptions !== null && protocol === 2) return ['pong', argv[1] ?? ''];
    return argv[1] ?? PONG;
  },
});

const echo = sessionCommand({
  name: 'ECHO',
  group: 'connection',
  since: '1.0.0',
  summary: 'Returns the same text.',
  complexity: 'O(1)',
  flags: ['loading', 'stale', 'fast'],
  args: [text('message')],
  run: (_session, argv) => argv[1] ?? '',
});

const auth = sessionCommand({
  name: 'AUTH',
  group: 'connection',
  since: '1.0.0',
  summary: 'Logs in.',
  complexity: 'O(N) where N is the number of passwords defined for the user',
  flags: ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'allow_busy'],
  args: [optional(text('username')), text('password')],
  secretsOf: (argv) => argv.map((_, i) => i).slice(1),
  credentialsOf: authCredentials,
  run: (session, argv) => {
    const credentials = authCredentials(argv) ?? fail(SYNTAX_ERROR);
    if (argv.length === 2 && session.context.users.default.rules.isOpen) return fail(AUTH_WITHOUT_PASSWORD);
    return authenticate(session, 'AUTH', credentials);
  },
});

function authCredentials([, first, second, ...more]: readonly Buffer[]): NameAndPassword | null {
  if (first === undefined || more.length > 0) return null;
  return second === undefined ? [Buffer.from(DEFAULT_USER), first] : [first, second];
}

type NameAndPassword = readonly [user: Buffer, password: Buffer];

function authenticate(session: Session, by: 'AUTH' | 'hello', [user, password]: NameAndPassword): Reply {
  const { context } = session;
  const known = context.users.authenticate(user.toString('latin1'), password);
  if (known === null) {
    noteRefusedLogin(session, by, user);
    // One log line for each connection, so that guessing passwords does not fill the disk. ACL LOG has all failures.
    if (!session.hasFailedAuthentication) {
      context.log.warn('authentication failed', { client: session.id, address: session.connection.remoteAddress });
    }
    session.hasFailedAuthentication = true;
    return fail(WRONG_PASS);
  }
  return logIn(session, known) ? OK : fail(MAX_USER_CLIENTS_REACHED);
}

interface HelloOptions {
  readonly credentials: NameAndPassword | null;
  readonly name: string | null;
}

const hello = sessionCommand({
  name: 'HELLO',
  group: 'connection',
  since: '6.0.0',
  summary: 'Chooses the protocol, and may log in and name the connection.',
  complexity: 'O(1)',
  flags: ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'allow_busy'],
  args: [
    optional(
      block(
        'arguments',
        integer('protover'),
        optional(after('AUTH', block('username_password', text('username'), text('password')))),
        optional(after('SETNAME', text('clientname'))),
      ),
    ),
  ],
  secretsOf: (argv) => {
    const at = argv.findIndex((argument, i) => i >= 2 && isKeyword(argument, 'AUTH'));
    return at === -1 ? [] : [at + 1, at + 2];
  },
  credentialsOf: (argv) => helloOptions(argv).credentials,
  switchesProtocol: true,
  run: (session, argv, { sentinel }) => {
    let version: 2 | 3 | null = null;
    if (argv.length >= 2) {
      const asked = mustIntegerAt(argv, 1, PROTO_NOT_AN_INTEGER);
      if (asked !== 2 && asked !== 3) return fail(NO_PROTO);
      version = asked;
    }
    const options = helloOptions(argv);
    if (options.credentials !== null) authenticate(session, 'hello', options.credentials);
    if (!session.isAuthenticated) return fail(HELLO_NOAUTH);
    if (options.name !== null) session.name = options.name;
    if (version !== null) session.protocol = version;
    return greeting(session, roleFor(session, sentinel));
  },
});

/** AUTH and SETNAME in any order, after the version. */
function helloOptions(argv: readonly Buffer[]): HelloOptions {
  let credentials: HelloOptions['credentials'] = null;
  let name: string | null = null;
  let i = 2;
  while (i < argv.length) {
    const [option, first, second] = argv.slice(i, i + 3);
    if (option !== undefined && isKeyword(option, 'AUTH') && first !== undefined && second !== undefined) {
      credentials = [first, second];
      i += 3;
    } else if (option !== undefined && isKeyword(option, 'SETNAME') && first !== undefined) {
      name = mustClientName(first);
      i += 2;
    } else {
      return fail(helloSyntax(textAt(argv, i)));
    }
  }
  return { credentials, name };
}

function greeting(session: Session, role: Role): Reply {
  return new MapReply([
    ['server', 'redis'],
    ['version', REDIS_VERSION],
    ['proto', session.protocol],
    ['id', session.id],
    ['mode', isClusterMode(session) ? 'cluster' : 'standalone'],
    ['role', role.name === 'master' ? 'master' : 'replica'],
    ['modules', []],
  ]);
}

/** Printable ASCII without spaces, as validateClientName; an empty name removes the name. */
export function mustClientName(name: Buffer): string {
  const characters = textAt([name], 0);
  if (name.length > CLIENT_TEXT_BYTES_MAX || !/^[!-~]*$/.test(characters)) return fail(CLIENT_NAME_INVALID);
  return characters;
}

const select = sessionCommand({
  name: 'SELECT',
  group: 'connection',
  since: '1.0.0',
  summary:
    'Chooses the database of this connection: 0 to 15, or 255 for ephemeral keys, which are kept in memory only.',
  complexity: 'O(1)',
  flags: ['loading', 'stale', 'fast'],
  args: [integer('index')],
  databaseOf: selectedDatabase,
  run: (session, argv) => {
    session.database = mustDatabase(argv);
    return OK;
  },
});

const quit = sessionCommand({
  name: 'QUIT',
  group: 'connection',
  since: '1.0.0',
  summary: 'Ends the connection.',
  complexity: 'O(1)',
  flags: ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'allow_busy'],
  arity: -1,
  args: [],
  isImmediateInMulti: true,
  runsWhileSubscribed: true,
  run: (session) => {
    session.endAfterReplies();
    return OK;
  },
});

const RESET_STATUS = new Status('RESET');

const reset = sessionCommand({
  name: 'RESET',
  group: 'connection',
  since: '6.2.0',
  summary: 'Resets the connection to its initial state.',
  complexity: 'O(1)',
  flags: ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'allow_busy'],
  args: [],
  isImmediateInMulti: true,
  runsWhileSubscribed: true,
  run: (session, _argv, server) => {
    session.setTransaction(null);
    session.watched = [];
    session.openTransaction?.rollback();
    session.setOpenTransaction(null);
    session.setUnbegun(null);
    session.setDebugging(false);
    const lastRenewals = session.keptLeases?.close();
    session.setKeptLeases(null);
    // CLIENT REPLY SKIP also suppresses the reply to RESET.
    if (session.replyMode !== 'skipping') session.setReplyMode('on');
    server.subscribers.leave(session);
    server.tracking.stop(session);
    session.database = 0;
    session.protocol = 2;
    session.name = '';
    session.isNoEvict = false;
    session.isNoTouch = false;
    session.setAsOf(0);
    session.isReadOnly = false;
    if (session.isMonitor) {
      session.isMonitor = false;
      server.monitors.remove(session);
    }
    session.setUser(server.users.default);
    session.setAuthenticated(server.users.default.isForAll && hasHeadroom(session, server.users.default));
    // The last renewals would shorten a lease that a later command sets.
    return lastRenewals?.then(() => RESET_STATUS) ?? RESET_STATUS;
  },
});

export const connectionCommands = [auth, echo, hello, ping, quit, reset, select] as const;
