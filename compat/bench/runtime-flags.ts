/** What a flag of V8 gains. Three nodes with it and three without it take turns. */
import { join } from 'node:path';
import { type KahunaCluster, PROJECT_FOLDER, startKahuna } from '../harness/kahuna.ts';
import { readOptions } from '../harness/options.ts';
import { shareSession } from '../harness/process.ts';
import { seededRandom } from '../harness/random.ts';
import { median, percentile, table } from '../harness/report.ts';
import { requireTool } from '../harness/tools.ts';
import { pause } from '../harness/wait.ts';
import { OpenLoop } from './latency/open-loop.ts';
import { output } from './load.ts';
import { durationMs, withServers } from './trial.ts';

/** The nodes warm up after their start. */
const SETTLE_MS = 11_000;

const { flag, delay, rounds, seconds, writes, keys, bytes, clients, memory, fill } = readOptions(
  'node compat/bench/runtime-flags.ts',
  {
    flag: { default: 'heap-growing', doc: 'a part of the name of the flags to drop, or young-generation' },
    delay: { default: 0, doc: 'round trip between the nodes, in ms' },
    rounds: { default: 5, doc: 'pairs of rounds' },
    seconds: { default: 4, doc: 'duration of the locks in a round' },
    writes: { default: 15_000, doc: 'SETs in a round' },
    keys: { default: 100_000, doc: 'keys among which they choose' },
    fill: { default: 0, doc: 'SETs before the first round' },
    bytes: { default: 1_000, doc: 'size of their values' },
    clients: { default: 200, doc: 'clients that send them' },
    memory: { default: '', doc: 'the setting node-memory' },
  },
  process.argv.slice(2),
);

function start(hasFlag: boolean): Promise<KahunaCluster> {
  return startKahuna({
    nodes: 3,
    args: memory === '' ? [] : ['--node-memory', memory],
    nodeArgs: hasFlag ? [] : ['--require', join(PROJECT_FOLDER, 'compat/bench/without-flag.cjs')],
    env: { WITHOUT_FLAG: flag },
    ...(delay > 0 && { faultyNetwork: seededRandom(1), roundTripMs: delay }),
  });
}

async function sendSets(cluster: KahunaCluster, count: number): Promise<void> {
  const { endpoint } = await cluster.untilLeader('lock');
  const words = ['-p', endpoint.port, '-c', clients, '-n', count, '-r', keys, '-d', bytes, '-t', 'set', '--csv'];
  await output(requireTool('redis-benchmark'), words.map(String));
}

/** Lower figures are better. */
async function measure(cluster: KahunaCluster): Promise<Record<string, number>> {
  const { endpoint, process: leader } = await cluster.untilLeader('lock');
  const loop = await OpenLoop.connect(endpoint);
  const load = { lock: 'KAHUNA.LOCK', rate: 500, writes: 1_000, seconds } as const;
  const { tookMs } = await loop.run(load).finally(() => loop.close());
  return {
    'lock p50, ms': percentile(tookMs, 0.5),
    'lock p99, ms': percentile(tookMs, 0.99),
    'all SETs, ms': await durationMs(() => sendSets(cluster, writes)),
    "leader's memory, MB": leader.memory().own / 2 ** 20,
  };
}

async function compare(clusters: readonly KahunaCluster[]): Promise<void> {
  const results: Record<string, number>[][] = [[], []];
  if (fill > 0) for (const cluster of clusters) await sendSets(cluster, fill);
  await pause(SETTLE_MS);
  for (let round = 0; round < rounds; round++) for (const i of [0, 1]) results[i].push(await measure(clusters[i]));
  const rows = Object.keys(results[0][0]).map((name) => {
    const [kept, dropped] = results.map((all) => all.map((figures) => figures[name]));
    const ratio = median(dropped.map((figure, round) => figure / kept[round]));
    return [name, median(kept).toFixed(1), median(dropped).toFixed(1), ratio.toFixed(2)];
  });
  console.log(table([`${flag}, ${delay} ms, Node.js ${process.version}`, 'with', 'without', 'ratio'], rows));
}

shareSession();
await withServers(start(true), (kept) => withServers(start(false), (dropped) => compare([kept, dropped])));
