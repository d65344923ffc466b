/**
 * Builds the server above the sockets: the part that clients see, over a Cluster that the caller has built.
 */
import type { DataCommand } from '../commands/framework/spec.ts';
import { eventBitsOf } from '../commands/framework/key-events.ts';
import { ScriptDigests } from '../commands/scripts/script-digests.ts';
import { rewriteConfigFile } from '../config/file.ts';
import { SETTING_NAMES, type Settings, textOf } from '../config/live.ts';
import type { SettingsRecord } from '../config/settings-record.ts';
import type { SettingName } from '../config/settings.ts';
import { RequestNames } from '../resp/request-names.ts';
import { Allowances } from './access/allowances.ts';
import { UsersFile } from './access/users-file.ts';
import { Users } from './access/users.ts';
import { AclLog } from './access/acl-log.ts';
import { Admission } from './admission/admission.ts';
import { AuditLog, type AuditOutput } from './audit/audit-log.ts';
import { BackupJobs } from './backups/jobs.ts';
import type { BackupRunner } from './backups/runner.ts';
import { ClientMemory } from './clients/client-memory.ts';
import { Clients } from './clients/clients.ts';
import { CommandExecutor } from './command-executor.ts';
import { CommandTable } from './command-table.ts';
import type { ServerInputs } from './context.ts';
import { Dispatcher } from './dispatch.ts';
import { CommandRecorder } from './observe/command-recorder.ts';
import { RequestChecks } from './request-checks.ts';
import { ServerGate } from './server-gate.ts';
import { sessionCommands } from './session-commands/all.ts';
import { ownReport } from './health/node-reports.ts';
import { startHousekeeping } from './housekeeping.ts';
import { ClientListener } from './listener.ts';
import { LiveSettings } from './live-settings.ts';
import { AdminService } from './observe/admin-http.ts';
import { allocatedBytesOf } from './observe/process-info.ts';
import { LatencyMonitor } from './observe/latency.ts';
import { Monitors } from './observe/monitor.ts';
import { CommandLog } from './observe/command-log.ts';
import { StallRecorder } from './observe/stall-recorder.ts';
import { ServerStats } from './observe/stats.ts';
import { Pause } from './clients/pause.ts';
import { SubscriberRegistry } from './pubsub/subscribers.ts';
import { RemoteClients } from './clients/remote-clients.ts';
import { FreezeWatch } from './sentinel/freeze-watch.ts';
import { Sentinel } from './sentinel/sentinel.ts';
import type { ServerComponents } from './server-components.ts';
import { ClientDrain } from './session/client-drain.ts';
import { runOf } from './session/session-command.ts';
import { TickQueue } from './session/tick-queue.ts';
import { Tracking } from './tracking/tracking.ts';

export interface ServerOptions extends ServerInputs {
  readonly settingsRecord: SettingsRecord;
  readonly dataCommands: readonly DataCommand[];
  /** Null = there is no audit log. */
  readonly auditOutput: AuditOutput | null;
  /** Null = the node stores no backups. */
  readonly backupRunner: BackupRunner | null;
  /** The files of the console's page by name; absent = the page is not served. */
  readonly consoleFiles?: ReadonlyMap<string, string> | undefined;
  /** The settings with which the node would start now. Needed with `configPath`. */
  readonly rereadSettings?: (() => Settings) | undefined;
}

export interface Server {
  /**
   * Binds the addresses of clients and of the admin service. Rejects with KahunaError 'LISTEN', or 'USERS' for a wrong
   * `aclfile`.
   */
  start(): Promise<void>;
  /**
   * Accepts no further clients, and closes each connection once its requests are answered, within this time. `close`
   * follows.
   */
  finish(timeoutMs: number): Promise<void>;
  /**
   * Accepts no further clients, lets each client read the replies that are ready, and closes. Resolves when nothing of
   * the server is left; pending work is cancelled.
   */
  close(): Promise<void>;
  /** Port for clients, that of TLS if there is no other; 0 before `start`. */
  readonly port: number;
  /** Port of the admin service; 0 if there is none. */
  readonly adminPort: number;
  readonly context: ServerComponents;
}

export function createServer(options: ServerOptions): Server {
  const { platform } = options;
  const context = buildComponents(options, {
    port: () => listener.port,
    rolePort: () => listener.rolePort,
    listenOn: (wanted) => listener.move(wanted),
  });
  const listener = new ClientListener(context);
  const admin = new AdminService(withAdminNetwork(context));
  let stopHousekeeping: (() => void) | undefined;
  options.cluster.reports.attach(() => ownReport(context));
  return {
    context,
    get port() {
      return listener.port;
    },
    get adminPort() {
      return admin.port;
    },
    start: async () => {
      await context.usersFile.start();
      // Health checks must work before clients are served.
      await admin.start();
      try {
        await listener.start();
      } catch (error) {
        await admin.close();
        throw error;
      }
      stopHousekeeping = startHousekeeping(context);
      context.sentinel.start();
    },
    finish: async (timeoutMs) => {
      const deadlineMs = platform.clock.monotonicMs() + timeoutMs;
      const drain = async (): Promise<void> => {
        await context.sentinel.leave(timeoutMs);
        // Connections that the operating system has accepted already reach the listener in this tick.
        platform.timers.endOfTick(() => void listener.close());
        await new ClientDrain(context).letAllGo(deadlineMs - platform.clock.monotonicMs());
      };
      await Promise.all([context.backupJobs.close(), drain()]);
    },
    close: async () => {
      stopHousekeeping?.();
      context.sentinel.close();
      const stopping = context.backupJobs.close();
      context.usersFile.close();
      context.pause.end();
      const accepting = listener.close();
      const closing = context.clients.closeAll();
      // Only the writes that are cancelled within a thaw are dropped.
      context.freezeWatch.stop();
      await closing;
      await accepting;
      await stopping;
      await admin.close();
      context.audit?.flush();
    },
  };
}

function withAdminNetwork(context: ServerComponents): ServerComponents {
  if (!context.settings.values['admin-tls']) return context;
  return { ...context, platform: { ...context.platform, network: context.tls.network('admin') } };
}

function buildComponents(
  options: ServerOptions,
  listening: Pick<ServerComponents, 'port' | 'rolePort' | 'listenOn'>,
): ServerComponents {
  const { platform, settings, cluster, log, auditOutput, facts } = options;
  const monitors = new Monitors(() => gate.update());
  const clients = new Clients(cluster.self.id, monitors, () => server);
  const remoteClients = new RemoteClients(cluster.peerClients, clients, () => server);
  const pause = new Pause(platform.clock, platform.timers, () => {
    gate.update();
    // A switchover does not stop expiry, because the partitions of this node also serve the other nodes.
    cluster.pauseExpiry(pause.hasClientPause);
    // During a switchover, request-checks.ts holds the resumed writes again.
    if (!pause.hasClientPause) clients.resume('paused');
  });
  const gate: ServerGate = new ServerGate({ cluster, monitors, pause });
  const freezeWatch = new FreezeWatch({
    ...options,
    clients,
    outlasted: () => server.sentinel.dropClients(),
  });
  const table = new CommandTable(options.dataCommands, sessionCommands);
  const users = new Users({
    catalog: cluster.users,
    table,
    password: () => settings.values.requirepass,
    isAllChannels: () => settings.values['acl-pubsub-default'] === 'allchannels',
  });
  const stats = new ServerStats();
  const allowances = new Allowances(settings, { platform, stats, log });
  settings.onChange('user-limits', () => {
    allowances.settingChanged();
    for (const session of clients.all()) session.updateAllowance();
  });
  users.onChange = () => {
    allowances.usersChanged(users);
    clients.usersChanged(users);
    usersFile.usersChanged();
  };
  settings.onChange('requirepass', () => users.refresh());
  const live = new LiveSettings(settings, facts.totalMemoryBytes);
  const latency = new LatencyMonitor();
  const tickQueue = new TickQueue(platform.timers);
  const subscribers = new SubscriberRegistry();
  cluster.pubsub.attach(subscribers);
  const wantEvents = (): void => void cluster.pubsub.wantEvents(eventBitsOf(settings.values['notify-keyspace-events']));
  settings.onChange('notify-keyspace-events', wantEvents);
  wantEvents();
  const usersFile = new UsersFile({
    disk: platform.disk,
    timers: platform.timers,
    log,
    settings,
    record: options.settingsRecord,
    users,
  });
  const context: Omit<ServerComponents, 'recorder' | 'executor' | 'dispatcher'> = {
    platform,
    tls: options.tls,
    settings,
    live,
    cluster,
    table,
    watchVersions: options.watchVersions,
    gate,
    clients,
    remoteClients,
    admission: new Admission({ platform, tickQueue, cluster, settings, live }),
    clientMemory: new ClientMemory({ timers: platform.timers, log, stats, limit: live, holders: () => clients.all() }),
    keptLeaseTotal: { count: 0 },
    tickQueue,
    requestNames: new RequestNames(),
    pause,
    freezeWatch,
    monitors,
    slowLog: new CommandLog(),
    largeRequestLog: new CommandLog(),
    largeReplyLog: new CommandLog(),
    latency,
    stalls: new StallRecorder(platform.clock, live, latency),
    stats,
    users,
    usersFile,
    aclLog: new AclLog(() => settings.values['acllog-max-len']),
    audit: auditOutput === null ? null : new AuditLog(auditOutput, platform.timers),
    backupJobs: new BackupJobs({ runner: options.backupRunner, cluster, platform, log }),
    allowances,
    scriptDigests: new ScriptDigests(),
    subscribers,
    sentinel: new Sentinel({ ...options, ...listening, clients, subscribers, freezeWatch, pause }),
    tracking: new Tracking({
      cluster,
      timers: platform.timers,
      tickQueue,
      keysMax: () => settings.values['tracking-table-max-keys'],
      client: (id) => clients.get(id),
      remoteClients,
    }),
    compileScript: options.compileScript,
    loadLibrary: options.loadLibrary,
    pausedScripts: options.pausedScripts,
    facts,
    memoryPeak: { bytes: 0 },
    startupBytes: allocatedBytesOf(facts.memory()),
    configPath: options.configPath,
    rewriteConfiguration: rewriterOf(options, usersFile),
    log,
    version: options.version,
    consoleFiles: options.consoleFiles ?? new Map(),
    startedMs: platform.clock.monotonicMs(),
    startedWallMs: platform.clock.wallMs(),
    ...listening,
    onShutdown: options.onShutdown,
  };
  const recorder = new CommandRecorder(context);
  const executor = new CommandExecutor(context, recorder, (command, session, argv) =>
    runOf(command)(session, argv, server),
  );
  const dispatcher = new Dispatcher(context, new RequestChecks(context, gate), executor);
  const server: ServerComponents = { ...context, recorder, executor, dispatcher };
  cluster.pubsub.onScriptReads = (reads) => server.tracking.scriptHasRead(reads);
  settings.onChange('tracking-table-max-keys', () => server.tracking.limitChanged());
  return server;
}

/** CONFIG REWRITE: the file as it is now, with the settings in force. */
function rewriterOf(options: ServerOptions, usersFile: UsersFile): (() => Promise<void>) | null {
  const { configPath: path, platform, settings, cluster } = options;
  if (path === '') return null;
  return async () => {
    const content = await platform.disk.readFile(path);
    const { values } = settings;
    await platform.disk.writeFileAtomically(path, rewriteConfigFile(content, values, settings.defaults));
    // An included file, a variable or a flag may override a line, so only a second reading shows what was achieved.
    const next = options.rereadSettings?.();
    const isWritten = (name: SettingName): boolean =>
      next?.originOf(name) !== undefined && textOf(next.values, name) === textOf(values, name);
    const written = new Map(SETTING_NAMES.filter(isWritten).map((name) => [name, textOf(values, name)]));
    await cluster.settings.fileWasRewritten(written);
    if (written.has('requirepass')) await usersFile.passwordWasRewritten(values.requirepass);
  };
}
