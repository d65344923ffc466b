/**
 * The sections of INFO: the fields that clients and tools read, with the values of this node. Fields of Redis that have
 * no counterpart (forks, the replication backlog) hold the values of an idle Redis.
 */
import type { KeyspaceCounts } from '../../commands/framework/keyspace-counts.ts';
import { clusterHealth } from '../cluster-view.ts';
import { REDIS_VERSION } from '../context.ts';
import type { ServerContext } from '../context.ts';
import { type RoleAsker, roleFor, roleInfo } from '../sentinel/role.ts';
import type { ServerComponents } from '../server-components.ts';
import { countBlocked } from './blocked-clients.ts';
import { memoryReport, percentage, ratio } from './memory-report.ts';
import { quantileUsec } from './stats.ts';

export type InfoFields = readonly (readonly [name: string, value: string | number])[];

export interface InfoSection {
  readonly title: string;
  /** Shown by a plain INFO; the others by `INFO all` or by name. */
  readonly isDefault: boolean;
  readonly fields: (server: ServerComponents, asked: InfoAsked) => InfoFields;
}

/** Facts for INFO that depend on the caller, or come from other nodes. */
export interface InfoAsked {
  readonly isClusterMode: boolean;
  readonly client: RoleAsker;
  /** Counts by database; empty if the keys were not counted. */
  readonly keyspaces: readonly KeyspaceCounts[];
}

const SECONDS_A_DAY = 86_400;

function server(context: ServerContext, { isClusterMode }: Pick<InfoAsked, 'isClusterMode'>): InfoFields {
  const { facts, platform, settings } = context;
  const uptime = Math.floor((platform.clock.monotonicMs() - context.startedMs) / 1000);
  const wallMs = platform.clock.wallMs();
  return [
    ['redis_version', REDIS_VERSION],
    ['redis_git_sha1', '00000000'],
    ['redis_git_dirty', 0],
    ['redis_build_id', '0'],
    ['redis_mode', isClusterMode ? 'cluster' : 'standalone'],
    ['kahuna_version', context.version],
    ['os', facts.os],
    ['arch_bits', facts.archBits],
    ['monotonic_clock', 'POSIX clock_gettime'],
    ['multiplexing_api', 'libuv'],
    ['process_id', facts.pid],
    ['process_supervised', 'no'],
    ['run_id', facts.runId],
    ['tcp_port', context.port()],
    ['server_time_usec', Math.floor(wallMs * 1000)],
    ['uptime_in_seconds', uptime],
    ['uptime_in_days', Math.floor(uptime / SECONDS_A_DAY)],
    ['hz', settings.values.hz],
    ['configured_hz', settings.values.hz],
    ['lru_clock', Math.floor(wallMs / 1000) % (1 << 24)],
    ['executable', facts.executable],
    ['config_file', context.configPath],
    ['io_threads_active', 0],
    ['node_version', facts.runtimeVersion],
  ];
}

function clients({ clients: open, tracking }: ServerComponents): InfoFields {
  let inputMax = 0;
  let outputMax = 0;
  let subscribers = 0;
  let watchers = 0;
  const watched = new Set<string>();
  for (const session of open.all()) {
    if (session.subscriptions !== null) subscribers++;
    if (session.watched.length > 0) watchers++;
    for (const { database, key } of session.watched) watched.add(`${database} ${key.toString('latin1')}`);
    inputMax = Math.max(inputMax, session.inputBytes);
    outputMax = Math.max(outputMax, session.outputBytes);
  }
  const blocked = countBlocked(open.all());
  return [
    ['connected_clients', open.count],
    ['cluster_connections', 0],
    ['maxclients', open.countMax],
    ['client_recent_max_input_buffer', inputMax],
    ['client_recent_max_output_buffer', outputMax],
    ['blocked_clients', open.blockedCount()],
    ['tracking_clients', tracking.clientCount],
    ['pubsub_clients', subscribers],
    ['watching_clients', watchers],
    ['clients_in_timeout_table', blocked.timed],
    ['total_watched_keys', watched.size],
    ['total_blocking_keys', blocked.keys],
    ['total_blocking_keys_on_nokey', blocked.keysOfConsumerGroups],
  ];
}

/**
 * `maxmemory` is the bound in force, also where the setting says 0. No fragmentation is reported: V8 compacts its heap,
 * and what its heap keeps free (allocator_*) comes and goes with each collection.
 */
function memory(context: ServerContext): InfoFields {
  const report = memoryReport(context);
  const { activeBytes, allocatedBytes, datasetBytes, maxBytes, peakBytes, processBytes, scriptBytes, usedBytes } =
    report;
  const total = context.facts.totalMemoryBytes;
  const { dataSize } = context.cluster;
  return [
    ['used_memory', usedBytes],
    ['used_memory_human', humanBytes(usedBytes)],
    ['used_memory_rss', processBytes],
    ['used_memory_rss_human', humanBytes(processBytes)],
    ['used_memory_peak', peakBytes],
    ['used_memory_peak_human', humanBytes(peakBytes)],
    ['used_memory_peak_perc', `${percentage(usedBytes, peakBytes).toFixed(2)}%`],
    ['used_memory_overhead', report.overheadBytes],
    ['used_memory_startup', report.startupBytes],
    ['used_memory_dataset', datasetBytes],
    ['used_memory_dataset_perc', `${percentage(datasetBytes, report.cachedBytes).toFixed(2)}%`],
    ['allocator_allocated', allocatedBytes],
    ['allocator_active', activeBytes],
    ['allocator_resident', processBytes],
    ['total_system_memory', total],
    ['total_system_memory_human', humanBytes(total)],
    ['used_memory_lua', 0],
    ['used_memory_vm_eval', 0],
    ['used_memory_lua_human', '0B'],
    ['used_memory_scripts_eval', scriptBytes],
    ['number_of_cached_scripts', report.scriptCount],
    ['number_of_functions', report.functionCount],
    ['number_of_libraries', report.libraryCount],
    ['used_memory_vm_functions', 0],
    ['used_memory_vm_total', 0],
    ['used_memory_vm_total_human', '0B'],
    ['used_memory_functions', report.functionBytes],
    ['used_memory_scripts', scriptBytes + report.functionBytes],
    ['used_memory_scripts_human', humanBytes(scriptBytes + report.functionBytes)],
    ['maxmemory', maxBytes],
    ['maxmemory_human', humanBytes(maxBytes)],
    ['maxmemory_policy', context.settings.values['maxmemory-policy']],
    ['data_size', dataSize.bytes],
    ['data_size_status', dataSize.state],
    ['max_data_size', dataSize.limitBytes],
    ['allocator_frag_ratio', ratio(activeBytes, allocatedBytes).toFixed(2)],
    ['allocator_frag_bytes', activeBytes - allocatedBytes],
    ['allocator_rss_ratio', ratio(processBytes, activeBytes).toFixed(2)],
    ['allocator_rss_bytes', processBytes - activeBytes],
    ['rss_overhead_ratio', '1.00'],
    ['rss_overhead_bytes', 0],
    ['mem_fragmentation_ratio', '1.00'],
    ['mem_fragmentation_bytes', 0],
    ['mem_not_counted_for_evict', 0],
    ['mem_replication_backlog', report.logBytes],
    ['mem_total_replication_buffers', report.logBytes],
    ['mem_clients_slaves', 0],
    ['mem_clients_normal', report.clientBytes],
    ['mem_cluster_links', 0],
    ['mem_aof_buffer', 0],
    ['mem_allocator', 'v8'],
    ['active_defrag_running', 0],
    ['lazyfree_pending_objects', 0],
    ['lazyfreed_objects', 0],
    ['resident_keys', report.residentKeys],
    ['resident_bytes', report.cachedBytes],
  ];
}

/**
 * Every acknowledged write is in the synced log of a majority: nothing is ever unsaved. No RDB file is ever written
 * either, so, as in Redis, the time of the last save is that of the start.
 */
function persistence(context: ServerComponents): InfoFields {
  const { backupJobs } = context;
  const { disk } = context.cluster;
  const { clock } = context.platform;
  const startedMs = clock.wallMs() - (clock.monotonicMs() - context.startedMs);
  return [
    ['loading', context.gate.isLoading ? 1 : 0],
    ['async_loading', 0],
    ['current_cow_peak', 0],
    ['current_cow_size', 0],
    ['current_cow_size_age', 0],
    ['current_fork_perc', '0.00'],
    ['current_save_keys_processed', 0],
    ['current_save_keys_total', 0],
    ['rdb_changes_since_last_save', 0],
    ['rdb_bgsave_in_progress', 0],
    ['rdb_last_save_time', Math.floor(startedMs / 1000)],
    ['rdb_last_bgsave_status', 'ok'],
    ['rdb_last_bgsave_time_sec', -1],
    ['rdb_current_bgsave_time_sec', -1],
    ['rdb_saves', 0],
    ['rdb_last_cow_size', 0],
    ['rdb_last_load_keys_expired', 0],
    ['rdb_last_load_keys_loaded', 0],
    ['aof_enabled', 1],
    ['aof_rewrite_in_progress', 0],
    ['aof_rewrite_scheduled', 0],
    ['aof_last_rewrite_time_sec', -1],
    ['aof_current_rewrite_time_sec', -1],
    ['aof_last_bgrewrite_status', 'ok'],
    ['aof_rewrites', 0],
    ['aof_rewrites_consecutive_failures', 0],
    ['aof_last_write_status', 'ok'],
    ['aof_last_cow_size', 0],
    ['module_fork_in_progress', 0],
    ['module_fork_last_cow_size', 0],
    ['aof_current_size', memoryReport(context).logBytes],
    ['aof_pending_rewrite', 0],
    ['disk_status', disk.level],
    ['disk_total_bytes', disk.totalBytes],
    ['disk_free_bytes', disk.freeBytes],
    ['disk_reserve_bytes', disk.reserveBytes],
    ['disk_ballast_bytes', disk.ballastBytes],
    ['backup_in_progress', backupJobs.running?.action === 'create' ? 1 : 0],
    [
      'backup_last_status',
      backupJobs.wasLastCreateGood === null ? 'none' : backupJobs.wasLastCreateGood ? 'ok' : 'err',
    ],
    ['backup_last_success_time', Math.floor(Math.max(0, ...backupJobs.createdWallMs.values()) / 1000)],
  ];
}

function stats({ cluster, stats: counters, subscribers, tracking }: ServerContext): InfoFields {
  const { keyspaceStats, transactionStats } = cluster;
  const rates = counters.rates();
  return [
    ['total_connections_received', counters.connectionsReceived],
    ['total_commands_processed', counters.commandsProcessed],
    ['instantaneous_ops_per_sec', rates.opsPerSecond],
    ['total_net_input_bytes', counters.inputBytes],
    ['total_net_output_bytes', counters.outputBytes],
    ['total_net_repl_input_bytes', 0],
    ['total_net_repl_output_bytes', 0],
    ['instantaneous_input_kbps', rates.inputKbps.toFixed(2)],
    ['instantaneous_output_kbps', rates.outputKbps.toFixed(2)],
    ['instantaneous_input_repl_kbps', '0.00'],
    ['instantaneous_output_repl_kbps', '0.00'],
    ['rejected_connections', counters.connectionsRejected],
    ['sync_full', 0],
    ['sync_partial_ok', 0],
    ['sync_partial_err', 0],
    ['expired_subkeys', keyspaceStats.expiredFields],
    ['expired_keys', keyspaceStats.expiredKeys],
    ['expired_stale_perc', '0.00'],
    ['expired_time_cap_reached_count', 0],
    ['expire_cycle_cpu_milliseconds', 0],
    ['evicted_keys', keyspaceStats.evictedKeys],
    ['evicted_clients', counters.clientsClosedForMemory],
    ['total_eviction_exceeded_time', 0],
    ['current_eviction_exceeded_time', 0],
    ['keyspace_hits', keyspaceStats.hits],
    ['keyspace_misses', keyspaceStats.misses],
    ['pubsub_channels', subscribers.countOf('channels')],
    ['pubsub_patterns', subscribers.countOf('patterns')],
    ['pubsubshard_channels', subscribers.countOf('shardChannels')],
    ['latest_fork_usec', 0],
    ['total_forks', 0],
    ['migrate_cached_sockets', 0],
    ['slave_expires_tracked_keys', 0],
    ['active_defrag_hits', 0],
    ['active_defrag_misses', 0],
    ['active_defrag_key_hits', 0],
    ['active_defrag_key_misses', 0],
    ['total_active_defrag_time', 0],
    ['current_active_defrag_time', 0],
    ['tracking_total_keys', tracking.keyCount],
    ['tracking_total_items', tracking.itemCount],
    ['tracking_total_prefixes', tracking.prefixCount],
    ['unexpected_error_replies', 0],
    ['total_error_replies', counters.errorReplies],
    ['dump_payload_sanitizations', 0],
    ['acl_access_denied_auth', counters.authFailures],
    ['acl_access_denied_cmd', counters.accessDenied.command],
    ['acl_access_denied_key', counters.accessDenied.key],
    ['acl_access_denied_channel', counters.accessDenied.channel],
    ['client_output_buffer_limit_disconnections', counters.outputLimitDisconnects],
    ['protocol_errors', counters.protocolErrors],
    ['idle_disconnections', counters.idleDisconnects],
    ['clients_peak', counters.clientsPeak],
    ['resident_evictions', keyspaceStats.unloadedKeys],
    ['transactions_committed', transactionStats.committed],
    ['transactions_conflicts', transactionStats.conflicts],
    ['transactions_uncertain', transactionStats.uncertain],
    ['transactions_forwarded', transactionStats.forwarded],
    ['transactions_settled', transactionStats.settled],
    ['timestamps_refused', keyspaceStats.refusedTimestamps],
    ['pubsub_messages_dropped', cluster.pubsub.dropped],
  ];
}

function replication({ facts, sentinel }: ServerComponents, { client }: InfoAsked): InfoFields {
  return [
    ...roleInfo(roleFor(client, sentinel)),
    ['master_failover_state', 'no-failover'],
    ['master_replid', facts.runId],
    ['master_replid2', '0'.repeat(40)],
    ['master_repl_offset', 0],
    ['second_repl_offset', -1],
    ['repl_backlog_active', 0],
    ['repl_backlog_size', 0],
    ['repl_backlog_first_byte_offset', 0],
    ['repl_backlog_histlen', 0],
  ];
}

function cpu({ facts }: ServerContext): InfoFields {
  const { systemSeconds, userSeconds } = facts.cpu();
  return [
    ['used_cpu_sys', systemSeconds.toFixed(6)],
    ['used_cpu_user', userSeconds.toFixed(6)],
    ['used_cpu_sys_children', '0.000000'],
    ['used_cpu_user_children', '0.000000'],
    ['used_cpu_sys_main_thread', systemSeconds.toFixed(6)],
    ['used_cpu_user_main_thread', userSeconds.toFixed(6)],
  ];
}

function commandStats({ table }: ServerComponents): InfoFields {
  return [...table.all()].flatMap(({ fullName, stats: counters }) => {
    const { calls, rejected, failed } = counters;
    if (calls === 0 && rejected === 0) return [];
    const usec = Math.round(counters.usec);
    const perCall = (calls === 0 ? 0 : counters.usec / calls).toFixed(2);
    return [
      [
        `cmdstat_${fullName}`,
        `calls=${calls},usec=${usec},usec_per_call=${perCall},rejected_calls=${rejected},failed_calls=${failed}`,
      ] as const,
    ];
  });
}

function latencyStats({ settings, table }: ServerComponents): InfoFields {
  if (!settings.values['latency-tracking']) return [];
  const shares = settings.values['latency-tracking-info-percentiles'];
  return [...table.all()].flatMap(({ fullName, stats: counters }) => {
    if (!counters.isTimed) return [];
    const usecAt = (percent: number): number => quantileUsec(counters.histogram ?? [], percent / 100) ?? 0;
    const shown = shares.map((percent) => `p${percent}=${usecAt(percent).toFixed(3)}`);
    return [[`latency_percentiles_usec_${fullName}`, shown.join(',')] as const];
  });
}

function errorStats({ stats: counters }: ServerContext): InfoFields {
  return [...counters.errorsByPrefix].map(([prefix, count]) => [
    `errorstat_${prefix.replace(/[#:]/g, '_')}`,
    `count=${count}`,
  ]);
}

function cluster(_context: ServerContext, { isClusterMode }: InfoAsked): InfoFields {
  return [['cluster_enabled', isClusterMode ? 1 : 0]];
}

function keyspace(_context: ServerContext, { keyspaces }: InfoAsked): InfoFields {
  return keyspaces.flatMap(({ keys, expiring, averageTtlMs, expiringHashes }, database) => {
    const counts = `keys=${keys},expires=${expiring},avg_ttl=${averageTtlMs},subexpiry=${expiringHashes}`;
    return keys === 0 ? [] : [[`db${database}`, counts] as const];
  });
}

function kahuna(context: ServerContext): InfoFields {
  const { cluster: view } = context;
  const health = clusterHealth(view);
  const replicas = view.replicaStatus();
  const scrub = view.scrub.report;
  const history = view.historyReport;
  const { ephemeral } = view;
  const roundTrips = view.nodes().flatMap(({ id, name }) => {
    const ms = view.load.roundTripsMs.get(id);
    return ms === undefined ? [] : `${name}=${ms.toFixed(1)}`;
  });
  return [
    ['kahuna_version', context.version],
    ['cluster_id', view.clusterId],
    ['cluster_version', view.version],
    ['node_newest_version', view.self.newestVersion],
    ['node_name', view.self.name],
    ['node_id', view.self.id],
    ['node_hex_id', view.self.hexId],
    ['node_health', view.health.state],
    ['log_sync_ms', view.health.syncMs],
    ['round_trip_ms', roundTrips.join(',')],
    ['admission_waiting_clients', context.admission.waitingCount],
    ['admission_limit', Math.round(context.admission.limit.weight)],
    ['admission_target_ms', Math.round(context.admission.limit.targetMs)],
    ['nodes', view.nodes().length],
    ['nodes_connected', view.nodes().filter((node) => node.isSelf || node.isConnected).length],
    ['partitions', view.partitions().length],
    ['slots_served', health.slotsServed],
    ['slots_unserved', health.slotsUnserved],
    ['replicas', replicas.length],
    ['replicas_leading', replicas.filter((replica) => replica.role === 'leader').length],
    ['replicas_quarantined', replicas.filter((replica) => replica.isQuarantined).length],
    ['clock_difference_ms', largest(replicas.map(({ wallAheadMs }) => wallAheadMs))],
    ['history_kept', history.isKept ? 1 : 0],
    ['history_floor', history.floor],
    ['history_held_floor', history.heldFloor],
    ['ephemeral_generation', ephemeral.generation],
    ['ephemeral_voters', ephemeral.voters.join(' ')],
    ['ephemeral_leader', ephemeral.leader],
    ['ephemeral_bytes', ephemeral.usedBytes],
    ['redlock_failures', view.keyspaceStats.redlockFailures],
    ['redlock_last_failure_time', Math.floor(view.keyspaceStats.redlockFailedAtWallMs / 1000)],
    ['scrub_rounds', scrub.rounds],
    ['scrub_ranges', scrub.ranges],
    ['scrub_records', scrub.records],
    ['scrub_incomplete_ranges', scrub.incompleteRanges],
    ['scrub_mismatches', scrub.mismatches],
    ['scrub_undecided', scrub.undecided],
    ['scrub_condemned', scrub.condemned],
    ['scrub_last_round_time', Math.floor(scrub.lastRoundAtMs / 1000)],
    ...replicas.map(
      (replica) =>
        [
          `replica${replica.group}`,
          `role=${replica.role},leader=${replica.leader},term=${replica.term},last=${replica.lastIndex},` +
            `commit=${replica.commitIndex},applied=${replica.appliedIndex},log_bytes=${replica.logBytes},` +
            `resident_keys=${replica.residentKeys},resident_bytes=${replica.residentBytes}`,
        ] as const,
    ),
  ];
}

/** The sections that the checks of health/checks.ts read. They do not depend on who asks. */
export function checkedFields(context: ServerComponents): InfoFields {
  const sections = [clients, memory, persistence, kahuna];
  return [...server(context, { isClusterMode: false }), ...sections.flatMap((fields) => fields(context))];
}

/** The number that is farthest from 0. */
function largest(differences: readonly number[]): number {
  return differences.reduce((worst, one) => (Math.abs(one) > Math.abs(worst) ? one : worst), 0);
}

/** The sections in order of output. */
export const INFO_SECTIONS: Readonly<Record<string, InfoSection>> = {
  server: { title: 'Server', isDefault: true, fields: server },
  clients: { title: 'Clients', isDefault: true, fields: clients },
  memory: { title: 'Memory', isDefault: true, fields: memory },
  persistence: { title: 'Persistence', isDefault: true, fields: persistence },
  stats: { title: 'Stats', isDefault: true, fields: stats },
  replication: { title: 'Replication', isDefault: true, fields: replication },
  cpu: { title: 'CPU', isDefault: true, fields: cpu },
  modules: { title: 'Modules', isDefault: true, fields: () => [] },
  commandstats: { title: 'Commandstats', isDefault: false, fields: commandStats },
  errorstats: { title: 'Errorstats', isDefault: true, fields: errorStats },
  latencystats: { title: 'Latencystats', isDefault: false, fields: latencyStats },
  cluster: { title: 'Cluster', isDefault: true, fields: cluster },
  keyspace: { title: 'Keyspace', isDefault: true, fields: keyspace },
  kahuna: { title: 'Kahuna', isDefault: true, fields: kahuna },
};

const UNITS = ['B', 'K', 'M', 'G', 'T'] as const;

/** As bytesToHuman of Redis: 1.20M. */
function humanBytes(bytes: number): string {
  let amount = bytes;
  let unit = 0;
  while (amount >= 1024 && unit < UNITS.length - 1) {
    amount /= 1024;
    unit++;
  }
  return unit === 0 ? `${bytes}B` : `${amount.toFixed(2)}${UNITS[unit] ?? ''}`;
}
