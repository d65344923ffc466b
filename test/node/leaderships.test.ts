/**
 * Nodes that shut down hand over their leaderships: complete nodes in one virtual time.
 */
import assert from 'node:assert/strict';
import type { RunningNode } from '../../src/node/compose.ts';
import { ErrorReply, OK } from '../../src/resp/reply.ts';
import { Scene, THREE } from './scene.ts';
import { SmallCluster } from './small-cluster.ts';

/** `leader` leads the partition, and `third` the metadata group. */
async function beforeTransfer() {
  const scene = await Scene.start({ members: THREE, latencyMs: 1 });
  const transfer = async (at: string, to: string) =>
    (await scene.cluster.client(at)).call('KAHUNA.CLUSTER', 'TRANSFER', '1', to);
  await scene.cluster.time.pass(5_000);
  const third = THREE.find((name) => scene.replicaAt(name, 0).role === 'leader');
  const [leader, target] = THREE.filter((name) => name !== third);
  assert.deepEqual(await transfer(third, leader), OK);
  return { scene, leader, target, third, transfer };
}

describe('leaderships', () => {
  it('are not handed round among nodes that end together', async () => {
    const members = ['n1', 'n2', 'n3'];
    const world = new SmallCluster({ members, values: { partitions: 4 } });
    const nodes: RunningNode[] = [];
    for (const name of members) nodes.push(await world.start(name));
    await world.ready(...nodes);
    world.events.length = 0;
    await world.finished(Promise.all(nodes.map((node) => node.close(5_000))));
    const changes = world.events.filter((event) => event.endsWith('became leader')).length;
    // Five groups with the metadata; each of the three nodes may give each of them away once.
    assert.ok(changes <= 5 * 3, `${changes} changes of leaders`);
    assert.deepEqual(world.failures, []);
  });

  for (const [work, isWorking, expected] of [
    ['a burst of long work', (ms) => ms < 500, /"OK"/],
    ['a burst every three seconds', (ms) => ms % 3_000 < 200, /"OK"/],
    ['endless long work', () => true, /TRYAGAIN .* does not lead partition 1 yet/],
  ] as const) {
    it(`keep an operator waiting for at most a command timeout, beside ${work}`, async () => {
      const { scene, leader, target, third } = await beforeTransfer();
      const { time } = scene.cluster;
      const { host } = scene.replicaAt(leader, 1).leadership.leaderState;
      const operator = await scene.cluster.client(third);
      const startMs = time.monotonicMs();
      host.noteProgress();
      operator.send('KAHUNA.CLUSTER', 'TRANSFER', '1', target);
      while (operator.replies.length === 0) {
        if (isWorking(time.monotonicMs() - startMs)) host.noteProgress();
        await time.pass(100);
      }
      assert.ok(time.monotonicMs() - startMs <= host.commandTimeoutMs + 100);
      assert.match(JSON.stringify(operator.replies[0]), expected);
      await scene.close();
    });
  }

  it('go where an operator wants them, and stay there', async () => {
    const members = ['n1', 'n2', 'n3'];
    const world = new SmallCluster({ members });
    const nodes: RunningNode[] = [];
    for (const name of members) nodes.push(await world.start(name));
    await world.ready(...nodes);
    const leader = (): number => nodes[2]?.cluster.partitionOfSlot(0).leader ?? 0;
    await world.time.until(() => leader() === 1);
    const operator = await world.client('n2');
    const client = await world.client('n1');
    for (let i = 0; i < 100; i++) client.send('INCR', 'count');
    assert.deepEqual(await operator.call('KAHUNA.CLUSTER', 'TRANSFER', '1', 'n3'), OK);
    assert.equal(leader(), 3);
    await world.time.until(() => client.replies.length === 100);
    assert.deepEqual(
      client.take(),
      Array.from({ length: 100 }, (_, i) => i + 1),
    );
    await world.time.pass(10_000);
    assert.equal(leader(), 3);

    const refusal = async (...args: readonly string[]): Promise<string> => {
      const reply = await operator.call('KAHUNA.CLUSTER', 'TRANSFER', ...args);
      return reply instanceof ErrorReply ? reply.text : 'no error';
    };
    assert.equal(await refusal('2', 'n1'), 'ERR there is no partition 2');
    assert.equal(await refusal('1', 'n4'), 'ERR there is no member n4');
    await world.finished(nodes[0]?.close(0) ?? Promise.resolve());
    assert.equal(await refusal('1', 'n1'), 'ERR n1 is not connected');
    assert.equal(leader(), 3);
    assert.deepEqual(world.failures, []);
    await Promise.all(nodes.slice(1).map((node) => world.finished(node.close(0))));
  });

  it('are not handed back by a node that lags in the metadata group', async () => {
    const { scene, leader, target, third, transfer } = await beforeTransfer();
    scene.cluster.network.cut(third, target);
    const { term } = scene.replicaAt(leader, 1);
    assert.deepEqual(await transfer(leader, target), OK);
    await scene.cluster.time.pass(1_200);
    assert.equal(scene.replicaAt(target, 1).role, 'leader');
    assert.equal(scene.replicaAt(target, 1).term, term + 1);
  });

  it('reach the node that an operator has chosen although the first attempt fails', async () => {
    const { scene, leader, target, transfer } = await beforeTransfer();
    const { leadership } = scene.replicaAt(leader, 1);
    leadership.transfer = () => {
      Reflect.deleteProperty(leadership, 'transfer');
      return false;
    };
    assert.deepEqual(await transfer(leader, target), OK);
  });
});
