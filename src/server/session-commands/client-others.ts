/** CLIENT LIST, KILL, PAUSE, UNBLOCK: the other connections of this node. */
import { after, block, integer, many, oneOf, optional, text, token } from '../../commands/framework/grammar.ts';
import {
  CLIENT_ID_NOT_POSITIVE,
  CLIENT_PAUSE_MODE,
  CLIENT_UNBLOCK_REASON,
  INVALID_CLIENT_ID,
  NO_SUCH_CLIENT,
  SYNTAX_ERROR,
  fail,
  noSuchUser,
  unknownClientType,
  unknownSubcommandOrArity,
} from '../../resp/errors.ts';
import { OK, VerbatimReply } from '../../resp/reply.ts';
import type { Reply } from '../../resp/reply.ts';
import { isKeyword, maybeInteger, mustIntegerAt, mustTimeoutAt, textAt, upperAt } from '../arguments.ts';
import { describeClient } from '../client-line.ts';
import type { Users } from '../access/users.ts';
import type { ServerComponents } from '../server-components.ts';
import { sessionCommand } from '../session/session-command.ts';
import type { Session } from '../session/session.ts';

type ClientType = 'normal' | 'master' | 'replica' | 'pubsub';

const CLIENT_TYPES: ReadonlyMap<string, ClientType> = new Map([
  ['normal', 'normal'],
  ['master', 'master'],
  ['replica', 'replica'],
  ['slave', 'replica'],
  ['pubsub', 'pubsub'],
]);

function mustClientType(argv: readonly Buffer[], index: number): ClientType {
  return CLIENT_TYPES.get(textAt(argv, index).toLowerCase()) ?? fail(unknownClientType(textAt(argv, index)));
}

/** Connections between nodes are not client connections of this server. */
const typeOf = (session: Session): ClientType => (session.subscriptions === null ? 'normal' : 'pubsub');

const CLIENT_ADMIN = { group: 'connection', flags: ['admin', 'noscript', 'loading', 'stale'] } as const;

const list = sessionCommand({
  ...CLIENT_ADMIN,
  name: 'CLIENT|LIST',
  since: '2.4.0',
  summary: 'Describes the connected clients.',
  complexity: 'O(N) where N is the number of client connections',
  args: [
    optional(
      after(
        'TYPE',
        oneOf('normal_master_replica_pubsub', token('NORMAL'), token('MASTER'), token('REPLICA'), token('PUBSUB')),
      ),
    ),
    optional(after('ID', block('id', many(integer('client-id'))))),
  ],
  isAudited: false,
  run: (_session, argv, { clients }) => {
    let chosen: Iterable<Session> = clients.all();
    if (argv.length === 4 && upperAt(argv, 2) === 'TYPE') {
      const type = mustClientType(argv, 3);
      chosen = [...chosen].filter((client) => typeOf(client) === type);
    } else if (argv.length > 3 && upperAt(argv, 2) === 'ID') {
      const ids = new Set(argv.slice(3).map((_, i) => mustIntegerAt(argv, i + 3, INVALID_CLIENT_ID)));
      chosen = [...ids].flatMap((wanted) => clients.get(wanted) ?? []);
    } else if (argv.length !== 2) {
      return fail(SYNTAX_ERROR);
    }
    let lines = '';
    for (const client of chosen) lines += `${describeClient(client)}\n`;
    return new VerbatimReply('txt', lines);
  },
});

interface KillFilter {
  id: number | null;
  type: ClientType | null;
  address: string | null;
  localAddress: string | null;
  user: string | null;
  skipsMe: boolean;
}

const ANY_CLIENT: KillFilter = { id: null, type: null, address: null, localAddress: null, user: null, skipsMe: true };

const kill = sessionCommand({
  ...CLIENT_ADMIN,
  name: 'CLIENT|KILL',
  since: '2.4.0',
  summary: 'Closes connections of other clients.',
  complexity: 'O(N) where N is the number of client connections',
  arity: -3,
  args: [
    oneOf(
      'filter',
      text('ip:port'),
      many(
        oneOf(
          'new-format',
          optional(after('ID', integer('client-id'))),
          optional(
            after(
              'TYPE',
              oneOf(
                'normal_master_slave_pubsub',
                token('NORMAL'),
                token('MASTER'),
                token('SLAVE'),
                token('REPLICA'),
                token('PUBSUB'),
              ),
            ),
          ),
          optional(after('USER', text('username'))),
          optional(after('ADDR', text('ip:port'))),
          optional(after('LADDR', text('ip:port'))),
          optional(after('SKIPME', text('yes/no'))),
        ),
      ),
    ),
  ],
  run: (session, argv, { clients, users }) => {
    const isOldForm = argv.length === 3;
    const filter: KillFilter = isOldForm
      ? { ...ANY_CLIENT, address: textAt(argv, 2), skipsMe: false }
      : killFilter(argv, users);
    const victims = [...clients.all()].filter((client) => isVictim(session, client, filter));
    for (const client of victims) {
      // The calling client gets its answer before it is closed.
      if (client === session) session.endAfterReplies();
      else client.kill();
    }
    if (!isOldForm) return victims.length;
    return victims.length === 0 ? fail(NO_SUCH_CLIENT) : OK;
  },
});

function killFilter(argv: readonly Buffer[], users: Users): KillFilter {
  const filter: KillFilter = { ...ANY_CLIENT };
  for (let i = 2; i < argv.length; i += 2) {
    if (i + 1 >= argv.length) return fail(SYNTAX_ERROR);
    switch (upperAt(argv, i)) {
      case 'ID':
        filter.id = maybeInteger(textAt(argv, i + 1)) ?? fail(CLIENT_ID_NOT_POSITIVE);
        if (filter.id < 1) return fail(CLIENT_ID_NOT_POSITIVE);
        break;
      case 'TYPE':
        filter.type = mustClientType(argv, i + 1);
        break;
      case 'ADDR':
        filter.address = textAt(argv, i + 1);
        break;
      case 'LADDR':
        filter.localAddress = textAt(argv, i + 1);
        break;
      case 'USER':
        if (users.get(textAt(argv, i + 1)) === undefined) return fail(noSuchUser(textAt(argv, i + 1)));
        filter.user = textAt(argv, i + 1);
        break;
      case 'SKIPME':
        filter.skipsMe = mustYesNo(argv, i + 1);
        break;
      default:
        return fail(SYNTAX_ERROR);
    }
  }
  return filter;
}

function mustYesNo(argv: readonly Buffer[], index: number): boolean {
  const word = upperAt(argv, index);
  if (word !== 'YES' && word !== 'NO') return fail(SYNTAX_ERROR);
  return word === 'YES';
}

function isVictim(session: Session, client: Session, filter: KillFilter): boolean {
  if (filter.skipsMe && client === session) return false;
  if (filter.id !== null && client.id !== filter.id) return false;
  if (filter.type !== null && typeOf(client) !== filter.type) return false;
  if (filter.user !== null && client.user.name !== filter.user) return false;
  if (filter.address !== null && client.connection.remoteAddress !== filter.address) return false;
  return filter.localAddress === null || client.connection.localAddress === filter.localAddress;
}

const pause = sessionCommand({
  ...CLIENT_ADMIN,
  name: 'CLIENT|PAUSE',
  since: '2.9.50',
  summary: 'Pauses the commands of clients for some time.',
  complexity: 'O(1)',
  args: [integer('timeout'), optional(oneOf('mode', token('WRITE'), token('ALL')))],
  run: (_session, argv, { dispatcher, pause: running, platform }) => {
    if (argv.length > 4) return fail(unknownSubcommandOrArity('CLIENT', argv[1] ?? Buffer.alloc(0)));
    const mode = argv.length === 4 ? upperAt(argv, 3) : 'ALL';
    if (mode !== 'WRITE' && mode !== 'ALL') return fail(CLIENT_PAUSE_MODE);
    const durationMs = mustTimeoutAt(argv, 2, platform.clock.wallMs());
    running.begin(mode === 'ALL' ? 'all' : 'write', durationMs);
    dispatcher.updateGate();
    return OK;
  },
});

const unpause = sessionCommand({
  ...CLIENT_ADMIN,
  name: 'CLIENT|UNPAUSE',
  since: '6.2.0',
  summary: 'Ends CLIENT PAUSE.',
  complexity: 'O(N) Where N is the number of paused clients',
  args: [],
  run: (session) => {
    session.context.pause.end();
    return OK;
  },
});

const unblock = sessionCommand({
  ...CLIENT_ADMIN,
  name: 'CLIENT|UNBLOCK',
  since: '5.0.0',
  summary: 'Unblocks another client.',
  complexity: 'O(log N) where N is the number of client connections',
  args: [integer('client-id'), optional(oneOf('timeout_error', token('TIMEOUT'), token('ERROR')))],
  run: (_session, argv, server) => {
    const reason = argv[3];
    if (argv.length > 4) return fail(unknownSubcommandOrArity('CLIENT', argv[1] ?? Buffer.alloc(0)));
    const isError = reason !== undefined && isKeyword(reason, 'ERROR');
    if (reason !== undefined && !isError && !isKeyword(reason, 'TIMEOUT')) return fail(CLIENT_UNBLOCK_REASON);
    return unblockClient(server, mustIntegerAt(argv, 2), isError);
  },
});

/** Ends the wait of a parked command as its timeout would; a command that is being served meanwhile is left alone. */
function unblockClient(
  { clients, cluster }: ServerComponents,
  clientId: number,
  isError: boolean,
): Reply | Promise<Reply> {
  const client = clients.get(clientId);
  if (client === undefined) return 0;
  if (client.replicaWait !== null) {
    client.replicaWait.end(isError);
    return 1;
  }
  const work = client.blockedWork;
  if (work === null) return 0;
  return cluster.unblock(work, isError ? 'error' : 'timeout').then((wasWaiting) => (wasWaiting ? 1 : 0));
}

export const otherClientsCommands = [kill, list, pause, unblock, unpause] as const;
