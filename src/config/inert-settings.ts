/**
 * Settings of Redis 7.2 without effect in Kahuna. Each is accepted, checked and read back as in Redis, so that an
 * existing redis.conf works, and clients that configure their server too. If a setting concerns more than speed, the
 * log explains what Kahuna does instead (`instead`).
 */
import { INT32_MAX } from '../base/bytes.ts';
import { integer, memory, oneOf, text, type ValueKind, yesNo } from './kinds.ts';
import { databaseCount, fileMode, locale, oomScores, saveRules, shutdownWays, titleTemplate } from './redis-kinds.ts';
import { redis, redisLive, type Spec, type SettingSpec } from './specs.ts';
import { LONG_MAX, MB } from './units.ts';

type Extras = Partial<Pick<Spec<unknown>, 'aliases' | 'isSecret' | 'instead'>>;

const live = <T>(kind: ValueKind<T>, value: T, doc: string, extras: Extras = {}): SettingSpec<T> =>
  redisLive('inert', { kind, default: value, doc, ...extras });
const atStart = <T>(kind: ValueKind<T>, value: T, doc: string, extras: Extras = {}): SettingSpec<T> =>
  redis('inert', { kind, default: value, doc, ...extras });

const upTo = (max: number, min = 0): ValueKind<number> => integer({ min, max });
const size = memory({ min: 0, max: LONG_MAX });
const port = upTo(65_535);

const NO_FILES = 'Kahuna writes no RDB or AOF files. Every write is stored in the Raft log.';
const STORAGE = 'The storage format of values is fixed.';
const REPLICATION = 'Nodes replicate with Raft, which the cluster settings configure.';
const LAZY = 'Deletions never block clients for long.';
const NO_DEFRAG = 'Kahuna needs no memory defragmentation.';
const NO_EVICTION = 'Leaders evict keys through the log, as fast as writes require.';
const SYSTEM = 'Process management is left to the operating system.';
const OUTPUT = 'The log goes to standard output.';
const SLOTS = 'Any node serves any key.';

export const INERT_SETTINGS = {
  // Durability
  appendonly: live(yesNo, true, NO_FILES, {
    instead: 'every write is in the Raft log on disk before it is acknowledged',
  }),
  appendfsync: live(oneOf(['everysec', 'always', 'no']), 'always', NO_FILES, {
    instead: 'every write is synced to disk, on a majority of its replicas, before it is acknowledged',
  }),
  save: live(saveRules, '', NO_FILES, {
    instead: 'no dump.rdb is written: every write is in the Raft log on disk, and kahuna-cli backup creates backups',
  }),
  'stop-writes-on-bgsave-error': live(yesNo, true, 'A node always stops when its disk fails.'),

  // Files
  appendfilename: atStart(text(), 'appendonly.aof', NO_FILES),
  appenddirname: atStart(text(), 'appendonlydir', NO_FILES),
  'no-appendfsync-on-rewrite': live(yesNo, false, NO_FILES),
  'auto-aof-rewrite-percentage': live(upTo(INT32_MAX), 100, NO_FILES),
  'auto-aof-rewrite-min-size': live(size, 64 * MB, NO_FILES),
  'aof-load-truncated': live(yesNo, true, NO_FILES),
  'aof-use-rdb-preamble': live(yesNo, true, NO_FILES),
  'aof-timestamp-enabled': live(yesNo, false, NO_FILES),
  'aof-rewrite-incremental-fsync': live(yesNo, true, NO_FILES),
  rdbcompression: live(yesNo, false, NO_FILES),
  rdbchecksum: atStart(yesNo, true, NO_FILES),
  'rdb-del-sync-files': live(yesNo, false, NO_FILES),
  'rdb-save-incremental-fsync': live(yesNo, true, NO_FILES),
  'sanitize-dump-payload': live(oneOf(['no', 'yes', 'clients']), 'no', 'The payload of `RESTORE` is always validated.'),

  // Memory
  'maxmemory-eviction-tenacity': live(upTo(100), 10, NO_EVICTION),
  'lazyfree-lazy-eviction': live(yesNo, true, LAZY),
  'lazyfree-lazy-expire': live(yesNo, true, LAZY),
  'lazyfree-lazy-server-del': live(yesNo, true, LAZY),
  'lazyfree-lazy-user-del': live(yesNo, true, LAZY),
  'lazyfree-lazy-user-flush': live(yesNo, true, LAZY),
  'active-expire-effort': live(upTo(10, 1), 1, 'Keys expire on time without tuning.'),
  activedefrag: live(yesNo, false, NO_DEFRAG),
  'active-defrag-ignore-bytes': live(size, 100 * MB, NO_DEFRAG),
  'active-defrag-threshold-lower': live(upTo(1000), 10, NO_DEFRAG),
  'active-defrag-threshold-upper': live(upTo(1000), 100, NO_DEFRAG),
  'active-defrag-cycle-min': live(upTo(99, 1), 1, NO_DEFRAG),
  'active-defrag-cycle-max': live(upTo(99, 1), 25, NO_DEFRAG),
  'active-defrag-max-scan-fields': live(upTo(LONG_MAX, 1), 1000, NO_DEFRAG),
  'jemalloc-bg-thread': live(yesNo, true, NO_DEFRAG),
  activerehashing: live(yesNo, true, STORAGE),

  // Values
  databases: atStart(databaseCount, 16, 'The durable databases are always numbered 0 to 15.'),
  'list-compress-depth': live(upTo(INT32_MAX), 0, STORAGE),
  'hll-sparse-max-bytes': live(size, 3000, STORAGE),

  // Replication and cluster
  masterauth: live(text(), '', REPLICATION, { isSecret: true }),
  masteruser: live(text(), '', REPLICATION),
  'replica-read-only': live(yesNo, true, 'All nodes accept writes.', { aliases: ['slave-read-only'] }),
  'replica-serve-stale-data': live(yesNo, false, 'Only historical reads return old data.', {
    aliases: ['slave-serve-stale-data'],
  }),
  'replica-priority': live(upTo(INT32_MAX), 100, REPLICATION, { aliases: ['slave-priority'] }),
  'replica-announce-ip': live(text(), '', REPLICATION, { aliases: ['slave-announce-ip'] }),
  'replica-announce-port': live(port, 0, REPLICATION, { aliases: ['slave-announce-port'] }),
  'replica-announced': live(yesNo, true, REPLICATION),
  'replica-ignore-maxmemory': live(yesNo, true, NO_EVICTION, { aliases: ['slave-ignore-maxmemory'] }),
  'replica-lazy-flush': live(yesNo, false, LAZY, { aliases: ['slave-lazy-flush'] }),
  'replica-ignore-disk-write-errors': live(yesNo, false, 'A node always stops when its disk fails.'),
  'propagation-error-behavior': live(oneOf(['ignore', 'panic', 'panic-on-replicas']), 'ignore', REPLICATION),
  'repl-backlog-size': live(size, MB, REPLICATION),
  'repl-backlog-ttl': live(upTo(LONG_MAX), 3600, REPLICATION),
  'repl-disable-tcp-nodelay': live(yesNo, false, REPLICATION),
  'repl-diskless-load': live(oneOf(['disabled', 'on-empty-db', 'swapdb']), 'disabled', REPLICATION),
  'repl-diskless-sync': live(yesNo, true, REPLICATION),
  'repl-diskless-sync-delay': live(upTo(INT32_MAX), 5, REPLICATION),
  'repl-diskless-sync-max-replicas': live(upTo(INT32_MAX), 0, REPLICATION),
  'repl-ping-replica-period': live(upTo(INT32_MAX, 1), 10, REPLICATION, { aliases: ['repl-ping-slave-period'] }),
  'repl-timeout': live(upTo(INT32_MAX, 1), 60, REPLICATION),
  'cluster-require-full-coverage': live(yesNo, false, 'Every partition that has a quorum serves requests.'),
  'cluster-allow-reads-when-down': live(yesNo, false, 'A partition without a quorum serves no requests.'),
  'cluster-allow-pubsubshard-when-down': live(yesNo, true, SLOTS),
  'cluster-allow-replica-migration': live(yesNo, true, REPLICATION),
  'cluster-migration-barrier': live(upTo(INT32_MAX), 1, REPLICATION),
  'cluster-replica-no-failover': live(yesNo, false, REPLICATION, { aliases: ['cluster-slave-no-failover'] }),
  'cluster-replica-validity-factor': live(upTo(INT32_MAX), 10, REPLICATION, {
    aliases: ['cluster-slave-validity-factor'],
  }),
  'cluster-node-timeout': live(upTo(LONG_MAX), 15_000, 'Failure detection uses `election-timeout`.'),
  'cluster-config-file': atStart(text(), 'nodes.conf', 'The members are listed in `initial-cluster`.'),
  'cluster-link-sendbuf-limit': live(size, 0, REPLICATION),
  'cluster-announce-bus-port': live(port, 0, 'The ports of the members are listed in `initial-cluster`.'),
  'cluster-announce-human-nodename': live(
    text({ pattern: /^[^!#$%&()*+:;<>?@[\]^{|}~]*$/, reason: 'Announced human node name contained invalid character' }),
    '',
    'A node is named by `node-id`.',
  ),

  // Process and connections
  daemonize: atStart(yesNo, false, 'The server always runs in the foreground. Use a process supervisor.', {
    instead: 'the server stays in the foreground',
  }),
  supervised: atStart(oneOf(['upstart', 'systemd', 'auto', 'no']), 'no', 'The server does not notify its supervisor.', {
    instead: 'the supervisor is not notified when the server is ready: a systemd unit needs Type=exec',
  }),
  pidfile: atStart(text({ description: 'path' }), '', SYSTEM),
  logfile: atStart(text({ description: 'path' }), '', OUTPUT, { instead: 'the log goes to standard output' }),
  'syslog-enabled': atStart(yesNo, false, OUTPUT, { instead: 'the log goes to standard output' }),
  'syslog-ident': atStart(text(), 'redis', OUTPUT),
  'syslog-facility': atStart(
    oneOf(['user', 'local0', 'local1', 'local2', 'local3', 'local4', 'local5', 'local6', 'local7']),
    'local0',
    OUTPUT,
  ),
  'always-show-logo': atStart(yesNo, false, OUTPUT),
  'crash-log-enabled': live(yesNo, true, 'The reason for every stop is always logged.'),
  'crash-memcheck-enabled': live(yesNo, true, SYSTEM),
  'set-proc-title': atStart(yesNo, true, SYSTEM),
  'proc-title-template': live(titleTemplate, '{title} {listen-addr} {server-mode}', SYSTEM),
  'oom-score-adj': live(oneOf(['no', 'yes', 'relative', 'absolute']), 'no', SYSTEM),
  'oom-score-adj-values': live(oomScores, '0 200 800', SYSTEM),
  'disable-thp': atStart(yesNo, true, SYSTEM),
  'ignore-warnings': live(text(), '', SYSTEM),
  'locale-collate': live(locale, '', 'Strings are compared byte by byte.'),
  server_cpulist: atStart(text(), '', SYSTEM),
  bio_cpulist: atStart(text(), '', SYSTEM),
  aof_rewrite_cpulist: atStart(text(), '', SYSTEM),
  bgsave_cpulist: atStart(text(), '', SYSTEM),
  'socket-mark-id': atStart(upTo(2 ** 32 - 1), 0, SYSTEM),
  'io-threads': atStart(upTo(128, 1), 1, 'A single thread handles commands.'),
  'io-threads-do-reads': atStart(yesNo, false, 'A single thread handles commands.'),
  hz: live(upTo(INT32_MAX), 10, 'There is no periodic server timer to tune.'),
  'dynamic-hz': live(yesNo, true, 'There is no periodic server timer to tune.'),
  'tcp-backlog': atStart(upTo(INT32_MAX), 511, 'The backlog is always 511, or less if the system limits it.'),
  'bind-source-addr': live(text({ description: 'address' }), '', REPLICATION),
  unixsocketperm: atStart(fileMode, '0', 'Unix domain sockets are not supported.'),
  'shutdown-on-sigint': live(shutdownWays, 'default', 'SIGINT always shuts the node down gracefully.'),
  'shutdown-on-sigterm': live(shutdownWays, 'default', 'SIGTERM always shuts the node down gracefully.'),
  'enable-protected-configs': atStart(
    oneOf(['no', 'yes', 'local']),
    'no',
    'The data directory cannot be changed while the node runs.',
  ),
  'enable-module-command': atStart(oneOf(['no', 'yes', 'local']), 'no', 'Modules are not supported.'),
  dbfilename: atStart(text(), 'dump.rdb', NO_FILES),

  // TLS
  'tls-session-cache-size': live(
    upTo(INT32_MAX),
    20_480,
    'The server has no session cache: clients store TLS sessions as tickets.',
  ),
} as const;
