/** The steps of run.ts that import from a real Redis Cluster: three primaries, and a replica of the first. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { Cluster, Redis } from 'ioredis';

import { freePorts } from '../../harness/ports.ts';
import { startRedis } from '../../harness/redis.ts';
import { waitFor } from '../../harness/wait.ts';
import { send } from './keys.ts';

/** What run.ts lends to these steps. */
interface Context {
  readonly binary: string;
  readonly kahuna: Redis;
  /** Creates the user as whom `follow` imports. */
  readonly userRule: string;
  tool(...args: string[]): Promise<string>;
  follow(port: number, meanwhile: () => Promise<unknown>): Promise<void>;
  untilPrinted(what: string): Promise<unknown>;
  emptyKahuna(): Promise<void>;
}

interface Node {
  readonly id: string;
  readonly port: number;
  readonly busPort: number;
  readonly client: Redis;
  stop(): Promise<void>;
}

interface RedisCluster {
  readonly primaries: readonly [Node, Node, Node];
  readonly replica: Node;
  readonly client: Cluster;
}

const RANGES = ['0 5460', '5461 10922', '10923 16383'];
const TIMEOUT_MS = 60_000;
const KEY_COUNT = 300;
/** In slot 3300, of the first primary. */
const MOVED_KEY = 'b';

async function startNode({ binary, userRule }: Context): Promise<Node> {
  const [busPort = 0] = await freePorts(1);
  const args = ['--cluster-enabled', 'yes', '--cluster-port', String(busPort), '--repl-diskless-sync-delay', '0'];
  const server = await startRedis({ binary, durable: false, args });
  const { port } = server.endpoints[0]!;
  const client = new Redis(port, '127.0.0.1', { protocol: 2 });
  await send(client, [userRule]);
  const stop = (): Promise<void> => {
    client.disconnect();
    return server.stop();
  };
  return { id: await client.cluster('MYID'), port, busPort, client, stop };
}

async function withCluster(context: Context, use: (cluster: RedisCluster) => Promise<void>): Promise<void> {
  const start = (): Promise<Node> => startNode(context);
  const primaries = [await start(), await start(), await start()] as const;
  const replica = await start();
  const nodes = [...primaries, replica];
  const client = new Cluster([{ host: '127.0.0.1', port: primaries[0].port }], { lazyConnect: true });
  const untilAll = (what: string, holds: (node: Redis) => Promise<boolean>): Promise<boolean> =>
    waitFor({ what, timeoutMs: TIMEOUT_MS }, async () =>
      (await Promise.all(nodes.map((node) => holds(node.client)))).every(Boolean),
    );
  try {
    for (const [at, node] of primaries.entries()) {
      await send(node.client, [`CLUSTER SET-CONFIG-EPOCH ${at + 1}`, `CLUSTER ADDSLOTSRANGE ${RANGES[at]}`]);
    }
    for (const [at, node] of nodes.entries()) {
      await send(
        node.client,
        nodes.slice(0, at).map(({ port, busPort }) => `CLUSTER MEET 127.0.0.1 ${port} ${busPort}`),
      );
    }
    await untilAll('the cluster', async (node) => (await node.cluster('INFO')).includes('state:ok'));
    await replica.client.cluster('REPLICATE', primaries[0].id);
    await untilAll('the role', async (node) => String(await node.cluster('NODES')).includes('slave'));
    await waitFor({ what: 'the replica', timeoutMs: TIMEOUT_MS }, async () =>
      /link_status:up/.test(await replica.client.info()),
    );
    await client.connect();
    await Promise.all(Array.from({ length: KEY_COUNT }, (_, i) => client.set(`key${i}`, i, 'EX', 86_400)));
    await use({ primaries, replica, client });
  } finally {
    client.disconnect();
    await Promise.all(nodes.map((node) => node.stop()));
  }
}

async function assertSameStrings(kahuna: Redis, { primaries, client }: RedisCluster): Promise<void> {
  const keys = (await Promise.all(primaries.map((node) => node.client.keys('*')))).flat().sort();
  assert.deepEqual((await kahuna.keys('*')).sort(), keys);
  assert.deepEqual(await kahuna.mget(keys), await Promise.all(keys.map((key) => client.get(key))));
}

export function clusterSteps(context: Context): Record<string, () => Promise<string>> {
  const { kahuna, follow, untilPrinted, tool, emptyKahuna } = context;
  return {
    async cluster() {
      await withCluster(context, async (cluster) => {
        const { primaries, replica, client } = cluster;
        const count = (): Promise<unknown> => Promise.all(Array.from({ length: 30 }, (_, i) => client.incr(`key${i}`)));
        await follow(replica.port, async () => {
          await untilPrinted('Copied');
          await count();
          await primaries[1].client.flushall();
          await count();
          const library = "#!lua name=lib\nredis.register_function('seven', function() return 7 end)";
          for (const node of primaries) await node.client.function('LOAD', library);
        });
        await assertSameStrings(kahuna, cluster);
        assert.equal(await kahuna.fcall('seven', 0), 7);
        await emptyKahuna();
        for (const { client: node } of primaries) {
          // Redis refuses SAVE until it has noticed the end of the process that wrote the last snapshot.
          await waitFor({ what: 'the end of the snapshot', timeoutMs: TIMEOUT_MS }, async () =>
            (await node.info('persistence')).includes('rdb_bgsave_in_progress:0'),
          );
          await node.save();
          const [, folder = ''] = await node.config('GET', 'dir');
          const printed = await tool('import', '--merge', join(String(folder), 'dump.rdb'));
          if ((await node.dbsize()) > 50) assert.match(printed, /one node of a Redis Cluster/);
        }
        await assertSameStrings(kahuna, cluster);
      });
      return 'all primaries, named by a replica, with FLUSHALL on one; and their files';
    },

    async resharding() {
      await withCluster(context, async (cluster) => {
        const [from, to] = cluster.primaries;
        const slot = await from.client.cluster('KEYSLOT', MOVED_KEY);
        await from.client.set(MOVED_KEY, 'moved');
        const migrate = async (): Promise<void> => {
          await send(to.client, [`CLUSTER SETSLOT ${slot} IMPORTING ${from.id}`]);
          await send(from.client, [`CLUSTER SETSLOT ${slot} MIGRATING ${to.id}`]);
          const keys = await from.client.cluster('GETKEYSINSLOT', slot, 100);
          await send(
            from.client,
            keys.map((key) => `MIGRATE 127.0.0.1 ${to.port} ${key} 0 60000`),
          );
        };
        let migration: Promise<void> | undefined;
        const importing = follow(from.port, () => (migration = untilPrinted('Copied').then(migrate)));
        await assert.rejects(importing, /is migrating.*incomplete/);
        await migration;
        await emptyKahuna();
        await assert.rejects(
          follow(cluster.primaries[2].port, () => new Promise(() => undefined)),
          /is migrating/,
        );
        assert.equal(await kahuna.dbsize(), 0);
        for (const node of [to, from, cluster.primaries[2]])
          await send(node.client, [`CLUSTER SETSLOT ${slot} NODE ${to.id}`]);
        await follow(to.port, () => untilPrinted('Copied'));
        await assertSameStrings(kahuna, cluster);
      });
      return 'a migrating slot is an error, and the import works again after it';
    },

    async failover() {
      await withCluster(context, async ({ primaries, replica }) => {
        const failOver = async (): Promise<void> => {
          await untilPrinted('Copied');
          await send(replica.client, ['CLUSTER FAILOVER TAKEOVER']);
          await waitFor({ what: 'the failover', timeoutMs: TIMEOUT_MS }, async () =>
            /role:slave/.test(await primaries[0].client.info()),
          );
        };
        await assert.rejects(follow(primaries[1].port, failOver), /slot map .* has changed.*incomplete/);
      });
      return 'a failover is an error';
    },
  };
}
