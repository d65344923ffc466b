/** Real nodes for the tests of one `describe`, and connections that end with each test. */
import { once } from 'node:events';
import { Redis, type RedisOptions } from 'ioredis';
import { type KahunaCluster, type KahunaOptions, startKahuna, PATIENT_SETTINGS } from '../../compat/harness/kahuna.ts';
import { waitFor } from '../../compat/harness/wait.ts';
import { Kahuna } from '../../src/client/index.ts';
import { Relay } from './relay.ts';

export function useServers(options: KahunaOptions) {
  let cluster: KahunaCluster;
  const closers: (() => void)[] = [];
  before(async () => {
    cluster = await startKahuna({ args: PATIENT_SETTINGS, ...options });
  });
  afterEach(() => {
    for (const close of closers.splice(0)) close();
  });
  after(() => cluster?.stop());

  /** Connects to `node` while it runs, and to another one afterwards. */
  async function connect(redisOptions: RedisOptions = {}, node = cluster.nodes[0]) {
    const relay = new Relay(() => [node, ...cluster.nodes].find(({ isRunning }) => isRunning).endpoint.port);
    const redis = new Redis(await relay.listen(), '127.0.0.1', {
      retryStrategy: () => 20,
      maxRetriesPerRequest: null,
      ...redisOptions,
    });
    closers.push(() => {
      redis.disconnect();
      relay.close();
    });
    await once(redis, 'ready');
    return { redis, relay, kahuna: new Kahuna(redis) };
  }
  return { connect, cluster: () => cluster };
}

export function until<T>(what: string, look: () => Promise<T | null | false> | T | null | false): Promise<T> {
  return waitFor({ what, timeoutMs: 60_000 }, look);
}

export async function untilWaiters(redis: Redis, resource: string, count: number): Promise<void> {
  await until(
    `${count} waiters`,
    async () => ((await redis.call('KAHUNA.LOCK', 'INFO', resource)) as unknown[])[9] === count,
  );
}
