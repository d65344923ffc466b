/**
 * Measures what the order of revisions costs, and how soon a change reaches one of 1,000 watchers. Three nodes have
 * eight partitions and keep history.
 *
 *     node compat/bench/order.ts [writes] [watchers]
 *
 * `writes` alternates between this build and the last release, whose revisions have no order across partitions.
 * `watchers` also runs on three nodes of etcd, through its HTTP gateway.
 */
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { Redis } from 'ioredis';
import { provide } from '../harness/conda.ts';
import { EtcdGateway, startEtcd } from '../harness/etcd.ts';
import { type KahunaCluster, startKahuna } from '../harness/kahuna.ts';
import { median, table } from '../harness/report.ts';
import { requireTool } from '../harness/tools.ts';
import { pause } from '../harness/wait.ts';
import { output } from './load.ts';
import { durationMs, withServers } from './trial.ts';
import { buildRelease, LAST_RELEASE } from '../packaging/upgrade/releases.ts';

const CLUSTER = { nodes: 3, partitions: 8, args: ['--version-retention', '1h'] };
const WATCHERS = 1_000;
const PAIRS = 5;
const LOADS = {
  'SET, 1 client': '-c 1 -n 1000 -t set',
  'SET, 50 clients': '-c 50 -n 15000 -t set',
  'SET, 50 clients, pipelines of 16': '-c 50 -P 16 -n 40000 -t set',
  'MSET of two keys, 50 clients': '-c 50 -n 8000 MSET a:__rand_int__ v b:__rand_int__ v',
};

async function rateOf({ endpoints }: KahunaCluster, load: string): Promise<number> {
  const args = `-p ${endpoints[0].port} -r 100000 -d 64 --csv ${load}`.split(' ');
  return Number(/","([\d.]+)"/.exec(await output(requireTool('redis-benchmark'), args))[1]);
}

async function compareWrites(release: KahunaCluster, build: KahunaCluster): Promise<void> {
  const rows = [];
  for (const [name, load] of Object.entries(LOADS).reverse()) {
    const pairs = [];
    for (let i = 0; i <= PAIRS; i++) pairs.push([await rateOf(release, load), await rateOf(build, load)]);
    const medianOf = (figure: (pair: number[]) => number): number => median(pairs.slice(1).map(figure));
    rows.unshift([
      name,
      ...[0, 1].map((i) => medianOf((pair) => pair[i]).toFixed(0)),
      medianOf(([a, b]) => b / a).toFixed(2),
    ]);
  }
  console.log(table(['writes a second', 'last release', 'this build', 'ratio'], rows));
}

interface Watched {
  /** Resolves when the watch has begun, at the node with this index. */
  watch(node: number, key: string, changed: () => void): Promise<unknown>;
  write(node: number, key: string): Promise<unknown>;
  close(): void;
}

function kahunaAt({ endpoints }: KahunaCluster): Watched {
  const clients = endpoints.map((endpoint) => new Redis(endpoint));
  let isClosed = false;
  return {
    async watch(node, key, changed) {
      const client = new Redis({ ...endpoints[node], enableReadyCheck: false });
      clients.push(client);
      const follow = async ([revision, changes]): Promise<void> => {
        if (changes.length > 0) changed();
        return follow(await client.call('KAHUNA.WATCH', revision, 'KEY', key, 'BLOCK', 0, 'VALUES'));
      };
      follow(await client.call('KAHUNA.WATCH', '$', 'KEY', key)).catch((error) => {
        if (!isClosed) throw error;
      });
    },
    write: (node, key) => clients[node].set(key, 'v'),
    close() {
      isClosed = true;
      for (const client of clients) client.disconnect();
    },
  };
}

function etcdAt(urls: readonly string[]): Watched {
  const gateway = new EtcdGateway();
  const streams = [];
  return {
    async watch(node, key, changed) {
      const input = await gateway.post(urls[node], 'watch', { create_request: { key: btoa(key) } });
      streams.push(createInterface({ input }).on('line', (line) => line.includes('"events"') && changed()));
    },
    write: async (node, key) => text(await gateway.post(urls[node], 'kv/put', { key: btoa(key), value: btoa('v') })),
    close() {
      for (const stream of streams) stream.close();
      gateway.destroy();
    },
  };
}

/** Each key has `fanOut` watchers. Times count from the sending of the write, and the first third is a warm-up. */
async function delaysOf(name: string, system: Watched, fanOut: number): Promise<string[]> {
  const keyOf = (i: number): string => `${fanOut}:${i % (WATCHERS / fanOut)}`;
  const [writes, arrivals] = [[], []];
  let changed = (): void => undefined;
  for (let i = 0; i < WATCHERS; i += 100)
    await Promise.all(Array.from({ length: 100 }, (_, j) => system.watch((i + j) % 3, keyOf(i + j), () => changed())));
  for (let i = 0, endMs = performance.now() + 15_000; performance.now() < endMs; i++) {
    await pause(10 + fanOut / 5);
    const startMs = performance.now();
    const arrived = new Promise<void>((resolve) => {
      changed = () => void (arrivals.push(performance.now() - startMs) % fanOut === 0 && resolve());
    });
    writes.push(await durationMs(() => system.write(Math.floor(i / 3) % 3, keyOf(i))));
    await arrived;
  }
  system.close();
  const [write, arrival] = [writes, arrivals].map((all) => median(all.slice(all.length / 3)));
  return [name, String(fanOut), ...[write, arrival, arrival / write].map((figure) => figure.toFixed(1))];
}

const isWanted = (part: string): boolean => process.argv.length === 2 || process.argv.includes(part);

if (isWanted('writes')) {
  const server = await buildRelease(LAST_RELEASE.commit);
  await withServers(startKahuna({ ...CLUSTER, server }), (release) =>
    withServers(startKahuna(CLUSTER), (build) => compareWrites(release, build)),
  );
}
if (isWanted('watchers')) {
  const rows = [];
  await withServers(startKahuna(CLUSTER), async (cluster) => {
    for (const fanOut of [1, WATCHERS]) rows.push(await delaysOf('Kahuna', kahunaAt(cluster), fanOut));
  });
  const etcd = await startEtcd(provide('etcd'));
  for (const fanOut of [1, WATCHERS]) rows.push(await delaysOf('etcd', etcdAt(etcd.clientUrls), fanOut));
  await etcd.stop();
  console.log(table(['median', 'watchers of a key', 'write, ms', 'arrival, ms', 'ratio'], rows));
}
