/**
 * A command and its descendants, which do not outlive this program.
 *
 * The command gets a session of its own. A process group would not hold its steps together, because `timeout` and
 * shells with job control start further groups. A descendant that leaves the session is found through its parent, so
 * only a daemon, which leaves both, escapes.
 *
 * The command has no controlling terminal, and gets no signal unless this program sends it.
 * If this program is killed, a watchdog stops the session: a shell that waits for the end of a pipe, which the kernel
 * closes when this process ends.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { mustExist } from '../../base/assert.ts';
import { listProcesses, type ProcessEntry, unlessRefused } from './process-table.ts';

/** Its input is one line with the id of the session. The second pass finds groups that began during the first. */
const WATCHDOG = `read -r session || exit; read -r _; kill -s KILL -- "-$session"
for pass in 1 2; do for file in /proc/[0-9]*/stat; do
  read -r stat <"$file" && set -- \${stat##*) } && [ "$4" = "$session" ] && kill -s KILL -- "-$3"
done; done`;
/** Time between two checks whether processes that were asked to end have done so, in ms. */
const POLL_MS = 20;
/** A process that outlasts SIGKILL by this time belongs to another user, or hangs in the kernel. */
const KILL_TIMEOUT_MS = 5_000;

export interface Invocation {
  readonly command: readonly string[];
  /** The command shares these with this program, besides the standard streams. */
  readonly descriptors: readonly number[];
}

/** How the command itself has ended. */
export type CommandEnd = { readonly code: number } | { readonly signal: NodeJS.Signals };

export class ProcessTree {
  readonly ended: Promise<CommandEnd>;
  readonly #id: number;
  readonly #command: ChildProcess;
  readonly #watchdog: ChildProcess;
  /** The identities of the processes last found. They still belong to the command when their parents have ended. */
  #known = new Set<string>();

  private constructor(command: ChildProcess, id: number, watchdog: ChildProcess) {
    this.#id = id;
    this.#command = command;
    this.#watchdog = watchdog;
    this.ended = new Promise((resolve) => {
      command.once('exit', (code, signal) => resolve(signal === null ? { code: code ?? 0 } : { signal }));
    });
  }

  /** Rejects with the system's error if the command cannot be started. */
  static async start(invocation: Invocation, env: NodeJS.ProcessEnv): Promise<ProcessTree> {
    const [file = '', ...args] = invocation.command;
    const shared = new Set([0, 1, 2, ...invocation.descriptors]);
    const stdio = Array.from({ length: Math.max(...shared) + 1 }, (_, i) => (shared.has(i) ? i : 'ignore'));
    const watchdog = spawn('/bin/sh', ['-c', WATCHDOG], { detached: true, stdio: ['pipe', 'ignore', 'ignore'] });
    if (watchdog.pid === undefined) await once(watchdog, 'spawn');
    try {
      const command = spawn(file, args, { detached: true, stdio, env });
      if (command.pid === undefined) await once(command, 'spawn');
      const id = mustExist(command.pid, 'a process that has started has an id');
      watchdog.stdin.write(`${id}\n`);
      return new ProcessTree(command, id, watchdog);
    } catch (error) {
      watchdog.kill('SIGKILL');
      throw error;
    }
  }

  /** Signals the command's session. A program that starts further sessions passes signals on as it sees fit. */
  forward(signal: NodeJS.Signals): void {
    const inSession = this.#find().filter(({ session }) => session === this.#id);
    this.#send(signal, inSession);
  }

  /** Signals all processes of the command. */
  signal(signal: NodeJS.Signals): void {
    this.#send(signal, this.#find());
  }

  /** Ends all processes: with SIGTERM, and after `graceMs` with SIGKILL. Returns the ids of those that still run. */
  async close(graceMs: number): Promise<number[]> {
    const killAtMs = performance.now() + graceMs;
    this.signal('SIGTERM');
    while (this.#find().length > 0 && performance.now() < killAtMs) await pause(POLL_MS);
    const deadlineMs = performance.now() + KILL_TIMEOUT_MS;
    for (;;) {
      const running = this.#find();
      this.#send('SIGKILL', running);
      if (running.length === 0 || performance.now() >= deadlineMs) {
        this.#watchdog.kill('SIGKILL');
        this.#command.unref();
        return running.map(({ id }) => id);
      }
      await pause(POLL_MS);
    }
  }

  #find(): ProcessEntry[] {
    const all = listProcesses();
    const found = new Set(all.filter(({ session, identity }) => session === this.#id || this.#known.has(identity)));
    // The loop also visits the processes that it adds.
    for (const { id, session } of found) {
      for (const other of all) if (other.parent === id || other.session === session) found.add(other);
    }
    this.#known = new Set([...found].map(({ identity }) => identity));
    return [...found];
  }

  /** A signal to a whole group also reaches the processes that were forked after the search. */
  #send(signal: NodeJS.Signals, processes: readonly ProcessEntry[]): void {
    const groups = new Set([this.#id, ...processes.map(({ group }) => group)]);
    for (const group of groups) unlessRefused(() => process.kill(-group, signal));
  }
}
