/** Nodes with many partitions: complete nodes in one virtual time. */
import assert from 'node:assert/strict';
import type { Disk } from '../../src/base/platform.ts';
import type { RunningNode } from '../../src/node/compose.ts';
import { OK } from '../../src/resp/reply.ts';
import { joined, SmallCluster } from './small-cluster.ts';

const MEMBERS = ['n1', 'n2', 'n3'];
const PARTITIONS = 60;
const ELECTION_TIMEOUT_MS = 1_000;

function createWorld(members = MEMBERS): SmallCluster {
  return new SmallCluster({ members, latencyMs: 2, values: { partitions: PARTITIONS } });
}

async function start(world: SmallCluster, names: readonly string[]): Promise<RunningNode[]> {
  const nodes: RunningNode[] = [];
  for (const name of names) nodes.push(await world.start(name));
  return nodes;
}

async function close(world: SmallCluster, nodes: readonly RunningNode[]): Promise<void> {
  await world.finished(Promise.all(nodes.map((node) => node.close(0))));
  assert.deepEqual(world.failures, []);
}

async function assertPreferredLeadSoon(world: SmallCluster, nodes: readonly RunningNode[]): Promise<void> {
  const beganMs = world.time.monotonicMs();
  await world.ready(...nodes);
  const tookMs = world.time.monotonicMs() - beganMs;
  assert.ok(tookMs < ELECTION_TIMEOUT_MS, `ready after ${tookMs} ms`);
  for (const { cluster } of nodes) {
    for (const { id, leader, replicas } of cluster.partitions()) assert.equal(leader, replicas[0], `partition ${id}`);
  }
}

describe('nodes with many partitions', () => {
  it('elect the preferred leaders at the first attempt, also after a restart of all', async () => {
    const world = createWorld();
    for (let starts = 0; starts < 2; starts++) {
      const nodes = await start(world, MEMBERS);
      await assertPreferredLeadSoon(world, nodes);
      await close(world, nodes);
    }
  });

  it('elect the preferred leaders at the first attempt if the last initial member starts late', async () => {
    const world = createWorld();
    const nodes = await start(world, ['n2', 'n3']);
    await world.time.pass(5 * ELECTION_TIMEOUT_MS);
    nodes.push(await world.start('n1'));
    await assertPreferredLeadSoon(world, nodes);
    await close(world, nodes);
  });

  it('elect other leaders if the preferred one does not come back', async () => {
    const world = createWorld();
    const first = await start(world, MEMBERS);
    await world.ready(...first);
    await close(world, first);
    const nodes = await start(world, ['n2', 'n3']);
    await world.ready(...nodes);
    await close(world, nodes);
  });

  it('look for staged snapshots of all partitions at once, and delete an incomplete one', async () => {
    const listMs = 100;
    const world = createWorld(['n1']);
    const machine = world.machine('n1');
    const quick = joined(machine);
    const disk: Disk = {
      ...quick,
      list: async (path) => {
        if (path.includes('/snapshots/')) await new Promise<void>((resolve) => world.time.after(listMs, resolve));
        // A real disk keeps the empty directories of earlier snapshots.
        return path === '/data/snapshots' ? Array.from({ length: 30 }, (_, i) => String(i)) : quick.list(path);
      },
    };
    await close(world, await start(world, ['n1']));
    await world.finished(quick.writeFileAtomically('/data/snapshots/7/part-0', Uint8Array.of(1)));
    const beganMs = world.time.monotonicMs();
    const node = await world.start('n1', { disk });
    const tookMs = world.time.monotonicMs() - beganMs;
    assert.ok(tookMs < 10 * listMs, `started after ${tookMs} ms`);
    assert.deepEqual(machine.disk.names('/data/snapshots/7'), []);
    await close(world, [node]);
  });

  it('know the memory of their keys without a look at each replica', async () => {
    const world = createWorld();
    const nodes = await start(world, MEMBERS);
    await world.ready(...nodes);
    const client = await world.client('n1');
    for (let i = 0; i < 30; i++) assert.deepEqual(await client.call('SET', `key ${i}`, 'value'), OK);
    const assertSums = (): void => {
      for (const { cluster } of nodes) {
        const sum = cluster.replicaStatus().reduce((bytes, { residentBytes }) => bytes + residentBytes, 0);
        assert.equal(cluster.residentBytes, sum);
      }
    };
    assertSums();
    const [first] = nodes;
    assert.ok(first !== undefined && first.cluster.residentBytes > 0);
    await world.finished(first.components.leaderships.handOver(1_000));
    assertSums();
    await close(world, nodes);
  });
});
