/**
 * Complete nodes, as node/compose.ts builds them, in one virtual time. Network, disks and ordered stores are in memory;
 * nothing fails, and nothing takes time, unless the test says so. For tests of several layers together; the simulation
 * adds random faults.
 */
import type { LogFields, Logger } from '../../src/base/log.ts';
import type { Connection, Disk, FatalReason, Platform } from '../../src/base/platform.ts';
import type { KnownVersions } from '../../src/cluster/versions.ts';
import { defaultValues, Settings } from '../../src/config/live.ts';
import type { SettingValues } from '../../src/config/settings.ts';
import { type NodeOptions, type RunningNode, startNode } from '../../src/node/compose.ts';
import { readConsoleFiles } from '../../src/node/console-files.ts';
import { ReplyDecoder } from '../../src/resp/decode.ts';
import type { Reply } from '../../src/resp/reply.ts';
import { createScriptHost, type ScriptHost } from '../../src/scripting/host.ts';
import type { ShutdownRequest } from '../../src/server/context.ts';
import { MemoryDisk } from '../doubles/memory-disk.ts';
import { MemoryNetwork } from '../doubles/memory-network.ts';
import { ProcessEnded } from '../doubles/memory-process.ts';
import { MemoryDevice } from '../doubles/memory-store.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { tellingLogger } from '../doubles/telling-logger.ts';
import { unknownProcess } from '../doubles/unknown-process.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { loadHashes } from '../../src/base/hashes.ts';

export const CLIENT_PORT = 6379;
export const CLUSTER_PORT = 7101;
export const SECRET = 'small secret';
const DIRECTORY = '/data';

let sharedHost: Promise<ScriptHost> | undefined;

/** Lua takes real time to load; it keeps nothing between two scripts. */
function scriptHost(): Promise<ScriptHost> {
  // Both load in real time, which a simulated node cannot wait for.
  sharedHost ??= loadHashes().then(() =>
    createScriptHost({ clock: { monotonicMs: () => 0, wallMs: () => 0 }, redisVersion: '7.2.5' }),
  );
  return sharedHost;
}

export interface SmallClusterOptions {
  /** Names of the members; those that are not started are absent, or played by the test. */
  readonly members?: readonly string[];
  readonly seed?: number;
  readonly values?: Partial<SettingValues>;
  /** One way between two members, in ms; default 0. 64 KiB are under way at once. */
  readonly latencyMs?: number;
  /** Time that each sync of a file or a directory takes, in ms; default 0. */
  readonly syncMs?: number;
  readonly builds?: Readonly<Record<string, KnownVersions>>;
}

/** The components of a machine that outlive the process of a node. */
export class Machine {
  readonly name: string;
  readonly disk: MemoryDisk;
  readonly device: MemoryDevice;
  /** If it changes, the next start replays the logs from their checkpoints, as after a power cut. */
  bootId = 'boot';
  /** Completes an operation that syncs; null if that takes no time. */
  readonly synced: ((complete: () => void) => void) | null;

  constructor(name: string, seed: number, synced: Machine['synced'] = null) {
    this.synced = synced;
    this.name = name;
    this.disk = new MemoryDisk({
      random: new SeededRandom(seed),
      schedule: (complete, { kind }) => {
        if (synced === null) queueMicrotask(complete);
        else if (kind === 'writeFileAtomically') synced(() => synced(complete));
        else if (kind === 'writeAndSync' || kind === 'syncFile' || kind === 'syncDirectory') synced(complete);
        else queueMicrotask(complete);
      },
    });
    this.device = new MemoryDevice({
      random: new SeededRandom(seed + 1),
      schedule: (callback) => queueMicrotask(callback),
    });
  }
}

export class SmallCluster {
  readonly time = new VirtualTime();
  readonly network: MemoryNetwork;
  readonly members: readonly string[];
  readonly shutdowns: ShutdownRequest[] = [];
  /** Error lines of nodes, and reasons for which their processes ended. */
  readonly failures: string[] = [];
  readonly events: string[] = [];
  readonly settings = new Map<string, Settings>();
  /** By node, the build with which it starts next; absent = the real one. */
  readonly builds: Map<string, KnownVersions>;
  readonly #options: SmallClusterOptions;
  readonly #machines = new Map<string, Machine>();
  #bootCount = 0;

  constructor(options: SmallClusterOptions = {}) {
    this.#options = options;
    this.builds = new Map(Object.entries(options.builds ?? {}));
    this.members = options.members ?? ['n1'];
    const { latencyMs = 0 } = options;
    this.network = new MemoryNetwork({
      timers: this.time,
      random: new SeededRandom(options.seed ?? 1),
      latencyMs: (from, to) => (this.members.includes(from) && this.members.includes(to) ? latencyMs : 0),
    });
  }

  machine(name: string): Machine {
    const present = this.#machines.get(name);
    if (present !== undefined) return present;
    const { seed = 1, syncMs = 0 } = this.#options;
    const synced = syncMs === 0 ? null : (complete: () => void) => void this.time.after(syncMs, complete);
    const machine = new Machine(name, this.#machines.size * 10 + seed, synced);
    this.#machines.set(name, machine);
    return machine;
  }

  /** The machine gets empty disks. */
  wipe(name: string): void {
    this.#machines.delete(name);
  }

  /**
   * Starts a node; resolves when startNode has. `platform` replaces parts of the node's world, `values` its settings.
   */
  async start(
    name: string,
    platform: Partial<Platform> = {},
    values: Partial<SettingValues> = {},
    options: Partial<NodeOptions> = {},
  ): Promise<RunningNode> {
    const machine = this.machine(name);
    const settings = new Settings({ ...this.#values(name), ...values });
    this.settings.set(name, settings);
    this.#bootCount++;
    const host = await scriptHost();
    const starting = startNode({
      platform: {
        clock: this.time,
        timers: this.time,
        random: new SeededRandom((this.#options.seed ?? 1) * 1_000 + this.#bootCount),
        process: {
          machineBootId: machine.bootId,
          fatal: (reason, message, cause) => this.#fatal(name, reason, message, cause),
        },
        network: this.network.host(name),
        disk: joined(machine),
        ...platform,
      },
      settings,
      log: this.#logger(name),
      version: '0.0.0',
      consoleFiles: readConsoleFiles(),
      versions: this.builds.get(name),
      facts: unknownProcess,
      configPath: '',
      openStore: () => Promise.resolve({ store: machine.device.open(), isTailTorn: false }),
      createScriptHost: () => Promise.resolve(host),
      onShutdown: (request) => this.shutdowns.push(request),
      ...options,
    });
    return this.finished(starting);
  }

  /** Lets time pass until the promise has settled. */
  async finished<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    promise.then(settle, settle);
    await this.time.until(() => isSettled);
    return promise;
  }

  async ready(...nodes: readonly RunningNode[]): Promise<void> {
    await this.time.until(() => nodes.every(({ cluster }) => cluster.isReady));
  }

  async client(node: string, from = 'client', port = CLIENT_PORT): Promise<TestClient> {
    const connection = await this.finished(this.network.host(from).connect({ host: node, port, timeoutMs: 1_000 }));
    return new TestClient(connection, this.time);
  }

  #values(name: string): SettingValues {
    return {
      ...defaultValues(),
      'node-id': name,
      port: CLIENT_PORT,
      bind: [name],
      dir: DIRECTORY,
      'protected-mode': false,
      'initial-cluster': this.members.map((member) => ({ name: member, host: member, port: CLUSTER_PORT })),
      'cluster-secret': SECRET,
      'log-segment-size': 256 * 1024,
      ...this.#options.values,
    };
  }

  #fatal(name: string, reason: FatalReason, message: string, cause: unknown): never {
    this.failures.push(`${name} ended: ${reason}: ${message}`);
    throw new ProcessEnded(reason, message, cause);
  }

  #logger(name: string): Logger {
    return tellingLogger((level, event, fields) => {
      this.events.push(`${name} ${level} ${event}`);
      if (level === 'error') this.failures.push(`${name} ${event}: ${JSON.stringify(fields ?? {})} ${stackIn(fields)}`);
    });
  }
}

function stackIn(fields: LogFields | undefined): string {
  const error = fields?.['error'];
  return error instanceof Error ? (error.stack ?? '') : '';
}

/** Files of the ordered store are the device's; all others are the disk's. */
export function joined({ disk, device, synced }: Machine): Disk {
  const timed = (sync: Promise<void>): Promise<void> => (synced === null ? sync : sync.then(() => new Promise(synced)));
  const isStore = (path: string): boolean => `${path}/`.startsWith(`${DIRECTORY}/data/`);
  return {
    makeDirectory: (path) => disk.makeDirectory(path),
    list: (path) => (isStore(path) ? device.disk.list(path) : disk.list(path)),
    readFile: (path) => disk.readFile(path),
    writeFileAtomically: (path, content) => disk.writeFileAtomically(path, content),
    remove: (path) => disk.remove(path),
    openForWriting: (path, sizeBytes) => disk.openForWriting(path, sizeBytes),
    syncFile: (path) => (isStore(path) ? timed(device.disk.syncFile(path)) : disk.syncFile(path)),
    syncDirectory: (path) => (isStore(path) ? timed(device.disk.syncDirectory(path)) : disk.syncDirectory(path)),
    space: () => disk.space(),
    fileBytes: (path) => disk.fileBytes(path),
    removeNow: (path) => disk.removeNow(path),
    lock: (path) => disk.lock(path),
  };
}

export class TestClient {
  readonly connection: Connection;
  readonly #time: VirtualTime;
  readonly #decoder = new ReplyDecoder();
  readonly #replies: Reply[] = [];
  isClosed = false;

  constructor(connection: Connection, time: VirtualTime) {
    this.connection = connection;
    this.#time = time;
    connection.attach({
      onData: (chunk) => this.#replies.push(...this.#decoder.push(chunk)),
      onDrain: () => undefined,
      onClose: () => {
        this.isClosed = true;
      },
    });
  }

  /** Sends a request; the reply may be taken later. */
  send(...argv: readonly string[]): void {
    const parts = argv.map((word) => `$${Buffer.byteLength(word, 'latin1')}\r\n${word}\r\n`);
    this.connection.write(Buffer.from(`*${argv.length}\r\n${parts.join('')}`, 'latin1'));
  }

  async call(...argv: readonly string[]): Promise<Reply> {
    this.send(...argv);
    await this.#time.until(() => this.#replies.length > 0 || this.isClosed);
    const [reply] = this.#replies.splice(0, 1);
    if (reply === undefined) throw new Error(`no reply to ${argv.join(' ')}`);
    return reply;
  }

  get replies(): readonly Reply[] {
    return this.#replies;
  }

  /** Removes and returns all replies that have come. */
  take(): readonly Reply[] {
    return this.#replies.splice(0);
  }
}
