/**
 * All settings. The command line, the environment, the configuration file, CONFIG GET/SET/REWRITE, `--help` and
 * docs/configuration.md are derived from these rows. A new setting is a new row.
 *
 * Settings that exist in Redis keep their name, unit and meaning. Times of Kahuna's own settings are in milliseconds.
 */
import { backupPlaces } from './backup-places.ts';
import { INERT_SETTINGS } from './inert-settings.ts';
import {
  addressList,
  clusterClients,
  duration,
  fixed,
  hostPortList,
  integer,
  memberList,
  memory,
  NODE_NAME,
  oneOf,
  outputLimits,
  text,
  yesNo,
} from './kinds.ts';
import { eventClasses, memoryOrPercent, percentiles } from './redis-kinds.ts';
import { own, ownLive, redis, redisLive, type SettingRow } from './rows.ts';
import { TLS_SETTINGS } from './tls-settings.ts';
import { type UserLimit, userLimits } from './user-limits.ts';

const KB = 1024;
const MB = 1024 * KB;
const GB = 1024 * MB;
const SECOND = 1000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const INT32_MAX = 2 ** 31 - 1;
/** Redis accepts up to 2^63; the difference has no practical effect. */
const LONG_MAX = Number.MAX_SAFE_INTEGER;
const ENCODING = 'OBJECT ENCODING';

export const SETTINGS = {
  // Network
  port: redisLive('network', {
    kind: integer({ min: 0, max: 65_535 }),
    default: 6379,
    doc: 'Port for clients. 0 takes any free port, and the log says which; with a tls-port, 0 = no port without TLS.',
  }),
  bind: redisLive('network', {
    kind: addressList,
    default: ['*', '-::*'],
    doc: 'Addresses on which clients are accepted.',
  }),
  'protected-mode': redisLive('network', {
    kind: yesNo,
    default: true,
    doc: 'Without a password, only clients on this machine are served.',
  }),
  requirepass: redisLive('network', {
    kind: text(),
    default: '',
    isSecret: true,
    doc: 'Password of the user `default`, until `ACL SETUSER` gives it another one; empty = none is needed.',
  }),
  aclfile: redis('network', {
    kind: text({ description: 'path' }),
    default: '',
    doc: 'File of users in Redis’s form: read at the first start of the cluster and by `ACL LOAD`, written by `ACL SAVE`.',
  }),
  maxclients: redisLive('network', {
    kind: integer({ min: 1, max: 2 ** 32 - 1 }),
    default: 10_000,
    doc: 'Clients connected at the same time; one more is told so and closed.',
  }),
  'user-limits': ownLive<ReadonlyMap<string, UserLimit>>('network', {
    kind: userLimits,
    default: new Map(),
    doc: 'What all connections of a user may take of this node; 0 = no limit ([security.md](security.md#limits-per-user)).',
  }),
  timeout: redisLive('network', {
    kind: integer({ min: 0, max: INT32_MAX }, 's'),
    default: 0,
    doc: 'A client that is idle for this long is closed; 0 = never.',
  }),
  'tcp-keepalive': redisLive('network', {
    kind: integer({ min: 0, max: INT32_MAX }, 's'),
    default: 300,
    doc: 'Silence after which TCP asks whether a client is still there; for clients that connect from now on. 0 = never.',
  }),
  'proto-max-bulk-len': redisLive('network', {
    kind: memory({ min: MB, max: 512 * MB }),
    default: 512 * MB,
    doc: 'Largest argument of a request, and largest string value.',
  }),
  'client-query-buffer-limit': redisLive('network', {
    kind: memory({ min: MB, max: LONG_MAX }),
    default: GB,
    doc: 'A client with more unhandled input than this is closed.',
  }),
  'client-output-buffer-limit': redisLive('network', {
    kind: outputLimits,
    default: {
      normal: { hardBytes: 0, softBytes: 0, softSeconds: 0 },
      replica: { hardBytes: 256 * MB, softBytes: 64 * MB, softSeconds: 60 },
      pubsub: { hardBytes: 32 * MB, softBytes: 8 * MB, softSeconds: 60 },
    },
    doc:
      'A client whose unread output passes the hard limit, or the soft limit for so many seconds, is closed. Whatever ' +
      'the limits, no more requests are read from a client that does not read its replies.',
  }),
  'notify-keyspace-events': redisLive('network', {
    kind: eventClasses,
    default: '',
    doc:
      'Which events of keys the subscribers of this node hear, whichever node makes the change ' +
      '([publish-subscribe.md](publish-subscribe.md#keyspace-events)).',
  }),
  'shutdown-timeout': redisLive('network', {
    kind: integer({ min: 0, max: INT32_MAX }, 's'),
    default: 10,
    doc: 'SIGTERM waits at most this long for leaderships to be handed over and clients to finish.',
  }),

  // Memory
  maxmemory: redisLive('memory', {
    kind: memory({ min: 0, max: LONG_MAX }),
    default: 256 * MB,
    doc:
      'Memory for resident values. From seven eighths of it on, what is used least leaves memory, and stays on disk. 0 = the default. ' +
      'Data may be larger than memory: nothing is ever evicted from the database.',
  }),
  'ephemeral-memory': ownLive('memory', {
    kind: memory({ min: 0, max: GB }),
    default: 128 * MB,
    doc: 'Memory for ephemeral keys and locks, above which commands that need more are refused; with 0 the class does not begin. To be the same on all nodes.',
  }),
  'maxmemory-clients': redisLive('memory', {
    kind: memoryOrPercent,
    default: 0,
    doc:
      'What all clients together may hold: input, queued commands, unread replies; a percentage is one of maxmemory. Beyond a quarter of it ' +
      'clients that do not read their replies wait; beyond all of it those that hold most are closed. 0 = 1 GB.',
  }),

  // Values
  'hash-max-listpack-entries': redisLive('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 512,
    aliases: ['hash-max-ziplist-entries'],
    doc: `${ENCODING} of a hash says listpack up to so many fields, else hashtable.`,
  }),
  'hash-max-listpack-value': redisLive('values', {
    kind: memory({ min: 0, max: LONG_MAX }),
    default: 64,
    aliases: ['hash-max-ziplist-value'],
    doc: 'The same for the length of its fields and values.',
  }),
  'list-max-listpack-size': redisLive('values', {
    kind: integer({ min: -INT32_MAX - 1, max: INT32_MAX }),
    default: -2,
    aliases: ['list-max-ziplist-size'],
    doc: `${ENCODING} of a list says listpack up to so many elements, else quicklist; -1 to -5 = up to 4, 8, 16, 32 or 64 KiB.`,
  }),
  'set-max-intset-entries': redisLive('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 512,
    doc: `${ENCODING} of a set of integers says intset up to so many members.`,
  }),
  'set-max-listpack-entries': redisLive('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 128,
    doc: 'Of another set it says listpack up to so many members, else hashtable.',
  }),
  'set-max-listpack-value': redisLive('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 64,
    doc: 'The same for the length of its members.',
  }),
  'zset-max-listpack-entries': redisLive('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 128,
    aliases: ['zset-max-ziplist-entries'],
    doc: `${ENCODING} of a sorted set says listpack up to so many members, else skiplist.`,
  }),
  'zset-max-listpack-value': redisLive('values', {
    kind: memory({ min: 0, max: LONG_MAX }),
    default: 64,
    aliases: ['zset-max-ziplist-value'],
    doc: 'The same for the length of its members.',
  }),
  'stream-node-max-entries': redisLive('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 100,
    doc: 'XADD and XTRIM with ~ remove so many entries at a time; 0 = 100.',
  }),

  // Cluster
  'node-id': own('cluster', {
    kind: text({
      description: 'name',
      pattern: NODE_NAME,
      reason: 'argument must be 1 to 64 letters, digits, points, dashes or underscores',
    }),
    default: 'n1',
    doc: 'Name of this node, unique in its cluster. The data directory remembers it.',
  }),
  'cluster-port': own('cluster', {
    kind: integer({ min: 0, max: 65_535 }),
    default: 0,
    doc: 'Port for the other nodes; 0 = the one in initial-cluster, else port + 10000. A single node accepts others only if it is set.',
  }),
  'cluster-host': own('cluster', {
    kind: text({ description: 'address' }),
    default: '',
    doc: 'Address on which other nodes are accepted; empty = the one in initial-cluster, else as bind.',
  }),
  'cluster-announce-ip': redisLive('cluster', {
    kind: text({
      description: 'address',
      pattern: /^[^\s,@]*$/,
      reason: 'argument must be an address, without blanks, commas and @',
    }),
    default: '',
    doc:
      'Address of this node in CLUSTER SLOTS and its like. Empty = for a client of this node the address that it came to, ' +
      'for clients of the others the one in initial-cluster.',
  }),
  'cluster-announce-port': redisLive('cluster', {
    kind: integer({ min: 0, max: 65_535 }),
    default: 0,
    doc: 'Client port of this node in CLUSTER SLOTS and its like; 0 = port.',
  }),
  'cluster-announce-hostname': redisLive('cluster', {
    kind: text({
      description: 'host name',
      pattern: /^[A-Za-z0-9.-]*$/,
      reason: 'Hostnames may only contain alphanumeric characters, hyphens or dots',
      max: 255,
    }),
    default: '',
    doc: 'Host name of this node in CLUSTER SLOTS and its like, beside its address; empty = none.',
  }),
  'cluster-preferred-endpoint-type': redisLive('cluster', {
    kind: oneOf(['ip', 'hostname', 'unknown-endpoint']),
    default: 'ip',
    doc:
      'By what CLUSTER SLOTS and SHARDS tell clients to reach nodes: address, host name, or unknown-endpoint (the address ' +
      'that they use already, with the port of the node).',
  }),
  'initial-cluster': own('cluster', {
    kind: memberList,
    default: [],
    doc:
      'All members of the cluster, this node among them, as name=address:cluster-port; the same names on all of them, at ' +
      'every start. Empty = a cluster of this node alone.',
  }),
  join: own('cluster', {
    kind: hostPortList,
    default: [],
    doc: 'Addresses (host:cluster-port) of members of a cluster that this node joins at its first start; later it is ignored.',
  }),
  'cluster-secret': own('cluster', {
    kind: text({ max: 256 }),
    default: '',
    isSecret: true,
    doc: 'Secret that nodes prove to each other; the same on all of them.',
  }),
  'cluster-secret-file': own('cluster', {
    kind: text({ description: 'path' }),
    default: '',
    doc: 'File whose first line is cluster-secret.',
  }),
  'cluster-enabled': redis('cluster', {
    kind: yesNo,
    default: false,
    doc: 'What INFO says about cluster mode. CLUSTER commands work either way, and any node serves any key.',
  }),
  'cluster-clients': own<number | 'no' | 'all'>('cluster', {
    kind: clusterClients,
    default: 'no',
    doc:
      'Who is answered as a master of Redis Cluster answers: DBSIZE, KEYS, SCAN, RANDOMKEY and the keyspace in INFO speak of its own slots, ' +
      'since clients of Redis Cluster ask every master and join the answers. A port = who comes to this second port for clients, ' +
      'which CLUSTER SLOTS and its like then tell; all = everybody; no = nobody: each node speaks of all keys. With a tls-port, the second port speaks TLS.',
  }),
  partitions: own('cluster', {
    kind: integer({ min: 1, max: 1024 }),
    default: 1,
    doc: 'Partitions with which the cluster begins; the same on all nodes. KAHUNA.CLUSTER SPLIT makes more, MERGE fewer.',
  }),
  'replication-factor': own('cluster', {
    kind: integer({ min: 1, max: 9 }),
    default: 3,
    doc: 'Replicas of each partition with which the cluster begins, as far as there are nodes; the same on all nodes. KAHUNA.CLUSTER REPLICATION changes it.',
  }),
  zone: ownLive('cluster', {
    kind: text({
      description: 'name',
      pattern: /^[\w.-]{0,64}$/,
      reason: 'argument must be up to 64 letters, digits, points, dashes or underscores',
    }),
    default: '',
    doc: 'The rack or data centre of this node. The replicas of a partition are spread over as many zones as possible.',
  }),
  'balance-interval': ownLive('cluster', {
    kind: duration({ min: 0, max: DAY }),
    default: 10 * SECOND,
    doc: 'Time between two rounds of the balancer, which measures the partitions and takes one step; 0 = no balancer. To be the same on all nodes.',
  }),
  'repair-after': ownLive('cluster', {
    kind: duration({ min: 0, max: 365 * DAY }),
    default: 300 * SECOND,
    doc: 'How long a node may be away before the balancer gives its replicas to others; 0 = for ever. To be the same on all nodes.',
  }),
  'split-size': ownLive('cluster', {
    kind: memory({ min: 0, max: 1024 * GB }),
    default: 0,
    doc: 'Size on disk above which the balancer splits a partition; 0 = never. To be the same on all nodes.',
  }),
  'split-load': ownLive('cluster', {
    kind: integer({ min: 0, max: 100_000_000 }),
    default: 0,
    doc: 'Requests a second above which the balancer splits a partition; 0 = never. To be the same on all nodes.',
  }),
  'merge-size': ownLive('cluster', {
    kind: memory({ min: 0, max: 1024 * GB }),
    default: 0,
    doc: 'Size on disk below which the balancer merges two neighbouring partitions with few requests, both counted together; 0 = never. To be the same on all nodes.',
  }),
  'snapshot-rate': ownLive('cluster', {
    kind: memory({ min: 0, max: 1024 * GB }),
    default: 64 * MB,
    doc: 'Bytes a second that a node sends to all replicas that it fills with a copy of a partition; 0 = no limit.',
  }),
  'read-consistency': own('cluster', {
    kind: oneOf(['quorum', 'lease']),
    default: 'quorum',
    doc:
      'How a leader makes sure that it still leads before it answers a read: by asking a majority, or by a lease. ' +
      'Both are linearizable; the lease trusts clocks not to run apart too fast, and the wall clock to show how long a machine was suspended.',
  }),
  'command-timeout': ownLive('cluster', {
    kind: duration({ min: 100, max: 10 * MINUTE }),
    default: 5 * SECOND,
    doc: 'Longest time that a command is retried inside the cluster before its client gets an error.',
  }),
  'election-timeout': own('cluster', {
    kind: duration({ min: 50, max: MINUTE }),
    default: 1_000,
    doc: 'Silence of a leader after which the others vote (each waits this long, and up to twice as long).',
  }),
  'heartbeat-interval': own('cluster', {
    kind: duration({ min: 10, max: 10 * SECOND }),
    default: 100,
    doc: 'Interval of a leader’s signs of life; at most a third of election-timeout.',
  }),

  // Storage
  dir: redis('storage', {
    kind: text({ description: 'path' }),
    default: './data',
    doc: 'Data directory; created if absent.',
  }),
  'log-segment-size': own('storage', {
    kind: memory({ min: MB, max: GB }),
    default: 64 * MB,
    doc: 'Size of one file of the log; at most 1/64 of the disk.',
  }),
  'log-memory-size': own('storage', {
    kind: memory({ min: MB, max: 16 * GB }),
    default: 64 * MB,
    doc: 'Log of a partition that is kept, in memory and on disk, for nodes that come back; one that missed more gets a snapshot.',
  }),
  'checkpoint-interval': own('storage', {
    kind: duration({ min: SECOND, max: HOUR }),
    default: MINUTE,
    doc: 'Longest time between checkpoints: what the log must replay after a power cut.',
  }),
  'data-cache-size': own('storage', {
    kind: memory({ min: MB, max: 64 * GB }),
    default: 32 * MB,
    doc: 'Cache of the database for blocks of its files.',
  }),
  'data-write-buffer-size': own('storage', {
    kind: memory({ min: MB, max: GB }),
    default: 16 * MB,
    doc: 'Size at which the database writes its memory table to a file; at most 1/128 of the disk.',
  }),
  'disk-reserve': ownLive('storage', {
    kind: memory({ min: 0, max: LONG_MAX }),
    default: 0,
    doc:
      'Free disk space below which writes that add data are refused. 0 = by the size of the disk: 544 MB with the default ' +
      'sizes of files, less on a disk below 4 GB ([operations.md](operations.md#a-full-disk)).',
  }),
  'version-retention': ownLive('storage', {
    kind: duration({ min: 0, max: 365 * DAY }),
    default: 0,
    doc:
      'How long older versions of a value are kept after it changed, for KAHUNA.ASOF and the like; 0 = none are, besides ' +
      'what is held (KAHUNA.HOLD). To be the same on all nodes.',
  }),
  'version-retention-count': ownLive('storage', {
    kind: integer({ min: 0, max: 1_000_000 }),
    default: 0,
    doc:
      'Older versions that are kept of each key at most, besides what is held; 0 = no bound. Old pages of strings longer than ' +
      '16 KiB go with the versions that they belong to.',
  }),

  'scrub-rate': ownLive('storage', {
    kind: memory({ min: 0, max: GB }),
    default: 256 * KB,
    doc:
      'How fast replicas are compared: bytes a second that a node reads as leader of its partitions; the other replicas read ' +
      'as much for it. A replica that differs from most is rebuilt. 0 = nothing is compared.',
  }),
  'scrub-interval': ownLive('storage', {
    kind: duration({ min: SECOND, max: 365 * DAY }),
    default: DAY,
    doc: 'Pause after a partition was compared from end to end, before it is compared again.',
  }),

  'backup-place': own('storage', {
    kind: backupPlaces,
    default: new Map<string, string>(),
    doc: 'The only places in which KAHUNA.BACKUP stores backups, and their names ([backup.md](backup.md#from-any-client)); empty = none.',
  }),
  'backup-rate': ownLive('storage', {
    kind: memory({ min: 0, max: 1024 * GB }),
    default: 32 * MB,
    doc: 'Bytes a second that KAHUNA.BACKUP CREATE reads unless it has a RATE; 0 = no limit.',
  }),

  // Scripts
  'lua-time-limit': redisLive('scripts', {
    kind: integer({ min: 0, max: LONG_MAX }, 'ms'),
    default: 5000,
    aliases: ['busy-reply-threshold'],
    doc:
      'When a script has run for longer, other clients that need its partition get the error BUSY, and SCRIPT KILL ends it if it has ' +
      'written nothing; 0 = they wait.',
  }),
  'lua-time-max': ownLive('scripts', {
    kind: duration({ min: 0, max: DAY }),
    default: MINUTE,
    doc: 'A script that runs longer is stopped, also if it has written, and nothing of it is applied; 0 = no limit.',
  }),
  'lua-memory-limit': own('scripts', {
    kind: memory({ min: MB, max: GB }),
    default: 64 * MB,
    doc: 'Memory of one script; beyond it the script fails, and nothing of it is applied.',
  }),

  // Monitoring
  loglevel: redisLive('monitoring', {
    kind: oneOf(['debug', 'verbose', 'notice', 'warning', 'nothing'], {
      trace: 'debug',
      info: 'notice',
      warn: 'warning',
      silent: 'nothing',
    }),
    default: 'notice',
    aliases: ['log-level'],
    doc: 'What goes to the log; info and warn are understood as notice and warning.',
  }),
  'audit-log': own('monitoring', {
    kind: text({ description: 'path' }),
    default: '',
    doc: 'File that records administrative commands and refused logins ([security.md](security.md#audit-log)); empty = none.',
  }),
  'admin-port': own('monitoring', {
    kind: integer({ min: 0, max: 65_535 }),
    default: 0,
    doc: 'Port of the HTTP service for the console, metrics and health; 0 = none.',
  }),
  'admin-bind': own('monitoring', {
    kind: addressList,
    default: ['127.0.0.1'],
    doc: 'Addresses of the HTTP service.',
  }),
  'slowlog-log-slower-than': redisLive('monitoring', {
    kind: integer({ min: -1, max: LONG_MAX }, 'µs'),
    default: 10_000,
    doc: 'Commands that take longer are kept for SLOWLOG; 0 = all, -1 = none.',
  }),
  'slowlog-max-len': redisLive('monitoring', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 128,
    doc: 'Entries that SLOWLOG keeps, up to 100,000.',
  }),
  'latency-monitor-threshold': redisLive('monitoring', {
    kind: integer({ min: 0, max: LONG_MAX }, 'ms'),
    default: 0,
    doc: 'Events that take longer are kept for LATENCY; 0 = none.',
  }),
  'latency-tracking': redisLive('monitoring', {
    kind: yesNo,
    default: true,
    doc: 'INFO latencystats shows how long each command takes.',
  }),
  'latency-tracking-info-percentiles': redisLive('monitoring', {
    kind: percentiles,
    default: [50, 99, 99.9],
    doc: 'The percentiles that it shows.',
  }),
  'acllog-max-len': redisLive('monitoring', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 128,
    doc: 'Entries that ACL LOG keeps, up to 10,000.',
  }),
  'tracking-table-max-keys': redisLive('network', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 1_000_000,
    doc: 'Keys that this node remembers for CLIENT TRACKING. Clients are told that those beyond it are outdated. 0 = 10 million.',
  }),
  'acl-pubsub-default': redisLive('network', {
    kind: oneOf(['allchannels', 'resetchannels']),
    default: 'resetchannels',
    doc: 'The channels that a new user may use: all or none.',
  }),
  'enable-debug-command': redis('monitoring', {
    kind: oneOf(['no', 'yes', 'local']),
    default: 'yes',
    doc: 'Who may call DEBUG, which does no harm here: nobody, everybody, or clients on this machine.',
  }),

  // Settings that would promise something that Kahuna does not do
  unixsocket: redis('fixed', {
    kind: fixed('', 'there is no socket file; clients connect to port'),
    default: '',
    doc: 'There is no socket file.',
  }),
  replicaof: redis('fixed', {
    kind: fixed('', 'a node does not follow another server; nodes that start with the same initial-cluster replicate', [
      'no one',
    ]),
    default: '',
    aliases: ['slaveof'],
    doc: 'Replication follows initial-cluster.',
  }),

  ...TLS_SETTINGS,
  ...INERT_SETTINGS,
} as const satisfies Readonly<Record<string, { readonly kind: object; readonly doc: string }>>;

export type SettingName = keyof typeof SETTINGS;

type ValueOf<R> = R extends SettingRow<infer T> ? T : never;

/** All values in force, by name; replaced as a whole when one changes. */
export type SettingValues = { readonly [Name in SettingName]: ValueOf<(typeof SETTINGS)[Name]> };

/** Minimum of `maxmemory`, in bytes; smaller values count as this. */
const RESIDENT_BYTES_MIN = 8 * MB;

/** Maximum size of resident values, from `maxmemory`, in bytes. */
export function residentBytesMax(values: SettingValues): number {
  const { maxmemory } = values;
  return maxmemory === 0 ? SETTINGS.maxmemory.default : Math.max(maxmemory, RESIDENT_BYTES_MIN);
}

/** Redis also treats smaller limits as mistakes: no client could be served within them. */
const CLIENT_BYTES_MIN = 128 * KB;

/** Maximum memory of all clients together, from `maxmemory-clients`, in bytes; null = no limit is set. */
export function clientBytesMax(values: SettingValues): number | null {
  const limit = values['maxmemory-clients'];
  if (limit === 0) return null;
  return Math.max(CLIENT_BYTES_MIN, limit > 0 ? limit : (-limit / 100) * residentBytesMax(values));
}

/**
 * Above this size, values are removed from memory; in bytes. A node whose data is larger than its memory always uses
 * about this much. So it stays below the usual alarm level of 90 percent of `maxmemory`.
 */
export function residentBytesGoal(values: SettingValues): number {
  return Math.floor(residentBytesMax(values) * 0.875);
}

/** Maximum duration of a script, in ms; Infinity = no limit. */
export function scriptTimeMsMax(values: SettingValues): number {
  return values['lua-time-max'] === 0 ? Number.POSITIVE_INFINITY : values['lua-time-max'];
}

/**
 * Maximum time that a script may run without a pause where it cannot pause, in ms; Infinity = no limit. It blocks the
 * whole node, so in a cluster it must end well before the other nodes consider this one dead.
 */
export function scriptUnpausedMsMax(values: SettingValues, isAlone: boolean): number {
  return isAlone ? Number.POSITIVE_INFINITY : Math.floor(values['election-timeout'] / 3);
}

export interface ListenAddress {
  /** Address for the operating system: `*` becomes 0.0.0.0, `::*` becomes ::. */
  readonly host: string;
  /** The node starts even if this address does not exist. */
  readonly isOptional: boolean;
}

export function listenAddresses(bind: readonly string[]): ListenAddress[] {
  return bind.map((word) => {
    const isOptional = word.startsWith('-');
    const address = isOptional ? word.slice(1) : word;
    return { host: address === '*' ? '0.0.0.0' : address === '::*' ? '::' : address, isOptional };
  });
}
