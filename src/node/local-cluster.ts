/**
 * Several nodes of one cluster on this machine, each a process with its own directory and log file: for trying out
 * Kahuna, and for development. A node's output goes only to its log file.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, existsSync, fstatSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { rethrowIfBug } from '../base/assert.ts';
import { KahunaError } from '../base/errors.ts';
import { ErrorReply } from '../resp/reply.ts';
import { CommandClient } from './command-client.ts';
import { lineForPeople } from './log-lines.ts';

const HOST = '127.0.0.1';
const CHECK_MS = 100;
const CONNECT_TIMEOUT_MS = 1_000;
/** Number of log lines that are shown when a node ends by itself. */
const LAST_LINES = 5;

export interface LocalClusterOptions {
  /** Client ports, one per node; the port for other nodes is 100 higher. */
  readonly ports: readonly number[];
  /** Contains a directory and a log file for each node. */
  readonly directory: string;
  /** Flags for every node. */
  readonly flags: readonly string[];
  /** The command that runs the server program. */
  readonly command: readonly [string, ...string[]];
  /** Called when a node has ended without being stopped. */
  readonly onLost: (node: LocalNode, how: string) => void;
}

export interface LocalNode {
  readonly name: string;
  readonly port: number;
  readonly clusterPort: number;
  readonly directory: string;
  readonly logFile: string;
}

const CLUSTER_PORT_OFFSET = 100;

export class LocalCluster {
  readonly nodes: readonly LocalNode[];
  readonly #options: LocalClusterOptions;
  readonly #children = new Map<LocalNode, ChildProcess>();
  /** Size of each log file at the start of this run. */
  readonly #logStarts = new Map<LocalNode, number>();
  /** The nodes that have answered a command. */
  readonly #served = new Set<LocalNode>();
  #isStopping = false;

  constructor(options: LocalClusterOptions) {
    this.#options = options;
    this.nodes = options.ports.map((port, i) => ({
      name: `n${i + 1}`,
      port,
      clusterPort: port + CLUSTER_PORT_OFFSET,
      directory: `${options.directory}/n${i + 1}`,
      logFile: `${options.directory}/n${i + 1}.log`,
    }));
  }

  /** Rejects with KahunaError 'PORT_TAKEN' if one of the ports is in use; then no node was started. */
  async start(): Promise<void> {
    for (const { port, clusterPort } of this.nodes) {
      await mustBeFree(port);
      await mustBeFree(clusterPort);
    }
    mkdirSync(this.#options.directory, { recursive: true });
    for (const node of this.nodes) this.#spawn(node);
  }

  #spawn(node: LocalNode): void {
    const members = this.nodes.map(({ name, clusterPort }) => `${name}=${HOST}:${clusterPort}`).join(',');
    const [program, ...before] = this.#options.command;
    const log = openSync(node.logFile, 'a');
    this.#logStarts.set(node, fstatSync(log).size);
    const flags = ['--node-id', node.name, '--port', String(node.port), '--dir', node.directory];
    const child = spawn(program, [...before, ...flags, '--initial-cluster', members, ...this.#options.flags], {
      stdio: ['ignore', log, log],
      // Ctrl-C signals the terminal's whole process group; in a group of their own, the nodes are stopped in order by
      // this program.
      detached: true,
    });
    closeSync(log);
    this.#children.set(node, child);
    child.once('error', (error) => {
      this.#children.delete(node);
      this.#options.onLost(node, `could not be started: ${error.message}`);
    });
    child.once('exit', (code, signal) => {
      this.#children.delete(node);
      if (!this.#isStopping)
        this.#options.onLost(node, signal === null ? `ended with exit code ${code ?? 0}` : `was ended by ${signal}`);
    });
  }

  get isStopping(): boolean {
    return this.#isStopping;
  }

  get runningCount(): number {
    return this.#children.size;
  }

  /** Resolves when every running node answers commands; rejects with KahunaError 'NOT_READY' after `timeoutMs`. */
  async ready(timeoutMs: number): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    for (const node of this.nodes) {
      while (this.#children.has(node) && !(await answers(node))) {
        if (performance.now() > deadline) {
          throw new KahunaError('NOT_READY', `${node.name} does not serve after ${timeoutMs} ms; see ${node.logFile}`);
        }
        await pause(CHECK_MS);
      }
      this.#served.add(node);
    }
  }

  /**
   * Sends SIGTERM to all nodes, and SIGKILL to those that still run after `timeoutMs`. Resolves with the names of the
   * latter.
   */
  async stop(timeoutMs: number): Promise<readonly string[]> {
    this.#isStopping = true;
    const ends = [...this.#children.values()].map(
      (child) => new Promise<void>((resolve) => child.once('exit', () => resolve())),
    );
    for (const child of this.#children.values()) child.kill('SIGTERM');
    await Promise.race([Promise.all(ends), pause(timeoutMs, undefined, { ref: false })]);
    const killed = [...this.#children.keys()].map(({ name }) => name);
    for (const child of this.#children.values()) child.kill('SIGKILL');
    await Promise.all(ends);
    return killed;
  }

  /** Sends SIGHUP to the nodes that have served. A process that has only just been spawned would die of it. */
  reload(): void {
    for (const [node, child] of this.#children) {
      if (this.#served.has(node)) child.kill('SIGHUP');
    }
  }

  /** The last lines that a node has printed since its start, in readable form. */
  lastLines(node: LocalNode): readonly string[] {
    // The file may have been rotated since the start.
    const whole = existsSync(node.logFile) ? readFileSync(node.logFile) : Buffer.alloc(0);
    const start = this.#logStarts.get(node) ?? 0;
    const log = whole.subarray(start <= whole.length ? start : 0);
    const lines = log.toString('utf8').split('\n').filter(Boolean).slice(-LAST_LINES);
    return lines.map((line) => (line.startsWith('{') ? lineForPeople(line).trimEnd() : line));
  }

  /** Sends SIGKILL to all remaining nodes; for the end of this process. */
  killAll(): void {
    for (const child of this.#children.values()) child.kill('SIGKILL');
  }
}

/** Tests a node with a read that needs the leader of the first partition. */
async function answers(node: LocalNode): Promise<boolean> {
  let client: CommandClient;
  try {
    client = await CommandClient.connect({ host: HOST, port: node.port, connectTimeoutMs: CONNECT_TIMEOUT_MS });
  } catch (error) {
    rethrowIfBug(error);
    // The node does not listen yet.
    return false;
  }
  try {
    const reply = await client.call(['GET', 'kahuna:ready']);
    return !(reply instanceof ErrorReply) || /^(?:NOAUTH|WRONGTYPE|NOPERM)\b/.test(reply.text);
  } catch (error) {
    rethrowIfBug(error);
    // The node ended meanwhile.
    return false;
  } finally {
    client.close();
  }
}

function mustBeFree(port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const probe = createServer();
    probe.once('error', (error) => {
      reject(new KahunaError('PORT_TAKEN', `port ${port} cannot be used: ${error.message}`, error));
    });
    probe.listen({ port, host: HOST, exclusive: true }, () => probe.close(() => resolve()));
  });
}
