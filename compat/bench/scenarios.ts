/**
 * The measurements that are not a rate: failover, restart, memory, one client alone, many keys.
 */
import { closeSync, constants, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';

import { RespClient } from '../harness/client.ts';
import type { Endpoint } from '../harness/deployment.ts';
import { startKahuna } from '../harness/kahuna.ts';
import { OutageProbe } from '../harness/outage.ts';
import { removeFolder, temporaryFolder } from '../harness/process.ts';
import { median } from '../harness/report.ts';
import { COLLECTION_OPERATIONS, type CollectionOperation, fillCollections } from './collections.ts';
import { fill, type LoadGenerator } from './load.ts';

export interface FailoverResult {
  /** One outage for each leader that was killed. */
  readonly outagesMs: readonly number[];
  /** Errors that clients of surviving nodes received. */
  readonly errors: readonly string[];
}

/** Kills the leader of a three-node cluster with default settings, again and again, under writes through the others. */
export async function measureFailover(kills: number): Promise<FailoverResult> {
  const cluster = await startKahuna({ nodes: 3 });
  const outagesMs: number[] = [];
  const errors: string[] = [];
  try {
    for (let round = 0; round < kills; round += 1) {
      const leader = await cluster.untilLeader('probe');
      const survivors = cluster.nodes.filter((node) => node !== leader).map((node) => node.endpoint);
      const probe = new OutageProbe(survivors, 'probe');
      const result = await probe.around(async () => {
        await leader.kill();
      }, 30_000);
      outagesMs.push(result.longestGapMs);
      errors.push(...result.errors);
      leader.start();
      await cluster.untilAllReady();
    }
  } finally {
    await cluster.stop();
  }
  return { outagesMs, errors };
}

export interface RestartResult {
  /** From spawning the process to the first right answer to a GET, after SIGTERM. */
  readonly afterSigtermMs: number;
  /** The same after kill -9. */
  readonly afterKillMs: number;
}

const RESTART_VALUE = 'v'.repeat(100);

export async function measureRestart(keys: number): Promise<RestartResult> {
  const cluster = await startKahuna({ nodes: 1 });
  try {
    const [node] = cluster.nodes;
    if (node === undefined) throw new Error('no node');
    await fill(node.endpoint, keys, (index) => ['SET', `restart:${index}`, RESTART_VALUE]);
    const timed = async (): Promise<number> => {
      const startMs = performance.now();
      node.start();
      await node.untilReady(60_000);
      await mustRead(node.endpoint, `restart:${keys >> 1}`, RESTART_VALUE);
      return performance.now() - startMs;
    };
    await node.terminate(60_000);
    const afterSigtermMs = await timed();
    await node.kill();
    return { afterSigtermMs, afterKillMs: await timed() };
  } finally {
    await cluster.stop();
  }
}

async function mustRead(endpoint: Endpoint, key: string, value: string): Promise<void> {
  const client = await RespClient.connect(endpoint);
  const answer = await client.must('GET', key);
  client.close();
  if (answer.type !== 'bulk' || answer.bytes.toString() !== value)
    throw new Error(`${key} reads wrong after a restart`);
}

export interface MemoryResult {
  /** The highest resident size that was observed while every key was read. */
  readonly residentBytes: number;
  /** The kernel's high-water mark of the process, loading included. */
  readonly peakBytes: number;
  readonly keys: number;
}

/** Loads more data than `maxmemory` allows, then reads every key and checks its value. */
export async function measureMemory(keys: number): Promise<MemoryResult> {
  const cluster = await startKahuna({ nodes: 1, args: ['--maxmemory', '256mb'] });
  try {
    const [node] = cluster.nodes;
    if (node === undefined) throw new Error('no node');
    const valueOf = (index: number): string => `${index}:`.padEnd(100, 'm');
    await fill(node.endpoint, keys, (index) => ['SET', `memory:${index}`, valueOf(index)]);
    const client = await RespClient.connect(node.endpoint);
    let residentBytes = 0;
    for (let first = 0; first < keys; first += 500) {
      const count = Math.min(500, keys - first);
      const frames = await client.pipeline(
        Array.from({ length: count }, (_, offset) => ['GET', `memory:${first + offset}`]),
      );
      for (const [offset, { value }] of frames.entries()) {
        if (value.type !== 'bulk' || value.bytes.toString() !== valueOf(first + offset)) {
          throw new Error(`memory:${first + offset} reads wrong: ${value.type}`);
        }
      }
      if (first % 10_000 === 0) residentBytes = Math.max(residentBytes, node.process.memory().resident);
    }
    client.close();
    return { residentBytes, peakBytes: node.process.memory().peak, keys };
  } finally {
    await cluster.stop();
  }
}

const SYNCS = 300;
const SECTOR = Buffer.alloc(512, 1);

/** Median time in ms in which this disk makes one sector durable. */
function measureSync(): number {
  const folder = temporaryFolder('sync');
  const file = openSync(join(folder, 'sectors'), constants.O_CREAT | constants.O_WRONLY | constants.O_DSYNC);
  const times: number[] = [];
  // The second pass overwrites: the file does not grow any more.
  for (let i = 0; i < 2 * SYNCS; i++) {
    const startMs = performance.now();
    writeSync(file, SECTOR, 0, SECTOR.length, (i % SYNCS) * SECTOR.length);
    if (i >= SYNCS) times.push(performance.now() - startMs);
  }
  closeSync(file);
  removeFolder(folder);
  return median(times);
}

export interface AloneResult {
  /** Half of the SETs of one client were answered within this time. */
  readonly p50Ms: number;
  readonly syncMs: number;
}

/** Measures one client that waits for each answer, without any other client. */
export async function measureAlone(nodes: 1 | 3, generator: LoadGenerator): Promise<AloneResult> {
  const cluster = await startKahuna({ nodes });
  try {
    const leader = await cluster.untilLeader('key:000000000000');
    const load = { operation: 'SET', clients: 1, pipeline: 1 } as const;
    await generator.measure(leader.endpoint, load);
    const syncsBefore = measureSync();
    const { p50Ms } = await generator.measure(leader.endpoint, load);
    return { p50Ms, syncMs: (syncsBefore + measureSync()) / 2 };
  } finally {
    await cluster.stop();
  }
}

/** CPU time of a SET among `keys` random keys, as a multiple of that among 10,000. */
export async function measureManyKeys(keys: number, generator: LoadGenerator): Promise<number> {
  const cluster = await startKahuna({ nodes: 1 });
  try {
    const [node] = cluster.nodes;
    if (node === undefined) throw new Error('no node');
    const value = 'x'.repeat(64);
    await fill(node.endpoint, keys, (index) => ['SET', `key:${String(index).padStart(12, '0')}`, value]);
    const ratios: number[] = [];
    for (let round = 0; round < 4; round++) {
      const costs: number[] = [];
      for (const among of [10_000, keys]) {
        const load = { operation: 'SET', clients: 50, pipeline: 16, keys: among } as const;
        costs.push((await generator.measure(node.endpoint, load, cluster.processes)).cpuMicros);
      }
      if (round > 0) ratios.push((costs[1] ?? 0) / (costs[0] ?? 1));
    }
    return median(ratios);
  } finally {
    await cluster.stop();
  }
}

/** CPU time of each command on a collection of `size` elements, as a multiple of that on one of 100. */
export async function measureLargeCollections(
  size: number,
  generator: LoadGenerator,
): Promise<readonly { readonly operation: CollectionOperation; readonly ratio: number }[]> {
  const cluster = await startKahuna({ nodes: 1, args: ['--maxmemory', '2gb'] });
  try {
    const [node] = cluster.nodes;
    if (node === undefined) throw new Error('no node');
    for (const each of [100, size]) await fillCollections(node.endpoint, each);
    const results: { operation: CollectionOperation; ratio: number }[] = [];
    for (const operation of COLLECTION_OPERATIONS) {
      const least = new Map<number, number>();
      for (const keys of [100, size, 100, size, 100, size]) {
        const load = { operation, clients: 50, pipeline: 16, keys } as const;
        const { cpuMicros } = await generator.measure(node.endpoint, load, cluster.processes);
        least.set(keys, Math.min(cpuMicros, least.get(keys) ?? cpuMicros));
      }
      results.push({ operation, ratio: (least.get(size) ?? 0) / (least.get(100) ?? 1) });
    }
    return results;
  } finally {
    await cluster.stop();
  }
}
