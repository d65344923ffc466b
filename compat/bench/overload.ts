/**
 * Three nodes under a flood. Rounds alternate between a load that saturates the cluster and one with ten times its
 * connections. Meanwhile a client at each node renews a lease of 3 s, and another one takes and releases locks. The exit
 * code is 1 if a goal is missed.
 */
import { RespClient } from '../harness/client.ts';
import type { Endpoint } from '../harness/deployment.ts';
import { startKahuna } from '../harness/kahuna.ts';
import { readOptions } from '../harness/options.ts';
import { median, percentile, table } from '../harness/report.ts';
import { type Argument, textOf } from '../harness/resp.ts';
import { pause } from '../harness/wait.ts';
import { Flood, type Operation } from './flood.ts';
import { durationMs, withServers } from './trial.ts';

const options = readOptions(
  'bench:overload',
  {
    match: { default: '', doc: 'only the loads whose name contains this' },
    rounds: { default: 2, doc: 'rounds of each load' },
    seconds: { default: 15, doc: 'duration of each half of a round' },
    connections: { default: 30, doc: 'connections that saturate the cluster' },
    depth: { default: 1_000, doc: 'operations that each connection keeps in flight' },
  },
  process.argv.slice(2),
);

interface Load {
  readonly name: string;
  readonly partitions: number;
  readonly operation: Operation;
  readonly success: '+' | '*';
}

const SCRIPT = "redis.call('GET', KEYS[1]) return redis.call('SET', KEYS[1], ARGV[1])";
const LOADS: readonly Load[] = [
  { name: 'SET', partitions: 1, operation: (key) => [['SET', key, 'value']], success: '+' },
  { name: 'script', partitions: 1, operation: (key) => [['EVAL', SCRIPT, 1, key, 'value']], success: '+' },
  {
    name: 'cross-partition MULTI',
    partitions: 8,
    operation: (key) => [['MULTI'], ['INCR', `{a}${key}`], ['INCR', `{b}${key}`], ['EXEC']],
    success: '*',
  },
];
const LEASE_MS = 3_000;
const THINK_MS = 50;
/** A new cluster first hands its partitions to their preferred leaders, which load postpones. Then it optimizes its code. */
const WARM_UP_MS = 5_000;
/** Service is normal again when ten writes in a row take less than this together. */
const NORMAL_MS = 100;

const open = (endpoint: Endpoint): Promise<RespClient> => RespClient.connect({ ...endpoint, callTimeoutMs: 120_000 });

/** Returns false if the lease was lost. */
async function holdLease(endpoint: Endpoint, endMs: number): Promise<boolean> {
  const client = await open(endpoint);
  const lease = [`lease:${endpoint.name}`, 'holder', 'PX', LEASE_MS];
  let reply = await client.call('KAHUNA.LOCK', 'ACQUIRE', ...lease);
  while (reply.type === 'integer' && performance.now() < endMs) {
    await pause(Math.min(LEASE_MS / 3, endMs - performance.now()));
    reply = await client.call('KAHUNA.LOCK', 'EXTEND', ...lease);
  }
  client.close();
  return reply.type === 'integer';
}

/** Returns the latency of each request, which is Infinity for an error. */
async function cycleLocks(endpoint: Endpoint, endMs: number): Promise<number[]> {
  const client = await open(endpoint);
  const latencies: number[] = [];
  const ask = async (verb: string, ...rest: readonly Argument[]): Promise<void> => {
    const startMs = performance.now();
    const { type } = await client.call('KAHUNA.LOCK', verb, `quiet:${endpoint.name}`, 'me', ...rest);
    latencies.push(type === 'integer' ? performance.now() - startMs : Number.POSITIVE_INFINITY);
    await pause(THINK_MS);
  };
  while (performance.now() < endMs) {
    await ask('ACQUIRE', 'PX', LEASE_MS);
    await ask('RELEASE');
  }
  client.close();
  return latencies;
}

async function untilNormal(client: RespClient): Promise<void> {
  const write = async (): Promise<void> => {
    for (let i = 0; i < 10; i++) await client.must('SET', 'after', i);
  };
  for (const endMs = performance.now() + 60_000; performance.now() < endMs;) {
    if ((await durationMs(write).catch(() => NORMAL_MS)) < NORMAL_MS) return;
  }
}

async function sumOfTerms(client: RespClient): Promise<number> {
  const info = textOf(await client.must('INFO', 'kahuna')) ?? '';
  return [...info.matchAll(/^replica\d+:.*\bterm=(\d+)/gm)].reduce((sum, [, term]) => sum + Number(term), 0);
}

async function measure({ name, operation, success }: Load, endpoints: readonly Endpoint[]): Promise<string[]> {
  const admin = await open(endpoints[0]);
  const flood = new Flood(endpoints, operation, success);
  const run = async (connections: number, lengthMs: number) => {
    const [before, endMs] = [flood.successCount, performance.now() + lengthMs];
    const leases = Promise.all(endpoints.map((endpoint) => holdLease(endpoint, endMs)));
    const latencies = Promise.all(endpoints.map((endpoint) => cycleLocks(endpoint, endMs)));
    flood.start(connections, options.depth);
    await pause(lengthMs);
    flood.stop();
    const rate = (1_000 * (flood.successCount - before)) / lengthMs;
    const recoveryMs = await durationMs(() => untilNormal(admin));
    return { rate, recoveryMs, leases: await leases, latencies: (await latencies).flat() };
  };
  await pause(WARM_UP_MS);
  await run(options.connections, WARM_UP_MS);
  const terms = await sumOfTerms(admin);
  const [saturated, flooded]: Awaited<ReturnType<typeof run>>[][] = [[], []];
  for (let round = 0; round < options.rounds; round++) {
    saturated.push(await run(options.connections, 1_000 * options.seconds));
    flooded.push(await run(10 * options.connections, 1_000 * options.seconds));
  }
  const elections = (await sumOfTerms(admin)) - terms;
  admin.close();
  const [peak, rate] = [saturated, flooded].map((runs) => median(runs.map((one) => one.rate)));
  const latencies = flooded.flatMap((one) => one.latencies);
  const [p50, p99] = [0.5, 0.99].map((share) => percentile(latencies, share));
  const lost = flooded.flatMap(({ leases }) => leases).filter((isKept) => !isKept).length;
  const recoveryMs = Math.max(...flooded.map((one) => one.recoveryMs));
  const isMet =
    rate >= 0.8 * peak && elections + flood.uncertainCount + lost === 0 && p99 <= 100 && recoveryMs <= 1_000;
  if (!isMet) process.exitCode = 1;
  const figures = [peak, rate, elections, flood.errorCount, flood.uncertainCount, lost, p50, p99, recoveryMs];
  return [name, (rate / peak).toFixed(2), ...figures.map((figure) => figure.toFixed(0)), isMet ? 'met' : 'MISSED'];
}

const rows: string[][] = [];
for (const load of LOADS.filter(({ name }) => name.includes(options.match))) {
  // A transfer by the balancer would raise a term, and count as an election.
  const starting = startKahuna({ nodes: 3, partitions: load.partitions, args: ['--balance-interval', '0'] });
  rows.push(await withServers(starting, ({ endpoints }) => measure(load, endpoints)));
}
const HEADERS = ['load', 'ratio', 'saturated/s', 'flooded/s', 'elections', 'errors', 'UNCERTAIN', 'lost leases'];
console.log(table([...HEADERS, 'lock p50 ms', 'p99 ms', 'recovery ms', 'goals'], rows));
