/**
 * All settings. The command line, the environment, the configuration file, CONFIG GET/SET/REWRITE, `--help` and
 * docs/reference/settings.md are derived from these specs. A new setting is a new spec.
 *
 * Settings that exist in Redis keep their name, unit and meaning. Times of Kahuna's own settings are in milliseconds.
 */
import { backupTargets } from './backup-targets.ts';
import { COMMAND_LOG_SETTINGS } from './command-log-settings.ts';
import { EVICTION_SETTINGS } from './eviction-settings.ts';
import { INERT_SETTINGS } from './inert-settings.ts';
import {
  addressList,
  duration,
  fixed,
  hostPortList,
  integer,
  memberList,
  memory,
  NODE_NAME,
  oneOf,
  portOr,
  outputLimits,
  text,
  yesNo,
} from './kinds.ts';
import { eventClasses, memoryOrPercent, percentiles } from './redis-kinds.ts';
import {
  firstEnabled,
  looserLimit,
  own,
  ownLive,
  ownShared,
  redis,
  redisLive,
  redisShared,
  type SettingSpec,
} from './specs.ts';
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

export const SETTINGS = {
  // Network
  port: redisLive('network', {
    kind: integer({ min: 0, max: 65_535 }),
    default: 6379,
    doc:
      'TCP port for clients. With 0, the node picks a free port and logs it; if `tls-port` is set, 0 disables ' +
      'the unencrypted port instead.',
  }),
  bind: redisLive('network', {
    kind: addressList,
    default: ['*', '-::*'],
    doc:
      'Addresses on which the node accepts clients. `*` means all addresses. A leading `-` makes an address ' +
      'optional: the node starts even if it is unavailable.',
  }),
  'protected-mode': redisLive('network', {
    kind: yesNo,
    default: true,
    doc: 'If enabled and no password is set, the node serves only clients on the same machine.',
  }),
  requirepass: redisLive('network', {
    kind: text(),
    default: '',
    isSecret: true,
    doc:
      'Password of the user `default`. If empty, no password is required. `CONFIG SET` changes that password on ' +
      'all nodes. See [users in a cluster](../operations/security.md#users-in-a-cluster).',
  }),
  aclfile: redis('network', {
    kind: text({ description: 'path' }),
    default: '',
    doc:
      'File of users in the Redis ACL format. It gives a new cluster its users, and later edits take effect ' +
      'when the node restarts. `ACL LOAD` reads it, and `ACL SAVE` writes it.',
  }),
  maxclients: redisLive('network', {
    kind: integer({ min: 1, max: 2 ** 32 - 1 }),
    default: 10_000,
    doc: 'Maximum number of connected clients. Further clients receive an error and are disconnected.',
  }),
  'user-limits': ownShared<ReadonlyMap<string, UserLimit>>('network', {
    kind: userLimits,
    default: new Map(),
    doc:
      'Limits on the connections, memory and command rate of each user on each node. 0 means no limit. See ' +
      '[limits per user](../operations/security.md#limits-per-user).',
  }),
  timeout: redisLive('network', {
    kind: integer({ min: 0, max: INT32_MAX }, 's'),
    default: 0,
    doc: 'The node closes a client connection that has been idle for this many seconds. 0 disables the timeout.',
  }),
  'tcp-keepalive': redisLive('network', {
    kind: integer({ min: 0, max: INT32_MAX }, 's'),
    default: 300,
    doc:
      'Idle time after which TCP keepalive probes are sent to a client. A change applies to new connections ' +
      'only. 0 disables the probes.',
  }),
  'proto-max-bulk-len': redisShared('network', {
    kind: memory({ min: MB, max: 512 * MB }),
    default: 512 * MB,
    reconcile: Math.max,
    doc: 'Maximum size of one argument of a request, and of a string value.',
  }),
  'client-query-buffer-limit': redisLive('network', {
    kind: memory({ min: MB, max: LONG_MAX }),
    default: GB,
    doc: 'The node disconnects a client whose unprocessed input exceeds this size.',
  }),
  'client-output-buffer-limit': redisLive('network', {
    kind: outputLimits,
    default: {
      normal: { hardBytes: 0, softBytes: 0, softSeconds: 0 },
      replica: { hardBytes: 256 * MB, softBytes: 64 * MB, softSeconds: 60 },
      pubsub: { hardBytes: 32 * MB, softBytes: 8 * MB, softSeconds: 60 },
    },
    doc:
      'The node disconnects a client whose unread output exceeds the hard limit, or stays above the soft limit ' +
      'for the given number of seconds. Regardless of these limits, it stops reading requests from a client ' +
      'that does not read its replies.',
  }),
  'notify-keyspace-events': redisShared('network', {
    kind: eventClasses,
    default: '',
    reconcile: (a, b) => eventClasses.read(a + b, ''),
    doc:
      'Classes of keyspace events that subscribers receive. See ' +
      '[keyspace events](../guides/publish-subscribe.md#keyspace-events).',
  }),
  'shutdown-timeout': redisLive('network', {
    kind: integer({ min: 0, max: INT32_MAX }, 's'),
    default: 10,
    doc:
      'Maximum time that the node waits after SIGTERM for leadership transfers to complete and for clients to ' +
      'finish.',
  }),

  // Memory
  maxmemory: redisLive('memory', {
    kind: memory({ min: 0, max: LONG_MAX }),
    default: 256 * MB,
    doc:
      'Memory for cached values. Above seven eighths of this size, the least used values are dropped from ' +
      'memory and remain on disk. It never deletes data, so the data may be larger than memory; ' +
      '`max-data-size` bounds that. 0 means 256 MB, and values below 8 MB count as 8 MB. The default is lower ' +
      'on a machine with little memory.',
  }),
  ...EVICTION_SETTINGS,
  'ephemeral-memory': ownShared('memory', {
    kind: memory({ min: 0, max: GB }),
    default: 128 * MB,
    reconcile: Math.max,
    doc:
      'Memory for ephemeral keys and locks. Above it, commands that need more memory are rejected. With 0, ' +
      'ephemeral storage is not started.',
  }),
  'maxmemory-clients': redisLive('memory', {
    kind: memoryOrPercent,
    default: 0,
    doc:
      'Memory that all clients together may use for input, queued commands and unread replies. A percentage ' +
      'refers to `maxmemory`. Above a quarter of the limit, clients that do not read their replies must wait. ' +
      'Above the limit, the clients that use the most memory are disconnected. 0 means 1 GB, or less on a ' +
      'machine with little memory.',
  }),

  // Values
  'hash-max-listpack-entries': redisShared('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 512,
    aliases: ['hash-max-ziplist-entries'],
    doc: 'OBJECT ENCODING reports `listpack` for a hash with at most this many fields, and otherwise ' + '`hashtable`.',
  }),
  'hash-max-listpack-value': redisShared('values', {
    kind: memory({ min: 0, max: LONG_MAX }),
    default: 64,
    aliases: ['hash-max-ziplist-value'],
    doc: 'Maximum length of the fields and values of a hash that is reported as `listpack`.',
  }),
  'list-max-listpack-size': redisShared('values', {
    kind: integer({ min: -INT32_MAX - 1, max: INT32_MAX }),
    default: -2,
    aliases: ['list-max-ziplist-size'],
    doc:
      'OBJECT ENCODING reports `listpack` for a list with at most this many elements, and otherwise ' +
      '`quicklist`. The values -1 to -5 set a size limit of 4, 8, 16, 32 or 64 KiB instead.',
  }),
  'set-max-intset-entries': redisShared('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 512,
    doc: 'OBJECT ENCODING reports `intset` for a set of integers with at most this many members.',
  }),
  'set-max-listpack-entries': redisShared('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 128,
    doc:
      'OBJECT ENCODING reports `listpack` for any other set with at most this many members, and otherwise ' +
      '`hashtable`.',
  }),
  'set-max-listpack-value': redisShared('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 64,
    doc: 'Maximum length of the members of a set that is reported as `listpack`.',
  }),
  'zset-max-listpack-entries': redisShared('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 128,
    aliases: ['zset-max-ziplist-entries'],
    doc:
      'OBJECT ENCODING reports `listpack` for a sorted set with at most this many members, and otherwise ' +
      '`skiplist`.',
  }),
  'zset-max-listpack-value': redisShared('values', {
    kind: memory({ min: 0, max: LONG_MAX }),
    default: 64,
    aliases: ['zset-max-ziplist-value'],
    doc: 'Maximum length of the members of a sorted set that is reported as `listpack`.',
  }),
  'stream-node-max-entries': redisShared('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 100,
    doc:
      'Maximum number of entries in a node of a stream. Approximate trimming (`XADD` and `XTRIM` with `~`) removes ' +
      'whole nodes. 0 means no limit.',
  }),
  'stream-node-max-bytes': redisShared('values', {
    kind: memory({ min: 0, max: LONG_MAX }),
    default: 4096,
    doc: 'Maximum size of a node of a stream, as Redis would encode it. 0 means no limit.',
  }),
  'stream-idmp-duration': redisShared('values', {
    kind: integer({ min: 1, max: 86_400 }),
    default: 100,
    reconcile: Math.max,
    doc: 'Seconds for which a new stream remembers an idempotent id of `XADD`. `XCFGSET` changes it for one stream.',
  }),
  'stream-idmp-maxsize': redisShared('values', {
    kind: integer({ min: 1, max: 10_000 }),
    default: 100,
    reconcile: Math.max,
    doc: 'Number of idempotent ids that a new stream remembers for each producer. `XCFGSET` changes it for one stream.',
  }),
  'lfu-log-factor': redisShared('values', {
    kind: integer({ min: 0, max: 2 ** 31 - 1 }),
    default: 10,
    doc:
      'How slowly the counter of `OBJECT FREQ` grows. With 10, it reaches 10 after about 100 accesses, and its ' +
      'maximum of 255 after about 310,000.',
  }),
  'lfu-decay-time': redisShared('values', {
    kind: integer({ min: 0, max: 2 ** 31 - 1 }),
    default: 1,
    doc: 'The counter of `OBJECT FREQ` falls by one in each period of this many minutes. With 0, it never falls.',
  }),

  // Cluster
  'node-id': own('cluster', {
    kind: text({
      description: 'name',
      pattern: NODE_NAME,
      reason: 'argument must be 1 to 64 letters, digits, points, dashes or underscores',
    }),
    default: 'n1',
    doc: 'Name of this node, which must be unique in the cluster. It is recorded in the data directory.',
  }),
  'cluster-port': own('cluster', {
    kind: integer({ min: 0, max: 65_535 }),
    default: 0,
    doc:
      'Port on which the node accepts other nodes. With 0, it uses its port in `initial-cluster`, or else ' +
      '`port` + 10000. A single node accepts other nodes only if this is set.',
  }),
  'cluster-host': own('cluster', {
    kind: text({ description: 'address' }),
    default: '',
    doc:
      'Address on which the node accepts other nodes. If empty, it uses its address in `initial-cluster`, or ' +
      'else `bind`.',
  }),
  'cluster-announce-ip': redisLive('cluster', {
    kind: text({
      description: 'address',
      pattern: /^[^\s,@]*$/,
      reason: 'argument must be an address, without blanks, commas and @',
    }),
    default: '',
    doc:
      'Address of this node in the cluster map (`CLUSTER SLOTS`, `SHARDS` and `NODES`). If empty, the map shows ' +
      'its address or host name in `initial-cluster`, or the `cluster-host` with which it joined.',
  }),
  'cluster-announce-port': redisLive('cluster', {
    kind: integer({ min: 0, max: 65_535 }),
    default: 0,
    doc: 'Client port of this node in the cluster map. With 0, `port` is announced.',
  }),
  'cluster-announce-hostname': redisLive('cluster', {
    kind: text({
      description: 'host name',
      pattern: /^[A-Za-z0-9.-]*$/,
      reason: 'Hostnames may only contain alphanumeric characters, hyphens or dots',
      max: 255,
    }),
    default: '',
    doc: 'Host name that the cluster map shows for this node in addition to its address. If empty, none is shown.',
  }),
  'cluster-preferred-endpoint-type': redisLive('cluster', {
    kind: oneOf(['ip', 'hostname', 'unknown-endpoint']),
    default: 'ip',
    doc:
      'How `CLUSTER SLOTS` and `CLUSTER SHARDS` tell clients to reach a node: by address or by host name. With ' +
      '`unknown-endpoint`, clients combine the address that they already use with the port of the node.',
  }),
  'initial-cluster': own('cluster', {
    kind: memberList,
    default: [],
    doc:
      'The initial members of the cluster, including this node unless it has `join`, each as ' +
      '`name=address:cluster-port`. Use the same names on all of them and at every start. If empty, the node ' +
      'forms a cluster by itself.',
  }),
  join: own('cluster', {
    kind: hostPortList,
    default: [],
    doc:
      'Addresses (`host:cluster-port`) of members of an existing cluster, which this node joins at its first ' +
      'start. Later starts ignore the setting, and so does a node that `initial-cluster` names, so all nodes can ' +
      'share both settings.',
  }),
  'rejoin-token': own('cluster', {
    kind: text({ max: 256 }),
    default: '',
    doc:
      'Lets a removed node delete its old replicas and `join` again, if it starts with another token than it had as ' +
      'a member. Use a value that a mere restart does not change, such as the UID of a pod. If empty, a removed ' +
      'node never joins again with its directory.',
  }),
  'cluster-secret': own('cluster', {
    kind: text({ max: 256 }),
    default: '',
    isSecret: true,
    doc: 'Shared secret with which nodes authenticate each other. Use the same value on all nodes.',
  }),
  'cluster-secret-file': own('cluster', {
    kind: text({ description: 'path' }),
    default: '',
    doc: 'File whose first line is used as `cluster-secret`.',
  }),
  'cluster-enabled': redis('cluster', {
    kind: yesNo,
    default: false,
    doc:
      'Whether `INFO` reports cluster mode. With either value, the `CLUSTER` commands work and any node serves ' +
      'any key.',
  }),
  'cluster-clients': own<number | 'no' | 'all'>('cluster', {
    kind: portOr(['no', 'all']),
    default: 'no',
    doc:
      'Selects the clients for which this node acts as a Redis Cluster master: `DBSIZE`, `KEYS`, `SCAN`, ' +
      '`RANDOMKEY`, `CLUSTER SLOT-STATS`, `INFO keyspace` and keyspace events then cover only its own slots, and ' +
      '`CLIENT LIST` only its own clients, because cluster clients query every master and combine the replies. ' +
      'A port number opens a second client port with this behavior, which the ' +
      'cluster map announces and which uses TLS if `tls-port` is set. `all` applies it to every client. With ' +
      '`no`, these commands cover all keys on every node.',
  }),
  'sentinel-master-name': ownShared('cluster', {
    kind: text({
      description: 'name',
      pattern: /^[!-~]*$/,
      reason: 'the name may contain only printable ASCII characters, and no spaces',
      max: 255,
    }),
    default: 'mymaster',
    reconcile: firstEnabled,
    doc: 'Name under which Sentinel clients find the cluster. If empty, no node answers as a sentinel.',
  }),
  'role-port': own<number | 'no' | 'auto'>('cluster', {
    kind: portOr(['no', 'auto']),
    default: 'auto',
    doc:
      'A further client port, on which only the node that Sentinel names reports the role of a master, and the ' +
      'others that of a replica. Sentinel sends clients there that ask for a replica. It uses TLS if `tls-port` ' +
      'is set. With `auto`, a member with a loopback address opens a free port on that address, and any other ' +
      'node opens none.',
  }),
  partitions: own('cluster', {
    kind: integer({ min: 1, max: 1024 }),
    default: 1,
    doc:
      'Initial number of partitions. Use the same value on all nodes. `KAHUNA.CLUSTER SPLIT` and `MERGE` change ' +
      'the number later.',
  }),
  'replication-factor': own('cluster', {
    kind: integer({ min: 1, max: 9 }),
    default: 3,
    doc:
      'Initial number of replicas of each partition, limited by the number of nodes. Use the same value on all ' +
      'nodes. `KAHUNA.CLUSTER REPLICATION` changes the number later.',
  }),
  'min-replicas-to-write': redisShared('cluster', {
    kind: integer({ min: 0, max: 2 ** 31 - 1 }),
    default: 0,
    aliases: ['min-slaves-to-write'],
    reconcile: Math.min,
    doc:
      'A partition refuses writes with `NOREPLICAS` while fewer of its other replicas are ' +
      'connected and taking writes. With 0, a majority is enough.',
  }),
  'min-replicas-max-lag': redisShared('cluster', {
    kind: integer({ min: 0, max: 2 ** 31 - 1 }),
    default: 10,
    aliases: ['min-slaves-max-lag'],
    reconcile: looserLimit,
    doc:
      'Seconds of silence after which a replica no longer counts for `min-replicas-to-write`. 0 turns that ' +
      'setting off.',
  }),
  zone: ownLive('cluster', {
    kind: text({
      description: 'name',
      pattern: /^[\w.-]{0,64}$/,
      reason: 'argument must be up to 64 letters, digits, points, dashes or underscores',
    }),
    default: '',
    doc: 'Rack or data center of this node. The replicas of a partition are spread over as many zones as possible.',
  }),
  'balance-interval': ownShared('cluster', {
    kind: duration({ min: 0, max: DAY }),
    default: 10 * SECOND,
    reconcile: firstEnabled,
    doc: 'Interval at which the balancer measures the partitions and takes one step. 0 disables the balancer.',
  }),
  'repair-after': ownShared('cluster', {
    kind: duration({ min: 0, max: 365 * DAY }),
    default: 300 * SECOND,
    reconcile: firstEnabled,
    doc:
      'How long a node may be unreachable before the balancer moves its replicas to other nodes. 0 disables ' +
      'these repairs.',
  }),
  'split-size': ownShared('cluster', {
    kind: memory({ min: 0, max: 1024 * GB }),
    default: 512 * MB,
    doc:
      'The balancer splits a partition whose size on disk exceeds this value. 0 disables splitting by size, and is ' +
      'the default for a single node and for a cluster that was restored, or created by 0.2.0 or earlier.',
  }),
  'split-load': ownShared('cluster', {
    kind: integer({ min: 0, max: 100_000_000 }),
    default: 10_000,
    doc:
      'The balancer splits a partition that keeps receiving more than this many requests per second, if another ' +
      'node can take the load and no request uses keys of both halves. 0 disables splitting by load, and is the ' +
      'default wherever it is for `split-size`.',
  }),
  'colocate-load': ownShared('cluster', {
    kind: integer({ min: 0, max: 100_000_000 }),
    default: 0,
    doc:
      'The leader of a partition moves to a node that coordinates at least this many contended cross-partition ' +
      'transactions per second in it, unless other requests dominate. 0 keeps leaders on their preferred nodes.',
  }),
  'merge-size': ownShared('cluster', {
    kind: memory({ min: 0, max: 1024 * GB }),
    default: 0,
    doc:
      'The balancer merges two adjacent, lightly loaded partitions whose combined size on disk is below this ' +
      'value. 0 disables merging.',
  }),
  'snapshot-rate': ownLive('cluster', {
    kind: memory({ min: 0, max: 1024 * GB }),
    default: 64 * MB,
    doc: 'Maximum bytes per second that this node sends for all Raft snapshots together. 0 means no limit.',
  }),
  'read-consistency': own('cluster', {
    kind: oneOf(['quorum', 'lease']),
    default: 'quorum',
    doc:
      'How a leader confirms its leadership before it answers a read: `quorum` asks a majority, and `lease` ' +
      'relies on a leader lease. Both are linearizable, but `lease` assumes that clock drift is bounded and ' +
      'that the wall clock shows how long a machine was suspended.',
  }),
  'command-timeout': ownLive('cluster', {
    kind: duration({ min: 100, max: 10 * MINUTE }),
    default: 5 * SECOND,
    doc:
      'Maximum time for which the cluster retries a command before the client receives an error. Start all nodes ' +
      'with the same value. After `CONFIG SET` has raised it, a write whose leader was lost is still retried only for ' +
      'the time with which the node was started.',
  }),
  'election-timeout': own('cluster', {
    kind: duration({ min: 50, max: MINUTE }),
    default: 1_000,
    doc:
      'Time without contact from the leader after which a follower starts an election. Each follower waits ' +
      'between this time and twice this time.',
  }),
  'heartbeat-interval': own('cluster', {
    kind: duration({ min: 10, max: 10 * SECOND }),
    default: 100,
    doc: 'Interval between the heartbeats of a leader. It must be at most a third of `election-timeout`.',
  }),

  // Storage
  dir: redis('storage', {
    kind: text({ description: 'path' }),
    default: './data',
    doc: 'Data directory. It is created if it does not exist.',
  }),
  'log-segment-size': own('storage', {
    kind: memory({ min: MB, max: GB }),
    default: 64 * MB,
    doc: 'Size of one segment file of the Raft log. It is capped at 1/64 of the size of the disk.',
  }),
  'log-memory-size': own('storage', {
    kind: memory({ min: MB, max: 16 * GB }),
    default: 64 * MB,
    doc:
      'Amount of Raft log that each partition retains, in memory and on disk, so that followers can catch up. A ' +
      'follower that is further behind receives a snapshot. Unless it is set, all partitions together retain at ' +
      'most a sixteenth of the memory.',
  }),
  'checkpoint-interval': own('storage', {
    kind: duration({ min: SECOND, max: HOUR }),
    default: MINUTE,
    doc: 'Maximum time between checkpoints. It bounds how much of the log must be replayed after a power failure.',
  }),
  'data-cache-size': own('storage', {
    kind: memory({ min: MB, max: 64 * GB }),
    default: 32 * MB,
    doc: 'Size of the LevelDB block cache. The default is lower on a machine with little memory.',
  }),
  'data-write-buffer-size': own('storage', {
    kind: memory({ min: MB, max: GB }),
    default: 16 * MB,
    doc:
      'Size at which LevelDB writes its memtable to a file. It is capped at 1/128 of the size of the disk. ' +
      'The default is lower on a machine with little memory.',
  }),
  'disk-reserve': ownLive('storage', {
    kind: memory({ min: 0, max: LONG_MAX }),
    default: 0,
    doc:
      'Free disk space below which writes that add data are rejected. With 0, the reserve is chosen ' +
      'automatically: 544 MB with the default file sizes, or less on a disk smaller than 4 GB. See ' +
      '[troubleshooting](../operations/troubleshooting.md#a-full-disk).',
  }),
  'lock-max-records': ownShared('storage', {
    kind: integer({ min: 0, max: 1_000_000_000 }),
    default: 100_000,
    reconcile: Math.max,
    doc:
      'The number of lock names above which a partition deletes the records of free locks. It never deletes that of ' +
      'a held lock, and [tokens still increase](../guides/locks.md#limits).',
  }),
  'once-max-records': ownShared('storage', {
    kind: integer({ min: 1, max: 1_000_000_000 }),
    default: 10_000_000,
    reconcile: Math.max,
    doc:
      'The number of records of `KAHUNA.ONCE` that one user may have in one partition. At this number, new ids of ' +
      'that user get `ONCEFULL` until records expire; none is dropped early.',
  }),
  'version-retention': ownShared('storage', {
    kind: duration({ min: 0, max: 365 * DAY }),
    default: 0,
    reconcile: Math.max,
    doc:
      'How long a version of a value is retained after it was overwritten or deleted, for historical reads such ' +
      'as `KAHUNA.ASOF`. With 0, only the versions that a hold (`KAHUNA.HOLD`) needs are retained.',
  }),
  'version-retention-count': ownShared('storage', {
    kind: integer({ min: 0, max: 1_000_000 }),
    default: 0,
    reconcile: looserLimit,
    doc:
      'Maximum number of old versions retained for each key, apart from those that a hold needs. 0 means no ' +
      'limit. Strings longer than 16 KiB are stored in pages, and their old pages are removed with the versions ' +
      'that they belong to.',
  }),

  'scrub-rate': ownShared('storage', {
    kind: memory({ min: 0, max: GB }),
    default: 256 * KB,
    reconcile: firstEnabled,
    doc:
      'Bytes per second that each node reads to compare the replicas of the partitions that it leads. The other ' +
      'replicas read the same amount. A replica that differs from the majority is rebuilt. 0 disables the ' +
      'scrub.',
  }),
  'scrub-interval': ownShared('storage', {
    kind: duration({ min: SECOND, max: 365 * DAY }),
    default: DAY,
    doc: 'Pause between the end of one complete scrub of a partition and the start of the next.',
  }),

  'backup-place': own('storage', {
    kind: backupTargets,
    default: new Map<string, string>(),
    doc:
      'Named backup locations. `KAHUNA.BACKUP` can store backups only in these, and in none if the list is ' +
      'empty. See [backup](../operations/backup.md#back-up-from-any-client).',
  }),
  'backup-rate': ownShared('storage', {
    kind: memory({ min: 0, max: 1024 * GB }),
    default: 32 * MB,
    doc:
      'Bytes per second that `KAHUNA.BACKUP CREATE` reads if the command has no `RATE` option. 0 means no ' + 'limit.',
  }),

  // Scripts
  'lua-time-limit': redisShared('scripts', {
    kind: integer({ min: 0, max: LONG_MAX }, 'ms'),
    default: 5000,
    aliases: ['busy-reply-threshold'],
    doc:
      'Once a script has run for this long, other clients that need its partition receive a `BUSY` error, and ' +
      '`SCRIPT KILL` can stop the script if it has not written. With 0, those clients wait instead.',
  }),
  'lua-time-max': ownShared('scripts', {
    kind: duration({ min: 0, max: DAY }),
    default: MINUTE,
    reconcile: looserLimit,
    doc:
      'A script that runs longer than this is aborted, even if it has written, and none of its writes are ' +
      'applied. 0 means no limit.',
  }),
  'lua-memory-limit': own('scripts', {
    kind: memory({ min: MB, max: GB }),
    default: 64 * MB,
    doc: 'Maximum memory of one script. A script that exceeds it fails, and none of its writes are applied.',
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
    doc: 'Verbosity of the log. `info` and `warn` are accepted as synonyms of `notice` and `warning`.',
  }),
  'audit-log': own('monitoring', {
    kind: text({ description: 'path' }),
    default: '',
    doc:
      'File that records administrative commands and failed logins. If empty, there is no audit log. See [audit ' +
      'log](../operations/security.md#audit-log).',
  }),
  'admin-port': own('monitoring', {
    kind: integer({ min: 0, max: 65_535 }),
    default: 0,
    doc: 'Port of the HTTP service for the web console, metrics and health checks. 0 disables the service.',
  }),
  'admin-bind': own('monitoring', {
    kind: addressList,
    default: ['127.0.0.1'],
    doc: 'Addresses on which the HTTP service listens, in the notation of `bind`.',
  }),
  ...COMMAND_LOG_SETTINGS,
  'latency-monitor-threshold': redisLive('monitoring', {
    kind: integer({ min: 0, max: LONG_MAX }, 'ms'),
    default: 0,
    doc: 'Events that take longer than this are recorded for `LATENCY`. 0 disables the latency monitor.',
  }),
  'latency-tracking': redisLive('monitoring', {
    kind: yesNo,
    default: true,
    doc: 'Whether `INFO latencystats` reports the latency of each command.',
  }),
  'latency-tracking-info-percentiles': redisLive('monitoring', {
    kind: percentiles,
    default: [50, 99, 99.9],
    doc: 'The percentiles that `INFO latencystats` reports.',
  }),
  'acllog-max-len': redisLive('monitoring', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 128,
    doc: 'Number of entries that `ACL LOG` retains. Values above 10,000 count as 10,000.',
  }),
  'tracking-table-max-keys': redisLive('network', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 1_000_000,
    doc:
      'Maximum number of keys that this node tracks for `CLIENT TRACKING`. Clients receive invalidations for ' +
      'the keys that do not fit. 0 means 10 million.',
  }),
  'acl-pubsub-default': redisShared('network', {
    kind: oneOf(['allchannels', 'resetchannels']),
    default: 'resetchannels',
    doc: 'Whether a new user may use all channels (`allchannels`) or none (`resetchannels`).',
  }),
  'enable-debug-command': redis('monitoring', {
    kind: oneOf(['no', 'yes', 'local']),
    default: 'yes',
    doc:
      'Who may call `DEBUG`, which is harmless in Kahuna: nobody (`no`), all clients (`yes`), or clients on the ' +
      'same machine (`local`).',
  }),

  // Settings that would promise something that Kahuna does not do
  unixsocket: redis('fixed', {
    kind: fixed('', 'there is no socket file; clients connect to port'),
    default: '',
    doc: 'Unix domain sockets are not supported.',
  }),
  replicaof: redis('fixed', {
    kind: fixed('', 'a node does not follow another server; nodes that start with the same initial-cluster replicate', [
      'no one',
    ]),
    default: '',
    aliases: ['slaveof'],
    doc: 'A node cannot replicate from another server. Use `initial-cluster` to form a cluster.',
  }),

  ...TLS_SETTINGS,
  ...INERT_SETTINGS,
} as const satisfies Readonly<Record<string, { readonly kind: object; readonly doc: string }>>;

export type SettingName = keyof typeof SETTINGS;

type ValueOf<R> = R extends SettingSpec<infer T> ? T : never;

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
