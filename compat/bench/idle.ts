/**
 * `node compat/bench/idle.ts`: what many partitions cost three nodes that have no clients, and how long these nodes
 * take to start. CPU time comes from /proc, so other work on the machine changes it much less than the time on the
 * clock. docs/reference/benchmarks.md has the figures.
 */
import { readFileSync } from 'node:fs';
import { type KahunaCluster, type KahunaNode, startKahuna } from '../harness/kahuna.ts';
import { readOptions } from '../harness/options.ts';
import { seconds, table } from '../harness/report.ts';
import { pause, waitFor } from '../harness/wait.ts';

const READY_TIMEOUT_MS = 120_000;

const options = readOptions(
  'node compat/bench/idle.ts',
  {
    partitions: { default: 1_000, doc: 'number of partitions' },
    settle: { default: 30, doc: 'seconds before the measurement, in which V8 compiles and leaderships settle' },
    seconds: { default: 60, doc: 'length of the measurement; the scrub begins a minute after the start' },
  },
  process.argv.slice(2),
);

/** A node logs this line once in each start, when it knows a leader of every partition. */
function isReady({ logFile, boots }: KahunaNode): boolean {
  return readFileSync(logFile, 'utf8').split('"msg":"ready"').length > boots;
}

async function startRow(name: string, { nodes }: KahunaCluster, beganMs: number): Promise<string[]> {
  await waitFor({ what: 'all nodes ready', timeoutMs: READY_TIMEOUT_MS, everyMs: 50 }, () => nodes.every(isReady));
  const took = seconds(performance.now() - beganMs);
  return [`${name}: ${took}; CPU time`, ...nodes.map((node) => seconds(node.process.cpuMicros() / 1_000))];
}

async function idleRows({ processes }: KahunaCluster): Promise<string[][]> {
  const before = processes.map((one) => one.cpuMicros());
  const beganMs = performance.now();
  await pause(options.seconds * 1_000);
  const micros = (performance.now() - beganMs) * 1_000;
  const shares = processes.map((one, i) => (one.cpuMicros() - (before[i] ?? 0)) / micros);
  return [
    ['idle: share of a core', ...shares.map((share) => `${(100 * share).toFixed(1)} %`)],
    ['idle: resident memory', ...processes.map((one) => `${Math.round(one.memory().resident / 1e6)} MB`)],
  ];
}

const firstMs = performance.now();
const cluster = await startKahuna({ nodes: 3, partitions: options.partitions });
try {
  const rows = [await startRow('first start', cluster, firstMs)];
  await pause(options.settle * 1_000);
  rows.push(...(await idleRows(cluster)));
  await Promise.all(cluster.nodes.map((node) => node.kill()));
  const againMs = performance.now();
  for (const node of cluster.nodes) node.start();
  rows.push(await startRow('start after kill -9', cluster, againMs));
  console.log(table([cluster.name, ...cluster.nodes.map(({ name }) => name)], rows));
} finally {
  await cluster.stop();
}
