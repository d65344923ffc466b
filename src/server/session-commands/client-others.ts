/** CLIENT LIST, KILL and UNBLOCK: the other connections of the cluster. CLIENT PAUSE: those of this node. */
import { integer, many, oneOf, optional, text, token } from '../../commands/framework/grammar.ts';
import { fail, uncertain, unknownSubcommandOrArity } from '../../resp/errors.ts';
import { ErrorReply, OK, VerbatimReply } from '../../resp/reply.ts';
import type { Reply } from '../../resp/reply.ts';
import { isKeyword, mustIntegerAt, mustTimeoutAt, upperAt } from '../arguments.ts';
import { killClients, listClients, unblockClient } from '../clients/client-actions.ts';
import { FILTER_GRAMMAR, nodesToAsk } from '../clients/client-filters.ts';
import { sessionCommand } from '../session/session-command.ts';

const NO_SUCH_CLIENT = new ErrorReply('ERR No such client');
const CLIENT_PAUSE_MODE = new ErrorReply('ERR CLIENT PAUSE mode must be WRITE or ALL');
const CLIENT_UNBLOCK_REASON = new ErrorReply('ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR');

const CLIENT_ADMIN = { group: 'connection', flags: ['admin', 'noscript', 'loading', 'stale'] } as const;

const list = sessionCommand({
  ...CLIENT_ADMIN,
  name: 'CLIENT|LIST',
  since: '2.4.0',
  summary: 'Describes the clients of all nodes.',
  complexity: 'O(N) where N is the number of client connections',
  args: FILTER_GRAMMAR,
  isAudited: false,
  run: (session, argv, { clients, remoteClients }) => {
    const own = listClients(session, clients, argv).text;
    const nodes = nodesToAsk(session, 'LIST', argv);
    if (nodes.length === 0) return new VerbatimReply('txt', own);
    // Applications poll this command, as BullMQ does, so a node that is failing is left out and causes no error.
    return remoteClients.ask(nodes, 'list', argv).then((others) => new VerbatimReply('txt', own + others.text));
  },
});

const kill = sessionCommand({
  ...CLIENT_ADMIN,
  name: 'CLIENT|KILL',
  since: '2.4.0',
  summary: 'Closes connections of other clients, on any node.',
  complexity: 'O(N) where N is the number of client connections',
  arity: -3,
  args: [oneOf('filter', text('ip:port'), many(oneOf('new-format', ...FILTER_GRAMMAR)))],
  run: (session, argv, { clients, remoteClients }) => {
    const replyTo = (count: number): Reply => (argv.length > 3 ? count : count === 0 ? NO_SUCH_CLIENT : OK);
    const own = killClients(session, clients, argv);
    // The old form means one client, and a client of another node may have the same address.
    const nodes = argv.length === 3 && own > 0 ? [] : nodesToAsk(session, 'KILL', argv);
    if (nodes.length === 0) return replyTo(own);
    return remoteClients.ask(nodes, 'kill', argv).then(({ count, silent }) => {
      if (silent.length === 0 || (argv.length === 3 && count > 0)) return replyTo(own + count);
      const outcome = `whose clients may still be connected; clients closed so far: ${own + count}`;
      return uncertain(`no answer from ${silent.join(', ')}, ${outcome}`);
    });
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
  summary: 'Unblocks another client, on any node.',
  complexity: 'O(log N) where N is the number of client connections',
  args: [integer('client-id'), optional(oneOf('timeout_error', token('TIMEOUT'), token('ERROR')))],
  run: (_session, argv, { clients, remoteClients }) => {
    const reason = argv[3];
    if (argv.length > 4) return fail(unknownSubcommandOrArity('CLIENT', argv[1] ?? Buffer.alloc(0)));
    if (reason !== undefined && !isKeyword(reason, 'ERROR') && !isKeyword(reason, 'TIMEOUT'))
      return fail(CLIENT_UNBLOCK_REASON);
    const node = remoteClients.nodeOf(mustIntegerAt(argv, 2));
    if (node === undefined) return unblockClient(clients, argv);
    return remoteClients
      .ask([node], 'unblock', argv)
      .then(({ count, silent: [name] }) =>
        name === undefined ? count : uncertain(`no answer from ${name}, whose client may still be blocked`),
      );
  },
});

export const otherClientsCommands = [kill, list, pause, unblock, unpause] as const;
