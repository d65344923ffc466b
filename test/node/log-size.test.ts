/**
 * The files of the log, which all partitions of a node share: no partition keeps files that are full of other
 * partitions' entries.
 */
import assert from 'node:assert/strict';
import type { SettingValues } from '../../src/config/settings.ts';
import type { RunningNode } from '../../src/node/compose.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';
import { SmallCluster } from './small-cluster.ts';

const SEGMENT_BYTES = 64 * 1024;
const VALUES: Partial<SettingValues> = {
  'log-segment-size': SEGMENT_BYTES,
  'log-memory-size': 32 * 1024,
  'checkpoint-interval': 1_000,
};

async function startAll(world: SmallCluster): Promise<readonly RunningNode[]> {
  const nodes: RunningNode[] = [];
  for (const name of world.members) nodes.push(await world.start(name));
  await world.ready(...nodes);
  return nodes;
}

/** Segments on the disks of all nodes. */
function segments(world: SmallCluster): readonly number[] {
  return world.members.map(
    (name) =>
      world
        .machine(name)
        .disk.names('/data/log')
        .filter((file) => file.startsWith('segment')).length,
  );
}

/** Writes about `bytes` bytes to one key. */
async function write(world: SmallCluster, bytes: number): Promise<void> {
  const client = await world.client(world.members[0] ?? '');
  for (let written = 0; written < bytes; written += 8 * 1024) {
    await client.call('SET', 'busy', 'x'.repeat(8 * 1024));
    await world.time.pass(20);
  }
}

describe('the log of a node on the disk', () => {
  it('accepts a segment size that is not a multiple of a sector', async () => {
    const world = new SmallCluster({ members: ['n1'], values: { 'log-segment-size': 2_000_000 } });
    await startAll(world);
    assert.equal(await (await world.client('n1')).call('INCR', 'a'), 1);
  });

  for (const members of [['n1'], ['n1', 'n2', 'n3']]) {
    it(`does not grow with the writes of one partition while another is idle (${members.length} nodes)`, async () => {
      const world = new SmallCluster({ members, values: { ...VALUES, partitions: 2 } });
      await startAll(world);
      await write(world, 30 * SEGMENT_BYTES);
      await world.time.pass(20_000);
      for (const count of segments(world)) assert.ok(count <= 4, `${count} files`);
      assert.deepEqual(world.failures, []);
    });
  }

  it('does not grow while a follower cannot learn whether its last entry of another partition is committed', async () => {
    const scene = await Scene.start({ members: THREE, values: VALUES });
    const { cluster: world } = scene;
    await world.time.pass(10_000);
    await scene.lead('n1', 1);
    await scene.lead('n3', 2);
    const replica = () =>
      scene.nodes
        .get('n2')
        .cluster.replicaStatus()
        .find(({ group }) => group === 1);
    const { lastIndex } = replica();
    scene.client.send('SET', LEFT, 'v');
    await world.time.until(() => replica().lastIndex > lastIndex);
    world.network.cut('n1', 'n2');
    world.network.cut('n2', 'n1');
    const client = await world.client('n3');
    for (let i = 0; i < 400; i++) {
      await client.call('SET', RIGHT, 'x'.repeat(8 * 1024));
      await world.time.pass(200);
    }
    assert.ok(replica().appliedIndex < replica().lastIndex);
    const [, stuck, other] = segments(world);
    assert.ok(stuck <= other + 8, `${stuck} files, and ${other} at another node`);
    await scene.stop('n2');
    await scene.start('n2');
    assert.equal(replica().lastIndex, lastIndex + 1);
    await scene.close();
  });
});
