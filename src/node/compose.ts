/**
 * Builds a node from its settings and a platform. This is the only place that connects the layers, for production and
 * for the simulator alike.
 */
import { mustExist } from '../base/assert.ts';
import { KahunaError } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import type { ListenOptions, Platform } from '../base/platform.ts';
import type { ScriptCatalog } from '../cluster/api.ts';
import { awaitUpgradedMajority, type BuildCheck } from '../cluster/members/build-check.ts';
import type { StartingVersion } from '../cluster/members/cluster-version.ts';
import { ClusterNode } from '../cluster/node/cluster-node.ts';
import { NodeLifecycle } from '../cluster/node/node-lifecycle.ts';
import type { ClusterNodeOptions } from '../cluster/node/node-options.ts';
import type { LiveTopology, Topology } from '../cluster/topology.ts';
import { type KnownVersions, newestOf, versionNumbered, VERSIONS } from '../cluster/versions.ts';
import type { DataCommand } from '../commands/framework/spec.ts';
import type { FunctionSource } from '../commands/scripts/functions.ts';
import { dataCommands } from '../commands/index.ts';
import { createWarmUp, WARM_UP } from '../commands/framework/warm-up-spec.ts';
import { createScriptCommands } from '../commands/scripts/scripts.ts';
import { watchVersions } from '../commands/keys/versions.ts';
import type { RunningScript } from '../commands/framework/view.ts';
import type { Settings } from '../config/live.ts';
import {
  listenAddresses,
  residentBytesGoal,
  scriptTimeMsMax,
  scriptUnpausedMsMax,
  type SettingValues,
} from '../config/settings.ts';
import { hasTlsBetweenNodes } from '../config/tls-settings.ts';
import { MemoryBudget } from '../partition/evaluate/resident.ts';
import type { Engine } from '../partition/replica/engine.ts';
import { createScriptHost, type ScriptHost, type ScriptHostOptions } from '../scripting/host.ts';
import { isLoopback } from '../server/addresses.ts';
import type { AuditOutput } from '../server/audit/audit-log.ts';
import type { BackupRunner } from '../server/backups/runner.ts';
import { REDIS_VERSION, type ShutdownRequest } from '../server/context.ts';
import type { ProcessFacts } from '../server/observe/process-info.ts';
import { ScriptCallers } from '../server/access/script-callers.ts';
import { CommandsInScripts } from '../server/session-commands/in-scripts.ts';
import { ScriptCalls } from '../server/script-calls.ts';
import { createServer, type Server } from '../server/server.ts';
import { noTls, type Tls } from '../server/tls.ts';
import type { KeyValueStore } from '../storage/data/key-value-store.ts';
import { storedFormat } from '../storage/data/recovery.ts';
import { openDataStore } from '../storage/data/state.ts';
import type { DataStore } from '../storage/data/types.ts';
import type { Checkpoints } from '../storage/data/wal-holes.ts';
import { openRaftLog } from '../storage/log/open.ts';
import type { RaftLog } from '../storage/log/types.ts';
import { DiskSpace, isOutOfSpace } from '../storage/space/disk-space.ts';
import { ReclaimingStore } from '../storage/space/reclaiming-store.ts';
import { ADDRESS_SETTINGS, clientAddressOf } from './client-address.ts';
import { checkMembership, presentTopology } from './membership.ts';
import type { MemoryCeiling } from './memory-ceiling.ts';
import { isNameError } from './name-resolver.ts';
import { warmUp } from './warm-up.ts';
import { ScriptLog } from './script-log.ts';
import { findStartingVersion } from './starting-version.ts';

export interface NodeOptions {
  readonly platform: Platform;
  /** Absent = settings that need TLS are refused. */
  readonly tls?: Tls;
  readonly settings: Settings;
  /** Absent or null = there is no audit log. */
  readonly auditOutput?: AuditOutput | null;
  /** Absent = the node stores no backups. */
  readonly backupRunner?: BackupRunner;
  /** The files of the console's page by name; absent = the page is not served. */
  readonly consoleFiles?: ReadonlyMap<string, string> | undefined;
  readonly log: Logger;
  /** Receives the output of redis.log; absent = `log`. */
  readonly scriptLog?: Logger;
  readonly version: string;
  /** The versions of the cluster that this build knows; absent = VERSIONS. Tests run other builds with it. */
  readonly versions?: KnownVersions | undefined;
  readonly facts: ProcessFacts;
  /** Path of the configuration file; empty if there is none. */
  readonly configPath: string;
  /** Opens the ordered store in a directory, after checking its files. */
  readonly openStore: (
    directory: string,
    checkpoints: Checkpoints,
    writeBufferBytes: number,
  ) => Promise<{ readonly store: KeyValueStore; readonly isTailTorn: boolean }>;
  /**
   * Creates the Lua host of this node; absent = a new engine. Loading takes real time, so a simulation passes a host
   * that is already loaded.
   */
  readonly createScriptHost?: (options: ScriptHostOptions) => Promise<ScriptHost>;
  /** Absent = only `maxmemory` limits the values in memory. */
  readonly memoryCeiling?: Pick<MemoryCeiling, 'govern'>;
  /** Resolves when the node can listen on this host; absent = at once. */
  readonly waitForOwnName?: (host: string) => Promise<void>;
  readonly onShutdown: (request: ShutdownRequest) => void;
}

export interface RunningNode {
  readonly cluster: ClusterNode;
  readonly components: NodeLifecycle['components'];
  readonly server: Server;
  /** Once the cluster is ready: prepares for the first requests (warm-up.ts). */
  warmUp(): void;
  /** Transfers leaderships, lets clients read their replies, then closes everything. */
  close(handOverMs: number): Promise<void>;
}

/** Rejects with a KahunaError that contains the reason; ends the process if the data cannot be trusted. */
export async function startNode(options: NodeOptions): Promise<RunningNode> {
  try {
    return await buildNode(options);
  } catch (error) {
    if (!isOutOfSpace(error)) throw error;
    const text = `the disk is full; free some space on it, and start the node again: ${textOf(error)}`;
    throw new KahunaError('NO_SPACE', text, error);
  }
}

async function buildNode(options: NodeOptions): Promise<RunningNode> {
  const { platform, settings, log, version, tls = noTls, versions = VERSIONS } = options;
  const { values } = settings;
  refuseUnsupported(values);
  const directory = values.dir;
  // Wrong settings are refused before the directory is touched.
  checkMembership(values);
  tls.load(values);
  // Links, joins and snapshots all use this network.
  const amongNodes = hasTlsBetweenNodes(values) ? { ...platform, network: tls.network('nodes') } : platform;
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
  if (options.waitForOwnName !== undefined && (topology.nodes.length > 1 || mayGrow)) {
    await options.waitForOwnName(listenAddressOf(values, topology).host);
  }
  const check = { platform: amongNodes, log, topology, secret: values['cluster-secret'], known: versions };
  const startingVersion = await findStartingVersion(check, topology.list, directory);
  const { raftLog, data } = await openStores(options, check, startingVersion, space);
  const host = await (options.createScriptHost ?? createScriptHost)({
    clock: platform.clock,
    memoryBytesMax: values['lua-memory-limit'],
    timeLimitMs: scriptTimeMsMax(values),
    unpausedMsMax: scriptUnpausedMsMax(values, topology.nodes.length === 1 && !mayGrow),
    instructionsMax: Number.POSITIVE_INFINITY,
    redisVersion: REDIS_VERSION,
  });
  const scriptCalls = new ScriptCalls(platform.clock);
  const scriptCallers = new ScriptCallers();
  const commandsInScripts = new CommandsInScripts();
  settings.onChange('lua-time-max', (changed) => {
    host.setTimeLimit(scriptTimeMsMax(changed));
  });
  const budget = new MemoryBudget(residentBytesGoal(values));
  const pausedScripts = new Set<RunningScript>();
  const scriptLog = new ScriptLog(options.scriptLog ?? log, platform.clock);
  const clusterOptions = clusterOptionsOf(options, {
    platform: amongNodes,
    scriptLog,
    pausedScripts,
    topology,
    mayGrow,
    startingVersion,
    directory,
    raftLog,
    data,
    space,
    host,
    budget,
    scriptCalls,
    scriptCallers,
    commandsInScripts,
  });
  const lifecycle = new NodeLifecycle(clusterOptions);
  const { components } = lifecycle;
  const cluster = new ClusterNode(clusterOptions, components);
  limitValues(budget, components.engine, options);
  for (const name of ['version-retention', 'version-retention-count'] as const) {
    settings.onChange(name, () => {
      components.engine.durable.collector.settingsChanged();
    });
  }
  const announce = (port: number): void => {
    components.peers.announce(clientAddressOf(settings.values, port));
  };
  announce(values.port);
  await listening(lifecycle.start());
  const server = createServer({
    platform,
    tls,
    auditOutput: options.auditOutput ?? null,
    backupRunner: options.backupRunner ?? null,
    consoleFiles: options.consoleFiles,
    settings,
    cluster,
    dataCommands: components.dataCommands,
    watchVersions,
    compileScript: (sha, body) => host.compile(sha, body),
    loadLibrary: (code) =>
      host.loadLibrary(code, (level, message) => {
        scriptLog.write(level, message);
      }),
    pausedScripts,
    log,
    version,
    facts: options.facts,
    configPath: options.configPath,
    onShutdown: options.onShutdown,
  });
  scriptCalls.countInto(server.context);
  scriptCallers.serve(server.context);
  commandsInScripts.serve(server.context);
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
    warmUp: () => {
      const spec = components.dataCommands.find(({ name }) => name === WARM_UP);
      warmUp(cluster, mustExist(spec, 'every node has the warm-up command'), platform);
    },
    close: async (handOverMs) => {
      await Promise.all([components.leaderships.handOver(handOverMs), server.finish(handOverMs)]);
      await server.close();
      await space.close();
      await lifecycle.close();
      await raftLog.close();
      await data.close();
      await lock.release();
    },
  };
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
  memoryCeiling?.govern({
    usedBytes: () => budget.usedBytes,
    limit: (bytes, overfullBytes) => {
      budget.overfullBytes = overfullBytes;
      ceilingBytes = bytes;
      apply();
    },
  });
}

/** Where the node accepts other nodes. */
function listenAddressOf(values: SettingValues, { self }: Topology): ListenOptions {
  return { host: values['cluster-host'] || self.host, port: values['cluster-port'] || self.port };
}

/**
 * Warns if all members have loopback addresses, which remote clients cannot use; they are given another address then
 * (cluster-view.ts).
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

async function openDirectory(
  { platform, settings, log }: NodeOptions,
  directory: string,
): Promise<{ readonly lock: { release(): Promise<void> }; readonly space: DiskSpace }> {
  const { 'log-segment-size': segmentBytes, 'data-write-buffer-size': writeBufferBytes } = settings.values;
  try {
    await platform.disk.makeDirectory(directory);
    const space = new DiskSpace({
      platform,
      directory,
      log,
      sizes: { segmentBytes, writeBufferBytes },
      reserveBytes: () => settings.values['disk-reserve'],
    });
    return { space, lock: await platform.disk.lock(directory) };
  } catch (error) {
    if (error instanceof KahunaError) throw error;
    throw new KahunaError('DIRECTORY', `dir: ${directory} cannot be used as data directory: ${textOf(error)}`, error);
  }
}

/** If the port for other nodes cannot be opened, names the settings to change. */
async function listening(start: Promise<void>): Promise<void> {
  try {
    await start;
  } catch (error) {
    const isOfListen = error instanceof Error && 'syscall' in error && error.syscall === 'listen';
    if (!isOfListen && !isNameError(error)) throw error;
    throw new KahunaError('LISTEN', `cannot accept other nodes (cluster-port, cluster-host): ${error.message}`, error);
  }
}

function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

async function openStores(
  options: NodeOptions,
  check: BuildCheck,
  { known, current }: StartingVersion,
  space: DiskSpace,
): Promise<{ readonly raftLog: RaftLog; readonly data: DataStore }> {
  const { platform, log, settings } = options;
  const { topology } = check;
  const directory = settings.values.dir;
  const identity = { clusterId: topology.clusterId, nodeId: topology.self.id };
  const raftLog = await openRaftLog({
    disk: platform.disk,
    directory: `${directory}/log`,
    identity,
    process: platform.process,
    log,
    random: platform.random,
    segmentBytes: space.sizes.segmentBytes,
    nextSegmentBytes: () => space.nextSegmentBytes(),
  });
  const dataDirectory = `${directory}/data`;
  const checkpoints = new Map([...raftLog.recovered].map(([group, { checkpoint }]) => [group, checkpoint]));
  const { store, isTailTorn } = await options.openStore(dataDirectory, checkpoints, space.sizes.writeBufferBytes);
  if ((storedFormat(store) ?? Number.POSITIVE_INFINITY) < known[0].dataFormat)
    await listening(awaitUpgradedMajority(check, listenAddressOf(settings.values, topology)));
  const data = await openDataStore({
    formats: { current: versionNumbered(known, current).dataFormat, newest: newestOf(known).dataFormat },
    store: space.isKnown ? new ReclaimingStore({ store, space, platform, log }) : store,
    isTailTorn,
    identity,
    machineBootId: platform.process.machineBootId,
    process: platform.process,
    disk: platform.disk,
    eventLoop: platform,
    directory: dataDirectory,
    log,
    // The engine sets the history, because it knows which timestamps are held (partition/replica/history-keeper.ts).
    history: null,
    checkpoints,
  });
  return { raftLog, data };
}

interface ClusterComponents {
  readonly platform: Platform;
  readonly topology: LiveTopology;
  readonly mayGrow: boolean;
  readonly startingVersion: StartingVersion;
  readonly directory: string;
  readonly raftLog: RaftLog;
  readonly data: DataStore;
  readonly space: DiskSpace;
  readonly host: ScriptHost;
  readonly scriptLog: ScriptLog;
  readonly pausedScripts: Set<RunningScript>;
  readonly budget: MemoryBudget;
  readonly scriptCalls: ScriptCalls;
  readonly scriptCallers: ScriptCallers;
  readonly commandsInScripts: CommandsInScripts;
}

function clusterOptionsOf(options: NodeOptions, components: ClusterComponents): ClusterNodeOptions {
  const { log } = options;
  const { values } = options.settings;
  const { platform, topology } = components;
  const { random } = platform;
  return {
    platform,
    topology,
    mayGrow: components.mayGrow,
    version: components.startingVersion,
    // Different for every start, because it is part of the ids of requests.
    identity: {
      clusterId: topology.clusterId,
      node: topology.self.id,
      bootEpoch: random.u32() * 2 ** 20 + (random.u32() >>> 12),
    },
    secret: values['cluster-secret'],
    raftLog: components.raftLog,
    data: components.data,
    space: components.space,
    dataDirectory: components.directory,
    log,
    listen: listenAddressOf(values, topology),
    dataCommands: (scripts, functions) => withScripts({ scripts, functions }, components, options),
    budget: components.budget,
    readConsistency: values['read-consistency'] === 'lease' ? 'lease' : 'quorum',
    electionTimeoutMs: values['election-timeout'],
    heartbeatMs: values['heartbeat-interval'],
    commandTimeoutMs: values['command-timeout'],
    logMemoryBytes: values['log-memory-size'],
    checkpointIntervalMs: values['checkpoint-interval'],
    history: {
      retentionMs: () => options.settings.values['version-retention'],
      versionsMax: () => options.settings.values['version-retention-count'],
    },
    encodingLimits: () => options.settings.values,
    ephemeralBytesMax: () => options.settings.values['ephemeral-memory'],
    scrub: {
      bytesPerSecond: () => options.settings.values['scrub-rate'],
      intervalMs: () => options.settings.values['scrub-interval'],
    },
    balance: {
      intervalMs: () => options.settings.values['balance-interval'],
      repairAfterMs: () => options.settings.values['repair-after'],
      splitBytes: () => options.settings.values['split-size'],
      splitRequests: () => options.settings.values['split-load'],
      mergeBytes: () => options.settings.values['merge-size'],
      zone: () => options.settings.values.zone,
    },
    snapshotBytesPerSecond: () => options.settings.values['snapshot-rate'],
  };
}

function withScripts(
  { scripts, functions }: { readonly scripts: ScriptCatalog; readonly functions: FunctionSource },
  { host, scriptLog, pausedScripts, scriptCalls, scriptCallers, commandsInScripts }: ClusterComponents,
  { platform, settings }: NodeOptions,
): readonly DataCommand[] {
  const { clock } = platform;
  const all: DataCommand[] = [...dataCommands];
  const byName = new Map<string, DataCommand>();
  const scriptCommands = createScriptCommands({
    host,
    bodyOf: (sha) => scripts.get(sha),
    functions,
    commandOf: (name) => byName.get(name),
    nodeCommandOf: (name) => commandsInScripts.find(name),
    paused: pausedScripts,
    slow: { clock, limitMs: () => settings.values['lua-time-limit'] },
    calls: scriptCalls,
    callerOf: (rights) => scriptCallers.of(rights),
    log: (level, message) => {
      scriptLog.write(level, message);
    },
  });
  const warmUpSpec = createWarmUp(
    (name) => byName.get(name),
    (run) => {
      scriptCalls.quietly(run);
    },
  );
  all.push(...scriptCommands, warmUpSpec);
  for (const spec of all) {
    byName.set(spec.name, spec);
    for (const sub of spec.subcommands) byName.set(sub.name, sub);
  }
  return all;
}

function refuseUnsupported(values: SettingValues): void {
  if (listenAddresses(values.bind).length === 0) {
    throw new KahunaError('UNSUPPORTED', 'bind: no address is left to accept clients on');
  }
}
