/** Names that a configuration file or the environment may contain although they are not settings of Kahuna. */

/**
 * Settings of other versions of Redis and of Valkey that have no meaning here. CONFIG does not know them, like that of
 * Redis 7.2.
 */
const IGNORED: ReadonlySet<string> = new Set([
  'list-max-ziplist-entries',
  'list-max-ziplist-value',
  'hash-max-zipmap-entries',
  'hash-max-zipmap-value',
  'lua-replicate-commands',
  'gopher-enabled',
  'glueoutputbuf',
  'vm-enabled',
  'hide-user-data-from-log',
  'max-new-connections-per-cycle',
  'max-new-tls-connections-per-cycle',
  'events-per-io-thread',
  'prefetch-batch-max-size',
  'extended-redis-compatibility',
  'dual-channel-replication-enabled',
  'cluster-slot-stats-enabled',
  'repl-rdb-channel',
  'rdb-version-check',
]);

export const isIgnored = (name: string): boolean => IGNORED.has(name.toLowerCase());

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
