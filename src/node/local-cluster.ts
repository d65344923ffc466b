/**
 * Several nodes of one cluster on this machine, each a process with its own directory and log file. kahuna-cluster and
 * `startCluster` (embed/) are built on it.
 */
import { mkdirSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { KahunaError } from '../base/errors.ts';
import { NodeProcess, type NodeProcessOptions } from './node-process.ts';
import type { NodeAddress } from './logging/start-report.ts';

const HOST = '127.0.0.1';

export interface LocalNodeOptions {
  readonly port: number;
  readonly clusterPort: number;
  readonly flags: readonly string[];
}

export interface LocalClusterOptions
  extends Pick<NodeProcessOptions, 'program' | 'environment' | 'temporaryDirectory'> {
  readonly nodes: readonly LocalNodeOptions[];
  /** Contains a directory and a log file for each node. */
  readonly directory: string;
}

export interface LocalNode extends LocalNodeOptions {
  readonly name: string;
  readonly directory: string;
  readonly logFile: string;
}

export class LocalCluster {
  readonly nodes: readonly LocalNode[];
  readonly #options: LocalClusterOptions;
  /** The latest run of each node. */
  readonly #processes = new Map<LocalNode, NodeProcess>();
  #isStopping = false;

  constructor(options: LocalClusterOptions) {
    this.#options = options;
    this.nodes = options.nodes.map((node, i) => ({
      ...node,
      name: `n${i + 1}`,
      directory: join(options.directory, `n${i + 1}`),
      logFile: join(options.directory, `n${i + 1}.log`),
    }));
  }

  get isStopping(): boolean {
    return this.#isStopping;
  }

  get runningCount(): number {
    return [...this.#processes.values()].filter(({ isRunning }) => isRunning).length;
  }

  /** Rejects with KahunaError 'PORT_TAKEN' if one of the ports is in use; then no node was started. */
  async start(): Promise<void> {
    for (const port of this.nodes.flatMap((node) => [node.port, node.clusterPort])) await release(await occupy(port));
    mkdirSync(this.#options.directory, { recursive: true });
    for (const node of this.nodes) this.#spawn(node);
  }

  /** Resolves with the addresses of the nodes when all are ready. If it rejects, the caller stops the others. */
  ready(): Promise<NodeAddress[]> {
    return Promise.all(this.nodes.map((node) => this.processOf(node).reach('ready')));
  }

  /**
   * Starts a node again, unless it runs. It may need all others to become ready, so while one of them is down, this
   * resolves as soon as the node accepts clients.
   */
  async restart(node: LocalNode): Promise<void> {
    if (this.processOf(node).isStopping) await this.processOf(node).ended;
    const latest = this.processOf(node);
    const started = latest.isRunning ? latest : this.#spawn(node);
    await started.reach(this.runningCount === this.nodes.length ? 'ready' : 'listening');
  }

  /** The latest run of a node, after `start`. */
  processOf(node: LocalNode): NodeProcess {
    const found = this.#processes.get(node);
    if (found === undefined) throw new Error(`${node.name} has never been started`);
    return found;
  }

  /** Stops all nodes gracefully and for good. Resolves with the names of those that had to be killed. */
  async stop(): Promise<readonly string[]> {
    this.#isStopping = true;
    const ends = [...this.#processes].map(async ([{ name }, running]) => ((await running.stop()) ? [] : [name]));
    return (await Promise.all(ends)).flat();
  }

  /** Kills all nodes for good. */
  async kill(): Promise<void> {
    this.#isStopping = true;
    await Promise.all([...this.#processes.values()].map((running) => running.kill()));
  }

  /** Makes the nodes reopen their logs and reload their certificates. */
  reload(): void {
    for (const running of this.#processes.values()) running.reload();
  }

  #spawn(node: LocalNode): NodeProcess {
    if (this.#isStopping) throw new KahunaError('CLOSED', `${node.name} cannot start, because the cluster is closed`);
    const { program, environment, temporaryDirectory } = this.#options;
    const { name, port, directory, logFile } = node;
    const members = this.nodes.map((member) => `${member.name}=${HOST}:${member.clusterPort}`).join(',');
    const own = ['--node-id', name, '--port', String(port), '--dir', directory, '--initial-cluster', members];
    const flags = [...own, ...node.flags];
    const started = new NodeProcess({ name, program, flags, environment, logFile, temporaryDirectory });
    this.#processes.set(node, started);
    return started;
  }
}

/** Listens on a port, without serving anybody. Rejects with KahunaError 'PORT_TAKEN'. */
export function occupy(port: number): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.on('error', (error) => {
      reject(new KahunaError('PORT_TAKEN', `port ${port} cannot be used: ${error.message}`, error));
    });
    server.listen({ port, host: HOST, exclusive: true }, () => resolve(server));
  });
}

export function release(server: Server): Promise<void> {
  return new Promise((resolve) => server.close(() => resolve()));
}
