/**
 * Tips of COMMAND INFO, as in Redis 7.2: how an answer varies, to which nodes clients of Redis Cluster send a command,
 * and how they merge the replies.
 */

const TIPS: readonly (readonly [tips: string, commands: string])[] = [
  [
    'nondeterministic_output',
    'client|info client|list clusterscan cluster|bumpepoch cluster|count-failure-reports cluster|getkeysinslot cluster|info cluster|links cluster|myshardid cluster|nodes cluster|replicas cluster|shards cluster|slaves cluster|slots dump hrandfield hscan lastsave migrate object|encoding object|freq object|idletime object|refcount pttl spop srandmember sscan time ttl xadd xautoclaim xclaim xinfo|consumers xpending xtrim zrandmember zscan',
  ],
  [
    'nondeterministic_output_order',
    'command command|docs command|info command|list function|list hgetall hkeys hvals module|list sdiff sinter smembers sunion',
  ],
  [
    'request_policy:all_nodes response_policy:all_succeeded',
    'acl|deluser acl|save acl|setuser client|setinfo client|setname commandlog|reset config|resetstat config|rewrite config|set script|flush script|load slowlog|reset',
  ],
  [
    'request_policy:all_shards response_policy:all_succeeded',
    'flushall flushdb function|delete function|flush function|load function|restore memory|purge ping',
  ],
  [
    'nondeterministic_output request_policy:all_nodes response_policy:special',
    'latency|doctor latency|graph latency|histogram latency|history latency|latest',
  ],
  [
    'nondeterministic_output request_policy:all_shards response_policy:special',
    'function|stats info memory|doctor memory|malloc-stats memory|stats',
  ],
  ['request_policy:multi_shard response_policy:agg_sum', 'del exists touch unlink'],
  ['request_policy:all_shards response_policy:agg_min', 'wait waitaof'],
  ['request_policy:all_shards response_policy:one_succeeded', 'function|kill script|kill'],
  ['nondeterministic_output request_policy:special response_policy:special', 'scan'],
  ['request_policy:all_nodes nondeterministic_output', 'commandlog|get slowlog|get'],
  ['nondeterministic_output request_policy:all_shards', 'cluster|slot-stats'],
  ['request_policy:all_nodes response_policy:agg_sum', 'latency|reset'],
  ['request_policy:all_nodes response_policy:agg_sum nondeterministic_output', 'commandlog|len slowlog|len'],
  ['request_policy:all_shards nondeterministic_output_order', 'keys'],
  ['request_policy:all_shards response_policy:agg_logical_and', 'script|exists'],
  ['request_policy:all_shards response_policy:agg_sum', 'dbsize'],
  ['request_policy:all_shards response_policy:special nondeterministic_output', 'randomkey'],
  ['request_policy:multi_shard', 'mget'],
  ['request_policy:multi_shard response_policy:all_succeeded', 'mset'],
];

const BY_COMMAND: ReadonlyMap<string, readonly string[]> = new Map(
  TIPS.flatMap(([tips, commands]) => commands.split(' ').map((name) => [name, tips.split(' ')] as const)),
);

/**
 * Commands that cover the keys of all nodes, whichever node runs them, except for clients of Redis Cluster
 * (own-slots.ts).
 */
const OF_ALL_KEYS: ReadonlySet<string> = new Set(['cluster|slot-stats', 'dbsize', 'keys', 'randomkey', 'scan']);

/**
 * `isPart`: each master covers its own keys only. Otherwise a client that added up several answers would count keys
 * more than once.
 */
export function tipsOf(fullName: string, isPart: boolean): readonly string[] {
  const tips = BY_COMMAND.get(fullName) ?? [];
  return isPart || !OF_ALL_KEYS.has(fullName) ? tips : tips.filter((tip) => !tip.includes('_policy:'));
}
