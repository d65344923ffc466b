/** What large strings cost on three nodes: CPU time, memory, and the waits of other clients. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout } from 'node:timers/promises';

import type { Endpoint } from '../harness/deployment.ts';
import { type KahunaCluster, startKahuna } from '../harness/kahuna.ts';
import { output } from './load.ts';
import {
  atMost,
  durationMs,
  type Figure,
  longestWait,
  startDurableRedis,
  type Trial,
  waitsDuring,
  withServers,
} from './trial.ts';

const MB = 1024 * 1024;
const SAMPLE_MS = 20;
const SLOW_CLIENT_MS = 3_000;

interface LargeLoad {
  readonly test: 'set' | 'get';
  readonly megabytes: number;
  readonly requests: number;
  readonly clients: number;
}

export const LARGE_VALUE_TRIALS: readonly Trial[] = [
  { name: 'large values, 30 MB', measure: (binary) => onThreeNodes(binary, processorTime) },
  { name: 'large values, 512 MB', measure: (binary) => onThreeNodes(binary, largestValue) },
  { name: 'large values, 100 clients', measure: (binary) => onThreeNodes(binary, manyClients) },
];

function onThreeNodes(binary: string, measure: typeof processorTime): Promise<readonly Figure[]> {
  return withServers(startKahuna({ nodes: 3 }), (cluster) => measure(binary, cluster));
}

async function processorTime(binary: string, cluster: KahunaCluster): Promise<readonly Figure[]> {
  const figures: Figure[] = [];
  for (const test of ['set', 'get'] as const) {
    const load = { test, megabytes: 30, requests: 6, clients: 1 };
    await send(binary, (await cluster.untilLeader('key')).endpoint, load);
    const { endpoint, process } = await cluster.untilLeader('key');
    const before = process.cpuMicros();
    await send(binary, endpoint, load);
    figures.push({
      goal: atMost(`${test.toUpperCase()} of 30 MB, CPU time for each MB`, test === 'set' ? 3 : 1, 'ms'),
      value: (process.cpuMicros() - before) / 1000 / (load.megabytes * load.requests),
      note: 'all threads of the leader',
    });
  }
  return figures;
}

async function largestValue(binary: string, cluster: KahunaCluster): Promise<readonly Figure[]> {
  const { endpoint } = await cluster.untilLeader('key');
  const load = { megabytes: 512, requests: 1, clients: 1 };
  const copies = watchCopies(cluster, load.megabytes * MB);
  const waits = await waitsDuring(endpoint, () => send(binary, endpoint, { ...load, test: 'set' }));
  await send(binary, endpoint, { ...load, test: 'get' });
  await readSlowly(endpoint, load.megabytes * MB);
  return [
    copies.end(),
    peakMemory('512 MB set and read back, peak memory', 1536, cluster),
    longestWait('beside a SET of 512 MB, longest wait', 100, waits),
  ];
}

/** Samples how much each node's memory has grown, without mapped files, in sizes of the value. */
function watchCopies({ processes }: KahunaCluster, valueBytes: number): { end(): Figure } {
  const before = processes.map((process) => process.memory().own);
  let most = before;
  const timer = setInterval(() => {
    most = processes.map((process, i) => Math.max(most[i] ?? 0, process.memory().own));
  }, SAMPLE_MS).unref();
  return {
    end: () => {
      clearInterval(timer);
      const copies = most.map((bytes, i) => (bytes - (before[i] ?? 0)) / valueBytes);
      const note = `nodes: ${copies.map((count) => count.toFixed(2)).join(', ')}`;
      return { goal: atMost('512 MB set, read and read slowly, copies', 2, '×'), value: Math.max(...copies), note };
    },
  };
}

/** A client that pauses before it reads the value that redis-benchmark has set. */
async function readSlowly({ host, port }: Endpoint, valueBytes: number): Promise<void> {
  const socket = connect({ host, port });
  socket.write('GET key:000000000000\r\n');
  await once(socket, 'readable');
  await setTimeout(SLOW_CLIENT_MS);
  let bytes = 0;
  for await (const chunk of socket as AsyncIterable<Buffer>) {
    if (bytes === 0 && !chunk.toString('latin1', 0, 20).startsWith(`$${valueBytes}`)) break;
    bytes += chunk.length;
    if (bytes > valueBytes) return;
  }
  throw new Error('the slow client did not get the value');
}

async function manyClients(binary: string, cluster: KahunaCluster): Promise<readonly Figure[]> {
  const load = { test: 'set', megabytes: 1, requests: 400, clients: 100 } as const;
  const rateAt = async (endpoint: Endpoint): Promise<string> =>
    ((1000 * load.requests) / (await durationMs(() => send(binary, endpoint, load)))).toFixed(0);
  const redis = await withServers(startDurableRedis(), (_, endpoint) => rateAt(endpoint));
  const own = await rateAt((await cluster.untilLeader('key')).endpoint);
  const figure = peakMemory('100 clients SET 1 MB, peak memory', 1024, cluster);
  return [{ ...figure, note: `${figure.note}; ${own} a second, Redis ${redis}` }];
}

function peakMemory(what: string, limit: number, { processes }: KahunaCluster): Figure {
  const peaks = processes.map((process) => Math.round(process.memory().peak / MB));
  return { goal: atMost(what, limit, 'MB'), value: Math.max(...peaks), note: `nodes: ${peaks.join(', ')}` };
}

function send(binary: string, { host, port }: Endpoint, load: LargeLoad): Promise<string> {
  const { test, megabytes, requests, clients } = load;
  const args = ['-h', host, '-p', port, '-t', test, '-d', megabytes * MB, '-n', requests, '-c', clients, '-r', clients];
  return output(binary, [...args.map(String), '--csv']);
}
