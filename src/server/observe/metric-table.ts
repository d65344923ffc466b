/** The counters and gauges of a node. A new metric is a new entry in the table. */
import { msOfTimestamp } from '../../base/hlc.ts';
import type { Placement } from '../../cluster/rebalancing-api.ts';
import { HEALTH_STATES } from '../../cluster/status.ts';
import type { LockCounts } from '../../commands/locks/lock-stats.ts';
import { LOCK_KINDS } from '../../values/locks/grant.ts';
import { clusterHealth } from '../cluster-view.ts';
import type { CommandEntry } from '../command-entry.ts';
import type { ServerComponents } from '../server-components.ts';
import { memoryReport } from './memory-report.ts';
import { connectedReplicas, missingReplicas } from './partition-health.ts';
import { STALL_MS } from './stall-recorder.ts';

export interface Sample {
  readonly labels?: Readonly<Record<string, string | number>>;
  readonly value: number;
}

export interface Metric {
  /** By the convention of Prometheus, the names of counters end in `_total`. All other metrics are gauges. */
  readonly name: string;
  readonly help: string;
  readonly read: (server: ServerComponents) => number | readonly Sample[];
}

const perCommand =
  (read: (entry: CommandEntry) => number) =>
  (server: ServerComponents): Sample[] =>
    [...server.table.all()].flatMap((entry) => {
      const value = read(entry);
      return value === 0 ? [] : [{ labels: { command: entry.fullName }, value }];
    });

const perReplica =
  (read: (replica: ReturnType<ServerComponents['cluster']['replicaStatus']>[number]) => number) =>
  (server: ServerComponents): Sample[] =>
    server.cluster.replicaStatus().map((replica) => ({ labels: { partition: replica.group }, value: read(replica) }));

/** All partitions of the cluster, also those without a replica here. */
const perPartition =
  (read: (partition: Placement & { readonly members: number; readonly connected: number }) => number) =>
  ({ cluster }: ServerComponents): Sample[] => {
    const nodes = cluster.nodes();
    return cluster.partitions().map(({ id, replicas }) => {
      const counts = { members: nodes.length, connected: connectedReplicas(replicas, nodes) };
      return { labels: { partition: id }, value: read({ ...cluster.rebalancing.placementOf(id), ...counts }) };
    });
  };

const perLockKind =
  (read: (counts: LockCounts) => number) =>
  ({ cluster }: ServerComponents): Sample[] =>
    LOCK_KINDS.map((kind) => ({ labels: { kind }, value: read(cluster.keyspaceStats.locks[kind]) }));

export const METRICS: readonly Metric[] = [
  {
    name: 'kahuna_up_seconds',
    help: 'Time since the server started.',
    read: ({ platform, startedMs }) => (platform.clock.monotonicMs() - startedMs) / 1000,
  },
  {
    name: 'kahuna_ready',
    help: '1 if every partition on this node has a known leader.',
    read: ({ cluster }) => (cluster.isReady ? 1 : 0),
  },
  {
    name: 'kahuna_ephemeral_generation',
    help: 'Increases each time ephemeral storage starts empty; 0 if it has never been used.',
    read: ({ cluster }) => cluster.ephemeral.generation,
  },
  {
    name: 'kahuna_ephemeral_bytes',
    help: 'Memory of the ephemeral keys and locks on this node, as counted against ephemeral-memory.',
    read: ({ cluster }) => cluster.ephemeral.usedBytes,
  },
  {
    name: 'kahuna_disk_low',
    help: '1 while the free space of the disk is below disk-reserve.',
    read: ({ cluster }) => (cluster.disk.level === 'ok' ? 0 : 1),
  },
  {
    name: 'kahuna_disk_free_bytes',
    help: 'Free space on the disk that holds the data directory.',
    read: ({ cluster }) => cluster.disk.freeBytes,
  },
  {
    name: 'kahuna_disk_total_bytes',
    help: 'Size of the disk that holds the data directory; 0 if its file system reports none.',
    read: ({ cluster }) => cluster.disk.totalBytes,
  },
  {
    name: 'kahuna_disk_reserve_bytes',
    help: 'Free space below which writes that add data are rejected.',
    read: ({ cluster }) => cluster.disk.reserveBytes,
  },
  {
    name: 'kahuna_node_sick',
    help: '1 while the node is sick for this reason: slow-disk, stalled-disk or starved.',
    read: ({ cluster }) =>
      HEALTH_STATES.slice(1).map((reason) => ({ labels: { reason }, value: Number(cluster.health.state === reason) })),
  },
  {
    name: 'kahuna_log_sync_seconds',
    help: 'Duration of the longest of the latest syncs of the log, including one that has not ended.',
    read: ({ cluster }) => cluster.health.syncMs / 1000,
  },
  {
    name: 'kahuna_stalls_total',
    help: `Pauses of the event loop and syncs of the log that took at least ${STALL_MS} ms, by event of LATENCY.`,
    read: ({ stalls }) => stalls.totals.map(({ event, count }) => ({ labels: { event }, value: count })),
  },
  {
    name: 'kahuna_stall_seconds_total',
    help: 'Duration of the stalls in kahuna_stalls_total, by event.',
    read: ({ stalls }) => stalls.totals.map(({ event, sumMs }) => ({ labels: { event }, value: sumMs / 1000 })),
  },
  {
    name: 'kahuna_info',
    help: 'Always 1. The labels give the software version, the node name and the cluster id.',
    read: ({ cluster, version }) => [
      { labels: { version, node: cluster.self.name, cluster: cluster.clusterId }, value: 1 },
    ],
  },
  { name: 'kahuna_clients', help: 'Open client connections.', read: ({ clients }) => clients.count },
  {
    name: 'kahuna_clients_blocked',
    help: 'Clients that are waiting in a blocking command.',
    read: ({ clients }) => clients.blockedCount(),
  },
  {
    name: 'kahuna_admission_waiting_clients',
    help: 'Clients whose next request waits for admission.',
    read: ({ admission }) => admission.waitingCount,
  },
  {
    name: 'kahuna_admission_limit',
    help: 'Short requests that the node may have in flight.',
    read: ({ admission }) => Math.round(admission.limit.weight),
  },
  {
    name: 'kahuna_admission_delayed_total',
    help: 'How often a client has begun to wait for admission.',
    read: ({ admission }) => admission.delayedCount,
  },
  {
    name: 'kahuna_admission_refused_total',
    help: 'Requests that got TRYAGAIN because admission made no progress for command-timeout.',
    read: ({ admission }) => admission.refusedCount,
  },
  {
    name: 'kahuna_connections_total',
    help: 'Client connections received, whether accepted or refused.',
    read: ({ stats }) => stats.connectionsReceived,
  },
  {
    name: 'kahuna_connections_refused_total',
    help: 'Client connections refused because of maxclients, protected mode or user-limits.',
    read: ({ stats }) => stats.connectionsRejected,
  },
  {
    name: 'kahuna_disconnections_total',
    help: 'Connections closed by the server, by reason: output-limit, idle, protocol or failure.',
    read: ({ stats }) => [
      { labels: { reason: 'output-limit' }, value: stats.outputLimitDisconnects },
      { labels: { reason: 'idle' }, value: stats.idleDisconnects },
      { labels: { reason: 'protocol' }, value: stats.protocolErrors },
      { labels: { reason: 'failure' }, value: stats.sessionFailures },
    ],
  },
  {
    name: 'kahuna_authentication_failures_total',
    help: 'Failed logins with AUTH or HELLO AUTH.',
    read: ({ stats }) => stats.authFailures,
  },
  {
    name: 'kahuna_client_input_bytes_total',
    help: 'Bytes received from clients.',
    read: ({ stats }) => stats.inputBytes,
  },
  {
    name: 'kahuna_client_output_bytes_total',
    help: 'Bytes sent to clients.',
    read: ({ stats }) => stats.outputBytes,
  },
  {
    name: 'kahuna_commands_total',
    help: 'Commands answered, by command.',
    read: perCommand((entry) => entry.stats.calls),
  },
  {
    name: 'kahuna_commands_failed_total',
    help: 'Commands answered with an error, by command.',
    read: perCommand((entry) => entry.stats.failed),
  },
  {
    name: 'kahuna_commands_rejected_total',
    help: 'Commands rejected before execution, by command.',
    read: perCommand((entry) => entry.stats.rejected),
  },
  {
    name: 'kahuna_command_blocking',
    help: '1 for each command in kahuna_command_seconds whose latency may include a wait requested by the client.',
    read: perCommand((entry) => (entry.stats.histogram !== null && entry.mayTakeLong ? 1 : 0)),
  },
  {
    name: 'kahuna_errors_total',
    help: 'Error replies, by error prefix.',
    read: ({ stats }) => [...stats.errorsByPrefix].map(([prefix, value]) => ({ labels: { prefix }, value })),
  },
  {
    name: 'kahuna_memory_bytes',
    help:
      'Memory, by kind: process (resident set), used (JavaScript heap and buffers), values (cached keys and ' +
      'values), values-max (their limit, maxmemory) or clients.',
    read: (server) => {
      const report = memoryReport(server);
      return [
        { labels: { kind: 'process' }, value: report.processBytes },
        { labels: { kind: 'used' }, value: report.allocatedBytes },
        { labels: { kind: 'values' }, value: report.cachedBytes },
        { labels: { kind: 'values-max' }, value: report.maxBytes },
        { labels: { kind: 'clients' }, value: report.clientBytes },
      ];
    },
  },
  {
    name: 'kahuna_cpu_seconds_total',
    help: 'CPU time of the process, by mode: user or system.',
    read: ({ facts }) => {
      const { systemSeconds, userSeconds } = facts.cpu();
      return [
        { labels: { mode: 'user' }, value: userSeconds },
        { labels: { mode: 'system' }, value: systemSeconds },
      ];
    },
  },
  {
    name: 'kahuna_lookups_total',
    help: 'Keys looked up for reading by leaders on this node, by result: hit (the key exists) or miss.',
    read: ({ cluster: { keyspaceStats } }) => [
      { labels: { result: 'hit' }, value: keyspaceStats.hits },
      { labels: { result: 'miss' }, value: keyspaceStats.misses },
    ],
  },
  {
    name: 'kahuna_expired_keys_total',
    help: 'Expired keys deleted by leaders on this node.',
    read: ({ cluster }) => cluster.keyspaceStats.expiredKeys,
  },
  {
    name: 'kahuna_lock_acquisitions_total',
    help: 'New holders admitted by leaders on this node, by kind: lock, semaphore or key (the lock of a library).',
    read: perLockKind(({ acquisitions }) => acquisitions),
  },
  {
    name: 'kahuna_lock_refusals_total',
    help: 'Requests that did not get a lock or permits, at once or within their wait, by kind.',
    read: perLockKind(({ refusals }) => refusals),
  },
  {
    name: 'kahuna_lock_expirations_total',
    help: 'Leases that expired without a release at leaders on this node, by kind.',
    read: perLockKind(({ expirations }) => expirations),
  },
  {
    name: 'kahuna_lock_fenced_total',
    help: 'Requests of clients of this node that KAHUNA.FENCE has aborted.',
    read: ({ stats }) => stats.fencedRequests,
  },
  {
    name: 'kahuna_lock_keys_configured',
    help: '1 if lock-keys is set. Otherwise the kind key also counts other keys that were set with NX and a TTL.',
    read: ({ settings }) => (settings.values['lock-keys'] === '' ? 0 : 1),
  },
  {
    name: 'kahuna_transactions_committed_total',
    help: 'Cross-partition transactions committed by this node.',
    read: ({ cluster }) => cluster.transactionStats.committed,
  },
  {
    name: 'kahuna_transactions_conflicts_total',
    help: 'Attempts at cross-partition transactions that were aborted by a conflict. Most are retried.',
    read: ({ cluster }) => cluster.transactionStats.conflicts,
  },
  {
    name: 'kahuna_transactions_settled_total',
    help: 'Transactions resolved by leaders on this node because the coordinator did not respond.',
    read: ({ cluster }) => cluster.transactionStats.settled,
  },
  {
    name: 'kahuna_timestamps_refused_total',
    help:
      'Commit timestamps rejected for being too far ahead of the time on this node, which indicates a wrong ' +
      'clock.',
    read: ({ cluster }) => cluster.keyspaceStats.refusedTimestamps,
  },
  {
    name: 'kahuna_data_size_bytes',
    help: 'Size of the keys and values of the whole cluster, as this node knows it. 0 without max-data-size.',
    read: ({ cluster }) => cluster.dataSize.bytes,
  },
  {
    name: 'kahuna_data_size_max_bytes',
    help: 'The max-data-size that is in force. 0 if there is none.',
    read: ({ cluster }) => cluster.dataSize.limitBytes,
  },
  {
    name: 'kahuna_evicted_keys_total',
    help: 'Keys that leaders on this node have deleted because of max-data-size.',
    read: ({ cluster }) => cluster.keyspaceStats.evictedKeys,
  },
  {
    name: 'kahuna_resident_evictions_total',
    help: 'Values dropped from memory by leaders on this node to make room for others. They remain on disk.',
    read: ({ cluster }) => cluster.keyspaceStats.unloadedKeys,
  },
  {
    name: 'kahuna_slots_unserved',
    help: 'Hash slots whose partition has no known leader.',
    read: ({ cluster }) => clusterHealth(cluster).slotsUnserved,
  },
  {
    name: 'kahuna_cluster_version',
    help: 'Cluster version, which determines the data format and the messages in use.',
    read: ({ cluster }) => cluster.version,
  },
  {
    name: 'kahuna_node_newest_version',
    help: 'Highest cluster version that the software on this node supports.',
    read: ({ cluster }) => cluster.self.newestVersion,
  },
  {
    name: 'kahuna_node_connected',
    help: '1 if this node is connected to the peer.',
    read: ({ cluster }) =>
      cluster
        .nodes()
        .flatMap((node) => (node.isSelf ? [] : [{ labels: { peer: node.name }, value: node.isConnected ? 1 : 0 }])),
  },
  {
    name: 'kahuna_partition_replicas_connected',
    help: 'Replicas of the partition that are on this node or on nodes connected to it.',
    read: perPartition(({ connected }) => connected),
  },
  {
    name: 'kahuna_partition_replicas_missing',
    help:
      'How many connected replicas the partition is short of its replication factor, or of the number of nodes ' +
      'if that is lower.',
    read: perPartition(missingReplicas),
  },
  {
    name: 'kahuna_partition_bytes',
    help: 'Estimated size of one replica of the partition, as its leader has last reported it.',
    read: (server) => perPartition(({ load }) => load?.bytes ?? -1)(server).filter(({ value }) => value >= 0),
  },
  {
    name: 'kahuna_partition_moving',
    help: '1 while a replica of the partition is being added, moved or removed.',
    read: perPartition(({ state }) => (state === 'moving' ? 1 : 0)),
  },
  {
    name: 'kahuna_partition_splitting',
    help: '1 while the partition is being split.',
    read: perPartition(({ state }) => (state === 'splitting' ? 1 : 0)),
  },
  {
    name: 'kahuna_partition_merging',
    help: '1 while the partition is being merged with another.',
    read: perPartition(({ state }) => (state === 'merging' ? 1 : 0)),
  },
  {
    name: 'kahuna_replica_leader',
    help: '1 if the replica is the leader of its partition.',
    read: perReplica((replica) => (replica.role === 'leader' ? 1 : 0)),
  },
  {
    name: 'kahuna_replica_term',
    help: 'Current Raft term of the replica.',
    read: perReplica((replica) => replica.term),
  },
  {
    name: 'kahuna_replica_commit_index',
    help: 'Highest Raft log index known to be committed.',
    read: perReplica((replica) => replica.commitIndex),
  },
  {
    name: 'kahuna_replica_applied_index',
    help: 'Highest Raft log index applied to the database.',
    read: perReplica((replica) => replica.appliedIndex),
  },
  {
    name: 'kahuna_replica_last_index',
    help: 'Index of the last entry in the Raft log.',
    read: perReplica((replica) => replica.lastIndex),
  },
  {
    name: 'kahuna_replica_log_bytes',
    help: 'Size of the Raft log held in memory.',
    read: perReplica((replica) => replica.logBytes),
  },
  {
    name: 'kahuna_replica_resident_keys',
    help: 'Keys of the replica that are cached in memory.',
    read: perReplica((replica) => replica.residentKeys),
  },
  {
    name: 'kahuna_replica_quarantined',
    help: '1 if the replica is damaged and is waiting to be rebuilt.',
    read: perReplica((replica) => (replica.isQuarantined ? 1 : 0)),
  },
  {
    name: 'kahuna_replica_clock_difference_seconds',
    help: "How far the wall clock of this machine is ahead of the partition's time.",
    read: perReplica((replica) => replica.wallAheadMs / 1000),
  },
  {
    name: 'kahuna_backup_running',
    help: '1 while KAHUNA.BACKUP CREATE, VERIFY or DELETE is running on this node.',
    read: ({ backupJobs }) => (backupJobs.running === null ? 0 : 1),
  },
  {
    name: 'kahuna_backup_failures_total',
    help: 'KAHUNA.BACKUP CREATE and VERIFY commands that failed or were canceled.',
    read: ({ backupJobs }) => backupJobs.failureCount,
  },
  {
    name: 'kahuna_backup_last_success_seconds',
    help:
      'Unix time at which the last successful KAHUNA.BACKUP CREATE of this process started, by backup location; ' +
      '0 if there was none.',
    read: ({ backupJobs, settings }) =>
      [...settings.values['backup-place'].keys()].map((place) => ({
        labels: { place },
        value: (backupJobs.createdWallMs.get(place) ?? 0) / 1000,
      })),
  },
  {
    name: 'kahuna_history_kept',
    help: '1 if this node retains old versions of values.',
    read: ({ cluster }) => (cluster.historyReport.isKept ? 1 : 0),
  },
  {
    name: 'kahuna_history_floor_seconds',
    help: 'Oldest point in time at which all data on this node can be read, as Unix time.',
    read: ({ cluster }) => msOfTimestamp(cluster.historyReport.floor) / 1000,
  },
  {
    name: 'kahuna_history_held_floor_seconds',
    help: 'Oldest point in time protected by a hold (KAHUNA.HOLD), as Unix time; 0 if there is no hold.',
    read: ({ cluster }) => msOfTimestamp(cluster.historyReport.heldFloor) / 1000,
  },
  {
    name: 'kahuna_scrub_rounds_total',
    help: 'Complete comparisons of a partition led by this node with its other replicas.',
    read: ({ cluster }) => cluster.scrub.report.rounds,
  },
  {
    name: 'kahuna_scrub_ranges_total',
    help: 'Key ranges compared, by result: complete, or incomplete if a replica did not take part.',
    read: ({ cluster: { scrub } }) => [
      { labels: { result: 'complete' }, value: scrub.report.ranges - scrub.report.incompleteRanges },
      { labels: { result: 'incomplete' }, value: scrub.report.incompleteRanges },
    ],
  },
  {
    name: 'kahuna_scrub_records_total',
    help: 'Records compared between replicas.',
    read: ({ cluster }) => cluster.scrub.report.records,
  },
  {
    name: 'kahuna_scrub_mismatches_total',
    help: 'Key ranges in which replicas differed.',
    read: ({ cluster }) => cluster.scrub.report.mismatches,
  },
  {
    name: 'kahuna_scrub_undecided_total',
    help: 'Key ranges in which replicas differed and no majority agreed.',
    read: ({ cluster }) => cluster.scrub.report.undecided,
  },
  {
    name: 'kahuna_scrub_condemned_total',
    help: 'Replicas that differed from the majority and were told to rebuild.',
    read: ({ cluster }) => cluster.scrub.report.condemned,
  },
  {
    name: 'kahuna_scrub_last_round_seconds',
    help: 'Unix time at which the last scrub round ended; 0 if none has.',
    read: ({ cluster }) => cluster.scrub.report.lastRoundAtMs / 1000,
  },
];
