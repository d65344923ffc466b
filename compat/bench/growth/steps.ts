/** Runs the steps of a scenario while another client takes locks, and prints a row with the waits for each step. */
import { RespClient } from '../../harness/client.ts';
import type { KahunaNode } from '../../harness/kahuna.ts';
import { percentile } from '../../harness/report.ts';
import type { Argument } from '../../harness/resp.ts';

const CONNECTIONS = 8;
const LOCK_GAP_MS = 50;
const LOCK_MS_MAX = { p99: 300, longest: 1_000 };
/** The default budgets of the runtime, the caches and the logs of a few partitions (docs/reference/resources.md). */
const MEMORY_MB_MAX = 1_536;
export const PATIENCE_MS = 1_800_000;

export function verdict(isReached: boolean): string {
  if (!isReached) process.exitCode = 1;
  return isReached ? 'reached' : 'MISSED';
}

function printRow(name: string, cells: readonly string[]): void {
  console.log(name.padEnd(24) + cells.map((cell) => cell.padStart(14)).join(''));
}

export class Steps {
  readonly #node: KahunaNode;
  readonly #idleClients: RespClient[] = [];
  #errorCount = 0;
  #lockCount = 0;

  constructor(node: KahunaNode) {
    this.#node = node;
    printRow('', ['seconds', 'requests/s', 'lock p99, ms', 'longest, ms', 'errors', 'memory, MB', 'goals']);
  }

  /** `work` resolves with its number of requests, and the step with their rate. */
  async run(name: string, work: () => Promise<number>): Promise<number> {
    const [beganMs, errorsBefore] = [performance.now(), this.#errorCount];
    const locks = [this.#takeLock()];
    const timer = setInterval(() => locks.push(this.#takeLock()), LOCK_GAP_MS);
    const count = await work().finally(() => clearInterval(timer));
    const seconds = (performance.now() - beganMs) / 1_000;
    const waits = await Promise.all(locks);
    for (const client of this.#idleClients.splice(0)) client.close();
    const [p99, longest, errors] = [percentile(waits, 0.99), Math.max(...waits), this.#errorCount - errorsBefore];
    const memoryMb = this.#node.process.memory().own / 2 ** 20;
    const figures = [seconds, count / seconds, p99, longest, errors, memoryMb];
    const isPrompt = p99 <= LOCK_MS_MAX.p99 && longest <= LOCK_MS_MAX.longest;
    const isReached = isPrompt && errors === 0 && memoryMb <= MEMORY_MB_MAX;
    printRow(name, [...figures.map((figure) => figure.toFixed(0)), verdict(isReached)]);
    return count / seconds;
  }

  /** Sends `count` requests over several connections, in pipelines of `depth`. */
  async send(count: number, requestOf: (i: number) => readonly Argument[], depth = 50): Promise<number> {
    let next = 0;
    const drive = async (): Promise<void> => {
      const client = await this.connect();
      while (next < count) {
        const requests = Array.from({ length: Math.min(depth, count - next) }, () => requestOf(next++));
        for (const { value } of await client.pipeline(requests)) if (value.type === 'error') this.#errorCount++;
      }
      client.close();
    };
    await Promise.all(Array.from({ length: CONNECTIONS }, drive));
    return count;
  }

  connect(): Promise<RespClient> {
    return RespClient.connect({ ...this.#node.endpoint, callTimeoutMs: PATIENCE_MS });
  }

  /** Resolves with the wait for the lock. */
  async #takeLock(): Promise<number> {
    const client = this.#idleClients.pop() ?? (await this.connect());
    const [name, beganMs] = [`lock:${this.#lockCount++}`, performance.now()];
    const acquired = await client.outcome('KAHUNA.LOCK', 'ACQUIRE', name, 'owner', 'PX', 30_000);
    const waitMs = performance.now() - beganMs;
    const released = await client.outcome('KAHUNA.LOCK', 'RELEASE', name, 'owner');
    if (acquired.class !== 'ok' || released.class !== 'ok') this.#errorCount++;
    this.#idleClients.push(client);
    return waitMs;
  }
}
