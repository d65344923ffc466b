/** Names that a configuration file or the environment may contain although they are not settings of Kahuna. */

/**
 * Settings of other versions of Redis and of Valkey that have no meaning here. CONFIG does not know them, like that of
 * Redis 7.2. compat/comparisons/migrate/settings.ts compares the list with real servers.
 */
const IGNORED: ReadonlySet<string> = new Set([
  // Earlier versions of Redis
  'list-max-ziplist-entries',
  'list-max-ziplist-value',
  'hash-max-zipmap-entries',
  'hash-max-zipmap-value',
  'lua-replicate-commands',
  'gopher-enabled',
  'glueoutputbuf',
  'vm-enabled',
  // Redis 8 and Valkey
  'aof-rewrite-cpulist',
  'bgsave-cpulist',
  'bio-cpulist',
  'cluster-slot-stats-enabled',
  'hide-user-data-from-log',
  'max-new-connections-per-cycle',
  'max-new-tls-connections-per-cycle',
  'prefetch-batch-max-size',
  'server-cpulist',
  // Redis 8
  'aof-load-broken',
  'aof-load-broken-max-size',
  'aof-load-corrupt-tail-max-size',
  'array-slice-size',
  'array-sparse-kmax',
  'array-sparse-kmin',
  'cluster-compatibility-sample-ratio',
  'cluster-slot-migration-handoff-max-lag-bytes',
  'cluster-slot-migration-write-pause-timeout',
  'key-memory-histograms',
  'lookahead',
  'repl-rdb-channel',
  'replica-full-sync-buffer-limit',
  'slowlog-entry-max-argc',
  'slowlog-entry-max-string-len',
  'vset-force-single-threaded-execution',
  // Valkey
  'active-defrag-cycle-us',
  'availability-zone',
  'cluster-announce-client-ipv4',
  'cluster-announce-client-ipv6',
  'cluster-announce-client-port',
  'cluster-announce-client-tls-port',
  'cluster-blacklist-ttl',
  'cluster-config-save-behavior',
  'cluster-databases',
  'cluster-manual-failover-timeout',
  'cluster-slot-migration-log-max-len',
  'dual-channel-replication-enabled',
  'events-per-io-thread',
  'extended-redis-compatibility',
  'hash-seed',
  'import-mode',
  'log-format',
  'log-timestamp-format',
  'mptcp',
  'primaryauth',
  'primaryuser',
  'rdb-version-check',
  'rdma-bind',
  'rdma-completion-vector',
  'rdma-port',
  'rdma-rx-size',
  'repl-mptcp',
  'slot-migration-max-failover-repl-bytes',
  'tls-auto-reload-interval',
  'unixsocketgroup',
]);

export const isIgnored = (name: string): boolean => IGNORED.has(name.toLowerCase());

/**
 * Lines that would be refused, but that no operator has written: the packages of Redis 8 load four modules, and
 * CONFIG REWRITE adds the default user even if it is unchanged.
 */
const STOCK_LINES: readonly RegExp[] = [
  /^loadmodule (.*\/)?(redisbloom|redisearch|redistimeseries|rejson)\.so$/,
  /^user default on nopass( sanitize-payload)? ~\* &\*( alldbs)? \+@all$/,
];

export const isStockLine = (words: readonly string[]): boolean =>
  STOCK_LINES.some((line) => line.test(words.join(' ')));

/** Directives that users rely on, with an alternative. */
const REFUSED: ReadonlyMap<string, string> = new Map([
  ['user', 'users are stored in the cluster; create them with ACL SETUSER'],
  ['rename-command', 'commands cannot be renamed; set requirepass, and do not expose the port to untrusted clients'],
  ['loadmodule', 'Redis modules are not supported'],
  ['loadmodule-ex', 'Redis modules are not supported'],
  ['sentinel', 'every node answers as a sentinel without this directive; sentinel-master-name sets the name'],
]);

/** Undefined if the name is not a directive of Redis either. */
export const refusalOf = (name: string): string | undefined => REFUSED.get(name.toLowerCase());

/**
 * True for variables that other programs set: Kubernetes for a service whose name begins with `kahuna`
 * (KAHUNA_SERVICE_HOST, KAHUNA_PORT=tcp://10.0.0.1:6379, KAHUNA_PORT_6379_TCP_ADDR), Docker for a linked container
 * (KAHUNA_NAME=/web/kahuna, KAHUNA_ENV_PATH). Also for the variables of kahuna-cli, and for the one that the programs
 * read before any setting (bin/supported.ts).
 */
export function isOfOthers(variable: string, text: string): boolean {
  return (
    /^KAHUNA_(.+_)?(SERVICE_(HOST|PORT(_.+)?)|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?|ENV_.+)$/.test(variable) ||
    (/^KAHUNA_(.+_)?PORT$/.test(variable) && /^(tcp|udp|sctp):\/\//.test(text)) ||
    (/^KAHUNA_(.+_)?NAME$/.test(variable) && text.startsWith('/')) ||
    variable.startsWith('KAHUNA_CLI_') ||
    variable === 'KAHUNA_ALLOW_UNSUPPORTED'
  );
}
