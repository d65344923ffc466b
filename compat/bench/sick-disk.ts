/**
 * `node compat/bench/sick-disk.ts`: what the clients of three nodes see when one disk stalls or becomes slow. The
 * clients use all nodes, including the sick one. It needs Linux and a C compiler, takes about 80 s, and fails if a goal
 * is missed.
 */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { RespClient } from '../harness/client.ts';
import { startKahuna } from '../harness/kahuna.ts';
import { readOptions } from '../harness/options.ts';
import { removeFolder, temporaryFolder } from '../harness/process.ts';
import { table } from '../harness/report.ts';
import { pause } from '../harness/wait.ts';
import { KEY_COUNT, VALUE_SIZE } from './load.ts';

/** V8 compiles, and the preferred leaders take over. */
const WARM_UP_MS = 7_000;
const MEASURED_MS = 3_000;
const SICK_MS = 10_000;
const WRITE_MS_MAX = 3_000;
const THROUGHPUT_SHARE_MIN = 0.7;
const VALUE = 'x'.repeat(VALUE_SIZE);

const CASES = [
  { name: "the leader's disk stalls", isLeader: true, delayMs: 600_000 },
  { name: "the leader's syncs take 300 ms", isLeader: true, delayMs: 300 },
  { name: "a follower's syncs take 300 ms", isLeader: false, delayMs: 300 },
] as const;

const options = readOptions(
  'node compat/bench/sick-disk.ts',
  {
    partitions: { default: 1, doc: 'number of partitions' },
    clients: { default: 16, doc: 'connections to each node' },
  },
  process.argv.slice(2),
);

class Writers {
  errorCount = 0;
  longestMs = 0;
  #okCount = 0;
  #isStopped = false;
  readonly #done: Promise<unknown>;

  constructor(clients: readonly RespClient[]) {
    this.#done = Promise.all(clients.map((client) => this.#write(client)));
  }

  async #write(client: RespClient): Promise<void> {
    while (!this.#isStopped) {
      const beganMs = performance.now();
      const outcome = await client.outcome('SET', `key:${this.#okCount % KEY_COUNT}`, VALUE);
      this.longestMs = Math.max(this.longestMs, performance.now() - beganMs);
      if (outcome.class === 'ok') this.#okCount++;
      else {
        this.errorCount++;
        await pause(100);
      }
    }
    client.close();
  }

  async perSecond(): Promise<number> {
    const [before, beganMs] = [this.#okCount, performance.now()];
    await pause(MEASURED_MS);
    return Math.round((1_000 * (this.#okCount - before)) / (performance.now() - beganMs));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#done;
  }
}

async function measure({ name, isLeader, delayMs }: (typeof CASES)[number], shim: string): Promise<string[]> {
  const cluster = await startKahuna({
    nodes: 3,
    partitions: options.partitions,
    // With io_uring, writes would not pass through the C library.
    env: { LD_PRELOAD: shim, UV_USE_IO_URING: '0' },
    ofNode: (node, folder) => ({ env: { SICK_DISK_DELAY: join(folder, `${node}.delay`) } }),
  });
  try {
    const endpoints = Array.from({ length: options.clients }, () => cluster.endpoints).flat();
    const writers = new Writers(await Promise.all(endpoints.map((endpoint) => RespClient.connect(endpoint))));
    await pause(WARM_UP_MS);
    const before = await writers.perSecond();
    const leader = await cluster.untilLeader('key:0');
    const sick = cluster.nodes.find((node) => (node === leader) === isLeader) ?? leader;
    writers.longestMs = 0;
    writeFileSync(join(cluster.folder, `${sick.name}.delay`), Buffer.alloc(delayMs));
    await pause(SICK_MS);
    const after = await writers.perSecond();
    await writers.stop();
    const { longestMs, errorCount } = writers;
    // This also shows that the delay has reached the node.
    const health = /"health":"([a-z-]+)"/.exec(sick.process.logTail(1_000))?.[1];
    const isReached =
      health !== undefined && errorCount === 0 && longestMs <= WRITE_MS_MAX && after >= THROUGHPUT_SHARE_MIN * before;
    if (!isReached) process.exitCode = 1;
    const figures = [before, after, (after / before).toFixed(2), `${Math.round(longestMs)} ms`, errorCount];
    return [name, ...figures.map(String), health ?? 'none', isReached ? 'reached' : 'MISSED'];
  } finally {
    await cluster.stop();
  }
}

const shimFolder = temporaryFolder('sick-disk');
try {
  const shim = join(shimFolder, 'sick-disk.so');
  const source = fileURLToPath(new URL('sick-disk.c', import.meta.url));
  execFileSync('cc', ['-shared', '-fPIC', '-O2', '-o', shim, source, '-ldl']);
  const rows: string[][] = [];
  for (const one of CASES) rows.push(await measure(one, shim));
  console.log(table(['', 'SET/s before', 'after 10 s', 'ratio', 'longest SET', 'errors', 'diagnosis', 'goals'], rows));
} finally {
  removeFolder(shimFolder);
}
