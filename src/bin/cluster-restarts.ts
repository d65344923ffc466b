/** Reports the nodes of kahuna-cluster that end, and starts them again at SIGUSR2, or at Enter on the terminal. */
import { spawnSync } from 'node:child_process';
import { isatty } from 'node:tty';
import { styleText } from 'node:util';
import { KahunaError } from '../base/errors.ts';
import type { LocalCluster, LocalNode } from '../node/local-cluster.ts';

const PS_MS_MAX = 5_000;

interface Listeners {
  readonly say: (text: string) => void;
  readonly onAllEnded: () => void;
}

export class Restarts {
  readonly #cluster: LocalCluster;
  readonly #listeners: Listeners;
  /** The nodes whose end has been reported. */
  readonly #ended = new Set<LocalNode>();
  /** Present while Enter is awaited. */
  #input: NodeJS.ReadStream | null = null;

  constructor(cluster: LocalCluster, listeners: Listeners) {
    this.#cluster = cluster;
    this.#listeners = listeners;
    process.on('SIGUSR2', this.#restartEnded);
  }

  /** Call it once the nodes have started. */
  watch(): void {
    for (const node of this.#cluster.nodes) void this.#reportEnd(node);
  }

  async #reportEnd(node: LocalNode): Promise<void> {
    const reason = await this.#cluster.processOf(node).ended;
    if (reason === null) return;
    process.stderr.write(
      `${reason.message.replace(/^[^;]*/, (how) => styleText('red', how, { stream: process.stderr }))}\n`,
    );
    if (this.#cluster.runningCount === 0) {
      this.#listeners.onAllEnded();
      return;
    }
    this.#ended.add(node);
    if (this.#input === null && mayReadTerminal())
      this.#input = process.stdin.once('data', this.#restartEnded).resume();
    const how = this.#input === null ? 'run' : 'press Enter, or run';
    this.#listeners.say(`To start ${node.name} again, ${how}: kill -USR2 ${process.pid}`);
  }

  readonly #restartEnded = (): void => {
    this.#input?.off('data', this.#restartEnded).pause();
    this.#input = null;
    if (this.#cluster.isStopping) return;
    for (const node of this.#ended) void this.#restart(node);
    this.#ended.clear();
  };

  async #restart(node: LocalNode): Promise<void> {
    const { say } = this.#listeners;
    say(`starting ${node.name} …`);
    try {
      await this.#cluster.restart(node);
      say(styleText('green', `${node.name} is back.`));
    } catch (error) {
      if (!(error instanceof KahunaError)) throw error;
      // The end of the node is reported below.
      if (error.code === 'NOT_READY') process.stderr.write(`${error.message}\n`);
    }
    await this.#reportEnd(node);
  }
}

/** The system suspends a background job that reads its terminal, and the input of a pipe may be meant for others. */
function mayReadTerminal(): boolean {
  if (!isatty(0)) return false;
  const { status, stdout } = spawnSync('ps', ['-o', 'stat=', '-p', String(process.pid)], { timeout: PS_MS_MAX });
  return status === 0 && stdout.includes('+');
}
