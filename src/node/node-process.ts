/**
 * One run of a node as a child process, whose output goes only to its log file. The node ends with this process
 * (parent-link.ts).
 *
 * This code also runs in the tests of users (embed/), which may have replaced the timers and the clock. It therefore
 * waits for events instead of polling, and does not read the time.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, existsSync, fstatSync, openSync, readFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { KahunaError } from '../base/errors.ts';
import { lineForPeople } from './logging/log-lines.ts';
import {
  LINK_DESCRIPTOR,
  LINK_VARIABLE,
  type NodeAddress,
  type StartReport,
  type StartStage,
} from './logging/start-report.ts';

const START_TIMEOUT_MS = 30_000;
/** Longer than the time that a node needs to stop (shutdown-timeout, 10 s by default). */
const STOP_TIMEOUT_MS = 20_000;
/** Number of log lines that are shown when a node fails. */
const LAST_LINES = 5;

export interface NodeProcessOptions {
  /** For messages. */
  readonly name: string;
  /** The arguments of Node.js, up to the file that it runs. */
  readonly program: readonly string[];
  readonly flags: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
  readonly logFile: string;
  /** The node removes this directory if this process ends first. */
  readonly temporaryDirectory?: string | undefined;
}

export class NodeProcess {
  /** Resolves when the process has ended: with null if it was told to, and otherwise with the reason. */
  readonly ended: Promise<KahunaError | null>;
  readonly #options: NodeProcessOptions;
  readonly #child: ChildProcess;
  /** Size of the log file before this run. */
  readonly #logStart: number;
  readonly #reports = { listening: Promise.withResolvers<NodeAddress>(), ready: Promise.withResolvers<NodeAddress>() };
  #state: 'starting' | StartStage | 'stopping' | 'ended' = 'starting';
  #consoleUrl: string | null = null;

  constructor(options: NodeProcessOptions) {
    this.#options = options;
    const log = openSync(options.logFile, 'a');
    try {
      this.#logStart = fstatSync(log).size;
      this.#child = spawn(process.execPath, [...options.program, ...options.flags], {
        stdio: ['ignore', log, log, 'pipe'],
        env: { ...options.environment, [LINK_VARIABLE]: options.temporaryDirectory ?? '' },
        // Ctrl-C signals the terminal's whole process group, but it is for the parent to decide when a node stops.
        detached: true,
      });
    } finally {
      closeSync(log);
    }
    this.ended = new Promise((resolve) => {
      const end = (how: string): void => {
        const reason = this.#state === 'stopping' ? null : this.#failure('NODE_ENDED', how);
        this.#state = 'ended';
        resolve(reason);
      };
      this.#child.on('error', (error) => end(`could not be started: ${error.message}`));
      this.#child.on('close', (code, signal) =>
        end(signal === null ? `ended with exit code ${code ?? 0}` : `was ended by ${signal}`),
      );
    });
    if (this.#child.pid !== undefined) this.#readReports();
  }

  /** Undefined once the process has ended. */
  get pid(): number | undefined {
    return this.isRunning ? this.#child.pid : undefined;
  }

  /** Null before the node accepts clients, and if it has no admin port. */
  get consoleUrl(): string | null {
    return this.#consoleUrl;
  }

  get isRunning(): boolean {
    return this.#state !== 'ended';
  }

  get isStopping(): boolean {
    return this.#state === 'stopping';
  }

  /** Rejects with KahunaError 'NODE_ENDED' if the node ends before that stage, and with 'NOT_READY' after 30 s. */
  async reach(stage: StartStage): Promise<NodeAddress> {
    const outcome = await within(START_TIMEOUT_MS, Promise.race([this.ended, this.#reports[stage].promise]));
    if (outcome === 'late') throw this.#failure('NOT_READY', `does not serve after ${START_TIMEOUT_MS} ms`);
    if (outcome === null) throw new KahunaError('NODE_ENDED', `${this.#options.name} was stopped during its start`);
    if (outcome instanceof KahunaError) throw outcome;
    return outcome;
  }

  /** Shuts the node down gracefully. Resolves with false if it had to be killed after 20 s. */
  async stop(): Promise<boolean> {
    this.#end('SIGTERM');
    if ((await within(STOP_TIMEOUT_MS, this.ended)) !== 'late') return true;
    await this.kill();
    return false;
  }

  async kill(): Promise<void> {
    this.#end('SIGKILL');
    await this.ended;
  }

  /** Sends SIGHUP, unless the process is so young that it would die of it. */
  reload(): void {
    if (this.#state === 'listening' || this.#state === 'ready') this.#child.kill('SIGHUP');
  }

  /** What the node has printed in this run, in readable form. */
  readLog(): readonly string[] {
    const { logFile } = this.#options;
    // The file may have been rotated since the start.
    const whole = existsSync(logFile) ? readFileSync(logFile) : Buffer.alloc(0);
    const text = whole.toString('utf8', this.#logStart <= whole.length ? this.#logStart : 0);
    const lines = text.split('\n').filter(Boolean);
    return lines.map((line) => (line.startsWith('{') ? lineForPeople(line).trimEnd() : line));
  }

  #end(signal: NodeJS.Signals): void {
    if (this.#state === 'ended' || this.#child.pid === undefined) return;
    this.#state = 'stopping';
    this.#child.kill(signal);
  }

  #readReports(): void {
    const link = this.#child.stdio[LINK_DESCRIPTOR];
    let rest = '';
    link?.on('error', () => this.#child.kill('SIGKILL'));
    link?.on('data', (chunk: Buffer) => {
      const lines = (rest + chunk.toString('utf8')).split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) {
        const { stage, address, consoleUrl } = JSON.parse(line) as StartReport;
        this.#consoleUrl = consoleUrl;
        if (this.#state === 'starting' || this.#state === 'listening') this.#state = stage;
        this.#reports[stage].resolve(address);
      }
    });
  }

  #failure(code: 'NODE_ENDED' | 'NOT_READY', how: string): KahunaError {
    const { name, logFile, temporaryDirectory } = this.#options;
    const lines = this.readLog().slice(-LAST_LINES);
    const log = temporaryDirectory === undefined ? logFile : 'its log';
    const end = lines.length === 0 ? '' : `; the end of ${log}:\n  ${lines.join('\n  ')}`;
    return new KahunaError(code, `${name} ${how}${end}`);
  }
}

/** The idle timeout of a socket is the one timer of Node.js that libraries of fake timers do not replace. */
async function within<T>(timeoutMs: number, work: Promise<T>): Promise<T | 'late'> {
  const timer = new Socket();
  try {
    return await Promise.race([
      work,
      new Promise<'late'>((resolve) => timer.setTimeout(timeoutMs, () => resolve('late'))),
    ]);
  } finally {
    timer.setTimeout(0);
  }
}
