/**
 * `node compat/bench/pauses.ts`: for how long splits and merges stop the service of their slots, on three real
 * nodes. One partition is split and merged in turn. Each node has one client for each half of the slots, which writes,
 * waits for the reply, and pauses briefly. The pause of a change is the longest wait of any of them, from the command
 * until the preferred nodes lead again. So it includes the transfers of leadership that belong to the change.
 * compat/bench/README.md has the figures.
 */
import { tagOfSlot } from '../../src/base/slots.ts';
import { RespClient } from '../harness/client.ts';
import { startKahuna } from '../harness/kahuna.ts';
import { readOptions } from '../harness/options.ts';
import { table } from '../harness/report.ts';
import { itemsOf, textOf } from '../harness/resp.ts';
import { pause, waitFor } from '../harness/wait.ts';

const KEYS = [1, 16_000].map((slot) => `{${tagOfSlot(slot)}}n`);
const CHANGE_TIMEOUT_MS = 30_000;
/** After an election that was not planned, a leadership may stay on another node for 30 s. */
const PREFERRED_WITHIN_MS = 3_000;
/** Before the first change: leaderships go only to nodes that have been connected for three seconds. */
const WARM_UP_MS = 4_000;

const options = readOptions(
  'node compat/bench/pauses.ts',
  {
    changes: { default: 100, doc: 'number of splits and merges together' },
    rest: { default: 5, doc: 'ms between a reply and the next request of each of the six clients' },
    gap: { default: 100, doc: 'ms between two changes, in which the waits without a change are measured' },
  },
  process.argv.slice(2),
);

class Writers {
  count = 0;
  readonly errors: string[] = [];
  readonly #running: Promise<void>[];
  /** When the open request of each client was sent. */
  readonly #openSinceMs = new Map<RespClient, number>();
  #longestMs = 0;
  #isStopped = false;

  constructor(clients: readonly RespClient[]) {
    this.#running = clients.map((client, i) =>
      this.#write(client, KEYS[i % KEYS.length] ?? '').catch((error: unknown) => {
        this.errors.push(String(error));
        this.#openSinceMs.delete(client);
      }),
    );
  }

  async #write(client: RespClient, key: string): Promise<void> {
    while (!this.#isStopped) {
      const sentMs = performance.now();
      this.#openSinceMs.set(client, sentMs);
      const reply = await client.call('INCR', key);
      this.#openSinceMs.delete(client);
      this.#longestMs = Math.max(this.#longestMs, performance.now() - sentMs);
      if (reply.type === 'error') this.errors.push(reply.text);
      else this.count++;
      await pause(options.rest);
    }
  }

  /** The longest wait since the last call, once the requests that are open now have their replies. */
  async takeLongestMs(): Promise<number> {
    const nowMs = performance.now();
    await waitFor({ what: 'all replies', timeoutMs: CHANGE_TIMEOUT_MS, everyMs: 2 }, () =>
      [...this.#openSinceMs.values()].every((sentMs) => sentMs > nowMs),
    );
    const longestMs = this.#longestMs;
    this.#longestMs = 0;
    return longestMs;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
  }
}

/**
 * The numbers of the partitions, if there are so many, and each is steady and has a leader: the preferred one, if that
 * is asked for.
 */
async function settled(operator: RespClient, count: number, isPreferred: boolean): Promise<readonly string[] | null> {
  const partitions = itemsOf(await operator.must('KAHUNA.CLUSTER', 'PARTITIONS')).map((partition) => {
    const items = itemsOf(partition);
    const field = (name: string) => items[items.findIndex((item, i) => i % 2 === 0 && textOf(item) === name) + 1];
    const [id, state, leader, replicas] = ['id', 'state', 'leader', 'replicas'].map(field);
    if (!id || !state || !leader || !replicas || textOf(state) !== 'steady') return null;
    const leaders = itemsOf(replicas).slice(0, isPreferred ? 1 : undefined);
    return leaders.map(textOf).includes(textOf(leader)) ? textOf(id) : null;
  });
  return partitions.length === count && partitions.every((id) => id !== null) ? partitions : null;
}

function rowOf(name: string, waitsMs: readonly number[]): string[] {
  const sorted = waitsMs.toSorted((a, b) => a - b);
  const at = (share: number): string => `${(sorted[Math.ceil(share * sorted.length) - 1] ?? 0).toFixed(0)} ms`;
  return [name, String(sorted.length), at(0.5), at(0.99), at(1)];
}

const cluster = await startKahuna({ nodes: 3, args: ['--balance-interval', '0'] });
try {
  const connect = (node: number): Promise<RespClient> =>
    RespClient.connect(cluster.endpoints[node] ?? { host: '', port: 0 });
  const operator = await connect(0);
  const clients = await Promise.all([0, 0, 1, 1, 2, 2].map(connect));
  const until = (count: number): Promise<readonly string[]> => {
    const graceUntilMs = performance.now() + PREFERRED_WITHIN_MS;
    return waitFor({ what: `${count} partitions`, timeoutMs: CHANGE_TIMEOUT_MS }, () =>
      settled(operator, count, performance.now() < graceUntilMs),
    );
  };
  const writers = new Writers(clients);
  const beganMs = performance.now();
  await pause(WARM_UP_MS);
  let ids = await until(1);
  await writers.takeLongestMs();
  const waitsMs = { SPLIT: [] as number[], MERGE: [] as number[], none: [] as number[] };
  for (let i = 0; i < options.changes; i++) {
    await pause(options.gap);
    waitsMs.none.push(await writers.takeLongestMs());
    const change = ids.length === 1 ? 'SPLIT' : 'MERGE';
    await operator.must('KAHUNA.CLUSTER', change, ...ids);
    ids = await until(3 - ids.length);
    waitsMs[change].push(await writers.takeLongestMs());
  }
  await writers.stop();
  const tookSeconds = (performance.now() - beganMs) / 1_000;
  const counted = itemsOf(await operator.must('MGET', ...KEYS)).reduce((sum, n) => sum + Number(textOf(n)), 0);
  for (const client of [operator, ...clients]) client.close();
  const rows = [
    rowOf('SPLIT', waitsMs.SPLIT),
    rowOf('MERGE', waitsMs.MERGE),
    rowOf('both', [...waitsMs.SPLIT, ...waitsMs.MERGE]),
    rowOf('between two changes', waitsMs.none),
  ];
  console.log(table(['longest wait in', 'count', 'p50', 'p99', 'longest'], rows));
  const { count, errors } = writers;
  console.log(`${tookSeconds.toFixed(0)} s: ${count} writes answered, ${counted} applied, ${errors.length} errors`);
  for (const error of new Set(errors)) console.log(error);
  if (errors.length > 0 || counted !== count) process.exitCode = 1;
} finally {
  await cluster.stop();
}
