/**
 * Looks up host names with the system's resolver, in a child process.
 *
 * `getaddrinfo` blocks a thread of libuv's pool, and cannot be cancelled. In the server's own process, slow look-ups
 * would take two of the four threads that the log and LevelDB use, and the process could not exit before they end.
 * `dns.Resolver` needs no thread, but ignores /etc/hosts, search domains and nsswitch.conf.
 *
 * The child starts with the first look-up, so a node that is configured with IP addresses has none. It ends with its
 * parent, also after a kill -9, because the channel between them closes.
 */
import type * as ChildProcesses from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import type { LookupAddress } from 'node:dns';
import { createRequire } from 'node:module';
import { messageOf } from '../base/errors.ts';

/** It ends by a signal, because an exit would wait for the look-ups. */
const PROGRAM = `
process.title = 'kahuna-resolver';
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
process.on('message', ({ id, host }) => {
  require('node:dns').lookup(host, { all: true }, (error, addresses) => {
    process.send(error ? { id, error: error.message } : { id, addresses });
  });
});`;

/** libuv uses half of them for look-ups. */
const THREADS = 32;
/** A child that takes longer for one look-up is replaced, in ms. */
const LOOKUP_MS_MAX = 120_000;
/** The options of Node.js that can change how names resolve. Others, such as --inspect, are meant for the server. */
const INHERITED_OPTION = /^(?:--dns-result-order|--require|-r|--import)(=|$)/;

type Answer = { readonly id: number } & ({ readonly addresses: LookupAddress[] } | { readonly error: string });

export class LookupProcess {
  #child: ChildProcess | null = null;
  readonly #pending = new Map<number, (answer: Answer) => void>();
  #lastId = 0;

  /** Does not keep the process alive: the caller's own timer does. */
  lookUp(host: string): Promise<LookupAddress[]> {
    return new Promise((resolve, reject) => {
      const child = (this.#child ??= this.#spawn());
      const id = ++this.#lastId;
      const timer = setTimeout(() => this.#end(child, `no answer within ${LOOKUP_MS_MAX} ms`), LOOKUP_MS_MAX).unref();
      this.#pending.set(id, (answer) => {
        clearTimeout(timer);
        this.#pending.delete(id);
        if ('error' in answer) reject(new Error(answer.error));
        else resolve(answer.addresses);
      });
      // A child that could not be started has no channel; its 'error' event follows.
      if (child.connected) child.send({ id, host });
    });
  }

  #spawn(): ChildProcess {
    // Loaded only now: a node without names starts without it.
    const { spawn } = createRequire(import.meta.url)('node:child_process') as typeof ChildProcesses;
    const child = spawn(process.execPath, [...inheritedOptions(process.execArgv), '--eval', PROGRAM], {
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
      env: { ...process.env, UV_THREADPOOL_SIZE: String(THREADS) },
      // Signals of the terminal are meant for the server.
      detached: true,
    });
    child.on('message', (answer: Answer) => this.#pending.get(answer.id)?.(answer));
    child.on('error', (error) => this.#end(child, messageOf(error)));
    child.on('exit', (code, signal) => this.#end(child, `it ended with ${signal ?? String(code)}`));
    child.unref();
    child.channel?.unref();
    return child;
  }

  #end(child: ChildProcess, reason: string): void {
    if (this.#child !== child) return;
    this.#child = null;
    if (child.pid !== undefined) child.kill('SIGKILL');
    for (const [id, settle] of this.#pending) settle({ id, error: `the process for look-ups failed: ${reason}` });
  }
}

function inheritedOptions(options: readonly string[]): string[] {
  return options.flatMap((option, i) => {
    const found = INHERITED_OPTION.exec(option);
    if (found === null) return [];
    return found[1] === '=' ? [option] : options.slice(i, i + 2);
  });
}
