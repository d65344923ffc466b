/** The components of the server that lie below sessions and serve all of them. */
import type { Logger } from '../base/log.ts';
import type { Platform } from '../base/platform.ts';
import type { Cluster } from '../cluster/api.ts';
import type { DataCommand } from '../commands/framework/spec.ts';
import type { RunningScript } from '../commands/framework/view.ts';
import type { ScriptDigests } from '../commands/scripts/script-digests.ts';
import type { Settings } from '../config/live.ts';
import type { SettingValues } from '../config/settings.ts';
import type { ErrorReply } from '../resp/reply.ts';
import type { RequestNames } from '../resp/request-names.ts';
import type { Library } from '../scripting/library.ts';
import type { Allowances } from './access/allowances.ts';
import type { UsersFile } from './access/users-file.ts';
import type { Users } from './access/users.ts';
import type { AclLog } from './access/acl-log.ts';
import type { Admission } from './admission/admission.ts';
import type { AuditLog } from './audit/audit-log.ts';
import type { BackupJobs } from './backups/jobs.ts';
import type { ClientMemory } from './clients/client-memory.ts';
import type { CommandTable } from './command-table.ts';
import type { LiveSettings } from './live-settings.ts';
import type { ProcessFacts } from './observe/process-info.ts';
import type { LatencyMonitor } from './observe/latency.ts';
import type { StallRecorder } from './observe/stall-recorder.ts';
import type { CommandLog } from './observe/command-log.ts';
import type { ServerStats } from './observe/stats.ts';
import type { Pause } from './clients/pause.ts';
import type { SubscriberRegistry } from './pubsub/subscribers.ts';
import type { FreezeWatch } from './sentinel/freeze-watch.ts';
import type { KeptLeaseTotal } from './session/kept-leases.ts';
import type { TickQueue } from './session/tick-queue.ts';
import type { Tls } from './tls.ts';
import type { Tracking } from './tracking/tracking.ts';

/**
 * The version that INFO, HELLO and scripts report. Clients infer features from it, so it is the newest one of which
 * Kahuna has all data types: Redis 8 includes JSON, search and vector sets. It must not be lower either, because redis-py
 * and Jedis refuse to use their caches with an earlier one.
 */
export const REDIS_VERSION = '7.4.0';

export interface ShutdownRequest {
  /** SHUTDOWN NOW: connections are not drained, leaderships not handed over. */
  readonly isImmediate: boolean;
}

/**
 * Compiles a script: null if it can, else the error that EVAL and SCRIPT LOAD answer. Throws ReplyError past a limit.
 */
export type CompileScript = (sha: string, body: Buffer) => ErrorReply | null;

/**
 * Finds out which functions a library has; otherwise the error that FUNCTION LOAD answers. Throws ReplyError past a
 * limit.
 */
export type LoadLibrary = (code: string) => Library | ErrorReply;

export type ClientPorts = Pick<SettingValues, 'bind' | 'port' | 'tls-port'>;

/** What the owner of the server provides, and the context holds unchanged. */
export interface ServerInputs {
  readonly platform: Platform;
  /** With its certificates loaded. */
  readonly tls: Tls;
  readonly settings: Settings;
  readonly cluster: Cluster;
  /** Answers the versions of the keys in argv[1…], which WATCH remembers. Not callable by clients. */
  readonly watchVersions: DataCommand;
  /** Checks a script before the catalogue takes it. */
  readonly compileScript: CompileScript;
  readonly loadLibrary: LoadLibrary;
  /** The scripts and functions that run long on this node. */
  readonly pausedScripts: ReadonlySet<RunningScript>;
  readonly log: Logger;
  /** Kahuna's own version. */
  readonly version: string;
  readonly facts: ProcessFacts;
  /** Path of the configuration file, for CONFIG REWRITE; empty without one. */
  readonly configPath: string;
  /** SHUTDOWN was called; the owner of the process must exit. */
  readonly onShutdown: (request: ShutdownRequest) => void;
}

export interface ServerContext extends ServerInputs {
  /** The settings that are read for each command or byte. */
  readonly live: LiveSettings;
  readonly table: CommandTable;
  readonly admission: Admission;
  readonly clientMemory: ClientMemory;
  readonly keptLeaseTotal: KeptLeaseTotal;
  readonly tickQueue: TickQueue;
  readonly requestNames: RequestNames;
  readonly pause: Pause;
  readonly freezeWatch: FreezeWatch;
  readonly slowLog: CommandLog;
  readonly largeRequestLog: CommandLog;
  readonly largeReplyLog: CommandLog;
  readonly latency: LatencyMonitor;
  readonly stalls: StallRecorder;
  readonly stats: ServerStats;
  readonly users: Users;
  readonly usersFile: UsersFile;
  readonly aclLog: AclLog;
  /** Null without `audit-log`. */
  readonly audit: AuditLog | null;
  readonly backupJobs: BackupJobs;
  readonly allowances: Allowances;
  readonly scriptDigests: ScriptDigests;
  readonly subscribers: SubscriberRegistry;
  readonly tracking: Tracking;
  /** The highest use of memory that the housekeeping or a report has seen. */
  readonly memoryPeak: { bytes: number };
  /** The memory that the process had allocated when the server was built. */
  readonly startupBytes: number;
  /** CONFIG REWRITE; null without a configuration file. Rejects with an Error that contains the reason. */
  readonly rewriteConfiguration: (() => Promise<void>) | null;
  /** The files of the console's page by name. */
  readonly consoleFiles: ReadonlyMap<string, string>;
  /** Monotonic and wall ms when the server was built. */
  readonly startedMs: number;
  readonly startedWallMs: number;
  /** The port of the first listener; 0 before it is bound. */
  readonly port: () => number;
  /** The port of `role-port`; 0 if there is none. */
  readonly rolePort: () => number;
  /** Moves the listeners; rejects with KahunaError 'LISTEN', with nothing changed. */
  readonly listenOn: (wanted: ClientPorts) => Promise<void>;
}
