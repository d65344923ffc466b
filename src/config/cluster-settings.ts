/** The settings of membership, partitions, balancing and Raft. */
import { INT32_MAX } from '../base/bytes.ts';
import { duration, hostPortList, integer, memberList, memory, NODE_NAME, oneOf, portOr, text, yesNo } from './kinds.ts';
import { firstEnabled, looserLimit, own, ownLive, ownShared, redis, redisLive, redisShared } from './specs.ts';
import { DAY, GB, MB, MINUTE, SECOND } from './units.ts';

export const CLUSTER_SETTINGS = {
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
      '`name=address:cluster-port`. Use the same names on all of them and at every start, unless addresses change. ' +
      'If empty, the node forms a cluster by itself.',
  }),
  join: own('cluster', {
    kind: hostPortList,
    default: [],
    doc:
      'Addresses (`host:cluster-port`) of members of an existing cluster, which this node joins at its first ' +
      'start. Later starts ignore the setting, and so does a node that `initial-cluster` names, so all nodes can ' +
      'share both settings. After `KAHUNA.CLUSTER REPLACE`, the replacement needs `join` without `initial-cluster`.',
  }),
  'rejoin-token': own('cluster', {
    kind: text({ max: 256 }),
    default: '',
    doc:
      'Lets a removed node delete its old replicas and `join` again, if it starts with another token than it had as ' +
      'a member. Use a value that a mere restart does not change, such as the UID of a pod. If empty, a removed ' +
      'node never joins again with its directory.',
  }),
  'finalize-upgrades': own('cluster', {
    kind: yesNo,
    default: true,
    doc:
      'Whether an upgrade becomes final once all members run the new release. With `no` on any member, all nodes can ' +
      'return to the previous release until `kahuna-cli upgrade finalize`.',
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
    kind: integer({ min: 0, max: INT32_MAX }),
    default: 0,
    aliases: ['min-slaves-to-write'],
    reconcile: Math.min,
    doc:
      'A partition refuses writes with `NOREPLICAS` while fewer of its other replicas are ' +
      'connected and taking writes. With 0, a majority is enough.',
  }),
  'min-replicas-max-lag': redisShared('cluster', {
    kind: integer({ min: 0, max: INT32_MAX }),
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
  'leader-zones': ownShared('cluster', {
    kind: text({
      description: 'zones, separated by commas',
      pattern: /^([\w.-]{1,64}(,[\w.-]{1,64})*)?$/,
      reason: 'argument must be names of zones, separated by commas',
      max: 1_024,
    }),
    default: '',
    doc:
      'Zones in order of preference. Leaders and the Sentinel master move to the first one that has a healthy ' +
      'replica. If empty, leaders are spread over all nodes.',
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
      'The balancer splits a partition whose size on disk exceeds this value. While requests use keys of both ' +
      'halves together, it waits until the partition takes 40% of a disk. 0 disables splitting by size, and is ' +
      'the default for a single node and for a cluster that was restored, or created by a release with that default.',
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
      'Maximum time for which the cluster retries a command before the client receives an error. A write whose ' +
      'leader was lost is retried only for the shortest value with which any node was started.',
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
};
