/** CLIENT LIST, KILL, PAUSE, UNBLOCK: the other connections of this node. */
import { integer, many, oneOf, optional, text, token } from '../../commands/framework/grammar.ts';
import {
  CLIENT_PAUSE_MODE,
  CLIENT_UNBLOCK_REASON,
  NO_SUCH_CLIENT,
  fail,
  unknownSubcommandOrArity,
} from '../../resp/errors.ts';
import { OK, VerbatimReply } from '../../resp/reply.ts';
import type { Reply } from '../../resp/reply.ts';
import { isKeyword, mustIntegerAt, mustTimeoutAt, textAt, upperAt } from '../arguments.ts';
import { chosenClients, FILTER_GRAMMAR } from '../client-filters.ts';
import { describeClient } from '../client-line.ts';
import type { ServerComponents } from '../server-components.ts';
import { sessionCommand } from '../session/session-command.ts';

const CLIENT_ADMIN = { group: 'connection', flags: ['admin', 'noscript', 'loading', 'stale'] } as const;

const list = sessionCommand({
  ...CLIENT_ADMIN,
  name: 'CLIENT|LIST',
  since: '2.4.0',
  summary: 'Describes the connected clients.',
  complexity: 'O(N) where N is the number of client connections',
  args: FILTER_GRAMMAR,
  isAudited: false,
  run: (session, argv, { clients }) => {
    const lines = chosenClients(session, 'LIST', argv, clients.all()).map((client) => `${describeClient(client)}\n`);
    return new VerbatimReply('txt', lines.join(''));
  },
});

const kill = sessionCommand({
  ...CLIENT_ADMIN,
  name: 'CLIENT|KILL',
  since: '2.4.0',
  summary: 'Closes connections of other clients.',
  complexity: 'O(N) where N is the number of client connections',
  arity: -3,
  args: [oneOf('filter', text('ip:port'), many(oneOf('new-format', ...FILTER_GRAMMAR)))],
  run: (session, argv, { clients }) => {
    const isOldForm = argv.length === 3;
    const victims = isOldForm
      ? [...clients.all()].filter(({ connection }) => connection.remoteAddress === textAt(argv, 2))
      : chosenClients(session, 'KILL', argv, clients.all());
    for (const client of victims) {
      // The calling client gets its answer before it is closed.
      if (client === session) session.endAfterReplies();
      else client.kill();
    }
    if (!isOldForm) return victims.length;
    return victims.length === 0 ? fail(NO_SUCH_CLIENT) : OK;
  },
});

const pause = sessionCommand({
  ...CLIENT_ADMIN,
  name: 'CLIENT|PAUSE',
  since: '2.9.50',
  summary: 'Pauses the commands of clients for some time.',
  complexity: 'O(1)',
  args: [integer('timeout'), optional(oneOf('mode', token('WRITE'), token('ALL')))],
  run: (_session, argv, { pause: running, platform }) => {
    if (argv.length > 4) return fail(unknownSubcommandOrArity('CLIENT', argv[1] ?? Buffer.alloc(0)));
    const mode = argv.length === 4 ? upperAt(argv, 3) : 'ALL';
    if (mode !== 'WRITE' && mode !== 'ALL') return fail(CLIENT_PAUSE_MODE);
    const durationMs = mustTimeoutAt(argv, 2, platform.clock.wallMs());
    running.begin(mode === 'ALL' ? 'all' : 'write', durationMs);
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
