/**
 * `node compat/bench/capacity.ts`: how the capacity of a cluster grows with its nodes. Each cluster has three
 * replicas of each partition, and one partition and 16 pipelining cluster clients for each node.
 *
 * All nodes share the cores of one machine, so their rates say nothing. But the busiest node is the first to reach its
 * limit on a machine of its own. So the capacity is the inverse of its CPU time for each request of the whole cluster.
 * Rounds alternate between the clusters, because the speed of a machine drifts.
 */
import { RespClient } from '../harness/client.ts';
import { type KahunaCluster, startKahuna } from '../harness/kahuna.ts';
import { readOptions } from '../harness/options.ts';
import { median, table } from '../harness/report.ts';
import { requireTool } from '../harness/tools.ts';
import { waitFor } from '../harness/wait.ts';
import { output, VALUE_SIZE } from './load.ts';

const OPTIONS = {
  requests: { default: 40_000, doc: 'requests for each node in one round' },
  rounds: { default: 3, doc: 'counted rounds; the median counts' },
  warmup: { default: 5, doc: 'rounds before them, in which V8 compiles the code' },
  pipeline: { default: 16, doc: 'requests that a client sends at once' },
} as const;
const CLIENTS_PER_NODE = 16;
/** redis-benchmark combines each random number with a hash tag for each slot, which gives 32,768 keys per node. */
const NUMBERS_PER_NODE = 2;
/** Capacity relative to the first cluster. */
const GOALS = [
  { nodes: 3, floor: 1, aim: 1 },
  { nodes: 6, floor: 1.8, aim: 2 },
  { nodes: 12, floor: 3.2, aim: 4 },
] as const;

const options = readOptions('node compat/bench/capacity.ts', OPTIONS, process.argv.slice(2));
const binary = requireTool('redis-benchmark');

/** CPU time of each node for one request of the whole cluster, in µs. */
async function round({ nodes, processes }: KahunaCluster): Promise<readonly number[]> {
  const requests = options.requests * nodes.length;
  const before = processes.map((one) => one.cpuMicros());
  const [clients, numbers] = [CLIENTS_PER_NODE * nodes.length, NUMBERS_PER_NODE * nodes.length];
  const load = { c: clients, P: options.pipeline, n: requests, d: VALUE_SIZE, r: numbers };
  const flags = Object.entries(load).flatMap(([name, value]) => [`-${name}`, String(value)]);
  await output(binary, ['--cluster', '-p', String(nodes[0]?.endpoint.port), '-t', 'set', '-q', ...flags]);
  return processes.map((one, i) => (one.cpuMicros() - (before[i] ?? 0)) / requests);
}

async function leadsOnePartition({ endpoint }: KahunaCluster['nodes'][number]): Promise<boolean> {
  const client = await RespClient.connect(endpoint);
  const info = await client.must('INFO', 'everything').finally(() => client.close());
  return info.type === 'bulk' && info.bytes.toString().match(/^replica[1-9]\d*:role=leader/gm)?.length === 1;
}

const clusters: KahunaCluster[] = [];
for (const { nodes } of GOALS)
  clusters.push(await startKahuna({ nodes, partitions: nodes, args: ['--cluster-clients', 'all'] }));
/** By cluster, round and node. */
const costs = clusters.map((): (readonly number[])[] => []);
for (let count = 1 - options.warmup; count <= options.rounds; count++) {
  for (const [i, cluster] of clusters.entries()) {
    await waitFor({ what: 'one leader on each node', timeoutMs: 120_000, everyMs: 500 }, async () =>
      (await Promise.all(cluster.nodes.map(leadsOnePartition))).every(Boolean),
    );
    const ofNodes = await round(cluster);
    if (count > 0) costs[i]?.push(ofNodes);
    console.log(`${count > 0 ? `round ${count}` : 'warm-up'}: ${ofNodes.map((us) => us.toFixed(1)).join(' ')} µs`);
  }
}
for (const cluster of clusters) await cluster.stop();

let baseline = 0;
const rows = GOALS.map(({ nodes, floor, aim }, i) => {
  const medians = Array.from({ length: nodes }, (_, node) => median(costs[i]?.map((all) => all[node] ?? 0) ?? []));
  const busiest = Math.max(...medians);
  baseline ||= busiest;
  const capacity = baseline / busiest;
  if (capacity < floor) process.exitCode = 1;
  const verdict = capacity >= aim ? 'aim' : capacity >= floor ? 'floor' : 'MISSED';
  return [nodes, busiest.toFixed(1), capacity.toFixed(2), floor, aim, verdict].map(String);
});
console.log(table(['nodes', 'busiest node, µs', 'capacity', 'floor', 'aim', 'reached'], rows));
