/** A trial starts servers of its own, and measures figures that must stay below a limit. */
import { RespClient } from '../harness/client.ts';
import type { Deployment, Endpoint } from '../harness/deployment.ts';
import { startRedis } from '../harness/redis.ts';
import { requireTool } from '../harness/tools.ts';
import type { LimitGoal } from './goals.ts';

export interface Figure {
  readonly goal: LimitGoal;
  readonly value: number;
  readonly note: string;
}

export interface Trial {
  /** `--match` looks at it. */
  readonly name: string;
  /** `binary`: redis-benchmark. */
  measure(binary: string): Promise<readonly Figure[]>;
}

/** A goal without an aim beyond its floor. */
export function atMost(what: string, floor: number, unit: LimitGoal['unit']): LimitGoal {
  return { what, unit, floor, aim: floor };
}

/** Stops the servers after the work. */
export async function withServers<D extends Deployment, T>(
  starting: Promise<D>,
  work: (servers: D, endpoint: Endpoint) => Promise<T>,
): Promise<T> {
  const servers = await starting;
  try {
    const [endpoint] = servers.endpoints;
    if (endpoint === undefined) throw new Error(`${servers.name} has no nodes`);
    return await work(servers, endpoint);
  } finally {
    await servers.stop();
  }
}

export function startDurableRedis(): ReturnType<typeof startRedis> {
  const binary = requireTool('redis-server');
  return startRedis({ binary, durable: true });
}

export async function durationMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

/** How long each short SET of another client has waited during the work, in ms, the longest last. */
export async function waitsDuring(endpoint: Endpoint, work: () => Promise<unknown>): Promise<readonly number[]> {
  const client = await RespClient.connect(endpoint);
  const waits: number[] = [];
  const end = new AbortController();
  const probe = async (): Promise<void> => {
    while (!end.signal.aborted) waits.push(await durationMs(() => client.must('SET', 'bystander', 'x')));
  };
  try {
    await Promise.all([probe(), work().finally(() => end.abort())]);
  } finally {
    client.close();
  }
  return waits.sort((a, b) => a - b);
}

export function longestWait(what: string, limitMs: number, waits: readonly number[]): Figure {
  const at = (share: number): string => (waits[Math.floor(waits.length * share)] ?? 0).toFixed(0);
  return { goal: atMost(what, limitMs, 'ms'), value: waits.at(-1) ?? 0, note: `p50 ${at(0.5)} ms, p99 ${at(0.99)} ms` };
}
