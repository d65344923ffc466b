/**
 * Builds a node from its settings and a platform. This is the only place that connects the layers, for production and
 * for the simulator alike.
 */
import { Pacer } from '../base/pacer.ts';
import { KahunaError, messageOf } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import { recordToken } from '../cluster/members/rejoining.ts';
import { ClusterNode } from '../cluster/node/cluster-node.ts';
import { NodeLifecycle } from '../cluster/node/node-lifecycle.ts';
import type { ClusterNodeOptions } from '../cluster/node/node-options.ts';
import type { Topology } from '../cluster/topology.ts';
import { type KnownVersions, VERSIONS } from '../cluster/versions.ts';
import { watchVersions } from '../commands/keys/versions.ts';
import { memorySharesOf } from '../config/memory-shares.ts';
import { clientBytesMax, residentBytesGoal } from '../config/effective-limits.ts';
import { listenAddresses } from '../config/network-settings.ts';
import type { SettingValues } from '../config/settings.ts';
import { openSettingsRecord, SettingsRecord } from '../config/settings-record.ts';
import { hasTlsBetweenNodes } from '../config/tls-settings.ts';
import { MemoryBudget } from '../partition/evaluate/cache/resident.ts';
import type { Engine } from '../partition/replica/engine.ts';
import { LogBudget } from '../partition/leader/flow/log-budget.ts';
import { isLoopback } from '../server/addresses.ts';
import type { AuditOutput } from '../server/audit/audit-log.ts';
import type { BackupRunner } from '../server/backups/runner.ts';
import type { ShutdownRequest } from '../server/context.ts';
import type { ProcessFacts } from '../server/observe/process-info.ts';
import { createServer, type Server, type ServerOptions } from '../server/server.ts';
import { noTls, type Tls } from '../server/tls.ts';
import { isOutOfSpace } from '../storage/space/disk-space.ts';
import { ADDRESS_SETTINGS, clientAddressOf } from './client-address.ts';
import { listenAddressOf, listening, listeningOn, ownNameOf } from './cluster-port.ts';
import { checkMembership, presentTopology } from './membership.ts';
import type { MemoryCeiling } from './memory/memory-ceiling.ts';
import { openDirectory, openStores, type StoreOptions } from './open-stores.ts';
import type { OwnName } from './own-name.ts';
import { type ScriptingOptions, startScripting } from './scripting.ts';
import { findStartingVersion } from './starting-version.ts';
import { loadHashes } from '../base/hashes.ts';

export interface NodeOptions extends StoreOptions, ScriptingOptions {
  /** Absent = settings that need TLS are refused. */
  readonly tls?: Tls;
  /** Absent or null = there is no audit log. */
  readonly auditOutput?: AuditOutput | null;
  /** Absent = the node stores no backups. */
  readonly backupRunner?: BackupRunner;
  /** The files of the console's page by name; absent = the page is not served. */
  readonly consoleFiles?: ReadonlyMap<string, string> | undefined;
  readonly version: string;
  /** The versions of the cluster that this build knows; absent = VERSIONS. Tests run other builds with it. */
  readonly versions?: KnownVersions | undefined;
  readonly facts: ProcessFacts;
  /** Path of the configuration file; empty if there is none. */
  readonly configPath: string;
  /** See ServerOptions. */
  readonly rereadSettings?: ServerOptions['rereadSettings'];
  /** Absent = only `maxmemory` limits the values in memory. */
  readonly memoryCeiling?: Pick<MemoryCeiling, 'govern' | 'highestBytes'>;
  /** The addresses on which the node accepts other nodes; absent = its host as it is written. */
  readonly findOwnAddresses?: (name: OwnName) => Promise<readonly string[]>;
  readonly onShutdown: (request: ShutdownRequest) => void;
}

export interface RunningNode {
  readonly cluster: ClusterNode;
  readonly components: NodeLifecycle['components'];
  readonly server: Server;
  /** Transfers leaderships, lets clients read their replies, then closes everything. */
  close(handOverMs: number): Promise<void>;
}

/** Rejects with a KahunaError that contains the reason; ends the process if the data cannot be trusted. */
export async function startNode(options: NodeOptions): Promise<RunningNode> {
  try {
    return await buildNode(options);
  } catch (error) {
    if (!isOutOfSpace(error)) throw error;
    const text = `the disk is full; free some space on it, and start the node again: ${messageOf(error)}`;
    throw new KahunaError('NO_SPACE', text, error);
  }
}

async function buildNode(options: NodeOptions): Promise<RunningNode> {
  const { platform, settings, log, version, tls = noTls, versions = VERSIONS } = options;
  const logBudget = shareMemory(options);
  const { values } = settings;
  if (listenAddresses(values.bind).length === 0)
    throw new KahunaError('UNSUPPORTED', 'bind: no address is left to accept clients on');
  const directory = values.dir;
  // Wrong settings are refused before the directory is touched.
  checkMembership(values);
  tls.load(values);
  // Links, joins and snapshots all use this network.
  let amongNodes = hasTlsBetweenNodes(values) ? { ...platform, network: tls.network('nodes') } : platform;
  await loadHashes();
  const { lock, space } = await openDirectory(options, directory);
  const topology = await presentTopology(values, { platform: amongNodes, log, versions });
  const mayGrow = values['cluster-port'] !== 0;
  log.info('starting', {
    node: topology.self.name,
    members: topology.nodes.map(({ name, host, port }) => `${name}=${host}:${port}`),
    partitions: topology.partitions.length,
    directory,
    version,
  });
  if (options.findOwnAddresses !== undefined && (topology.nodes.length > 1 || mayGrow)) {
    const addresses = await options.findOwnAddresses(ownNameOf(values, topology));
    amongNodes = { ...platform, network: listeningOn(addresses, amongNodes.network) };
  }
  const check = { platform: amongNodes, log, topology, secret: values['cluster-secret'], known: versions };
  const startingVersion = await findStartingVersion(check, topology.list, values);
  const pace = new Pacer(platform, 'whileBusy');
  const { raftLog, data } = await openStores({ ...options, pace }, check, startingVersion, space);
  const place = { disk: platform.disk, timers: platform.timers, directory, log };
  // Without its replicas, the node is new to its cluster, whatever else the directory holds.
  const settingsRecord = raftLog.recovered.size === 0 ? new SettingsRecord(place) : await openSettingsRecord(place);
  const scripting = await startScripting(options, topology.nodes.length === 1 && !mayGrow);
  const budget = new MemoryBudget(residentBytesGoal(values));
  const { random } = platform;
  // Different for every start, because it is part of the ids of requests.
  const bootEpoch = random.u32() * 2 ** 20 + (random.u32() >>> 12);
  const clusterOptions: ClusterNodeOptions = {
    settings,
    settingsRecord,
    dataDirectory: directory,
    platform: amongNodes,
    topology,
    mayGrow,
    version: startingVersion,
    identity: { clusterId: topology.clusterId, node: topology.self.id, bootEpoch },
    raftLog,
    data,
    space,
    pace,
    log,
    listen: listenAddressOf(values, topology),
    dataCommands: scripting.dataCommands,
    budget,
    logBudget,
  };
  const lifecycle = new NodeLifecycle(clusterOptions);
  const { components } = lifecycle;
  const cluster = new ClusterNode(clusterOptions, components);
  limitValues(budget, components.engine, options);
  limitClientWork(budget, options);
  for (const name of ['version-retention', 'version-retention-count'] as const) {
    settings.onChange(name, () => {
      components.engine.durable.collector.settingsChanged();
    });
  }
  const announce = (port: number): void => {
    components.peers.announce(clientAddressOf(settings.values, port));
  };
  announce(values.port);
  const token = values['rejoin-token'];
  if (token !== '') recordToken({ disk: platform.disk, messenger: components.messenger, log }, directory, token);
  await listening(lifecycle.start());
  const server = createServer({
    platform,
    tls,
    auditOutput: options.auditOutput ?? null,
    backupRunner: options.backupRunner ?? null,
    consoleFiles: options.consoleFiles,
    settings,
    settingsRecord,
    cluster,
    dataCommands: components.dataCommands,
    watchVersions,
    ...scripting.forServer,
    log,
    version,
    facts: options.facts,
    configPath: options.configPath,
    rereadSettings: options.rereadSettings,
    onShutdown: options.onShutdown,
  });
  scripting.serve(server.context);
  await server.start();
  announce(server.port);
  for (const name of ADDRESS_SETTINGS) {
    settings.onChange(name, () => {
      announce(server.port);
    });
  }
  warnOfLoopback(topology, values, log);
  space.start();
  return {
    cluster,
    components,
    server,
    close: async (handOverMs) => {
      await Promise.all([components.leaderships.handOver(handOverMs), server.finish(handOverMs)]);
      await server.close();
      await space.close();
      await lifecycle.close();
      await settingsRecord.close();
      await raftLog.close();
      await data.close();
      await lock.release();
    },
  };
}

/** Fits the sizes that the operator has not chosen to the memory of the machine or container. */
function shareMemory({ settings, facts }: NodeOptions): LogBudget {
  const shares = memorySharesOf(facts.totalMemoryBytes);
  settings.setDefaults(shares.defaults);
  const isChosen = settings.originOf('log-memory-size') !== undefined;
  return new LogBudget(isChosen ? { ...shares, keptLogBytes: Number.POSITIVE_INFINITY } : shares);
}

/** A `maxmemory-clients` below the share only disconnects clients, as in Redis, so leaders ignore it. */
function limitClientWork(budget: MemoryBudget, { settings, facts }: NodeOptions): void {
  const { clientBytes } = memorySharesOf(facts.totalMemoryBytes);
  const apply = (): void => {
    budget.heldBytesMax = Math.max(clientBytes, clientBytesMax(settings.values) ?? 0);
  };
  for (const name of ['maxmemory', 'maxmemory-clients'] as const) settings.onChange(name, apply);
  apply();
}

/** Keeps the budget of resident values at `maxmemory`, or at the ceiling if that is lower. */
function limitValues(budget: MemoryBudget, engine: Engine, { settings, memoryCeiling }: NodeOptions): void {
  let ceilingBytes = Number.POSITIVE_INFINITY;
  const apply = (): void => {
    budget.limitBytes = Math.min(residentBytesGoal(settings.values), ceilingBytes);
    // Reduces memory to the new limit without waiting for a request.
    if (budget.isExceeded) engine.wakeAt(0);
  };
  settings.onChange('maxmemory', apply);
  // A command such as SORT or COPY builds a result that is as large as its input.
  budget.loadBytesMax = Math.floor((memoryCeiling?.highestBytes ?? Number.POSITIVE_INFINITY) / 2);
  memoryCeiling?.govern({
    usedBytes: () => budget.usedBytes,
    limit: (bytes, overfullBytes) => {
      budget.overfullBytes = overfullBytes;
      ceilingBytes = bytes;
      apply();
    },
  });
}

/**
 * Warns if all members have loopback addresses, which remote clients cannot use; they are given another address then
 * (server/node-address.ts).
 */
function warnOfLoopback(topology: Topology, values: SettingValues, log: Logger): void {
  const others = topology.nodes.filter((node) => node !== topology.self && isLoopback(node.host));
  const isOpen = listenAddresses(values.bind).some(({ host }) => !isLoopback(host));
  const isServedElsewhere = !values['protected-mode'] || values.requirepass !== '';
  if (others.length === 0 || !isOpen || !isServedElsewhere) return;
  log.warn(
    'initial-cluster has loopback addresses, and bind accepts remote clients: for every member, CLUSTER SLOTS gives them ' +
      'the address that they connected to; if that is wrong, set cluster-announce-ip on each member',
    { members: others.map(({ name, host }) => `${name}=${host}`) },
  );
}
