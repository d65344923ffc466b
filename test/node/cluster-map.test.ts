/**
 * The descriptions of the nodes that clients get from complete nodes: announced addresses, and no nodes that are down.
 */
import assert from 'node:assert/strict';
import type { RunningNode } from '../../src/node/compose.ts';
import { plain } from '../server/harness.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

/** Addresses of the master and its replicas. */
async function addresses(client: TestClient): Promise<string[]> {
  const [range] = plain(await client.call('CLUSTER', 'SLOTS')) as [number, number, ...[string, number][]][];
  return (range?.slice(2) as [string, number][]).map(([host, port]) => `${host}:${port}`).sort();
}

describe('CLUSTER SLOTS of three nodes', () => {
  it('follows what they announce, and leaves out who is away', async () => {
    const cluster = new SmallCluster({ members: ['n1', 'n2', 'n3'] });
    const nodes: RunningNode[] = [];
    for (const name of cluster.members) nodes.push(await cluster.start(name));
    await cluster.ready(...nodes);
    const client = await cluster.client('n1');
    assert.deepEqual(await addresses(client), ['n1:6379', 'n2:6379', 'n3:6379']);

    const second = await cluster.client('n2');
    await second.call('CONFIG', 'SET', 'cluster-announce-ip', 'two.example', 'cluster-announce-port', '7002');
    await cluster.time.until(() => nodes[0]?.cluster.nodes()[1]?.clientPort === 7002);
    assert.deepEqual(await addresses(client), ['n1:6379', 'n3:6379', 'two.example:7002']);
    assert.deepEqual(await addresses(second), ['n1:6379', 'n3:6379', 'two.example:7002']);

    const [first, , third] = nodes;
    assert.ok(first !== undefined && third !== undefined);
    await cluster.finished(third.close(1_000));
    await cluster.time.until(() => first.cluster.nodes().some((node) => !node.isConnected));
    assert.deepEqual(await addresses(client), ['n1:6379', 'two.example:7002']);
    assert.deepEqual(cluster.failures, []);
  });

  it('is warned about if remote clients would be told loopback addresses', async () => {
    const warned = async (isProtected: boolean): Promise<boolean> => {
      const members = ['localhost', 'n1'];
      const cluster = new SmallCluster({ members, values: { 'protected-mode': isProtected } });
      await cluster.start('n1');
      return cluster.events.some((event) => event.startsWith('n1 warn initial-cluster has loopback addresses'));
    };
    assert.deepEqual([await warned(false), await warned(true)], [true, false]);
  });
});
