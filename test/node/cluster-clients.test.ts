/**
 * Clients of Redis Cluster ask every master and join the answers: they get each key once, while plain clients see all
 * keys on any node.
 */
import assert from 'node:assert/strict';
import type { RunningNode } from '../../src/node/compose.ts';
import { MapReply, type Reply } from '../../src/resp/reply.ts';
import { plain } from '../server/harness.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

const CLUSTER_CLIENTS = 7001;
const KEYS = Array.from({ length: 60 }, (_, i) => `k${i}`).sort();

async function started(values: { readonly 'cluster-clients': 'all' | number }): Promise<{
  readonly world: SmallCluster;
  readonly nodes: readonly RunningNode[];
  readonly plainClient: TestClient;
  /** One client for each master, at the addresses of the map. */
  readonly masters: () => Promise<TestClient[]>;
}> {
  const world = new SmallCluster({ members: ['n1', 'n2', 'n3'], values: { partitions: 6, ...values } });
  const nodes: RunningNode[] = [];
  for (const name of world.members) nodes.push(await world.start(name));
  await world.ready(...nodes);
  const leaders = new Set<number>();
  await world.time.until(() => {
    leaders.clear();
    for (const { leader } of nodes[0]?.cluster.partitions() ?? []) leaders.add(leader);
    return leaders.size === 3 && !leaders.has(0);
  });
  const plainClient = await world.client('n1');
  await plainClient.call('MSET', ...KEYS.flatMap((key) => [key, 'x']));
  const masters = async (): Promise<TestClient[]> => {
    const ranges = plain(await plainClient.call('CLUSTER', 'SLOTS')) as [number, number, [string, number]][];
    const addresses = new Map(ranges.map(([, , [host, port]]) => [`${host}:${port}`, [host, port] as const]));
    const clients: TestClient[] = [];
    for (const [host, port] of addresses.values()) clients.push(await world.client(host, 'client', port));
    return clients;
  };
  return { world, nodes, plainClient, masters };
}

async function scanned(client: TestClient): Promise<string[]> {
  const keys: string[] = [];
  let cursor = '0';
  do {
    const [next, page] = (await client.call('SCAN', cursor, 'COUNT', '3')) as [string, string[]];
    keys.push(...page);
    cursor = next;
  } while (cursor !== '0');
  return keys;
}

const sum = (numbers: readonly Reply[]): number => numbers.reduce<number>((total, one) => total + Number(one), 0);

describe('clients of Redis Cluster', () => {
  it('find each key once where the map sends them, and plain clients find all of them anywhere', async () => {
    const { plainClient, masters } = await started({ 'cluster-clients': CLUSTER_CLIENTS });
    const clients = await masters();
    assert.equal(clients.length, 3);
    const sizes = await Promise.all(clients.map((client) => client.call('DBSIZE')));
    assert.ok(sizes.every((size) => Number(size) > 0));
    assert.equal(sum(sizes), KEYS.length);
    const lists = await Promise.all(clients.map((client) => client.call('KEYS', '*')));
    assert.deepEqual((lists.flat() as string[]).sort(), KEYS);
    assert.deepEqual((await Promise.all(clients.map(scanned))).flat().sort(), KEYS);
    const greeting = await clients[0]?.call('HELLO', '3');
    assert.ok(greeting instanceof MapReply && greeting.entries.some(([, value]) => value === 'cluster'));

    assert.equal(await plainClient.call('DBSIZE'), KEYS.length);
    assert.deepEqual((await scanned(plainClient)).sort(), KEYS);
  });

  it('find each key once where an old map sends them, though other nodes lead by now', async () => {
    const { nodes, masters, world } = await started({ 'cluster-clients': CLUSTER_CLIENTS });
    const clients = await masters();
    const firstPages = (await Promise.all(clients.map((client) => client.call('SCAN', '0', 'COUNT', '1')))) as [
      string,
      string[],
    ][];
    const leaders = (): string => String(nodes[0]?.cluster.partitions().map(({ leader }) => leader));
    const before = leaders();
    await world.finished(
      nodes[2]?.components.leaderships.handOver(5_000) ?? Promise.reject(new Error('no third node')),
    );
    await world.time.until(() => leaders() !== before && !leaders().includes('0'));
    const keys: string[] = [];
    for (const [i, client] of clients.entries()) {
      let [cursor, page] = firstPages[i] ?? ['0', []];
      keys.push(...page);
      while (cursor !== '0') {
        [cursor, page] = (await client.call('SCAN', cursor, 'COUNT', '3')) as [string, string[]];
        keys.push(...page);
      }
    }
    assert.deepEqual(keys.sort(), KEYS);
  });

  it('may be all clients', async () => {
    const { masters, plainClient } = await started({ 'cluster-clients': 'all' });
    assert.equal(sum(await Promise.all((await masters()).map((client) => client.call('DBSIZE')))), KEYS.length);
    assert.ok(Number(await plainClient.call('DBSIZE')) < KEYS.length);
  });
});
