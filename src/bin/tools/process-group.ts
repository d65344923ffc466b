/**
 * A command and its descendants, as a process group that does not outlive this program.
 *
 * Node.js can create a process group only together with a session, so the command has no controlling terminal, and gets
 * no signal unless this program sends it. If this program is killed, it cannot stop the command. A watchdog does that:
 * a shell that waits for the end of a pipe, which the kernel closes when this process ends.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { mustExist } from '../../base/assert.ts';

/** Its input is one line with the id of the process group. */
const WATCHDOG = 'read -r group || exit; read -r _; kill -s KILL -- "-$group"';
/** Time between two checks whether a process group that was asked to end has done so, in ms. */
const POLL_MS = 10;

/** How the command itself has ended. */
export type CommandEnd = { readonly code: number } | { readonly signal: NodeJS.Signals };

export class ProcessGroup {
  readonly ended: Promise<CommandEnd>;
  readonly #id: number;
  readonly #watchdog: ChildProcess;

  private constructor(command: ChildProcess, id: number, watchdog: ChildProcess) {
    this.#id = id;
    this.#watchdog = watchdog;
    this.ended = new Promise((resolve) => {
      command.once('exit', (code, signal) => resolve(signal === null ? { code: code ?? 0 } : { signal }));
    });
  }

  /** The command shares this program's standard streams. Rejects with the system's error if it cannot be started. */
  static async start([file = '', ...args]: readonly string[], env: NodeJS.ProcessEnv): Promise<ProcessGroup> {
    const watchdog = spawn('/bin/sh', ['-c', WATCHDOG], { detached: true, stdio: ['pipe', 'ignore', 'ignore'] });
    if (watchdog.pid === undefined) await once(watchdog, 'spawn');
    try {
      const command = spawn(file, args, { detached: true, stdio: 'inherit', env });
      if (command.pid === undefined) await once(command, 'spawn');
      const id = mustExist(command.pid, 'a process that has started has an id');
      watchdog.stdin.write(`${id}\n`);
      return new ProcessGroup(command, id, watchdog);
    } catch (error) {
      watchdog.kill('SIGKILL');
      throw error;
    }
  }

  /** False if no process is left that this user may signal. Signal 0 only checks that. */
  signal(signal: NodeJS.Signals | 0): boolean {
    try {
      return process.kill(-this.#id, signal);
    } catch (error) {
      if (error instanceof Error && 'code' in error && (error.code === 'ESRCH' || error.code === 'EPERM')) return false;
      throw error;
    }
  }

  /** Ends the processes that the command has left behind: with SIGTERM, and after `graceMs` with SIGKILL. */
  async close(graceMs: number): Promise<void> {
    const deadlineMs = performance.now() + graceMs;
    let isAlive = this.signal('SIGTERM');
    while (isAlive && performance.now() < deadlineMs) {
      await pause(POLL_MS);
      isAlive = this.signal(0);
    }
    if (isAlive) this.signal('SIGKILL');
    this.#watchdog.kill('SIGKILL');
  }
}
