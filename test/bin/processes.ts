/** Runs the bundled programs for the tests of signals, names, memory and supported systems. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitFor, within } from '../../compat/harness/wait.ts';
import { CommandClient } from '../../src/node/command-client.ts';
import { bundlePrograms } from '../support/programs.ts';

export const GRACE_MS = 60_000;

export interface StartOptions {
  /** CommonJS that Node.js runs first, in each thread and in the process for look-ups. */
  readonly preload?: string;
  /** A command that gets the command line of Node.js as further arguments. */
  readonly wrapper?: readonly string[];
  readonly nodeArgs?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export class Program {
  readonly child: ChildProcess;
  /** Has standard output and standard error. */
  readonly logFile: string;
  readonly #ended: Promise<number | string | null>;

  constructor(child: ChildProcess, logFile: string) {
    this.child = child;
    this.logFile = logFile;
    this.#ended = new Promise((resolve) => child.once('exit', (code, signal) => resolve(code ?? signal)));
  }

  get log(): string {
    return readFileSync(this.logFile, 'utf8');
  }

  logged(pattern: RegExp): Promise<RegExpExecArray> {
    return waitFor({ what: `${String(pattern)} in the log`, timeoutMs: GRACE_MS }, () => {
      const found = pattern.exec(this.log);
      if (found === null) throw new Error(this.log);
      return found;
    });
  }

  /** Connects once the server is ready. */
  async client(): Promise<CommandClient> {
    const [, port] = await this.logged(/"port":(\d+),"msg":"ready"/);
    return CommandClient.connect({ host: '127.0.0.1', port: Number(port), connectTimeoutMs: GRACE_MS });
  }

  /** The exit code, or the signal that has ended it. */
  ended(): Promise<number | string | null> {
    return within('the end of the program', GRACE_MS, this.#ended);
  }
}

/** Adds the hooks that bundle the programs, and that end them after each test. */
export class Processes {
  folder = '';
  #bundles = '';
  #count = 0;
  readonly #started: Program[] = [];

  constructor() {
    before(async () => {
      this.#bundles = await bundlePrograms();
      this.folder = mkdtempSync(join(tmpdir(), 'kahuna-processes-'));
    });
    afterEach(async () => {
      for (const program of this.#started.splice(0)) {
        program.child.kill('SIGKILL');
        await program.ended();
      }
    });
    after(() => {
      for (const made of [this.folder, this.#bundles]) rmSync(made, { recursive: true, force: true });
    });
  }

  /** A name in the folder that nothing has yet. */
  path(name: string): string {
    return join(this.folder, `${++this.#count}-${name}`);
  }

  start(
    name: string,
    args: readonly string[],
    { preload, wrapper = [], nodeArgs = [], env }: StartOptions = {},
  ): Program {
    const [logFile, preloadFile] = [this.path('log'), this.path('preload.cjs')];
    if (preload !== undefined) writeFileSync(preloadFile, preload);
    const before = preload === undefined ? nodeArgs : [...nodeArgs, '--require', preloadFile];
    const log = openSync(logFile, 'a');
    const [file, ...words] = [...wrapper, process.execPath, ...before];
    const child = spawn(file, [...words, join(this.#bundles, `dist/bin/${name}.js`), ...args], {
      stdio: ['ignore', log, log],
      env: { ...process.env, ...env },
    });
    closeSync(log);
    const program = new Program(child, logFile);
    this.#started.push(program);
    return program;
  }

  /** A server with a new directory, on any port of the loopback address. */
  server(args: readonly string[] = [], options: StartOptions = {}): Program {
    const place = ['--port', '0', '--bind', '127.0.0.1', '--dir', this.path('data')];
    return this.start('kahuna-server', [...place, ...args], options);
  }
}
