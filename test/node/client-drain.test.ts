/**
 * A node that shuts down drains its clients. Complete nodes in one virtual time; each client speaks for itself.
 */
import assert from 'node:assert/strict';
import { OK, Status } from '../../src/resp/reply.ts';
import { Scene, THREE } from './scene.ts';
import { SmallCluster } from './small-cluster.ts';

describe('a node that shuts down', () => {
  it('lets clients go between their requests, and answers no command that has not run', async () => {
    const world = new SmallCluster();
    const node = await world.start('n1');
    await world.ready(node);
    const [idle, busy, blocked, inMulti, inTransaction] = [
      await world.client('n1'),
      await world.client('n1'),
      await world.client('n1'),
      await world.client('n1'),
      await world.client('n1'),
    ];
    blocked.send('BLPOP', 'list', '0');
    await inMulti.call('MULTI');
    await inTransaction.call('KAHUNA.TX', 'BEGIN');
    await world.time.pass(300);

    // It never pauses.
    await busy.call('INCR', 'busy');
    let answered = 1;
    const closing = node.close(5_000);
    while (!busy.isClosed) {
      busy.send('INCR', 'busy');
      await world.time.pass(10);
      answered += busy.take().length;
    }
    assert.ok(answered > 50 && idle.isClosed && blocked.isClosed && !inMulti.isClosed && !inTransaction.isClosed);
    assert.deepEqual(blocked.replies, []);
    assert.deepEqual(await inMulti.call('INCR', 'in-multi'), new Status('QUEUED'));
    assert.deepEqual(await inMulti.call('EXEC'), [1]);
    assert.deepEqual(await inTransaction.call('SET', 'in-transaction', '1'), OK);
    assert.equal(typeof (await inTransaction.call('KAHUNA.TX', 'COMMIT')), 'number');
    await world.finished(closing);
    assert.ok(inMulti.isClosed && inTransaction.isClosed);

    const again = await world.start('n1');
    await world.ready(again);
    const reader = await world.client('n1');
    assert.equal(await reader.call('GET', 'busy'), String(answered));
    assert.equal(await reader.call('GET', 'in-transaction'), '1');
    assert.deepEqual(world.failures, []);
    await world.finished(again.close(0));
  });

  it('answers a request that waits for a slow election', async () => {
    const values = { partitions: 1, 'command-timeout': 60_000, 'election-timeout': 5_000 };
    const scene = await Scene.start({ members: THREE, values });
    await scene.lead('n2', 1);
    scene.replicaAt('n2', 1).core.resign();
    const client = await scene.cluster.client('n2');
    client.send('INCR', 'count');
    await scene.cluster.time.pass(10);
    const beganMs = scene.cluster.time.monotonicMs();
    await scene.cluster.finished(scene.nodes.get('n2').close(60_000));
    assert.deepEqual([client.replies, scene.cluster.time.monotonicMs() - beganMs > 3_000], [[1], true]);
    scene.nodes.delete('n2');
    await scene.close();
  });

  it('does not wait for a majority that has stopped', async () => {
    const scene = await Scene.start({ members: THREE, values: { 'command-timeout': 60_000 } });
    for (const name of ['n2', 'n3']) await scene.stop(name);
    scene.client.send('INCR', 'count');
    const beganMs = scene.cluster.time.monotonicMs();
    await scene.cluster.finished(scene.nodes.get('n1').close(60_000));
    assert.ok(scene.cluster.time.monotonicMs() - beganMs < 10_000);
  });
});
