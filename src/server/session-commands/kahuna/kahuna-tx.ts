/** KAHUNA.TX: interactive transactions, which a client runs command by command (txn/interactive/interactive.ts). */
import type { OpenTransaction } from '../../../cluster/api.ts';
import { mustIntegerIn, mustTimestamp } from '../../../commands/framework/args.ts';
import { after, integer, oneOf, optional, token } from '../../../commands/framework/grammar.ts';
import { fail, mustNotBeFuture, AS_OF_BUSY, SYNTAX_ERROR } from '../../../resp/errors.ts';
import { ErrorReply, MapReply, OK, type Reply } from '../../../resp/reply.ts';
import { upperAt } from '../../arguments.ts';
import { TRANSACTION_TIMEOUT_DEFAULT_MS, TRANSACTION_TIMEOUT_MAX_MS } from '../../limits.ts';
import { sessionCommand } from '../../session/session-command.ts';
import { sessionContainer } from '../../session/session-container.ts';
import type { Session } from '../../session/session.ts';
import { helpCommand } from '../help.ts';

const NO_TRANSACTION = new ErrorReply('NOTX No transaction on this connection');
const TRANSACTION_OPEN = new ErrorReply(
  'ERR A transaction is open on this connection; KAHUNA.TX COMMIT or ROLLBACK ends it',
);
const ASOF_NEEDS_READONLY = new ErrorReply(
  'ERR KAHUNA.TX BEGIN with ASOF must be READONLY: the past cannot be changed',
);
const TRANSACTION_UNWATCHED = new ErrorReply('ERR KAHUNA.TX BEGIN with watched keys; UNWATCH them first');
const BAD_TIMEOUT = new ErrorReply(`ERR TIMEOUT must be 1 to ${TRANSACTION_TIMEOUT_MAX_MS} milliseconds`);

const TX = { group: 'kahuna', since: '0.1.0', flags: ['noscript', 'no_multi'] } as const;

const begin = sessionCommand({
  ...TX,
  name: 'KAHUNA.TX|BEGIN',
  summary: 'Begins a transaction. The commands of this connection run inside it until COMMIT or ROLLBACK.',
  complexity: 'O(1)',
  args: [
    optional(oneOf('mode', token('OPTIMISTIC'), token('PESSIMISTIC'))),
    optional(oneOf('isolation', token('SERIALIZABLE'), token('SNAPSHOT'))),
    optional(after('TIMEOUT', integer('milliseconds'))),
    optional(token('READONLY')),
    optional(after('ASOF', integer('timestamp'))),
  ],
  isAfterEarlier: true,
  begins: 'KAHUNA.TX',
  needsPresent: true,
  run: (session, argv): Reply | Promise<Reply> => {
    const refused = (error: unknown): never => {
      session.setUnbegun('KAHUNA.TX');
      throw error;
    };
    try {
      if (session.openTransaction !== null) return fail(TRANSACTION_OPEN);
      if (session.watched.length > 0) return fail(TRANSACTION_UNWATCHED);
      if (session.asOf !== 0) return fail(AS_OF_BUSY);
      const options = readOptions(argv);
      return options.isolation === 'snapshot'
        ? openAtTimestamp(session, options).catch(refused)
        : open(session, options);
    } catch (error) {
      return refused(error);
    }
  },
});

const commit = sessionCommand({
  ...TX,
  name: 'KAHUNA.TX|COMMIT',
  summary: 'Commits the transaction atomically and returns its timestamp, or fails with CONFLICT without effect.',
  complexity: 'O(N) where N is the number of keys, and two round trips inside the cluster',
  args: [],
  ends: 'KAHUNA.TX',
  commits: true,
  run: (session) => {
    const transaction = mustBeOpen(session);
    return transaction.commit().then((reply) => {
      session.setOpenTransaction(null);
      return reply;
    });
  },
});

const rollback = sessionCommand({
  ...TX,
  name: 'KAHUNA.TX|ROLLBACK',
  summary: 'Rolls back the transaction and discards its writes.',
  complexity: 'O(1)',
  args: [],
  ends: 'KAHUNA.TX',
  run: (session) => {
    mustBeOpen(session).rollback();
    session.setOpenTransaction(null);
    return OK;
  },
});

const status = sessionCommand({
  ...TX,
  name: 'KAHUNA.TX|STATUS',
  summary: 'Shows the state of the transaction on this connection.',
  complexity: 'O(N) where N is the number of keys',
  args: [],
  run: (session): Reply => {
    const now = mustBeOpen(session).status();
    return new MapReply([
      ['id', now.name],
      ['state', now.state],
      ['mode', now.mode],
      ['isolation', now.isolation],
      ['moment', now.timestamp === 0 ? null : now.timestamp],
      ['readonly', now.isReadOnly ? 1 : 0],
      ['timeout', now.timeoutMs],
      ['ttl', now.leftMs],
      ['reads', now.reads],
      ['writes', now.writes],
    ]);
  },
});

const help = helpCommand('KAHUNA.TX', {
  group: 'kahuna',
  since: '0.1.0',
  flags: ['noscript', 'no_multi', 'loading', 'stale'],
});

function open(session: Session, options: Options): Reply {
  const transaction = session.context.cluster.beginTransaction(options, session.mark);
  session.setOpenTransaction(transaction);
  return transaction.name;
}

/** Opens the transaction at the current timestamp, or at that of ASOF, which must be in the past. */
async function openAtTimestamp(session: Session, options: Options): Promise<Reply> {
  const { cluster, platform } = session.context;
  const isPresent = options.timestamp === 0;
  let timestampAtMs = 0;
  const onChosen = (): void => {
    timestampAtMs = platform.clock.monotonicMs();
  };
  const now = await (isPresent ? cluster.keptTimestamp(options.timeoutMs, onChosen) : cluster.calls.timestamp());
  mustNotBeFuture(options.timestamp, now);
  if (session.isClosed) return null;
  return open(session, isPresent ? { ...options, timestamp: now, timestampAtMs } : options);
}

function mustBeOpen(session: Session): OpenTransaction {
  return session.openTransaction ?? fail(NO_TRANSACTION);
}

type Options = Parameters<Session['context']['cluster']['beginTransaction']>[0];

/** Words in any order, each at most once. */
function readOptions(argv: readonly Buffer[]): Options {
  const words = new Set<string>();
  let timeoutMs = TRANSACTION_TIMEOUT_DEFAULT_MS;
  let timestamp = 0;
  for (let i = 2; i < argv.length; i++) {
    const word = upperAt(argv, i);
    const kind = KINDS[word] ?? fail(SYNTAX_ERROR);
    if (words.has(kind)) fail(SYNTAX_ERROR);
    words.add(kind).add(word);
    if (word !== 'TIMEOUT' && word !== 'ASOF') continue;
    i++;
    const argument = argv[i] ?? fail(SYNTAX_ERROR);
    if (word === 'TIMEOUT') timeoutMs = mustIntegerIn(argument, 1, TRANSACTION_TIMEOUT_MAX_MS, BAD_TIMEOUT);
    else timestamp = mustTimestamp(argument);
  }
  const mode = words.has('PESSIMISTIC') ? 'pessimistic' : 'optimistic';
  if (timestamp !== 0 && !words.has('READONLY')) fail(ASOF_NEEDS_READONLY);
  if (timestamp !== 0 && words.has('SERIALIZABLE')) fail(SYNTAX_ERROR);
  const isolation = timestamp !== 0 || words.has('SNAPSHOT') ? 'snapshot' : 'serializable';
  return { mode, isolation, timestamp, isReadOnly: words.has('READONLY'), timeoutMs };
}

/** The option that each word sets. */
const KINDS: Readonly<Record<string, string>> = {
  OPTIMISTIC: 'mode',
  PESSIMISTIC: 'mode',
  SERIALIZABLE: 'isolation',
  SNAPSHOT: 'isolation',
  ASOF: 'moment',
  TIMEOUT: 'time',
  READONLY: 'access',
};

export const kahunaTxCommands = [
  sessionContainer(
    {
      name: 'KAHUNA.TX',
      group: 'kahuna',
      since: '0.1.0',
      summary: 'A container for commands on interactive transactions.',
    },
    [begin, commit, rollback, status, help],
  ),
] as const;
