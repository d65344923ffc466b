/** The node as a Redis server: time, saving (everything acknowledged is durable already), roles, shutdown. */
import { block, integer, many, oneOf, optional, text, token, after } from '../../commands/framework/grammar.ts';
import { SYNTAX_ERROR, fail, genericError } from '../../resp/errors.ts';
import { type ErrorReply, OK, VerbatimReply } from '../../resp/reply.ts';
import { isKeyword, mustIntegerAt, upperAt } from '../arguments.ts';
import { REDIS_VERSION } from '../context.ts';
import { roleFor, roleReply } from '../sentinel/role.ts';
import { sessionCommand, type SessionCommandSpec } from '../session/session-command.ts';
import { sessionContainer } from '../session/session-container.ts';
import { NO_REPLY } from '../session/session-reply.ts';
import { helpCommand } from './help.ts';

const time = sessionCommand({
  name: 'TIME',
  group: 'server',
  since: '2.6.0',
  summary: 'Returns the time of the server.',
  complexity: 'O(1)',
  flags: ['loading', 'stale', 'fast'],
  args: [],
  run: (session) => {
    const wallMs = session.context.platform.clock.wallMs();
    const seconds = Math.floor(wallMs / 1000);
    return [String(seconds), String(Math.floor((wallMs - seconds * 1000) * 1000))];
  },
});

/** Refused, so that a backup script fails at once, and not on the day when the copy is needed. */
const refusedSave = (command: string): ErrorReply =>
  genericError(
    `${command} is refused: no snapshot file is ever written. Acknowledged writes are already on disk; for a backup, ` +
      'run kahuna-cli backup or KAHUNA.BACKUP CREATE',
  );
const NO_REWRITE = genericError(
  'BGREWRITEAOF is refused: there is no append-only file to rewrite; the Raft log is compacted automatically',
);

const lastSave = sessionCommand({
  name: 'LASTSAVE',
  group: 'server',
  since: '1.0.0',
  summary: 'Refused: no RDB file is written. See KAHUNA.BACKUP STATUS and LIST.',
  complexity: 'O(1)',
  flags: ['loading', 'stale', 'fast'],
  categories: ['admin', 'dangerous'],
  args: [],
  run: () => fail(refusedSave('LASTSAVE')),
});

const save = sessionCommand({
  name: 'SAVE',
  group: 'server',
  since: '1.0.0',
  summary: 'Refused: acknowledged writes are already on disk. Use KAHUNA.BACKUP CREATE for a backup.',
  complexity: 'O(N) where N is the total number of keys in all databases',
  flags: ['admin', 'noscript', 'no_multi'],
  args: [],
  run: () => fail(refusedSave('SAVE')),
});

const backgroundSave = sessionCommand({
  name: 'BGSAVE',
  group: 'server',
  since: '1.0.0',
  summary: 'Refused: acknowledged writes are already on disk. Use KAHUNA.BACKUP CREATE for a backup.',
  complexity: 'O(1)',
  flags: ['admin', 'noscript'],
  args: [optional(token('SCHEDULE'))],
  run: (_session, argv) => {
    const [, option] = argv;
    const isWellFormed = option === undefined || (argv.length === 2 && isKeyword(option, 'SCHEDULE'));
    return fail(isWellFormed ? refusedSave('BGSAVE') : SYNTAX_ERROR);
  },
});

const backgroundRewrite = sessionCommand({
  name: 'BGREWRITEAOF',
  group: 'server',
  since: '1.0.0',
  summary: 'Refused: every acknowledged write is already in the log.',
  complexity: 'O(1)',
  flags: ['admin', 'noscript'],
  args: [],
  run: () => fail(NO_REWRITE),
});

/** Every node takes writes; replication is the cluster's own and not visible as Redis replicas. */
const role = sessionCommand({
  name: 'ROLE',
  group: 'server',
  since: '2.8.12',
  summary: 'Returns the role of this node, in the format of Redis.',
  complexity: 'O(1)',
  flags: ['noscript', 'loading', 'stale', 'fast'],
  categories: ['admin', 'dangerous'],
  args: [],
  run: (session, _argv, { sentinel }) => roleReply(roleFor(session, sentinel)),
});

const NO_REPLICAOF = genericError(
  'replication is built in: start nodes with initial-cluster or join instead of making this one a replica',
);
const NO_SYNC = genericError(
  'Redis replication is not supported: for an RDB file with the keys and functions, run kahuna-cli export FILE; to ' +
    'follow changes, use KAHUNA.WATCH',
);

/** Accepts only NO ONE: the node is never a replica in Redis's sense. */
const REPLICA_OF: Omit<SessionCommandSpec, 'name' | 'since'> = {
  group: 'server',
  summary: 'Refused: replication is built in. Start a new node with the setting join instead.',
  complexity: 'O(1)',
  flags: ['admin', 'noscript', 'stale'],
  args: [oneOf('args', block('host-port', text('host'), integer('port')), block('no-one', token('NO'), token('ONE')))],
  run: (_session, argv) => (upperAt(argv, 1) === 'NO' && upperAt(argv, 2) === 'ONE' ? OK : fail(NO_REPLICAOF)),
};

const replicaOf = sessionCommand({ ...REPLICA_OF, name: 'REPLICAOF', since: '5.0.0' });
const slaveOf = sessionCommand({ ...REPLICA_OF, name: 'SLAVEOF', since: '1.0.0' });

const SYNC: Omit<SessionCommandSpec, 'name' | 'since'> = {
  group: 'server',
  summary: 'Refused: nodes replicate with Raft, so Redis replicas cannot follow them.',
  complexity: 'O(1)',
  flags: ['admin', 'noscript', 'no_multi'],
  args: [],
  run: () => fail(NO_SYNC),
};

const sync = sessionCommand({ ...SYNC, name: 'SYNC', since: '1.0.0' });
const psync = sessionCommand({
  ...SYNC,
  name: 'PSYNC',
  since: '2.8.0',
  arity: -3,
  args: [text('replicationid'), integer('offset')],
});

/** `redis-cli --functions-rdb` stops at this command, and shows its error. */
const replConf = sessionCommand({
  ...SYNC,
  name: 'REPLCONF',
  since: '3.0.0',
  flags: ['admin', 'noscript', 'loading', 'stale'],
  arity: -1,
});

const failover = sessionCommand({
  name: 'FAILOVER',
  group: 'server',
  since: '6.2.0',
  summary: 'Hands the leadership of partitions to another node.',
  complexity: 'O(1)',
  flags: ['admin', 'noscript', 'stale'],
  args: [
    optional(after('TO', block('target', text('host'), integer('port'), optional(token('FORCE'))))),
    optional(token('ABORT')),
    optional(after('TIMEOUT', integer('milliseconds'))),
  ],
  run: (_session, argv) => {
    if (argv.length === 2 && upperAt(argv, 1) === 'ABORT') return fail(genericError('No failover in progress.'));
    checkFailoverOptions(argv);
    return fail(genericError('FAILOVER requires connected replicas.'));
  },
});

const FAILOVER_TIMEOUT = genericError('FAILOVER timeout must be greater than 0');

/** Accepts each option once, as replication.c failoverCommand does. */
function checkFailoverOptions(argv: readonly Buffer[]): void {
  let [hasTarget, hasTimeout, isForced] = [false, false, false];
  for (let i = 1; i < argv.length; i++) {
    const word = upperAt(argv, i);
    if (word === 'TIMEOUT' && i + 1 < argv.length && !hasTimeout) {
      i += 1;
      if (mustIntegerAt(argv, i) < 1) fail(FAILOVER_TIMEOUT);
      hasTimeout = true;
    } else if (word === 'TO' && i + 2 < argv.length && !hasTarget) {
      i += 2;
      mustIntegerAt(argv, i);
      hasTarget = true;
    } else if (word === 'FORCE' && !isForced) {
      isForced = true;
    } else {
      fail(SYNTAX_ERROR);
    }
  }
}

const shutdown = sessionCommand({
  name: 'SHUTDOWN',
  group: 'server',
  since: '1.0.0',
  summary: 'Stops the server; every acknowledged write is already on disk.',
  complexity: 'O(N) when saving, where N is the total number of keys in all databases when saving data, otherwise O(1)',
  flags: ['admin', 'noscript', 'loading', 'stale', 'no_multi', 'allow_busy'],
  args: [
    optional(oneOf('nosave_save', token('NOSAVE'), token('SAVE'))),
    optional(token('NOW')),
    optional(token('FORCE')),
    optional(token('ABORT')),
  ],
  run: (session, argv) => {
    const words = new Set(argv.slice(1).map((_, i) => upperAt(argv, i + 1)));
    const isKnown = [...words].every((word) => SHUTDOWN_WORDS.has(word));
    const isContradictory = (words.has('SAVE') && words.has('NOSAVE')) || (words.has('ABORT') && words.size > 1);
    if (!isKnown || isContradictory) return fail(SYNTAX_ERROR);
    if (words.has('ABORT')) return fail(genericError('No shutdown in progress.'));
    session.context.log.warn('SHUTDOWN was asked for by a client', {
      client: session.id,
      address: session.connection.remoteAddress,
    });
    session.context.onShutdown({ isImmediate: words.has('NOW') });
    return NO_REPLY;
  },
});

const SHUTDOWN_WORDS: ReadonlySet<string> = new Set(['NOSAVE', 'SAVE', 'NOW', 'FORCE', 'ABORT']);

const ART = [
  '        .---.',
  '   ____/ o o \\_____      the wave that comes back',
  '  /  ~ ~  ^  ~ ~   \\     is the one that was committed',
  ' /_~_~_~_~_~_~_~_~__\\',
];

/** The number of parameters of each version's drawing (lolwut5.c, lolwut6.c). */
const LOLWUT_NUMBERS: Readonly<Record<number, number>> = { 5: 3, 6: 2 };

const lolwut = sessionCommand({
  name: 'LOLWUT',
  group: 'server',
  since: '5.0.0',
  summary: 'Draws a picture.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  args: [optional(after('VERSION', integer('version')))],
  run: (session, argv) => {
    if (argv.length > 2 && upperAt(argv, 1) === 'VERSION') {
      // In Redis, the numbers after the version are parameters of the drawing. Ours is fixed, but they are validated
      // all the same.
      const shape = argv.slice(3, 3 + (LOLWUT_NUMBERS[mustIntegerAt(argv, 2)] ?? 0));
      shape.forEach((_, i) => mustIntegerAt(argv, 3 + i));
    }
    const versions = `Redis ver. ${REDIS_VERSION} (Kahuna ${session.context.version})`;
    return new VerbatimReply('txt', `${ART.join('\n')}\n${versions}\n`);
  },
});

const NO_MODULES = genericError('modules cannot be loaded into this server');

const MODULE = { group: 'server', since: '4.0.0', flags: ['admin', 'noscript'] } as const;

const moduleList = sessionCommand({
  ...MODULE,
  name: 'MODULE|LIST',
  summary: 'Returns an empty list: there are no modules.',
  complexity: 'O(N) where N is the number of loaded modules.',
  args: [],
  run: () => [],
});

const moduleLoad = sessionCommand({
  ...MODULE,
  name: 'MODULE|LOAD',
  summary: 'Refused: there are no modules.',
  complexity: 'O(1)',
  args: [text('path'), optional(many(text('arg')))],
  run: () => fail(NO_MODULES),
});

const moduleLoadEx = sessionCommand({
  ...MODULE,
  name: 'MODULE|LOADEX',
  since: '7.0.0',
  summary: 'Refused: there are no modules.',
  complexity: 'O(1)',
  args: [
    text('path'),
    optional(many(after('CONFIG', block('configs', text('name'), text('value'))))),
    optional(many(after('ARGS', block('args', text('arg'))))),
  ],
  run: () => fail(NO_MODULES),
});

const moduleUnload = sessionCommand({
  ...MODULE,
  name: 'MODULE|UNLOAD',
  summary: 'Refused: there are no modules.',
  complexity: 'O(1)',
  args: [text('name')],
  run: () => fail(genericError('Error unloading module: no such module with that name')),
});

const moduleHelp = helpCommand('MODULE', { group: 'server', since: '5.0.0' });

export const serverCommands = [
  backgroundRewrite,
  backgroundSave,
  failover,
  lastSave,
  lolwut,
  psync,
  replConf,
  replicaOf,
  role,
  save,
  shutdown,
  slaveOf,
  sync,
  time,
  sessionContainer({ name: 'MODULE', group: 'server', since: '4.0.0', summary: 'Refused: there are no modules.' }, [
    moduleHelp,
    moduleList,
    moduleLoad,
    moduleLoadEx,
    moduleUnload,
  ]),
] as const;
