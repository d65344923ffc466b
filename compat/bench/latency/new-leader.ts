/**
 * The slowest acquisition in the first second of a new leader. Each round starts three nodes, loads the leader, and
 * kills it. The node that is elected has served no lock so far, and gets the whole load at once. The exit code is 1 if
 * the median of the rounds misses the goal.
 */
import { readFileSync } from 'node:fs';
import { type KahunaCluster, type KahunaNode, startKahuna } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { shareSession } from '../../harness/process.ts';
import { median, percentile, table } from '../../harness/report.ts';
import { pause, waitFor } from '../../harness/wait.ts';
import { withServers } from '../trial.ts';
import { type LockKind, OpenLoop } from './open-loop.ts';

const SLOWEST_MS_MAX = 100;
/** A new cluster first moves the leadership to its preferred node. */
const SETTLE_MS = 4_000;

const options = readOptions(
  'node compat/bench/latency/new-leader.ts',
  {
    rounds: { default: 5, doc: 'rounds for each kind of lock' },
    seconds: { default: 5, doc: 'duration of the load before the leader is killed' },
    rate: { default: 1_000, doc: 'lock cycles per second' },
  },
  process.argv.slice(2),
);

/** CLUSTER SLOTS names a node even during an election, so only the log tells when that ends. */
function electionsWon({ logFile }: KahunaNode): number {
  const lines = readFileSync(logFile, 'utf8').split('\n');
  return lines.filter((line) => line.includes('became leader') && line.includes('"group":1')).length;
}

async function firstSecond(cluster: KahunaCluster, lock: LockKind): Promise<number[]> {
  const { nodes, endpoints } = cluster;
  const load = { lock, rate: options.rate, writes: 0 };
  const loops = await Promise.all(endpoints.map((endpoint) => OpenLoop.connect(endpoint)));
  await pause(SETTLE_MS);
  const old = await cluster.untilLeader('lock');
  await loops[nodes.indexOf(old)].run({ ...load, seconds: options.seconds });
  loops[nodes.indexOf(old)].close();
  const before = nodes.map(electionsWon);
  await old.kill();
  const next = await waitFor(
    { what: 'a new leader', timeoutMs: 10_000, everyMs: 2 },
    () => nodes.find((node, i) => electionsWon(node) > before[i]) ?? null,
  );
  const { tookMs } = await loops[nodes.indexOf(next)].run({ ...load, seconds: 1 });
  for (const loop of loops) loop.close();
  return [0.5, 1].map((share) => percentile(tookMs, share));
}

shareSession();
const cells: string[][] = [];
for (const lock of ['KAHUNA.LOCK', 'SET NX PX'] as const) {
  const rounds: number[][] = [];
  while (rounds.length < options.rounds)
    rounds.push(await withServers(startKahuna({ nodes: 3 }), (cluster) => firstSecond(cluster, lock)));
  const slowest = rounds.map(([, ms]) => ms);
  const figures = [median(rounds.map(([ms]) => ms)), median(slowest), Math.max(...slowest)];
  cells.push([lock, ...figures.map((ms) => `${ms.toFixed(1)} ms`)]);
  if (median(slowest) > SLOWEST_MS_MAX) process.exitCode = 1;
}
console.log(table([`Node.js ${process.version}`, 'p50', 'slowest', 'slowest of all rounds'], cells));
